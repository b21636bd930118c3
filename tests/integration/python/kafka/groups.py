"""Tests consumer groups with librdkafka. The server must have sessions of three seconds, and keep offsets for 8 s.

The argument is the protocol of the groups: classic or consumer."""

import multiprocessing
import sys
import time

from confluent_kafka import Consumer, ConsumerGroupState, ConsumerGroupTopicPartitions, TopicPartition
from confluent_kafka.admin import NewPartitions

from helpers.checks import expect, say, soon
from helpers.kafka_checks import admin, consumer, create, fails, produce, receive, result

PROTOCOL = sys.argv[1]
IS_CLASSIC = PROTOCOL == "classic"


class Member(Consumer):
    """A consumer that counts its assignments."""

    assignments = 0


def member(group, topics="work", protocol=PROTOCOL, **options):
    client = consumer(
        group, Member, protocol, **({"session_timeout_ms": 3000} if protocol == "classic" else {}), **options
    )

    def count(*_):
        client.assignments += 1

    client.subscribe([topics], on_assign=count)
    return client


def partitions(client):
    return sorted(partition.partition for partition in client.assignment())


def share(members, sizes):
    """Waits until the members have these numbers of partitions, and each partition has one member."""

    def is_shared():
        for client in members:
            client.poll(0.02)
        owned = [partitions(client) for client in members]
        return sorted(map(len, owned)) == sizes and sorted(sum(owned, [])) == list(range(6))

    soon(f"the members have {sizes} partitions", is_shared, 40)


def describe(group):
    return result(client.describe_consumer_groups([group]))


def committed(group):
    offsets = result(client.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)]))
    return sum(partition.offset for partition in offsets.topic_partitions)


def rebalances():
    for strategy in ["range", "cooperative-sticky" if IS_CLASSIC else "uniform"]:
        members = []
        for sizes in [[6], [3, 3], [2, 2, 2]]:
            members.append(
                member(
                    strategy, **{"partition_assignment_strategy" if IS_CLASSIC else "group_remote_assignor": strategy}
                )
            )
            share(members, sizes)
        soon("the group is stable", lambda: describe(strategy).state == ConsumerGroupState.STABLE, 10)
        described = describe(strategy)
        expect(
            (described.type.name.lower(), described.partition_assignor, len(described.members)), (PROTOCOL, strategy, 3)
        )
        fails(lambda: result(client.delete_consumer_groups([strategy])), "NON_EMPTY_GROUP")
        members.pop(0).close()
        share(members, [3, 3])
        for one in members:
            one.close()


def consume_for_ever():
    client = member("crash")
    while True:
        client.poll(1)


def dead_member():
    process = multiprocessing.get_context("spawn").Process(target=consume_for_ever, daemon=True)
    process.start()
    survivor = member("crash")
    soon("both have joined", lambda: [survivor.poll(0.05), len(partitions(survivor)) == 3][1], 40)
    process.kill()
    share([survivor], [6])
    survivor.close()


def static_members():
    first, second = (member("static", group_instance_id=name) for name in "ab")
    share([first, second], [3, 3])
    owned, assignments = partitions(first), second.assignments
    first.close()
    first = member("static", group_instance_id="a")
    share([first, second], [3, 3])
    expect((partitions(first), second.assignments), (owned, assignments), "a restart causes no rebalance")
    first.close()
    second.close()


def changing_topics():
    one = member("patterns", "^new-[0-9]", topic_metadata_refresh_interval_ms=200)
    for name in ["new-1", "old-new-1"]:
        create(client, name, 2)
    soon("a new topic is assigned", lambda: [one.poll(0.05), partitions(one) == [0, 1]][1], 30)
    result(client.create_partitions([NewPartitions("new-1", 6)]))
    share([one], [6])
    one.close()


def other_protocol():
    """A group changes its protocol when it is empty, and keeps its offsets."""
    produce("work", [{"value": b"last", "partition": 0}])
    reader = member("offsets", protocol="consumer" if IS_CLASSIC else "classic")
    expect(receive(reader, 1)[0].value(), b"last")
    reader.close()


def offsets():
    produce("work", [{"value": b"%d" % n, "partition": n % 6} for n in range(60)])
    seen = []
    for count in [25, 35]:
        reader = member("offsets")
        seen += [int(message.value()) for message in receive(reader, count)]
        reader.commit(asynchronous=False)
        reader.close()
    expect(sorted(seen), list(range(60)), "the second consumer continues after the first")
    expect((committed("offsets"), describe("offsets").state), (60, ConsumerGroupState.EMPTY))
    other_protocol()
    reset = ConsumerGroupTopicPartitions("offsets", [TopicPartition("work", 0, 3)])
    result(client.alter_consumer_group_offsets([reset]))
    expect(committed("offsets"), 53)
    assert "offsets" in [group.group_id for group in client.list_consumer_groups().result(20).valid]
    result(client.delete_consumer_groups(["offsets"]))
    expect(committed("offsets"), 0)
    fails(lambda: result(client.delete_consumer_groups(["offsets"])), "GROUP_ID_NOT_FOUND")
    began = time.time()
    result(client.alter_consumer_group_offsets([reset]))
    soon("the offsets of an unused group expire", lambda: committed("offsets") == 0, 30)
    assert time.time() - began > 7.5


def unread_topics():
    create(client, "unread", 1)
    reader = member("moved-on")
    soon("the member has its partitions", lambda: (reader.poll(0.05), partitions(reader))[1])
    places = [TopicPartition(topic, 0, 3) for topic in ["work", "unread"]]
    reader.commit(offsets=places, asynchronous=False)

    def kept():
        reader.poll(0.05)
        return [place.topic for place in reader.committed(places, 20) if place.offset >= 0]

    expect(sorted(kept()), ["unread", "work"])
    soon("only the offset of the topic that nobody reads expires", lambda: kept() == ["work"], 30)
    reader.close()


if __name__ == "__main__":
    client = admin()
    create(client, "work", 6)
    for check in [rebalances, dead_member, static_members, changing_topics, offsets, unread_topics]:
        check()
    say("done")
