//! Runs the schema changes that both dialects of Spanner add, and protects what those depend on.

use std::{collections::BTreeSet, sync::Arc};

use sql_syntax::{
    Dialect,
    ast::{ReferentialAction, RowDeletion},
};
use sql_types::{SqlError, SqlResult, SqlState, SqlType, count_steps};

use super::{
    change::{Change, undefined_namespace},
    dependencies::Object,
    foreign_keys::action,
    googlesql,
    table_rows::for_each_row,
};
use crate::{
    interruption::RunResult,
    schema::{
        DEFAULT_SEQUENCE_KIND, DatabaseSchema, ForeignKeyAction, PUBLIC, RowDeletionPolicy, Table,
        database_option_type,
    },
};

/// Maximum length of the value of a database's option, in bytes.
const MAX_OPTION_BYTES: usize = 128;

pub(super) fn invalid(message: String) -> SqlError {
    SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message)
}

/// Sets or removes the row deletion policy of a table. `has_one` says whether it must have one before.
pub(super) fn set_row_deletion(
    change: &mut Change<'_, '_>,
    oid: u32,
    policy: Option<&RowDeletion>,
    has_one: bool,
) -> SqlResult<()> {
    let table = change.table_mut(oid)?;
    if table.row_deletion.is_some() != has_one {
        return Err(invalid(format!(
            "table \"{}\" has {} row deletion policy",
            table.name,
            if has_one { "no" } else { "a" }
        )));
    }
    table.row_deletion = match policy {
        Some(RowDeletion { column, days }) => {
            Some(RowDeletionPolicy { column: table.column(column)?, days: *days })
        }
        None => None,
    };
    match table.row_deletion.map(|policy| &table.columns[policy.column]) {
        Some(column) if column.sql_type != SqlType::TIMESTAMPTZ => {
            Err(invalid(format!("column \"{}\" is no timestamp", column.name)))
        }
        _ => Ok(()),
    }
}

/// Fails if a foreign key could keep an expired row from being deleted. It would keep the row's neighbors too.
pub(super) fn check_row_deletions(schema: &DatabaseSchema) -> SqlResult<()> {
    let expiring = schema.tables.values().filter(|table| table.row_deletion.is_some());
    let mut waiting = Vec::from_iter(expiring.map(|table| (table.oid, &table.name)));
    let mut seen = BTreeSet::new();
    while let Some((oid, name)) = waiting.pop() {
        count_steps(schema.tables.len())?;
        for (child, key) in schema.references_to(oid) {
            if key.on_delete.only_checks() {
                let message = format!(
                    "table \"{}\" needs ON DELETE CASCADE, because table \"{name}\" has a row deletion policy",
                    child.name
                );
                return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
            } else if key.on_delete == ForeignKeyAction::Cascade && seen.insert(child.oid) {
                waiting.push((child.oid, name));
            }
        }
    }
    Ok(())
}

/// Says what happens to the rows of an interleaved table when their parent is deleted.
pub(super) fn set_parent_action(
    change: &mut Change<'_, '_>,
    oid: u32,
    on_delete: ReferentialAction,
) -> SqlResult<()> {
    let table = change.table_mut(oid)?;
    let missing = invalid(format!("table \"{}\" is not interleaved", table.name));
    let key = table.foreign_keys.iter_mut().find(|key| key.is_interleave).ok_or(missing)?;
    key.on_delete = action(on_delete);
    // Storing the parent again lets its concurrent writers conflict.
    let parent = key.parent;
    change.table_mut(parent).map(drop)
}

pub(super) fn allow_commit_timestamp(
    change: &mut Change<'_, '_>,
    oid: u32,
    name: &str,
    is_allowed: bool,
) -> RunResult<()> {
    let (table, now) = (change.table(oid)?, change.state.now());
    let position = table.column(name)?;
    let refusal = |problem: &str| {
        SqlError::new(SqlState::INVALID_TABLE_DEFINITION, format!("column \"{name}\" {problem}")).into()
    };
    if is_allowed && table.columns[position].sql_type != SqlType::TIMESTAMPTZ {
        return Err(refusal("is no timestamp"));
    } else if is_allowed && !table.columns[position].is_commit_timestamp {
        // A time in the future could collide with a later commit.
        for_each_row(change, &table, |row| match row.values[position].as_timestamp() {
            Some((micros, _)) if micros > now => Err(refusal("has a time in the future")),
            _ => Ok(()),
        })?;
    }
    change.column_mut(oid, position)?.is_commit_timestamp = is_allowed;
    Ok(())
}

fn refuse_policy_column(table: &Table, position: usize) -> SqlResult<()> {
    match table.row_deletion.filter(|policy| policy.column == position) {
        Some(_) => Err(invalid(format!(
            "the row deletion policy of table \"{}\" uses column \"{}\"",
            table.name, table.columns[position].name
        ))),
        None => Ok(()),
    }
}

/// Fails if a column must not get this type.
pub(super) fn check_new_type(
    dialect: Dialect,
    table: &Table,
    position: usize,
    new: SqlType,
) -> SqlResult<()> {
    let old = table.columns[position].sql_type;
    if old == new {
        return Ok(());
    } else if dialect != Dialect::Postgresql && !googlesql::are_convertible(old, new) {
        return Err(invalid("the type of a column can only change between STRING and BYTES".to_owned()));
    }
    refuse_policy_column(table, position)
}

/// Fails if a statement must not drop this object.
pub(super) fn check_drop(change: &Change<'_, '_>, object: Object) -> SqlResult<()> {
    let schema = &change.schema;
    if let Object::Column(oid, position) = object {
        refuse_policy_column(schema.table(oid)?, position)?;
    }
    super::change_streams::check_drop(schema, object)?;
    if change.state.dialect == Dialect::Postgresql { Ok(()) } else { googlesql::check_drop(schema, object) }
}

/// Runs `ALTER DATABASE`.
pub(super) fn set_database_options(
    change: &mut Change<'_, '_>,
    database: &str,
    options: &[(String, Option<String>)],
) -> SqlResult<()> {
    let refused = |message: String| SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message);
    // In the other dialect, programs such as GORM rely on it that Spanner ignores the name.
    if change.schema.database.is_googlesql && database != change.schema.spanner_id() {
        return Err(refused(format!(
            "the statement must name this database, which is {}",
            change.schema.spanner_id()
        )));
    }
    let public = change.schema.namespaces.get_mut(&PUBLIC).ok_or_else(|| undefined_namespace("public"))?;
    let stored = &mut Arc::make_mut(public).database_options;
    for (name, value) in options {
        let is_valid = match (value.as_deref(), database_option_type(name)) {
            (None, _) => true,
            (_, None) if name == "version_retention_period" => {
                return Err(SqlError::unsupported(
                    "a version_retention_period apart from the setting postgresql.history_ms",
                ));
            }
            (_, None) => return Err(SqlError::unsupported(format_args!("the option {name} of a database"))),
            (Some(kind), _) if name == DEFAULT_SEQUENCE_KIND => kind == "bit_reversed_positive",
            (Some(text), Some(SqlType::INT8)) => text.parse::<u32>().is_ok(),
            (Some(text), Some(SqlType::BOOL)) => text.parse::<bool>().is_ok(),
            (Some(text), _) => {
                text.len() <= MAX_OPTION_BYTES
                    && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
            }
        };
        if !is_valid {
            return Err(refused(format!("the option {name} cannot have this value")));
        }
        match value {
            Some(value) => stored.insert(name.clone(), value.clone()),
            None => stored.remove(name),
        };
    }
    Ok(())
}
