"""Runs the commands of docs/security.md that create a cluster with TLS, users and encrypted files, each on its own
machine. Then connects as the page says.

Argument: the path of the server's binary. The test `network.rs` starts this program."""

import json
import os
import pathlib
import shutil
import ssl
import sys

from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster, NoHostAvailable

from helpers.common import expect, keyspace, refused, say
from helpers.machines import connect_machines
from helpers.terminals import NETWORK, Terminal, code_blocks, create_cluster, scratch_folder

PAGE = "docs/security.md"
NODES = 3


def main(folder):
    connect_machines(NETWORK)
    machines = [Terminal(number, folder, pathlib.Path(sys.argv[1]).parent) for number in range(1, NODES + 1)]
    output = create_cluster(code_blocks(PAGE, "sh")[0], machines)

    # The example in Python.
    shutil.copy(folder / f"{NETWORK}.1" / "holdfast-data" / "tls" / "ca.pem", folder)
    os.chdir(folder)
    names = {
        "ssl": ssl,
        "Cluster": Cluster,
        "PlainTextAuthProvider": PlainTextAuthProvider,
        "PASSWORD": output["holdfast user add shop"],
    }
    exec(code_blocks(PAGE, "python")[0], names)
    session = names["cluster"].connect()
    keyspace(session, "shop")
    session.execute("CREATE TABLE orders (id int PRIMARY KEY)")
    session.execute("INSERT INTO orders (id) VALUES (1)")
    expect(len(names["cluster"].metadata.all_hosts()), NODES)

    # Every node requires TLS and a login.
    administrator = PlainTextAuthProvider("admin", output["holdfast user add admin --superuser"])
    for machine in machines:
        address = [machine.address]
        with Cluster(address, ssl_context=names["context"], auth_provider=administrator) as cluster:
            expect([row.id for row in cluster.connect("shop").execute("SELECT id FROM orders")], [1])
        refused(lambda: Cluster(address, ssl_context=names["context"]).connect(), NoHostAvailable, "Authentication")
        refused(lambda: Cluster(address, auth_provider=administrator, connect_timeout=2).connect(), NoHostAvailable)
    # Every node encrypts its files. The audit log is not encrypted.
    for machine in machines:
        expect(json.loads(machine.run("holdfast encryption status --json").stdout)["encrypted"], True)
        expect(machine.run("grep --recursive --quiet --exclude-dir audit orders holdfast-data").returncode, 1)
    for machine in machines:
        machine.node.terminate()
    expect([machine.node.wait(30) for machine in machines], [0] * NODES)
    say("done")


with scratch_folder() as scratch:
    main(scratch)
