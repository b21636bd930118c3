//! Finds the replicas of this node on which their partitions cannot rely yet.

use api::{Cluster, ReplicaSet};
use core_types::GroupId;

use super::{Partition, Partitions};
use crate::context::ReplicaFault;

impl Partitions {
    /// See [`LogsEvent::find_faults`](crate::LogsEvent::find_faults).
    pub(super) fn find_faults(&self) -> Vec<(GroupId, ReplicaFault)> {
        let cluster = self.context.published.cluster();
        let topics = self.context.published.topics();
        let all = topics.iter().flat_map(|topic| &topic.partitions);
        let own = all.filter(|partition| partition.replicas.contains(&cluster.local));
        own.filter_map(|partition| Some((partition.group, self.fault_of(partition, &cluster)?))).collect()
    }

    fn fault_of(&self, partition: &ReplicaSet, cluster: &Cluster) -> Option<ReplicaFault> {
        let own = self.replicas.get(&partition.group);
        if let Some(index) = own.and_then(|own| own.replica.halted_before()) {
            return Some(ReplicaFault::Halted(index));
        }
        let Some(leader) = self.context.leader(partition.group).filter(|leader| cluster.is_live(leader.node))
        else {
            return Some(ReplicaFault::NoLeader);
        };
        // A replica counts votes by the members that it has applied, so it may still need a former member.
        let knows_members = own.is_some_and(|own| {
            let status = own.replica.status();
            status.members == ReplicaSet::placement_of(&partition.replicas).into()
                && status.outgoing_voters.is_empty()
                && !status.has_unsynced_members
        });
        let is_in_sync = leader.in_sync.contains(&cluster.local)
            && !self.catch_ups.contains(partition.group)
            && !own.is_some_and(Partition::has_unchecked_follower);
        (!is_in_sync || !(knows_members || partition.is_moving())).then_some(ReplicaFault::Behind)
    }
}
