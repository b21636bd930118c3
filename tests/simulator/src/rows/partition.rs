//! Names the partitions, rows and cells that clients use.

use std::{collections::BTreeMap, fmt};

use api::{PartitionRows, Slice};
use bytes::Bytes;
use core_types::{Cell, ColumnId};

/// Number of rows in a partition with cells or counters.
pub(crate) const ROWS: u8 = 3;
/// First column with values. The catalog assigns the ids in the order of the columns.
pub(crate) const A: ColumnId = ColumnId(3);
/// Second column with values.
pub(crate) const B: ColumnId = ColumnId(4);

/// A partition. Each kind of partition is used with other requests, and has a checker of its own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Partition {
    /// Cells that clients write, delete and read.
    Cells(u8),
    /// One register, which clients change by conditional writes.
    Register(u8),
    Counters,
}

impl Partition {
    pub(crate) const ALL: [Partition; 6] = [
        Partition::Cells(0),
        Partition::Cells(1),
        Partition::Cells(2),
        Partition::Register(0),
        Partition::Register(1),
        Partition::Counters,
    ];

    pub(crate) fn key(self) -> Bytes {
        Bytes::from(self.to_string())
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Partition::Cells(number) => write!(f, "cells {number}"),
            Partition::Register(number) => write!(f, "register {number}"),
            Partition::Counters => f.write_str("counters"),
        }
    }
}

pub(crate) fn clustering_of(row: u8) -> Bytes {
    Bytes::copy_from_slice(&[row + 1])
}

/// Returns the slice that contains the rows from `first` to `last`.
pub(crate) fn slice_of(first: u8, last: u8) -> Slice {
    Slice { from: clustering_of(first), to: Some(clustering_of(last + 1)) }
}

/// Identifies a cell in a partition of the kind [`Partition::Cells`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct CellId {
    pub(crate) partition: u8,
    pub(crate) row: u8,
    pub(crate) column: ColumnId,
}

impl CellId {
    /// Returns all cells in some rows of a partition.
    pub(crate) fn in_rows(partition: u8, first: u8, last: u8) -> impl Iterator<Item = CellId> {
        (first..=last).flat_map(move |row| [A, B].map(|column| CellId { partition, row, column }))
    }
}

impl fmt::Display for CellId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "column {} of row {} in {}", self.column, self.row, Partition::Cells(self.partition))
    }
}

/// Returns the cells in the answer to a read of a partition.
///
/// # Errors
/// If the answer contains rows of another partition, or rows that do not exist.
pub(crate) fn cells_of(partition: u8, found: &[PartitionRows]) -> Result<BTreeMap<CellId, Cell>, String> {
    let mut cells = BTreeMap::new();
    for PartitionRows { key, rows } in found {
        for found_row in rows {
            let row = (0..ROWS).find(|row| clustering_of(*row) == found_row.clustering);
            let Some(row) = row.filter(|_| *key == Partition::Cells(partition).key()) else {
                return Err(format!("found a row that nobody wrote: {found_row:?}"));
            };
            let id = |column| CellId { partition, row, column };
            cells.extend(found_row.cells.iter().map(|(column, cell)| (id(*column), cell.clone())));
        }
    }
    Ok(cells)
}
