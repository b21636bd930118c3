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
use std::{cell::Cell, sync::atomic::Ordering};

use super::{EntryId, EntryLocation, RaftReplica};
use crate::{state_store::REPLICA_PREFIX, wal_records::put_members};

/// A batch of applied entries. Their changes were written to the tree together.
pub(super) struct AppliedBatch {
    /// LSN of the first entry. The WAL must keep all records from this LSN on until SSTs contain the batch.
    pub(super) lsn: Lsn,
    pub(super) last: EntryLocation,
}

/// Key under which the state machine's tree contains the members of the group.
pub const MEMBERS_KEY: [u8; 2] = [REPLICA_PREFIX, 1];

/// Data for which a debug build panics, if tests have asked for a panic at the place `apply`.
const INJECTED_PANIC_DATA: &[u8] = b"panic-in-apply";

thread_local! {
    /// The last entry that this thread has passed to a state machine, until its batch is finished.
    static APPLYING: Cell<Option<EntryId>> = const { Cell::new(None) };
}

/// Returns the entry that a state machine applies on this thread. A panic hook uses it to name the cause of a panic.
pub fn entry_being_applied() -> Option<EntryId> {
    APPLYING.get()
}

impl RaftReplica {
    /// Applies the committed entries of one `Ready`.
    pub(super) fn apply(&mut self, committed: Vec<Entry>) {
        if self.failed.is_some() || self.is_state_unusable() {
            // The entries stay in the log, and are applied later: after a restart, a snapshot or a skipped entry.
            return;
        }
        let (Some(first), Some(last)) = (committed.first(), committed.last()) else { return };
        let first = first.index;
        let &Entry { index: last, term, .. } = last;
        let mut changes = StateChanges::new();
        for entry in committed {
            if let Err(error) = self.apply_one(&entry, &mut changes) {
                self.failed_entry = APPLYING.take().filter(|failed| failed.index == entry.index);
                return self.on_state_error(error);
            }
        }
        self.machine.finish_batch(&mut changes);
        self.write_changes(first, (last, term), &mut changes);
        APPLYING.set(None);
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
        debug_assert_eq!(batch.last.term, term, "the WAL has the entry that was applied");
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

    /// Passes an entry to the state machine, and returns the result for its proposer.
    pub(super) fn apply_to_machine(
        &mut self,
        entry: &Entry,
        changes: &mut StateChanges,
    ) -> Result<Bytes, Error> {
        APPLYING.set(Some(EntryId { group: self.id, index: entry.index, term: entry.term }));
        runtime::panics::inject_if("apply", || {
            entry.data.windows(INJECTED_PANIC_DATA.len()).any(|bytes| bytes == INJECTED_PANIC_DATA)
        });
        self.machine.apply(entry.index, &entry.data, changes)
    }

    fn apply_one(&mut self, entry: &Entry, changes: &mut StateChanges) -> Result<(), Error> {
        assert_eq!(entry.index, self.applied + 1, "each entry is applied once, in the order of the log");
        debug_assert!(entry.index <= self.core.raft.raft_log.committed, "only committed entries are applied");
        self.applied = entry.index;
        match entry.entry_type {
            // The first entry of each leader is empty, and so is a skipped entry.
            EntryType::EntryNormal if entry.data.is_empty() && entry.context.is_empty() => Ok(()),
            EntryType::EntryNormal if entry.context.is_empty() => {
                self.before_apply(entry);
                let result = self.apply_to_machine(entry, changes)?;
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
