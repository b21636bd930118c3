"""Tests the XML API of GCS with Google's Python client, with boto3, and with raw requests.

With a password as its argument, the program tests signatures and grants instead. The users `admin` and `granted` have
access keys with that secret, and `granted` may read and write `shared/granted/*`."""

import base64
import datetime
import hashlib
import hmac
import json
import os
import sys
import tempfile
from email.utils import formatdate
from urllib.parse import quote, urlencode
from xml.etree import ElementTree

import google_crc32c
import requests
from cryptography.hazmat.primitives.asymmetric import rsa
from google.auth.crypt import RSASigner
from google.cloud import storage
from google.cloud.storage import transfer_manager
from google.oauth2.service_account import Credentials

from helpers import s3_checks
from helpers.checks import expect, say

SECRET = sys.argv[1] if sys.argv[1:] else None
ADDRESS = os.environ["HOLDFAST_GCS"]
ORIGIN = os.environ["STORAGE_EMULATOR_HOST"] = f"http://{ADDRESS}"
CONTENT, PART = s3_checks.data(1, 700), 5 << 20
ACCOUNT = Credentials(RSASigner(rsa.generate_private_key(65537, 2048)), "tests@example.com", "")
SIGNING = {"expiration": datetime.timedelta(minutes=5), "credentials": ACCOUNT}
gcs = storage.Client()
bucket = gcs.bucket("xml")


def send(status, method, path, code=None, **options):
    """Sends a request, and checks its status and the code of its error."""
    response = requests.request(method, path if "://" in path else ORIGIN + path, **options)
    expect(response.status_code, status, f"{method} {path} gives {response.text[:300]}")
    assert code is None or f"<Code>{code}</Code>" in response.text, response.text
    return response


def crc32c(content):
    return base64.b64encode(google_crc32c.value(content).to_bytes(4, "big")).decode()


def md5(content):
    return base64.b64encode(hashlib.md5(content).digest()).decode()


def objects():
    send(200, "PUT", "/xml", headers={"x-goog-project-id": "any"})
    new = {"x-goog-if-generation-match": "0", "x-goog-meta-colour": "red", "content-type": "text/plain"}
    written = send(200, "PUT", "/xml/a%20b/c", data=CONTENT, headers=new).headers
    blob = bucket.get_blob("a b/c")
    expect(
        (blob.generation, blob.crc32c, blob.metadata, blob.content_type),
        (int(written["x-goog-generation"]), crc32c(CONTENT), {"colour": "red"}, "text/plain"),
    )
    expect(written["x-goog-hash"], f"crc32c={blob.crc32c}, md5={blob.md5_hash}")
    for status, code, headers in [
        (412, "PreconditionFailed", new),
        (400, "BadDigest", {"x-goog-hash": f"crc32c={blob.crc32c}"}),
        (400, "BadDigest", {"x-goog-hash": f"md5={blob.md5_hash}"}),
        (400, "EntityTooLarge", {"x-goog-content-length-range": "0,4"}),
        (400, "AccessControlListNotSupported", {"x-goog-acl": "public-read"}),
        (501, "NotImplemented", {"x-goog-encryption-kms-key-name": "key"}),
        (501, "NotImplemented", {"x-goog-copy-source": "xml/a%20b/c", "x-goog-copy-source-generation": "1"}),
    ]:
        assert "<Details>" in send(status, "PUT", "/xml/a%20b/c", code, data=b"other", headers=headers).text
    send(200, "PUT", "/xml/copy", headers={"x-goog-copy-source": "xml/a%20b/c", "x-goog-if-generation-match": "0"})
    copy = send(200, "GET", "/xml/copy")
    expect((copy.content, copy.headers["x-goog-meta-colour"]), (CONTENT, "red"))
    send(304, "GET", "/xml/copy", headers={"if-modified-since": copy.headers["last-modified"]})
    send(412, "GET", "/xml/copy", headers={"if-unmodified-since": formatdate(1e9, usegmt=True)})
    assert "<Key>copy</Key>" in send(200, "GET", "/xml?list-type=2&prefix=co").text
    send(412, "DELETE", "/xml/copy", "PreconditionFailed", headers={"x-goog-if-generation-match": "1"})
    send(404, "DELETE", "/xml/copy?generation=1", "NoSuchKey")
    send(204, "DELETE", "/xml/copy")
    send(404, "DELETE", "/xml/copy", "NoSuchKey")


def versions():
    versioned = gcs.bucket("versions")
    versioned.versioning_enabled = True
    versioned.create()
    written = [send(200, "PUT", "/versions/key", data=content).headers["x-goog-generation"] for content in ["a", "b"]]
    send(204, "DELETE", "/versions/key")
    listed, query = [], {"max-keys": 1}
    while query:
        page = ElementTree.fromstring(send(200, "GET", "/versions?versions", params=query).text)
        listed += [generation.text for generation in page.iterfind("{*}Version/{*}Generation")]
        markers = {
            "marker": page.findtext("{*}NextMarker"),
            "generation-marker": page.findtext("{*}NextGenerationMarker"),
        }
        query = markers["marker"] and query | markers
    expect(sorted(listed), written)
    send(409, "DELETE", "/versions", "BucketNotEmpty")
    for generation in listed:
        send(204, "DELETE", f"/versions/key?generation={generation}")
    for setting in [
        "billing",
        "cors",
        "defaultObjectAcl",
        "encryptionConfig",
        "lifecycle",
        "storageClass",
        "tagging",
        "websiteConfig",
    ]:
        send(200, "GET", f"/versions/?{setting}")
    send(204, "DELETE", "/versions/")


def multipart_upload():
    content = s3_checks.data(2, PART + 1000)
    blob = bucket.blob("parts")
    blob.metadata, blob.storage_class = {"colour": "blue"}, "NEARLINE"
    with tempfile.NamedTemporaryFile() as file:
        file.write(content)
        file.flush()
        transfer_manager.upload_chunks_concurrently(file.name, blob, chunk_size=PART, worker_type="thread")
    blob = bucket.get_blob("parts")
    expect((blob.download_as_bytes(), blob.crc32c, blob.metadata), (content, crc32c(content), {"colour": "blue"}))
    expect(blob.storage_class, "NEARLINE")


def signed_urls():
    for version in ["v2", "v4"]:
        blob = bucket.blob(f"signed/{version}")
        url = lambda **options: blob.generate_signed_url(
            version=version, api_access_endpoint=ORIGIN, **SIGNING | options
        )
        send(200, "PUT", url(method="PUT"), data=b"old")
        begun = send(
            201,
            "POST",
            url(method="RESUMABLE", headers={"x-goog-meta-a": "b"}),
            headers={"x-goog-resumable": "start", "x-goog-meta-a": "b"},
        )
        send(200, "PUT", begun.headers["location"], data=CONTENT)
        read = send(200, "GET", url(response_disposition="attachment"))
        expect(
            (read.content, read.headers["content-disposition"], read.headers["x-goog-meta-a"]),
            (CONTENT, "attachment", "b"),
        )
    send(403, "GET", blob.generate_signed_url(1, ORIGIN, credentials=ACCOUNT), "AccessDenied")
    form = gcs.generate_signed_post_policy_v4("xml", "form", fields={"x-goog-meta-a": "b"}, **SIGNING)
    send(204, "POST", "/xml/", data=form["fields"], files={"file": CONTENT})
    expect((bucket.get_blob("form").metadata, bucket.get_blob("form").crc32c), ({"a": "b"}, crc32c(CONTENT)))


def browsers():
    page = {"origin": "https://app.example"}
    send(403, "GET", "/xml/form", headers=page)
    rule = {"AllowedOrigins": [page["origin"]], "AllowedMethods": ["GET", "PUT"]}
    s3_checks.client().put_bucket_cors(Bucket="xml", CORSConfiguration={"CORSRules": [rule]})
    for method in ["OPTIONS", "PUT", "GET"]:
        response = send(200, method, "/xml/form", headers=page | {"access-control-request-method": "PUT"})
        expect(response.headers["access-control-allow-origin"], page["origin"], method)
    send(200, "GET", "/storage/v1/b/xml/o/form", headers=page)
    send(403, "DELETE", "/storage/v1/b/xml/o/form", headers=page)


def objects_of_s3():
    s3_checks.send("PUT", "/xml/other", body=CONTENT)
    expect(send(200, "GET", "/xml/other").headers.get("x-goog-stored-content-encoding"), None, "without a CRC-32C")


def sign(text, day, secret):
    key = f"GOOG4{secret}".encode()
    for part in [day, "auto", "storage", "goog4_request", text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def signed(method, path, headers=None, user="granted", secret=SECRET):
    """Returns a URL with a signature of version 4, made with an HMAC key."""
    time, headers = datetime.datetime.now(datetime.UTC).strftime("%Y%m%dT%H%M%SZ"), {"host": ADDRESS} | (headers or {})
    scope, names = f"{time[:8]}/auto/storage/goog4_request", ";".join(sorted(headers))
    query = urlencode(
        {
            "X-Goog-Algorithm": "GOOG4-HMAC-SHA256",
            "X-Goog-Credential": f"{user}/{scope}",
            "X-Goog-Date": time,
            "X-Goog-Expires": 60,
            "X-Goog-SignedHeaders": names,
        },
        quote_via=quote,
    )
    lines = [
        method,
        path,
        query,
        *(f"{name}:{headers[name]}" for name in sorted(headers)),
        "",
        names,
        "UNSIGNED-PAYLOAD",
    ]
    text = "\n".join(["GOOG4-HMAC-SHA256", time, scope, hashlib.sha256("\n".join(lines).encode()).hexdigest()])
    return f"{path}?{query}&X-Goog-Signature={sign(text, time[:8], secret)}"


def signed_in_version_2(method, path):
    date = formatdate(usegmt=True)
    value = hmac.digest(SECRET.encode(), f"{method}\n\n\n{date}\n{path}".encode(), "sha1")
    return {"date": date, "authorization": f"GOOG1 granted:{base64.b64encode(value).decode()}"}


def signatures_and_grants():
    admin, token = s3_checks.client(ADDRESS, ("admin", SECRET)), {"authorization": f"Bearer granted:{SECRET}"}
    admin.create_bucket(Bucket="shared")
    admin.put_object(Bucket="shared", Key="secret", Body=b"secret")
    given, start = "/shared/granted/file", {"x-goog-resumable": "start"}
    for method, status, headers in [("PUT", 200, {}), ("GET", 200, {}), ("POST", 201, start), ("DELETE", 204, {})]:
        send(status, method, signed(method, given, headers), headers=headers)
        send(403, method, signed(method, given, headers, secret="wrong"), "SignatureDoesNotMatch", headers=headers)
        send(403, method, signed(method, "/shared/secret", headers), "AccessDenied", headers=headers)
        send(403, method, "/shared/secret", "AccessDenied", headers=token | headers)
        send(401, method, given, "AuthenticationRequired", headers={"authorization": "Bearer wrong"} | headers)
    send(200, "PUT", given, data=CONTENT, headers=token)
    send(200, "GET", "/shared?prefix=granted/", headers=token)
    expect(send(200, "GET", given, headers=signed_in_version_2("GET", given)).content, CONTENT)
    send(404, "GET", f"{given}?generation=1", headers=signed_in_version_2("GET", given))
    limited = start | {"x-goog-content-length-range": "2,4", "x-goog-hash": "md5=" + md5(b"good")}
    begin = lambda status, more: send(status, "POST", signed("POST", f"{given}2", limited), headers=limited | more)
    begin(400, {"content-md5": md5(b"evil")})
    session = begin(201, {}).headers["location"]
    for status, content in [(400, b"too long"), (400, b"x"), (200, b"good")]:
        send(status, "PUT", session, data=content)
    new = s3_checks.signed("PUT", given, ("granted", SECRET), {"x-goog-if-generation-match": "0"}, ADDRESS)
    send(412, "PUT", given, headers=new)
    send(501, "PUT", f"http://{s3_checks.address()}{given}", headers=new | {"host": ADDRESS})
    send(403, "PUT", signed("PUT", "/shared/granted/copy"), headers={"x-goog-copy-source": given})
    send(201, "POST", signed("POST", given, start), headers=start | {"x-http-method-override": "DELETE"})
    # A second hash must not replace the signed one.
    hashed = s3_checks.signed(
        "PUT", given, ("granted", SECRET), {"x-amz-content-sha256": hashlib.sha256().hexdigest()}, ADDRESS
    )
    send(400, "PUT", given, data=b"forged", headers=hashed | {"x-goog-content-sha256": "UNSIGNED-PAYLOAD"})
    url = gcs.bucket("shared").blob("secret").generate_signed_url(version="v4", api_access_endpoint=ORIGIN, **SIGNING)
    assert "service accounts" in send(403, "GET", url).text
    send(403, "GET", given, "AccessDenied")
    public = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::shared/granted/*",
    }
    admin.put_bucket_policy(Bucket="shared", Policy=json.dumps({"Statement": [public]}))
    expect((send(200, "GET", given).content, s3_checks.read(admin, "shared", "secret")), (CONTENT, b"secret"))


for test in (
    [signatures_and_grants] if SECRET else [objects, versions, multipart_upload, signed_urls, browsers, objects_of_s3]
):
    test()
say("done")
