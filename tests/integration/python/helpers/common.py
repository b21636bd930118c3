"""Helpers of the test programs: connections to the server under test, a time limit, and the helpers of `checks`."""

import os
import sys
import time

from cassandra import WriteType
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile
from cassandra.policies import RetryPolicy
from kazoo.client import KazooClient

from helpers.checks import (  # noqa: F401 (for the programs that import this module)
    end_if_hanging,
    expect,
    refused,
    say,
    soon,
    wait_for_line,
)

end_if_hanging()


class PatientRetryPolicy(RetryPolicy):
    """Repeats requests for which a node was too slow. On a busy machine, a sync may take longer than a write may."""

    def again(self, consistency, retry_num):
        time.sleep(0.2)
        return (self.RETRY, consistency) if retry_num < 25 else (self.RETHROW, None)

    def on_read_timeout(self, query, consistency, *, retry_num, **_):
        return self.again(consistency, retry_num)

    def on_unavailable(self, query, consistency, *, retry_num, **_):
        return self.again(consistency, retry_num)

    def on_write_timeout(self, query, consistency, *, write_type, retry_num, **_):
        if write_type in (WriteType.COUNTER, WriteType.CAS):
            return self.RETHROW, None
        return self.again(consistency, retry_num)


def address(listener):
    host, port = os.environ["HOLDFAST_" + listener.upper()].rsplit(":", 1)
    return host, int(port)


def cluster(**options):
    """Returns a Cluster of the driver with its default settings, except for the port and the request timeout.

    Messages are not compressed, as in environments without the optional modules lz4 and snappy."""
    host, port = address("cql")
    profile = ExecutionProfile(request_timeout=30)
    options.setdefault("execution_profiles", {EXEC_PROFILE_DEFAULT: profile})
    options.setdefault("compression", False)
    return Cluster([host], port=port, **options)


def zookeeper(**options):
    """Returns a started KazooClient."""
    host, port = address("zookeeper")
    client = KazooClient(hosts=f"{host}:{port}", **options)
    client.start(timeout=20)
    return client


def keyspace(session, name, factor=1):
    session.execute(
        f"CREATE KEYSPACE {name} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {factor}}}"
    )
    session.set_keyspace(name)


def report_progress(wait_for_all):
    """Prints `busy` when all clients work, and `served` when they work again after a line on standard input. Returns at
    the end of the input. `wait_for_all` waits until every client has got a further answer."""
    wait_for_all()
    say("busy")
    for _ in sys.stdin:
        wait_for_all()
        say("served")
