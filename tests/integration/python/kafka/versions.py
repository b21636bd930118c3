"""Sends every version of every API that the server announces, and then requests that are not valid."""

import random
import struct

from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.util import calc_crc32c

from helpers.checks import expect, say
from helpers.kafka_wire import (
    Connection,
    abort,
    api_names,
    batch,
    creation,
    definition,
    encode,
    errors,
    find,
    join,
    requests,
    transaction_requests,
    versions,
)

wire, names = Connection(), api_names()
listed = {
    api["ApiKey"]: range(api["MinVersion"], api["MaxVersion"] + 1) for api in wire.call("ApiVersions", 4)["ApiKeys"]
}
expect([key for key in listed if key not in names], [68, 69, 76, 77, 78, 79, 90, 91, 92])
announced = {names[key]: supported for key, supported in listed.items() if key in names}
expect(announced["Produce"], range(14))
announced["Produce"] = range(3, 14)
for api, supported in announced.items():
    request = definition(api + "Request")
    stable = versions(request["validVersions"])[: -1 if request.get("latestVersionUnstable") else None]
    expect(supported, stable, api)
tested = set()


def call(api, version, connection=wire, **fields):
    """Sends a request, which must succeed. A version beyond those of the API stands for the nearest one."""
    version = min(max(version, announced[api][0]), announced[api][-1])
    response = connection.call(api, version, **fields)
    expect(errors(response), set(), f"{api} {version}")
    tested.add((api, version))
    return response


topic_id = find(call("CreateTopics", 7, **creation("t")), "TopicId")[0]
valid = requests("t", topic_id, "g")
call("CreateTopics", 7, **creation("marked"))
for version in range(19):
    producer = call("InitProducerId", version, TransactionalId="t", TransactionTimeoutMs=9000)
    for api, fields in transaction_requests("marked", "tg", producer).items():
        call(api, min(version, 3) if api == "AddPartitionsToTxn" else version, **fields)
    producer = call("InitProducerId", version, TransactionalId="t", TransactionTimeoutMs=9000)
    call("AddPartitionsToTxn", 3, **transaction_requests("marked", "tg", producer)["AddPartitionsToTxn"])
    call("WriteTxnMarkers", version, **abort("marked", producer))
    call("CreateTopics", version, **creation("gone"))
    call("DeleteTopics", version, TopicNames=["gone"], Topics=[{"Name": "gone"}])
    responses = {api: call(api, version, **fields) for api, fields in valid.items()}
    expect(
        [find(responses[api], field) for api, field in [("Produce", "BaseOffset"), ("Fetch", "HighWatermark")]],
        [[version], [version + 1]],
    )
    assert find(responses["Fetch"], "Records")[0][16:].startswith(batch([b"v"])[16:])
    expect(find(responses["OffsetFetch"], "CommittedOffset"), [0])
    expect([find(responses[api], "Principal") for api in ["DescribeAcls", "DeleteAcls"]], [["User:wire"]] * 2)
    expect(
        [
            find(responses["DescribeClientQuotas"], "Value"),
            find(responses["DescribeUserScramCredentials"], "Iterations"),
        ],
        [[5], [4096]],
    )

    member = wire.call("JoinGroup", min(version, 9), **join("m"))["MemberId"]
    joined = call("JoinGroup", version, **join("m", member))
    sender = {"GroupId": "m", "GenerationId": joined["GenerationId"], "MemberId": member}
    expect(
        call("SyncGroup", version, Assignments=[{"MemberId": member, "Assignment": b"a"}], **sender)["Assignment"], b"a"
    )
    call("Heartbeat", version, **sender)
    expect(find(call("DescribeGroups", version, Groups=["m"]), "MemberAssignment"), [b"a"])
    call("LeaveGroup", version, Members=[{"MemberId": member}], **sender)
    call("DeleteGroups", version, GroupsNames=["m"])

    login = Connection()
    call("SaslHandshake", version, login, Mechanism="PLAIN")
    if version == 0:
        expect(login.send(b"\0user\0password").frame(), b"")
    else:
        call("SaslAuthenticate", version - 1, login, AuthBytes=b"\0user\0password")
# Only brokers may send the newest versions of this API.
for version in (4, 5):
    expect(errors(wire.call("AddPartitionsToTxn", version, Transactions=[{}])), {31})
    tested.add(("AddPartitionsToTxn", version))
expect(tested, {(api, version) for api, supported in announced.items() for version in supported})


def produce(records, topic="t", acks=-1):
    response = wire.call(
        "Produce", 9, Acks=acks, TopicData=[{"Name": topic, "PartitionData": [{"Index": 0, "Records": records}]}]
    )
    return find(response, "ErrorCode")[0], find(response, "BaseOffset")[0]


def changed(position, data, has_checksum=True):
    """Returns a batch with other bytes at a position."""
    records = bytearray(batch([b"value"]))
    records[position : position + len(data)] = data
    if has_checksum:
        records[17:21] = struct.pack(">I", calc_crc32c(bytes(records[21:])))
    return bytes(records)


for what, records, code in [
    ("wrong checksum", changed(66, b"!", False), 2),
    ("cut off", batch([b"value"])[:-1], 2),
    ("old format", changed(16, b"\1"), 87),
    ("no batch", None, 87),
    ("two batches", batch([b"a"]) * 2, 87),
    ("wrong number of records", changed(57, b"\0\0\0\2"), 87),
    ("wrong length of a record", changed(61, b"\x7e"), 87),
    ("control batch", changed(22, b"\x20"), 87),
    ("unknown codec", changed(22, b"\7"), 76),
    ("transaction", batch([b"a"], 5, 0, 0, True), 48),
    ("too large", batch([bytes(1 << 20)]), 10),
]:
    expect(produce(records), (code, -1), what)
expect((produce(batch([b"a"]), "unknown"), produce(batch([b"a"]), acks=2)), ((3, -1), (21, -1)))
call(
    "CreateTopics",
    7,
    Topics=[{**creation("keyed")["Topics"][0], "Configs": [{"Name": "cleanup.policy", "Value": "compact"}]}],
)
keyless = wire.call(
    "Produce", 9, Acks=-1, TopicData=[{"Name": "keyed", "PartitionData": [{"Records": batch([b"a", b"b"])}]}]
)
expect((errors(keyless), find(keyless, "BatchIndex")), ({87}, [0, 1]))
bomb = DefaultRecordBatchBuilder(2, 1, False, -1, -1, -1, 1 << 30)
bomb.append(0, 1000, b"key", bytes(40 << 20), [])
bombs = [{"Name": "keyed", "PartitionData": [{"Records": bytes(bomb.build())}] * 100}]
expect(
    find(wire.call("Produce", 9, Acks=-1, TopicData=bombs), "ErrorCode"), [0, 0] + [7] * 98, "too much to decompress"
)
sequences = [(1, 0), (1, 2), (1, 0), (1, 5), (0, 4), (1, 4)]
expect(
    [produce(batch([b"a", b"b"], 5, *sequence)) for sequence in sequences],
    [(0, 19), (0, 21), (0, 19), (45, -1), (47, -1), (0, 23)],
)

# A partition takes the batches of a transaction only while it is open there.
producer = call("InitProducerId", 5, TransactionalId="t", TransactionTimeoutMs=9000)
steps = transaction_requests("marked", "tg", producer)
for sequence, (api, code) in enumerate([("AddPartitionsToTxn", 0), ("EndTxn", 48)]):
    call(api, 3, **steps[api])
    data = [{"Index": 0, "Records": batch([b"a"], producer["ProducerId"], producer["ProducerEpoch"], sequence, True)}]
    expect(
        find(
            wire.call(
                "Produce", 9, TransactionalId="t", Acks=-1, TopicData=[{"Name": "marked", "PartitionData": data}]
            ),
            "ErrorCode",
        ),
        [code],
    )
expect(errors(wire.call("InitProducerId", 5, TransactionalId="t", TransactionTimeoutMs=1 << 30)), {50})
expect(
    errors(wire.call("AddPartitionsToTxn", 3, **transaction_requests("unknown", "tg", producer)["AddPartitionsToTxn"])),
    {3},
)

future = bytearray(encode("ApiVersions", 4))
future[3] = 99
response = wire.send(bytes(future)).receive("ApiVersions", 0)
expect((response["ErrorCode"], len(response["ApiKeys"])), (35, len(listed)))
for what, request in [
    ("unknown API", struct.pack(">hhih", 999, 0, 7, -1)),
    ("old version", encode("Produce", 2)),
    ("a count that the request cannot hold", encode("Metadata", 1)[:-4] + b"\x7f\xff\xff\xff"),
    ("too many elements", encode("DescribeGroups", 5, Groups=[""] * 300_000)),
    ("empty", b""),
    (
        "a failed request without a response",
        encode("Produce", 9, Acks=0, TopicData=[{"Name": "t", "PartitionData": [{}]}]),
    ),
]:
    expect(Connection().send(request).frame(), None, what)
for length in [b"\x7f\xff\xff\xff", b"\xff\xff\xff\xff", b"GET "]:
    flood = Connection()
    flood.socket.sendall(length)
    expect(flood.frame(), None, length)

# Damaged requests get a response or end their connections. The response to a second request shows the first case.
chance = random.Random(1)
samples = [
    encode(api, version, **fields) for api, fields in valid.items() if api != "Fetch" for version in announced[api]
]
for _ in range(1500):
    request = bytearray(chance.choice(samples))
    for _ in range(chance.randrange(1, 4)):
        request[chance.randrange(len(request))] = chance.choice([0, 1, 127, 128, 255, chance.randrange(256)])
    damaged = Connection().send(bytes(request[: chance.choice([len(request), chance.randrange(len(request))])]))
    damaged.send(encode("ApiVersions", 0)).frame()

# A client that sends many requests and reads late gets all responses, and others do not notice.
call("CreateTopics", 7, **creation("large"))
produce(batch([bytes(100_000)]), "large")
slow, fetch = Connection(), encode("Fetch", 4, Topics=[{"Topic": "large", "Partitions": [{}]}])
for _ in range(600):
    slow.send(fetch)
expect(produce(batch([b"a"]), "large"), (0, 1))
assert all(len(slow.frame()) > 100_000 for _ in range(600))
say("done")
