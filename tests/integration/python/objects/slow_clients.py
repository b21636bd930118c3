"""Leaves 600 downloads and 400 uploads of each protocol waiting, more than would fit at 1 MiB each, and finishes them."""

import http.client
import os
import resource
import socket
import time

from helpers import s3_checks
from helpers.checks import expect, say, wait_for_line

# The downloads exceed the kernel's socket buffers, and the pause exceeds the timeout of other protocols.
LARGE, UPLOADED, SENT_FIRST, PAUSE_S = s3_checks.data(1, 5 << 20), s3_checks.data(2, 400_000), 330_000, 35
PATHS = {
    "S3": ("/slow/large", "PUT", "/slow/{}"),
    "GCS": ("/storage/v1/b/slow/o/large?alt=media", "POST", "/upload/storage/v1/b/slow/o?name={}"),
    "WEBHDFS": ("/webhdfs/v1/slow/large?op=OPEN&data=true", "PUT", "/webhdfs/v1/slow/{}?op=CREATE&data=true"),
}


def begin_download(address, path):
    connection = http.client.HTTPConnection(address, timeout=60)
    connection.connect()
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
    connection.request("GET", path)
    response = connection.getresponse()
    expect(response.status, 200)
    return response


resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
s3 = s3_checks.client()
s3.create_bucket(Bucket="slow")
s3.put_object(Bucket="slow", Key="large", Body=LARGE)
paused = []
for protocol, (source, method, target) in PATHS.items():
    address = os.environ[f"HOLDFAST_{protocol}"]
    downloads = [begin_download(address, source) for _ in range(600)]
    paused.append(downloads.pop())
    uploads = {}
    for key in (f"{protocol}-{number}" for number in range(400)):
        uploads[key] = s3_checks.begin(method, target.format(key), {"content-length": len(UPLOADED)}, address)
        uploads[key].send(UPLOADED[:SENT_FIRST])
    say("waiting")
    wait_for_line("go on")
    expect(s3_checks.send(method, target.format(protocol), {}, LARGE, address).status // 100, 2)
    assert begin_download(address, source).read() == LARGE
    for key, upload in uploads.items():
        upload.send(UPLOADED[SENT_FIRST:])
        expect(upload.getresponse().status // 100, 2, key)
    assert all(s3_checks.read(s3, "slow", key) == UPLOADED for key in uploads)
    assert all(download.read() == LARGE for download in downloads)
time.sleep(PAUSE_S)
assert all(download.read() == LARGE for download in paused)
say("done")
