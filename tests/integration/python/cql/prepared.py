"""Prepared statements survive a restart of the server. The driver gets the error UNPREPARED and prepares the
statement again, under the same id. The program does not notice this."""

import time

from cassandra import ConsistencyLevel
from cassandra.cluster import NoHostAvailable
from cassandra.policies import ConstantReconnectionPolicy

from helpers.common import cluster, expect, keyspace, say, wait_for_line

c = cluster(reconnection_policy=ConstantReconnectionPolicy(0.2))
session = c.connect()
keyspace(session, "prepared")
session.execute("CREATE TABLE t (id int PRIMARY KEY, v text)")
insert = session.prepare("INSERT INTO t (id, v) VALUES (?, ?)")
select = session.prepare("SELECT v FROM t WHERE id = :id")
insert.consistency_level = ConsistencyLevel.ONE
expect(session.prepare("SELECT v FROM t WHERE id = :id").query_id, select.query_id, "the same text has the same id")
session.execute(insert, (1, "before"))
expect(insert.routing_key_indexes, [0], "the driver can route by the key")
ids = insert.query_id, select.query_id

say("prepared")
wait_for_line("restarted")

deadline = time.time() + 60
while True:
    try:
        session.execute(insert, (2, "after"))
        break
    except NoHostAvailable:
        # The driver sees its host as down until it has reconnected.
        if time.time() > deadline:
            raise
        time.sleep(0.1)
expect(session.execute(select, {"id": 1}).one().v, "before")
expect(session.execute(select, {"id": 2}).one().v, "after")
expect(
    (
        session.prepare("INSERT INTO t (id, v) VALUES (?, ?)").query_id,
        session.prepare("SELECT v FROM t WHERE id = :id").query_id,
    ),
    ids,
    "ids after the restart",
)
c.shutdown()
say("done")
