"""Tests version 2 of transactions without a client: added partitions, the order of batches, and late requests."""

from helpers.checks import expect, say
from helpers.kafka_wire import Connection, batch, creation, encode, errors, find, transaction_requests

wire = Connection()
for version in (3, 4):
    features = wire.call("ApiVersions", version).get("FinalizedFeatures")
    expect(features, [{"Name": "transaction.version", "MaxVersionLevel": 2, "MinVersionLevel": 2}])
expect(errors(wire.call("CreateTopics", 7, **creation("t"))), set())


def data(producer, sequence):
    return {"Index": 0, "Records": batch([b"a"], producer["ProducerId"], producer["ProducerEpoch"], sequence, True)}


def production(*partitions, name="t"):
    return encode("Produce", 12, TransactionalId=name, Acks=-1, TopicData=[{"Name": "t", "PartitionData": partitions}])


def produce(*partitions, connection=wire, **options):
    return errors(connection.send(production(*partitions, **options)).receive("Produce", 12))


def call(api, producer, **fields):
    return wire.call(api, 5, **{**transaction_requests("t", "g", producer)[api], **fields})


def stable_end():
    topics = [{"Name": "t", "Partitions": [{"Timestamp": -1}]}]
    return find(wire.call("ListOffsets", 5, ReplicaId=-1, IsolationLevel=1, Topics=topics), "Offset")[0]


first = wire.call("InitProducerId", 5, TransactionalId="t", TransactionTimeoutMs=600000)
expect(produce(data(first, 0), name="another"), {49})
expect(produce(data(first, 0), data({**first, "ProducerId": 5}, 0)), {87})
expect(produce(data(first, 1), connection=Connection()), {45}, "the second batch arrives before the first one")

# The later batches wait while the first one adds the partition.
for sequence in range(5):
    wire.send(production(data(first, sequence)))
expect([find(wire.receive("Produce", 12), "BaseOffset")[0] for _ in range(5)], list(range(5)))
expect(stable_end(), 0)
second = call("EndTxn", first)
expect((second["ProducerId"], second["ProducerEpoch"]), (first["ProducerId"], 1))
expect(call("EndTxn", first), second, "a repeated commit")
expect(errors(call("EndTxn", first, Committed=False)), {48})

# On the old connection, the partition rejects a late batch. On a new connection, the coordinator does.
expect(errors(call("TxnOffsetCommit", second)), set())
expect([produce(data(first, 5), connection=connection) for connection in (wire, Connection())], [{47}, {47}])
expect([errors(call(api, first)) for api in ("TxnOffsetCommit", "EndTxn")], [{47}, {90}])
expect(stable_end(), 6)
third = call("EndTxn", second)

# An abort arrives before the only batch of its transaction.
expect(call("EndTxn", third, Committed=False)["ProducerEpoch"], 3)
expect(produce(data(third, 0)), {47})

# Each InitProducerId uses one epoch. Many connections share the syncs of the disk.
connections = [Connection() for _ in range(200)]
init = encode("InitProducerId", 0, TransactionalId="t", TransactionTimeoutMs=600000)
for left in range(32766 - 3, 0, -len(connections)):
    for connection in [connection.send(init) for connection in connections[:left]]:
        connection.frame()
last = {**first, "ProducerEpoch": 32766}
expect(produce(data(last, 0)), set())
while errors(renewed := call("EndTxn", last)) == {51}:
    pass
expect((renewed["ProducerId"] == last["ProducerId"], renewed["ProducerEpoch"], stable_end()), (False, 0, 8))
expect(call("EndTxn", last), renewed, "a repeated commit of the last epoch")
expect((produce(data(last, 1)), produce(data(renewed, 0)), errors(call("EndTxn", last))), ({47}, set(), {49}))
say("done")
