//! Turns an existing column into an identity column, changes its options, and turns it back.

use sql_syntax::ast::SequenceOptions;
use sql_types::{SqlError, SqlState};

use super::{
    change::Change,
    dependencies::Object,
    drop::drop_objects,
    sequences::{apply_options, create_owned_sequence},
};
use crate::{
    interruption::RunResult,
    schema::{ColumnDefault, Table},
};

fn unfit_column(table: &Table, name: &str, problem: &str) -> SqlError {
    let message = format!("column \"{name}\" of relation \"{}\" {problem}", table.name);
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
}

pub(super) fn add_identity(
    change: &mut Change<'_, '_>,
    oid: u32,
    name: &str,
    is_always: bool,
    options: &SequenceOptions,
) -> RunResult<()> {
    let table = change.table(oid)?;
    let position = table.column(name)?;
    let sequence = create_owned_sequence(change, &table, position, options)?;
    let column = change.column_mut(oid, position)?;
    let problem = match column.default {
        _ if !column.is_not_null => "must be declared NOT NULL before identity can be added",
        ColumnDefault::Identity { .. } => "is already an identity column",
        ColumnDefault::Null => {
            column.default = ColumnDefault::Identity { sequence, is_always };
            return Ok(());
        }
        _ => "already has a default value",
    };
    Err(unfit_column(&table, name, problem).into())
}

pub(super) fn alter_identity(
    change: &mut Change<'_, '_>,
    oid: u32,
    name: &str,
    is_always: Option<bool>,
    options: &SequenceOptions,
) -> RunResult<()> {
    let table = change.table(oid)?;
    let position = table.column(name)?;
    let ColumnDefault::Identity { sequence, is_always: was_always } = table.columns[position].default else {
        return Err(unfit_column(&table, name, "is not an identity column").into());
    };
    let is_always = is_always.unwrap_or(was_always);
    change.column_mut(oid, position)?.default = ColumnDefault::Identity { sequence, is_always };
    apply_options(change, sequence, None, options)
}

pub(super) fn drop_identity(
    change: &mut Change<'_, '_>,
    oid: u32,
    name: &str,
    if_exists: bool,
) -> RunResult<()> {
    let table = change.table(oid)?;
    let position = table.column(name)?;
    let ColumnDefault::Identity { sequence, .. } = table.columns[position].default else {
        return Ok(change.skip_or_fail(if_exists, unfit_column(&table, name, "is not an identity column"))?);
    };
    drop_objects(change, &[Object::Default(oid, position), Object::Sequence(sequence)], false)
}
