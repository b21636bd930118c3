//! Reads, validates and rewrites the rows of a table whose definition changes.

use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::change::Change;
use crate::{
    interruption::{Interruption, RunResult},
    plan::Scalar,
    rows::StoredRow,
    schema::Table,
};

/// Returns all rows. The transaction commits only if no other transaction changes them.
pub(super) fn read_rows(change: &Change<'_, '_>, table: &Table) -> RunResult<Vec<StoredRow>> {
    if change.is_new(table.oid) { Ok(Vec::new()) } else { change.executor.all_rows(table) }
}

/// Gives a table and its indexes new storage without any rows.
pub(super) fn replace_storage(change: &mut Change<'_, '_>, oid: u32) -> SqlResult<()> {
    let mut table = Table::clone(&*change.table(oid)?);
    table.storage = change.new_storage(oid);
    for storage in table.indexes.iter_mut().filter_map(|index| index.storage.as_mut()) {
        *storage = change.new_storage(oid);
    }
    for column in &mut table.columns {
        column.missing_value = None;
    }
    *change.table_mut(oid)? = table;
    Ok(())
}

/// Replaces the content of a table by `rows`, which have a value for each column of the current definition.
/// `computed` gives some columns, by position, new values from the old row. It checks `NOT NULL` and
/// uniqueness.
pub(super) fn rewrite(
    change: &mut Change<'_, '_>,
    oid: u32,
    rows: Vec<StoredRow>,
    computed: &[(usize, &Scalar)],
) -> RunResult<()> {
    if change.is_new(oid) {
        return Ok(());
    }
    replace_storage(change, oid)?;
    let table = change.table(oid)?;
    for row in rows {
        let mut values = row.values.clone();
        for (position, scalar) in computed {
            values[*position] = change.executor.evaluate(scalar, &row.values)?;
        }
        for (position, (value, column)) in values.iter_mut().zip(&table.columns).enumerate() {
            if column.is_dropped {
                *value = Datum::Null;
            } else if column.is_not_null && value.is_null() {
                return Err(contains_nulls(change, &table, position).into());
            }
        }
        change.executor.store_row(&table, &values).map_err(as_failed_build)?;
    }
    Ok(())
}

/// Fails if a row has NULL in the column.
pub(super) fn check_no_nulls(change: &Change<'_, '_>, table: &Table, position: usize) -> RunResult<()> {
    if read_rows(change, table)?.iter().any(|row| row.values[position].is_null()) {
        return Err(contains_nulls(change, table, position).into());
    }
    Ok(())
}

fn contains_nulls(change: &Change<'_, '_>, table: &Table, position: usize) -> SqlError {
    let column = &table.columns[position].name;
    let message = format!("column \"{column}\" of relation \"{}\" contains null values", table.name);
    SqlError::new(SqlState::NOT_NULL_VIOLATION, message)
        .with_table(change.schema.namespace_name(table.namespace), &table.name)
        .with_column(column)
}

/// Rewords the error for a duplicate key, which occurred while an index was built from existing rows.
pub(super) fn as_failed_build(mut interruption: Interruption) -> Interruption {
    if let Interruption::Error(error) = &mut interruption
        && error.code == SqlState::UNIQUE_VIOLATION
    {
        let index = error.constraint.as_deref().unwrap_or_default();
        error.message = format!("could not create unique index \"{index}\"");
        let key = error.detail.as_deref().and_then(|detail| detail.strip_suffix(" already exists."));
        error.detail = key.map(|key| format!("{key} is duplicated."));
    }
    interruption
}
