"""Moves data in bulk and as a stream: partitions, partitioned DML, `BatchWrite`, change streams and expiring rows.

The server must look for expired rows every second."""

import datetime
import json
import multiprocessing
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor, wait

import psycopg
from google.api_core.exceptions import FailedPrecondition, InvalidArgument, NotFound, OutOfRange
from google.cloud.spanner_admin_database_v1 import DatabaseDialect
from google.cloud.spanner_v1 import KeyRange, KeySet, param_types
from google.cloud.spanner_v1.database import BatchSnapshot

from helpers.checks import expect, refused, say, soon
from helpers.spanner_checks import ALL, NOW, change_records, connect, mutate, new_database, psql, query, read

GOOGLESQL = {"dialect": DatabaseDialect.GOOGLE_STANDARD_SQL}
ROWS = 6000


def run_partition(snapshot, partition):
    return list(BatchSnapshot.from_dict(connect("bulk", **GOOGLESQL), snapshot).process(partition))


def partitions_have_each_row_once(database):
    batch, small = database.batch_snapshot(), {"partition_size_bytes": 200_000}
    text = "SELECT Id, Team FROM Items WHERE Team = @team OR Id < 5"
    queries = list(batch.generate_query_batches(text, {"team": 3}, {"team": param_types.INT64}, **small))
    reads = list(
        batch.generate_read_batches(
            "Items", ["Id"], KeySet([[1]], [KeyRange(start_open=[5000], end_closed=[10])]), **small
        )
    )
    by_index = list(
        batch.generate_read_batches(
            "Items", ["Team", "Id"], ALL, index="ByTeam", partition_size_bytes=10_000, max_partitions=3
        )
    )
    assert len(queries) > 3 and len(reads) > 3 and len(by_index) == 3, (len(queries), len(reads), len(by_index))
    mutate(database, ("insert", "Items", ["Id", "Team"], [[-1, 3]]))
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        found = [row for rows in pool.map(run_partition, [batch.to_dict()] * len(queries), queries) for row in rows]
    expect(sorted(found), [[id, id % 7] for id in range(ROWS) if id % 7 == 3 or id < 5])
    expect([id for partition in reads for (id,) in batch.process(partition)], [*range(4999, 9, -1), 1])
    expect(
        sorted(row for partition in by_index for row in batch.process(partition)),
        sorted([id % 7, id] for id in range(ROWS)),
    )
    (whole,) = batch.generate_query_batches("SELECT COUNT(*) FROM Items", **small)
    expect(list(batch.process(whole)), [[ROWS]])
    for token in whole["partition"], queries[0]["partition"][:-1] + b"?", b"x":
        refused(lambda: list(batch.process({**queries[0], "partition": token})), InvalidArgument)
    refused(lambda: list(database.batch_snapshot().process(queries[0])), InvalidArgument)


def partitioned_dml_changes_each_row_once(database):
    expect(
        database.execute_partitioned_dml("UPDATE Items SET Team = Team + 10 WHERE Team < 5 AND Id >= 0"),
        len([id for id in range(ROWS) if id % 7 < 5]),
    )
    expect(
        query(database, "SELECT DISTINCT Team FROM Items WHERE Id >= 0 ORDER BY 1"),
        [[team] for team in (5, 6, 10, 11, 12, 13, 14)],
    )
    expect(
        database.execute_partitioned_dml("DELETE Items WHERE Id >= @id", {"id": 10}, {"id": param_types.INT64}),
        ROWS - 10,
    )
    for text in "INSERT Items (Id) VALUES (77)", "SELECT 1", "DELETE Items WHERE Id IN (SELECT MAX(Id) FROM Items)":
        refused(lambda: database.execute_partitioned_dml(text), InvalidArgument)


def each_group_commits_alone(database):
    with database.mutation_groups() as groups:
        for ids in [100, 101], [102, 1], [103]:
            groups.group().insert("Items", ["Id"], [[id] for id in ids])
        expect(
            [(list(answer.indexes), answer.status.code) for answer in groups.batch_write()],
            [([0], 0), ([1], 6), ([2], 0)],
        )
    expect(query(database, "SELECT Id FROM Items WHERE Id > 99 ORDER BY Id"), [[100], [101], [103]])


def stream_of_structs(database, start, end, token="all"):
    text = "SELECT ChangeRecord FROM READ_Notes(start_timestamp => @s, end_timestamp => @e, partition_token => @t, heartbeat_milliseconds => 1000)"
    types = {"s": param_types.TIMESTAMP, "e": param_types.TIMESTAMP, "t": param_types.STRING}
    return [record for ((record,),) in query(database, text, {"s": start, "e": end, "t": token}, types)]


def a_stream_of_googlesql_has_the_watched_columns(database):
    database.update_ddl(["CREATE CHANGE STREAM Notes FOR Items(Note, Seen)"]).result()
    start = mutate(database, ("insert", "Items", ["Id", "Note", "Seen"], [[200, "a", NOW]]))
    mutate(database, ("update", "Items", ["Id", "Team"], [[200, 1]]))
    mutate(
        database, ("update", "Items", ["Id", "Note"], [[200, "b"]]), ("update", "Items", ["Id", "Note"], [[200, "c"]])
    )
    end = mutate(database, ("delete", "Items", KeySet([[200]])))
    ((_, _, ((_, _, ((token, parents),)),)),) = stream_of_structs(database, start, end, None)
    changes = [change for changes, _, _ in stream_of_structs(database, start, end, token) for change in changes]
    seen = start.rfc3339()
    expect(
        [[change[7], *(json.loads(values.serialize() or "{}") for values in change[6][0])] for change in changes],
        [
            ["INSERT", {"Id": "200"}, {"Note": "a", "Seen": seen}, {}],
            ["UPDATE", {"Id": "200"}, {"Note": "c"}, {"Note": "a"}],
            ["DELETE", {"Id": "200"}, {}, {"Note": "c", "Seen": seen}],
        ],
    )
    expect((changes[0][0], changes[2][0], parents), (start, end, []))
    later = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=1.5)
    assert any(heartbeats for _, heartbeats, _ in stream_of_structs(database, end, later))
    refused(lambda: stream_of_structs(database, start - datetime.timedelta(hours=1), end), OutOfRange)
    refused(lambda: stream_of_structs(database, start, end, "forged"), InvalidArgument)
    refused(lambda: query(database, "SELECT * FROM Notes"), InvalidArgument)
    refused(lambda: read(database, "Notes", ["row_key"]), NotFound)
    refused(lambda: database.update_ddl(["ALTER TABLE Items DROP COLUMN Note"]).result(), FailedPrecondition)
    database.reload()
    expect(database.ddl_statements[-1], "CREATE CHANGE STREAM Notes FOR Items(Note, Seen)")
    database.update_ddl(["DROP CHANGE STREAM Notes", "ALTER TABLE Items DROP COLUMN Note"]).result()
    refused(lambda: stream_of_structs(database, start, end), NotFound)


def a_stream_has_the_changes_of_psql_and_of_expiry():
    database = new_database(
        "streams",
        "CREATE CHANGE STREAM everything FOR ALL WITH (value_capture_type = 'NEW_ROW')",
        "CREATE SEQUENCE ids BIT_REVERSED_POSITIVE SKIP RANGE 1 3000000000000000000",
        "CREATE TABLE events (id bigint PRIMARY KEY, at timestamptz, serial bigint DEFAULT nextval('ids')) TTL INTERVAL '2 days' ON at",
        "CREATE TABLE parts (id bigint, part bigint, PRIMARY KEY (id, part)) INTERLEAVE IN PARENT events ON DELETE CASCADE",
    )
    start = mutate(database, ("insert", "events", ["id"], [[1], [2]]), ("insert", "parts", ["id", "part"], [[2, 1]]))
    expect(read(database, "events", ["serial"]), [[1 << 62], [3 << 61]])
    with psql("streams") as db:
        db.execute("UPDATE events SET id = 3, at = now() - interval '1 day' WHERE id = 1")
        db.execute("UPDATE events SET at = now() - interval '3 days' WHERE id = 2")
        refused(lambda: db.execute("TRUNCATE parts"), psycopg.errors.FeatureNotSupported)
        refused(lambda: db.execute("DELETE FROM everything"), psycopg.errors.WrongObjectType)
    soon("the expiry", lambda: read(database, "events", ["id"]) == [[3]], 30)
    end = mutate(database, ("insert", "parts", ["id", "part"], [[3, 1]]))
    changes = [
        record["data_change_record"]
        for record in change_records(database, "everything", start, end)
        if "data_change_record" in record
    ]
    expect(
        [
            (
                change["table_name"],
                change["mod_type"],
                [row["keys"]["id"] for row in change["mods"]],
                change["number_of_records_in_transaction"],
            )
            for change in changes
        ],
        [
            ("events", "INSERT", ["1", "2"], 2),
            ("parts", "INSERT", ["2"], 2),
            ("events", "DELETE", ["1"], 2),
            ("events", "INSERT", ["3"], 2),
            ("events", "UPDATE", ["2"], 1),
            ("events", "DELETE", ["2"], 2),
            ("parts", "DELETE", ["2"], 2),
            ("parts", "INSERT", ["3"], 1),
        ],
    )
    expect((sorted(changes[4]["mods"][0]["new_values"]), changes[4]["mods"][0]["old_values"]), (["at", "serial"], {}))
    database.reload()
    copy = new_database("streams-copy", *database.ddl_statements)
    copy.reload()
    expect(copy.ddl_statements, database.ddl_statements)


def a_new_stream_watches_a_table_that_is_created_at_the_same_time():
    database = new_database("race")
    with psql("race") as db, ThreadPoolExecutor(1) as pool:
        with db.transaction():
            db.execute("CREATE TABLE early (id bigint PRIMARY KEY)")
            created = pool.submit(lambda: database.update_ddl(["CREATE CHANGE STREAM everything FOR ALL"]).result())
            wait([created], timeout=1)
        created.result()
    at = mutate(database, ("insert", "early", ["id"], [[1]]))
    expect(sum("data_change_record" in record for record in change_records(database, "everything", at, at)), 1)


def a_stream_has_only_committed_states_and_all_written_columns():
    database = new_database(
        "exclusions",
        "CREATE TABLE items (id bigint PRIMARY KEY, a bigint, b bigint)",
        "CREATE CHANGE STREAM changes FOR items WITH (exclude_insert = true)",
    )
    start = mutate(
        database,
        ("insert", "items", ["id", "a"], [[1, 1], [2, 2]]),
        ("update", "items", ["id", "a"], [[1, 5]]),
        ("delete", "items", KeySet([[2]])),
    )

    def write_beside_a_schema_change(transaction):
        list(transaction.execute_sql("SELECT 1"))
        database.update_ddl(["DROP CHANGE STREAM IF EXISTS other"]).result()
        transaction.update("items", ["id", "a"], [[1, 5]])

    database.update_ddl(["CREATE CHANGE STREAM other FOR items"]).result()
    database.run_in_transaction(write_beside_a_schema_change)
    end = mutate(database, ("insert", "items", ["id"], [[3]]))
    changes = [
        record["data_change_record"]
        for record in change_records(database, "changes", start, end)
        if "data_change_record" in record
    ]
    expect(
        [(change["mod_type"], change["mods"]) for change in changes],
        [("UPDATE", [{"keys": {"id": "1"}, "new_values": {"a": "5"}, "old_values": {"a": "5"}}])],
    )


def a_replaced_row_is_deleted_and_inserted():
    database = new_database(
        "replaced",
        "CREATE TABLE items (id bigint PRIMARY KEY, a bigint)",
        "CREATE CHANGE STREAM whole FOR items",
        "CREATE CHANGE STREAM arrivals FOR items WITH (exclude_delete = true)",
    )
    mutate(database, ("insert", "items", ["id", "a"], [[1, 1]]))
    at = mutate(database, ("replace", "items", ["id", "a"], [[1, 2]]), ("update", "items", ["id", "a"], [[1, 3]]))
    deletion = ("DELETE", [{"keys": {"id": "1"}, "new_values": {}, "old_values": {"a": "1"}}])
    insertion = ("INSERT", [{"keys": {"id": "1"}, "new_values": {"a": "3"}, "old_values": {}}])
    for stream, expected in ("whole", [deletion, insertion]), ("arrivals", [insertion]):
        records = [record.get("data_change_record") for record in change_records(database, stream, at, at)]
        expect([(change["mod_type"], change["mods"]) for change in records if change], expected)


def partitions_shrink_until_their_cascades_fit_into_a_commit():
    database = new_database(
        "cascades",
        "CREATE TABLE parents (id bigint PRIMARY KEY)",
        "CREATE TABLE children (id bigint PRIMARY KEY, value text) INTERLEAVE IN PARENT parents ON DELETE CASCADE",
    )
    with psql("cascades") as db:
        db.execute(
            "INSERT INTO parents SELECT generate_series(1, 100); INSERT INTO children SELECT id, repeat('x', 100000) FROM parents"
        )
    database.update_ddl(["CREATE CHANGE STREAM everything FOR ALL"]).result()
    expect(database.execute_partitioned_dml("DELETE FROM parents"), 100)


def rows_of_googlesql_expire(database):
    database.update_ddl(["ALTER TABLE Items ADD ROW DELETION POLICY (OLDER_THAN(Seen, INTERVAL 0 DAY))"]).result()
    mutate(database, ("update", "Items", ["Id", "Seen"], [[100, NOW]]))
    soon("the expiry", lambda: query(database, "SELECT Id FROM Items WHERE Id > 99 ORDER BY Id") == [[101], [103]], 30)
    refused(lambda: psql("bulk"), psycopg.OperationalError)


if __name__ == "__main__":
    bulk = new_database(
        "bulk",
        "CREATE TABLE Items (Id INT64, Team INT64, Note STRING(MAX), Seen TIMESTAMP OPTIONS (allow_commit_timestamp = true)) PRIMARY KEY (Id DESC)",
        "CREATE INDEX ByTeam ON Items (Team)",
        **GOOGLESQL,
    )
    mutate(bulk, ("insert", "Items", ["Id", "Team", "Note"], [[id, id % 7, "x" * 150] for id in range(ROWS)]))
    partitions_have_each_row_once(bulk)
    partitioned_dml_changes_each_row_once(bulk)
    each_group_commits_alone(bulk)
    a_stream_of_googlesql_has_the_watched_columns(bulk)
    rows_of_googlesql_expire(bulk)
    a_stream_has_the_changes_of_psql_and_of_expiry()
    a_new_stream_watches_a_table_that_is_created_at_the_same_time()
    a_stream_has_only_committed_states_and_all_written_columns()
    a_replaced_row_is_deleted_and_inserted()
    partitions_shrink_until_their_cascades_fit_into_a_commit()
    say("done")
