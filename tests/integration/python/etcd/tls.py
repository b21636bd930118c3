"""Clients of etcd connect and log in with TLS. The certificates are in the folder HOLDFAST_TLS, and that of `worker`
belongs to the superuser `admin`.

Argument: the password of `admin`."""

import json
import os
import ssl
import sys
import urllib.request

import grpc
from etcd3.exceptions import ConnectionFailedError

from helpers.common import expect, refused, say
from helpers.etcd_clients import ENDPOINT, ask, b64, connect, etcdctl, open_websocket

CA, CERTIFICATE, KEY = (f"{os.environ['HOLDFAST_TLS']}/{name}" for name in ("ca.pem", "worker.pem", "worker.key"))

with_password = connect(ca_cert=CA, user="admin", password=sys.argv[1])
with_password.put("/a", "1")
expect([list(member.client_urls) for member in with_password.members], [[f"https://{ENDPOINT}"]])
with_certificate = connect(ca_cert=CA, cert_cert=CERTIFICATE, cert_key=KEY)
expect(with_certificate.get("/a")[0], b"1")
with_certificate.put("/a", "2")
expect(etcdctl(f"--cacert {CA} --user admin:{sys.argv[1]} get /a"), "/a\n2")
expect(etcdctl(f"--cacert {CA} --cert {CERTIFICATE} --key {KEY} get /a"), "/a\n2")
refused(lambda: connect(ca_cert=CA).get("/a"), grpc.RpcError, "etcdserver: user name is empty")
refused(lambda: connect().get("/a"), ConnectionFailedError)

# The same port speaks HTTP/1.1.
context = ssl.create_default_context(cafile=CA)
with urllib.request.urlopen(f"https://{ENDPOINT}/health", timeout=60, context=context) as answer:
    expect(json.load(answer)["health"], "true")
tls = {"cert_reqs": ssl.CERT_REQUIRED, "ca_certs": CA, "certfile": CERTIFICATE, "keyfile": KEY}
expect(ask(open_websocket("/kv/range", "wss", sslopt=tls), {"key": b64("/a")})["count"], "1")
say("done")
