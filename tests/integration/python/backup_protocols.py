"""Writes through all client protocols, and checks what a restored or forked node has. The arguments are steps, which
run in their order:

    create           creates a table for CQL and for SQL, a znode and a topic
    fill             writes some megabytes, so that the node has SSTs and batch files
    write=WORD       writes the word through each protocol, and prints `wrote` and the names of the protocols
    check=WORD,...   checks that each protocol has exactly these words
    filled           checks what `fill` has written
    revision         prints `revision` and etcd's current revision
    jumped=REVISION  checks that etcd is far ahead of this revision of the old cluster, and has compacted it
"""

import sys

import etcd3
import kafka_checks
import postgresql_checks
from common import cluster, expect, keyspace, refused, say, zookeeper
from confluent_kafka import TopicPartition
from etcd_clients import connect, retried

# Appears in all names and values. The tests search the files of backups for it.
MARKER = "confidential_4711"
LARGE_VALUES = 200

cql, zk, etcd, sql = cluster().connect(), zookeeper(), connect(), postgresql_checks.connect()


def create():
    keyspace(cql, "shop")
    cql.execute(f"CREATE TABLE shop.{MARKER} (word text PRIMARY KEY)")
    zk.create(f"/{MARKER}")
    kafka_checks.create(kafka_checks.admin(), MARKER)
    sql.execute(f"CREATE TABLE {MARKER} (word text PRIMARY KEY)")


def read_topic(topic):
    consumer = kafka_checks.consumer("readers")
    _, end = consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=60)
    consumer.assign([TopicPartition(topic, 0, 0)])
    return [message.value().decode() for message in kafka_checks.receive(consumer, end)]


# Functions that write a value and that read all values. The names are those of the protocols' crates.
PROTOCOLS = {
    "cql": (lambda value: cql.execute(f"INSERT INTO shop.{MARKER} (word) VALUES (%s)", (value,)),
            lambda: [row.word for row in cql.execute(f"SELECT word FROM shop.{MARKER}")]),
    "zookeeper": (lambda value: zk.create(f"/{MARKER}/{value}"), lambda: zk.get_children(f"/{MARKER}")),
    "etcd": (lambda value: retried(lambda: etcd.put(f"/{MARKER}/{value}", value)),
             lambda: retried(lambda: [value.decode() for value, _ in etcd.get_prefix(f"/{MARKER}/")])),
    "kafka": (lambda value: kafka_checks.produce(MARKER, [{"value": value}]), lambda: read_topic(MARKER)),
    "postgresql": (lambda value: sql.execute(f"INSERT INTO {MARKER} VALUES (%s)", (value,)),
                   lambda: [word for (word,) in postgresql_checks.rows(sql, f"SELECT word FROM {MARKER}")]),
}


def write(word):
    for put, _ in PROTOCOLS.values():
        put(f"{MARKER}-{word}")
    say("wrote", *PROTOCOLS)


def check(words):
    for name, (_, read) in PROTOCOLS.items():
        expect(sorted(read()), sorted(f"{MARKER}-{word}" for word in words.split(",")), name)


def large_values():
    return [f"{MARKER} {number} " * 1000 for number in range(LARGE_VALUES)]


def fill():
    cql.execute("CREATE TABLE shop.large (id int PRIMARY KEY, value text)")
    insert = cql.prepare("INSERT INTO shop.large (id, value) VALUES (?, ?)")
    for row in enumerate(large_values()):
        cql.execute(insert, row)
    kafka_checks.create(kafka_checks.admin(), "large")
    kafka_checks.produce("large", [{"value": value} for value in large_values()], batch_size=100_000)


def filled():
    expect([value for _, value in sorted(cql.execute("SELECT id, value FROM shop.large"))], large_values(), "rows")
    expect(read_topic("large"), large_values(), "records")


def current_revision():
    return retried(lambda: etcd.get_response("/")).header.revision


def revision():
    say("revision", current_revision())


def jumped(seen):
    assert current_revision() > int(seen) + 900_000_000, current_revision()
    refused(lambda: next(etcd.watch_prefix("/", start_revision=int(seen))[0]), etcd3.exceptions.RevisionCompactedError)


STEPS = {step.__name__: step for step in [create, fill, write, check, filled, revision, jumped]}
for name, *value in (argument.split("=") for argument in sys.argv[1:]):
    STEPS[name](*value)
