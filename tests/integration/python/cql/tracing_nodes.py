"""A request is traced on each node of a cluster, and its trace is read through every node."""

from helpers.common import cluster, expect, say, soon

NODES = 3
QUERY = "SELECT key FROM system.local"

c = cluster()
session = c.connect()
soon("the driver is connected to all nodes", lambda: len(session.get_pool_state()) == NODES)
hosts = c.metadata.all_hosts()


def rows(table, trace_id, host):
    """Reads the rows of a trace through a node, and repeats this until there are some. The node leaves out the traces
    of nodes that are too busy to answer in time."""
    query, found = f"SELECT * FROM system_traces.{table} WHERE session_id = %s", []

    def probe():
        found.extend(session.execute(query, (trace_id,), host=host))
        return found

    soon(f"{host} finds the {table} of the trace {trace_id}", probe)
    return found


def coordinators(host):
    """Returns the addresses of the nodes whose traces another node returns."""
    traces = session.execute("SELECT coordinator, coordinator_port FROM system_traces.sessions", host=host)
    return {tuple(trace) for trace in traces}


for coordinator in hosts:
    address = (coordinator.endpoint.address, coordinator.endpoint.port)
    answer = session.execute(QUERY, trace=True, host=coordinator)
    [trace_id] = answer.response_future.get_query_trace_ids()
    for host in hosts:
        [trace] = rows("sessions", trace_id, host)
        expect(trace.parameters["query"], QUERY, "query")
        expect((trace.coordinator, trace.coordinator_port), address, "coordinator")
        sources = {(event.source, event.source_port) for event in rows("events", trace_id, host)}
        expect(sources, {address}, "sources of the events")
    # The driver chooses the nodes through which it reads the trace.
    expect(answer.get_query_trace().coordinator, address[0], "coordinator in the driver's own trace")

for host in hosts:
    soon(f"{host} returns the traces of all nodes", lambda: len(coordinators(host)) == NODES)
c.shutdown()
say("traces read")
