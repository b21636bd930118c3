"""The Cassandra driver with users: logins, and roles and permissions as an application uses them.

HOLDFAST_ADMIN_PASSWORD is the password of the superuser `admin`."""

import os

from cassandra import Unauthorized
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable

from helpers.common import cluster, expect, keyspace, refused, say


def log_in(name, password):
    return cluster(auth_provider=PlainTextAuthProvider(name, password))


def names(rows):
    return {row.role for row in rows}


with log_in("admin", os.environ["HOLDFAST_ADMIN_PASSWORD"]) as administration:
    admin = administration.connect()
    keyspace(admin, "shop")
    admin.execute("CREATE TABLE orders (id int PRIMARY KEY, note text)")
    admin.execute("CREATE ROLE sellers")
    admin.execute("GRANT SELECT ON KEYSPACE shop TO sellers")
    admin.execute("GRANT MODIFY ON TABLE shop.orders TO sellers")
    admin.execute("CREATE ROLE alice WITH PASSWORD = 'her first one' AND LOGIN = true")
    admin.execute("GRANT sellers TO alice")

    with log_in("alice", "her first one") as application:
        alice = application.connect("shop")
        insert = alice.prepare("INSERT INTO orders (id, note) VALUES (?, ?)")
        alice.execute(insert, (1, "one"))
        expect(alice.execute("SELECT note FROM orders WHERE id = 1").one().note, "one")
        refused(
            lambda: alice.execute("DROP TABLE orders"),
            Unauthorized,
            "User alice has no DROP permission on <table shop.orders> or any of its parents",
        )
        refused(lambda: alice.execute("CREATE ROLE bob"), Unauthorized, "CREATE", "<all roles>")
        refused(lambda: alice.execute("SELECT * FROM system_auth.roles"), Unauthorized, "SELECT")
        expect(names(alice.execute("LIST ROLES")), {"alice", "sellers"})
        own = alice.execute("LIST ALL PERMISSIONS OF alice")
        expect(
            {(row.role, row.resource, row.permission) for row in own},
            {("sellers", "<keyspace shop>", "SELECT"), ("sellers", "<table shop.orders>", "MODIFY")},
        )

        # A revoked permission is lost at once, also for prepared statements.
        admin.execute("REVOKE MODIFY ON TABLE shop.orders FROM sellers")
        refused(lambda: alice.execute(insert, (2, "two")), Unauthorized, "MODIFY")
        expect(len(alice.execute("SELECT id FROM orders").all()), 1)
        admin.execute("REVOKE sellers FROM alice")
        refused(lambda: alice.execute("SELECT id FROM orders"), Unauthorized, "SELECT")

        # A user may change the own password, but no other properties.
        alice.execute("ALTER ROLE alice WITH PASSWORD = 'her second one'")
        refused(lambda: alice.execute("ALTER ROLE alice WITH SUPERUSER = true"), Unauthorized)

    for name, password in (("alice", "her first one"), ("nobody", "her first one"), ("", "")):
        refused(lambda: log_in(name, password).connect(), NoHostAvailable, "AuthenticationFailed")
    refused(lambda: cluster().connect(), NoHostAvailable, "AuthenticationFailed")

    # The creator of a table has all permissions on it, until another user creates the table again.
    admin.execute("GRANT CREATE ON ALL KEYSPACES TO alice")
    with log_in("alice", "her second one") as application:
        alice = application.connect()
        keyspace(alice, "own")
        alice.execute("CREATE TABLE t (id int PRIMARY KEY)")
        alice.execute("INSERT INTO t (id) VALUES (1)")
        alice.execute("GRANT SELECT ON own.t TO sellers")
        alice.execute("DROP TABLE t")
        admin.execute("CREATE TABLE own.t (id int PRIMARY KEY)")
        admin.execute("REVOKE ALL ON KEYSPACE own FROM alice")
        refused(lambda: alice.execute("SELECT * FROM own.t"), Unauthorized)

    # The tables that tools read.
    role = admin.execute("SELECT * FROM system_auth.roles WHERE role = 'admin'").one()
    expect((role.can_login, role.is_superuser, role.salted_hash), (True, True, None))
    members = admin.execute("SELECT member FROM system_auth.role_members WHERE role = 'sellers'")
    expect(members.all(), [])
say("done")
