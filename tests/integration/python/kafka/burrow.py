"""Checks that Burrow, which reads `__consumer_offsets`, shows the lag of a group. It also keeps its own state in
ZooKeeper.

Argument: the path of its binary."""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import time
import urllib.request

from confluent_kafka import Producer, TopicPartition

from helpers import kafka_checks
from helpers.checks import free_port, soon

PORT = free_port()
KAFKA = {"class-name": "kafka", "servers": [os.environ["HOLDFAST_KAFKA"]], "client-profile": "current"}
SETTINGS = {
    "zookeeper": {"servers": [os.environ["HOLDFAST_ZOOKEEPER"]]},
    "httpserver": {"default": {"address": f"127.0.0.1:{PORT}"}},
    "client-profile": {"current": {"kafka-version": "3.6.0"}},
    "cluster": {"local": KAFKA | {"offset-refresh": 1}},
    "consumer": {"local": KAFKA | {"cluster": "local"}},
}


def lag_after_commit(offset):
    # Burrow drops the commits that it reads before it knows their topic, so each attempt commits again.
    consumer.commit(offsets=[TopicPartition("orders", 0, offset)], asynchronous=False)
    time.sleep(0.5)
    with (
        contextlib.suppress(OSError),
        urllib.request.urlopen(f"http://127.0.0.1:{PORT}/v3/kafka/local/consumer/billing/lag") as response,
    ):
        return json.load(response)["status"]["totallag"]
    return None


producer, consumer = Producer(kafka_checks.settings()), kafka_checks.consumer("billing")
for number in range(100):
    producer.produce("orders", str(number))
producer.flush()
pathlib.Path("burrow.json").write_text(json.dumps(SETTINGS))
burrow = subprocess.Popen([sys.argv[1], "--config-dir", "."])
try:
    for committed in [30, 95]:
        soon(
            f"Burrow shows the lag after offset {committed}", lambda: lag_after_commit(committed) == 100 - committed, 90
        )
finally:
    burrow.kill()
