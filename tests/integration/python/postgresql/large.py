"""Changes many rows in one transaction, while other clients read and write. They must see all of it or nothing.

The arguments are the number of rows of the UPDATE, and the megabytes of the COPY."""

import contextlib
import sys
import threading
import time

from helpers.checks import expect, say
from helpers.postgresql_checks import connect, rejects, rows, value

ROWS, MEGABYTES = map(int, sys.argv[1:])
ROW_BYTES = 200
db = connect()


@contextlib.contextmanager
def meanwhile(*steps):
    """Repeats each step on a connection of its own, and once more at the end."""

    def repeat(step):
        with connect() as own:
            while not stop.wait(0.1):
                began = time.monotonic()
                step(own)
                slowest[step.__name__] = round(max(slowest.get(step.__name__, 0), time.monotonic() - began), 2)
            step(own)

    stop, errors, slowest, began = threading.Event(), [], {}, time.monotonic()
    threading.excepthook = lambda crash: errors.append(repr(crash.exc_value))
    threads = [threading.Thread(target=repeat, args=(step,), daemon=True) for step in steps]
    [thread.start() for thread in threads]
    yield
    took = time.monotonic() - began
    stop.set()
    [thread.join() for thread in threads]
    print(f"{took:.1f} s; slowest steps of others: {slowest}", file=sys.stderr)
    expect(errors, [], "errors of the other clients")


def read_ends(own):
    first, last = "(SELECT n FROM big ORDER BY id LIMIT 1)", "(SELECT n FROM big ORDER BY id DESC LIMIT 1)"
    seen = rows(own, f"SELECT {first}, {last}, (SELECT n FROM big WHERE id = {ROWS // 2})")
    assert seen in ([(0, 0, 0)], [(1, 1, 1)]), seen


def write_a_row(own):
    own.execute("UPDATE big SET touched = touched + 1 WHERE id = 7")
    touches.append(1)


def write_elsewhere(own):
    own.execute("UPDATE small SET n = n + 1")


def read_copied(own):
    seen = rows(own, "SELECT min(id), max(id) FROM loaded")
    assert seen in ([(0, 0)], [(-copied // 2, copied // 2)]), seen


touches, copied = [], MEGABYTES * 1_000_000 // ROW_BYTES
db.execute("CREATE TABLE small AS SELECT 0 n")
db.execute("CREATE TABLE loaded (id int PRIMARY KEY, line text); INSERT INTO loaded VALUES (0, '')")
db.execute(f"""CREATE TABLE big (id int PRIMARY KEY, n int, touched int);
               INSERT INTO big SELECT id, 0, 0 FROM generate_series(1, {ROWS}) id""")
db.execute(f"ALTER TABLE big SPLIT AT VALUES ({ROWS // 2})")

with meanwhile(read_ends, write_a_row, write_elsewhere):
    expect(db.execute("UPDATE big SET n = n + 1").rowcount, ROWS)
expect(rows(db, "SELECT count(*), sum(n), sum(touched) FROM big"), [(ROWS, ROWS, len(touches))])

with meanwhile(read_copied, write_elsewhere), db.cursor().copy("COPY loaded FROM STDIN") as copy:
    for first in range(1, copied // 2 + 1, 500):
        copy.write(
            "".join(f"{sign * id}\t{id:0{ROW_BYTES - 10}}\n" for id in range(first, first + 500) for sign in (1, -1))
        )
expect(value(db, "SELECT count(*) FROM loaded WHERE id = 0 OR right(line, 9)::int = abs(id)"), copied + 1)

# The commit finds the conflict, after the statements have passed. It leaves no lock behind.
db.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE small; DELETE FROM big WHERE id <= 10000")
with connect() as other:
    write_elsewhere(other)
rejects(db, "COMMIT", "40001")
expect(db.execute("DELETE FROM big WHERE id <= 10000").rowcount, 10000)
expect(value(db, "SELECT min(id) FROM big"), 10001)
say("done")
