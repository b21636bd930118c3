"""Sends false batches with right checksums in every codec. The server must refuse or correct each, so that consumers
read all stored records and find them by time."""

import gzip
import struct
import time

import cramjam
import lz4.frame
from confluent_kafka import TopicPartition
from kafka.codec import snappy_encode
from kafka.record.util import calc_crc32c

from helpers.checks import expect, say
from helpers.kafka_checks import admin, consumer, create, receive
from helpers.kafka_wire import Connection, encode, find, varint

TOO_LARGE, INVALID_TIMESTAMP, INVALID_RECORD = 10, 32, 87
CODECS = {
    "none": (0, bytes),
    "gzip": (1, gzip.compress),
    "snappy": (2, lambda data: snappy_encode(data, xerial_compatible=False)),
    "xerial": (2, snappy_encode),
    "lz4": (3, lambda data: lz4.frame.compress(data, block_linked=False, store_size=False)),
    "lz4-sums": (
        3,
        lambda data: lz4.frame.compress(data, block_linked=False, block_checksum=True, content_checksum=True),
    ),
    "zstd": (4, lambda data: bytes(cramjam.zstd.compress(data))),
}
client, wire, reader = admin(), Connection(), consumer("reader", fetch_wait_max_ms=20)


def record(offset, time_delta=0, value=b"value", headers=b"\0"):
    body = b"\0" + varint(2 * time_delta) + varint(2 * offset) + b"\1" + varint(2 * len(value)) + value + headers
    return varint(2 * len(body)) + body


def three(offsets=(0, 1, 2)):
    """Returns three records, of which the second one has the highest timestamp."""
    return b"".join(map(record, offsets, (0, 20, 10)))


def batch(codec, body, count=3, first_time=1000, max_time=1020):
    checked = struct.pack(">hiqqqhii", codec, count - 1, first_time, max_time, -1, -1, -1, count) + body
    return struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, calc_crc32c(checked)) + checked


def request(topic, *batches):
    partitions = [{"Index": index, "Records": records} for index, records in enumerate(batches)]
    return encode("Produce", 9, Acks=-1, TopicData=[{"Name": topic, "PartitionData": partitions}])


def send(topic, *batches):
    return find(wire.send(request(topic, *batches)).receive("Produce", 9), "ErrorCode")


def offset_at(topic, timestamp):
    topics = [{"Name": topic, "Partitions": [{"Timestamp": timestamp}]}]
    return find(wire.call("ListOffsets", 7, ReplicaId=-1, Topics=topics), "Offset")[0]


def damaged_batches_are_refused(topic, codec, compress):
    whole = compress(three())
    damaged = {
        **{f"without its last {count} bytes": whole[:-count] for count in range(1, len(whole) + 1)},
        **{f"with {count} further bytes": whole + bytes(count) for count in (1, 4, 20)},
        **{
            f"with the offsets {offsets}": compress(three(offsets))
            for offsets in [(0, 1000, 2000), (0, 0, 0), (2, 1, 0)]
        },
        "twice": whole * 2,
        "with too few records": compress(record(0) + record(1)),
        "with too many records": compress(three() + record(3)),
        "with a byte after the records": compress(three() + b"\0"),
        "with a header without a key": compress(record(0) + record(1) + record(2, headers=b"\2\1\1")),
        "with a count of six bytes": compress(record(0) + record(1) + record(2, headers=b"\x80" * 5 + b"\0")),
    }
    for what, body in damaged.items():
        expect(send(topic, batch(codec, body)), [INVALID_RECORD], f"{topic} {what}")
    expect(send(topic, batch(codec, whole[:-1]), batch(codec, whole)), [INVALID_RECORD, 0], "another partition")


def highest_timestamps_are_corrected(topic, codec, compress):
    for first_time, max_time in [(1000, -1), (2000, 2000), (3000, 9000), (4000, 4020)]:
        expect(send(topic, batch(codec, compress(three()), 3, first_time, max_time)), [0], topic)
    # The time -3 asks for the highest timestamp.
    expect([offset_at(topic, wanted) for wanted in (1015, 2015, 3015, 5000, -3)], [1, 4, 7, -1, 10], topic)
    reader.assign([TopicPartition(topic, 0, 0)])
    read = [(m.offset(), m.timestamp()[1] % 1000, m.value()) for m in receive(reader, 12)]
    expect(read, [(offset, (0, 20, 10)[offset % 3], b"value") for offset in range(len(read))], topic)


def timestamps_have_limits(topic, codec, compress):
    now, hour = int(time.time() * 1000), 3_600_000
    for name, first_time, code in [
        (topic, now + 2 * hour, INVALID_TIMESTAMP),
        ("recent", now + 2 * hour, 0),
        ("recent", now - 2 * hour, INVALID_TIMESTAMP),
        ("recent", -1, 0),
        ("stamped", 2 * now, 0),
    ]:
        expect(send(name, batch(codec, compress(record(0)), 1, first_time, now)), [code], f"{name} at {first_time}")


create(client, "recent", message_timestamp_before_max_ms=3_600_000, message_timestamp_after_max_ms=2**63 - 1)
create(client, "stamped", message_timestamp_type="LogAppendTime")
for name, (number, function) in CODECS.items():
    create(client, name, 2)
    for check in (damaged_batches_are_refused, highest_timestamps_are_corrected, timestamps_have_limits):
        check(name, number, function)

zstd = CODECS["zstd"][1]
linked = lz4.frame.compress(record(0, value=bytes(200_000)), block_linked=True)
expect(send("lz4", batch(3, linked, 1)), [INVALID_RECORD], "linked blocks, which Java cannot read")
members = gzip.compress(record(0)) + gzip.compress(record(1))
expect(send("gzip", batch(1, members, 2)), [INVALID_RECORD], "two members of gzip")
expect(send("zstd", batch(4, zstd(bytes(1 << 20)) * 4096)), [TOO_LARGE], "4 GiB of records")
expect(send("snappy", batch(2, varint(3 << 30))), [TOO_LARGE], "a length of 3 GiB")

create(client, "recompressed", compression_type="zstd")
expect(send("recompressed", batch(0, record(0), 1)), [0])
for version, code in [(9, 76), (10, 0)]:
    answer = wire.call("Fetch", version, Topics=[{"Topic": "recompressed", "Partitions": [{"Partition": 0}]}])
    expect(max(find(answer, "ErrorCode")), code, f"Zstandard for version {version} of Fetch")

# A batch that needs no codec must not overtake one whose check takes long.
create(client, "ordered")
for records in [batch(4, zstd(record(0, value=bytes(8 << 20))), 1), batch(0, record(0), 1)] * 3:
    wire.send(request("ordered", records))
expect([find(wire.receive("Produce", 9), "BaseOffset")[0] for _ in range(6)], list(range(6)))
reader.close()
say("done")
