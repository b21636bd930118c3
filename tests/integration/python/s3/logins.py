"""Tests signatures, grants and bad requests. The argument is the secret of the users `admin`, `ann` and `bob`.

`ann` may read and write the keys of the bucket `team` that begin with `ann/`."""

import base64
import datetime
import hashlib
import json
import socket
import sys
import time
from unittest import mock

import urllib3

from helpers.checks import expect, say
from helpers.s3_checks import begin, check_error, client, data, fails, keys, read, send, signed

ADMIN, ANN = ("admin", sys.argv[1]), ("ann", sys.argv[1])
admin, ann = client(login=ADMIN), client(login=ANN)
admin.create_bucket(Bucket="team")
admin.create_bucket(Bucket="other")
admin.put_object(Bucket="team", Key="secret", Body=b"secret")


def answer(connection):
    response = connection.getresponse()
    response.body = response.read()
    return response


def refusals_before_the_body():
    length = {"content-length": str(1 << 30)}
    an_hour_ago = datetime.datetime.now(datetime.timezone.utc).replace(tzinfo=None) - datetime.timedelta(hours=1)
    with mock.patch("botocore.auth.get_current_datetime", return_value=an_hour_ago):
        old = signed("PUT", "/team/x", ADMIN, length)
    for headers, code in [
        (length, "AccessDenied"),
        (old, "RequestTimeTooSkewed"),
        (signed("PUT", "/team/x", ("admin", "wrong"), length), "SignatureDoesNotMatch"),
        (signed("PUT", "/team/x", ("nobody", "wrong"), length), "InvalidAccessKeyId"),
        (signed("PUT", "/team/y", ADMIN, length), "SignatureDoesNotMatch"),
        (signed("PUT", "/team/x", ANN, length), "AccessDenied"),
    ]:
        check_error(answer(begin("PUT", "/team/x", headers)), 403, code)


def grants():
    ann.put_object(Bucket="team", Key="ann/file", Body=b"mine")
    expect((read(ann, "team", "ann/file"), keys(ann, "team", Prefix="ann/")), (b"mine", ["ann/file"]))
    for operation in [
        ann.get_object,
        ann.put_object,
        ann.delete_object,
        ann.get_object_tagging,
        ann.create_multipart_upload,
    ]:
        fails("AccessDenied", operation, Bucket="team", Key="secret")
    for operation in [ann.list_objects_v2, ann.list_object_versions, ann.delete_bucket, ann.delete_bucket_policy]:
        fails("AccessDenied", operation, Bucket="team")
    fails("AccessDenied", ann.create_bucket, Bucket="new")
    fails("AccessDenied", ann.copy_object, Bucket="team", Key="ann/stolen", CopySource="team/secret")
    deleted = ann.delete_objects(Bucket="team", Delete={"Objects": [{"Key": "secret"}, {"Key": "ann/file"}]})
    expect(
        ([it["Key"] for it in deleted["Deleted"]], [it["Code"] for it in deleted["Errors"]]),
        (["ann/file"], ["AccessDenied"]),
    )
    assert "other" not in [bucket["Name"] for bucket in ann.list_buckets()["Buckets"]]


def presigned_requests():
    for version in ["s3v4", "s3"]:
        signer = client(login=ANN, signature_version=version)
        url = lambda operation, seconds: signer.generate_presigned_url(
            operation, {"Bucket": "team", "Key": "ann/a b"}, seconds
        )
        expect(urllib3.request("PUT", url("put_object", 600), body=version).status, 200, version)
        expect(urllib3.request("GET", url("get_object", 600)).data.decode(), version)
        expect(urllib3.request("DELETE", url("get_object", 600)).status, 403)
        expired = url("get_object", 1)
        time.sleep(2.1)
        expect(urllib3.request("GET", expired).status, 403)
        form = signer.generate_presigned_post(
            "team", "ann/${filename}", Conditions=[["content-length-range", 1, 100_000]]
        )
        post = lambda size, **fields: urllib3.request(
            "POST", form["url"], fields=form["fields"] | fields | {"file": ("form", data(1, size))}
        )
        expect([post(100_001).status, post(5, key="secret").status, post(100_000).status], [400, 403, 204], version)
        expect(read(ann, "team", "ann/form"), data(1, 100_000))


def changed_presigned_requests():
    def path(version, operation, **parameters):
        url = client(login=ADMIN, signature_version=version).generate_presigned_url(
            operation, {"Bucket": "team"} | parameters
        )
        return "/" + url.split("/", 3)[3]

    one_version = path("s3", "get_object", Key="secret", ResponseContentDisposition="inline", VersionId="null")
    expect(send("GET", one_version).status, 200)
    expect(
        send("GET", one_version.replace("&versionId=null", "").replace("=inline", "=inline%26versionId%3Dnull")).status,
        403,
    )
    image = path("s3", "put_object", Key="image", ContentType="image/png")
    expect(send("PUT", image, {"content-type": "image/png"}).status, 200)
    expect(send("PUT", image, {"content-type": "image/png", "Content-Type": "text/html"}).status, 403)
    for subresource in ["legal-hold", "retention", "tagging"]:
        check_error(send("PUT", f"{image}&{subresource}", {"content-type": "image/png"}), 403, "SignatureDoesNotMatch")
    check_error(
        send("PUT", path("s3", "put_object", Key="sum", ChecksumCRC32="NhCmhg=="), body=b"other"), 400, "BadDigest"
    )


def deletions_by_other_means():
    """`bob` may alter and drop the bucket, but may not write."""
    bob = client(login=("bob", sys.argv[1]))
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    fails(
        "AccessDenied", bob.put_bucket_lifecycle_configuration, Bucket="team", LifecycleConfiguration={"Rules": [rule]}
    )
    fails("AccessDenied", bob.delete_object, Bucket="team", Key="secret", VersionId="null")
    fails("AccessDenied", ann.delete_object, Bucket="team", Key="ann/form", VersionId="null")
    bad = b"<Rules><Rule><Status>Enabled</Status><Filter>logs/</Filter><Expiration><Days>1</Days></Expiration></Rule></Rules>"
    check_error(send("PUT", "/team?lifecycle", signed("PUT", "/team?lifecycle", ADMIN), bad), 400, "MalformedXML")


def locks():
    """Setting a lock needs ALTER, and bypassing one needs AUTHORIZE. `bob` has all other permissions on `vault`."""
    bob, place = client(login=("bob", sys.argv[1])), {"Bucket": "vault", "Key": "file"}
    fails("AccessDenied", ann.put_object, Bucket="team", Key="ann/held", ObjectLockLegalHoldStatus="ON")
    fails("AccessDenied", ann.put_object_legal_hold, Bucket="team", Key="ann/form", LegalHold={"Status": "ON"})
    admin.create_bucket(Bucket="vault", ObjectLockEnabledForBucket=True)
    stored = bob.put_object(**place, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate="2999-01-01")
    bypass = place | {"VersionId": stored["VersionId"], "BypassGovernanceRetention": True}
    fails("AccessDenied", bob.delete_object, **bypass)
    fails("AccessDenied", bob.put_object_retention, **bypass, Retention={})
    admin.delete_object(**bypass)


def public_reads():
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::other/*"}
    policy = lambda **changes: json.dumps({"Version": "2012-10-17", "Statement": [statement | changes]})
    admin.put_object(Bucket="other", Key="logo", Body=b"logo")
    expect(send("GET", "/other/logo").status, 403)
    admin.put_bucket_policy(Bucket="other", Policy=policy())
    expect(send("GET", "/other/logo").body, b"logo")
    expect(
        [send(*request).status for request in [("PUT", "/other/logo"), ("GET", "/other"), ("GET", "/team/secret")]],
        [403] * 3,
    )
    fails("MalformedPolicy", admin.put_bucket_policy, Bucket="other", Policy=policy(NotAction="s3:PutObject"))
    admin.delete_bucket_policy(Bucket="other")
    expect(send("GET", "/other/logo").status, 403)


def bad_bodies():
    put = lambda headers, body: send("PUT", "/team/bad", signed("PUT", "/team/bad", ADMIN, headers), body)
    for size in [10, 300_000]:
        body = data(size, size)
        check_error(put({"content-md5": base64.b64encode(bytes(16)).decode()}, body), 400, "BadDigest")
        check_error(put({"x-amz-content-sha256": hashlib.sha256().hexdigest()}, body), 400, "XAmzContentSHA256Mismatch")
        chunked = {
            "x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
            "x-amz-decoded-content-length": str(size),
        }
        chunk = lambda content: b"%x;chunk-signature=%s\r\n%s\r\n" % (len(content), b"0" * 64, content)
        check_error(put(chunked, chunk(body) + chunk(b"")), 400, "BadDigest")
        connection = begin("PUT", "/team/bad", signed("PUT", "/team/bad", ADMIN, {"content-length": str(size + 1)}))
        connection.send(body)
        connection.sock.shutdown(socket.SHUT_WR)
        check_error(answer(connection), 400, "IncompleteBody")
        fails("NoSuchKey", admin.get_object, Bucket="team", Key="bad")


def endless_requests():
    huge = lambda method, path: answer(
        begin(method, path, signed(method, path, ADMIN, {"content-length": str(1 << 40)}))
    )
    check_error(huge("PUT", "/team/x"), 400, "EntityTooLarge")
    check_error(huge("PUT", "/team?tagging"), 400, "MaxMessageLengthExceeded")
    check_error(send("PUT", "/team?tagging", signed("PUT", "/team?tagging", ADMIN), b"<a>" * 5000), 400, "MalformedXML")
    fails("MetadataTooLarge", admin.put_object, Bucket="team", Key="x", Metadata={"a": "b" * 3000})
    assert send("GET", "/team", {f"x-{number}": "y" * 100 for number in range(500)}).status in (400, 431)


for test in [
    refusals_before_the_body,
    grants,
    presigned_requests,
    changed_presigned_requests,
    deletions_by_other_means,
    locks,
    public_reads,
    bad_bodies,
    endless_requests,
]:
    test()
say("done")
