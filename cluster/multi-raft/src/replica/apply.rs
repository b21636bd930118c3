//! Applies committed entries to the state machine, in the order of the log, and writes the changes to its tree.
//!
//! The changes of all entries of one `Ready` are written to the tree in one batch. The batch also contains the index of
//! the last entry, and new values of the members and of the last forwarded proposals. So the state in SSTs always
//! matches the applied index that is stored with it.

use api::StateChanges;
use bytes::Bytes;
use core_types::{Encoder, Error, Lsn};
use raft::{
    StateRole,
    eraftpb::{Entry, EntryType},
};
use std::sync::atomic::Ordering;

use super::{EntryLocation, RaftReplica};
use crate::{state_store::REPLICA_PREFIX, wal_records::put_members};

/// A batch of applied entries. Their changes were written to the tree together.
pub(super) struct AppliedBatch {
    /// LSN of the first entry. The WAL must keep all records from this LSN on until SSTs contain the batch.
    pub(super) lsn: Lsn,
    pub(super) last: EntryLocation,
}

/// Key under which the state machine's tree contains the members of the group.
pub const MEMBERS_KEY: [u8; 2] = [REPLICA_PREFIX, 1];

impl RaftReplica {
    /// Applies the committed entries of one `Ready`.
    pub(super) fn apply(&mut self, committed: Vec<Entry>) {
        if self.failed.is_some() || self.is_state_corrupt() {
            // The entries stay in the log, and are applied later: after a restart, or when a snapshot has replaced the
            // corrupt state.
            return;
        }
        let (Some(first), Some(last)) = (committed.first(), committed.last()) else { return };
        let (first, last, term) = (first.index, last.index, last.term);
        let mut changes = StateChanges::new();
        for entry in committed {
            if let Err(error) = self.apply_one(&entry, &mut changes) {
                return self.on_state_error(error);
            }
        }
        self.machine.finish_batch(&mut changes);
        self.write_changes(first, (last, term), &mut changes);
        self.core.advance_apply_to(last);
        self.shared.memory_bytes.store(self.machine.memory_bytes(), Ordering::Relaxed);
        let raft = &self.core.raft;
        let leading = self.is_sole_voter() && raft.state == StateRole::Leader && raft.term == term;
        self.shared.is_sole_leader.store(leading, Ordering::Release);
        self.leave_joint_config();
        self.trim_memory(term);
        self.complete_reads(last);
        self.send_read_index();
        self.forward_proposals();
        self.complete_pending_changes();
    }

    /// Writes the changes of the entries from `first` to `last` to the tree. The proposals may already have been
    /// answered, which is safe because the WAL contains the entries durably.
    fn write_changes(&mut self, first: u64, (last, term): (u64, u64), changes: &mut StateChanges) {
        let Some(state) = &self.state else { return self.advance_checkpoint(last, term) };
        let location = |index| {
            let nth = self.entry_locations.partition_point(|location| location.index < index);
            let location = self.entry_locations.get(nth).filter(|location| location.index == index);
            *location.expect("the location of an entry is known until a truncated state covers it")
        };
        let batch = AppliedBatch { lsn: location(first).lsn, last: location(last) };
        self.dedup_table.take_changed(&mut self.replica_values);
        if let Err(error) = state.write(batch.lsn, last, changes, &mut self.replica_values) {
            self.failed = Some(error);
        }
        self.batches.push_back(batch);
    }

    /// Adds the members to the values that are written with the next batch.
    pub(super) fn save_members(&mut self) {
        let mut out = Encoder::new();
        put_members(&mut out, &self.core.store().conf_state);
        self.replica_values.push((Bytes::from_static(&MEMBERS_KEY), out.into_vec().into()));
    }

    fn apply_one(&mut self, entry: &Entry, changes: &mut StateChanges) -> Result<(), Error> {
        self.applied = entry.index;
        match entry.entry_type {
            // The first entry of each leader is empty.
            EntryType::EntryNormal if entry.data.is_empty() => Ok(()),
            EntryType::EntryNormal if entry.context.is_empty() => {
                self.before_apply(entry);
                let result = self.machine.apply(entry.index, &entry.data, changes)?;
                self.answer(entry, result);
                Ok(())
            }
            EntryType::EntryNormal => self.apply_forwarded(entry, changes),
            // This node was later recovered from the loss of a majority, and is now the only member. So it ignores
            // earlier changes of the members.
            _ if entry.index < self.recovered_from => Ok(()),
            EntryType::EntryConfChange | EntryType::EntryConfChangeV2 => self.apply_change(&entry.context),
        }
    }
}
