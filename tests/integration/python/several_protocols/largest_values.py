"""Searches the largest size, count or depth that the server accepts for many kinds of stored data, and reads it after
restarts.

Each kind is a function that writes the size `n`. It returns a function that reads the size back."""

import functools
import os

import requests
from confluent_kafka import TopicPartition
from kazoo.security import OPEN_ACL_UNSAFE, make_acl

from helpers import kafka_checks, s3_checks
from helpers.checks import expect, say, wait_for_line
from probes import new_probe

KINDS = []
BUCKET = "largest"


def kind(refused):
    """Registers a kind, with a size that the server must refuse. It must accept a quarter of that size."""
    return lambda write: KINDS.append((write, refused))


@functools.cache
def probe(protocol):
    return new_probe(protocol, [{protocol: os.environ[f"HOLDFAST_{protocol.upper()}"]}], None)


def sql(text):
    cursor = probe("postgresql").execute(text)
    return cursor.description and cursor.fetchone()[0]


def cql(*query):
    return probe("cql").session.execute(*query).one()


def http(listener, method, path, **options):
    response = requests.request(method, f"http://{os.environ[f'HOLDFAST_{listener}']}{path}", **options)
    response.raise_for_status()
    return response


def listed(template, n):
    return ", ".join(template.format(number) for number in range(n))


@kind(1 << 15)
def sql_key(n):
    sql(f"INSERT INTO v (n, k) VALUES ({n}, repeat('k', {n}))")
    return lambda: sql(f"SELECT length(k) FROM v WHERE k = repeat('k', {n})")


@kind(1 << 24)
def sql_row(n):
    sql(f"UPDATE v SET t = repeat('t', {n}) WHERE n = 0")
    return lambda: sql("SELECT length(t) FROM v WHERE n = 0")


@kind(1 << 9)
def sql_json_depth(n):
    sql(f"CREATE TABLE j{n} AS SELECT ARRAY[jsonb_build_array('{'[' * (n - 1)}0{']' * (n - 1)}'::jsonb)] j")
    return lambda: sql(f"SELECT length(j[1]::text) / 2 FROM j{n}")


@kind(1 << 12)
def sql_columns(n):
    sql(f"CREATE TABLE c{n} AS SELECT {listed('1 c{}', n)}")
    return lambda: sql(f"SELECT length(c::text) / 2 FROM c{n} c")


@kind(1 << 7)
def sql_expression_depth(n):
    sql(f"CREATE TABLE e{n} (e int DEFAULT {'abs(1 + ' * n}0{')' * n})")
    return lambda: sql(f"INSERT INTO e{n} DEFAULT VALUES RETURNING e")


@kind(1 << 6)
def sql_view_depth(n):
    sql(f"CREATE VIEW v{n} AS {'SELECT a + 1 a FROM (' * n}SELECT 0 a{') s' * n}")
    return lambda: sql(f"TABLE v{n}")


@kind(1 << 24)
def sql_comment(n):
    sql(f"COMMENT ON TABLE commented IS '{'c' * n}'")
    return lambda: sql("SELECT length(obj_description('commented'::regclass))")


@kind(1 << 17)
def cql_keys(n):
    key = bytes(n)
    cql("INSERT INTO probe.v (p, c, s) VALUES (%s, %s, %s)", (key, key, {key}))
    return lambda: len(cql("SELECT c, s FROM probe.v WHERE p = %s", [key]).c)


@kind(1 << 23)
def cql_value(n):
    cql("INSERT INTO probe.v (p, c, t) VALUES (0x01, 0x01, %s)", ["t" * n])
    return lambda: len(cql("SELECT t FROM probe.v WHERE p = 0x01").t)


@kind(1 << 7)
def cql_type_depth(n):
    cql(f"CREATE TABLE probe.t{n} (k int PRIMARY KEY, t {'tuple<' * n}int{'>' * n})")
    cql(f"INSERT INTO probe.t{n} JSON %s", ['{"k": 1, "t": %s0%s}' % ("[" * n, "]" * n)])
    return lambda: cql(f"SELECT toJson(t) FROM probe.t{n}")[0].count("[")


@kind(1 << 16)
def etcd_key(n):
    probe("etcd").client.put(b"k" + bytes(n), str(n))
    return lambda: int(probe("etcd").client.get(b"k" + bytes(n))[0])


@kind(1 << 22)
def etcd_value(n):
    probe("etcd").client.put("v", bytes(n))
    return lambda: len(probe("etcd").client.get("v")[0])


@kind(1 << 17)
def znode_path(n):
    probe("zookeeper").client.create("/" + "p" * n, b"%d" % n)
    return lambda: int(probe("zookeeper").client.get("/" + "p" * n)[0])


@kind(1 << 7)
def znode_acl(n):
    others = [make_acl("digest", f"{number}:x", read=True) for number in range(1, n)]
    probe("zookeeper").client.create(f"/{n}", acl=OPEN_ACL_UNSAFE + others)
    return lambda: len(probe("zookeeper").client.get_acls(f"/{n}")[0])


@kind(1 << 9)
def topic_name(n):
    kafka_checks.create(kafka_checks.admin(), "t" * n)
    (record,) = kafka_checks.produce("t" * n, [{"value": bytes(n)}])
    return lambda: stored_size(record)


@kind(1 << 21)
def kafka_record(n):
    (record,) = kafka_checks.produce("records", [{"value": bytes(n)}], message_max_bytes=1 << 22)
    return lambda: stored_size(record)


def stored_size(record):
    consumer = kafka_checks.consumer("largest", fetch_wait_max_ms=10)
    consumer.assign([TopicPartition(record.topic(), 0, record.offset())])
    return len(kafka_checks.receive(consumer, 1)[0].value())


@kind(1 << 14)
def object_metadata(n):
    http("GCS", "PATCH", f"/storage/v1/b/{BUCKET}/o/o", json={"metadata": {"m": "m" * n}})
    return lambda: len(s3_checks.client().head_object(Bucket=BUCKET, Key="o")["Metadata"]["m"])


@kind(1 << 10)
def expiry_rules(n):
    rules = [
        {"Status": "Enabled", "Filter": {"Prefix": f"{number:1000}"}, "Expiration": {"Days": 1}} for number in range(n)
    ]
    s3_checks.client().put_bucket_lifecycle_configuration(Bucket=BUCKET, LifecycleConfiguration={"Rules": rules})
    return lambda: len(s3_checks.client().get_bucket_lifecycle_configuration(Bucket=BUCKET)["Rules"])


@kind(1 << 11)
def path_depth(n):
    http("WEBHDFS", "PUT", f"/webhdfs/v1/{BUCKET}/{n}{'/deepest' * n}?op=CREATE&data=true")
    return lambda: s3_checks.keys(s3_checks.client(), BUCKET, Prefix=f"{n}/")[-1].count("/")


def largest(write, refused):
    """Returns the largest size that `write` accepts, and the function that reads it."""
    accepted, read, end = 1, write(1), refused + 1
    while accepted + 1 < end:
        n = (accepted + end) // 2
        try:
            accepted, read = n, write(n)
        except Exception:
            end = n
    assert refused // 4 <= accepted < refused, f"the limit of {write.__name__} is {accepted}"
    return accepted, read


sql("CREATE TABLE v (n int, k text UNIQUE, t text); INSERT INTO v VALUES (0); CREATE TABLE commented ()")
probe("cql").create()
cql("CREATE TABLE probe.v (p blob, c blob, s set<blob>, t text, PRIMARY KEY (p, c))")
kafka_checks.create(kafka_checks.admin(), "records")
http("WEBHDFS", "PUT", f"/webhdfs/v1/{BUCKET}/o?op=CREATE&data=true")
stored = {write.__name__: largest(write, refused) for write, refused in KINDS}
for step in ["kill", "stop", "done"]:
    for name, (size, read) in stored.items():
        expect(read(), size, name)
    for protocol in ["postgresql", "cql", "etcd", "zookeeper"]:
        probe(protocol).close()
    probe.cache_clear()
    say(step)
    if step != "done":
        wait_for_line("restarted")
