//! Defines [`Ring`], which says which nodes store the rows of a keyspace.
//!
//! The owners of a range change in stages, so that no acknowledged write is lost while all requests go on:
//! [`ChangeStage`] describes them. Each stage has a version of the ring of its own.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
    ops::RangeInclusive,
};

use core_types::{MAX_TOKEN, MIN_TOKEN, NodeId, TableId, Token};
use serde::{Deserialize, Serialize};

/// Ranges of tokens of a keyspace, each with the nodes that store its rows. Together, the ranges contain every token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ring {
    /// Number that increases with every change of the owners, and with every stage of such a change.
    pub version: u64,
    /// The ranges, ascending. Never empty; the last range ends with the largest token.
    pub ranges: Vec<RingRange>,
    /// Region of each owner. During a change, also of each old and new owner.
    pub regions: BTreeMap<NodeId, String>,
    /// Replication settings from which the owners follow. Clients may have chosen others since: see
    /// [`Keyspace::replication`](crate::Keyspace::replication).
    pub replication: BTreeMap<String, String>,
    /// Change of the owners that is in progress.
    pub change: Option<RingChange>,
    /// Nodes that may still store rows of ranges which they do not own any more.
    pub former_owners: BTreeSet<NodeId>,
    /// Ranges whose owners were all removed from the cluster. Reads of these ranges fail until an operator accepts the
    /// loss, so that no client concludes that its rows never existed. Writes succeed.
    pub lost_ranges: Vec<LostRange>,
}

/// A range of tokens that has lost all its copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostRange {
    /// First token of the range.
    pub first: Token,
    /// Last token of the range, inclusive.
    pub last: Token,
    /// Highest id of a table at the time of the loss. Tables that were created or truncated since have lost nothing.
    pub last_table: TableId,
}

/// A range of tokens and its owners. The range begins after the last token of the previous range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingRange {
    /// Last token of the range, inclusive.
    pub last: Token,
    /// Nodes to which the rows of the range are written, ascending. Never empty.
    pub owners: Vec<NodeId>,
    /// Old and new owners, if the range takes part in a change.
    pub change: Option<OwnerChange>,
}

/// Change of the owners of one range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerChange {
    /// Owners before the change, ascending. Never empty.
    pub old: Vec<NodeId>,
    /// Owners after the change, ascending. Never empty. They may be the old ones, if only their number in each region
    /// begins to matter.
    pub new: Vec<NodeId>,
    /// `true` if the new owners have all rows of the range.
    pub is_copied: bool,
}

impl OwnerChange {
    /// Returns the nodes that get the range, ascending.
    pub fn gaining_nodes(&self) -> impl Iterator<Item = NodeId> {
        difference(&self.new, &self.old)
    }
}

/// Change of the owners of a keyspace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingChange {
    /// Stage that the change has reached. All ranges reach it together.
    pub stage: ChangeStage,
    /// Replication settings from which the new owners follow.
    pub replication: BTreeMap<String, String>,
    /// Size of the rows in the ranges that are copied, in bytes. Each row counts once.
    pub copied_bytes: u64,
    /// Time at which the copying of the first of these ranges began, in microseconds since 1970; 0 if none is copied.
    pub copying_since_micros: u64,
}

impl RingChange {
    /// Creates a change of which nothing is copied.
    pub fn new(stage: ChangeStage, replication: BTreeMap<String, String>) -> RingChange {
        RingChange { stage, replication, copied_bytes: 0, copying_since_micros: 0 }
    }
}

/// Stage of a change of owners. The numbers are part of the catalog's format.
///
/// | stage | writes need answers of | reads need answers of |
/// |---|---|---|
/// | no change | the owners | the owners |
/// | preparing, copying | the old and the new owners | the old and the new owners |
/// | switching | the old and the new owners | the new owners |
/// | leaving | the new owners | the new owners |
///
/// "The old and the new owners" means enough of the old ones, and also enough of the new ones. Often, the same nodes
/// are both. If a single answer is enough for a read, it comes from a node that has all rows: see [`Ring::readers`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ChangeStage {
    /// Nodes learn of the new owners. Writes that were sent only to the old owners may still arrive.
    Preparing = 1,
    /// The new owners get the rows that they lack.
    Copying = 2,
    /// Reads change over to the new owners.
    Switching = 3,
    /// Writes change over to the new owners.
    Leaving = 4,
}

impl ChangeStage {
    /// Returns the name that users see.
    pub fn name(self) -> &'static str {
        match self {
            ChangeStage::Preparing => "preparing",
            ChangeStage::Copying => "copying",
            ChangeStage::Switching => "switching",
            ChangeStage::Leaving => "leaving",
        }
    }
}

impl Ring {
    /// Creates a ring in which `node` owns all tokens.
    pub fn of_one(node: NodeId, region: String) -> Ring {
        Ring {
            version: 1,
            ranges: vec![RingRange::new(MAX_TOKEN, vec![node])],
            regions: [(node, region)].into(),
            replication: BTreeMap::new(),
            change: None,
            former_owners: BTreeSet::new(),
            lost_ranges: Vec::new(),
        }
    }

    /// Returns whether a table may have lost rows with one of these tokens: see [`Ring::lost_ranges`].
    pub fn is_lost(&self, table: TableId, tokens: RangeInclusive<Token>) -> bool {
        let overlaps = |lost: &&LostRange| lost.first <= *tokens.end() && *tokens.start() <= lost.last;
        self.lost_ranges.iter().filter(overlaps).any(|lost| table <= lost.last_table)
    }

    /// Returns the range that contains `token`.
    pub fn range_of(&self, token: Token) -> &RingRange {
        &self.ranges[self.ranges.partition_point(|range| range.last < token).min(self.ranges.len() - 1)]
    }

    /// Returns whether `node` is the only owner of all tokens. During a change of the owners, no node is.
    pub fn has_only(&self, node: NodeId) -> bool {
        self.change.is_none() && self.ranges.iter().all(|range| range.owners == [node])
    }

    /// Returns the stage of the change that is in progress.
    pub fn stage(&self) -> Option<ChangeStage> {
        self.change.as_ref().map(|change| change.stage)
    }

    /// Returns the owners that have all rows of a range of this ring: the old ones until
    /// [`ChangeStage::Switching`], then the new ones.
    pub fn readers<'r>(&self, range: &'r RingRange) -> &'r [NodeId] {
        match self.stage() {
            None | Some(ChangeStage::Preparing | ChangeStage::Copying) => range.old_owners(),
            Some(ChangeStage::Switching | ChangeStage::Leaving) => range.new_owners(),
        }
    }

    /// Returns the nodes that get a range by the current change.
    pub fn gaining_nodes(&self) -> BTreeSet<NodeId> {
        self.owner_changes().flat_map(OwnerChange::gaining_nodes).collect()
    }

    /// Returns the nodes that give up a range by the current change.
    pub fn losing_nodes(&self) -> BTreeSet<NodeId> {
        self.owner_changes().flat_map(|change| difference(&change.old, &change.new)).collect()
    }

    /// Returns the ranges, each with its first token.
    pub fn ranges_with_first(&self) -> impl Iterator<Item = (Token, &RingRange)> {
        let later = self.ranges.iter().map(|range| range.last.saturating_add(1));
        iter::once(MIN_TOKEN).chain(later).zip(&self.ranges)
    }

    /// Returns how many of the ranges that take part in the current change are copied, and how many there are.
    pub fn copied_ranges(&self) -> (usize, usize) {
        let copied = self.owner_changes().filter(|change| change.is_copied);
        (copied.count(), self.owner_changes().count())
    }

    /// Returns the changes of all ranges that take part in the current change.
    pub fn owner_changes(&self) -> impl Iterator<Item = &OwnerChange> {
        self.ranges.iter().filter_map(|range| range.change.as_ref())
    }
}

/// Returns the nodes that are in `nodes` and not in `others`.
fn difference(nodes: &[NodeId], others: &[NodeId]) -> impl Iterator<Item = NodeId> {
    nodes.iter().copied().filter(move |node| !others.contains(node))
}

impl RingRange {
    /// Creates a range whose owners do not change. `owners` must ascend.
    pub fn new(last: Token, owners: Vec<NodeId>) -> RingRange {
        RingRange { last, owners, change: None }
    }

    /// Returns the owners before the current change, or the owners if there is none.
    pub fn old_owners(&self) -> &[NodeId] {
        match &self.change {
            Some(change) => &change.old,
            None => &self.owners,
        }
    }

    /// Returns the owners after the current change, or the owners if there is none.
    pub fn new_owners(&self) -> &[NodeId] {
        match &self.change {
            Some(change) => &change.new,
            None => &self.owners,
        }
    }

    /// Returns whether a node stores rows of the range that others send. An old owner does so until the change has
    /// ended.
    pub fn accepts(&self, node: NodeId) -> bool {
        self.owners.contains(&node) || self.old_owners().contains(&node)
    }

    /// Returns the owners, the old and the new ones. Ranges with equal sets need the same answers.
    pub fn owner_sets(&self) -> [&[NodeId]; 3] {
        [&self.owners, self.old_owners(), self.new_owners()]
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn ids<const N: usize>(ids: [u64; N]) -> Vec<NodeId> {
        ids.map(NodeId).into()
    }

    #[test]
    fn a_token_belongs_to_the_range_that_ends_at_or_after_it() {
        let range = |last, owner| RingRange::new(last, vec![NodeId(owner)]);
        let ranges = vec![range(-5, 1), range(7, 2), range(MAX_TOKEN, 3)];
        let ring = Ring { ranges, ..Ring::of_one(NodeId(1), String::new()) };
        let owner = |token| ring.range_of(token).owners[0].0;
        assert_eq!([MIN_TOKEN, -5, -4, 7, 8, MAX_TOKEN].map(owner), [1, 1, 2, 2, 3, 3]);
        assert!(!ring.has_only(NodeId(1)) && Ring::of_one(NodeId(1), String::new()).has_only(NodeId(1)));
    }

    #[test]
    fn new_owners_answer_reads_from_the_stage_switching_on() {
        let change = OwnerChange { old: ids([1, 2]), new: ids([2, 3]), is_copied: true };
        let moving = RingRange { change: Some(change), ..RingRange::new(0, ids([1, 2, 3])) };
        let ranges = vec![moving, RingRange::new(MAX_TOKEN, ids([4]))];
        let mut ring = Ring { ranges, ..Ring::of_one(NodeId(4), String::new()) };
        for (stage, readers) in [
            (ChangeStage::Preparing, [1, 2]),
            (ChangeStage::Copying, [1, 2]),
            (ChangeStage::Switching, [2, 3]),
            (ChangeStage::Leaving, [2, 3]),
        ] {
            ring.change = Some(RingChange::new(stage, BTreeMap::new()));
            assert_eq!(ring.readers(&ring.ranges[0]), ids(readers), "{stage:?}");
            assert_eq!(ring.readers(&ring.ranges[1]), ids([4]), "this range does not move");
        }
        assert_eq!(ring.gaining_nodes(), BTreeSet::from([NodeId(3)]));
        assert_eq!(ring.losing_nodes(), BTreeSet::from([NodeId(1)]));
        assert_eq!(ring.copied_ranges(), (1, 1));
        ring.ranges[0].owners = ids([2, 3]);
        assert!(ring.ranges[0].accepts(NodeId(1)), "a late message may still come to an old owner");
        assert!(!ring.ranges[0].accepts(NodeId(4)));
    }

    #[test]
    fn nobody_owns_everything_alone_while_the_owners_change() {
        let alone = Ring::of_one(NodeId(1), String::new());
        let change = RingChange::new(ChangeStage::Preparing, BTreeMap::new());
        assert!(!Ring { change: Some(change), ..alone }.has_only(NodeId(1)));
    }
}
