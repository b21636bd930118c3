"""Takes and releases the lock /lock repeatedly, in one session. Argument: ROUNDS"""

import random
import sys
import time

from helpers.common import say, zookeeper

zk = zookeeper()
lock = zk.Lock("/lock", "rounds")
for _ in range(int(sys.argv[1])):
    with lock:
        time.sleep(random.uniform(0, 0.004))
zk.stop()
say("done")
