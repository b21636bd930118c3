"""Reads results that are larger than the node's query memory of 16 MiB. At the end, a cursor keeps a temporary file
open."""

import struct

from helpers.checks import expect, say, wait_for_line
from helpers.postgresql_checks import Wire, connect, fails, message, run_checks, value

ENDLESS = "SELECT x, repeat('a', 1000) FROM generate_series(1, 100000000000) x"
LARGE = "SELECT x, repeat('confidential', 100) v FROM generate_series(1, 20000) x"
SYNC = message("S")


def check_clients_that_stop_reading_hold_no_thread_and_can_cancel():
    # The node has 32 statement threads.
    wires = [Wire() for _ in range(34)]
    for wire in wires:
        expect(wire.ask(message("Q", ENDLESS), until="D"), "T D")
    expect(value(connect(), "SELECT 'a' ~ 'a'"), True)
    Wire(struct.pack(">ihh", 16, 1234, 5678) + wires[0].key).ask()
    expect(wires[0].ask().split()[-2:], ["57014", "Z"])
    for wire in wires:
        wire.close()


def check_a_portal_returns_its_rows_in_parts():
    wire, execute = Wire(), message("E", "p", struct.pack(">i", 2))
    wire.ask(message("Q", "BEGIN"))
    expect(wire.ask(message("P", "", ENDLESS, bytes(2)), message("B", "p", "", bytes(6)), execute, SYNC), "1 2 D D s Z")
    expect(wire.ask(message("Q", "MOVE 5000 p")), "C Z")
    wire.send(execute, SYNC)
    expect([body[6:10] for tag, body in wire.answers() if tag == "D"], [b"5003", b"5004"])
    expect(wire.ask(message("Q", "COMMIT")), "C Z")


def check_the_next_statement_does_not_wait_for_the_rest_of_an_unnamed_portal():
    wire = Wire()
    wire.ask(message("Q", "BEGIN"))
    for query, answers in [(ENDLESS, "1 2 D s Z"), ("SELECT WHERE false", "1 2 C Z")]:
        parse, bind = message("P", "", query, bytes(2)), message("B", "", "", bytes(6))
        expect(wire.ask(parse, bind, message("E", "", struct.pack(">i", 1)), SYNC), answers)
    wire.close()


def check_copy_sends_a_sorted_result():
    with connect().cursor().copy(f"COPY ({LARGE} ORDER BY v, -x) TO STDOUT") as copy:
        expect([int(row[0]) for row in copy.rows()], list(range(20000, 0, -1)))


def check_an_error_or_a_timeout_follows_the_first_rows():
    tags = Wire().ask(message("Q", LARGE.replace("x,", "1 / (9000 - x),", 1))).split()
    expect(tags[:2] + tags[-2:], ["T", "D", "22012", "Z"])
    db = connect()
    db.execute("SET statement_timeout = 100")
    fails(lambda: sum(1 for _ in db.cursor().stream(ENDLESS)), "57014")


run_checks(globals())
wait_for_line("spill")
holder = connect()
holder.execute(f"DECLARE c CURSOR WITH HOLD FOR {LARGE}")
holder.execute("MOVE 10000 c")
expect(holder.execute("FETCH c").fetchone(), (10001, "confidential" * 100))
say("spilled")
wait_for_line("end")
