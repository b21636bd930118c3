//! The conflict window: keeps the newest history records in memory, so that checking a commit reads no disk.

use std::collections::VecDeque;

use crate::formats::records::{HistoryRecord, RangeId};

/// Maximum memory use of the first range's conflict window, in bytes.
pub const MAX_WINDOW_BYTES: usize = 16 << 20;

/// The window of any other range is smaller by this factor, because a node may have many of them.
const OTHER_RANGES_DIVISOR: usize = 16;
/// Approximate memory use of a record without its value, in bytes.
const RECORD_BYTES: usize = 128;

/// All history records after a timestamp.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConflictWindow {
    start: u64,
    records: VecDeque<HistoryRecord>,
    /// Number of changes. A record without changes counts as one.
    changes: usize,
    max_changes: usize,
    bytes: usize,
    max_bytes: usize,
}

impl ConflictWindow {
    pub(crate) fn new(range: RangeId, start: u64, max_changes: usize) -> ConflictWindow {
        let divisor = if range == RangeId::FIRST { 1 } else { OTHER_RANGES_DIVISOR };
        let max_changes = max_changes / divisor;
        let max_bytes = MAX_WINDOW_BYTES / divisor;
        ConflictWindow { start, records: VecDeque::new(), changes: 0, max_changes, bytes: 0, max_bytes }
    }

    /// Returns the timestamp after which the window is complete.
    pub(crate) fn start(&self) -> u64 {
        self.start
    }

    /// Adds a record, and removes the oldest commits if the window is too large.
    pub(crate) fn push(&mut self, record: HistoryRecord) {
        // The earlier parts of a very large commit may have left the window already.
        if record.timestamp <= self.start {
            return;
        }
        self.changes += record.change_count.max(1);
        self.bytes += RECORD_BYTES + record.encoded.len();
        // Only the finish of a prepared transaction can be older than others.
        let later = self.records.iter().rev().take_while(|other| other.timestamp > record.timestamp).count();
        self.records.insert(self.records.len() - later, record);
        while (self.changes > self.max_changes || self.bytes > self.max_bytes)
            && let Some(oldest) = self.records.front()
        {
            self.advance(oldest.timestamp);
        }
    }

    /// Removes the records up to the timestamp `start`.
    pub(crate) fn advance(&mut self, start: u64) {
        self.start = self.start.max(start);
        while let Some(record) = self.records.pop_front_if(|oldest| oldest.timestamp <= start) {
            self.changes -= record.change_count.max(1);
            self.bytes -= RECORD_BYTES + record.encoded.len();
        }
    }

    /// Returns the records after `timestamp`, oldest first.
    pub(crate) fn after(&self, timestamp: u64) -> impl Iterator<Item = &HistoryRecord> {
        // Most callers need only the last few records, which a search from the end finds in the cache.
        let recent = self.records.iter().rev().take(16).position(|record| record.timestamp <= timestamp);
        let first = match recent {
            Some(later) => self.records.len() - later,
            None => self.records.partition_point(|record| record.timestamp <= timestamp),
        };
        self.records.range(first..)
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes
    }
}
