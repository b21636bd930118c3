//! A model of the trees: it keeps a list of all changes, and each read examines all of them. The model does not use the
//! merge operators of the trees, only their documented behaviour.

use std::{borrow::Cow, collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use core_types::{Cell, DecodeError};

use crate::tree::{
    GcHorizon, LastWriteWins, MergeOperator, MergeOperators, Overwrite, TreeId, WriteBatch, decode_cell,
    decode_overwrite, encode_cell, encode_overwrite,
};

/// Trees whose values are cells.
pub(super) const CELLS: [TreeId; 3] = [TreeId(1), TreeId(2), TreeId(4)];
/// A tree whose values are lists, so that the order of changes matters.
pub(super) const LIST: TreeId = TreeId(3);
/// A tree that some programs drop.
pub(super) const DOOMED: TreeId = TreeId(4);
/// A tree without timestamps, whose changes are applied late, after records that follow them in the WAL.
pub(super) const LATE: TreeId = TreeId(5);
pub(super) const TREES: [TreeId; 5] = [TreeId(1), TreeId(2), LIST, DOOMED, LATE];

/// Merges lists of items (timestamp, name) by appending the newer list to the older one.
#[derive(Debug)]
struct Lists;

impl MergeOperator for Lists {
    fn merge(&self, older: &[u8], newer: &[u8]) -> Result<Vec<u8>, DecodeError> {
        Ok([older, newer].concat())
    }

    fn apply_deletion<'v>(
        &self,
        value: &'v [u8],
        deleted_at: i64,
    ) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
        let left: Vec<u8> =
            value.chunks(2).filter(|item| i64::from(item[0]) > deleted_at).flatten().copied().collect();
        Ok((!left.is_empty()).then_some(Cow::Owned(left)))
    }

    fn min_timestamp(&self, value: &[u8]) -> Result<i64, DecodeError> {
        value.chunks(2).map(|item| i64::from(item[0])).min().ok_or(DecodeError("list"))
    }

    fn purge<'v>(&self, value: &'v [u8], _: GcHorizon) -> Result<Option<Cow<'v, [u8]>>, DecodeError> {
        Ok(Some(Cow::Borrowed(value)))
    }

    fn filter_prefix<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        key.get(..1)
    }
}

pub(super) fn merge_operators() -> MergeOperators {
    Arc::new(|tree| match tree {
        LIST => Arc::new(Lists),
        LATE => Arc::new(Overwrite),
        _ => Arc::new(LastWriteWins { prefix_bytes: 1 }),
    })
}

#[derive(Clone, Debug)]
pub(super) enum Change {
    Cell(Vec<u8>, Cell),
    Item(Vec<u8>, u8, u8),
    Latest(Vec<u8>, Option<Vec<u8>>),
    Delete(Vec<u8>, Option<Vec<u8>>, i64),
}

/// Converts changes into a write batch.
pub(super) fn batch_of(changes: &[(TreeId, Change)]) -> WriteBatch {
    let mut batch = WriteBatch::new();
    for (tree, change) in changes {
        match change {
            Change::Cell(key, cell) => batch.put(*tree, key.clone(), encode_cell(cell)),
            Change::Item(key, timestamp, name) => batch.put(*tree, key.clone(), vec![*timestamp, *name]),
            Change::Latest(key, value) => batch.put(*tree, key.clone(), encode_overwrite(value.as_deref())),
            Change::Delete(from, to, timestamp) => {
                batch.delete_range(*tree, from.clone(), to.clone().map(Bytes::from), *timestamp);
            }
        }
    }
    batch
}

/// Returns what a reader sees of a value, or `None` if the value is deleted or expired.
pub(super) fn seen(tree: TreeId, value: &[u8], now: u32) -> Option<Vec<u8>> {
    let dead = match tree {
        LIST => false,
        LATE => decode_overwrite(Bytes::copy_from_slice(value)).unwrap().is_none(),
        _ => !decode_cell(value).unwrap().is_live(now),
    };
    (!dead).then(|| value.to_vec())
}

/// Keys from the first one up to the second one, which does not belong to the range.
pub(super) type KeyRange = (Vec<u8>, Option<Vec<u8>>);
/// A deletion: from, to, sequence number, timestamp.
type Deletion = (Vec<u8>, Option<Vec<u8>>, u64, i64);

/// Returns whether a range contains a key.
pub(super) fn is_within((from, to): &KeyRange, key: &[u8]) -> bool {
    from.as_slice() <= key && to.as_deref().is_none_or(|to| key < to)
}

/// Keys with their visible values.
pub(super) type Rows = Vec<(Vec<u8>, Vec<u8>)>;

#[derive(Clone, Default, Debug)]
struct Tree {
    keys: BTreeMap<Vec<u8>, Vec<(u64, Change)>>,
    deletions: Vec<Deletion>,
}

#[derive(Clone, Default, Debug)]
pub(super) struct Model {
    trees: BTreeMap<TreeId, Tree>,
    pub(super) dropped: bool,
}

impl Model {
    pub(super) fn apply(&mut self, sequence: u64, changes: &[(TreeId, Change)]) {
        for (id, change) in changes {
            if self.dropped && *id == DOOMED {
                continue;
            }
            let tree = self.trees.entry(*id).or_default();
            match change {
                Change::Cell(key, _) | Change::Item(key, ..) | Change::Latest(key, _) => {
                    tree.keys.entry(key.clone()).or_default().push((sequence, change.clone()));
                }
                Change::Delete(from, to, timestamp) => {
                    tree.deletions.push((from.clone(), to.clone(), sequence, *timestamp));
                }
            }
        }
    }

    pub(super) fn drop_doomed(&mut self) {
        self.trees.remove(&DOOMED);
        self.dropped = true;
    }

    /// Forgets everything that was written to the keys of a range.
    pub(super) fn remove(&mut self, id: TreeId, range: &KeyRange) {
        let Some(tree) = self.trees.get_mut(&id) else { return };
        tree.keys.retain(|key, _| !is_within(range, key));
        let (from, to) = range;
        let mut left = Vec::new();
        for (start, end, sequence, timestamp) in std::mem::take(&mut tree.deletions) {
            if let Some(to) = to {
                left.push((to.max(&start).clone(), end.clone(), sequence, timestamp));
            }
            let end = end.map_or_else(|| from.clone(), |end| end.min(from.clone()));
            left.push((start, Some(end), sequence, timestamp));
        }
        tree.deletions = left;
    }

    pub(super) fn get(&self, id: TreeId, key: &[u8], sequence: u64, now: u32) -> Option<Vec<u8>> {
        let tree = self.trees.get(&id)?;
        let covers = |deletion: &&Deletion| {
            let (from, to, at, _) = deletion;
            *at <= sequence && from.as_slice() <= key && to.as_deref().is_none_or(|to| key < to)
        };
        let deleted =
            tree.deletions.iter().filter(covers).map(|deletion| deletion.3).max().unwrap_or(i64::MIN);
        let versions = tree.keys.get(key)?.iter().filter(|version| version.0 <= sequence);
        let mut list = Vec::new();
        let mut current: Option<&Cell> = None;
        let mut latest = None;
        for (_, change) in versions {
            match change {
                Change::Item(_, timestamp, name) if i64::from(*timestamp) > deleted => {
                    list.extend([*timestamp, *name]);
                }
                Change::Cell(_, cell)
                    if cell.timestamp > deleted && current.is_none_or(|other| cell.supersedes(other)) =>
                {
                    current = Some(cell);
                }
                Change::Latest(_, value) => latest = value.as_deref(),
                _ => {}
            }
        }
        if id == LATE {
            return latest.map(|value| encode_overwrite(Some(value)).to_vec());
        }
        if id == LIST {
            return (!list.is_empty()).then_some(list);
        }
        current.filter(|cell| cell.is_live(now)).map(|cell| encode_cell(cell).to_vec())
    }

    pub(super) fn scan(
        &self,
        id: TreeId,
        (from, to): (&[u8], Option<&[u8]>),
        backward: bool,
        sequence: u64,
        now: u32,
    ) -> Rows {
        let Some(tree) = self.trees.get(&id) else { return Rows::new() };
        let within = |key: &&Vec<u8>| from <= key.as_slice() && to.is_none_or(|to| key.as_slice() < to);
        let row = |key: &Vec<u8>| Some((key.clone(), self.get(id, key, sequence, now)?));
        let mut rows: Rows = tree.keys.keys().filter(within).filter_map(row).collect();
        if backward {
            rows.reverse();
        }
        rows
    }
}
