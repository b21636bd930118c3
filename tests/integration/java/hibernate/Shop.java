// Migrates an empty database with Liquibase, lets Hibernate validate the tables, uses them, and undoes the migrations.
// The arguments are the folder of `changelog.yaml` and the address of the server.

import jakarta.persistence.*;
import java.io.ByteArrayOutputStream;
import java.math.BigDecimal;
import java.nio.file.Path;
import java.time.Instant;
import java.util.*;
import liquibase.Scope;
import liquibase.command.CommandScope;
import liquibase.resource.DirectoryResourceAccessor;
import org.hibernate.SessionFactory;
import org.hibernate.cfg.Configuration;
import org.hibernate.exception.ConstraintViolationException;
import org.hibernate.exception.LockTimeoutException;
import org.hibernate.tool.schema.spi.SchemaManagementException;

public class Shop {
    @Entity(name = "Customer")
    public static class Customer {
        @Id @GeneratedValue(strategy = GenerationType.IDENTITY) Long id;
        @Column(length = 20, nullable = false, unique = true) String name;
        @Version int version;
    }

    @Entity(name = "Product")
    public static class Product {
        @Id @GeneratedValue UUID id;
        String name;
        @Column(precision = 9, scale = 2) BigDecimal price;
    }

    @Entity(name = "Purchase")
    public static class Purchase {
        @Id @GeneratedValue Long id;
        Instant placed = Instant.parse("2024-02-29T12:00:00Z");
        @ManyToOne Customer customer;
        @ManyToMany Set<Product> products = new HashSet<>();
    }

    @Entity(name = "Document")
    public static class Document {
        @Id Long id = 1L;
        @Lob String text = "Grüße ".repeat(5000);
        @Lob byte[] bytes = new byte[100_000];
    }

    static Path folder;
    static String url;

    public static void main(String[] args) throws Exception {
        folder = Path.of(args[0]);
        url = "jdbc:postgresql://" + args[1] + "/" + System.getenv().getOrDefault("PGDATABASE", "postgres") + "?user=postgres";
        // Hibernate loads the entities by name, and only this loader knows the classes of a source file.
        Thread.currentThread().setContextClassLoader(Shop.class.getClassLoader());
        liquibase("update", Map.of());
        String snapshot = liquibase("snapshot", Map.of());
        for (String part : List.of("People who buy", "purchases_of_customer", "buyers", "purchase_seq", "numeric(9, 2)")) {
            expect(snapshot.contains(part), true, part + " in " + snapshot);
        }
        try (SessionFactory factory = hibernate("validate")) {
            buy(factory);
            query(factory);
            conflict(factory);
        }
        liquibase("rollbackCount", Map.of("count", 2));
        refused(SchemaManagementException.class, () -> hibernate("validate"));
        liquibase("update", Map.of());
        try (SessionFactory factory = hibernate("update")) {
            factory.getSchemaManager().truncate();
            expect(first(factory, "select count(*) from Purchase"), 0L, "purchases after truncating");
        }
        liquibase("dropAll", Map.of());
        try (SessionFactory factory = hibernate("create-drop")) {
            factory.getSchemaManager().validate();
            expect(first(factory, "select count(*) from Customer"), 0L, "customers in Hibernate's own tables");
        }
        try (SessionFactory factory = hibernate("create-drop", Document.class)) {
            largeObjects(factory);
        }
        System.out.println("done");
    }

    /** Runs a command of Liquibase, and returns its output. */
    static String liquibase(String name, Map<String, Object> arguments) throws Exception {
        var output = new ByteArrayOutputStream();
        var command = new CommandScope(name).addArgumentValue("url", url).addArgumentValue("changelogFile", "changelog.yaml");
        arguments.forEach(command::addArgumentValue);
        var files = new DirectoryResourceAccessor(folder);
        Scope.child(Scope.Attr.resourceAccessor, files, () -> command.setOutput(output).execute());
        return output.toString();
    }

    /** Starts Hibernate, which first applies `action` to the tables. */
    static SessionFactory hibernate(String action, Class<?>... further) {
        return new Configuration()
            .addAnnotatedClasses(further)
            .addAnnotatedClasses(Customer.class, Product.class, Purchase.class)
            .setProperty("hibernate.connection.url", url)
            .setProperty("hibernate.hbm2ddl.auto", action)
            .setProperty("hibernate.hbm2ddl.halt_on_error", true)
            .setProperty("hibernate.jdbc.batch_size", 20)
            .buildSessionFactory();
    }

    /** Stores 60 purchases, which need more than one block of the sequence. Each third one also has the second product. */
    static void buy(SessionFactory factory) {
        factory.inTransaction(session -> {
            var products = List.of(new Product(), new Product());
            for (int at = 0; at < 2; at++) {
                products.get(at).name = "product " + at;
                products.get(at).price = new BigDecimal(at + ".25");
                session.persist(products.get(at));
            }
            for (int at = 0; at < 60; at++) {
                var purchase = new Purchase();
                purchase.customer = session.find(Customer.class, 1L);
                purchase.products.addAll(products.subList(0, at % 3 == 0 ? 2 : 1));
                session.persist(purchase);
            }
        });
    }

    static void query(SessionFactory factory) {
        String sum = "select sum(p.price) from Purchase o join o.products p where year(o.placed) = 2024 group by o.customer";
        expect(first(factory, sum), new BigDecimal("40.00"), "the sum");
        expect(first(factory, "select count(*) from Purchase where size(products) = 2"), 20L, "large purchases");
        expect(first(factory, "select name from Product where name ilike 'PRO%' order by price desc"), "product 1", "the dearest product");
        factory.inTransaction(session -> {
            expect(session.createNativeQuery("SELECT name FROM buyers", String.class).list(), List.of("ann"), "the view");
            expect(session.createMutationQuery("delete from Purchase where id > 50").executeUpdate(), 10, "deleted purchases");
        });
    }

    static void conflict(SessionFactory factory) {
        Customer stale = factory.fromTransaction(session -> session.find(Customer.class, 1L));
        factory.inTransaction(session -> {
            session.find(Customer.class, 1L, LockModeType.PESSIMISTIC_WRITE).name = "anna";
            refused(LockTimeoutException.class, () -> factory.inTransaction(
                other -> other.find(Customer.class, 1L, LockModeType.PESSIMISTIC_WRITE, Timeout.ms(0))));
        });
        refused(OptimisticLockException.class, () -> factory.inTransaction(session -> session.merge(stale)));
        var twin = new Customer();
        twin.name = "anna";
        var error = refused(ConstraintViolationException.class, () -> factory.inTransaction(session -> session.persist(twin)));
        expect(error.getConstraintName(), "customer_login_key", "the violated constraint");
    }

    static void largeObjects(SessionFactory factory) {
        var stored = new Document();
        new Random(1).nextBytes(stored.bytes);
        factory.inTransaction(session -> session.persist(stored));
        factory.inTransaction(session -> session.find(Document.class, 1L).text += "!");
        Document read = factory.fromTransaction(session -> session.find(Document.class, 1L));
        expect(read.text.equals(stored.text + "!") && Arrays.equals(read.bytes, stored.bytes), true, "the large objects");
    }

    static Object first(SessionFactory factory, String query) {
        return factory.fromTransaction(session -> session.createQuery(query, Object.class).setMaxResults(1).getSingleResult());
    }

    static void expect(Object got, Object wanted, String what) {
        if (!wanted.equals(got)) throw new AssertionError(what + ": got " + got + ", wanted " + wanted);
    }

    static <T extends Exception> T refused(Class<T> kind, Runnable call) {
        try {
            call.run();
        } catch (RuntimeException error) {
            if (kind.isInstance(error)) return kind.cast(error);
            throw error;
        }
        throw new AssertionError("no " + kind.getSimpleName());
    }
}
