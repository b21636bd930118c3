"""Compressed messages in both directions, with each algorithm of the protocol."""

import random

from helpers.common import cluster, expect, keyspace, say

VALUES = {1: b"", 2: b"short", 3: b"x" * 500_000, 4: random.Random(1).randbytes(500_000)}

# Version 5 of the protocol has no Snappy. LZ4 compresses whole segments there, and single frames in version 4.
for algorithm, version in (("lz4", 5), ("lz4", 4), ("snappy", 4)):
    with cluster(compression=algorithm, protocol_version=version) as c:
        session = c.connect()
        for pool in session.get_pools():
            for connection in pool.get_connections():
                expect(connection._compression_type, algorithm, "what the driver and the server agreed on")
        keyspace(session, f"{algorithm}_{version}")
        session.execute("CREATE TABLE t (id int PRIMARY KEY, v blob)")
        insert = session.prepare("INSERT INTO t (id, v) VALUES (?, ?)")
        for item in VALUES.items():
            session.execute(insert, item)
        expect(dict(tuple(row) for row in session.execute("SELECT id, v FROM t")), VALUES, algorithm)
say("done")
