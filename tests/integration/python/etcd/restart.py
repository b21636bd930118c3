"""Writes keys, and checks after a line on standard input that all of them are there, with their history and leases."""

from concurrent.futures import ThreadPoolExecutor

from etcd3 import etcdrpc

from helpers.common import expect, say, wait_for_line
from helpers.etcd_clients import connect, retried

KEYS = [f"/k/{number:03}" for number in range(200)]


def read(client, revision=0):
    request = etcdrpc.RangeRequest(key=b"/k/", range_end=b"/k0", revision=revision)
    return list(client.kvstub.Range(request).kvs)


client = connect()
lease = client.lease(60)
with ThreadPoolExecutor(16) as threads:
    list(threads.map(lambda key: client.put(key, "old", lease=lease), KEYS))
before = read(client)
revision = client.put("/k/000", "new").header.revision
client.delete("/k/001")
expect(len(before), len(KEYS))
say("ready")
wait_for_line("restarted")

client = connect()
expect(retried(lambda: client.get("/k/000"))[0], b"new")
expect([len(read(client)), read(client, revision - 1) == before], [len(KEYS) - 1, True])
expect(client.put("/after", "x").header.revision, revision + 2)
events, _ = client.watch_prefix("/k/", start_revision=revision)
expect([type(next(events)).__name__ for _ in range(2)], ["PutEvent", "DeleteEvent"])
# The first key was written again without the lease, and the second one is gone.
expect(client.get_lease_info(lease.id).grantedTTL, 60)
client.revoke_lease(lease.id)
expect([kv.key for kv in read(client)], [b"/k/000"])
say("done")
