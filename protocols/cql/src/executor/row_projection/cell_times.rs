//! Computes the results of `writetime`, `maxwritetime` and `ttl` from the cells of a selected value.

use std::ops::Range;

use bytes::Bytes;
use core_types::Cell;

use super::{Projector, RowParts, collection::Entries};
use crate::{
    cql_error::CqlError,
    planner::SelectedColumn,
    table_metadata::TableMetadata,
    types::{CqlType, composite::join_nullable},
};

/// A function that returns the write timestamp or the remaining time to live of a cell. Its second argument is the
/// current time in seconds.
type TimeOf = fn(&Cell, u32) -> Option<i64>;

/// Returns the write timestamp of a cell.
pub(super) fn writetime(cell: &Cell, _now_seconds: u32) -> Option<i64> {
    Some(cell.timestamp)
}

/// Returns the remaining time to live of a cell, in seconds. Returns `None` if the cell never expires.
pub(super) fn ttl(cell: &Cell, now_seconds: u32) -> Option<i64> {
    let left = cell.expires_at_seconds.saturating_sub(now_seconds);
    (cell.expires_at_seconds != 0).then_some(i64::from(left))
}

/// The write timestamps, or the remaining times to live, of a selected value.
pub(super) enum Times {
    /// The time of a value that is stored in one cell, or that is a part of such a value.
    One(Option<i64>),
    /// The times of the elements of a collection, or of the fields of a user-defined type. A field that is null has no
    /// time.
    Each(Vec<Option<i64>>),
}

impl Times {
    pub(super) fn max(self) -> Option<i64> {
        match self {
            Times::One(time) => time,
            Times::Each(times) => times.into_iter().flatten().max(),
        }
    }

    /// Serializes the time, or the list of times. `serialize` converts one time.
    pub(super) fn serialize(self, serialize: impl Fn(i64) -> Bytes) -> Option<Bytes> {
        match self {
            Times::One(time) => time.map(serialize),
            Times::Each(times) => {
                let times: Vec<Option<Bytes>> = times.into_iter().map(|time| time.map(&serialize)).collect();
                Some(join_nullable(&times).into())
            }
        }
    }

    /// Returns the time of the element or field at this position.
    fn at(self, position: usize) -> Times {
        match self {
            Times::One(time) => Times::One(time),
            Times::Each(times) => Times::One(times.get(position).copied().flatten()),
        }
    }

    /// Returns the times of the elements at these positions.
    fn between(self, positions: Range<usize>) -> Times {
        match self {
            Times::One(time) => Times::One(time),
            Times::Each(times) => Times::Each(times.get(positions).unwrap_or_default().to_vec()),
        }
    }
}

impl RowParts<'_> {
    /// Returns the times of the column with this index. Returns `None` if the column is null.
    fn times(&self, metadata: &TableMetadata, index: usize, time_of: TimeOf) -> Option<Times> {
        let (column, now_seconds) = (&metadata.columns[index], self.now_seconds);
        if !column.is_multi_cell() {
            return Some(Times::One(time_of(self.cell(metadata, index)?, now_seconds)));
        }
        let mut elements = self.elements(metadata, index).peekable();
        elements.peek()?;
        Some(match &column.ty {
            CqlType::Native(_) => {
                // The elements of a counter have no meaning for clients.
                Times::One(elements.filter_map(|element| time_of(&element.cell, now_seconds)).max())
            }
            CqlType::Udt(udt) => {
                let mut times = vec![None; udt.fields.len()];
                for element in elements {
                    let field = element.key.first_chunk::<2>().map(|field| u16::from_be_bytes(*field));
                    if let Some(time) = field.and_then(|field| times.get_mut(usize::from(field))) {
                        *time = time_of(&element.cell, now_seconds);
                    }
                }
                Times::Each(times)
            }
            _ => Times::Each(elements.map(|element| time_of(&element.cell, now_seconds)).collect()),
        })
    }
}

impl Projector<'_> {
    /// Returns the times of a column, or of an element, a slice or a field of it. Returns `None` if the value is null.
    pub(super) fn times(
        &self,
        selected: &SelectedColumn,
        key: &Bytes,
        row: Option<&RowParts<'_>>,
        time_of: TimeOf,
    ) -> Result<Option<Times>, CqlError> {
        let (whole, ty) = match selected {
            SelectedColumn::Column(index) => {
                return Ok(row.and_then(|row| row.times(&self.plan.table, *index, time_of)));
            }
            SelectedColumn::Field(whole, index) => {
                let is_null = self.value(selected, key, row)?.is_none();
                let times = self.times(whole, key, row, time_of)?.filter(|_| !is_null);
                return Ok(times.map(|times| times.at(*index)));
            }
            SelectedColumn::Element { collection, ty, .. } | SelectedColumn::Slice { collection, ty, .. } => {
                (collection, ty)
            }
            _ => return Ok(None),
        };
        let Some(times) = self.times(whole, key, row, time_of)? else {
            return Ok(None);
        };
        let value = self.value(whole, key, row)?.unwrap_or_default();
        let positions = self.positions(selected, &Entries::split(ty, &value))?;
        Ok(match selected {
            _ if positions.is_empty() => None,
            SelectedColumn::Element { .. } => Some(times.at(positions.start)),
            _ => Some(times.between(positions)),
        })
    }
}
