"""Moves a database with `pg_dump`, `psql` and `pg_restore`, by the commands of the page for people who come from
PostgreSQL.

With the argument `postgresql`, it starts a real PostgreSQL 15 as the source and the destination."""

import difflib
import os
import re
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from helpers.checks import expect, output_of, soon
from helpers.postgresql_checks import HOST, PORT, connect, rows, run_checks, value
from helpers.postgresql_servers import server_folder, started_postgresql

HERE = Path(__file__).parent
RECORDED = HERE / "shop_dump.sql"
PAGE = HERE.parents[3] / "docs" / "postgresql" / "coming-from-postgresql.md"
ROLES = "CREATE ROLE dump_owner; CREATE ROLE dump_reader"
db = connect()


def create(name):
    """Creates a database, and returns its URL."""
    db.execute(f"CREATE DATABASE {name}")
    return f"postgresql://postgres@{HOST}:{PORT}/{name}"


def shell(script, **variables):
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            cwd=folder,
            capture_output=True,
            text=True,
            env={**os.environ, **variables},
            stdin=subprocess.DEVNULL,
        )
    expect((done.returncode, done.stderr), (0, ""), script)


def content(dump):
    """Returns the lines of a dump that do not depend on the version of `pg_dump`."""
    return [line for line in dump.splitlines() if line and not re.match(r"--|SET |\\(un)?restrict", line)]


def run_commands_of_page(urls):
    """Moves the database `OLD` to `NEW`, and from there to `OTHER`."""
    section = PAGE.read_text().split("## Moving data")[1].split("\n## ")[0]
    for script in re.findall(r"```sh\n(.*?)```", section, re.DOTALL):
        shell(script, **urls)


def move_from_postgresql_and_back():
    with server_folder("pg-dump") as folder, started_postgresql(folder / "data") as server:
        urls = {"OLD": f"{server} dbname=old", "NEW": create("new"), "OTHER": f"{server} dbname=other"}
        psql = ["psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1"]
        db.execute(ROLES)
        output_of(*psql, "-c", ROLES, "-c", "CREATE DATABASE old", "-c", "CREATE DATABASE other", server)
        output_of(*psql, f"--file={HERE / 'hotel.sql'}", f"--file={RECORDED}", urls["OLD"])
        run_commands_of_page(urls)
        dumps = [content(output_of("pg_dump", urls[name])) for name in ["OLD", "OTHER"]]
        expect(list(difflib.unified_diff(*dumps, n=0)), [])


def check_pg_dumpall_restores_roles_and_databases():
    url = create("whole")
    db.execute("CREATE ROLE staff; CREATE ROLE ann LOGIN IN ROLE staff")
    output_of("psql", "--no-psqlrc", "-c", "CREATE TABLE t AS SELECT 7 n; GRANT SELECT ON t TO staff", url)
    dump = output_of("pg_dumpall", "--no-role-passwords", "--no-security-labels", f"--dbname={url}")
    for statement in ["DROP DATABASE whole", "DROP ROLE ann", "DROP ROLE staff"]:
        db.execute(statement)
    # The dump creates the role of the session too, which is not in the store.
    shell(
        'grep -v "ROLE postgres" <<< "$DUMP" | psql --no-psqlrc "$URL"',
        DUMP=dump,
        URL=url.replace("/whole", "/postgres"),
    )
    with connect(dbname="whole") as whole:
        expect(rows(whole, "SELECT n, has_table_privilege('ann', 't', 'SELECT') FROM t"), [(7, True)])


def check_the_commands_of_the_page_keep_the_dump_of_postgresql():
    db.execute(ROLES)
    urls = {name.upper(): create(name) for name in ["old", "new", "other"]}
    output_of("psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", f"--file={RECORDED}", urls["OLD"])
    run_commands_of_page(urls)
    wanted = content(RECORDED.read_text())
    for name, url in urls.items():
        dumped = content(output_of("pg_dump", url))
        expect([pair for pair in zip(dumped, wanted) if pair[0] != pair[1]], [], name)
        expect(len(dumped), len(wanted), name)


def check_a_dump_keeps_large_objects_and_their_owners():
    source, copy = create("files"), create("files_copy")
    with connect(dbname="files") as files:
        files.execute(
            "CREATE ROLE keeper; SELECT lo_from_bytea(7001, 'a'), lo_from_bytea(7002, repeat('b', 50000)::bytea)"
        )
        files.execute("ALTER LARGE OBJECT 7002 OWNER TO keeper")
    shell('pg_dump "$SOURCE" | psql --no-psqlrc --quiet --set=ON_ERROR_STOP=1 "$COPY"', SOURCE=source, COPY=copy)
    with connect(dbname="files_copy") as files:
        found = rows(files, "SELECT lo_get(oid), pg_get_userbyid(lomowner) FROM pg_largeobject_metadata ORDER BY oid")
        expect(found, [(b"a", "postgres"), (b"b" * 50000, "keeper")])


def check_a_dump_has_one_snapshot_while_clients_write():
    source, copy, is_over = create("bank"), create("bank_copy"), threading.Event()
    with connect(dbname="bank") as bank:
        for table in ["debit", "credit"]:
            bank.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, amount int, note text)")
            bank.execute(f"INSERT INTO {table} SELECT n, 0, repeat('x', 200) FROM generate_series(1, 12000) n")

        def transfer():
            while not is_over.is_set():
                bank.execute(
                    "UPDATE debit SET amount = amount + 1 WHERE id = 1; UPDATE credit SET amount = amount + 1 WHERE id = 12000"
                )

        writer = threading.Thread(target=transfer)
        writer.start()
        try:
            shell('pg_dump --format=directory --jobs=2 --file=bank "$SOURCE"', SOURCE=source)
            shell(
                'pg_dump "$SOURCE" | psql --no-psqlrc --quiet --set=ON_ERROR_STOP=1 "$COPY"', SOURCE=source, COPY=copy
            )
        finally:
            is_over.set()
            writer.join()
    with connect(dbname="bank_copy") as bank:
        # Each table is larger than one batch of COPY, so its rows have passed through a file.
        [(count, total), other] = rows(
            bank, "SELECT count(*), sum(amount) FROM debit UNION ALL SELECT count(*), sum(amount) FROM credit"
        )
        expect((count, total > 0, other), (12000, True, (count, total)))
        expect(value(bank, "SELECT note FROM credit WHERE id = 11999"), "x" * 200)


def check_a_copy_in_batches_fires_its_triggers_once():
    db.execute("""
        CREATE TABLE lines (n int, note text); CREATE TABLE calls (name text, size bigint);
        CREATE FUNCTION note_call() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            INSERT INTO calls SELECT TG_WHEN, count(*) FROM lines; RETURN NULL;
        END $$;
        CREATE TRIGGER first BEFORE INSERT ON lines EXECUTE FUNCTION note_call();
        CREATE TRIGGER last AFTER INSERT ON lines EXECUTE FUNCTION note_call()""")
    with db.cursor().copy("COPY lines FROM STDIN") as copy:
        for number in range(12000):
            copy.write_row([number, "x" * 200])
    expect(rows(db, "SELECT * FROM calls ORDER BY size"), [("BEFORE", 0), ("AFTER", 12000)])


def check_others_see_the_progress_of_a_copy():
    progress = (
        "SELECT command, relid::regclass::text, tuples_processed > 0, bytes_processed > 0 FROM pg_stat_progress_copy"
    )
    db.execute("CREATE TABLE watched (line text)")
    with connect() as other:
        with db.cursor().copy("COPY watched FROM STDIN") as copy:

            def is_shown():
                copy.write(("x" * 1000 + "\n") * 100)
                return rows(other, progress) == [("COPY FROM", "watched", True, True)]

            soon("the progress is shown", is_shown)
        expect(rows(other, progress), [])


run_checks({"check_postgresql": move_from_postgresql_and_back} if sys.argv[1:] == ["postgresql"] else globals())
