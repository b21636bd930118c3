//! Merges the row fragments of one row, for reads, flushes and compactions.
//!
//! [`RowMerge`] keeps the version of each cell that supersedes all others. The latest row deletion removes all cells
//! that are not newer, and a column's own cell removes the column's elements that are not newer. Merging is therefore
//! commutative, which [`MergeOperator`] does not require.
//!
//! To avoid copies, cells are compared in place, and only the remaining cells are written to the new fragment.

use std::borrow::Cow;

use core_types::{CellView, DecodeError, MIN_TIMESTAMP};

use super::{
    row_fragment::{Deletions, FragmentCells, RowCell, RowFragment, encode},
    row_key,
};
use crate::tree::{DeletionTime, GcHorizon, Lifetime, MergeOperator};

/// The merge operator of tables, whose keys are encoded by `row_key.rs` and whose values are row fragments.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RowMerge;

impl MergeOperator for RowMerge {
    fn merge(&self, older: &[u8], newer: &[u8]) -> Result<Vec<u8>, DecodeError> {
        let older = RowFragment::decode(older)?;
        let newer = RowFragment::decode(newer)?;
        let deletion_time = older.deletion_time.max(newer.deletion_time);
        let mut deletions = Deletions::new(deletion_time.timestamp);
        let mut cells = Vec::with_capacity(16);
        merge_cells(older.cells(), newer.cells(), |(key, cell)| {
            if !deletions.covers(key, cell.timestamp) {
                cells.push((key, cell));
            }
        })?;
        Ok(encode(deletion_time, &cells).expect("merging removes all cells only if there is a row deletion"))
    }

    fn apply_deletion<'v>(
        &self,
        value: &'v [u8],
        deleted_at: i64,
    ) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
        let fragment = RowFragment::decode(value)?;
        let is_covered = fragment.deletion_time.timestamp <= deleted_at;
        let row_deletion = if is_covered { DeletionTime::NONE } else { fragment.deletion_time };
        keep(value, fragment, row_deletion, |cell| cell.timestamp > deleted_at)
    }

    fn min_timestamp(&self, value: &[u8]) -> Result<i64, DecodeError> {
        let fragment = RowFragment::decode(value)?;
        // The row deletion is older than all cells of its fragment. The cells are decoded nevertheless, so that invalid
        // cells are rejected.
        let mut oldest = i64::MAX;
        for cell in fragment.cells() {
            oldest = oldest.min(cell?.1.timestamp);
        }
        let deleted_at = fragment.deletion_time.timestamp;
        Ok(if deleted_at == MIN_TIMESTAMP { oldest } else { deleted_at })
    }

    fn purge<'v>(
        &self,
        value: &'v [u8],
        gc_horizon: GcHorizon,
    ) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
        let fragment = RowFragment::decode(value)?;
        let DeletionTime { timestamp, died_at_seconds } = fragment.deletion_time;
        let is_purged = gc_horizon.allows(timestamp, died_at_seconds);
        let row_deletion = if is_purged { DeletionTime::NONE } else { fragment.deletion_time };
        keep(value, fragment, row_deletion, |cell| {
            cell.is_live(gc_horizon.now_seconds)
                || !gc_horizon.allows(cell.timestamp, cell.expires_at_seconds)
        })
    }

    fn lifetime(&self, value: &[u8]) -> Result<Lifetime, DecodeError> {
        let fragment = RowFragment::decode(value)?;
        let DeletionTime { timestamp, died_at_seconds } = fragment.deletion_time;
        let mut lifetime =
            Lifetime { max_timestamp: timestamp, expires_at: Some(died_at_seconds), is_tombstone: true };
        for cell in fragment.cells() {
            let cell = Lifetime::of(&cell?.1);
            lifetime.max_timestamp = lifetime.max_timestamp.max(cell.max_timestamp);
            lifetime.expires_at = lifetime.expires_at.zip(cell.expires_at).map(|(one, other)| one.max(other));
            lifetime.is_tombstone &= cell.is_tombstone;
        }
        Ok(lifetime)
    }

    fn filter_prefix<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        row_key::prefix(key)
    }
}

/// Calls `emit` for each cell of two fragments, ascending by key. If both fragments have the cell, `emit` gets the
/// version that supersedes the other.
fn merge_cells<'a>(
    one: FragmentCells<'a>,
    other: FragmentCells<'a>,
    mut emit: impl FnMut(RowCell<'a>),
) -> Result<(), DecodeError> {
    let mut one = one.peekable();
    let mut other = other.peekable();
    loop {
        let next = match (one.peek(), other.peek()) {
            (Some(Ok((a, _))), Some(Ok((b, _)))) if a == b => {
                let (Some(Ok((key, first))), Some(Ok((_, second)))) = (one.next(), other.next()) else {
                    unreachable!("both were peeked at");
                };
                Ok((key, if second.supersedes(&first) { second } else { first }))
            }
            (Some(Ok((a, _))), Some(Ok((b, _)))) if b < a => other.next().expect("it was peeked at"),
            (Some(_), _) => one.next().expect("it was peeked at"),
            (None, Some(_)) => other.next().expect("it was peeked at"),
            (None, None) => return Ok(()),
        };
        emit(next?);
    }
}

/// Returns the fragment with this row deletion and the cells that `keeps` accepts. Returns `value` itself if nothing is
/// removed, and `None` if nothing is left.
fn keep<'v>(
    value: &'v [u8],
    fragment: RowFragment<'v>,
    row_deletion: DeletionTime,
    keeps: impl Fn(&CellView<'_>) -> bool,
) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
    let mut unchanged = row_deletion == fragment.deletion_time;
    for cell in fragment.cells() {
        unchanged &= keeps(&cell?.1);
    }
    if unchanged {
        return Ok(Some(Cow::Borrowed(value)));
    }
    let mut cells = Vec::with_capacity(16);
    for cell in fragment.cells() {
        let (key, cell) = cell?;
        if keeps(&cell) {
            cells.push((key, cell));
        }
    }
    Ok(encode(row_deletion, &cells).map(Cow::Owned))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use bytes::Bytes;
    use core_types::{Cell, ColumnId};
    use proptest::prelude::*;

    use super::*;
    use crate::{
        table_store::{row_fragment::CellKey, row_key::PartitionKey},
        tree::tests::laws::check_laws,
    };

    prop_compose! {
        fn any_cell()(
            timestamp in 0i64..10,
            times in prop::option::of((1u32..3, 1u32..12)),
            value in prop::option::of(0u8..3),
        ) -> Cell {
            let (ttl_seconds, expires_at_seconds) = times.unwrap_or_default();
            let value = value.map(|value| Bytes::copy_from_slice(&[value]));
            Cell { timestamp, ttl_seconds, expires_at_seconds, value }
        }
    }

    /// Generates columns and elements, from so few that two fragments often have the same cells.
    fn any_key() -> impl Strategy<Value = (u32, Option<Vec<u8>>)> {
        (0u32..3, prop::option::of((0u8..3).prop_map(|element| vec![element])))
    }

    prop_compose! {
        fn fragments()(
            deleted in prop::option::weighted(0.3, (0i64..10, 0u32..12)),
            cells in prop::collection::btree_map(any_key(), any_cell(), 0..6),
            other in any_cell(),
        ) -> Vec<u8> {
            let deletion_time = deleted.map_or(DeletionTime::NONE, |(timestamp, died_at_seconds)| {
                DeletionTime { timestamp, died_at_seconds }
            });
            let mut deletions = Deletions::new(deletion_time.timestamp);
            let cells = cells.iter().map(|((column, element), cell)| {
                (CellKey { column: ColumnId(*column), element: element.as_deref() }, cell.as_view())
            });
            let cells: Vec<_> = cells.filter(|(key, cell)| !deletions.covers(*key, cell.timestamp)).collect();
            let other = [(CellKey::of_column(ColumnId(1)), other.as_view())];
            encode(deletion_time, &cells).or_else(|| encode(DeletionTime::NONE, &other)).unwrap()
        }
    }

    fn keys() -> impl Strategy<Value = Vec<u8>> {
        let bytes = || prop::collection::vec(prop_oneof![0u8..3, 0xfeu8..], 0..4);
        prop_oneof![
            (any::<i64>(), bytes(), bytes())
                .prop_map(|(token, key, row)| PartitionKey::new(token, &key).row(&row).to_vec()),
            any::<Vec<u8>>(),
        ]
    }

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn row_merge_satisfies_the_laws_of_merge_operators() {
        check_laws(&RowMerge, fragments().boxed(), keys(), |value, now_seconds| {
            let cells = RowFragment::decode(value).unwrap().cells().map(Result::unwrap);
            let live = cells.filter(|(_, cell)| cell.is_live(now_seconds));
            let owned = |(key, cell): RowCell<'_>| {
                (key.column, key.element.map(<[u8]>::to_vec), cell.value.unwrap().to_vec())
            };
            let live: Vec<_> = live.map(owned).collect();
            (!live.is_empty()).then_some(live)
        });
    }

    proptest! {
        /// Replicas may receive writes in any order and more than once. Merging rows must therefore also be commutative
        /// and idempotent, which the laws of merge operators do not require.
        #[test]
        fn merging_is_commutative_and_idempotent(a in fragments(), b in fragments()) {
            let merge = |a: &[u8], b: &[u8]| RowMerge.merge(a, b).unwrap();
            prop_assert_eq!(merge(&a, &b), merge(&b, &a));
            prop_assert_eq!(merge(&a, &a), a.clone());
            prop_assert_eq!(merge(&merge(&a, &b), &b), merge(&a, &b));
        }
    }
}
