"""Stores items as keys, with the package etcd3."""

import etcd3

from probes import MARKER, split


class Probe:
    def __init__(self, addresses, login):
        # gRPC sends the requests to all addresses in turn, as it does for etcd's own client. That client also waits 5
        # s.
        target, last_port = split("ipv4:" + ",".join(addresses))
        options = [
            ("grpc.lb_policy_name", "round_robin"),
            ("grpc.max_reconnect_backoff_ms", 1000),
            ("grpc.use_local_subchannel_pool", 1),
            ("grpc.default_authority", "localhost"),
        ]
        user, password = login or (None, None)
        self.client = etcd3.client(target, last_port, timeout=5, user=user, password=password, grpc_options=options)
        # The package also sends its token as credentials of the call, which gRPC allows only with TLS.
        self.client.call_credentials = None

    def create(self):
        pass

    def write(self, number, value):
        try:
            self.client.put(f"/{MARKER}/{number}", value)
        except (etcd3.exceptions.ConnectionFailedError, etcd3.exceptions.ConnectionTimeoutError):
            # The second attempt goes to the next node.
            self.client.put(f"/{MARKER}/{number}", value)

    def delete(self, number):
        self.client.delete(f"/{MARKER}/{number}")

    def read(self):
        for _, found in self.client.get_prefix(f"/{MARKER}/", keys_only=True):
            yield int(found.key.rsplit(b"/", 1)[1]), self.client.get(found.key)[0].decode()

    def try_lock(self):
        return self.client.put_if_not_exists("/probe-lock", "", self.client.lease(1800))

    def expire_lock(self):
        value, metadata = self.client.get("/probe-lock")
        assert value is not None, "as in etcd, a key outlasts the user who was granted its lease"
        self.client.revoke_lease(metadata.lease_id)

    def close(self):
        self.client.close()
