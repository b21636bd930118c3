"""Lets 16 clients create the same keys with `If-None-Match: *`, through the nodes in the arguments.

It obeys lines on standard input: `advance` waits until some further keys have a winner, and `check` ends the race."""

import collections
import itertools
import sys
import threading
import time

from botocore.exceptions import BotoCoreError, ClientError

from helpers import s3_checks
from helpers.checks import expect, say, soon
from probes import patiently

CLIENTS = 16
nodes = [
    s3_checks.client(address, connect_timeout=5, read_timeout=5, max_pool_connections=CLIENTS)
    for address in sys.argv[1:]
]
# Clients whose write of a key has succeeded, and clients that do not know the outcome of a write.
winners, doubters = collections.defaultdict(list), collections.defaultdict(set)
stopping = threading.Event()
# Keeps the clients at the same key.
start_line = threading.Barrier(CLIENTS)


def body(key, client):
    """Every second key is too large for the index, and needs a chunk."""
    return bytes([client]) + s3_checks.data(key, 40_000 if key % 2 else 100)


def race(client):
    node = client
    for key in itertools.count():
        try:
            start_line.wait()
        except threading.BrokenBarrierError:
            return
        while not stopping.is_set():
            try:
                nodes[node % len(nodes)].put_object(
                    Bucket="race", Key=str(key), Body=body(key, client), IfNoneMatch="*"
                )
                winners[key].append(client)
                break
            except (ClientError, BotoCoreError) as error:
                code = s3_checks.code_of(error) if isinstance(error, ClientError) else None
                if code == "PreconditionFailed":
                    winners.setdefault(key, [])
                    break
                if code not in ("ConditionalRequestConflict", "SlowDown", "ServiceUnavailable"):
                    doubters[key].add(client)
                node += 1
                time.sleep(0.1)
        node = client if key % 4 == 0 else node


patiently(lambda: nodes[0].create_bucket(Bucket="race"))
threads = [threading.Thread(target=race, args=[client]) for client in range(CLIENTS)]
for thread in threads:
    thread.daemon = True
    thread.start()
while sys.stdin.readline().strip() == "advance":
    wanted = len(winners) + 5
    soon("further keys have a winner", lambda: len(winners) >= wanted, 90)
    say("done")
stopping.set()
start_line.abort()
for thread in threads:
    thread.join()
for key, clients in winners.items():
    assert len(clients) <= 1, f"key {key} has the winners {clients}"
    stored = {patiently(lambda: s3_checks.read(node, "race", str(key))) for node in nodes}
    expect(len(stored), 1, f"the number of values of key {key}")
    assert stored.pop() in [body(key, client) for client in clients or doubters[key]], (
        f"key {key} has the value of a loser"
    )
say("done")
