//! Collects the rows of a page for a client: their live cells, in the requested columns.
//!
//! Each row fragment is decoded once. Values share memory with the fragment that they were read from.

use bytes::Bytes;
use core_types::{Cell, CellView, ColumnId, DecodeError, Element, PartitionRows, Row};

use super::{
    row_fragment::{RowCell, RowFragment},
    row_scan::RowSink,
};
use crate::{ReadSpec, page_limiter::add_row};

/// Collects the rows of a page.
pub(super) struct LiveRows<'a> {
    spec: &'a ReadSpec,
    pub(super) partitions: Vec<PartitionRows>,
}

impl<'a> LiveRows<'a> {
    pub(super) fn new(spec: &'a ReadSpec) -> LiveRows<'a> {
        LiveRows { spec, partitions: Vec::new() }
    }
}

impl RowSink for LiveRows<'_> {
    fn row(&mut self, key: &Bytes, clustering: Bytes, value: &Bytes) -> Result<Option<usize>, DecodeError> {
        let mut found = OwnedCells::default();
        let mut is_live = false;
        for cell in RowFragment::decode(value)?.cells() {
            let (cell_key, cell) = cell?;
            if !self.spec.is_live(cell_key.column, &cell) {
                continue;
            }
            is_live |= cell_key.column.annotated().is_none();
            if self.spec.selects(cell_key.column) {
                found.push((cell_key, cell), value);
            }
        }
        if !is_live {
            return Ok(None);
        }
        let OwnedCells { cells, elements } = found;
        Ok(Some(add_row(&mut self.partitions, key, Row { clustering, cells, elements })))
    }

    fn full(&mut self) {}

    /// Does nothing, because rows without live cells are never added.
    fn cut(&mut self) {}
}

/// Cells that were read from a row fragment. Their keys and values are not copied, but share memory with the fragment.
#[derive(Default)]
pub(super) struct OwnedCells {
    pub(super) cells: Vec<(ColumnId, Cell)>,
    pub(super) elements: Vec<Element>,
}

impl OwnedCells {
    /// Decodes all cells of a row fragment.
    pub(super) fn decode(fragment: &Bytes) -> Result<OwnedCells, DecodeError> {
        let mut all = OwnedCells::default();
        for cell in RowFragment::decode(fragment)?.cells() {
            all.push(cell?, fragment);
        }
        Ok(all)
    }

    fn push(&mut self, (key, cell): RowCell<'_>, fragment: &Bytes) {
        let cell = owned(&cell, fragment);
        match key.element {
            None => self.cells.push((key.column, cell)),
            Some(element) => {
                self.elements.push(Element { column: key.column, key: fragment.slice_ref(element), cell });
            }
        }
    }
}

fn owned(cell: &CellView<'_>, fragment: &Bytes) -> Cell {
    Cell {
        timestamp: cell.timestamp,
        ttl_seconds: cell.ttl_seconds,
        expires_at_seconds: cell.expires_at_seconds,
        value: cell.value.map(|value| fragment.slice_ref(value)),
    }
}
