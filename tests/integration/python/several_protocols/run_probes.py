"""Runs the probes of the protocols in the arguments, for `harness/probes.rs`.

Each line of the input is a JSON array: a method of `ProbeRunner`, and its arguments. The method runs for all protocols
at the same time, and the program then prints `done`."""

import contextlib
import datetime
import itertools
import json
import os
import pathlib
import random
import statistics
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

from helpers.checks import expect, say, soon
from probes import MARKER, PATIENCE_S, listeners_of, new_probe, patiently, split

LARGE_BYTES = 100_000


def value_of(number, size):
    return f"{MARKER} {random.Random(number).randbytes(size // 2).hex()}"


def connections_to(ports):
    """Returns the established TCP connections of this process to these ports."""
    own = set()
    for link in pathlib.Path("/proc/self/fd").iterdir():
        # Another thread may have closed the file since the folder was listed.
        with contextlib.suppress(FileNotFoundError):
            own.add(os.readlink(link))
    lines = [
        line.split()
        for file in pathlib.Path("/proc/self/net").glob("tcp*")
        for line in file.read_text().splitlines()[1:]
    ]
    return own & {f"socket:[{line[9]}]" for line in lines if line[3] == "01" and int(line[2][-4:], 16) in ports}


class ProbeRunner:
    """Writes items through one protocol, and remembers which of them were acknowledged."""

    def __init__(self, protocol):
        # This imports the client in the main thread. Imports in several threads can deadlock, because eventlet swaps
        # modules.
        self.protocol, self.listener = protocol, listeners_of(protocol)[0]
        self.probe, self.writer, self.stopping = None, None, threading.Event()
        self.numbers, self.sizes, self.acknowledged, self.errors = itertools.count(), {}, set(), []
        self.latencies_s = []
        self.forget_delays()

    def connect(self, nodes, login):
        """Replaces the client. `nodes` has the addresses of each node by protocol."""
        was_writing = self.writer is not None
        self.stop()
        if self.probe:
            self.probe.close()
        self.nodes, self.login = nodes, login
        self.probe = patiently(lambda: new_probe(self.protocol, nodes, login))
        if was_writing:
            self.start(self.size)

    def write(self, size):
        number = next(self.numbers)
        self.sizes[number] = size
        self.probe.write(number, value_of(number, size))
        self.acknowledged.add(number)

    def expect_items(self, sizes):
        """Notes that an earlier run has written items of these sizes."""
        self.sizes |= {next(self.numbers): size for size in sizes}
        self.acknowledged |= self.sizes.keys()

    def summarize(self, path):
        with open(path, "a", encoding="utf-8") as file:
            file.write(
                f"{self.protocol:10} {len(self.acknowledged)} writes acknowledged, {len(self.errors)} failed, "
                f"the slowest in {self.slowest_s:.1f} s {' '.join(self.errors[-1:])[:100]}\n"
            )

    def begin_write(self, value):
        """Sends one item, and does not wait for the answer."""
        threading.Thread(target=self.probe.write, args=(1_000_000, value), daemon=True).start()

    def fill(self, megabytes):
        patiently(self.probe.create)
        for _ in range(megabytes * 1_000_000 // LARGE_BYTES):
            patiently(lambda: self.write(LARGE_BYTES))

    def spread_over(self, regions):
        if hasattr(self.probe, "spread_over"):
            self.probe.spread_over(regions)

    def write_items(self, sizes):
        for size in sizes:
            self.write(size)

    def delete_oldest(self, count):
        for number in sorted(self.acknowledged)[:count]:
            self.acknowledged.remove(number)
            self.probe.delete(number)

    def store_for_erasure(self, sizes):
        """Writes items, and stores the value of the first one in everything that the probe can drop."""
        if hasattr(self.probe, "delete"):
            self.write_items(sizes)
        store = getattr(self.probe, "store_and_drop", lambda _: iter([]))
        self.dropping = store(value_of(0, LARGE_BYTES))
        next(self.dropping, None)

    def drop(self):
        next(self.dropping, None)

    def turn_over(self, count, size):
        """Replaces the oldest items by new ones, and then reads all."""
        # etcd keeps its history for an hour, which is longer than any test.
        size = 100 if self.protocol == "etcd" else size
        for _ in range(count):
            self.write(size)
            self.delete_oldest(1)
        expect({number for number, _ in self.probe.read()}, self.acknowledged, "items")

    def start(self, size, pause_s=0.1):
        """Writes items of this size until `stop`."""

        def write_on():
            while not self.stopping.wait(pause_s):
                began = time.monotonic()
                try:
                    self.write(size)
                except Exception as error:
                    self.errors.append(repr(error))
                self.latencies_s.append(time.monotonic() - began)
                self.slowest_s = max(self.slowest_s, self.latencies_s[-1])

        self.stopping.clear()
        self.size, self.writer = size, threading.Thread(target=write_on, daemon=True)
        self.writer.start()

    def stop(self):
        self.stopping.set()
        if self.writer:
            self.writer.join()
        self.writer = None

    def advance(self, limit_s):
        """Waits for three new items, one with each remainder by three. So a protocol with shards must serve all."""
        first = len(self.sizes)
        remainders = lambda: {number % 3 for number in range(first, len(self.sizes)) if number in self.acknowledged}
        soon("further writes are acknowledged", lambda: len(remainders()) == 3, limit_s)

    def resume(self, outage_s):
        """Works like `advance` after a failure, which may delay the three writes by `outage_s` altogether."""
        self.advance(outage_s + 3 * statistics.median(self.latencies_s[-3:]))

    def write_unless_signed(self, size):
        """Writes an item while the clock of the server is far off. S3 refuses the time in its signatures then."""
        if self.protocol not in ("s3", "events"):
            patiently(lambda: self.write(size))

    def forget_delays(self):
        self.slowest_s, self.earlier_errors = 0, len(self.errors)

    def check_delays(self, limit_s, attacked):
        """Checks that all writes since `forget_delays` have succeeded in time. The attacked protocol must only
        recover."""
        self.advance(PATIENCE_S)
        if self.protocol != attacked:
            limit_s *= getattr(self.probe, "LIMIT_FACTOR", 1)
            expect(self.errors[self.earlier_errors :], [], f"errors beside {attacked}")
            assert self.slowest_s < limit_s, f"a write beside {attacked} took {self.slowest_s:.1f} s"
        elif self.slowest_s > limit_s / 4:
            # Requests of the attack may still run. Their delays must not count for the next attack.
            soon("writes are fast again", lambda: self.stays_fast(limit_s / 4, seconds=3), PATIENCE_S)

    def latency_s(self):
        """Returns the latency within which four fifths of the next writes end. None of them may fail."""
        self.forget_delays()
        first = len(self.latencies_s)
        soon("further writes end", lambda: len(self.latencies_s) >= first + 15, PATIENCE_S)
        expect(self.errors[self.earlier_errors :], [], "errors")
        return statistics.quantiles(self.latencies_s[first:], n=5)[-1]

    def note_usual_latency(self):
        self.usual_s = self.latency_s()

    def check_latency(self, factor):
        """Checks that the latency is below `factor` times the usual one.

        The usual latency counts as at least 10 ms, because shorter times depend mostly on the scheduler."""
        latency_s = self.latency_s()
        assert latency_s < factor * max(self.usual_s, 0.01), f"{latency_s:.3f} s instead of {self.usual_s:.3f} s"

    def stays_fast(self, limit_s, seconds):
        """Observes the writes for some seconds, and returns whether all of them have succeeded within `limit_s`."""
        self.forget_delays()
        time.sleep(seconds)
        self.advance(PATIENCE_S)
        return self.slowest_s < limit_s and len(self.errors) == self.earlier_errors

    def await_refusal(self):
        before = len(self.errors)
        soon("a write fails", lambda: len(self.errors) > before, PATIENCE_S)

    def check(self):
        """Reads all items with a new client at each node. Items whose write has failed may be there or not."""

        def read(nodes):
            with contextlib.closing(new_probe(self.protocol, nodes, self.login)) as probe:
                return list(probe.read())

        for first in range(len(self.nodes)):
            acknowledged = self.acknowledged.copy()
            items = patiently(lambda: read(self.nodes[first:] + self.nodes[:first]))
            expect(sorted(acknowledged - {number for number, _ in items}), [], "acknowledged items that are lost")
            expect(
                [number for number, value in items if value != value_of(number, self.sizes[number])],
                [],
                "changed items",
            )

    def check_stranger_reads_nothing(self):
        """Checks that a client without a login gets none of the items, of which there must be some."""
        assert self.acknowledged
        items = []
        # Each protocol refuses in its own way, and some clients only time out.
        with contextlib.suppress(Exception):
            items.extend(new_probe(self.protocol, self.nodes, None).read())
        expect(items, [], "items of a client without a login")

    def check_stale(self):
        """Checks that a read with a staleness finds the items that are older."""
        if hasattr(self.probe, "read_stale"):
            time.sleep(0.2)
            found = {number for number, _ in self.probe.read_stale(datetime.timedelta(seconds=0.1))}
            expect(sorted(self.acknowledged - found), [], "acknowledged items that a stale read misses")

    def lock(self, limit_s):
        if hasattr(self.probe, "try_lock"):
            soon("the lock is free", self.probe.try_lock, limit_s)

    def take_lock_of_dropped_user(self, limit_s):
        if hasattr(self.probe, "expire_lock"):
            time.sleep(limit_s)
            self.probe.expire_lock()
        self.lock(limit_s)

    def check_locked(self):
        assert not (hasattr(self.probe, "try_lock") and self.probe.try_lock()), "two clients have the lock"

    def connections(self):
        return connections_to({split(node[self.listener])[1] for node in self.nodes})

    def note_connections(self):
        self.noted = self.connections()
        assert self.noted, "the client has no connection"

    def await_disconnection(self, limit_s):
        soon("the server closes the noted connections", lambda: not self.noted & self.connections(), limit_s)


def run(runner, method, *arguments):
    try:
        getattr(runner, method)(*arguments)
        return True
    except Exception:
        print(
            f"{runner.protocol}: {traceback.format_exc()}last errors of writes: {runner.errors[-3:]}", file=sys.stderr
        )
        return False


runners = [ProbeRunner(protocol) for protocol in sys.argv[1:]]
with ThreadPoolExecutor(len(runners)) as pool:
    for line in sys.stdin:
        if not all(list(pool.map(lambda runner: run(runner, *json.loads(line)), runners))):
            # The threads of the clients could delay a normal exit.
            os._exit(1)
        say("done")
