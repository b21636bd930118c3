"""Tests the package in `deploy/python` with pytest. The tests of its page run too, and define the template."""

import contextlib
import socket
import subprocess
import sys

import pytest
from holdfast import HoldfastError, Node

from helpers.checks import soon
from helpers.terminals import code_blocks
from probes import PROBES, new_probe

exec(code_blocks("deploy/python/README.md", "python")[0])


def test_a_fork_has_the_data_of_all_protocols_and_is_independent(holdfast):
    def probes_of(node):
        addresses = {name: str(address) for name, address in node.addresses.items()}
        for name in PROBES:
            with contextlib.closing(new_probe(name, [addresses], None)) as probe:
                yield probe

    for probe in probes_of(holdfast):
        probe.create()
        probe.write(1, "before")
    with holdfast.fork() as fork:
        for probe in probes_of(fork):
            probe.write(2, "after")
            assert dict(probe.read()) == {1: "before", 2: "after"}, probe
    assert not fork.data_dir.exists()
    for probe in probes_of(holdfast):
        assert dict(probe.read()) == {1: "before"}, probe


def test_errors_have_the_reason(holdfast):
    for option, reason in [("--set=cql.colour=red", "colour"), ("--colour", "unexpected argument")]:
        with pytest.raises(HoldfastError, match=reason):
            Node(option)
    with pytest.raises(HoldfastError, match="nobody"):
        holdfast.run("user", "drop", "nobody")


def test_a_node_ignores_the_token_of_another_cluster(monkeypatch):
    monkeypatch.setenv("HOLDFAST_TOKEN", "other")
    Node().close()


def test_a_restart_keeps_the_listeners_of_the_options():
    with Node("--listen", "kafka.other=127.0.0.1:0", "--listen=etcd=127.0.0.1:0", "--listen=cql=off") as node:
        before = dict(node.addresses)
        node.restart()
        assert node.addresses == before


def test_a_node_and_its_data_vanish_when_python_is_killed(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    program = "import holdfast, os; node = holdfast.Node(); print(node.http.port, flush=True); os.kill(os.getpid(), 9)"
    port = int(subprocess.run([sys.executable, "-c", program], capture_output=True, check=False).stdout)

    def is_closed():
        with socket.socket() as client:
            return client.connect_ex(("127.0.0.1", port)) != 0

    soon("the node has ended", is_closed)
    soon("its data is deleted", lambda: not any(tmp_path.iterdir()))
