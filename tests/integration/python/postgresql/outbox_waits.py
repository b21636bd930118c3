"""Adds records for partitions whose only replica is on node 3, while that node is down. The outbox may keep 100,000
bytes."""

import itertools

import psycopg
from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewTopic

from helpers import kafka_checks
from helpers.checks import expect, say, wait_for_line
from helpers.postgresql_checks import connect

ADD = "INSERT INTO kafka.{} (partition, value) VALUES (%s, %s)"


def create(name, nodes):
    kafka_checks.result(
        admin.create_topics([NewTopic(name, len(nodes), replica_assignment=[[node] for node in nodes])])
    )


def expect_records(topic, partition, values):
    consumer = kafka_checks.consumer("waits")
    consumer.assign([TopicPartition(topic, partition, 0)])
    expect([record.value().decode() for record in kafka_checks.receive(consumer, len(values))], values, topic)
    expect(consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=30), (0, len(values)))
    consumer.close()


admin, db, added = kafka_checks.admin(), connect(), []
create("waits", [3, 2])
create("replaced", [3])
say("kill node 3")
wait_for_line("killed")
db.execute(ADD.format("replaced"), [0, "old"])
for number in itertools.count():
    try:
        db.execute(ADD.format("waits"), [0, f"{number:5000}"])
    except psycopg.errors.ConfigurationLimitExceeded:
        break
    added.append(f"{number:5000}")
    assert number < 25, "the outbox has no limit"
assert len(added) >= 20, len(added)
db.execute(ADD.format("waits"), [1, "other"])
expect_records("waits", 1, ["other"])

kafka_checks.result(admin.delete_topics(["replaced"]))
create("replaced", [1])
db.execute(ADD.format("replaced"), [0, "new"])
expect_records("replaced", 0, ["new"])

say("restart all")
wait_for_line("restarted")
expect_records("waits", 0, added)
expect_records("replaced", 0, ["new"])
say("done")
