//! Defines a set of ranges with a fixed size, for calls and for [`crate::range_changes`].

use std::ops::BitOr;

use crate::formats::records::RangeId;

/// Number of slots among which the ranges are divided.
pub(crate) const SLOTS: usize = u64::BITS as usize;

/// A set of ranges, with one bit for each slot. It also contains all other ranges of these slots.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RangeSlots(pub(crate) u64);

impl RangeSlots {
    pub(crate) const ALL: RangeSlots = RangeSlots(u64::MAX);

    pub(crate) fn of(ranges: &[RangeId]) -> RangeSlots {
        RangeSlots(ranges.iter().fold(0, |bits, range| bits | 1 << slot_of(*range)))
    }
}

impl BitOr for RangeSlots {
    type Output = RangeSlots;

    fn bitor(self, other: RangeSlots) -> RangeSlots {
        RangeSlots(self.0 | other.0)
    }
}

pub(crate) fn slot_of(range: RangeId) -> usize {
    range.0 as usize % SLOTS
}
