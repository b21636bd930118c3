//! One replica: a member of a Raft group, with its copy of the state machine that the group replicates.
//!
//! A [`RaftReplica`] performs no I/O: it returns records for the write-ahead log (WAL) and messages for other nodes,
//! and the caller reports when the records are durable. The `raft` crate implements the rules of Raft and returns its
//! output as a sequence of `Ready` values. For each `Ready`, the replica returns first the hard state (term, vote and
//! commit index) and then the new entries. When the last of these records is durable, the replica reports this to the
//! `raft` crate, which can then commit the entries. The records of one `Ready` need not be written atomically: a crash
//! can lose only the last records of the WAL, never a record before one that is kept.
//!
//! A message is sent only when the records that it depends on are durable. A leader's messages are the exception: they
//! are sent at once, so that the followers write the entries at the same time as the leader. But even a leader's
//! messages wait until the vote that made this replica the leader is durable.
//!
//! - [`driver`]: passes the output of replicas to the WAL and to the node, and runs their ticks.
//! - `outgoing_records`: returns the records for the WAL, and holds messages until they are durable.
//! - `proposals`: proposes entries, and answers proposals when their entries are applied.
//! - [`apply`]: applies committed entries to the state machine.
//! - [`message`]: encodes the messages between replicas; `message_batching` merges them.
//! - `forwarded_proposals`: forwards proposals to the leader, and applies each forwarded proposal only once.
//! - `read_index`: linearizable reads; `read_confirmation`: confirms the leadership for them; `lease`: reads without
//!   other replicas.
//! - `second_copy`: makes a group of two replicas commit an entry only when both have it.
//! - `leadership`: elections, clock ticks, quiescing, and changes of the members or the leader.
//! - [`membership`]: describes the members and their changes.
//! - `leader_notifications`: sends notifications to the leader's state machine, without log entries.
//! - `log_truncation`: removes entries that are no longer needed from the WAL and from memory.
//! - [`catch_up`]: keeps entries for followers that lag behind; `delayed_proposals`: lets writers wait for them.
//! - `creation`: creates the group. `recovery`: rebuilds a replica from the WAL at startup.
//! - `checkpoint`: runs a replica whose state is not in an LSM tree.
//! - `offline_state`: computes the state of a replica whose node does not run.
//! - `owner_steps`: removes the replica of a range, or lets it continue alone.
//! - `shared_status`: publishes the status of the replica for other threads.
//! - [`snapshot_transfer`]: sends and installs snapshots.
//! - `state_repair`: replaces a corrupt state by a snapshot from another replica.
//! - `halting`: stops the replica before an entry that has ended the node, and skips this entry for the operator.
//! - `entry_copies`: writes the entries of a halted replica to the WAL again.
//!
//! The only voter of a group answers reads without waiting for other replicas.
//!
//! **The state** is in the state machine's LSM tree (see [`crate::state_store`]). The WAL keeps an entry until SSTs
//! contain its changes. Then the replica writes a *truncated state* record, which contains the index of the last such
//! entry. When this record is durable, the WAL can drop the entries up to this index, older truncated states, and older
//! votes.

pub mod apply;
pub mod catch_up;
mod checkpoint;
mod creation;
mod delayed_proposals;
pub mod driver;
mod entry_copies;
pub(crate) mod forwarded_proposals;
mod halting;
mod leader_notifications;
mod leadership;
mod lease;
mod log_truncation;
pub mod membership;
pub mod message;
mod message_batching;
mod offline_state;
mod outgoing_records;
mod owner_steps;
mod proposals;
mod read_confirmation;
pub(crate) mod read_index;
mod recovery;
mod second_copy;
mod shared_status;
pub mod snapshot_transfer;
mod state_repair;

use std::{
    collections::VecDeque,
    sync::{Arc, atomic::Ordering},
};

use api::{RaftRole, StateMachine};
use bytes::Bytes;
use core_types::{Decoder, Error, GroupId, Lsn, NodeId};
use raft::{
    Config, RawNode, StateRole,
    eraftpb::{ConfState, Message, MessageType},
};
use runtime::Clock;

use crate::{
    raft_storage::RaftStorage,
    settings::{InjectedBug, RaftSettings},
    state_store::LsmStateStore,
    wal_records::{BOOTSTRAP_INDEX, others, take_members},
};

pub use self::checkpoint::Checkpoint;
pub use self::halting::{EntryId, SkipStep};
pub use self::offline_state::apply_whole_log;
pub use self::outgoing_records::DurableEffect;
pub use self::recovery::{EntryLocation, RecoveredReplica};
pub use self::shared_status::ReplicaShared;
use self::{
    apply::{AppliedBatch, MEMBERS_KEY},
    catch_up::{CatchUp, LagStatus},
    delayed_proposals::DelayedProposals,
    entry_copies::EntryCopies,
    forwarded_proposals::{DedupTable, ForwardedProposals},
    leader_notifications::LeaderNotifications,
    leadership::{PendingChange, TickState},
    lease::Leases,
    membership::Members,
    message::GroupMessage,
    outgoing_records::{Content, OutgoingRecord},
    proposals::PendingProposal,
    read_confirmation::ReadConfirmations,
    read_index::PendingReads,
    second_copy::SecondCopy,
    snapshot_transfer::SnapshotTransfer,
    state_repair::StateRepair,
};

/// Identity and settings of a replica, for [`RaftReplica::new`].
pub struct ReplicaConfig {
    pub group: GroupId,
    pub node: NodeId,
    /// Number of the node's current start, which is part of the ids of forwarded proposals.
    pub incarnation: u64,
    /// Initial members, if this replica may create the group. If this is `None` and the log is empty, the replica waits
    /// for a message from the group's leader.
    pub initial_members: Option<Members>,
    /// The other nodes that this node knows. If the state of this replica is corrupt, one of these nodes may have an
    /// intact copy.
    pub known_nodes: Vec<NodeId>,
    /// Index of the first entry after the recovery from the permanent loss of a majority, in which this node became the
    /// only member. 0 if there was no such recovery.
    pub recovered_from: u64,
    /// Entries of the group that this node must not apply.
    pub halting_entries: Vec<EntryId>,
    /// Seed for the random election timeouts and for the ids of snapshots.
    pub seed: u64,
    /// Clock that measures leases.
    pub clock: Clock,
    pub settings: RaftSettings,
    pub injected_bug: Option<InjectedBug>,
}

/// Status of a replica, for monitoring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaStatus {
    pub group: GroupId,
    pub term: u64,
    /// The leader, if this replica knows one.
    pub leader: Option<NodeId>,
    pub is_leader: bool,
    /// Index of the last entry in this replica's log.
    pub last_index: u64,
    /// Index of the last entry that this replica knows to be committed.
    pub commit_index: u64,
    /// Index of the last entry that this replica has applied.
    pub applied_index: u64,
    /// Members of the group, as of the last applied entry. In a joint configuration, these are the new members.
    pub members: Members,
    /// The old voters in a joint configuration; otherwise empty.
    pub outgoing_voters: Vec<NodeId>,
    /// `true` if this replica might start with earlier members after a power cut.
    pub has_unsynced_members: bool,
    /// `true` if the group is idle, and has stopped its timers and heartbeats.
    pub is_quiesced: bool,
    /// On the leader, the index of the last entry that each member is known to have. Empty on other replicas.
    pub match_indexes: Vec<(NodeId, u64)>,
    /// On the leader, the members that are catching up.
    pub lagging: Vec<LagStatus>,
    /// `true` if the state of this replica is corrupt. A snapshot from another replica will replace the state.
    pub is_corrupt: bool,
    /// Index of the entry before which this replica is halted.
    pub halted_before: Option<u64>,
    /// The [problem](StateMachine::problem) that the state machine reports.
    pub problem: Option<String>,
    /// The [warning](StateMachine::warning) that the state machine reports.
    pub warning: Option<String>,
}

/// A member of a Raft group, with its copy of the state machine.
pub struct RaftReplica {
    core: RawNode<RaftStorage>,
    machine: Box<dyn StateMachine>,
    /// Status for other threads.
    pub shared: Arc<ReplicaShared>,
    id: GroupId,
    node: NodeId,
    incarnation: u64,
    recovered_from: u64,
    initial_members: ConfState,
    pending: VecDeque<PendingProposal>,
    forwarded_proposals: ForwardedProposals,
    reads: PendingReads,
    read_confirmations: ReadConfirmations,
    second_copy: SecondCopy,
    clock: Clock,
    leases: Leases,
    leader_notifications: LeaderNotifications,
    /// The Raft role that was last reported to the state machine.
    raft_role: RaftRole,
    pending_changes: Vec<PendingChange>,
    tick_state: TickState,
    /// For each node, the last of its forwarded proposals that this replica has applied.
    dedup_table: DedupTable,
    /// For each node, the last of its forwarded proposals that this replica has proposed as the leader of the current
    /// term.
    proposed: DedupTable,
    /// The replica's own values that the next write batch adds to the state machine's tree: the members, and changes of
    /// `dedup_table`.
    replica_values: Vec<(Bytes, Bytes)>,
    /// Messages that can be sent now.
    messages: Vec<(NodeId, GroupMessage)>,
    /// Messages that wait for durable records, each with the number of a `Ready`. A message can be sent when this
    /// `Ready` and all earlier ones are durable.
    messages_after_sync: VecDeque<(u64, Message)>,
    /// Number of the `Ready` that contains a term or vote which is not durable yet.
    vote_in: Option<u64>,
    /// Number of the `Ready` that commits a change of the members or installs a snapshot, and is not durable yet.
    members_in: Option<u64>,
    last_ready: u64,
    /// Records that the WAL has not accepted yet, in order.
    outgoing: VecDeque<OutgoingRecord>,
    /// Number of `Ready`s that have records which are not durable yet.
    persisting: usize,
    /// Locations of the entries that the WAL must still keep, in ascending order.
    entry_locations: VecDeque<EntryLocation>,
    /// Applied batches whose changes may not be completely in SSTs yet.
    batches: VecDeque<AppliedBatch>,
    applied: u64,
    /// The tree with the state. `None` if the replica's owner stores the state with a [`Checkpoint`].
    state: Option<LsmStateStore>,
    /// The leader that has offered its state to this replica without a tree.
    state_source: Option<NodeId>,
    /// Error after which the node must stop, for example because the state cannot be read or written.
    failed: Option<Error>,
    /// Entry for which the state machine has returned an error that the node has not recorded yet.
    failed_entry: Option<EntryId>,
    /// Index and term of the last entry up to which all changes are in SSTs.
    truncated_state: (u64, u64),
    /// Index in the last truncated state record that was written, which may not be durable yet.
    written_truncated_state: u64,
    /// LSN of the last durable truncated state record, or of the record of a snapshot that was installed later.
    truncated_state_lsn: Lsn,
    /// `true` while a truncated state record is not durable yet.
    is_writing_truncated_state: bool,
    catch_up: CatchUp,
    delayed: DelayedProposals,
    settings: RaftSettings,
    snapshot_transfer: SnapshotTransfer,
    repair: StateRepair,
    copies: EntryCopies,
    injected_bug: Option<InjectedBug>,
}

impl RaftReplica {
    /// Creates a replica from its records in the WAL and its state machine's tree. If the replica creates the group,
    /// its first record is [`RaftRecord::Bootstrap`](crate::wal_records::RaftRecord::Bootstrap).
    pub fn new(
        replica: ReplicaConfig,
        machine: Box<dyn StateMachine>,
        recovered_replica: RecoveredReplica,
        state: LsmStateStore,
    ) -> Result<RaftReplica, Error> {
        RaftReplica::with_tree(replica, machine, recovered_replica, Some(state))
    }

    fn with_tree(
        replica: ReplicaConfig,
        mut machine: Box<dyn StateMachine>,
        recovered_replica: RecoveredReplica,
        state: Option<LsmStateStore>,
    ) -> Result<RaftReplica, Error> {
        let ReplicaConfig { group: id, node, incarnation: start, settings, .. } = replica;
        let RecoveredReplica {
            mut storage,
            mut initial_members,
            entry_locations,
            truncated_state_lsn: base_at,
            is_sole_voter,
            ..
        } = recovered_replica;
        let mut outgoing = VecDeque::new();
        if let Some(members) = replica.initial_members.as_ref().filter(|_| storage.is_new()) {
            initial_members = members.to_conf();
            outgoing.push_back(creation::begin_log(&mut storage, &initial_members));
        }
        let truncated = (storage.snapshot_index, storage.snapshot_term);
        let (loaded, repair) = match &state {
            Some(state) => {
                let loaded = load_state(state, &mut *machine);
                let repair = StateRepair::at_start(
                    loaded.as_ref().err(),
                    state,
                    &replica,
                    (truncated.0, is_sole_voter),
                );
                (loaded, repair)
            }
            None => (Ok((truncated.0, None, DedupTable::default())), StateRepair::default()),
        };
        let (applied, members, dedup_table) = if repair.is_corrupt() {
            (truncated.0, Some(ConfState::default()), DedupTable::default())
        } else {
            loaded?
        };
        // The tree of a new group does not contain an applied index yet.
        let applied = applied.max(truncated.0.min(BOOTSTRAP_INDEX));
        if applied < truncated.0 || applied > storage.last() {
            return Err(Error::corrupt(format!(
                "the state of Raft group {id} is that of entry {applied}, but its log holds entries {} to {}",
                truncated.0 + 1,
                storage.last()
            )));
        }
        storage.conf_state = match members {
            _ if applied < replica.recovered_from => Members::of([node]).to_conf(),
            members => members.unwrap_or_else(|| initial_members.clone()),
        };
        // The state was loaded from SSTs, so the batch of the last applied entry is in SSTs.
        let last_applied = entry_locations.iter().find(|location| location.index == applied).copied();
        let batches = last_applied.map(|last| AppliedBatch { lsn: Lsn(0), last }).into_iter().collect();
        // The commit index in the WAL may be too low, because the replica does not write each new commit index. But the
        // state contains only committed entries, so the commit index is at least `applied`.
        storage.hard_state.commit = storage.hard_state.commit.max(applied).min(storage.last());
        let core = RawNode::new(&config(node, applied, &settings), storage, &raft_logger())
            .map_err(|error| Error::corrupt(format!("Raft group {id} cannot start: {error}")))?;
        let next_generation = state.as_ref().map_or(0, LsmStateStore::next_generation);
        let shared = Arc::new(ReplicaShared::default());
        shared.generation.store(state.as_ref().map_or(0, LsmStateStore::generation), Ordering::Release);
        shared.memory_bytes.store(machine.memory_bytes(), Ordering::Relaxed);
        let mut group = RaftReplica {
            core,
            machine,
            shared,
            id,
            node,
            incarnation: start,
            recovered_from: replica.recovered_from,
            initial_members,
            pending: VecDeque::new(),
            forwarded_proposals: ForwardedProposals::new(node, start),
            reads: PendingReads::default(),
            read_confirmations: ReadConfirmations::default(),
            second_copy: SecondCopy::default(),
            clock: replica.clock,
            leases: Leases::default(),
            leader_notifications: LeaderNotifications::default(),
            raft_role: RaftRole::default(),
            pending_changes: Vec::new(),
            tick_state: TickState::new(replica.seed),
            dedup_table,
            proposed: DedupTable::default(),
            replica_values: Vec::new(),
            messages: Vec::new(),
            messages_after_sync: VecDeque::new(),
            vote_in: None,
            members_in: None,
            last_ready: 0,
            outgoing,
            persisting: 0,
            entry_locations,
            batches,
            applied,
            state,
            state_source: None,
            failed: None,
            failed_entry: None,
            truncated_state: truncated,
            written_truncated_state: truncated.0,
            truncated_state_lsn: base_at,
            is_writing_truncated_state: false,
            catch_up: CatchUp::default(),
            delayed: DelayedProposals::default(),
            settings,
            snapshot_transfer: SnapshotTransfer::new(replica.seed, &settings, next_generation),
            repair,
            copies: EntryCopies::default(),
            injected_bug: replica.injected_bug,
        };
        // The first batch must contain the members, because later batches contain them only when they change.
        group.save_members();
        group.set_timeout();
        replica.halting_entries.into_iter().for_each(|entry| group.halt_before(entry));
        // If this replica was the only member, and no later entry changes the members, then no other replica can have
        // been the last leader. Otherwise this replica may have promised its vote to another leader before the restart.
        let known = applied.max(replica.recovered_from);
        let last = group.core.store().last();
        let was_only_member = group.is_single() && !group.core.store().changes_members(known + 1, last);
        if !replica.known_nodes.is_empty() && !was_only_member {
            group.assume_earlier_support();
        }
        Ok(group)
    }

    /// Returns the tree with the state, for truncated states, snapshots and repairs.
    fn tree(&self) -> &LsmStateStore {
        self.state.as_ref().expect("a replica without a tree gets neither flushes nor chunks of snapshots")
    }

    /// Returns whether this replica is the only member of the group.
    pub fn is_single(&self) -> bool {
        let ConfState { learners, learners_next, .. } = &self.core.store().conf_state;
        self.is_sole_voter() && learners.is_empty() && learners_next.is_empty()
    }

    pub fn other_members(&self) -> impl Iterator<Item = NodeId> {
        others(&self.core.store().conf_state, self.node.0).into_iter().map(NodeId)
    }

    /// Returns the voters. In a joint configuration, these are the new ones.
    pub fn voters(&self) -> Vec<NodeId> {
        self.core.store().conf_state.voters.iter().copied().map(NodeId).collect()
    }

    /// Returns whether a node has a vote, in the old or the new members.
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.core.raft.prs().conf().voters().contains(node.0)
    }

    fn is_sole_voter(&self) -> bool {
        membership::is_sole_voter(&self.core.store().conf_state, self.node)
    }

    pub fn status(&self) -> ReplicaStatus {
        let raft = &self.core.raft;
        let conf = &self.core.store().conf_state;
        let leads = raft.state == StateRole::Leader;
        let progress = raft.prs().iter().filter(|_| leads);
        let mut matched: Vec<_> = progress.map(|(id, progress)| (NodeId(*id), progress.matched)).collect();
        matched.sort_unstable();
        ReplicaStatus {
            group: self.id,
            term: raft.term,
            leader: (raft.leader_id != raft::INVALID_ID).then_some(NodeId(raft.leader_id)),
            is_leader: leads,
            last_index: raft.raft_log.last_index(),
            commit_index: raft.raft_log.committed,
            applied_index: self.applied,
            members: Members::of_conf(conf),
            outgoing_voters: conf.voters_outgoing.iter().copied().map(NodeId).collect(),
            has_unsynced_members: self.members_in.is_some(),
            is_quiesced: self.tick_state.is_quiesced,
            match_indexes: matched,
            lagging: self.lagging_members(),
            is_corrupt: self.repair.is_corrupt(),
            halted_before: self.halted_before(),
            problem: self.machine.problem(),
            warning: self.machine.warning(),
        }
    }

    /// Returns the term and the vote, which a replica must never forget, even after a crash.
    pub fn term_and_vote(&self) -> (u64, u64) {
        (self.core.raft.term, self.core.raft.vote)
    }

    /// Starts an election if this replica is the only voter and has not promised its vote to another leader. The
    /// replica becomes the leader once its vote is durable.
    pub fn campaign_if_sole(&mut self) {
        if !self.is_sole_voter() || self.must_not_campaign_yet() {
            return;
        }
        // `campaign` fails only for a replica that cannot become leader, but the only voter always can.
        if let Err(error) = self.core.campaign() {
            tracing::warn!("cannot start an election: {error}");
        }
        self.set_timeout();
    }

    /// Returns whether this replica is the leader and the only voter, and has applied all entries that were committed
    /// before it became the leader.
    pub fn is_ready(&self) -> bool {
        self.shared.is_sole_leader.load(Ordering::Acquire)
    }

    /// Handles a message from another replica.
    pub fn step(&mut self, from: NodeId, message: GroupMessage) {
        match message {
            // The message is ignored, as if it were lost.
            GroupMessage::Raft(_) if self.is_restarting_raft() => {}
            GroupMessage::Raft(message) if self.ignores_while_empty(&message) => {}
            GroupMessage::Raft(message) => self.step_raft(from, *message),
            GroupMessage::Propose { id, entry } => {
                self.unquiesce();
                // The connection proves the identity of the sender, and a node may forward only its own proposals.
                if id.origin == from {
                    self.propose_forwarded(id, entry);
                }
            }
            GroupMessage::ChangeMembers { members } => {
                self.unquiesce();
                let members = Members::of_conf(&members);
                if members.is_valid() && self.core.raft.state == StateRole::Leader {
                    // The sender learns the result from its own replica, which applies the change.
                    let _ = self.propose_change(&members);
                }
            }
            GroupMessage::Quiesce { term, index } => self.on_quiesce(from, term, index),
            GroupMessage::Notification { number, note } => self.on_notification(from, number, note),
            GroupMessage::NotificationAck { number, answer } => {
                self.leader_notifications.answered(number, answer);
            }
            GroupMessage::Snapshot(message) => self.on_snapshot_message(from, message),
            GroupMessage::ForOwner { .. } => {}
        }
    }

    fn step_raft(&mut self, from: NodeId, mut message: Message) {
        // A quiesced leader stays quiesced when it receives late responses to its last heartbeats.
        if !self.tick_state.is_quiesced || message.msg_type != MessageType::MsgHeartbeatResponse {
            self.unquiesce();
        }
        message.from = from.0;
        message.to = self.node.0;
        let raft = &self.core.raft;
        let last = raft.raft_log.last_index();
        // The commit index in a leader's heartbeat is never higher than the last entry that this replica has
        // acknowledged. If the log ends before this index, the replica has lost an entry.
        if message.msg_type == MessageType::MsgHeartbeat && message.term >= raft.term && message.commit > last
        {
            self.failed = Some(Error::corrupt(format!(
                "the log of Raft group {} ends at entry {last}, but had entry {} before",
                self.id, message.commit
            )));
            return;
        }
        if message.msg_type == MessageType::MsgSnapshot && self.must_fetch_state_first(from, &message) {
            return self.on_snapshot_offer(from, message);
        }
        if message.msg_type == MessageType::MsgReadIndex {
            let Some(request) = message.entries.pop() else { return };
            return self.on_read_request(from, message.log_term, request.data);
        }
        if self.denies_vote(&message) {
            return;
        }
        // Only this leader has the entries that a lagging follower needs. The sender will ask again.
        if message.msg_type == MessageType::MsgTransferLeader
            && self.lagging_members().iter().any(|lag| lag.node != from)
        {
            return;
        }
        if message.msg_type == MessageType::MsgTimeoutNow && (self.is_installing() || self.is_halted()) {
            return;
        }
        if message.msg_type == MessageType::MsgHeartbeatResponse {
            self.on_heartbeat_answer(message.from, message.term, message.log_term);
            if !message.context.is_empty() {
                return self.on_probe_answer(&message);
            }
        }
        let header = (message.msg_type, message.from, message.term, message.log_term);
        // An error means that the message was late, or that its sender is not a member. Such messages are ignored.
        let _ = self.core.step(message);
        self.on_heartbeat(header);
        self.follow_learner(from);
        self.set_timeout();
        self.leave_joint_config();
    }

    /// Returns whether this replica is the leader, as far as it knows.
    pub fn is_leader(&self) -> bool {
        self.core.raft.state == StateRole::Leader
    }

    /// Returns the term if this replica is the leader, and has applied all entries of earlier terms.
    pub fn leading_term(&self) -> Option<u64> {
        let raft = &self.core.raft;
        // Only the only voter knows that all earlier entries are committed before an entry of its own term is.
        let index = self.applied + u64::from(self.is_single());
        let is_own = |index| raft.raft_log.match_term(index, raft.term);
        (self.is_leader() && (is_own(self.applied) || is_own(index))).then_some(raft.term)
    }

    pub fn applied_index(&self) -> u64 {
        self.applied
    }

    /// Reports the Raft role of this replica to the state machine, if the role has changed.
    fn notify_role_change(&mut self) {
        let role = match (self.is_leader(), self.is_single()) {
            (false, _) if self.core.raft.promotable() => RaftRole::Follower,
            (false, _) => RaftRole::Learner,
            (true, true) => RaftRole::Standalone,
            (true, false) => RaftRole::Leader,
        };
        if std::mem::replace(&mut self.raft_role, role) != role {
            self.machine.on_role_change(role);
        }
    }

    /// Called when this replica learns of a new leader, loses its leader, or becomes the leader itself.
    fn on_leader_change(&mut self) {
        self.notify_role_change();
        self.reset_catch_up();
        if self.core.raft.state != StateRole::Leader {
            // The next leader may still commit these entries.
            for pending in self.pending.drain(..) {
                pending.completion.complete(Err(Error::uncertain(
                    "the leader of the group has changed, and the next one may still commit this entry",
                )));
            }
        }
        if self.is_single() && self.forwarded_proposals.is_empty() {
            return;
        }
        self.proposed.clear();
        self.forwarded_proposals.send_again();
        self.forward_proposals();
        self.reads.ask_again();
        self.send_read_index();
        self.complete_pending_changes();
    }
}

/// Restores the state machine from its tree. Returns the index of the last applied entry, the members if the tree
/// contains them, and the last applied proposal of each node that has forwarded proposals.
fn load_state(
    state: &LsmStateStore,
    machine: &mut dyn StateMachine,
) -> Result<(u64, Option<ConfState>, DedupTable), Error> {
    let applied = state.applied()?;
    let members = state.replica_value(&MEMBERS_KEY)?;
    let members = members.map(|members| take_members(&mut Decoder::new(&members))).transpose()?;
    let dedup_table = DedupTable::load(state.replica_values(&forwarded_proposals::DEDUP_KEYS)?)?;
    machine.restore(Arc::new(state.clone()))?;
    Ok((applied, members, dedup_table))
}

fn config(node: NodeId, applied: u64, settings: &RaftSettings) -> Config {
    Config {
        id: node.0,
        applied,
        election_tick: leadership::ELECTION_TICKS.start,
        min_election_tick: leadership::ELECTION_TICKS.start,
        max_election_tick: leadership::ELECTION_TICKS.end,
        heartbeat_tick: 2,
        check_quorum: true,
        pre_vote: true,
        max_size_per_msg: settings.message_bytes,
        max_inflight_msgs: settings.messages_in_flight,
        max_uncommitted_size: settings.max_uncommitted_bytes,
        max_committed_size_per_ready: 4 << 20,
        ..Config::default()
    }
}

/// Returns a logger that discards all messages. The `raft` crate logs every change of role through `slog`, but metrics
/// and the replica's status already show these changes.
fn raft_logger() -> slog::Logger {
    slog::Logger::root(slog::Discard, slog::o!())
}
