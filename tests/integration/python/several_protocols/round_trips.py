"""Counts the round trips between regions that each kind of request needs, and checks the rules of stale reads.

The arguments are the time of a round trip in seconds, whether leases are on, and the listeners of two nodes as JSON.
The first node is in the home region, and the second one is the only node of another region."""

import itertools
import json
import statistics
import sys
import time

import psycopg

from helpers import s3_checks
from helpers.checks import expect, say
from probes import split

ROUND_TRIP_S, HAS_LEASES, HOME, AWAY = map(json.loads, sys.argv[1:])
RANGES = 6
# Time for which the processors and disks of a busy machine work on an object of 8 MiB, in round trips.
LARGE_WORK = 0.4 / ROUND_TRIP_S


def allowed(with_leases, by_default):
    """Returns the allowed round trips. Without leases, a leader asks another region before each linearizable read."""
    return with_leases if HAS_LEASES else by_default


def connect(node):
    host, port = split(node["postgresql"])
    return psycopg.connect(host=host, port=port, user="postgres", dbname="postgres", autocommit=True)


def measure(name, limit, request, times=15, before=lambda: None):
    """Prints the round trips of a request. Returns a list with its name if even the fastest has more than `limit`.
    Other tests and the renewal of an idle leader's lease add to single times."""

    def once():
        before()
        began = time.monotonic()
        request()
        return (time.monotonic() - began) / ROUND_TRIP_S

    once()
    found = sorted(once() for _ in range(times))
    say(f"{name:40} least {found[0]:4.1f}, median {statistics.median(found):4.1f}, most {found[-1]:4.1f}")
    return [name] if found[0] >= limit + 1 else []


def balance(db, key=0, clause=""):
    return db.execute(f"SELECT balance FROM accounts WHERE id = %s {clause}", [key]).fetchone()[0]


def pay(db, key=0):
    return db.execute("UPDATE accounts SET balance = balance + 1 WHERE id = %s RETURNING balance", [key]).fetchone()[0]


home, away, stale = connect(HOME), connect(AWAY), connect(AWAY)
home.execute("CREATE TABLE accounts (id int PRIMARY KEY, balance int DEFAULT 0)")
home.execute(f"INSERT INTO accounts SELECT generate_series(0, {RANGES})")
home.execute(f"ALTER TABLE accounts SPLIT AT VALUES {', '.join(f'({key + 1})' for key in range(RANGES))}")
stale.execute("SET holdfast.max_staleness = '1s'")
failed = []
for key in range(RANGES + 1):
    failed += measure(f"SQL: write at home, range {key}", allowed(1, 3 if key else 2), lambda: pay(home, key))
keys = itertools.cycle(range(RANGES + 1))
failed += measure("SQL: write elsewhere, range 0", 4, lambda: pay(away))
failed += measure("SQL: write elsewhere, range 3", allowed(4, 5), lambda: pay(away, 3))
failed += measure("SQL: read elsewhere", 1, lambda: balance(away, next(keys)))
failed += measure("SQL: read elsewhere, after a commit", 1, lambda: balance(away, 3), before=lambda: pay(home, 5))
pause = lambda: time.sleep(0.01)
failed += measure("SQL: read elsewhere, with a staleness", 0, lambda: balance(stale, next(keys)), 200, pause)

s3_checks.client(HOME["s3"], None).create_bucket(Bucket="regions")
for place, node, small in ("at home", HOME, allowed(3, 5)), ("elsewhere", AWAY, 6):
    s3 = s3_checks.client(node["s3"], None)
    for size, limit in (100 << 10, small), (8 << 20, small + 2 + LARGE_WORK):
        put = lambda: s3.put_object(Bucket="regions", Key="key", Body=bytes(size))
        failed += measure(f"S3: put of {size >> 10} KiB {place}", limit, put, 5)
    failed += measure(f"S3: get of 8 MiB {place}", 1 + LARGE_WORK, lambda: s3_checks.read(s3, "regions", "key"), 5)

# A stale read has the commits that are older than its staleness, those of its own session, and one snapshot of all ranges.
paid = pay(home, 1)
time.sleep(1)
expect(balance(stale, 1), paid, "a commit from before the staleness")
stale.execute("SET holdfast.max_staleness = '1min'")
expect(pay(stale, 2), balance(stale, 2), "the session's own commit")
paid = pay(home, 3)
expect([balance(stale, 3), balance(stale, 3, "FOR SHARE"), balance(stale, 3)], [paid - 1, paid, paid], "a lock")
paid = pay(home, 4)
with stale.transaction():
    expect(balance(stale, 4), paid, "a transaction that may write")
total = home.execute("SELECT sum(balance) FROM accounts").fetchone()
stale.execute("SET holdfast.max_staleness = '300ms'; SET default_transaction_read_only = on")
for _ in range(15):
    home.execute("UPDATE accounts SET balance = balance + 2 * id - 7 WHERE id IN (1, 6)")
    expect(stale.execute("SELECT sum(balance) FROM accounts").fetchone(), total, "the sum over several ranges")
expect(failed, [], "requests with too many round trips")
