"""Tests the client kafka-python: every codec that it has here, a consumer group, and its admin client."""

import os

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition

from helpers.checks import expect
from helpers.common import say

BROKER = {"bootstrap_servers": os.environ["HOLDFAST_KAFKA"]}
CODECS = [None, "gzip", "snappy", "lz4"]

for number, codec in enumerate(CODECS):
    producer = KafkaProducer(compression_type=codec, linger_ms=100, **BROKER)
    sent = [
        producer.send("python", b"%d" % n * 100, timestamp_ms=1000 + n) for n in range(50 * number, 50 * number + 50)
    ]
    expect([future.get(30).offset for future in sent], list(range(50 * number, 50 * number + 50)))
    producer.close()

partition = TopicPartition("python", 0)
for first in [0, 100]:
    consumer = KafkaConsumer("python", group_id="g", auto_offset_reset="earliest", enable_auto_commit=False, **BROKER)
    expect([next(consumer).value for _ in range(100)], [b"%d" % n * 100 for n in range(first, first + 100)])
    consumer.commit()
    expect(consumer.committed(partition), first + 100)
    for offset in range(20, 200, 50):
        expect(consumer.offsets_for_times({partition: 1000 + offset})[partition].offset, offset)
    consumer.close()

admin = KafkaAdminClient(**BROKER)
expect(admin.list_topics(), ["python", "__consumer_offsets"])
admin.delete_topics(["python"])
expect(admin.list_topics(), ["__consumer_offsets"])
admin.close()
say("done")
