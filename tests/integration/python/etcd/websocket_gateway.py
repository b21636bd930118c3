"""The JSON gateway through WebSockets, as scripts of a browser use it."""

import json

from websocket import ABNF, WebSocketBadStatusException

from helpers.common import expect, refused, say
from helpers.etcd_clients import ask, b64, call, open_websocket

# A client creates and cancels watchers while the WebSocket is open.
watch = open_websocket("/watch")
expect(ask(watch, {"create_request": {"key": b64("a")}})["result"]["created"], True)
call("/kv/put", {"key": b64("a"), "value": b64("1")})
expect(json.loads(watch.recv())["result"]["events"][0]["kv"]["value"], b64("1"))
expect(ask(watch, {"create_request": {"key": b64("b"), "watch_id": "7"}})["result"]["watch_id"], "7")
expect(ask(watch, {"progress_request": {}})["result"]["watch_id"], "-1")
expect(ask(watch, {"cancel_request": {"watch_id": "7"}})["result"]["canceled"], True)
watch.ping("still there?")
expect(watch.recv_data(control_frame=True), (ABNF.OPCODE_PONG, b"still there?"))
watch.close()

lease = call("/lease/grant", {"TTL": 30})["ID"]
renewals = open_websocket("/lease/keepalive")
expect([ask(renewals, {"ID": lease})["result"]["TTL"] for _ in range(3)], ["30"] * 3)

observer = open_websocket("/election/observe")
call("/election/campaign", {"name": b64("boss"), "value": b64("one"), "lease": lease})
expect(ask(observer, {"name": b64("boss")})["result"]["kv"]["value"], b64("one"))

# An operation with one response closes the WebSocket, and so does an error. The client then receives an empty text.
value = b64("x" * 300_000)
expect("header" in ask(open_websocket("/kv/put"), {"key": b64("long"), "value": value}), True)
read = open_websocket("/kv/range")
expect(ask(read, {"key": b64("long")})["kvs"][0]["value"], value)
expect(read.recv(), "")
invalid = open_websocket("/watch")
expect(ask(invalid, "no object")["error"]["code"], 3)
expect(invalid.recv(), "")

# A browser would use the network and the certificates of its user.
refused(lambda: open_websocket("/watch", origin="https://example.org"), WebSocketBadStatusException, "403")
say("done")
