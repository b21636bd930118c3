"""psycopg 3 uses types in both formats, transactions, COPY, pipelines, cursors and cancellation."""

import threading
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from uuid import UUID

import psycopg
from psycopg.pq import TransactionStatus
from psycopg.types.json import Json, Jsonb

from helpers.checks import expect, refused
from helpers.postgresql_checks import connect, copy_in, copy_out, fails, rejects, rows, run_checks, value

VALUES = {
    "boolean": True,
    "smallint": -32768,
    "integer": 2**31 - 1,
    "bigint": -(2**63),
    "real": 1.5,
    "double precision": -1e-300,
    "numeric": Decimal("-12345678901234567890.00120"),
    "text": "naïve 'text' \\ \t\n😀",
    "varchar(5)": "",
    "char(3)": "ab ",
    "bytea": bytes(range(256)),
    "date": date(1999, 12, 31),
    "time": time(23, 59, 59, 999999),
    "timestamp": datetime(1969, 7, 20, 20, 17, 40, 5),
    "timestamptz": datetime(2038, 1, 19, 3, 14, 8, tzinfo=timezone.utc),
    "interval": timedelta(days=-3, seconds=7, microseconds=1),
    "uuid": UUID(int=2**127 + 5),
    "json": {"b": [1, None], "a": "é"},
    "jsonb": {"b": [1.5, True], "a": {}},
    "integer[]": [1, None, 3],
    "text[]": ["a,b", "", "NULL", None, '"'],
}
ROW = tuple(VALUES.values())
WRAPPERS = {"json": Json, "jsonb": Jsonb}
PARAMETERS = [WRAPPERS.get(name, lambda same: same)(value) for name, value in VALUES.items()]


def create_table_of_all_types(db, table):
    db.execute(f"CREATE TABLE {table} ({', '.join(f'c{number} {name}' for number, name in enumerate(VALUES))})")


def check_types_in_both_formats(db):
    create_table_of_all_types(db, "typed")
    for placeholder in ["%t", "%b"]:
        db.execute(f"INSERT INTO typed VALUES ({', '.join([placeholder] * len(ROW))})", PARAMETERS)
    db.execute("INSERT INTO typed DEFAULT VALUES")
    for binary in [False, True]:
        found = rows(db, "SELECT * FROM typed ORDER BY c0", binary=binary)
        for row in found[:2]:
            for name, got in zip(VALUES, row, strict=True):
                expect(got, VALUES[name], name)
        expect(found[2:], [(None,) * len(ROW)])
    [column] = db.execute("SELECT c8 AS name FROM typed").description
    expect((column.name, column.type_code, column.display_size), ("name", 1043, 5))


def check_errors_and_notices(db):
    expect(rejects(db, "SELECT 'é€' FROM FROM", "42601").diag.statement_position, "18")
    expect(fails(lambda: db.execute("SELECT 'é', %s, missing", [1]), "42703").diag.statement_position, "17")
    db.execute("CREATE TABLE people (id int PRIMARY KEY, name text NOT NULL)")
    error = rejects(db, "INSERT INTO people VALUES (1, 'a'), (1, 'b')", "23505")
    expect((error.diag.table_name, error.diag.constraint_name), ("people", "people_pkey"))
    expect(error.diag.message_detail, "Key (id)=(1) already exists.")
    expect(rejects(db, "INSERT INTO people VALUES (1, NULL)", "23502").diag.column_name, "name")
    fails(lambda: db.execute("SELECT %s::int", ["x"]), "22P02")
    notices = []
    db.add_notice_handler(lambda notice: notices.append((notice.severity, notice.sqlstate)))
    db.execute("DROP TABLE IF EXISTS missing")
    db.execute("COMMIT")
    expect(notices, [("NOTICE", "00000"), ("WARNING", "25P01")])


def check_settings(db):
    with connect(options="-c TimeZone=Asia/Tokyo", application_name="first") as db:
        expect(value(db, "SELECT timestamptz '2020-01-01 00:00Z'::text"), "2020-01-01 09:00:00+09")
        expect(db.info.parameter_status("application_name"), "first")
        db.execute("SET application_name = 'second'")
        expect(db.info.parameter_status("application_name"), "second")
        expect(value(db, "SELECT pg_backend_pid()"), db.info.backend_pid)
    refused(lambda: connect(dbname="missing"), psycopg.OperationalError, 'database "missing" does not exist')
    with connect(options="-c idle_in_transaction_session_timeout=100") as db:
        db.execute("BEGIN")
        threading.Event().wait(1)
        refused(lambda: db.execute("SELECT 1"), psycopg.Error)
        expect(db.closed, True)


def check_transactions_and_savepoints(db):
    db.execute("CREATE TABLE steps (id int PRIMARY KEY)")
    with db.transaction():
        db.execute("INSERT INTO steps VALUES (1)")
        with db.transaction(force_rollback=True):
            db.execute("INSERT INTO steps VALUES (2)")
            rejects(db, "INSERT INTO steps VALUES (1)", "23505")
            expect(db.info.transaction_status, TransactionStatus.INERROR)
            rejects(db, "SELECT 1", "25P02")
        expect(db.info.transaction_status, TransactionStatus.INTRANS)
        db.execute("INSERT INTO steps VALUES (3)")
    with db.transaction(force_rollback=True):
        db.execute("CREATE TABLE undone (id int)")
    rejects(db, "SELECT * FROM undone", "42P01")
    # The statements of one simple query are one transaction.
    rejects(db, "INSERT INTO steps VALUES (4); SELECT 1 / 0", "22012")
    expect(rows(db, "SELECT id FROM steps ORDER BY id"), [(1,), (3,)])


def check_prepared_statements_follow_the_schema(db):
    db.execute("CREATE TABLE changing (id int PRIMARY KEY)")
    db.cursor().executemany("INSERT INTO changing VALUES (%s)", [(id,) for id in range(20)])
    select = lambda columns: rows(db, f"SELECT {columns} FROM changing WHERE id = %s", [7], prepare=True)
    expect([select("id"), select("*")], [[(7,)]] * 2)
    with connect() as other:
        other.execute("ALTER TABLE changing ADD COLUMN name text")
    expect(select("id"), [(7,)])
    fails(lambda: select("*"), "0A000")


def check_copy_in_all_formats(db):
    create_table_of_all_types(db, "copied")
    with db.cursor().copy("COPY copied FROM STDIN") as copy:
        copy.write_row(PARAMETERS)
        copy.write_row([None] * len(ROW))
    for options in ["FORMAT text", "FORMAT binary", "FORMAT csv, HEADER", "FORMAT csv, DELIMITER ';', ESCAPE '\\'"]:
        data = copy_out(db, f"COPY copied TO STDOUT ({options})")
        db.execute("DELETE FROM copied")
        expect(copy_in(db, f"COPY copied FROM STDIN ({options})", data), 2)
        expect(rows(db, "SELECT * FROM copied ORDER BY c0"), [ROW, (None,) * len(ROW)], options)
    query = "COPY (SELECT 1 AS a, '' AS b, NULL AS c, E'x,\"\\n' AS d) TO STDOUT"
    expect(copy_out(db, query), b'1\t\t\\N\tx,"\\n\n')
    expect(copy_out(db, query + " (FORMAT csv, HEADER)"), b'a,b,c,d\n1,"",,"x,""\n"\n')
    with db.cursor().copy("COPY (SELECT 1, 'a'::text) TO STDOUT (FORMAT binary)") as copy:
        copy.set_types(["int4", "text"])
        expect(list(copy.rows()), [(1, "a")])


def check_a_failed_copy_stores_nothing(db):
    db.execute("CREATE TABLE bulk (id int PRIMARY KEY, filler text)")
    good = b"".join(b"%d\t%s\n" % (id, b"x" * 1000) for id in range(3000))
    for last, code in [
        (b"x\ty\n", "22P02"),
        (b"1\n", "22P04"),
        (b"1\t2\t3\n", "22P04"),
        (b"1\ty\n", "23505"),
        (b"-1\t\xff\n", "22021"),
    ]:
        error = fails(lambda: copy_in(db, "COPY bulk FROM STDIN", good + last, 100_000), code)
        assert code == "23505" or "line 3001" in error.diag.context, error.diag.context

    def give_up():
        with db.cursor().copy("COPY bulk FROM STDIN") as copy:
            copy.write(good)
            raise KeyError

    refused(give_up, (KeyError, psycopg.errors.QueryCanceled))
    expect(value(db, "SELECT count(*) FROM bulk"), 0)
    expect(copy_in(db, "COPY bulk FROM STDIN", good, 100_000), 3000)
    expect(copy_out(db, "COPY (SELECT * FROM bulk ORDER BY id) TO STDOUT"), good)


def check_pipelines(db):
    db.execute("CREATE TABLE piped (id int PRIMARY KEY)")
    insert = lambda id: db.execute("INSERT INTO piped VALUES (%s) RETURNING id", [id])
    with db.pipeline():
        cursors = [insert(id) for id in range(500)]
    expect([cursor.fetchone()[0] for cursor in cursors], list(range(500)))

    def fail_in_the_middle():
        with db.pipeline():
            for id in [500, 0, 501]:
                insert(id)

    fails(fail_in_the_middle, "23505")
    expect(value(db, "SELECT count(*) FROM piped"), 500)


def check_server_cursors(db):
    for binary in [False, True]:
        with db.transaction(), db.cursor("numbers", binary=binary) as cursor:
            cursor.execute("SELECT n FROM generate_series(1, %s::int) AS n", [250])
            expect(cursor.description[0].name, "n")
            expect(cursor.fetchmany(2), [(1,), (2,)])
            cursor.scroll(8)
            expect([n for (n,) in cursor], list(range(11, 251)))


def check_cancellation(db):
    for cancel in [db.cancel, db.cancel_safe]:
        timer = threading.Timer(0.5, cancel)
        timer.start()
        rejects(db, "SELECT pg_sleep(60)", "57014")
        timer.join()
    # A request while no statement runs does not affect the next one.
    db.cancel_safe()
    threading.Event().wait(0.1)
    db.execute("SELECT pg_sleep(0.01)")
    db.execute("SET statement_timeout = 50")
    rejects(db, "SELECT pg_sleep(60)", "57014")


def check_large_values(db):
    text = "0123456789" * 500_000
    expect(value(db, "SELECT %s::text", [text]) == text, True)


def run(check):
    with connect() as db:
        check(db)


run_checks(globals(), run)
