"""Uses three nodes, of which the first one, the leader of the keys, is killed when this program prints `ready`.

Arguments: the addresses of the nodes."""

import sys
import time

from etcd3 import etcdrpc

from helpers.common import expect, say, wait_for_line
from helpers.etcd_clients import connect, retried

TTL_S = 5

leader, second, third = clients = [connect(endpoint) for endpoint in sys.argv[1:]]
# A watch on one node delivers the writes through all nodes. Each node reads at once what another one has written.
events, _ = second.watch_prefix("/n/")
for number, client in enumerate(clients):
    client.put(f"/n/{number}", "x")
    expect([reader.get(f"/n/{number}")[0] for reader in clients], [b"x"] * 3)
expect([next(events).key for _ in clients], [b"/n/0", b"/n/1", b"/n/2"])
revision = leader.get("/n/0")[1].response_header.revision
hashes = {client.maintenancestub.HashKV(etcdrpc.HashKVRequest(revision=revision)).hash for client in clients}
expect(len(hashes), 1)
expect([client.status().leader.name for client in clients], [leader.status().leader.name] * 3)

lease = second.lease(TTL_S)
held = second.put("/held", "x", lease=lease)
say("ready")
wait_for_line("killed")

# The lease lives on as long as it is renewed, through either of the other nodes.
until = time.time() + 2 * TTL_S
while time.time() < until:
    for client in (second, third):
        [renewed] = retried(lambda: list(client.refresh_lease(lease.id)))
        expect(renewed.TTL, TTL_S)
    time.sleep(0.5)
expect([client.get("/held")[0] for client in (second, third)], [b"x", b"x"])
third.put("/n/3", "x")
expect(next(events).key, b"/n/3")
deletion, _ = third.watch("/held", start_revision=held.header.revision + 1)
expect(type(next(deletion)).__name__, "DeleteEvent")
say("done")
