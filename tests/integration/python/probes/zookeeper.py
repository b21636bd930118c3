"""Stores items as znodes, with kazoo."""

from kazoo.client import KazooClient

from probes import MARKER, TIMEOUT_S


class Probe:
    def __init__(self, addresses, login):
        sasl = login and {"mechanism": "DIGEST-MD5", "username": login[0], "password": login[1]}
        # The session is long, so that its lock does not simply expire.
        self.client = KazooClient(
            ",".join(addresses),
            timeout=30,
            randomize_hosts=False,
            sasl_options=sasl,
            connection_retry={"max_tries": -1, "max_delay": 1},
        )
        self.client.start(2 * TIMEOUT_S)

    def create(self):
        self.client.ensure_path(f"/{MARKER}")

    def write(self, number, value):
        self.client.create_async(f"/{MARKER}/{number}", value.encode()).get(timeout=TIMEOUT_S)

    def delete(self, number):
        self.client.delete(f"/{MARKER}/{number}")

    def read(self):
        for name in self.client.get_children(f"/{MARKER}"):
            yield int(name), self.client.get(f"/{MARKER}/{name}")[0].decode()

    def try_lock(self):
        return self.client.Lock("/probe-lock").acquire(blocking=False)

    def close(self):
        self.client.stop()
        self.client.close()
