//! Writes the entries of a halted replica to the write-ahead log (WAL) again.
//!
//! All groups share the WAL, so entries that are never applied would prevent its truncation. A copy also replaces an
//! entry that the operator skips. The copies always reach to the end of the log, so LSNs still rise with the index.

use std::collections::VecDeque;

use core_types::Lsn;
use raft::eraftpb::Entry;

use super::{Content, DurableEffect, EntryLocation, OutgoingRecord, RaftReplica, halting::PendingSkip};
use crate::wal_records::RaftRecord;

/// Tracks the copies that are not durable yet.
#[derive(Default)]
pub(super) struct EntryCopies {
    /// Locations of the copies that the WAL has accepted, oldest first.
    locations: VecDeque<EntryLocation>,
    /// For each end record, the skip that waits for it.
    skips: VecDeque<Option<PendingSkip>>,
}

impl EntryCopies {
    pub(super) fn on_accepted(&mut self, location: EntryLocation) {
        self.locations.push_back(location);
    }
}

impl RaftReplica {
    /// Adds copies of the unapplied entries from the index `first` on to the records for the WAL.
    pub(super) fn copy_entries(&mut self, first: u64, skip: Option<PendingSkip>) {
        let copy = |entry: &Entry| OutgoingRecord {
            record: RaftRecord::EntryCopy(entry.clone()).encode(),
            content: Content::EntryCopy { index: entry.index, term: entry.term },
            durable_effect: None,
        };
        let copies: Vec<_> = self.core.store().entries_from(first).map(copy).collect();
        self.outgoing.extend(copies);
        self.outgoing.push_back(OutgoingRecord {
            record: RaftRecord::EndOfCopies.encode(),
            content: Content::Other,
            durable_effect: Some(DurableEffect::Copies),
        });
        self.copies.skips.push_back(skip);
    }

    /// Called when the end record at `lsn` is durable. The WAL no longer needs the originals of the copies before it.
    pub(super) fn on_copies_durable(&mut self, lsn: Lsn) {
        while let Some(copy) = self.copies.locations.pop_front_if(|copy| copy.lsn < lsn) {
            let nth = self.entry_locations.partition_point(|location| location.index < copy.index);
            // A leader may have replaced the entry since it was copied.
            let original = self.entry_locations.get_mut(nth);
            if let Some(original) = original.filter(|it| it.index == copy.index && it.lsn < copy.lsn) {
                *original = copy;
            }
        }
        if let Some(skip) = self.copies.skips.pop_front().flatten() {
            self.finish_skip(skip);
        }
    }
}
