"""Checks the metrics of sizes (argument `sizes`) or of requests that wait on purpose (`waits`), for `monitoring.rs`."""

import json
import os
import sys
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import psycopg
from confluent_kafka import TopicPartition

from helpers import kafka_checks, s3_checks
from helpers.checks import expect, refused, soon
from probes import cql

SIZE = 200_000
WAIT_S = 6


def http(listener, path, body=None):
    return (
        urllib.request.urlopen(f"http://{os.environ['HOLDFAST_' + listener]}{path}", body and json.dumps(body).encode())
        .read()
        .decode()
    )


def metrics():
    return {
        name: float(value)
        for name, value in (line.rsplit(" ", 1) for line in http("HTTP", "/metrics").splitlines() if line[:1].isalpha())
    }


def sql(database="postgres"):
    return psycopg.connect(f"postgresql://postgres@{os.environ['HOLDFAST_POSTGRESQL']}/{database}", autocommit=True)


def sizes():
    value, s3, kafka = os.urandom(SIZE // 2).hex(), s3_checks.client(), kafka_checks.admin()
    rows = cql.Probe([os.environ["HOLDFAST_CQL"]], None)
    rows.create()
    rows.write(1, value)
    sql().execute("CREATE DATABASE probe")
    with sql("probe") as db:
        db.execute(f"CREATE TABLE t AS SELECT '{value}' AS v")
    s3.create_bucket(Bucket="probe")
    s3.put_object(Bucket="probe", Key="a/b", Body=value)
    for topic in ("probe", "kept"):
        kafka_checks.create(kafka, topic)
        kafka_checks.produce(topic, [{"value": value}])
    kafka_checks.consumer("readers").commit(offsets=[TopicPartition("kept", 0, 0)], asynchronous=False)

    names = [
        f'holdfast_data_bytes{{kind="{kind}",name="probe"}}' for kind in ("keyspace", "topic", "database", "bucket")
    ]
    soon("all sizes appear", lambda: metrics().keys() >= set(names), 180)
    expect({name: size for name, size in metrics().items() if name in names and not SIZE <= size < 2 * SIZE}, {})

    rows.session.execute("DROP KEYSPACE probe")
    sql().execute("DROP DATABASE probe")
    refused(lambda: sql("probe"), psycopg.OperationalError)
    s3.delete_object(Bucket="probe", Key="a/b")
    s3.delete_bucket(Bucket="probe")
    kafka_checks.result(kafka.delete_topics(["probe"]))
    soon("no series names deleted data", lambda: not any('"probe' in name for name in metrics()), 180)


def wait_for_sql_lock(statement):
    holder = sql()
    holder.execute(f"BEGIN; {statement}")
    threading.Timer(WAIT_S, holder.close).start()
    sql().execute(statement)


def wait_for_etcd_lock():
    held = json.loads(http("ETCD", "/v3/lock/lock", {"name": "YQ=="}))
    threading.Timer(WAIT_S, http, ("ETCD", "/v3/lock/unlock", {"key": held["key"]})).start()
    http("ETCD", "/v3/lock/lock", {"name": "YQ=="})


def wait_for_records():
    kafka_checks.create(kafka_checks.admin(), "empty")
    consumer = kafka_checks.consumer("readers", fetch_wait_max_ms=WAIT_S * 1000)
    consumer.assign([TopicPartition("empty", 0, 0)])
    soon(
        "a fetch has ended",
        lambda: metrics().get('holdfast_protocol_requests_total{protocol="kafka",op="Fetch"}', 0) > 1,
        60,
    )


def upload_slowly():
    def body():
        time.sleep(WAIT_S)
        yield b"x"

    s3_checks.client().create_bucket(Bucket="slow")
    urllib.request.urlopen(
        urllib.request.Request(
            f"http://{os.environ['HOLDFAST_S3']}/slow/key", body(), {"Content-Length": "1"}, method="PUT"
        )
    )


def waits():
    sql().execute("CREATE TABLE t AS SELECT 1 AS n")
    calls = [
        (wait_for_sql_lock, "UPDATE t SET n = 2"),
        (wait_for_sql_lock, "SELECT pg_advisory_lock(1)"),
        (sql().execute, f"SELECT pg_sleep({WAIT_S})"),
        (wait_for_etcd_lock,),
        (wait_for_records,),
        (upload_slowly,),
    ]
    with ThreadPoolExecutor(len(calls)) as pool:
        for running in [pool.submit(*call) for call in calls]:
            running.result()
    found = metrics()
    short = {name: count for name, count in found.items() if name.endswith('le="5"}')}
    assert len(short) > 5, short
    expect(
        [name for name, count in short.items() if count < found[name.replace('"5"', '"+Inf"')]],
        [],
        "operations with long requests",
    )


{"sizes": sizes, "waits": waits}[sys.argv[1]]()
