//! Checks the method and the operator classes of a new index, and decides whether a B-tree can stand in for the method.

use sql_types::{SqlError, SqlResult, SqlState};

use super::change::Change;
use crate::{
    operator_classes::{INDEX_METHODS, find_class, is_for_vectors},
    schema::{Index, IndexedColumn, Table},
};

pub(super) fn apply_method(change: &Change<'_, '_>, table: &Table, index: &mut Index) -> SqlResult<()> {
    let method = index.method.as_deref().unwrap_or("btree");
    if INDEX_METHODS.iter().all(|(_, name)| *name != method) {
        return Err(SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("access method \"{method}\" does not exist"),
        ));
    }
    index.columns.iter_mut().try_for_each(|column| check_class(change, table, method, column))?;
    if index.method.is_none() {
        return Ok(());
    } else if index.kind.is_unique()
        || index.columns.iter().any(|column| column.is_descending || column.nulls_first)
    {
        let message = format!("access method \"{method}\" does not support unique indexes and orders");
        return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
    }
    // These two methods have no limit for the size of a value, but the key of an entry has one.
    let has_short_keys = index.columns.iter().all(|column| column.sql_type(table).length() > 0);
    index.has_no_entries = !(index.is_exclusion() || (matches!(method, "hash" | "brin") && has_short_keys));
    if is_for_vectors(method) {
        change.inform(format!(
            "index \"{}\" is not used: the search for vectors is exact, and reads all rows",
            index.name
        ));
    } else if index.has_no_entries {
        change.inform(format!(
            "index \"{}\" uses the method {method}, and does not make queries faster",
            index.name
        ));
    }
    Ok(())
}

/// Fails unless the method accepts the column. It removes the name of a default class, which PostgreSQL does not show.
fn check_class(
    change: &Change<'_, '_>,
    table: &Table,
    method: &str,
    column: &mut IndexedColumn,
) -> SqlResult<()> {
    let (name, sql_type) = (column.operator_class.as_deref(), column.sql_type(table));
    let takes_all_ordered_types =
        matches!(method, "hash" | "brin") || change.schema.extension(&format!("btree_{method}")).is_some();
    let ordered = || find_class("btree", name, sql_type).filter(|_| takes_all_ordered_types);
    let is_installed = |extension| change.schema.extension(extension).is_some();
    match (
        find_class(method, name, sql_type)
            .filter(|class| class.extension().is_none_or(is_installed))
            .or_else(ordered),
        name,
    ) {
        (Some(class), _) => column.operator_class = (!class.is_default).then(|| class.name.to_owned()),
        (None, None) if method == "btree" => {}
        (None, None) => {
            let message =
                format!("data type {sql_type} has no default operator class for access method \"{method}\"");
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message));
        }
        (None, Some(name)) => {
            let message = format!(
                "operator class \"{name}\" does not exist for access method \"{method}\" and type {sql_type}"
            );
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message));
        }
    }
    Ok(())
}
