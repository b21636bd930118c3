"""Stores each item as a row of SQL and as a record of Kafka, in one transaction. Both must always exist together."""

from checks import expect
from probes import MARKER, kafka, postgresql
from psycopg.sql import SQL

LISTENERS = ["postgresql", "kafka"]
NAME = f"{MARKER}_events"


class Probe:
    def __init__(self, databases, brokers, login):
        self.database, self.topic = postgresql.Probe(databases, login), kafka.Probe(brokers, login, NAME)

    def create(self):
        self.topic.create()
        self.database.execute(f"CREATE TABLE IF NOT EXISTS {NAME} (number bigint PRIMARY KEY)")

    def write(self, number, value):
        both = SQL(f"INSERT INTO {NAME} VALUES ({{0}}); INSERT INTO kafka.{NAME} VALUES ({{0}}, {{1}})")
        self.database.execute(both.format(number, value))

    def rows(self):
        return {number for number, in self.database.execute(f"TABLE {NAME}")}

    def read(self):
        earlier_rows, items = self.rows(), list(self.topic.read())
        numbers = {number for number, _ in items}
        expect(len(items), len(numbers), "number of records")
        expect(earlier_rows - numbers, set(), "rows without records")
        expect(numbers - self.rows(), set(), "records without rows")
        return items

    def close(self):
        self.database.close()
        self.topic.close()
