"""Tests compacted topics with librdkafka and kafka-python. The server must look for old records several times a second,
unless the argument is `rarely`."""

import sys
import time

from confluent_kafka import KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource
from kafka import KafkaConsumer
from kafka import TopicPartition as PythonPartition

from helpers.checks import expect, say, soon
from helpers.kafka_checks import BROKER, admin, consumer, create, fails, produce, result, settings

client = admin()
EAGER = {"cleanup_policy": "compact", "max_compaction_lag_ms": 1}


def read(topic, isolation="read_uncommitted"):
    """Returns the offset, the key and the value of all records."""
    reader, records = consumer("none", enable_partition_eof=True, isolation_level=isolation, fetch_wait_max_ms=10), []
    reader.assign([TopicPartition(topic, 0, -2)])
    while not (message := reader.poll(30)).error():
        records.append((message.offset(), message.key(), message.value()))
    expect(message.error().code(), KafkaError._PARTITION_EOF)
    reader.close()
    return records


def becomes(topic, records, **options):
    soon(f"{topic} is compacted", lambda: read(topic, **options) == records, 30)


def configure(topic, name, value, operation=AlterConfigOpType.SET):
    entry = ConfigEntry(name, value, incremental_operation=operation)
    result(client.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=[entry])]))


def keys_and_tombstones():
    create(client, "keys", **EAGER)
    latest, offset = {}, 0
    for nth, codec in enumerate(["none", "gzip", "snappy", "lz4", "zstd"]):
        records = [
            {"key": b"%d" % (100 * nth + n % 150), "value": b"%d" % n * 500, "timestamp": 1000 + offset + n}
            for n in range(1000)
        ]
        produce("keys", records, compression_codec=codec, batch_num_messages=70)
        latest |= {record["key"]: (offset + n, record["key"], record["value"]) for n, record in enumerate(records)}
        offset += len(records)
        fails(lambda: produce("keys", [{"value": b"no key" * 100}], compression_codec=codec), "INVALID_RECORD")
    kept = sorted(latest.values())
    becomes("keys", kept)
    finder = consumer("none")
    expect(finder.offsets_for_times([TopicPartition("keys", 0, 1001)], 20)[0].offset, kept[0][0])
    finder.close()
    produce("keys", [{"key": key} for _, key, _ in kept[2:]])
    tombstones = [(offset + n, key, None) for n, (_, key, _) in enumerate(kept[2:])]
    becomes("keys", kept[:2] + tombstones)
    time.sleep(1)
    expect(read("keys"), kept[:2] + tombstones, "tombstones stay for a day")
    configure("keys", "delete.retention.ms", "0")
    # The last record stays, because librdkafka's position would otherwise never reach the end.
    remaining = kept[:2] + tombstones[-1:]
    becomes("keys", remaining)
    other, partition, seen = (
        KafkaConsumer(bootstrap_servers=BROKER, auto_offset_reset="earliest"),
        PythonPartition("keys", 0),
        [],
    )
    other.assign([partition])
    soon(
        "the end is reached",
        lambda: (
            [seen.extend(other.poll(100).get(partition, [])), other.position(partition)][1] == tombstones[-1][0] + 1
        ),
        30,
    )
    expect([(record.offset, record.key, record.value) for record in seen], remaining)


def transactions():
    create(client, "marked", delete_retention_ms=0, **EAGER)
    producer = Producer(settings(transactional_id="compacted"))
    producer.init_transactions(20)
    for value, end in [
        (b"old", producer.commit_transaction),
        (b"committed", producer.commit_transaction),
        (b"aborted", producer.abort_transaction),
        (b"open", lambda _: None),
    ]:
        producer.begin_transaction()
        producer.produce("marked", value, b"key")
        producer.flush(20)
        end(20)
    becomes("marked", [(2, b"key", b"committed"), (6, b"key", b"open")])
    time.sleep(1)
    expect(read("marked", "read_committed"), [(2, b"key", b"committed")])
    producer.commit_transaction(20)
    becomes("marked", [(6, b"key", b"open")], isolation="read_committed")
    time.sleep(1)
    reader, start = consumer("none", fetch_wait_max_ms=10), [TopicPartition("marked", 0, 0)]
    reader.assign(start)
    soon("the position passes the last marker", lambda: not reader.poll(0.1) and reader.position(start)[0].offset == 8)
    reader.close()


def policies():
    """Without further settings, compaction waits for a gigabyte or a week. Old records stay unless the policy
    deletes."""
    create(client, "late", cleanup_policy="compact", retention_ms=1)
    create(client, "young", min_compaction_lag_ms=600_000, cleanup_policy="compact", segment_ms=1)
    for topic in ["late", "young"]:
        produce(topic, [{"key": b"key", "value": b"%d" % n} for n in range(3)])
    time.sleep(1)
    expect([len(read("late")), len(read("young"))], [3, 3])
    configure("young", "min.compaction.lag.ms", "0")
    becomes("young", [(2, b"key", b"2")])
    fails(lambda: result(client.delete_records([TopicPartition("late", 0, 1)])), "POLICY_VIOLATION")
    configure("late", "cleanup.policy", "delete", AlterConfigOpType.APPEND)
    becomes("late", [])
    configure("late", "cleanup.policy", "compact", AlterConfigOpType.SUBTRACT)
    produce("late", [{"value": b"no key"}])


def between_two_searches():
    create(client, "early", **EAGER)
    produce("early", [{"key": b"key", "value": value} for value in (b"old", b"new")])
    soon("the topic is compacted", lambda: time.sleep(1) or read("early") == [(1, b"key", b"new")], 90)


for check in [between_two_searches] if "rarely" in sys.argv else [keys_and_tombstones, transactions, policies]:
    check()
say("done")
