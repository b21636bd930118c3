//! Creates indexes, also those of primary keys and unique constraints, and builds them from the table's rows.

use sql_syntax::ast::CreateIndex;
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    change::{Change, RelationId},
    names::{NamedObject, check_constraint_name, default_name},
    table_rows::{as_failed_build, read_rows, rewrite},
};
use crate::{
    executor::IndexBuild,
    interruption::RunResult,
    schema::{Index, IndexKind, IndexedColumn, Table},
};

/// An index or a foreign key has at most this many columns.
pub(super) const MAX_KEY_COLUMNS: usize = 32;

pub(super) fn create_index(change: &mut Change<'_, '_>, create: &CreateIndex) -> RunResult<()> {
    let RelationId::Table(oid) = change.require(&create.table)? else {
        let message = format!("cannot create index on relation \"{}\"", create.table.name);
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).into());
    };
    let table = change.table(oid)?;
    check_column_count(create.columns.len())?;
    let mut columns = Vec::new();
    for column in &create.columns {
        let position = table.column(&column.name).map_err(|error| {
            SqlError::new(error.code, format!("column \"{}\" does not exist", column.name))
        })?;
        check_key_type(table.columns[position].sql_type)?;
        let (is_descending, nulls_first) = (column.is_descending, column.nulls_first);
        columns.push(IndexedColumn { position, is_descending, nulls_first });
    }
    let name = create.name.clone().unwrap_or_else(|| {
        let names: Vec<&str> = create.columns.iter().map(|column| &*column.name).collect();
        default_name(&change.schema, &table, &names, NamedObject::Index)
    });
    if !change.is_name_free(table.namespace, &name, create.if_not_exists)? {
        return Ok(());
    }
    let kind = if create.is_unique { IndexKind::Unique } else { IndexKind::Plain };
    let is_building = create.is_concurrent;
    let index =
        Index { oid: change.new_oid()?, name, kind, columns, storage: None, is_building, comment: None };
    add_secondary_index(change, oid, index)
}

/// Ends `CREATE INDEX CONCURRENTLY`: lets readers use the index if it is complete, and otherwise removes it.
pub(super) fn end_build(change: &mut Change<'_, '_>, build: &IndexBuild, is_complete: bool) -> SqlResult<()> {
    build.definitions(&change.schema)?;
    if is_complete {
        change.index_mut(build.table, build.index)?.is_building = false;
    } else {
        change.table_mut(build.table)?.indexes.retain(|index| index.oid != build.index);
    }
    Ok(())
}

/// Adds a primary key or a unique constraint.
pub(super) fn add_key(
    change: &mut Change<'_, '_>,
    oid: u32,
    name: Option<&str>,
    names: &[String],
    is_primary: bool,
) -> RunResult<()> {
    let table = change.table(oid)?;
    if is_primary && table.primary_key().is_some() {
        let message = format!("multiple primary keys for table \"{}\" are not allowed", table.name);
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message).into());
    }
    let columns = key_columns(change, &table, names, is_primary)?;
    let name = match name {
        Some(name) => name.to_owned(),
        None if is_primary => default_name(&change.schema, &table, &[], NamedObject::PrimaryKey),
        None => {
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            default_name(&change.schema, &table, &names, NamedObject::UniqueConstraint)
        }
    };
    change.is_name_free(table.namespace, &name, false)?;
    check_constraint_name(&table, &name)?;
    let (index_oid, constraint) = (change.new_oid()?, change.new_oid()?);
    let kind =
        if is_primary { IndexKind::PrimaryKey(constraint) } else { IndexKind::UniqueConstraint(constraint) };
    let index =
        Index { oid: index_oid, name, kind, columns, storage: None, is_building: false, comment: None };
    if !is_primary {
        return add_secondary_index(change, oid, index);
    }
    let rows = read_rows(change, &table)?;
    for position in index.positions() {
        change.column_mut(oid, position)?.is_not_null = true;
    }
    change.table_mut(oid)?.indexes.push(index);
    rewrite(change, oid, rows, &[])
}

fn key_columns(
    change: &Change<'_, '_>,
    table: &Table,
    names: &[String],
    is_primary: bool,
) -> SqlResult<Vec<IndexedColumn>> {
    check_column_count(names.len())?;
    let mut columns: Vec<IndexedColumn> = Vec::new();
    for name in names {
        let position = table.column(name).map_err(|error| {
            if is_primary && !change.is_new(table.oid) {
                return error;
            }
            SqlError::new(error.code, format!("column \"{name}\" named in key does not exist"))
        })?;
        if columns.iter().any(|column| column.position == position) {
            let kind = if is_primary { "primary key" } else { "unique" };
            let message = format!("column \"{name}\" appears twice in {kind} constraint");
            return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message));
        }
        check_key_type(table.columns[position].sql_type)?;
        columns.push(IndexedColumn { position, is_descending: false, nulls_first: false });
    }
    Ok(columns)
}

fn add_secondary_index(change: &mut Change<'_, '_>, oid: u32, index: Index) -> RunResult<()> {
    let index = Index { storage: Some(change.new_storage()), ..index };
    change.table_mut(oid)?.indexes.push(index.clone());
    if index.is_building {
        return Ok(());
    }
    let table = change.table(oid)?;
    for row in read_rows(change, &table)? {
        change.executor.store_entry(&table, &index, &row).map_err(as_failed_build)?;
    }
    Ok(())
}

fn check_column_count(count: usize) -> SqlResult<()> {
    if count > MAX_KEY_COLUMNS {
        let message = format!("cannot use more than {MAX_KEY_COLUMNS} columns in an index");
        return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, message));
    }
    Ok(())
}

pub(super) fn check_key_type(sql_type: SqlType) -> SqlResult<()> {
    if !sql_type.is_comparable() {
        let message =
            format!("data type {sql_type} has no default operator class for access method \"btree\"");
        return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message));
    }
    Ok(())
}
