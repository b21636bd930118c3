"""Creates topics with several replicas on three nodes in three zones (argument `three`), and finds their records after
node 1 has continued alone (argument `alone`)."""

import sys
from collections import Counter

from confluent_kafka import TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic

from helpers.checks import expect, say, soon
from helpers.kafka_checks import admin, consumer, create, fails, produce, receive, result

client = admin()


def partitions(topic):
    found = client.list_topics(topic, timeout=20).topics[topic].partitions
    return [found[number] for number in sorted(found)]


def assign(name, replicas):
    result(client.create_topics([NewTopic(name, len(replicas), replica_assignment=replicas)]))


def write(topic, value, count, **options):
    return [
        message.offset()
        for message in produce(topic, [{"value": value, "partition": n} for n in range(count)], **options)
    ]


def on_three_nodes():
    create(client, "safe", 6, 3, min_insync_replicas=2)
    create(client, "default", 3)
    create(client, "single", 3, 1)
    for topic, factor in (("safe", 3), ("default", 3), ("single", 1)):
        soon(
            "all replicas are in sync",
            lambda: all(p.isrs == p.replicas and p.leader == p.replicas[0] for p in partitions(topic)),
        )
        expect({len(set(partition.replicas)) for partition in partitions(topic)}, {factor})
    result(client.create_partitions([NewPartitions("safe", 9)]))
    soon("leaders are spread", lambda: Counter(p.leader for p in partitions("safe")) == {1: 3, 2: 3, 3: 3})
    for topic, replicas in ("ordered", [[2, 1, 3], [3, 2, 1]]), ("assigned", [[1], [3]]):
        assign(topic, replicas)
        expect([partition.replicas for partition in partitions(topic)], replicas)

    fails(lambda: create(client, "u", 1, 4), "INVALID_REPLICATION_FACTOR")
    for replicas in ([[1, 1, 2]], [[1, 2, 9]], [[1, 2, 3], [3]], [[1, 2]]):
        fails(lambda: assign("u", replicas), "INVALID_REPLICA_ASSIGNMENT")
    assert "3 needs a factor of 5" in fails(lambda: create(client, "u", 1, 3, min_insync_replicas=3), "INVALID_CONFIG")
    entry = ConfigEntry("min.insync.replicas", "2", incremental_operation=AlterConfigOpType.SET)
    single = ConfigResource("topic", "single", incremental_configs=[entry])
    fails(lambda: result(client.incremental_alter_configs([single])), "INVALID_CONFIG")
    expect((write("safe", b"before", 9), write("assigned", b"before", 2)), ([0] * 9, [0] * 2))


def alone():
    soon(
        "node 1 leads",
        lambda: all((p.leader, p.replicas) == (1, [1]) for p in partitions("safe") + partitions("assigned")),
    )
    fails(lambda: write("safe", b"after", 1, retries=0), "NOT_ENOUGH_REPLICAS")
    expect(write("safe", b"after", 9, acks=1), [1] * 9)
    # The second partition had no replica on this node, and begins again.
    expect(sorted(write("assigned", b"after", 2)), [0, 1])
    reader = consumer("g")
    reader.assign([TopicPartition("safe", number, 0) for number in range(9)])
    expect(Counter(message.value() for message in receive(reader, 18)), {b"before": 9, b"after": 9})
    reader.close()


{"three": on_three_nodes, "alone": alone}[sys.argv[1]]()
say("done")
