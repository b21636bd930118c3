"""A pytest plugin that runs kazoo's own tests with Holdfast instead of ZooKeeper.

    pytest -p suites.kazoo_plugin --pyargs kazoo.tests

kazoo's test harness starts a cluster of Java processes. Each of them is a ManagedZooKeeper with a configuration, a
key store and a trust store. This plugin replaces ManagedZooKeeper by a class that starts `holdfast` with the same
settings. HOLDFAST_KAZOO_NODES is the number of servers, by default 1. The rest of the harness is unchanged: kazoo
decides when a server is started, stopped and emptied. The plugin neither skips nor repeats a test. If
HOLDFAST_KAZOO_HALF is `slow` or `quick`, the plugin runs only this half of the tests. Both halves take about the same
time, and together they are all tests.

HOLDFAST_BIN is the path of the server's binary. `suites/report.py` writes the outcome of each test to a file."""

import ctypes
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
import urllib.request

from OpenSSL import crypto

from helpers.checks import free_port

# Settings that kazoo's harness reads: the number of servers, and the version of ZooKeeper. Because CI is set, the tests
# use this version without asking the server. One test asks the server for its version and compares.
NODES = int(os.environ.get("HOLDFAST_KAZOO_NODES", "1"))
os.environ["ZOOKEEPER_CLUSTER_SIZE"] = str(NODES)
os.environ["ZOOKEEPER_VERSION"] = "3.9.5"
os.environ["CI"] = "true"

from kazoo.client import KazooClient  # noqa: E402 (the imports read the variables above)
from kazoo.exceptions import AuthFailedError  # noqa: E402
from kazoo.protocol.states import KeeperState  # noqa: E402
from kazoo.testing import common, harness  # noqa: E402

pytest_plugins = ["suites.report"]

START_LIMIT_S = 60
STOP_LIMIT_S = 30
SUPER_DIGEST = "-Dzookeeper.DigestAuthenticationProvider.superDigest="
WORDS = "4lw.commands.whitelist="
# A user in kazoo's configuration for SASL.
SASL_USER = re.compile(r'user_(\w+)="(.*?)"')
# Exit code of `holdfast user add` if the user exists already.
REJECTED = 65
LIBC = ctypes.CDLL(None)
PR_SET_PDEATHSIG = 1


def end_with_parent():
    """Makes the kernel kill this process when pytest ends, for whatever reason."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Holdfast(common.ManagedZooKeeper):
    """One server process. The server gets free ports at its first start and keeps them."""

    port = 0
    process = None
    # All servers of the cluster, the address at which the other servers reach this server, and the address of its HTTP
    # listener.
    cluster = ()
    node = None
    http = None

    def run(self):
        if self.running:
            return
        self.port = self.port or free_port()
        self.node = self.node or f"127.0.0.1:{free_port()}"
        data = os.path.join(self.working_path, "data")
        os.makedirs(data, exist_ok=True)
        command = [os.environ["HOLDFAST_BIN"], "start", "--data-dir", data]
        listeners = {"zookeeper": f"{self.host}:{self.port}", "all": "off", "http": "127.0.0.1:0", "node": self.node}
        if NODES > 1:
            others = [server.node for server in self.cluster if server.running]
            command += ["--join", others[0]] if others else []
        for listener, address in listeners.items():
            command += ["--listen", f"{listener}={address}"]
        for name, value in self.settings():
            command += ["--set", f"{name}={value}"]
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                command,
                cwd=self.working_path,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=end_with_parent,
            )
        listeners = self.wait_until_listening(pathlib.Path(data, "listen.json"))
        self.http = listeners["http"]
        self._running = True

    def settings(self):
        """Returns the settings that kazoo configures, with their names in Holdfast."""
        for entry in self.configuration_entries:
            if entry.startswith(WORDS):
                yield "zookeeper.four_letter_words", json.dumps(entry[len(WORDS) :].split(","))
        for prop in self.java_system_properties:
            if prop.startswith(SUPER_DIGEST):
                yield "zookeeper.super_digest", prop[len(SUPER_DIGEST) :]

        # One port serves clients with and without TLS. The server asks TLS clients for a certificate, like the secure
        # port that kazoo configures for ZooKeeper.
        yield "zookeeper.tls", "optional"
        for name, pem in self.pem_files():
            path = os.path.join(self.working_path, name + ".pem")
            pathlib.Path(path).write_bytes(pem)
            yield f"tls.{name}", path
            if NODES > 1:
                yield "node." + name.replace("client_", ""), path

    def pem_files(self):
        """Returns the contents of kazoo's key stores, which only Java can read, in PEM format."""
        made = self.ssl_configuration
        yield "certificate", crypto.dump_certificate(crypto.FILETYPE_PEM, made["server_cert"])
        yield "key", crypto.dump_privatekey(crypto.FILETYPE_PEM, made["server_key"])
        yield "client_ca", made["ca_cert_pem"]

    def wait_until_listening(self, listed):
        deadline = time.monotonic() + START_LIMIT_S
        while time.monotonic() < deadline:
            if self.process.poll() is not None:
                break
            try:
                content = json.loads(listed.read_text())
            except (FileNotFoundError, json.JSONDecodeError):
                content = {"pid": 0}
            if content["pid"] == self.process.pid:
                return content["listeners"]
            time.sleep(0.01)
        self.process.kill()
        self.process.wait()
        raise RuntimeError("the server does not start:\n" + "".join(self.get_logs()))

    def stop(self):
        if not self.running:
            return
        self.process.terminate()
        code = self.process.wait(STOP_LIMIT_S)
        self._running = False
        if code != 0:
            raise RuntimeError(f"the server stopped with {code}:\n" + "".join(self.get_logs()))

    def reset(self):
        self.stop()
        shutil.rmtree(os.path.join(self.working_path, "data"), ignore_errors=True)

    @property
    def client_port(self):
        return self.port

    secure_client_port = client_port

    @property
    def log_path(self):
        return os.path.join(self.working_path, "zookeeper.log")


class Cluster(common.ZookeeperCluster):
    """kazoo's cluster without the pause after a start, because `run` returns when clients can connect."""

    def start(self):
        for server in self:
            server.cluster = self
            server.run()
        deadline = time.monotonic() + START_LIMIT_S
        while NODES > 1 and not all(self.is_whole(server) for server in self):
            if time.monotonic() > deadline:
                raise RuntimeError("the servers do not find each other")
            time.sleep(0.1)
        self.add_users(next(iter(self)))

    @staticmethod
    def add_users(server):
        """Creates the users that kazoo configures for SASL."""
        for name, password in SASL_USER.findall(server.jaas_config or ""):
            command = [os.environ["HOLDFAST_BIN"], "user", "add", name, "--http", server.http]
            environment = {**os.environ, "HOLDFAST_NEW_PASSWORD": password}
            code = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, check=False).returncode
            if code not in (0, REJECTED):
                raise RuntimeError(f"the user {name} was not created: exit code {code}")

    @staticmethod
    def is_whole(server):
        """Returns whether a server knows that all servers are voters of every group."""
        with urllib.request.urlopen(f"http://{server.http}/groups", timeout=5) as answer:
            groups = json.load(answer)["groups"]
        return len(groups) == 6 and all(
            len(group["voters"] or []) == NODES and not group["leaving"] for group in groups
        )

    def perform_ssl_certs_generation(self):
        """Generates kazoo's certificates, and changes the certificates of server and client to X.509 version 3. kazoo
        leaves them at version 1, which Java accepts but rustls does not."""
        super().perform_ssl_certs_generation()
        made = self._ssl_configuration
        for name in ("server_cert", "client_cert"):
            made[name].set_version(2)
            made[name].sign(made["ca_key"], "sha256")
        made["client_cert_pem"] = crypto.dump_certificate(crypto.FILETYPE_PEM, made["client_cert"])


def start(client, timeout=15, kazoo_start=KazooClient.start):
    """Starts a client, and raises AuthFailedError if the server rejects its login. kazoo itself raises a timeout
    instead, if the rejection arrives before this thread has noticed the connection. This happens on busy machines."""
    states = []
    callback = client._session_callback
    client._session_callback = lambda state: (states.append(state), callback(state))
    try:
        kazoo_start(client, timeout)
    except client.handler.timeout_exception:
        if KeeperState.AUTH_FAILED in states:
            raise AuthFailedError() from None
        raise
    finally:
        del client._session_callback


common.ManagedZooKeeper = Holdfast
harness.ZookeeperCluster = Cluster
KazooClient.start = start

SLOW = {"test_client", "test_connection", "test_partitioner", "test_watchers"}


def pytest_collection_modifyitems(items):
    half = os.environ.get("HOLDFAST_KAZOO_HALF")
    if half:
        items[:] = [item for item in items if (item.path.stem in SLOW) == (half == "slow")]
