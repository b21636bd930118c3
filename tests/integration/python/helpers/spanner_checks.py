"""Helpers of the tests of Spanner: new databases, short calls, and a proxy."""

import contextlib
import itertools
import json
import os
import socket
import threading
import time

import psycopg
from google.cloud import spanner
from google.cloud.spanner_admin_database_v1 import DatabaseDialect
from google.cloud.spanner_v1 import param_types

ALL = spanner.KeySet(all_=True)
NOW = spanner.COMMIT_TIMESTAMP


def connect(name, address=None, project="test", dialect=DatabaseDialect.POSTGRESQL):
    """Returns the object for a database of the instance `test`, at `address` or else at SPANNER_EMULATOR_HOST."""
    if address:
        os.environ["SPANNER_EMULATOR_HOST"] = address
    instance = spanner.Client(project=project).instance("test", "projects/test/instanceConfigs/emulator-config")
    return instance.database(name, database_dialect=dialect)


def new_database(name, *definitions, **place):
    database = connect(name, **place)
    if not database._instance.exists():
        database._instance.create().result()
    database.create().result()
    if definitions:
        database.update_ddl(list(definitions)).result()
    return database


def psql(name, address=None):
    """Connects to the same database through the protocol of PostgreSQL."""
    host, port = (address or os.environ["HOLDFAST_POSTGRESQL"]).rsplit(":", 1)
    return psycopg.connect(
        host=host, port=port, dbname=f"test.test.{name}", user="postgres", autocommit=True, connect_timeout=10
    )


def query(database, text, params=None, types=None, **bound):
    with database.snapshot(**bound) as snapshot:
        return list(snapshot.execute_sql(text, params, types))


def read(database, table, columns, keys=ALL, **options):
    with database.snapshot() as snapshot:
        return list(snapshot.read(table, columns, keys, **options))


def mutate(database, *mutations):
    """Commits mutations such as `("insert", table, columns, rows)`, and returns the timestamp."""
    with database.batch() as batch:
        for kind, *arguments in mutations:
            getattr(batch, kind)(*arguments)
    return batch.committed


def change_records(database, stream, start, end=None, token=None):
    """Yields the records of a change stream in the dialect of PostgreSQL, from all partitions, as Google describes
    it."""
    types = {"p1": param_types.TIMESTAMP, "p2": param_types.TIMESTAMP, "p3": param_types.STRING}
    with database.snapshot() as snapshot:
        text = f"SELECT * FROM spanner.read_json_{stream}($1, $2, $3, 1000, NULL)"
        for (record,) in snapshot.execute_sql(text, {"p1": start, "p2": end, "p3": token}, types):
            record = json.loads(record.serialize())
            for child in record.get("child_partitions_record", {}).get("child_partitions", []):
                yield from change_records(
                    database, stream, record["child_partitions_record"]["start_timestamp"], end, child["token"]
                )
            yield record


class Proxy:
    """Passes each connection to the next of some addresses that accepts it. It cuts one after `limit` bytes of
    responses."""

    def __init__(self, addresses, limit=float("inf")):
        self.addresses, self.limit, self.cuts = itertools.cycle(addresses), limit, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client, server = self.listener.accept()[0], None
            while not server:
                host, port = next(self.addresses).rsplit(":", 1)
                with contextlib.suppress(OSError):
                    server = socket.create_connection((host, int(port)))
            for source, sink in (client, server), (server, client):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.copy, args=(source, sink, source is server), daemon=True).start()

    def copy(self, source, sink, is_limited):
        count = 0
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                count += len(data)
                if is_limited and count > self.limit:
                    sink.sendall(data[: max(0, len(data) - (count - self.limit))])
                    self.cuts += 1
                    # A gRPC client discards the messages that it has not handed out when the connection ends.
                    time.sleep(0.03)
                    break
                sink.sendall(data)
        for end in source, sink:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
