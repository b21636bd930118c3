//! Reads the rows that have given keys.

use std::sync::Arc;

use core_types::key_encoding::after_components;
use sql_types::{BaseType, Datum, SqlError, SqlResult, SqlState, SqlType, count_bytes, pad, sort_in_steps};

use super::{
    Executor, RowSink,
    frame::{Flow, for_each},
    scan::RowVisitor,
};
use crate::{
    access::Privilege,
    change_records::TABLE_OID,
    index_entries::index_prefix,
    interruption::RunResult,
    key_operations::{Encoded, KeyRead, KeySpan, SpanEnd, find_columns, find_named, find_table},
    keys::prefix_range,
    plan::Layout,
    results::ResultColumn,
    rows::{StoredRow, decode_into},
    schema::{Index, Table},
    system::SessionState,
};

/// A [`KeyRead`] whose names are resolved.
pub(crate) struct BoundRead {
    read: Arc<KeyRead>,
    table: Arc<Table>,
    /// Position of the index in the table.
    index: usize,
    positions: Vec<usize>,
    layout: Layout,
    pub(crate) columns: Arc<[ResultColumn]>,
}

impl BoundRead {
    /// Returns the table that the read needs SELECT on, and the storage that it reads in order.
    pub(crate) fn source(&self) -> (&Arc<Table>, crate::schema::StorageId) {
        (&self.table, self.table.indexes[self.index].storage.unwrap_or(self.table.storage))
    }

    pub(crate) fn new(state: &SessionState, read: Arc<KeyRead>) -> SqlResult<BoundRead> {
        let table = find_table(&state.schema, &state.rights, &read.table, read.is_of_stream)?.clone();
        let indexes = table.indexes.iter().enumerate().filter(|(_, index)| index.is_readable());
        let found = match &read.index {
            Some(name) => {
                find_named(indexes, name.rsplit('.').next().unwrap_or(name), |(_, index)| &index.name)
            }
            None => indexes.clone().find(|(_, index)| index.storage.is_none()),
        };
        let (index, definition) = found.ok_or_else(|| {
            let message = format!(
                "table \"{}\" has no index \"{}\"",
                table.name,
                read.index.as_deref().unwrap_or_default()
            );
            SqlError::new(SqlState::UNDEFINED_OBJECT, message)
        })?;
        let positions = find_columns(&table, &read.columns)?;
        check_covered(&table, definition, &positions)?;
        let describe = |position: &usize| {
            let column = &table.columns[*position];
            ResultColumn {
                sql_type: column.sql_type,
                modifier: column.modifier,
                ..ResultColumn::text(&column.name)
            }
        };
        let mut layout = Layout { accesses: vec![(table.clone(), Privilege::Select)], ..Layout::default() };
        if read.is_exclusive {
            layout.accesses.push((table.clone(), Privilege::Update));
        }
        if positions
            .iter()
            .copied()
            .chain(definition.positions())
            .any(|at| table.columns[at].is_commit_timestamp)
        {
            layout.read_commit_timestamps.insert(table.oid);
        }
        Ok(BoundRead {
            columns: positions.iter().map(describe).collect(),
            read,
            index,
            positions,
            layout,
            table,
        })
    }
}

/// Fails unless a secondary index has these columns. Spanner reads nothing else through an index.
fn check_covered(table: &Table, index: &Index, positions: &[usize]) -> SqlResult<()> {
    let keys = table.primary_key().into_iter().chain([index]).flat_map(Index::positions);
    let covered = Vec::from_iter(keys.chain(index.included.iter().copied()));
    match positions.iter().find(|position| index.storage.is_some() && !covered.contains(position)) {
        None => Ok(()),
        Some(position) => {
            let message =
                format!("index \"{}\" has no column \"{}\"", index.name, table.columns[*position].name);
            Err(SqlError::new(SqlState::UNDEFINED_COLUMN, message))
        }
    }
}

fn is_float(sql_type: SqlType) -> bool {
    matches!(sql_type, SqlType::FLOAT4 | SqlType::FLOAT8)
}

fn is_nan(value: &Datum) -> bool {
    matches!(value, Datum::Float(number) if number.is_nan())
}

/// Returns the error for a read whose result depends on the place of NaN, which is first in Spanner's keys and last in ours.
fn misplaced_nan() -> SqlError {
    SqlError::unsupported("reading or deleting several keys among which one has NaN")
        .with_hint("Use a statement.")
}

/// The keys with `from <= key < to`.
struct KeyRange {
    from: Vec<u8>,
    to: Vec<u8>,
    /// `true` if only `from` can exist, so that no scan is needed.
    is_single: bool,
}

impl Executor<'_> {
    /// Passes the rows of a read to `sink`.
    pub(crate) fn read_by_keys(&self, bound: &BoundRead, sink: RowSink<'_>) -> RunResult<()> {
        let BoundRead { read, table, index, positions, layout, .. } = bound;
        self.begin_accesses(layout)?;
        let mut is_needed = vec![false; table.columns.len()];
        positions.iter().for_each(|position| is_needed[*position] = true);
        let (mut values, mut count) = (vec![Datum::Null; table.columns.len()], 0);
        self.visit_keys(table, &table.indexes[*index], (&*read.keys, true), &mut |_, stored| {
            decode_into(&self.state.schema, table, &stored, &mut values, |position| is_needed[position])?;
            if read.is_of_stream {
                // The stream may no longer watch the table of this record.
                let oid = values[TABLE_OID].as_int().unwrap_or_default() as u32;
                self.state.rights.require_changes(&self.state.schema, oid)?;
            }
            let value = |position: &usize| match &table.columns[*position] {
                column if column.sql_type.base == BaseType::Bpchar => {
                    pad(values[*position].clone(), column.modifier)
                }
                _ => values[*position].clone(),
            };
            sink(positions.iter().map(value).collect())?;
            count += 1;
            Ok(if Some(count) == read.limit { Flow::Stop } else { Flow::Continue })
        })
    }

    /// Visits each row that has one of the keys once, in the order of the index. With `needs_order`, it fails at a key with NaN, which Spanner sorts first.
    pub(super) fn visit_keys(
        &self,
        table: &Table,
        index: &Index,
        (keys, needs_order): (&dyn Encoded<KeySpan>, bool),
        visit: RowVisitor<'_>,
    ) -> RunResult<()> {
        let ranges = self.key_ranges(table, index, keys)?;
        let has_floats = index.columns.iter().any(|column| is_float(column.sql_type(table)));
        let is_exact = matches!(ranges[..], [KeyRange { is_single: true, .. }]);
        let visit = &mut |key: bytes::Bytes, stored: bytes::Bytes| {
            if !needs_order || !has_floats || is_exact {
                return visit(key, stored);
            }
            let row = StoredRow::decode(&self.state.schema, table, key.clone(), &stored)?;
            let values = self.index_values(table, index, &row.values)?.unwrap_or_default();
            if values.iter().any(is_nan) {
                return Err(misplaced_nan().into());
            }
            let flow = visit(key, stored)?;
            if flow == Flow::Stop {
                self.require_no_nan_beside(table, index, &values)?;
            }
            Ok(flow)
        };
        let visit_range = |KeyRange { from, to, is_single }| match (
            self.clip(index.storage.unwrap_or(table.storage), (from, to)),
            is_single,
        ) {
            ((from, to), _) if from >= to => Ok(Flow::Continue),
            ((from, _), true) => {
                self.find_unique(table, index, from)?.map_or(Ok(Flow::Continue), |(key, row)| visit(key, row))
            }
            (range, false) => self.visit_rows(table, Some(index), range, visit),
        };
        for_each(ranges, visit_range).map(drop)
    }

    /// Fails if an entry begins like `values`, and goes on with NaN. Spanner would have it on the other side of these values.
    fn require_no_nan_beside(&self, table: &Table, index: &Index, values: &[Datum]) -> RunResult<()> {
        let columns = index.columns.iter().take(values.len()).enumerate();
        for (place, _) in columns.filter(|(_, column)| is_float(column.sql_type(table))) {
            let start = [&values[..place], &[Datum::Float(f64::NAN)]].concat();
            let range = prefix_range(index_prefix(table, index, &start));
            if is_nan(&values[place])
                || self.visit_rows(table, Some(index), range, &mut |_, _| Ok(Flow::Stop))? == Flow::Stop
            {
                return Err(misplaced_nan().into());
            }
        }
        Ok(())
    }

    /// Returns ascending, disjoint ranges of the entries with these keys.
    fn key_ranges(
        &self,
        table: &Table,
        index: &Index,
        keys: &dyn Encoded<KeySpan>,
    ) -> RunResult<Vec<KeyRange>> {
        let types: Vec<SqlType> = index.columns.iter().map(|column| column.sql_type(table)).collect();
        let bound = |end: SpanEnd, is_start: bool| {
            let key = index_prefix(table, index, &end.values);
            if end.is_inclusive == is_start { key } else { after_components(&key) }
        };
        let mut ranges = Vec::new();
        for span in keys.decode(&types, self.state) {
            let range = match span? {
                KeySpan::Range(start, end) => {
                    self.require_no_nan_beside(table, index, &start.values)?;
                    self.require_no_nan_beside(table, index, &end.values)?;
                    KeyRange { from: bound(start, true), to: bound(end, false), is_single: false }
                }
                KeySpan::Key(values) => {
                    let from = index_prefix(table, index, &values);
                    let is_single = index.is_unique() && index.forbids_duplicates_of(&values);
                    KeyRange { to: after_components(&from), from, is_single }
                }
            };
            self.count_row()?;
            count_bytes(range.from.len() + range.to.len())?;
            ranges.extend((range.from < range.to).then_some(range));
        }
        sort_in_steps(&mut ranges, |one, other| one.from.cmp(&other.from))?;
        ranges.dedup_by(|later, earlier| {
            let overlaps = later.from < earlier.to;
            if overlaps && later.to > earlier.to {
                (earlier.to, earlier.is_single) = (std::mem::take(&mut later.to), false);
            }
            overlaps
        });
        Ok(ranges)
    }
}
