"""Creates and changes topics with every config of Kafka."""

from confluent_kafka.admin import AlterConfigOpType

from helpers.checks import expect, say
from helpers.kafka_checks import admin, alter, configs_of, create, fails, produce
from helpers.kafka_topic_configs import DEFAULTS, INVALID, OTHERS, OWN_DEFAULTS

client = admin()
for topic, configs in [("defaults", DEFAULTS), ("others", OTHERS), ("plain", {})]:
    create(client, topic, **configs)
    expect(configs_of(client, topic), DEFAULTS | OWN_DEFAULTS | configs, topic)
alter(client, "plain", OTHERS)
for name, value in INVALID.items():
    assert name in fails(lambda: alter(client, "plain", {name: value}), "INVALID_CONFIG")
expect(configs_of(client, "plain"), OTHERS)

THROTTLED = "leader.replication.throttled.replicas"
alter(client, "plain", {THROTTLED: "2:1"}, AlterConfigOpType.APPEND)
alter(client, "plain", {THROTTLED: "0:1"}, AlterConfigOpType.SUBTRACT)
fails(lambda: alter(client, "plain", {THROTTLED: ",".join(["0:1"] * 8192)}, AlterConfigOpType.APPEND), "INVALID_CONFIG")
expect(configs_of(client, "plain")[THROTTLED], "1:1,2:1")

produce("others", [{"key": b"k", "value": bytes(2 << 20)}], message_max_bytes=1 << 25)
fails(
    lambda: produce("others", [{"key": b"k", "value": bytes(15 << 20)}], message_max_bytes=1 << 25),
    "MSG_SIZE_TOO_LARGE",
)
say("done")
