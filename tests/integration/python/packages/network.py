"""Gives a check its own network and host names, and uses the nodes in it."""

import contextlib
import ctypes
import json

from helpers.checks import expect
from helpers.machines import connect_machines, run
from probes import PROBES, new_probe, patiently

CLONE_NEWNET, CLONE_NEWNS = 0x40000000, 0x20000


def enter_network(folder, network):
    """Moves this process to a new network. From then on, the file `hosts` in `folder` has its host names."""
    expect(ctypes.CDLL(None).unshare(CLONE_NEWNET | CLONE_NEWNS), 0, "the result of unshare")
    connect_machines(network)
    name_hosts(folder, {})
    run("mount", "--bind", folder / "hosts", "/etc/hosts")


def name_hosts(folder, addresses):
    (folder / "hosts").write_text(
        "".join(f"{address} {name}\n" for name, address in {"localhost": "127.0.0.1", **addresses}.items())
    )


def use_all_protocols(hosts, data_dir):
    """Writes and reads with real clients. All nodes have the ports of the one in `data_dir`."""
    listeners = json.loads((data_dir / "listen.json").read_text())["listeners"]
    nodes = [{name: f"{host}:{address.split(':')[1]}" for name, address in listeners.items()} for host in hosts]
    for name in PROBES:
        with contextlib.closing(new_probe(name, nodes, None)) as probe:
            patiently(probe.create)
            probe.write(1, "installed")
            expect(dict(probe.read()), {1: "installed"}, name)
