//! Publishes the metrics of a store's ranges on this node.

use api::RangeStore;
use metrics::gauge;

use crate::{local_node::LocalNode, replica::Replica};

/// The names of the gauges, in the order of their values in [`publish`].
const SQL: &[&str] = &[
    "holdfast_sql_range_replicas",
    "holdfast_sql_replica_bytes",
    "holdfast_sql_range_leaders",
    "holdfast_sql_range_bytes",
    "holdfast_sql_prepared_parts",
    "holdfast_sql_pending_decisions",
    "holdfast_sql_locks",
];
/// The index of objects has neither a deciding group nor locks.
const OBJECTS: &[&str] = &[
    "holdfast_objects_range_replicas",
    "holdfast_objects_replica_bytes",
    "holdfast_objects_range_leaders",
    "holdfast_objects_range_bytes",
    "holdfast_objects_prepared_parts",
];

/// Sets all gauges. After the first two, only leaders count, so that the values of all nodes can be added.
pub(crate) fn publish(node: &LocalNode, store: RangeStore) {
    let names = match store {
        RangeStore::Sql => SQL,
        RangeStore::Objects => OBJECTS,
    };
    let mut replicas = node.replicas();
    let count = replicas.len();
    let bytes = replicas.iter().map(|replica| replica.progress().bytes as usize).sum();
    replicas.retain(|replica| replica.is_leader());
    let sum = |of_replica: fn(&Replica) -> usize| replicas.iter().map(|it| of_replica(it)).sum();
    let values = [
        count,
        bytes,
        replicas.len(),
        sum(|replica| replica.progress().bytes as usize),
        sum(|replica| replica.prepared().len()),
        sum(|replica| replica.decisions(|_, decision| decision.is_pending).len()),
        node.locks.count(),
    ];
    names.iter().zip(values).for_each(|(name, value)| gauge!(*name).set(value as f64));
}
