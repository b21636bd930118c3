"""Runs Google's Go client, Java client and JDBC driver of Spanner on one node, and then on three behind one address.

With three nodes, it kills and restarts the node that leads the tables, while each program adds to its counters."""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack, suppress
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "integration/python"))

from helpers.checks import free_port, output_of, say, soon
from helpers.spanner_checks import Proxy

PROGRAMS = ["go", "java", "jdbc", "jdbc-postgresql"]


class Node:
    """Is a server with only the given protocols. It keeps its ports when it starts again."""

    def __init__(self, binary, data, options, protocols=("spanner",)):
        self.binary, self.data, self.options = binary, data, options
        self.listeners = {name: f"127.0.0.1:{free_port()}" for name in [*protocols, "http", "node"]}
        self.start()

    def start(self):
        listeners = {"all": "off"} | self.listeners
        command = [self.binary, "start", "--data-dir", self.data, *self.options]
        command += [f"--listen={name}={address}" for name, address in listeners.items()]
        with open(f"{self.data}.log", "a") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def wait(self):
        def is_ready():
            with suppress(OSError, ValueError):
                return json.loads((self.data / "listen.json").read_text())["pid"] == self.process.pid

        soon(f"the start of {self.data}", is_ready, 60)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def groups(self):
        return json.loads(output_of(self.binary, "groups", "--json", "--http", self.listeners["http"]))["groups"]


def start_cluster(binary, folder, count, cleanup):
    nodes, join = [], []
    for number in range(1, count + 1):
        node = Node(binary, folder / f"node-{number}", join)
        cleanup.callback(node.kill)
        node.wait()
        nodes.append(node)
        join = join or [
            f"--join={node.listeners['node']}",
            f"--token={output_of(binary, 'token', '--data-dir', node.data).strip()}",
        ]
    soon(
        "all nodes are voters",
        lambda: all(len(group["voters"]) == count and group["leader"] for group in nodes[0].groups()),
        60,
    )
    return nodes


def failures(nodes):
    """Kills the leader of the tables in its first step, and restarts it in the second. Has no steps for one node."""
    if len(nodes) > 1:
        leader = next(group["leader"] for group in nodes[0].groups() if group["name"] == "sql")
        node = nodes[leader - 1]
        node.kill()
        try:
            yield f"killed node {leader}"
        finally:
            node.start()
            node.wait()
        yield f"restarted node {leader}"


def build(name, jars, folder):
    """Compiles a program, and returns its command."""
    if name == "go":
        output_of("go", "build", "-modcacherw", "-buildvcs=false", "-o", folder / "go-client", ".", cwd=HERE / "go")
        return [folder / "go-client"]
    if not (folder / "classes").exists():
        output_of("javac", "-proc:none", "-cp", jars / "*", "-d", folder / "classes", *HERE.glob("*.java"))
    path = os.pathsep.join([str(jars / "*"), str(folder / "classes")])
    return ["java", "-XX:TieredStopAtLevel=1", "-cp", path, "JavaClient" if name == "java" else "JdbcDriver"]


def passes(name, command, address, nodes, limit_s):
    """Runs a program. Each time it has advanced, takes the next step of the failures, or ends its input."""
    schema = HERE / ("postgresql.sql" if name == "jdbc-postgresql" else "googlesql.sql")
    began, steps = time.monotonic(), failures(nodes)
    command = [*command, f"{name}-{int(time.time())}", schema]
    environment = os.environ | {"SPANNER_EMULATOR_HOST": address}
    with (
        subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program,
        ExitStack() as cleanup,
    ):
        timer = threading.Timer(limit_s, program.kill)
        timer.start()
        for undo in timer.cancel, steps.close, program.kill:
            cleanup.callback(undo)
        for line in program.stdout:
            say(f"{name} {time.monotonic() - began:5.1f} s: {line.rstrip()}")
            if line == "advanced\n":
                if step := next(steps, None):
                    say(step)
                    print(file=program.stdin, flush=True)
                else:
                    program.stdin.close()
        code = program.wait()
    say(
        name,
        "passes"
        if code == 0
        else f"does not end within {limit_s} s"
        if time.monotonic() - began >= limit_s
        else "fails",
    )
    return code == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    server = parser.add_mutually_exclusive_group(required=True)
    server.add_argument("--binary", help="the server of Holdfast")
    server.add_argument("--spanner", metavar="HOST:PORT", help="a running server, such as Google's emulator")
    parser.add_argument("--jars", type=Path, required=True, help="the folder with the dependencies of pom.xml")
    parser.add_argument("--folder", type=Path, required=True, help="gets a new folder with the data and the logs")
    parser.add_argument("--nodes", type=int, nargs="+", default=[1, 3])
    parser.add_argument("--only", nargs="+", choices=PROGRAMS, default=PROGRAMS)
    parser.add_argument("--limit", type=int, default=180, help="seconds for each program")
    options = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="run-", dir=options.folder)).resolve()
    commands = {name: build(name, options.jars, folder) for name in options.only}
    if options.spanner:
        return all([passes(name, command, options.spanner, [], options.limit) for name, command in commands.items()])
    results = []
    for count in options.nodes:
        say(f"nodes: {count}")
        (folder / f"nodes-{count}").mkdir()
        with ExitStack() as cleanup:
            nodes = start_cluster(options.binary, folder / f"nodes-{count}", count, cleanup)
            addresses = [node.listeners["spanner"] for node in nodes]
            address = Proxy(addresses).address if count > 1 else addresses[0]
            results += [passes(name, command, address, nodes, options.limit) for name, command in commands.items()]
    return all(results)


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
