"""Records transactions at all isolation levels until its input ends, and then checks their history.

The arguments are the addresses of PostgreSQL and etcd on each node. A transaction reads lists, and appends numbers that
are unique. So the final lists show the order of all writes, and each read shows which of them it has seen (as in
Jepsen's checker Elle).

Each append also adds a record to a topic, which a consumer of Kafka reads meanwhile. The records of a key must be its
list. Half of the lists are also keys of etcd. The reads of a client of etcd are part of the history. A trigger stores
each number in a table with several ranges and a deferred foreign key, and sends it as a notification.
"""

import contextlib
import graphlib
import itertools
import random
import sys
import threading
import time
from dataclasses import dataclass, field

import etcd3
import grpc
import psycopg
from confluent_kafka import TopicPartition

from helpers import kafka_checks
from helpers.checks import expect, say, soon

LEVELS = {"committed": "READ COMMITTED", "repeatable": "REPEATABLE READ", "serial": "SERIALIZABLE"}
KEYS, PARTITIONS = 6, 3
ETCD_KEYS = range(0, KEYS, 2)
TRIGGER = """
CREATE TABLE confirmed (number int PRIMARY KEY);
CREATE TABLE audit (id serial PRIMARY KEY, number int REFERENCES confirmed DEFERRABLE INITIALLY DEFERRED, origin text);
CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    last int := NEW.list[cardinality(NEW.list)];
BEGIN
    INSERT INTO audit (number, origin) VALUES (last, TG_TABLE_NAME);
    PERFORM pg_notify(TG_TABLE_NAME, NEW.id || ' ' || last);
    RETURN NULL;
END $$"""
numbers, stop, is_checked = itertools.count(1), threading.Event(), threading.Event()


@dataclass(eq=False)
class Transaction:
    began: float
    ended: float = float("inf")
    outcome: str = "failed"
    appends: list = field(default_factory=list)
    # Pairs of a key and the list that was read, without this transaction's own numbers.
    reads: list = field(default_factory=list)


def connect(address):
    return psycopg.connect(f"postgresql://postgres@{address}?connect_timeout=2", autocommit=True)


def attempt(db, table, transaction):
    db.execute(f"BEGIN ISOLATION LEVEL {LEVELS[table]}")
    for _ in range(random.randint(1, 4)):
        key, own = random.randrange(KEYS), {number for _, number in transaction.appends}
        if random.random() < 0.4:
            transaction.appends.append((key, next(numbers)))
            append = f"INSERT INTO {table} AS t VALUES (%s, %s, ARRAY[%s::int]) ON CONFLICT (id) DO UPDATE"
            db.execute(f"{append} SET list = t.list || excluded.list", [key, key, transaction.appends[-1][1]])
            db.execute(f"INSERT INTO kafka.{table} (key, value) VALUES (%s, %s)", transaction.appends[-1])
            if key in ETCD_KEYS:
                append = "INSERT INTO etcd.kv AS e VALUES (%s, %s) ON CONFLICT (key) DO UPDATE SET value = e.value || excluded.value"
                db.execute(append, [f"/{table}/{key}", f"{transaction.appends[-1][1]} "])
        else:
            column = random.choice(["id", "indexed"])
            found = dict(
                db.execute(f"SELECT id, list FROM {table} WHERE {column} BETWEEN %s AND %s", [key, key + 1]).fetchall()
            )
            for read in range(key, min(key + 2, KEYS)):
                seen = found.get(read, [])
                expect([n for n in seen if n in own], [n for k, n in transaction.appends if k == read], "own appends")
                transaction.reads.append((read, [number for number in seen if number not in own]))
    if transaction.appends and random.random() < 0.05:
        with contextlib.suppress(psycopg.errors.ForeignKeyViolation):
            db.execute("COMMIT")
            raise AssertionError("a transaction has committed without the parents of its rows")
        return
    db.execute("INSERT INTO confirmed SELECT unnest(%s::int[])", [[number for _, number in transaction.appends]])
    transaction.outcome = "unknown"
    db.execute("COMMIT")
    transaction.outcome, transaction.ended = "committed", time.monotonic()


def client(address, table, history):
    db = None
    while not stop.is_set():
        transaction = Transaction(time.monotonic())
        history.append(transaction)
        try:
            db = db or connect(address)
            attempt(db, table, transaction)
            time.sleep(0.01)
        except psycopg.OperationalError as error:
            if error.sqlstate in ("40001", "40P01", "57P03"):
                transaction.outcome = "failed"
            db = db and db.close()
            time.sleep(0.05)


def listen(address, received):
    """Adds a list of notifications for each connection. A new connection has missed some."""
    while not stop.wait(0.05):
        with contextlib.suppress(psycopg.OperationalError), connect(address) as db:
            db.execute(";".join(f"LISTEN {table}" for table in LEVELS))
            received.append(own := [])
            while not stop.is_set():
                own.extend((found.channel, *map(int, found.payload.split())) for found in db.notifies(timeout=0.2))


def check_notifications(table, received, final):
    """Fails unless each connection has got a part of each list without a gap, a repetition or another number."""
    assert any(channel == table for own in received for channel, *_ in own), "no notification has arrived"
    for own, (key, items) in itertools.product(received, [(key, final.get(key, [])) for key in range(KEYS)]):
        got = [number for *place, number in own if place == [table, key]]
        start = items.index(got[0]) if got else 0
        expect(got, items[start : start + len(got)], f"notifications for key {key} of {table}")


def read_etcd(etcd, table):
    found = {
        int(found.key.rsplit(b"/")[-1]): list(map(int, items.split())) for items, found in etcd.get_prefix(f"/{table}/")
    }
    return [(key, found.get(key, [])) for key in ETCD_KEYS]


def etcd_client(address, observations):
    etcd = etcd3.client(*address.rsplit(":", 1), timeout=2, grpc_options=[("grpc.max_reconnect_backoff_ms", 500)])
    while not stop.wait(0.05):
        table, began = random.choice(list(LEVELS)), time.monotonic()
        with contextlib.suppress(etcd3.exceptions.Etcd3Exception, grpc.RpcError):
            reads = read_etcd(etcd, table)
            observations[table].append(Transaction(began, time.monotonic(), "committed", [], reads))


def consume(records):
    """Adds the value of each record to the list of its topic and key. The client recovers from its errors by itself."""
    consumer = kafka_checks.consumer("histories", socket_timeout_ms=2000, topic_metadata_refresh_interval_ms=1000)
    consumer.assign([TopicPartition(table, partition, 0) for table in LEVELS for partition in range(PARTITIONS)])
    while not is_checked.is_set():
        for record in consumer.consume(100, 0.1):
            if not record.error():
                records[record.topic()].setdefault(int(record.key()), []).append(int(record.value()))
    consumer.close()


def check(table, history, final):
    """Fails if the history has an anomaly that the level excludes."""
    stored = {(key, number) for key, items in final.items() for number in items}
    expect(len(stored), sum(map(len, final.values())), "no append takes effect twice")
    committed = []
    for transaction in history:
        present = [append in stored for append in transaction.appends]
        has_committed = transaction.outcome == "committed" or (transaction.outcome == "unknown" and any(present))
        expect(present, [has_committed] * len(present), f"appends of {transaction}")
        committed += [transaction] * has_committed
    writer = {number: transaction for transaction in committed for _, number in transaction.appends}

    # At REPEATABLE READ, a transaction reads at one moment and writes at a later one. Otherwise both are the same.
    start, end = (lambda t: (t, "start")), (lambda t: (t, "end" if table == "repeatable" else "start"))
    graph = graphlib.TopologicalSorter()
    for transaction in committed:
        if table == "repeatable":
            graph.add(end(transaction), start(transaction))
        for key, seen in transaction.reads:
            items = final.get(key, [])
            expect(seen, items[: len(seen)], f"read of key {key}")
            if seen:
                graph.add(start(transaction), end(writer[seen[-1]]))
            following = writer[items[len(seen)]] if len(seen) < len(items) else transaction
            if following is transaction:
                continue
            assert not seen or following is not writer[seen[-1]], "a read has seen a part of a transaction"
            assert following.ended > transaction.began, "a read has missed an acknowledged commit"
            if table != "committed":
                graph.add(end(following), start(transaction))
    for items in final.values():
        for earlier, later in itertools.pairwise(items):
            if writer[earlier] is not writer[later]:
                graph.add(start(writer[later]), end(writer[earlier]))
    # The moments of real time form a chain, which orders each commit before the transactions that began later.
    for earlier, later in itertools.pairwise(sorted({t.began for t in committed} | {t.ended for t in committed})):
        graph.add(later, earlier)
    for transaction in committed:
        graph.add(start(transaction), transaction.began)
        graph.add(transaction.ended, end(transaction))
    graph.prepare()
    return len(committed)


def check_the_checker():
    skew = [Transaction(0, 1, "committed", [(key, key + 1)], [(1 - key, [])]) for key in (0, 1)]
    lost_update = [Transaction(0, 1, "committed", [(0, number)], [(0, [])]) for number in (1, 2)]
    for history, final, allowed, excluded in [
        (skew, {0: [1], 1: [2]}, "repeatable", "serial"),
        (lost_update, {0: [1, 2]}, "committed", "repeatable"),
    ]:
        check(allowed, history, final)
        try:
            check(excluded, history, final)
        except graphlib.CycleError:
            continue
        sys.exit(f"the checker accepts an anomaly at the level {excluded}")


check_the_checker()
addresses, etcd_addresses, crashes, received = sys.argv[1::2], sys.argv[2::2], [], []
histories, observations = ({table: [] for table in LEVELS} for _ in range(2))
threading.excepthook = lambda crash: crashes.append(repr(crash.exc_value))
admin, records = kafka_checks.admin(), {table: {} for table in LEVELS}
with connect(addresses[0]) as db:
    db.execute(TRIGGER)
    db.execute("ALTER TABLE audit SPLIT AT VALUES (50)")
    for table in LEVELS:
        kafka_checks.create(admin, table, PARTITIONS)
        db.execute(
            f"CREATE TABLE {table} (id int PRIMARY KEY, indexed int, list int[]); CREATE INDEX ON {table} (indexed)"
        )
        db.execute(f"CREATE TRIGGER record AFTER INSERT OR UPDATE ON {table} FOR EACH ROW EXECUTE FUNCTION record()")
    db.execute(f"ALTER TABLE repeatable SPLIT AT VALUES ({KEYS // 2})")
threads = [
    threading.Thread(target=client, args=(a, table, histories[table]), daemon=True)
    for a in addresses
    for table in LEVELS
]
threads += [
    threading.Thread(target=etcd_client, args=(address, observations), daemon=True) for address in etcd_addresses
]
threads += [threading.Thread(target=listen, args=(address, received), daemon=True) for address in addresses]
reader = threading.Thread(target=consume, args=(records,), daemon=True)
for thread in [*threads, reader]:
    thread.start()
# Each line of the input asks for further commits at every level.
for line in sys.stdin:
    since = time.monotonic()
    while not crashes and any(
        sum(t.outcome == "committed" and t.began > since for t in h[-500:]) < 15 for h in histories.values()
    ):
        time.sleep(0.05)
    expect(crashes, [], "errors of the clients")
    say("committed")
stop.set()
for thread in threads:
    thread.join()
expect(crashes, [], "errors of the clients")
with connect(addresses[0]) as db:
    for table, history in histories.items():
        final = dict(db.execute(f"SELECT id, list FROM {table}").fetchall())
        count = check(table, history + observations[table], final) - len(observations[table])
        audited = [number for (number,) in db.execute("SELECT number FROM audit WHERE origin = %s ORDER BY 1", [table])]
        expect(audited, sorted(itertools.chain(*final.values())), f"rows that the trigger of {table} has stored")
        check_notifications(table, received, final)
        assert observations[table], "the clients of etcd have read nothing"
        in_etcd = read_etcd(etcd3.client(*etcd_addresses[0].rsplit(":", 1)), table)
        expect(in_etcd, [(key, final.get(key, [])) for key in ETCD_KEYS], f"keys of {table} in etcd")
        soon(
            "the last records arrive",
            lambda: all(items[-1] in records[table].get(key, []) for key, items in final.items()),
            60,
        )
        expect(records[table], final, f"records of {table}")
        say(f"{LEVELS[table]}: {count} of {len(history)} transactions have committed")
is_checked.set()
reader.join()
say("done")
