//! Finds out in which order a plan produces its rows.

use core_types::ScanDirection;

use crate::{
    plan::{AccessPath, JoinKind, KeyValue, Node, NodeKind, Scalar, SortKey, TableSlots},
    schema::Index,
};

/// Returns the number of leading keys of `order` by which the rows of `node` are sorted.
pub(super) fn ordered_keys(mut node: &Node, order: &[SortKey]) -> usize {
    loop {
        node = match &node.kind {
            NodeKind::Filter { input, .. }
            | NodeKind::Compute { input, .. }
            | NodeKind::Lock { input, .. } => input,
            NodeKind::Limit { input, .. } | NodeKind::Distinct { input, .. } => input,
            NodeKind::Join(join) if join.kind != JoinKind::Full => &join.left,
            NodeKind::Sort(sort) => {
                return order.iter().zip(&sort.keys).take_while(|(one, other)| one == other).count();
            }
            NodeKind::Scan(scan) if scan.paths.len() == 1 => {
                return keys_of_path(&scan.target, &scan.paths[0], order);
            }
            _ => return 0,
        };
    }
}

/// Gives `path` the direction in which it provides more keys of `order`, and returns their number.
pub(super) fn best_direction(target: &TableSlots, path: &mut AccessPath, order: &[SortKey]) -> usize {
    path.direction = ScanDirection::Backward;
    let backward = keys_of_path(target, path, order);
    path.direction = ScanDirection::Forward;
    let forward = keys_of_path(target, path, order);
    if backward > forward {
        path.direction = ScanDirection::Backward;
    }
    backward.max(forward)
}

fn keys_of_path(target: &TableSlots, path: &AccessPath, order: &[SortKey]) -> usize {
    let (table, is_backward) = (&target.table, path.direction == ScanDirection::Backward);
    let Some(index) = path.index.map(|position| &table.indexes[position]).or(table.primary_key()) else {
        return 0;
    };
    // Entries with equal values are in the order of their rows.
    let columns: Vec<usize> =
        index.positions().chain(table.primary_key().into_iter().flat_map(Index::positions)).collect();
    let is_fixed = |at: usize| matches!(path.equal.get(at), Some(KeyValue::One(_) | KeyValue::Null));
    // A column is settled if all rows that the earlier keys do not tell apart have the same value in it.
    let mut settled: Vec<usize> =
        (0..columns.len()).filter(|at| is_fixed(*at)).map(|at| columns[at]).collect();
    let is_provided = |key: &&SortKey| {
        let Scalar::Slot(slot) = key.value else { return false };
        let Some(column) = target.columns().contains(&slot).then(|| slot - target.first_slot) else {
            return false;
        };
        let Some(next) = columns.iter().position(|column| !settled.contains(column)) else {
            return settled.contains(&column) || table.primary_key().is_some();
        };
        if settled.contains(&column) {
            return true;
        }
        settled.push(column);
        let has_no_nulls =
            table.columns[column].is_not_null || next < path.equal.len() + usize::from(path.skips_nulls);
        columns[next] == column
            && key.is_descending == is_backward
            && (has_no_nulls || key.nulls_first == is_backward)
    };
    order.iter().take_while(is_provided).count()
}
