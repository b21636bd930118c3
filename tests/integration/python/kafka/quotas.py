"""Tests that quotas slow down the clients that they name, and no others."""

import time

from confluent_kafka import TopicPartition

from helpers.checks import expect, say, time_limit_s
from helpers.kafka_checks import admin, consumer, create, produce, receive
from helpers.kafka_wire import Connection, errors, find

wire, RECORDS = Connection(), [{"value": bytes(10_000)}] * 100
create(admin(), "t")


def alter(name, key, value, entity_type="client-id"):
    operation = {"Key": key, "Value": value or 0, "Remove": value is None}
    return errors(
        wire.call(
            "AlterClientQuotas",
            1,
            Entries=[{"Entity": [{"EntityType": entity_type, "EntityName": name}], "Ops": [operation]}],
        )
    )


def seconds(client_id):
    """Returns the times for producing a megabyte, and for consuming one."""
    began, reports = time.time(), []
    produce("t", RECORDS, client_id=client_id, batch_size=50_000, throttle_cb=reports.append)
    between, reader = time.time(), consumer("none", client_id=client_id)
    reader.assign([TopicPartition("t", 0, 0)])
    receive(reader, len(RECORDS))
    times = between - began, time.time() - between
    reader.close()
    return times, any(report.throttle_time > 0 for report in reports)


expect([alter("slow", "producer_byte_rate", 250_000), alter("slow", "consumer_byte_rate", 250_000)], [set()] * 2)
times, is_told = seconds("slow")
assert all(1.8 < one < time_limit_s(15) for one in times) and is_told, (times, is_told)
expect(seconds("other")[1], False)
expect(
    [
        alter("slow", "request_percentage", 5),
        alter("slow", "producer_byte_rate", -1),
        alter(None, "producer_byte_rate", 5, "ip"),
    ],
    [{42}] * 3,
)
expect([alter("slow", "producer_byte_rate", None), alter(None, "consumer_byte_rate", 1e9, "user")], [set()] * 2)
expect(seconds("slow")[1], False)
for components, values in [
    ([], [1e9, 250_000]),
    ([{"EntityType": "user", "MatchType": 1}], [1e9]),
    ([{"EntityType": "client-id", "Match": "other"}], []),
]:
    expect(find(wire.call("DescribeClientQuotas", 1, Components=components), "Value"), values)
say("done")
