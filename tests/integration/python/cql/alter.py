"""ALTER: prepared statements continue to work, and the driver learns the new schema and can create it again."""

import threading

from cassandra.query import BatchStatement

from helpers.common import cluster, expect, keyspace, say, soon

with cluster() as mine, cluster() as theirs:
    session = mine.connect()
    theirs.connect()
    keyspace(session, "altering")
    session.execute("CREATE TYPE address (street text)")
    session.execute("CREATE TABLE t (id int, c int, v text, PRIMARY KEY (id, c))")
    insert = session.prepare("INSERT INTO t (id, c, v) VALUES (?, ?, ?)")
    select = session.prepare("SELECT v FROM t WHERE id = ? AND c = ?")
    everything = session.prepare("SELECT * FROM t WHERE id = ?")
    session.execute(insert, (0, 1, "first"))

    def first():
        return session.execute(everything, (0,)).one()._asdict()

    # Clients that use the table during all changes notice nothing.
    stop, failures = threading.Event(), []

    def work(me):
        n = 0
        try:
            while not stop.is_set():
                n += 2
                session.execute(insert, (me, n, str(n)))
                session.execute(BatchStatement().add(insert, (me, n + 1, "batch")))
                expect([session.execute(select, (me, c)).one().v for c in (n, n + 1)], [str(n), "batch"])
        except Exception as error:  # Any error must fail the test.
            failures.append(error)

    threads = [threading.Thread(target=work, args=(me,)) for me in range(1, 5)]
    for thread in threads:
        thread.start()

    # A statement that was prepared before the change returns the new columns.
    expect(first(), {"id": 0, "c": 1, "v": "first"})
    session.execute("ALTER TABLE t ADD (plan text static, tags set<text>, home address)")
    expect(first(), {"id": 0, "c": 1, "v": "first", "plan": None, "tags": None, "home": None})
    session.execute("UPDATE t SET plan = 'gold', tags = {'x'}, home = {street: 'High'} WHERE id = 0 AND c = 1")
    session.execute("ALTER TYPE address ADD zip int")
    expect(first(), {"id": 0, "c": 1, "v": "first", "plan": "gold", "tags": {"x"}, "home": ("High", None)})
    # A column that is dropped and added again is empty.
    session.execute("ALTER TABLE t DROP tags")
    expect(first(), {"id": 0, "c": 1, "v": "first", "plan": "gold", "home": ("High", None)})
    session.execute("ALTER TABLE t ADD tags set<text>")
    expect(first()["tags"], None)
    session.execute("ALTER TABLE t WITH comment = 'changed' AND gc_grace_seconds = 60")
    stop.set()
    for thread in threads:
        thread.join()
    if failures:
        raise failures[0]

    # All rows of a partition share a static column.
    session.execute(insert, (0, 2, "second"))
    session.execute("INSERT INTO t (id, plan) VALUES (9, 'silver')")
    rows = session.execute("SELECT id, c, plan FROM t WHERE id IN (0, 9)")
    expect(sorted(tuple(row) for row in rows), [(0, 1, "gold"), (0, 2, "gold"), (9, None, "silver")])
    expect(session.execute("SELECT DISTINCT plan FROM t WHERE id = 0").all(), [("gold",)])

    # The driver's metadata.
    session.execute("ALTER TABLE t RENAME c TO place")
    session.execute("ALTER KEYSPACE altering WITH durable_writes = false")
    altered = mine.metadata.keyspaces["altering"]
    table, address = altered.tables["t"], altered.user_types["address"]
    expect(
        {name: column.cql_type for name, column in table.columns.items()},
        {"id": "int", "place": "int", "plan": "text", "home": "address", "tags": "set<text>", "v": "text"},
    )
    expect([name for name, column in table.columns.items() if column.is_static], ["plan"])
    expect((table.options["comment"], table.options["gc_grace_seconds"]), ("changed", 60))
    expect(dict(zip(address.field_names, address.field_types)), {"street": "text", "zip": "int"})
    expect(altered.durable_writes, False)

    def known_to_the_other():
        known = theirs.metadata.keyspaces.get("altering")
        return known and not known.durable_writes and "t" in known.tables and "place" in known.tables["t"].columns

    soon("the other driver learns of the changes", known_to_the_other)

    # The driver's text and the text of DESCRIBE create the same schema again.
    exported = altered.export_as_string()
    described = [row.create_statement for row in session.execute("DESCRIBE KEYSPACE altering")]
    for copy, statements in (("exported", exported.split(";\n\n")), ("described", described)):
        for statement in statements:
            session.execute(statement.replace("altering", copy))
        expect(mine.metadata.keyspaces[copy].export_as_string().replace(copy, "altering"), exported, copy)
    say("done")
