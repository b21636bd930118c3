import com.google.cloud.spanner.Mutation;
import com.google.cloud.spanner.Struct;
import com.google.cloud.spanner.Value;
import com.google.cloud.spanner.jdbc.CloudSpannerJdbcConnection;
import com.google.cloud.spanner.jdbc.JdbcSqlExceptionFactory.JdbcAbortedDueToConcurrentModificationException;
import java.sql.*;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Checks Google's JDBC driver of Spanner against the server at SPANNER_EMULATOR_HOST. The arguments are the name of a
 * new instance and the file with the schema. The name of that file selects the dialect.
 */
public final class JdbcDriver {
  static boolean isPostgresql;
  static String url;
  static Connection db;

  public static void main(String[] args) throws Exception {
    isPostgresql = args[1].endsWith("postgresql.sql");
    // With `autoConfigEmulator`, the driver creates the instance and the database. It tries that for each connection,
    // and does not repeat all of these calls when a node dies. So only the first connection has the option.
    url = "jdbc:cloudspanner://%s/projects/test/instances/%s/databases/music;usePlainText=true;dialect=%s"
        .formatted(System.getenv("SPANNER_EMULATOR_HOST"), args[0], isPostgresql ? "POSTGRESQL" : "GOOGLE_STANDARD_SQL");
    try (Connection first = DriverManager.getConnection(url + ";autoConfigEmulator=true")) {
      batch(first, Checks.statements(args[1]));
    }
    step("mutations", JdbcDriver::mutations);
    step("queries", JdbcDriver::queries);
    step("sequence", JdbcDriver::sequence);
    step("read-only and stale transactions", JdbcDriver::snapshots);
    step("batch DML", JdbcDriver::batchDml);
    step("partitioned query", JdbcDriver::partitionedQuery);
    step("partitioned DML", JdbcDriver::partitionedDml);
    step("getTables", JdbcDriver::tables);
    step("getColumns", JdbcDriver::columns);
    step("getPrimaryKeys", JdbcDriver::primaryKeys);
    step("getIndexInfo", JdbcDriver::indexes);
    step("getImportedKeys", JdbcDriver::importedKeys);
    step("counters", JdbcDriver::counters);
    Checks.exit();
  }

  /** Runs a check on a new connection. */
  static void step(String name, Checks.Action action) {
    Checks.step(name, () -> {
      try (Connection connection = DriverManager.getConnection(url)) {
        db = connection;
        action.run();
      }
    });
  }

  /** Returns a text with names as the database stores them. The PostgreSQL dialect stores them in lower case. */
  static String stored(String text) {
    return isPostgresql ? text.toLowerCase(Locale.ROOT) : text;
  }

  static String schema() {
    return isPostgresql ? "public" : "";
  }

  /** Returns each row as a text with the named columns, or with the first column if none is named. */
  static List<String> rows(ResultSet rows, String... columns) throws SQLException {
    try (rows) {
      var result = new ArrayList<String>();
      while (rows.next()) {
        var values = new ArrayList<String>();
        for (String column : columns) {
          values.add(rows.getString(column));
        }
        result.add(columns.length == 0 ? rows.getString(1) : String.join(" ", values));
      }
      return result;
    }
  }

  static PreparedStatement prepare(Connection connection, String text, Object... parameters) throws SQLException {
    PreparedStatement statement = connection.prepareStatement(text);
    for (int i = 0; i < parameters.length; i++) {
      statement.setObject(i + 1, parameters[i]);
    }
    return statement;
  }

  static List<String> query(String text, Object... parameters) throws SQLException {
    return rows(prepare(db, text, parameters).executeQuery());
  }

  static int[] batch(Connection connection, List<String> texts) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      for (String text : texts) {
        statement.addBatch(text);
      }
      return statement.executeBatch();
    }
  }

  static void set(String variable, String value) throws SQLException {
    db.createStatement().execute("SET %s%s = '%s'".formatted(isPostgresql ? "SPANNER." : "", variable, value));
  }

  static Mutation singer(long id, String name, String... tags) {
    return Mutation.newInsertBuilder("Singers").set("Id").to(id).set("Name").to(name)
        .set("Tags").toStringArray(List.of(tags)).set("Changed").to(Value.COMMIT_TIMESTAMP).build();
  }

  static Mutation album(long singer, long id, String title, long sales) {
    return Mutation.newInsertOrUpdateBuilder("Albums").set("Id").to(singer).set("AlbumId").to(id)
        .set("Title").to(title).set("Sales").to(sales).build();
  }

  static void mutations() throws SQLException {
    var spanner = db.unwrap(CloudSpannerJdbcConnection.class);
    spanner.write(List.of(singer(1, "Ann", "jazz", "soul"), singer(2, "Bob"), singer(3, "Cy"),
        album(1, 1, "Blue", 10), album(1, 2, "Green", 20), album(2, 1, "Red", 30), album(3, 1, "White", 40)));
    Timestamp committed = spanner.getCommitTimestamp();
    Checks.expect(query("SELECT COUNT(*) FROM Singers WHERE Changed = ?", committed), "[3]");
    Checks.expect(prepare(db, "DELETE FROM Singers WHERE Id = ?", 3L).executeUpdate(), 1);
    Checks.expect(query("SELECT Sales FROM Albums ORDER BY Id, AlbumId"), "[10, 20, 30]");
  }

  static void queries() throws SQLException {
    try (ResultSet tags = prepare(db, "SELECT Tags FROM Singers WHERE Id = ?", 1L).executeQuery()) {
      tags.next();
      Checks.expect(Arrays.toString((String[]) tags.getArray(1).getArray()), "[jazz, soul]");
    }
    Checks.expect(query("SELECT Sales FROM Totals WHERE Name = ?", "Ann"), "[30]");
    String hint = isPostgresql ? " /*@ FORCE_INDEX=albumsbytitle */" : "@{FORCE_INDEX=AlbumsByTitle}";
    Checks.expect(query("SELECT Sales FROM Albums" + hint + " WHERE Title = ?", "Green"), "[20]");
    Array ids = db.createArrayOf("INT64", new Long[] {2L, 7L});
    Checks.expect(query("SELECT Name FROM Singers WHERE Id " + (isPostgresql ? "= ANY(?)" : "IN UNNEST(?)"), ids), "[Bob]");
    if (!isPostgresql) {
      Value red = Value.struct(Struct.newBuilder().set("Title").to("Red").build());
      Checks.expect(query("SELECT Sales FROM Albums WHERE Title = (?).Title", red), "[30]");
    }
  }

  static void sequence() throws SQLException {
    try (var insert = db.prepareStatement("INSERT INTO Tickets (Singer) VALUES (1), (2)", Statement.RETURN_GENERATED_KEYS)) {
      Checks.expect(insert.executeUpdate(), 2);
      List<String> ids = rows(insert.getGeneratedKeys(), stored("TicketId"));
      Checks.expect(ids.stream().distinct().filter(id -> Long.parseLong(id) > 1L << 32).count(), 2);
    }
  }

  static Timestamp rename(String name) throws SQLException {
    try (Connection other = DriverManager.getConnection(url)) {
      String now = isPostgresql ? "SPANNER.PENDING_COMMIT_TIMESTAMP()" : "PENDING_COMMIT_TIMESTAMP()";
      prepare(other, "UPDATE Singers SET Name = ?, Changed = " + now + " WHERE Id = 2", name).executeUpdate();
      return other.unwrap(CloudSpannerJdbcConnection.class).getCommitTimestamp();
    }
  }

  static void snapshots() throws Exception {
    String name = "SELECT Name FROM Singers WHERE Id = 2";
    Timestamp first = rename("Before");
    db.setAutoCommit(false);
    db.setReadOnly(true);
    Checks.expect(query(name), "[Before]");
    rename("After");
    Checks.expect(query(name), "[Before]");
    db.commit();
    db.setAutoCommit(true);
    set("READ_ONLY_STALENESS", "READ_TIMESTAMP " + first.toInstant());
    Checks.expect(query(name), "[Before]");
    Thread.sleep(1000);
    set("READ_ONLY_STALENESS", "EXACT_STALENESS 100ms");
    Checks.expect(query(name), "[After]");
  }

  static void batchDml() throws SQLException {
    db.setAutoCommit(false);
    int[] counts = batch(db, List.of(
        "INSERT INTO Albums (Id, AlbumId, Title, Sales) VALUES (2, 2, 'Gold', 0)",
        "UPDATE Albums SET Sales = Sales + 1 WHERE Id = 2",
        "DELETE FROM Albums WHERE Title = 'Gold' AND Sales = 1"));
    db.commit();
    Checks.expect(Arrays.toString(counts), "[1, 2, 1]");
  }

  static void partitionedQuery() throws SQLException {
    Checks.expect(query("RUN PARTITIONED QUERY SELECT Sales FROM Albums").stream().sorted().toList(), "[10, 20, 31]");
  }

  static void partitionedDml() throws SQLException {
    set("AUTOCOMMIT_DML_MODE", "PARTITIONED_NON_ATOMIC");
    Checks.expect(prepare(db, "UPDATE Albums SET Sales = 0 WHERE Sales > ?", 15L).executeUpdate(), 2);
    Checks.expect(query("SELECT Sales FROM Albums ORDER BY Id, AlbumId"), "[10, 0, 0]");
  }

  static void tables() throws SQLException {
    DatabaseMetaData meta = db.getMetaData();
    Checks.expect(rows(meta.getTables(null, schema(), "%", new String[] {"TABLE"}), "TABLE_NAME"), stored("[Albums, Counters, Singers, Tickets]"));
    Checks.expect(rows(meta.getTables(null, schema(), "%", new String[] {"VIEW"}), "TABLE_NAME"), stored("[Totals]"));
  }

  static void columns() throws SQLException {
    DatabaseMetaData meta = db.getMetaData();
    Checks.expect(rows(meta.getColumns(null, schema(), stored("Albums"), "%"), "COLUMN_NAME", "DATA_TYPE", "NULLABLE"),
        stored("[Id -5 0, AlbumId -5 0, Title -9 1, Sales -5 1]"));
    Checks.expect(rows(meta.getColumns(null, schema(), stored("Singers"), stored("Name")), "COLUMN_SIZE"), "[100]");
    Checks.expect(rows(meta.getColumns(null, schema(), stored("Singers"), stored("Tags")), "DATA_TYPE"), List.of(Types.ARRAY));
  }

  static void primaryKeys() throws SQLException {
    var keys = rows(db.getMetaData().getPrimaryKeys(null, schema(), stored("Albums")), "KEY_SEQ", "COLUMN_NAME");
    Checks.expect(keys.stream().sorted().toList(), stored("[1 Id, 2 AlbumId]"));
  }

  static void indexes() throws SQLException {
    var columns = rows(db.getMetaData().getIndexInfo(null, schema(), stored("Albums"), false, false),
        "INDEX_NAME", "COLUMN_NAME", "ORDINAL_POSITION", "ASC_OR_DESC");
    Checks.expect(columns.stream().filter(column -> column.startsWith(stored("AlbumsByTitle"))).sorted().toList(),
        List.of(stored("AlbumsByTitle Sales null null"), stored("AlbumsByTitle Title") + " 1 D"));
  }

  static void importedKeys() throws SQLException {
    Checks.expect(rows(db.getMetaData().getImportedKeys(null, schema(), stored("Tickets")),
        "FK_NAME", "FKCOLUMN_NAME", "PKTABLE_NAME", "PKCOLUMN_NAME"), stored("[TicketSinger Singer Singers Id]"));
  }

  static void addOne(AtomicBoolean isCommitting) throws SQLException {
    while (true) {
      try (Connection connection = DriverManager.getConnection(url)) {
        connection.setAutoCommit(false);
        for (long id = 0; id < Checks.COUNTERS; id++) {
          long total = Long.parseLong(rows(prepare(connection, "SELECT Total FROM Counters WHERE Id = ?", id).executeQuery()).get(0));
          prepare(connection, "UPDATE Counters SET Total = ? WHERE Id = ?", total + 1, id).executeUpdate();
        }
        isCommitting.set(true);
        connection.commit();
        return;
      } catch (JdbcAbortedDueToConcurrentModificationException aborted) {
        // The driver repeats an aborted transaction itself. If it then reads other values, the application must repeat it.
        isCommitting.set(false);
      }
    }
  }

  static void counters() throws Exception {
    prepare(db, "INSERT INTO Counters (Id, Total) VALUES (0, 0), (1, 0)").executeUpdate();
    Checks.addConcurrently(JdbcDriver::addOne, () -> query("SELECT Total FROM Counters"));
  }
}
