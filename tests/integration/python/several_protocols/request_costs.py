"""Counts what a debug build of the server does for one write of each probe, and fails if a count has risen.

The arguments are the id of the server's process, its data directory, its listeners as JSON, and the protocols.
Background work only adds to a count, so the lowest count of many writes is nearly the same on a busy machine.

After a change that lowers a count, or that must raise it, copy the printed line into `RECORDED`. Take it on
a quiet machine, where threads sleep more often."""

import itertools
import json
import pathlib
import re
import sys
import urllib.request
from collections import namedtuple

from helpers.checks import expect, output_of, say
from probes import new_probe, patiently

PROCESS, DATA = pathlib.Path("/proc", sys.argv[1]), sys.argv[2]
NODE, PROTOCOLS = json.loads(sys.argv[3]), sys.argv[4:]
# The kernel shortens the names of threads.
SHARED_THREADS = ["holdfast-wal", "holdfast-read", "holdfast-comput"]
SMALL, LARGE = "s" * 100, "l" * 100_000

# The first three count a write of `SMALL`. `system_calls` has the syncs of the WAL, the writes to sockets, and the
# reads and writes of files. `sleeps` shows how often the request changes its thread.
# `copies` is the memory that a write of `LARGE` allocates, as a multiple of its size.
Counts = namedtuple("Counts", "allocations system_calls sleeps copies")
RECORDED = {
    "cql": Counts(52, 4, 2, 7.2),
    "zookeeper": Counts(34, 4, 2, 4.3),
    "etcd": Counts(62, 5, 4, 7.1),
    "kafka": Counts(42, 5, 4, 2.3),
    "postgresql": Counts(277, 6, 6, 11.5),
    "spanner": Counts(325, 16, 7, 21),
    "s3": Counts(297, 6, 7, 4.5),
    "gcs": Counts(299, 5, 4, 4.2),
    "hdfs": Counts(1302, 19, 20, 6.6),
    "webhdfs": Counts(1230, 13, 11, 8),
}
# A count may exceed its record by a tenth, and by this number.
SLACK = Counts(allocations=10, system_calls=1, sleeps=2, copies=0.5)
# A thread also sleeps while it waits for a device, so the sleeps are compared only if the data is in memory.
if output_of("stat", "--file-system", "--format=%T", DATA) != "tmpfs\n":
    SLACK = SLACK._replace(sleeps=float("inf"))


def get(path):
    with urllib.request.urlopen(f"http://{NODE['http']}/{path}") as response:
        return response.read().decode()


def read_syncs_and_sends():
    pattern = r"^holdfast_(?:wal_fsyncs|protocol_writes)_total\S* (\d+)$"
    return sum(map(int, re.findall(pattern, get("metrics"), re.MULTILINE)))


def read_kernel(protocol):
    """Returns the reads and writes of the process, and the sleeps of each thread that works for the protocol."""

    def total(path, name):
        return sum(map(int, re.findall(rf"^{name}:\s+(\d+)$", path.read_text(), re.MULTILINE)))

    sleeps = {}
    for thread in (PROCESS / "task").iterdir():
        try:
            if (thread / "comm").read_text().strip() in (protocol, *SHARED_THREADS):
                sleeps[thread] = total(thread / "status", "voluntary_ctxt_switches")
        except (FileNotFoundError, ProcessLookupError):
            continue  # An idle compute thread has ended.
    return total(PROCESS / "io", "sysc[rw]"), sleeps


def count_allocations(write):
    """Returns the number of allocations, and their bytes."""
    before = json.loads(get("metrics?allocations"))
    write()
    return [new - old for old, new in zip(before, json.loads(get("metrics?allocations")))]


def count_calls_and_sleeps(protocol, write):
    """Reads the kernel's counters between those of the metrics, whose requests they would otherwise count."""
    metric_before = read_syncs_and_sends()
    calls_before, sleeps_before = read_kernel(protocol)
    write()
    calls, sleeps = read_kernel(protocol)
    calls += read_syncs_and_sends() - metric_before - calls_before
    return calls, sum(new - sleeps_before.get(thread, 0) for thread, new in sleeps.items())


def exceeds(counts, recorded):
    return any(found > 1.1 * record + slack for found, record, slack in zip(counts, recorded, SLACK))


def lowest_counts(protocol):
    """Takes at least five samples, and up to 100 as long as a count is too high."""
    probe, numbers, samples = patiently(lambda: new_probe(protocol, [NODE], None)), itertools.count(), []
    patiently(probe.create)

    def write(value=SMALL):
        probe.write(next(numbers), value)

    while True:
        # The first write refills the pools of buffers, which shrink with time.
        large_bytes = min(count_allocations(lambda: write(LARGE))[1] for _ in range(2))
        calls, sleeps = count_calls_and_sleeps(protocol, write)
        allocations = min(count_allocations(write)[0] for _ in range(3))
        samples.append(Counts(allocations, calls, sleeps, large_bytes / len(LARGE)))
        lowest = Counts(*map(min, zip(*samples)))
        if len(samples) >= (100 if protocol in RECORDED and exceeds(lowest, RECORDED[protocol]) else 5):
            probe.close()
            return lowest


failed = []
for protocol in PROTOCOLS:
    counts = lowest_counts(protocol)
    say(f'    "{protocol}": Counts({", ".join(f"{round(number, 1):g}" for number in counts)}),')
    if protocol not in RECORDED or exceeds(counts, RECORDED[protocol]) or not counts.allocations:
        failed.append(protocol)
expect(failed, [], "protocols whose writes cost more than recorded")
