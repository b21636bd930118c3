"""Makes a program report to `zookeeper/lock_counter.py` while it holds a kazoo Lock. The program itself stays
unchanged.

Python imports a module with this name before the program, if the module is on PYTHONPATH."""

import os
import socket
import threading

counter = os.environ.get("HOLDFAST_LOCK_COUNTER")
if counter:
    from kazoo.recipe.lock import Lock

    local = threading.local()
    acquire, release = Lock.acquire, Lock.release

    def report(word):
        local.connection.sendall(word)
        assert local.connection.recv(2) == b"ok"

    def observed_acquire(self, *args, **kwargs):
        got = acquire(self, *args, **kwargs)
        if got:
            local.connection = socket.socket(socket.AF_UNIX)
            local.connection.connect(counter)
            report(b"+")
        return got

    def observed_release(self):
        if self.is_acquired:
            report(b"-")
            local.connection.close()
        return release(self)

    Lock.acquire, Lock.release = observed_acquire, observed_release
