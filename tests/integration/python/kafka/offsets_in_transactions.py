"""The offset that was sent last wins, whenever its transaction ends. Kafka 4.3 gives the same offsets.

The argument is the time after which the server forgets the offsets of an empty group, in seconds."""

import sys
import time

from confluent_kafka import OFFSET_INVALID, ConsumerGroupTopicPartitions, Producer, TopicPartition

from helpers.checks import expect, say
from helpers.kafka_checks import admin, consumer, create, result, settings

client = admin()
create(client, "offsets")


def at(offset):
    return [TopicPartition("offsets", 0, offset)]


def send(member, group, offset):
    producer = Producer(settings(transactional_id=f"{group}-{offset}", transaction_timeout_ms=200_000))
    producer.init_transactions(30)
    producer.begin_transaction()
    producer.send_offsets_to_transaction(at(offset), member.consumer_group_metadata(), 30)
    return producer


def commit(member, _):
    member.commit(offsets=at(90), asynchronous=False)


def reset(_, group):
    result(client.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, at(0))]))


for group, meanwhile, end, wanted in [
    ("nothing", lambda *_: None, Producer.commit_transaction, 50),
    ("commit", commit, Producer.commit_transaction, 90),
    ("abort", commit, Producer.abort_transaction, 90),
    ("reset", reset, Producer.commit_transaction, 0),
    ("later", lambda *both: send(*both, 90).commit_transaction(30), Producer.commit_transaction, 90),
    ("later-aborted", lambda *both: send(*both, 90).abort_transaction(30), Producer.commit_transaction, 50),
    ("deletion", lambda _, group: result(client.delete_consumer_groups([group])), Producer.commit_transaction, None),
    ("retention", lambda *_: time.sleep(float(sys.argv[1]) + 1), None, 10),
]:
    member = consumer(group, isolation_level="read_committed" if end else "read_uncommitted")
    member.commit(offsets=at(10), asynchronous=False)
    producer = send(member, group, 50)
    meanwhile(member, group)
    if end:
        end(producer, 30)
    expect(member.committed(at(0), 30)[0].offset, OFFSET_INVALID if wanted is None else wanted, group)
    member.close()
say("done")
