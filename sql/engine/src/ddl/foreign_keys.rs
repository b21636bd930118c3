//! Adds foreign keys, and validates their types and the rows that exist.

use sql_syntax::ast::{ForeignKeyClause, ReferentialAction, TableConstraint};
use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType};

use super::{
    change::{Change, RelationId},
    googlesql::add_managed_index,
    indexes::MAX_KEY_COLUMNS,
    names::{NamedObject, check_constraint_name, default_name},
    table_rows::for_each_row,
    temporary::check_reference,
};
use crate::{
    access::Privilege,
    interruption::RunResult,
    schema::{ColumnDefault, DatabaseSchema, ForeignKey, ForeignKeyAction, Index, Table},
};

pub(super) fn add_foreign_key(
    change: &mut Change<'_, '_>,
    oid: u32,
    constraint: &TableConstraint,
    clause: &ForeignKeyClause,
) -> RunResult<()> {
    let (name, deferral) = (constraint.name.as_deref(), constraint.deferral.map(Into::into));
    let table = change.table(oid)?;
    if let Some(name) = name {
        check_constraint_name(&table, name)?;
    }
    let RelationId::Table(parent) = change.require_with(&clause.table, Privilege::References)? else {
        let message = format!("referenced relation \"{}\" is not a table", clause.table.name);
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).into());
    };
    check_reference(oid, parent)?;
    let columns = if clause.is_interleave {
        interleaved_columns(&table, &*change.table(parent)?)?
    } else {
        positions(&table, &clause.columns)?
    };
    if change.schema.database.is_googlesql && !clause.is_interleave {
        let referenced = positions(&*change.table(parent)?, &clause.referenced_columns)?;
        add_managed_index(change, parent, &referenced, true)?;
        add_managed_index(change, oid, &columns, false)?;
    }
    let parent = change.table(parent)?;
    let (parent_index, parent_columns) = referenced_key(&parent, &clause.referenced_columns)?;
    if columns.iter().any(|position| matches!(table.columns[*position].default, ColumnDefault::Generated(_)))
    {
        check_actions_write_nothing(clause)?;
    }
    if columns.len() != parent_columns.len() {
        let message = "number of referencing and referenced columns for foreign key disagree";
        return Err(SqlError::new(SqlState::INVALID_FOREIGN_KEY, message).into());
    }
    let names: Vec<&str> = columns.iter().map(|position| table.columns[*position].name.as_str()).collect();
    let default = || default_name(&change.schema, &table, &names, NamedObject::ForeignKey);
    let key = ForeignKey {
        name: name.map_or_else(default, str::to_owned),
        oid: change.new_oid(oid)?,
        columns,
        parent: parent.oid,
        parent_columns,
        parent_index,
        on_delete: action(clause.on_delete),
        on_update: action(clause.on_update),
        is_interleave: clause.is_interleave,
        is_not_valid: constraint.is_not_valid && !change.is_new(oid),
        deferral,
        comment: None,
    };
    check_types(&table, &key, &parent)?;
    check_parents_exist(change, &table, &key)?;
    change.table_mut(oid)?.foreign_keys.push(key);
    Ok(())
}

/// Returns the first columns of the primary key of an interleaved table. They must be named like those of its parent.
fn interleaved_columns(table: &Table, parent: &Table) -> SqlResult<Vec<usize>> {
    let [mut own, parents] = [table, parent].map(|table| Vec::from_iter(table.key_positions()));
    own.truncate(parents.len());
    let names = own.iter().map(|at| &table.columns[*at].name);
    if table.oid == parent.oid || !names.eq(parents.iter().map(|at| &parent.columns[*at].name)) {
        let message = format!(
            "the primary key of \"{}\" must begin with that of another table, its parent",
            table.name
        );
        return Err(SqlError::new(SqlState::INVALID_FOREIGN_KEY, message));
    }
    Ok(own)
}

pub(super) fn action(action: ReferentialAction) -> ForeignKeyAction {
    match action {
        ReferentialAction::NoAction => ForeignKeyAction::NoAction,
        ReferentialAction::Restrict => ForeignKeyAction::Restrict,
        ReferentialAction::Cascade => ForeignKeyAction::Cascade,
        ReferentialAction::SetNull => ForeignKeyAction::SetNull,
        ReferentialAction::SetDefault => ForeignKeyAction::SetDefault,
    }
}

fn positions(table: &Table, names: &[String]) -> SqlResult<Vec<usize>> {
    if names.len() > MAX_KEY_COLUMNS {
        let message = format!("cannot have more than {MAX_KEY_COLUMNS} keys in a foreign key");
        return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, message));
    }
    let position = |name: &String| {
        table.column(name).map_err(|error| {
            let message = format!("column \"{name}\" referenced in foreign key constraint does not exist");
            SqlError::new(error.code, message)
        })
    };
    names.iter().map(position).collect()
}

/// Returns the OID of the unique index on the named columns, and their positions. No names mean the primary
/// key.
fn referenced_key(parent: &Table, names: &[String]) -> SqlResult<(u32, Vec<usize>)> {
    if names.is_empty() {
        let key = parent.primary_key().ok_or_else(|| {
            let message = format!("there is no primary key for referenced table \"{}\"", parent.name);
            SqlError::new(SqlState::UNDEFINED_OBJECT, message)
        })?;
        return Ok((key.oid, key.positions().collect()));
    }
    let columns = positions(parent, names)?;
    if (1..columns.len()).any(|place| columns[..place].contains(&columns[place])) {
        let message = "foreign key referenced-columns list must not contain duplicates";
        return Err(SqlError::new(SqlState::INVALID_FOREIGN_KEY, message));
    }
    let matches = |index: &&Index| {
        index.is_unique()
            && !index.is_building
            && index.is_plain()
            && index.columns.len() == columns.len()
            && columns.iter().all(|column| index.positions().any(|position| position == *column))
    };
    let index = parent.indexes.iter().find(matches).ok_or_else(|| {
        let message = format!(
            "there is no unique constraint matching given keys for referenced table \"{}\"",
            parent.name
        );
        SqlError::new(SqlState::INVALID_FOREIGN_KEY, message)
    })?;
    Ok((index.oid, columns))
}

/// Fails if an action would set the referencing columns, one of which is generated.
fn check_actions_write_nothing(clause: &ForeignKeyClause) -> SqlResult<()> {
    use ReferentialAction::{Cascade, SetDefault, SetNull};
    let event = match (clause.on_update, clause.on_delete) {
        (Cascade | SetNull | SetDefault, _) => "ON UPDATE",
        (_, SetNull | SetDefault) => "ON DELETE",
        _ => return Ok(()),
    };
    let message = format!("invalid {event} action for foreign key constraint containing generated column");
    Err(SqlError::new(SqlState::SYNTAX_ERROR, message))
}

/// Returns true if equal values of the two types have the same bytes in a key.
fn have_same_keys(left: SqlType, right: SqlType) -> bool {
    let is_float = |base| matches!(base, BaseType::Float4 | BaseType::Float8);
    let is_oid = |base: BaseType| base == BaseType::Oid || base.is_oid_alias();
    let families: [fn(BaseType) -> bool; 4] = [BaseType::is_integer, BaseType::is_string, is_float, is_oid];
    left == right
        || !left.is_array
            && !right.is_array
            && families.iter().any(|is_member| is_member(left.base) && is_member(right.base))
}

pub(super) fn check_types(table: &Table, key: &ForeignKey, parent: &Table) -> SqlResult<()> {
    for (position, parent_position) in key.columns.iter().zip(&key.parent_columns) {
        let (column, referenced) = (&table.columns[*position], &parent.columns[*parent_position]);
        if !have_same_keys(column.sql_type, referenced.sql_type) {
            let message = format!("foreign key constraint \"{}\" cannot be implemented", key.name);
            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message).with_detail(format!(
                "Key columns \"{}\" and \"{}\" are of incompatible types: {} and {}.",
                column.name, referenced.name, column.sql_type, referenced.sql_type
            )));
        }
    }
    Ok(())
}

/// Fails if a row has no parent, unless the foreign key is `NOT VALID`.
pub(super) fn check_parents_exist(
    change: &mut Change<'_, '_>,
    table: &Table,
    key: &ForeignKey,
) -> RunResult<()> {
    if key.is_not_valid {
        return Ok(());
    }
    let mut is_first = true;
    for_each_row(change, table, |row| {
        if std::mem::take(&mut is_first) {
            protect_parents(change, key)?;
        }
        change.executor.check_parent(&change.schema, table, key, &row)
    })
}

/// Fails if a row has lost the parent that it had in the schema `before`, even if the foreign key is `NOT VALID`.
pub(super) fn check_parents_remain(
    change: &mut Change<'_, '_>,
    before: &DatabaseSchema,
    table: &Table,
    key: &ForeignKey,
) -> RunResult<()> {
    protect_parents(change, key)?;
    for_each_row(change, table, |row| {
        if change.executor.lacks_parent(before, key, &row)? {
            return Ok(());
        }
        change.executor.check_parent(&change.schema, table, key, &row)
    })
}

/// Keeps other transactions from changing the rows that a foreign key can refer to.
pub(super) fn protect_parents(change: &Change<'_, '_>, key: &ForeignKey) -> RunResult<()> {
    for table in change.schema.with_descendants(change.schema.table(key.parent)?) {
        change.executor.protect_rows(table)?;
    }
    Ok(())
}
