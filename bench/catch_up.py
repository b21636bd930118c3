"""Measures how nodes with many small objects catch up while clients write. Prints a table in Markdown.

    unshare -rn python3 -B bench/catch_up.py target/release/holdfast [--megabytes 2000] [--set NAME=VALUE]

Three nodes restart in turn. Then a fourth one joins over a link with a long round trip. The script makes that link in its
own network namespace, so it needs `unshare`, `nsenter` and `ip`."""

import argparse
import collections
import contextlib
import fcntl
import http.client
import os
import pathlib
import random
import re
import select
import struct
import subprocess
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from subprocess import PIPE

from local_cluster import Node, cluster, output

NETWORK = "10.83.0"
# The index stores objects of this size itself, so they are in the state of one Raft group.
OBJECT_BYTES = 16_000
WRITERS, WRITES_PER_SECOND = 16, 200
AWAY_S, QUIET_S, JOIN_LIMIT_S = 15, 30, 1200
ROUND_TRIP_S = 0.2
TUNSETIFF, IFF_TUN_NO_PI = 0x400454CA, 0x1001


def put(connection, path, size):
    connection.request("PUT", path, os.urandom(size))
    with connection.getresponse() as response:
        response.read()
        return response.status == 200


def connect(node):
    return contextlib.closing(http.client.HTTPConnection(node.host, 9000, timeout=30))


def fill(node, objects):
    def write(first):
        with connect(node) as connection:
            for number in range(first, objects, WRITERS):
                while not put(connection, f"/small/{number}", OBJECT_BYTES):
                    time.sleep(0.1)

    with connect(node) as connection:
        assert put(connection, "/small", 0)
    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, range(WRITERS)))


@contextlib.contextmanager
def load(node, objects):
    """Overwrites objects at a fixed rate. Yields a list that gets the planned time, duration and success of each write.

    A duration counts from the planned time. A writer that is over a second late leaves out the writes that it has missed."""
    writes, stop = [], threading.Event()

    def write(first):
        planned = time.monotonic() + first / WRITES_PER_SECOND
        with connect(node) as connection:
            while not stop.wait(planned - time.monotonic()):
                succeeded = put(connection, f"/small/{random.randrange(objects)}", OBJECT_BYTES)
                writes.append((planned, time.monotonic() - planned, succeeded))
                planned += WRITERS / WRITES_PER_SECOND
                if planned < time.monotonic() - 1:
                    planned = time.monotonic()

    with ThreadPoolExecutor(WRITERS) as pool:
        writers = pool.map(write, range(WRITERS))
        try:
            yield writes
        finally:
            stop.set()
        list(writers)


def open_tunnel(name):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TUN_NO_PI))
    return device


def delay_packets(source, target):
    """Forwards packets after half a round trip, until a device is gone."""
    packets = collections.deque()
    with contextlib.suppress(OSError):
        while True:
            if select.select([source], [], [], max(0, packets[0][0] - time.monotonic()) if packets else None)[0]:
                packets.append((time.monotonic() + ROUND_TRIP_S / 2, os.read(source, 1 << 16)))
            while packets and packets[0][0] <= time.monotonic():
                os.write(target, packets.popleft()[1])


@contextlib.contextmanager
def distant_machine(number):
    """Yields the command that runs a program behind the slow link."""
    with subprocess.Popen(["unshare", "-n", "sh", "-c", "echo; cat"], stdin=PIPE, stdout=PIPE) as holder:
        holder.stdout.readline()
        wrapper, address = ["nsenter", "-n", "-t", str(holder.pid)], f"{NETWORK}.{number}"
        near, far = open_tunnel("near"), open_tunnel("far")
        output("sh", "-ec", f"ip link set near up mtu 65000; ip route add {address} dev near")
        output("ip", "link", "set", "far", "netns", str(holder.pid))
        output(*wrapper, "sh", "-ec", f"ip link set lo up; ip link set far up mtu 65000; ip a add {address}/24 dev far")
        for devices in (near, far), (far, near):
            threading.Thread(target=delay_packets, args=devices, daemon=True).start()
        yield wrapper


def snapshots_sent(node):
    with urllib.request.urlopen(f"http://{node.host}:7070/metrics") as response:
        return int(re.search(r"^holdfast_raft_snapshots_sent_total (\d+)", response.read().decode(), re.M)[1])


def peak_megabytes(node):
    return int(re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1]) // 1000


def print_row(name, writes, began, nodes, snapshots):
    durations = sorted(1000 * duration for planned, duration, _ in writes if planned >= began)
    failed = sum(not succeeded for _, _, succeeded in writes)
    times = " | ".join(f"{durations[int(share * (len(durations) - 1))]:.1f}" for share in (0.5, 0.99, 1))
    peak = max(map(peak_megabytes, nodes))
    seconds = time.monotonic() - began
    rate = len(durations) / seconds
    print(f"| {name} | {seconds:.0f} | {snapshots} | {rate:.0f} | {times} | {failed} | {peak} |", flush=True)


def measure_quiet(nodes, objects):
    with load(nodes[0], objects) as writes:
        began = time.monotonic()
        time.sleep(QUIET_S)
        print_row("no fault", writes, began, nodes, 0)


def measure_restart(nodes, node, objects):
    others = [other for other in nodes if other is not node]
    before = sum(map(snapshots_sent, others))
    with load(others[0], objects) as writes:
        node.process.terminate()
        node.process.wait()
        time.sleep(AWAY_S)
        began = time.monotonic()
        node.start()
        others[0].await_health()
        print_row(f"{node.host} returns", writes, began, nodes, sum(map(snapshots_sent, others)) - before)


def measure_join(nodes, objects, options):
    """Also prints what `holdfast status` says about the progress."""
    first, before, progress = nodes[0], sum(map(snapshots_sent, nodes)), []
    with distant_machine(4) as wrapper, load(first, objects) as writes, contextlib.ExitStack() as stack:
        began = time.monotonic()
        node = Node(first.binary, first.data.parent, 4, [*first.join_options(), *options], NETWORK, wrapper)
        stack.callback(node.kill)
        command = [first.binary, "status", "--wait", "15", "--data-dir", first.data]
        while (status := subprocess.run(command, capture_output=True, text=True)).returncode:
            assert time.monotonic() < began + JOIN_LIMIT_S, status.stdout + status.stderr
            progress += re.findall(r"node 4 (?:has copied|is catching up).*", status.stderr)
        print_row("a distant node joins", writes, began, [*nodes, node], sum(map(snapshots_sent, nodes)) - before)
    print("", *progress, sep="\n    ")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--megabytes", type=int, default=2000)
    parser.add_argument("--set", action="append", default=[], help="a setting of all nodes")
    arguments = parser.parse_args()
    options = ["--insecure", *(f"--set={setting}" for setting in arguments.set)]
    assert not output("ip", "route"), "start it by `unshare -rn`"
    output("sh", "-ec", f"ip link set lo up; for n in 1 2 3; do ip a add {NETWORK}.$n/32 dev lo; done")
    objects = arguments.megabytes * 10**6 // OBJECT_BYTES
    with cluster(arguments.binary, 3, options, network=NETWORK) as nodes:
        fill(nodes[0], objects)
        print("| phase | seconds | snapshots | writes/s | p50, ms | p99, ms | longest, ms | failed | peak MB |")
        print("|---|--:|--:|--:|--:|--:|--:|--:|--:|")
        measure_quiet(nodes, objects)
        for node in nodes:
            measure_restart(nodes, node, objects)
        measure_join(nodes, objects, options)


if __name__ == "__main__":
    main()
