"""Splits tables into ranges, and checks that statements give what they give with one range. Ranges must split at 1
MiB."""

from helpers.checks import expect, soon
from helpers.postgresql_checks import connect, rejects, rows, run_checks, value

db = connect()


def starts(table):
    """Returns the first keys of the ranges that begin within a table."""
    return [start for _, start, *_ in rows(db, f"SHOW RANGES FROM TABLE {table}")[1:]]


def create(table, columns="id int PRIMARY KEY, n int", splits="(0), (10), (20)"):
    db.execute(f"CREATE TABLE {table} ({columns})")
    db.execute(f"ALTER TABLE {table} SPLIT AT VALUES {splits}")


def check_a_split_keeps_the_rows_and_the_snapshots_before_it():
    db.execute("CREATE TABLE kept (id int PRIMARY KEY, n int)")
    db.execute("INSERT INTO kept SELECT id, 0 FROM generate_series(0, 2999) AS id")
    with connect() as old, connect() as writer:
        for session, id in (old, 2500), (writer, 2600):
            session.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
            expect(value(session, "SELECT n FROM kept WHERE id = %s", [id]), 0)
        db.execute("UPDATE kept SET n = 1 WHERE id = 2500")
        for _ in range(2):
            db.execute("ALTER TABLE kept SPLIT AT VALUES (2000), (500 + 500)")
        expect(starts("kept"), ["kept (1000)", "kept (2000)"])
        db.execute("UPDATE kept SET n = 1 WHERE id IN (5, 1500)")
        expect(rows(old, "SELECT count(*), sum(n) FROM kept"), [(3000, 0)])
        rejects(old, "UPDATE kept SET n = 7 WHERE id = 2500", "40001")
        writer.execute("UPDATE kept SET n = 1 WHERE id = 2600")
        writer.execute("COMMIT")
    expect(rows(db, "SELECT id FROM kept WHERE n = 1 ORDER BY id DESC"), [(2600,), (2500,), (1500,), (5,)])
    expect(rows(db, "SELECT id FROM kept ORDER BY id"), [(id,) for id in range(3000)])
    expect(rows(db, "SELECT id FROM kept WHERE id <= 2000 ORDER BY id DESC LIMIT 2"), [(2000,), (1999,)])
    expect(value(db, "SELECT count(*) FROM kept AS a JOIN kept AS b ON b.id = a.id + 990 WHERE a.id < 30"), 30)


def check_constraints_and_schema_changes_hold_over_ranges():
    create("parents", "id serial PRIMARY KEY, name text UNIQUE", "(2)")
    db.execute("ALTER INDEX parents_name_key SPLIT AT VALUES ('m')")
    create("children", "id int PRIMARY KEY, parent int REFERENCES parents ON DELETE CASCADE", "(10)")
    db.execute("INSERT INTO parents (name) VALUES ('ann'), ('zoe')")
    db.execute("INSERT INTO children VALUES (1, 2), (11, 1), (12, 2)")
    rejects(db, "INSERT INTO parents (name) VALUES ('zoe')", "23505")
    rejects(db, "INSERT INTO children VALUES (13, 9)", "23503")
    db.execute("DELETE FROM parents WHERE name = 'zoe'")
    db.execute("CREATE INDEX ON children (parent)")
    expect(rows(db, "SELECT id FROM children WHERE parent = 1"), [(11,)])
    db.execute("TRUNCATE children")
    with db.cursor().copy("COPY children FROM STDIN") as copy:
        copy.write("5\t1\n15\t1\n")
    expect(rows(db, "TABLE children"), [(5, 1), (15, 1)])
    db.execute("DROP TABLE children, parents")


def check_a_serializable_transaction_sees_a_conflict_in_a_range_that_it_only_reads():
    create("doctors")
    db.execute("INSERT INTO doctors VALUES (1, 1), (21, 1)")
    with connect() as first, connect() as second:
        for session, id in (first, 1), (second, 21):
            session.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
            expect(value(session, "SELECT sum(n) FROM doctors"), 2)
            session.execute("UPDATE doctors SET n = 0 WHERE id = %s", [id])
        first.execute("COMMIT")
        rejects(second, "COMMIT", "40001")


def check_a_table_splits_by_its_size_while_it_grows():
    db.execute("CREATE TABLE growing (id int PRIMARY KEY, filler text)")
    for first in range(0, 2500, 100):
        db.execute(
            "INSERT INTO growing SELECT id, repeat('x', 1000) FROM generate_series(%s::int, %s) AS id",
            [first, first + 99],
        )
    sizes = lambda: [size for _, _, _, size, *_ in rows(db, "SHOW RANGES FROM TABLE growing")]
    soon("no range has more than 1 MiB", lambda: all(size is not None and size <= 1 << 20 for size in sizes()), 120)
    expect(len(sizes()) in range(3, 8), True, f"the sizes {sizes()}")
    expect(rows(db, "SELECT count(*), sum(id), sum(length(filler)) FROM growing"), [(2500, 3123750, 2500000)])


def check_bad_splits_are_refused():
    db.execute(
        "CREATE TABLE keyless (n int); CREATE TABLE keyed (id text PRIMARY KEY); CREATE TEMP TABLE own (id int PRIMARY KEY)"
    )
    for statement, code in [
        ("TABLE missing SPLIT AT VALUES (1)", "42P01"),
        ("TABLE keyless SPLIT AT VALUES (1)", "42809"),
        ("TABLE own SPLIT AT VALUES (1)", "42809"),
        ("INDEX keyed SPLIT AT VALUES ('a')", "42809"),
        ("TABLE keyed SPLIT AT VALUES ('a', 'b')", "42601"),
        ("TABLE keyed SPLIT AT (1)", "42601"),
        ("TABLE public.keyed SPLIT AT VALUES (repeat('a', 20000))", "54000"),
    ]:
        rejects(db, "ALTER " + statement, code)
    with db.transaction(force_rollback=True):
        rejects(db, "ALTER TABLE keyed SPLIT AT VALUES ('a')", "25001")
    rejects(db, "SHOW RANGES FROM TABLE missing", "42P01")
    expect(starts("keyed"), [])


run_checks(globals())
