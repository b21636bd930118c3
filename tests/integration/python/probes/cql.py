"""Stores items as rows, with Cassandra's Python driver."""

from cassandra import ConsistencyLevel
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile

from probes import MARKER, TIMEOUT_S, split


class Probe:
    def __init__(self, addresses, login):
        # A single node is no majority of three copies.
        level = ConsistencyLevel.QUORUM if len(addresses) > 1 else ConsistencyLevel.ONE
        profiles = {EXEC_PROFILE_DEFAULT: ExecutionProfile(consistency_level=level, request_timeout=TIMEOUT_S)}
        self.cluster = Cluster(
            [split(address) for address in addresses],
            execution_profiles=profiles,
            auth_provider=login and PlainTextAuthProvider(*login),
        )
        self.session = self.cluster.connect(wait_for_all_pools=True)
        self.session.default_fetch_size = 100

    def create(self):
        self.session.execute(
            "CREATE KEYSPACE IF NOT EXISTS probe WITH replication = "
            "{'class': 'SimpleStrategy', 'replication_factor': 3}"
        )
        self.session.execute(f"CREATE TABLE IF NOT EXISTS probe.{MARKER} (number bigint PRIMARY KEY, value text)")

    def spread_over(self, regions):
        replication = {"class": "NetworkTopologyStrategy"} | dict.fromkeys(regions, 1)
        self.session.execute(f"ALTER KEYSPACE probe WITH replication = {replication}")

    def write(self, number, value):
        self.session.execute(f"INSERT INTO probe.{MARKER} (number, value) VALUES (%s, %s)", (number, value))

    def delete(self, number):
        self.session.execute(f"DELETE FROM probe.{MARKER} WHERE number = %s", (number,))

    def store_and_drop(self, value):
        execute = self.session.execute
        replication = {"class": "SimpleStrategy", "replication_factor": len(self.cluster.metadata.all_hosts())}
        execute(f"CREATE KEYSPACE dropped WITH replication = {replication}")
        for table in "dropped.items", "probe.dropped", "probe.truncated":
            execute(f"CREATE TABLE {table} (key text PRIMARY KEY, value text)")
            execute(f"CREATE INDEX ON {table} (value)")
            execute(f"INSERT INTO {table} (key, value) VALUES (%s, %s)", (value[:100], value[:100]))
        execute("INSERT INTO dropped.items (key) VALUES (%s) IF NOT EXISTS", (value[:99],))
        execute("CREATE TABLE probe.emptied (key int PRIMARY KEY, value text)")
        execute("CREATE INDEX ON probe.emptied (value)")
        execute("INSERT INTO probe.emptied (key, value) VALUES (1, %s)", (value[:100],))
        yield
        execute("DELETE FROM probe.emptied WHERE key = 1")
        assert execute("DELETE FROM dropped.items WHERE key = %s IF EXISTS", (value[:99],)).was_applied
        for statement in "DROP KEYSPACE dropped", "DROP TABLE probe.dropped", "TRUNCATE probe.truncated":
            execute(statement)

    def read(self):
        return self.session.execute(f"SELECT number, value FROM probe.{MARKER}")

    def close(self):
        self.cluster.shutdown()
