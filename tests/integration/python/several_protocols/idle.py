"""Opens many CQL and ZooKeeper connections, completes their handshakes, and keeps them idle.

Argument: the number of connections for each protocol. The program prints `held` when all of them are open. When its
standard input ends, it sends a request on each connection and prints `answered`."""

import socket
import struct
import sys

from helpers.common import address, expect, say
from helpers.wire import PING, allow_many_connections, exactly, zookeeper_answer

count = int(sys.argv[1])
allow_many_connections()


def connect(listener):
    return socket.create_connection(address(listener), timeout=30)


def cql_answer(connection):
    head = exactly(connection, 9)
    return head[4], exactly(connection, struct.unpack(">I", head[5:])[0])


STARTUP = b"\x04\x00\x00\x00\x01" + struct.pack(">I", 22) + b"\x00\x01\x00\x0bCQL_VERSION\x00\x053.0.0"
OPTIONS = b"\x04\x00\x00\x00\x05" + struct.pack(">I", 0)
CONNECT = struct.pack(">IIQIQI", 44, 0, 0, 40_000, 0, 16) + b"\x00" * 16

cql, zookeeper = [], []
for _ in range(count):
    connection = connect("cql")
    connection.sendall(STARTUP)
    expect(cql_answer(connection)[0], 2, "READY")
    cql.append(connection)
    connection = connect("zookeeper")
    connection.sendall(CONNECT)
    assert any(zookeeper_answer(connection)[8:16]), "a session id"
    zookeeper.append(connection)
say("held", len(cql) + len(zookeeper))
sys.stdin.read()
for connection in cql:
    connection.sendall(OPTIONS)
for connection in zookeeper:
    connection.sendall(PING)
for connection in cql:
    expect(cql_answer(connection)[0], 6, "SUPPORTED")
for connection in zookeeper:
    expect(zookeeper_answer(connection)[:4], b"\xff\xff\xff\xfe", "the response to a heartbeat")
say("answered")
