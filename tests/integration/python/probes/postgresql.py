"""Stores items as rows of SQL, with psycopg."""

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
        self.execute("CREATE TABLE IF NOT EXISTS probe_lock (id int PRIMARY KEY)")
        self.execute("INSERT INTO probe_lock VALUES (1) ON CONFLICT DO NOTHING")

    def write(self, number, value):
        with self.turn:
            self.execute(f"INSERT INTO {MARKER} VALUES (%s, %s)", (number, value))

    def read(self):
        last = -1
        while page := self.execute(f"SELECT * FROM {MARKER} WHERE number > %s ORDER BY 1 LIMIT 100", (last,)).fetchall():
            yield from page
            last = page[-1][0]

    def try_lock(self):
        with self.turn:
            self.execute("BEGIN")
            is_taken = bool(self.execute("SELECT id FROM probe_lock FOR UPDATE SKIP LOCKED").fetchall())
            if not is_taken:
                self.execute("ROLLBACK")
            return is_taken

    def close(self):
        self.db.close()
