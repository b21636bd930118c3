"""The Python client `etcd3`: keys, transactions, watches, leases, locks, compaction and maintenance."""

import io

import etcd3
import grpc
from etcd3 import etcdrpc

from helpers.common import address, expect, refused, say
from helpers.etcd_clients import ENDPOINT, connect

client = connect()
txn = client.transactions


def read_at(revision, key=b"/a"):
    request = etcdrpc.RangeRequest(key=key, revision=revision)
    return [kv.value for kv in client.kvstub.Range(request).kvs]


# The first change of an empty store has the revision 2.
expect(client.put("/a", "1").header.revision, 2)
expect(client.put("/a", "2", prev_kv=True).prev_kv.value, b"1")
value, metadata = client.get("/a")
expect((value, metadata.create_revision, metadata.mod_revision, metadata.version), (b"2", 2, 3, 2))
expect(client.get("/none"), (None, None))
expect(read_at(2), [b"1"])
for number in range(5):
    client.put(f"/n/{number}", str(9 - number))
expect([value for value, _ in client.get_prefix("/n/")], [b"9", b"8", b"7", b"6", b"5"])
by_value = client.get_prefix("/n/", sort_order="ascend", sort_target="value")
expect([value for value, _ in by_value], [b"5", b"6", b"7", b"8", b"9"])
expect([client.delete("/n/0"), client.delete("/n/0"), client.delete_prefix("/n/").deleted], [True, False, 4])

# A transaction sees its own changes, and has one revision.
succeeded, responses = client.transaction(
    compare=[txn.value("/a") == "2", txn.version("/a") > 1],
    success=[txn.put("/a", "3"), txn.get("/a"), txn.txn([txn.create("/b") == 0], [txn.put("/b", "new")], [])],
    failure=[txn.delete("/a")],
)
expect((succeeded, responses[1][0][0], responses[2].response_txn.succeeded), (True, b"3", True))
expect(client.get("/a")[1].mod_revision, client.get("/b")[1].mod_revision)
expect([client.replace("/a", "2", "4"), client.put_if_not_exists("/a", "4"), client.get("/a")[0]], [False, False, b"3"])
refused(
    lambda: client.transaction([], [txn.put("/c", "1"), txn.put("/c", "2")], []),
    grpc.RpcError,
    "etcdserver: duplicate key given in txn request",
)

# Watches deliver all changes in order. They can begin in the past.
events, cancel = client.watch_prefix("/w/", prev_kv=True)
client.put("/w/1", "x")
client.put("/w/1", "y")
client.delete("/w/1")
seen = [next(events) for _ in range(3)]
expect(
    [(type(event).__name__, event.value, event.prev_value) for event in seen],
    [("PutEvent", b"x", b""), ("PutEvent", b"y", b"x"), ("DeleteEvent", b"", b"y")],
)
cancel()
events, cancel = client.watch("/a", start_revision=2)
expect([next(events).value for _ in range(3)], [b"1", b"2", b"3"])
cancel()

# A compaction removes the history.
revision = client.get("/a")[1].response_header.revision
client.compact(revision, physical=True)
refused(lambda: read_at(2), grpc.RpcError, "etcdserver: mvcc: required revision has been compacted")
expect(read_at(revision), [b"3"])
events, _ = client.watch("/a", start_revision=2)
expect(refused(lambda: next(events), etcd3.exceptions.RevisionCompactedError).compacted_revision, revision)

# A key disappears with its lease.
lease = client.lease(4)
created = client.put("/leased", "x", lease=lease)
expect((lease.granted_ttl, list(lease.keys), lease.refresh()[0].TTL), (4, [b"/leased"], 4))
events, cancel = client.watch("/leased", start_revision=created.header.revision + 1)
expect(type(next(events)).__name__, "DeleteEvent")
cancel()
expect((lease.remaining_ttl, lease.refresh()[0].TTL), (-1, 0))
lease = client.lease(60, lease_id=77)
client.put("/leased", "x", lease=77)
lease.revoke()
expect(client.get("/leased"), (None, None))
refused(lambda: client.put("/leased", "x", lease=77), grpc.RpcError, "etcdserver: requested lease not found")
with client.lock("job", ttl=10) as lock:
    expect(lock.is_acquired(), True)
expect(lock.is_acquired(), False)

# The response is too large for a single message of gRPC. The package `etcd3` does not know RangeStream, whose responses
# have the same encoding as a ResponseOp.
for number in range(8):
    client.put(f"/large/{number}", "x" * 600_000)
refused(lambda: list(client.get_prefix("/large/")), grpc.RpcError, "larger than max")
stream = client.channel.unary_stream(
    "/etcdserverpb.KV/RangeStream", etcdrpc.RangeRequest.SerializeToString, etcdrpc.ResponseOp.FromString
)
chunks = [chunk.response_range for chunk in stream(etcdrpc.RangeRequest(key=b"/large/", range_end=b"/large0"))]
expect([sum(len(chunk.kvs) for chunk in chunks), chunks[-1].count, len(chunks) > 1], [8, 8, True])
client.delete_prefix("/large/")

# Maintenance.
[member] = client.members
status = client.status()
expect((list(member.client_urls), status.leader.id, status.version), ([f"http://{ENDPOINT}"], member.id, "3.7.3"))
expect(list(member.peer_urls), ["https://{}:{}".format(*address("node"))])
client.create_alarm()
refused(lambda: client.put("/a", "4"), grpc.RpcError, "etcdserver: mvcc: database space exceeded")
client.disarm_alarm()
client.put("/a", "4")
snapshot = io.BytesIO()
client.snapshot(snapshot)
assert len(snapshot.getvalue()) % 512 == 32, "pages of a database, and a SHA-256 hash"
check_health = client.channel.unary_unary("/grpc.health.v1.Health/Check")
expect(check_health(b""), b"\x08\x01")
say("done")
