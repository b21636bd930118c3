"""Stores each item as a large object of SQL. A row names the object, and has the item's number as a vector."""

from probes import MARKER, postgresql

LISTENERS = ["postgresql"]
TABLE = f"{MARKER}_blobs"


class Probe:
    def __init__(self, addresses, login):
        self.database = postgresql.Probe(addresses, login)

    def create(self):
        self.database.execute("CREATE EXTENSION IF NOT EXISTS vector")
        self.database.execute(f"CREATE TABLE IF NOT EXISTS {TABLE} (number bigint PRIMARY KEY, body oid, place vector)")

    def write(self, number, value):
        place = str(list(divmod(number, 1 << 16)))
        insert = f"INSERT INTO {TABLE} VALUES (%s, lo_from_bytea(0, %s), %s)"
        self.database.execute(insert, (number, value.encode(), place))

    def delete(self, number):
        self.database.execute(f"DELETE FROM {TABLE} WHERE number = %s RETURNING lo_unlink(body)", (number,))

    def read(self):
        number = f"(-(place <#> '[{1 << 16},0]'))::bigint - (place <#> '[0,1]')::bigint"
        return self.database.execute(f"SELECT {number}, convert_from(lo_get(body), 'UTF8') FROM {TABLE}")

    def close(self):
        self.database.close()
