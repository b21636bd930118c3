//! Sends snapshots to other replicas and installs snapshots from them. [`crate::snapshot`] describes the protocol.
//!
//! The replica does not read or write files itself. Instead, the replica returns [`SnapshotTask`]s, and the caller
//! reports the results. The replica keeps the leader's `MsgSnapshot` until the whole state is durable on this node.
//! Then the `raft` crate decides whether to accept the snapshot, because the log may have advanced in the meantime.
//! Only an accepted snapshot is installed.

use std::{
    collections::VecDeque,
    sync::{Arc, atomic::Ordering},
};

use bytes::Bytes;
use core_types::{Error, ErrorKind, Lsn, NodeId, is_injected};
use lsm::tree::StagedTree;
use raft::{
    ProgressState, SnapshotStatus, StateRole,
    eraftpb::{Message, Snapshot, SnapshotMetadata},
};

use super::{
    Content, DedupTable, MEMBERS_KEY, OutgoingRecord, RaftReplica, forwarded_proposals, message::GroupMessage,
};
use crate::{
    settings::{InjectedBug, RaftSettings},
    snapshot::{
        ChunkRequest, FetchAction, HeldSnapshots, SnapshotChunk, SnapshotFetcher, SnapshotMessage,
        SnapshotOffer, SnapshotTree,
    },
    state_store::LsmStateStore,
    wal_records::RaftRecord,
};

/// File operations that a replica needs. The caller runs them on a thread that may wait for the disk.
pub enum SnapshotTask {
    /// Read a chunk of a held snapshot, and pass it to [`RaftReplica::on_chunk_read`].
    ReadChunk {
        /// Node that has requested the chunk.
        to: NodeId,
        /// Tree from which the chunk is read.
        cut: SnapshotTree,
        chunk_request: ChunkRequest,
        /// Approximate size of the chunk, in bytes.
        bytes: usize,
    },
    /// Add the records of a chunk to a staged tree, and pass the result to [`RaftReplica::on_chunk_staged`].
    StageChunk {
        /// The staged tree.
        staging_ticket: StagingTicket,
        /// Keys and values, in ascending order.
        entries: Vec<(Bytes, Bytes)>,
        /// `true` if these are the last records. The tree must then be installed in the LSM store.
        last: bool,
    },
    /// Drop a tree of this state machine, if it exists.
    DropTree {
        /// Generation of the tree.
        generation: u64,
    },
}

/// Passes a staged tree to the thread that writes its SSTs, and back to the replica.
pub struct StagingTicket {
    /// Number of the snapshot fetch for which the tree is built.
    ticket: u64,
    generation: u64,
    /// The staged tree. `None` after it was installed, or after an error.
    pub staged_tree: Option<Box<StagedTree>>,
}

/// A tree that this replica is building from a snapshot.
struct StagedGeneration {
    ticket: u64,
    generation: u64,
    /// The staged tree. `None` while another thread writes its SSTs.
    staged_tree: Option<Box<StagedTree>>,
}

/// An installed snapshot whose WAL record is not durable yet. If the node crashes now, the replica continues with the
/// old state after the restart.
struct PendingInstall {
    /// Number of the `Ready` that the record belongs to.
    number: u64,
    /// Index of the last entry that the snapshot contains.
    index: u64,
    /// Generation of the tree with the old state.
    replaced: u64,
}

/// The snapshots that a replica sends and receives.
pub(super) struct SnapshotTransfer {
    pub(super) held_snapshots: HeldSnapshots,
    pub(super) snapshot_fetcher: SnapshotFetcher,
    staged_generation: Option<StagedGeneration>,
    /// State of a snapshot that the `raft` crate has accepted, but for which it has not returned the `Ready` yet.
    taken: Option<LsmStateStore>,
    /// Installed snapshots whose WAL records are not durable yet.
    installs: VecDeque<PendingInstall>,
    /// LSN up to which the WAL can drop records of the group, until the driver has told the WAL.
    pub(super) trims: Option<Lsn>,
    next_generation: u64,
    pub(super) tasks: Vec<SnapshotTask>,
}

impl SnapshotTransfer {
    pub(super) fn new(seed: u64, settings: &RaftSettings, next_generation: u64) -> SnapshotTransfer {
        SnapshotTransfer {
            held_snapshots: HeldSnapshots::new(seed),
            snapshot_fetcher: SnapshotFetcher::new(settings.snapshot_tick_bytes),
            staged_generation: None,
            taken: None,
            installs: VecDeque::new(),
            trims: None,
            next_generation,
            tasks: Vec::new(),
        }
    }
}

impl RaftReplica {
    // Sending snapshots.

    /// Provides a snapshot if the `raft` crate has asked for one and none was available. The `raft` crate will ask
    /// again.
    pub(super) fn offer_snapshot(&mut self) {
        if self.truncates_past_followers() {
            return;
        }
        if !self.core.store().wants_offer.take() || self.core.raft.state != StateRole::Leader {
            return;
        }
        if let Some(offer) = self.snapshot_from(self.core.store().first()) {
            self.core.mut_store().offer = Some(message_of(&offer));
        }
    }

    /// Returns a snapshot after which the log can continue with the entry `first`. If no held snapshot is suitable,
    /// takes a snapshot of the current state.
    pub(super) fn snapshot_from(&mut self, first: u64) -> Option<SnapshotOffer> {
        if let Some(offer) = self.snapshot_transfer.held_snapshots.find(first, &self.core.store().conf_state)
        {
            return Some(offer.clone());
        }
        self.hold_snapshot().unwrap_or_else(|error| {
            self.on_state_error(error);
            None
        })
    }

    /// Takes and holds a snapshot of the current state. Returns `None` if the state contains no entry yet.
    fn hold_snapshot(&mut self) -> Result<Option<SnapshotOffer>, Error> {
        let applied = self.applied;
        let Ok(term) = self.core.raft.raft_log.term(applied) else { return Ok(None) };
        let snapshot = self.tree().snapshot_tree(applied);
        if self.tree().applied()? != applied {
            return Ok(None);
        }
        let members = self.core.store().conf_state.clone();
        Ok(Some(self.snapshot_transfer.held_snapshots.hold(snapshot, term, members)))
    }

    /// Handles a message about a snapshot.
    pub(super) fn on_snapshot_message(&mut self, from: NodeId, message: SnapshotMessage) {
        self.unquiesce();
        match message {
            SnapshotMessage::RequestChunk(request) => {
                match self.snapshot_transfer.held_snapshots.serve(from, request.snapshot) {
                    Some(cut) => {
                        let bytes = self.on_chunk_request(from, &request, cut.index);
                        self.snapshot_transfer.tasks.push(SnapshotTask::ReadChunk {
                            to: from,
                            cut,
                            chunk_request: request,
                            bytes,
                        });
                    }
                    None => self.send_snapshot_message(
                        from,
                        SnapshotMessage::NotFound { snapshot: request.snapshot },
                    ),
                }
            }
            SnapshotMessage::Chunk(chunk) => {
                let actions = self.snapshot_transfer.snapshot_fetcher.chunk(from, &chunk);
                self.execute_actions(actions);
            }
            SnapshotMessage::NotFound { snapshot } => {
                let actions = self.snapshot_transfer.snapshot_fetcher.gone(from, snapshot);
                self.execute_actions(actions);
            }
            SnapshotMessage::NeedState { least } => self.send_state(from, least),
        }
    }

    /// Sends a chunk to the replica on node `to`. The chunk was read from the tree of `generation`. If reading has
    /// failed, nothing is sent, and the other replica will request the chunk again. Each chunk comes with the estimated
    /// share of the snapshot before it.
    pub fn on_chunk_read(&mut self, generation: u64, to: NodeId, chunk: Result<(SnapshotChunk, f64), Error>) {
        match chunk {
            Ok((chunk, share_before)) => {
                self.on_chunk_sent(to, &chunk, share_before);
                self.send_snapshot_message(to, SnapshotMessage::Chunk(chunk));
            }
            Err(error) => {
                tracing::warn!("a snapshot of Raft group {} cannot be read: {error}", self.id);
                if error.kind == ErrorKind::Corrupt {
                    self.on_corruption(generation, error);
                }
            }
        }
    }

    fn send_snapshot_message(&mut self, to: NodeId, message: SnapshotMessage) {
        self.messages.push((to, GroupMessage::Snapshot(message)));
    }

    // Clock ticks.

    pub(super) fn tick_snapshots(&mut self) {
        let actions = self.snapshot_transfer.snapshot_fetcher.tick();
        self.execute_actions(actions);
        let followers: Vec<NodeId> = {
            let leads = self.core.raft.state == StateRole::Leader;
            let all = self.core.raft.prs().iter().filter(|_| leads);
            let waits = all.filter(|(_, progress)| progress.state == ProgressState::Snapshot);
            waits.map(|(id, _)| NodeId(*id)).collect()
        };
        for silent in self.snapshot_transfer.held_snapshots.tick(followers.into_iter()) {
            // The leader contacts this follower again. If the follower still needs a snapshot, it gets a new offer.
            self.core.report_snapshot(silent.0, SnapshotStatus::Failure);
        }
        let first = self.core.store().first();
        if self.snapshot_transfer.held_snapshots.find(first, &self.core.store().conf_state).is_none() {
            self.core.mut_store().offer = None;
        }
    }

    /// Releases all held snapshots, and cancels the fetch of a snapshot.
    pub(super) fn cancel_snapshots(&mut self) {
        self.snapshot_transfer.held_snapshots.release_all();
        self.core.mut_store().offer = None;
        let actions = self.snapshot_transfer.snapshot_fetcher.cancel();
        self.execute_actions(actions);
    }

    // Receiving snapshots.

    /// Returns whether this replica needs the snapshot that `message` offers. In this case, the replica must fetch the
    /// state before it passes `message` to the `raft` crate.
    pub(super) fn must_fetch_state_first(&self, from: NodeId, message: &Message) -> bool {
        let raft = &self.core.raft;
        let metadata = message.get_snapshot().get_metadata();
        let is_newer = metadata.index > raft.raft_log.committed
            && !raft.raft_log.match_term(metadata.index, metadata.term);
        let is_needed = is_newer
            || self.is_state_unusable()
            || is_injected!(self.injected_bug, InjectedBug::StaleSnapshot);
        from != self.node && message.term >= raft.term && is_needed
    }

    /// Handles the offer of a snapshot by the leader `from`.
    pub(super) fn on_snapshot_offer(&mut self, from: NodeId, message: Message) {
        let snapshot = message.get_snapshot();
        // The `raft` crate does not check that there is a voter.
        if snapshot.get_metadata().get_conf_state().voters.is_empty() {
            return;
        }
        // Like a heartbeat, the offer proves that `from` is the leader. The offer may also be the first message from
        // this leader.
        let mut heartbeat =
            Message { msg_type: raft::eraftpb::MessageType::MsgHeartbeat, ..Message::default() };
        (heartbeat.from, heartbeat.to, heartbeat.term) = (message.from, message.to, message.term);
        let _ = self.core.step(heartbeat);
        self.set_timeout();
        if self.state.is_none() {
            self.state_source = Some(from);
            return;
        }
        let Ok(snapshot_id) = <[u8; 8]>::try_from(&*snapshot.data).map(u64::from_le_bytes) else { return };
        let actions = self.snapshot_transfer.snapshot_fetcher.offered(from, snapshot_id, Box::new(message));
        self.execute_actions(actions);
    }

    /// Handles the result of a [`SnapshotTask::StageChunk`].
    pub fn on_chunk_staged(&mut self, staging_ticket: StagingTicket, outcome: Result<(), Error>) {
        let StagingTicket { ticket, generation, staged_tree } = staging_ticket;
        if let Err(error) = &outcome {
            if matches!(error.kind, ErrorKind::Uncertain { .. }) {
                self.failed = Some(error.clone());
            }
            tracing::warn!("a snapshot of Raft group {} cannot be stored: {error}", self.id);
        }
        match self.snapshot_transfer.staged_generation.as_mut().filter(|staging| staging.ticket == ticket) {
            Some(staging) => staging.staged_tree = staged_tree,
            // The fetch was cancelled in the meantime, so the tree is not needed.
            None => self.snapshot_transfer.tasks.push(SnapshotTask::DropTree { generation }),
        }
        let actions = self.snapshot_transfer.snapshot_fetcher.staged(ticket, outcome.is_ok());
        self.execute_actions(actions);
    }

    fn execute_actions(&mut self, actions: Vec<FetchAction>) {
        for action in actions {
            match action {
                FetchAction::RequestChunk { of, chunk_request: request } => {
                    self.send_snapshot_message(of, SnapshotMessage::RequestChunk(request))
                }
                FetchAction::StageChunk { ticket, entries, last } => self.stage(ticket, entries, last),
                FetchAction::Drop { ticket } => {
                    if let Some(staging) =
                        self.snapshot_transfer.staged_generation.take_if(|staging| staging.ticket == ticket)
                    {
                        self.snapshot_transfer
                            .tasks
                            .push(SnapshotTask::DropTree { generation: staging.generation });
                    }
                }
                FetchAction::Install(message) => {
                    if let Some(staging) = self.snapshot_transfer.staged_generation.take()
                        && let Err(error) = self.complete(staging.generation, *message)
                    {
                        self.failed = Some(error);
                    }
                }
            }
        }
    }

    fn stage(&mut self, ticket: u64, entries: Vec<(Bytes, Bytes)>, last: bool) {
        let tree = self.tree().clone();
        let transfer = &mut self.snapshot_transfer;
        let staging = match &mut transfer.staged_generation {
            Some(staging) if staging.ticket == ticket => staging,
            other => {
                let generation = transfer.next_generation;
                transfer.next_generation += 1;
                let staged_tree = Some(Box::new(tree.stage_generation(generation)));
                other.insert(StagedGeneration { ticket, generation, staged_tree })
            }
        };
        let staging_ticket =
            StagingTicket { ticket, generation: staging.generation, staged_tree: staging.staged_tree.take() };
        transfer.tasks.push(SnapshotTask::StageChunk { staging_ticket, entries, last });
    }

    /// Called when the whole state of a snapshot is durable, in the tree of `generation`. Passes `message`, the
    /// `MsgSnapshot` of the leader, to the `raft` crate.
    fn complete(&mut self, generation: u64, message: Message) -> Result<(), Error> {
        let SnapshotMetadata { index, term, .. } = *message.get_snapshot().get_metadata();
        let state = self.tree().of_generation(generation);
        let is_expected = state.applied()? == index && state.replica_value(&MEMBERS_KEY)?.is_some();
        if is_expected && self.is_state_unusable() && self.log_continues_after(index, term) {
            self.schedule_repaired_state(state, index, term);
            return Ok(());
        }
        if is_expected {
            let _ = self.core.step(message);
            self.set_timeout();
        } else {
            tracing::warn!(
                "a snapshot of Raft group {} was discarded, because it is not the state after entry {index}",
                self.id
            );
        }
        let is_accepted =
            self.core.raft.snap().is_some_and(|snapshot| snapshot.get_metadata().index == index);
        if is_expected && is_accepted {
            // The `raft` crate had accepted an earlier snapshot, but had not returned a `Ready` for it. The new
            // snapshot replaces the earlier one.
            if let Some(first) = self.snapshot_transfer.taken.replace(state) {
                self.snapshot_transfer.tasks.push(SnapshotTask::DropTree { generation: first.generation() });
            }
        } else if is_expected && is_injected!(self.injected_bug, InjectedBug::StaleSnapshot) {
            self.switch_state(state)?;
        } else {
            self.snapshot_transfer.tasks.push(SnapshotTask::DropTree { generation });
        }
        Ok(())
    }

    /// Installs a snapshot that the `raft` crate has accepted, and adds a record of the installation for the WAL.
    /// `number` is the number of the snapshot's `Ready`.
    pub(super) fn install(&mut self, metadata: &SnapshotMetadata, number: u64) {
        let state = self
            .snapshot_transfer
            .taken
            .take()
            .expect("the `raft` crate gets a `MsgSnapshot` only when its state is here");
        let replaced = self.tree().generation();
        let index = metadata.index;
        let term = metadata.term;
        let store = self.core.mut_store();
        store.conf_state = metadata.get_conf_state().clone();
        self.entry_locations.clear();
        self.batches.clear();
        self.replica_values.clear();
        self.applied = index;
        self.truncated_state = (index, term);
        self.written_truncated_state = index;
        self.repair.end();
        if let Err(error) = self.switch_state(state) {
            self.failed = Some(error);
            return;
        }
        let record = RaftRecord::SnapshotInstalled(self.truncated_state_at(self.truncated_state)).encode();
        self.outgoing.push_back(OutgoingRecord {
            record,
            content: Content::InstalledSnapshot,
            durable_effect: None,
        });
        self.snapshot_transfer.installs.push_back(PendingInstall { number, index, replaced });
    }

    /// Returns whether the WAL record of an installed snapshot is not durable yet. Until this record is durable, this
    /// replica must not start an election. The `raft` crate would first read the entries that it still regards as not
    /// applied, but the snapshot has replaced these entries.
    pub(super) fn is_installing(&self) -> bool {
        !self.snapshot_transfer.installs.is_empty()
    }

    /// Replaces the current state by `state`, and restores the state machine from it.
    pub(super) fn switch_state(&mut self, state: LsmStateStore) -> Result<(), Error> {
        self.tree().retire();
        self.state = Some(state);
        self.shared.generation.store(self.tree().generation(), Ordering::Release);
        self.dedup_table = DedupTable::load(self.tree().replica_values(&forwarded_proposals::DEDUP_KEYS)?)?;
        let state = Arc::new(self.tree().clone());
        self.machine.restore(state)?;
        self.shared.memory_bytes.store(self.machine.memory_bytes(), Ordering::Relaxed);
        Ok(())
    }

    /// Called when all `Ready`s up to this `number` are durable. Completes the installation of snapshots whose records
    /// are durable now.
    pub(super) fn on_install_durable(&mut self, number: u64) {
        let installs = &mut self.snapshot_transfer.installs;
        let mut last = None;
        while let Some(PendingInstall { index, replaced, .. }) =
            installs.pop_front_if(|next| next.number <= number)
        {
            self.snapshot_transfer.tasks.push(SnapshotTask::DropTree { generation: replaced });
            last = Some(index);
        }
        let Some(index) = last else { return };
        self.core.advance_apply_to(index);
        self.snapshot_transfer.trims = Some(Lsn(self.truncated_state_lsn.0 - 1));
        // Other replicas have applied these proposals, and this replica got only the resulting state. So the results of
        // the proposals are unknown here.
        self.forwarded_proposals.overtaken(&self.dedup_table);
        self.complete_reads(index);
        self.send_read_index();
        self.forward_proposals();
        self.complete_pending_changes();
    }

    /// Returns the generation of the state, the index of the last entry in it, and all keys and values.
    pub fn state_contents(&self) -> (u64, u64, Vec<(Bytes, Bytes)>) {
        let applied = self.tree().applied().unwrap_or_else(|error| panic!("{error}"));
        (self.tree().generation(), applied, self.tree().all_records())
    }
}

/// Returns the content of a `MsgSnapshot` that offers a held snapshot.
pub(super) fn message_of(offer: &SnapshotOffer) -> Snapshot {
    let mut metadata =
        SnapshotMetadata { index: offer.index, term: offer.term, ..SnapshotMetadata::default() };
    metadata.set_conf_state(offer.members.clone());
    let data = Bytes::copy_from_slice(&offer.snapshot.to_le_bytes());
    let mut snapshot = Snapshot { data, ..Snapshot::default() };
    snapshot.set_metadata(metadata);
    snapshot
}
