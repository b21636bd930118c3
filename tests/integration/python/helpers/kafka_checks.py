"""Helpers of the programs that test Kafka with librdkafka (the package confluent-kafka)."""

import os
import time
import urllib.request

from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from helpers.checks import expect
from helpers.common import address, say  # noqa: F401 (importing the module sets the time limit)

BROKER = os.environ.get("HOLDFAST_KAFKA")


def settings(**options):
    """Returns the settings of a client. Underscores in the names stand for dots, except in those of callbacks."""
    named = {name if name.endswith("_cb") else name.replace("_", "."): value for name, value in options.items()}
    # If librdkafka 2.16 starts over after all brokers were down, it keeps waiting for its former group coordinator.
    recovery = {"reconnect.backoff.max.ms": 200, "metadata.recovery.strategy": "none"}
    return {"bootstrap.servers": BROKER, "log_level": 0, **recovery, **named}


def admin(**options):
    return AdminClient(settings(**options))


def consumer(group, kind=Consumer, protocol="classic", **options):
    defaults = {
        "auto_offset_reset": "earliest",
        "enable_auto_commit": False,
        "group_protocol": protocol,
        "check_crcs": True,
    }
    defaults |= {"heartbeat_interval_ms": 200} if protocol == "classic" else {}
    return kind(settings(group_id=group, **{**defaults, **options}))


def metrics():
    return urllib.request.urlopen("http://%s:%d/metrics" % address("http")).read().decode()


def result(futures):
    """Returns the result of an operation on one thing."""
    (future,) = futures.values()
    return future.result(30)


def fails(call, name):
    """Checks that `call` fails with the error code of this name. Returns the text of the error."""
    try:
        answer = call()
    except KafkaException as error:
        expect(error.args[0].name(), name, error.args[0].str())
        return error.args[0].str()
    raise AssertionError(f"no error {name}, but {answer!r}")


def create(client, name, partitions=1, factor=-1, **config):
    config = {name.replace("_", "."): str(value) for name, value in config.items()}
    result(client.create_topics([NewTopic(name, partitions, factor, config=config)]))


def alter(client, topic, configs, operation=AlterConfigOpType.SET):
    entries = [ConfigEntry(name, value, incremental_operation=operation) for name, value in configs.items()]
    result(client.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=entries)]))


def configs_of(client, topic):
    return {
        name: entry.value for name, entry in result(client.describe_configs([ConfigResource("topic", topic)])).items()
    }


def produce(topic, records, **options):
    """Sends records, each a dictionary of arguments. Returns the delivered messages, or raises the first error."""
    producer, reports = Producer(settings(**options)), []
    for record in records:
        producer.produce(topic, on_delivery=lambda error, message: reports.append((error, message)), **record)
    expect(producer.flush(60), 0, "records without an answer")
    for error, _ in reports:
        if error:
            raise KafkaException(error)
    return [message for _, message in reports]


def receive(client, count):
    """Returns the next `count` messages."""
    messages, deadline = [], time.time() + 60
    while len(messages) < count:
        assert time.time() < deadline, f"only {len(messages)} of {count} messages"
        for message in client.consume(min(count - len(messages), 1000), 0.1):
            if message.error():
                raise KafkaException(message.error())
            messages.append(message)
    return messages


def repeat(call):
    """Repeats a call of a transactional producer until its outcome is known. Returns false if it must abort."""
    while True:
        try:
            call(20)
            return True
        except KafkaException as error:
            if error.args[0].txn_requires_abort():
                return False
            assert error.args[0].retriable(), error
