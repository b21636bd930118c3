"""Measures what a write and an idle node cost in clusters of up to 24 real nodes.

    python3 -B bench/scale.py nodes BINARY [SIZE...] > target/real.tsv  about five minutes
    python3 -B bench/scale.py compare BINARY EARLIER_BINARY             CPU time on one node and on three
    python3 -B bench/scale.py plot target > docs/images/scale.svg       also needs target/simulated.tsv

It needs `psql` and `pgbench`. `docs/performance.md` has the command for the simulator."""

import csv
import http.client
import itertools
import math
import pathlib
import re
import statistics
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from local_cluster import cluster, finish, pgbench

SIZES = [3, 6, 12, 24]
VALUE_BYTES = 1000
CLIENTS = 12
LOAD_SECONDS, REST_SECONDS, IDLE_SECONDS = 8, 10, 8
# The rate of the light load, for each of the two kinds of writes.
LIGHT_PER_SECOND = 50
COUNTERS = {"messages": "holdfast_transport_sent_messages_total", "WAL bytes": "holdfast_wal_bytes_total"}
key_numbers = itertools.count()


def counts(nodes):
    """Returns the time, and the sums of the counters and of the CPU time."""
    pages = "".join(urllib.request.urlopen(f"http://{node.host}:7070/metrics").read().decode() for node in nodes)
    sums = {key: sum(map(float, re.findall(rf"^{name} (\S+)", pages, re.M))) for key, name in COUNTERS.items()}
    return {"seconds": time.monotonic(), "CPU µs": 1e6 * sum(node.cpu_seconds() for node in nodes), **sums}


def cost(nodes, work, idle=None):
    """Returns the cost of one of the operations that `work` counts, without the cost `idle` of each second."""
    before, operations, after = counts(nodes), work(), counts(nodes)
    seconds = after.pop("seconds") - before["seconds"]
    return {key: (after[key] - before[key] - (idle[key] * seconds if idle else 0)) / operations for key in after}


def request(connection, path, body=None):
    connection.request("PUT", path, body)
    response = connection.getresponse()
    answer = response.read()
    assert response.status == 200, answer


def prepare(nodes):
    nodes[0].sql("CREATE TABLE events (id uuid PRIMARY KEY, body text)")
    request(http.client.HTTPConnection(nodes[0].host, 9000), "/bucket")


def client_nodes(nodes):
    return [nodes[client * len(nodes) // CLIENTS] for client in range(CLIENTS)]


def insert(nodes, options=()):
    statement = f"INSERT INTO events VALUES (gen_random_uuid(), '{'x' * VALUE_BYTES}')"
    return finish([pgbench(node, statement, 1, LOAD_SECONDS, options) for node in client_nodes(nodes)])


def put(nodes, pause=0):
    """Lets each client put objects into a directory of its own. Returns the time of each request."""
    end = time.monotonic() + LOAD_SECONDS

    def work(directory, node):
        connection, times = http.client.HTTPConnection(node.host, 9000), []
        while (began := time.monotonic()) < end:
            request(connection, f"/bucket/{directory}/{next(key_numbers)}", bytes(VALUE_BYTES))
            times.append(time.monotonic() - began)
            time.sleep(max(0, pause - times[-1]))
        return times

    with ThreadPoolExecutor(CLIENTS) as pool:
        return sum(pool.map(work, range(CLIENTS), client_nodes(nodes)), [])


def light_load(nodes):
    """Writes at a low rate through both protocols. Returns the times of the puts, and the CPU time of a node."""
    times = []
    with ThreadPoolExecutor(1) as pool:
        inserts = pool.submit(insert, nodes, [f"--rate={LIGHT_PER_SECOND / CLIENTS}"])
        used = cost(nodes, lambda: times.extend(put(nodes, CLIENTS / LIGHT_PER_SECOND)) or LOAD_SECONDS)
        inserts.result()
    percentiles = statistics.quantiles(times, n=100)
    cpu_percent = used["CPU µs"] / 1e4 / len(nodes)
    return {
        "light put p50 ms": 1e3 * percentiles[49],
        "light put p99 ms": 1e3 * percentiles[98],
        "light CPU %": cpu_percent,
    }


def measure(nodes):
    prepare(nodes)
    megabytes = lambda: statistics.mean(node.own_memory_bytes() for node in nodes) / 1e6
    empty_megabytes = megabytes()
    # The first writes let a large cluster split its first ranges.
    insert(nodes), put(nodes)
    nodes[0].await_health()
    time.sleep(REST_SECONDS)
    # Reading the metrics takes CPU time too.
    before = sum(node.cpu_seconds() for node in nodes)
    time.sleep(IDLE_SECONDS)
    idle_seconds = sum(node.cpu_seconds() for node in nodes) - before
    idle = cost(nodes, lambda: time.sleep(IDLE_SECONDS) or IDLE_SECONDS)
    row = {"nodes": len(nodes), "idle CPU %": 100 * idle_seconds / IDLE_SECONDS / len(nodes)}
    row |= {"empty MB": empty_megabytes, "idle MB": megabytes()}
    for name, work in {"insert": lambda: insert(nodes), "put": lambda: len(put(nodes))}.items():
        row |= {f"{name} {key}": value for key, value in cost(nodes, work, idle).items()}
    return row | light_load(nodes)


def print_nodes(binary, *sizes):
    for position, size in enumerate(map(int, sizes or SIZES)):
        with cluster(binary, size) as nodes:
            row = measure(nodes)
        if position == 0:
            print(*row, sep="\t")
        print(
            *(f"{value:.{0 if value > 200 else 1}f}".removesuffix(".0") for value in row.values()), sep="\t", flush=True
        )


def print_comparison(binary, earlier):
    """Loads both binaries at the same time, because the speed of a shared machine changes from one second to the next."""
    print("| nodes | write | CPU time, as a multiple of the earlier binary's |\n|---|---|--:|")
    for size in 1, 3:
        with cluster(binary, size) as new, cluster(earlier, size, first=11) as old, ThreadPoolExecutor(2) as pool:
            prepare(new), prepare(old)
            for name, work in {"`INSERT`": insert, "put": lambda nodes: len(put(nodes))}.items():
                cpu = lambda nodes, work=work: cost(nodes, lambda: work(nodes))["CPU µs"]
                rounds = [list(pool.map(cpu, [new, old])) for _ in range(3)]
                print(f"| {size} | {name} | {', '.join(f'{own / other:.2f}' for own, other in rounds)} |", flush=True)


def panel(left, top, title, series):
    """Returns the SVG elements of one plot. `series` maps a label to its colour, its dashes and its points."""
    highest = max(value for *_, points in series.values() for _, value in points)
    step = next(
        it for it in (factor * 10**power for power in range(-1, 9) for factor in (1, 2, 5)) if 5 * it >= highest
    )
    x = lambda nodes: left + 50 + 280 * math.log(nodes / 3, 128 / 3)
    y = lambda value: top + 180 - 150 * value / (5 * step)
    lines = [f'<text x="{left + 10}" y="{top + 16}" font-weight="bold">{title}</text>']
    for value in (step * count for count in range(6)):
        lines.append(f'<path d="M{x(3):.0f} {y(value):.0f}H{x(128):.0f}" stroke="#ddd"/>')
        lines.append(f'<text x="{left + 44}" y="{y(value) + 4:.0f}" text-anchor="end">{value:,g}</text>')
    lines += [
        f'<text x="{x(it):.0f}" y="{top + 196}" text-anchor="middle">{it}</text>' for it in [3, 6, 12, 24, 64, 128]
    ]
    for position, (label, (colour, dashes, points)) in enumerate(series.items()):
        path = " ".join(f"{x(nodes):.0f},{y(value):.0f}" for nodes, value in points)
        style = f'fill="none" stroke="{colour}" stroke-width="2" stroke-dasharray="{dashes}"'
        start, row = left + 50 + position % 2 * 140, top + 212 + position // 2 * 15
        lines += [f'<polyline points="{path}" {style}/>', f'<path d="M{start} {row - 4}h20" {style}/>']
        lines.append(f'<text x="{start + 25}" y="{row}">{label}</text>')
    return lines


def print_plot(folder):
    read = lambda name: list(csv.DictReader((pathlib.Path(folder) / name).read_text().splitlines(), delimiter="\t"))
    real, simulated = read("real.tsv"), read("simulated.tsv")
    points = lambda rows, column: [(int(row["nodes"]), float(row[column])) for row in rows]
    colours = {"insert": "#2563a8", "put": "#c2691d"}

    def writes(real_column, simulated_column):
        """Each argument has a label, and the name of a column."""
        sources = [(*real_column, "none", real), (*simulated_column, "5 3", simulated)]
        return {
            f"{write}, {source}": (colour, dashes, points(rows, f"{write} {column}"))
            for write, colour in colours.items()
            for source, column, dashes, rows in sources
        }

    def idle(column):
        """Extends the measured line, because an idle node pays the same for each peer."""
        measured = points(real, column)
        slope, intercept = statistics.linear_regression(*zip(*measured[1:]))
        estimated = [measured[-1], *((nodes, intercept + slope * nodes) for nodes in [32, 48, 64, 96, 128])]
        return {"real": ("#222", "none", measured), "estimated": ("#222", "2 3", estimated)}

    lines = [
        '<svg xmlns="http://www.w3.org/2000/svg" width="740" height="490" font-family="sans-serif" font-size="12" fill="#222">',
        '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
        *panel(10, 8, "Bytes for a write of 1 KB, by nodes", writes(("WAL", "WAL bytes"), ("sent", "bytes"))),
        *panel(380, 8, "Messages for a write, by nodes", writes(("real", "messages"), ("simulated", "segments"))),
        *panel(10, 260, "CPU of an idle node in % of a core, by nodes", idle("idle CPU %")),
        *panel(380, 260, "Memory of an idle, empty node in MB, by nodes", idle("empty MB")),
    ]
    print(*lines, "</svg>", sep="\n")


if __name__ == "__main__":
    {"nodes": print_nodes, "compare": print_comparison, "plot": print_plot}[sys.argv[1]](*sys.argv[2:])
