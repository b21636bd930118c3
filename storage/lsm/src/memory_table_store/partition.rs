//! Stores one partition, and merges changes into its rows and deletions.

use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Included, Unbounded},
};

use bytes::Bytes;
use core_types::{
    Cell, ColumnId, Element, MAX_CLUSTERING_KEY_BYTES, MIN_TIMESTAMP, PartitionChange, RangeEnd,
};

use super::range_deletions::RangeDeletions;
use crate::tree::DeletionTime;

/// A partition of a table.
#[derive(Debug)]
pub(crate) struct Partition {
    /// The serialized partition key.
    pub(crate) key: Bytes,
    /// The latest deletion of the whole partition; [`DeletionTime::NONE`] if it was never deleted.
    pub(crate) deletion_time: DeletionTime,
    /// Deletions of rows and row ranges, each with a later timestamp than that of the whole partition.
    pub(crate) ranges: RangeDeletions,
    /// Rows by clustering key.
    pub(crate) rows: BTreeMap<Bytes, MemoryRow>,
}

/// The cells and elements of a row. Each of them is newer than every deletion that covers the row, and a stored row has
/// at least one.
#[derive(Debug, Default)]
pub(crate) struct MemoryRow {
    /// Ascending by column.
    pub(crate) cells: Vec<(ColumnId, Cell)>,
    /// Ascending by column and key. Each element is newer than the own cell of its column.
    pub(crate) elements: Vec<Element>,
}

impl Partition {
    pub(crate) fn new(key: Bytes) -> Partition {
        let deletion_time = DeletionTime::NONE;
        Partition { key, deletion_time, ranges: RangeDeletions::default(), rows: BTreeMap::new() }
    }

    /// Merges one change into the partition.
    pub(crate) fn apply(&mut self, change: &PartitionChange) {
        match change {
            PartitionChange::Row { clustering, cells, elements } => {
                let deleted_at = self.ranges.at(clustering).max(self.deletion_time).timestamp;
                let mut cells = cells.iter().filter(|(_, cell)| cell.timestamp > deleted_at).peekable();
                let mut elements =
                    elements.iter().filter(|element| element.cell.timestamp > deleted_at).peekable();
                if cells.peek().is_some() || elements.peek().is_some() {
                    let row = self.rows.entry(clustering.clone()).or_default();
                    cells.for_each(|(column, cell)| row.merge(*column, cell));
                    row.merge_elements(elements);
                }
            }
            PartitionChange::DeleteRows { from, to, timestamp, died_at_seconds } => {
                let time = DeletionTime { timestamp: *timestamp, died_at_seconds: *died_at_seconds };
                let is_empty = to.as_ref().is_some_and(|to| to <= from);
                if !is_empty && time.timestamp > self.deletion_time.timestamp {
                    self.ranges.add(from, to.as_deref(), time);
                    self.remove_hidden(from, to.as_deref(), time.timestamp);
                }
            }
            PartitionChange::DeletePartition { timestamp, died_at_seconds } => {
                let time = DeletionTime { timestamp: *timestamp, died_at_seconds: *died_at_seconds };
                if time.timestamp > MIN_TIMESTAMP && time > self.deletion_time {
                    self.deletion_time = time;
                    self.ranges.prune(time.timestamp);
                    self.remove_hidden(&[], None, time.timestamp);
                }
            }
        }
    }

    /// Returns the parts of a change that the partition does not contain. The partition must not contain anything that
    /// supersedes the change.
    ///
    /// Deletions of rows that differ only in the time of their death count as equal. Such deletions come from a client
    /// that has repeated a request. It does no harm if replicas purge them at different times.
    pub(crate) fn not_stored(&self, change: &PartitionChange) -> Vec<PartitionChange> {
        match change {
            PartitionChange::Row { clustering, cells, elements } => {
                let mut cells = cells.clone();
                let mut elements = elements.clone();
                if let Some(row) = self.rows.get(clustering) {
                    cells.retain(|(column, cell)| !row.has(*column, cell));
                    elements.retain(|element| !row.has_element(element));
                }
                if cells.is_empty() && elements.is_empty() {
                    return Vec::new();
                }
                vec![PartitionChange::Row { clustering: clustering.clone(), cells, elements }]
            }
            PartitionChange::DeleteRows { from, to, timestamp, died_at_seconds } => {
                let missing = |(from, to): (Bytes, RangeEnd)| PartitionChange::DeleteRows {
                    from: storable_bound(from),
                    to: to.map(storable_bound),
                    timestamp: *timestamp,
                    died_at_seconds: *died_at_seconds,
                };
                self.ranges.not_deleted_at(*timestamp, from, to).into_iter().map(missing).collect()
            }
            PartitionChange::DeletePartition { timestamp, .. }
                if *timestamp <= self.deletion_time.timestamp =>
            {
                Vec::new()
            }
            PartitionChange::DeletePartition { .. } => vec![change.clone()],
        }
    }

    /// Removes the cells and elements that a deletion of `from <= clustering < to` at `timestamp` hides. `to` must be
    /// greater than `from`.
    fn remove_hidden(&mut self, from: &[u8], to: Option<&[u8]>, timestamp: i64) {
        let mut emptied = Vec::new();
        let upper = to.map_or(Unbounded, Excluded);
        for (clustering, row) in self.rows.range_mut::<[u8], _>((Included(from), upper)) {
            row.cells.retain(|(_, cell)| cell.timestamp > timestamp);
            row.elements.retain(|element| element.cell.timestamp > timestamp);
            if row.cells.is_empty() && row.elements.is_empty() {
                emptied.push(clustering.clone());
            }
        }
        for clustering in emptied {
            self.rows.remove(&clustering);
        }
    }
}

/// Shortens the bound of a range of rows to the length that can be stored. The bound of a deletion in an answer may be
/// longer, because clients choose where a read begins. The shortened range contains the same rows, because the keys of
/// rows are shorter than the bound.
fn storable_bound(mut bound: Bytes) -> Bytes {
    bound.truncate(MAX_CLUSTERING_KEY_BYTES + 1);
    bound
}

impl MemoryRow {
    /// Merges one cell that no deletion hides. The cell removes the elements of its column that are not newer.
    fn merge(&mut self, column: ColumnId, cell: &Cell) {
        self.elements.retain(|element| element.column != column || element.cell.timestamp > cell.timestamp);
        match self.index_of(column) {
            Ok(at) if cell.supersedes(&self.cells[at].1) => self.cells[at].1 = cell.clone(),
            Ok(_) => {}
            Err(at) => self.cells.insert(at, (column, cell.clone())),
        }
    }

    /// Merges elements that no deletion hides, unless the own cells of their columns remove them. A collection may have
    /// very many elements, so they are not inserted one by one.
    fn merge_elements<'e>(&mut self, elements: impl Iterator<Item = &'e Element>) {
        let cells = &self.cells;
        let is_removed = |element: &Element| {
            cells
                .iter()
                .any(|(column, cell)| *column == element.column && cell.timestamp >= element.cell.timestamp)
        };
        self.elements.extend(elements.filter(|element| !is_removed(element)).cloned());
        self.elements.sort_by(|one, other| (one.column, &one.key).cmp(&(other.column, &other.key)));
        self.elements.dedup_by(|later, kept| {
            let is_same = (later.column, &later.key) == (kept.column, &kept.key);
            if is_same && later.cell.supersedes(&kept.cell) {
                std::mem::swap(later, kept);
            }
            is_same
        });
    }

    /// Returns the index of a column's own cell, or the index at which the cell belongs.
    fn index_of(&self, column: ColumnId) -> Result<usize, usize> {
        self.cells.binary_search_by_key(&column, |(column, _)| *column)
    }

    /// Returns the index of the element with the same column and key, or the index at which the element belongs.
    fn index_of_element(&self, element: &Element) -> Result<usize, usize> {
        let order = |other: &Element| (other.column, &other.key).cmp(&(element.column, &element.key));
        self.elements.binary_search_by(order)
    }

    /// Returns whether the row contains this version of a column's own cell.
    fn has(&self, column: ColumnId, cell: &Cell) -> bool {
        self.index_of(column).is_ok_and(|at| self.cells[at].1 == *cell)
    }

    /// Returns whether the row contains this version of an element.
    fn has_element(&self, element: &Element) -> bool {
        self.index_of_element(element).is_ok_and(|at| self.elements[at] == *element)
    }
}
