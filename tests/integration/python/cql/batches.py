"""Batches of the protocol: each statement is prepared, bound or text, and all of them are written together."""

from cassandra import InvalidRequest
from cassandra.query import BatchStatement, BatchType, SimpleStatement

from helpers.common import cluster, expect, keyspace, refused, say

with cluster() as c:
    session = c.connect()
    keyspace(session, "batches")
    session.execute("CREATE TABLE t (id int, c int, v text, PRIMARY KEY (id, c))")
    session.execute("CREATE TABLE u (id int PRIMARY KEY, v text)")
    session.execute("CREATE TABLE hits (id int PRIMARY KEY, n counter)")
    insert = session.prepare("INSERT INTO t (id, c, v) VALUES (?, ?, ?)")
    at_time = session.prepare("INSERT INTO t (id, c, v) VALUES (?, ?, ?) USING TIMESTAMP ?")
    count = session.prepare("UPDATE hits SET n = n + ? WHERE id = ?")

    def batch(*statements, kind=BatchType.LOGGED):
        """Executes a batch. Each statement comes alone or in a tuple with its values. Returns result and warnings."""
        together = BatchStatement(batch_type=kind)
        for statement in statements:
            together.add(*statement if isinstance(statement, tuple) else (statement,))
        future = session.execute_async(together)
        return future.result(), future.warnings or []

    def rows(text):
        return [tuple(row) for row in session.execute(text)]

    # All kinds of statements in one batch, for several partitions and tables. They get the same timestamp.
    batch(
        (insert, (1, 1, "prepared")),
        insert.bind((1, 2, "bound")),
        "INSERT INTO u (id, v) VALUES (1, 'text')",
        (SimpleStatement("INSERT INTO u (id, v) VALUES (%s, %s)"), (2, "simple")),
    )
    expect(rows("SELECT * FROM t"), [(1, 1, "prepared"), (1, 2, "bound")])
    expect(sorted(rows("SELECT * FROM u")), [(1, "text"), (2, "simple")])
    times = rows("SELECT writetime(v) FROM t") + rows("SELECT writetime(v) FROM u")
    expect((len(times), len(set(times))), (4, 1), "timestamps")

    # A statement's own timestamp, and a batch that is a single statement.
    batch((at_time, (2, 1, "own", 1_000)), (insert, (2, 2, "of the batch")))
    session.execute("""
        BEGIN BATCH USING TIMESTAMP 2000
            INSERT INTO t (id, c, v) VALUES (2, 1, 'newer');
            INSERT INTO t (id, c, v) VALUES (2, 2, 'older');
        APPLY BATCH""")
    expect(rows("SELECT c, v FROM t WHERE id = 2"), [(1, "newer"), (2, "of the batch")])

    # Cassandra warns of unlogged batches over many partitions. It rejects batches of 50 KiB, Holdfast does not.
    _, warnings = batch(*[(insert, (n, 0, "x")) for n in range(10, 21)], kind=BatchType.UNLOGGED)
    expect(len(warnings), 1, "warnings")
    assert warnings[0].startswith("Unlogged batch covering 11 partitions detected against table [batches.t]"), warnings
    _, warnings = batch(*[(insert, (3, n, "x" * 100)) for n in range(2_000)])
    expect((rows("SELECT count(*) FROM t WHERE id = 3"), warnings), ([(2_000,)], []), "a large batch")

    # Counters have batches of their own.
    batch((count, (5, 1)), (count, (-2, 1)), (count, (7, 2)), kind=BatchType.COUNTER)
    expect(sorted(rows("SELECT * FROM hits")), [(1, 3), (2, 7)])
    refused(lambda: batch((count, (1, 1))), InvalidRequest, "Cannot include a counter statement in a logged batch")
    refused(lambda: batch((insert, (4, 1, "x")), kind=BatchType.COUNTER), InvalidRequest, "non-counter statement")

    # If one statement is invalid, none is executed.
    refused(lambda: batch((insert, (4, 1, "x")), "UPDATE t SET v = 'x' WHERE id = 4"), InvalidRequest)
    refused(lambda: batch((insert, (4, 1, "x")), "SELECT * FROM t"), InvalidRequest, "Invalid statement in batch")
    expect(rows("SELECT * FROM t WHERE id = 4"), [])

    # A conditional batch is executed only if all its conditions are true.
    create = "INSERT INTO t (id, c, v) VALUES (5, 1, 'first') IF NOT EXISTS"
    expect(batch(create, (insert, (5, 2, "second")))[0].was_applied, True)
    result, _ = batch(create, (insert, (5, 3, "third")))
    expect((result.was_applied, result.one().v), (False, "first"))
    change = session.prepare("UPDATE t SET v = ? WHERE id = 5 AND c = ? IF v = ?")
    expect(batch((change, ("x", 1, "first")), (change, ("x", 2, "wrong")))[0].was_applied, False)
    expect(rows("SELECT c, v FROM t WHERE id = 5"), [(1, "first"), (2, "second")])
    expect(batch((change, ("x", 1, "first")), (change, ("y", 2, "second")))[0].was_applied, True)
    expect(rows("SELECT c, v FROM t WHERE id = 5"), [(1, "x"), (2, "y")])
    refused(lambda: batch(create, (insert, (6, 1, "x"))), InvalidRequest, "cannot span multiple partitions")
    say("done")
