"""150 clients of Kafka ask for large responses at once, and read nothing. Another client must still be served."""

import select
import sys

from confluent_kafka import TopicPartition

from helpers.checks import say, soon
from helpers.kafka_checks import consumer, produce, receive
from helpers.kafka_wire import Connection, encode

produce("large", [{"value": bytes(100_000)}] * 120)
fetch = encode("Fetch", 4, Topics=[{"Topic": "large", "Partitions": [{"PartitionMaxBytes": 50 << 20}]}])
slow = [Connection() for _ in range(150)]
for connection in slow:
    connection.send(fetch)
sockets = [connection.socket for connection in slow]
soon("all responses have begun", lambda: len(select.select(sockets, [], [], 0)[0]) == len(slow), 60)
produce("large", [{"value": b"last"}])
reader = consumer("reader")
reader.assign([TopicPartition("large", 0, 0)])
assert receive(reader, 121)[-1].value() == b"last"
reader.close()
say("served")
sys.stdin.read()
