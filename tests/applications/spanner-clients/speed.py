"""Measures the server CPU of a read by key and of a transaction with one update.

It uses Google's Python client with Holdfast and with Google's emulator, and psycopg with the same table of Holdfast."""

import argparse
import socket
import subprocess
import time
from contextlib import ExitStack, suppress
from pathlib import Path

import psycopg
from google.cloud.spanner_v1 import KeySet, param_types
from run import Node

from helpers.checks import expect, free_port, say, soon
from helpers.spanner_checks import mutate, new_database, psql, query, read

ROWS = 1_000
TABLE = "CREATE TABLE counters (id bigint PRIMARY KEY, value bigint NOT NULL, note text)"
TYPES = {"p1": param_types.INT64}


def create_database(address):
    database = new_database("speed", TABLE, address=address)
    mutate(database, ("insert", "counters", ["id", "value", "note"], [[id, 0, "x" * 100] for id in range(ROWS)]))
    return database


def increment(transaction, id):
    return transaction.execute_update("UPDATE counters SET value = value + 1 WHERE id = $1", {"p1": id}, TYPES)


def spanner_operations(database):
    return {
        "read by key": lambda id: len(read(database, "counters", ["value", "note"], KeySet([[id]]))),
        "query by key": lambda id: len(
            query(database, "SELECT value, note FROM counters WHERE id = $1", {"p1": id}, TYPES)
        ),
        "transaction": lambda id: database.run_in_transaction(increment, id),
    }


def postgresql_operations(db):
    db.isolation_level = psycopg.IsolationLevel.SERIALIZABLE

    def update(id):
        with db.transaction():
            return db.execute("UPDATE counters SET value = value + 1 WHERE id = %s", [id]).rowcount

    return {
        "query by key": lambda id: db.execute("SELECT value, note FROM counters WHERE id = %s", [id]).rowcount,
        "transaction": update,
    }


def measure(server, pid, operations, seconds, pause_s=0):
    # Linux derives the id of a process's CPU clock from the process id.
    clock = ~pid << 3 | 2
    for name, operation in operations.items():
        for limit_s in 1, seconds:
            count, began, cpu_s = 0, time.monotonic(), time.clock_gettime(clock)
            while time.monotonic() - began < limit_s:
                expect(operation(count * 7 % ROWS), 1, name)
                count += 1
                if pause_s:
                    time.sleep(pause_s)
        say(f"| {server} | {name} | {(time.clock_gettime(clock) - cpu_s) / count * 1e6:.0f} | {count / seconds:.0f} |")


def start_emulator(program, cleanup):
    port = free_port()
    process = subprocess.Popen([program, "--host_port", f"127.0.0.1:{port}"], stderr=subprocess.DEVNULL)
    cleanup.callback(process.kill)

    def listens():
        with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return True

    soon("the start of the emulator", listens)
    return f"127.0.0.1:{port}", process.pid


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, help="the server of Holdfast")
    parser.add_argument("--emulator", metavar="FILE", help="the program emulator_main of Google's emulator")
    parser.add_argument("--folder", type=Path, required=True, help="gets the data and the log")
    parser.add_argument("--seconds", type=int, default=5, help="for each operation")
    options = parser.parse_args()
    say("| server | operation | server CPU, µs | operations per second |\n|---|---|--:|--:|")
    with ExitStack() as cleanup:
        node = Node(options.binary, options.folder / "node", [], ["spanner", "postgresql"])
        cleanup.callback(node.kill)
        node.wait()
        operations = spanner_operations(create_database(node.listeners["spanner"]))
        measure("Holdfast", node.process.pid, operations, options.seconds)
        operations = postgresql_operations(psql("speed", node.listeners["postgresql"]))
        measure("Holdfast, as PostgreSQL", node.process.pid, operations, options.seconds)
        # Spanner's client leaves the server idle for longer than psycopg does, and each call then costs more.
        measure("the same, with pauses of 1.3 ms", node.process.pid, operations, options.seconds, 0.0013)
        if options.emulator:
            address, pid = start_emulator(options.emulator, cleanup)
            measure("emulator", pid, spanner_operations(create_database(address)), options.seconds)


if __name__ == "__main__":
    main()
