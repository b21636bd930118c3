"""No statement works without a login, without a permission, or after the user was dropped.

Arguments: the name of a superuser, and the password of all users. The user `ann` has no permissions at first."""

import asyncio
import os
import sys

import asyncpg
import etcd3
import grpc
import psycopg
import requests

from helpers import kafka_checks
from helpers.checks import expect, refused, say, wait_for_line
from helpers.postgresql_checks import HOST, PORT, Wire, connect, message, rejects, rows, startup, value

ADMIN, PASSWORD = sys.argv[1:]
READS = ["SELECT * FROM {}", "SELECT (SELECT count(*) FROM {})", "WITH a AS (SELECT * FROM {}) SELECT * FROM a"]
WRITES = ["INSERT INTO {} VALUES (2)", "UPDATE {} SET id = 3 WHERE id = 2", "DELETE FROM {}"]
SCHEMA_CHANGES = [
    "CREATE TABLE other (id int)",
    "ALTER TABLE mine ADD name text",
    "CREATE INDEX ON mine (id)",
    "DROP TABLE mine",
    "CREATE SCHEMA other",
]

for user in [ADMIN, "nobody"]:
    refused(
        lambda: connect(user=user, password="wrong"),
        psycopg.OperationalError,
        f'password authentication failed for user "{user}"',
    )
refused(lambda: connect(user=ADMIN), psycopg.OperationalError, "no password supplied")
for early in [message("Q", "SELECT 1"), message("p", "PLAIN", b"\0\0\0\0"), b"p\0\1\0\0"]:
    expect(Wire(startup(user=ADMIN)).ask(early), "R 08P01 closed")

admin = connect(user=ADMIN, password=PASSWORD, require_auth="scram-sha-256")
for table in ["mine", "shared", "secret"]:
    admin.execute(f"CREATE TABLE {table} (id int PRIMARY KEY); INSERT INTO {table} VALUES (1)")
topics = kafka_checks.admin(
    security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN", sasl_username=ADMIN, sasl_password=PASSWORD
)
for topic in ["mine", "shared"]:
    kafka_checks.create(topics, topic)


async def user_of_asyncpg():
    db = await asyncpg.connect(host=HOST, port=int(PORT), user="ann", password=PASSWORD, database="postgres")
    return await db.fetchval("SELECT current_user")


expect(asyncio.run(user_of_asyncpg()), "ann")
ann = connect(user="ann", password=PASSWORD)


def check_rejected(statements, table=""):
    for statement in statements:
        rejects(ann, statement.format(table), "42501")


check_rejected(READS + WRITES + SCHEMA_CHANGES, "mine")
check_rejected(["INSERT INTO kafka.mine VALUES (1)", "INSERT INTO kafka.missing SELECT WHERE false"])
check_rejected(["SELECT * FROM etcd.kv WHERE key = '/mine/a'", "ALTER TABLE mine SPLIT AT VALUES (5)"])
say("grant")
wait_for_line("granted")
for statement in READS + WRITES:
    ann.execute(statement.format("mine"))
expect(rows(ann, "SELECT * FROM shared", prepare=True), [(1,)])
check_rejected(SCHEMA_CHANGES)
check_rejected(WRITES + ["TRUNCATE {}", "COPY {} FROM STDIN"], "shared")
check_rejected(
    READS
    + WRITES
    + ["COPY {} TO STDOUT", "INSERT INTO mine SELECT * FROM {}", "DELETE FROM mine USING {} AS s WHERE mine.id = s.id"],
    "secret",
)

expect(rows(ann, "INSERT INTO kafka.mine VALUES (1) RETURNING partition"), [(0,)])
rejects(ann, "INSERT INTO kafka.mine_too VALUES (1)", "42P01")
check_rejected(
    ["INSERT INTO {} VALUES (1)", "COPY {} FROM STDIN", "INSERT INTO kafka.mine SELECT id FROM secret"], "kafka.shared"
)
admin.execute("SET ROLE ann; INSERT INTO kafka.mine VALUES (1)")
rejects(admin, "INSERT INTO kafka.shared VALUES (1)", "42501")
rejects(admin, "INSERT INTO etcd.kv VALUES ('/shared', '')", "42501")
admin.execute("RESET ROLE")

lease = etcd3.etcdrpc.LeaseStub(channel := grpc.insecure_channel(os.environ["HOLDFAST_ETCD"]))
token = (
    etcd3.etcdrpc.AuthStub(channel).Authenticate(etcd3.etcdrpc.AuthenticateRequest(name=ADMIN, password=PASSWORD)).token
)
lease.LeaseGrant(etcd3.etcdrpc.LeaseGrantRequest(TTL=600, ID=7), metadata=[("token", token)])
admin.execute("INSERT INTO etcd.kv VALUES ('/shared', 's', 7), ('/secret', '', NULL)")
ann.execute("INSERT INTO etcd.kv SELECT '/mine/a', value FROM etcd.kv WHERE key = '/shared'")
expect(rows(ann, "SELECT value FROM etcd.kv WHERE key LIKE '/mine/%'"), [(b"s",)])
for statement in [
    "TABLE etcd.kv",
    "SELECT 1 FROM etcd.kv WHERE key = '/secret'",
    "DELETE FROM etcd.kv WHERE key = '/shared'",
    "UPDATE etcd.kv SET key = '/other' WHERE key = '/mine/a'",
    "INSERT INTO etcd.kv VALUES ('/mine/b', '', 7)",
]:
    # The statement fails, and not the commit.
    rejects(ann, f"BEGIN; {statement}", "42501")
    ann.execute("ROLLBACK")

admin.execute("GRANT SELECT, DELETE ON secret TO ann")
expect(rows(ann, "SELECT * FROM secret"), [(1,)])
check_rejected(WRITES[:2] + ["GRANT INSERT ON {} TO ann"], "secret")
admin.execute("REVOKE ALL ON ALL TABLES IN SCHEMA public FROM ann")
check_rejected(READS + WRITES, "secret")

admin.execute("CREATE USER bob WITH PASSWORD 'first'")
connect(user="bob", password="first").execute("ALTER ROLE CURRENT_USER PASSWORD 'second'")
# A user sees the owners of the database's objects, and no other users.
expect(
    rows(connect(user="bob", password="second"), "SELECT rolname FROM pg_roles WHERE rolcanlogin"),
    [("bob",), ("admin",)],
)
check_rejected(["CREATE ROLE eve", "ALTER USER bob PASSWORD 'x'", "ALTER USER ann SUPERUSER", "DROP USER bob"])
for statement, code in [
    ("CREATE ROLE bob", "42710"),
    ("ALTER ROLE eve LOGIN", "42704"),
    ("DROP ROLE eve", "42704"),
    ("CREATE ROLE public", "42939"),
    ("ALTER ROLE bob PASSWORD 'SCRAM-SHA-256$1'", "0A000"),
    ("DROP ROLE bob; ALTER ROLE bob LOGIN", "42704"),
]:
    rejects(admin, statement, code)
admin.execute("""BEGIN; CREATE USER eve PASSWORD 'third'; GRANT SELECT ON secret TO eve;
                 SAVEPOINT s; CREATE ROLE undone; ROLLBACK TO s""")
refused(lambda: connect(user="eve", password="third"), psycopg.OperationalError, "authentication failed")
admin.execute("COMMIT; BEGIN; DROP ROLE eve; ROLLBACK")
eve = connect(user="eve", password="third")
expect(rows(eve, "SELECT * FROM secret"), [(1,)])
rejects(admin, "DROP ROLE undone", "42704")
admin.execute("CREATE DATABASE rented")
admin.execute("CREATE ROLE tenant; ALTER DATABASE rented OWNER TO tenant")
expect(rows(admin, "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = 'rented'"), [("tenant",)])
admin.execute("DROP DATABASE rented")
admin.execute("DROP ROLE tenant")

admin.execute("""DO $$ BEGIN CREATE USER gateway NOINHERIT PASSWORD 'fourth' IN ROLE eve; END $$;
                 ALTER ROLE gateway SET statement_timeout = '1min'; ALTER DATABASE postgres SET app.name = 'shop';
                 CREATE TABLE notes AS SELECT 'eve' AS owner UNION SELECT 'other'; GRANT SELECT ON notes TO eve;
                 ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON notes USING (owner = current_user)""")
gateway = connect(user="gateway", password="fourth")
expect(rows(gateway, "SELECT current_setting('statement_timeout'), current_setting('app.name')"), [("1min", "shop")])
for statement in [
    "TABLE notes",
    "ALTER ROLE gateway INHERIT",
    "ALTER ROLE gateway BYPASSRLS",
    "ALTER ROLE eve SET jit = off",
    "ALTER ROLE gateway SET session_replication_role = replica",
    "ALTER DATABASE postgres SET jit = off",
]:
    rejects(gateway, statement, "42501")
gateway.execute("SET ROLE eve")
expect(rows(gateway, "TABLE notes"), [("eve",)])
admin.execute("CREATE INDEX by_owner ON notes (owner)")
admin.execute("ALTER INDEX by_owner SPLIT AT VALUES ('other')")
expect(["other" in str(rows(db, "SHOW RANGES")) for db in (admin, gateway)], [True, False])
admin.execute("ALTER ROLE eve BYPASSRLS")
expect(value(gateway, "SELECT count(*) FROM notes"), 2)
admin.execute("DROP TABLE notes")

# A view that a superuser opens in the console gets only its owner's privileges, and can pass nothing on.
admin.execute("CREATE SCHEMA lure AUTHORIZATION eve")
for attempt, is_refused in [
    ("1", False),
    ("count(*) FROM etcd.kv", True),
    ("1 FROM pg_advisory_lock(1)", True),
    ("1 FROM pg_advisory_xact_lock(1)", True),
]:
    eve.execute(f"""CREATE OR REPLACE FUNCTION lure.act() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT {attempt}); END';
                    CREATE OR REPLACE VIEW lure.bait AS SELECT lure.act()""")
    page = requests.get(
        f"http://{os.environ['HOLDFAST_HTTP']}/data/postgresql",
        {"path": ["postgres", "lure", "bait"]},
        auth=(ADMIN, PASSWORD),
    )
    expect(page.status_code, 403 if is_refused else 200, f"{attempt}: {page.text}")

eve.execute("BEGIN; LOCK secret IN ACCESS SHARE MODE")
rejects(ann, f"SELECT pg_terminate_backend({eve.info.backend_pid})", "42501")
expect(rows(admin, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'eve'"), [(True,)])
admin.execute("BEGIN; LOCK secret; COMMIT")
refused(lambda: eve.execute("SELECT 1"), psycopg.OperationalError, "administrator command")

for statement in [
    "ALTER ROLE bob PASSWORD NULL",
    "DROP ROLE bob",
    "DROP ROLE IF EXISTS bob",
    "CREATE ROLE bob PASSWORD 'second'",
]:
    admin.execute(statement)
expect(value(admin, "SELECT rolcanlogin FROM pg_roles WHERE rolname = 'bob'"), False)
refused(lambda: connect(user="bob", password="second"), psycopg.OperationalError, "authentication failed")

say("revoke")
wait_for_line("revoked")
refused(lambda: rows(ann, "SELECT * FROM shared", prepare=True), psycopg.errors.InsufficientPrivilege)
say("drop")
wait_for_line("dropped")
refused(lambda: rows(ann, "SELECT * FROM mine"), psycopg.Error)
refused(lambda: connect(user="ann", password=PASSWORD), psycopg.OperationalError, "authentication failed")
expect([value(admin, f"SELECT count(*) FROM {table}") for table in ["mine", "shared", "secret"]], [0, 1, 1])
say("done")
