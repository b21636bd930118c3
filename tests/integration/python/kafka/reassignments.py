"""Reassigns a partition of three nodes under load, reads from followers, and uses a second listener.

The argument is the address of the first node's listener `kafka.outside`. The zones of the nodes are a, b and c.
The program prints `kill` when the third node must be killed, and then waits for `killed`."""

import sys
import threading

from confluent_kafka import Producer, TopicPartition

from helpers.checks import expect, say, soon, wait_for_line
from helpers.kafka_checks import admin, consumer, create, fails, produce, receive, settings
from helpers.kafka_wire import Connection, errors, find

wire = Connection()
brokers = {
    broker["NodeId"]: (broker["Host"], broker["Port"]) for broker in wire.call("Metadata", 12, Topics=[])["Brokers"]
}


def partition(topic="t"):
    return wire.call("Metadata", 12, Topics=[{"Name": topic}])["Topics"][0]["Partitions"][0]


def reassign(replicas, **fields):
    return errors(
        wire.call(
            "AlterPartitionReassignments", 1, Topics=[{"Name": "t", "Partitions": [{"Replicas": replicas}]}], **fields
        )
    )


def moves():
    return find(wire.call("ListPartitionReassignments", 0), "Partitions")


def elect(topic="t", kind=0):
    return errors(
        wire.call("ElectLeaders", 2, ElectionType=kind, TopicPartitions=[{"Topic": topic, "Partitions": [0]}])
    )


def await_replicas(replicas):
    soon(
        f"the replicas are {replicas}", lambda: not moves() and sorted(partition()["IsrNodes"]) == sorted(replicas), 60
    )
    soon("the preferred leader leads", lambda: elect() <= {84}, 60)
    expect((partition()["ReplicaNodes"], partition()["LeaderId"]), (replicas, replicas[0]))


def fetch(broker, zone, offset=0):
    wanted = [{"Topic": "t", "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": 1}]}]
    [data] = Connection(brokers[broker]).call("Fetch", 12, RackId=zone, Topics=wanted)["Responses"][0]["Partitions"]
    return data["ErrorCode"], data["PreferredReadReplica"], bool(data["Records"])


def write():
    producer = Producer(settings(enable_idempotence=True, retry_backoff_ms=20))
    while not is_over.wait(0.01):
        producer.produce(
            "t",
            b"%d" % len(sent),
            on_delivery=lambda error, _: failures.append(error) if error else is_acknowledged.set(),
        )
        sent.append(len(sent))
        producer.poll(0)
    expect((producer.flush(60), failures), (0, []))


for name, replicas in ("t", [1]), ("lonely", [3]), ("trio", [1, 3, 2]), ("pair", [1, 3]):
    [created] = wire.call(
        "CreateTopics",
        7,
        Topics=[{"Name": name, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [{"BrokerIds": replicas}]}],
    )["Topics"]
    is_refused = "two replicas have no majority" in (created["ErrorMessage"] or "")
    expect((created["ErrorCode"], is_refused), (39, True) if name == "pair" else (0, False))
fails(lambda: create(admin(), "pair", 1, 2), "INVALID_REPLICATION_FACTOR")
expect(
    [
        reassign([9]),
        reassign([2, 2, 1]),
        reassign([]),
        reassign(None),
        reassign([1, 2]),
        reassign([1, 2, 3], AllowReplicationFactorChange=False),
    ],
    [{39}, {39}, {39}, {85}, {39}, {38}],
)
sent, failures, is_acknowledged, is_over = [], [], threading.Event(), threading.Event()
writer = threading.Thread(target=write, daemon=True)
writer.start()
# The moves can end before the producer has found a leader. The fetches below would then find an empty partition.
soon("the first record is acknowledged", is_acknowledged.is_set)
for replicas in [2], [3, 1, 2]:
    expect(reassign(replicas), set())
    await_replicas(replicas)

expect(
    [fetch(3, "b"), fetch(3, "c"), fetch(3, "none"), fetch(3, "b", 10**9)],
    [(0, 2, False), (0, -1, True), (0, -1, True), (1, -1, False)],
)
soon("the follower knows that it is in sync", lambda: fetch(2, "b") == (0, -1, True))
expect([fetch(2, "b", 10**9), fetch(2, "a"), fetch(2, "")], [(0, -1, False), (6, -1, False), (6, -1, False)])
expect([fetch(3, "datacenter1/b"), fetch(3, "other/b"), fetch(3, "datacenter1")], [(0, 2, False)] + 2 * [(0, -1, True)])
near = consumer("near", client_rack="b")
near.assign([TopicPartition("t", 0, 0)])
count = len(sent) + 50
expect([int(message.value()) for message in receive(near, count)], list(range(count)))
near.close()

outside = admin(bootstrap_servers=sys.argv[1]).list_topics(timeout=20).brokers
expect({broker.host for broker in outside.values()}, {"127.0.0.2"})
expect((len(outside), outside[1].port), (3, int(sys.argv[1].rsplit(":", 1)[1])))
create(admin(bootstrap_servers=sys.argv[1]), "from-outside")
[quorum] = wire.call("DescribeQuorum", 2, Topics=[{"TopicName": "__cluster_metadata", "Partitions": [{}]}])["Topics"][
    0
]["Partitions"]
expect(find(quorum["CurrentVoters"], "ReplicaId"), [1, 2, 3])

expect(reassign([1]), set())
await_replicas([1])
say("kill")
wait_for_line("killed")
soon("the partition of the dead node has no leader", lambda: partition("lonely")["LeaderId"] == -1)
expect((partition("lonely")["IsrNodes"], elect("lonely"), elect("lonely", 1)), ([], {80}, {83}))
produce("trio", [{"value": b"without the second replica"}])
expect(reassign([3]), set())
expect(moves(), [[{"PartitionIndex": 0, "Replicas": [3, 1], "AddingReplicas": [3], "RemovingReplicas": [1]}]])
count = len(sent)
soon("further records", lambda: len(sent) > count + 100)
expect(reassign(None), set())
await_replicas([1])
is_over.set()
writer.join()
reader = consumer("all")
reader.assign([TopicPartition("t", 0, 0)])
expect(([int(message.value()) for message in receive(reader, len(sent))], failures), (sent, []))
say("done")
