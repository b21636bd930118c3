"""Counts the holders of a lock, in a process of its own that the holders cannot influence.

Each holder has a connection to this program. The holder sends `+` when it has got the lock, and `-` before it releases
the lock. Each time, the holder waits for the answer `ok`. If a holder is killed, the end of its connection counts as a
release.

Argument: the path of the Unix socket to listen on. The program prints `counting`. When its standard input ends, it
prints `most N of M`: the largest number of holders at one time, and the number of all holders."""

import socket
import sys
import threading

from helpers.common import say

guard = threading.Lock()
now = most = total = 0


def change(by):
    global now, most, total
    with guard:
        now += by
        most = max(most, now)
        total += by > 0


def serve(connection):
    holds = False
    with connection:
        while word := connection.recv(1):
            if (word == b"+") == holds:
                raise AssertionError(f"{word!r} from a client that {'holds' if holds else 'does not hold'} the lock")
            holds = not holds
            change(1 if holds else -1)
            connection.sendall(b"ok")
    if holds:
        change(-1)


listener = socket.socket(socket.AF_UNIX)
listener.bind(sys.argv[1])
listener.listen(16)


def accept():
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()


threading.Thread(target=accept, daemon=True).start()
say("counting")
sys.stdin.read()
say("most", most, "of", total)
