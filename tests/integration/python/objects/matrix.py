"""Tests that S3, GCS, HDFS and WebHDFS each read, list, append to, rename and delete the files of all four.

The class of each protocol has the same methods. `status` and `list` return a length and a time in milliseconds."""

import itertools
import os

from botocore.exceptions import ClientError
from google.api_core.exceptions import NotFound
from google.cloud import storage
from hdfs import HdfsError, InsecureClient

from helpers import hdfs_checks, s3_checks
from helpers.checks import expect, refused, say
from helpers.s3_checks import data

BUCKET = "matrix"
os.environ["STORAGE_EMULATOR_HOST"] = f"http://{os.environ['HOLDFAST_GCS']}"


def milliseconds(time):
    return int(time.timestamp()) * 1000 + time.microsecond // 1000


class S3:
    precision_ms, missing = 1000, (ClientError, "NoSuchKey")
    s3 = s3_checks.client()

    def write(self, key, content):
        self.s3.put_object(Bucket=BUCKET, Key=key, Body=content)

    def read(self, key):
        return s3_checks.read(self.s3, BUCKET, key)

    def status(self, key):
        head = self.s3.head_object(Bucket=BUCKET, Key=key)
        return head["ContentLength"], milliseconds(head["LastModified"])

    def list(self, folder):
        entries = self.s3.list_objects_v2(Bucket=BUCKET, Prefix=f"{folder}/")["Contents"]
        return {entry["Key"]: (entry["Size"], milliseconds(entry["LastModified"])) for entry in entries}

    def rename(self, old, new):
        self.s3.copy_object(Bucket=BUCKET, Key=new, CopySource=f"{BUCKET}/{old}")
        self.delete(old)

    def delete(self, key):
        self.s3.delete_object(Bucket=BUCKET, Key=key)


class Gcs:
    precision_ms, missing = 1, (NotFound,)
    bucket = storage.Client().bucket(BUCKET)

    def write(self, key, content):
        self.bucket.blob(key).upload_from_string(content)

    def read(self, key):
        return self.bucket.blob(key).download_as_bytes()

    def status(self, key):
        blob = self.bucket.get_blob(key)
        return blob.size, milliseconds(blob.updated)

    def list(self, folder):
        blobs = self.bucket.list_blobs(prefix=f"{folder}/")
        return {blob.name: (blob.size, milliseconds(blob.updated)) for blob in blobs}

    def append(self, key, content):
        self.write("more", content)
        self.bucket.blob(key).compose([self.bucket.blob(key), self.bucket.blob("more")])
        self.delete("more")

    def rename(self, old, new):
        self.bucket.move_blob(self.bucket.blob(old), new)

    def delete(self, key):
        self.bucket.delete_blob(key)


class Hdfs:
    precision_ms, missing = 1, (FileNotFoundError,)
    hdfs = hdfs_checks.client()

    def write(self, key, content):
        hdfs_checks.write(self.hdfs, f"/{BUCKET}/{key}", content)

    def read(self, key):
        return hdfs_checks.read(self.hdfs, f"/{BUCKET}/{key}")

    def status(self, key):
        status = self.hdfs.get_file_info(f"/{BUCKET}/{key}")
        return status.length, status.modification_time

    def list(self, folder):
        return {
            status.path.removeprefix(f"/{BUCKET}/"): (status.length, status.modification_time)
            for status in self.hdfs.list_status(f"/{BUCKET}/{folder}")
        }

    def append(self, key, content):
        hdfs_checks.append(self.hdfs, f"/{BUCKET}/{key}", content)

    def rename(self, old, new):
        self.hdfs.rename(f"/{BUCKET}/{old}", f"/{BUCKET}/{new}")

    def delete(self, key):
        assert self.hdfs.delete(f"/{BUCKET}/{key}")


class WebHdfs:
    precision_ms, missing = 1, (HdfsError,)
    hdfs = InsecureClient(f"http://{os.environ['HOLDFAST_WEBHDFS']}", user="ann", root=f"/{BUCKET}")

    def write(self, key, content):
        self.hdfs.write(key, content)

    def read(self, key):
        with self.hdfs.read(key) as file:
            return file.read()

    def status(self, key):
        status = self.hdfs.status(key)
        return status["length"], status["modificationTime"]

    def list(self, folder):
        return {
            f"{folder}/{name}": (status["length"], status["modificationTime"])
            for name, status in self.hdfs.list(folder, status=True)
        }

    def append(self, key, content):
        self.hdfs.write(key, content, append=True)

    def rename(self, old, new):
        self.hdfs.rename(old, new)

    def delete(self, key):
        assert self.hdfs.delete(key)


PROTOCOLS = s3, gcs, hdfs, webhdfs = S3(), Gcs(), Hdfs(), WebHdfs()


def check(protocols, key, content):
    """Checks that the protocols show the same bytes, length and time of a file, and no other file in its folder."""
    folder, time_ms = key.split("/")[0], hdfs.status(key)[1]
    for protocol in protocols:
        what, listed = f"{key} through {type(protocol).__name__}", protocol.list(folder)
        # S3 and GCS also list a directory of HDFS, as an empty object.
        expect((protocol.read(key), set(listed) - {f"{folder}/"}), (content, {key}), what)
        for length, shown_ms in [protocol.status(key), listed[key]]:
            expect((length, shown_ms // protocol.precision_ms), (len(content), time_ms // protocol.precision_ms), what)


def one_changes_the_file_of_another(size, writer, changer):
    folder, content = f"{type(writer).__name__}-{type(changer).__name__}-{size}", data(size, size)
    old, new = f"{folder}/old", f"{folder}/new"
    writer.write(old, content)
    check([changer], old, content)
    if changer is not s3:
        changer.append(old, more := data(0, 100))
        content += more
        check([writer], old, content)
    changer.rename(old, new)
    check(PROTOCOLS, new, content)
    changer.delete(new)
    for protocol in PROTOCOLS:
        refused(lambda: protocol.read(new), *protocol.missing)


def gcs_shows_what_hdfs_has_made():
    for protocol in [hdfs, webhdfs]:
        protocol.write(key := f"hashes/{type(protocol).__name__}", data(1, 100))
        blob = gcs.bucket.get_blob(key)
        expect((blob.crc32c, blob.md5_hash), (None, None), key)
    webhdfs.hdfs.makedirs("directory")
    expect((list(gcs.list("directory")), gcs.read("directory/")), (["directory/"], b""))


gcs.bucket.create()
for case in itertools.product([100, 300_000], PROTOCOLS, PROTOCOLS):
    one_changes_the_file_of_another(*case)
gcs_shows_what_hdfs_has_made()
say("done")
