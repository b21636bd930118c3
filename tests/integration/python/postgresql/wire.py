"""Sends messages without a driver: sequences that drivers rarely use, and bytes that are wrong."""

import random
import select
import socket
import struct
import time

from helpers.checks import expect
from helpers.postgresql_checks import Wire, connect, message, rejects, run_checks, startup, value

SYNC, FLUSH, NONE = message("S"), message("H"), b"\0\0"
TLS_REQUEST = struct.pack(">ihh", 8, 1234, 5679)


def query(text):
    return message("Q", text)


def parse(text, name=""):
    return message("P", name, text, NONE)


def bind(portal="", statement="", values=()):
    parameters = (struct.pack(">i", len(value)) + value for value in values)
    return message("B", portal, statement, NONE, struct.pack(">h", len(values)), *parameters, NONE)


def execute(portal="", rows=0):
    return message("E", portal, struct.pack(">i", rows))


def check_the_startup():
    wire = Wire(TLS_REQUEST)
    expect(wire.file.read(1), b"N")
    wire.send(startup((3, 2), **{"_pq_.unknown": "1"}))
    expect(wire.answers()[0], ("v", struct.pack(">hhi", 3, 0, 1) + b"_pq_.unknown\0"))
    expect(Wire(startup((4, 0))).ask(), "0A000 closed")
    expect(Wire(startup(user="")).ask(), "28000 closed")


def check_simple_queries():
    wire = Wire()
    expect(wire.ask(query(" ; -- nothing")), "I Z")
    expect(wire.ask(query("SELECT 1; SELECT 1 / 0; SELECT 2")).replace("T 22012", "22012"), "T D C 22012 Z")
    expect(wire.ask(query("SELECT 1; SELEC")), "42601 Z")
    expect(wire.ask(message("Q", b"SELECT '\xff'\0")), "22021 Z")
    # A client that has closed its sending direction still gets its answers.
    wire.send(query("SELECT 1"))
    wire.socket.shutdown(socket.SHUT_WR)
    expect(wire.ask(until=()), "T D C Z closed")


def check_extended_queries():
    wire = Wire()
    expect(wire.ask(parse(""), bind(), message("D", b"P", ""), execute(), SYNC), "1 2 n I Z")
    expect(wire.ask(parse("SELECT 1; SELECT 2"), bind(), query("SELECT 1"), execute(), SYNC), "42601 Z")
    expect(
        wire.ask(parse("SELECT generate_series(1, $1::int)", "s"), message("D", b"S", "s"), FLUSH, until="T"), "1 t T"
    )
    expect(wire.ask(parse("SELECT 1", "s"), SYNC), "42P05 Z")
    expect(wire.ask(bind("p", "s"), SYNC), "08P01 Z")
    three = bind("p", "s", [b"3"])
    expect(wire.ask(three, execute("p", 2), execute("p", 1), execute("p", 1), execute("p"), SYNC), "2 D D s D s C C Z")
    expect(wire.ask(execute("p"), SYNC), "34000 Z")
    expect(wire.ask(three, three, SYNC), "2 42P03 Z")

    expect(wire.ask(query("BEGIN")), "C Z")
    expect(wire.ask(three, execute("p", 1), SYNC), "2 D s Z")
    expect(wire.ask(execute("p", 1), message("C", b"P", "p"), three, SYNC), "D s 3 2 Z")
    expect(wire.ask(parse("COMMIT"), bind(), execute(), execute("p"), SYNC), "1 2 C 34000 Z")
    expect(wire.ask(message("C", b"S", "s"), message("C", b"S", "s"), three, SYNC), "3 3 26000 Z")


def check_answers_wait_for_sync_or_flush():
    wire = Wire()
    for before in ["", "SET idle_in_transaction_session_timeout = '100s'; BEGIN"]:
        wire.ask(query(before))
        for last, answers in [(FLUSH, "1 2 D C"), (SYNC, "1 2 D C Z")]:
            wire.send(parse("SELECT 1"), bind(), execute())
            expect(select.select([wire.socket], [], [], 0.1)[0], [], "an answer came early")
            expect(wire.ask(last, until=answers[-1]), answers)
    # Many answers do not wait, and neither does an error.
    expect(wire.ask(parse("SELECT repeat('x', 1000)"), *[bind(), execute()] * 100, until="D"), "1 2 D")
    expect(wire.ask(parse("SELEC"), until="E"), "C " + "2 D C " * 99 + "42601")


def check_copy_in_an_extended_query():
    wire = Wire()
    wire.ask(query("CREATE TABLE numbers (n int)"))
    begin = [parse("COPY numbers FROM STDIN"), bind(), execute(), SYNC]
    expect(wire.ask(*begin, until="G"), "1 2 G")
    expect(wire.ask(message("d", b"1\n2"), FLUSH, message("d", b"3\n"), message("c"), SYNC), "C Z")
    expect(wire.ask(*begin, message("d", b"4\nx\n"), message("d", b"5\n"), message("c"), SYNC), "1 2 G 22P02 Z")
    expect(wire.ask(*begin, message("d", b"6\n"), message("f", "no"), SYNC), "1 2 G 57014 Z")
    expect(value(connect(), "SELECT sum(n) FROM numbers"), 24)


def check_a_wrong_key_cancels_nothing():
    wire = Wire()
    wire.send(query("SELECT pg_sleep(0.5)"))
    time.sleep(0.1)
    wrong = wire.key[:7] + bytes([wire.key[7] ^ 1])
    expect(Wire(struct.pack(">ihh", 16, 1234, 5678) + wrong).ask(), "closed")
    expect(wire.ask(), "T D C Z")


def check_a_client_may_send_and_read_at_any_speed():
    wire = Wire()
    for byte in query("SELECT 1"):
        wire.send(bytes([byte]))
        time.sleep(0.002)
    expect(wire.ask(), "T D C Z")
    # The rows exceed what the server keeps unsent, and the later queries exceed what it reads ahead.
    wire.send(query("SELECT repeat('x', 100000) FROM generate_series(1, 500)"))
    time.sleep(0.5)
    expect(wire.ask(), "T " + "D " * 500 + "C Z")
    wire.send(query("SELECT pg_sleep(0.2)"), *[query("-- " + "x" * 10_000)] * 200)
    expect([wire.ask() for _ in range(201)], ["T D C Z"] + ["I Z"] * 200)


# PostgreSQL fails the next two checks and the last one: it has other limits, and keeps the connection after some
# wrong messages.


def check_wrong_lengths_and_counts_end_the_connection():
    for first in [b"\0\0\0\x03", b"\x7f\xff\xff\xff", b"GET / HTTP/1.1\r\n\r\n", message("", b"\0\3\0\0user\0x")]:
        expect(Wire(first).ask(), "08P01 closed", first)
    for wrong in [
        b"Q\0\0\0\x03",
        b"Q\x7f\xff\xff\xff",
        b"Q\xff\xff\xff\xff",
        message("?"),
        message("S", b"x"),
        message("Q", b"no end"),
        message("Q", "SELECT 1", b"x"),
        message("P", "", "SELECT 1", b"\x7f\xff"),
        message("B", "", "", NONE, b"\0\1\x7f\xff\xff\xff"),
        message("B", "", "", b"\0\2", NONE * 4),
        message("D", b"X", ""),
        message("E", ""),
        message("p", "password"),
    ]:
        wire = Wire()
        expect(wire.ask(query("SELECT 1"), wrong, query("SELECT 2")), "T D C Z")
        expect(wire.ask(), "08P01 closed", wrong)


def check_limits():
    wire = Wire()
    portals = [bind(f"p{number}") for number in range(1001)]
    expect(wire.ask(parse("SELECT 1"), *portals, SYNC), "1 " + "2 " * 1000 + "54000 Z")
    expect(wire.ask(query("SELECT " + "(" * 100_000 + "1" + ")" * 100_000)), "54001 Z")
    expect(wire.ask(message("F", b"\0" * 10)), "0A000 Z")


def check_damaged_messages_do_no_harm():
    valid = b"".join(
        [
            parse("SELECT $1::int, $2::text[]"),
            bind(values=[b"1", b"{a}"]),
            message("D", b"P", ""),
            execute(rows=1),
            SYNC,
            query("SELECT 'é' || 1.5"),
        ]
    )
    numbers = random.Random(1)
    for _ in range(300):
        damaged = bytearray(valid)
        for _ in range(numbers.randint(1, 3)):
            damaged[numbers.randrange(len(damaged))] = numbers.choice([0, 1, 255, numbers.randrange(256)])
        wire = Wire(startup() + damaged)
        wire.socket.shutdown(socket.SHUT_WR)
        wire.answers(until=())
        wire.close()
    expect(value(connect(), "SELECT 1"), 1)


def check_a_result_that_is_too_large_to_send_does_not_hide_its_commit():
    db, columns = connect(), ", ".join(["body"] * 400)
    db.execute("CREATE TABLE pages (body text)")
    rejects(db, f"INSERT INTO pages VALUES (repeat('a', 1000000)) RETURNING {columns}", "08007")
    rejects(db, f"SELECT {columns} FROM pages", "53200")


run_checks(globals())
