//! Finds the ranges that have lost all their copies.
//!
//! A new owner of a range has a complete copy only when all rows of the range were copied. A node that is down still has
//! its copy, because it can return.

use api::{LostRange, NodeDescriptor, Ring, RingRange};
use core_types::TableId;

use crate::removal_guard::remains;

/// Returns the ranges that had a complete copy `before` a change of a ring or of the nodes, and have none `after` it.
/// Both rings must have the same ranges of tokens. `last_table` is the highest id that a table has had so far.
pub(crate) fn newly_lost(
    before: (&Ring, &[NodeDescriptor]),
    after: (&Ring, &[NodeDescriptor]),
    last_table: TableId,
) -> Vec<LostRange> {
    let has_copy = |(ring, nodes): (&Ring, &[NodeDescriptor]), range: &RingRange| {
        let copied = range.change.iter().filter(|change| change.is_copied).flat_map(|change| &change.new);
        ring.readers(range).iter().chain(copied).any(|owner| remains(nodes, *owner))
    };
    let ranges = before.0.ranges_with_first().zip(&after.0.ranges);
    let lost = ranges.filter(|((_, earlier), later)| has_copy(before, earlier) && !has_copy(after, later));
    lost.map(|((first, range), _)| LostRange { first, last: range.last, last_table }).collect()
}
