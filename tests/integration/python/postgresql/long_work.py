"""Stops statements that run on a statement thread. After a restart, the server panics in the first job of such a
thread."""

import select
import struct

from costly.postgresql import ENDLESS
from helpers.checks import expect, say, wait_for_line
from helpers.postgresql_checks import Wire, connect, fails, message, rejects, run_checks, value

LOCK = "BEGIN; SELECT FROM t FOR UPDATE"


def check_a_panic_closes_the_connection_and_frees_its_locks():
    db, wire = connect(), Wire()
    expect(wire.ask(message("Q", LOCK)), "C T D C Z")
    expect(wire.ask(message("Q", "SELECT 'a' ~ 'a'")), "closed")
    db.execute(f"SET lock_timeout = '20s'; {LOCK}; ROLLBACK")
    expect(value(db, "SELECT 'a' ~ 'a'"), True)


def check_a_request_to_cancel_ends_a_call():
    wire = Wire()
    wire.send(message("Q", ENDLESS))
    while not select.select([wire.socket], [], [], 0.1)[0]:
        Wire(struct.pack(">ihh", 16, 1234, 5678) + wire.key).ask()
    expect(wire.ask(), "57014 Z")


def check_a_client_that_leaves_frees_its_locks():
    wire = Wire()
    expect(wire.ask(message("Q", LOCK)), "C T D C Z")
    wire.send(message("Q", ENDLESS + " " * 300_000))
    wire.close()
    connect().execute(f"SET lock_timeout = '20s'; {LOCK}; ROLLBACK")


def check_a_timeout_ends_the_conversion_of_numbers():
    db, numbers = connect(), "[" + ",".join(["9" * 131_000] * 100) + "]"
    db.execute("SET statement_timeout = 100")
    fails(lambda: db.execute("SELECT %s::jsonb IS NULL", [numbers]), "57014")
    rejects(db, f"SELECT {', '.join(['x'] * 1000)} FROM (SELECT 1e20000 + 1 x) z", "57014")


def check_large_exponents_are_stored():
    db = connect()
    db.execute("INSERT INTO t VALUES (2, %s)", ["[" + "1e131000," * 1000 + "1]"])
    expect(value(db, "SELECT doc ->> 999 FROM t WHERE id = 2"), "1" + "0" * 131_000)


connect().execute("CREATE TABLE t (id int PRIMARY KEY, doc jsonb); INSERT INTO t VALUES (1)")
say("restart")
wait_for_line("restarted")
run_checks(globals())
