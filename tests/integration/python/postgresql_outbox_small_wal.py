"""Adds records for a partition on node 2, whose WAL takes smaller records than that of node 1."""

import kafka_checks
from checks import expect, say
from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewTopic
from postgresql_checks import connect

admin = kafka_checks.admin()
kafka_checks.result(admin.create_topics([NewTopic("small", 1, replica_assignment=[[2]])]))
connect().execute("INSERT INTO kafka.small (key, value) SELECT n, repeat('x', 10000) FROM generate_series(1, 30) n")
consumer = kafka_checks.consumer("small")
consumer.assign([TopicPartition("small", 0, 0)])
expect([int(record.key()) for record in kafka_checks.receive(consumer, 30)], list(range(1, 31)))
consumer.close()
say("done")
