"""Clients of librdkafka and kafka-python go on while the only node that they use is cut off from the other two.

The argument is the id of this node. It coordinates the groups and transactions, and leads all partitions."""

import contextlib
import itertools
import os
import sys
import threading
import time

import kafka
from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import NewTopic

from helpers.checks import expect, say, soon
from helpers.common import report_progress
from helpers.kafka_checks import BROKER, admin, consumer, create, produce, repeat, result, settings
from helpers.kafka_wire import Connection, errors, find

NODE = int(sys.argv[1])
client = admin()
for topic in ("idempotent", "transactional", "python"):
    result(client.create_topics([NewTopic(topic, 1, replica_assignment=[[NODE, *{1, 2, 3} - {NODE}]])]))


def write():
    producer = Producer(settings(enable_idempotence=True))
    for number in itertools.count():
        producer.produce("idempotent", b"%d" % number)
        yield producer.flush()


def write_transactions():
    producer, number = Producer(settings(transactional_id="t")), 0
    repeat(producer.init_transactions)
    while True:
        producer.begin_transaction()
        producer.produce("transactional", b"%d" % number)
        if repeat(producer.commit_transaction):
            yield (number := number + 1)
        else:
            repeat(producer.abort_transaction)


def write_with_python():
    producer = kafka.KafkaProducer(bootstrap_servers=BROKER)
    for number in itertools.count():
        yield producer.send("python", b"%d" % number).get()


def read(topic, protocol):
    member, numbers = consumer(topic, protocol=protocol), itertools.count()
    member.subscribe([topic])
    while True:
        for message in member.consume(1000, 0.05):
            expect((message.error(), message.value()), (None, b"%d" % next(numbers)))
        with contextlib.suppress(KafkaException):
            yield member.commit(asynchronous=False)


def read_with_python():
    member = kafka.KafkaConsumer("python", bootstrap_servers=BROKER, group_id="python", enable_auto_commit=False)
    while True:
        # kafka-python 3.0 drops its assignment if a join ends after the poll that began it has timed out.
        if member.poll(120_000):
            yield member.commit()


CLIENTS = [
    write(),
    write_transactions(),
    write_with_python(),
    read("idempotent", "classic"),
    read("transactional", "consumer"),
    read_with_python(),
]
steps = dict.fromkeys(CLIENTS, 0)


def run(work):
    for _ in work:
        steps[work] += 1
        time.sleep(0.05)


def wait_for_progress():
    for work, before in dict(steps).items():
        soon(f"{work.__name__} goes on", lambda: steps[work] > before + 5, 50)


for work in CLIENTS:
    threading.Thread(target=run, args=[work], daemon=True).start()
report_progress(wait_for_progress)

# New clients, which know only this node, find the majority too.
create(admin(), "later")
expect(produce("later", [{"value": b"v"}])[0].offset(), 0)
metadata = Connection().call("Metadata", 12, Topics=[{"Name": "later"}])
described = Connection().call("DescribeCluster", 1)
expect((errors(metadata), find(metadata, "NodeId"), find(described, "BrokerId")), ({5}, [1, 2, 3], [1, 2, 3]))
assert NODE not in (metadata["ControllerId"], described["ControllerId"])
say("done")
# The threads still use their clients, which an orderly exit would destroy.
os._exit(0)
