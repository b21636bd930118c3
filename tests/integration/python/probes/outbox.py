"""Stores each item as a row of SQL and as a record of Kafka, in one transaction. Both must always exist together.

Every third item is also a key of etcd."""

from psycopg.sql import SQL

from helpers import kafka_checks
from helpers.checks import expect
from probes import MARKER, kafka, postgresql

LISTENERS = ["postgresql", "kafka"]
NAME = f"{MARKER}_events"


class Probe:
    def __init__(self, databases, brokers, login):
        self.database, self.topic = postgresql.Probe(databases, login), kafka.Probe(brokers, login, NAME)

    def create(self):
        self.topic.create()
        self.database.execute(f"CREATE TABLE IF NOT EXISTS {NAME} (number bigint PRIMARY KEY)")

    def write(self, number, value):
        both = f"INSERT INTO {NAME} VALUES ({{0}}); INSERT INTO kafka.{NAME} VALUES ({{0}}, {{1}})"
        key = f"; INSERT INTO etcd.kv VALUES ('/{NAME}/{number}', {number})" if number % 3 == 0 else ""
        self.database.execute(SQL(both + key).format(number, value))

    def rows(self):
        return {number for (number,) in self.database.execute(f"TABLE {NAME}")}

    def store_and_drop(self, value):
        admin = kafka_checks.admin(**self.topic.options)
        kafka_checks.create(admin, "sent")
        self.database.execute("INSERT INTO kafka.sent VALUES ('key', %s)", (value,))
        yield
        kafka_checks.result(admin.delete_topics(["sent"]))

    def read(self):
        earlier_rows, items = self.rows(), list(self.topic.read())
        numbers = {number for number, _ in items}
        expect(len(items), len(numbers), "number of records")
        expect(earlier_rows - numbers, set(), "rows without records")
        keys = {
            int(key)
            for (key,) in self.database.execute(
                f"SELECT value FROM etcd.kv WHERE key BETWEEN '/{NAME}/' AND '/{NAME}0'"
            )
        }
        expect({number for number in numbers if number % 3 == 0} - keys, set(), "records without keys")
        expect((numbers | keys) - self.rows(), set(), "records or keys without rows")
        return items

    def close(self):
        self.database.close()
        self.topic.close()
