//! Lets a transaction write the timestamp of its commit into columns, also into keys and indexes (ADR 58).
//!
//! Its rows have a placeholder until then: a time in the far future, which differs between transactions. The commit tells `kv`
//! where the placeholders are. Nothing may read them before, or compute a value from them.

use std::collections::BTreeSet;

use kv::TimestampField;
use sql_types::{Datum, SqlError, SqlResult, SqlState, calendar::UNIX_EPOCH, timestamp_bits};

use super::{Executor, WriterState};
use crate::{
    change_records::TABLE_NAME,
    index_entries::unique_key,
    interruption::RunResult,
    key_operations::FIRST_PLACEHOLDER,
    rows::{StoredRow, encode},
    schema::{IndexValue, Table},
};

/// The lowest bit of the first byte of an encoded timestamp. Changing it shows where an encoding has the timestamp.
const PROBE_BIT: i64 = 1 << 56;

/// What a commit must do about the rows with placeholders.
#[derive(Default)]
pub(crate) struct PendingWork {
    /// The places of the placeholders, each after its key.
    pub(crate) fields: Vec<(Vec<u8>, TimestampField)>,
    /// The keys of the change records that the options of their streams exclude.
    pub(crate) excluded_records: Vec<Vec<u8>>,
}

fn refusal(message: String) -> SqlError {
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
}

impl WriterState {
    fn placeholder_micros(&self) -> i64 {
        FIRST_PLACEHOLDER + (self.id() >> 8).cast_signed()
    }

    /// Returns the value that stands for the commit timestamp of this transaction.
    pub(super) fn placeholder(&self) -> Datum {
        Datum::Timestamp(self.placeholder_micros())
    }
}

/// Fails if a value of the table is computed from the column at `position`.
fn check_not_computed(table: &Table, position: usize) -> SqlResult<()> {
    let keys =
        table.indexes.iter().flat_map(|index| &index.columns).filter_map(|column| match &column.value {
            IndexValue::Expression(expression, _) => Some(expression),
            IndexValue::Column(_) => None,
        });
    let generated = table.columns.iter().filter_map(|column| column.default.expression());
    let mut expressions = keys.chain(generated).chain(table.checks.iter().map(|check| &check.expression));
    if expressions.any(|expression| expression.columns().contains(&position)) {
        let name = &table.columns[position].name;
        return Err(refusal(format!(
            "column \"{name}\" cannot get the commit timestamp, because an expression uses it"
        )));
    }
    Ok(())
}

impl Executor<'_> {
    /// Checks the timestamps of a row that is written under `key`, and remembers the row if it has a placeholder.
    pub(super) fn note_commit_timestamps(&self, table: &Table, key: &[u8], row: &[Datum]) -> SqlResult<()> {
        for (column, value) in table.columns.iter().zip(row) {
            let Some((micros, _)) = value.as_timestamp() else { continue };
            let (name, is_pending) = (&column.name, micros == self.writer().placeholder_micros());
            // A later commit could otherwise write the same key.
            let latest =
                || self.state.now().max(self.transaction().snapshot_timestamp().cast_signed() + UNIX_EPOCH);
            match (column.is_commit_timestamp, is_pending) {
                (true, true) => {
                    _ = self.writer_mut().rare.pending_rows.entry(table.oid).or_default().insert(key.to_vec())
                }
                (true, false) if micros > latest() => {
                    return Err(refusal(format!("column \"{name}\" cannot have a time in the future")));
                }
                (false, true) => {
                    return Err(refusal(format!(
                        "column \"{name}\" needs the type spanner.commit_timestamp to get the commit timestamp"
                    )));
                }
                (_, false) => {}
            }
        }
        Ok(())
    }

    /// Fails if one of these tables has a placeholder.
    pub(super) fn check_no_placeholders(&self, tables: &BTreeSet<u32>) -> SqlResult<()> {
        let Some(oid) = self.writer().pending_tables().find(|oid| tables.contains(oid)) else {
            return Ok(());
        };
        let name = &self.state.schema.table(oid)?.name;
        Err(refusal(format!(
            "the commit timestamps of table \"{name}\" cannot be read after the transaction has written its own"
        )))
    }

    /// Returns what the commit must do about the rows with placeholders.
    pub(crate) fn pending_work(&self) -> RunResult<PendingWork> {
        let (mut work, transaction) = (PendingWork::default(), self.transaction());
        for (oid, keys) in &self.writer().rare.pending_rows {
            // The transaction may have deleted a row since, or an earlier run of a statement has written it.
            for (key, stored) in keys.iter().filter_map(|key| Some((key, transaction.written_value(key)?))) {
                self.count_row()?;
                let table = self.state.schema.table(*oid)?;
                let row = StoredRow::decode(&self.state.schema, table, key.clone().into(), stored)?;
                if table.change_stream.is_some() && row.values[TABLE_NAME].is_null() {
                    work.excluded_records.push(key.clone());
                } else {
                    self.add_fields(table, &row, &mut work.fields)?;
                }
            }
        }
        Ok(work)
    }

    /// Adds the places of the placeholders in a row and its index entries.
    fn add_fields(
        &self,
        table: &Table,
        row: &StoredRow,
        fields: &mut Vec<(Vec<u8>, TimestampField)>,
    ) -> RunResult<()> {
        let (placeholder, micros) = (self.writer().placeholder(), self.writer().placeholder_micros());
        let positions = Vec::from_iter((0..row.values.len()).filter(|at| row.values[*at] == placeholder));
        positions.iter().try_for_each(|position| check_not_computed(table, *position))?;
        let with_time = |micros| {
            let mut values = row.values.clone();
            positions.iter().for_each(|position| values[*position] = Datum::Timestamp(micros));
            values
        };
        let (probe, present) = (with_time(micros ^ PROBE_BIT), with_time(self.state.now()));
        let probe_key = table
            .primary_key()
            .and_then(|index| unique_key(table, index, &probe))
            .unwrap_or_else(|| row.key.to_vec());
        let (first_byte, addend) = (timestamp_bits(micros).to_be_bytes()[0], timestamp_bits(UNIX_EPOCH));
        let mut compare = |written: [&[u8]; 2], probed: [&[u8]; 2]| {
            for (is_in_key, own, other) in [(true, written[0], probed[0]), (false, written[1], probed[1])] {
                for offset in (0..own.len()).filter(|at| own[*at] != other[*at]) {
                    let field =
                        TimestampField { is_in_key, offset, addend, is_inverted: own[offset] != first_byte };
                    fields.push((written[0].to_vec(), field));
                }
            }
        };
        compare([&row.key, &encode(&row.values)?], [&probe_key, &encode(&probe)?]);
        for index in table.indexes.iter().filter(|index| index.storage.is_some()) {
            let entries = (
                self.entry_of(table, index, &row.values, &row.key)?,
                self.entry_of(table, index, &probe, &probe_key)?,
            );
            match (entries, self.index_values(table, index, &present)?) {
                ((Some(own), Some(probed)), Some(_)) => {
                    compare([&own.key, &own.value], [&probed.key, &probed.value])
                }
                ((None, None), None) => {}
                _ => {
                    return Err(refusal(format!(
                        "the condition of index \"{}\" depends on the commit timestamp",
                        index.name
                    ))
                    .into());
                }
            }
        }
        Ok(())
    }
}
