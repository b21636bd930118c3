"""Users and roles, managed with `etcdctl` like those of an etcd server.

Argument: the password of the superuser `admin`."""

import json
import sys
import urllib.error

from helpers.common import expect, refused, say
from helpers.etcd_clients import EtcdctlError, ask, b64, call, etcdctl, open_websocket


def as_admin(line, stdin=""):
    return etcdctl(f"--user admin:{sys.argv[1]} {line}", stdin)


def as_ann(line, password="secret"):
    return etcdctl(f"--user ann:{password} {line}")


for line, output in [
    ("user add ann:secret", "User ann created"),
    ("role add app", "Role app created"),
    ("role grant-permission app readwrite /app/ --prefix", "Role app updated"),
    ("role grant-permission app read /shared", "Role app updated"),
    (
        "role get app",
        "Role app\nKV Read:\n\t[/app/, /app0) (prefix /app/)\n\t/shared\nKV Write:\n\t[/app/, /app0) (prefix /app/)",
    ),
    ("user grant-role ann app", "Role app is granted to user ann"),
    ("user get ann", "User: ann\nRoles: app"),
    ("user list", "admin\nann"),
    ("role list", "app\nroot"),
    ("auth enable", "Authentication Enabled"),
    ("put /shared x", "OK"),
]:
    expect(as_admin(line), output, line)

expect([as_ann("put /app/1 x"), as_ann("get /app/1"), as_ann("get /shared")], ["OK", "/app/1\nx", "/shared\nx"])
for line in ("put /shared y", "get /other", "get --prefix /app", "del --prefix /", "user list", "compaction 2"):
    refused(lambda: as_ann(line), EtcdctlError, "etcdserver: permission denied")
refused(lambda: etcdctl("get /shared"), EtcdctlError, "etcdserver: user name is empty")
refused(
    lambda: as_ann("get /shared", "wrong"),
    EtcdctlError,
    "etcdserver: authentication failed, invalid user ID or password",
)

# A token is valid until the user gets a new password. A revoked permission is gone at once.
token = call("/auth/authenticate", {"name": "ann", "password": "secret"})["token"]
own, shared = {"key": b64("/app/1")}, {"key": b64("/shared")}
expect([call("/kv/range", request, token)["count"] for request in (own, shared)], ["1", "1"])
for login in ({"subprotocols": ["Bearer", token]}, {"header": {"Authorization": token}}):
    expect(ask(open_websocket("/kv/range", **login), own)["count"], "1")
expect(ask(open_websocket("/kv/range"), own)["message"], "etcdserver: user name is empty")
expect(as_admin("role revoke-permission app /shared"), "Permission of key /shared is revoked from role app")
refused(lambda: call("/kv/range", shared, token), urllib.error.HTTPError, "403")
expect(as_admin("user passwd ann --interactive=false", "changed"), "Password updated")
error = refused(lambda: call("/kv/range", own, token), urllib.error.HTTPError, "401")
expect(json.load(error)["message"], "etcdserver: invalid auth token")
expect(as_ann("get /app/1", "changed"), "/app/1\nx")
expect(as_admin("user delete ann"), "User ann deleted")
refused(lambda: as_ann("get /app/1", "changed"), EtcdctlError, "etcdserver: authentication failed")
say("done")
