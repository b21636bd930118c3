"""Tests topics and records with librdkafka. The server must check the retention several times a second."""

import os
import time

from confluent_kafka import TIMESTAMP_LOG_APPEND_TIME, TopicPartition
from confluent_kafka.admin import ConfigResource, NewPartitions, OffsetSpec

from helpers.checks import expect, say, soon
from helpers.kafka_checks import admin, alter, consumer, create, fails, produce, receive, result

client = admin()


def read(topic, offset, count, **options):
    reader = consumer("reader", **options)
    reader.assign([TopicPartition(topic, 0, offset)])
    messages = receive(reader, count)
    reader.close()
    return messages


def offset_of(topic, spec):
    return result(client.list_offsets({TopicPartition(topic, 0): spec})).offset


def codecs_and_times():
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        records = [
            {
                "key": None if n % 2 else b"k",
                "value": None if n == 3 else b"%d" % n * 50,
                "timestamp": 1000 + 10 * n,
                "headers": [("h", b"%d" % n)],
            }
            for n in range(2000)
        ]
        records[700]["timestamp"] = 90_000
        create(client, codec, retention_ms=-1)
        produce(codec, records, compression_type=codec, enable_idempotence=True, batch_num_messages=300)
        got = [
            {"key": m.key(), "value": m.value(), "timestamp": m.timestamp()[1], "headers": m.headers()}
            for m in read(codec, 0, 2000)
        ]
        expect(got, records, codec)
        expect(read(codec, 1234, 1)[0].offset(), 1234, "a fetch begins inside a batch")
        specs = [OffsetSpec.for_timestamp(t) for t in (0, 1005, 9000, 90_001)] + [
            OffsetSpec.max_timestamp(),
            OffsetSpec.latest(),
        ]
        expect([offset_of(codec, spec) for spec in specs], [0, 1, 700, -1, 700, 2000], codec)


def codecs_of_topics():
    records = [{"value": b"%d" % n * 500} for n in range(100)]
    for stored, sent in zip(
        ["gzip", "snappy", "lz4", "zstd", "uncompressed"], ["none", "zstd", "gzip", "snappy", "lz4"]
    ):
        create(client, "as-" + stored, compression_type=stored)
        produce("as-" + stored, records, compression_type=sent, enable_idempotence=True)
        expect([{"value": message.value()} for message in read("as-" + stored, 0, 100)], records, stored)
    alter(client, "as-uncompressed", {"max.message.bytes": "1000"})
    fails(lambda: produce("as-uncompressed", [{"value": bytes(2000)}], compression_type="gzip"), "MSG_SIZE_TOO_LARGE")


def acknowledgements():
    create(client, "acks")
    for acks in [0, 1, -1]:
        # Each record is a request of its own, so the server has to stop reading for a while.
        produce("acks", [{"value": b"%d" % n} for n in range(3000)], acks=acks, batch_num_messages=1, linger_ms=0)
        soon("all records are stored", lambda: offset_of("acks", OffsetSpec.latest()) % 3000 == 0)
    expect([int(message.value()) for message in read("acks", 0, 9000)], list(range(3000)) * 3)


def long_poll():
    create(client, "waiting")
    reader = consumer("waiting", fetch_wait_max_ms=30_000)
    reader.assign([TopicPartition("waiting", 0, 0)])
    expect(reader.poll(0.5), None)
    produce("waiting", [{"value": b"now"}])
    expect(reader.poll(10).value(), b"now")


def topics():
    create(client, "t", 2, message_timestamp_type="LogAppendTime", max_message_bytes=1000)
    fails(lambda: create(client, "t"), "TOPIC_ALREADY_EXISTS")
    fails(lambda: create(client, "a/b"), "TOPIC_EXCEPTION")
    fails(lambda: create(client, "u", 1, 3), "INVALID_REPLICATION_FACTOR")
    fails(lambda: create(client, "u", 20_000), "INVALID_PARTITIONS")
    assert "compact and delete" in fails(lambda: create(client, "u", cleanup_policy="shrink"), "INVALID_CONFIG")
    fails(lambda: alter(client, "t", {"retention.ms": "soon"}), "INVALID_CONFIG")
    fails(lambda: produce("t", [{"value": bytes(1000)}]), "MSG_SIZE_TOO_LARGE")
    produce("t", [{"value": b"x", "partition": 0, "timestamp": 5}])
    kind, timestamp = read("t", 0, 1)[0].timestamp()
    assert kind == TIMESTAMP_LOG_APPEND_TIME and abs(timestamp / 1000 - time.time()) < 60
    result(client.create_partitions([NewPartitions("t", 5)]))
    fails(lambda: result(client.create_partitions([NewPartitions("t", 4)])), "INVALID_PARTITIONS")
    expect(len(client.list_topics(timeout=20).topics["t"].partitions), 5)
    configs = result(client.describe_configs([ConfigResource("topic", "t")]))
    shown = [(configs[name].value, configs[name].is_default) for name in ["max.message.bytes", "retention.ms"]]
    expect(shown, [("1000", False), ("604800000", True)])
    result(client.delete_topics(["t"]))
    fails(lambda: result(client.delete_topics(["t"])), "UNKNOWN_TOPIC_OR_PART")
    create(client, "t")
    expect(produce("t", [{"value": b"first"}])[0].offset(), 0, "the topic begins again")


def retention():
    create(client, "old")
    values = [os.urandom(50_000) for _ in range(200)]
    produce("old", [{"value": value} for value in values], batch_num_messages=2)
    expect(
        [m.value() for m in read("old", 0, 200, fetch_message_max_bytes=1000)], values, "batches larger than the limit"
    )
    expect(result(client.delete_records([TopicPartition("old", 0, 11)])).low_watermark, 11)
    expect(read("old", 3, 1)[0].offset(), 11, "an offset out of range is reset")
    alter(client, "old", {"retention.bytes": "2000000"})
    soon("the size is limited", lambda: offset_of("old", OffsetSpec.earliest()) > 11)
    assert 135 < offset_of("old", OffsetSpec.earliest()) <= 161
    alter(client, "old", {"retention.ms": "1"})
    soon("all records are removed", lambda: offset_of("old", OffsetSpec.earliest()) == 200)


for check in [codecs_and_times, codecs_of_topics, acknowledgements, long_poll, topics, retention]:
    check()
say("done")
os._exit(0)
