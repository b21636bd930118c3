"""Prints the events of `examples/order.py`, and checks that they match its orders."""

import json

from confluent_kafka import TopicPartition

from helpers import kafka_checks
from helpers.checks import expect, say
from helpers.postgresql_checks import connect, rows

# The outbox keeps the order of the commits, so all events precede this record.
db = connect()
db.execute("INSERT INTO kafka.orders (value) VALUES ('end')")
consumer = kafka_checks.consumer("orders")
consumer.assign([TopicPartition("orders", 0, 0)])
events = list(iter(lambda: consumer.poll(60).value().decode(), "end"))
expect([tuple(json.loads(event).values()) for event in events], rows(db, "TABLE orders"))
for event in events:
    say(event)
