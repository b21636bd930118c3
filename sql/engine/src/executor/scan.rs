//! Reads rows of a table, directly or through an index. It records the reads that must be validated.

use bytes::Bytes;
use core_types::ScanDirection;
use sql_types::{Datum, SqlError, SqlState, count_bytes, sort_in_steps};

use super::{
    Executor, ReadCheck,
    frame::{Consumer, Flow, Frame, for_each},
    key_ranges::PathValues,
    large_values::LARGE_BYTES,
};
use crate::{
    etcd_table::is_etcd_key,
    index_entries::{decode_entry, index_prefix, order_at, split_value},
    interruption::RunResult,
    keys::{STORAGE_PREFIX_BYTES, prefix_range, storage_prefix},
    plan::{AccessPath, KeyBound, KeyValue, Scan},
    rows::{StoredRow, decode_into},
    schema::{Index, Table},
};

/// Consumes the key and the stored form of a row.
pub(super) type RowVisitor<'v> = &'v mut dyn FnMut(Bytes, Bytes) -> RunResult<Flow>;

impl Executor<'_> {
    /// Returns the value that a key has now.
    pub(super) fn read_key(&self, key: &[u8]) -> RunResult<Option<Bytes>> {
        self.read_key_in(None, key)
    }

    /// Returns the value that a key had at the start of the running statement `read_view`, or else has now.
    fn read_key_in(&self, read_view: Option<usize>, key: &[u8]) -> RunResult<Option<Bytes>> {
        self.count_row()?;
        if is_etcd_key(key) {
            return self.read_etcd_key(key);
        } else if self.records_reads() {
            self.record_read(ReadCheck::Key(key.to_vec()))?;
        }
        self.lock_read(key)?;
        match read_view {
            Some(read_view) => self.old_value(read_view, key),
            None if self.seen_changes > 0 => Ok(self.transaction().get_for_update(key, self.tier)?),
            None => Ok(self.transaction().get(key, self.tier)?),
        }
    }

    /// Visits the keys with `from <= key < to`.
    pub(super) fn read_range(
        &self,
        read_view: Option<usize>,
        (mut from, mut to): (Vec<u8>, Vec<u8>),
        direction: ScanDirection,
        visit: RowVisitor<'_>,
    ) -> RunResult<Flow> {
        self.count_row()?;
        if from >= to {
            return Ok(Flow::Continue);
        } else if is_etcd_key(&from) {
            return self.read_etcd_range((&from, &to), direction, visit);
        }
        let (is_recorded, mut last) = (self.records_reads(), Bytes::new());
        let mut visit = |key: Bytes, value| {
            self.count_row()?;
            if is_recorded {
                last = key.clone();
            }
            self.lock_read(&key)?;
            visit(key, value)
        };
        let result = match read_view {
            Some(read_view) => self.scan_read_view(read_view, (&from, &to), direction, &mut visit),
            None => for_each(self.transaction().scan_in(direction, &from, &to, self.tier)?, |found| {
                let (key, value) = found?;
                visit(key, value)
            }),
        };
        if is_recorded {
            match (&result, direction) {
                (Ok(Flow::Stop), ScanDirection::Forward) => to = [&last[..], &[0]].concat(),
                (Ok(Flow::Stop), ScanDirection::Backward) => from = last.to_vec(),
                _ => {}
            }
            self.record_read(ReadCheck::Range(from, to))?;
        }
        result
    }

    /// Returns the key and the stored form of the row that an entry of `index` stands for.
    pub(super) fn row_of_entry(
        &self,
        read_view: Option<usize>,
        table: &Table,
        index: &Index,
        key: Bytes,
        value: Bytes,
    ) -> RunResult<(Bytes, Bytes)> {
        if index.storage.is_none() {
            return Ok((key, value));
        }
        let mut row_key = storage_prefix(table.storage);
        row_key.extend_from_slice(split_value(index, &value).0);
        let missing = || {
            SqlError::new(SqlState::DATA_CORRUPTED, format!("index \"{}\" names a missing row", index.name))
        };
        let stored = self.read_key_in(read_view, &row_key)?.ok_or_else(missing)?;
        Ok((row_key.into(), stored))
    }

    /// Returns the row with this key of a unique index.
    pub(super) fn find_unique(
        &self,
        table: &Table,
        index: &Index,
        key: Vec<u8>,
    ) -> RunResult<Option<(Bytes, Bytes)>> {
        self.read_key(&key)?.map(|value| self.row_of_entry(None, table, index, key.into(), value)).transpose()
    }

    /// Visits the rows whose entries of `index` are in `range`. Without an index, `range` has keys of rows.
    pub(super) fn visit_rows(
        &self,
        table: &Table,
        index: Option<&Index>,
        range: (Vec<u8>, Vec<u8>),
        visit: RowVisitor<'_>,
    ) -> RunResult<Flow> {
        let Some(index) = index else { return self.read_range(None, range, ScanDirection::Forward, visit) };
        self.read_range(None, range, ScanDirection::Forward, &mut |key, value| {
            let (key, stored) = self.row_of_entry(None, table, index, key, value)?;
            visit(key, stored)
        })
    }

    /// Lets the transaction commit only if no other one changes a row of the table.
    pub(crate) fn protect_rows(&self, table: &Table) -> RunResult<()> {
        let (from, to) = prefix_range(storage_prefix(table.storage));
        Ok(self.check(ReadCheck::Range(from, to))?)
    }

    /// Visits and [protects](Executor::protect_rows) all rows of a table, for a schema change.
    pub(crate) fn for_each_row(
        &self,
        table: &Table,
        mut visit: impl FnMut(StoredRow) -> RunResult<()>,
    ) -> RunResult<()> {
        self.protect_rows(table)?;
        let decode = &mut |key, stored: Bytes| {
            visit(StoredRow::decode(&self.state.schema, table, key, &stored)?).map(|()| Flow::Continue)
        };
        self.read_range(None, prefix_range(storage_prefix(table.storage)), ScanDirection::Forward, decode)
            .map(drop)
    }

    pub(super) fn scan<'p>(
        &self,
        scan: &Scan,
        frame: &mut Frame<'p>,
        consume: Consumer<'_, 'p>,
    ) -> RunResult<Flow> {
        if !self.holds(&scan.preconditions, frame)? {
            return Ok(Flow::Continue);
        }
        let (target, table) = (&scan.target, &*scan.target.table);
        let mut seen = (scan.paths.len() > 1).then(|| self.key_set());
        // Columns after the last needed one are not even skipped.
        let is_needed = &scan.is_needed[..table.columns.len()];
        let decoded = target.first_slot
            ..target.first_slot + is_needed.iter().rposition(|is| *is).map_or(0, |last| last + 1);
        for_each(&scan.paths, |path| {
            if !self.holds(path.precondition.as_slice(), frame)? {
                return Ok(Flow::Continue);
            }
            let index = path.index.map(|position| &table.indexes[position]);
            let values = self.path_values(path, frame)?;
            self.visit_path(table, path, values, &mut |key, value| {
                let secondary = index.filter(|index| index.storage.is_some());
                let row_id =
                    secondary.map_or(&key[STORAGE_PREFIX_BYTES..], |index| split_value(index, &value).0);
                if self.state.partition.as_ref().is_some_and(|partition| !partition.contains(row_id))
                    || seen
                        .as_mut()
                        .map(|seen| seen.insert(row_id))
                        .transpose()?
                        .is_some_and(|(_, is_new)| !is_new)
                {
                    return Ok(Flow::Continue);
                }
                let (key, stored) = match secondary {
                    Some(index) if path.is_index_only => {
                        decode_entry(
                            &self.state.schema,
                            table,
                            index,
                            (&key, &value),
                            &mut frame.slots[target.columns()],
                            is_needed,
                        )?;
                        return consume(frame);
                    }
                    Some(index) => self.row_of_entry(self.nesting.read_view, table, index, key, value)?,
                    None => (key, value),
                };
                decode_into(
                    &self.state.schema,
                    table,
                    &stored,
                    &mut frame.slots[decoded.clone()],
                    |position| is_needed[position],
                )?;
                if stored.len() >= LARGE_BYTES {
                    frame.slots[decoded.clone()].iter().try_for_each(|value| self.count_value(value))?;
                }
                if scan.is_needed[table.columns.len()] {
                    frame.slots[target.key_slot()] = Datum::Bytes(key[..].into());
                }
                consume(frame)
            })
        })
    }

    fn path_values(&self, path: &AccessPath, frame: &mut Frame<'_>) -> RunResult<PathValues> {
        let mut equal = Vec::with_capacity(path.equal.len());
        for value in &path.equal {
            equal.push(match value {
                KeyValue::One(value) | KeyValue::List(value) => self.value(value, frame)?,
                KeyValue::Null => Datum::Null,
            });
        }
        let mut bound = |bound: &Option<KeyBound>| {
            bound.as_ref().map(|bound| self.values(&bound.values, frame)).transpose()
        };
        let (lower, upper) = (bound(&path.lower)?, bound(&path.upper)?);
        let pattern = path.pattern.as_ref().map(|pattern| self.value(pattern, frame)).transpose()?;
        Ok(PathValues { equal, lower, upper, pattern })
    }

    /// Visits the keys of a path: the entries of its index, or else the rows.
    fn visit_path(
        &self,
        table: &Table,
        path: &AccessPath,
        mut values: PathValues,
        visit: RowVisitor<'_>,
    ) -> RunResult<Flow> {
        let Some(index) = path.index.map(|position| &table.indexes[position]) else {
            return self.read_range(
                self.nesting.read_view,
                self.clip(table.storage, prefix_range(storage_prefix(table.storage))),
                path.direction,
                visit,
            );
        };
        let is_lookup = path.is_lookup(index);
        let mut look_up = |values: &PathValues| {
            if !values.can_match(path) {
                return Ok(Flow::Continue);
            }
            count_bytes(values.memory_bytes())?;
            if is_lookup {
                let prefix = index_prefix(table, index, &values.equal);
                return self
                    .read_key_in(self.nesting.read_view, &prefix)?
                    .map_or(Ok(Flow::Continue), |value| visit(prefix.into(), value));
            }
            self.read_range(self.nesting.read_view, values.range(table, index, path), path.direction, visit)
        };
        let Some(list_position) = path.equal.iter().position(|equal| matches!(equal, KeyValue::List(_)))
        else {
            return look_up(&values);
        };
        let mut list = values.equal[list_position].as_array().unwrap_or_default().to_vec();
        sort_in_steps(&mut list, Datum::cmp)?;
        list.dedup();
        if order_at(index, list_position).0 {
            list.reverse();
        }
        for_each(path.direction.arrange(list.into_iter()), |element| {
            values.equal[list_position] = element;
            look_up(&values)
        })
    }
}
