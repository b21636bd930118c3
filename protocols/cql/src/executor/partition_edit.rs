//! Computes what a statement changes in a partition: cells, elements of collections, and deletions of rows.
//!
//! A column that consists of several cells is overwritten in two steps. A tombstone removes the present elements, and
//! the new elements are written with the timestamp of the statement. The timestamp of the tombstone is one microsecond
//! lower, so that it does not remove the new elements too.

use std::collections::{BTreeMap, BTreeSet};

use api::{Row, Slice};
use bytes::Bytes;
use core_types::{Cell, ColumnId, Element, PartitionChange};

use super::{Executor, keys, write_size::WriteSize};
use crate::{
    cql_error::CqlError,
    planner::{
        CellOperation, Evaluated, EvaluationContext, MAX_TTL_SECONDS, WriteEffect, WritePlan, evaluate,
    },
    table_metadata::ColumnMetadata,
    types::{
        CqlType,
        composite::{split_collection, split_map},
        elements::{ListKeys, element_key, split_elements},
        keys::check_element_len,
        written_forms::{CLUSTERING_FORMS, annotated_key_type, written_form},
    },
};

/// Minimum size of a cell or element in the log of the store, without its key and value, in bytes.
const CELL_BYTES: usize = 10;

/// The changes that a statement makes to each of its partitions. All values are evaluated. The timestamp, the keys of
/// new list elements, and the stored lists are still missing.
pub(super) struct PartitionEdit {
    rows: EditedRows,
    /// The written forms of those clustering keys in `rows` that need one.
    key_forms: BTreeMap<Bytes, Bytes>,
    /// Changes of each row in `rows`.
    row: RowEdit,
    static_row: RowEdit,
    ttl_seconds: u32,
    expires_at_seconds: u32,
}

enum EditedRows {
    /// Change the columns of the rows with these clustering keys.
    Change(Vec<Bytes>),
    Delete(Vec<Slice>),
    DeletePartition,
}

#[derive(Default)]
struct RowEdit {
    /// New values of columns. `None` deletes the column.
    cells: Vec<(ColumnId, Option<Bytes>)>,
    /// Columns whose present elements are removed, because the statement sets the whole value.
    overwritten: Vec<ColumnId>,
    /// New elements of sets, maps and user-defined types, with their column and key. `None` deletes the element.
    elements: Vec<(ColumnId, Bytes, Option<Bytes>)>,
    lists: Vec<(ColumnId, ListEdit)>,
    /// The written forms of the keys that the current operation adds to `elements`.
    forms: BTreeMap<Bytes, Bytes>,
}

enum ListEdit {
    Append(Vec<Bytes>),
    Prepend(Vec<Bytes>),
    /// Sets the element at this position.
    Set(i32, Evaluated),
    /// Deletes the element at this position.
    Delete(i32),
    /// Deletes all elements with one of these values.
    Remove(BTreeSet<Bytes>),
}

impl PartitionEdit {
    /// Evaluates the keys and values of a plan. `requested_now` is the current time that the client has set.
    ///
    /// # Errors
    /// Fails if a value is invalid, or if a key is null or too long.
    pub(super) fn new(
        executor: &Executor,
        write_plan: &WritePlan,
        context: &EvaluationContext<'_>,
        requested_now: Option<i32>,
    ) -> Result<PartitionEdit, CqlError> {
        // A node of 0.2.0 would take an annotation for a value, which keeps a deleted row alive.
        let has_annotations = || executor.store.catalog.cluster().has(api::Feature::RowAnnotations);
        let metadata = &write_plan.table;
        let mut edit = PartitionEdit {
            rows: EditedRows::DeletePartition,
            key_forms: BTreeMap::new(),
            row: RowEdit::default(),
            static_row: RowEdit::default(),
            ttl_seconds: 0,
            expires_at_seconds: 0,
        };
        match &write_plan.effect {
            WriteEffect::Write { marker, cells } => {
                edit.ttl_seconds = ttl(write_plan, context)?;
                if edit.ttl_seconds > 0 {
                    let now_seconds = executor.now_for(requested_now);
                    edit.expires_at_seconds = now_seconds.saturating_add(edit.ttl_seconds);
                }
                if *marker {
                    edit.row.cells.push((ColumnId::ROW_MARKER, Some(Bytes::new())));
                }
                for write in cells {
                    let column = &metadata.columns[write.column];
                    let is_static = metadata.is_static(write.column);
                    let row = if is_static { &mut edit.static_row } else { &mut edit.row };
                    let before = (row.cells.len(), row.overwritten.len(), row.elements.len());
                    row.add(column, &write.operation, context)?;
                    if annotated_key_type(&column.ty).is_some() && has_annotations() {
                        row.annotate(before);
                    }
                    row.forms.clear();
                }
                // For a statement without a clustering key, the result is the key of the static row.
                let rows = keys::clustering_keys(metadata, &write_plan.clustering, context)?;
                edit.rows = EditedRows::Change(rows.keys);
                if !rows.forms.is_empty() && edit.row.has_values() && has_annotations() {
                    edit.key_forms = rows.forms;
                }
            }
            WriteEffect::DeleteRows if write_plan.clustering.has_all_rows() => {}
            WriteEffect::DeleteRows => {
                let mut slices = keys::slices_to_delete(metadata, &write_plan.clustering, context)?;
                // A range without a lower bound begins after the static row.
                if let Some(first) = slices.first_mut().filter(|first| first.from.is_empty()) {
                    first.from = Bytes::from_static(&[0]);
                }
                edit.rows = EditedRows::Delete(slices);
            }
        }
        Ok(edit)
    }

    /// Returns the size of the changes in `partitions` partitions, without the partition keys. List elements that the
    /// statement removes by their value are not known yet.
    pub(super) fn size(&self, partitions: usize) -> WriteSize {
        let (rows, key_bytes) = match &self.rows {
            EditedRows::Change(rows) => (rows.len(), rows.iter().map(Bytes::len).sum::<usize>()),
            EditedRows::Delete(slices) => {
                let bounds = slices.iter().flat_map(|slice| std::iter::once(&slice.from).chain(&slice.to));
                (slices.len(), bounds.map(Bytes::len).sum())
            }
            EditedRows::DeletePartition => (1, 0),
        };
        let elements = self.row.element_count() + self.static_row.element_count();
        let form_bytes: usize = self.key_forms.values().map(|form| CELL_BYTES + form.len()).sum();
        let bytes = key_bytes + form_bytes + rows * self.row.bytes() + self.static_row.bytes();
        WriteSize {
            changes: partitions.saturating_mul(rows).saturating_mul(1 + elements),
            bytes: partitions.saturating_mul(bytes),
        }
    }

    /// Returns the clustering keys of the rows whose columns the statement changes. Returns none if it deletes whole
    /// rows.
    pub(super) fn written_rows(&self) -> &[Bytes] {
        match &self.rows {
            EditedRows::Change(rows) => rows,
            EditedRows::Delete(_) | EditedRows::DeletePartition => &[],
        }
    }

    /// Returns the clustering key of the first row that the statement changes or deletes.
    pub(super) fn first_row(&self) -> Option<Bytes> {
        match &self.rows {
            EditedRows::Change(rows) => rows.first().cloned(),
            EditedRows::Delete(slices) => slices.first().map(|slice| slice.from.clone()),
            EditedRows::DeletePartition => Some(Bytes::new()),
        }
    }

    /// Returns true if the statement adds elements to lists.
    pub(super) fn adds_to_lists(&self) -> bool {
        self.row.adds_to_lists() || self.static_row.adds_to_lists()
    }

    /// Returns the changes to one partition, with the given timestamp. `stored` contains the rows whose lists the
    /// statement refers to, in ascending order. `list_keys` supplies the keys of new list elements.
    ///
    /// # Errors
    /// Fails if the statement refers to the position of a list element that does not exist.
    pub(super) fn changes(
        &self,
        timestamp: i64,
        stored: &[Row],
        list_keys: &ListKeys,
    ) -> Result<Vec<PartitionChange>, CqlError> {
        let rows = match &self.rows {
            EditedRows::DeletePartition => return Ok(vec![PartitionChange::delete_partition(timestamp)]),
            EditedRows::Delete(slices) => {
                let delete = |slice: &Slice| {
                    PartitionChange::delete_rows(slice.from.clone(), slice.to.clone(), timestamp)
                };
                return Ok(slices.iter().map(delete).collect());
            }
            EditedRows::Change(rows) => rows,
        };
        let mut changes = Vec::with_capacity(rows.len() + usize::from(!self.static_row.is_empty()));
        if !self.static_row.is_empty() {
            // As in Cassandra, a static list gets the new elements once for each row.
            let times = if self.static_row.adds_to_lists() { rows.len() } else { rows.len().min(1) };
            for _ in 0..times {
                let key = Bytes::new();
                changes.extend(self.change(&self.static_row, key, timestamp, stored, list_keys)?);
            }
        }
        if !self.row.is_empty() {
            for key in rows {
                changes.extend(self.change(&self.row, key.clone(), timestamp, stored, list_keys)?);
            }
        }
        Ok(changes)
    }

    /// Returns the change of one row, or `None` if nothing has to be changed.
    fn change(
        &self,
        edit: &RowEdit,
        clustering: Bytes,
        timestamp: i64,
        stored: &[Row],
        list_keys: &ListKeys,
    ) -> Result<Option<PartitionChange>, CqlError> {
        let mut cells = Vec::with_capacity(edit.cells.len() + edit.overwritten.len());
        cells.extend(edit.cells.iter().map(|(column, value)| (*column, self.cell(value, timestamp))));
        let before = timestamp.saturating_sub(1);
        cells.extend(edit.overwritten.iter().map(|column| (*column, Cell::tombstone(before))));
        let element = |column: ColumnId, key: Bytes, value: &Option<Bytes>| Element {
            column,
            key,
            cell: self.cell(value, timestamp),
        };
        let mut elements = Vec::with_capacity(edit.elements.len());
        for (column, key, value) in &edit.elements {
            elements.push(element(*column, key.clone(), value));
        }
        for (column, list_edit) in &edit.lists {
            let changed = match list_edit {
                ListEdit::Append(values) => with_keys(list_keys.append(values.len()), values),
                ListEdit::Prepend(values) => with_keys(list_keys.prepend(values.len()), values),
                _ => list_edit.changed_elements(*column, stored_row(stored, &clustering))?,
            };
            elements.extend(changed.into_iter().map(|(key, value)| element(*column, key, &value)));
        }
        let is_empty = cells.is_empty() && elements.is_empty();
        if let Some(form) = self.key_forms.get(&clustering) {
            let key = Bytes::copy_from_slice(&self.ttl_seconds.to_be_bytes());
            elements.push(element(CLUSTERING_FORMS, key, &Some(form.clone())));
        }
        Ok((!is_empty).then_some(PartitionChange::Row { clustering, cells, elements }))
    }

    fn cell(&self, value: &Option<Bytes>, timestamp: i64) -> Cell {
        match value {
            None => Cell::tombstone(timestamp),
            Some(value) => Cell {
                timestamp,
                ttl_seconds: self.ttl_seconds,
                expires_at_seconds: self.expires_at_seconds,
                value: Some(value.clone()),
            },
        }
    }
}

/// Returns the time to live for the written cells, in seconds. 0 means that the cells never expire.
fn ttl(write_plan: &WritePlan, context: &EvaluationContext<'_>) -> Result<u32, CqlError> {
    let default = write_plan.table.default_ttl_seconds;
    let Some(value) = &write_plan.ttl else {
        return Ok(default);
    };
    match evaluate(value, context)? {
        Evaluated::Unset => Ok(default),
        Evaluated::Null => Ok(0),
        Evaluated::Value(bytes) => {
            // As in Cassandra, an empty value means that the cells never expire.
            let Ok(ttl) = bytes.as_ref().try_into().map(i32::from_be_bytes) else {
                return Ok(0);
            };
            if ttl > MAX_TTL_SECONDS {
                return Err(CqlError::Invalid(format!(
                    "ttl is too large. requested ({ttl}) maximum ({MAX_TTL_SECONDS})"
                )));
            }
            u32::try_from(ttl)
                .map_err(|_| CqlError::Invalid(format!("A TTL must be greater or equal to 0, but was {ttl}")))
        }
    }
}

fn with_keys(keys: Vec<Bytes>, values: &[Bytes]) -> Vec<(Bytes, Option<Bytes>)> {
    keys.into_iter().zip(values.iter().cloned().map(Some)).collect()
}

/// Returns the row with this clustering key. `rows` must be in ascending order.
pub(super) fn stored_row<'r>(rows: &'r [Row], clustering: &[u8]) -> Option<&'r Row> {
    let found = rows.binary_search_by(|row| row.clustering[..].cmp(clustering)).ok()?;
    Some(&rows[found])
}

impl RowEdit {
    fn is_empty(&self) -> bool {
        self.cells.is_empty()
            && self.overwritten.is_empty()
            && self.elements.is_empty()
            && self.lists.is_empty()
    }

    /// Returns whether the change can leave a value in the row.
    fn has_values(&self) -> bool {
        self.cells.iter().any(|(_, value)| value.is_some())
            || self.elements.iter().any(|(_, _, value)| value.is_some())
            || self.lists.iter().any(|(_, edit)| !edit.new_values().is_empty())
    }

    /// Repeats the last operation in the annotation of its column. The argument has the numbers of earlier changes.
    fn annotate(&mut self, (cells, overwritten, elements): (usize, usize, usize)) {
        for at in cells..self.cells.len() {
            debug_assert!(self.cells[at].1.is_none(), "the only cell of a collection is its deletion");
            self.cells.push((self.cells[at].0.annotation(), None));
        }
        for at in overwritten..self.overwritten.len() {
            self.overwritten.push(self.overwritten[at].annotation());
        }
        for at in elements..self.elements.len() {
            let (column, key, value) = &self.elements[at];
            let form = value.as_ref().and(self.forms.get(key)).cloned();
            self.elements.push((column.annotation(), key.clone(), form));
        }
    }

    /// Remembers the written form of `value`, which is an element of the set `column` or a key of the map.
    fn note_form(&mut self, column: &ColumnMetadata, value: &Bytes) {
        if let Some(form) = annotated_key_type(&column.ty).and_then(|ty| written_form(ty, value)) {
            self.forms.insert(element_key(&column.ty, value), form);
        }
    }

    fn adds_to_lists(&self) -> bool {
        self.lists.iter().any(|(_, edit)| matches!(edit, ListEdit::Append(_) | ListEdit::Prepend(_)))
    }

    /// Returns the number of elements that the statement contains.
    fn element_count(&self) -> usize {
        let in_list = |(_, edit): &(ColumnId, ListEdit)| match edit {
            ListEdit::Remove(values) => values.len(),
            edit => edit.new_values().len(),
        };
        self.elements.len() + self.lists.iter().map(in_list).sum::<usize>()
    }

    /// Returns the approximate size of the changed cells and elements in the log of the store, in bytes.
    fn bytes(&self) -> usize {
        let value_bytes = |value: &Option<Bytes>| value.as_ref().map_or(0, Bytes::len);
        let cells = self.cells.iter().map(|(_, value)| value_bytes(value));
        let elements = self.elements.iter().map(|(_, key, value)| key.len() + value_bytes(value));
        let in_lists = self.lists.iter().flat_map(|(_, edit)| edit.new_values()).map(Bytes::len);
        let count = self.cells.len() + self.element_count();
        CELL_BYTES * count + cells.chain(elements).chain(in_lists).sum::<usize>()
    }

    /// Evaluates the change of one column and adds it.
    fn add(
        &mut self,
        column: &ColumnMetadata,
        operation: &CellOperation,
        context: &EvaluationContext<'_>,
    ) -> Result<(), CqlError> {
        match operation {
            CellOperation::Set(value) => match (evaluate(value, context)?, column.is_multi_cell()) {
                (Evaluated::Unset, _) => {}
                (Evaluated::Null, false) => self.cells.push((column.id, None)),
                (Evaluated::Value(bytes), false) => self.cells.push((column.id, Some(bytes))),
                (evaluated, true) => {
                    self.overwritten.push(column.id);
                    self.append(column, &evaluated)?;
                }
            },
            CellOperation::Append(value) => self.append(column, &evaluate(value, context)?)?,
            CellOperation::Prepend(value) => {
                if let Evaluated::Value(bytes) = evaluate(value, context)? {
                    self.lists.push((column.id, ListEdit::Prepend(split(column, &bytes)?)));
                }
            }
            CellOperation::Remove(value) => {
                if let Evaluated::Value(bytes) = evaluate(value, context)? {
                    self.remove(column, split(column, &bytes)?);
                }
            }
            CellOperation::SetElement { key, value } => {
                let (key, value) = (evaluate(key, context)?, evaluate(value, context)?);
                self.set_element(column, key, value)?;
            }
            CellOperation::SetField { field, value } => {
                let key = field_key(*field);
                self.set(column, key, evaluate(value, context)?);
            }
            CellOperation::Delete => self.cells.push((column.id, None)),
            CellOperation::DeleteElement(key) => self.delete_element(column, evaluate(key, context)?)?,
            CellOperation::DeleteField(field) => self.set(column, field_key(*field), Evaluated::Null),
            // Counters are changed by `counter_write`.
            CellOperation::Add { .. } => return Err(CqlError::unsupported("this change of a counter")),
        }
        Ok(())
    }

    /// Adds the elements of a value to a column that consists of several cells. Null adds no elements.
    fn append(&mut self, column: &ColumnMetadata, value: &Evaluated) -> Result<(), CqlError> {
        let Evaluated::Value(bytes) = value else {
            return Ok(());
        };
        if let CqlType::List(_) = column.ty {
            let values = split(column, bytes)?;
            if !values.is_empty() {
                self.lists.push((column.id, ListEdit::Append(values)));
            }
            return Ok(());
        }
        let elements = split_elements(&column.ty, bytes).ok_or_else(|| malformed(column))?;
        if annotated_key_type(&column.ty).is_some() {
            let keys = match column.ty {
                CqlType::Map(..) => split_map(bytes).into_iter().flatten().map(|(key, _)| key).collect(),
                _ => split(column, bytes)?,
            };
            keys.iter().for_each(|key| self.note_form(column, key));
        }
        self.elements.extend(elements.into_iter().map(|(key, value)| (column.id, key, Some(value))));
        Ok(())
    }

    /// Removes list elements with these values, elements of a set, or entries of a map with these keys.
    fn remove(&mut self, column: &ColumnMetadata, values: Vec<Bytes>) {
        match column.ty {
            CqlType::List(_) => self.lists.push((column.id, ListEdit::Remove(values.into_iter().collect()))),
            _ => {
                let key = |value: Bytes| (column.id, element_key(&column.ty, &value), None);
                self.elements.extend(values.into_iter().map(key));
            }
        }
    }

    fn set(&mut self, column: &ColumnMetadata, key: Bytes, value: Evaluated) {
        match value {
            Evaluated::Unset => {}
            Evaluated::Null => self.elements.push((column.id, key, None)),
            Evaluated::Value(bytes) => self.elements.push((column.id, key, Some(bytes))),
        }
    }

    fn set_element(
        &mut self,
        column: &ColumnMetadata,
        key: Evaluated,
        value: Evaluated,
    ) -> Result<(), CqlError> {
        if let CqlType::List(_) = column.ty {
            let index = match key {
                Evaluated::Unset => return Err(CqlError::invalid("Invalid unset value for list index")),
                key => list_index(key)?,
            };
            self.lists.push((column.id, ListEdit::Set(index, value)));
        } else {
            let stored_key = map_key(column, key.clone())?;
            if let Evaluated::Value(key) = &key {
                self.note_form(column, key);
            }
            self.set(column, stored_key, value);
        }
        Ok(())
    }

    fn delete_element(&mut self, column: &ColumnMetadata, key: Evaluated) -> Result<(), CqlError> {
        match (&column.ty, key) {
            (CqlType::List(_), Evaluated::Unset) => {}
            (CqlType::List(_), key) => self.lists.push((column.id, ListEdit::Delete(list_index(key)?))),
            (CqlType::Set(_), Evaluated::Value(value)) => {
                self.elements.push((column.id, key_of(column, &value)?, None));
            }
            (CqlType::Set(_), Evaluated::Null) => return Err(CqlError::invalid("Invalid null set element")),
            (CqlType::Set(_), Evaluated::Unset) => {
                return Err(CqlError::invalid("Invalid unset set element"));
            }
            (_, key) => self.elements.push((column.id, map_key(column, key)?, None)),
        }
        Ok(())
    }
}

/// Splits a serialized list or set.
fn split(column: &ColumnMetadata, value: &Bytes) -> Result<Vec<Bytes>, CqlError> {
    split_collection(value).ok_or_else(|| malformed(column))
}

/// Returns the error for a value that does not match the type of its column. This should not happen, because all values
/// are validated when they are evaluated.
fn malformed(column: &ColumnMetadata) -> CqlError {
    CqlError::Invalid(format!("Invalid value for column {} of type {}", column.name, column.ty))
}

fn field_key(field: u16) -> Bytes {
    Bytes::copy_from_slice(&field.to_be_bytes())
}

fn map_key(column: &ColumnMetadata, key: Evaluated) -> Result<Bytes, CqlError> {
    match key {
        Evaluated::Value(key) => key_of(column, &key),
        Evaluated::Null => Err(CqlError::invalid("Invalid null map key")),
        Evaluated::Unset => Err(CqlError::invalid("Invalid unset map key")),
    }
}

/// Returns the key under which the store has an element of a set or map. `value` is the set element or the map key.
fn key_of(column: &ColumnMetadata, value: &[u8]) -> Result<Bytes, CqlError> {
    if let CqlType::Set(inner) | CqlType::Map(inner, _) = &column.ty {
        check_element_len(inner, value).map_err(CqlError::Invalid)?;
    }
    Ok(element_key(&column.ty, value))
}

fn list_index(index: Evaluated) -> Result<i32, CqlError> {
    let Evaluated::Value(bytes) = index else {
        return Err(CqlError::invalid("Invalid null value for list index"));
    };
    let index = bytes.as_ref().try_into().map(i32::from_be_bytes);
    index.map_err(|_| CqlError::invalid("Invalid empty value for list index"))
}

impl ListEdit {
    /// Returns the values that the change adds or sets.
    fn new_values(&self) -> &[Bytes] {
        match self {
            ListEdit::Append(values) | ListEdit::Prepend(values) => values,
            ListEdit::Set(_, Evaluated::Value(value)) => std::slice::from_ref(value),
            ListEdit::Set(..) | ListEdit::Delete(_) | ListEdit::Remove(_) => &[],
        }
    }

    /// Returns the elements to write or delete, with their keys. `row` is the stored row.
    fn changed_elements(
        &self,
        column: ColumnId,
        row: Option<&Row>,
    ) -> Result<Vec<(Bytes, Option<Bytes>)>, CqlError> {
        let all = row.map_or(&[][..], |row| row.elements.as_slice());
        let list: Vec<&Element> = all.iter().filter(|element| element.column == column).collect();
        let at = |index: i32, verb: &str| {
            if list.is_empty() {
                return Err(CqlError::Invalid(format!("Attempted to {verb} a list which is null")));
            }
            let element = usize::try_from(index).ok().and_then(|index| list.get(index));
            element.map(|element| element.key.clone()).ok_or_else(|| {
                CqlError::Invalid(format!("List index {index} out of bound, list has size {}", list.len()))
            })
        };
        Ok(match self {
            ListEdit::Set(index, value) => {
                let key = at(*index, "set an element on")?;
                match value {
                    Evaluated::Unset => Vec::new(),
                    Evaluated::Null => vec![(key, None)],
                    Evaluated::Value(bytes) => vec![(key, Some(bytes.clone()))],
                }
            }
            ListEdit::Delete(index) => vec![(at(*index, "delete an element from")?, None)],
            ListEdit::Remove(values) => {
                let is_removed = |element: &&&Element| {
                    element.cell.value.as_ref().is_some_and(|value| values.contains(value))
                };
                list.iter().filter(is_removed).map(|element| (element.key.clone(), None)).collect()
            }
            ListEdit::Append(_) | ListEdit::Prepend(_) => Vec::new(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_includes_all_elements_even_of_a_single_row() {
        let element = (ColumnId(1), Bytes::from_static(b"k"), Some(Bytes::from_static(b"value")));
        let edit = PartitionEdit {
            rows: EditedRows::Change(vec![Bytes::new()]),
            key_forms: BTreeMap::new(),
            row: RowEdit { elements: vec![element; 3], ..RowEdit::default() },
            static_row: RowEdit::default(),
            ttl_seconds: 0,
            expires_at_seconds: 0,
        };
        for partitions in [1, 2] {
            let size = edit.size(partitions);
            assert_eq!((size.changes, size.bytes), (4 * partitions, 48 * partitions));
        }
    }
}
