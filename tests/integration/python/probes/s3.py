"""Stores items as objects, with boto3."""

from botocore.exceptions import EndpointConnectionError

from helpers import s3_checks
from probes import MARKER, TIMEOUT_S, BalancedProbe

# The name of a bucket cannot contain an underscore.
BUCKET = MARKER.replace("_", "-")


class Probe(BalancedProbe):
    unreachable = EndpointConnectionError

    def connect(self, address, login):
        return s3_checks.client(address, login, connect_timeout=TIMEOUT_S, read_timeout=TIMEOUT_S)

    def create(self):
        self.call(lambda s3: s3.create_bucket(Bucket=BUCKET))
        # These objects are in the index, and split it if its ranges are small.
        self.call(lambda s3: s3.create_bucket(Bucket="filler"))
        for number in range(5):
            self.call(lambda s3: s3.put_object(Bucket="filler", Key=str(number), Body=bytes(16_000)))

    def write(self, number, value):
        self.call(
            lambda s3: s3.put_object(Bucket=BUCKET, Key=f"{MARKER}/{number}", Body=value, Metadata={"note": MARKER})
        )

    def delete(self, number):
        self.call(lambda s3: s3.delete_object(Bucket=BUCKET, Key=f"{MARKER}/{number}"))

    def store_and_drop(self, value):
        s3, upload = self.clients[0], {"Bucket": BUCKET, "Key": "aborted"}
        upload["UploadId"] = s3.create_multipart_upload(**upload, Metadata={"note": value[:100]})["UploadId"]
        for number, part in enumerate([value, value[:100]], 1):
            s3.upload_part(**upload, PartNumber=number, Body=part)
        yield
        s3.abort_multipart_upload(**upload)

    def read(self):
        for key in self.call(lambda s3: s3_checks.keys(s3, BUCKET)):
            yield int(key.split("/")[1]), self.call(lambda s3: s3_checks.read(s3, BUCKET, key)).decode()
