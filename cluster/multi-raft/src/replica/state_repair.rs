//! Replaces a corrupt state by a snapshot from another replica, while this replica keeps its log.
//!
//! The state is corrupt if a block of the state machine's tree fails its checksum, or if a file is missing. The log is
//! intact, because a node with a damaged WAL does not start. So this replica can still keep its promises: it continues
//! to accept and acknowledge entries and to vote, because all of this requires only the log. But the replica applies no
//! entries, answers no reads or proposals, and does not become leader. Instead, the replica asks the leader for a
//! snapshot after which its own log can continue, and fetches this snapshot like a follower that lags behind
//! ([`super::snapshot_transfer`]).
//!
//! The `raft` crate offers another way, which was rejected: the replica requests a snapshot that replaces its log. The
//! replica would accept no entries until this snapshot arrives. But the snapshot must contain entries that a leader may
//! be able to commit only with the acknowledgement of this replica. The leader and this replica would wait for each
//! other forever.
//!
//! The repair rebuilds the `RawNode` of the `raft` crate twice, as after a restart of the node. The first `RawNode` has
//! no members, so that it never starts an election. The second `RawNode` has the new state. Before each step, all
//! output of the old `RawNode` must be durable. Until then, messages to the old `RawNode` are ignored.
//!
//! A halted replica ([`super::halting`]) behaves in the same way, but keeps its members and its `RawNode`.
//!
//! There is no repair if this replica is the only voter, or if its node knows no other node: nobody can send a
//! snapshot. Such a replica does not start, or it serves the intact part of its state.

use std::{collections::VecDeque, sync::atomic::Ordering};

use core_types::{Decoder, Error, ErrorKind, GroupId, NodeId};
use raft::{
    RawNode, StateRole,
    eraftpb::{ConfState, Message, MessageType},
};

use super::{
    Content, DurableEffect, EntryId, OutgoingRecord, RaftReplica, ReplicaConfig,
    apply::MEMBERS_KEY,
    config,
    membership::is_sole_voter,
    message::GroupMessage,
    raft_logger,
    snapshot_transfer::{SnapshotTask, message_of},
};
use crate::{
    snapshot::SnapshotMessage,
    state_store::LsmStateStore,
    wal_records::{RaftRecord, take_members},
};

/// Number of ticks between two requests for a snapshot: half a second.
const ASK_EVERY_TICKS: u32 = 10;

fn log_corruption(group: GroupId, error: &Error) {
    tracing::error!(
        "the state of Raft group {group} is corrupt and will be replaced by a snapshot from another replica: {error}"
    );
}

/// The state with which the `RawNode` of the `raft` crate will be rebuilt.
enum RaftRestart {
    /// No state, because the old one is corrupt.
    Nothing,
    /// The state after the entry at `index`, which has this `term`.
    State { state: LsmStateStore, index: u64, term: u64 },
    /// The present state of a replica that is no longer halted.
    Unchanged,
}

/// Progress of the repair.
#[derive(Default)]
pub(super) struct StateRepair {
    is_corrupt: bool,
    /// Entries that this replica must not apply. It is halted while there are any.
    pub(super) halting_entries: Vec<EntryId>,
    raft_restart: Option<RaftRestart>,
    ticks: u32,
    /// Replicas to ask if no leader is known, for example because the whole group is quiesced.
    others: Vec<NodeId>,
    /// Generation of the corrupt tree. The tree is dropped when a durable truncated state record refers to the new
    /// tree.
    replaced: Option<u64>,
}

impl StateRepair {
    /// Creates the repair status of a starting replica. `error` is the error that occurred when the replica read its
    /// state.
    pub(super) fn at_start(
        error: Option<&Error>,
        state: &LsmStateStore,
        replica: &ReplicaConfig,
        (truncated_index, is_only_voter): (u64, bool),
    ) -> StateRepair {
        let Some(error) = error.filter(|error| error.kind == ErrorKind::Corrupt) else {
            return StateRepair::default();
        };
        // The only voter cannot ask another replica for a snapshot. If the members cannot be read, the last truncated
        // state says whether this replica is the only voter.
        let members = state.replica_value(&MEMBERS_KEY).ok().flatten();
        let members = members.and_then(|members| take_members(&mut Decoder::new(&members)).ok());
        let is_only_voter = members.map_or(is_only_voter, |members| is_sole_voter(&members, replica.node));
        // If the state is from before the recovery from the loss of a majority, its members are outdated: this node is
        // the only member now.
        let is_outdated = replica.recovered_from > 0 && truncated_index < replica.recovered_from;
        if is_only_voter || is_outdated || replica.known_nodes.is_empty() {
            return StateRepair::default();
        }
        log_corruption(replica.group, error);
        StateRepair { is_corrupt: true, others: replica.known_nodes.clone(), ..StateRepair::default() }
    }

    pub(super) fn is_corrupt(&self) -> bool {
        self.is_corrupt
    }

    /// Ends the repair, because the `raft` crate has accepted a snapshot that replaces the log.
    pub(super) fn end(&mut self) {
        (self.is_corrupt, self.halting_entries, self.raft_restart) = (false, Vec::new(), None);
    }
}

impl RaftReplica {
    /// Returns whether this replica must neither apply entries nor answer, because it is corrupt or halted.
    pub(super) fn is_state_unusable(&self) -> bool {
        self.repair.is_corrupt || self.is_halted() || self.is_restarting_raft()
    }

    /// Returns whether the `RawNode` will be rebuilt. Messages to it are ignored until then.
    pub(super) fn is_restarting_raft(&self) -> bool {
        self.repair.raft_restart.is_some()
    }

    /// Handles an error that occurred when the state was read or written. If the state is corrupt and this replica is
    /// not the only voter, a snapshot from another replica will replace the state. In all other cases, the node must
    /// stop.
    pub(super) fn on_state_error(&mut self, error: Error) {
        if error.kind != ErrorKind::Corrupt || self.is_sole_voter() || self.state.is_none() {
            self.failed = Some(error);
            return;
        }
        if std::mem::replace(&mut self.repair.is_corrupt, true) {
            return;
        }
        log_corruption(self.id, &error);
        self.repair.raft_restart = Some(RaftRestart::Nothing);
        // It no longer matters which changes SSTs contain: the log still has all entries after the last truncated
        // state.
        self.batches.clear();
        self.stop_serving();
    }

    /// Makes this replica a follower that waits for a snapshot.
    pub(super) fn stop_serving(&mut self) {
        self.shared.is_sole_leader.store(false, Ordering::Release);
        self.unquiesce();
        if !self.core.store().conf_state.voters.is_empty() {
            self.repair.others = self.other_members().collect();
        }
        self.cancel_snapshots();
        if self.core.raft.state != StateRole::Follower {
            let term = self.core.raft.term;
            self.core.raft.become_follower(term, raft::INVALID_ID);
            self.set_timeout();
        }
    }

    /// Called when corrupt data was found in the tree of `generation`. Begins the repair, unless this replica is the
    /// only voter. The only voter continues to serve the intact part of its state.
    pub fn on_corruption(&mut self, generation: u64, error: Error) {
        if generation == self.tree().generation() && !self.is_sole_voter() {
            self.on_state_error(error);
        }
    }

    /// Returns whether the `RawNode` can be rebuilt, because all of its output is durable.
    pub(super) fn can_rebuild_core(&self) -> bool {
        self.persisting == 0
            && self.outgoing.is_empty()
            && !self.is_writing_truncated_state
            && !self.is_installing()
            && !self.core.has_ready()
    }

    /// Rebuilds the `RawNode` if a rebuild is planned and all output of the old `RawNode` is durable.
    pub(super) fn restart_raft(&mut self) {
        if !self.can_rebuild_core() {
            return;
        }
        let rebuilt = match self.repair.raft_restart.take() {
            None => return,
            Some(RaftRestart::Nothing) => {
                let applied = self.core.store().snapshot_index;
                self.rebuild_core(applied, ConfState::default())
            }
            Some(RaftRestart::State { state, index, term }) => self.continue_with_state(state, index, term),
            Some(RaftRestart::Unchanged) => {
                let members = self.core.store().conf_state.clone();
                self.rebuild_core(self.applied, members).map(|()| self.campaign_if_sole())
            }
        };
        if let Err(error) = rebuilt {
            self.failed = Some(error);
        }
    }

    /// Continues after the entry at `index` with a new state, which is already durable in a new tree. Adds a truncated
    /// state record for the WAL, which makes the new tree the valid one.
    fn continue_with_state(&mut self, state: LsmStateStore, index: u64, term: u64) -> Result<(), Error> {
        let members = state.replica_value(&MEMBERS_KEY)?.unwrap_or_default();
        let members = take_members(&mut Decoder::new(&members))?;
        self.repair = StateRepair { replaced: Some(self.tree().generation()), ..StateRepair::default() };
        self.replica_values.clear();
        self.batches.clear();
        self.applied = index;
        self.switch_state(state)?;
        self.rebuild_core(index, members)?;
        (self.truncated_state, self.written_truncated_state, self.is_writing_truncated_state) =
            ((index, term), index, true);
        self.outgoing.push_back(OutgoingRecord {
            record: RaftRecord::TruncatedState(self.truncated_state_at(self.truncated_state)).encode(),
            content: Content::Other,
            durable_effect: Some(DurableEffect::TruncatedState),
        });
        self.forwarded_proposals.overtaken(&self.dedup_table);
        self.complete_reads(index);
        tracing::info!("Raft group {} has an intact state again, as of entry {index}", self.id);
        Ok(())
    }

    /// Rebuilds the `RawNode` with the same log, as a follower that knows no leader.
    pub(super) fn rebuild_core(&mut self, applied: u64, members: ConfState) -> Result<(), Error> {
        let committed = self.core.raft.raft_log.committed.max(applied);
        let mut storage = std::mem::take(self.core.mut_store());
        storage.hard_state.commit = storage.hard_state.commit.max(committed).min(storage.last());
        storage.conf_state = members;
        let rebuilt = RawNode::new(&config(self.node, applied, &self.settings), storage, &raft_logger());
        self.core = rebuilt
            .map_err(|error| Error::corrupt(format!("Raft group {} cannot restart: {error}", self.id)))?;
        (self.last_ready, self.vote_in, self.messages_after_sync) = (0, None, VecDeque::new());
        self.second_copy = Default::default();
        self.set_timeout();
        self.on_leader_change();
        Ok(())
    }

    /// Called when a truncated state record is durable. Drops the corrupt tree, if a repair has replaced it.
    pub(super) fn repaired(&mut self) {
        if let Some(generation) = self.repair.replaced.take() {
            self.snapshot_transfer.tasks.push(SnapshotTask::DropTree { generation });
        }
    }

    pub(super) fn tick_repair(&mut self) {
        if self.state.as_ref().is_some_and(LsmStateStore::is_damaged) {
            self.on_corruption(
                self.tree().generation(),
                Error::corrupt("a read of the state found corrupt data"),
            );
        }
        if !self.is_state_unusable() || self.snapshot_transfer.snapshot_fetcher.is_busy() {
            return;
        }
        self.repair.ticks += 1;
        if !self.repair.ticks.is_multiple_of(ASK_EVERY_TICKS) {
            return;
        }
        let least = self.least_state();
        let request = |node| (node, GroupMessage::Snapshot(SnapshotMessage::NeedState { least }));
        match self.core.raft.leader_id {
            // The owner of a replica without a tree fetches the state.
            leader if self.state.is_none() => {
                self.state_source = (leader != raft::INVALID_ID).then_some(NodeId(leader));
            }
            raft::INVALID_ID => self.messages.extend(self.repair.others.iter().copied().map(request)),
            leader => self.messages.push(request(NodeId(leader))),
        }
    }

    /// Returns the lowest index after which the log of this replica can certainly continue.
    pub(super) fn least_state(&self) -> u64 {
        let truncated =
            self.core.store().snapshot_index.max(self.truncated_state.0).max(self.written_truncated_state);
        self.repair.halting_entries.iter().map(|entry| entry.index).fold(truncated, u64::max)
    }

    /// Plans to rebuild the `RawNode` with the present state, so that it returns the unapplied entries again.
    pub(super) fn schedule_resumption(&mut self) {
        if !self.is_state_unusable() {
            self.repair.raft_restart = Some(RaftRestart::Unchanged);
        }
    }

    /// Returns whether the log of this replica can continue after the entry at `index`, which has this `term`.
    pub(super) fn log_continues_after(&self, index: u64, term: u64) -> bool {
        index >= self.least_state() && self.core.raft.raft_log.match_term(index, term)
    }

    /// Plans to rebuild the `RawNode` with `state`, which is the state after the entry at `index`.
    pub(super) fn schedule_repaired_state(&mut self, state: LsmStateStore, index: u64, term: u64) {
        self.repair.raft_restart = Some(RaftRestart::State { state, index, term });
    }

    /// As the leader, offers a snapshot to the replica on node `to`, whose state is corrupt. The snapshot must contain
    /// at least the entries up to `least`.
    pub(super) fn send_state(&mut self, to: NodeId, least: u64) {
        let raft = &self.core.raft;
        if raft.state != StateRole::Leader
            || self.is_state_unusable()
            || !self.other_members().any(|other| other == to)
        {
            return;
        }
        let term = raft.term;
        let Some(offer) = self.snapshot_from(least + 1).filter(|offer| offer.index >= least) else { return };
        let mut message = Message { msg_type: MessageType::MsgSnapshot, term, ..Message::default() };
        message.set_snapshot(message_of(&offer));
        self.messages.push((to, GroupMessage::Raft(Box::new(message))));
    }
}
