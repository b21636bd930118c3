"""Tests files and directories with hdfs-native, and then that HDFS and S3 show the same data."""

import fsspec

from helpers import s3_checks
from helpers.checks import expect, refused, say
from helpers.hdfs_checks import MIB, SUCCESS, Rpc, addresses, append, client, fails, names, read, write
from helpers.s3_checks import data, keys

hdfs, rpc, s3 = client(), Rpc(), s3_checks.client()
SMALL, LARGE = data(1, 700), data(2, 2 * MIB + 1000)


def is_missing(path):
    refused(lambda: hdfs.get_file_info(path), FileNotFoundError)


def reads_and_writes():
    for content in [b"", SMALL, LARGE[:MIB], LARGE]:
        write(hdfs, "/files/read/file", content, block_size=MIB, overwrite=True)
        status = hdfs.get_file_info("/files/read/file")
        expect((status.length, status.isdir, status.blocksize), (len(content), False, MIB))
        expect(read(hdfs, "/files/read/file"), content)
    file = hdfs.read("/files/read/file")
    for offset, length in [(0, 1), (511, 2), (MIB - 10, 20), (MIB, MIB), (len(LARGE) - 1, 1)]:
        expect(file.read_range(offset, length), LARGE[offset : offset + length], f"{length} bytes at {offset}")


def listings():
    hdfs.mkdirs("/files/list/a/empty", create_parent=True)
    for name in ["a/inner", "a b", "a.txt", "b", "cü"]:
        write(hdfs, f"/files/list/{name}", SMALL)
    expect(names(hdfs, "/files/list"), ["a", "a b", "a.txt", "b", "cü"])
    expect([status.isdir for status in hdfs.list_status("/files/list/a")], [True, False])
    expect((names(hdfs, "/files/list/a/empty"), names(hdfs, "/files/list/b")), ([], ["b"]))
    expect(len(list(hdfs.list_status("/files/list", recursive=True))), 7)
    assert "files" in names(hdfs, "/")
    summary = hdfs.get_content_summary("/files/list")
    expect((summary.length, summary.file_count, summary.directory_count), (5 * len(SMALL), 5, 3))


def renames_and_deletions():
    write(hdfs, "/files/old/inner/a", b"a")
    write(hdfs, "/files/old/b", b"b")
    hdfs.rename("/files/old", "/files/new")
    is_missing("/files/old")
    refused(lambda: hdfs.rename("/files/new/inner/a", "/files/new/b"), FileExistsError)
    refused(lambda: hdfs.rename("/files/old", "/files/other"), FileNotFoundError)
    refused(lambda: hdfs.rename("/files/new", "/files/new/inner/loop"), RuntimeError)
    hdfs.rename("/files/new/inner/a", "/files/new/b", overwrite=True)
    expect((read(hdfs, "/files/new/b"), names(hdfs, "/files/new/inner")), (b"a", []))
    refused(lambda: hdfs.delete("/files/new"), RuntimeError, "PathIsNotEmptyDirectoryException")
    expect([hdfs.delete(f"/files/new/{name}") for name in ["inner", "inner"]], [True, False])
    expect(hdfs.delete("/files/new", recursive=True), True)
    is_missing("/files/new/b")


def changes_of_length():
    path, content = "/files/length/file", b""
    write(hdfs, path, content, block_size=MIB)
    for more in [SMALL, b"x", LARGE]:
        append(hdfs, path, more)
        content += more
        expect(read(hdfs, path), content)
    fails("", lambda: rpc.truncate(path, len(content) + 1))
    for length in [2 * MIB, 1000]:
        rpc.truncate(path, length)
        expect(read(hdfs, path), content[:length])
    for name in "ab":
        write(hdfs, f"/files/length/{name}", name.encode() * 600, block_size=MIB)
    rpc.call("concat", {1: path, 2: ["/files/length/a", "/files/length/b"]})
    expect((read(hdfs, path), names(hdfs, "/files/length")), (content[:1000] + b"a" * 600 + b"b" * 600, ["file"]))


def attributes():
    write(hdfs, "/files/attributes/file", SMALL, permission=0o640)
    expect(hdfs.get_file_info("/files/attributes/file").permission, 0o640)
    for path in ["/files/attributes/file", "/files/attributes"]:
        hdfs.set_times(path, 1_500_000_000_123, 1_600_000_000_456)
        hdfs.set_owner(path, "ann", "team")
        hdfs.set_permission(path, 0o750)
        status = hdfs.get_file_info(path)
        expect(
            (status.modification_time, status.owner, status.group, status.permission),
            (1_500_000_000_123, "ann", "team", 0o750),
            path,
        )


def errors():
    write(hdfs, "/files/errors/file", SMALL)
    for call in [
        hdfs.read,
        hdfs.append,
        hdfs.get_content_summary,
        hdfs.mkdirs,
        lambda path: names(hdfs, path),
        lambda path: write(hdfs, path, b"", create_parent=False),
    ]:
        refused(lambda: call("/files/errors/missing/file"), FileNotFoundError)
    refused(lambda: hdfs.create("/files/errors/file"), FileExistsError)
    refused(lambda: hdfs.mkdirs("/files/errors/file"), FileExistsError)
    refused(lambda: write(hdfs, "/files/errors", b"", overwrite=True), FileExistsError)
    refused(lambda: hdfs.create("/files/errors/file/below"), RuntimeError, "ParentNotDirectoryException")
    refused(lambda: write(hdfs, "/files/errors/tiny", b"", block_size=MIB // 2), RuntimeError)
    with hdfs.append("/files/errors/file"):
        fails("AlreadyBeingCreatedException", lambda: rpc.call("append", {1: "/files/errors/file", 2: rpc.name}))
    expect(read(hdfs, "/files/errors/file"), SMALL)


def through_fsspec():
    files, folder = fsspec.url_to_fs(f"hdfs://{addresses()[0]}/files/fsspec")
    expect(type(files).__module__, "hdfs_native.fsspec")
    files.pipe_file(f"{folder}/a.csv", SMALL)
    files.mv(f"{folder}/a.csv", f"{folder}/b.csv")
    expect((files.glob(f"{folder}/*.csv"), files.du(folder)), ([f"{folder}/b.csv"], len(SMALL)))
    expect(files.cat_file(f"{folder}/b.csv", 10, 20), SMALL[10:20])
    files.rm(folder, recursive=True)
    assert not files.exists(folder)


def put(key, content, bucket="files"):
    s3.put_object(Bucket=bucket, Key=key, Body=content)


def put_in_parts(key, content):
    upload = {"Bucket": "files", "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=part)["ETag"]}
        for number, part in enumerate([content[: 5 * MIB + 1], content[5 * MIB + 1 :]], 1)
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


def put_by_copy(key, content):
    put("source", content)
    s3.copy_object(Bucket="files", Key=key, CopySource="files/source")


def put_by_hdfs(key, content):
    write(hdfs, f"/files/{key}", content, block_size=MIB)


def check_both(key, content):
    """Checks that both protocols show the same bytes, length and time of a file. Returns the ETag."""
    path = f"/files/{key}"
    expect(read(hdfs, path), content, f"{key} through HDFS")
    expect(s3_checks.read(s3, "files", key), content, f"{key} through S3")
    head = s3.head_object(Bucket="files", Key=key)
    [entry] = s3.list_objects_v2(Bucket="files", Prefix=key)["Contents"]
    [listed] = [status for status in hdfs.list_status(path.rsplit("/", 1)[0]) if status.path == path]
    expect((entry["Size"], entry["ETag"]), (len(content), head["ETag"]), key)
    for status in [listed, hdfs.get_file_info(path)]:
        expect(status.length, len(content), key)
        expect({int(shown["LastModified"].timestamp()) for shown in (head, entry)}, {status.modification_time // 1000})
    return head["ETag"]


def an_append_changes_the_etag_of_each_kind_of_object():
    for store, content in [
        (put_by_hdfs, LARGE),
        (put, b""),
        (put_in_parts, data(3, 5 * MIB + 700)),
        (put_by_copy, LARGE),
    ]:
        folder = f"{store.__name__}-{len(content)}"
        store(f"{folder}/old", content)
        etag = check_both(f"{folder}/old", content)
        append(hdfs, f"/files/{folder}/old", SMALL)
        hdfs.rename(f"/files/{folder}/old", f"/files/{folder}/new")
        assert check_both(f"{folder}/new", content + SMALL) != etag, f"the append has kept the ETag in {folder}"
        expect(hdfs.delete(f"/files/{folder}/new"), True)
        for key in [f"{folder}/old", f"{folder}/new"]:
            is_missing(f"/files/{key}")
            s3_checks.fails("NoSuchKey", s3.get_object, Bucket="files", Key=key)


def copies_are_independent():
    for content in [SMALL, LARGE]:
        for changed, kept in [("original", "copy"), ("copy", "original")]:
            folder = f"changed-{changed}-{len(content)}"
            put_by_hdfs(f"{folder}/original", content)
            s3.copy_object(Bucket="files", Key=f"{folder}/copy", CopySource=f"files/{folder}/original")
            append(hdfs, f"/files/{folder}/{changed}", b"more")
            check_both(f"{folder}/{kept}", content)
            rpc.truncate(f"/files/{folder}/{changed}", 600)
            append(hdfs, f"/files/{folder}/{changed}", b"other")
            check_both(f"{folder}/{changed}", content[:600] + b"other")
            check_both(f"{folder}/{kept}", content)


def directories_and_buckets():
    hdfs.mkdirs("/made/folder", create_parent=True)
    expect((keys(s3, "made"), s3_checks.read(s3, "made", "folder/")), (["folder/"], b""))
    put("marker/", b"", "made")
    put("implied/inner/file", SMALL, "made")
    hdfs.rename("/made/implied", "/made/moved")
    expect(
        [(status.path, status.isdir) for status in hdfs.list_status("/made")],
        [(f"/made/{name}", True) for name in ["folder", "marker", "moved"]],
    )
    expect((s3_checks.read(s3, "made", "moved/inner/file"), keys(s3, "made", Prefix="implied")), (SMALL, []))
    hdfs.delete("/made/moved", recursive=True)
    expect(keys(s3, "made"), ["folder/", "marker/"])
    fails("", lambda: rpc.call("create", rpc.create_arguments("/file-in-root")))


def a_listing_fails_instead_of_hiding_an_object():
    for number, unusual in enumerate([["../a"], ["./b"], ["/c"], ["d:e"], ["both", "both/inner"]]):
        stored = [f"hidden{number}/{name}" for name in [*unusual, "plain"]]
        for key in stored:
            put(key, key.encode())
        refused(lambda: list(hdfs.list_status(f"/files/hidden{number}")), Exception, "cannot be listed")
        expect(hdfs.get_file_info(f"/files/hidden{number}/plain").length, len(stored[-1]))
        expect([s3_checks.read(s3, "files", key).decode() for key in stored], stored)
    put("hidden4/both", b"")
    listed = [(status.path, status.isdir) for status in hdfs.list_status("/files/hidden4")]
    expect(listed, [("/files/hidden4/both", True), ("/files/hidden4/plain", False)])


def a_bucket_with_versions_is_read_only():
    s3.create_bucket(Bucket="versions")
    s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    for key, content in [("file", b"old"), ("file", b"new"), ("deleted", b"")]:
        put(key, content, "versions")
    s3.delete_object(Bucket="versions", Key="deleted")
    for change in [
        lambda: hdfs.create("/versions/other"),
        lambda: hdfs.mkdirs("/versions/other"),
        lambda: hdfs.append("/versions/file"),
        lambda: hdfs.delete("/versions/file"),
        lambda: hdfs.rename("/versions/file", "/versions/other"),
    ]:
        refused(change, RuntimeError, "RPCError")
    fails("", lambda: rpc.truncate("/versions/file", 1))
    expect((names(hdfs, "/versions"), read(hdfs, "/versions/file")), (["file"], b"new"))


def a_put_ends_the_lease():
    block = rpc.begin_file("/files/lease/file")
    with block.writer().accepted() as writer:
        expect(writer.write(0, SMALL), SUCCESS)
        put("lease/file", b"from S3")
        assert writer.write(512, SMALL[512:] + b"more") != SUCCESS, "the former writer can still write"
    fails("FileNotFoundException", lambda: rpc.complete(block, len(SMALL)))
    check_both("lease/file", b"from S3")


for test in [
    reads_and_writes,
    listings,
    renames_and_deletions,
    changes_of_length,
    attributes,
    errors,
    through_fsspec,
    an_append_changes_the_etag_of_each_kind_of_object,
    copies_are_independent,
    directories_and_buckets,
    a_listing_fails_instead_of_hiding_an_object,
    a_bucket_with_versions_is_read_only,
    a_put_ends_the_lease,
]:
    test()
say("done")
