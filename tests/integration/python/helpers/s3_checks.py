"""Helpers of the programs that test S3: clients of boto3, requests without a client, and checks of errors."""

import base64
import functools
import hashlib
import http.client
import os
import random
import threading

import botocore.session
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from helpers.checks import expect, refused

# A server without logins accepts any key.
ANY_LOGIN = ("any", "any")
_session_lock = threading.Lock()


def content_md5(body):
    """Returns the header with the hash of a body, which DeleteObjects and uploads with a lock need."""
    return {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()}


@functools.cache
def _session():
    return botocore.session.get_session()


def address():
    return os.environ["HOLDFAST_S3"]


def client(at=None, login=None, ca_file=None, **config):
    """Returns a client that sends each request once. It uses TLS if it gets the certificate of an authority."""
    key, secret = login or ANY_LOGIN
    config = Config(**{"retries": {"total_max_attempts": 1}, "signature_version": "s3v4"} | config)
    url = f"{'https' if ca_file else 'http'}://{at or address()}"
    with _session_lock:
        return _session().create_client(
            "s3",
            "us-east-1",
            endpoint_url=url,
            verify=ca_file,
            config=config,
            aws_access_key_id=key,
            aws_secret_access_key=secret,
        )


def data(seed, size):
    return random.Random(seed).randbytes(size)


def read(s3, bucket, key, **options):
    return s3.get_object(Bucket=bucket, Key=key, **options)["Body"].read()


def keys(s3, bucket, **options):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, **options)
    return [entry["Key"] for page in pages for entry in page.get("Contents", [])]


def code_of(error):
    return error.response["Error"]["Code"]


def fails(code, call, **arguments):
    """Checks that an operation fails with this code of S3."""
    expect(code_of(refused(lambda: call(**arguments), ClientError)), code, f"the error of {call.__name__}")


def signed(method, path, login, headers=None, at=None):
    """Returns the headers of a request whose signature leaves the body out."""
    request = AWSRequest(method, f"http://{at or address()}{path}", headers or {})
    request.context["client_config"] = Config(s3={"payload_signing_enabled": False})
    signer = S3SigV4Auth(Credentials(*login), "s3", "us-east-1")
    signer.payload = lambda _: (headers or {}).get("x-amz-content-sha256", "UNSIGNED-PAYLOAD")
    signer.add_auth(request)
    return dict(request.headers)


def begin(method, path, headers, at=None):
    """Sends the head of a request, and returns the connection."""
    connection = http.client.HTTPConnection(at or address(), timeout=60)
    connection.putrequest(method, path, skip_host="host" in headers, skip_accept_encoding=True)
    for name, value in headers.items():
        connection.putheader(name, value)
    connection.endheaders()
    return connection


def send(method, path, headers=None, body=b"", at=None):
    """Sends a request without a client library. Returns the response, with its bytes in `body`."""
    connection = begin(method, path, {"content-length": len(body)} | (headers or {}), at)
    try:
        connection.send(body)
    except ConnectionError:
        # The server may answer and close before it has the whole body.
        pass
    response = connection.getresponse()
    response.body = response.read()
    connection.close()
    return response


def check_error(response, status, code):
    expect((response.status, f"<Code>{code}</Code>".encode() in response.body), (status, True), response.body)
