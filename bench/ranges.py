"""Measures transactions of SQL over ranges with pgbench: `python3 bench/ranges.py BINARY [EARLIER_BINARY | OPTION]`.

It needs `psql` and `pgbench`, and prints tables in Markdown. With an earlier binary, it compares both without a split
instead. With `--leases`, it compares three nodes without and with leases. With `--timestamps`, it measures the node that
has the timestamps and locks.
"""

import signal
import sys
import time

from local_cluster import cluster, finish, pgbench

SECONDS = 4
ROWS = 20_000
KEY = f"\\set id random(1, {ROWS // 2})\n"
# The table `split` has two ranges of its own, and `whole` is in the first range.
CASES = {
    "update, first range": "UPDATE whole SET n = n + 1 WHERE id = :id",
    "update, another range": "UPDATE split SET n = n + 1 WHERE id = :id",
    "two rows, first range": f"UPDATE whole SET n = n + 1 WHERE id IN (:id, :id + {ROWS // 2})",
    "two rows, another range": "UPDATE split SET n = n + 1 WHERE id IN (:id, :id - 1)",
    "two rows, two ranges": f"UPDATE split SET n = n + 1 WHERE id IN (:id, :id + {ROWS // 2})",
    "read, first range": "SELECT n FROM whole WHERE id = :id",
    "read, another range": "SELECT n FROM split WHERE id = :id",
}


def create(node, table):
    node.sql(
        f"CREATE TABLE {table} (id int PRIMARY KEY, n int); INSERT INTO {table} SELECT generate_series(0, {ROWS}), 0"
    )


def measure(clusters, statement):
    """Loads all clusters at once, each with 24 clients. Returns their rates, and each node's microseconds for a
    transaction."""
    before = {node: node.cpu_seconds() for nodes in clusters for node in nodes}
    runs = [[pgbench(node, KEY + statement, 24 // len(nodes), SECONDS) for node in nodes] for nodes in clusters]
    counts = [finish(processes) for processes in runs]
    return [
        (count / SECONDS, [(node.cpu_seconds() - before[node]) / count * 1e6 for node in nodes])
        for count, nodes in zip(counts, clusters)
    ]


def create_both(node):
    for table in "whole", "split":
        create(node, table)
    node.sql(f"ALTER TABLE split SPLIT AT VALUES (0), ({ROWS // 2 + 1})")
    node.await_health()


def latency_ms(nodes, statement):
    """Returns the mean time of a transaction of one client, which uses each node in turn."""
    return 1000 * SECONDS * len(nodes) / sum(finish([pgbench(node, KEY + statement, 1, SECONDS)]) for node in nodes)


def print_cost_of_rounds(binary):
    print(
        "| transaction | one client, ms | with leases | CPU with 24 clients, µs | with leases |\n|---|--:|--:|--:|--:|"
    )
    with cluster(binary, 3) as safe, cluster(binary, 3, ["--set=cluster.leases=true"], first=11) as leased:
        for nodes in safe, leased:
            create_both(nodes[0])
        for name in "read, first range", "read, another range", "update, first range", "update, another range":
            times = [f"{latency_ms(nodes, CASES[name]):.2f}" for nodes in (safe, leased)]
            cpu = [f"{sum(cpu):.0f}" for _, cpu in measure([safe, leased], CASES[name])]
            print("|", " | ".join([name, *times, *cpu]), "|", flush=True)


def print_cost_of_timestamps(binary: str) -> None:
    """Prints the CPU time of the first range's leader, which has neither clients nor a replica of their rows."""
    print("| transaction | clients | per second | CPU of that node, µs |\n|---|--:|--:|--:|")
    with cluster(binary, 4) as nodes:
        # Each range has three replicas, which spread evenly. So each node lacks one of four ranges.
        tables = [f"rows_{number}" for number in range(4)]
        for table in tables:
            create(nodes[0], table)
            nodes[0].sql(f"ALTER TABLE {table} SPLIT AT VALUES (0)")
        nodes[0].await_health()

        def ranges(clause: str = "") -> list[list[str]]:
            return [line.split("|") for line in nodes[0].sql(f"SHOW RANGES {clause}").splitlines()]

        leader = ranges()[0][4]
        table = next(it for it in tables if leader not in ranges(f"FROM TABLE {it}")[-1][5].split(","))
        service = nodes[int(leader) - 1]
        others = [node for node in nodes if node is not service]

        for name in "update", "read":
            script = KEY + CASES[f"{name}, another range"].replace("split", table)
            for clients in 3, 24, 192:
                before_s = service.cpu_seconds()
                count = finish([pgbench(node, script, clients // len(others), SECONDS) for node in others])
                cpu_us = (service.cpu_seconds() - before_s) / count * 1e6
                print(f"| {name} | {clients} | {count / SECONDS:,.0f} | {cpu_us:.0f} |", flush=True)
        assert ranges()[0][4] == leader, "the leader of the first range has changed"


def print_cases(binary, size):
    with cluster(binary, size) as nodes:
        create_both(nodes[0])
        for name, statement in CASES.items():
            milliseconds = latency_ms(nodes, statement)
            [(rate, cpu)] = measure([nodes], statement)
            each = " + ".join(f"{time:.0f}" for time in cpu)
            print(f"| {size} | {name} | {milliseconds:.2f} | {rate:,.0f} | {sum(cpu):.0f} | {each} |", flush=True)


def print_comparison(binary, earlier, size):
    """Runs both binaries at the same time, because the speed of a shared machine changes from one second to the
    next."""
    with cluster(binary, size) as nodes, cluster(earlier, size, first=11) as earlier_nodes:
        for node in nodes[0], earlier_nodes[0]:
            create(node, "whole")
        for name in "update, first range", "read, first range":
            rounds = [measure([nodes, earlier_nodes], CASES[name]) for _ in range(3)]
            ratios = ", ".join(f"{sum(cpu) / sum(earlier_cpu):.2f}" for (_, cpu), (_, earlier_cpu) in rounds)
            print(f"| {size} | {name} | {ratios} |", flush=True)


def print_delays(nodes, name):
    """Sends a signal to a node that leads no range while it commits, and prints how long a reader and a writer wait."""
    leaders = {f"127.0.0.{line.split('|')[4]}" for line in nodes[0].sql("SHOW RANGES").splitlines()}
    victim = next(node for node in nodes if node.host not in leaders)
    other, rows = next(node for node in nodes if node is not victim), f"id < 9 OR id > {ROWS - 8}"
    script = f"BEGIN;\nUPDATE split SET n = n + 1 WHERE id IN (:client_id, {ROWS} - :client_id);\nEND"
    load = pgbench(victim, script, 8, seconds=30)
    time.sleep(1)
    victim.process.send_signal(signal.Signals[name])
    times = [time.monotonic()]
    for statement in f"SELECT sum(n) FROM split WHERE {rows}", f"UPDATE split SET n = n WHERE {rows}":
        other.sql(statement)
        times.append(time.monotonic())
    print(f"| {name} | {times[1] - times[0]:.2f} | {times[2] - times[0]:.2f} |", flush=True)
    victim.kill()
    load.wait()
    victim.start()
    other.await_health()


def main(binary, earlier=None):
    if earlier == "--leases":
        return print_cost_of_rounds(binary)
    if earlier == "--timestamps":
        return print_cost_of_timestamps(binary)
    if earlier:
        print("| nodes | transaction | CPU time, as a multiple of the earlier binary's |\n|---|---|--:|")
        for size in 1, 3:
            print_comparison(binary, earlier, size)
        return
    print(
        "| nodes | transaction | one client, ms | 24 clients, per second | CPU, µs | of each node |\n|---|---|--:|--:|--:|--:|"
    )
    for size in 1, 3:
        print_cases(binary, size)
    print("\n| signal to the coordinator | reader waits, s | writer waits, s |\n|---|--:|--:|")
    with cluster(binary, 3) as nodes:
        create(nodes[0], "split")
        nodes[0].sql(f"ALTER TABLE split SPLIT AT VALUES ({ROWS // 2})")
        nodes[0].await_health()
        for name in ["SIGKILL", "SIGSTOP"] * 2:
            print_delays(nodes, name)


if __name__ == "__main__":
    main(*sys.argv[1:])
