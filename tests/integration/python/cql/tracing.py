"""The driver reads the traces of requests, and the estimated sizes of tables, which tools such as Spark use."""

from helpers.common import address, cluster, expect, keyspace, say

PARTITIONS = 500

c = cluster()
session = c.connect()
keyspace(session, "traced")
session.execute("CREATE TABLE t (id int PRIMARY KEY, v text)")


def traced(statement, values=None):
    """Executes a statement, and returns its trace."""
    trace = session.execute(statement, values, trace=True).get_query_trace()
    expect(str(trace.coordinator), address("cql")[0], "coordinator")
    elapsed = [event.source_elapsed for event in trace.events]
    if not max(elapsed) <= trace.duration:
        raise AssertionError(f"the trace took {trace.duration}, but has events at {elapsed}")
    return trace


def expect_event(trace, text):
    activities = [event.description for event in trace.events]
    if not any(text in activity for activity in activities):
        raise AssertionError(f"{text!r} is not in {activities}")


insert = session.prepare("INSERT INTO t (id, v) VALUES (?, ?)")
for number in range(PARTITIONS):
    session.execute(insert, (number, "x" * 100))

expect_event(traced(insert, (1, "changed")), "Synced the log")
select = traced("SELECT v FROM t WHERE id = 1")
expect_event(select, "Read 1 rows of traced.t from memory")
expect(select.parameters["query"], "SELECT v FROM t WHERE id = 1", "query")
expect_event(traced("SELECT count(*) FROM t"), "The result has 1 rows")
expect_event(traced("UPDATE t SET v = 'y' WHERE id = 1 IF v = 'z'"), "the conditions are false")
expect(session.execute("SELECT v FROM t WHERE id = 1").get_query_trace(), None, "a trace that was not requested")

for table in ["size_estimates", "table_estimates"]:
    ranges = list(session.execute(f"SELECT * FROM system.{table} WHERE keyspace_name = 'traced'"))
    partitions = sum(row.partitions_count for row in ranges if getattr(row, "range_type", "primary") == "primary")
    if abs(partitions - PARTITIONS) > PARTITIONS / 4:
        raise AssertionError(f"{table} has {partitions} partitions instead of {PARTITIONS}")
    if not 100 <= ranges[0].mean_partition_size <= 1000:
        raise AssertionError(f"the estimated size of a partition is {ranges[0].mean_partition_size}")
c.shutdown()
say("estimated partitions:", partitions)
