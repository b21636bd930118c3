"""Tests GCS with google-cloud-storage, and then with raw requests that no client sends.

With the arguments `logins` and a password, the program tests logins and grants of GCS and WebHDFS instead. The users
`admin` and `granted` have that password, and `granted` may read and write `shared/granted/*`."""

import base64
import contextlib
import gzip
import hashlib
import io
import json
import os
import re
import select
import sys
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote, urlsplit

import google_crc32c
from google.api_core.exceptions import Conflict, NotFound, NotModified, PreconditionFailed
from google.cloud import storage

from helpers import hdfs_checks, s3_checks
from helpers.checks import expect, refused, say
from helpers.s3_checks import data

PASSWORD = sys.argv[2] if sys.argv[1:2] == ["logins"] else None
ADDRESS = os.environ["HOLDFAST_GCS"]
os.environ["STORAGE_EMULATOR_HOST"] = f"http://{ADDRESS}"
CHUNK = 256 << 10
SMALL, LARGE = data(1, 700), data(2, 2 * CHUNK + 1000)
BUCKETS, UPLOAD = "/storage/v1/b", "/upload/storage/v1/b/objects/o?uploadType="
OBJECTS = f"{BUCKETS}/objects/o"
RELATED, MIXED = ({"content-type": f"multipart/{kind}; boundary=edge"} for kind in ["related", "mixed"])
gcs = storage.Client()
bucket = gcs.bucket("objects")


def put(key, content=SMALL, into=bucket, **options):
    blob = into.blob(key)
    blob.upload_from_string(content, **options)
    return blob


def read(key, **options):
    return bucket.blob(key).download_as_bytes(**options)


def names(prefix, **options):
    return [blob.name.removeprefix(prefix) for blob in bucket.list_blobs(prefix=prefix, **options)]


def base64_of(content):
    return base64.b64encode(content).decode()


def hashes(content):
    crc32c = google_crc32c.value(content).to_bytes(4, "big")
    return {"crc32c": base64_of(crc32c), "md5Hash": base64_of(hashlib.md5(content).digest())}


def check(key, content, has_md5=True):
    blob = bucket.get_blob(key)
    expect((read(key), blob.size), (content, len(content)), key)
    expect({"crc32c": blob.crc32c, "md5Hash": blob.md5_hash}, hashes(content) | ({} if has_md5 else {"md5Hash": None}))
    return blob


def send(status, method, path, body=b"", headers=None, at=ADDRESS):
    """Sends a raw request, and checks its status. A body that is not bytes is sent as JSON."""
    if not isinstance(body, bytes):
        body, headers = json.dumps(body).encode(), {"content-type": "application/json"} | (headers or {})
    response = s3_checks.send(method, path, headers, body, at)
    expect(response.status, status, f"{method} {path} {headers} gives {response.body[:300]}")
    return response


def fails(status, *request):
    """Checks that a raw request fails with an error in the format of GCS. Returns the message."""
    error = json.loads(send(status, *request).body)["error"]
    assert error["code"] == status and error["errors"][0]["reason"], error
    return error["message"]


def multipart(*parts):
    return b"".join(b"--edge\r\nContent-Type: %s\r\n\r\n%s\r\n" % part for part in parts) + b"--edge--\r\n"


def related(resource, content=SMALL):
    return multipart((b"application/json", json.dumps(resource).encode()), (b"text/plain", content))


def mixed(*requests):
    return multipart(*((b"application/http", f"{request} HTTP/1.1\r\n\r\n".encode()) for request in requests))


def batch_statuses(body, headers=None):
    response = send(200, "POST", "/batch/storage/v1", body, MIXED | (headers or {}))
    return [int(status) for status in re.findall(rb"HTTP/1.1 (\d+)", response.body)]


def buckets():
    gcs.create_bucket(bucket)
    made = gcs.bucket("made")
    made.labels = {"kept": "1", "removed": "2"}
    gcs.create_bucket(made)
    refused(lambda: gcs.create_bucket("made"), Conflict)
    expect([listed.name for listed in gcs.list_buckets(prefix="mad")], ["made"])
    assert {"made", "objects"} <= {listed.name for listed in gcs.list_buckets(page_size=1)}
    first, made.labels = made.metageneration, {"kept": "1", "added": "3"}
    made.patch(if_metageneration_match=first)
    expect((gcs.get_bucket("made").labels, made.metageneration), ({"kept": "1", "added": "3"}, first + 1))
    for call in [made.reload, made.patch, made.update, made.delete]:
        refused(lambda: call(if_metageneration_match=first), PreconditionFailed)
    refused(lambda: made.reload(if_metageneration_not_match=first + 1), NotModified)
    made.labels, made.versioning_enabled = {"only": "4"}, True
    made.update()
    made.reload()
    expect((made.labels, made.versioning_enabled), ({"only": "4"}, True))
    expect(json.loads(send(200, "GET", f"{BUCKETS}/made/storageLayout").body)["bucket"], "made")
    blob = put("file", into=made)
    refused(made.delete, Conflict)
    blob.delete()
    made.delete()
    for call in [made.reload, made.delete, lambda: put("file", into=made), lambda: list(made.list_blobs())]:
        refused(call, NotFound)


def uploads():
    for key, content in [("empty", b""), ("a b+c%2F?ü#", SMALL), ("o/compose", SMALL), ("large", LARGE)]:
        put(f"up/{key}", content)
        check(f"up/{key}", content)
    for content, size in [(LARGE, len(LARGE)), (LARGE, None), (LARGE[:CHUNK], None), (b"", None)]:
        blob = bucket.blob("up/resumable", chunk_size=CHUNK)
        blob.upload_from_file(io.BytesIO(content), size=size)
        check(blob.name, content)
    with blob.open("wb", chunk_size=CHUNK) as file:
        file.write(LARGE)
    check(blob.name, LARGE)
    send(200, "POST", f"{UPLOAD}media&name=up%2Fmedia", SMALL, {"content-type": "image/png"})
    expect(check("up/media", SMALL).content_type, "image/png")


def downloads():
    blob = put("down/file", LARGE)
    for start, end in [(0, 0), (CHUNK - 5, CHUNK + 5), (len(LARGE) - 1, len(LARGE) + 9)]:
        expect(read(blob.name, start=start, end=end), LARGE[start : end + 1], f"bytes {start} to {end}")
    expect((read(blob.name, start=CHUNK), read(blob.name, start=-10)), (LARGE[CHUNK:], LARGE[-10:]))
    downloaded = bucket.blob(blob.name)
    downloaded.download_as_bytes()
    expect((downloaded.md5_hash, downloaded.crc32c, downloaded.etag), (blob.md5_hash, blob.crc32c, blob.etag))
    for path in [f"{OBJECTS}/down%2Ffile?alt=media", f"/download{OBJECTS}/down%2Ffile?alt=media", "/objects/down/file"]:
        response = send(200, "GET", path)
        expect((response.body, response.getheader("x-goog-generation")), (LARGE, str(blob.generation)), path)
        assert f"crc32c={blob.crc32c}" in response.getheader("x-goog-hash"), path
        response = send(206, "GET", path, headers={"range": "bytes=5-9"})
        expect((response.body, response.getheader("content-range")), (LARGE[5:10], f"bytes 5-9/{len(LARGE)}"), path)
        send(416, "GET", path, headers={"range": f"bytes={len(LARGE)}-"})
    refused(lambda: read("down/missing"), NotFound)


def listings():
    stored = ["a", "a/", "a/1", "a/2", "b", "c/1", "d", "ü"]
    for key in stored:
        put(f"list/{key}", b"")
    expect(names("list/", page_size=3), stored)
    expect(names("list/", start_offset="list/a/1", end_offset="list/d"), stored[2:6])
    expect(names("list/", delimiter="/", include_trailing_delimiter=True), ["a", "a/", "b", "d", "ü"])
    pages = bucket.list_blobs(prefix="list/", delimiter="/", page_size=2).pages
    entries = [sorted([blob.name for blob in page] + list(page.prefixes)) for page in pages]
    expect(list(filter(None, entries)), [["list/a", "list/a/"], ["list/b", "list/c/"], ["list/d", "list/ü"]])


def metadata():
    blob = bucket.blob("meta/file")
    blob.metadata, blob.cache_control = {"kept": "1", "removed": "2"}, "no-cache"
    blob.upload_from_string(SMALL, "text/csv")
    generation, blob.metadata = blob.generation, {"removed": None, "added": "3"}
    blob.patch()
    blob = check(blob.name, SMALL)
    expect(
        (blob.metadata, blob.content_type, blob.cache_control, blob.generation, blob.metageneration),
        ({"kept": "1", "added": "3"}, "text/csv", "no-cache", generation, 2),
    )
    blob.metadata, blob.cache_control = {"only": "4"}, None
    blob.update()
    blob = check(blob.name, SMALL)
    expect((blob.metadata, blob.cache_control, blob.metageneration), ({"only": "4"}, None, 3))


def s3_shares_metadata():
    s3 = s3_checks.client()
    expect(s3.head_object(Bucket="objects", Key="meta/file")["Metadata"], {"only": "4"})
    s3.put_object(Bucket="objects", Key="meta/s3", Metadata={"from": "s3"})
    expect(bucket.get_blob("meta/s3").metadata, {"from": "s3"})


def conditions():
    key = "if/file"
    old = put(key, b"old", if_generation_match=0).generation
    new = put(key, if_generation_match=old, if_metageneration_match=1).generation
    assert new > old
    blob = lambda: bucket.blob(key)
    reads = [blob().reload, blob().download_as_bytes]
    writes = [
        blob().patch,
        blob().update,
        blob().delete,
        lambda **options: blob().rewrite(bucket.blob("up/media"), **options),
        lambda **options: bucket.copy_blob(bucket.blob("up/media"), bucket, key, **options),
        lambda **options: bucket.move_blob(bucket.blob("up/media"), key, **options),
    ]
    for name, value in [
        ("generation_match", 0),
        ("generation_match", old),
        ("metageneration_match", 2),
        ("generation_not_match", new),
        ("metageneration_not_match", 1),
    ]:
        for call in reads + writes:
            error = NotModified if "not" in name and call in reads else PreconditionFailed
            refused(lambda: call(**{f"if_{name}": value}), error)
        for call in [
            lambda **options: bucket.blob("if/other").rewrite(blob(), **options),
            lambda **options: bucket.copy_blob(blob(), bucket, "if/other", **options),
            lambda **options: bucket.move_blob(blob(), "if/other", **options),
        ]:
            refused(lambda: call(**{f"if_source_{name}": value}), PreconditionFailed)
        # The client misspells `ifMetagenerationNotMatch` in uploads, so a raw request takes its place.
        fails(412, "POST", f"{UPLOAD}media&name={key}&if{name.title().replace('_', '')}={value}", b"lost")
    refused(lambda: put(key, b"lost", if_generation_match=old), PreconditionFailed)
    refused(lambda: blob().compose([blob()], if_generation_match=old), PreconditionFailed)
    refused(lambda: blob().compose([blob()], if_source_generation_match=[old]), PreconditionFailed)
    expect((read(key, if_generation_not_match=old, if_metageneration_not_match=2), names("if/")), (SMALL, ["file"]))
    refused(bucket.blob(key, generation=old).reload, NotFound)
    blob().delete(if_generation_match=new, if_metageneration_match=1)
    refused(blob().delete, NotFound)


def copies():
    other, source = gcs.create_bucket("other"), put("copy/source", LARGE, content_type="text/csv")
    copy = bucket.copy_blob(source, other, "copy")
    rewritten = bucket.blob("copy/rewritten")
    token = None
    while token := rewritten.rewrite(copy, token)[0]:
        pass
    bucket.move_blob(rewritten, "copy/moved", if_generation_match=0)
    expect(check("copy/moved", LARGE).content_type, "text/csv")
    small, composed = put("copy/small"), bucket.blob("copy/composed")
    composed.compose([small, source, small])
    # This request contains the checksum of the object that it replaces.
    composed.compose([composed, small])
    refused(lambda: composed.compose([small, bucket.blob("copy/missing")]), NotFound)
    bucket.delete_blobs([small, source])
    check("copy/composed", SMALL + LARGE + SMALL + SMALL, has_md5=False)
    expect(names("copy/"), ["composed", "moved"])
    # gcloud sends such requests for large files.
    parts = [put(f"copy/part-{number}", bytes([number])) for number in range(2)]
    request = {"sourceObjects": [{"name": part.name} for part in parts], "deleteSourceObjects": True}
    fails(400, "POST", f"{OBJECTS}/copy%2Fwhole/compose", request | {"destination": {"crc32c": parts[1].crc32c}})
    send(200, "POST", f"{OBJECTS}/copy%2Fwhole/compose", request | {"destination": {"crc32c": parts[0].crc32c}})
    expect((names("copy/"), read("copy/whole")), (["composed", "moved", "whole"], b"\0\1"))
    expect(json.loads(send(200, "GET", f"{BUCKETS}/objects/managedFolders").body).get("items"), None)
    fails(400, "POST", f"{OBJECTS}/copy%2Fmany/compose", {"sourceObjects": [{"name": "copy/moved"}] * 33})


def versions():
    kept = gcs.bucket("versions")
    kept.versioning_enabled = True
    gcs.create_bucket(kept)
    old, new = (put("file", content, kept) for content in [b"old", b"new"])
    generations = lambda **options: [blob.generation for blob in kept.list_blobs(**options)]
    expect(
        (generations(), generations(versions=True, page_size=1)), ([new.generation], [old.generation, new.generation])
    )
    kept.delete_blob("file")
    expect((kept.get_blob("file"), generations(), old.download_as_bytes()), (None, [], b"old"))
    old.delete()
    expect(generations(versions=True), [new.generation])
    kept.copy_blob(new, kept, "file", source_generation=new.generation)
    expect(kept.blob("file").download_as_bytes(), b"new")
    # An object from before the versioning stays when it is switched off again.
    later = gcs.create_bucket("later")
    first = put("file", b"first", later)
    for is_enabled in [True, False]:
        later.versioning_enabled = is_enabled
        later.patch()
        put("file", b"next", later)
    expect(first.download_as_bytes(), b"first")
    expect(len(list(later.list_blobs(versions=True))), 2, "the last write has replaced the live generation")
    for blob in list(later.list_blobs(versions=True)):
        blob.delete()
    later.delete()


def concurrent_appends():
    """A precondition on a source that is also the destination holds at the commit."""
    put("append/log", b"")
    put("append/byte", b"x")

    def append(_):
        while True:
            first = {
                "name": "append/log",
                "objectPreconditions": {"ifGenerationMatch": bucket.get_blob("append/log").generation},
            }
            body = json.dumps({"sourceObjects": [first, {"name": "append/byte"}]}).encode()
            if s3_checks.send("POST", f"{OBJECTS}/append%2Flog/compose", {}, body, ADDRESS).status != 412:
                return

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(append, range(16)))
    expect(bucket.blob("append/log").download_as_bytes(), b"x" * 16)


def compressed_objects():
    packed = gzip.compress(LARGE)
    send(200, "POST", f"{UPLOAD}media&name=packed&contentEncoding=gzip", packed)
    expect(send(200, "GET", "/objects/packed", headers={"range": "bytes=5-"}).body, LARGE)
    expect(
        send(206, "GET", "/objects/packed", headers={"range": "bytes=5-", "accept-encoding": "gzip"}).body, packed[5:]
    )
    expect(bucket.blob("packed").download_as_bytes(), LARGE)


def batches():
    blobs = [put(f"batch/{number}") for number in range(4)]
    with gcs.batch():
        blobs[0].metadata = {"in": "batch"}
        blobs[0].patch()
        blobs[1].delete()
        blobs[2].delete()
    expect((names("batch/"), blobs[0].metageneration, blobs[0].metadata), (["0", "3"], 2, {"in": "batch"}))
    expect(batch_statuses(mixed(*(f"GET {OBJECTS}/batch%2F{number}" for number in [0, 1, 3]))), [200, 404, 200])


def wrong_hashes():
    for name, value in hashes(b"other").items():
        resource = {"name": "hash/wrong", name: value}
        fails(400, "POST", f"{UPLOAD}multipart", related(resource), RELATED)
        send_chunk(400, begin_upload(resource), 0, len(LARGE), len(LARGE))
    send(200, "POST", f"{UPLOAD}multipart", related({"name": "hash/right"} | hashes(SMALL)), RELATED)
    expect(names("hash/"), ["right"])


def begin_upload(resource, query="", headers=None, path=UPLOAD):
    """Begins a resumable upload, and returns the path of its session."""
    location = urlsplit(send(200, "POST", f"{path}resumable{query}", resource, headers).getheader("location"))
    expect(location.netloc, ADDRESS, "the host of the session")
    return f"{location.path}?{location.query}"


def send_chunk(status, session, start, end, total="*"):
    return send(status, "PUT", session, LARGE[start:end], {"content-range": f"bytes {start}-{end - 1}/{total}"})


def ask(status, session, total="*"):
    return send(status, "PUT", session, headers={"content-range": f"bytes */{total}"})


def resumed_uploads():
    session, total = begin_upload({"name": "resumed/file"}), len(LARGE)
    expect(ask(308, session).getheader("range"), None)
    for _ in range(2):
        expect(send_chunk(308, session, 0, CHUNK).getheader("range"), f"bytes=0-{CHUNK - 1}")
    send_chunk(503, session, 2 * CHUNK, total, total)
    send_chunk(400, session, CHUNK, CHUNK + 1000)
    expect((ask(308, session, total).getheader("range"), names("resumed/")), (f"bytes=0-{CHUNK - 1}", []))
    expect(send_chunk(308, session, 0, 2 * CHUNK).getheader("range"), f"bytes=0-{2 * CHUNK - 1}")
    answers = [send_chunk(200, session, 2 * CHUNK, total, total) for _ in range(2)] + [ask(200, session)]
    expect(
        {json.loads(answer.body)["generation"] for answer in answers}, {str(check("resumed/file", LARGE).generation)}
    )


def failed_uploads():
    begin = lambda query="": begin_upload({"name": "failed/file"}, query)
    for end in [lambda: ask(400, session, 100), lambda: send_chunk(400, session, CHUNK, CHUNK + 10, CHUNK + 5)]:
        send_chunk(308, session := begin(), 0, CHUNK)
        end()
    send_chunk(308, session := begin(), 0, CHUNK)
    ask(404, re.sub(r"(?<=upload_id=)(.)", lambda first: "1" if first[1] == "0" else "0", session))
    send(499, "DELETE", session)
    ask(404, session)
    send_chunk(404, session, CHUNK, len(LARGE), len(LARGE))
    expect(names("failed/"), [])
    session = begin("&ifGenerationMatch=0")
    put("failed/file")
    send_chunk(412, session, 0, 10, 10)
    fails(412, "POST", f"{UPLOAD}resumable&ifGenerationMatch=0", {"name": "failed/file"})
    check("failed/file", SMALL)


def compressed_requests():
    packed = {"content-encoding": "gzip", "content-type": "application/json"}
    send(200, "POST", f"{UPLOAD}multipart", gzip.compress(related({"name": "gzip"}, LARGE)), packed | RELATED)
    send(200, "PATCH", f"{OBJECTS}/gzip", gzip.compress(b'{"metadata": {"a": "b"}}'), packed)
    fails(413, "PATCH", f"{OBJECTS}/gzip", gzip.compress(b" " * (32 << 20) + b"{}"), packed)
    for body in [b"{}", gzip.compress(b'{"metadata": {"a": "cut off"}}')[:-12]]:
        fails(400, "PATCH", f"{OBJECTS}/gzip", body, packed)
    expect(check("gzip", LARGE).metadata, {"a": "b"})


def endless_json():
    headers = {"content-type": "application/json", "transfer-encoding": "chunked"}
    with contextlib.closing(s3_checks.begin("POST", f"{BUCKETS}?project=any", headers, ADDRESS)) as connection:
        with contextlib.suppress(ConnectionError):
            for _ in range(2000):
                if select.select([connection.sock], [], [], 0.001)[0]:
                    break
                connection.send(b"4000\r\n" + b" " * 0x4000 + b"\r\n")
        expect(connection.getresponse().status, 413)
    resource = {"name": "long", "metadata": {"a": "b" * 70_000}}
    fails(413, "POST", f"{UPLOAD}resumable", resource)
    fails(413, "POST", f"{UPLOAD}multipart", related(resource), RELATED)


def broken_bodies():
    for body in [b"{", b"[" * 50_000, b"\xff", b'{"name": 1}']:
        fails(400, "POST", f"{BUCKETS}?project=any", body, {"content-type": "application/json"})
    whole = related({"name": "broken/file"})
    for body in [
        b"",
        b"no boundary",
        whole[:40],
        whole[:-20],
        whole.replace(b'"}', b'"', 1),
        related({}),
        related({"name": "broken/file"}, b"cut\r\n--edge--\r\noff"),
        multipart((b"application/json", b'{"name": "broken/file"}')),
    ]:
        fails(400, "POST", f"{UPLOAD}multipart", body, RELATED)
    fails(400, "POST", f"{UPLOAD}multipart", whole, {"content-type": "multipart/related"})
    expect(names("broken/"), [])
    for body in [b"", b"no boundary", mixed(f"GET {OBJECTS}")[:-20]]:
        fails(400, "POST", "/batch/storage/v1", body, MIXED)
    for body in [multipart((b"application/http", b"nonsense")), mixed("POST /batch/storage/v1")]:
        # The server may refuse the whole batch, or only its part.
        response = s3_checks.send("POST", "/batch/storage/v1", MIXED, body, ADDRESS)
        assert response.status == 400 or re.search(rb"HTTP/1.1 40[04]", response.body), response.body


def refusals():
    here, upload, key = f"{BUCKETS}/objects", f"{UPLOAD}media&name=refused", bytes(32)
    file, customer_key = (
        f"{OBJECTS}/{put('plain').name}",
        {
            "x-goog-encryption-algorithm": "AES256",
            "x-goog-encryption-key": base64_of(key),
            "x-goog-encryption-key-sha256": base64_of(hashlib.sha256(key).digest()),
        },
    )
    for feature, *request in [
        ("acl", "GET", f"{here}/acl"),
        ("acl", "GET", f"{file}/acl"),
        ("iam", "GET", f"{here}/iam"),
        ("acl", "POST", f"{upload}&predefinedAcl=publicRead"),
        ("acl", "PATCH", file, {"acl": [{"entity": "allUsers", "role": "READER"}]}),
        ("kms", "POST", f"{upload}&kmsKeyName=key"),
        ("customer|encryption", "POST", upload, SMALL, customer_key),
        ("hold", "PATCH", file, {"temporaryHold": True}),
        ("hold", "POST", f"{UPLOAD}resumable", {"name": "refused", "eventBasedHold": True}),
        ("retention", "PATCH", here, {"retentionPolicy": {"retentionPeriod": "60"}}),
        ("lifecycle", "PATCH", here, {"lifecycle": {"rule": [{"action": {"type": "Delete"}, "condition": {}}]}}),
        ("notification", "POST", f"{here}/notificationConfigs", {"topic": "topic"}),
        ("hmac", "POST", "/storage/v1/projects/any/hmacKeys?serviceAccountEmail=any"),
        ("folder", "POST", f"{here}/folders", {"name": "folder/"}),
        ("soft.?delet", "GET", f"{OBJECTS}?softDeleted=true"),
        ("soft.?delet", "PATCH", here, {"softDeletePolicy": {"retentionDurationSeconds": "604800"}}),
    ]:
        message = fails(400, *request)
        assert re.search(feature, message, re.IGNORECASE), f"{message!r} does not name {feature}"
    expect((names("refused"), bucket.get_blob("plain").metageneration), ([], 1))


def bearer(user, password=PASSWORD):
    return {"authorization": f"Bearer {user}:{password}"}


def basic(user, password=PASSWORD):
    return {"authorization": "Basic " + base64_of(f"{user}:{password}".encode())}


def path_of(key):
    """Returns the part of a path that names the object `BUCKET/KEY`."""
    name, key = key.split("/", 1)
    return f"b/{name}/o/{quote(key, safe='')}"


def upload_of(key):
    return "/upload/storage/v1/" + path_of(key).replace("/o/", "/o?name=") + "&uploadType="


GIVEN, SECRETS = "shared/granted/given", ["shared/other/secret", "private/granted/secret"]


def gcs_logins():
    for name in ["shared", "private"]:
        send(200, "POST", f"{BUCKETS}?project=any", {"name": name}, bearer("admin"))
    for key in [GIVEN, *SECRETS]:
        send(200, "POST", f"{upload_of(key)}media", SMALL, bearer("admin"))
    for login in [{}, bearer("admin", "wrong"), bearer("nobody"), {"authorization": "Bearer admin"}]:
        for path in [f"{BUCKETS}?project=any", f"/storage/v1/{path_of(GIVEN)}", f"/{GIVEN}"]:
            send(401 if login or path != f"/{GIVEN}" else 403, "GET", path, headers=login)
        fails(401, "POST", f"{upload_of(GIVEN)}resumable", {}, login)
    session = begin_upload({}, headers=bearer("granted"), path=upload_of("shared/granted/resumed"))
    send_chunk(200, session, 0, 10, 10)
    expect(send(200, "GET", "/shared/granted/resumed", headers=bearer("granted")).body, LARGE[:10])


def gcs_grants():
    user, given = bearer("granted"), path_of(GIVEN)
    forbidden = lambda method, path, body=b"": fails(403, method, f"/storage/v1/{path}", body, user)
    for key in [*SECRETS, "shared/other/missing"]:
        secret = path_of(key)
        for request in [
            ("GET", secret),
            ("GET", f"{secret}?alt=media"),
            ("PATCH", secret, {}),
            ("PUT", secret, {}),
            ("DELETE", secret),
        ]:
            forbidden(*request)
        for path in [f"/{key}", f"/download/storage/v1/{secret}?alt=media"]:
            send(403, "GET", path, headers=user)
        for kind, body, headers in [("media", b"x", {}), ("resumable", {}, {}), ("multipart", related({}), RELATED)]:
            fails(403, "POST", upload_of(key) + kind, body, user | headers)
        for source, target in [(given, secret), (secret, given)]:
            forbidden("POST", f"{source}/copyTo/{target}", {})
            forbidden("POST", f"{source}/rewriteTo/{target}", {})
        requests = [
            f"GET /storage/v1/{given}",
            f"GET /storage/v1/{secret}",
            f"DELETE /storage/v1/{secret}",
            f"POST /storage/v1/{secret}/copyTo/{given}",
            f"POST /storage/v1/{given}/copyTo/{secret}",
        ]
        expect(batch_statuses(mixed(*requests), user), [200, 403, 403, 403, 403], key)
    for source, target in [("granted%2Fgiven", "other%2Fsecret"), ("other%2Fsecret", "granted%2Fgiven")]:
        forbidden("POST", f"b/shared/o/{source}/moveTo/o/{target}")
        sources = [{"name": "granted/given"}, {"name": source.replace("%2F", "/")}]
        forbidden("POST", f"b/shared/o/{target}/compose", {"sourceObjects": sources})
    for request in [
        ("GET", "b/shared/o?prefix=other/"),
        ("GET", "b/private/o"),
        ("DELETE", "b/shared"),
        ("PATCH", "b/shared", {"labels": {"a": "b"}}),
        ("POST", "b?project=any", {"name": "mine"}),
    ]:
        forbidden(*request)
    for path, body in [
        (f"{given}/copyTo/b/shared/o/granted%2Fcopy", {}),
        ("b/shared/o/granted%2Fcopy/compose", {"sourceObjects": [{"name": "granted/given"}]}),
        ("b/shared/o/granted%2Fcopy/moveTo/o/granted%2Fmoved", b""),
    ]:
        send(200, "POST", f"/storage/v1/{path}", body, user)
    items = json.loads(send(200, "GET", f"{BUCKETS}/shared/o?prefix=granted/", headers=user).body)["items"]
    expect([item["name"] for item in items], ["granted/given", "granted/moved", "granted/resumed"])


def webhdfs(status, method, path, login, body=b""):
    """Sends a request of WebHDFS, follows its redirect, and checks the last status. Returns the body."""
    at, path = os.environ["HOLDFAST_WEBHDFS"], f"/webhdfs/v1/{path}"
    response = s3_checks.send(method, path, login, at=at)
    if response.status == 307:
        return send(status, method, response.getheader("location").removeprefix(f"http://{at}"), body, login, at).body
    expect(response.status, status, f"{method} {path} gives {response.body[:300]}")
    return response.body


def delegation(user, key, **options):
    fields = [*hdfs_checks.delegation_token(user, key, **options), b"WEBHDFS delegation", b""]
    return base64.urlsafe_b64encode(b"".join(map(hdfs_checks.text, fields))).decode().rstrip("=")


def webhdfs_logins():
    for login in [{}, basic("admin", "wrong"), bearer("admin", "wrong"), basic("nobody")]:
        webhdfs(401, "GET", f"{GIVEN}?op=OPEN&user.name=admin", login)
    for wrong in ["garbage", delegation("admin", "wrong"), delegation("admin", PASSWORD, lifetime_s=-1)]:
        webhdfs(403, "GET", f"{GIVEN}?op=OPEN&delegation={wrong}", {})
    token = delegation("granted", PASSWORD)
    for query, login in [("", basic("granted")), ("", bearer("granted")), (f"&delegation={token}", {})]:
        webhdfs(201, "PUT", f"shared/granted/web?op=CREATE&overwrite=true{query}", login, SMALL)
        expect(webhdfs(200, "GET", f"shared/granted/web?op=OPEN{query}", login), SMALL)
        webhdfs(403, "GET", f"{SECRETS[0]}?op=OPEN&user.name=admin{query}", login)


def webhdfs_grants():
    for key in SECRETS:
        folder = key.rsplit("/", 1)[0]
        for method, path in [
            *(("GET", f"{key}?op={op}") for op in ["OPEN", "GETFILESTATUS", "GETFILECHECKSUM"]),
            *(("GET", f"{folder}?op={op}") for op in ["LISTSTATUS", "GETCONTENTSUMMARY"]),
            ("PUT", f"{key}?op=CREATE&overwrite=true"),
            ("POST", f"{key}?op=APPEND"),
            ("DELETE", f"{key}?op=DELETE"),
            ("POST", f"{key}?op=TRUNCATE&newlength=0"),
            ("PUT", f"{key}?op=SETOWNER&owner=granted"),
            ("PUT", f"{folder}/new?op=MKDIRS"),
            ("POST", f"{GIVEN}?op=CONCAT&sources=/{key}"),
            ("PUT", f"{key}?op=RENAME&destination=/shared/granted/stolen"),
            ("PUT", f"{GIVEN}?op=RENAME&destination=/{folder}/new"),
            ("DELETE", "shared?op=DELETE&recursive=true"),
        ]:
            error = json.loads(webhdfs(403, method, path, basic("granted"), b"x"))["RemoteException"]
            expect(error["exception"], "AccessControlException", path)


def refused_requests_have_changed_nothing():
    for key in [GIVEN, *SECRETS]:
        expect(send(200, "GET", f"/{key}", headers=bearer("admin")).body, SMALL, key)
    send(404, "GET", "/shared/other/missing", headers=bearer("admin"))


LOGIN_TESTS = [gcs_logins, gcs_grants, webhdfs_logins, webhdfs_grants, refused_requests_have_changed_nothing]
TESTS = [
    buckets,
    uploads,
    downloads,
    listings,
    metadata,
    s3_shares_metadata,
    conditions,
    copies,
    versions,
    batches,
    concurrent_appends,
    compressed_objects,
    wrong_hashes,
    resumed_uploads,
    failed_uploads,
    compressed_requests,
    endless_json,
    broken_bodies,
    refusals,
]
for test in LOGIN_TESTS if PASSWORD else TESTS:
    test()
say("done")
