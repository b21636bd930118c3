"""Stores items as rows of SQL, with psycopg. It reads them through a view, sorted by a query that streams.

The first few items are in the first range, and the others in a second one. The view shows an item only if a trigger has
added its number to a partitioned table. So the tests of the promises also notice the loss of a function, a trigger, a
domain or a partition."""

import threading

import psycopg

from probes import MARKER, TIMEOUT_S, split

SCHEMA = f"""
    CREATE DOMAIN {MARKER}_text AS text CHECK (VALUE <> '');
    CREATE TABLE {MARKER} (number bigint PRIMARY KEY, value {MARKER}_text);
    CREATE TABLE {MARKER}_numbers (number bigint PRIMARY KEY REFERENCES {MARKER}) PARTITION BY RANGE (number);
    CREATE TABLE {MARKER}_low PARTITION OF {MARKER}_numbers FOR VALUES FROM (0) TO (5);
    CREATE TABLE {MARKER}_high PARTITION OF {MARKER}_numbers DEFAULT;
    ALTER TABLE {MARKER}_numbers ENABLE ROW LEVEL SECURITY;
    CREATE POLICY {MARKER} ON {MARKER}_numbers USING (true);
    CREATE FUNCTION {MARKER}_add() RETURNS trigger SECURITY DEFINER LANGUAGE plpgsql
        AS 'BEGIN INSERT INTO {MARKER}_numbers VALUES (NEW.number); RETURN NULL; END';
    CREATE TRIGGER {MARKER} AFTER INSERT ON {MARKER} FOR EACH ROW EXECUTE FUNCTION {MARKER}_add();
    CREATE MATERIALIZED VIEW {MARKER}_least AS SELECT 0 AS number;
    CREATE VIEW {MARKER}_view AS SELECT * FROM {MARKER} WHERE number IN (TABLE {MARKER}_numbers) AND number >= (TABLE {MARKER}_least);
    CREATE TABLE probe_lock (id int PRIMARY KEY);
    INSERT INTO probe_lock VALUES (1)"""


class Probe:
    def __init__(self, addresses, login):
        hosts, ports = zip(*map(split, addresses))
        user, password = login or ("postgres", None)
        self.options = {
            "host": ",".join(hosts),
            "port": ",".join(map(str, ports)),
            "dbname": "postgres",
            "user": user,
            "password": password,
            "autocommit": True,
            "connect_timeout": TIMEOUT_S,
        }
        self.db = psycopg.connect(**self.options)
        # Keeps the writes of another thread out of the transaction of `try_lock`, whose rollback would undo them.
        self.turn = threading.Lock()

    def execute(self, *query):
        # Like a pool of connections, the probe replaces only a connection that is closed.
        if self.db.closed:
            self.db = psycopg.connect(**self.options)
        return self.db.execute(*query)

    def create(self):
        if self.execute(f"SELECT to_regclass('{MARKER}')").fetchone() == (None,):
            self.execute(SCHEMA)
        self.execute(f"ALTER TABLE {MARKER} SPLIT AT VALUES (3)")

    def write(self, number, value):
        with self.turn:
            self.execute(f"INSERT INTO {MARKER} VALUES (%s, %s)", (number, value))

    def delete(self, number):
        for table in f"{MARKER}_numbers", MARKER:
            self.execute(f"DELETE FROM {table} WHERE number = %s", (number,))

    def store_and_drop(self, value):
        def fill(db, table):
            db.execute(f"CREATE TABLE {table} AS SELECT '{value[:100]}' || n AS value FROM generate_series(1, 60) n")
            db.execute(f"CREATE INDEX ON {table} (value); ANALYZE {table}")

        self.execute("CREATE DATABASE dropped")
        with psycopg.connect(**self.options | {"dbname": "dropped"}) as other:
            fill(other, "items")
        fill(self, "dropped")
        fill(self, "truncated")
        self.execute("CREATE TABLE sampled AS SELECT n::text AS value FROM generate_series(1, 60) n")
        self.execute(f"INSERT INTO sampled VALUES ('{value[:100]}'); ANALYZE sampled")
        yield
        # Tools for migrations take such a lock first.
        self.execute("SELECT pg_advisory_xact_lock(1)")
        self.execute("DELETE FROM sampled WHERE length(value) > 2")
        self.execute("DROP DATABASE dropped")
        self.execute("DROP TABLE dropped; TRUNCATE truncated")

    def read(self):
        return self.db.cursor().stream(f"SELECT * FROM {MARKER}_view ORDER BY value")

    def try_lock(self):
        with self.turn:
            self.execute("BEGIN")
            is_taken = bool(self.execute("SELECT id FROM probe_lock FOR UPDATE SKIP LOCKED").fetchall())
            if not is_taken:
                self.execute("ROLLBACK")
            return is_taken

    def close(self):
        self.db.close()
