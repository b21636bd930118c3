"""Many sessions on three nodes compete for locks. Then the nodes of holders of advisory locks fail.

The arguments are the addresses of the nodes, the leader's first. The program prints `kill` when the first node must be
killed, and `restart` when it must start again, and the last one too. It then waits for `done`."""

import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor, wait

from helpers.checks import expect, say, soon, wait_for_line
from helpers.postgresql_checks import connect, rows, value

NODES = [dict(zip(["host", "port"], address.rsplit(":", 1))) for address in sys.argv[1:]]
SECONDS = 2
threads = ThreadPoolExecutor(10)
db = connect(**NODES[1])


def in_sessions(count, work, is_over=None):
    """Repeats `work` in sessions on all nodes for a while, or until `is_over`. Returns the futures of the sessions."""
    end = time.monotonic() + SECONDS

    def repeat(number):
        with connect(**NODES[number % len(NODES)]) as session:
            while not (is_over() if is_over else time.monotonic() > end):
                work(session, number)

    return [threads.submit(repeat, number) for number in range(count)]


def finish(futures):
    for future in futures:
        future.result()


def ordered_locks_never_deadlock():
    def work(session, _):
        session.execute("UPDATE jobs SET ready = NOT ready WHERE id = %s", [random.randint(1, 8)])
        session.execute("BEGIN; SELECT FROM jobs WHERE ready AND id <= 8 ORDER BY id FOR UPDATE")
        session.execute("COMMIT")

    finish(in_sessions(6, work))


def each_job_is_taken_once():
    taken, take = (
        [],
        "DELETE FROM jobs WHERE id = (SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id",
    )

    def work(session, _):
        with session.transaction():
            taken.extend(rows(session, take))

    finish(in_sessions(6, work, lambda: len(taken) >= 200))
    expect(sorted(taken), [(number,) for number in range(1, 201)])


def a_schema_change_passes_slow_writers():
    def work(session, _):
        with session.transaction():
            session.execute("INSERT INTO counter (n) VALUES (0)")
            time.sleep(random.uniform(0.1, 0.2))

    is_changed = []
    writers = in_sessions(8, work, lambda: is_changed)
    time.sleep(0.5)
    try:
        db.execute("SET LOCAL statement_timeout = '20s'; ALTER TABLE counter ADD added int")
    finally:
        is_changed.append(True)
    finish(writers)


def schema_changes_run_side_by_side():
    def work(session, number):
        session.execute("CREATE TABLE IF NOT EXISTS shared (id serial PRIMARY KEY)")
        with session.transaction():
            session.execute(f"CREATE TABLE own_{number} (id serial PRIMARY KEY, n int UNIQUE)")
            session.execute(f"INSERT INTO own_{number} (n) VALUES (1)")
        session.execute(f"DROP TABLE own_{number}")

    finish(in_sessions(6, work))
    names = "SELECT relname FROM pg_class WHERE relname ~ '^(own|shared)' ORDER BY 1"
    expect(rows(db, names), [("shared",), ("shared_id_seq",), ("shared_pkey",)])


def an_advisory_lock_has_one_holder():
    counted = []

    def work(session, number):
        with session.transaction():
            session.execute("SELECT pg_advisory_xact_lock(1)" if number % 2 else "SELECT pg_advisory_lock(1)")
            session.execute("UPDATE counter SET n = %s", [value(session, "SELECT n FROM counter") + 1])
        session.execute("SELECT pg_advisory_unlock_all()")
        counted.append(number)

    db.execute("TRUNCATE counter; INSERT INTO counter (n) VALUES (0)")
    finish(in_sessions(6, work))
    expect(value(db, "SELECT n FROM counter"), len(counted))


def advisory_locks_outlast_the_leader_but_not_their_node():
    doomed, waiter = connect(**NODES[0]), connect(**NODES[2])
    db.execute("SELECT pg_advisory_lock(2)")
    doomed.execute("SELECT pg_advisory_lock(3)")
    waiting = threads.submit(waiter.execute, "SELECT pg_advisory_lock(2)")
    say("kill")
    wait_for_line("done")
    with connect(**NODES[2]) as other:
        other.execute("SELECT pg_advisory_lock(3)")
        expect((value(other, "SELECT pg_try_advisory_lock(2)"), wait([waiting], timeout=0).done), (False, set()))
    db.execute("UPDATE counter SET n = 0; SELECT pg_advisory_unlock(2)")
    waiting.result(timeout=20)
    say("restart")
    wait_for_line("done")
    with connect(**NODES[0]) as other:
        soon("the lock of the earlier process is free", lambda: value(other, "SELECT pg_try_advisory_lock(2)"))


db.execute("CREATE TABLE jobs (id int PRIMARY KEY, ready bool); CREATE TABLE counter (n int)")
db.execute("INSERT INTO jobs SELECT x, true FROM generate_series(1, 200) x")
ordered_locks_never_deadlock()
each_job_is_taken_once()
a_schema_change_passes_slow_writers()
schema_changes_run_side_by_side()
an_advisory_lock_has_one_holder()
advisory_locks_outlast_the_leader_but_not_their_node()
say("done")
