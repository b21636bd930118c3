"""Reads and changes the keys of etcd through the table etcd.kv, beside a client of etcd."""

import os
import threading

import etcd3
import psycopg

from helpers.checks import expect, soon
from helpers.postgresql_checks import connect, rejects, rows, run_checks, value

etcd = etcd3.client(*os.environ["HOLDFAST_ETCD"].rsplit(":", 1))
db = connect()
db.execute("CREATE TABLE notes (id int PRIMARY KEY)")


def keys(condition):
    return [key for (key,) in rows(db, f"SELECT key FROM etcd.kv WHERE {condition}")]


def check_rows_are_keys():
    lease = etcd.lease(600)
    etcd.put("/a/1", "one")
    etcd.put("/a/1", "uno")
    etcd.put(b"/a/\xff\0", b"\0\xff", lease)
    etcd.put("/a0", "")
    expected = [
        (found.key, data, found.lease_id or None, found.create_revision, found.mod_revision, found.version)
        for data, found in etcd.get_prefix("/a/")
    ]
    expect(rows(db, "SELECT * FROM etcd.kv WHERE key LIKE '/a/%'"), expected)
    expect(keys("key > '/a/1' AND key <= '/a0' ORDER BY key DESC"), [b"/a0", b"/a/\xff\0"])
    expect(keys("key IN ('/a0', '/missing', '')"), [b"/a0"])
    expect(keys(f"lease = {lease.id}"), [b"/a/\xff\0"])
    db.execute("CREATE TABLE copied AS SELECT key, value FROM etcd.kv WHERE key LIKE '/a%'")
    expect(value(db, "SELECT count(*) FROM copied JOIN etcd.kv USING (key, value)"), 3)


def check_literals_and_copy_name_the_same_keys_when_they_read_and_write():
    db.execute(r"INSERT INTO etcd.kv VALUES ('\x01ff', '\x00'::bytea)")
    expect(keys(r"key = '\x01ff'"), [b"\x01\xff"])
    with db.cursor().copy(r"COPY (SELECT key, value FROM etcd.kv WHERE key = '\x01ff') TO STDOUT") as copy:
        exported = b"".join(copy)
    etcd.delete(b"\x01\xff")
    with db.cursor().copy("COPY etcd.kv (key, value) FROM STDIN") as copy:
        copy.write(exported)
    expect(etcd.get(b"\x01\xff")[0], b"\0")


def check_changes_have_one_revision_and_reach_watchers():
    etcd.put("/b/old", "")
    events, cancel = etcd.watch_prefix("/b/")
    lease = etcd.lease(600)
    with db.transaction():
        db.execute("INSERT INTO etcd.kv VALUES ('/b/json', %s, %s), ('/b/n', 1, NULL)", ['{"a": "\\n"}', lease.id])
        db.execute(
            "INSERT INTO etcd.kv AS e VALUES ('/b/n', 2) ON CONFLICT (key) DO UPDATE SET value = e.value || excluded.value"
        )
        db.execute("SAVEPOINT s; DELETE FROM etcd.kv WHERE key LIKE '/b/%'; ROLLBACK TO s")
        db.execute("DELETE FROM etcd.kv WHERE key = '/b/old'")
        expect(
            rows(db, "SELECT key, version FROM etcd.kv WHERE key LIKE '/b/%'"), [(b"/b/json", None), (b"/b/n", None)]
        )
        expect(etcd.get("/b/n")[0], None)
    seen = [next(events) for _ in range(3)]
    cancel()
    expect(
        [(event.key, event.value) for event in seen],
        [(b"/b/json", b'{"a": "\\n"}'), (b"/b/n", b"12"), (b"/b/old", b"")],
    )
    expect(len({event.mod_revision for event in seen}), 1)
    lease.revoke()
    expect(keys("key LIKE '/b/%'"), [b"/b/n"])


def check_the_commit_needs_its_reads():
    etcd.put("/c/1", "")
    for number, (read, change, holds) in enumerate(
        [
            ("key = '/c/1'", lambda: etcd.put("/c/1", "again"), False),
            ("key = '/c/2'", lambda: etcd.put("/c/2", ""), False),
            ("key LIKE '/c/%'", lambda: etcd.put("/c/3", ""), False),
            ("key LIKE '/c/%'", lambda: etcd.delete("/c/1"), False),
            ("key LIKE '/c/%'", lambda: (etcd.delete("/c/2"), etcd.put("/c/1", "")), False),
            ("key LIKE '/c/%'", lambda: etcd.put("/c0", ""), True),
        ]
    ):
        db.execute(f"BEGIN; SAVEPOINT s; SELECT FROM etcd.kv WHERE {read}; ROLLBACK TO s")
        db.execute(f"INSERT INTO notes VALUES ({number}); INSERT INTO etcd.kv VALUES ('/done/{number}', '')")
        change()
        db.execute("COMMIT") if holds else rejects(db, "COMMIT", "40001")
        expect(rows(db, f"SELECT FROM notes WHERE id = {number}"), [()] * holds)
        expect(etcd.get(f"/done/{number}")[0] is not None, holds)
    for level, holds in ("READ COMMITTED", True), ("SERIALIZABLE", False):
        db.execute(f"BEGIN ISOLATION LEVEL {level}; SELECT FROM etcd.kv WHERE key = '/c/1'")
        etcd.put("/c/1", level)
        expect(value(db, "SELECT value FROM etcd.kv WHERE key = '/c/1'"), level.encode())
        db.execute("COMMIT") if holds else rejects(db, "COMMIT", "40001")


def check_a_conflict_of_rows_changes_no_key():
    db.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM notes; INSERT INTO etcd.kv VALUES ('/d', '')")
    with connect() as other:
        other.execute("INSERT INTO notes VALUES (100)")
    rejects(db, "COMMIT", "40001")
    expect(etcd.get("/d")[0], None)


def check_a_schema_change_is_part_of_the_transaction():
    db.execute("BEGIN; CREATE TABLE migrated AS SELECT 1 x; INSERT INTO etcd.kv VALUES ('/schema', 1)")
    etcd.put("/schema", "0")
    rejects(db, "COMMIT", "40001")
    rejects(db, "TABLE migrated", "42P01")
    db.execute("CREATE TABLE migrated AS SELECT 1 x; UPDATE etcd.kv SET value = 1 WHERE key = '/schema'")
    expect((rows(db, "TABLE migrated"), etcd.get("/schema")[0]), ([(1,)], b"1"))


def check_no_update_is_lost():
    def append_in_sql():
        with connect() as own:
            for _ in range(15):
                own.execute("UPDATE etcd.kv SET value = value || 's' WHERE key = '/counter'")

    etcd.put("/counter", "")
    threads = [threading.Thread(target=append_in_sql) for _ in range(3)]
    [thread.start() for thread in threads]
    for _ in range(15):
        soon("the key is unchanged", lambda: etcd.replace("/counter", old := etcd.get("/counter")[0], old + b"e"), 30)
    [thread.join() for thread in threads]
    expect(sorted(etcd.get("/counter")[0]), sorted(b"s" * 45 + b"e" * 15))


def check_a_scan_has_several_pages():
    for first in range(0, 600, 100):
        db.execute(f"INSERT INTO etcd.kv SELECT '/e/' || 1000 + n, n FROM generate_series({first}, {first + 99}) n")
    with db.transaction():
        db.execute(
            "DELETE FROM etcd.kv WHERE key IN ('/e/1255', '/e/1256'); INSERT INTO etcd.kv VALUES ('/e/1255x', '')"
        )
        expected = sorted(
            {b"/e/%d" % number for number in range(1000, 1600)} - {b"/e/1255", b"/e/1256"} | {b"/e/1255x"}
        )
        expect(keys("key LIKE '/e/%'"), expected)
        expect(keys("key LIKE '/e/%' ORDER BY key DESC"), expected[::-1])
    expect([found.key for _, found in etcd.get_prefix("/e/")], expected)


def check_errors():
    etcd.put("/f", "")
    for statement, code in [
        ("INSERT INTO etcd.kv VALUES ('/f', '')", "23505"),
        ("INSERT INTO etcd.kv VALUES ('', '')", "23514"),
        ("INSERT INTO etcd.kv VALUES ('/g')", "23502"),
        ("INSERT INTO etcd.kv VALUES ('/g', '', 4711)", "23503"),
        ("UPDATE etcd.kv SET version = 1 WHERE key = '/f'", "428C9"),
        ("INSERT INTO etcd.kv VALUES ('/g', repeat('x', 2000000))", "54000"),
        ("INSERT INTO etcd.kv SELECT '/g' || n, '' FROM generate_series(1, 129) n", "54000"),
        ("CREATE VIEW v AS TABLE etcd.kv", "0A000"),
        ("TABLE etcd.other", "42P01"),
    ]:
        rejects(db, statement, code)
    with psycopg.connect(db.info.dsn, options="-c default_transaction_read_only=on") as reader:
        rejects(reader, "DELETE FROM etcd.kv", "25006")
    expect(keys("key >= '/f' AND key < '/h'"), [b"/f"])


def check_the_logins_of_etcd_apply():
    """Clients of etcd can ask for logins on a node that needs none."""
    auth = etcd3.etcdrpc.AuthStub(etcd.channel)
    auth.UserAdd(etcd3.etcdrpc.AuthUserAddRequest(name="root", password="a long secret"))
    auth.UserGrantRole(etcd3.etcdrpc.AuthUserGrantRoleRequest(user="root", role="root"))
    auth.AuthEnable(etcd3.etcdrpc.AuthEnableRequest())

    def has_ended():
        """A statement that comes before the end of the session must be refused."""
        try:
            db.execute("TABLE etcd.kv")
        except psycopg.errors.InsufficientPrivilege:
            return False
        except psycopg.OperationalError:
            return True
        raise AssertionError("a session without a login has read the keys")

    dsn = db.info.dsn
    soon("the session without a login ends", has_ended)
    with psycopg.connect(dsn, user="root", password="a long secret") as root:
        root.execute("TABLE etcd.kv")


run_checks(globals())
