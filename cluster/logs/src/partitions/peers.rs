//! Passes the messages of other nodes, the changes of their connections, and the ticks of the clock to the replicas.

use std::{collections::BTreeSet, mem};

use core_types::{GroupId, NodeId, is_injected};
use multi_raft::{
    replica::{RaftReplica, message::GroupMessage},
    settings::InjectedBug,
};

use super::Partitions;
use crate::{entry, message::PartitionMessage};

/// Number of ticks between two rounds of the work that concerns all partitions: half a second.
pub(super) const ROUND_TICKS: u64 = 10;

/// The part of a node's state that decides which work it does for the partitions.
#[derive(Clone, Copy, Debug)]
pub struct NodeRole {
    /// `true` if the node plans the moves of all partitions.
    pub leads_catalog: bool,
    /// `true` if the node serves no clients any more, and so must lead no partitions.
    pub is_drained: bool,
    /// `true` if the node may ask for the leadership of the partitions that prefer it.
    pub may_take_lead: bool,
}

impl Partitions {
    /// Handles a message from another node. The caller must call [`Partitions::advance`] after the last one.
    pub fn step(&mut self, from: NodeId, group: GroupId, mut message: GroupMessage) {
        match message {
            // The leader will send these batches again.
            GroupMessage::Raft(raft)
                if (!self.has_memory() || self.driver.stalled().contains(&group))
                    && raft.entries.iter().any(|entry| entry::is_append(&entry.data)) => {}
            GroupMessage::Raft(_) | GroupMessage::Quiesce { .. } => {
                let is_outdated =
                    message.append_response_tag().is_some_and(|tag| !self.is_current(from, group, tag));
                if let Some(partition) = self.touch(group).filter(|_| !is_outdated) {
                    partition.replica.step(from, message);
                }
            }
            GroupMessage::ForOwner { content, .. } => match PartitionMessage::decode(&content) {
                Ok(PartitionMessage::Leader { epoch, in_sync }) => {
                    self.on_leader_announced(from, group, epoch, in_sync)
                }
                Ok(PartitionMessage::Fetch { offset }) => self.serve_fetch(from, group, offset),
                Ok(PartitionMessage::Fetched(fetched)) if self.continue_run_repair(group, &fetched) => {}
                Ok(PartitionMessage::Fetched(fetched)) => self.continue_catch_up(from, group, *fetched),
                Ok(PartitionMessage::Propose { request, epoch, entry }) => {
                    self.propose_for((from, request), group, epoch, entry)
                }
                Ok(PartitionMessage::Proposed { request, result }) => self.on_proposed(request, result),
                Ok(PartitionMessage::AskCompacted) => self.report_compacted(from, group),
                Ok(PartitionMessage::Compacted { added_by, offset }) => {
                    self.on_compacted(group, (from, added_by), offset)
                }
                Err(error) => tracing::warn!("cannot decode a message from node {from}: {error}"),
            },
            // The replicas of partitions neither forward requests nor transfer snapshots.
            _ => {}
        }
    }

    /// Returns whether an answer to an append is from the replica that the node `from` should have now.
    ///
    /// A node that lags in the catalog may still have a replica from before the partition has left it and returned. It
    /// will delete this replica, so its acknowledgements must not count.
    fn is_current(&self, from: NodeId, group: GroupId, tag: &[u8]) -> bool {
        let Some(partition) = self.replicas.get(&group) else { return false };
        let record = partition.record(&self.topics);
        if partition.log.lock().state.move_number > record.moves.number {
            // This node lags itself. But a replica gets its vote only from a leader that has made this check.
            return partition.replica.is_voter(from);
        }
        record.added_by(from).is_some_and(|added_by| tag == &GroupMessage::tag_of(added_by)[..])
            || is_injected!(self.context.settings.injected_bug, InjectedBug::FormerReplicaCounted)
    }

    /// Keeps `reservation` until the WAL has synced the batches of the last messages.
    pub fn hold_until_synced(&mut self, reservation: Box<dyn Send>) {
        self.reservations.push(reservation);
    }

    /// Called when `node` can be reached again. It may have missed messages, or may have restarted.
    pub fn on_connected(&mut self, node: NodeId) {
        self.for_replicas_with(node, |replica| replica.on_connected(node));
        self.announce_all_to(node);
        self.fail_forwarded_to(node);
    }

    /// Called when the connection to `node` is lost.
    pub fn on_disconnected(&mut self, node: NodeId) {
        self.for_replicas_with(node, |replica| replica.on_disconnected(node));
    }

    /// Called when `node` has failed or restarted. Its followers elect another leader, and its leaders check that they
    /// still have a majority.
    pub fn on_node_lost(&mut self, node: NodeId) {
        self.fail_forwarded_to(node);
        self.for_replicas_with(node, |replica| {
            replica.on_node_lost(node);
            replica.on_connected(node);
        });
    }

    fn for_replicas_with(&mut self, node: NodeId, action: impl Fn(&mut RaftReplica)) {
        for (group, partition) in
            self.replicas.iter_mut().filter(|(_, partition)| partition.install.is_none())
        {
            if partition.replica.other_members().any(|member| member == node) {
                action(&mut partition.replica);
                self.driver.touch(*group);
            }
        }
    }

    /// Runs one tick, which stands for 50 ms. The caller must call [`Partitions::advance`] afterwards.
    pub fn tick(&mut self, role: NodeRole) {
        self.ticks += 1;
        // When a node is lost, its leaders stop waiting for it at once. So they must also update their lists of in-sync
        // replicas now, and not only in the next round.
        let have_nodes_changed = self.follow_live_nodes();
        let local = self.local();
        let is_round = self.ticks.is_multiple_of(ROUND_TICKS);
        let cluster = self.context.published.cluster();
        self.awake_leaders = 0;
        for group in self.driver.begin_tick() {
            let Some(partition) =
                self.replicas.get_mut(&group).filter(|partition| partition.install.is_none())
            else {
                continue;
            };
            partition.replica.follow_disks(&cluster);
            let is_live = |node| node == local || self.live_nodes.contains(&node);
            let is_awake = self.driver.tick(&mut partition.replica, is_live);
            self.awake_leaders += usize::from(is_awake && partition.replica.is_leader());
            if is_round || !is_awake || have_nodes_changed {
                self.check_followers(group);
            }
        }
        self.tick_leaders(role);
        self.tick_run_repairs(is_round);
        self.tick_forwarded();
        self.continue_moves();
        if is_round && role.leads_catalog {
            self.plan_moves();
        }
    }

    /// Handles the nodes that were lost or have connected since the last call. Returns whether there are any.
    fn follow_live_nodes(&mut self) -> bool {
        let cluster = self.context.published.cluster();
        if cluster.live_nodes.keys().eq(&self.live_nodes) {
            return false;
        }
        let live: BTreeSet<NodeId> = cluster.live_nodes.keys().copied().collect();
        let before = mem::replace(&mut self.live_nodes, live.clone());
        before.difference(&live).for_each(|node| self.on_node_lost(*node));
        live.difference(&before).for_each(|node| self.on_connected(*node));
        true
    }
}
