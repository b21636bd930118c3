"""Several clients add to the same counters at the same time, one by one and in batches. The sums are exact.

Arguments: CLIENTS ROUNDS"""

import sys
import threading

from cassandra.query import BatchStatement, BatchType

from helpers.common import cluster, expect, keyspace, say

clients, rounds = int(sys.argv[1]), int(sys.argv[2])
c = cluster()
session = c.connect()
keyspace(session, "counters")
session.execute("CREATE TABLE t (id int, c int, n counter, total counter static, PRIMARY KEY (id, c))")
add = session.prepare("UPDATE t SET n = n + ?, total = total + 1 WHERE id = 1 AND c = ?")
subtract = session.prepare("UPDATE t SET n = n - ? WHERE id = 1 AND c = ?")
failures = []


def count():
    try:
        for n in range(rounds):
            session.execute(add, (n, 1))
            batch = BatchStatement(BatchType.COUNTER)
            batch.add(add, (5, 2))
            batch.add(subtract, (7, 2))
            session.execute(batch)
    except Exception as error:  # Any error must fail the test.
        failures.append(error)


def counters():
    return [tuple(row) for row in session.execute("SELECT c, n, total FROM t WHERE id = 1")]


threads = [threading.Thread(target=count) for _ in range(clients)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
if failures:
    raise failures[0]
total = 2 * clients * rounds
expect(counters(), [(1, clients * sum(range(rounds)), total), (2, -2 * clients * rounds, total)])

# A deleted counter begins at zero again. In Cassandra its value would be undefined.
session.execute("DELETE n FROM t WHERE id = 1 AND c = 1")
session.execute("DELETE FROM t WHERE id = 1 AND c = 2")
session.execute(add, (3, 1))
session.execute(add, (4, 2))
expect(counters(), [(1, 3, total + 2), (2, 4, total + 2)], "after the deletion")
c.shutdown()
say("done")
