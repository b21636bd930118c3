//! Keeps the recent log entries of a Raft group in memory, where the `raft` crate reads them.
//!
//! The durable copy of the log is in the write-ahead log (WAL), which is read only at startup. Entries are removed from
//! memory when all members have them, or when the entries kept for followers that lag behind exceed a limit. The `raft`
//! crate treats removed entries as if a snapshot had replaced them.

use std::{cell::Cell, collections::VecDeque};

use raft::{
    GetEntriesContext, RaftState, Storage, StorageError,
    eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot},
};

/// Limits how far compaction shrinks the queue of entries: its capacity stays at least twice this number.
const KEPT_SLOTS: usize = 4_096;

/// The log entries in memory and the hard state of one Raft group.
#[derive(Debug, Default)]
pub struct RaftStorage {
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// Members of the group, as of the last applied entry.
    pub(crate) conf_state: ConfState,
    /// Index of the last entry that was removed from memory, or 0 if there is none.
    pub snapshot_index: u64,
    /// Term of the entry at `snapshot_index`.
    pub(crate) snapshot_term: u64,
    /// All entries after `snapshot_index`, without gaps.
    entries: VecDeque<Entry>,
    /// Approximate size of the entries, in bytes.
    bytes: usize,
    /// Approximate size of all entries that [`RaftStorage::compact`] has removed, in bytes.
    pub(crate) compacted_bytes: u64,
    /// Snapshot that the `raft` crate may offer to followers that need removed entries. The snapshot contains no state,
    /// only the id of a held snapshot (see [`crate::snapshot`]).
    pub(crate) offer: Option<Snapshot>,
    /// `true` if the `raft` crate has asked for a snapshot when no suitable snapshot was available.
    pub(crate) wants_offer: Cell<bool>,
    /// `true` if followers fetch the present state themselves. A snapshot then only says where the log begins.
    pub(crate) offers_no_state: bool,
}

impl RaftStorage {
    /// Appends entries. Existing entries from the first new index on are replaced.
    pub fn append(&mut self, entries: impl IntoIterator<Item = Entry>) {
        let mut entries = entries.into_iter().peekable();
        let Some(first) = entries.peek().map(|entry| entry.index) else { return };
        assert!(
            first > self.snapshot_index,
            "an entry that was removed from memory is committed and cannot be replaced"
        );
        assert!(first <= self.last() + 1, "the log must not have gaps");
        while self.last() >= first
            && let Some(replaced) = self.entries.pop_back()
        {
            self.bytes -= weight(&replaced);
        }
        for entry in entries {
            debug_assert_eq!(entry.index, self.last() + 1, "entries have consecutive indexes");
            debug_assert!(entry.term >= self.last_term(), "the terms in a log never fall");
            self.bytes += weight(&entry);
            self.entries.push_back(entry);
        }
    }

    /// Returns the entries in memory from the index `first` on.
    pub(crate) fn entries_from(&self, first: u64) -> impl Iterator<Item = &Entry> + Clone {
        let skipped = first.saturating_sub(self.snapshot_index + 1).min(self.entries.len() as u64);
        self.entries.range(skipped as usize..)
    }

    /// Removes the data of the entry at `index`, if this entry is in memory.
    pub(crate) fn clear_data(&mut self, index: u64) {
        if let Some(entry) = self.position_of(index).and_then(|position| self.entries.get_mut(position)) {
            self.bytes -= std::mem::take(&mut entry.data).len();
        }
    }

    /// Removes the entries up to `index` from memory. `term` is the term of the entry at `index`.
    pub fn compact(&mut self, index: u64, term: u64) {
        while let Some(entry) = self.entries.pop_front_if(|entry| entry.index <= index) {
            self.bytes -= weight(&entry);
            self.compacted_bytes += weight(&entry) as u64;
        }
        // The entries for a lagging follower can have made the queue very large.
        let kept_slots = self.entries.len().max(KEPT_SLOTS);
        if self.entries.capacity() > 4 * kept_slots {
            self.entries.shrink_to(2 * kept_slots);
        }
        debug_assert!(
            self.entries.front().is_none_or(|next| next.index == index + 1),
            "the log continues its snapshot"
        );
        debug_assert_eq!(
            self.entries.is_empty(),
            self.bytes == 0,
            "the size counts exactly the entries in memory"
        );
        self.snapshot_index = index;
        self.snapshot_term = term;
    }

    /// Removes the entries up to `index` from memory, if the entry at `index` is still in memory.
    pub(crate) fn forget(&mut self, index: u64) {
        if let Some(term) = self.get(index).map(|entry| entry.term) {
            self.compact(index, term);
        }
    }

    /// Removes all entries, so that the log continues with the entry after `index`. `term` is the term of the entry at
    /// `index`.
    pub fn reset_to(&mut self, index: u64, term: u64) {
        self.entries.clear();
        self.bytes = 0;
        self.compact(index, term);
    }

    /// Returns whether one of the entries `first` to `last` changes the members of the group.
    pub(crate) fn changes_members(&self, first: u64, last: u64) -> bool {
        (first..=last)
            .filter_map(|index| self.get(index))
            .any(|entry| entry.entry_type != EntryType::EntryNormal)
    }

    /// Returns whether the replica has neither entries nor a term, because it has never heard of its group.
    pub fn is_new(&self) -> bool {
        self.last() == 0 && self.hard_state == HardState::default()
    }

    /// Returns the number of entries in memory, and their approximate size in bytes.
    pub(crate) fn size(&self) -> (usize, usize) {
        (self.entries.len(), self.bytes)
    }

    /// Returns the approximate size of the entries up to `index`, in bytes. Visits the later entries.
    pub(crate) fn bytes_up_to(&self, index: u64) -> usize {
        self.bytes - self.entries_from(index + 1).map(weight).sum::<usize>()
    }

    /// Returns the index of the first entry in memory, or of the next entry if there are none in memory.
    pub(crate) fn first(&self) -> u64 {
        self.snapshot_index + 1
    }

    /// Returns the index of the last entry.
    pub fn last(&self) -> u64 {
        self.snapshot_index + self.entries.len() as u64
    }

    pub fn last_term(&self) -> u64 {
        self.entries.back().map_or(self.snapshot_term, |entry| entry.term)
    }

    pub(crate) fn get(&self, index: u64) -> Option<&Entry> {
        self.entries.get(self.position_of(index)?)
    }

    fn position_of(&self, index: u64) -> Option<usize> {
        usize::try_from(index.checked_sub(self.snapshot_index + 1)?).ok()
    }
}

/// Maximum number of entries for which memory is allocated in advance.
const MANY: usize = 64;

/// Estimates the memory that an entry takes, in bytes.
fn weight(entry: &Entry) -> usize {
    entry.data.len() + entry.context.len() + size_of::<Entry>()
}

impl Storage for RaftStorage {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.conf_state.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.snapshot_index {
            return Err(StorageError::Compacted.into());
        }
        if high > self.last() + 1 {
            return Err(StorageError::Unavailable.into());
        }
        let limit = max_size.into().unwrap_or(u64::MAX);
        let mut size = 0;
        let mut entries =
            Vec::with_capacity(usize::try_from(high - low).map_or(MANY, |count| count.min(MANY)));
        let within = (low..high).map_while(|index| self.get(index)).take_while(|entry| {
            let first = size == 0;
            size += entry.data.len() as u64 + 16;
            first || size <= limit
        });
        entries.extend(within.cloned());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index == self.snapshot_index {
            return Ok(self.snapshot_term);
        }
        if index < self.snapshot_index {
            return Err(StorageError::Compacted.into());
        }
        self.get(index).map(|entry| entry.term).ok_or_else(|| StorageError::Unavailable.into())
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot_index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last())
    }

    /// Called by the `raft` crate when a follower needs entries that were removed. If this method returns an error, the
    /// `raft` crate calls it again later.
    fn snapshot(&self, request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        if self.offers_no_state {
            let mut snapshot = Snapshot::default();
            let metadata = snapshot.mut_metadata();
            (metadata.index, metadata.term) = (self.snapshot_index, self.snapshot_term);
            metadata.set_conf_state(self.conf_state.clone());
            return Ok(snapshot);
        }
        let fits = |offer: &&Snapshot| {
            let index = offer.get_metadata().index;
            index >= request_index && index >= self.snapshot_index
        };
        match self.offer.as_ref().filter(fits) {
            Some(offer) => Ok(offer.clone()),
            None => {
                self.wants_offer.set(true);
                Err(StorageError::SnapshotTemporarilyUnavailable.into())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(index: u64, term: u64) -> Entry {
        Entry { index, term, ..Entry::default() }
    }

    #[test]
    fn compaction_frees_the_room_of_a_long_log() {
        let mut storage = RaftStorage::default();
        storage.append((1..=100_000).map(|index| entry(index, 1)));
        storage.forget(99_999);
        assert!(storage.entries.capacity() <= 4 * KEPT_SLOTS);
    }

    #[test]
    fn appending_replaces_a_conflicting_tail_and_compaction_keeps_the_term() {
        let mut storage = RaftStorage::default();
        storage.append([entry(1, 1), entry(2, 1), entry(3, 1)]);
        storage.append([entry(2, 2)]);
        assert_eq!(storage.last(), 2);
        assert_eq!(storage.term(2), Ok(2));
        storage.compact(2, 2);
        assert_eq!((storage.first_index(), storage.last_index()), (Ok(3), Ok(2)));
        assert_eq!(storage.term(2), Ok(2));
        assert!(storage.term(1).is_err());
        storage.append([entry(3, 2)]);
        let read =
            storage.entries(3, 4, None, GetEntriesContext::empty(false)).expect("the entry is in memory");
        assert_eq!(read, [entry(3, 2)]);
    }
}
