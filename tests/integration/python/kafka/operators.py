"""Tests what operators and monitors read of one node, and the sessions of Fetch.

The program prints `restart` when the node must be restarted, and then waits for `restarted`."""

import struct
import time

from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource

from helpers.checks import expect, expect_in, say, soon, wait_for_line
from helpers.kafka_checks import admin, consumer, create, fails, metrics, produce, receive, result, settings
from helpers.kafka_wire import Connection, abort, batch, creation, errors, find

OFFSETS = "__consumer_offsets"
DENIAL = {
    "ResourceType": 2,
    "ResourceName": "t",
    "ResourcePatternType": 3,
    "Principal": "User:*",
    "Host": "*",
    "Operation": 4,
    "PermissionType": 2,
}
wire, operator = Connection(), admin()


def take(data, *forms):
    """Returns the fields at the start of `data`. `s` stands for a string."""
    values = []
    for form in forms:
        (value,) = struct.unpack_from(">h" if form == "s" else f">{form}", data)
        data = data[struct.calcsize(">h" if form == "s" else f">{form}") :]
        if form == "s":
            value, data = (None, data) if value < 0 else (data[:value].decode(), data[value:])
        values.append(value)
    return values


def decoded(message):
    """Returns the key of a record, with its offset or its number of members."""
    if take(message.key(), "h") == [1]:
        return *take(message.key(), "h", "s", "s", "i")[1:], message.value() and take(message.value(), "h", "q")[1]
    return take(message.key(), "h", "s")[1], message.value() and take(
        message.value(), "h", "s", "i", "s", "s", "q", "i"
    )[-1]


def offsets_reader(start=0):
    reader = consumer("monitor")
    reader.assign([TopicPartition(OFFSETS, 0, start)])
    return reader


def the_topic_of_offsets_shows_each_commit():
    global wire
    create(operator, "t", 2)
    produce("t", [{"value": b"v", "partition": n % 2} for n in range(10)])
    reader, member = offsets_reader(), consumer('a "group"')
    member.subscribe(["t"])
    receive(member, 10)
    expect([decoded(message) for message in receive(reader, 1)], [('a "group"', 1)])
    for partition, offset in (0, 1), (1, 2), (0, 4):
        member.commit(offsets=[TopicPartition("t", partition, offset)], asynchronous=False)
        expect([decoded(message) for message in receive(reader, 1)], [('a "group"', "t", partition, offset)])
    expect_in(
        metrics(),
        'holdfast_kafka_group_lag{group="a \\"group\\"",topic="t"} 4\n',
        'holdfast_kafka_topic_end_offsets{topic="t"} 10\n',
    )
    member.close()
    expect([decoded(message) for message in receive(reader, 1)], [('a "group"', 0)])
    result(operator.incremental_alter_configs(group_configs(consumer_heartbeat_interval_ms=700)))
    expect(errors(wire.call("CreateAcls", 3, Creations=[DENIAL])), set())

    say("restart")
    wait_for_line("restarted")
    wire = Connection()
    compacted = [(message.offset(), decoded(message)) for message in receive(offsets_reader(), 3)]
    expect(compacted, [(2, ('a "group"', "t", 1, 2)), (3, ('a "group"', "t", 0, 4)), (4, ('a "group"', 0))])
    expect(reader.get_watermark_offsets(TopicPartition(OFFSETS, 0), 20), (0, 5))
    expect(errors(wire.call("DeleteGroups", 2, GroupsNames=['a "group"'])), set())
    expect([decoded(message)[-1] for message in receive(reader, 3)], [None] * 3)
    assert "holdfast_kafka_group_lag" not in metrics()
    for api, fields in [
        ("Produce", {"Acks": 1, "TopicData": [{"Name": OFFSETS, "PartitionData": [{"Records": batch([b"v"])}]}]}),
        ("CreateTopics", creation(OFFSETS)),
        ("DeleteTopics", {"TopicNames": [OFFSETS]}),
    ]:
        expect(errors(wire.call(api, 5, **fields)), {17}, api)
    expect(find(wire.call("Metadata", 12, Topics=[{"Name": OFFSETS}]), "IsInternal"), [True])
    expect(errors(wire.call("OffsetForLeaderEpoch", 4, Topics=[{"Topic": OFFSETS, "Partitions": [{}]}])), set())


def group_configs(**values):
    entries = [
        ConfigEntry(name.replace("_", "."), str(value), incremental_operation=AlterConfigOpType.SET)
        for name, value in values.items()
    ]
    return [ConfigResource("group", "tuned", incremental_configs=entries)]


def groups_and_brokers_have_configs():
    expect(result(operator.describe_configs(group_configs()))["consumer.heartbeat.interval.ms"].value, "700")
    for values in {"consumer_session_timeout_ms": 700}, {"consumer_session_timeout_ms": "x"}, {"unknown": 1}:
        fails(lambda: result(operator.incremental_alter_configs(group_configs(**values))), "INVALID_CONFIG")
    for name, codes in ("leader.replication.throttled.rate", set()), ("num.partitions", {42}):
        resource = {"ResourceType": 4, "ResourceName": "1", "Configs": [{"Name": name, "Value": "5"}]}
        expect(errors(wire.call("IncrementalAlterConfigs", 1, Resources=[resource])), codes)
    described = wire.call("DescribeConfigs", 4, Resources=[{"ResourceType": 4, "ResourceName": "1"}])["Results"][0][
        "Configs"
    ]
    values = {config["Name"]: config["Value"] for config in described}
    expect(
        [values[name] for name in ("leader.replication.throttled.rate", "transaction.max.timeout.ms")], ["5", "3600000"]
    )
    expect(find(wire.call("ListConfigResources", 1, ResourceTypes=[32]), "ResourceName"), ["tuned"])


def an_operator_finds_and_aborts_a_transaction():
    create(operator, "open", 2)
    producer = Producer(settings(transactional_id="slow", transaction_timeout_ms=3_600_000))
    producer.init_transactions(20)
    producer.begin_transaction()
    for partition in 0, 0, 0, 1:
        producer.produce("open", b"v", partition=partition)
    producer.flush(20)
    [active] = find(
        wire.call("DescribeProducers", 0, Topics=[{"Name": "open", "PartitionIndexes": [0]}]), "ActiveProducers"
    )[0]
    expect((active["LastSequence"], active["CurrentTxnStartOffset"]), (2, 0))

    def listed(**filters):
        return [
            (one["TransactionalId"], one["TransactionState"])
            for one in wire.call("ListTransactions", 2, **filters)["TransactionStates"]
        ]

    expect(
        listed(StateFilters=["Ongoing"], ProducerIdFilters=[active["ProducerId"]], TransactionalIdPattern="s.*"),
        [("slow", "Ongoing")],
    )
    for filters in (
        {"StateFilters": ["Empty"]},
        {"ProducerIdFilters": [1]},
        {"DurationFilter": 600_000},
        {"TransactionalIdPattern": "s"},
    ):
        expect(listed(**filters), [], filters)
    [described] = wire.call("DescribeTransactions", 0, TransactionalIds=["slow"])["TransactionStates"]
    expect(
        (described["TransactionTimeoutMs"], described["Topics"]), (3_600_000, [{"Topic": "open", "Partitions": [0, 1]}])
    )
    expect(errors(wire.call("DescribeTransactions", 0, TransactionalIds=["none"])), {105})
    expect(errors(wire.call("WriteTxnMarkers", 1, **abort("open", {**active, "ProducerEpoch": 9}))), {47})
    expect(errors(wire.call("WriteTxnMarkers", 1, **abort("open", active, [0, 1]))), set())
    expect(listed(), [("slow", "CompleteAbort")])
    fails(lambda: producer.commit_transaction(20), "_FENCED")


def append(partition, value):
    data = [{"Name": "s", "PartitionData": [{"Index": partition, "Records": batch([value])}]}]
    expect(errors(wire.call("Produce", 9, Acks=1, TopicData=data)), set())


def fetch(session, epoch, offsets, **fields):
    """Returns the session's id or the error, and whether each partition of the response has records."""
    partitions = [
        {"Partition": index, "FetchOffset": offset, "PartitionMaxBytes": 10_000} for index, offset in offsets.items()
    ]
    response = wire.call(
        "Fetch", 12, SessionId=session, SessionEpoch=epoch, Topics=[{"Topic": "s", "Partitions": partitions}], **fields
    )
    return response["ErrorCode"] or response["SessionId"], dict(
        zip(find(response, "PartitionIndex"), map(bool, find(response, "Records")))
    )


def a_session_names_only_changes_and_each_partition_gets_its_turn():
    create(operator, "s", 3)
    session, first = fetch(0, 0, {0: 0, 1: 0, 2: 0})
    expect((first, fetch(session, 1, {})), ({0: False, 1: False, 2: False}, (session, {})))
    append(1, b"v")
    expect([fetch(session, 2, {}), fetch(session, 3, {1: 1})], [(session, {1: True}), (session, {})])
    append(2, b"v")
    expect(fetch(session, 4, {}, ForgottenTopicsData=[{"Topic": "s", "Partitions": [2]}]), (session, {}))
    expect([fetch(session + 1, 5, {})[0], fetch(session, 9, {})[0], fetch(session, 5, {})[0]], [70, 71, 70])
    append(0, b"v")
    turns = [fetch(0, -1, {0: 0, 1: 0, 2: 0}, MaxBytes=1)[1] for _ in range(4)]
    expect([[index for index, has_records in turn.items() if has_records] for turn in turns], [[0], [1], [2], [0]])
    sizes = find(wire.call("DescribeLogDirs", 4, Topics=[{"Topic": "s", "Partitions": [0, 1, 7]}]), "PartitionSize")
    expect(sizes, [len(batch([b"v"]))] * 2)


def retention_goes_by_the_timestamps_of_records():
    create(operator, "old", retention_ms=3_600_000)
    produce("old", [{"value": b"v", "timestamp": int(time.time() - 7200) * 1000}])
    reader = consumer("watcher")
    soon("the old record is removed", lambda: reader.get_watermark_offsets(TopicPartition("old", 0), 20) == (1, 1))


def a_denial_holds_without_logins_and_after_a_restart():
    expect(errors(wire.call("CreateAcls", 3, Creations=[{**DENIAL, "ResourceName": OFFSETS, "Operation": 3}])), set())
    expect(errors(wire.call("Fetch", 4, Topics=[{"Topic": OFFSETS, "Partitions": [{}]}])), {29})
    fails(lambda: produce("t", [{"value": b"v"}]), "TOPIC_AUTHORIZATION_FAILED")
    expect(errors(wire.call("ListOffsets", 1, Topics=[{"Name": "t", "Partitions": [{"Timestamp": -1}]}])), set())


the_topic_of_offsets_shows_each_commit()
groups_and_brokers_have_configs()
an_operator_finds_and_aborts_a_transaction()
a_session_names_only_changes_and_each_partition_gets_its_turn()
retention_goes_by_the_timestamps_of_records()
a_denial_holds_without_logins_and_after_a_restart()
say("done")
