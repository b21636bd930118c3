"""Costly requests of S3."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

from helpers import s3_checks


def begin(target, method, path, headers):
    at = f"{target.host}:{target.port}"
    return s3_checks.begin(
        method, path, s3_checks.signed(method, path, (target.user, target.password), headers, at), at
    )


def send(target, method, path, body=b"", headers=None):
    """Returns the status of the response, or None if the server closes the connection."""
    with contextlib.suppress(ConnectionError):
        with contextlib.closing(
            begin(target, method, path, {"content-length": str(len(body))} | (headers or {}))
        ) as connection:
            connection.send(body)
            return connection.getresponse().status


def stalled_uploads(target):
    """Many clients announce 5 GB and stop. A third of them send one megabyte first."""
    send(target, "PUT", "/costly")
    connections = [begin(target, "PUT", f"/costly/{number}", {"content-length": str(5 << 30)}) for number in range(900)]
    for connection in connections[:300]:
        connection.sock.setblocking(False)
        with contextlib.suppress(OSError):
            connection.sock.send(bytes(1 << 20))
    time.sleep(1)
    for connection in connections:
        connection.close()


def stalled_downloads(target):
    """Many clients ask for a large object, and read nothing."""
    send(target, "PUT", "/costly/large", bytes(16 << 20))
    connections = [begin(target, "GET", "/costly/large", {}) for _ in range(200)]
    time.sleep(1)
    for connection in connections:
        connection.close()


def unread_lists(target):
    """Many clients ask for a list whose keys grow to five times their size in XML, and read nothing."""
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda number: send(target, "PUT", f"/costly/wide/{number}" + "%26" * 1000), range(1000)))
    connections = [begin(target, "GET", "/costly?list-type=2&prefix=wide", {}) for _ in range(400)]
    time.sleep(5)
    for connection in connections:
        connection.close()


def empty_elements(target):
    """Each four bytes of a document become an element in memory."""
    document = b"<Delete>" + b"<a/>" * 250_000 + b"</Delete>"
    with ThreadPoolExecutor(8) as pool:
        statuses = pool.map(
            lambda _: send(target, "POST", "/costly?delete", document, s3_checks.content_md5(document)), range(8)
        )
    assert 200 not in statuses


def deep_keys(target):
    """Each key needs 500 new directories in the index."""
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda number: send(target, "PUT", f"/costly/deep{number}/" + "a/" * 500), range(8)))
    send(target, "GET", "/costly?list-type=2")


ATTACKS = [stalled_uploads, stalled_downloads, unread_lists, empty_elements, deep_keys]
