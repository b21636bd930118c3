"""Measures the server CPU of the same statements on PostgreSQL 15 and on Holdfast, and compares their rows.

Each section has a database of its own, which a later run on the same data uses again. The exit code is 1 if a statement
fails or returns other rows. A timeout or a missed aim only shows in the tables."""

import argparse
import contextlib
import itertools
import signal
import statistics
import sys
import time
from pathlib import Path
from typing import NamedTuple

import psycopg

from helpers import postgresql_workloads as workloads
from helpers.postgresql_servers import server_folder, started_holdfast, started_postgresql

# A transaction of Holdfast changes at most 15 MiB of an existing table.
BATCH_ROWS = 20_000
# A round repeats a fast statement for this time. The median of the rounds counts.
ROUND_S = 0.1
ROUNDS = 3
# A statement that takes longer runs only once, because warm caches hardly change its cost.
SLOW_S = 2
KEY_STATEMENTS_PER_ROUND = 1_000
DEFAULT_TIMEOUT_S = 20


class Result(NamedTuple):
    """Holds the CPU time of one statement. After a timeout, it is the time until then."""

    cpu_ms: float
    rows: list | None = None
    is_timeout: bool = False
    error: str | None = None


class Server:
    """Connects to a server, and reads its CPU time. PostgreSQL has no `pid`, because each connection has a process."""

    def __init__(self, name, dsn, pid, timeout_s):
        self.name, self.dsn, self.pid, self.timeout_s = name, dsn, pid, timeout_s
        self.connection, self.pids = None, []

    def connect(self, database):
        if self.connection:
            self.connection.close()
        self.connection = psycopg.connect(self.dsn, dbname=database, autocommit=True)
        self.execute("SET TIME ZONE 'UTC'")
        self.pids = [self.pid] if self.pid else siblings(self.connection.info.backend_pid)

    def execute(self, text, parameters=None, is_prepared=False):
        return self.connection.execute(text, parameters, prepare=is_prepared)

    def open(self, section, tables):
        """Connects to the database of a section. Loads the tables, unless an earlier run has completed that."""
        database = f"speed_{section}"
        self.connect("postgres")
        if self.execute("SELECT 1 FROM pg_database WHERE datname = %s", [database]).fetchone() and not OPTIONS.reload:
            self.connect(database)
            if self.execute("SELECT 1 FROM pg_class WHERE relname = 'is_loaded'").fetchone():
                return
            self.connect("postgres")
        print(f"loading {section} into {self.name}", file=sys.stderr, flush=True)
        self.execute(f"DROP DATABASE IF EXISTS {database}")
        self.execute(f"CREATE DATABASE {database}")
        self.connect(database)
        for table in tables:
            self.create(table)
            self.copy(table, batches(table))
        if not self.pid:
            self.execute("VACUUM ANALYZE")
            self.execute("CHECKPOINT")
        self.execute("CREATE TABLE is_loaded (id int PRIMARY KEY)")

    def create(self, table):
        self.execute(f'CREATE TABLE "{table.name}" ({table.columns})')
        for columns in table.indexes:
            self.execute(f'CREATE INDEX ON "{table.name}" ({columns})')

    def copy(self, table, texts):
        for text in texts:
            with self.connection.cursor().copy(f"COPY \"{table.name}\" FROM STDIN (DELIMITER '|')") as copy:
                copy.write(text)

    def cpu_ms(self, pid):
        # Linux derives the id of a process's CPU clock from the process id. The clock includes threads that have ended.
        try:
            return time.clock_gettime_ns(~pid << 3 | 2) / 1e6
        except OSError:
            return 0

    def cpu_ms_of(self, work):
        """Returns the CPU time that the server uses during a call of `work`, and the value of the call."""
        before = [self.cpu_ms(pid) for pid in self.pids]
        value = work()
        return sum(max(0, self.cpu_ms(pid) - earlier) for pid, earlier in zip(self.pids, before)), value

    def wait_until_idle(self):
        """Waits up to a minute for background work, such as compactions, which would count for the next statement."""
        for _ in range(600):
            if self.cpu_ms_of(lambda: time.sleep(0.1))[0] < 2:
                return
        print(f"{self.name} is not idle, so its figures are too high", file=sys.stderr)

    def attempt(self, measure, *arguments):
        """Returns the result of `measure`, or its timeout or error."""

        def work():
            try:
                return measure(self, *arguments)
            except psycopg.Error as error:
                if self.connection.broken:
                    raise
                return error

        self.wait_until_idle()
        cpu_ms, outcome = self.cpu_ms_of(work)
        if isinstance(outcome, psycopg.errors.QueryCanceled):
            return Result(cpu_ms, is_timeout=True)
        if isinstance(outcome, psycopg.Error):
            return Result(cpu_ms, error=f"{outcome.sqlstate} {outcome.diag.message_primary}")
        return outcome


def siblings(pid):
    """Returns all processes that have the same parent as `pid`."""
    parents = {}
    for file in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            parents[int(file.parent.name)] = file.read_text().rsplit(")", 1)[1].split()[1]
    return [other for other, parent in parents.items() if parent == parents[pid]]


def batches(table):
    lines = iter(table.lines())
    while batch := list(itertools.islice(lines, BATCH_ROWS)):
        yield "\n".join(batch) + "\n"


def measure_query(server, query):
    def execute():
        return server.execute(query.text, query.parameters, query.is_prepared)

    def repeat():
        end = time.monotonic() + ROUND_S
        for count in itertools.count(1):
            execute()
            if time.monotonic() > end:
                return count

    began = time.monotonic()
    cpu_ms, cursor = server.cpu_ms_of(execute)
    seconds = time.monotonic() - began
    # The text of a value also shows the scale of a numeric.
    rows = [[str(value) for value in row] for row in cursor]
    if seconds < ROUND_S:
        repeat()
    if seconds < SLOW_S:
        rounds = [server.cpu_ms_of(repeat) for _ in range(ROUNDS if seconds < SLOW_S / ROUNDS else 1)]
        cpu_ms = statistics.median(total_ms / count for total_ms, count in rounds)
    return Result(cpu_ms, rows if "ORDER BY" in query.text else sorted(rows))


def measure_copy(server, table):
    """Measures the copying of all rows into an existing, empty table, with one transaction for each batch."""
    texts = list(batches(table))
    server.execute(f'DROP TABLE IF EXISTS "{table.name}"')
    server.create(table)
    cpu_ms, _ = server.cpu_ms_of(lambda: server.copy(table, texts))
    rows = server.execute(
        f'SELECT count(*), sum(id), sum(customer), max(created), max(email) FROM "{table.name}"'
    ).fetchall()
    server.execute(f'DROP TABLE "{table.name}"')
    return Result(cpu_ms, rows)


def measure_key(server, query):
    """Measures a statement with different keys. The first round warms up."""
    rows = []

    def run(first):
        for number in range(first, first + KEY_STATEMENTS_PER_ROUND):
            values = {"id": 1 + number * 7_919 % workloads.ACCOUNTS, "number": number}
            cursor = (
                server.execute(query.text, values, True) if query.is_prepared else server.execute(query.text % values)
            )
            rows.append(cursor.fetchall() if cursor.description else cursor.rowcount)

    rounds = [server.cpu_ms_of(lambda: run(number * KEY_STATEMENTS_PER_ROUND))[0] for number in range(1 + ROUNDS)]
    return Result(statistics.median(rounds[1:]) / KEY_STATEMENTS_PER_ROUND, rows)


def measure_large(server, query):
    """Runs a statement once. The rows of a query are read through a cursor, and only their number and checksum are
    kept."""

    def work():
        if not query.text.startswith("SELECT"):
            return [server.execute(query.text).statusmessage]
        count = checksum = 0
        with server.connection.transaction(), server.connection.cursor("rows") as cursor:
            cursor.execute(query.text)
            while rows := cursor.fetchmany(10_000):
                count, checksum = count + len(rows), hash((checksum, *rows))
        return [(count, checksum)]

    server.execute("SET statement_timeout = 0")
    return Result(*server.cpu_ms_of(work))


def large_queries():
    columns = "x id, (x::int8 * 7919 % 10000000 + 1)::int parent, md5(x::text) note"
    for name, text in [
        ("drop-earlier", "DROP TABLE IF EXISTS large"),
        ("create-table-as", f"CREATE TABLE large AS SELECT {columns} FROM generate_series(1, 10000000) x"),
        ("add-primary-key", "ALTER TABLE large ADD PRIMARY KEY (id)"),
        ("create-index", "CREATE INDEX ON large (note)"),
        ("set-not-null", "ALTER TABLE large ALTER note SET NOT NULL"),
        ("add-foreign-key", "ALTER TABLE large ADD FOREIGN KEY (parent) REFERENCES large"),
        ("cursor", "SELECT * FROM large ORDER BY id"),
        ("sort", "SELECT * FROM large ORDER BY parent"),
        ("group", "SELECT count(*), max(n) FROM (SELECT count(*) n FROM large GROUP BY parent / 2) s"),
        ("join", "SELECT count(*), sum(a.id - b.id) FROM large a JOIN large b ON b.parent + 1 = a.parent + 2"),
    ]:
        yield workloads.Query(name, text)


def keys_queries():
    for name, text in [
        ("read", "SELECT note FROM accounts WHERE id = %(id)s"),
        ("update", "UPDATE accounts SET balance = %(number)s WHERE id = %(id)s"),
    ]:
        yield workloads.Query(f"{name}-simple", text)
        yield workloads.Query(f"{name}-prepared", text, is_prepared=True)


class Section(NamedTuple):
    title: str
    tables: list
    cases: object
    measure: object
    # The aims are the highest ratios of Holdfast's CPU time to PostgreSQL's.
    aim: float | None
    mean_aim: float | None = None


SECTIONS = {
    "plans": Section("200,000 rows", workloads.PLANS_TABLES, workloads.plans_queries, measure_query, 3),
    "orders": Section("1,000,000 rows", workloads.ORDERS_TABLES, workloads.orders_queries, measure_query, 3),
    "tpch": Section(
        f"scale {workloads.TPCH_SCALE}", workloads.TPCH_TABLES, workloads.tpch_queries, measure_query, 10, 2
    ),
    "copy": Section("100,000 rows in five transactions", [], lambda: workloads.COPY_TABLES, measure_copy, 2),
    "keys": Section(
        "one client; the aim is no higher ratio than before", workloads.KEYS_TABLES, keys_queries, measure_key, None
    ),
    "large": Section("10,000,000 rows", [], large_queries, measure_large, None),
}
# The section `large` takes many minutes, and its node gets only this much query memory.
DEFAULT_SECTIONS = [name for name in SECTIONS if name != "large"]
LARGE_SETTING = f"postgresql.query_memory_bytes={256 << 20}"


def shown_number(number):
    return f"{number:,.0f}" if number >= 100 else f"{number:.3g}"


def shown_result(server, result):
    if result.is_timeout:
        return f"> {shown_number(result.cpu_ms)} (timeout of {server.timeout_s:g} s)"
    return result.error or shown_number(result.cpu_ms)


def shown_aim(aim, ratio, is_complete):
    if aim is None:
        return ""
    return f"{aim}: " + ("MISSED" if ratio > aim else "met" if is_complete else "unknown")


def print_plan(server, query):
    print(f"\n{query.name} on {server.name}:\n```")
    try:
        print("\n".join(line for (line,) in server.execute(f"{OPTIONS.explain} {query.text}", query.parameters)))
    except psycopg.Error as error:
        print(error)
    print("```", flush=True)


def run_section(name, section, holdfast, postgresql):
    """Prints the table of a section. Returns the number of statements that fail or return other rows."""
    cases = [case for case in section.cases() if not OPTIONS.only or case.name in OPTIONS.only.split(",")]
    if not cases:
        return 0
    for server in [postgresql, holdfast]:
        server.open(name, section.tables)
        # Another binary may have loaded Holdfast's data. PostgreSQL keeps its statistics, so that its plans stay the
        # same.
        if server is holdfast and not OPTIONS.no_analyze:
            server.execute("ANALYZE")
        server.execute(f"SET statement_timeout = {round(server.timeout_s * 1000)}")
    print(f"\n### {name}: {section.title}\n")
    print(
        "| statement | Holdfast, CPU ms | PostgreSQL, CPU ms | ratio | aim | rows |\n|---|--:|--:|--:|---|---|",
        flush=True,
    )
    ratios, incomplete, differences = [], 0, []
    for case in cases:
        ours, theirs = (server.attempt(section.measure, case) for server in [holdfast, postgresql])
        is_complete = ours.rows is not None and theirs.rows is not None
        incomplete += not is_complete
        ratio = aim = rows = ""
        if ours.error or theirs.error:
            differences.append(f"{case.name} fails")
        elif not theirs.is_timeout:
            ratios.append(ours.cpu_ms / theirs.cpu_ms)
            ratio, aim = (
                "> " * ours.is_timeout + shown_number(ratios[-1]),
                shown_aim(section.aim, ratios[-1], is_complete),
            )
        if is_complete:
            pair = next((pair for pair in itertools.zip_longest(ours.rows, theirs.rows) if pair[0] != pair[1]), None)
            rows = "DIFFERENT" if pair else f"{len(ours.rows):,} equal"
            if pair:
                differences.append(f"{case.name}: Holdfast has {pair[0]} where PostgreSQL has {pair[1]}")
        print(
            f"| {case.name} | {shown_result(holdfast, ours)} | {shown_result(postgresql, theirs)} | {ratio} | {aim} | {rows} |",
            flush=True,
        )
    if section.mean_aim and ratios:
        mean = statistics.geometric_mean(ratios)
        shown = "> " * bool(incomplete) + shown_number(mean)
        print(
            f"| geometric mean of {len(ratios)} | | | {shown} | {shown_aim(section.mean_aim, mean, not incomplete)} | |"
        )
    for difference in differences:
        print(f"\n{difference}")
    if OPTIONS.explain and section.measure is measure_query:
        for case, server in itertools.product(cases, [holdfast, postgresql]):
            print_plan(server, case)
    return len(differences)


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("sections", nargs="*", help=f"some of {', '.join(SECTIONS)}; by default all but large")
    add("--binary", help="start this binary of Holdfast")
    add("--set", action="append", default=[], metavar="NAME=VALUE", help="give a setting to the started node")
    add(
        "--folder", type=Path, help="keep the data of the started servers here; as root, the user postgres needs access"
    )
    add("--holdfast", metavar="DSN", help="use this running node")
    add("--holdfast-pid", type=int, metavar="PID", help="read the CPU time of the running node from this process")
    add("--postgresql", metavar="DSN", help="use this running PostgreSQL of this machine")
    add("--only", metavar="NAMES", help="measure only these statements, such as q5,q9")
    add("--timeout", type=float, default=DEFAULT_TIMEOUT_S, metavar="SECONDS", help="limit each statement of Holdfast")
    add("--explain", action="store_const", const="EXPLAIN", help="print the plans of both servers")
    add(
        "--explain-analyze",
        dest="explain",
        action="store_const",
        const="EXPLAIN ANALYZE",
        help="print them with counts",
    )
    add("--no-analyze", action="store_true", help="do not run ANALYZE on Holdfast")
    add("--reload", action="store_true", help="load the tables again")
    options = parser.parse_intermixed_args()
    if unknown := set(options.sections) - set(SECTIONS):
        parser.error(f"there is no section {unknown.pop()}")
    if "large" in options.sections:
        options.set.insert(0, LARGE_SETTING)
    if not (options.holdfast_pid if options.holdfast else options.binary):
        parser.error("give --binary, or --holdfast with --holdfast-pid")
    return options


def main():
    # The exception stops the started servers.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with contextlib.ExitStack() as stack:
        if OPTIONS.folder:
            folder = OPTIONS.folder.resolve()
            folder.mkdir(parents=True, exist_ok=True)
        else:
            folder = stack.enter_context(server_folder("sql-speed"))
        their_dsn = OPTIONS.postgresql or stack.enter_context(started_postgresql(folder / "postgresql"))
        node = (OPTIONS.holdfast, OPTIONS.holdfast_pid)
        if not OPTIONS.holdfast:
            node = stack.enter_context(started_holdfast(OPTIONS.binary, folder / "holdfast", OPTIONS.set))
        holdfast = Server("Holdfast", *node, OPTIONS.timeout)
        postgresql = Server("PostgreSQL", their_dsn, None, max(OPTIONS.timeout, DEFAULT_TIMEOUT_S))
        for server in [holdfast, postgresql]:
            stack.callback(lambda server=server: server.connection and server.connection.close())
        return sum(
            run_section(name, SECTIONS[name], holdfast, postgresql) for name in OPTIONS.sections or DEFAULT_SECTIONS
        )


OPTIONS = parse_options()
sys.exit(1 if main() else 0)
