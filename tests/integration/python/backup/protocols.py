"""Writes through all client protocols, and checks what a restored or forked node has. The arguments are steps, which
run in their order:

    create           creates what the probe of each protocol needs
    fill             writes some megabytes, so that the node has SSTs and batch files
    write=WORD       writes the word through each protocol
    check=WORD,...   checks that each protocol has exactly these words
    filled           checks what `fill` has written
    revision         prints `revision` and etcd's current revision
    jumped=REVISION  checks that etcd is far ahead of this revision of the old cluster, and has compacted it
"""

import os
import sys
import zlib

import etcd3
from confluent_kafka import TopicPartition

from helpers import kafka_checks
from helpers.common import cluster, expect, keyspace, refused, say
from helpers.etcd_clients import connect, retried
from probes import MARKER, PROBES, listeners_of, new_probe, patiently

LARGE_VALUES = 200

cql, etcd = cluster().connect(), connect()
node = {listener: os.environ[f"HOLDFAST_{listener.upper()}"] for name in PROBES for listener in listeners_of(name)}
probes = {name: new_probe(name, [node], None) for name in PROBES}


def create():
    keyspace(cql, "shop")
    for probe in probes.values():
        probe.create()


def read_topic(topic):
    consumer = kafka_checks.consumer("readers")
    _, end = consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=60)
    consumer.assign([TopicPartition(topic, 0, 0)])
    return [message.value().decode() for message in kafka_checks.receive(consumer, end)]


def write(word):
    for probe in probes.values():
        patiently(lambda: probe.write(zlib.crc32(word.encode()), f"{MARKER}-{word}"))


def check(words):
    for name, probe in probes.items():
        values = patiently(lambda: sorted(value for _, value in probe.read()))
        expect(values, sorted(f"{MARKER}-{word}" for word in words.split(",")), name)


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
