"""The JSON gateway, used as Patroni and shell scripts do: requests of plain HTTP/1.1."""

import json
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from helpers.common import expect, refused, say
from helpers.etcd_clients import ENDPOINT, b64, call, post

with urllib.request.urlopen(f"http://{ENDPOINT}/version", timeout=60) as answer:
    expect(json.load(answer)["etcdserver"], "3.7.3")
expect([member["clientURLs"] for member in call("/cluster/member/list", {})["members"]], [[f"http://{ENDPOINT}"]])

# `etcdctl` has commands for downgrades only since version 3.6.
expect(call("/maintenance/downgrade", {"action": "CANCEL"})["version"], "3.7")
error = refused(lambda: call("/maintenance/downgrade", {"version": "3.6"}), urllib.error.HTTPError, "400")
expect(json.load(error)["message"], "etcdserver: invalid downgrade target version")

# Patroni's leader of a PostgreSQL cluster holds a key with a lease.
KEY, PREFIX = b64("/service/main/leader"), {"key": b64("/service/main/"), "range_end": b64("/service/main0")}
lease = call("/lease/grant", {"TTL": 30})["ID"]


def take_leadership(name):
    compare = {"target": "CREATE", "create_revision": "0", "key": KEY}
    put = {"request_put": {"key": KEY, "value": b64(name), "lease": lease}}
    return call("/kv/txn", {"compare": [compare], "success": [put]})


taken = take_leadership("one")
revision = taken["header"]["revision"]
expect(taken["succeeded"], True)
expect("succeeded" in take_leadership("two"), False)
found = call("/kv/range", {**PREFIX, "serializable": True})
expect(
    found["kvs"],
    [
        {
            "key": KEY,
            "value": b64("one"),
            "lease": lease,
            "version": "1",
            "create_revision": revision,
            "mod_revision": revision,
        }
    ],
)
expect(call("/lease/keepalive", {"ID": lease})["result"]["TTL"], "30")
next_revision = str(int(found["header"]["revision"]) + 1)
with post("/watch", {"create_request": {**PREFIX, "start_revision": next_revision, "filters": []}}) as watch:
    expect(json.loads(watch.readline())["result"]["created"], True)
    compare = {"target": "MOD", "mod_revision": revision, "key": KEY}
    call("/kv/txn", {"compare": [compare], "success": [{"request_delete_range": {"key": KEY}}]})
    expect(
        json.loads(watch.readline())["result"]["events"],
        [{"type": "DELETE", "kv": {"key": KEY, "mod_revision": next_revision}}],
    )
call("/lease/revoke", {"ID": lease})
error = refused(lambda: call("/lease/revoke", {"ID": lease}), urllib.error.HTTPError, "404")
text = "etcdserver: requested lease not found"
expect(json.load(error), {"error": text, "code": 5, "message": text})

# Locks and elections of the server.
key = call("/lock/lock", {"name": b64("job")})["key"]
with ThreadPoolExecutor() as threads:
    second = threads.submit(call, "/lock/lock", {"name": b64("job")})
    time.sleep(0.5)
    expect(second.done(), False)
    call("/lock/unlock", {"key": key})
    call("/lock/unlock", {"key": second.result()["key"]})
leader = call("/election/campaign", {"name": b64("boss"), "value": b64("one")})["leader"]
call("/election/proclaim", {"leader": leader, "value": b64("two")})
expect(call("/election/leader", {"name": b64("boss")})["kv"]["value"], b64("two"))
call("/election/resign", {"leader": leader})
say("done")
