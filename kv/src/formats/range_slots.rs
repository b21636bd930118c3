//! Defines a bitmask of ranges, for calls and for [`crate::range_changes`].

use std::ops::BitOr;

use crate::formats::records::RangeId;

/// Number of slots among which the ranges are divided.
pub(crate) const SLOTS: usize = u64::BITS as usize;

/// A bitmask of ranges. A range sets the bit of its id modulo [`SLOTS`], so the mask may include further ranges.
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
