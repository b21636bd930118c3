import com.google.cloud.Timestamp;
import com.google.cloud.spanner.*;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Checks Google's Java client of Spanner against the server at SPANNER_EMULATOR_HOST. The arguments are the name of a
 * new instance and the file with the schema.
 */
public final class JavaClient {
  static DatabaseClient client;

  public static void main(String[] args) throws Exception {
    Spanner spanner = SpannerOptions.newBuilder().setProjectId("test").build().getService();
    var instance = InstanceInfo.newBuilder(InstanceId.of("test", args[0])).setDisplayName(args[0]).setNodeCount(1);
    instance.setInstanceConfigId(InstanceConfigId.of("test", "emulator-config"));
    spanner.getInstanceAdminClient().createInstance(instance.build()).get();
    DatabaseId id = spanner.getDatabaseAdminClient().createDatabase(args[0], "music", Checks.statements(args[1])).get().getId();
    client = spanner.getDatabaseClient(id);
    Checks.step("mutations", JavaClient::mutations);
    Checks.step("reads", JavaClient::reads);
    Checks.step("queries", JavaClient::queries);
    Checks.step("sequence", JavaClient::sequence);
    Checks.step("read-only and stale transactions", JavaClient::snapshots);
    Checks.step("batch DML", JavaClient::batchDml);
    Checks.step("partitioned query", () -> partitionedQuery(spanner.getBatchClient(id)));
    Checks.step("partitioned DML", JavaClient::partitionedDml);
    Checks.step("counters", JavaClient::counters);
    spanner.close();
    Checks.exit();
  }

  /** Returns the first column of each row as text. */
  static List<String> column(ResultSet rows) {
    try (rows) {
      var values = new ArrayList<String>();
      while (rows.next()) {
        values.add(rows.getValue(0).toString());
      }
      return values;
    }
  }

  static List<String> query(String text) {
    return column(client.singleUse().executeQuery(Statement.of(text)));
  }

  static List<String> query(String text, Value parameter) {
    return column(client.singleUse().executeQuery(Statement.newBuilder(text).bind("p").to(parameter).build()));
  }

  static Mutation singer(long id, String name, String... tags) {
    return Mutation.newInsertBuilder("Singers").set("Id").to(id).set("Name").to(name)
        .set("Tags").toStringArray(List.of(tags)).set("Changed").to(Value.COMMIT_TIMESTAMP).build();
  }

  static Mutation album(Mutation.WriteBuilder kind, long singer, long id, String title, long sales) {
    return kind.set("Id").to(singer).set("AlbumId").to(id).set("Title").to(title).set("Sales").to(sales).build();
  }

  static ErrorCode errorOf(Mutation mutation) {
    try {
      client.write(List.of(mutation));
      return null;
    } catch (SpannerException error) {
      return error.getErrorCode();
    }
  }

  static void mutations() {
    Timestamp committed = client.write(List.of(
        singer(1, "Ann", "jazz", "soul"), singer(2, "Bob"), singer(3, "Cy"),
        album(Mutation.newInsertBuilder("Albums"), 1, 1, "Blue", 1),
        album(Mutation.newInsertOrUpdateBuilder("Albums"), 1, 2, "Green", 20),
        album(Mutation.newReplaceBuilder("Albums"), 2, 1, "Red", 30),
        album(Mutation.newInsertBuilder("Albums"), 3, 1, "White", 40)));
    client.writeAtLeastOnce(List.of(
        album(Mutation.newUpdateBuilder("Albums"), 1, 1, "Blue", 10), Mutation.delete("Singers", Key.of(3))));
    Checks.expect(query("SELECT DISTINCT Changed FROM Singers"), List.of(committed));
    Checks.expect(query("SELECT Sales FROM Albums ORDER BY Id, AlbumId"), "[10, 20, 30]");
    Checks.expect(errorOf(singer(1, "Again")), ErrorCode.ALREADY_EXISTS);
    Checks.expect(errorOf(album(Mutation.newInsertBuilder("Albums"), 9, 1, "No parent", 0)), ErrorCode.NOT_FOUND);
  }

  static void reads() {
    Checks.expect(client.singleUse().readRow("Singers", Key.of(1), List.of("Tags")).getStringList(0), "[jazz, soul]");
    Checks.expect(column(client.singleUse().read("Albums", KeySet.prefixRange(Key.of(1)), List.of("Title"))), "[Blue, Green]");
    var sales = List.of("Sales");
    Checks.expect(column(client.singleUse().readUsingIndex("Albums", "AlbumsByTitle", KeySet.all(), sales)), "[30, 20, 10]");
    Checks.expect(client.singleUse().readRowUsingIndex("Albums", "AlbumsByTitle", Key.of("Green"), sales).getLong(0), 20);
  }

  static void queries() {
    Struct blue = Struct.newBuilder().set("Title").to("Blue").set("Sales").to(10).build();
    Struct green = Struct.newBuilder().set("Title").to("Green").set("Sales").to(20).build();
    Checks.expect(query("SELECT Sales FROM Totals WHERE Name = @p", Value.string("Ann")), "[30]");
    Checks.expect(query("SELECT Name FROM Singers WHERE Id IN UNNEST(@p)", Value.int64Array(new long[] {2, 7})), "[Bob]");
    Checks.expect(query("SELECT Sales FROM Albums@{FORCE_INDEX=AlbumsByTitle} WHERE Title = @p.Title", Value.struct(green)), "[20]");
    Checks.expect(query("SELECT a.Title FROM UNNEST(@p) a ORDER BY a.Sales DESC", Value.structArray(blue.getType(), List.of(blue, green))),
        "[Green, Blue]");
    var nested = "SELECT ARRAY(SELECT AS STRUCT Title, Sales FROM Albums a WHERE a.Id = s.Id ORDER BY Title) FROM Singers s WHERE Id = 1";
    try (ResultSet rows = client.singleUse().executeQuery(Statement.of(nested))) {
      rows.next();
      Checks.expect(rows.getStructList(0).stream().map(album -> album.getString("Title") + album.getLong("Sales")).toList(), "[Blue10, Green20]");
    }
  }

  static void sequence() {
    var insert = Statement.of("INSERT INTO Tickets (Singer) VALUES (1), (2) THEN RETURN TicketId");
    List<String> ids = client.readWriteTransaction().run(tx -> column(tx.executeQuery(insert)));
    Checks.expect(ids.stream().distinct().filter(id -> Long.parseLong(id) > 1L << 32).count(), 2);
  }

  static Timestamp rename(String name) {
    return client.write(List.of(Mutation.newUpdateBuilder("Singers").set("Id").to(2).set("Name").to(name).build()));
  }

  static String name(ReadContext context) {
    return column(context.executeQuery(Statement.of("SELECT Name FROM Singers WHERE Id = 2"))).get(0);
  }

  static void snapshots() throws Exception {
    Timestamp first = rename("Before"), second;
    try (ReadOnlyTransaction snapshot = client.readOnlyTransaction()) {
      Checks.expect(name(snapshot), "Before");
      second = rename("After");
      Checks.expect(name(snapshot), "Before");
    }
    Checks.expect(name(client.singleUse(TimestampBound.ofReadTimestamp(first))), "Before");
    Checks.expect(name(client.singleUse(TimestampBound.ofMinReadTimestamp(second))), "After");
    Thread.sleep(1000);
    Checks.expect(name(client.singleUse(TimestampBound.ofExactStaleness(100, TimeUnit.MILLISECONDS))), "After");
  }

  static void batchDml() {
    long[] counts = client.readWriteTransaction().run(tx -> tx.batchUpdate(List.of(
        Statement.newBuilder("INSERT INTO Albums (Id, AlbumId, Title, Sales) VALUES (2, 2, @p, 0)").bind("p").to("Gold").build(),
        Statement.of("UPDATE Albums SET Sales = Sales + 1 WHERE Id = 2"),
        Statement.of("DELETE FROM Albums WHERE Title = 'Gold' AND Sales = 1"))));
    Checks.expect(Arrays.toString(counts), "[1, 2, 1]");
  }

  static void partitionedQuery(BatchClient batches) {
    try (BatchReadOnlyTransaction tx = batches.batchReadOnlyTransaction(TimestampBound.strong())) {
      var partitions = tx.partitionQuery(PartitionOptions.getDefaultInstance(), Statement.of("SELECT Sales FROM Albums"));
      Checks.expect(partitions.stream().flatMap(partition -> column(tx.execute(partition)).stream()).sorted().toList(), "[10, 20, 31]");
    }
  }

  static void partitionedDml() {
    Checks.expect(client.executePartitionedUpdate(Statement.of("UPDATE Albums SET Sales = 0 WHERE Sales > 15")), 2);
    Checks.expect(query("SELECT SUM(Sales) FROM Albums"), "[10]");
  }

  static void counters() throws Exception {
    for (int id = 0; id < Checks.COUNTERS; id++) {
      client.write(List.of(Mutation.newInsertBuilder("Counters").set("Id").to(id).set("Total").to(0).build()));
    }
    var attempts = new AtomicLong();
    Checks.addConcurrently(isCommitting -> client.readWriteTransaction().run(tx -> {
      attempts.incrementAndGet();
      isCommitting.set(false);
      for (int id = 0; id < Checks.COUNTERS; id++) {
        long total = tx.readRow("Counters", Key.of(id), List.of("Total")).getLong(0) + 1;
        if (id == 0) {
          tx.executeUpdate(Statement.newBuilder("UPDATE Counters SET Total = @p WHERE Id = 0").bind("p").to(total).build());
        } else {
          tx.buffer(Mutation.newUpdateBuilder("Counters").set("Id").to(id).set("Total").to(total).build());
        }
      }
      isCommitting.set(true);
      return null;
    }), () -> query("SELECT Total FROM Counters"));
    System.out.println(attempts + " attempts");
  }
}
