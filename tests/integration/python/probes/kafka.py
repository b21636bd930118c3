"""Stores items as records in three partitions, with librdkafka."""

import kafka_checks
from confluent_kafka import KafkaException, Producer, TopicPartition
from probes import MARKER, TIMEOUT_S

PARTITIONS = 3


class Probe:
    def __init__(self, addresses, login, topic=MARKER):
        self.topic, self.options = topic, {"bootstrap_servers": ",".join(addresses)}
        if login:
            self.options |= {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN",
                             "sasl_username": login[0], "sasl_password": login[1]}
        self.producer = Producer(kafka_checks.settings(message_timeout_ms=TIMEOUT_S * 1000, linger_ms=0, **self.options))

    def create(self):
        admin = kafka_checks.admin(**self.options)
        if self.topic not in admin.list_topics(timeout=TIMEOUT_S).topics:
            kafka_checks.create(admin, self.topic, PARTITIONS)

    def write(self, number, value):
        errors = []
        self.producer.produce(self.topic, value, str(number), number % PARTITIONS, lambda error, _: errors.append(error))
        self.producer.flush()
        if errors != [None]:
            raise KafkaException(*errors)

    def read(self):
        consumer = kafka_checks.consumer("probe", fetch_wait_max_ms=10, **self.options)
        try:
            for partition in (TopicPartition(self.topic, number, 0) for number in range(PARTITIONS)):
                _, end = consumer.get_watermark_offsets(partition, timeout=TIMEOUT_S)
                consumer.assign([partition])
                yield from ((int(record.key()), record.value().decode()) for record in kafka_checks.receive(consumer, end))
        finally:
            consumer.close()

    def close(self):
        del self.producer
