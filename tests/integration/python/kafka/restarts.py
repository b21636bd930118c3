"""An idempotent producer and a consumer group work while servers fail, come and go.

The arguments are the number of nodes, and the protocol of the group. No record may be lost, doubled or reordered,
committed offsets never go back, and the member keeps its assignment."""

import contextlib
import sys
import threading
import time

from confluent_kafka import KafkaException, Producer, TopicPartition

from helpers.checks import expect, say, soon
from helpers.common import report_progress
from helpers.kafka_checks import admin, consumer, create, receive, settings

PARTITIONS = 6
client = admin()
create(client, "numbers", PARTITIONS)
expect(
    len({p.leader for p in client.list_topics("numbers", timeout=20).topics["numbers"].partitions.values()}),
    int(sys.argv[1]),
)
sent, delivered, received, commits = ([0] * PARTITIONS for _ in range(4))
failures, assignments = [], []
is_ending = threading.Event()
# A consumer asks for the offsets, because the admin client of librdkafka 2.16 crashes if the coordinator is down.
observer = consumer("readers")


def on_delivery(error, message):
    if error or message.offset() not in (None, int(message.key())):
        failures.append((error, message.offset(), message.key()))
    delivered[message.partition()] += 1


def write():
    producer = Producer(settings(enable_idempotence=True, linger_ms=1, batch_num_messages=20))
    while not is_ending.is_set():
        for partition in range(PARTITIONS):
            if sent[partition] - delivered[partition] < 200:
                producer.produce("numbers", bytes(2000), b"%d" % sent[partition], partition, on_delivery)
                sent[partition] += 1
        producer.poll(0.002)
        time.sleep(0.01)
    producer.flush()


def read():
    member = consumer("readers", protocol=sys.argv[2], fetch_wait_max_ms=50, fetch_error_backoff_ms=50)
    member.subscribe(["numbers"], on_assign=lambda _, partitions: assignments.append(partitions))
    while threads[0].is_alive() or received != sent:
        for message in member.consume(500, 0.05):
            if message.error() or (message.offset(), int(message.key())) != (received[message.partition()],) * 2:
                failures.append((message.error(), message.offset(), message.key()))
            received[message.partition()] += 1
        # The member waits for each commit. Otherwise librdkafka may repeat an old one after a newer one.
        with contextlib.suppress(KafkaException):
            member.commit(asynchronous=False)
    member.close()


def committed():
    """Returns the offsets that the group has stored. They must not be lower than at the last call."""
    try:
        offsets = observer.committed([TopicPartition("numbers", partition) for partition in range(PARTITIONS)], 5)
    except KafkaException:
        # The coordinator has changed.
        return commits
    for stored in offsets:
        assert max(stored.offset, 0) >= commits[stored.partition], (offsets, commits)
        commits[stored.partition] = max(stored.offset, 0)
    return commits


def wait_for_progress():
    before = list(sent)
    soon(
        "new records are committed",
        lambda: failures or all(now > then + 100 for now, then in zip(committed(), before)),
        60,
    )
    expect(failures, [])


threads = [threading.Thread(target=work, daemon=True) for work in (write, read)]
for thread in threads:
    thread.start()
report_progress(wait_for_progress)
is_ending.set()
for thread in threads:
    thread.join()
expect((failures, delivered, len(assignments)), ([], sent, 1))
observer.close()
again = consumer("again")
again.subscribe(["numbers"])
assert all(message.offset() == int(message.key()) for message in receive(again, sum(sent)))
again.close()
say("done")
