"""Changes the objects of a bucket through S3, GCS and HDFS, and reads their events from a topic that SQL writes too."""

import json
import os
from urllib.parse import unquote_plus

import psycopg
from botocore.exceptions import ClientError
from confluent_kafka import TopicPartition

from helpers import hdfs_checks, kafka_checks, s3_checks
from helpers.checks import expect, refused, say

s3, hdfs, admin = s3_checks.client(), hdfs_checks.client(), kafka_checks.admin()
kafka_checks.create(admin, "changes")
consumer = kafka_checks.consumer("events", fetch_wait_max_ms=10)
consumer.assign([TopicPartition("changes", 0, 0)])
ALL = {"Id": "all", "QueueArn": "arn:aws:sqs:::changes", "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}
sequencers = []


def configure(bucket, *rules):
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={"QueueConfigurations": rules})


def expect_events(*wanted):
    """Checks the next events, each as `KIND KEY`, and returns the first one."""
    found = []
    for record in kafka_checks.receive(consumer, len(wanted)):
        [event] = json.loads(record.value())["Records"]
        key = unquote_plus(event["s3"]["object"]["key"])
        expect(record.key().decode(), f"{event['s3']['bucket']['name']}/{key}")
        sequencers.append((key, event["s3"]["object"]["sequencer"]))
        found.append((event["eventName"].split(":")[1] + " " + key, event))
    expect([text for text, _ in found], list(wanted))
    return found[0][1]


def gcs(method, path, body=b""):
    response = s3_checks.send(method, path, {}, body, os.environ["HOLDFAST_GCS"])
    assert response.status < 300, response.body
    return response


def through_s3():
    etag = s3.put_object(Bucket="shop", Key="a b/é+", Body=b"text")["ETag"]
    event = expect_events("Put a b/é+")
    expect((event["eventSource"], event["s3"]["configurationId"]), ("aws:s3", "all"))
    written = event["s3"]["object"]
    expect((written["key"], written["size"], written["eTag"]), ("a+b/%C3%A9%2B", 4, etag.strip('"')))
    s3.copy_object(Bucket="shop", Key="copy", CopySource="shop/a b/é+")
    # Neither a refused write nor the deletion of a missing key is a change.
    s3_checks.fails("PreconditionFailed", s3.put_object, Bucket="shop", Key="copy", IfNoneMatch="*")
    upload = {"Bucket": "shop", "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=bytes(20_000))["ETag"]}]
    for _ in range(2):
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    form = b'--B\r\nContent-Disposition: form-data; name="key"\r\n\r\nform\r\n'
    form += b'--B\r\nContent-Disposition: form-data; name="file"\r\n\r\nx\r\n--B--\r\n'
    expect(s3_checks.send("POST", "/shop", {"content-type": "multipart/form-data; boundary=B"}, form).status, 204)
    s3.delete_objects(Bucket="shop", Delete={"Objects": [{"Key": key} for key in ["missing", "copy", "parts"]]})
    expect_events("Copy copy", "CompleteMultipartUpload parts", "Post form", "Delete copy", "Delete parts")


def through_gcs():
    gcs("POST", "/upload/storage/v1/b/shop/o?name=g", b"text")
    gcs("POST", "/storage/v1/b/shop/o/g/moveTo/o/h")
    gcs("POST", "/storage/v1/b/shop/o/g/compose", b'{"sourceObjects": [{"name": "h"}], "deleteSourceObjects": true}')
    gcs("DELETE", "/storage/v1/b/shop/o/g")
    expect_events("Put g", "Delete g", "Copy h", "Delete h", "Copy g", "Delete g")


def through_hdfs():
    hdfs_checks.write(hdfs, "/shop/job/a", b"text")
    hdfs_checks.append(hdfs, "/shop/job/a", b"more")
    expect([expect_events("Put job/a")["s3"]["object"]["size"] for _ in range(2)], [4, 8])
    hdfs_checks.write(hdfs, "/quiet/part/b", b"text")
    hdfs.rename("/quiet/part", "/shop/job/part", False)
    expect_events("Copy job/part/b")
    hdfs.rename("/shop/job", "/shop/done", False)
    expect_events("Delete job/a", "Delete job/part/b", "Copy done/a", "Copy done/part/b")
    hdfs.rename("/shop/done/a", "/quiet/a", False)
    hdfs.delete("/shop/done", True)
    expect_events("Delete done/a", "Delete done/part/b")


def beside_sql():
    """The two outboxes have their own positions, so neither hides the records of the other."""
    with psycopg.connect(f"postgresql://postgres@{os.environ['HOLDFAST_POSTGRESQL']}/postgres", autocommit=True) as sql:
        for _ in range(20):
            sql.execute("INSERT INTO kafka.changes VALUES ('sql', 'row')")
            s3.put_object(Bucket="shop", Key="s3")
    expect(sorted(record.key() for record in kafka_checks.receive(consumer, 40)), [b"shop/s3"] * 20 + [b"sql"] * 20)


def with_versions_and_filters():
    for prefix in ["day%3D1+a/", "day=1 a/"]:
        configure("quiet", ALL | {"Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": prefix}]}}})
        for key in ["day=2 a/x", "day=1 a/x"]:
            s3.put_object(Bucket="quiet", Key=key)
        expect_events("Put day=1 a/x")
    s3.put_bucket_versioning(Bucket="quiet", VersioningConfiguration={"Status": "Enabled"})
    names = [{"Name": "prefix", "Value": "in/"}, {"Name": "suffix", "Value": ".png"}]
    rule = ALL | {"Filter": {"Key": {"FilterRules": names}}, "Events": [*ALL["Events"], "s3:LifecycleExpiration:*"]}
    configure("quiet", rule, rule | {"Id": "again"})
    expect(s3.get_bucket_notification_configuration(Bucket="quiet")["QueueConfigurations"][0], rule)
    versions = [s3.put_object(Bucket="quiet", Key=key)["VersionId"] for key in ["a.png", "in/a.txt", "in/a.png"]]
    expect(expect_events("Put in/a.png")["s3"]["object"]["versionId"], versions[2])
    marker = s3.delete_object(Bucket="quiet", Key="in/a.png")["VersionId"]
    s3.delete_object(Bucket="quiet", Key="in/a.png", VersionId=marker)
    expect_events("DeleteMarkerCreated in/a.png", "Delete in/a.png")
    expiry = {"Status": "Enabled", "Filter": {}, "Expiration": {"Date": "2020-01-01"}}
    s3.put_bucket_lifecycle_configuration(Bucket="quiet", LifecycleConfiguration={"Rules": [expiry]})
    expect(expect_events("DeleteMarkerCreated in/a.png")["eventName"], "LifecycleExpiration:DeleteMarkerCreated")


def without_the_topic():
    refused(lambda: configure("shop", ALL | {"QueueArn": "arn:aws:sqs:::other"}), ClientError, "does not exist")
    kafka_checks.result(admin.delete_topics(["changes"]))
    s3.put_object(Bucket="shop", Key="late")
    assert "QueueConfigurations" not in s3.get_bucket_notification_configuration(Bucket="shop")


for name in ["shop", "quiet"]:
    s3.create_bucket(Bucket=name)
configure("shop", ALL)
for step in [through_s3, through_gcs, through_hdfs, beside_sql, with_versions_and_filters, without_the_topic]:
    step()
expect(sorted(sequencers, key=lambda pair: pair[0]), sorted(set(sequencers)), "the sequencers of each key rise")
say("done")
