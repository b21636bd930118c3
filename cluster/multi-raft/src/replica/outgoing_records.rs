//! Returns the records of a replica for the WAL, and holds messages until these records are durable.
//!
//! The hard state and the entries of each `Ready` become records, in this order. When the last of these records is
//! durable, the whole `Ready` is durable. If the WAL has no space for a record, it rejects the record. The replica then
//! takes no further `Ready` from the `raft` crate, and rejects proposals as busy. Later, the replica offers the same
//! record to the WAL again, so the records always keep their order.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use core_types::{Error, Lsn, NodeId, is_injected};
use raft::{
    StateRole,
    eraftpb::{HardState, Message, MessageType},
};

use super::{EntryLocation, RaftReplica, message::GroupMessage, message_batching::merge};
use crate::{
    settings::InjectedBug,
    wal_records::{RaftRecord, encode_entry_heads},
};

/// Maximum number of bytes that the WAL adds to a record.
const RECORD_BYTES: usize = 20;

/// A record for the WAL.
pub(super) struct OutgoingRecord {
    /// The encoded [`RaftRecord`], without the data of a [`Content::Entry`].
    pub(super) record: Bytes,
    pub(super) content: Content,
    /// Event to report when the record is durable, if there is one.
    pub(super) durable_effect: Option<DurableEffect>,
}

impl OutgoingRecord {
    /// Returns the bytes of the record. The data of an entry is a part of its own, which saves a copy.
    pub(super) fn parts(&self) -> [&[u8]; 2] {
        match &self.content {
            Content::Entry { data, .. } => [&self.record, data],
            _ => [&self.record, &[]],
        }
    }
}

/// Describes a record whose LSN the replica must remember.
pub(super) enum Content {
    Entry { index: u64, term: u64, data: Bytes },
    EntryCopy { index: u64, term: u64 },
    InstalledSnapshot,
    Other,
}

/// Event that the caller must report to the replica when a record is durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DurableEffect {
    /// All records of the `Ready` with this number are durable.
    Ready(u64),
    /// A truncated state record is durable.
    TruncatedState,
    /// Copies of entries are durable, together with their end record.
    Copies,
    /// Nothing to report to the replica. But the WAL may now have space for a record that it has rejected before.
    Nothing,
}

impl RaftReplica {
    /// Processes the output of the `raft` crate, and returns how many outgoing records the next append has: as many as
    /// fit into `bytes` bytes, but at least one if there is any. A record with a `durable_effect` is always the last one.
    pub(super) fn prepare_records(&mut self, bytes: usize) -> usize {
        self.offer_snapshot();
        self.take_readies();
        if self.is_restarting_raft() {
            self.restart_raft();
            self.take_readies();
        }
        self.send_probe();
        let mut count = 0;
        let mut sum = 0;
        for outgoing in &self.outgoing {
            sum += outgoing.parts().iter().map(|part| part.len()).sum::<usize>() + RECORD_BYTES;
            if count > 0 && sum > bytes {
                break;
            }
            count += 1;
            if outgoing.durable_effect.is_some() {
                break;
            }
        }
        count
    }

    /// Takes `Ready`s until one of them has records.
    fn take_readies(&mut self) {
        while self.outgoing.is_empty() && self.core.has_ready() {
            self.take_ready();
        }
    }

    fn take_ready(&mut self) {
        let mut ready = self.core.ready();
        let number = ready.number();
        for state in ready.take_read_states() {
            self.read_confirmed(&state.request_ctx, state.index);
        }
        let committed = ready.take_committed_entries();
        let entries = ready.take_entries();
        if !ready.snapshot().is_empty() {
            // The entries of this `Ready` follow the snapshot.
            let metadata = ready.snapshot().get_metadata();
            self.core.mut_store().reset_to(metadata.index, metadata.term);
        }
        let count = entries.len() as u64;
        let first_replaced =
            entries.first().map(|entry| entry.index).filter(|index| *index <= self.core.store().last());
        assert!(
            first_replaced.is_none_or(|index| index > self.applied),
            "an applied entry is never replaced"
        );
        self.core.mut_store().append(entries);
        let postponed = ready
            .hs()
            .and_then(|new| self.save_hard_state(new.clone(), number, ready.must_sync(), first_replaced));
        if !ready.snapshot().is_empty() {
            self.members_in = Some(number);
            self.install(ready.snapshot().get_metadata(), number);
        }
        let store = self.core.store();
        let written = encode_entry_heads(store.entries_from(store.last() + 1 - count));
        self.outgoing.extend(written.map(|(record, entry)| OutgoingRecord {
            record,
            content: Content::Entry { index: entry.index, term: entry.term, data: entry.data.clone() },
            durable_effect: None,
        }));
        self.outgoing.extend(postponed);
        let immediate = ready.take_messages();
        let dependent = ready.take_persisted_messages();
        let moved = ready.ss().is_some();
        self.core.advance_append_async(ready);
        self.last_ready = number;
        if count > 0 {
            self.await_second_copy(number);
        }
        self.send_or_hold(number, immediate, dependent);
        if moved {
            self.on_leader_change();
        }
        self.apply(committed);
        if let Some(last) = self.outgoing.back_mut() {
            last.durable_effect = Some(DurableEffect::Ready(number));
            self.persisting += 1;
            if is_injected!(self.injected_bug, InjectedBug::LeaderCountsEarly) {
                self.core.on_persist_ready(number);
            }
        } else if self.persisting == 0 {
            self.durable(number);
        }
        // Otherwise an earlier `Ready` is not durable yet. The `raft` crate requires that `Ready`s are reported in
        // order, so this `Ready` is reported together with the last earlier one that has records.
    }

    /// Stores the hard state in memory, and writes it to the WAL if the replica would need it after a restart.
    /// `first_replaced` is the index from which on this `Ready` replaces entries. Returns a record that must follow them.
    fn save_hard_state(
        &mut self,
        hard_state: HardState,
        number: u64,
        must_sync: bool,
        first_replaced: Option<u64>,
    ) -> Option<OutgoingRecord> {
        let before = std::mem::replace(&mut self.core.mut_store().hard_state, hard_state.clone());
        assert!(hard_state.term >= before.term, "the term never falls");
        assert!(
            hard_state.term > before.term || [raft::INVALID_ID, hard_state.vote].contains(&before.vote),
            "a replica votes once in a term"
        );
        debug_assert!(hard_state.commit <= self.core.store().last(), "the log has all committed entries");
        // A new commit index alone is usually not written, because a later leader determines the commit index again.
        // The commit index is written if one of the newly committed entries changes the members. After a restart,
        // the replica needs the right members for elections: if its log also contains the next change, the replica must
        // know that the previous change is committed. A leader knows whether there can be such an entry (`maybe`).
        let from = before.commit + 1;
        let to = hard_state.commit;
        let raft = &self.core.raft;
        let maybe = raft.state != StateRole::Leader || raft.pending_conf_index >= from;
        let changes_members = maybe && self.core.store().changes_members(from, to);
        if changes_members {
            self.members_in = Some(number);
        }
        // A node that restarts without a majority checks its clients against its own catalog. That catalog must not
        // lose a revocation or a demand for logins which the node has obeyed before. A sole voter commits its whole log again.
        let changes_catalog = self.id == api::CATALOG_GROUP
            && from <= to
            && !self.is_sole_voter()
            && !is_injected!(self.injected_bug, InjectedBug::RingForgotten);
        let must_sync = must_sync || changes_members || changes_catalog;
        if !must_sync || is_injected!(self.injected_bug, InjectedBug::VoteNotPersisted) {
            return None;
        }
        if (before.term, before.vote) != (hard_state.term, hard_state.vote) {
            self.vote_in = Some(number);
        }
        let record_of = |commit| OutgoingRecord {
            record: RaftRecord::HardState(HardState { commit, ..hard_state.clone() }).encode(),
            content: Content::Other,
            durable_effect: None,
        };
        // A crash may keep this record and lose the new entries. The replaced entries must not count as committed then.
        let unreplaced = first_replaced.map_or(to, |index| to.min(index - 1));
        self.outgoing.push_back(record_of(unreplaced));
        (unreplaced < to).then(|| record_of(to))
    }

    /// Sends the `immediate` messages, and holds the `dependent` ones until the `Ready` with this `number` is durable.
    /// Only a leader has immediate messages. They are held as well if the leader's vote for itself is not durable yet,
    /// which happens only if the leader is the only voter. Without this rule, the replica might forget in a crash that
    /// it was leader, and then send different entries to its learners in the same term.
    fn send_or_hold(&mut self, number: u64, immediate: Vec<Message>, dependent: Vec<Message>) {
        if immediate.is_empty() && dependent.is_empty() {
            return;
        }
        let hold_all = self.vote_in.is_some();
        for message in immediate {
            if hold_all {
                self.messages_after_sync.push_back((number, message));
            } else {
                self.queue_message(message);
            }
        }
        for message in dependent {
            let early = is_injected!(self.injected_bug, InjectedBug::AckBeforeFsync)
                && message.msg_type == MessageType::MsgAppendResponse;
            if early || self.may_precede_sync(&message) {
                self.queue_message(message);
            } else {
                self.messages_after_sync.push_back((number, message));
            }
        }
    }

    /// Returns whether a follower may send `message` while its entries are not durable yet.
    ///
    /// The answer to a heartbeat acknowledges no entry. If it waited, one slow sync on the followers would make the leader step down.
    /// It still waits for a vote or a membership change, because the leader trusts its term and its commit index.
    fn may_precede_sync(&self, message: &Message) -> bool {
        message.msg_type == MessageType::MsgHeartbeatResponse
            && self.vote_in.is_none()
            && self.members_in.is_none()
    }

    /// Adds a message to the messages that can be sent now, or merges it with the previous message to the same replica.
    pub(super) fn queue_message(&mut self, mut message: Message) {
        debug_assert!(message.to != self.node.0, "a replica sends nothing to itself");
        self.stamp(&mut message);
        let to = NodeId(message.to);
        let before = self.messages.iter_mut().rev().find(|(other, _)| *other == to);
        let left = match before {
            Some((_, GroupMessage::Raft(before))) => merge(before, message, self.settings.message_bytes),
            _ => Some(message),
        };
        self.messages.extend(left.map(|message| (to, GroupMessage::Raft(Box::new(message)))));
    }

    /// Returns the messages that can be sent now.
    pub fn take_messages(&mut self) -> std::vec::Drain<'_, (NodeId, GroupMessage)> {
        self.messages.drain(..)
    }

    /// Called when the WAL has accepted the first `count` outgoing records. `lsn` is the LSN of the first record.
    pub(super) fn on_records_accepted(&mut self, lsn: Lsn, count: usize) {
        self.shared.stalled.store(false, Ordering::Release);
        for nth in 0..count as u64 {
            self.record_location(Lsn(lsn.0 + nth));
        }
    }

    /// Removes the first outgoing record, because the WAL has stored it at `lsn`.
    fn record_location(&mut self, lsn: Lsn) {
        let Some(outgoing) = self.outgoing.pop_front() else { return };
        match outgoing.content {
            Content::Entry { index, term, .. } => {
                // A new entry replaces all old entries from its index on.
                while self.entry_locations.pop_back_if(|location| location.index >= index).is_some() {}
                self.entry_locations.push_back(EntryLocation { index, term, lsn });
            }
            Content::EntryCopy { index, term } => self.copies.on_accepted(EntryLocation { index, term, lsn }),
            Content::InstalledSnapshot => self.truncated_state_lsn = lsn,
            Content::Other => {}
        }
    }

    /// Called when the WAL has no space for the first outgoing record.
    /// `disk_is_full` says that there will be no space until other files on the disk are deleted.
    pub(super) fn on_record_rejected(&mut self, error: &Error, disk_is_full: bool) {
        if !self.shared.stalled.swap(true, Ordering::AcqRel) {
            tracing::warn!("the log refused a record of a Raft group: {error}");
        }
        // Reads may wait for the first entry of this term, which cannot be written now. These reads fail at once, so
        // that a node that starts with a full disk reports the error.
        if disk_is_full {
            self.reads.fail(error);
        }
    }

    /// Called when all records of the `Ready` with this `number` are durable.
    pub(super) fn on_ready_durable(&mut self, number: u64) {
        self.persisting -= 1;
        // If no `Ready` with records is left, all later `Ready`s have no records, so they are complete as well.
        self.durable(if self.persisting == 0 { self.last_ready } else { number });
    }

    /// Called when all `Ready`s up to this `number` are durable.
    fn durable(&mut self, number: u64) {
        debug_assert!(number <= self.last_ready, "only a `Ready` that was taken becomes durable");
        self.on_own_copy(number);
        self.on_install_durable(number);
        self.vote_in.take_if(|vote_in| *vote_in <= number);
        self.members_in.take_if(|members_in| *members_in <= number);
        while let Some((_, message)) = self.messages_after_sync.pop_front_if(|(held, _)| *held <= number) {
            self.queue_message(message);
        }
    }
}
