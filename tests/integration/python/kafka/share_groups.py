"""Tests the rules of share groups on one node. `KafkaShareGroups.java` has the ordinary use, and the death of a
node."""

import time

from confluent_kafka import ShareConsumer

from helpers.checks import expect, say, soon
from helpers.kafka_checks import admin, create, metrics, produce, settings
from helpers.kafka_share_member import RELEASE, RENEW, ShareMember
from helpers.kafka_wire import Connection, array, errors, find, join, requests, text, transaction_requests

INCONSISTENT_PROTOCOL, INVALID_CONFIG, GROUP_NOT_FOUND, INVALID_RECORD_STATE = 23, 40, 69, 121
wire, operator = Connection(), admin()


def configure(group, name, value):
    resource = {"ResourceType": 32, "ResourceName": group, "Configs": [{"Name": f"share.{name}", "Value": value}]}
    return errors(wire.call("IncrementalAlterConfigs", 1, Resources=[resource]))


def queue(name, count):
    """Returns a member of a new group that begins at the first of `count` records."""
    create(operator, name)
    produce(name, [{"value": b"v"}] * count)
    member = ShareMember(name)
    expect(member.reset(0), 0)
    return member


def has_lag(name, lag):
    return f'holdfast_kafka_group_lag{{group="{name}",topic="{name}"}} {lag}\n' in metrics()


def a_record_that_crashes_its_consumers_is_dropped_without_its_neighbours():
    member, accepted = queue("poison", 3), []
    while records := member.fetch():
        if 1 in records:
            member.crash()
        else:
            accepted += [offset for offset in records if member.acknowledge(offset) == 0]
    expect(accepted, [0, 2])


def a_failed_delivery_counts_although_nobody_fetches_again():
    member = queue("abandoned", 1)
    expect(configure("abandoned", "delivery.count.limit", "2"), set())
    expect([member.fetch(), member.acknowledge(0, RELEASE), member.fetch()], [{0: 1}, 0, {0: 2}])
    member.wire.close()
    soon("the record is finished", lambda: has_lag("abandoned", 0))


def only_the_holder_acknowledges_and_the_lag_leaves_out_finished_records():
    member, other = queue("held", 3), ShareMember("held")
    expect([len(member.fetch()), member.acknowledge(1, RENEW), other.fetch()], [3, 0, {}])
    expect(
        [other.acknowledge(1), member.acknowledge(1), member.acknowledge(1)],
        [INVALID_RECORD_STATE, 0, INVALID_RECORD_STATE],
    )
    assert has_lag("held", 2)


def a_reset_ends_the_locks_without_counting_them():
    member = queue("reset", 2)
    expect([member.fetch(), member.reset(0), member.acknowledge(0)], [{0: 1, 1: 1}, 0, INVALID_RECORD_STATE])
    member.crash()
    expect([member.fetch(), member.acknowledge(0)], [{0: 1, 1: 1}, 0])


def a_start_beyond_the_end_skips_no_later_record():
    member = queue("beyond", 1)
    expect([member.reset(1000), member.fetch()], [0, {}])
    produce("beyond", [{"value": b"v"}])
    expect(member.fetch(), {1: 1})


def share_groups_and_consumer_groups_do_not_take_over_each_other():
    create(operator, "plain")
    expect(errors(wire.call("OffsetCommit", 8, **requests("plain", b"", "plain")["OffsetCommit"])), set())
    intruder, member = ShareMember("plain"), queue("shared", 1)
    expect([intruder.join(), intruder.reset(5), intruder.fetch()], [GROUP_NOT_FOUND] * 3)
    expect(errors(wire.call("JoinGroup", 3, **join("shared"))), {INCONSISTENT_PROTOCOL})
    consumer_heartbeat = text("m") + bytes(10) + array([text("shared")]) + b"\0" + array([])
    expect(member.call(68, 0, consumer_heartbeat), GROUP_NOT_FOUND)
    producer = wire.call("InitProducerId", 5, TransactionalId="t", TransactionTimeoutMs=60_000)
    commit = transaction_requests("shared", "shared", producer)["TxnOffsetCommit"]
    expect(
        [errors(wire.call(api, 5, **commit)) for api in ("OffsetCommit", "TxnOffsetCommit")], [{GROUP_NOT_FOUND}] * 2
    )
    expect(member.fetch(), {0: 1})


def librdkafka_begins_at_an_age_in_all_partitions():
    create(operator, "aged", 40)
    produce(
        "aged",
        [
            {"value": b"%d" % hours, "partition": index, "timestamp": int(time.time() - 3600 * hours) * 1000}
            for hours in (27, 25)
            for index in range(40)
        ],
    )
    for age in "", "-PT1H", "P1M", "1h":
        expect(configure("aged", "auto.offset.reset", f"by_duration:{age}"), {INVALID_CONFIG}, age)
    expect(configure("aged", "auto.offset.reset", "by_duration:P1DT2H"), set())
    assert "by_duration:PT26H" in find(
        wire.call("DescribeConfigs", 4, Resources=[{"ResourceType": 32, "ResourceName": "aged"}]), "Value"
    )
    with ShareConsumer(settings(group_id="aged")) as member:
        member.subscribe(["aged"])
        values = []
        soon(
            "all records arrive",
            lambda: values.extend(record.value() for record in member.poll(0.1)) or len(values) >= 40,
            60,
        )
        expect((values, set(member.commit_sync().values())), ([b"25"] * 40, {None}))
    assert has_lag("aged", 0)


a_record_that_crashes_its_consumers_is_dropped_without_its_neighbours()
a_failed_delivery_counts_although_nobody_fetches_again()
only_the_holder_acknowledges_and_the_lag_leaves_out_finished_records()
a_reset_ends_the_locks_without_counting_them()
a_start_beyond_the_end_skips_no_later_record()
share_groups_and_consumer_groups_do_not_take_over_each_other()
librdkafka_begins_at_an_age_in_all_partitions()
say("done")
