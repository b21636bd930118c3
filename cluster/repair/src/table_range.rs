//! Lists the ranges of tokens in which all rows of a table have the same owners.

use api::{ChangeStage, OwnerChange, Ring};
use core_types::{NodeId, TableId, Token};

/// Identifies a range by its table and its last token.
pub(crate) type RangeId = (TableId, Token);

/// A range of tokens of one table. All rows in it have the same owners.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TableRange {
    pub(crate) table: TableId,
    /// Version of the ring that contains the range.
    pub(crate) ring_version: u64,
    pub(crate) first: Token,
    pub(crate) last: Token,
    /// Nodes that store the rows, ascending.
    pub(crate) owners: Vec<NodeId>,
    /// Old and new owners, if the new ones must now get the rows of the range.
    pub(crate) change: Option<OwnerChange>,
}

impl TableRange {
    pub(crate) fn id(&self) -> RangeId {
        (self.table, self.last)
    }

    /// Returns the table and the version of its ring, which each request about the range names.
    pub(crate) fn table_version(&self) -> (TableId, u64) {
        (self.table, self.ring_version)
    }
}

/// Returns the ranges of a table, ascending. Together they contain every token.
pub(crate) fn ranges_of(table: TableId, ring: &Ring) -> impl Iterator<Item = TableRange> {
    let is_copying = ring.stage() == Some(ChangeStage::Copying);
    ring.ranges_with_first().map(move |(first, range)| TableRange {
        table,
        ring_version: ring.version,
        first,
        last: range.last,
        owners: range.owners.clone(),
        change: range.change.clone().filter(|change| is_copying && !change.is_copied),
    })
}

#[cfg(test)]
mod tests {
    use api::RingRange;
    use core_types::{MAX_TOKEN, MIN_TOKEN};

    use super::*;

    #[test]
    fn each_range_begins_after_the_previous_one() {
        let range = |last, owner| RingRange::new(last, vec![NodeId(owner)]);
        let ranges = vec![range(-5, 1), range(7, 2), range(MAX_TOKEN, 1)];
        let ring = Ring { ranges, ..Ring::of_one(NodeId(1), String::new()) };
        let tokens: Vec<_> = ranges_of(TableId(1), &ring).map(|range| (range.first, range.last)).collect();
        assert_eq!(tokens, [(MIN_TOKEN, -5), (-4, 7), (8, MAX_TOKEN)]);
    }
}
