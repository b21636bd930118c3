"""A backup with `etcdctl snapshot save`: the tools of etcd accept it, and an etcd server continues with its keys."""

import json
import subprocess

from helpers.common import expect, say
from helpers.etcd_clients import ETCDCTL, connect, etcd_server, etcdctl, read_all, retried


def etcdutl(line):
    command = [ETCDCTL.with_name("etcdutl"), *line.split()]
    return subprocess.run(command, check=True, timeout=60, stdout=subprocess.PIPE).stdout


client = connect()
lease = client.lease(600)
for number in range(100):
    client.put(f"/k/{number:02}", "x" * number, lease=lease if number % 2 else None)
client.put("/k/50", "new")
client.put("/large", "x" * 1_000_000)
client.delete("/k/99")
revision, keys = read_all(client)

expect(etcdctl("snapshot save backup.db").splitlines()[0], "Snapshot saved at backup.db")
status = json.loads(etcdutl("snapshot status backup.db --write-out json"))
expect(status["revision"], max(kv.mod_revision for kv in keys))
etcdutl("snapshot restore backup.db --data-dir=restored")

with etcd_server("restored") as endpoint:
    client = connect(endpoint)
    retried(lambda: client.get("/"))
    expect(read_all(client), (revision, keys))
    expect(client.get_lease_info(lease.id).grantedTTL, 600)
    expect(client.put("/after", "x").header.revision, revision + 1)
say("done")
