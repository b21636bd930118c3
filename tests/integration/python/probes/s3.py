"""Stores items as objects, with boto3."""

import s3_checks
from botocore.exceptions import EndpointConnectionError
from probes import MARKER, TIMEOUT_S

# The name of a bucket cannot contain an underscore.
BUCKET = MARKER.replace("_", "-")


class Probe:
    def __init__(self, addresses, login):
        self.clients = [s3_checks.client(address, login, connect_timeout=TIMEOUT_S, read_timeout=TIMEOUT_S)
                        for address in addresses]

    def call(self, operation):
        """Turns to the next node after an error, as a load balancer would. A client of S3 knows only one address."""
        for untried in reversed(range(len(self.clients))):
            try:
                return operation(self.clients[0])
            except Exception as error:
                self.clients = self.clients[1:] + self.clients[:1]
                if not (untried and isinstance(error, EndpointConnectionError)):
                    raise

    def create(self):
        self.call(lambda s3: s3.create_bucket(Bucket=BUCKET))

    def write(self, number, value):
        self.call(lambda s3: s3.put_object(Bucket=BUCKET, Key=f"{MARKER}/{number}", Body=value, Metadata={"note": MARKER}))

    def read(self):
        for key in self.call(lambda s3: s3_checks.keys(s3, BUCKET)):
            yield int(key.split("/")[1]), self.call(lambda s3: s3_checks.read(s3, BUCKET, key)).decode()

    def close(self):
        for s3 in self.clients:
            s3.close()
