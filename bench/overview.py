"""Makes the table and the plot of the README from one run. bench/README.md has the commands.

Argument: the folder with the results of `cargo xtask bench`. If it has none for SQL, this program first runs
`pgbench`."""

import json
import pathlib
import re
import statistics
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent
sys.path.append(str(ROOT / "tests/integration/python"))
from helpers.checks import output_of
from helpers.postgresql_servers import cpu_us, server_folder, started_holdfast, started_postgresql

RESULTS = pathlib.Path(sys.argv[1])
ROUNDS, SECONDS, CLIENTS = 3, 5, 8
# The label of each row, its suite, the fields that select its measurements, and the original.
ROWS = [
    ("CQL: write 1 KB", "cql", {"work": "write", "in_flight": 128}, "cassandra-batch"),
    ("CQL: read 1 KB", "cql", {"work": "read", "in_flight": 128}, "cassandra-batch"),
    ("ZooKeeper: set 256 B", "zookeeper", {"work": "write", "in_flight": 64}, "zookeeper"),
    ("etcd: put 256 B", "etcd", {"work": "write"}, "etcd"),
    ("Kafka: produce 1 KB", "kafka", {"record_bytes": 1024, "partitions": 1}, "kafka-sync"),
    ("the same, Kafka without syncs", "kafka", {"record_bytes": 1024, "partitions": 1}, "kafka"),
    ("SQL: pgbench", "postgresql", {}, "postgresql"),
    ("S3: put 4 KiB", "s3", {"work": "write"}, "minio"),
    ("S3: put 10 MiB", "s3", {"work": "write-large"}, "minio"),
]


def measure_sql():
    with (
        server_folder("overview") as folder,
        started_postgresql(folder / "peer") as peer,
        started_holdfast(ROOT / "target/release/holdfast", folder / "own") as own,
    ):
        servers = {"holdfast": own, "postgresql": (peer, (folder / "peer/postmaster.pid").read_text().split()[0])}
        for address, _ in servers.values():
            output_of("pgbench", "--initialize", "--scale=10", address)
        for name, (address, pid) in [*servers.items()] * ROUNDS:
            before = cpu_us(pid)
            report = output_of(
                "pgbench", "--no-vacuum", "--protocol=prepared", f"--client={CLIENTS}", f"--time={SECONDS}", address
            )
            # The processes of PostgreSQL's sessions must have ended.
            time.sleep(1)
            operations = int(re.search(r"actually processed: (\d+)", report)[1])
            yield {"server": name, "operations": operations, "seconds": SECONDS, "server_cpu_us": cpu_us(pid) - before}


def rate_and_cpu(run):
    """Returns the operations per second, and the server's microseconds for each, without the compilers of a JVM."""
    assert not run.get("errors"), run
    compilers = sum(used for name, used in run.get("server_threads_us", {}).items() if "Compiler" in name)
    cpu = run.get("server_cpu_us") or run["server_user_us"] + run["server_system_us"] - compilers
    operations = run.get("records") or run["operations"]
    return run.get("records_per_second") or operations / run["seconds"], cpu / operations


def medians(suite, fields, server):
    results = json.loads((RESULTS / f"{suite}.json").read_text())["results"]
    runs = [
        run
        for run in (results["runs"] if suite == "kafka" else results)
        if run.items() >= {**fields, "server": server}.items()
    ]
    return [statistics.median(values) for values in zip(*map(rate_and_cpu, runs))]


def plot(ratios):
    """Returns an SVG picture with a bar for each ratio."""
    left, unit, bottom = 230, 440 / max(1, *ratios.values()), 44 + 24 * len(ratios)
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="740" height="{bottom + 28}" font-family="sans-serif" font-size="13" fill="#222">',
        '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
        '<text x="16" y="24" font-weight="bold">Server CPU time for an operation: Holdfast ÷ original (less is better)</text>',
        f'<path d="M{left + unit:.0f} 38V{bottom}" stroke="#999" stroke-dasharray="3"/>',
        f'<text x="{left + unit:.0f}" y="{bottom + 16}" text-anchor="middle">original = 1</text>',
    ]
    for top, (label, ratio) in zip(range(44, bottom, 24), ratios.items()):
        lines += [
            f'<text x="{left - 10}" y="{top + 13}" text-anchor="end">{label}</text>',
            f'<rect x="{left}" y="{top}" width="{ratio * unit:.0f}" height="17" fill="{"#2563a8" if ratio <= 1 else "#c2691d"}"/>',
            f'<text x="{left + ratio * unit + 6:.0f}" y="{top + 13}" stroke="#fff" stroke-width="5" paint-order="stroke">{ratio:.2f}</text>',
        ]
    return "\n".join([*lines, "</svg>\n"])


def main():
    if not (sql := RESULTS / "postgresql.json").exists():
        sql.write_text(json.dumps({"suite": "postgresql", "results": list(measure_sql())}, indent=2) + "\n")
    ratios = {}
    for label, suite, fields, original in ROWS:
        rates, times = zip(medians(suite, fields, "holdfast"), medians(suite, fields, original))
        ratios[label] = times[0] / times[1]
        print("|", " | ".join([label, *(f"{float(f'{value:.2g}'):,g}" for value in rates + times)]), "|")
    (ROOT / "docs/images/cpu.svg").write_text(plot(ratios), encoding="utf-8")


main()
