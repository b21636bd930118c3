//! Reads, validates and rewrites the rows of a table whose definition changes.

use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::change::Change;
use crate::{
    executor::{Executor, Loader},
    interruption::{Interruption, RunResult},
    plan::Scalar,
    rows::StoredRow,
    schema::{DatabaseSchema, Table},
};

/// Visits all rows. The transaction commits only if no other transaction changes them.
pub(super) fn for_each_row(
    change: &Change<'_, '_>,
    table: &Table,
    visit: impl FnMut(StoredRow) -> RunResult<()>,
) -> RunResult<()> {
    if change.is_new(table.oid) { Ok(()) } else { change.executor.for_each_row(table, visit) }
}

/// Gives a table and its indexes new storage without any rows.
pub(super) fn replace_storage(change: &mut Change<'_, '_>, oid: u32) -> SqlResult<()> {
    let mut table = Table::clone(&*change.table(oid)?);
    table.storage = change.new_storage(oid);
    for storage in table.indexes.iter_mut().filter_map(|index| index.storage.as_mut()) {
        *storage = change.new_index_storage(oid);
    }
    for column in &mut table.columns {
        column.missing_value = None;
    }
    *change.table_mut(oid)? = table;
    Ok(())
}

/// Copies the rows of a table to new storage, and checks `NOT NULL` and uniqueness. `old` is the definition by which the rows
/// are read, and has all columns of the current one. `computed` gives some columns, by position, new values from the old row.
pub(super) fn rewrite(
    change: &mut Change<'_, '_>,
    old: &Table,
    computed: &[(usize, &Scalar)],
) -> RunResult<()> {
    rewrite_with(change, old, |executor, row| {
        let mut values = row.clone();
        for (position, scalar) in computed {
            values[*position] = executor.evaluate(scalar, &row)?;
        }
        Ok(values)
    })
}

/// Works like [`rewrite`], but `convert` makes each new row from the old one.
pub(super) fn rewrite_with(
    change: &mut Change<'_, '_>,
    old: &Table,
    mut convert: impl FnMut(&Executor<'_>, Vec<Datum>) -> RunResult<Vec<Datum>>,
) -> RunResult<()> {
    if change.is_new(old.oid) {
        return Ok(());
    }
    replace_storage(change, old.oid)?;
    let (table, schema) = (change.table(old.oid)?, &change.schema);
    let copy = |loader: &mut Loader<'_, '_>| {
        let executor = loader.executor;
        executor.for_each_row(old, |row| {
            let mut values = convert(executor, row.values)?;
            for (position, (value, column)) in values.iter_mut().zip(&table.columns).enumerate() {
                if column.is_dropped {
                    *value = Datum::Null;
                } else if column.is_not_null && value.is_null() {
                    return Err(contains_nulls(schema, &table, position).into());
                } else {
                    executor.check_type(value, column.declared())?;
                }
            }
            loader.add_row(&values)
        })
    };
    change.executor.load(&table, copy).map(drop).map_err(as_failed_build)
}

/// Fails if a row has NULL in the column.
pub(super) fn check_no_nulls(change: &Change<'_, '_>, table: &Table, position: usize) -> RunResult<()> {
    for_each_row(change, table, |row| match row.values[position] {
        Datum::Null => Err(contains_nulls(&change.schema, table, position).into()),
        _ => Ok(()),
    })
}

fn contains_nulls(schema: &DatabaseSchema, table: &Table, position: usize) -> SqlError {
    let column = &table.columns[position].name;
    let message = format!("column \"{column}\" of relation \"{}\" contains null values", table.name);
    SqlError::new(SqlState::NOT_NULL_VIOLATION, message)
        .with_table(schema.namespace_name(table.namespace), &table.name)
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
