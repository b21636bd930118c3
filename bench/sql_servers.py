"""Starts PostgreSQL and clusters of Holdfast for `sql_transactions.py`, and reads their CPU time."""

import contextlib
import os
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from local_cluster import Node, cluster

ROOT = Path(__file__).resolve().parent.parent
sys.path.append(str(ROOT / "tests/integration/python"))
from helpers.postgresql_servers import server_folder, started_postgresql

POSTGRESQL_VERSION = "18"
PORTS = {"postgresql": 5432, "spanner": 9010, "http": 7070, "node": 7071}
COMMAND_LIMIT_S = 1800
# A server is at rest if it uses less than this share of a core. The wait for that ends after the limit.
RESTING_SHARE = 0.1
RESTING_LIMIT_S = 30

Command = Sequence[str | Path]


class BenchmarkError(Exception):
    """Ends the run with a message for the user."""


def output_of(command: Command) -> str:
    """Runs a program, which must succeed, and returns all that it has printed."""
    done = subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=COMMAND_LIMIT_S,
    )
    if done.returncode != 0:
        raise failure(command, done.stdout)
    return done.stdout


def failure(command: Command, output: str) -> BenchmarkError:
    return BenchmarkError(f"this command has failed: {' '.join(map(str, command))}\n{output[-4000:]}")


@dataclass(eq=False)
class Server:
    """Describes a running PostgreSQL, or a cluster of Holdfast."""

    name: str
    psql: Path
    port: int
    ranges: int = 1
    nodes: list[Node] = field(default_factory=list)
    postmaster_pid: int = 0

    def hosts(self) -> list[str]:
        return [node.host for node in self.nodes] or ["127.0.0.1"]

    def sql(self, text: str, database: str = "postgres", host: str | None = None) -> str:
        address = ["-h", host or self.hosts()[0], "-p", str(self.port), "-U", "postgres", "-d", database]
        return output_of([self.psql, "-XqAt", *address, "-c", text]).strip()

    def first_leader(self) -> int:
        """Returns the index of the node that leads the first range, and so has the timestamps and locks."""
        if len(self.nodes) < 2:
            return 0

        # Nodes get their numbers in the order in which they join.
        leader = self.sql("SHOW RANGES").splitlines()[0].split("|")[-2]
        if not leader:
            raise BenchmarkError(f"the first range of {self.name} has no leader")
        return int(leader) - 1

    def check_ranges(self) -> None:
        """Fails if a split is missing, or if a range has grown so much that it has split by itself."""
        if self.nodes and len(ranges := self.sql("SHOW RANGES").splitlines()) != self.ranges:
            raise BenchmarkError(
                f"{self.name} has {len(ranges)} ranges instead of {self.ranges}. "
                "If its data has outgrown a range, use --set postgresql.range_bytes=BYTES"
            )

    def cpu_s(self) -> list[float]:
        """Returns the CPU time of each node since its start."""
        return [process_cpu_s(node.process.pid) for node in self.nodes] or [family_cpu_s(self.postmaster_pid)]

    def await_rest(self) -> None:
        """Waits for the background work that follows a load, which would otherwise count for the first workload."""
        if self.nodes:
            self.nodes[0].await_health()

        deadline = time.monotonic() + RESTING_LIMIT_S
        while time.monotonic() < deadline:
            before_s = sum(self.cpu_s())
            time.sleep(1)
            if sum(self.cpu_s()) - before_s < RESTING_SHARE:
                return
        print(f"{self.name} is still busy after its load", file=sys.stderr)


def process_cpu_s(pid: int) -> float:
    """Returns the CPU time of all threads of a process. Unlike /proc, its clock does not round to 10 ms."""
    # Linux derives the id of a process's CPU clock from the process id.
    return time.clock_gettime(~pid << 3 | 2)


def family_cpu_s(pid: int) -> float:
    """Returns the CPU time of a process with its running and ended children."""

    def ended_ticks() -> int:
        fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        return int(fields[13]) + int(fields[14])

    # A child that ends between the readings would count twice or not at all, so they are repeated then.
    for _ in range(20):
        ticks = ended_ticks()
        running_s = process_cpu_s(pid)
        for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
            with contextlib.suppress(OSError):
                running_s += process_cpu_s(int(child))
        if ended_ticks() == ticks:
            break
    return running_s + ticks / os.sysconf("SC_CLK_TCK")


def check_postgresql(programs: Path) -> str:
    """Returns the version of the PostgreSQL in a folder of programs, which must be the expected major version."""
    if not (programs / "postgres").exists():
        raise BenchmarkError(f"{programs} has no program postgres")

    version = output_of([programs / "postgres", "--version"]).split()[2]
    if version.split(".")[0] != POSTGRESQL_VERSION:
        raise BenchmarkError(f"the comparison needs PostgreSQL {POSTGRESQL_VERSION}, but {programs} has {version}")
    return version


@contextlib.contextmanager
def running_postgresql(programs: Path, clients: int) -> Iterator[Server]:
    # A backend keeps its place for a moment after its client has left, so reconnecting clients need spare places.
    settings = f"max_connections={max(100, 4 * clients)}"
    with (
        server_folder("postgresql") as folder,
        started_postgresql(folder / "data", programs, POSTGRESQL_VERSION, settings),
    ):
        pid, _, _, port, *_ = (folder / "data/postmaster.pid").read_text().splitlines()
        yield Server("PostgreSQL", programs / "psql", int(port), postmaster_pid=int(pid))


@contextlib.contextmanager
def running_holdfast(
    name: str, binary: Path, *, size: int, ranges: int, number: int, settings: Sequence[str], psql: Path
) -> Iterator[Server]:
    """Starts a cluster on the loopback network with the given number. The caller splits it into its ranges."""
    options = [f"--set={setting}" for setting in settings]
    with cluster(binary, size, options, network=f"127.18.{number}", ports=PORTS) as nodes:
        try:
            yield Server(name, psql, PORTS["postgresql"], ranges, nodes)
        except Exception:
            # The logs are about to be removed with the data.
            for node in nodes:
                if node.process.poll() is not None:
                    log = node.data.with_suffix(".log").read_text()
                    print(f"The node {node.host} of {name} has ended:\n{log[-4000:]}", file=sys.stderr)
            raise
