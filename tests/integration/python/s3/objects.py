"""Uses the operations of S3 with boto3. With `HOLDFAST_TLS`, it connects with TLS, where boto3 sends checksums in
trailers."""

import base64
import datetime
import hashlib
import io
import os
import urllib.request
import zlib

import boto3.s3.transfer

from helpers import s3_checks
from helpers.checks import expect, say
from helpers.s3_checks import data, fails, keys, read

MIB = 1 << 20
CA_FILE = os.environ.get("HOLDFAST_TLS") and os.environ["HOLDFAST_TLS"] + "/ca.pem"
# The checksums of the text 123456789, for the algorithms that boto3 cannot compute by itself.
CHECK_VALUES = {
    "CRC32C": "e3069283",
    "CRC64NVME": "ae8b14860a799888",
    "MD5": "25f9e794323b453885f5181f1b624d0b",
    "XXHASH64": "8cb841db40e6ae83",
    "XXHASH3": "72dcb18b67a17dff",
    "XXHASH128": "33119477ede5dcd5e9716427681d5860",
}
s3 = s3_checks.client(ca_file=CA_FILE)


def sizes_and_ranges(bucket):
    for size in [0, 1, 16 << 10, (16 << 10) + 1, 65_536, 65_537, 3 * MIB + 5]:
        body = data(size, size)
        stored = s3.put_object(Bucket=bucket, Key="file", Body=body, ContentType="a/b", Metadata={"colour": "red"})
        expect(stored["ETag"], f'"{hashlib.md5(body).hexdigest()}"')
        head = s3.head_object(Bucket=bucket, Key="file")
        expect((head["ContentLength"], head["ContentType"], head["Metadata"]), (size, "a/b", {"colour": "red"}))
        expect(read(s3, bucket, "file"), body)
    for text, wanted in [
        ("0-0", body[:1]),
        ("65530-70000", body[65530:70001]),
        ("-7", body[-7:]),
        ("3145728-", body[3 * MIB :]),
    ]:
        expect(read(s3, bucket, "file", Range=f"bytes={text}"), wanted, text)
    fails("InvalidRange", s3.get_object, Bucket=bucket, Key="file", Range=f"bytes={len(body)}-")
    fails("BucketNotEmpty", s3.delete_bucket, Bucket=bucket)
    s3.delete_object(Bucket=bucket, Key="file")
    fails("NoSuchKey", s3.get_object, Bucket=bucket, Key="file")
    s3.delete_bucket(Bucket=bucket)
    fails("NoSuchBucket", s3.list_objects_v2, Bucket=bucket)


def checksums(bucket):
    for algorithm in ["CRC32", "SHA1", "SHA256", "SHA512"]:
        name = f"Checksum{algorithm}"
        stored = s3.put_object(Bucket=bucket, Key="file", Body=data(1, 100_000), ChecksumAlgorithm=algorithm)
        expect(s3.head_object(Bucket=bucket, Key="file", ChecksumMode="ENABLED")[name], stored[name])
    for name, digits in CHECK_VALUES.items():
        claim = {f"Checksum{name}": base64.b64encode(bytes.fromhex(digits)).decode()}
        s3.put_object(Bucket=bucket, Key="file", Body=b"123456789", **claim)
        fails("BadDigest", s3.put_object, Bucket=bucket, Key="bad", Body=b"12345678", **claim)
    fails("BadDigest", s3.put_object, Bucket=bucket, Key="bad", Body=data(1, 100_000), ChecksumCRC32="AAAAAA==")
    expect(keys(s3, bucket), ["file"])


def odd_keys(bucket):
    names = ["a", "a/", "a//b", "a/b", "a.b", "a0", "../x", "/lead", "sp ace+%&?#", "é" * 512, "a/b/c/d"]
    for name in names:
        s3.put_object(Bucket=bucket, Key=name, Body=name)
    for page_size in [1, 3, 1000]:
        expect(keys(s3, bucket, PaginationConfig={"PageSize": page_size}), sorted(names, key=str.encode))
    expect([read(s3, bucket, name).decode() for name in names], names)
    page = s3.list_objects(Bucket=bucket, Prefix="a/", Delimiter="/")
    expect(
        ([it["Key"] for it in page["Contents"]], [it["Prefix"] for it in page["CommonPrefixes"]]),
        (["a/", "a/b"], ["a//", "a/b/"]),
    )
    fails("KeyTooLongError", s3.put_object, Bucket=bucket, Key="k" * 1025)
    expect(
        len(s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": name} for name in names]})["Deleted"]),
        len(names),
    )
    expect(keys(s3, bucket), [])


def multipart_uploads(bucket):
    body = data(2, 11 * MIB)
    config = boto3.s3.transfer.TransferConfig(multipart_threshold=MIB, multipart_chunksize=5 * MIB)
    with boto3.s3.transfer.create_transfer_manager(s3, config) as manager:
        manager.upload(io.BytesIO(body), bucket, "large").result()
    assert s3.head_object(Bucket=bucket, Key="large")["ETag"].endswith('-3"')
    expect(read(s3, bucket, "large"), body)
    expect(read(s3, bucket, "large", PartNumber=3), body[10 * MIB :])
    whole = s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/large")["CopyObjectResult"]["ChecksumCRC32"]
    expect(base64.b64decode(whole), zlib.crc32(body).to_bytes(4, "big"))
    upload = {
        "Bucket": bucket,
        "Key": "joined",
        "UploadId": s3.create_multipart_upload(Bucket=bucket, Key="joined")["UploadId"],
    }
    copied = s3.upload_part_copy(
        **upload, PartNumber=1, CopySource=f"{bucket}/large", CopySourceRange=f"bytes=7-{5 * MIB + 6}"
    )
    tags = [copied["CopyPartResult"]["ETag"]] + [
        s3.upload_part(**upload, PartNumber=n, Body=b"end")["ETag"] for n in (2, 3)
    ]
    parts = lambda *numbers: {"Parts": [{"PartNumber": number, "ETag": tags[number - 1]} for number in numbers]}
    expect([part["Size"] for part in s3.list_parts(**upload)["Parts"]], [5 * MIB, 3, 3])
    expect([it["Key"] for it in s3.list_multipart_uploads(Bucket=bucket)["Uploads"]], ["joined"])
    fails("InvalidArgument", s3.upload_part, **upload, PartNumber=10_001)
    fails("EntityTooSmall", s3.complete_multipart_upload, **upload, MultipartUpload=parts(2, 3))
    fails("InvalidPartOrder", s3.complete_multipart_upload, **upload, MultipartUpload=parts(3, 1))
    s3.complete_multipart_upload(**upload, MultipartUpload=parts(1, 3))
    expect(read(s3, bucket, "joined"), body[7 : 5 * MIB + 7] + b"end")
    s3.complete_multipart_upload(**upload, MultipartUpload=parts(1, 3))
    fails("NoSuchUpload", s3.complete_multipart_upload, **upload, MultipartUpload=parts(2, 3))
    fails("NoSuchUpload", s3.list_parts, **upload)


def conditions(bucket):
    place = {"Bucket": bucket, "Key": "lock"}
    first = s3.put_object(**place, Body=b"1", IfNoneMatch="*")["ETag"]
    fails("PreconditionFailed", s3.put_object, **place, Body=b"2", IfNoneMatch="*")
    second = s3.put_object(**place, Body=b"2", IfMatch=first)["ETag"]
    for operation in [s3.put_object, s3.delete_object, s3.get_object]:
        fails("PreconditionFailed", operation, **place, IfMatch=first)
    fails("304", s3.get_object, **place, IfNoneMatch=second)
    s3.delete_object(**place, IfMatch=second)
    fails("NoSuchKey", s3.put_object, **place, IfMatch=second)


def copies_and_tags(bucket):
    body = data(3, 200_000)
    s3.put_object(Bucket=bucket, Key="source", Body=body, Metadata={"a": "1"}, Tagging="team=blue")
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/source")
    s3.copy_object(
        Bucket=bucket, Key="other", CopySource=f"{bucket}/source", MetadataDirective="REPLACE", Metadata={"b": "2"}
    )
    fails("InvalidRequest", s3.copy_object, Bucket=bucket, Key="source", CopySource=f"{bucket}/source")
    s3.delete_object(Bucket=bucket, Key="source")
    expect([s3.head_object(Bucket=bucket, Key=key)["Metadata"] for key in ["copy", "other"]], [{"a": "1"}, {"b": "2"}])
    expect(read(s3, bucket, "copy"), body)
    expect(s3.get_object_tagging(Bucket=bucket, Key="copy")["TagSet"], [{"Key": "team", "Value": "blue"}])
    s3.delete_object_tagging(Bucket=bucket, Key="copy")
    expect(s3.get_object_tagging(Bucket=bucket, Key="copy")["TagSet"], [])


def versions(bucket):
    place = {"Bucket": bucket, "Key": "file"}
    s3.put_object(**place, Body=b"0")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    first, second = (s3.put_object(**place, Body=body)["VersionId"] for body in [b"1", b"2"])
    marker = s3.delete_object(**place)["VersionId"]
    expect(keys(s3, bucket), [])
    listed = s3.list_object_versions(Bucket=bucket)
    expect([it["VersionId"] for it in listed["DeleteMarkers"] + listed["Versions"]], [marker, second, first, "null"])
    expect([read(s3, bucket, "file", VersionId=version) for version in ["null", first]], [b"0", b"1"])
    for version in [marker, second]:
        s3.delete_object(**place, VersionId=version)
    expect(read(s3, bucket, "file"), b"1")


def object_lock(bucket):
    place, now = {"Bucket": bucket, "Key": "file"}, datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0)
    retention = lambda mode, days: {"Mode": mode, "RetainUntilDate": now + datetime.timedelta(days=days)}
    versioning = lambda status: {"Bucket": bucket, "VersioningConfiguration": {"Status": status}}
    settings = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 2}}}
    fails("InvalidRequest", s3.put_object, **place, ObjectLockLegalHoldStatus="ON")
    fails("InvalidBucketState", s3.put_object_lock_configuration, Bucket=bucket, ObjectLockConfiguration=settings)
    s3.put_bucket_versioning(**versioning("Enabled"))
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=settings)
    expect(s3.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"], settings)
    fails("InvalidBucketState", s3.put_bucket_versioning, **versioning("Suspended"))

    version = place | {"VersionId": s3.put_object(**place, Body=b"1")["VersionId"]}
    expect((s3.head_object(**place)["ObjectLockRetainUntilDate"] - now).days, 2)
    s3.delete_object(**place)
    fails("AccessDenied", s3.delete_object, **version)
    fails("AccessDenied", s3.put_object_retention, **version, Retention=retention("GOVERNANCE", 1))
    s3.put_object_retention(**version, Retention=retention("COMPLIANCE", 1), BypassGovernanceRetention=True)
    for weaker in [{}, retention("GOVERNANCE", 9), retention("COMPLIANCE", 0.5)]:
        fails("AccessDenied", s3.put_object_retention, **version, Retention=weaker, BypassGovernanceRetention=True)
    fails("AccessDenied", s3.delete_object, **version, BypassGovernanceRetention=True)
    s3.put_object_retention(**version, Retention=retention("COMPLIANCE", 3))
    expect(s3.get_object_retention(**version)["Retention"], retention("COMPLIANCE", 3))

    copy = place | {
        "VersionId": s3.copy_object(**place, CopySource=version, ObjectLockLegalHoldStatus="ON")["VersionId"]
    }
    expect(s3.get_object_legal_hold(**copy)["LegalHold"], {"Status": "ON"})
    fails("AccessDenied", s3.delete_object, **copy, BypassGovernanceRetention=True)
    s3.put_object_legal_hold(**copy, LegalHold={"Status": "OFF"})
    s3.delete_object(**copy, BypassGovernanceRetention=True)

    upload = place | {"UploadId": s3.create_multipart_upload(**place, ObjectLockLegalHoldStatus="ON")["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"1")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    expect(
        [s3.head_object(**place)[name] for name in ["ObjectLockMode", "ObjectLockLegalHoldStatus"]],
        ["GOVERNANCE", "ON"],
    )
    fails(
        "InvalidArgument",
        s3.put_object,
        **place,
        ObjectLockMode="COMPLIANCE",
        ObjectLockRetainUntilDate=now.replace(year=2020),
    )


def expiry_rules(bucket):
    rule = {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 7}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    expect(s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"], [rule])
    s3.delete_bucket_lifecycle(Bucket=bucket)
    fails("NoSuchLifecycleConfiguration", s3.get_bucket_lifecycle_configuration, Bucket=bucket)


def missing_protections(bucket):
    place = {"Bucket": bucket, "Key": "file"}
    fails("NotImplemented", s3.put_object, **place, SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
    fails("NotImplemented", s3.put_object, **place, ServerSideEncryption="AES256")
    fails("AccessControlListNotSupported", s3.put_object, **place, ACL="public-read")
    fails("NotImplemented", s3.put_bucket_website, Bucket=bucket, WebsiteConfiguration={})
    expect(keys(s3, bucket), [])


def browsers(bucket):
    s3.put_object(Bucket=bucket, Key="page", Body=b"<script></script>", ContentType="text/html")
    with urllib.request.urlopen(f"http://{s3_checks.address()}/{bucket}/page") as page:
        expect(page.headers["content-security-policy"].split()[0], "sandbox")
    expect(s3_checks.send("GET", "/page", {"host": f"{bucket}.localhost"}).status, 200, "a virtual host")
    expect(s3_checks.send("GET", f"/{bucket}/page", {"host": "evil.example"}).status, 403, "a foreign name")
    for origin in ["null", "https://app.example"]:
        s3_checks.check_error(s3_checks.send("GET", f"/{bucket}/page", {"origin": origin}), 403, "AccessForbidden")
    s3.put_bucket_cors(
        Bucket=bucket,
        CORSConfiguration={"CORSRules": [{"AllowedOrigins": ["https://*.example"], "AllowedMethods": ["GET"]}]},
    )
    for method, status in [("GET", 200), ("PUT", 403)]:
        asked = {"origin": "https://app.example", "access-control-request-method": method}
        expect(s3_checks.send("OPTIONS", f"/{bucket}/page", asked).status, status, method)
    allowed = s3_checks.send("GET", f"/{bucket}/page", {"origin": "https://app.example"})
    expect((allowed.status, allowed.headers["access-control-allow-origin"]), (200, "https://app.example"))


for test in [
    sizes_and_ranges,
    checksums,
    odd_keys,
    multipart_uploads,
    conditions,
    copies_and_tags,
    versions,
    object_lock,
    expiry_rules,
    missing_protections,
] + ([] if CA_FILE else [browsers]):
    name = test.__name__.replace("_", "-")
    s3.create_bucket(Bucket=name)
    test(name)
say("done")
