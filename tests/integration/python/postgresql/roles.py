"""Roles on a server that demands no login. PostgreSQL 15 with `trust` passes this program too, unless a name is unknown."""

import os

import psycopg

from helpers.checks import expect, refused
from helpers.postgresql_checks import connect, rejects, rows, run_checks, value

admin = connect()


def roles(*names):
    query = "SELECT rolname, rolsuper FROM pg_roles WHERE rolname = ANY (%s) ORDER BY 1"
    return rows(admin, query, [list(names)])


def check_a_client_gets_the_role_that_it_names():
    admin.execute("""CREATE ROLE app LOGIN; CREATE ROLE locked NOLOGIN;
        CREATE TABLE t (tenant text); INSERT INTO t VALUES ('a'), ('b'); GRANT SELECT ON t TO app;
        ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON t USING (tenant = 'a')""")
    with connect(user="app") as app:
        expect(rows(app, "SELECT current_user::text, tenant FROM t"), [("app", "a")])
        for statement in ["DROP TABLE t", "INSERT INTO t VALUES ('a')", "ALTER ROLE app SUPERUSER", "SET ROLE locked"]:
            rejects(app, statement, "42501")
    refused(lambda: connect(user="locked"), psycopg.OperationalError, "is not permitted to log in")
    if "HOLDFAST_HTTP" in os.environ:
        expect(value(connect(user="anybody"), "SELECT count(*) FROM t"), 2)


def check_a_failed_commit_changes_no_role():
    admin.execute("CREATE ROLE kept LOGIN; CREATE TABLE numbers AS SELECT 1 AS n")
    for grant in ["", "CREATE TABLE of_boss (); GRANT ALL ON of_boss TO boss"]:
        with connect() as first, connect() as second:
            begin = "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT sum(n) FROM numbers; INSERT INTO numbers VALUES (2)"
            first.execute(f"{begin}; CREATE ROLE boss SUPERUSER LOGIN; DROP ROLE kept; {grant}")
            second.execute(f"{begin}; COMMIT")
            rejects(first, "COMMIT", "40001")
        expect(roles("boss", "kept"), [("kept", False)], grant)
    admin.execute(f"BEGIN; CREATE ROLE boss LOGIN; DROP ROLE kept; {grant}; COMMIT")
    expect(roles("boss", "kept"), [("boss", False)])
    expect(rows(connect(user="boss"), "SELECT FROM of_boss"), [])


run_checks(globals())
