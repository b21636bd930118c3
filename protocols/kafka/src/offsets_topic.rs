//! Shows the committed offsets and the generations of groups as the topic `__consumer_offsets`, in Kafka's format.
//!
//! The topic has one partition, which the coordinator leads. Its records are made for each read, of the groups and topics that
//! the client may describe. So every user may read it, unless an ACL denies that.

use std::sync::Arc;

use api::{Cluster, PartitionLeader, Permission, ReplicaSet, Topic};
use core_types::NodeId;
use record_batch::rules;

use crate::{
    RAFT_GROUP,
    errors::{ErrorCode, KafkaError},
};

pub(crate) const NAME: &str = "__consumer_offsets";
/// The id of the topic. Those of other topics are random.
pub(crate) const ID: u128 = u128::from_be_bytes(*b"consumer_offsets");
/// What every user may do with the topic.
pub(crate) const PERMISSIONS: [Permission; 2] = [Permission::Read, Permission::Describe];

pub(crate) fn unchangeable() -> KafkaError {
    KafkaError::new(ErrorCode::InvalidTopic, format!("the topic {NAME} is internal, and can only be read"))
}

/// Returns the topic. Its replicas are the voters of the coordinator's Raft group, the leader first.
pub(crate) fn describe(cluster: &Cluster, leader: Option<NodeId>) -> Arc<Topic> {
    let voters = cluster
        .groups
        .iter()
        .filter(|group| group.id == RAFT_GROUP)
        .flat_map(|group| &group.placement.voters);
    let others = voters.copied().filter(|node| Some(*node) != leader);
    let mut replicas = Vec::from_iter(leader.into_iter().chain(others));
    replicas.extend(replicas.is_empty().then_some(cluster.local));
    Arc::new(Topic {
        name: NAME.to_owned(),
        id: ID,
        settings: [(rules::CLEANUP_POLICY.0.to_owned(), rules::COMPACT.to_owned())].into(),
        replication_factor: None,
        is_assigned: false,
        partitions: vec![ReplicaSet { group: RAFT_GROUP, replicas, moves: Default::default() }],
    })
}

/// Describes the leader, without an epoch. All live nodes count as in sync.
pub(crate) fn leader(cluster: &Cluster, node: NodeId) -> PartitionLeader {
    let in_sync = cluster.members().map(|member| member.id).filter(|id| cluster.is_live(*id)).collect();
    PartitionLeader { node, epoch: -1, in_sync }
}
