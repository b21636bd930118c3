//! Serves clients on the leaders, tells all nodes about the leaders, and moves them to their preferred nodes.
//!
//! A leader announces itself to all live nodes: at each change, when a node connects, and again in turns. A preferred
//! replica asks for the leadership itself, because only it knows whether its node is about to stop.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Bound,
};

use api::{PartitionLeader, on_completion};
use catalog::reconcile::CAUGHT_UP_ENTRIES;
use core_types::{Error, GroupId, NodeId};
use multi_raft::{replica::RaftReplica, wal_records::BOOTSTRAP_TERM};

use super::{
    Partition, Partitions,
    peers::{NodeRole, ROUND_TICKS},
};
use crate::{context::LedPartition, message::PartitionMessage, partition_log::SharedLog};

/// Maximum number of partitions in each round that are announced again, and that ask for the leadership.
const PARTITIONS_PER_ROUND: usize = 200;
/// Number of ticks after its start before a node asks for the leadership of partitions: five seconds.
const START_TICKS: u64 = 100;
/// Number of ticks for which the preferred replica of a new partition repeats its request for votes.
const FIRST_ELECTION_TICKS: u64 = 10;

/// The state of a replica that serves clients.
pub(super) struct Leadership {
    pub(super) epoch: i32,
    /// Applied indexes at the last two rounds, the older one first. A follower that has the older one is in sync.
    applied_at_rounds: [u64; 2],
    /// Offset up to which each follower has compacted, by its node and the move that has added it.
    pub(super) compacted: BTreeMap<(NodeId, u32), i64>,
}

#[derive(Default)]
pub(super) struct Leaders {
    /// The last partition that was announced again.
    last_announced: Option<GroupId>,
    /// New partitions that this node should lead, each with the tick of its creation.
    first_elections: VecDeque<(u64, GroupId)>,
}

impl Partition {
    /// Returns whether this replica is a new leader, and a follower may be far behind although it counts as in sync.
    pub(super) fn has_unchecked_follower(&self) -> bool {
        let near = self.replica.applied_index().saturating_sub(CAUGHT_UP_ENTRIES).max(1);
        self.leadership.as_ref().is_some_and(|leadership| leadership.applied_at_rounds[0] == 0)
            && self.replica.members_with(near).count() < self.replica.members_with(0).count()
    }

    /// Returns the epoch if this replica is the leader and can serve clients.
    pub(super) fn leading_epoch(&self) -> Option<i32> {
        let elections = self.replica.leading_term()? - BOOTSTRAP_TERM - 1;
        Some(self.first_epoch.saturating_add(elections.try_into().unwrap_or(i32::MAX)))
    }
}

impl Partitions {
    /// Begins or ends the service of clients, after the replica has gained or lost the leadership.
    pub(super) fn on_leadership_change(&mut self, group: GroupId) {
        let Some(partition) = self.replicas.get_mut(&group) else { return };
        let log = partition.log.clone();
        let replica = partition.replica.shared.clone();
        let epoch = partition.leading_epoch();
        partition.leadership =
            epoch.map(|epoch| Leadership { epoch, applied_at_rounds: [0; 2], compacted: BTreeMap::new() });
        let Some(epoch) = epoch else { return self.end_service(group, &log) };
        if !log.lock().is_complete() {
            return self
                .fail(Error::corrupt(format!("the batch files lack records of the partition {group}")));
        }
        self.context.led_mut().insert(group, LedPartition { log, epoch, replica });
        self.recovering.remove(&group);
        self.announce_if_changed(group);
    }

    pub(super) fn end_service(&mut self, group: GroupId, log: &SharedLog) {
        self.context.led_mut().remove(&group);
        log.lock().notify_waiters();
        if self.context.leader(group).is_some_and(|leader| leader.node == self.local()) {
            self.context.leaders_mut().remove(&group);
        }
    }

    /// Finds out which followers of a partition are in sync. Must be called in each round while the partition is awake, and
    /// once more afterwards.
    pub(super) fn check_followers(&mut self, group: GroupId) {
        if let Some(Partition { leadership: Some(leadership), replica, .. }) = self.replicas.get_mut(&group) {
            leadership.applied_at_rounds = [leadership.applied_at_rounds[1], replica.applied_index()];
            self.announce_if_changed(group);
        }
    }

    fn announce_if_changed(&mut self, group: GroupId) {
        let node = self.local();
        let partition = &self.replicas[&group];
        let Some(Leadership { epoch, applied_at_rounds: [applied, _], .. }) = partition.leadership else {
            return;
        };
        let members = partition.replica.members_with(applied);
        let mut in_sync: Vec<_> =
            members.filter(|member| *member == node || self.live_nodes.contains(member)).collect();
        in_sync.sort_unstable();
        let leader = PartitionLeader { node, epoch, in_sync };
        if self.context.leaders_mut().insert(group, leader.clone()) != Some(leader) {
            self.announce(&[group], self.live_nodes.iter().copied().collect());
        }
    }

    fn announce(&mut self, groups: &[GroupId], nodes: Vec<NodeId>) {
        for &group in groups.iter().filter(|_| !nodes.is_empty()) {
            let own = self.context.leader(group).filter(|leader| leader.node == self.local());
            let Some(PartitionLeader { epoch, in_sync, .. }) = own else { continue };
            let message = PartitionMessage::Leader { epoch, in_sync }.encode();
            self.messages.extend(nodes.iter().map(|node| (*node, group, message.clone())));
        }
    }

    pub(super) fn announce_all_to(&mut self, node: NodeId) {
        self.announce(&self.led_groups(Bound::Unbounded).collect::<Vec<_>>(), vec![node]);
    }

    fn led_groups(&self, from: Bound<GroupId>) -> impl Iterator<Item = GroupId> {
        let partitions = self.replicas.range((from, Bound::Unbounded));
        partitions.filter(|(_, partition)| partition.leadership.is_some()).map(|(group, _)| *group)
    }

    pub(super) fn on_leader_announced(
        &mut self,
        node: NodeId,
        group: GroupId,
        epoch: i32,
        in_sync: Vec<NodeId>,
    ) {
        if self.context.leader(group).is_none_or(|known| known.epoch <= epoch) {
            self.context.leaders_mut().insert(group, PartitionLeader { node, epoch, in_sync });
        }
    }

    /// Lets the preferred replica of a new partition ask for votes, before the election timeouts of the others end.
    pub(super) fn begin_first_election(&mut self, group: GroupId, replica: &mut RaftReplica) {
        replica.campaign_if_new();
        self.leaders.first_elections.push_back((self.ticks, group));
    }

    pub(super) fn tick_leaders(&mut self, role: NodeRole) {
        // The other nodes may have created their replicas only after the last request.
        let mut elections = std::mem::take(&mut self.leaders.first_elections);
        elections.retain(|(created, group)| {
            self.ticks <= created + FIRST_ELECTION_TICKS
                && self.touch(*group).is_some_and(|partition| partition.replica.campaign_if_new())
        });
        self.leaders.first_elections = elections;
        if !self.ticks.is_multiple_of(ROUND_TICKS) || self.live_nodes.is_empty() || self.replicas.is_empty() {
            return;
        }
        let from = self.leaders.last_announced.map_or(Bound::Unbounded, Bound::Excluded);
        let groups: Vec<_> = self.led_groups(from).take(PARTITIONS_PER_ROUND).collect();
        self.leaders.last_announced = groups.get(PARTITIONS_PER_ROUND - 1).copied();
        self.announce(&groups, self.live_nodes.iter().copied().collect());
        let cluster = self.context.published.cluster();
        let is_reached = cluster.local_node().is_some_and(api::NodeDescriptor::takes_partitions);
        if cluster.is_unfit_to_lead(cluster.local) || role.is_drained || !is_reached {
            // The next round tries again.
            let _ = self.transfer_leaderships();
        } else if self.ticks >= START_TICKS && role.may_take_lead {
            self.request_preferred_leaderships();
        }
    }

    fn request_preferred_leaderships(&mut self) {
        let local = self.local();
        let followers = self.replicas.iter().filter(|(group, partition)| {
            partition.is_preferred
                && partition.leadership.is_none()
                && !partition.replica.is_changing()
                && !self.catch_ups.contains(**group)
                && !self.run_repairs.contains(**group)
                && self.context.leader(**group).is_some_and(|leader| leader.in_sync.contains(&local))
        });
        for group in followers.map(|(group, _)| *group).take(PARTITIONS_PER_ROUND).collect::<Vec<_>>() {
            if let Some(partition) = self.touch(group) {
                partition.replica.transfer_leadership(local, on_completion(drop));
            }
        }
    }

    /// Begins to transfer the leadership of all partitions with other voters. Returns whether there are such transfers.
    pub(super) fn transfer_leaderships(&mut self) -> Result<bool, Error> {
        let mut is_transferring = false;
        let mut lacks_successor = false;
        for (nth, group) in self.led_groups(Bound::Unbounded).enumerate().collect::<Vec<_>>() {
            let has_successor = self.transfer_leadership(group, nth);
            is_transferring |= has_successor;
            lacks_successor |= !has_successor && !self.other_voters(group).is_empty();
        }
        if lacks_successor && !is_transferring {
            return Err(Error::busy("this node still leads partitions whose other replicas are not in sync"));
        }
        Ok(is_transferring)
    }

    /// Begins to transfer the leadership of a partition to the `nth` suitable voter. Returns whether there is one.
    pub(super) fn transfer_leadership(&mut self, group: GroupId, nth: usize) -> bool {
        let cluster = self.context.published.cluster();
        let serves = |id: &NodeId| cluster.nodes.iter().any(|node| node.id == *id && node.takes_partitions());
        let in_sync = self.context.leader(group).map(|leader| leader.in_sync).unwrap_or_default();
        let mut suitable = self.other_voters(group);
        suitable.retain(|node| in_sync.contains(node) && serves(node));
        // Two nodes with slow or full disks would pass the leadership back and forth.
        suitable.retain(|node| !(cluster.is_unfit_to_lead(*node) && cluster.is_unfit_to_lead(cluster.local)));

        let Some(partition) = self.replicas.get_mut(&group).filter(|_| !suitable.is_empty()) else {
            return false;
        };
        if !partition.replica.is_changing() {
            partition.replica.transfer_leadership(suitable[nth % suitable.len()], on_completion(drop));
            self.driver.touch(group);
        }
        true
    }

    fn other_voters(&self, group: GroupId) -> Vec<NodeId> {
        let voters = self.replicas.get(&group).map(|partition| partition.replica.status().members.voters);
        voters.into_iter().flatten().filter(|node| *node != self.local()).collect()
    }
}
