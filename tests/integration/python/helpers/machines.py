"""Network namespaces for tests, each like a machine with its own address and the standard ports.

A program that uses this module must be the root user of user, network and process namespaces of its own, which the test
`network.rs` creates. When the program ends, the kernel kills all processes in them."""

import os
import subprocess

from helpers.checks import soon

PATIENCE_S = 60


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def connect_machines(network):
    """Creates the bridge between all machines. `network` contains the first three numbers of their addresses. This
    program has the last number 254."""
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", "switch", "type", "bridge")
    run("ip", "address", "add", f"{network}.254/24", "dev", "switch")
    run("ip", "link", "set", "switch", "up")


class Machine:
    """A network namespace with its address. The process `sleep` keeps the namespace."""

    def __init__(self, network, number):
        self.number = number
        self.address = f"{network}.{number}"
        self.hardware = f"02:00:00:00:00:{number:02x}"
        self.link = f"machine{number}"
        self.keeper = subprocess.Popen(["unshare", "--net", "sleep", "infinity"], stdin=subprocess.DEVNULL)
        soon("a namespace of its own", self.is_apart, PATIENCE_S)
        run("ip", "link", "add", self.link, "type", "veth", "peer", "name", "eth0", "netns", str(self.keeper.pid))
        run("ip", "link", "set", self.link, "master", "switch", "up")
        self.inside("link", "set", "lo", "up")
        self.inside("link", "set", "eth0", "address", self.hardware, "up")
        self.inside("address", "add", f"{self.address}/24", "dev", "eth0")

    def is_apart(self):
        here, there = (os.readlink(f"/proc/{pid}/ns/net") for pid in ("self", self.keeper.pid))
        return here != there

    def command(self, *words):
        """Returns the command that runs `words` on this machine."""
        return ["nsenter", "--net", "--target", str(self.keeper.pid), *words]

    def inside(self, *words):
        run(*self.command("ip", *words))
