"""A pytest plugin that runs the tests of Cassandra's clients with Holdfast instead of Cassandra.

`cargo xtask suite` uses it for the tests of the Python driver, of its object mapper cqlengine, and of cqlsh. It starts
the server, whose address is in HOLDFAST_CQL. The tests themselves are unchanged."""

import os
import sys
from unittest.mock import MagicMock

from cassandra.cluster import Session
from cassandra.connection import DefaultEndPoint

pytest_plugins = ["suites.report", "suites.time_limit"]

# Cassandra's port for clients.
DEFAULT_PORT = 9042
HOST, PORT = os.environ["HOLDFAST_CQL"].rsplit(":", 1)

# Settings that the tests of the driver read, and those that the tests of cqlsh read.
os.environ.update(USE_CASS_EXTERNAL="1", CASSANDRA_VERSION="5.0.6", CLUSTER_IP=HOST)
os.environ.update(CQL_TEST_HOST=HOST, CQL_TEST_PORT=PORT, CQLSH_NO_BUNDLED="1")

# The driver's tests import ccm, which starts clusters of Cassandra, but do not use it if there is a cluster already.
for module in ("", ".cluster", ".cluster_factory", ".common", ".dse_cluster", ".hcd_cluster"):
    sys.modules["ccmlib" + module] = MagicMock()
sys.modules["ccmlib.cluster"].Cluster = object
# The Python environment does not contain the library scales, with which the driver counts its requests.
sys.modules["greplin"] = MagicMock()


def initialize(endpoint, address, port=DEFAULT_PORT):
    """Initializes the address of a node. The tests expect that all nodes have Cassandra's default port."""
    endpoint._address = address
    endpoint._port = DEFAULT_PORT if port == int(PORT) else port


def resolve(endpoint):
    """Returns the address to which the driver connects: that of the server instead of the default port."""
    return endpoint.address, int(PORT) if endpoint.port == DEFAULT_PORT else endpoint.port


DefaultEndPoint.__init__ = initialize
DefaultEndPoint.resolve = resolve


def without_functions(execute):
    """Returns a function that runs a statement unless it creates a function. All tests of cqlsh share one schema, which
    contains some. Holdfast does not support them yet, and would fail even the tests that do not use them."""

    def run(session, query, *args, **kwargs):
        if str(query).startswith(("CREATE FUNCTION", "CREATE AGGREGATE")):
            return None
        return execute(session, query, *args, **kwargs)

    return run


if os.path.isdir("pylib"):
    Session.execute = without_functions(Session.execute)
