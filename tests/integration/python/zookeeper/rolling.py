"""Sessions that are in use while all servers are restarted, one after the other.

Arguments: ADDRESSES CLIENTS, where the addresses are those of all servers. Each client has an ephemeral znode and
writes numbers. The program prints `busy` when all clients work. When its standard input ends, it checks that every
client still has its first session, and that the last acknowledged write exists. Then it prints `moved` and the number
of reconnects."""

import sys
import threading

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import ConnectionLoss, OperationTimeoutError, SessionExpiredError

from helpers.common import expect, say

hosts, client_count = sys.argv[1], int(sys.argv[2])
over = threading.Event()


class Worker(threading.Thread):
    def __init__(self, number):
        super().__init__(daemon=True)
        self.path = f"/rolling-{number}"
        self.acknowledged = 0
        self.cuts = 0
        self.is_lost = False
        self.began = threading.Event()
        self.zk = KazooClient(hosts=hosts, timeout=10)
        self.zk.add_listener(self.state_changed)

    def state_changed(self, state):
        self.cuts += state == KazooState.SUSPENDED
        self.is_lost |= state == KazooState.LOST

    def run(self):
        self.zk.start(timeout=30)
        self.session = self.zk.client_id[0]
        self.zk.create(self.path, b"0")
        self.zk.create(self.path + "-held", ephemeral=True)
        self.began.set()
        number = 0
        while not over.wait(0.01):
            number += 1
            try:
                self.zk.set(self.path, str(number).encode())
                self.acknowledged = number
            except (ConnectionLoss, OperationTimeoutError):
                # The outcome is unknown. The next write replaces the number in any case.
                pass
            except SessionExpiredError:
                self.is_lost = True
                return


workers = [Worker(number) for number in range(client_count)]
for worker in workers:
    worker.start()
for worker in workers:
    assert worker.began.wait(60), worker.path
say("busy")
sys.stdin.read()
over.set()
for worker in workers:
    worker.join(60)
    expect(worker.is_lost, False, f"the session of {worker.path} was lost")
    kept, _ = worker.zk.retry(worker.zk.get, worker.path)
    assert int(kept) >= worker.acknowledged > 0, (worker.path, kept, worker.acknowledged)
    held = worker.zk.retry(worker.zk.exists, worker.path + "-held")
    expect(held and held.ephemeralOwner, worker.session, f"the owner of {worker.path}-held")
say("moved", sum(worker.cuts for worker in workers))
