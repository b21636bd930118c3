//! Extracts the values of rows, and encodes them for the result.

mod cell_times;
mod collection;
mod composite_value;
mod filter;
mod value_parts;

use std::{borrow::Cow, cmp::Ordering, time::Duration};

use api::Row;
use bytes::Bytes;
use core_types::{Cell, ColumnId, Element, token_of};

pub(super) use self::{collection::Entries, filter::RowFilter};
use super::{keys, read::SelectExecution, result_builder::WHOLE_BYTES};
use crate::{
    cql_error::CqlError,
    planner::{Evaluated, SelectPlan, SelectedColumn, evaluate, function_call},
    syntax::Operator,
    table_metadata::TableMetadata,
    types::{
        composite::{put_value, split_tuple},
        elements::join_elements,
        json::JsonObject,
        written_forms::{CLUSTERING_FORMS, forms_in},
    },
};

/// Returns the cell of a column, or `None` if the row has no such cell. `cells` must be sorted by column id.
pub(super) fn cell(cells: &[(ColumnId, Cell)], column: ColumnId) -> Option<&Cell> {
    let found = cells.binary_search_by_key(&column, |(id, _)| *id).ok()?;
    Some(&cells[found].1)
}

/// Returns true if `a operator b` is true for two values `a` and `b` that compare as `order`.
pub(super) fn holds(operator: Operator, order: Ordering) -> bool {
    match operator {
        Operator::Eq => order == Ordering::Equal,
        Operator::Ne => order != Ordering::Equal,
        Operator::Lt => order == Ordering::Less,
        Operator::Le => order != Ordering::Greater,
        Operator::Gt => order == Ordering::Greater,
        Operator::Ge => order != Ordering::Less,
        Operator::In | Operator::Contains | Operator::ContainsKey | Operator::Like | Operator::IsNotNull => {
            false
        }
    }
}

pub(super) fn too_large() -> CqlError {
    CqlError::Invalid(format!("The result is larger than {WHOLE_BYTES} bytes; use paging"))
}

/// A row and the static row of its partition. The partition key and the clustering key are split into the values of
/// their columns.
pub(super) struct RowParts<'a> {
    partition: &'a [Bytes],
    clustering: Vec<Vec<u8>>,
    static_row: Option<&'a Row>,
    row: Option<&'a Row>,
    now_seconds: u32,
}

impl<'a> RowParts<'a> {
    /// Splits the clustering key of a row. `partition` contains the values of its partition key. `row` is `None` for a
    /// partition that has only a static row: its clustering columns and regular columns are null. Returns `None` if the
    /// clustering key does not match the table, which means that the data is corrupt.
    pub(super) fn new(
        metadata: &TableMetadata,
        partition: &'a [Bytes],
        static_row: Option<&'a Row>,
        row: Option<&'a Row>,
        now_seconds: u32,
    ) -> Option<RowParts<'a>> {
        let mut clustering = Vec::new();
        if let Some(row) = row {
            clustering = keys::split_clustering(metadata.clustering(), &row.clustering)?;
            if let Some((_, forms)) = forms_in(&row.elements, CLUSTERING_FORMS, now_seconds).next() {
                for (value, form) in clustering.iter_mut().zip(split_tuple(forms)?) {
                    form.into_iter().for_each(|form| *value = form.into());
                }
            }
        }
        Some(RowParts { partition, clustering, static_row, row, now_seconds })
    }

    /// Returns the serialized value of the column with this index, or `None` if the value is null. The value of a
    /// column that consists of elements is joined from them.
    pub(super) fn value(&self, metadata: &TableMetadata, index: usize) -> Option<Cow<'_, [u8]>> {
        if let Some(component) = self.partition.get(index) {
            return Some(Cow::Borrowed(component));
        }
        if index < metadata.key_len() {
            let component = self.clustering.get(index - metadata.partition_len)?;
            return Some(Cow::Borrowed(component));
        }
        let column = &metadata.columns[index];
        if column.is_multi_cell() {
            let elements = self.elements(metadata, index);
            let elements = elements
                .map(|element| (element.key.as_ref(), element.cell.value.as_deref().unwrap_or_default()));
            let all = &self.row_of(metadata, index)?.elements;
            let forms = forms_in(all, column.id.annotation(), self.now_seconds);
            let forms = forms.map(|(key, form)| (key.as_ref(), form)).collect();
            return join_elements(&column.ty, elements, &forms).map(Cow::Owned);
        }
        self.cell(metadata, index)?.value.as_deref().map(Cow::Borrowed)
    }

    /// Returns the live elements of the column with this index, ascending by key.
    pub(super) fn elements(
        &self,
        metadata: &TableMetadata,
        index: usize,
    ) -> impl Iterator<Item = &'a Element> + use<'a> {
        let (column, now_seconds) = (metadata.columns[index].id, self.now_seconds);
        let elements = self.row_of(metadata, index).map(|row| row.elements.as_slice()).unwrap_or_default();
        let start = elements.partition_point(|element| element.column < column);
        let elements = elements[start..].iter().take_while(move |element| element.column == column);
        elements.filter(move |element| element.cell.is_live(now_seconds))
    }

    fn cell(&self, metadata: &TableMetadata, index: usize) -> Option<&'a Cell> {
        let row = self.row_of(metadata, index)?;
        cell(&row.cells, metadata.columns[index].id).filter(|cell| cell.is_live(self.now_seconds))
    }

    /// Returns the row that has the values of the column with this index.
    fn row_of(&self, metadata: &TableMetadata, index: usize) -> Option<&'a Row> {
        if metadata.is_static(index) { self.static_row } else { self.row }
    }
}

/// Encodes rows as the cells of a result.
pub(super) struct Projector<'a> {
    pub(super) execution: &'a SelectExecution,
    pub(super) plan: &'a SelectPlan,
    /// Time since boot at which calls of functions fail.
    pub(super) deadline: Duration,
    /// Results of the aggregates in the SELECT clause.
    pub(super) aggregates: &'a [Option<Bytes>],
}

impl Projector<'_> {
    /// Appends the cells of one result row. Before each cell, `make_room` gets the length that `out` will have, because
    /// a short statement may select a long value many times.
    ///
    /// # Errors
    /// Fails if a function in the SELECT clause fails, or if `make_room` does.
    pub(super) fn put(
        &self,
        out: &mut Vec<u8>,
        key: &Bytes,
        row: Option<&RowParts<'_>>,
        mut make_room: impl FnMut(usize) -> Result<(), CqlError>,
    ) -> Result<(), CqlError> {
        let mut put = |value: Option<&[u8]>| {
            make_room(out.len() + 4 + value.map_or(0, <[u8]>::len)).map(|()| put_value(out, value))
        };
        for selected in &self.plan.selected {
            match (selected, row) {
                (SelectedColumn::Column(index), Some(row)) => {
                    put(row.value(&self.plan.table, *index).as_deref())?
                }
                (SelectedColumn::Column(_), None) => put(None)?,
                _ => put(self.value(selected, key, row)?.as_deref())?,
            }
        }
        Ok(())
    }

    /// Returns the value of one result column, or `None` if the value is null.
    pub(super) fn value(
        &self,
        selected: &SelectedColumn,
        key: &Bytes,
        row: Option<&RowParts<'_>>,
    ) -> Result<Option<Bytes>, CqlError> {
        runtime::request_memory::check()?;
        let metadata = &self.plan.table;
        let context = || self.execution.executor.evaluation_context(self.execution.values());
        let big = |number: i64| Bytes::copy_from_slice(&number.to_be_bytes());
        Ok(match selected {
            SelectedColumn::Column(index) => {
                row.and_then(|row| row.value(metadata, *index)).map(|value| value.into_owned().into())
            }
            SelectedColumn::Element { .. } | SelectedColumn::Slice { .. } | SelectedColumn::Field(..) => {
                self.part(selected, key, row)?
            }
            SelectedColumn::Composite { ty, parts } => Some(self.composite(ty, parts, key, row)?),
            SelectedColumn::Writetime(value) => {
                let times = self.times(value, key, row, cell_times::writetime)?;
                times.and_then(|times| times.serialize(big))
            }
            SelectedColumn::MaxWritetime(value) => {
                let times = self.times(value, key, row, cell_times::writetime)?;
                times.and_then(|times| times.max()).map(big)
            }
            SelectedColumn::Ttl(value) => {
                let int = |ttl: i64| {
                    let ttl = i32::try_from(ttl).unwrap_or(i32::MAX);
                    Bytes::copy_from_slice(&ttl.to_be_bytes())
                };
                self.times(value, key, row, cell_times::ttl)?.and_then(|times| times.serialize(int))
            }
            SelectedColumn::Token => row.map(|_| big(token_of(key))),
            SelectedColumn::Value(value) => match evaluate(value, &context())? {
                Evaluated::Value(bytes) => Some(bytes),
                Evaluated::Null | Evaluated::Unset => None,
            },
            SelectedColumn::Call { function, args } => {
                let args = args.iter().map(|arg| self.value(arg, key, row)).collect::<Result<Vec<_>, _>>()?;
                if self.execution.executor.clock.time_since_boot() >= self.deadline {
                    return Err(self.execution.timed_out());
                }
                function_call(function, &args, &context())?
            }
            SelectedColumn::Aggregate(index) => self.aggregates.get(*index).cloned().flatten(),
            SelectedColumn::Json(columns) => {
                let mut object = JsonObject::new();
                for (spec, column) in columns {
                    object.put(&spec.name, &spec.ty, self.value(column, key, row)?.as_deref())?;
                }
                Some(object.finish().into())
            }
        })
    }
}
