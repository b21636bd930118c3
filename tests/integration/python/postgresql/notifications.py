"""Sends notifications from triggers through three nodes, while the leader of the first range is killed.

The arguments are the addresses of the nodes, the leader's first. The program prints `kill` when the first node must be
killed. It then waits for `done`."""

import itertools
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg

from helpers.checks import expect, say, soon, wait_for_line
from helpers.postgresql_checks import connect, fails, rows, value

NODES = [dict(zip(["host", "port"], address.rsplit(":", 1))) for address in sys.argv[1:]]
db = connect(**NODES[1])


def listener(node, channel):
    """Returns a session that listens, and the list to which it adds the payloads whenever it gets an answer."""
    session, payloads = connect(**node), []
    session.add_notify_handler(lambda notification: payloads.append(notification.payload))
    session.execute(f"LISTEN {channel}")
    return session, payloads


def only_commits_notify():
    session, payloads = listener(NODES[2], "own")
    session.execute("BEGIN; NOTIFY own, 'rolled back'; ROLLBACK; NOTIFY other, 'other channel'")
    session.execute(
        "BEGIN; NOTIFY own, 'b'; SAVEPOINT s; NOTIFY own, 'undone'; ROLLBACK TO s; NOTIFY own, 'a'; NOTIFY own, 'b'"
    )
    session.execute("DO $$ BEGIN NOTIFY own, 'caught'; RAISE 'x'; EXCEPTION WHEN OTHERS THEN NULL; END $$")
    expect(payloads, [])
    session.execute("COMMIT")
    expect(payloads, ["b", "a"])
    session.execute("BEGIN; UNLISTEN *; LISTEN other; ROLLBACK; NOTIFY other, 'x'; NOTIFY own, 'still'")
    session.execute("UNLISTEN own; NOTIFY own, 'no more'")
    expect(payloads, ["b", "a", "still"])
    with connect(**NODES[2]) as idle:
        idle.execute("LISTEN wake")
        db.execute("CREATE DATABASE elsewhere")
        connect(**NODES[0], dbname="elsewhere").execute("NOTIFY wake, 'other database'")
        db.execute("NOTIFY wake, 'up'")
        [only] = idle.notifies(timeout=20, stop_after=1)
        expect((only.payload, only.pid), ("up", value(db, "SELECT pg_backend_pid()")))


def a_listener_that_takes_nothing_is_disconnected():
    session, _ = listener(NODES[1], "flood")
    session.execute("BEGIN")
    # This one is outside a transaction, but never reads its socket.
    idle, _ = listener(NODES[1], "flood")
    for _ in range(7):
        db.execute("SELECT pg_notify('flood', n || repeat('x', 7900)) FROM generate_series(1, 900) n")
    fails(lambda: soon("the session ends", lambda: not session.execute("SELECT")), "57P01")
    soon(
        "the idle session ends",
        lambda: not rows(db, "SELECT 1 FROM pg_stat_activity WHERE pid = %s", [idle.info.backend_pid]),
        60,
    )


def each_commit_notifies_once_and_in_order():
    db.execute("""
        CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0);
        CREATE TABLE audit (n int PRIMARY KEY);
        CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            INSERT INTO audit VALUES (NEW.n); PERFORM pg_notify('counted', NEW.n::text); RETURN NULL;
        END $$;
        CREATE CONSTRAINT TRIGGER announce AFTER UPDATE ON counter INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION announce()""")
    for table in ["counter", "audit"]:
        db.execute(f"ALTER TABLE {table} SPLIT AT VALUES (1)")
    listeners, is_over = [listener(node, "counted") for node in NODES[1:]], threading.Event()

    def count_up(first):
        for node in itertools.islice(itertools.cycle(NODES), first, None):
            try:
                with connect(**node, connect_timeout=2) as session:
                    while not is_over.is_set():
                        session.execute("UPDATE counter SET n = n + 1")
                    return
            except psycopg.OperationalError:
                time.sleep(0.05)

    def await_commits():
        session, payloads = listeners[0]
        wanted = len(payloads) + 50
        soon("further notifications", lambda: session.execute("") and len(payloads) >= wanted, 60)

    with ThreadPoolExecutor() as threads:
        writers = [threads.submit(count_up, first) for first in range(3)]
        try:
            await_commits()
            say("kill")
            wait_for_line("done")
            await_commits()
            await_commits()
        finally:
            is_over.set()
    for writer in writers:
        writer.result()
    wanted = list(range(1, value(db, "SELECT n FROM counter") + 1))
    expect([n for (n,) in rows(db, "SELECT n FROM audit ORDER BY n")], wanted)
    for session, payloads in listeners:
        soon("all notifications", lambda: session.execute("") and len(payloads) >= len(wanted))
        expect(list(map(int, payloads)), wanted)


only_commits_notify()
a_listener_that_takes_nothing_is_disconnected()
each_commit_notifies_once_and_in_order()
say("done")
