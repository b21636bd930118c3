"""Measures the lag and the traffic of a standby while nodes and followers restart, and then a promotion.

    python3 -B bench/standby.py target/release/holdfast [--megabytes 4000] [--minutes 20] [--force]

The target is a further node, 80 ms from the primary. Points expire after five minutes, but the default run still needs 50 GB."""

import argparse
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import queue
import random
import re
import socket
import tempfile
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from local_cluster import Node, cluster, output

NETWORK = "127.84.0"
# Large objects are files of their own. Small ones are in the WAL and in SSTs, as rows are. Each kind gets 1 MB/s.
LARGE_BYTES, SMALL_BYTES, SMALL_OBJECTS = 1_000_000, 16_000, 10_000
ROUND_TRIP_S, RESTART_EVERY_S = 0.08, 60
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "any", "AWS_SECRET_ACCESS_KEY": "any", "AWS_REGION": "us-east-1"}


def background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


class LongLink:
    """Forwards connections to the S3 of `node`. Delays the responses, and counts the bytes of the requests."""

    def __init__(self, node):
        self.listener, self.node, self.sent_bytes = socket.create_server((node.host, 0)), node, 0
        self.endpoint = f"http://{node.host}:{self.listener.getsockname()[1]}"
        background(self.accept)

    def accept(self):
        while True:
            near, far = self.listener.accept()[0], socket.socket()
            far.connect_ex((self.node.host, 9000))
            for source, target, delay_s in (near, far, 0), (far, near, ROUND_TRIP_S):
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                chunks = queue.Queue(64)
                background(self.receive, source, chunks, delay_s)
                background(self.send, target, chunks)

    def receive(self, source, chunks, delay_s):
        with contextlib.suppress(OSError):
            while chunk := source.recv(1 << 20):
                self.sent_bytes += 0 if delay_s else len(chunk)
                chunks.put((time.monotonic() + delay_s, chunk))
        chunks.put(None)

    def send(self, target, chunks):
        with contextlib.suppress(OSError):
            for arrival, chunk in iter(chunks.get, None):
                time.sleep(max(0, arrival - time.monotonic()))
                target.sendall(chunk)
            target.shutdown(socket.SHUT_WR)


def request(nodes, method, path, body=b""):
    """Repeats a request at each node in turn, until it succeeds. Returns the body of the response."""
    for node in itertools.cycle(random.sample(nodes, len(nodes))):
        with contextlib.suppress(OSError, http.client.HTTPException):
            with contextlib.closing(http.client.HTTPConnection(node.host, 9000, timeout=30)) as connection:
                connection.request(method, path, body)
                response = connection.getresponse()
                assert response.status != 404, path
                if response.status == 200:
                    return response.read()
        time.sleep(0.05)


def put(nodes, kind, number, size):
    request(nodes, "PUT", f"/data/{kind}-{number}", os.urandom(size))


@contextlib.contextmanager
def load(nodes, large_objects, kinds=("large", "small")):
    """Overwrites objects at 1 MB/s for each kind. Yields a list with the size of each write."""
    sizes, stop = [], threading.Event()

    def write(kind, objects, size, bytes_per_second):
        planned = time.monotonic()
        while not stop.wait(planned - time.monotonic()):
            put(nodes, kind, random.randrange(objects), size)
            sizes.append(size)
            planned += size / bytes_per_second

    writers = [("large", large_objects, LARGE_BYTES, 1e6)] + [("small", SMALL_OBJECTS, SMALL_BYTES, 0.25e6)] * 4
    with ThreadPoolExecutor(len(writers)) as pool:
        results = [pool.submit(write, *writer) for writer in writers if writer[0] in kinds]
        try:
            yield sizes
        finally:
            stop.set()
        [result.result() for result in results]


def ages(node):
    """Returns the age of the last complete point and the lag of each follower, in seconds, as `holdfast status` sees them."""
    with urllib.request.urlopen(f"http://{node.host}:7070/backup") as response:
        report = json.load(response)
    statuses, now_ms = report["nodes"].values(), report["now_ms"]
    followed = [status["standby"]["follower"]["point_ms"] for status in statuses if status["standby"]["follower"]]
    point_ms = max(status["last_complete_ms"] or 0 for status in statuses)
    return (now_ms - point_ms) / 1000, [(now_ms - time_ms) / 1000 for time_ms in followed]


def print_ages(name, seconds):
    seconds = sorted(seconds)
    print(
        f"| {name} | "
        + " | ".join(f"{seconds[int(share * (len(seconds) - 1))]:.1f}" for share in (0.5, 0.9, 0.99, 1))
        + " |"
    )


def bytes_between_nodes():
    """Returns the bytes that the nodes have sent on their open connections to each other."""
    sockets = output("ss", "-tniH", f"src {NETWORK}.0/24:7071 or dst {NETWORK}.0/24:7071")
    return sum(map(int, re.findall(r"bytes_sent:(\d+)", sockets)))


def measure_traffic(nodes, link, large_objects):
    """Writes one kind of object for a minute. If each node were a region, all bytes between nodes would cross a long link."""
    print("| bytes for each written byte | to the target | between nodes |\n|---|--:|--:|")
    for kind in "large", "small":
        before = link.sent_bytes, bytes_between_nodes()
        with load(nodes, large_objects, [kind]) as sizes:
            time.sleep(60)
        time.sleep(10)
        sent = (after - earlier for after, earlier in zip((link.sent_bytes, bytes_between_nodes()), before))
        print(f"| {kind} objects | " + " | ".join(f"{count / sum(sizes):.1f}" for count in sent) + " |", flush=True)


def measure_lag(nodes, followers, link, large_objects, minutes):
    """Kills and starts one process each minute."""
    samples, victims = [], itertools.cycle(itertools.chain(*zip(nodes, followers)))
    sent_before, cpu_s = link.sent_bytes, 0
    with load(nodes, large_objects) as sizes:
        for _ in range(minutes * 60 // RESTART_EVERY_S):
            victim = next(victims)
            victim.kill()
            victim.start()
            end, cpu_s = time.monotonic() + RESTART_EVERY_S, cpu_s - sum(node.cpu_seconds() for node in followers)
            while time.monotonic() < end:
                samples.append(ages(next(node for node in nodes if node is not victim)))
                time.sleep(0.5)
            cpu_s += sum(node.cpu_seconds() for node in followers)
    print("| seconds | p50 | p90 | p99 | most |\n|---|--:|--:|--:|--:|")
    print_ages("age of the last complete point", [age for age, _ in samples])
    print_ages("lag of the slowest follower", [max(lags) for _, lags in samples])
    print(f"\nwritten: {sum(sizes) / minutes / 6e7:.1f} MB/s")
    print(f"uploaded for each written byte: {(link.sent_bytes - sent_before) / sum(sizes):.1f} bytes")
    print(f"CPU of a follower: {cpu_s / len(followers) / minutes / 0.6:.1f} % of a core", flush=True)


def follow(stack, primary, url, first, local_url):
    """Starts the backups and their followers, and waits until these are current."""
    binary, began = primary[0].binary, time.monotonic()
    output(binary, "backup", "start", url, "--standby", "--plaintext", "--keep=5m", "--data-dir", primary[0].data)
    followers = []
    for at in range(len(primary)):
        followers.append(
            Node(binary, primary[0].data.parent, first + at, [f"--node={at + 1}"], NETWORK, followed=local_url)
        )
        stack.callback(followers[-1].kill)
    output(binary, "status", "--wait", "3600", "--data-dir", primary[0].data)
    while max(ages(primary[0])[1]) > 10:
        time.sleep(1)
    print(f"the first copy has taken {time.monotonic() - began:.0f} s", flush=True)
    return followers


def promote(name, followers, *options):
    began = time.monotonic()
    said = output(followers[0].binary, "standby", "promote", followers[0].followed, *options)
    put(followers, "small", 0, SMALL_BYTES)
    print(f"{name} promotion: the first write succeeds after {time.monotonic() - began:.1f} s\n{said}", flush=True)
    followers[0].await_health()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--megabytes", type=int, default=4000)
    parser.add_argument("--minutes", type=int, default=20)
    parser.add_argument("--force", action="store_true", help="kill the primary before the promotion")
    arguments = parser.parse_args()
    os.environ.update(CREDENTIALS)
    large_objects = (arguments.megabytes * 10**6 - SMALL_OBJECTS * SMALL_BYTES) // LARGE_BYTES
    with contextlib.ExitStack() as stack:
        nodes = stack.enter_context(cluster(arguments.binary, 3, network=NETWORK))
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        store = Node(arguments.binary, folder, 9, ["--set=objects.release_delay_ms=1000"], NETWORK)
        stack.callback(store.kill)
        request([store], "PUT", "/backups")
        request(nodes, "PUT", "/data")
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda number: put(nodes, "large", number, LARGE_BYTES), range(large_objects)))
            list(pool.map(lambda number: put(nodes, "small", number, SMALL_BYTES), range(SMALL_OBJECTS)))
        link, url = LongLink(store), "s3://backups/prod?endpoint="
        followers = follow(stack, nodes, url + link.endpoint, 4, f"{url}http://{store.host}:9000")
        measure_traffic(nodes, link, large_objects)
        measure_lag(nodes, followers, link, large_objects, arguments.minutes)
        if arguments.force:
            [node.kill() for node in nodes]
            promote("forced", followers, "--force")
        else:
            last = os.urandom(LARGE_BYTES)
            request(nodes, "PUT", "/data/last", last)
            promote("planned", followers)
            assert request(followers, "GET", "/data/last") == last
        print(output(arguments.binary, "check", "files", "--data-dir", followers[0].data))


if __name__ == "__main__":
    main()
