"""Reads the data of all models through the HTTP API: pages, hostile values, statements, and the permissions of users.

The arguments are the name and the password of a superuser, and the data directory."""

import json
import os
import random
import sys
import time
from http.client import HTTPConnection
from pathlib import Path

import requests
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AclBinding, AclOperation, AclPermissionType, ResourcePatternType, ResourceType
from kazoo.security import make_acl

from helpers import kafka_checks, s3_checks
from helpers.checks import expect, expect_in, refused, say, soon
from helpers.http_checks import URL, Api, plain
from probes import new_probe

LOGIN = ADMIN, PASSWORD = tuple(sys.argv[1:3])
HTML = "<img src=x onerror='\"%41&\\'>"
# The limit of a cell is inside a character of this text.
LONG = "€" * 300_000
SHORTENED, BINARY = {"text": "€" * 341, "bytes": 900_000}, {"hex": "00ff", "bytes": 2}
HOSTILE = [HTML.encode(), b"\0\xff", LONG.encode()]
# So many values of this size need two pages.
NAMES, VALUE = [f"{number:03}" for number in range(520)], "v" * 1000
# The path of these items in each model, the column with their names, and the first cursor.
ITEMS = {
    "postgresql": (["postgres", "public", "items"], 0, None),
    "cql": (["shop", "items"], 1, None),
    "kafka": (["topics", "items", "0"], 2, "0"),
    "s3": (["files", "items/"], 0, None),
    "zookeeper": (["/app/items"], 0, None),
    "etcd": (["/app/items/"], 0, None),
}


def probe(name):
    return new_probe(name, [{name: os.environ[f"HOLDFAST_{name.upper()}"]}], LOGIN)


admin, zookeeper, etcd, kafka = Api(*LOGIN), probe("zookeeper").client, probe("etcd").client, probe("kafka").options
s3, brokers = s3_checks.client(login=LOGIN), kafka_checks.admin(**kafka)


def sql(text, status=200, **more):
    return admin.execute("postgresql", text, status, **more)


def cells(page):
    return [row["cells"] for row in page["rows"]]


def store_items():
    sql(
        "CREATE TABLE items (name text PRIMARY KEY, value text);"
        f"INSERT INTO items SELECT lpad(n::text, 3, '0'), '{VALUE}' FROM generate_series(0, {len(NAMES) - 1}) n"
    )
    admin.execute("cql", "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    admin.execute("cql", "CREATE TABLE items (p int, name text, value text, PRIMARY KEY (p, name))", path=["shop"])
    admin.execute("cql", f"UPDATE shop.items SET value = '{VALUE}' WHERE p = 0 AND name IN {tuple(NAMES)}")
    kafka_checks.create(brokers, "items")
    kafka_checks.produce("items", [{"key": name, "value": VALUE} for name in NAMES], compression_type="lz4", **kafka)
    s3.create_bucket(Bucket="files")
    zookeeper.ensure_path("/app/items")
    for name in NAMES:
        admin.upload(["files", f"items/{VALUE}{name}"], b"")
        zookeeper.create(f"/app/items/{name}", VALUE.encode())
        etcd.put(f"/app/items/{name}", VALUE)


def pages_have_each_item_once():
    expect(set(admin.get("/session")["models"]), set(ITEMS))
    for model, (path, column, cursor) in ITEMS.items():
        for limit, count in [(130, 4), (1000, 2)]:
            pages = [rows for rows in admin.pages(model, *path, limit=limit, cursor=cursor) if rows]
            expect(([row["cells"][column][-3:] for rows in pages for row in rows], len(pages)), (NAMES, count), model)
        # The rows lead from the root to the items.
        paths = [[]]
        while path not in paths:
            paths += [row["open"] for rows in admin.pages(model, *paths.pop(0), limit=1) for row in rows if row["open"]]
        for limit in [0, 1001, -1]:
            admin.get(f"/data/{model}", 400, path=path, limit=limit)
        admin.get(f"/data/{model}", 404, path=path * 2)
        for text in ["", "x", "00", "0.27", "ff.1", "-9223372036854775808", "18446744073709551615", "\0", "/", HTML]:
            for parameters in [{"path": path, "cursor": text}, {"path": [*path[:-1], text]}]:
                response = admin.call("get", f"/data/{model}", None, params=parameters)
                assert response.status_code in (200, 400, 404), (model, parameters, response.text)


def hostile_values_are_shortened():
    kafka_checks.create(brokers, "odd")
    kafka_checks.produce("odd", [{"value": value, "headers": {"a": "1", "b": None}} for value in HOSTILE], **kafka)
    expect(
        [row[2:] for row in admin.cells("kafka", "topics", "odd", "0")],
        [[None, it, "a=1\nb="] for it in (HTML, BINARY, SHORTENED)],
    )
    # These names are too long for a cursor.
    for number, value in enumerate(HOSTILE):
        zookeeper.create(f"/odd/{'n' * 3000}{number}", value, makepath=True)
        etcd.put(b"\xff%41/" + b"n" * 20_000 + bytes([number]), value)
    for model, path in [("zookeeper", ["/odd"]), ("etcd", admin.get("/data/etcd")["rows"][-1]["open"])]:
        expect([row[1] for row in admin.cells(model, *path, limit=1)], [HTML, BINARY, SHORTENED], model)
    admin.execute(
        "cql", "CREATE TABLE shop.odd (a text PRIMARY KEY, b blob, c text, d bigint, e set<text>, f double, g int)"
    )
    probe("cql").session.execute(
        "INSERT INTO shop.odd (a, b, c, d, e, f) VALUES (%s, 0x00ff, %s, %s, {'x'}, NaN)", (HTML, LONG, 2**63 - 1)
    )
    expect(admin.cells("cql", "shop", "odd"), [[HTML, BINARY, SHORTENED, str(2**63 - 1), '["x"]', "NaN", None]])
    name = '"' + HTML.replace('"', '""') + '"'
    sql(
        f"CREATE TABLE {name} (n int, {name} text, v text, PRIMARY KEY ({name}, n)); CREATE VIEW numbers AS VALUES (1), (2), (3);"
        f"INSERT INTO {name} VALUES (1, $${HTML}$$, repeat('€', 300000)), (2, $${HTML}$$, NULL);"
        f"INSERT INTO {name} VALUES (3, repeat('k', 2000)), (4, repeat('k', 2000)), (0, 'z')"
    )
    rows = admin.cells("postgresql", "postgres", "public", HTML, limit=1)
    expect((rows[0], [row[0] for row in rows]), (["1", HTML, SHORTENED], list("12340")))
    expect(admin.names("postgresql", "postgres", "public", "numbers", limit=2), list("123"))


def statements_are_limited():
    expect(sql("SELECT generate_series(1, 1000000)", limit=2)["messages"], ["only the first 2 rows are shown"])
    expect(
        sql("CREATE TABLE t (n int); INSERT INTO t VALUES (1), (2) RETURNING n", limit=1)["messages"][0], "CREATE TABLE"
    )
    for text, error in [
        ("BEGIN; DELETE FROM t", "rolled back"),
        ("DELETE FROM t; SELECT 1/0", "22012"),
        ("COPY t FROM STDIN", "0A000"),
    ]:
        expect_in(sql(text, 400)["error"], error)
    sql(
        "CREATE FUNCTION wipe() RETURNS int LANGUAGE sql AS 'DELETE FROM t RETURNING n'; CREATE VIEW trap AS SELECT wipe()"
    )
    expect_in(admin.get("/data/postgresql", 400, path=["postgres", "public", "trap"])["error"], "read-only")
    expect(cells(sql("TABLE t")), [["1"], ["2"]])
    sql(" " * 66_000, 413)
    admin.execute("cql", f"SELECT {'p,' * 2000}p FROM shop.items LIMIT 1", 400)
    endless = {"text": "DO 'BEGIN LOOP END LOOP; END'"}
    refused(lambda: admin.call("post", "/data/postgresql/statements", json=endless, timeout=0.5), requests.Timeout)
    soon("the statement ends with its connection", lambda: len(sql("SELECT pid FROM pg_stat_activity")["rows"]) == 1)


def records_arrive_and_groups_lag():
    path = ["topics", "items", "0"]
    tail = admin.get("/data/kafka", path=path, limit=2)
    expect([row[2] for row in cells(tail)], NAMES[-2:])
    group = kafka_checks.consumer(HTML, **kafka)
    group.commit(offsets=[TopicPartition("items", 0, 500), TopicPartition("odd", 0, 0)], asynchronous=False)
    group.close()
    expect(admin.cells("kafka", "groups"), [[HTML, "0", "23"]])
    expect(
        admin.cells("kafka", "groups", HTML, limit=1), [["items", "0", "500", "520", "20"], ["odd", "0", "0", "3", "3"]]
    )
    producer = Producer(kafka_checks.settings(transactional_id="t", **kafka))
    producer.init_transactions()
    for value, end in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)]:
        producer.begin_transaction()
        producer.produce("items", value)
        producer.flush()
        end()
    soon("the record", lambda: [row[3] for row in admin.cells("kafka", *path, cursor=tail["next"])] == ["committed"])


def ticket(api, path):
    return "/downloads/" + api.call("post", "/data/s3/tickets", params={"path": path}).json()["ticket"]


def objects_are_attachments():
    path, content = ["files", 'a/../"\r\n<€>.html'], random.randbytes(3 << 20)
    admin.upload(path, content)
    expect(s3_checks.read(s3, *path), content)
    link = ticket(admin, path)
    for response in [admin.call("get", "/data/s3/content", params={"path": path}), Api().call("get", link)]:
        expect(response.headers["content-disposition"], "attachment; filename*=UTF-8''%22%0D%0A%3C%E2%82%AC%3E.html")
        expect((response.headers["content-type"], response.content), ("application/octet-stream", content))
    Api().get(link, 404)
    for wrong in [["files"], ["files/items", "a"], ["files", "k" * 1025]]:
        admin.upload(wrong, b"", 400)


def a_user_without_grants_sees_nothing(ann):
    expect([ann.get("/session")[name] for name in ("user", "superuser", "may_describe_cluster")], ["ann", False, False])
    for model, (path, _, _) in ITEMS.items():
        ann.get(f"/data/{model}", 403, path=path)
        expect(Api().call("get", f"/data/{model}", 401).headers["www-authenticate"], "Bearer")
        admin.call("get", f"/data/{model}", 403, {"sec-fetch-site": "cross-site"})
        expect(
            plain.get(f"{URL}/data/{model}", headers=admin.headers | {"origin": "http://evil.example"}).status_code, 403
        )
    for place in ["postgresql postgres", "cql", "cql shop", "kafka topics", "kafka groups", "s3", "zookeeper", "etcd"]:
        expect(ann.names(*place.split()), [], place)
    for path in [["topics", "items"], ["groups", HTML]]:
        ann.get("/data/kafka", 403, path=path)
    ann.execute("postgresql", "DELETE FROM items", 403)
    ann.execute("cql", "DROP TABLE shop.items", 403)
    ann.upload(["files", "new"], b"new", 403)
    Api().get(ticket(ann, ["files", f"items/{VALUE}000"]), 403)
    ann.post("/access/password", 403, name=ADMIN, password="mine")


def unread_pages_use_up_only_the_memory_of_their_user(ann):
    def send(text):
        connection = HTTPConnection(os.environ["HOLDFAST_HTTP"])
        connection.request("POST", "/data/postgresql/statements", json.dumps({"text": text}), ann.headers)
        return connection

    # One user has memory for twelve requests.
    sleepers = [send("SELECT pg_sleep(30)") for _ in range(11)]
    soon("the statements run", lambda: len(sql("SELECT pid FROM pg_stat_activity")["rows"]) == 12)
    # This page has 10 MB of JSON, which is more than the buffers of a socket take.
    unread = send(f"SELECT {'v,' * 1599}v FROM repeat(chr(1), 1024) v")
    expect(unread.getresponse().status, 200)
    expect_in(ann.get("/data/postgresql", 503)["error"], "too many requests")
    sql("SELECT 1")
    unread.close()
    soon("the memory is free", lambda: ann.call("get", "/data/postgresql", None).ok)
    for connection in sleepers:
        connection.close()


def grants_policies_and_acls_apply(ann):
    for resource in [
        "table:shop.items",
        "data:kafka:*",
        "data:objects:files/items/*",
        "znodes:/app/items",
        "keys:/app/items/00*",
    ]:
        admin.post("/access", grant={"role": "ann", "resource": resource, "permissions": ["read"]})
    sql(
        "GRANT SELECT ON items TO ann; ALTER TABLE items ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON items USING (name < '002')"
    )
    for name, user in [("000", "ann"), ("001", "bob")]:
        zookeeper.set_acls(f"/app/items/{name}", [make_acl("sasl", user, read=True)])
    denial = AclBinding(
        ResourceType.TOPIC,
        "odd",
        ResourcePatternType.LITERAL,
        "User:ann",
        "*",
        AclOperation.ALL,
        AclPermissionType.DENY,
    )
    kafka_checks.result(brokers.create_acls([denial]))
    for place, names in [
        ("postgresql postgres public items", NAMES[:2]),
        ("cql shop", ["items"]),
        ("kafka topics", ["items"]),
        ("s3 files", ["items/"]),
        ("zookeeper", ["/app/items"]),
        ("etcd", ["/"]),
        ("etcd /app/items/", [f"/app/items/{name}" for name in NAMES[:10]]),
    ]:
        expect(ann.names(*place.split(), limit=3), names, place)
    expect(ann.names("kafka", "groups", HTML), ["items"])
    expect([row[1] for row in cells(ann.get("/data/zookeeper", path="/app/items", limit=2))], [VALUE, None])
    ann.get("/data/zookeeper", 403, path="/app/items/001")
    ann.get("/data/kafka", 403, path=["topics", "odd", "0"])


def a_dropped_user_loses_its_token_and_tickets(ann):
    links = [ticket(ann, ["files", f"items/{VALUE}000"]) for _ in range(32)]
    ann.post("/data/s3/tickets", 503)
    Api().call("get", links[0])
    sql("REVOKE ALL ON items FROM ann")
    # The node will close the connections that the user has had.
    plain.close()
    admin.post("/access", drop_role={"name": "ann"})
    ann.get("/session", 401)
    Api().get(links[1], 403)


def logins_are_slowed_down_and_audited():
    began = time.monotonic()
    for attempt in range(7):
        response = Api().call("post", "/login", 401, json={"name": ADMIN, "password": f"guess {attempt}"})
        expect(response.headers["www-authenticate"], "Bearer")
    assert time.monotonic() - began >= 0.25 + 0.5 + 1 + 2

    def logins():
        lines = [line for file in Path(sys.argv[3], "audit").iterdir() for line in file.read_text().split("\n")[:-1]]
        return {
            (it["who"], it["outcome"])
            for it in map(json.loads, lines)
            if (it["what"], it.get("protocol")) == ("login", "http")
        }

    soon("the audit log", lambda: logins() >= {("ann", "allowed"), (ADMIN, "refused")})


store_items()
pages_have_each_item_once()
hostile_values_are_shortened()
statements_are_limited()
records_arrive_and_groups_lag()
objects_are_attachments()
admin.post("/access", create_role={"name": "ann", "login": True})
admin.post("/access/password", name="ann", password=PASSWORD)
user = Api("ann", PASSWORD)
a_user_without_grants_sees_nothing(user)
unread_pages_use_up_only_the_memory_of_their_user(user)
grants_policies_and_acls_apply(user)
a_dropped_user_loses_its_token_and_tickets(user)
logins_are_slowed_down_and_audited()
say("done")
