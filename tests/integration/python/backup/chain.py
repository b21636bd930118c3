"""Writes row n, then znode n, then etcd's key n, for n = 1, 2, 3 and so on. Or checks a copy of this chain.

write NODE...    each NODE is CQL,ZOOKEEPER,ETCD with the three addresses. For each line on standard input, the
                 program completes some rounds, and prints `rounds`, their total number and the time
check            checks that the copy is from one moment, and prints `rounds` and their number
"""

import datetime
import itertools
import logging
import os
import queue
import sys
import threading
import time

import etcd3
from cassandra import ConsistencyLevel
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile
from cassandra.policies import ConstantReconnectionPolicy, HostFilterPolicy, RoundRobinPolicy
from kazoo.client import KazooClient
from kazoo.exceptions import NodeExistsError

from helpers.common import address, expect, say, zookeeper
from helpers.etcd_clients import connect

# Time after which a write is repeated through the next node.
PATIENCE_S = 2
ROUNDS_PER_LINE = 10


def cql_session(host, port):
    """Returns a session that uses only this node."""
    policy = HostFilterPolicy(RoundRobinPolicy(), lambda node: node.endpoint.port == port)
    profile = ExecutionProfile(policy, consistency_level=ConsistencyLevel.QUORUM, request_timeout=30)
    return Cluster(
        [host],
        port=port,
        execution_profiles={EXEC_PROFILE_DEFAULT: profile},
        connect_timeout=30,
        control_connection_timeout=30,
        reconnection_policy=ConstantReconnectionPolicy(0.2, None),
    ).connect()


def repeated(call):
    """Repeats a call until it succeeds. The program's time limit ends the attempts."""
    while True:
        try:
            return call()
        except Exception as error:
            print(repr(error), file=sys.stderr)
            time.sleep(0.05)


class Node:
    """The three clients of one node."""

    def __init__(self, addresses):
        cql, znodes, keys = (text.rsplit(":", 1) for text in addresses.split(","))
        self.cql = cql_session(cql[0], int(cql[1]))
        self.zookeeper = KazooClient(":".join(znodes), connection_retry={"max_tries": -1, "max_delay": 0.2})
        self.zookeeper.start(timeout=60)
        self.etcd = etcd3.client(*keys, timeout=PATIENCE_S, grpc_options=[("grpc.max_reconnect_backoff_ms", 200)])

    def write_row(self, number):
        self.cql.execute("INSERT INTO chain.rows (n) VALUES (%s)", (number,), timeout=PATIENCE_S)

    def write_znode(self, number):
        try:
            self.zookeeper.create_async(f"/chain/{number}").get(timeout=PATIENCE_S)
        except NodeExistsError:
            pass

    def write_key(self, number):
        self.etcd.put(f"/chain/{number}", "")


class Link:
    """One of the three writes of a round. It changes to the next node after an error."""

    def __init__(self, write, nodes, home):
        self.write, self.nodes, self.home, self.current = write, nodes, home, home

    def attempt(self, number):
        try:
            self.write(self.nodes[self.current % len(self.nodes)], number)
        except Exception:
            self.current += 1
            raise


def read_requests(requests):
    for line in sys.stdin:
        requests.put(line)
    os._exit(0)


def write(*addresses):
    nodes = [Node(text) for text in addresses]
    replication = {"class": "SimpleStrategy", "replication_factor": len(nodes)}
    repeated(lambda: nodes[0].cql.execute(f"CREATE KEYSPACE IF NOT EXISTS chain WITH replication = {replication}"))
    for table in ["rows", "others"]:
        repeated(lambda: nodes[0].cql.execute(f"CREATE TABLE IF NOT EXISTS chain.{table} (n int PRIMARY KEY)"))
    repeated(lambda: nodes[0].zookeeper.ensure_path("/chain"))
    links = [Link(call, nodes, home) for home, call in enumerate([Node.write_row, Node.write_znode, Node.write_key])]
    requests, report_at = queue.SimpleQueue(), None
    threading.Thread(target=read_requests, args=[requests], daemon=True).start()
    for number in itertools.count(1):
        if not requests.empty():
            requests.get()
            report_at = number + ROUNDS_PER_LINE
            for link in links:
                link.current = link.home
        for link in links:
            repeated(lambda: link.attempt(number))
        if number == report_at:
            now = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
            say("rounds", number, now.replace("+00:00", "Z"))


def count(what, numbers):
    numbers = sorted(numbers)
    expect(numbers, list(range(1, len(numbers) + 1)), what)
    return len(numbers)


def check():
    cql, zk, etcd = repeated(lambda: cql_session(*address("cql"))), repeated(zookeeper), connect()
    rows = count("rows", repeated(lambda: [row.n for row in cql.execute("SELECT n FROM chain.rows")]))
    znodes = count("znodes", map(int, repeated(lambda: zk.get_children("/chain"))))
    names = repeated(lambda: [metadata.key for _, metadata in etcd.get_prefix("/chain/")])
    keys = count("keys", (int(name.removeprefix(b"/chain/")) for name in names))
    assert rows >= znodes >= keys >= rows - 1, f"{rows} rows, {znodes} znodes and {keys} keys"
    repeated(lambda: cql.execute("INSERT INTO chain.others (n) VALUES (1)"))
    repeated(lambda: zk.create("/other-", sequence=True))
    repeated(lambda: etcd.put("/other", ""))
    say("rounds", keys)


logging.disable(logging.WARNING)
{"write": write, "check": check}[sys.argv[1]](*sys.argv[2:])
