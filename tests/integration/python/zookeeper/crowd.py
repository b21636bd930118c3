"""Opens many ZooKeeper sessions, which are first idle and then watch one znode.

Argument: the number of sessions. The program prints `held` when all of them are open. Then it reads commands from
standard input, one per line:

`ping`       sends two heartbeats in each session and prints `pinged`
`watch`      sets a persistent watch on /hot in each session and prints `watching`
`events N`   checks that each session gets the same N events of /hot, in order, and prints `received`"""

import socket
import struct
import sys

from helpers.common import address, expect, say
from helpers.wire import PING, allow_many_connections, zookeeper_answer

count = int(sys.argv[1])
allow_many_connections()

# Number of sessions that open at once, and so share a sync of the server's log.
BATCH = 50
CONNECT = struct.pack(">IIQIQI", 45, 0, 0, 40_000, 0, 16) + b"\x00" * 17
PATH = struct.pack(">I", 4) + b"/hot"
ADD_WATCH = struct.pack(">Iii", 20, 1, 106) + PATH + struct.pack(">i", 0)


def ask_all(request, beginning):
    for connection in sessions:
        connection.sendall(request)
    for connection in sessions:
        expect(zookeeper_answer(connection)[:4], beginning, "the xid of an answer")


sessions = []
for opened in range(0, count, BATCH):
    # Sends heartbeats. Without them, the first sessions on a busy machine would expire before the last session is open.
    if opened % 1000 == 0:
        ask_all(PING, struct.pack(">i", -2))
    batch = [socket.create_connection(address("zookeeper"), timeout=60) for _ in range(min(BATCH, count - opened))]
    for connection in batch:
        connection.sendall(CONNECT)
    for connection in batch:
        assert any(zookeeper_answer(connection)[8:16]), "a session id"
    sessions += batch
say("held")
for line in sys.stdin:
    match line.split():
        case ["ping"]:
            ask_all(PING, struct.pack(">i", -2))
            ask_all(PING, struct.pack(">i", -2))
            say("pinged")
        case ["watch"]:
            ask_all(ADD_WATCH, struct.pack(">i", 1))
            say("watching")
        case ["events", number]:
            histories = set()
            for connection in sessions:
                answers = [zookeeper_answer(connection) for _ in range(int(number))]
                events = [struct.unpack(">iqiii", answer[:24]) for answer in answers]
                expect([event[0] for event in events], [-1] * len(events), "xids")
                expect(sorted(events), events, "events in the order of their zxids")
                expect({event[3] for event in events}, {3}, "kinds")
                histories.add(tuple(event[1] for event in events))
            expect(len(histories), 1, "different histories")
            say("received")
