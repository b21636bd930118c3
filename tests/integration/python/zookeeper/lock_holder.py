"""Takes the lock /lock and prints `holding`. Holds the lock until it is killed or its standard input ends.

Arguments: the session timeout in seconds, and a name"""

import sys

from helpers.common import say, zookeeper

zk = zookeeper(timeout=float(sys.argv[1]))
say("waiting")
lock = zk.Lock("/lock", sys.argv[2])
lock.acquire()
zk.exists("/lock")  # Restarts the session timeout just before the test continues.
say("holding")
sys.stdin.read()
lock.release()
zk.stop()
