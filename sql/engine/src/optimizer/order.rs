//! Finds out in which order a plan produces its rows.

use core_types::ScanDirection;

use crate::plan::{AccessPath, JoinKind, KeyValue, Node, NodeKind, Scalar, Scan, SortKey};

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
            NodeKind::Group(group) => {
                return usize::from(group.sorted_by.is_some() && group.sorted_by.as_ref() == order.first());
            }
            NodeKind::Scan(scan) if scan.paths.len() == 1 => {
                return keys_of_path(scan, &scan.paths[0], order);
            }
            _ => return 0,
        };
    }
}

/// Gives `path` the direction in which it provides more keys of `order`, and returns their number.
pub(super) fn best_direction(scan: &Scan, path: &mut AccessPath, order: &[SortKey]) -> usize {
    path.direction = ScanDirection::Backward;
    let backward = keys_of_path(scan, path, order);
    path.direction = ScanDirection::Forward;
    let forward = keys_of_path(scan, path, order);
    if backward > forward {
        path.direction = ScanDirection::Backward;
    }
    backward.max(forward)
}

fn keys_of_path(scan: &Scan, path: &AccessPath, order: &[SortKey]) -> usize {
    let (table, is_backward) = (&scan.target.table, path.direction == ScanDirection::Backward);
    let Some(index) = path.index.or(table.indexes.iter().position(|index| index.storage.is_none())) else {
        return 0;
    };
    let columns = scan.entry_order(index);
    let column_of = |value: &Scalar| match value {
        Scalar::Slot(slot) => table.columns.get(slot.checked_sub(scan.target.first_slot)?),
        _ => None,
    };
    let fixed = columns.iter().zip(&path.equal).filter(|(_, equal)| !matches!(equal, KeyValue::List(_)));
    // A value is settled if it is the same in all rows that the earlier keys do not tell apart.
    let mut settled: Vec<&Scalar> = fixed.map(|(column, _)| &column.value).collect();
    let is_provided = |key: &&SortKey| {
        if settled.contains(&&key.value) {
            return true;
        }
        let Some(place) = columns.iter().position(|column| !settled.contains(&&column.value)) else {
            return column_of(&key.value).is_some() && table.primary_key().is_some();
        };
        let next = &columns[place];
        settled.push(&next.value);
        let has_no_nulls = column_of(&next.value).is_some_and(|column| column.is_not_null)
            || place < path.equal.len() + usize::from(path.skips_nulls);
        next.value == key.value
            && (key.is_descending != next.is_descending) == is_backward
            && (has_no_nulls || (key.nulls_first != next.nulls_first) == is_backward)
    };
    order.iter().take_while(is_provided).count()
}
