"""Lets 64 threads on one session add to the same rows, through one address in front of several nodes.

The arguments are the addresses of Spanner and of PostgreSQL. After each line of the input, the program waits for
further commits. Each commit also adds a row whose key has its timestamp, in another range. A client of PostgreSQL adds
to the counters too. At the end of the input, the commits must form one order that agrees with their timestamps, with
reads, and with real time. A reader of a change stream must get each addition once, in this order."""

import itertools
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
from google.api_core.datetime_helpers import DatetimeWithNanoseconds
from google.api_core.exceptions import Unknown
from google.cloud.spanner_v1 import KeySet, param_types

from helpers.checks import expect, say, soon
from helpers.spanner_checks import NOW, Proxy, change_records, mutate, new_database, psql, query, read

THREADS, COUNTERS = 64, 2
database = new_database(
    "counters",
    "CREATE TABLE counters (id bigint PRIMARY KEY, value bigint)",
    "CREATE TABLE log (id bigint, at spanner.commit_timestamp, value bigint, writer text, PRIMARY KEY (id, at))",
    "CREATE TABLE sql_log (id bigint, value bigint, writer text, PRIMARY KEY (id, value))",
    "CREATE INDEX newest ON log (at DESC)",
    "CREATE CHANGE STREAM additions FOR counters",
    address=Proxy(sys.argv[1].split(",")).address,
)
postgresql = Proxy(sys.argv[2].split(",")).address
start = mutate(database, ("insert", "counters", ["id", "value"], [[id, 0] for id in range(COUNTERS)]))
with psql("counters", postgresql) as db:
    db.execute("ALTER TABLE log SPLIT AT VALUES (1)")

stopping, numbers = threading.Event(), itertools.count()
# Has the counter, its new value, the times of the start and the end, the timestamp, and the name of each acknowledged
# commit.
commits, unknown = [], set()


def add_with_spanner(id, writer):
    attempts = []

    def add(transaction):
        attempts.append(transaction)
        (value,) = transaction.read("counters", ["value"], KeySet([[id]])).one()
        if value % 2:
            transaction.update("counters", ["id", "value"], [[id, value + 1]])
        else:
            transaction.execute_update(
                f"UPDATE counters SET value = $1 WHERE id = {id}", {"p1": value + 1}, {"p1": param_types.INT64}
            )
        transaction.insert("log", ["id", "at", "value", "writer"], [[id, NOW, value + 1, writer]])
        return value + 1

    return database.run_in_transaction(add, timeout_secs=300), attempts[-1].committed


def add_with_postgresql(id, writer):
    with psql("counters", postgresql) as db, db.transaction():
        (value,) = db.execute("UPDATE counters SET value = value + 1 WHERE id = %s RETURNING value", [id]).fetchone()
        db.execute("INSERT INTO sql_log VALUES (%s, %s, %s)", [id, value, writer])
    return value, None


def keep_adding(thread):
    add, id = add_with_spanner if thread < THREADS else add_with_postgresql, thread % COUNTERS
    while not stopping.is_set():
        began, writer = time.monotonic(), str(next(numbers))
        try:
            value, timestamp = add(id, writer)
            commits.append((id, value, began, time.monotonic(), timestamp, writer))
        except (Unknown, psycopg.OperationalError):
            unknown.add(writer)
        # The pause leaves processor time to the servers.
        stopping.wait(1)


def keep_reading():
    """Reads rows while their timestamps are being filled in. Each snapshot must have a row for each addition."""
    while not stopping.wait(0.2):
        text = "SELECT value, (SELECT count(*) FROM log WHERE id = 1 AND at < '3000-01-01') + (SELECT count(*) FROM sql_log WHERE id = 1) FROM counters WHERE id = 1"
        ((value, rows),) = query(database, text)
        expect(rows, value, "rows of the log")


def keep_following():
    for record in change_records(database, "additions", start):
        for change in record.get("data_change_record", {}).get("mods", []):
            streamed.append(
                (
                    int(change["keys"]["id"]),
                    int(change["new_values"]["value"]),
                    record["data_change_record"]["commit_timestamp"],
                )
            )


streamed = []
threading.Thread(target=keep_following, daemon=True).start()
with ThreadPoolExecutor(THREADS + 2) as pool:
    tasks = [pool.submit(keep_adding, thread) for thread in range(THREADS + 1)] + [pool.submit(keep_reading)]
    try:
        for _ in sys.stdin:
            wanted = len(commits) + 40
            soon(
                "further commits",
                lambda: [task.result() for task in tasks if task.done()] or len(commits) >= wanted,
                200,
            )
            say("advanced")
    finally:
        stopping.set()
    for task in tasks:
        task.result()

log = read(database, "log", ["id", "value", "writer", "at"])
rows = {writer: (id, value, at) for id, value, writer, at in log + query(database, "SELECT *, NULL FROM sql_log")}
expect(
    len(rows), sum(value for (value,) in read(database, "counters", ["value"])), "additions, each with its own writer"
)
expect(
    {writer: row for writer, row in rows.items() if writer not in unknown},
    {writer: (id, value, at) for id, value, _, _, at, writer in commits},
)
expect([row[:2] for row in log], sorted(row[:2] for row in log), "values in the order of their timestamps")
expect(len({row[:2] for row in rows.values()}), len(rows), "different values")
expect(read(database, "log", ["at"], index="newest"), sorted((row[3:] for row in log), reverse=True), "the index")
soon("the last change in the stream", lambda: len(streamed) >= COUNTERS + len(rows), 60)
for id, last in read(database, "counters", ["id", "value"]):
    expect([value for own, value, _ in streamed if own == id], list(range(last + 1)), "values in the change stream")
times = [DatetimeWithNanoseconds.from_rfc3339(text) for *_, text in streamed]
expect(times, sorted(times), "timestamps in the change stream")
for (id, value, _, ended, at, _), (later_id, later_value, began, _, later_at, _) in itertools.permutations(commits, 2):
    assert ended > began or ((id != later_id or value < later_value) and not (at and later_at and at >= later_at)), (
        "a later commit comes first"
    )
print(f"{len(commits)} commits, {len(unknown)} unknown", file=sys.stderr)
say("done")
