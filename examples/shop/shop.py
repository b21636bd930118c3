"""A small shop that uses SQL, a topic, a lock, a bucket and a CQL table of one node. README.md explains it."""

import argparse
import json
import os
import sys

import boto3
import psycopg
from cassandra.cluster import Cluster
from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from kazoo.client import KazooClient


def address(protocol, port):
    return os.environ.get(f"HOLDFAST_{protocol}", f"127.0.0.1:{port}")


KAFKA = {"bootstrap.servers": address("KAFKA", 9092)}


def connect_sql():
    return psycopg.connect(f"postgresql://postgres@{address('POSTGRESQL', 5432)}")


def connect_cql():
    host, port = address("CQL", 9042).rsplit(":", 1)
    return Cluster([host], port=int(port)).connect()


def connect_s3():
    return boto3.client("s3", endpoint_url=f"http://{address('S3', 9000)}", aws_access_key_id="any", aws_secret_access_key="any")


def setup():
    """Creates the tables, the topic and the bucket, unless they exist."""
    with connect_sql() as sql:
        sql.execute("""
            CREATE TABLE IF NOT EXISTS products (name text PRIMARY KEY, price numeric, stock integer);
            CREATE TABLE IF NOT EXISTS sales (id bigserial PRIMARY KEY, customer text, product text REFERENCES products, price numeric);
            INSERT INTO products VALUES ('teapot', 24.50, 1), ('cup', 4.90, 100) ON CONFLICT DO NOTHING""")
    cql = connect_cql()
    cql.execute("CREATE KEYSPACE IF NOT EXISTS shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    cql.execute("CREATE TABLE IF NOT EXISTS shop.history (customer text, sale bigint, invoice text, PRIMARY KEY (customer, sale))")
    admin = AdminClient(KAFKA)
    if "sales" not in admin.list_topics(timeout=30).topics:
        admin.create_topics([NewTopic("sales", 1)])["sales"].result()
    connect_s3().create_bucket(Bucket="invoices")
    print("the shop is open")


def buy(customer, product):
    """Takes a product from the stock, and writes the sale and its event in the same transaction."""
    with connect_sql() as sql:
        taken = sql.execute("UPDATE products SET stock = stock - 1 WHERE name = %s AND stock > 0 RETURNING price", [product]).fetchone()
        if not taken:
            sys.exit(f"the shop has no {product}")
        [sale] = sql.execute("INSERT INTO sales VALUES (DEFAULT, %s, %s, %s) RETURNING id", [customer, product, taken[0]]).fetchone()
        event = {"sale": sale, "customer": customer, "product": product, "price": str(taken[0])}
        sql.execute("INSERT INTO kafka.sales (key, value) VALUES (%s, %s)", [customer, json.dumps(event)])
    print(f"sale {sale}: {customer} has bought a {product}")


def new_sales():
    """Yields each event up to the end of the topic, and commits its offset when the caller asks for the next one."""
    options = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False, "enable.partition.eof": True}
    with Consumer(KAFKA | options) as consumer:
        consumer.assign([TopicPartition("sales", 0)])
        while not (record := consumer.poll()).error():
            yield json.loads(record.value())
            consumer.commit(record, asynchronous=False)
        if record.error().code() != KafkaError._PARTITION_EOF:
            raise KafkaException(record.error())


def bill():
    """Writes an invoice for each new sale."""
    s3, cql, zookeeper = connect_s3(), connect_cql(), KazooClient(address("ZOOKEEPER", 2181))
    zookeeper.start()
    with zookeeper.Lock("/shop/billing"):
        for event in new_sales():
            key = f"{event['sale']}.txt"
            s3.put_object(Bucket="invoices", Key=key, Body="{customer} owes {price} for a {product}".format(**event))
            cql.execute("INSERT INTO shop.history (customer, sale, invoice) VALUES (%s, %s, %s)", [event["customer"], event["sale"], key])
            print(f"wrote the invoice {key}")
    zookeeper.stop()


def history(customer):
    """Prints the invoices of a customer."""
    s3 = connect_s3()
    for row in connect_cql().execute("SELECT invoice FROM shop.history WHERE customer = %s", [customer]):
        print(s3.get_object(Bucket="invoices", Key=row.invoice)["Body"].read().decode())


parser = argparse.ArgumentParser(description=__doc__)
commands = parser.add_subparsers(required=True)
for function, *parameters in [setup], [buy, "customer", "product"], [bill], [history, "customer"]:
    command = commands.add_parser(function.__name__, help=function.__doc__)
    command.set_defaults(function=function)
    for parameter in parameters:
        command.add_argument(parameter)
arguments = vars(parser.parse_args())
arguments.pop("function")(**arguments)
