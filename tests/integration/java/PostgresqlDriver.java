// Tests the JDBC driver for PostgreSQL. An error ends the program with an exit code other than 0. All code is in one
// file, so that `java PostgresqlDriver.java HOST:PORT` compiles and runs it.

import java.math.BigDecimal;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.sql.Timestamp;
import java.sql.Types;
import java.time.LocalDate;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.postgresql.PGStatement;

public class PostgresqlDriver {
    static Connection connection;

    public static void main(String[] arguments) throws SQLException {
        connection = DriverManager.getConnection("jdbc:postgresql://" + arguments[0] + "/postgres?user=postgres");
        execute("CREATE TABLE owners (id serial PRIMARY KEY, name varchar(20) NOT NULL UNIQUE)");
        execute("CREATE TABLE pets (owner int REFERENCES owners, number int, price numeric(8, 2) DEFAULT 0,"
                + " PRIMARY KEY (owner, number))");
        types();
        batches();
        transactions();
        errors();
        fetchSize();
        metadata();
        connection.close();
        System.out.println("done");
    }

    // After five executions, the driver prepares a statement on the server and asks for binary results.
    static void types() throws SQLException {
        execute("CREATE TABLE samples (id int PRIMARY KEY, a bool, b int2, c int8, d float4, e float8, f numeric,"
                + " g text, h bytea, i date, j time, k timestamp, l timestamptz, m uuid, n int[], o jsonb, p text)");
        Object[] values = {
            true, (short) -7, Long.MIN_VALUE, 1.5f, 2.5e300, new BigDecimal("-12345678901234567890.1230"), "Grüße '",
            new byte[] {0, -1, 16}, LocalDate.of(1815, 12, 10), LocalTime.of(23, 59, 1, 5000),
            Timestamp.valueOf("2024-02-29 12:00:00.123456"), OffsetDateTime.parse("2024-02-29T12:00:00.5Z"),
            UUID.randomUUID(),
        };
        Integer[] numbers = {1, null, 3};
        String text = "INSERT INTO samples VALUES (?" + ", ?".repeat(16) + ")";
        try (PreparedStatement insert = connection.prepareStatement(text);
                PreparedStatement select = connection.prepareStatement("SELECT * FROM samples WHERE id = ?")) {
            for (int id = 0; id < 8; id++) {
                insert.setInt(1, id);
                for (int at = 0; at < values.length; at++) {
                    insert.setObject(at + 2, values[at]);
                }
                insert.setArray(15, connection.createArrayOf("int4", numbers));
                insert.setObject(16, "{\"a\":[1]}", Types.OTHER);
                insert.setNull(17, Types.VARCHAR);
                equal(1, insert.executeUpdate());
                select.setInt(1, id);
                ResultSet row = select.executeQuery();
                row.next();
                for (int at = 0; at < values.length; at++) {
                    equal(values[at], row.getObject(at + 2, values[at].getClass()));
                }
                equal(numbers, row.getArray("n").getArray());
                equal("{\"a\": [1]}", row.getString("o"));
                equal(null, row.getString("p"));
            }
            equal(true, select.unwrap(PGStatement.class).isUseServerPrepare());
            // The driver prepares the statement again when the server says that its columns have changed.
            execute("ALTER TABLE samples ADD COLUMN q int");
            equal(18, select.executeQuery().getMetaData().getColumnCount());
        }
    }

    static void batches() throws SQLException {
        String text = "INSERT INTO owners (name) VALUES (?)";
        try (PreparedStatement insert = connection.prepareStatement(text, Statement.RETURN_GENERATED_KEYS)) {
            for (String name : List.of("ann", "bob", "cy")) {
                insert.setString(1, name);
                insert.addBatch();
            }
            equal(new int[] {1, 1, 1}, insert.executeBatch());
            equal(List.of("1 ann", "2 bob", "3 cy"), rows(insert.getGeneratedKeys(), "id", "name"));
        }
        try (PreparedStatement insert = connection.prepareStatement("INSERT INTO pets VALUES (1, ?)")) {
            for (int number = 0; number < 300; number++) {
                insert.setInt(1, number);
                insert.addBatch();
            }
            connection.setAutoCommit(false);
            equal(300, Arrays.stream(insert.executeBatch()).sum());
            connection.setAutoCommit(true);
        }
    }

    static void transactions() throws SQLException {
        equal(Connection.TRANSACTION_READ_COMMITTED, connection.getTransactionIsolation());
        connection.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
        connection.setAutoCommit(false);
        execute("DELETE FROM pets");
        connection.rollback();
        execute("UPDATE owners SET name = 'bo' WHERE id = 2");
        Savepoint savepoint = connection.setSavepoint();
        execute("DELETE FROM owners WHERE id = 3");
        fails("23505", "INSERT INTO owners (name) VALUES ('ann')");
        fails("25P02", "SELECT 1");
        connection.rollback(savepoint);
        connection.releaseSavepoint(savepoint);
        connection.commit();
        connection.setReadOnly(true);
        equal(List.of("ann", "bo", "cy"), rows(query("SELECT name FROM owners ORDER BY id"), "name"));
        fails("25006", "DELETE FROM pets");
        connection.rollback();
        connection.setReadOnly(false);
        connection.setAutoCommit(true);
    }

    static void errors() throws SQLException {
        fails("23502", "INSERT INTO owners (name) VALUES (NULL)");
        fails("23503", "INSERT INTO pets VALUES (99, 1)");
        fails("42P01", "SELECT * FROM missing");
        fails("42601", "SELEC 1");
        equal(true, connection.isValid(30));
    }

    static void fetchSize() throws SQLException {
        connection.setAutoCommit(false);
        try (Statement statement = connection.createStatement()) {
            statement.setFetchSize(64);
            ResultSet pets = statement.executeQuery("SELECT number FROM pets ORDER BY number");
            for (int number = 0; number < 300; number++) {
                equal(true, pets.next());
                equal(number, pets.getInt(1));
                if (number == 100) {
                    execute("DELETE FROM pets WHERE number > 200");
                }
            }
            equal(false, pets.next());
        }
        connection.setAutoCommit(true);
    }

    static void metadata() throws SQLException {
        DatabaseMetaData database = connection.getMetaData();
        equal(15, database.getDatabaseMajorVersion());
        equal("public", connection.getSchema());
        equal(true, database.getSQLKeywords().startsWith("abort,access,aggregate,also,analyse,"));
        equal(List.of("owners", "pets", "samples"),
                rows(database.getTables(null, "public", "%", new String[] {"TABLE"}), "TABLE_NAME"));
        equal(List.of("id serial 10 NO YES", "name varchar 20 NO NO"),
                rows(database.getColumns(null, "public", "owners", "%"),
                        "COLUMN_NAME", "TYPE_NAME", "COLUMN_SIZE", "IS_NULLABLE", "IS_AUTOINCREMENT"));
        equal(List.of("owner owners id"),
                rows(database.getImportedKeys(null, "public", "pets"),
                        "FKCOLUMN_NAME", "PKTABLE_NAME", "PKCOLUMN_NAME"));
        equal(List.of("id 1"), rows(database.getPrimaryKeys(null, "public", "owners"), "COLUMN_NAME", "KEY_SEQ"));
        equal(List.of("owners_name_key name", "owners_pkey id"),
                rows(database.getIndexInfo(null, "public", "owners", true, true), "INDEX_NAME", "COLUMN_NAME"));
        ResultSetMetaData columns = query("SELECT id, price FROM owners JOIN pets ON owner = id").getMetaData();
        equal("owners", columns.getTableName(1));
        equal(true, columns.isAutoIncrement(1));
        equal(ResultSetMetaData.columnNullable, columns.isNullable(2));
        equal(2, columns.getScale(2));
    }

    static void execute(String text) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(text);
        }
    }

    static ResultSet query(String text) throws SQLException {
        return connection.createStatement().executeQuery(text);
    }

    // Returns a line for each row, with the values of the given columns.
    static List<String> rows(ResultSet result, String... columns) throws SQLException {
        List<String> lines = new ArrayList<>();
        while (result.next()) {
            List<String> values = new ArrayList<>();
            for (String column : columns) {
                values.add(result.getString(column));
            }
            lines.add(String.join(" ", values));
        }
        return lines;
    }

    static void fails(String state, String text) {
        try {
            execute(text);
        } catch (SQLException error) {
            equal(state, error.getSQLState());
            return;
        }
        throw new AssertionError("no error: " + text);
    }

    static void equal(Object expected, Object found) {
        if (!Objects.deepEquals(expected, found)) {
            throw new AssertionError("expected and found: " + Arrays.deepToString(new Object[] {expected, found}));
        }
    }
}
