"""Loads the data of the workloads of `sql_transactions.py`, makes their commands, and reads their reports.

Each client program reports its progress once a second, and its latencies at the end."""

import json
import os
import re
import subprocess
import sys
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from sql_servers import COMMAND_LIMIT_S, PORTS, ROOT, BenchmarkError, Command, Server, failure, output_of

GO_TPC_VERSION = "v1.0.12"


@dataclass
class Summary:
    """Holds what the client programs report about a whole round."""

    p50_ms: float
    p99_ms: float
    conflicts: int


@dataclass
class Load:
    """Describes the clients of one round. The first host gets the first client."""

    server: Server
    hosts: list[str]
    clients: int
    seconds: int
    folder: Path

    def shares(self) -> list[tuple[str, range]]:
        """Returns each host that gets clients, with the numbers of its clients."""
        hosts = self.hosts[: self.clients]
        return [(host, range(at, self.clients, len(hosts))) for at, host in enumerate(hosts)]


class Tool(ABC):
    """Runs some workloads that share their data."""

    workloads: Sequence[str]

    @abstractmethod
    def prepare(self, server: Server) -> None:
        """Fills the tables of an empty server, and splits them into the server's number of ranges."""

    @abstractmethod
    def commands(self, workload: str, load: Load) -> list[Command]:
        """Returns the client programs that run together in one round."""

    @abstractmethod
    def progress(self, line: str) -> float | None:
        """Returns the transactions of the last second, if a line of output reports them."""

    @abstractmethod
    def summarize(self, workload: str, load: Load, output: str) -> Summary:
        """Reads the output of all programs of a round. Fails for any error that is no conflict."""


def percentile_ms(latencies_ms: Counter[float], share: float) -> float:
    remaining = share * latencies_ms.total()
    for latency_ms, count in sorted(latencies_ms.items()):
        remaining -= count
        if remaining <= 0:
            return latency_ms
    raise BenchmarkError("the clients have reported no latencies")


def summary_of(latencies_ms: Counter[float], conflicts: int) -> Summary:
    return Summary(percentile_ms(latencies_ms, 0.5), percentile_ms(latencies_ms, 0.99), conflicts)


def split_evenly(server: Server, table: str, rows: int, database: str = "postgres") -> None:
    if server.ranges > 1:
        keys = ", ".join(f"({rows * part // server.ranges})" for part in range(1, server.ranges))
        server.sql(f"ALTER TABLE {table} SPLIT AT VALUES {keys}", database)


@dataclass
class Sysbench(Tool):
    """Runs sysbench's workloads on one table. Its secondary index lies in the last range."""

    table_rows: int

    workloads = ("point_select", "read_only", "update_index", "update_non_index", "insert", "write_only", "read_write")

    def command(self, workload: str, server: Server, host: str) -> list[str]:
        command = ["sysbench", f"oltp_{workload}", "--db-driver=pgsql", "--pgsql-user=postgres", "--pgsql-db=postgres"]
        command += [f"--pgsql-host={host}", f"--pgsql-port={server.port}", f"--table-size={self.table_rows}"]
        # The default distribution takes most keys from the middle of the table, and so from two of ten ranges.
        return [*command, "--rand-type=uniform"]

    def prepare(self, server: Server) -> None:
        output_of([*self.command("read_write", server, server.hosts()[0]), "prepare"])
        split_evenly(server, "sbtest1", self.table_rows)

        # Until the first write outside the first range, the log of that range alone gives readers their snapshots.
        server.sql(f"UPDATE sbtest1 SET c = c WHERE id = {self.table_rows}")

    def commands(self, workload: str, load: Load) -> list[Command]:
        commands: list[Command] = []
        for host, clients in load.shares():
            # The default seed is the time, which could give the programs of a round the same keys.
            seed = 1 + int.from_bytes(os.urandom(3), "big")
            options = [f"--threads={len(clients)}", f"--time={load.seconds}", f"--rand-seed={seed}"]
            options += ["--report-interval=1", "--histogram=on"]
            commands.append([*self.command(workload, load.server, host), *options, "run"])
        return commands

    def progress(self, line: str) -> float | None:
        match = re.match(r"\[ \d+s \] thds: \d+ tps: ([\d.]+)", line)
        return float(match[1]) if match else None

    def summarize(self, workload: str, load: Load, output: str) -> Summary:
        latencies_ms: Counter[float] = Counter()
        for latency_ms, count in re.findall(r"^ *([\d.]+) \|[* ]*(\d+)$", output, re.MULTILINE):
            latencies_ms[float(latency_ms)] += int(count)

        # sysbench repeats a transaction after 40001, 40P01 and 23505. Any other error makes it fail.
        return summary_of(latencies_ms, sum(map(int, re.findall(r"ignored errors: +(\d+)", output))))


@dataclass
class Pgbench(Tool):
    """Sends the statement of sysbench's `point_select` in other ways, so that the workloads can be compared."""

    program: Path
    sysbench: Sysbench

    OPTIONS = {
        "simple": ["-Msimple"],
        "unprepared": ["-Mextended"],
        "connect": ["-Msimple", "--connect"],
        "mostly_reads": ["-Mprepared"],
    }
    workloads = tuple(OPTIONS)

    def prepare(self, server: Server) -> None:
        self.sysbench.prepare(server)

    def commands(self, workload: str, load: Load) -> list[Command]:
        script = load.folder / "script.sql"
        statement = "SELECT c FROM sbtest1 WHERE id = :id;\n"
        if workload == "mostly_reads":
            update = "UPDATE sbtest1 SET c = 'changed' WHERE id = :id;\n"
            statement = f"\\if random(1, 20) = 1\n{update}\\else\n{statement}\\endif\n"
        script.write_text(f"\\set id random(1, {self.sysbench.table_rows})\n{statement}")

        commands: list[Command] = []
        for host, clients in load.shares():
            # Each client gets a thread, because a thread serves no other client while it connects.
            options = [*self.OPTIONS[workload], f"-c{len(clients)}", f"-j{len(clients)}", f"-T{load.seconds}"]
            options += ["-n", "-P1", f"-f{script}", "--log", f"--log-prefix={load.folder / 'latencies'}"]
            commands.append([self.program, *options, "-h", host, "-p", str(load.server.port), "-Upostgres", "postgres"])
        return commands

    def progress(self, line: str) -> float | None:
        match = re.match(r"progress: [\d.]+ s, ([\d.]+) tps", line)
        return float(match[1]) if match else None

    def summarize(self, workload: str, load: Load, output: str) -> Summary:
        # The logged latency leaves out connecting, so this takes the time between the ends of a client's transactions.
        latencies_ms: Counter[float] = Counter()
        for log in load.folder.glob("latencies.*"):
            ends_us = [
                int(fields[4]) * 10**6 + int(fields[5]) for fields in map(str.split, log.read_text().splitlines())
            ]
            latencies_ms.update((end_us - before_us) / 1000 for before_us, end_us in zip(ends_us, ends_us[1:]))

        return summary_of(latencies_ms, sum(map(int, re.findall(r"number of failed transactions: (\d+)", output))))


@dataclass
class Tpcc(Tool):
    """Runs TPC-C with go-tpc, without pauses. All five kinds of transactions count."""

    warehouses: int

    PROGRAM = ROOT / "target/go-tpc" / GO_TPC_VERSION / "go-tpc"
    # With ten ranges, each table begins one, and the first range keeps only the schemas. This works for any number of
    # warehouses. The table `history` has no primary key, so its first index begins the range.
    SPLITS = [
        *(f"TABLE {table}" for table in "warehouse district customer new_order orders order_line stock item".split()),
        "INDEX idx_h_w_id",
    ]
    workloads = ("tpcc",)

    @classmethod
    def install(cls) -> None:
        print(f"Building go-tpc {GO_TPC_VERSION}", file=sys.stderr)
        command = ["go", "install", "-modcacherw", f"github.com/pingcap/go-tpc/cmd/go-tpc@{GO_TPC_VERSION}"]
        environment = {"GOMODCACHE": str(ROOT / "target/go"), **os.environ, "GOBIN": str(cls.PROGRAM.parent)}
        subprocess.run(command, env=environment, check=True, timeout=COMMAND_LIMIT_S)

    def command(self, action: str, server: Server, hosts: list[str]) -> list[str]:
        # go-tpc takes the hosts in turn, and begins with the second one.
        rotated_hosts = ",".join([hosts[-1], *hosts[:-1]])
        command = [str(self.PROGRAM), "tpcc", action, f"--warehouses={self.warehouses}", "--output=json"]
        command += ["--driver=postgres", "--user=postgres", "--db=postgres", "--conn-params=sslmode=disable"]
        return [*command, f"--host={rotated_hosts}", f"--port={server.port}"]

    def prepare(self, server: Server) -> None:
        # go-tpc prints the error of an insert only if it may repeat the insert, and succeeds in any case.
        options = ["--no-check", "--retry-count=1", "--retry-interval=0s"]
        command = [*self.command("prepare", server, server.hosts()[:1]), *options]
        output = output_of(command)
        if errors := re.findall(r".*(?:error|failed).*", output):
            raise failure(command, "\n".join(errors))

        for relation in self.SPLITS[: server.ranges - 1]:
            server.sql(f"ALTER {relation} SPLIT AT VALUES (0)")

    def commands(self, workload: str, load: Load) -> list[Command]:
        # Without --ignore-error, a client ends at its first deadlock, and the others go on without it.
        options = [f"--threads={load.clients}", f"--time={load.seconds}s", "--interval=1s", "--ignore-error"]
        return [[*self.command("run", load.server, load.hosts), *options]]

    def progress(self, line: str) -> float | None:
        if '"[Current] "' not in line:
            return None
        return sum(int(kind["Count"]) for kind in json.loads(line) if not kind["Operation"].endswith("_ERR"))

    def summarize(self, workload: str, load: Load, output: str) -> Summary:
        errors = re.findall(r"execute run failed, err (.*)", output)
        if others := Counter(
            error for error in errors if not re.search("deadlock detected|could not serialize", error)
        ):
            lines = [f"{count} times: {error}" for error, count in others.most_common(10)]
            raise BenchmarkError("\n".join([f"transactions of go-tpc have failed on {load.server.name}:", *lines]))

        # go-tpc has no percentiles for all kinds of transactions together.
        for line in output.splitlines():
            for kind in json.loads(line) if '"[Summary] "' in line else []:
                if kind["Operation"] == "NEW_ORDER":
                    return Summary(float(kind["50th(ms)"]), float(kind["99th(ms)"]), len(errors))
        raise BenchmarkError(f"go-tpc has reported no new orders:\n{output[-4000:]}")


@dataclass
class Spanner(Tool):
    """Runs `spanner_client.py`. PostgreSQL does the same work through its own protocol."""

    python: Path

    DATABASE = "test.test.speed"
    workloads = ("spanner_read", "spanner_commit")

    def command(self, action: str, server: Server, host: str) -> list[str]:
        protocol, port = ("spanner", PORTS["spanner"]) if server.nodes else ("postgresql", server.port)
        return [str(self.python), "-B", str(ROOT / "bench/spanner_client.py"), action, protocol, host, str(port)]

    def prepare(self, server: Server) -> None:
        output_of(self.command("prepare", server, server.hosts()[0]))
        if server.nodes:
            rows = int(server.sql("SELECT count(*) FROM counters", self.DATABASE))
            split_evenly(server, "counters", rows, self.DATABASE)

    def commands(self, workload: str, load: Load) -> list[Command]:
        commands: list[Command] = []
        for host, clients in load.shares():
            options = [f"--seconds={load.seconds}", f"--all-clients={load.clients}", "--clients", *map(str, clients)]
            commands.append([*self.command(workload.removeprefix("spanner_"), load.server, host), *options])
        return commands

    def progress(self, line: str) -> float | None:
        return int(line.split()[1]) if line.startswith("progress ") else None

    def summarize(self, workload: str, load: Load, output: str) -> Summary:
        reports = [json.loads(report) for report in re.findall(r"^summary (.*)", output, re.MULTILINE)]
        latencies_ms = Counter(latency_ms for report in reports for latency_ms in report["latencies_ms"])
        return summary_of(latencies_ms, sum(report["conflicts"] for report in reports))
