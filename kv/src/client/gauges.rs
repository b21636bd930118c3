//! Publishes the metrics of the ranges of SQL on this node.

use metrics::gauge;

use crate::local_node::LocalNode;

/// Sets all gauges. Only leaders count sizes and transactions, so that the values of all nodes can be added.
pub(crate) fn publish(node: &LocalNode) {
    let mut replicas = node.replicas();
    gauge!("holdfast_sql_range_replicas").set(replicas.len() as f64);
    replicas.retain(|replica| replica.is_leader());
    gauge!("holdfast_sql_range_leaders").set(replicas.len() as f64);
    let mut bytes = 0;
    let mut prepared = 0;
    let mut pending = 0;
    for replica in replicas {
        bytes += replica.progress().bytes;
        prepared += replica.prepared().len();
        pending += replica.decisions(|_, decision| decision.is_pending).len();
    }
    gauge!("holdfast_sql_range_bytes").set(bytes as f64);
    gauge!("holdfast_sql_prepared_parts").set(prepared as f64);
    gauge!("holdfast_sql_pending_decisions").set(pending as f64);
    gauge!("holdfast_sql_locks").set(node.locks.count() as f64);
}
