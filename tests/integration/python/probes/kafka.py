"""Stores items as records in three partitions, with librdkafka. The lock is that of a record in a share group."""

from confluent_kafka import KafkaException, Producer, TopicPartition

from helpers import kafka_checks
from helpers.checks import expect
from helpers.kafka_share_member import ShareMember
from helpers.kafka_wire import Connection, errors, requests
from probes import MARKER, TIMEOUT_S, patiently, split

PARTITIONS = 3
# The topic and the share group of the lock. A new leader would end the lock, so the topic has one fixed replica.
LOCK = f"{MARKER}_lock"
LOCK_TOPIC = {"Name": LOCK, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [{"BrokerIds": [2]}]}
LOCK_CONFIGS = [
    {"Name": "share.auto.offset.reset", "Value": "earliest"},
    {"Name": "share.record.lock.duration.ms", "Value": "3600000"},
]


class Probe:
    def __init__(self, addresses, login, topic=MARKER):
        self.topic, self.options = topic, {"bootstrap_servers": ",".join(addresses)}
        self.address, self.login, self.admin = split(addresses[0]), login, None
        if login:
            self.options |= {
                "security_protocol": "SASL_PLAINTEXT",
                "sasl_mechanism": "PLAIN",
                "sasl_username": login[0],
                "sasl_password": login[1],
            }
        self.producer = Producer(
            kafka_checks.settings(message_timeout_ms=TIMEOUT_S * 1000, linger_ms=0, **self.options)
        )

    def create(self):
        admin = kafka_checks.admin(**self.options)
        if self.topic not in admin.list_topics(timeout=TIMEOUT_S).topics:
            kafka_checks.create(admin, self.topic, PARTITIONS)

    def write(self, number, value):
        errors = []
        self.producer.produce(
            self.topic, value, str(number), number % PARTITIONS, lambda error, _: errors.append(error)
        )
        self.producer.flush()
        if errors != [None]:
            raise KafkaException(*errors)

    def delete(self, number):
        if self.admin is None:
            self.admin = kafka_checks.admin(**self.options)
        start = TopicPartition(self.topic, number % PARTITIONS, number // PARTITIONS + 1)
        for deleted in self.admin.delete_records([start]).values():
            deleted.result()

    def store_and_drop(self, value):
        admin = kafka_checks.admin(**self.options)
        kafka_checks.create(admin, "dropped")
        self.producer.produce("dropped", value)
        expect(self.producer.flush(), 0)
        yield
        kafka_checks.result(admin.delete_topics(["dropped"]))

    def read(self):
        return ((int(record.key()), record.value().decode()) for record in self.records())

    def records(self):
        consumer = kafka_checks.consumer("probe", fetch_wait_max_ms=10, **self.options)
        try:
            for partition in (TopicPartition(self.topic, number, 0) for number in range(PARTITIONS)):
                start, end = consumer.get_watermark_offsets(partition, timeout=TIMEOUT_S)
                partition.offset = start
                consumer.assign([partition])
                yield from kafka_checks.receive(consumer, end - start)
        finally:
            consumer.close()

    def connect(self, address):
        wire = Connection(address)
        if self.login:
            expect(wire.log_in(*self.login), set())
        return wire

    def acquire(self):
        wire = self.connect(self.address)
        wire.call("CreateTopics", 7, Topics=[LOCK_TOPIC])
        group = {"ResourceType": 32, "ResourceName": LOCK, "Configs": LOCK_CONFIGS}
        expect(errors(wire.call("IncrementalAlterConfigs", 1, Resources=[group])), set())
        brokers = {
            broker["NodeId"]: (broker["Host"], broker["Port"])
            for broker in wire.call("Metadata", 12, Topics=[])["Brokers"]
        }
        coordinator = wire.call("FindCoordinator", 3, Key=LOCK)["NodeId"]
        expect(ShareMember(LOCK, self.connect(brokers[coordinator])).join(), 0)
        self.member = ShareMember(LOCK, self.connect(brokers[2]))
        expect(errors(self.member.wire.call("Produce", 9, **requests(LOCK, b"", "")["Produce"])), set())
        return list(self.member.fetch())

    def try_lock(self):
        return 0 in patiently(self.acquire)

    def close(self):
        del self.producer
