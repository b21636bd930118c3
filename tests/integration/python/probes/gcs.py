"""Stores items as objects, with google-cloud-storage."""

import contextlib

import requests
from google.api_core.exceptions import Conflict
from google.auth.credentials import AnonymousCredentials
from google.cloud import storage
from google.oauth2.credentials import Credentials

from probes import MARKER, TIMEOUT_S, BalancedProbe, bucket_name

BUCKET = bucket_name("gcs")
ONCE = {"retry": None, "timeout": TIMEOUT_S}


class Probe(BalancedProbe):
    unreachable = requests.ConnectionError

    def connect(self, address, login):
        credentials = Credentials(":".join(login)) if login else AnonymousCredentials()
        return storage.Client("any", credentials, client_options={"api_endpoint": f"http://{address}"})

    def create(self):
        with contextlib.suppress(Conflict):
            self.call(lambda gcs: gcs.create_bucket(BUCKET, **ONCE))

    def write(self, number, value):
        def upload(gcs):
            blob = gcs.bucket(BUCKET).blob(f"{MARKER}/{number}")
            blob.metadata = {"note": MARKER}
            blob.upload_from_string(value, **ONCE)

        self.call(upload)

    def delete(self, number):
        self.call(lambda gcs: gcs.bucket(BUCKET).delete_blob(f"{MARKER}/{number}", **ONCE))

    def read(self):
        for key in self.call(lambda gcs: [blob.name for blob in gcs.list_blobs(BUCKET, **ONCE)]):
            yield int(key.split("/")[1]), self.call(lambda gcs: gcs.bucket(BUCKET).blob(key).download_as_text(**ONCE))
