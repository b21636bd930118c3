//! Describes the state of the partitions of topics, for `/topics` of the HTTP API.

use std::collections::BTreeMap;

use api::{Cluster, Logs, ReplicaSet, Topic};
use serde::Serialize;

/// Numbers of the partitions of one topic, as this node sees them.
#[derive(Default, Serialize)]
pub(super) struct TopicStatus {
    name: String,
    partitions: usize,
    without_leader: usize,
    /// Partitions with a leader, and with a replica that is down or behind.
    out_of_sync: usize,
    moving: usize,
    /// Number of replicas on each node, by its id.
    replicas: BTreeMap<u64, usize>,
}

impl TopicStatus {
    pub(super) fn of(topic: &Topic, logs: &dyn Logs, cluster: &Cluster) -> TopicStatus {
        let mut status = TopicStatus {
            name: topic.name.clone(),
            partitions: topic.partitions.len(),
            ..TopicStatus::default()
        };
        for partition @ ReplicaSet { group, replicas, .. } in &topic.partitions {
            match logs.leader(*group).filter(|leader| cluster.is_live(leader.node)) {
                Some(leader) if replicas.iter().all(|node| leader.in_sync.contains(node)) => {}
                Some(_) => status.out_of_sync += 1,
                None => status.without_leader += 1,
            }
            status.moving += usize::from(partition.is_moving());
            partition.nodes().for_each(|node| *status.replicas.entry(node.0).or_default() += 1);
        }
        status
    }
}
