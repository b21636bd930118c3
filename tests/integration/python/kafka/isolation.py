"""While a producer writes to three nodes at full speed, a ZooKeeper session stays connected, and no leader changes."""

import json
import os
import threading
import time
import urllib.request

from confluent_kafka import Producer, TopicPartition
from kazoo.client import KazooClient

from helpers.checks import expect, say
from helpers.kafka_checks import admin, consumer, create, receive, settings

SECONDS = 8
PARTITIONS = 6
# Limits the space on the disk, and the time of the test.
MAX_RECORDS = 5000
failures, delivered, states, waits = [], [0], [], []


def terms():
    with urllib.request.urlopen(f"http://{os.environ['HOLDFAST_HTTP']}/groups", timeout=20) as answer:
        return [group["term"] for group in json.load(answer)["groups"]]


def on_delivery(error, _):
    failures.extend([error] if error else [])
    delivered[0] += 1


def write():
    producer, end = (
        Producer(settings(enable_idempotence=True, queue_buffering_max_kbytes=50_000)),
        time.time() + SECONDS,
    )
    number = 0
    while time.time() < end and number < MAX_RECORDS:
        try:
            producer.produce("load", bytes(100_000), partition=number % PARTITIONS, on_delivery=on_delivery)
            number += 1
        except BufferError:
            producer.poll(0.01)
    expect(producer.flush(60), 0)


create(admin(), "load", PARTITIONS)
session = KazooClient(os.environ["HOLDFAST_ZOOKEEPER"], timeout=4)
session.start()
session.create("/alive", ephemeral=True)
session.add_listener(states.append)
before, writer = terms(), threading.Thread(target=write)
writer.start()
while writer.is_alive():
    began = time.time()
    session.set("/alive", b"yes")
    waits.append(time.time() - began)
    time.sleep(0.02)
expect((failures, states, terms()), ([], [], before))
# The last record of each partition is still from the first leader.
reader = consumer("g")
ends = [reader.get_watermark_offsets(TopicPartition("load", number), 20)[1] for number in range(PARTITIONS)]
reader.assign([TopicPartition("load", number, end - 1) for number, end in enumerate(ends)])
expect((sum(ends), {message.leader_epoch() for message in receive(reader, PARTITIONS)}), (delivered[0], {0}))
reader.close()
say(f"{delivered[0] // 10} MB; the slowest of {len(waits)} writes to ZooKeeper took {max(waits):.3f} s")
say("done")
