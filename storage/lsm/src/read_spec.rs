//! Describes a read request for a table ([`ReadSpec`]). The answer is either a [`core_types::Page`] with live rows, or
//! a [`RawPage`] with everything that is stored, including tombstones.

use bytes::Bytes;
use core_types::{Cell, CellView, ColumnId, Element, Mutation, PagePosition, Row, Selection, Slice, TableId};

/// A read request for one table: the rows and columns to return, and the limits of a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadSpec {
    /// The table to read.
    pub table: TableId,
    /// The rows to read.
    pub selection: Selection,
    /// Position where the previous page ended; `None` for the first page. The read continues after this position, even
    /// if the row at this position does not exist or is not selected.
    pub after: Option<PagePosition>,
    /// Columns to return; `None` returns all columns. Rows that have live cells only in other columns are returned too,
    /// without cells.
    pub columns: Option<Vec<ColumnId>>,
    /// Columns that were removed from the table, ascending. Their cells are not returned, and do not make a row live.
    /// (The answer of a raw read contains them nevertheless.)
    pub dropped_columns: Vec<ColumnId>,
    /// Maximum number of rows to return. 0 counts as 1, so that every page makes progress.
    pub limit_rows: usize,
    /// Size at which a page ends, in bytes. The size of a row includes its keys, its values, and 16 bytes for each cell
    /// and element. The row that reaches this size is still returned. A page also ends if 4 MiB more than this were
    /// scanned, for example because many rows have expired.
    pub limit_bytes: usize,
    /// Maximum number of rows to scan for a page, including deleted and expired rows. 0 counts as 1. This limits how
    /// long a scan of dead rows can take. A [`crate::MemoryTableStore`] also counts a partition without rows as one
    /// row.
    pub scan_rows: u64,
    /// The current time in seconds since 1970, which decides which cells have expired.
    pub now_seconds: u32,
}

impl ReadSpec {
    /// Creates a read request for a whole partition, without limits.
    pub fn partition(table: TableId, key: Bytes, now_seconds: u32) -> ReadSpec {
        ReadSpec {
            table,
            selection: Selection::Partition { key, slices: vec![Slice::all()], reversed: false },
            after: None,
            columns: None,
            dropped_columns: Vec::new(),
            limit_rows: usize::MAX,
            limit_bytes: usize::MAX,
            scan_rows: u64::MAX,
            now_seconds,
        }
    }

    /// Returns whether the read returns the rows of a partition in reverse order.
    pub(crate) fn is_reversed(&self) -> bool {
        matches!(self.selection, Selection::Partition { reversed: true, .. })
    }

    /// Returns whether a cell is live, and its `column` still exists.
    pub(crate) fn is_live(&self, column: ColumnId, cell: &CellView<'_>) -> bool {
        let column = column.annotated().unwrap_or(column);
        cell.is_live(self.now_seconds) && self.dropped_columns.binary_search(&column).is_err()
    }

    /// Returns whether a cell of `column` makes its row live.
    pub(crate) fn makes_row_live(&self, column: ColumnId, cell: &CellView<'_>) -> bool {
        column.annotated().is_none() && self.is_live(column, cell)
    }

    /// Returns whether any of these cells and elements makes its row live.
    pub(crate) fn is_live_row(&self, cells: &[(ColumnId, Cell)], elements: &[Element]) -> bool {
        cells.iter().any(|(column, cell)| self.makes_row_live(*column, &cell.as_view()))
            || elements.iter().any(|element| self.makes_row_live(element.column, &element.cell.as_view()))
    }

    /// Returns whether the read returns the cells of a column.
    pub(crate) fn selects(&self, column: ColumnId) -> bool {
        self.columns.as_ref().is_none_or(|columns| columns.contains(&column))
    }

    /// Removes the cells and elements that the read does not return: those that are not live, and those of other
    /// columns.
    pub(crate) fn retain_returned(&self, row: &mut Row) {
        let returns =
            |column: ColumnId, cell: &Cell| self.is_live(column, &cell.as_view()) && self.selects(column);
        row.cells.retain(|(column, cell)| returns(*column, cell));
        row.elements.retain(|element| returns(element.column, &element.cell));
    }
}

/// A page with everything that is stored for the selected rows, including tombstones and expired cells (see
/// [`crate::MemoryTableStore::read_raw`]).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RawPage {
    /// One mutation for each partition that has rows or tombstones, in token order. Applying these mutations recreates
    /// the data.
    pub mutations: Vec<Mutation>,
    /// Position after which the next page starts; `None` if this is the last page.
    pub resume_from: Option<PagePosition>,
    /// Number of scanned rows, including deleted and expired rows.
    pub scanned_rows: u64,
    /// Number of scanned bytes.
    pub scanned_bytes: u64,
    /// The replica may have purged deletions and expired cells that died before this time, in seconds since 1970. 0 if
    /// it has purged nothing.
    pub purged_before_seconds: u32,
}
