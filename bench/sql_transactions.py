"""Measures the server's CPU time, the rate and the latencies of short transactions, beside PostgreSQL 18.

    python3 -B bench/sql_transactions.py target/release/holdfast --postgresql DIR

It prints a table in Markdown for each workload. All servers run at once and take turns in short rounds, because the
speed of a shared machine changes from one minute to the next. The workloads are:

    point_select, read_only, update_index, update_non_index, insert, write_only, read_write
                    sysbench, with uniform keys
    simple          the read of point_select through the simple protocol
    unprepared      the same through the extended protocol, as an unnamed statement
    connect         the same through the simple protocol, with a new connection for each query
    mostly_reads    the read of point_select, but every twentieth statement is an update
    tpcc            TPC-C with go-tpc
    spanner_read    a read by key with Spanner's client; PostgreSQL gets a query through psycopg
    spanner_commit  a serializable transaction with one update, through the same clients
    tpcc_kills      go-tpc's consistency check, after each of three nodes was killed; it runs only if named"""

import argparse
import contextlib
import itertools
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import median

from sql_rounds import Round, check_after_kills, measure, profiled
from sql_servers import ROOT, BenchmarkError, Server, check_postgresql, output_of, running_holdfast, running_postgresql
from sql_workloads import Pgbench, Spanner, Sysbench, Tool, Tpcc

WORKLOADS = [*Sysbench.workloads, *Pgbench.workloads, *Tpcc.workloads, *Spanner.workloads]
KILLS = "tpcc_kills"
KILL_CLIENTS_PER_NODE = 3
CURRENT = "Holdfast"
EARLIER = "earlier"
STOP_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
LEGEND = """\
Figures are medians of the rounds, and conflicts are their sum. CPU time is for one transaction, on all nodes together.
The ratios compare CPU times within each round; the lowest and the highest ratio are in parentheses.
`*` marks the node that leads the first range, and `?` means that its leader has changed during a round."""


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the server of Holdfast")
    add("--postgresql", type=Path, required=True, metavar="DIR", help="has PostgreSQL 18 in its folder bin")
    add("--earlier", type=Path, metavar="BINARY", help="a second server of Holdfast, to compare with")
    add("--only", nargs="+", choices=[*WORKLOADS, KILLS], default=WORKLOADS, metavar="WORKLOAD")
    add("--clients", nargs="+", type=positive, default=[1, 8, 64], metavar="N", help="default: 1 8 64")
    add("--nodes", nargs="+", type=int, choices=[1, 3], default=[1, 3], help="default: both")
    add("--ranges", nargs="+", type=int, choices=[1, 10], default=[1, 10], help="default: both")
    add("--rounds", type=positive, default=3, metavar="N", help="default: %(default)s")
    add("--seconds", type=positive, default=4, metavar="N", help="measured time of a round; default: %(default)s")
    add("--warm-up", type=positive, default=1, metavar="N", help="seconds before that time; default: %(default)s")
    add("--table-rows", type=positive, default=100_000, metavar="N", help="for sysbench; default: %(default)s")
    add("--warehouses", type=positive, default=1, metavar="N", help="for TPC-C; default: %(default)s")
    add("--set", action="append", default=[], metavar="NAME=VALUE", help="a setting for all nodes of Holdfast")
    add("--folder", type=Path, default=Path("/var/tmp"), metavar="DIR", help="gets the data; default: %(default)s")
    add("--perf", type=Path, metavar="FILE", help="gets a profile of Holdfast, from one further round")
    add(
        "--spanner-python",
        type=Path,
        default=ROOT / "target/spanner/bin/python",
        metavar="FILE",
        help="a Python with Spanner's client and psycopg; default: target/spanner/bin/python",
    )
    options = parser.parse_args()

    dimensions = options.only, options.clients, options.nodes, options.ranges
    if options.perf and (any(len(values) > 1 for values in dimensions) or KILLS in options.only):
        parser.error("--perf needs one measured workload, and one value each for --clients, --nodes and --ranges")
    if options.table_rows < max(options.ranges):
        parser.error("--table-rows must give each range a row")

    # PostgreSQL starts in another folder, and a binary without a folder would be searched on the path.
    options.binary = options.binary.absolute()
    options.earlier = options.earlier and options.earlier.absolute()
    options.programs = options.postgresql.absolute() / "bin"
    options.folder = options.folder.absolute()
    return options


def check_requirements(options: argparse.Namespace) -> None:
    """Fails at once for a missing program, and not after the workloads that do not need it."""

    def require(program: str | Path, advice: str) -> None:
        if not shutil.which(program):
            raise BenchmarkError(f"{program} is missing: {advice}")

    for binary in filter(None, [options.binary, options.earlier]):
        require(binary, "`cargo build --release` builds the server")
    if options.perf:
        require("perf", "install Linux's profiler")

    chosen = set(options.only)
    if chosen & {*Sysbench.workloads, *Pgbench.workloads}:
        require("sysbench", "install it with the system's package manager")
    if chosen & set(Spanner.workloads):
        require(options.spanner_python, "`cargo xtask application spanner-speed` installs it")
    if chosen & {*Tpcc.workloads, KILLS} and not Tpcc.PROGRAM.exists():
        require("go", "it builds go-tpc")
        Tpcc.install()

    if output_of(["stat", "--file-system", "--format=%T", options.folder]).strip() in ("tmpfs", "ramfs"):
        raise BenchmarkError(f"{options.folder} is in memory, where a sync costs nothing; choose another --folder")


def load_data(tool: Tool, server: Server) -> None:
    tool.prepare(server)
    server.check_ranges()

    # PostgreSQL would otherwise vacuum the new rows during a round.
    if server.nodes:
        server.sql("ANALYZE")
    else:
        server.sql("VACUUM ANALYZE")
        server.sql("CHECKPOINT")


@contextlib.contextmanager
def loaded_servers(tool: Tool, options: argparse.Namespace) -> Iterator[list[Server]]:
    """Yields PostgreSQL, and then a cluster for each combination of nodes, ranges and binary.

    Each tool gets new servers, because the tables of all databases share the ranges, and ranges are never merged."""
    binaries = {CURRENT: options.binary} | ({EARLIER: options.earlier} if options.earlier else {})
    combinations = itertools.product(sorted(set(options.nodes)), sorted(set(options.ranges)), binaries)

    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(running_postgresql(options.programs, max(options.clients)))]
        for number, (size, ranges, name) in enumerate(combinations):
            cluster = running_holdfast(
                name,
                binaries[name],
                size=size,
                ranges=ranges,
                number=number,
                settings=options.set,
                psql=servers[0].psql,
            )
            servers.append(stack.enter_context(cluster))

        for server in servers:
            load_data(tool, server)
        for server in servers:
            server.await_rest()
        yield servers


def print_line(cells: Sequence[object]) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def print_header(title: str, columns: Sequence[str]) -> None:
    print(f"\n## {title}\n")
    print_line(columns)
    print("|" + "".join("---|" if column == "server" else "--:|" for column in columns), flush=True)


def cells_of(server: Server, results: dict[Server, list[Round]], options: argparse.Namespace) -> dict[str, object]:
    """Returns a server's line of a table, by column. Columns that the options leave empty are missing."""
    rounds = results[server]

    def ratio_to(name: str, size: int, ranges: int) -> str:
        base = next(other for other in results if (other.name, len(other.nodes), other.ranges) == (name, size, ranges))
        ratios = [ours.cpu_us / theirs.cpu_us for ours, theirs in zip(rounds, results[base])]
        return f"{median(ratios):.2f}" + (f" ({min(ratios):.2f}–{max(ratios):.2f})" if len(ratios) > 1 else "")

    size = len(server.nodes)
    cells: dict[str, object] = {"server": server.name, "nodes": size or "", "ranges": server.ranges if size else ""}
    cells["CPU, µs"] = f"{median(one.cpu_us for one in rounds):,.1f}"
    cells["÷ PostgreSQL"] = ratio_to("PostgreSQL", 0, 1) if size else ""
    if len(set(options.ranges)) > 1:
        cells["÷ one range"] = ratio_to(server.name, size, 1) if server.ranges > 1 else ""
    if options.earlier:
        cells["÷ earlier"] = ratio_to(EARLIER, size, server.ranges) if server.name == CURRENT else ""

    cells["per second"] = f"{median(one.rate for one in rounds):,.0f}"
    cells["p50, ms"] = f"{median(one.summary.p50_ms for one in rounds):.3f}"
    cells["p99, ms"] = f"{median(one.summary.p99_ms for one in rounds):.3f}"
    cells["conflicts"] = sum(one.summary.conflicts for one in rounds)

    if max(options.nodes) > 1:
        times = [f"{median(cpu_us):,.1f}" for cpu_us in zip(*(one.node_cpu_us for one in rounds))]
        times[0] += "*" if all(one.has_same_leader for one in rounds) else "?"
        cells["CPU of each node, µs"] = " + ".join(times) if size > 1 else ""
    return cells


def print_workload(tool: Tool, workload: str, servers: list[Server], options: argparse.Namespace) -> None:
    for position, clients in enumerate(options.clients):
        # Each round begins with another server, so that no server always comes first.
        results: dict[Server, list[Round]] = {server: [] for server in servers}
        for number in range(options.rounds):
            first = number % len(servers)
            for server in servers[first:] + servers[:first]:
                results[server].append(measure(tool, workload, server, clients, options.warm_up, options.seconds))

        lines = [{"clients": clients} | cells_of(server, results, options) for server in servers]
        if position == 0:
            print_header(workload, list(lines[0]))
        for line in lines:
            print_line(list(line.values()))

    # The profiler slows the server down, so its round is not among the results.
    if options.perf:
        with profiled(servers[1], options.perf):
            measure(tool, workload, servers[1], options.clients[0], options.warm_up, options.seconds)


def print_kills(tpcc: Tpcc, options: argparse.Namespace) -> None:
    print_header(KILLS, ["ranges", "new orders", "failed attempts", "consistency check"])
    psql = options.programs / "psql"
    for ranges in options.ranges:
        with running_holdfast(
            CURRENT, options.binary, size=3, ranges=ranges, number=0, settings=options.set, psql=psql
        ) as server:
            load_data(tpcc, server)
            server.await_rest()
            orders, failures = check_after_kills(tpcc, server, KILL_CLIENTS_PER_NODE, options.seconds)
            print_line([ranges, f"{orders:,}", f"{failures:,}", "passed"])


def run(options: argparse.Namespace) -> None:
    # The user's variables could send the clients to another server, or change their sessions.
    for name in [name for name in os.environ if name.startswith("PG")]:
        del os.environ[name]
    os.environ.update(PGSSLMODE="disable", PGGSSENCMODE="disable")

    version = check_postgresql(options.programs)
    check_requirements(options)
    tempfile.tempdir = str(options.folder)
    if options.only != [KILLS]:
        print(f"# Transactions beside PostgreSQL {version}\n")
        print(f"Rounds: {options.rounds} of {options.seconds} s. Cores: {len(os.sched_getaffinity(0))}.")
        print(LEGEND, flush=True)

    sysbench = Sysbench(options.table_rows)
    tpcc = Tpcc(options.warehouses)
    for tool in sysbench, Pgbench(options.programs / "pgbench", sysbench), tpcc, Spanner(options.spanner_python):
        if workloads := [workload for workload in tool.workloads if workload in options.only]:
            with loaded_servers(tool, options) as servers:
                for workload in workloads:
                    print_workload(tool, workload, servers, options)
    if KILLS in options.only:
        print_kills(tpcc, options)


def stop(number: int, _frame: object) -> None:
    """Ends the run through its cleanup, which a second signal must not interrupt."""
    for other in STOP_SIGNALS:
        signal.signal(other, signal.SIG_IGN)
    sys.exit(128 + number)


def main() -> None:
    options = parse_options()
    for number in STOP_SIGNALS:
        signal.signal(number, stop)

    try:
        run(options)
    except (BenchmarkError, subprocess.SubprocessError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
