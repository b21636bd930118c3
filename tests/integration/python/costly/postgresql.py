"""Costly requests of PostgreSQL's protocol."""

import contextlib
import time

import psycopg

from probes import MARKER

# One call that takes minutes.
ENDLESS = "SELECT repeat('a', 2000000) LIKE '%' || repeat('a', 1000000) || 'b'"


def connect(target):
    return psycopg.connect(
        host=target.host,
        port=target.port,
        user=target.user,
        password=target.password,
        dbname="postgres",
        autocommit=True,
        prepare_threshold=None,
    )


def attempt(db, text, parameters=None):
    """Runs a statement, and returns the SQLSTATE of its error or None."""
    try:
        db.execute(text, parameters)
    except psycopg.Error as error:
        return error.sqlstate or "closed"


def send_and_leave(target, texts):
    """Sends each text on its own connection, reads no answer, and disconnects a little later."""
    with contextlib.ExitStack() as stack:
        for db, text in [(stack.enter_context(contextlib.closing(connect(target))), text) for text in texts]:
            db.pgconn.nonblocking = False
            with contextlib.suppress(psycopg.Error):
                db.pgconn.send_query(text.encode())
        time.sleep(1.5)


def listed(template, count):
    return ", ".join(template.replace("#", str(number)) for number in range(1, count + 1))


def patterns_and_exponents(target):
    """Nested counts in a regular expression, and numbers with large exponents."""
    with connect(target) as db:
        assert db.execute("SELECT repeat('a', 400000) ~ '(a{1,100}){1,50}b'").fetchone() == (False,)
        assert db.execute("SELECT jsonb_typeof(%s::jsonb)", ["[" + "1e131000," * 10_000 + "1]"]).fetchone() == (
            "array",
        )
        assert attempt(db, f"SELECT 1 WHERE 0 IN ({listed('#e131000', 1000)})") is None


def long_calls(target):
    """Single calls that take minutes, and a text whose syntax tree needs much memory."""
    send_and_leave(
        target,
        [
            ENDLESS,
            "SELECT regexp_count(repeat('a', 1000000), 'a.*b|a')",
            "SELECT ('[' || repeat('1,', 100000) || '2]')::jsonb @> ('[' || repeat('2,', 100000) || '2]')::jsonb",
            "SELECT sum(length(((1e131000 + g) / (1e65000 + g))::text)) FROM generate_series(1, 100000) g",
            f"SELECT {listed('x', 1000)} FROM (SELECT 1e131000 + 1 x) z",
            "SELECT 1 WHERE 0 IN (" + "1," * 300_000 + "1)",
            "SELECT 1;" * 50_000,
            "SELECT (repeat('[', 40) || '1' || repeat(']', 40))::jsonb @? ('$' || repeat('.**', 20) || '.missing')::jsonpath",
        ],
    )


def uncounted_memory(target):
    """Each call keeps 20 MB of rows, and the short document has a text of 13 GB."""
    calls = listed("string_to_table(a, ',', '#')", 400)
    with connect(target) as db:
        text = f"SELECT {calls} FROM (SELECT repeat(repeat('x', 999) || ',', 20000) a OFFSET 0) z LIMIT 1"
        assert attempt(db, text) == "53200"
        assert attempt(db, "SELECT ('[' || repeat('1e131000,', 100000) || '1]')::jsonb") == "53200"


def code_of_users(target):
    """Endless loops with handlers and commits, endless recursion, and variables and notifications without a limit."""
    send_and_leave(
        target,
        [
            f"DO $$ BEGIN LOOP {body} END LOOP; END $$"
            for body in [
                "NULL;",
                "COMMIT;",
                "BEGIN PERFORM 1 / 0; EXCEPTION WHEN OTHERS THEN RAISE NOTICE 'again'; END;",
            ]
        ],
    )
    with connect(target) as db:
        db.execute("CREATE FUNCTION pg_temp.deep() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN pg_temp.deep(); END'")
        assert attempt(db, "SELECT pg_temp.deep()") == "54001"
        assert attempt(db, "DO $$ DECLARE t text := 'x'; BEGIN LOOP t := t || t; END LOOP; END $$") in [
            "53200",
            "54000",
        ]
        opening = (
            "DO $$ DECLARE c refcursor; BEGIN LOOP c := NULL; OPEN c FOR SELECT repeat('x', 100000); END LOOP; END $$"
        )
        assert attempt(db, opening) in ["53200", "53400"]
        assert attempt(db, "SELECT pg_notify('c', n || repeat('x', 7000)) FROM generate_series(1, 3000) n") in [
            "53200",
            "54000",
        ]


def wide_rows(target):
    """An upsert copies 10 MB into 500 columns."""
    with connect(target) as db:
        created = attempt(db, f"CREATE TABLE IF NOT EXISTS costly (id int PRIMARY KEY, {listed('c# text', 500)})")
        assert created == (None if target.is_granted else "42501")
        attempt(db, "INSERT INTO costly VALUES (1)")
        upsert = "INSERT INTO costly VALUES (1, repeat('x', 10000000)) ON CONFLICT (id) DO UPDATE SET "
        assert attempt(db, upsert + listed("c# = excluded.c1", 500)) is not None


def session_state(target):
    """Savepoints with a long search path, cursors and prepared statements, until the user's memory is used up."""
    for template in [
        "SELECT set_config('search_path', repeat('a,', 8000) || 'a#', false); SAVEPOINT s",
        "DECLARE c# CURSOR FOR SELECT repeat('a', 1000000)",
        "PREPARE p# AS SELECT '" + "a" * 20_000 + "'",
    ]:
        with contextlib.closing(connect(target)) as db:
            db.execute("BEGIN")
            errors = (attempt(db, template.replace("#", str(number))) for number in range(5500))
            assert next(filter(None, errors)) == "53200", template[:20]


def unread_results(target):
    """Each short statement has a result of 60 MB."""
    send_and_leave(target, [f"SELECT {listed('v', 60)} FROM (SELECT repeat('v', 1000000) v) z"] * 12)


def cursors_and_files(target):
    """Endless sorts, and cursors that keep a queue or a temporary file each."""
    endless = "SELECT repeat('a', 1000) || x FROM generate_series(1, 100000000000) x"
    send_and_leave(target, [f"{endless} ORDER BY 1", f"DECLARE c CURSOR WITH HOLD FOR {endless}"] * 2)
    with connect(target) as db:
        wide = "SELECT repeat('x', 40000) FROM generate_series(1, 10) x WHERE x::text ~ '.'"
        errors = {attempt(db, f"DECLARE c{number} CURSOR WITH HOLD FOR {wide}") for number in range(100)}
        assert errors <= {None, "53200"}, errors


def nested_views(target):
    """Each temporary view reads the one before it twice."""
    with connect(target) as db:
        db.execute("SET statement_timeout = 500; CREATE TEMP VIEW costly0 AS SELECT 1 x")
        views = (f"CREATE TEMP VIEW costly{n + 1} AS SELECT a.x FROM costly{n} a, costly{n} b" for n in range(40))
        assert next(filter(None, (attempt(db, view) for view in views))) in ("53200", "54000", "54001", "57014")


def records_for_topics(target):
    """Very many records, very large ones, and headers whose short text stands for 1 GB. The probe of Kafka has the
    topic."""
    with connect(target) as db:
        for columns, source in [
            ("value", "NULL FROM generate_series(1, 600000)"),
            ("value", "repeat('x', 1000000) FROM generate_series(1, 100)"),
            ("headers", "('{\"a\": [' || repeat('1e131000,', 8000) || '1]}')::jsonb"),
        ]:
            assert attempt(db, f"INSERT INTO kafka.{MARKER} ({columns}) SELECT {source}") in ("42501", "53200", "54000")


def keys_of_etcd(target):
    """Very many reads of single keys, very many changes, and very large ones."""
    with connect(target) as db:
        for text in [
            "INSERT INTO etcd.kv SELECT 'costly-sql/' || n, '' FROM generate_series(1, 20000) n",
            "INSERT INTO etcd.kv SELECT 'costly-sql/' || n, repeat('x', 1000000) FROM generate_series(1, 100) n",
        ]:
            assert attempt(db, text) in (("53200", "54000") if target.is_granted else ("42501",))


def large_transactions(target):
    """One commit adds 20 MB to an existing table, and another one 20,000 rows."""
    with connect(target) as db:
        attempt(db, "CREATE TABLE IF NOT EXISTS costly_rows (v text)")
        for source in "repeat('x', 100000) FROM generate_series(1, 200)", "'' FROM generate_series(1, 20000)":
            assert attempt(db, f"INSERT INTO costly_rows SELECT {source}") == (None if target.is_granted else "42P01")
        assert attempt(db, "ALTER TABLE costly SPLIT AT VALUES (1)") == (None if target.is_granted else "42501")


ATTACKS = [
    patterns_and_exponents,
    long_calls,
    uncounted_memory,
    code_of_users,
    wide_rows,
    session_state,
    unread_results,
    cursors_and_files,
    nested_views,
    records_for_topics,
    keys_of_etcd,
    large_transactions,
]
