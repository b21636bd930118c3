"""Writes data of every model for the browser tests of the console, with markup, binary bytes and long texts."""

import base64
import json
import os
from urllib.parse import quote
from urllib.request import Request, urlopen

import psycopg
from cassandra.cluster import Cluster
from confluent_kafka import Consumer, Producer, TopicPartition
from kazoo.client import KazooClient

MARKUP = "<img src=x onerror=alert('x')>"
VALUES = {MARKUP: MARKUP.encode(), "binary": b"\x00\xff\xfe", "long": b"x" * 1_000_000}
HOSTILE_ROW = (MARKUP, VALUES["binary"], VALUES["long"].decode())


def send(listener, method, path, body):
    url = f"http://{os.environ[listener]}{quote(path)}"
    urlopen(Request(url, body, {"content-type": "application/json"}, method=method)).read()


with psycopg.connect(f"postgresql://postgres@{os.environ['HOLDFAST_POSTGRESQL']}/postgres", autocommit=True) as sql:
    sql.execute("CREATE TABLE orders (id int PRIMARY KEY, customer text, total numeric, placed date, note text)")
    sql.execute("""INSERT INTO orders SELECT n, 'customer-' || n, n * 7.25, date '2026-01-01' + n
                   FROM generate_series(1, 120) n""")
    sql.execute(f'CREATE TABLE "{MARKUP}" (a text PRIMARY KEY, b bytea, c text)')
    sql.execute(f'INSERT INTO "{MARKUP}" VALUES (%s, %s, %s)', HOSTILE_ROW)

host, port = os.environ["HOLDFAST_CQL"].split(":")
with Cluster([host], port=int(port)) as cluster:
    cql = cluster.connect()
    cql.execute("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    cql.execute("CREATE TABLE shop.reviews (title text PRIMARY KEY, photo blob, body text)")
    cql.execute(cql.prepare("INSERT INTO shop.reviews (title, photo, body) VALUES (?, ?, ?)"), HOSTILE_ROW)

kafka = {"bootstrap.servers": os.environ["HOLDFAST_KAFKA"]}
producer = Producer({**kafka, "message.max.bytes": 1 << 20})
for number in range(60):
    producer.produce("orders", json.dumps({"order": number, "state": "paid"}), f"order-{number}", partition=0)

zookeeper = KazooClient(os.environ["HOLDFAST_ZOOKEEPER"])
zookeeper.start()
send("HOLDFAST_S3", "PUT", "/files", b"")
for name, value in VALUES.items():
    producer.produce("orders", value, name, partition=0)
    zookeeper.create(f"/shop/{name}", value, makepath=True)
    pair = {"key": base64.b64encode(f"shop/{name}".encode()).decode(), "value": base64.b64encode(value).decode()}
    send("HOLDFAST_ETCD", "POST", "/v3/kv/put", json.dumps(pair).encode())
    send("HOLDFAST_S3", "PUT", f"/files/{MARKUP}/{name}", value)
zookeeper.stop()
assert producer.flush(120) == 0

consumer = Consumer({**kafka, "group.id": "billing"})
consumer.commit(offsets=[TopicPartition("orders", 0, 21)], asynchronous=False)
consumer.close()
