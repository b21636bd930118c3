"""Starts the nodes for the benchmarks that are written in Python."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import tempfile
import time

PORTS = {"postgresql": 5432, "etcd": 2379, "s3": 9000, "http": 7070, "node": 7071}
START_LIMIT_S = 600


def output(*command):
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


class Node:
    """A server on the address `network`.`number`, with the listeners `ports`. The command `wrapper` starts it.

    With the URL `followed`, it is a follower of those backups."""

    def __init__(self, binary, folder, number, options=(), network="127.0.0", wrapper=(), followed=None, ports=PORTS):
        self.binary, self.data, self.host = binary, folder / str(number), f"{network}.{number}"
        self.wrapper, self.followed = wrapper, followed
        self.options = [*options, "--listen=all=off"]
        self.options += [f"--listen={name}={self.host}:{port}" for name, port in ports.items()]
        self.start()

    def start(self):
        command = ["standby", "follow", self.followed] if self.followed else ["start"]
        with open(self.data.with_suffix(".log"), "a") as log:
            self.process = subprocess.Popen(
                [*self.wrapper, self.binary, *command, "--data-dir", self.data, *self.options], stdout=log, stderr=log
            )
        try:
            self.await_listeners()
        except BaseException:
            # The caller of the constructor has no node yet that it could kill.
            self.kill()
            raise

    def await_listeners(self):
        listeners = self.data / "listen.json"
        deadline = time.monotonic() + START_LIMIT_S
        while not self.followed and not (
            listeners.exists() and json.loads(listeners.read_text())["pid"] == self.process.pid
        ):
            assert self.process.poll() is None and time.monotonic() < deadline, self.data.with_suffix(
                ".log"
            ).read_text()
            time.sleep(0.05)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def await_health(self):
        output(self.binary, "status", "--wait", "120", "--data-dir", self.data)

    def join_options(self):
        return [f"--join={self.host}:7071", "--token=" + output(self.binary, "token", "--data-dir", self.data).strip()]

    def sql(self, text):
        return output("psql", "-qAt", "-h", self.host, "-U", "postgres", "-c", text)

    def cpu_seconds(self):
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().split()
        return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")

    def own_memory_bytes(self):
        """Returns the resident memory without the pages of the binary, which all nodes of a machine share."""
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return 1024 * int(re.search(r"RssAnon:\s+(\d+)", status)[1])


@contextlib.contextmanager
def cluster(binary, size, options=(), first=1, network="127.0.0", ports=PORTS):
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        nodes, join = [], []
        for number in range(first, first + size):
            nodes.append(Node(binary, pathlib.Path(folder), number, [*join, *options], network, ports=ports))
            stack.callback(nodes[-1].kill)
            join = join or nodes[0].join_options()
        nodes[0].await_health()
        yield nodes


def pgbench(node, script, clients, seconds, options=()):
    command = ["pgbench", "-n", "-Mprepared", f"-c{clients}", f"-T{seconds}", *options, "-f-"]
    command += ["-h", node.host, "-U", "postgres", "postgres"]
    process = subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    process.stdin.write(script + ";\n")
    process.stdin.close()
    return process


def finish(processes):
    """Waits for runs of pgbench, and returns the number of their transactions."""
    reports = [process.stdout.read() for process in processes]
    assert not any(process.wait() for process in processes), reports
    return sum(int(re.search(r"processed: (\d+)", report)[1]) for report in reports)
