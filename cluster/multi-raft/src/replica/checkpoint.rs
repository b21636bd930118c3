//! Runs a replica whose state is not in an LSM tree. Its owner stores the state together with a [`Checkpoint`].
//!
//! Such a replica writes no truncated states, and transfers no snapshots. The leader's `MsgSnapshot` only tells a follower
//! that it is too far behind. The follower's owner then fetches the state, stores it, and creates the replica again.
//!
//! A replica without any entry does not vote. Its node may have had a replica of the group before, and has deleted it.

use api::StateMachine;
use core_types::{DecodeError, Decoder, Encoder, Error, Lsn, NodeId};
use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Message, MessageType};

use super::{RaftReplica, RecoveredReplica, ReplicaConfig, membership::Members};
use crate::wal_records::{
    BOOTSTRAP_INDEX, BOOTSTRAP_TERM, RaftRecord, bootstrap_hard_state, put_hard_state, put_members,
    take_hard_state, take_members,
};

/// Number of terms that a replica skips when it continues alone. The lost replicas may have been in later terms.
const SKIPPED_TERMS: u64 = 1000;

/// The Raft state at the last applied entry. A replica continues from it after a restart. The default is the checkpoint
/// of a replica that waits for the leader of an existing group.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Checkpoint {
    index: u64,
    term: u64,
    members: ConfState,
    hard_state: HardState,
    /// The entries after `index`, if the WAL need not keep them.
    entries: Vec<Entry>,
}

impl Checkpoint {
    /// Returns the checkpoint of a new group.
    pub fn initial(members: &Members) -> Checkpoint {
        let members = members.to_conf();
        let hard_state = bootstrap_hard_state();
        Checkpoint { index: BOOTSTRAP_INDEX, term: BOOTSTRAP_TERM, members, hard_state, entries: Vec::new() }
    }

    /// Returns the index of the last applied entry.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Makes `node` the only member, after the permanent loss of a majority. It will commit all entries that it has.
    pub fn with_only_member(mut self, node: NodeId) -> Checkpoint {
        for entry in self.entries.iter_mut().filter(|entry| entry.entry_type != EntryType::EntryNormal) {
            *entry = Entry { index: entry.index, term: entry.term, ..Entry::default() };
        }
        let index = self.index.max(BOOTSTRAP_INDEX);
        let term = self.term.max(BOOTSTRAP_TERM);
        let hard_state =
            HardState { term: self.hard_state.term + SKIPPED_TERMS, commit: index, ..Default::default() };
        Checkpoint { index, term, members: Members::of([node]).to_conf(), hard_state, ..self }
    }

    pub fn encode(&self, out: &mut Encoder) {
        out.varint(self.index);
        out.varint(self.term);
        put_members(out, &self.members);
        put_hard_state(out, &self.hard_state);
        out.list(&self.entries, |out, entry| out.bytes(&RaftRecord::Entry(entry.clone()).encode()));
    }

    pub fn decode(reader: &mut Decoder<'_>) -> Result<Checkpoint, DecodeError> {
        let index = reader.varint("applied index")?;
        let term = reader.varint("applied term")?;
        let members = take_members(reader)?;
        let hard_state = take_hard_state(reader)?;
        let entries = reader.list("entries", |reader| match RaftRecord::decode(reader.bytes("entry")?)? {
            RaftRecord::Entry(entry) => Ok(entry),
            _ => Err(DecodeError("entry")),
        })?;
        Ok(Checkpoint { index, term, members, hard_state, entries })
    }
}

/// Returns whether a replica without entries must not handle `message`, because its node may have deleted a replica with some.
pub(super) fn needs_earlier_entries(message: &Message) -> bool {
    match message.msg_type {
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => true,
        // The sender means the deleted replica.
        MessageType::MsgHeartbeat => message.commit > 0 || !message.context.is_empty(),
        _ => false,
    }
}

impl RaftReplica {
    /// Creates a replica whose `machine` has the state of `checkpoint`. `records` are the records of the group in the WAL
    /// that the checkpoint does not replace.
    ///
    /// # Errors
    /// `Corrupt` if entries are missing between the checkpoint and the records.
    pub fn from_checkpoint(
        config: ReplicaConfig,
        machine: Box<dyn StateMachine>,
        checkpoint: Checkpoint,
        records: Vec<(Lsn, RaftRecord)>,
    ) -> Result<RaftReplica, Error> {
        let Checkpoint { index, term, members, hard_state, entries } = checkpoint;
        let mut recovered =
            RecoveredReplica { initial_members: members, has_truncated_state: true, ..Default::default() };
        recovered.storage.offers_no_state = true;
        recovered.storage.hard_state = hard_state;
        recovered.storage.compact(index, term);
        let entries = entries.into_iter().map(|entry| (Lsn(0), RaftRecord::Entry(entry)));
        for (lsn, record) in entries.chain(records) {
            let known = &recovered.storage.hard_state;
            // The checkpoint may be newer than a record that the WAL got later.
            let is_outdated = matches!(&record, RaftRecord::HardState(hard_state)
                if (hard_state.term, hard_state.vote != 0) < (known.term, known.vote != 0));
            if !is_outdated {
                recovered.visit(lsn, record)?;
            }
        }
        let recovered = recovered.check(config.group)?;
        RaftReplica::with_tree(config, machine, recovered, None)
    }

    /// Returns the checkpoint for the present state of the state machine. The WAL must keep the unapplied entries.
    pub fn checkpoint(&self) -> Checkpoint {
        let store = self.core.store();
        let (index, term) = self.truncated_state;
        // Later entries may be committed, but the WAL may still have other entries at their indexes.
        let hard_state = HardState { commit: index, ..store.hard_state.clone() };
        Checkpoint { index, term, members: store.conf_state.clone(), hard_state, entries: Vec::new() }
    }

    /// Returns a checkpoint that also contains the unapplied entries. It replaces all records in the WAL.
    pub fn checkpoint_with_entries(&self) -> Checkpoint {
        let store = self.core.store();
        let entries = store.entries_from(self.applied + 1).cloned().collect();
        Checkpoint { entries, hard_state: store.hard_state.clone(), ..self.checkpoint() }
    }

    /// Returns the LSN of the first entry that is not applied yet. It is 0 if the entry is from a checkpoint.
    pub fn first_unapplied_lsn(&self) -> Option<Lsn> {
        self.entry_locations.front().map(|location| location.lsn)
    }

    /// Returns the leader that has told this replica to fetch its state, once.
    pub fn take_state_source(&mut self) -> Option<NodeId> {
        self.state_source.take()
    }

    /// Returns the checkpoint with which this replica can continue from the state of another one. Returns `None` if its
    /// own log already leads to this state, and it can apply these entries.
    pub fn adapt_checkpoint(&self, other: &Checkpoint) -> Option<Checkpoint> {
        let raft = &self.core.raft;
        let index = other.index;
        let term = other.term;
        let is_in_log = index <= raft.raft_log.committed || raft.raft_log.match_term(index, term);
        if is_in_log && !(self.is_halted() && index >= self.least_state()) {
            return None;
        }
        // The replica may have acknowledged the later entries, so it must keep them.
        let entries = self.core.store().entries_from(index + 1).filter(|_| is_in_log).cloned().collect();
        let vote = if raft.term >= term { raft.vote } else { raft::INVALID_ID };
        let hard_state = HardState { term: raft.term.max(term), vote, commit: index, ..HardState::default() };
        Some(Checkpoint { index, term, members: other.members.clone(), hard_state, entries })
    }

    /// Tells `leader` that the state from it is durable here, so that it sends the next entries.
    pub fn acknowledge_state(&mut self, leader: NodeId) {
        let term = self.core.raft.term;
        let index = self.applied;
        let msg_type = MessageType::MsgAppendResponse;
        self.queue_message(Message {
            msg_type,
            to: leader.0,
            term,
            index,
            commit: index,
            ..Message::default()
        });
    }

    /// Limits the applied entries that stay in memory for followers, in bytes.
    pub fn limit_retained_bytes(&mut self, bytes: usize) {
        self.settings.retained_bytes = bytes;
        self.trim_memory(self.truncated_state.1);
    }

    /// Returns whether this replica has no entry yet, and so must ignore `message`.
    pub(super) fn ignores_while_empty(&self, message: &Message) -> bool {
        self.state.is_none() && self.applied == 0 && needs_earlier_entries(message)
    }

    /// Records that the state in memory contains the entries up to `index`, whose term is `term`.
    pub(super) fn advance_checkpoint(&mut self, index: u64, term: u64) {
        while self.entry_locations.pop_front_if(|location| location.index <= index).is_some() {}
        self.replica_values.clear();
        self.truncated_state = (index, term);
    }
}
