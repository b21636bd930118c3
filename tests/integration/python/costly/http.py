"""Costly requests of the HTTP API, which the console and the commands use."""

import contextlib
import json
import socket
import time
import urllib.request

CONNECTIONS = 40


def log_in(target):
    body = json.dumps({"name": target.user, "password": target.password}).encode()
    request = urllib.request.Request(f"http://{target.host}:{target.port}/login", body, {"x-holdfast-order": "1"})
    with urllib.request.urlopen(request, timeout=20) as answer:
        return json.load(answer)["token"]


def send_and_leave(target, paths):
    """Asks for each path several times on each connection, reads only the first status, and disconnects a little
    later."""
    headers = f"host: {target.host}\r\nauthorization: Bearer {log_in(target)}\r\n"
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(socket.create_connection(target[:2], 30)) for _ in range(CONNECTIONS)]
        for client, path in zip(clients, paths * CONNECTIONS):
            client.sendall(f"GET {path} HTTP/1.1\r\n{headers}\r\n".encode() * 5)
        statuses = {client.recv(12, socket.MSG_WAITALL)[-3:] for client in clients}
        assert statuses <= {b"200", b"403", b"503"}, statuses
        time.sleep(1)


def reports(target):
    """Each report looks at all replicas, or asks all nodes."""
    send_and_leave(target, ["/metrics", "/status", "/topics", "/tables"])


def pages(target):
    send_and_leave(
        target, [f"/data/{model}?limit=1000" for model in ["cql", "zookeeper", "etcd", "kafka", "postgresql", "s3"]]
    )


ATTACKS = [reports, pages]
