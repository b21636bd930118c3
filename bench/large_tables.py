"""Measures queues and the life of a large table, beside PostgreSQL 15. Prints a table in Markdown.

    target/python/bin/python -B bench/large_tables.py target/release/holdfast [--scale 100] [--only holdfast]

Both servers get one core for a statement. PostgreSQL does not vacuum."""

import argparse
import contextlib
import pathlib
import random
import subprocess
import sys
import threading
import time

import psycopg

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "tests/integration/python"))
from helpers.postgresql_servers import cpu_us, server_folder, started_holdfast, started_postgresql

QUEUES = {
    "queue, ten jobs": [
        "CREATE TABLE jobs (id bigserial PRIMARY KEY, body text)",
        "INSERT INTO jobs (body) SELECT 'x' FROM generate_series(1, 10)",
        "DELETE FROM jobs WHERE id IN (SELECT id FROM jobs ORDER BY id LIMIT 10 FOR UPDATE SKIP LOCKED)",
    ],
    "queue with a partial index, one job": [
        "CREATE TABLE tasks (id bigserial PRIMARY KEY, state text); CREATE INDEX ON tasks (id) WHERE state = 'new'",
        "INSERT INTO tasks (state) VALUES ('new')",
        "UPDATE tasks SET state = 'done' "
        "WHERE id = (SELECT id FROM tasks WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)",
    ],
}
# A server is at rest if it uses less than this share of a core, for longer than between two searches for free space.
RESTING_SHARE, RESTING_S = 0.05, 12


class Server:
    """Measures one server. Each of its three suites yields pairs of a label and a result."""

    def __init__(self, address, pid, data, scale):
        self.address, self.pid, self.data, self.scale = address, pid, data, scale
        self.db = psycopg.connect(address, autocommit=True)

    def cpu_s(self):
        return cpu_us(self.pid) / 1e6

    def disk_mb(self):
        return int(subprocess.run(["du", "-sm", self.data], capture_output=True, check=False).stdout.split()[0])

    def counter(self, file, name):
        lines = pathlib.Path(f"/proc/{self.pid}/{file}").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(name))

    def timed(self, work):
        began, before = time.monotonic(), self.cpu_s()
        work()
        return f"{time.monotonic() - began:.1f} s, CPU {self.cpu_s() - before:.1f} s"

    def statement(self, text):
        return self.timed(lambda: self.db.execute(text))

    def beside_writer(self, text):
        """Runs a statement while another client updates rows of the table's upper half."""

        def write():
            with psycopg.connect(self.address, autocommit=True) as db:
                while not is_done.wait(0.1):
                    began, row = time.monotonic(), random.randint(self.scale * 50_000, self.scale * 100_000)
                    db.execute("UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = %s", [row])
                    waits.append(time.monotonic() - began)

        is_done, waits, writer = threading.Event(), [0], threading.Thread(target=write, daemon=True)
        writer.start()
        result = self.statement(text)
        assert writer.is_alive(), "the writer has failed"
        is_done.set()
        writer.join()
        return f"{result}; a writer waits {max(waits):.1f} s"

    def rest(self, max_s=300):
        used = [self.cpu_s()]
        while len(used) <= RESTING_S or (
            used[-1] - used[-1 - RESTING_S] > RESTING_SHARE * RESTING_S and len(used) < max_s
        ):
            time.sleep(1)
            used.append(self.cpu_s())
        return f"{len(used) - 1 - RESTING_S} s, CPU {used[-1] - used[0]:.1f} s; disk {self.disk_mb()} MB"

    def queues(self):
        for name, (schema, *statements) in QUEUES.items():
            self.db.execute(schema)
            costs = []
            for _ in range(6):
                end, before, rounds = time.monotonic() + self.scale / 20, self.cpu_s(), 0
                while time.monotonic() < end:
                    rounds += bool([self.db.execute(statement) for statement in statements])
                costs.append((self.cpu_s() - before) / rounds * 1000)
            yield f"{name}: CPU", f"{costs[0]:.1f} ms, at the end {costs[-1]:.1f} ms"

    def table(self):
        command, rows = ["pgbench", "--initialize", f"--scale={self.scale}", self.address], self.scale * 100_000
        yield "`pgbench -i`", self.timed(lambda: subprocess.run(command, capture_output=True, check=True))
        yield "until rest after it", self.rest()
        yield "`count(*)`", self.statement("SELECT count(*) FROM pgbench_accounts")
        yield "a sum by groups", self.statement("SELECT bid, sum(abalance) FROM pgbench_accounts GROUP BY 1")
        yield "`CREATE INDEX CONCURRENTLY`", self.beside_writer("CREATE INDEX CONCURRENTLY ON pgbench_accounts (bid)")
        yield (
            "`UPDATE` of a tenth",
            self.beside_writer(f"UPDATE pgbench_accounts SET abalance = 1 WHERE aid <= {rows // 10}"),
        )
        yield "`UPDATE` of all", self.statement("UPDATE pgbench_accounts SET abalance = 2")
        yield "`DELETE` of a fifth", self.beside_writer(f"DELETE FROM pgbench_accounts WHERE aid <= {rows // 5}")
        assert self.db.execute("SELECT count(*), min(abalance) FROM pgbench_accounts").fetchone() == (
            rows - rows // 5,
            2,
        )
        yield "peak memory of the main process", f"{self.counter('status', 'VmHWM') // 1024} MB"

    def copy(self):
        def load():
            with psycopg.connect(self.address, autocommit=True) as db, db.cursor().copy("COPY wide FROM STDIN") as copy:
                for first in range(0, self.scale * 8_000, 100):
                    copy.write("".join(f"{row}\t{random.randbytes(496).hex()}\n" for row in range(first, first + 100)))

        self.db.execute("CREATE TABLE wide (id int PRIMARY KEY, body text)")
        yield f"`COPY` of {self.scale * 8} MB", self.timed(load)
        yield "until rest after `COPY`", self.rest()
        written = self.counter("io", "write_bytes") - self.counter("io", "cancelled_write_bytes")
        yield "written to the disk for `COPY`", f"{written // 10**6} MB"
        self.db.execute("DROP TABLE wide")
        time.sleep(2 * RESTING_S)
        yield f"from {2 * RESTING_S} s after `DROP TABLE` until rest, with a history of 10 s", self.rest()


@contextlib.contextmanager
def started(name, suite, options):
    with server_folder("large-tables") as folder:
        data = folder / "data"
        if name == "holdfast":
            with started_holdfast(options.binary, data, ["postgresql.history_ms=10000"] * (suite == "copy")) as server:
                yield Server(*server, data, options.scale)
        else:
            with started_postgresql(data) as address:
                yield Server(address, (data / "postmaster.pid").read_text().split()[0], data, options.scale)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--scale", type=int, default=100, help="the number of rows, in units of 100,000")
    parser.add_argument("--only", nargs="+", default=["holdfast", "postgresql"], help="the servers")
    parser.add_argument("--suites", nargs="+", default=["queues", "table", "copy"])
    options, table = parser.parse_args(), {}
    for suite in options.suites:
        for name in options.only:
            with started(name, suite, options) as server:
                for label, result in getattr(server, suite)():
                    print(f"{name}: {label}: {result}", file=sys.stderr)
                    table.setdefault(label, []).append(result)
    for label, results in {"work": options.only, "---": ["---"] * len(options.only), **table}.items():
        print("|", " | ".join([label, *results]), "|")


main()
