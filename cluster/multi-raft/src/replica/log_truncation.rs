//! Removes entries that are no longer needed, from the WAL and from memory.
//!
//! The WAL can drop entries when SSTs contain their changes and a truncated state record says so. Entries are removed
//! from memory when all members have them, or when they exceed a limit. A leader keeps those that [followers need](super::catch_up).

use core_types::{Lsn, is_injected};

use super::{Content, DurableEffect, OutgoingRecord, RaftReplica};
use crate::wal_records::{RaftRecord, TruncatedState};

impl RaftReplica {
    /// Called when SSTs contain all changes up to the LSN `flushed` in the tree of `generation`. If SSTs now contain
    /// the changes of further entries, writes a truncated state record. Ignores the tree of another generation than the
    /// current one, because the current tree may have the changes of the same entries only in memory.
    pub fn on_flushed(&mut self, generation: u64, flushed: Lsn) {
        if generation != self.tree().generation() {
            return;
        }
        let mut moved = false;
        while let Some(batch) = self.batches.pop_front_if(|batch| batch.lsn <= flushed) {
            debug_assert!(batch.last.index > self.truncated_state.0, "batches reach SSTs in order");
            self.truncated_state = (batch.last.index, batch.last.term);
            moved = true;
        }
        if moved {
            self.write_truncated_state();
        }
    }

    /// Called when the WAL is to drop all records before `floor`. Writes the truncated state record again if the last
    /// one is before `floor`. A replica that is halted or has no leader also writes its entries again, because it may
    /// never apply them.
    pub fn rewrite_records_before(&mut self, floor: Lsn) {
        let copies_entries = (self.is_halted()
            || (self.core.raft.leader_id == raft::INVALID_ID && !self.is_state_unusable()))
            && self.truncated_state.0 == self.applied
            && !self.is_writing_truncated_state
            && self.first_unapplied_lsn().is_some_and(|lsn| lsn < floor);
        if copies_entries {
            self.copy_entries(self.applied + 1, None);
        }
        if (copies_entries || self.truncated_state_lsn < floor) && self.truncated_state.0 > 0 {
            self.write_truncated_state();
        }
    }

    fn write_truncated_state(&mut self) {
        if std::mem::replace(&mut self.is_writing_truncated_state, true) {
            return;
        }
        assert!(self.truncated_state.0 <= self.applied, "the WAL keeps each entry that is not applied");
        let record = RaftRecord::TruncatedState(self.truncated_state_at(self.truncated_state));
        self.written_truncated_state = self.truncated_state.0;
        let completes = Some(DurableEffect::TruncatedState);
        self.outgoing.push_back(OutgoingRecord {
            record: record.encode(),
            content: Content::Other,
            durable_effect: completes,
        });
    }

    /// Returns the content of a truncated state record for the state after entry `index`, whose term is `term`.
    pub(super) fn truncated_state_at(&self, (index, term): (u64, u64)) -> TruncatedState {
        TruncatedState {
            index,
            term,
            members: self.initial_members.clone(),
            hard_state: self.core.store().hard_state.clone(),
            generation: self.tree().generation(),
            is_sole_voter: self.is_sole_voter(),
        }
    }

    /// Called when the truncated state record at `lsn` is durable. Returns the LSN up to which the WAL can drop the
    /// records of the group.
    pub(super) fn on_truncated_state_durable(&mut self, lsn: Lsn) -> Lsn {
        self.is_writing_truncated_state = false;
        self.truncated_state_lsn = self.truncated_state_lsn.max(lsn);
        self.repaired();
        while self
            .entry_locations
            .pop_front_if(|location| location.index <= self.written_truncated_state)
            .is_some()
        {}
        let first = self.entry_locations.front().map_or(lsn, |location| location.lsn.min(lsn));
        if self.truncated_state.0 > self.written_truncated_state {
            // The changes of more entries have reached SSTs since the record was written.
            self.write_truncated_state();
        }
        Lsn(first.0 - 1)
    }

    /// Removes applied entries from memory: entries that all members have, and old entries that no follower waits for.
    pub(super) fn trim_memory(&mut self, applied_term: u64) {
        let applied = self.applied;
        if self.is_single() {
            // There is no other member that could need the entries.
            self.core.mut_store().compact(applied, applied_term);
            return;
        }
        if self.truncates_past_followers() {
            self.core.mut_store().forget(applied);
            return;
        }
        let raft = &self.core.raft;
        if raft.state == raft::StateRole::Leader {
            let all_have = raft.prs().iter().map(|(_, progress)| progress.matched).min().unwrap_or(applied);
            self.core.mut_store().forget(all_have.min(applied));
        }
        if self.exceeds_retention() {
            self.forget_old_entries(self.needed_after(|_| true));
        }
    }

    pub(super) fn exceeds_retention(&self) -> bool {
        let (entries, bytes) = self.core.store().size();
        entries > self.settings.retained_entries || bytes > self.settings.retained_bytes
    }

    /// Removes the oldest applied entries while they exceed a limit, but none after the index `needed_after`.
    pub(super) fn forget_old_entries(&mut self, needed_after: u64) {
        while self.exceeds_retention() && self.core.store().first() <= needed_after.min(self.applied) {
            let store = self.core.mut_store();
            store.forget(store.first());
        }
    }

    pub(super) fn truncates_past_followers(&self) -> bool {
        is_injected!(self.injected_bug, crate::settings::InjectedBug::TruncatePastFollower)
    }
}
