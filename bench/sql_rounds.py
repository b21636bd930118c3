"""Runs one round of `sql_transactions.py` on one server: a measurement, or TPC-C while nodes are killed.

A short round would mostly measure how its clients connect and prepare their statements, which costs PostgreSQL much
more. So each report of progress gets a reading of the CPU time, and only the time between some reports counts."""

import contextlib
import re
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import IO

from sql_servers import BenchmarkError, Command, Server, failure, output_of
from sql_workloads import Load, Summary, Tool, Tpcc

# A client program that runs this much longer than it should counts as hanging.
DELAY_LIMIT_S = 120
# go-tpc checks twelve conditions, except for one that holds only before the first delivery.
TPCC_CONDITIONS = 11


@dataclass
class Sample:
    """Holds a report of a client program, and the CPU time of each node at its arrival."""

    time_s: float
    transactions: float
    cpu_s: list[float]


@dataclass
class Round:
    """Holds the result of a round. `node_cpu_us` is for one transaction, and begins with the first range's leader."""

    node_cpu_us: list[float]
    rate: float
    summary: Summary
    has_same_leader: bool

    @property
    def cpu_us(self) -> float:
        return sum(self.node_cpu_us)


@contextlib.contextmanager
def started(command: Command, output: int | IO[str] = subprocess.PIPE) -> Iterator[subprocess.Popen[str]]:
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, text=True)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def follow(process: subprocess.Popen[str], tool: Tool, server: Server) -> tuple[str, list[Sample]]:
    """Returns the whole output of a client program, and a sample for each report of its progress."""
    assert process.stdout
    lines, samples = [], []
    with process.stdout:
        for line in process.stdout:
            lines.append(line)
            if (transactions := tool.progress(line)) is not None:
                samples.append(Sample(time.monotonic(), transactions, server.cpu_s()))
    process.wait()
    return "".join(lines), samples


def run_clients(tool: Tool, workload: str, load: Load) -> tuple[Summary, list[list[Sample]]]:
    """Runs the client programs of a round. Returns their summary, and the samples of each program."""
    commands = tool.commands(workload, load)

    # The programs must be killed before the pool ends, because its threads wait for their output.
    with ThreadPoolExecutor(len(commands)) as pool, contextlib.ExitStack() as stack:
        processes = [stack.enter_context(started(command)) for command in commands]
        followers = [pool.submit(follow, process, tool, load.server) for process in processes]
        wait(followers, timeout=load.seconds + DELAY_LIMIT_S)

    results = [follower.result() for follower in followers]
    for command, process, (output, _) in zip(commands, processes, results):
        if process.returncode != 0:
            raise failure(command, output + ("\nIt was killed." if process.returncode == -signal.SIGKILL else ""))

    summary = tool.summarize(workload, load, "".join(output for output, _ in results))
    return summary, [samples for _, samples in results]


def transactions_between(samples: list[Sample], begin_s: float, end_s: float) -> float:
    """Counts the transactions of a program in a time span. A report that overlaps the span counts in part."""
    count = 0.0
    for before, sample in pairwise(samples):
        overlap_s = min(sample.time_s, end_s) - max(before.time_s, begin_s)
        if overlap_s > 0:
            count += sample.transactions * overlap_s / (sample.time_s - before.time_s)
    return count


def measure(tool: Tool, workload: str, server: Server, clients: int, warm_up_s: int, seconds: int) -> Round:
    # The leader of the first range gets its clients last, because its own clients need no messages for a timestamp.
    leader = server.first_leader()
    order = [leader, *(at for at in range(len(server.hosts())) if at != leader)]
    hosts = [server.hosts()[at] for at in reversed(order)]

    # The clients run one second longer, so that they do not disconnect during the last reading.
    with tempfile.TemporaryDirectory() as folder:
        load = Load(server, hosts, clients, warm_up_s + seconds + 1, Path(folder))
        summary, programs = run_clients(tool, workload, load)
    server.check_ranges()

    # Only the time counts in which all programs were past their warm-up and still running.
    programs = [samples[warm_up_s - 1 : warm_up_s + seconds] for samples in programs]
    stalled = BenchmarkError(f"{workload} has made too little progress on {server.name}; try more --seconds")
    if not all(programs):
        raise stalled
    first = max((samples[0] for samples in programs), key=lambda sample: sample.time_s)
    last = min((samples[-1] for samples in programs), key=lambda sample: sample.time_s)
    count = sum(transactions_between(samples, first.time_s, last.time_s) for samples in programs)
    if count == 0:
        raise stalled

    node_cpu_us = [(last.cpu_s[at] - first.cpu_s[at]) / count * 1e6 for at in order]
    return Round(node_cpu_us, count / (last.time_s - first.time_s), summary, server.first_leader() == leader)


@contextlib.contextmanager
def profiled(server: Server, file: Path) -> Iterator[None]:
    """Records the call stacks of all nodes of a cluster with `perf`."""
    pids = ",".join(str(node.process.pid) for node in server.nodes)
    command: Command = ["perf", "record", "-g", "-o", file, "-p", pids]
    with started(command) as perf:
        yield
        perf.send_signal(signal.SIGINT)
        output, _ = perf.communicate(timeout=DELAY_LIMIT_S)
        if perf.returncode not in (0, -signal.SIGINT):
            raise failure(command, output)


def check_after_kills(tpcc: Tpcc, server: Server, node_clients: int, seconds: int) -> tuple[int, int]:
    """Kills and restarts each node during TPC-C, and then runs go-tpc's consistency check through each node.

    Returns the numbers of new orders and of failed attempts. Failures are expected here."""

    def count_orders(host: str) -> int:
        return int(server.sql("SELECT sum(d_next_o_id) FROM district", host=host))

    def await_orders(host: str) -> None:
        # The check would prove nothing about a kill while no transactions run.
        time.sleep(seconds)
        before = count_orders(host)
        deadline = time.monotonic() + DELAY_LIMIT_S
        while count_orders(host) == before:
            if time.monotonic() > deadline:
                raise BenchmarkError(f"go-tpc has made no new order for {DELAY_LIMIT_S} seconds")
            time.sleep(0.2)

    hosts = server.hosts()
    loaded_orders = count_orders(hosts[0])
    with tempfile.TemporaryFile("a+") as log:
        with contextlib.ExitStack() as stack:

            def start_clients(host: str) -> subprocess.Popen[str]:
                command = [*tpcc.command("run", server, [host]), f"--threads={node_clients}", "--ignore-error"]
                return stack.enter_context(started(command, log))

            # A client of go-tpc can hang for good if its connection breaks within a transaction, and otherwise
            # reconnects without a pause. So each node has its own program, which ends and starts with the node.
            programs = [start_clients(host) for host in hosts]
            await_orders(hosts[0])
            for at, node in enumerate(server.nodes):
                node.kill()
                programs[at].kill()
                await_orders(hosts[at - 1])

                node.start()
                node.await_health()
                start_clients(node.host)
                await_orders(node.host)

        log.seek(0)
        failures = sum("execute run failed" in line for line in log)

    # go-tpc exits with success also if a condition does not hold.
    for host in hosts:
        command = tpcc.command("check", server, [host])
        output = output_of(command)
        if "failed" in output or len(re.findall("begin to check", output)) != TPCC_CONDITIONS * tpcc.warehouses:
            raise failure(command, output)
    return count_orders(hosts[0]) - loaded_orders, failures
