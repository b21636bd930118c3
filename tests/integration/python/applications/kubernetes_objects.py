"""Creates, watches, lists, changes and deletes objects of Kubernetes, which keeps them in a server that speaks etcd v3.

    applications/kubernetes_objects.py API_SERVER FOLDER ETCD_ADDRESS...

API_SERVER is the path of the program `kube-apiserver`. It gets a free port, and stops at the end. FOLDER is for its
certificates and its log. The other parts of Kubernetes are missing, so the objects have no effect."""

import collections
import contextlib
import http.client
import json
import pathlib
import ssl
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

from helpers.checks import change_cluster, expect, free_port, refused, say, soon

OBJECTS, PAGE = 300, 70
START_LIMIT_S = 180
REQUEST_LIMIT_S = 60
TOKEN = "secret"

# The API server creates its certificate itself, and runs on this machine. So there is nothing to verify.
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname = False
TLS.verify_mode = ssl.CERT_NONE


class ApiServer:
    """A running API server. The methods send requests to it."""

    def __init__(self, program, folder, etcd):
        self.port = free_port()
        folder = pathlib.Path(folder).resolve()
        tokens = folder / "tokens.csv"
        tokens.write_text(f"{TOKEN},admin,1,system:masters\n")
        # The key of the certificate also signs the tokens of service accounts, which nothing uses here.
        key = folder / "apiserver.key"
        with open(folder / "kube-apiserver.log", "wb") as log:
            self.process = subprocess.Popen(
                [
                    program,
                    "--etcd-servers=" + ",".join(f"http://{address}" for address in etcd),
                    "--bind-address=127.0.0.1",
                    "--advertise-address=127.0.0.1",
                    "--endpoint-reconciler-type=none",
                    f"--secure-port={self.port}",
                    f"--cert-dir={folder}",
                    f"--token-auth-file={tokens}",
                    "--authorization-mode=RBAC",
                    "--service-cluster-ip-range=10.0.0.0/24",
                    "--service-account-issuer=https://127.0.0.1",
                    f"--service-account-key-file={key}",
                    f"--service-account-signing-key-file={key}",
                ],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def open(self, method, path, body=None, query=(), content_type="application/json"):
        """Sends a request, and returns the open response."""
        url = f"https://127.0.0.1:{self.port}{path}?{urllib.parse.urlencode(query)}"
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": content_type}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(url, data, headers, method=method)
        return urllib.request.urlopen(request, timeout=REQUEST_LIMIT_S, context=TLS)

    def call(self, method, path, body=None, query=()):
        """Sends a request, and returns the JSON response."""
        with self.open(method, path, body, query) as response:
            return json.load(response)

    def patch(self, path, body):
        """Changes the fields of an object that `body` contains, and returns the object."""
        with self.open("PATCH", path, body, content_type="application/merge-patch+json") as response:
            return json.load(response)

    def create_namespace(self):
        return self.call("POST", "/api/v1/namespaces", {"metadata": {"generateName": "test-"}})["metadata"]["name"]

    def can_write(self):
        """Returns whether the API server is ready and can store an object."""
        if self.process.poll() is not None:
            raise AssertionError("the API server has ended: see kube-apiserver.log")
        try:
            with self.open("GET", "/readyz"):
                return bool(self.create_namespace())
        except OSError:
            return False

    def stop(self):
        self.process.kill()
        self.process.wait()


class Watch(threading.Thread):
    """Collects the changes of all objects of one kind, in the background.

    Like every client of Kubernetes, it lists the objects and then watches them. It begins again if the connection ends,
    or if the API server no longer knows the changes since the last one."""

    def __init__(self, api, path):
        super().__init__(daemon=True)
        self.api = api
        self.path = path
        self.versions = {}
        self.changes = collections.Counter()
        self.lists = 0
        self.start()

    def run(self):
        while True:
            with contextlib.suppress(OSError, http.client.HTTPException):
                found = self.api.call("GET", self.path)
                self.compare({name_of(item): version_of(item) for item in found["items"]})
                self.lists += 1
                self.follow(version_of(found))
            time.sleep(0.1)

    def compare(self, found):
        """Counts the changes since the last known state. `found` has the version of each object."""
        known, self.versions = self.versions, found
        self.changes["ADDED"] += len(found.keys() - known.keys())
        self.changes["DELETED"] += len(known.keys() - found.keys())
        self.changes["MODIFIED"] += sum(known[name] != found[name] for name in known.keys() & found.keys())

    def follow(self, version):
        """Counts the changes after `version`, until the watch ends."""
        query = {"watch": "true", "resourceVersion": version}
        with self.api.open("GET", self.path, query=query) as events:
            for line in events:
                event = json.loads(line)
                change, item = event["type"], event["object"]
                if change == "ERROR":
                    return
                if change == "DELETED":
                    del self.versions[name_of(item)]
                else:
                    self.versions[name_of(item)] = version_of(item)
                self.changes[change] += 1


def name_of(item):
    return item["metadata"]["name"]


def version_of(item):
    return item["metadata"]["resourceVersion"]


def pages(api, path):
    """Returns the names of all objects, as a list for each page."""
    found, position = [], ""
    while True:
        page = api.call("GET", path, query={"limit": PAGE, "continue": position})
        found.append([name_of(item) for item in page["items"]])
        position = page["metadata"].get("continue")
        if not position:
            return found


def use(api):
    soon("the API server is ready", api.can_write, START_LIMIT_S)
    path = f"/api/v1/namespaces/{api.create_namespace()}/configmaps"
    watch = Watch(api, path)
    soon("the watch has begun", lambda: watch.lists)

    names = [f"c{number:03}" for number in range(OBJECTS)]
    for number, name in enumerate(names):
        labels = {"part": f"p{number % 3}"}
        api.call("POST", path, {"metadata": {"name": name, "labels": labels}, "data": {"value": "old"}})
    say(f"created {OBJECTS} objects")

    change_cluster("kill the leader")
    soon("objects can be stored without this node", api.can_write, REQUEST_LIMIT_S)
    found = pages(api, path)
    expect([len(page) for page in found], [70, 70, 70, 70, 20], "sizes of the pages")
    expect(sum(found, []), names, "objects in the pages")

    # Of two changes that begin with the same version of an object, the second one is rejected.
    expect(api.patch(f"{path}/c007", {"data": {"value": "new"}})["data"], {"value": "new"})
    outdated = api.call("GET", f"{path}/c008")
    api.patch(f"{path}/c008", {"data": {"value": "new"}})
    refused(lambda: api.call("PUT", f"{path}/c008", outdated), urllib.error.HTTPError, "409")
    expect(api.call("GET", f"{path}/c008")["data"], {"value": "new"})
    say("listed and changed them")

    change_cluster("restart the node")
    api.call("DELETE", path, query={"labelSelector": "part=p1"})
    left = [name_of(item) for item in api.call("GET", path)["items"]]
    expect(left, [name for number, name in enumerate(names) if number % 3 != 1], "objects after the deletion")
    expect(len(left), 200)

    wanted = {"ADDED": 300, "MODIFIED": 2, "DELETED": 100}
    soon("the watch has seen every change", lambda: watch.changes.total() >= sum(wanted.values()), REQUEST_LIMIT_S)
    expect(dict(watch.changes), wanted, "changes that the watch has seen")
    expect(sorted(watch.versions), left, "objects that the watch knows")
    say(f"deleted 100 objects; the watch has seen every change, after {watch.lists} lists")


def main():
    program, folder, *etcd = sys.argv[1:]
    api = ApiServer(program, folder, etcd)
    try:
        use(api)
    finally:
        api.stop()


if __name__ == "__main__":
    main()
