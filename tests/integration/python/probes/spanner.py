"""Stores items as mutations of Spanner, with their commit timestamps. It uses the calls of google-cloud-spanner without
its retries."""

import grpc
from google.api_core.exceptions import ServiceUnavailable
from google.cloud.spanner_admin_database_v1 import DatabaseAdminClient
from google.cloud.spanner_v1 import COMMIT_TIMESTAMP, SpannerClient

from probes import MARKER, TIMEOUT_S, BalancedProbe

DATABASE = "projects/default/instances/default/databases/postgres"
TABLE = f"spanner_{MARKER}"


class Client:
    """Makes calls at one node, in one session."""

    def __init__(self, address, login):
        # Each client has its own connection, which it restores soon after the node has returned.
        options = {
            "grpc.use_local_subchannel_pool": 1,
            "grpc.max_reconnect_backoff_ms": 500,
            "grpc.initial_reconnect_backoff_ms": 100,
            "grpc.max_receive_message_length": -1,
        }
        self.channel = grpc.insecure_channel(address, list(options.items()))
        self.data, self.admin = (
            kind(transport=kind.get_transport_class("grpc")(channel=self.channel))
            for kind in (SpannerClient, DatabaseAdminClient)
        )
        self.metadata, self.session = [("authorization", "Bearer " + ":".join(login))] if login else [], None

    def call(self, method, timeout=TIMEOUT_S, **request):
        return method(request=request, metadata=self.metadata, retry=None, timeout=timeout)

    def in_session(self, method, **request):
        self.session = (
            self.session or self.call(self.data.create_session, database=DATABASE, session={"multiplexed": True}).name
        )
        return self.call(getattr(self.data, method), session=self.session, **request)

    def close(self):
        self.channel.close()


class Probe(BalancedProbe):
    unreachable = ServiceUnavailable
    connect = Client

    def create(self):
        self.define(
            f"CREATE TABLE IF NOT EXISTS {TABLE} (number bigint PRIMARY KEY, value text, written_at spanner.commit_timestamp)"
            " TTL INTERVAL '30 days' ON written_at"
        )

    def define(self, text):
        self.call(
            lambda client: client.call(client.admin.update_database_ddl, database=DATABASE, statements=[text]).result()
        )

    def write(self, number, value):
        write = {
            "table": TABLE,
            "columns": ["number", "value", "written_at"],
            "values": [[str(number), value, COMMIT_TIMESTAMP]],
        }
        self.commit({"insert_or_update": write})

    def commit(self, mutation):
        self.call(
            lambda client: client.in_session("commit", single_use_transaction={"read_write": {}}, mutations=[mutation])
        )

    def delete(self, number):
        self.commit({"delete": {"table": TABLE, "key_set": {"keys": [[str(number)]]}}})

    def store_and_drop(self, value):
        self.define("CREATE TABLE spanner_dropped (key text PRIMARY KEY, value text)")
        self.commit(
            {"insert": {"table": "spanner_dropped", "columns": ["key", "value"], "values": [[value[:100], value]]}}
        )
        yield
        self.define("DROP TABLE spanner_dropped")

    def read_stale(self, staleness):
        return self.read(transaction={"single_use": {"read_only": {"exact_staleness": staleness}}})

    def read(self, **request):
        request |= {"table": TABLE, "columns": ["number", "value"], "key_set": {"all_": True}, "timeout": 6 * TIMEOUT_S}
        # No item is large enough to be split into chunks.
        values = self.call(
            lambda client: [value for part in client.in_session("streaming_read", **request) for value in part.values]
        )
        return zip(map(int, values[::2]), values[1::2])
