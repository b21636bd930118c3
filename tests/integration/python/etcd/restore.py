"""Saves a snapshot of another server, and compares its keys with those that were restored from the snapshot.

Arguments: the file for the snapshot, the number of keys, and the address of the other server. Without an address, the
program starts an etcd server, which also has a user and a role."""

import contextlib
import subprocess
import sys

from helpers.common import expect, say, wait_for_line
from helpers.etcd_clients import ENDPOINT, ETCDCTL, connect, etcd_server, read_all, retried

VALUE = "x" * 20_000

file, count, *address = sys.argv[1:]


def connect_without_limit(endpoint):
    return connect(endpoint, grpc_options=[("grpc.max_receive_message_length", -1)])


with contextlib.nullcontext(address[0]) if address else etcd_server("source") as endpoint:
    source = connect_without_limit(endpoint)
    retried(lambda: source.get("/"))
    lease = source.lease(600)
    for number in range(int(count)):
        source.put(f"/k/{number:04}", VALUE, lease=lease if number % 2 else None)
    source.put("/k/0001", "new")
    source.delete("/k/0000")
    if not address:
        for line in ["user add ann:secret", "role add staff"]:
            command = [ETCDCTL, f"--endpoints={endpoint}", *line.split()]
            subprocess.run(command, stdout=subprocess.DEVNULL, check=True, timeout=60)
    revision, keys = read_all(source)
    with open(file, "wb") as snapshot:
        source.snapshot(snapshot)
say("saved")
wait_for_line("restored")

target = connect_without_limit(ENDPOINT)
expect(read_all(target)[1] == keys, True, "all keys are equal")
expect(target.get_lease_info(lease.id).grantedTTL, 600)
expect(target.put("/after", "x").header.revision > revision, True, "revisions do not go back")
say("done")
