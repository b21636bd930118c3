"""Tests WebHDFS with the packages `hdfs` and fsspec, and with raw requests for what both packages lack."""

import contextlib
import os
import pathlib
import socket
import tempfile
from urllib.parse import urlsplit

import fsspec
import requests
from hdfs import HdfsError, InsecureClient

from helpers import s3_checks
from helpers.checks import expect, refused, say, soon
from helpers.s3_checks import data
from probes import split

ADDRESS, MIB = os.environ["HOLDFAST_WEBHDFS"], 1 << 20
SMALL, LARGE = data(1, 700), data(2, MIB + 1000)
hdfs = InsecureClient(f"http://{ADDRESS}", user="ann", root="/web")


def read(path, **options):
    with hdfs.read(path, **options) as file:
        return file.read()


def send(method, path, op, follows=True, **query):
    return requests.request(
        method,
        f"http://{ADDRESS}/webhdfs/v1{hdfs.resolve(path)}",
        params={"op": op, "user.name": "ann"} | query,
        allow_redirects=follows,
        timeout=30,
    )


def call(*request, **query):
    response = send(*request, **query)
    expect(response.status_code, 200, f"{request} gives {response.text[:300]}")
    return response.json() if response.content else None


def fails(status, java_class, *request, **query):
    """Checks that a raw request fails with this status, and with a class whose name ends with `java_class`."""
    response = send(*request, **query)
    expect(response.status_code, status, f"{request} gives {response.text[:300]}")
    error = response.json()["RemoteException"]
    assert error["exception"].endswith(java_class) and error["message"], f"{request} gives {error}"
    assert error["javaClassName"].endswith("." + error["exception"]), error


def reads_and_writes():
    for content in [b"", SMALL, LARGE]:
        hdfs.write("read/file", content, overwrite=True, blocksize=MIB, replication=1)
        status = hdfs.status("read/file")
        expect([status[name] for name in ["length", "type", "blockSize"]], [len(content), "FILE", MIB])
        expect(read("read/file"), content)
    for offset, length in [(0, 1), (511, 2), (MIB - 10, 20), (MIB, MIB)]:
        expect(read("read/file", offset=offset, length=length), LARGE[offset : offset + length], f"bytes at {offset}")
    expect(read("read/file", offset=MIB + 1), LARGE[MIB + 1 :])
    blocks = call("GET", "read/file", "GETFILEBLOCKLOCATIONS")["BlockLocations"]["BlockLocation"]
    expect([(block["offset"], block["length"]) for block in blocks], [(0, MIB), (MIB, 1000)])
    # A generator makes the client send chunks without a total length.
    hdfs.write("read/chunks", (SMALL for _ in range(3)), replication=1)
    for more in [b"x", b"", LARGE]:
        hdfs.write("read/chunks", more, append=True)
    expect(read("read/chunks"), 3 * SMALL + b"x" + LARGE)


def redirects():
    for method, op, content, status in [
        ("PUT", "CREATE", SMALL, 201),
        ("POST", "APPEND", b"more", 200),
        ("GET", "OPEN", None, 200),
    ]:
        response = send(method, "redirect/file", op, follows=False)
        expect(response.status_code, 307, op)
        location = call(method, "redirect/file", op, noredirect="true", replication=1)["Location"]
        expect({urlsplit(url).netloc for url in [location, response.headers["location"]]}, {ADDRESS}, op)
        expect(requests.request(method, location, data=content, allow_redirects=False).status_code, status, op)
    # Java's client adds the offset to the address that it has got.
    expect(requests.get(location.replace("&offset=0", "") + "&offset=700").content, b"more")


def listings():
    hdfs.makedirs("list/a/empty")
    for name in ["a/inner", "a b", "b=1", "cü"]:
        hdfs.write(f"list/{name}", SMALL)
    expect(
        [(name, status["type"]) for name, status in hdfs.list("list", status=True)],
        [("a", "DIRECTORY"), ("a b", "FILE"), ("b=1", "FILE"), ("cü", "FILE")],
    )
    expect(list(hdfs.walk("list/a")), [("/web/list/a", ["empty"], ["inner"]), ("/web/list/a/empty", [], [])])
    assert "web" in hdfs.list("/")
    page = call("GET", "list", "LISTSTATUS_BATCH", startafter="a b")["DirectoryListing"]
    expect([status["pathSuffix"] for status in page["partialListing"]["FileStatuses"]["FileStatus"]], ["b=1", "cü"])
    expect(page["remainingEntries"], 0)
    summary = hdfs.content("list")
    expect([summary[name] for name in ["length", "fileCount", "directoryCount"]], [4 * len(SMALL), 4, 3])
    expect(call("GET", "/", "GETHOMEDIRECTORY"), {"Path": "/user/ann"})


def renames_and_deletions():
    hdfs.write("old/inner/a", b"a")
    hdfs.write("old/b", b"b")
    hdfs.rename("old", "new")
    expect(hdfs.status("old", strict=False), None)
    for source, target in [("new/inner/a", "new/b"), ("old", "other"), ("new/b", "missing/b")]:
        expect(call("PUT", source, "RENAME", destination=f"/web/{target}"), {"boolean": False}, target)
    hdfs.rename("new/b", "new/inner")
    call("PUT", "new/inner/a", "RENAME", destination="/web/new/inner/b", renameoptions="OVERWRITE")
    expect((hdfs.list("new/inner"), read("new/inner/b")), (["b"], b"a"))
    fails(403, "PathIsNotEmptyDirectoryException", "DELETE", "new", "DELETE")
    expect(
        [hdfs.delete("new/inner/b"), hdfs.delete("new/inner/b"), hdfs.delete("new", recursive=True)],
        [True, False, True],
    )


def checksums():
    for name, content in [("a", SMALL), ("same", SMALL), ("other", SMALL[::-1])]:
        hdfs.write(f"sums/{name}", content)
    first, same, other = (hdfs.checksum(f"sums/{name}") for name in ["a", "same", "other"])
    assert first == same != other and first["algorithm"], (first, same, other)
    # Hadoop pads the bytes with zeros.
    assert len(bytes.fromhex(first["bytes"])) >= first["length"] > 0, first


def attributes():
    hdfs.write("attributes/file", SMALL, permission="640")
    expect(hdfs.status("attributes/file")["permission"], "640")
    hdfs.set_replication("attributes/file", 2)
    for path in ["attributes/file", "attributes"]:
        hdfs.set_owner(path, "bob", "team")
        hdfs.set_permission(path, "750")
        hdfs.set_times(path, modification_time=1_500_000_000_123)
        status = hdfs.status(path)
        expect(
            [status[name] for name in ["owner", "group", "permission", "modificationTime"]],
            ["bob", "team", "750", 1_500_000_000_123],
            path,
        )


def folders():
    files = {"a": SMALL, "inner/b": LARGE, "inner/empty": b""}
    with tempfile.TemporaryDirectory() as folder:
        up, down = pathlib.Path(folder, "up"), pathlib.Path(folder, "down")
        (up / "inner").mkdir(parents=True)
        for name, content in files.items():
            (up / name).write_bytes(content)
        hdfs.upload("folder", str(up), n_threads=2)
        hdfs.download("folder", str(down), n_threads=2)
        expect({str(path.relative_to(down)): path.read_bytes() for path in down.rglob("*") if path.is_file()}, files)


def changes_of_length():
    for name in ["file", "a", "b"]:
        hdfs.write(f"length/{name}", SMALL + name.encode())
    call("POST", "length/file", "CONCAT", sources="/web/length/a,/web/length/b")
    expect((read("length/file"), hdfs.list("length")), (SMALL + b"file" + SMALL + b"a" + SMALL + b"b", ["file"]))
    fails(400, "IllegalArgumentException", "POST", "length/file", "TRUNCATE", newlength=MIB)
    call("POST", "length/file", "TRUNCATE", newlength=600)
    soon("the file is shorter", lambda: hdfs.status("length/file")["length"] == 600)
    expect(read("length/file"), SMALL[:600])


def through_fsspec():
    host, port = split(ADDRESS)
    files, folder = fsspec.filesystem("webhdfs", host=host, port=port, user="ann"), "/web/fsspec"
    # fsspec creates an empty file, and appends to that file. Its mode `ab` fails with Hadoop too.
    files.pipe_file(f"{folder}/a.csv", SMALL + b"more")
    files.mv(f"{folder}/a.csv", f"{folder}/b.csv")
    expect((files.glob(f"{folder}/*.csv"), files.du(folder)), ([f"{folder}/b.csv"], len(SMALL) + 4))
    expect(files.cat_file(f"{folder}/b.csv", 690, 702), SMALL[690:] + b"mo")
    expect(files.ukey(f"{folder}/b.csv"), hdfs.checksum("fsspec/b.csv"))
    files.rm(folder, recursive=True)
    refused(lambda: files.info(folder), FileNotFoundError)


def errors():
    hdfs.write("errors/file", SMALL)
    expect(refused(lambda: hdfs.write("errors/file", b""), HdfsError).exception, "FileAlreadyExistsException")
    for method, op in [
        ("GET", "OPEN"),
        ("GET", "GETFILESTATUS"),
        ("GET", "LISTSTATUS"),
        ("GET", "GETCONTENTSUMMARY"),
        ("GET", "GETFILECHECKSUM"),
        ("POST", "APPEND"),
        ("PUT", "SETPERMISSION"),
    ]:
        fails(404, "FileNotFoundException", method, "errors/missing", op)
    fails(404, "FileNotFoundException", "GET", "errors", "OPEN")
    fails(403, "FileAlreadyExistsException", "PUT", "errors/file", "CREATE")
    fails(403, "FileAlreadyExistsException", "PUT", "errors/file", "MKDIRS")
    fails(403, "ParentNotDirectoryException", "PUT", "errors/file/below", "MKDIRS")
    for method, op, query in [
        ("GET", "UNKNOWN", {}),
        ("GET", "DELETE", {}),
        ("GET", "OPEN", {"offset": -1}),
        ("GET", "OPEN", {"length": "x"}),
        ("PUT", "SETPERMISSION", {"permission": "999"}),
    ]:
        fails(400, "IllegalArgumentException", method, "errors/file", op, **query)
    refused(lambda: hdfs.write("errors/tiny", b"", blocksize=MIB // 2), HdfsError)
    expect((hdfs.list("errors"), read("errors/file")), (["file"], SMALL))


def failed_uploads():
    hdfs.write("kept", SMALL)
    for name in ["kept", "never/there"]:
        path = f"/webhdfs/v1/web/{name}?op=CREATE&overwrite=true&data=true"
        with contextlib.closing(
            s3_checks.begin("PUT", path, {"content-length": 9, "expect": "100-continue"}, ADDRESS)
        ) as upload:
            # The server asks for the body after it has opened the file.
            assert upload.sock.recv(100).startswith(b"HTTP/1.1 100")
            upload.send(b"half")
            upload.sock.shutdown(socket.SHUT_WR)
            upload.sock.recv(100)
    expect((read("kept"), hdfs.status("never", strict=False)), (SMALL, None))


def long_paths():
    folder, s3 = "long/" + "/".join(['"' * 250] * 31), s3_checks.client()
    for name in "ab":
        hdfs.write(f"{folder}/{name}", SMALL)
    refused(lambda: hdfs.rename("long", "x" * 250), HdfsError, "at most 8000 bytes")
    for operation in ["list_objects", "list_objects_v2"]:
        pages = s3.get_paginator(operation).paginate(Bucket="web", Prefix="long/", MaxKeys=33)
        expect([entry["Key"] for page in pages for entry in page["Contents"]][32:], [f"{folder}/a", f"{folder}/b"])
    expect(s3_checks.read(s3, "web", f"{folder}/a"), SMALL)
    s3.delete_object(Bucket="web", Key=f"{folder}/a")
    expect(hdfs.list(folder), ["b"])


def differences_from_hadoop():
    refused(lambda: hdfs.write("/file-in-root", b""), HdfsError)
    for op, query in [
        ("SETACL", {"aclspec": "user::rwx,user:bob:r--,group::r--,other::---"}),
        ("SETXATTR", {"xattr.name": "user.a", "xattr.value": "b", "flag": "CREATE"}),
        ("ALLOWSNAPSHOT", {}),
        ("CREATESNAPSHOT", {}),
        ("SETQUOTA", {"namespacequota": 10}),
    ]:
        fails(400, "UnsupportedOperationException", "PUT", "errors", op, **query)


for test in [
    reads_and_writes,
    redirects,
    listings,
    renames_and_deletions,
    checksums,
    attributes,
    folders,
    changes_of_length,
    through_fsspec,
    errors,
    failed_uploads,
    long_paths,
    differences_from_hadoop,
]:
    test()
say("done")
