"""Probes: for each protocol, the smallest use of a real client that stores data. The tests of the promises run over
all.

The module with the name of a protocol has a class `Probe`:

    Probe(addresses, login)  connects to nodes at `HOST:PORT`, first to the first one. `login` is (user, password) or None
    create()                 creates the table, topic or the like, with three copies if there are enough nodes
    write(number, value)     stores an item, or raises an error. The client itself must find a node that works
    delete(number)           deletes the oldest item. No write may have failed. `outbox` and `events` lack it
    read()                   yields (number, value) for all items
    close()
    store_and_drop(value)    optional: stores a value in further tables or the like, yields, and then drops or empties them
    spread_over(regions)     optional: asks for a copy in each region, if the protocol's clients must do that
    try_lock()               takes a lock and keeps it, or returns False. Only protocols with locks have this method
    expire_lock()            optional: ends the lock of a dropped user, if the original keeps it until its time is over
    LIMIT_FACTOR             optional: multiplies the time that a write may take beside an attack, if it has many requests

The probes `outbox`, `events` and `large_objects` name their protocols in `LISTENERS`. They get one list of addresses for each.
"""

import importlib
import pkgutil
import time

PROBES = [module.name for module in pkgutil.iter_modules(__path__)]
# Appears in all names and values. Tests search encrypted files for it.
MARKER = "confidential_4711"
# Time limit of a request, in seconds.
TIMEOUT_S = 10
# Time for which a step is repeated after errors, in seconds.
PATIENCE_S = 90


def listeners_of(name):
    return getattr(importlib.import_module(f"probes.{name}"), "LISTENERS", [name])


def new_probe(name, nodes, login):
    """Connects a probe. `nodes` has the addresses of each node by protocol."""
    addresses = ([node[listener] for node in nodes] for listener in listeners_of(name))
    return importlib.import_module(f"probes.{name}").Probe(*addresses, login)


def patiently(call):
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return call()
        except Exception:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def split(address):
    host, port = address.rsplit(":", 1)
    return host, int(port)


def bucket_name(prefix):
    """Returns a name with the marker. The name of a bucket cannot contain an underscore."""
    return f"{prefix}-{MARKER}".replace("_", "-")


class BalancedProbe:
    """Keeps a client for each node, for the protocols over HTTP, whose clients know only one address.

    A subclass has `connect(address, login)`, which returns a client, and `unreachable`, the class of the errors after
    which the same call goes to the next node."""

    def __init__(self, addresses, login):
        self.clients = [self.connect(address, login) for address in addresses]

    def call(self, operation):
        """Turns to the next node after an error, as a load balancer would."""
        for untried in reversed(range(len(self.clients))):
            try:
                return operation(self.clients[0])
            except Exception as error:
                self.clients = self.clients[1:] + self.clients[:1]
                if not (untried and isinstance(error, self.unreachable)):
                    raise

    def close(self):
        for client in self.clients:
            client.close()
