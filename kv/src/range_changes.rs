//! Tracks the latest timestamp that may have changed each range, so that readers of an unchanged range need not ask its leader.
//!
//! The timestamp service records the ranges of each timestamp that it issues, and sends this table with each snapshot.
//! Every node also records the participants of the decisions in the first range, which may choose their own timestamps.
//!
//! For example, a replica of range 3 has all commits up to 10. A snapshot at 25 arrives, and its table has 8 for that
//! range. No commit between 10 and 25 concerns range 3, so the replica may serve readers at 25.

use std::{
    array,
    sync::atomic::{AtomicU64, Ordering::SeqCst},
};

use crate::formats::{
    range_slots::{RangeSlots, SLOTS, slot_of},
    records::RangeId,
};

/// The wire form of [`RangeChanges`]: `complete_until`, and then the timestamp of each slot.
pub(crate) type RangeChangesCopy = [u64; 1 + SLOTS];

/// Holds an upper bound for the last change of each range but the first. All its timestamps only rise.
/// Several ranges may share a slot. That is safe: a change of one only makes the readers of the others ask their leader.
///
/// Writers raise the slots before `complete_until`, and readers load them in the opposite order.
pub(crate) struct RangeChanges {
    /// The slots cover every change up to this timestamp, and perhaps later ones.
    complete_until: AtomicU64,
    changed_at: [AtomicU64; SLOTS],
}

impl RangeChanges {
    pub(crate) fn new() -> RangeChanges {
        RangeChanges { complete_until: AtomicU64::new(0), changed_at: array::from_fn(|_| AtomicU64::new(0)) }
    }

    /// Records that `ranges` may change at `timestamp`, or before it.
    pub(crate) fn record(&self, ranges: RangeSlots, timestamp: u64) {
        let mut bits = ranges.0;
        while bits != 0 {
            self.changed_at[bits.trailing_zeros() as usize].fetch_max(timestamp, SeqCst);
            bits &= bits - 1;
        }
    }

    /// Declares that all changes up to `timestamp` are recorded.
    pub(crate) fn complete(&self, timestamp: u64) {
        self.complete_until.fetch_max(timestamp, SeqCst);
    }

    /// Completes the table from the first range's log alone. That log has reached `newest`, and no issued timestamp exceeds `bound`.
    pub(crate) fn complete_from_log(&self, bound: u64, newest: u64) {
        assert!(bound <= newest, "only the service knows which timestamps it issues below its bound");
        if self.complete_until.load(SeqCst) < bound {
            self.record(RangeSlots::ALL, bound);
        }
        self.complete(newest);
    }

    /// Returns `(since, until)`, such that no change of `range` has `since < timestamp <= until`.
    pub(crate) fn unchanged_between(&self, range: RangeId) -> (u64, u64) {
        assert_ne!(range, RangeId::FIRST, "the changes of the first range are not recorded");
        let until = self.complete_until.load(SeqCst);
        (self.changed_at[slot_of(range)].load(SeqCst), until)
    }

    pub(crate) fn copy(&self) -> RangeChangesCopy {
        let mut copy = [self.complete_until.load(SeqCst); 1 + SLOTS];
        for (copied, slot) in copy[1..].iter_mut().zip(&self.changed_at) {
            *copied = slot.load(SeqCst);
        }
        copy
    }

    /// Raises each timestamp to its value in the table of another node.
    pub(crate) fn merge(&self, [complete_until, changed_at @ ..]: RangeChangesCopy) {
        for (slot, timestamp) in self.changed_at.iter().zip(changed_at) {
            // Most slots stay the same, and a load costs less than an update.
            if slot.load(SeqCst) < timestamp {
                slot.fetch_max(timestamp, SeqCst);
            }
        }
        self.complete(complete_until);
    }
}
