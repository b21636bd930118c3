"""Tests transactions with librdkafka: commits, aborts, fenced producers, timeouts, and offsets in a transaction."""

from confluent_kafka import KafkaException, Producer, TopicPartition

from helpers.checks import expect, say
from helpers.kafka_checks import admin, consumer, create, fails, produce, receive, settings

create(admin(), "t", 2)


def start(name, **options):
    producer = Producer(settings(transactional_id=name, **options))
    producer.init_transactions(30)
    return producer


def begin(producer, value):
    producer.begin_transaction()
    for partition in range(2):
        producer.produce("t", value, partition=partition)
    producer.flush(30)


def reader(isolation):
    client = consumer("g", isolation_level=isolation, fetch_wait_max_ms=20)
    client.assign([TopicPartition("t", 0, 0)])
    return client


def values(client, count):
    return [message.value() for message in receive(client, count)]


committed, everything = reader("read_committed"), reader("read_uncommitted")
one, other = start("one"), start("other")
begin(one, b"committed")
begin(other, b"aborted")
produce("t", [{"value": b"plain", "partition": 0}])
expect(values(everything, 3), [b"committed", b"aborted", b"plain"])
expect((committed.poll(0.3), committed.get_watermark_offsets(TopicPartition("t", 0), 20)), (None, (0, 0)))
one.commit_transaction(30)
expect((values(committed, 1), committed.poll(0.3)), ([b"committed"], None))
other.abort_transaction(30)
expect(values(committed, 1), [b"plain"])

# A second producer with the same id aborts the transaction of the first one.
begin(one, b"fenced")
successor = start("one")
fails(lambda: one.commit_transaction(30), "_FENCED")
begin(successor, b"successor")
successor.commit_transaction(30)
expect(values(committed, 1), [b"successor"])

slow = start("slow", transaction_timeout_ms=1000)
begin(slow, b"timed out")
produce("t", [{"value": b"after the timeout", "partition": 0}])
expect(values(committed, 1), [b"after the timeout"])
fails(lambda: slow.commit_transaction(30), "_FENCED")


def stored_offset(seconds):
    try:
        return committed.committed([TopicPartition("t", 1)], seconds)[0].offset
    except KafkaException:
        return "unstable"


for offset, end, wanted in (
    (1, other.commit_transaction, 1),
    (2, other.abort_transaction, 1),
    (3, other.commit_transaction, 3),
):
    other.begin_transaction()
    other.send_offsets_to_transaction([TopicPartition("t", 1, offset)], committed.consumer_group_metadata(), 30)
    expect(stored_offset(0.5), "unstable")
    end(30)
    expect(stored_offset(20), wanted)
late = reader("read_committed")
expect((values(late, 4), late.poll(0.3)), ([b"committed", b"plain", b"successor", b"after the timeout"], None))
for client in (committed, everything, late):
    client.close()
say("done")
