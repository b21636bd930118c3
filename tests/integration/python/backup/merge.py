"""Writes data of all protocols to a cluster, and reads it from the one node that was restored from its backup.

schema REPLICATION     creates the keyspace `shop` with this replication, and topics for three brokers
write                  writes through all protocols
single                 writes rows that have one copy
read [single]          reads all of it, and writes again
"""

import json
import subprocess
import sys

from cassandra import ConsistencyLevel
from confluent_kafka import TopicPartition

from helpers import kafka_checks, postgresql_checks
from helpers.common import PatientRetryPolicy, address, cluster, expect, keyspace, zookeeper
from helpers.etcd_clients import connect, retried

ROWS = 40
# The large rows move as files.
BODIES = ["x" * (140_000 if number < 5 else 1) for number in range(ROWS)]
PARTITIONS = 3


def session():
    connected = cluster().connect()
    profile = connected.cluster.profile_manager.default
    profile.consistency_level, profile.retry_policy = ConsistencyLevel.QUORUM, PatientRetryPolicy()
    return connected


def schema(replication):
    cql = session()
    cql.execute(f"CREATE KEYSPACE shop WITH replication = {replication}")
    cql.execute("CREATE TABLE shop.users (id int PRIMARY KEY, city text)")
    cql.execute("CREATE INDEX ON shop.users (city)")
    cql.execute("CREATE TABLE shop.visits (page int PRIMARY KEY, total counter)")
    cql.execute("INSERT INTO shop.users (id, city) VALUES (-1, 'deleted later')")
    cql.execute("UPDATE shop.visits SET total = total + 1 WHERE page = 1")
    admin = kafka_checks.admin()
    kafka_checks.create(admin, "single", PARTITIONS, 1)
    kafka_checks.create(admin, "triple", PARTITIONS, 3, min_insync_replicas=2)


def produce(topic, value):
    kafka_checks.produce(topic, [{"partition": number, "value": f"{value} {number}"} for number in range(PARTITIONS)])


def write():
    cql = session()
    for number in range(ROWS):
        cql.execute("INSERT INTO shop.users (id, city) VALUES (%s, %s)", (number, f"city {number % 10}"))
    cql.execute("DELETE FROM shop.users WHERE id = -1")
    expect(cql.execute("UPDATE shop.users SET city = 'Oslo' WHERE id = 0 IF city = 'city 0'").was_applied, True)
    for _ in range(9):
        cql.execute("UPDATE shop.visits SET total = total + 1 WHERE page = 1")
    zookeeper().create("/znode", b"saved")
    etcd = connect()
    retried(lambda: etcd.put("key", "saved"))
    produce("triple", "saved")
    sql = postgresql_checks.connect()
    sql.execute("CREATE TABLE orders (id serial PRIMARY KEY); INSERT INTO orders DEFAULT VALUES")


def single():
    cql = session()
    keyspace(cql, "cache")
    cql.execute("CREATE TABLE pages (id int PRIMARY KEY, kind int, body text)")
    cql.execute("CREATE INDEX ON pages (kind)")
    for number, body in enumerate(BODIES):
        cql.execute("INSERT INTO pages (id, kind, body) VALUES (%s, %s, %s)", (number, number % 10, body))
    produce("single", "saved")


def cqlsh(level, query):
    """Returns the first column of each row, as `cqlsh` prints it."""
    host, port = address("cql")
    command = [sys.executable, "-m", "cqlshlib", host, str(port), "-e", f"CONSISTENCY {level}; SELECT JSON {query}"]
    printed = subprocess.run(command, env={"HOME": "."}, stdout=subprocess.PIPE, text=True, check=True).stdout
    rows = [json.loads(line) for line in printed.splitlines() if line.lstrip().startswith("{")]
    return sorted(next(iter(row.values())) for row in rows)


def check_topic(topic):
    produce(topic, "new")
    consumer = kafka_checks.consumer("readers")
    consumer.assign([TopicPartition(topic, number, 0) for number in range(PARTITIONS)])
    messages = kafka_checks.receive(consumer, 2 * PARTITIONS)
    records = [(it.partition(), it.offset(), it.value().decode()) for it in messages]
    wanted = [
        (number, offset, f"{value} {number}")
        for number in range(PARTITIONS)
        for offset, value in enumerate(["saved", "new"])
    ]
    expect(sorted(records), wanted, topic)


def read(*parts):
    cql = session()
    expect(cqlsh("LOCAL_QUORUM", "id FROM shop.users"), list(range(ROWS)))
    found = cql.execute("SELECT id FROM shop.users WHERE city = 'city 3'")
    expect(sorted(row.id for row in found), list(range(3, ROWS, 10)))
    expect(cql.execute("UPDATE shop.users SET city = 'Rome' WHERE id = 0 IF city = 'Oslo'").was_applied, True)
    cql.execute("UPDATE shop.visits SET total = total + 1 WHERE page = 1")
    expect(cql.execute("SELECT total FROM shop.visits").one().total, 11)
    expect(zookeeper().get("/znode")[0], b"saved")
    expect(connect().get("key")[0], b"saved")
    check_topic("triple")
    orders = postgresql_checks.connect()
    orders.execute("INSERT INTO orders DEFAULT VALUES")
    expect(postgresql_checks.value(orders, "SELECT count(*) FROM orders"), 2)
    if "single" in parts:
        expect(cqlsh("QUORUM", "id FROM cache.pages WHERE kind = 7"), list(range(7, ROWS, 10)))
        expect(dict(list(cql.execute("SELECT id, body FROM cache.pages"))), dict(enumerate(BODIES)))
        check_topic("single")


{"schema": schema, "write": write, "single": single, "read": read}[sys.argv[1]](*sys.argv[2:])
