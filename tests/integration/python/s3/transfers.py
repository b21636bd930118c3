"""Moves large objects, and many objects at once. The argument is the name of a function below, and then its
arguments."""

import collections
import contextlib
import hashlib
import io
import os
import resource
import sys

import boto3.s3.transfer

from helpers import s3_checks
from helpers.checks import expect, say, soon, wait_for_line
from probes import patiently

BUCKET = "transfers"
MB = 1_000_000
s3 = s3_checks.client()


class Pattern(io.RawIOBase):
    """A file of `megabytes` MB, each with other bytes. It takes 1 MB of memory."""

    def __init__(self, megabytes):
        self.size, self.at, self.base = int(megabytes) * MB, 0, s3_checks.data(0, MB)

    readable = seekable = lambda self: True

    def seek(self, offset, whence=0):
        self.at = offset + [0, self.at, self.size][whence]
        return self.at

    def readinto(self, buffer):
        number, within = divmod(self.at, MB)
        count = min(len(buffer), self.size - self.at, MB - within)
        start = (within + number) % MB
        piece = self.base[start : start + count]
        buffer[:count] = piece + self.base[: count - len(piece)]
        self.at += count
        return count


def pattern(megabytes):
    return io.BufferedReader(Pattern(megabytes))


def digest(file):
    summary = hashlib.sha256()
    while piece := file.read(MB):
        summary.update(piece)
    return summary.hexdigest()


def large_objects():
    """Returns a client without TLS and one with it, each with its keys for one request and for a multipart upload."""
    tls = s3_checks.client(ca_file=os.environ["HOLDFAST_TLS"] + "/ca.pem")
    return [(s3, "plain/whole", "plain/parts"), (tls, "tls/whole", "tls/parts")]


def write_large(megabytes):
    s3.create_bucket(Bucket=BUCKET)
    for client, whole, parts in large_objects():
        client.put_object(Bucket=BUCKET, Key=whole, Body=pattern(megabytes))
        with boto3.s3.transfer.create_transfer_manager(client, boto3.s3.transfer.TransferConfig()) as manager:
            manager.upload(pattern(megabytes), BUCKET, parts).result()


def check_large(megabytes):
    wanted = digest(pattern(megabytes))
    for client, *keys in large_objects():
        for key in keys:
            expect(digest(client.get_object(Bucket=BUCKET, Key=key)["Body"]), wanted, key)


def upload_in_halves(megabytes):
    patiently(lambda: s3.create_bucket(Bucket=BUCKET))
    body = pattern(megabytes).read()
    connection = s3_checks.begin("PUT", f"/{BUCKET}/halves", {"content-length": len(body)})
    connection.send(body[: len(body) // 2])
    say("half")
    wait_for_line("go on")
    connection.send(body[len(body) // 2 :])
    expect(connection.getresponse().status, 200)


def download_in_halves(megabytes):
    body = s3.get_object(Bucket=BUCKET, Key="halves")["Body"]
    first = body.read(MB)
    say("half")
    wait_for_line("go on")
    assert first + body.read() == pattern(megabytes).read()


def announce(key, size):
    return s3_checks.begin("PUT", f"/{BUCKET}/{key}", {"content-length": size, "expect": "100-continue"})


def first_status(connection):
    """Returns the status of the first response, which is 100 if the server wants the body."""
    return int(connection.sock.recv(1000).split()[1])


def flood():
    """Begins 1,000 uploads at once. Those that the server takes succeed, and the others send no byte."""
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    s3.create_bucket(Bucket=BUCKET)
    body, by_status = bytes(300_000), collections.defaultdict(list)
    for connection in [announce(number, len(body)) for number in range(1000)]:
        by_status[first_status(connection)].append(connection)
    expect(sorted(by_status), [100, 503])
    for connection in by_status[100]:
        connection.send(body)
    expect({connection.getresponse().status for connection in by_status[100]}, {200})
    expect(len(s3_checks.keys(s3, BUCKET)), len(by_status[100]))


def fill_disk():
    """Uploads until the server refuses. Small objects still fit, and a deletion makes room again."""
    s3.create_bucket(Bucket=BUCKET)
    body = s3_checks.data(1, 8 * MB)

    def is_stored(key):
        with contextlib.closing(announce(key, len(body))) as connection:
            status = first_status(connection)
            if status == 100:
                connection.send(body)
                status = connection.getresponse().status
                expect(status, 200, "an upload whose body the server has asked for")
        assert status in (200, 503), status
        return status == 200

    count = next(number for number in range(100) if not is_stored(number))
    assert count > 0
    s3.put_object(Bucket=BUCKET, Key="small", Body=b"fits")
    expect(s3_checks.read(s3, BUCKET, str(count - 1)), body)
    s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": str(number)} for number in range(count)]})
    soon("the space is free", lambda: is_stored("again"))


globals()[sys.argv[1]](*sys.argv[2:])
say("done")
