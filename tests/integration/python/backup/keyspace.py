"""Fills the keyspace `shop`, drops it, and compares the restored keyspace `shop_old` with what `shop` contained.

Prints `filled` and `dropped`, and waits for a line after each of them."""

import time
from decimal import Decimal

from cassandra import ConsistencyLevel
from cassandra.cluster import EXEC_PROFILE_DEFAULT, ExecutionProfile
from cassandra.policies import RoundRobinPolicy
from cassandra.query import tuple_factory

from helpers.common import PatientRetryPolicy, cluster, expect, keyspace, say, soon, wait_for_line

DEFINITIONS = [
    "CREATE TYPE zone (code int, names list<text>)",
    "CREATE TYPE address (street text, zone frozen<zone>)",
    """CREATE TABLE orders (
           customer text, year int, placed decimal, item int, owner text STATIC, marks set<int> STATIC,
           note text, old int, city text, home address, homes map<text, frozen<address>>, steps list<text>,
           PRIMARY KEY ((customer, year), placed, item)
       ) WITH CLUSTERING ORDER BY (placed DESC, item ASC) AND comment = 'it''s sold' AND gc_grace_seconds = 4321
         AND compaction = {'class': 'LeveledCompactionStrategy'}""",
    "CREATE INDEX ON orders (city)",
    "CREATE INDEX ON orders (KEYS(homes)) USING 'sai'",
    "CREATE CUSTOM INDEX notes ON orders (note) USING 'org.apache.cassandra.index.sasi.SASIIndex' "
    "WITH OPTIONS = {'mode': 'CONTAINS'}",
    "CREATE TABLE hits (page text, day int, total counter STATIC, n counter, PRIMARY KEY (page, day))",
    'CREATE TABLE "Wide" (k int, c int, v blob, parts map<int, blob>, PRIMARY KEY (k, c))',
    "CREATE TABLE sessions (id int PRIMARY KEY, v int) WITH default_time_to_live = 5000",
    "CREATE TABLE empty (id int PRIMARY KEY)",
]
QUERIES = [
    "SELECT * FROM orders",
    "SELECT WRITETIME(owner), WRITETIME(note), WRITETIME(old), WRITETIME(steps), WRITETIME(homes) FROM orders",
    "SELECT customer, item FROM orders WHERE city = 'Oslo'",
    "SELECT customer, item FROM orders WHERE homes CONTAINS KEY 'summer'",
    "SELECT customer, item FROM orders WHERE note LIKE '%ber 1%'",
    "SELECT * FROM hits",
    'SELECT k, c, v, parts, WRITETIME(v) FROM "Wide"',
    "SELECT id, v, WRITETIME(v) FROM sessions",
    "SELECT * FROM empty",
]


def fill(session):
    for statement in DEFINITIONS:
        session.execute(statement)
    insert = session.prepare(
        "INSERT INTO orders (customer, year, placed, item, note, old, city, home, homes, steps) "
        "VALUES (?, 2026, ?, ?, ?, 1, ?, ?, ?, ?) USING TIMESTAMP ?"
    )
    for n in range(30):
        home = (f"street {n}", (n, ["a", "b"]))
        session.execute(
            insert,
            (
                f"c{n % 7}",
                Decimal(n) / 4,
                n,
                f"number {n}",
                ["Oslo", "Bern"][n % 2],
                home,
                {["summer", "winter", "fall"][n % 3]: home},
                ["b", "c"],
                1000 + n,
            ),
        )
    row = "customer = 'c0' AND year = 2026 AND placed = 0 AND item = 0"
    for statement in [
        "ALTER TABLE orders DROP old",
        "ALTER TABLE orders ADD old int",
        "ALTER TABLE orders ADD added int",
        f"UPDATE orders SET old = 2, added = 3, steps = ['a'] + steps, owner = 'ann', marks = {{1, 2}} WHERE {row}",
        f"UPDATE orders SET note = 'number 1 again' WHERE {row} IF city = 'Oslo'",
        "INSERT INTO orders (customer, year, owner) VALUES ('only static', 1, 'bob')",
        "INSERT INTO orders (customer, year, placed, item) VALUES ('only a key', 1, 1, 1)",
        "DELETE FROM orders WHERE customer = 'c1' AND year = 2026",
        "DELETE FROM orders WHERE customer = 'c2' AND year = 2026 AND placed > 3",
        "ALTER TABLE orders RENAME placed TO price",
        "ALTER TYPE address ADD phones set<text>",
        "BEGIN BATCH INSERT INTO sessions (id, v) VALUES (1, 1);"
        "INSERT INTO sessions (id, v) VALUES (2, 2) USING TTL 0;"
        "INSERT INTO sessions (id, v) VALUES (3, 3) USING TTL 900; APPLY BATCH",
    ]:
        session.execute(statement)
    # Each node gets a subtotal of its own.
    for n in range(9):
        session.execute(f"UPDATE hits SET n = n + {n}, total = total - 1 WHERE page = 'home' AND day = {n % 2}")

    # A partition of several pages, a row that is larger than a write may be, and a cell that only just fits into one.
    insert = session.prepare('INSERT INTO "Wide" (k, c, v) VALUES (?, ?, ?)')
    for first in range(0, 3000, 100):
        writes = [session.execute_async(insert, (1, c, bytes([c % 256]) * 300)) for c in range(first, first + 100)]
        for write in writes:
            write.result()
    session.execute(insert, (2, 0, b"x" * 250_000))
    add = session.prepare('UPDATE "Wide" SET parts[?] = ? WHERE k = 3 AND c = 0')
    for n in range(12):
        session.execute(add, (n, bytes([n]) * 100_000))
    # The index would reject this value in a new row.
    session.execute("CREATE TABLE texts (id int PRIMARY KEY, v text)")
    session.execute("INSERT INTO texts (id, v) VALUES (1, %s)", ["x" * 70_000])
    session.execute("CREATE INDEX ON texts (v)")


def contents(session, name):
    session.set_keyspace(name)
    schema = [row[3].replace(name, "KEYSPACE") for row in session.execute(f"DESCRIBE KEYSPACE {name}")]
    rows = {query: repr(list(session.execute(query))) for query in QUERIES + ["SELECT * FROM texts"]}
    return schema, rows


def expiries(session):
    """Returns the earliest and latest possible expiry of each row in `sessions`."""
    before = int(time.time())
    rows = list(session.execute("SELECT id, TTL(v) FROM sessions"))
    return {id: ttl and (before + ttl, int(time.time()) + ttl) for id, ttl in rows}


def has_ready_indexes(session):
    try:
        return all(session.execute(query) is not None for query in QUERIES)
    except Exception:
        return False


profile = ExecutionProfile(
    request_timeout=30,
    consistency_level=ConsistencyLevel.ALL,
    row_factory=tuple_factory,
    load_balancing_policy=RoundRobinPolicy(),
    retry_policy=PatientRetryPolicy(),
)
with cluster(execution_profiles={EXEC_PROFILE_DEFAULT: profile}, schema_metadata_enabled=False) as nodes:
    session = nodes.connect(wait_for_all_pools=True)
    keyspace(session, "spread", factor=1)
    session.execute("CREATE TABLE numbers (n int PRIMARY KEY)")
    for n in range(50):
        session.execute(f"INSERT INTO numbers (n) VALUES ({n})")
    keyspace(session, "shop", factor=3)
    fill(session)
    soon("the indexes are ready", lambda: has_ready_indexes(session))
    (schema, rows), expiring = contents(session, "shop"), expiries(session)
    expect([query for query in rows if rows[query] == "[]"], ["SELECT * FROM empty"])
    say("filled")
    wait_for_line("saved")

    session.set_keyspace("spread")
    session.execute("DROP KEYSPACE shop")
    say("dropped")
    wait_for_line("restored")

    restored_schema, restored_rows = contents(session, "shop_old")
    expect(restored_schema, schema)
    for query in rows:
        assert restored_rows[query] == rows[query], f"{query}:\n{restored_rows[query][:3000]}\n{rows[query][:3000]}"
    restored = expiries(session)
    expect(restored[2], None)
    for id in (1, 3):
        assert restored[id][0] <= expiring[id][1] and expiring[id][0] <= restored[id][1], (restored, expiring)
    for _ in range(3):
        session.execute("UPDATE hits SET n = n + 1 WHERE page = 'home' AND day = 0")
    expect(session.execute("SELECT n, total FROM hits WHERE page = 'home' AND day = 0").one(), (23, -9))
    expect(sorted(n for (n,) in session.execute("SELECT n FROM spread_old.numbers")), list(range(50)))
    say("compared")
