"""Writes an order and its event, but only while this program holds a lock in etcd.

One transaction reads the key of the lock, inserts a row, and adds a record to a topic of Kafka. It commits only if that key is
still as it was read. So a program that was paused until its lease has expired writes neither the order nor the event.

    python examples/order.py --name alice --work 30     # in one terminal; pause it with Ctrl-Z ...
    python examples/order.py --name bob                 # ... and run this in another one, then `fg` in the first
"""

import argparse
import json
import sys
import threading
import time

import etcd3
import psycopg
from confluent_kafka.admin import AdminClient, NewTopic

parser = argparse.ArgumentParser(description="Writes an order and its event under a lock.")
parser.add_argument("--name", default="alice", help="name of the customer")
parser.add_argument("--work", type=float, default=0, help="seconds between the last statement and the commit")
parser.add_argument("--lease", type=int, default=5, help="seconds after which the lock of a silent holder is free")
parser.add_argument("--postgresql", default="127.0.0.1:5432", help="address of the PostgreSQL listener")
parser.add_argument("--etcd", default="127.0.0.1:2379", help="address of the etcd listener")
parser.add_argument("--kafka", default="127.0.0.1:9092", help="address of the Kafka listener")
args = parser.parse_args()

LOCK = "/locks/orders"
etcd = etcd3.client(*args.etcd.rsplit(":", 1))
lease = etcd.lease(args.lease)


def keep_alive():
    while True:
        time.sleep(args.lease / 3)
        lease.refresh()


threading.Thread(target=keep_alive, daemon=True).start()
while not etcd.put_if_not_exists(LOCK, args.name, lease):
    time.sleep(0.2)

admin = AdminClient({"bootstrap.servers": args.kafka})
if "orders" not in admin.list_topics(timeout=30).topics:
    admin.create_topics([NewTopic("orders", 1)])["orders"].result()
db = psycopg.connect(f"postgresql://postgres@{args.postgresql}", autocommit=True)
db.execute("CREATE TABLE IF NOT EXISTS orders (id bigserial PRIMARY KEY, customer text)")

try:
    with db.transaction():
        if not db.execute("SELECT 1 FROM etcd.kv WHERE key = %s AND lease = %s", [LOCK, lease.id]).fetchone():
            raise psycopg.errors.SerializationFailure()
        [order] = db.execute("INSERT INTO orders (customer) VALUES (%s) RETURNING id", [args.name]).fetchone()
        event = json.dumps({"order": order, "customer": args.name})
        db.execute("INSERT INTO kafka.orders (key, value) VALUES (%s, %s)", [order, event])
        print(f"{args.name} holds the lock", flush=True)
        time.sleep(args.work)
except psycopg.errors.SerializationFailure:
    print(f"{args.name} has lost the lock, and has written nothing", flush=True)
    sys.exit(1)
print(f"{args.name} has written the order {order} and its event", flush=True)
lease.revoke()  # deletes the key of the lock
