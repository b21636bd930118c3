//! Adds the constraints of a statement in PostgreSQL's order, and validates check constraints.

use sql_syntax::ast::{Expr, TableConstraint, TableConstraintKind};
use sql_types::{SqlError, SqlState};

use super::{
    change::Change,
    exclusions::add_exclusion,
    expressions::{CONDITION, condition_error},
    foreign_keys::{add_foreign_key, check_parents_exist},
    indexes::{Key, add_key},
    names::{ConstraintPlace, NamedObject, check_constraint_name, default_name, require_constraint},
    table_rows::for_each_row,
};
use crate::{
    binder::{bind_stored, store_expression},
    interruption::RunResult,
    schema::{Check, Table},
};

const CLAUSE: &str = "check constraints";

/// Adds checks, then keys, then foreign keys, so that a foreign key can refer to a key of the same statement.
pub(super) fn add_constraints(
    change: &mut Change<'_, '_>,
    oid: u32,
    constraints: &[&TableConstraint],
) -> RunResult<()> {
    super::googlesql::check_constraint_names(&change.schema, constraints)?;
    for constraint in constraints {
        if let TableConstraintKind::Check(source) = &constraint.kind {
            add_check(change, oid, constraint, source)?;
        }
    }
    for key in keys(constraints, change.is_new(oid)) {
        add_key(change, oid, &key)?;
    }
    for constraint in constraints {
        match &constraint.kind {
            TableConstraintKind::Exclusion(clause) => add_exclusion(change, oid, constraint, clause)?,
            TableConstraintKind::ForeignKey(clause) => add_foreign_key(change, oid, constraint, clause)?,
            _ => {}
        }
    }
    Ok(())
}

/// Lists the primary key and then the unique constraints. `CREATE TABLE` merges those that have the same
/// columns.
fn keys<'a>(constraints: &[&'a TableConstraint], merges: bool) -> Vec<Key<'a>> {
    let mut keys = Vec::new();
    for constraint in constraints {
        let (columns, descending) = match &constraint.kind {
            TableConstraintKind::PrimaryKey(columns) => (columns, None),
            TableConstraintKind::OrderedKey { columns, descending } => (columns, Some(&descending[..])),
            _ => continue,
        };
        keys.push(Key {
            name: constraint.name.as_deref(),
            columns,
            descending,
            is_primary: true,
            nulls_are_equal: descending.is_some(),
            deferral: None,
        });
    }
    for constraint in constraints {
        if let TableConstraintKind::Unique { columns, nulls_are_equal } = &constraint.kind {
            let (name, deferral) = (constraint.name.as_deref(), constraint.deferral.map(Into::into));
            let rule = (&columns[..], *nulls_are_equal, deferral);
            match keys
                .iter_mut()
                .find(|key| merges && (key.columns, key.nulls_are_equal, key.deferral) == rule)
            {
                Some(key) => key.name = key.name.or(name),
                None => keys.push(Key {
                    name,
                    columns,
                    descending: None,
                    is_primary: false,
                    nulls_are_equal: *nulls_are_equal,
                    deferral,
                }),
            }
        }
    }
    keys
}

fn add_check(
    change: &mut Change<'_, '_>,
    oid: u32,
    constraint: &TableConstraint,
    source: &Expr,
) -> RunResult<()> {
    let table = change.table(oid)?;
    let expression = store_expression(change.state, &table, source, CONDITION, CLAUSE)
        .map_err(|error| condition_error(error, "CHECK", CLAUSE))?;
    let name = match (constraint.name.as_deref(), &expression.columns()[..]) {
        (Some(name), _) => name.to_owned(),
        (None, &[only]) => {
            default_name(&change.schema, &table, &[&table.columns[only].name], NamedObject::Check)
        }
        (None, _) => default_name(&change.schema, &table, &[], NamedObject::Check),
    };
    check_constraint_name(&table, &name).map_err(|error| {
        if change.is_new(oid) {
            return SqlError::new(error.code, format!("check constraint \"{name}\" already exists"));
        }
        error
    })?;
    let is_not_valid = constraint.is_not_valid && !change.is_new(oid);
    let check = Check { oid: change.new_oid(oid)?, name, expression, is_not_valid, comment: None };
    validate_check(change, &table, &check)?;
    change.table_mut(oid)?.checks.push(check);
    Ok(())
}

/// Fails if the condition does not fit the table's columns, or is false for a row. With `NOT VALID`, it reads no rows.
pub(super) fn validate_check(change: &Change<'_, '_>, table: &Table, check: &Check) -> RunResult<()> {
    let (condition, _) = bind_stored(change.state, table, &check.expression, CONDITION)
        .map_err(|error| condition_error(error, "CHECK", CLAUSE))?;
    if check.is_not_valid {
        return Ok(());
    }
    for_each_row(change, table, |row| {
        if change.executor.evaluate(&condition, &row.values)?.as_bool() == Some(false) {
            let message = format!(
                "check constraint \"{}\" of relation \"{}\" is violated by some row",
                check.name, table.name
            );
            return Err(SqlError::new(SqlState::CHECK_VIOLATION, message)
                .with_table(change.schema.namespace_name(table.namespace), &table.name)
                .with_constraint(&check.name)
                .into());
        }
        Ok(())
    })
}

/// Runs `VALIDATE CONSTRAINT`.
pub(super) fn validate_constraint(change: &mut Change<'_, '_>, oid: u32, name: &str) -> RunResult<()> {
    let table = change.table(oid)?;
    match require_constraint(&table, name)? {
        ConstraintPlace::Check(place) if table.checks[place].is_not_valid => {
            change.table_mut(oid)?.checks[place].is_not_valid = false;
            validate_check(change, &table, &change.table(oid)?.checks[place])
        }
        ConstraintPlace::ForeignKey(place) if table.foreign_keys[place].is_not_valid => {
            change.table_mut(oid)?.foreign_keys[place].is_not_valid = false;
            check_parents_exist(change, &table, &change.table(oid)?.foreign_keys[place])
        }
        ConstraintPlace::Key(_) => {
            let message = format!(
                "constraint \"{name}\" of relation \"{}\" is not a foreign key or check constraint",
                table.name
            );
            Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).into())
        }
        _ => Ok(()),
    }
}
