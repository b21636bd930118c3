"""A client that uses the driver's default policies while all nodes of a cluster are restarted, one after the other, or
while nodes join and leave.

The program checks that the driver sends each request to a replica. Then it writes and reads rows at QUORUM all the
time, and prints `busy`. After each line on standard input, it waits until the driver uses all nodes again, and prints
`served`. No request may fail. The optional argument is the pause between the rows of a client, in seconds."""

import itertools
import operator
import sys
import threading

from cassandra import ConsistencyLevel

from helpers.common import cluster, expect, keyspace, report_progress, say, soon

CLIENTS = 4
NODES = 3
PAUSE_S = float(sys.argv[1]) if len(sys.argv) > 1 else 0.002

c = cluster()
session = c.connect()
soon("the driver knows all nodes", lambda: len(c.metadata.all_hosts()) == NODES)
keyspace(session, "pairs", factor=2)
session.execute("CREATE TABLE t (id int PRIMARY KEY)")


def replicas_of_pairs():
    """Returns the replicas of each token range of the keyspace `pairs`: those that the driver computes from the tokens
    of the nodes, and those that really store the rows, as the server lists them."""
    token_map = c.metadata.token_map
    computed = {str(token.value): token_map.get_replicas("pairs", token) for token in token_map.ring}
    computed = {
        token: [f"/{host.endpoint.address}:{host.endpoint.port}" for host in hosts] for token, hosts in computed.items()
    }
    session.set_keyspace("pairs")
    stored = session.execute("DESCRIBE CLUSTER").one().range_ownership
    return computed, {token: list(hosts) for token, hosts in stored.items()}


expect(*replicas_of_pairs(), "the replicas that the driver computes, and those that the server lists")
insert = session.prepare("INSERT INTO t (id) VALUES (?)")
for id in range(50):
    bound = insert.bind((id,))
    request = session.execute_async(bound)
    request.result()
    if request.coordinator_host not in c.metadata.get_replicas("pairs", bound.routing_key):
        raise AssertionError(f"{request.coordinator_host} is not a replica of the row {id}")

keyspace(session, "restarts", factor=3)
session.execute("CREATE TABLE t (id int PRIMARY KEY, v int)")
write = session.prepare("INSERT INTO t (id, v) VALUES (?, ?)")
read = session.prepare("SELECT v FROM t WHERE id = ?")
for statement in [write, read]:
    statement.consistency_level = ConsistencyLevel.QUORUM
    statement.is_idempotent = True
over = threading.Event()
answered = [0] * CLIENTS
failures = []


def work(client):
    for id in itertools.count(client * 1_000_000):
        if over.wait(PAUSE_S):
            return
        try:
            session.execute(write, (id, id))
            expect(session.execute(read, (id,)).one().v, id, "the row that was just written")
        except Exception as error:
            failures.append(error)
            return
        answered[client] += 1


def wait_for_all():
    """Waits until the driver uses all nodes, and every client has got a further answer."""
    before = list(answered)

    def have_continued():
        if failures:
            raise failures[0]
        has_all_nodes = all(host.is_up for host in c.metadata.all_hosts())
        return has_all_nodes and all(now > count for now, count in zip(answered, before))

    soon("all nodes are in use", have_continued)


threads = [threading.Thread(target=work, args=(client,), daemon=True) for client in range(CLIENTS)]
for thread in threads:
    thread.start()
report_progress(wait_for_all)
over.set()
for thread in threads:
    thread.join(60)
expect(failures, [], "requests that have failed")
# Other nodes may store the rows than at the beginning.
soon("the driver computes the replicas that the server lists", lambda: operator.eq(*replicas_of_pairs()))
say("answered", sum(answered))
c.shutdown()
