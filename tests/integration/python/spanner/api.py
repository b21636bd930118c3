"""Uses Spanner's API on one node: administration, timestamps, transactions and bad input."""

import datetime
import time
from concurrent.futures import ThreadPoolExecutor

from google.api_core import exceptions
from google.api_core.datetime_helpers import DatetimeWithNanoseconds
from google.cloud.spanner_admin_database_v1 import DatabaseDialect
from google.cloud.spanner_v1 import KeyRange, KeySet, param_types
from google.rpc.error_details_pb2 import ResourceInfo

from helpers.checks import expect, expect_in, refused, say
from helpers.spanner_checks import ALL, NOW, connect, mutate, new_database, psql, query, read

DEFINITIONS = [
    "CREATE TABLE counters (id bigint PRIMARY KEY, value bigint NOT NULL DEFAULT 0, CHECK (value >= 0))",
    """CREATE TABLE events (id bigint, at spanner.commit_timestamp, again spanner.commit_timestamp, "Note" varchar(9), PRIMARY KEY (id, at))
       INTERLEAVE IN PARENT counters ON DELETE CASCADE""",
    'CREATE INDEX newest ON events (again DESC) INCLUDE ("Note") WHERE again IS NOT NULL',
    "CREATE TABLE times (at timestamptz PRIMARY KEY, id serial, twice bigint GENERATED ALWAYS AS (id * 2) STORED)",
    "CREATE VIEW sums SQL SECURITY DEFINER AS SELECT sum(value) AS total FROM counters",
]
database = new_database("api", *DEFINITIONS)
api = database.spanner_api
session = api.create_session(request={"database": database.name, "session": {"multiplexed": True}}).name
SECOND = datetime.timedelta(seconds=1)


def set_counter(id, value):
    return mutate(database, ("insert_or_update", "counters", ["id", "value"], [[id, value]]))


def counter(id, **bound):
    return query(database, f"SELECT value FROM counters WHERE id = {id}", **bound)


def begin():
    return api.begin_transaction(session=session, options={"read_write": {}}).id


def execute(transaction, text, seqno=0):
    return api.execute_sql(
        request={"session": session, "transaction": {"id": transaction}, "sql": text, "seqno": seqno}
    )


def commit(transaction):
    return api.commit(session=session, transaction_id=transaction).commit_timestamp


def missing_type(call):
    trailers = dict(refused(call, exceptions.NotFound).response.trailing_metadata())
    return ResourceInfo.FromString(trailers["google.rpc.resourceinfo-bin"]).resource_type.rsplit(".", 1)[1]


def administration():
    instance, admin = database._instance, database._instance._client.database_admin_api
    database.reload()
    copy = new_database("copy", *database.ddl_statements)
    copy.reload()
    expect(copy.ddl_statements, database.ddl_statements, "the definitions of a copy")
    expect([found.name.rsplit("/", 1)[1] for found in instance.list_databases(page_size=1)], ["api", "copy"])
    for text, count in ("name:/Instances/ display_name:*", 1), ("labels.missing:*", 0):
        expect(len(list(instance._client.list_instances(filter_=text))), count, text)
    creation = "(metadata.@type:type.googleapis.com/google.spanner.admin.database.v1.CreateDatabaseMetadata)"
    found = instance.list_database_operations(filter_=f"{creation} AND (name:{copy.name}/operations/)", page_size=1)
    expect(
        [operation.result().name for operation in found],
        [copy.name],
        "what Java's client asks before it repeats a creation",
    )
    refused(copy.create, exceptions.AlreadyExists)

    batch = [
        "CREATE TABLE one (id bigint PRIMARY KEY)",
        "DROP TABLE missing",
        "CREATE TABLE two (id bigint PRIMARY KEY)",
    ]
    operation = copy.update_ddl(batch, operation_id="batch")
    refused(operation.result, exceptions.NotFound)
    expect(len(operation.metadata.commit_timestamps), 1, "statements that have committed")
    refused(lambda: copy.update_ddl(batch, operation_id="batch"), exceptions.AlreadyExists)
    expect(admin.get_operation({"name": operation.operation.name}), operation.operation)
    refused(lambda: copy.update_ddl([batch[2], "CREATE\n TABL x"]), exceptions.InvalidArgument, "[at 2:2]")
    refused(lambda: query(copy, "SELECT * FROM two"), exceptions.NotFound)

    for is_protected in True, False:
        copy.enable_drop_protection = is_protected
        copy.update(["enable_drop_protection"]).result()
        if is_protected:
            refused(copy.drop, exceptions.FailedPrecondition)
            refused(instance.delete, exceptions.FailedPrecondition)
    copy.drop()
    expect(missing_type(lambda: query(copy, "SELECT 1")), "Database")
    expect(query(new_database("copy", batch[2]), "SELECT * FROM two"), [], "a database with the name of a dropped one")
    expect(missing_type(instance._client.instance("missing").reload), "Instance")


def information_schema():
    def view(name, columns, condition="true"):
        return query(database, f"SELECT {columns} FROM information_schema.{name} WHERE {condition} ORDER BY 1")

    expect(
        view("database_options", "option_value", "option_name = 'database_dialect' AND schema_name = 'public'"),
        [["POSTGRESQL"]],
    )
    expect(view("tables", "table_name, on_delete_action", "parent_table_name = 'counters'"), [["events", "CASCADE"]])
    expect(
        view("tables", "DISTINCT table_catalog"),
        view("information_schema_catalog_name", "'api'", "catalog_name = 'api'"),
    )
    expect(
        view(
            "columns",
            "column_name, data_type, spanner_type, character_maximum_length, is_nullable",
            "table_name = 'events'",
        ),
        [
            ["Note", "character varying", "character varying(9)", 9, "YES"],
            ["again", "spanner.commit_timestamp", "spanner.commit_timestamp", None, "YES"],
            ["at", "spanner.commit_timestamp", "spanner.commit_timestamp", None, "NO"],
            ["id", "bigint", "bigint", None, "NO"],
        ],
    )
    indexes = view("indexes", "index_name, is_unique, filter", "table_name = 'events'")
    expect(indexes, [["PRIMARY_KEY", "YES", None], ["newest", "NO", "(again IS NOT NULL)"]])
    columns = view("index_columns", "column_name, ordinal_position, column_ordering", "index_name = 'newest'")
    expect(columns, [["Note", None, None], ["again", 1, "DESC"]])
    options = new_database(
        "options",
        "ALTER DATABASE options SET spanner.default_sequence_kind TO 'bit_reversed_positive'",
        "CREATE SEQUENCE s",
    )
    expect(query(options, "SELECT sequence_kind FROM information_schema.sequences"), [["bit_reversed_positive"]])
    options.update_ddl(
        [
            "ALTER DATABASE db SET spanner.optimizer_version = 7",
            "CREATE TABLE tags (names varchar(5)[])",
            "CREATE VIEW later SQL SECURITY INVOKER AS SELECT 1 AS one",
            "CREATE VIEW earlier SQL SECURITY INVOKER AS SELECT 1 AS one",
            "CREATE OR REPLACE VIEW later SQL SECURITY INVOKER AS SELECT one FROM earlier",
        ]
    ).result()
    options.run_in_transaction(lambda transaction: transaction.execute_update("INSERT INTO tags VALUES (ARRAY['a'])"))
    expect(query(options, "SELECT *, rowid > 0 FROM tags WHERE names @> ARRAY['a']::text[]"), [[["a"], True]])
    options.reload()
    expect(
        options.ddl_statements[0], "ALTER DATABASE options SET spanner.default_sequence_kind = 'bit_reversed_positive'"
    )
    new_database("options-copy", *options.ddl_statements)
    with psql("api") as db:
        expect(
            db.execute("SELECT udt_name FROM information_schema.columns WHERE column_name = 'Note'").fetchall(),
            [("varchar",)],
        )


def spanner_functions():
    shard = "shard bigint GENERATED ALWAYS AS (spanner.farm_fingerprint(name)) STORED"
    own = new_database(
        "functions",
        f"CREATE TABLE t (id varchar(36) DEFAULT spanner.generate_uuid() PRIMARY KEY, name varchar(9), {shard})",
    )
    with psql("functions") as db:
        db.execute("INSERT INTO t (name) VALUES (''), ('')")
    rows = query(own, "SELECT count(DISTINCT id), min(shard), spanner.bit_reverse(1, true) FROM t")
    expect(rows, [[2, -7286425919675154353, 1 << 62]])
    own.reload()
    expect_in(own.ddl_statements[0], "DEFAULT spanner.generate_uuid()")


def sessions():
    created = api.batch_create_sessions(database=database.name, session_count=3).session
    api.delete_session(name=created[0].name)
    expect({found.name for found in api.list_sessions(database=database.name)}, {created[1].name, created[2].name})
    for name in created[0].name, f"{database.name}/sessions/forged":
        expect(missing_type(lambda: api.execute_sql(request={"session": name, "sql": "SELECT 1"})), "Session")
    first, used = begin(), time.monotonic()
    for _ in range(999):
        begin()
        # On a busy machine, this loop outlasts the ten seconds for which a transaction may be idle.
        if time.monotonic() > used + 4:
            execute(first, "SELECT 1")
            used = time.monotonic()
    execute(first, "INSERT INTO counters VALUES (99, 1)")
    commit(first)
    expect(counter(99), [[1]], "the first of many open transactions")


def bounds():
    first, second = set_counter(1, 1), set_counter(1, 2)
    before = first - datetime.timedelta(microseconds=1)
    expect([counter(1, read_timestamp=time) for time in (before, first, second)], [[], [[1]], [[2]]])
    expect(counter(1, min_read_timestamp=second), [[2]])
    expect(counter(1, max_staleness=datetime.timedelta(0)), [[2]])
    expect(counter(1, exact_staleness=datetime.timedelta(0)), [[2]])
    refused(lambda: counter(1, exact_staleness=3_000 * SECOND), exceptions.FailedPrecondition)
    # A read in the future waits, and has all commits until then. Later commits get later timestamps.
    future = datetime.datetime.now(datetime.timezone.utc) + 2 * SECOND
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(counter, 1, read_timestamp=future)
        third = set_counter(1, 3)
        expect(waiting.result(), [[3 if third <= future else 2]])
    assert set_counter(1, 4) > future
    with database.snapshot(multi_use=True) as snapshot:
        for value in 5, 6:
            expect(list(snapshot.read("counters", ["value"], KeySet([[1]]))), [[4]], "a snapshot for several reads")
            set_counter(1, value)


def commit_timestamps():
    columns, insert = (
        ["id", "at", "again"],
        "INSERT INTO events VALUES (1, spanner.pending_commit_timestamp(), spanner.pending_commit_timestamp())",
    )
    times = [mutate(database, ("insert", "events", columns, [[1, NOW, NOW]])) for _ in range(2)]
    transaction = begin()
    execute(transaction, insert, 1)
    refused(lambda: execute(transaction, "SELECT at FROM events"), exceptions.FailedPrecondition)
    refused(
        lambda: execute(transaction, insert.replace("(1,", "(99,") + " RETURNING *", 2), exceptions.FailedPrecondition
    )
    times.append(commit(transaction))
    expect(read(database, "events", columns), [[1, time, time] for time in times])
    expect(read(database, "events", ["at"], index="newest"), [[time] for time in reversed(times)])
    expect(read(database, "events", ["again"], KeySet([[1, times[1]]])), [[times[1]]])
    mutate(database, ("delete", "events", KeySet([[1, times[0]]])))
    with psql("api") as db:
        expect(
            db.execute("SELECT again FROM events WHERE again > '2000-01-01' ORDER BY again DESC").fetchall(),
            [(times[2],), (times[1],)],
        )
        db.execute("DELETE FROM counters WHERE id = 1")
    expect(read(database, "events", ["at"], index="newest"), [], "the children of a row that psql has deleted")


def foreign_definitions():
    """Checks that the API replays its own definitions, and can change tables that break Spanner's rules."""
    own = new_database(
        "own",
        "CREATE TABLE s (id serial PRIMARY KEY, at timestamptz CHECK (extract(year FROM at) > 2000))",
        "CREATE TABLE i (id bigint GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY)",
        "CREATE SEQUENCE q",
    )
    own.reload()
    new_database("replayed", *own.ddl_statements)
    with psql("own") as db:
        db.execute("CREATE TABLE t (id int PRIMARY KEY, a text UNIQUE, b text UNIQUE)")
    own.update_ddl(["ALTER TABLE t DROP CONSTRAINT t_a_key", "ALTER TABLE t RENAME TO u", "DROP TABLE u"]).result()


def nanoseconds():
    times = [
        DatetimeWithNanoseconds(1969, 1, 1, nanosecond=nanos, tzinfo=datetime.timezone.utc)
        for nanos in (0, 1, 256, 999, 1_000)
    ]
    mutate(database, ("insert", "times", ["at"], [[time] for time in reversed(times)]))
    nanos = lambda rows: [at.nanosecond for (at,) in rows]
    expect(nanos(read(database, "times", ["at"])), [0, 1, 256, 999, 1_000])
    expect(
        nanos(
            query(
                database,
                "SELECT at FROM times WHERE at > $1 ORDER BY at DESC",
                {"p1": times[1]},
                {"p1": param_types.TIMESTAMP},
            )
        ),
        [1_000, 999, 256],
    )
    expect(nanos(read(database, "times", ["at"], KeySet([[times[0]]]))), [0])


def nan_in_keys():
    database.update_ddl(["CREATE TABLE scores (score float8 PRIMARY KEY)"]).result()
    mutate(database, ("insert", "scores", ["score"], [[1.0], [2.0]]))
    scores = lambda keys=ALL, **options: [score for (score,) in read(database, "scores", ["score"], keys, **options)]
    low = KeySet(ranges=[KeyRange(start_closed=[], end_closed=[1.5])])
    expect([scores(), scores(limit=1), scores(low)], [[1.0, 2.0], [1.0], [1.0]])
    mutate(database, ("insert", "scores", ["score"], [[float("nan")]]))
    for attempt in scores, lambda: scores(limit=1), lambda: scores(low):
        refused(attempt, exceptions.MethodNotImplemented, "NaN")
    expect(str(scores(KeySet([[float("nan")]]))), "[nan]")
    mutate(database, ("delete", "scores", ALL))
    expect(scores(), [])
    database.update_ddl(["DROP TABLE scores"]).result()


def mutation_counts():
    transaction = begin()
    execute(transaction, "INSERT INTO counters (id, value) VALUES (70, 1), (71, 1), (72, 1)", 1)
    execute(transaction, "UPDATE counters SET value = 2 WHERE id IN (70, 71)", 2)
    execute(transaction, "DELETE FROM counters WHERE id BETWEEN 70 AND 72", 3)
    request = {"session": session, "transaction_id": transaction, "return_commit_stats": True}
    expect(api.commit(request=request).commit_stats.mutation_count, 6 + 4 + 3)


def repetitions():
    set_counter(2, 0)
    transaction, add = begin(), "UPDATE counters SET value = value + 1 WHERE id = 2"
    expect([execute(transaction, add, seqno).stats.row_count_exact for seqno in (1, 1, 2)], [1, 1, 1])
    refused(lambda: execute(transaction, add + " AND true", 2), exceptions.InvalidArgument, "seqno")
    batch = {
        "session": session,
        "transaction": {"id": transaction},
        "seqno": 3,
        "statements": [{"sql": text} for text in (add, add.replace("+ 1", "- 9"), add)],
    }
    for _ in range(2):
        response = api.execute_batch_dml(request=batch)
        expect((len(response.result_sets), response.status.code), (1, exceptions.OutOfRange.grpc_status_code.value[0]))
    expect(commit(transaction), commit(transaction), "the timestamp of a repeated commit")
    expect(counter(2), [[3]])

    first, second = begin(), begin()
    execute(first, "SELECT value FROM counters WHERE id = 2")
    execute(second, add, 1)
    commit(second)
    error = refused(lambda: execute(first, add, 1), exceptions.Aborted)
    assert "google.rpc.retryinfo-bin" in dict(error.response.trailing_metadata())
    refused(lambda: commit(first), exceptions.Aborted)


def bad_input():
    transaction = begin()
    refused(lambda: execute(transaction[:-1] + bytes([transaction[-1] ^ 1]), "SELECT 1"), exceptions.InvalidArgument)
    for token in "resume_token", "partition_token":
        refused(
            lambda: list(api.execute_streaming_sql(request={"session": session, "sql": "SELECT 1", token: bytes(32)})),
            exceptions.InvalidArgument,
        )
    refused(
        lambda: mutate(database, ("delete", "counters", KeySet([[id] for id in range(80_001)]))),
        exceptions.InvalidArgument,
        "too many mutations",
    )
    refused(
        lambda: execute(transaction, "SELECT repeat('x', 11000000)"),
        exceptions.FailedPrecondition,
        "ExecuteStreamingSql",
    )
    # A late call stops, and frees its locks.
    slow = {
        "session": session,
        "transaction": {"id": transaction},
        "sql": "UPDATE counters SET value = length(pg_sleep(600)::text) WHERE id = 2",
        "seqno": 2,
    }
    execute(transaction, "UPDATE counters SET value = 7 WHERE id = 2", 1)
    refused(lambda: api.execute_sql(request=slow, timeout=0.5, retry=None), exceptions.DeadlineExceeded)
    set_counter(2, 8)
    refused(lambda: commit(transaction), exceptions.Aborted)


def costly_googlesql():
    google, levels = new_database("google", dialect=DatabaseDialect.GOOGLE_STANDARD_SQL), 20_000
    for nested in (
        "(" * levels,
        "[" * levels,
        "NOT " * levels,
        "a" + ".a" * levels,
        "1" + "+1" * levels,
        "CAST(1 AS " + "ARRAY<STRUCT<" * levels,
    ):
        refused(lambda: query(google, f"SELECT {nested}"), exceptions.InvalidArgument, "nested too deeply")
    long_text = "REPLACE(REPEAT('a', 1000000), 'a', 'aaaa')"
    for large in (
        "GENERATE_ARRAY(1, 1 << 40)",
        "REPEAT('xx', 1 << 40)",
        "FORMAT('%2000000000d', 1)",
        f"REGEXP_CONTAINS({long_text}, 'a{{900}}b')",
    ):
        refused(lambda: query(google, f"SELECT {large}"), exceptions.OutOfRange)


def mutations_of_odd_tables():
    odd = new_database(
        "odd",
        "CREATE TABLE Parents (Id INT64 DEFAULT (1), Value INT64) PRIMARY KEY (Id)",
        "CREATE TABLE Children (Id INT64, Parent INT64, FOREIGN KEY (Parent) REFERENCES Parents (Id) ON DELETE CASCADE) PRIMARY KEY (Id)",
        dialect=DatabaseDialect.GOOGLE_STANDARD_SQL,
    )
    mutate(odd, ("insert", "Parents", ["Value"], [[1]]), ("insert", "Children", ["Id", "Parent"], [[1, 1]]))
    for kind, value in ("insert_or_update", 2), ("replace", 3):
        mutate(odd, (kind, "Parents", ["Value"], [[value]]))
        expect(query(odd, "SELECT Value FROM Parents JOIN Children ON Parent = Parents.Id"), [[value]], kind)

    def change_a_row_that_is_newer_than_the_snapshot(transaction):
        list(transaction.execute_sql("SELECT * FROM Children WHERE Id = 1"))
        mutate(odd, ("insert", "Parents", ["Id"], [[2]]))
        transaction.update("Parents", ["Id", "Value"], [[2, 4]])

    odd.run_in_transaction(change_a_row_that_is_newer_than_the_snapshot)
    expect(query(odd, "SELECT Value FROM Parents WHERE Id = 2"), [[4]])


def idle_transaction():
    """Holds a lock without further requests. A writer gets it after ten seconds."""
    transaction, began = begin(), time.monotonic()
    execute(transaction, "INSERT INTO counters VALUES (50, 1)")
    set_counter(50, 2)
    assert time.monotonic() - began > 10
    refused(lambda: commit(transaction), exceptions.Aborted)
    expect(counter(50), [[2]])


with ThreadPoolExecutor(1) as background:
    idle = background.submit(idle_transaction)
    checks = (
        administration,
        information_schema,
        spanner_functions,
        sessions,
        bounds,
        commit_timestamps,
        nanoseconds,
        nan_in_keys,
        repetitions,
        mutation_counts,
    )
    for check in *checks, foreign_definitions, mutations_of_odd_tables, bad_input, costly_googlesql:
        check()
    idle.result()
with psql("api") as db:
    db.execute("INSERT INTO counters VALUES (60, 6)")
expect(counter(60), [[6]], "a row from psql")
database._instance.delete()
expect(missing_type(connect("api").reload), "Database")
say("done")
