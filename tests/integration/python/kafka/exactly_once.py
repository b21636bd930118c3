"""A producer commits and aborts transactions over several partitions while servers fail.

A consumer must see each committed transaction once in every partition, in order, and no aborted one. The offset that a
transaction stores must be that of the last committed one."""

import itertools
import threading

from confluent_kafka import Producer, TopicPartition

from helpers.checks import expect, say, soon
from helpers.common import report_progress
from helpers.kafka_checks import admin, consumer, create, receive, repeat, settings

PARTITIONS = 3
create(admin(), "moves", PARTITIONS)
committed, is_ending = [], threading.Event()
reader = consumer("progress", isolation_level="read_committed")


def write():
    producer, group = Producer(settings(transactional_id="mover", linger_ms=1)), reader.consumer_group_metadata()
    repeat(producer.init_transactions)
    for number in itertools.takewhile(lambda _: not is_ending.is_set(), itertools.count(1)):
        producer.begin_transaction()
        for partition in range(PARTITIONS):
            producer.produce("moves", bytes(2000), b"%d" % number, partition)
        producer.flush(60)
        offsets = [TopicPartition("moves", 0, number)]
        is_ready = repeat(lambda limit: producer.send_offsets_to_transaction(offsets, group, limit))
        if is_ready and number % 3 and repeat(producer.commit_transaction):
            committed.append(number)
        else:
            repeat(producer.abort_transaction)


def wait_for_progress():
    before = len(committed)
    soon("transactions are committed", lambda: len(committed) > before + 5 or not writer.is_alive(), 60)
    assert writer.is_alive()


writer = threading.Thread(target=write, daemon=True)
writer.start()
report_progress(wait_for_progress)
is_ending.set()
writer.join()
reader.assign([TopicPartition("moves", partition, 0) for partition in range(PARTITIONS)])
messages = receive(reader, PARTITIONS * len(committed))
for partition in range(PARTITIONS):
    expect([int(message.key()) for message in messages if message.partition() == partition], committed)
# The first consumer still knows a former coordinator, and would not ask the present one.
observer = consumer("progress")
expect((reader.poll(0.5), observer.committed([TopicPartition("moves", 0)], 30)[0].offset), (None, committed[-1]))
reader.close()
observer.close()
say("done")
