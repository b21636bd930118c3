"""Stores items as rows of SQL, with psycopg. It reads them through a view, sorted by a query that streams.

The first few items are in the first range, and the others in a second one."""

import threading

import psycopg
from probes import MARKER, TIMEOUT_S, split


class Probe:
    def __init__(self, addresses, login):
        hosts, ports = zip(*map(split, addresses))
        user, password = login or ("postgres", None)
        self.options = {"host": ",".join(hosts), "port": ",".join(map(str, ports)), "dbname": "postgres", "user": user,
                        "password": password, "autocommit": True, "connect_timeout": TIMEOUT_S}
        self.db = psycopg.connect(**self.options)
        # Keeps the writes of another thread out of the transaction of `try_lock`, whose rollback would undo them.
        self.turn = threading.Lock()

    def execute(self, *query):
        # Like a pool of connections, the probe replaces only a connection that is closed.
        if self.db.closed:
            self.db = psycopg.connect(**self.options)
        return self.db.execute(*query)

    def create(self):
        self.execute(f"CREATE TABLE IF NOT EXISTS {MARKER} (number bigint PRIMARY KEY, value text)")
        self.execute(f"ALTER TABLE {MARKER} SPLIT AT VALUES (3)")
        self.execute(f"CREATE OR REPLACE VIEW {MARKER}_view AS TABLE {MARKER}")
        self.execute("CREATE TABLE IF NOT EXISTS probe_lock (id int PRIMARY KEY)")
        self.execute("INSERT INTO probe_lock VALUES (1) ON CONFLICT DO NOTHING")

    def write(self, number, value):
        with self.turn:
            self.execute(f"INSERT INTO {MARKER} VALUES (%s, %s)", (number, value))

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
