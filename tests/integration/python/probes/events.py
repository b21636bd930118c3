"""Stores each item as an object, and finds the item by its event. Each object must cause exactly one event."""

import json

from helpers import s3_checks
from helpers.checks import expect
from probes import MARKER, bucket_name, kafka, s3

LISTENERS = ["s3", "kafka"]
BUCKET, TOPIC = bucket_name("events"), f"{MARKER}_objects"


class Probe:
    def __init__(self, servers, brokers, login):
        self.objects, self.topic = s3.Probe(servers, login), kafka.Probe(brokers, login, TOPIC)

    def create(self):
        self.topic.create()
        rules = {"QueueConfigurations": [{"QueueArn": f"arn:aws:sqs:::{TOPIC}", "Events": ["s3:ObjectCreated:*"]}]}
        self.objects.call(lambda it: it.create_bucket(Bucket=BUCKET))
        self.objects.call(
            lambda it: it.put_bucket_notification_configuration(Bucket=BUCKET, NotificationConfiguration=rules)
        )

    def write(self, number, value):
        self.objects.call(lambda it: it.put_object(Bucket=BUCKET, Key=str(number), Body=value))

    def read(self):
        earlier_keys = self.objects.call(lambda it: s3_checks.keys(it, BUCKET))
        keys = [json.loads(record.value())["Records"][0]["s3"]["object"]["key"] for record in self.topic.records()]
        expect(len(keys), len(set(keys)), "number of events")
        expect(set(earlier_keys) - set(keys), set(), "objects without events")
        return [(int(key), self.objects.call(lambda it: s3_checks.read(it, BUCKET, key)).decode()) for key in keys]

    def close(self):
        self.objects.close()
        self.topic.close()
