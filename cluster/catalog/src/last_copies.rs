//! Finds the tables that would lose rows if a node were removed, and the ranges that have lost all their copies.
//!
//! A new owner of a range has a complete copy only when all rows of the range were copied. A node that is down still has
//! its copy, because it can return.

use api::{Keyspace, LostRange, NodeDescriptor, NodeState, Ring, RingRange};
use core_types::{Error, ErrorKind, NodeId, TableId};

use crate::ring_change::is_in;

/// Maximum number of tables that an error names.
const NAMED_TABLES_MAX: usize = 20;

/// Fails if the node `id` has the only complete copy of some rows in these keyspaces. Copies on new owners do not count
/// while their change may still be withdrawn.
pub fn check_removal<'k>(
    nodes: &[NodeDescriptor],
    keyspaces: impl IntoIterator<Item = &'k Keyspace>,
    id: NodeId,
) -> Result<(), Error> {
    if is_in(nodes, id, NodeState::Removed) {
        return Ok(());
    }
    let loses_rows = |keyspace: &&Keyspace| {
        keyspace.ring.ranges.iter().any(|range| {
            let complete = keyspace.ring.readers(range);
            complete.contains(&id)
                && complete.iter().all(|owner| *owner == id || is_in(nodes, *owner, NodeState::Removed))
        })
    };
    let tables = keyspaces.into_iter().filter(loses_rows).flat_map(|keyspace| keyspace.tables.values());
    let mut names: Vec<String> = tables.map(|table| format!("{}.{}", table.keyspace, table.name)).collect();
    if names.is_empty() {
        return Ok(());
    }
    if names.len() > NAMED_TABLES_MAX {
        let others = names.split_off(NAMED_TABLES_MAX - 1).len();
        names.push(format!("and {others} other tables"));
    }
    let message = format!(
        "node {id} has the only complete copy of some rows in {}. Wait until `holdfast status` succeeds. If the node \
         never returns and these rows may be lost, run `holdfast forget {id} --discard-rows`",
        names.join(", ")
    );
    Err(Error::new(ErrorKind::Conflict, message))
}

/// Returns the ranges that had a complete copy `before` a change of a ring or of the nodes, and have none `after` it.
/// Both rings must have the same ranges of tokens. `last_table` is the highest id that a table has had so far.
pub(crate) fn newly_lost(
    before: (&Ring, &[NodeDescriptor]),
    after: (&Ring, &[NodeDescriptor]),
    last_table: TableId,
) -> Vec<LostRange> {
    let has_copy = |(ring, nodes): (&Ring, &[NodeDescriptor]), range: &RingRange| {
        let copied = range.change.iter().filter(|change| change.is_copied).flat_map(|change| &change.new);
        ring.readers(range).iter().chain(copied).any(|owner| !is_in(nodes, *owner, NodeState::Removed))
    };
    let ranges = before.0.ranges_with_first().zip(&after.0.ranges);
    let lost = ranges.filter(|((_, earlier), later)| has_copy(before, earlier) && !has_copy(after, later));
    lost.map(|((first, range), _)| LostRange { first, last: range.last, last_table }).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use api::{ChangeStage, OwnerChange, RingChange};
    use core_types::MAX_TOKEN;

    use super::*;
    use crate::testing::{cluster, schema};

    #[test]
    fn the_last_complete_copy_cannot_be_removed() {
        let ids = |ids: &[u64]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        let ring = |is_copied| {
            let change = OwnerChange { old: ids(&[1, 2]), new: ids(&[2, 3]), is_copied };
            let range = RingRange { change: Some(change), ..RingRange::new(MAX_TOKEN, ids(&[1, 2, 3])) };
            let change = RingChange::new(ChangeStage::Copying, [].into());
            Ring { ranges: vec![range], change: Some(change), ..Ring::of_one(NodeId(1), String::new()) }
        };
        for (removed, is_copied, id, is_possible) in [
            (None, false, 1, true),
            (None, false, 3, true),
            (Some(1), false, 2, false),
            (Some(1), true, 2, false),
            (Some(1), false, 1, true),
            (Some(2), false, 3, true),
            (Some(2), false, 1, false),
        ] {
            let state = |node| if removed == Some(node) { NodeState::Removed } else { NodeState::Active };
            let nodes = cluster(&[1, 2, 3].map(state)).nodes;
            let mut schema = schema(ring(is_copied));
            let check = |schema: &api::Schema| {
                check_removal(&nodes, schema.keyspaces.values().map(|keyspace| &**keyspace), NodeId(id))
            };
            assert_eq!(check(&schema).is_ok(), is_possible, "{id} after {removed:?}, copied: {is_copied}");
            for keyspace in schema.keyspaces.values_mut() {
                Arc::make_mut(keyspace).tables.clear();
            }
            assert!(check(&schema).is_ok(), "there are no tables");
        }
    }
}
