//! Reads rows of a table, directly or through an index. A serializable transaction remembers what it has read.

use bytes::Bytes;
use core_types::key_encoding::after_prefix;
use sql_types::{Datum, SqlError, SqlState, count_bytes, sort_in_steps, write_key};

use super::{
    Executor, ReadCheck,
    frame::{Consumer, Flow, Frame, for_each},
    large_values::LARGE_BYTES,
};
use crate::{
    interruption::RunResult,
    keys::{index_prefix, prefix_range, storage_prefix},
    plan::{Scalar, Scan},
    rows::{StoredRow, decode_into},
    schema::{Index, Table},
};

/// Consumes the key and the stored form of a row.
pub(super) type RowVisitor<'v> = &'v mut dyn FnMut(Bytes, Bytes) -> RunResult<Flow>;

impl Executor<'_> {
    pub(super) fn read_key(&self, key: &[u8]) -> RunResult<Option<Bytes>> {
        self.count_row()?;
        if self.is_serializable() {
            self.check(ReadCheck::Key(key.to_vec()))?;
        }
        Ok(self.transaction.get(key, self.tier)?)
    }

    /// Visits the keys with `from <= key < to`.
    fn read_range(&self, (from, mut to): (Vec<u8>, Vec<u8>), visit: RowVisitor<'_>) -> RunResult<Flow> {
        self.count_row()?;
        if from >= to {
            return Ok(Flow::Continue);
        }
        let mut last = Bytes::new();
        let result = for_each(self.transaction.scan(&from, &to, self.tier)?, |found| {
            self.count_row()?;
            let (key, value) = found?;
            last = key.clone();
            visit(key, value)
        });
        if self.is_serializable() {
            if matches!(result, Ok(Flow::Stop)) {
                to = [&last[..], &[0]].concat();
            }
            self.check(ReadCheck::Range(from, to))?;
        }
        result
    }

    /// Returns the key and the stored form of the row that an entry of `index` stands for.
    fn row_of_entry(
        &self,
        table: &Table,
        index: &Index,
        key: Bytes,
        value: Bytes,
    ) -> RunResult<(Bytes, Bytes)> {
        if index.storage.is_none() {
            return Ok((key, value));
        }
        let mut row_key = storage_prefix(table.storage);
        row_key.extend_from_slice(&value);
        let missing = || {
            SqlError::new(SqlState::DATA_CORRUPTED, format!("index \"{}\" names a missing row", index.name))
        };
        let stored = self.read_key(&row_key)?.ok_or_else(missing)?;
        Ok((row_key.into(), stored))
    }

    /// Returns the row with this key of a unique index.
    pub(super) fn find_unique(
        &self,
        table: &Table,
        index: &Index,
        key: Vec<u8>,
    ) -> RunResult<Option<(Bytes, Bytes)>> {
        self.read_key(&key)?.map(|value| self.row_of_entry(table, index, key.into(), value)).transpose()
    }

    /// Visits the rows whose entries of `index` are in `range`. Without an index, `range` has keys of rows.
    pub(super) fn visit_rows(
        &self,
        table: &Table,
        index: Option<&Index>,
        range: (Vec<u8>, Vec<u8>),
        visit: RowVisitor<'_>,
    ) -> RunResult<Flow> {
        let Some(index) = index else { return self.read_range(range, visit) };
        self.read_range(range, &mut |key, value| {
            let (key, stored) = self.row_of_entry(table, index, key, value)?;
            visit(key, stored)
        })
    }

    /// Returns all rows of a table for a schema change. The transaction commits only if they stay as they are.
    pub(crate) fn all_rows(&self, table: &Table) -> RunResult<Vec<StoredRow>> {
        let (from, to) = prefix_range(storage_prefix(table.storage));
        self.check(ReadCheck::Range(from.clone(), to.clone()))?;
        let mut rows = Vec::new();
        self.read_range((from, to), &mut |key, stored| {
            let row = StoredRow::decode(table, key, &stored)?;
            self.keep(&row)?;
            rows.push(row);
            Ok(Flow::Continue)
        })?;
        Ok(rows)
    }

    pub(super) fn scan<'p>(
        &self,
        scan: &Scan,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        let (target, path, table) = (&scan.target, &scan.path, &*scan.target.table);
        let mut values: Vec<_> =
            path.equal.iter().map(|equal| self.value(&equal.value, frame)).collect::<RunResult<_>>()?;
        let mut bound = |bound: &Option<(Scalar, bool)>| {
            bound
                .as_ref()
                .map(|(value, is_inclusive)| Ok((self.value(value, frame)?, *is_inclusive)))
                .transpose()
        };
        let bounds: [RunResult<Option<(Datum, bool)>>; 2] = [bound(&path.lower), bound(&path.upper)];
        let [lower, upper] = bounds;
        let (lower, upper) = (lower?, upper?);
        let is_used = &frame.layout.is_used;
        let visit = &mut |key: Bytes, stored: Bytes| {
            let is_needed = |position| is_used[target.first_slot + position];
            decode_into(table, &stored, &mut frame.slots[target.columns()], is_needed)?;
            if stored.len() >= LARGE_BYTES {
                frame.slots[target.columns()].iter().try_for_each(|value| self.count_value(value))?;
            }
            if is_used[target.key_slot()] {
                frame.slots[target.key_slot()] = Datum::Bytes(key[..].into());
            }
            consume(frame)
        };
        let Some(index) = path.index.map(|position| &table.indexes[position]) else {
            return self.read_range(prefix_range(storage_prefix(table.storage)), visit);
        };
        let mut look_up = |values: &[Datum]| {
            if values.iter().chain(lower.iter().chain(&upper).map(|(value, _)| value)).any(Datum::is_null) {
                return Ok(Flow::Continue);
            }
            let bounds = lower.iter().chain(&upper).map(|(value, _)| value);
            count_bytes(values.iter().chain(bounds).map(Datum::memory_bytes).sum())?;
            let prefix = index_prefix(table, index, values);
            if index.is_unique() && values.len() == index.columns.len() {
                return for_each(self.find_unique(table, index, prefix)?, |(key, stored)| visit(key, stored));
            }
            self.visit_rows(table, Some(index), bounded_range(prefix, lower.as_ref(), upper.as_ref()), visit)
        };
        let Some(list_position) = path.equal.iter().position(|equal| equal.is_list) else {
            return look_up(&values);
        };
        let mut list = values[list_position].as_array().unwrap_or_default().to_vec();
        sort_in_steps(&mut list, Datum::cmp)?;
        list.dedup();
        for_each(list, |element| {
            values[list_position] = element;
            look_up(&values)
        })
    }
}

/// Returns the range of keys that begin with `prefix` and continue with a value within the bounds.
fn bounded_range(
    prefix: Vec<u8>,
    lower: Option<&(Datum, bool)>,
    upper: Option<&(Datum, bool)>,
) -> (Vec<u8>, Vec<u8>) {
    let key = |value: &Datum, is_after: bool| {
        let mut key = prefix.clone();
        write_key(value, &mut key);
        if is_after { after_prefix(&key) } else { key }
    };
    let from = lower.map_or_else(|| prefix.clone(), |(value, is_inclusive)| key(value, !is_inclusive));
    (from, upper.map_or_else(|| after_prefix(&prefix), |(value, is_inclusive)| key(value, *is_inclusive)))
}
