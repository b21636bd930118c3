"""A pytest plugin that runs Google's conformance tests for retries, with the client `google-cloud-storage`.

`cargo xtask suite` uses it, and starts the server. The tests themselves are unchanged. They expect Google's emulator
storage-testbench, and tell it at `/retry_test` which calls must fail. Here a proxy injects these faults, and forwards
all other requests to Holdfast."""

import http.client
import http.server
import json
import os
import re
import shutil
import socket
import struct
import threading
import time
import types
import urllib.parse
import uuid

import pytest

pytest_plugins = ["suites.report", "suites.time_limit"]

BUCKET = "/storage/v1/b/[^/]+"
OBJECT = f"{BUCKET}/o/[^/]+"
PROJECT = "/storage/v1/projects/[^/]+"
# The method and path of each call into which the tests inject faults.
CALLS = {
    "storage.bucket_acl.list": f"GET {BUCKET}/acl",
    "storage.buckets.delete": f"DELETE {BUCKET}",
    "storage.buckets.get": f"GET {BUCKET}",
    "storage.buckets.getIamPolicy": f"GET {BUCKET}/iam",
    "storage.buckets.insert": "POST /storage/v1/b",
    "storage.buckets.list": "GET /storage/v1/b",
    "storage.buckets.lockRetentionPolicy": f"POST {BUCKET}/lockRetentionPolicy",
    "storage.buckets.patch": f"PATCH {BUCKET}",
    "storage.buckets.setIamPolicy": f"PUT {BUCKET}/iam",
    "storage.buckets.testIamPermissions": f"GET {BUCKET}/iam/testPermissions",
    "storage.buckets.update": f"PUT {BUCKET}",
    "storage.default_object_acl.list": f"GET {BUCKET}/defaultObjectAcl",
    "storage.hmacKey.create": f"POST {PROJECT}/hmacKeys",
    "storage.hmacKey.delete": f"DELETE {PROJECT}/hmacKeys/[^/]+",
    "storage.hmacKey.get": f"GET {PROJECT}/hmacKeys/[^/]+",
    "storage.hmacKey.list": f"GET {PROJECT}/hmacKeys",
    "storage.hmacKey.update": f"PUT {PROJECT}/hmacKeys/[^/]+",
    "storage.notifications.delete": f"DELETE {BUCKET}/notificationConfigs/[^/]+",
    "storage.notifications.get": f"GET {BUCKET}/notificationConfigs/[^/]+",
    "storage.notifications.insert": f"POST {BUCKET}/notificationConfigs",
    "storage.notifications.list": f"GET {BUCKET}/notificationConfigs",
    "storage.object_acl.list": f"GET {OBJECT}/acl",
    "storage.objects.compose": f"POST {OBJECT}/compose",
    "storage.objects.copy": f"POST {OBJECT}/copyTo/.+",
    "storage.objects.delete": f"DELETE {OBJECT}",
    "storage.objects.get": f"GET (/download)?{OBJECT}",
    "storage.objects.insert": f"(POST|PUT) /upload{BUCKET}/o",
    "storage.objects.list": f"GET {BUCKET}/o",
    "storage.objects.patch": f"PATCH {OBJECT}",
    "storage.objects.rewrite": f"POST {OBJECT}/rewriteTo/.+",
    "storage.objects.update": f"PUT {OBJECT}",
    "storage.serviceaccount.get": f"GET {PROJECT}/serviceAccount",
}
# The faults that each test still expects, by the id of the test and the name of the call.
FAULTS = {}


class Proxy(http.server.BaseHTTPRequestHandler):
    """Serves `/retry_test`, and passes other requests to Holdfast unless their test expects a fault."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        path = urllib.parse.urlsplit(self.path).path
        if path.startswith("/retry_test"):
            return self.serve_retry_test(path, body)
        for call, faults in FAULTS.get(self.headers["x-retry-test-id"], {}).items():
            if faults and re.fullmatch(CALLS[call], f"{self.command} {path}"):
                return self.inject(faults, body)
        self.answer(*self.forward(body))

    do_DELETE = do_GET = do_PATCH = do_POST = do_PUT = serve

    def serve_retry_test(self, path, body):
        if self.command == "POST":
            test = uuid.uuid4().hex
            FAULTS[test] = json.loads(body)["instructions"]
        else:
            test = path.rpartition("/")[2]
        self.answer_json(200, {"id": test, "instructions": FAULTS[test], "completed": not any(FAULTS[test].values())})

    def inject(self, faults, body):
        """Injects the first of `faults`, and removes it. A fault in an upload waits for the chunk with its offset."""
        kind, kibibytes = re.fullmatch(r"return-(.+?)(?:-after-(\d+)K)?", faults[0]).groups()
        offset = int(kibibytes or 0) * 1024
        if kind.isdigit() and offset:
            chunk = re.match(r"bytes (\d+)-(\d+)/", self.headers.get("Content-Range", ""))
            if not chunk or int(chunk[2]) + 1 < offset:
                return self.answer(*self.forward(body))
            # Holdfast stores the bytes before the offset, so the client's next chunk overlaps them.
            self.headers.replace_header("Content-Range", f"bytes {chunk[1]}-{offset - 1}/*")
            status, headers, content = self.forward(body[: offset - int(chunk[1])])
            if status != 308:
                return self.answer(status, headers, content)
        del faults[0]
        if kind == "reset-connection":
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.connection.close()
            self.close_connection = True
        elif kind == "broken-stream":
            self.answer(*self.forward(body), sent_bytes=offset or 4)
            self.close_connection = True
        else:
            self.answer_json(int(kind), {"error": {"code": int(kind), "message": "an injected fault"}})

    def forward(self, body):
        """Returns Holdfast's status, headers and content. The header `Host` stays, so Holdfast's links name the
        proxy."""
        del self.headers["Content-Length"]
        connection = http.client.HTTPConnection(os.environ["HOLDFAST_GCS"])
        connection.request(self.command, self.path, body, self.headers)
        with connection.getresponse() as response:
            answer = response.status, response.getheaders(), response.read()
        connection.close()
        return answer

    def answer(self, status, headers, content, sent_bytes=None):
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding"):
                self.send_header(name, value)
        self.send_header("Content-Length", len(content))
        self.end_headers()
        self.wfile.write(content[:sent_bytes])

    def answer_json(self, status, value):
        self.answer(status, [("Content-Type", "application/json")], json.dumps(value).encode())


def pytest_load_initial_conftests():
    """Prepares the environment before the tests' `conftest.py` reads it."""
    proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    os.environ["STORAGE_EMULATOR_HOST"] = f"http://127.0.0.1:{proxy.server_port}"
    # The tests would start the emulator with Docker.
    os.mkdir("bin")
    os.symlink(shutil.which("true"), "bin/docker")
    os.environ["PATH"] = os.path.abspath("bin") + os.pathsep + os.environ["PATH"]
    # The client would wait for seconds before each retry.
    sleep = time.sleep
    time.sleep = lambda seconds: sleep(seconds / 100)


def pytest_ignore_collect(collection_path):
    """Leaves out the tests of the gRPC API."""
    return collection_path.name.startswith("test_bidi_") or None


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """Replaces fixtures that every test requests, though few use them."""
    # Holdfast refuses to create these two.
    item.funcargs["notification"] = types.SimpleNamespace(notification_id="1")
    item.funcargs["hmac_key"] = types.SimpleNamespace(access_id="any", etag="any")
    # This object has 9 MiB, so all tests together would write gigabytes.
    client_call = item.obj.args[3]
    if "file_data" not in client_call.__code__.co_consts:
        item.funcargs["file_data"] = None
