"""Sends the operations of `spanner-speed` from several clients, for `sql_transactions.py`.

It needs the Python with Spanner's client. It prints its progress once a second, and its latencies at the end."""

import argparse
import json
import os
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
from google.cloud.spanner_v1 import _helpers
from google.cloud.spanner_v1.database import Database

# Spanner's client would ask Google's metadata server for its region, also if it talks to an emulator.
_helpers._cloud_region = "global"
os.environ["SPANNER_DISABLE_BUILTIN_METRICS"] = "true"

TESTS = Path(__file__).resolve().parent.parent / "tests"
sys.path += [str(TESTS / "applications/spanner-clients"), str(TESTS / "integration/python")]
import speed

from helpers.checks import expect
from helpers.spanner_checks import connect


class Client:
    """Sends one operation after the other. Its `read` and `commit` return the number of rows that they have found."""

    def __init__(self) -> None:
        self.latencies_ms: list[float] = []
        self.conflicts = 0

    def read(self, key: int) -> int:
        raise NotImplementedError

    def commit(self, key: int) -> int:
        raise NotImplementedError

    def run(self, action: str, keys: range, deadline: float) -> None:
        operation = self.read if action == "read" else self.commit
        while (began := time.monotonic()) < deadline:
            expect(operation(random.choice(keys)), 1, f"rows of a {action}")
            self.latencies_ms.append(round(1000 * (time.monotonic() - began), 3))


class SpannerClient(Client):
    def __init__(self, database: Database) -> None:
        super().__init__()
        self.database = database
        self.operations = speed.spanner_operations(database)

    def read(self, key: int) -> int:
        return int(self.operations["read by key"](key))

    def commit(self, key: int) -> int:
        # Spanner's client repeats an aborted transaction without a word, so each further attempt is a conflict.
        def attempt(transaction: object) -> int:
            self.conflicts += 1
            return int(speed.increment(transaction, key))

        self.conflicts -= 1
        return int(self.database.run_in_transaction(attempt))


class PostgresqlClient(Client):
    def __init__(self, connection: psycopg.Connection) -> None:
        super().__init__()
        self.operations = speed.postgresql_operations(connection)

    def read(self, key: int) -> int:
        return int(self.operations["query by key"](key))

    def commit(self, key: int) -> int:
        while True:
            try:
                return int(self.operations["transaction"](key))
            except psycopg.errors.SerializationFailure:
                self.conflicts += 1


def connect_to_postgresql(options: argparse.Namespace) -> psycopg.Connection:
    return psycopg.connect(host=options.host, port=options.port, user="postgres", autocommit=True)


def prepare(options: argparse.Namespace) -> None:
    if options.protocol == "spanner":
        speed.create_database(f"{options.host}:{options.port}")
        return

    with connect_to_postgresql(options) as connection:
        connection.execute(speed.TABLE)
        connection.execute(f"INSERT INTO counters SELECT generate_series(0, {speed.ROWS - 1}), 0, repeat('x', 100)")


def run(options: argparse.Namespace) -> None:
    clients: list[Client]
    if options.protocol == "spanner":
        # The threads of an application share one client of Spanner, with its channel.
        database = connect("speed", f"{options.host}:{options.port}")
        clients = [SpannerClient(database) for _ in options.clients]
    else:
        clients = [PostgresqlClient(connect_to_postgresql(options)) for _ in options.clients]

    # Each client has its own keys, from all ranges, so that it never waits for the lock of another client.
    began = time.monotonic()
    with ThreadPoolExecutor(len(clients)) as pool:
        runs = []
        for client, number in zip(clients, options.clients):
            keys = range(number, speed.ROWS, options.all_clients)
            runs.append(pool.submit(client.run, options.action, keys, began + options.seconds))

        reported = 0
        for second in range(1, options.seconds):
            time.sleep(max(0, began + second - time.monotonic()))
            count = sum(len(client.latencies_ms) for client in clients)
            print("progress", count - reported, flush=True)
            reported = count

    for finished in runs:
        finished.result()
    latencies_ms = [latency_ms for client in clients for latency_ms in client.latencies_ms]
    print(
        "summary", json.dumps({"latencies_ms": latencies_ms, "conflicts": sum(client.conflicts for client in clients)})
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["prepare", "read", "commit"])
    parser.add_argument("protocol", choices=["spanner", "postgresql"])
    parser.add_argument("host")
    parser.add_argument("port", type=int)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--clients", type=int, nargs="+", default=[0], help="the numbers of this program's clients")
    parser.add_argument("--all-clients", type=int, default=1, help="how many clients all programs have together")
    options = parser.parse_args()

    if options.action == "prepare":
        prepare(options)
    else:
        run(options)


if __name__ == "__main__":
    main()
