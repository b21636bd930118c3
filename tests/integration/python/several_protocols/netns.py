"""Tests a cluster of three nodes with network faults. Each node has its own network namespace and uses the standard
ports. A bridge connects the namespaces.

The faults are in the network itself and not in a proxy: packets are lost, in one direction or in both, and no
sender gets an error.

Argument: the path of the server's binary. The test `network.rs` starts this program in separate user, network and
process namespaces."""

import json
import pathlib
import subprocess
import sys
import tempfile
import urllib.request

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.retry import KazooRetry

from helpers.checks import soon
from helpers.common import say
from helpers.machines import PATIENCE_S, Machine, connect_machines, run

BINARY = sys.argv[1]
NODES = 3
NETWORK = "10.77.0"
# A hardware address that no machine has.
NOWHERE = "02:00:00:00:00:ff"


class NodeMachine(Machine):
    """A machine with a running node."""

    def __init__(self, number, peers, token, folder):
        super().__init__(NETWORK, number)
        command = [BINARY, "start", "--data-dir", folder / str(number), "--join", peers, "--token", token, "--insecure"]
        for listener, port in [("cql", 9042), ("zookeeper", 2181), ("etcd", 2379), ("http", 7070), ("node", 7071)]:
            command += ["--listen", f"{listener}={self.address}:{port}"]
        with open(folder / f"{number}.log", "wb") as log:
            self.process = subprocess.Popen(self.command(*command), stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def loses(self, others, lost=True):
        """Drops everything that this machine sends to `others`. If `lost` is false, nothing is dropped any more."""
        for other in others:
            at = NOWHERE if lost else other.hardware
            self.inside("neighbour", "replace", other.address, "lladdr", at, "dev", "eth0", "nud", "permanent")

    def leads(self):
        with urllib.request.urlopen(f"http://{self.address}:7070/groups", timeout=2) as answer:
            text = answer.read().decode()
        view = json.loads(text)
        tree = [group for group in view["groups"] if group["name"] == "zookeeper"]
        assert tree and len(tree[0]["voters"] or []) == NODES, text
        return tree[0]["leader"] == view["seen_by"]


def client(machines, **options):
    hosts = ",".join(f"{machine.address}:2181" for machine in machines)
    # A client notices after two thirds of this time that its machine is cut off, and must find another one in the rest.
    # In a random order, kazoo may try the same machine again, and waits for this connection until the session is over.
    return KazooClient(hosts=hosts, timeout=15, randomize_hosts=False, **options)


def serves(machine):
    """Returns whether a client that knows only this machine can write."""
    zk = client([machine], connection_retry=KazooRetry(max_tries=0), command_retry=KazooRetry(max_tries=0))
    try:
        zk.start(timeout=4)
        zk.create("/probe-", sequence=True)
        return True
    except (KazooException, zk.handler.timeout_exception):
        return False
    finally:
        zk.stop()
        zk.close()


def leader(machines):
    def look():
        try:
            found = [machine for machine in machines if machine.leads()]
        except (OSError, AssertionError):
            return None
        return found[0] if len(found) == 1 else None

    return soon("one machine leads", look, PATIENCE_S)


def main(folder):
    connect_machines(NETWORK)
    token = subprocess.run([BINARY, "token", "--new"], check=True, capture_output=True, text=True).stdout.strip()
    peers = ",".join(f"{NETWORK}.{number}" for number in range(1, NODES + 1))
    machines = [NodeMachine(number, peers, token, folder) for number in range(1, NODES + 1)]
    first = leader(machines)
    say("three machines found each other")

    zk = client(machines)
    zk.start(timeout=30)
    zk.create("/held", ephemeral=True)
    written = 0

    def write():
        nonlocal written
        soon("a write", lambda: attempt(zk, written + 1), PATIENCE_S)
        written += 1

    write()
    others = [machine for machine in machines if machine is not first]

    # Cut off in both directions. Clients still reach all machines.
    first.loses(others)
    for other in others:
        other.loses([first])
    soon("the majority continues", lambda: serves(others[0]), PATIENCE_S)
    assert not serves(first), "a minority has committed a write"
    write()
    first.loses(others, False)
    for other in others:
        other.loses([first], False)
    soon("the former minority serves again", lambda: serves(first), PATIENCE_S)
    say("cut off")

    # Cut off in one direction: first from the leader to the others, then from the others to the leader.
    for leader_sends in (False, True):
        one = leader(machines)
        others = [machine for machine in machines if machine is not one]
        for machine in [one] if not leader_sends else others:
            machine.loses(others if machine is one else [one])
        soon("the others continue", lambda: serves(others[1]), PATIENCE_S)
        write()
        for machine in machines:
            machine.loses([other for other in machines if other is not machine], False)
        soon("the former leader serves again", lambda: serves(one), PATIENCE_S)
    say("one way")

    # Unplugged: clients do not reach the machine either, and get no error.
    one = leader(machines)
    run("ip", "link", "set", one.link, "down")
    write()
    run("ip", "link", "set", one.link, "up")
    soon("the former leader serves again", lambda: serves(one), PATIENCE_S)
    say("unplugged")

    for machine in machines:
        look = client([machine])
        look.start(timeout=30)
        assert int(look.get("/written")[0]) == written
        assert look.exists("/held").ephemeralOwner == zk.client_id[0], "the session has ended"
        look.stop()
    for machine in machines:
        machine.process.terminate()
    codes = [machine.process.wait(30) for machine in machines]
    assert codes == [0] * NODES, codes
    say("done")


def attempt(zk, number):
    """Writes a number, and returns whether the write was acknowledged."""
    try:
        if zk.exists("/written") is None:
            zk.create("/written")
        zk.set("/written", str(number).encode())
        return True
    except (KazooException, zk.handler.timeout_exception):
        return False


with tempfile.TemporaryDirectory() as scratch:
    try:
        main(pathlib.Path(scratch))
    except BaseException:
        for log in sorted(pathlib.Path(scratch).glob("*.log")):
            print(f"-- {log.name}\n{log.read_text()[-3000:]}", file=sys.stderr)
        raise
