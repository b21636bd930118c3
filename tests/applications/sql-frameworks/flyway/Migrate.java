// Runs commands of Flyway, and then prints the state of each migration. Flyway's own command is not on Maven Central.
// The arguments are the JDBC URL and the commands. The working directory has the migrations.

import java.util.List;
import java.util.Map;
import org.flywaydb.core.Flyway;

public class Migrate {
    public static void main(String[] args) {
        Flyway flyway = Flyway.configure()
            .dataSource(args[0], "postgres", "")
            .locations("filesystem:.")
            .cleanDisabled(false)
            // The names of the files are those that golang-migrate expects, with a `V` before them.
            .sqlMigrationSeparator("_")
            .sqlMigrationSuffixes(".up.sql")
            // `CREATE INDEX CONCURRENTLY` would wait for the transaction that holds Flyway's lock.
            .configuration(Map.of("flyway.postgresql.transactional.lock", "false"))
            .load();
        Map<String, Runnable> commands = Map.of("migrate", flyway::migrate, "repair", flyway::repair, "clean", flyway::clean);
        List.of(args).subList(1, args.length).forEach(name -> commands.get(name).run());
        for (var migration : flyway.info().all()) {
            System.out.println(migration.getVersion() + " " + migration.getState());
        }
    }
}
