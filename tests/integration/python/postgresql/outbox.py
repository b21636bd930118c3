"""Adds records to topics with INSERT and COPY, and reads them with librdkafka."""

import asyncio
import datetime
import json
import random
import time

import asyncpg
from confluent_kafka import TIMESTAMP_CREATE_TIME, TIMESTAMP_LOG_APPEND_TIME, TopicPartition

from helpers import kafka_checks
from helpers.checks import expect, expect_in
from helpers.postgresql_checks import HOST, PORT, connect, fails, rejects, rows, run_checks, value

admin, db = kafka_checks.admin(), connect()


def records(topic, partition=0):
    """Returns all records of a partition. A last record shows that all earlier ones have arrived."""
    db.execute(f"""INSERT INTO kafka."{topic}" (key, partition) VALUES ('end', {partition})""")
    consumer, found = kafka_checks.consumer("outbox", fetch_wait_max_ms=10), []
    consumer.assign([TopicPartition(topic, partition, 0)])
    while not found or found[-1].key() != b"end":
        found += kafka_checks.receive(consumer, 1)
    consumer.close()
    return found[:-1]


def values(topic):
    return [record.value() for record in records(topic)]


def check_only_committed_records_arrive_in_the_order_of_the_commits():
    kafka_checks.create(admin, "orders")
    add = lambda session, text: session.execute('INSERT INTO kafka."orders" (key, value) VALUES (%s, %s)', ["k", text])
    db.execute("CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1)")
    with connect() as other, db.transaction():
        add(db, "second")
        add(other, "first")
        with db.transaction(force_rollback=True):
            add(db, "before a rollback to a savepoint")
        expect(add(db, "third").statusmessage, "INSERT 0 1")
    with db.transaction(force_rollback=True):
        add(db, "before a rollback")
    rejects(db, "INSERT INTO kafka.orders VALUES ('k', 'before an error'); INSERT INTO orders VALUES (1)", "23505")
    rejects(db, "INSERT INTO kafka.orders SELECT 'k', 1 / x FROM generate_series(3, 0, -1) x", "22012")
    with connect() as other:
        other.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO kafka.orders SELECT 'k', count(*) FROM orders")
        db.execute("INSERT INTO orders VALUES (2)")
        rejects(other, "COMMIT", "40001")
        other.execute("BEGIN; INSERT INTO kafka.orders VALUES ('k', 'before the end of the connection')")
        other.close()
    db.execute("EXPLAIN INSERT INTO kafka.orders VALUES ('k', 'only explained')")
    expect(values("orders"), [b"first", b"second", b"third"])


def check_a_statement_that_runs_again_adds_its_records_once():
    kafka_checks.create(admin, "again")
    db.execute("CREATE TABLE again (n int); INSERT INTO again VALUES (1)")
    with connect() as other:
        other.execute("BEGIN; UPDATE again SET n = 2")
        db.pgconn.send_query(b"INSERT INTO kafka.again (value) SELECT n FROM again FOR UPDATE")
        time.sleep(0.3)
        other.execute("COMMIT")
    while db.pgconn.get_result():
        pass
    expect(values("again"), [b"2"])


def check_bytea_stays_and_other_types_become_their_text():
    kafka_checks.create(admin, "types")
    document = json.dumps({"text": 'line\nü"'})
    for given in [document, b"\0\xff", "", None, 12]:
        db.execute("INSERT INTO kafka.types (value) VALUES (%s)", [given])
    db.execute(
        r"""INSERT INTO kafka.types (value) VALUES ('a\nb'), (json_build_object('id', 1)), (ARRAY[1, 2]), (true)"""
    )
    with db.cursor().copy("COPY kafka.types (value) FROM STDIN") as copy:
        copy.write_row([document])

    async def with_asyncpg():
        session = await asyncpg.connect(host=HOST, port=int(PORT), user="postgres")
        await session.executemany(
            "INSERT INTO kafka.types (key, value) VALUES ($1, $2::bytea)", [("k", b"\1"), ("k", b"\2")]
        )
        await session.close()

    asyncio.run(with_asyncpg())
    texts = [rb"a\nb", b'{"id" : 1}', b"{1,2}", b"true", document.encode(), b"\1", b"\2"]
    expect(values("types"), [document.encode(), b"\0\xff", b"", None, b"12", *texts])


def check_headers_and_timestamps():
    kafka_checks.create(admin, "fields")
    before = time.time()
    db.execute("""INSERT INTO kafka.fields (headers, timestamp) VALUES
                  ('{"a": "text", "b": null, "c": [1]}', DEFAULT), (json_build_object('id', 7), '2001-02-03 04:05:06.789Z')""")
    first, second = records("fields")
    expect([first.headers(), second.headers()], [[("a", b"text"), ("b", None), ("c", b"[1]")], [("id", b"7")]])
    assert before - 0.001 <= first.timestamp()[1] / 1000 <= time.time(), first.timestamp()
    expect(second.timestamp(), (TIMESTAMP_CREATE_TIME, 981_173_106_789))
    rejects(db, "INSERT INTO kafka.fields (headers) VALUES ('[]')", "22023")
    for wrong in ["1969-12-31", "infinity", "-infinity", datetime.datetime.now() + datetime.timedelta(days=2)]:
        rejects(db, f"INSERT INTO kafka.fields (timestamp) VALUES ('{wrong}')", "22008")


def check_a_key_gets_the_partition_that_producers_in_java_choose():
    kafka_checks.create(admin, "keys", 7)
    keys = [random.Random(number).randbytes(1 + number % 20) for number in range(100)]
    sent = kafka_checks.produce("keys", [{"key": key} for key in keys], partitioner="murmur2_random")
    chosen = rows(db, "INSERT INTO kafka.keys (key) SELECT unnest(%s::bytea[]) RETURNING key, partition", [keys])
    expect(dict(chosen), {record.key(): record.partition() for record in sent})
    expect(sorted(record.key() for record in records("keys", 3)), sorted(2 * [key for key, at in chosen if at == 3]))
    without_keys = lambda: set(rows(db, "INSERT INTO kafka.keys (value) VALUES (1), (2), (3) RETURNING partition"))
    used = [without_keys() for _ in range(50)]
    expect(({len(partitions) for partitions in used}, len(set.union(*used))), ({1}, 7))
    for wrong in [-1, 7]:
        rejects(db, f"INSERT INTO kafka.keys (partition) VALUES ({wrong})", "22023")


def check_the_configs_of_a_topic_apply():
    kafka_checks.create(
        admin, "compacted", cleanup_policy="compact", compression_type="gzip", message_timestamp_type="LogAppendTime"
    )
    rejects(db, "INSERT INTO kafka.compacted (value) VALUES (1)", "23502")
    db.execute("INSERT INTO kafka.compacted (key, value, timestamp) VALUES (1, repeat('x', 1000), '2001-01-01')")
    [record] = records("compacted")
    expect((record.value(), record.timestamp()[0]), (b"x" * 1000, TIMESTAMP_LOG_APPEND_TIME))
    kafka_checks.create(admin, "small", max_message_bytes=1000)
    expect_in(str(rejects(db, "INSERT INTO kafka.small (value) VALUES (repeat('x', 931))", "54000")), "1001 bytes")
    db.execute("INSERT INTO kafka.small (value) SELECT repeat('x', 930) FROM generate_series(1, 3)")
    expect(values("small"), [b"x" * 930] * 3)


def check_many_records_and_large_ones():
    kafka_checks.create(admin, "many")
    db.execute("INSERT INTO kafka.many (value) SELECT generate_series(1, 30000)")
    db.execute("INSERT INTO kafka.many (value) SELECT repeat('x', 1000000) FROM generate_series(1, 3)")
    rejects(db, "INSERT INTO kafka.many (value) SELECT repeat('x', 1000000) FROM generate_series(1, 17)", "54000")
    expect(values("many"), [b"%d" % number for number in range(1, 30_001)] + [b"x" * 1_000_000] * 3)


def check_names():
    short, long = "a" * 63, "a" * 200 + ".Long-name"
    for name in [short, long]:
        kafka_checks.create(admin, name)
    db.execute(f'INSERT INTO kafka."{long}" (value) VALUES (1)')
    expect([values(short), values(long)], [[], [b"1"]])
    for missing in [
        "INSERT INTO kafka.missing VALUES (1)",
        "INSERT INTO kafka.missing SELECT 1 WHERE false",
        "COPY kafka.missing FROM STDIN",
    ]:
        rejects(db, missing, "42P01")
    with db.transaction(force_rollback=True):
        db.execute(f'CREATE SCHEMA kafka; CREATE TABLE kafka."{long}" (n int); INSERT INTO kafka."{long}" VALUES (5)')
        expect(value(db, f"TABLE kafka.{short}"), 5)
        rejects(db, "INSERT INTO kafka.orders VALUES (1)", "42P01")


def check_a_topic_only_takes_new_records():
    kafka_checks.create(admin, "refuses")
    for statement in [
        "TABLE {}",
        "UPDATE {} SET key = 1",
        "DELETE FROM {}",
        "COPY {} TO STDOUT",
        "CREATE VIEW v AS TABLE {}",
        "INSERT INTO {} VALUES (1) ON CONFLICT DO NOTHING",
        "INSERT INTO {} VALUES (1) ON CONFLICT (key) DO UPDATE SET key = 1",
    ]:
        rejects(db, statement.format("kafka.refuses"), "0A000")
    rejects(db, "INSERT INTO kafka.refuses (other) VALUES (1)", "42703")
    with connect(options="-c default_transaction_read_only=on") as reader:
        fails(lambda: reader.execute("INSERT INTO kafka.refuses VALUES (1)"), "25006")
    expect(values("refuses"), [])


run_checks(globals())
