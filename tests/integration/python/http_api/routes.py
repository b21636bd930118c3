"""Calls every operation that the OpenAPI description has. The argument is a directory for backups."""

import sys

from helpers import kafka_checks, s3_checks
from helpers.checks import expect, expect_in, say, soon
from helpers.http_checks import DESCRIPTION, URL, Api, faults, plain

api = Api()
api.execute("cql", "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
api.execute("cql", "CREATE TABLE k.t (k int PRIMARY KEY)")
kafka_checks.create(kafka_checks.admin(), "topic")
s3_checks.client().create_bucket(Bucket="files")
api.post("/access", create_role={"name": "ann"})
api.post("/access", grant={"role": "ann", "resource": "cluster", "permissions": ["all"]})
SCHEDULE, OBJECT = {"url": sys.argv[1], "plaintext": True}, {"path": ["files", "a"]}
expect(api.get("/backup/points"), {"points": []})
api.post("/backup/start", **SCHEDULE)
soon("a restore point", lambda: "complete" in [point["state"] for point in api.get("/backup/points")["points"]], 60)
soon("the table", lambda: api.get("/tables")["tables"])

VALUES = {
    "id": 99,
    "index": 1,
    "step": 0,
    "token": 0,
    "name": "k",
    "model": "s3",
    "value": "default",
    "ticket": api.call("post", "/data/s3/tickets", params=OBJECT).json()["ticket"],
}
OWN_VALUES = {
    "/logging/{name}/{value}": {"name": "level", "value": "warn"},
    "/settings/{name}/{value}": {"name": "groups.voters"},
    "/data/{model}/statements": {"model": "postgresql"},
    "/tables/{id}/check/{token}": {"id": api.get("/tables")["tables"][0]["id"]},
}
BODIES = {
    "/login": {"name": "ann", "password": "a"},
    "/access/password": {"name": "ann", "password": "a"},
    "/access": {"create_role": {"name": "bob"}},
    "/backup/start": SCHEDULE,
    "/data/{model}/statements": {"text": "CREATE TABLE t AS SELECT 1"},
}
# These need logins, a master key, other nodes, a loss or a restoration. They must only be known.
MAY_FAIL = ("/login", "/logout", "/encryption/", "/nodes/", "/groups/", "/ranges/", "/keyspaces/", "/etcd/")

for pattern, operations in DESCRIPTION["paths"].items():
    path = pattern.format(**VALUES | OWN_VALUES.get(pattern, {}))
    for method, operation in operations.items():
        body = BODIES.get(pattern) if method == "post" else None
        if body:
            expect(list(faults(body, operation["requestBody"]["content"]["application/json"]["schema"])), [], path)
        response = api.call(method, path, None if path.startswith(MAY_FAIL) else 200, json=body, params=OBJECT)
        assert b"unknown command" not in response.content, path
    for method in {"get", "post", "put", "options"} - operations.keys():
        response = plain.request(method, URL + path, headers=api.headers)
        allowed = set(response.headers.get("allow", "").lower().split(", ")) - {"head"}
        expect((response.status_code, allowed), (405, set(operations)), f"{method} {path}")

for path, kind in [
    ("/", "text/html"),
    ("/console.js", "text/javascript"),
    ("/console.css", "text/css"),
    ("/icon.svg", "image/svg+xml"),
    ("/nodes", "application/json"),
    ("/<b>", "application/json"),
]:
    headers = plain.get(URL + path).headers
    expect((headers["content-type"].split(";")[0], headers["x-content-type-options"]), (kind, "nosniff"))
    expect_in(headers["content-security-policy"], "default-src 'none';", "script-src 'self';", "frame-ancestors 'none'")
say("done")
