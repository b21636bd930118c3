//! Adds the constraints of a statement in PostgreSQL's order, and validates check constraints.

use sql_syntax::ast::{Expr, SourcedExpr, TableConstraint, TableConstraintKind};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    change::{Change, without_position},
    expressions::{column_references, parse_stored, plan_expression, unqualify_columns},
    foreign_keys::add_foreign_key,
    indexes::add_key,
    names::{NamedObject, check_constraint_name, default_name},
    table_rows::read_rows,
};
use crate::{
    interruption::RunResult,
    plan::Scalar,
    schema::{Check, Table},
};

/// Adds checks, then keys, then foreign keys, so that a foreign key can refer to a key of the same statement.
pub(super) fn add_constraints(
    change: &mut Change<'_, '_>,
    oid: u32,
    constraints: &[&TableConstraint],
) -> RunResult<()> {
    for constraint in constraints {
        if let TableConstraintKind::Check(source) = &constraint.kind {
            add_check(change, oid, constraint.name.as_deref(), source)?;
        }
    }
    for key in keys(constraints, change.is_new(oid)) {
        add_key(change, oid, key.name, key.columns, key.is_primary)?;
    }
    for constraint in constraints {
        if let TableConstraintKind::ForeignKey(clause) = &constraint.kind {
            add_foreign_key(change, oid, constraint.name.as_deref(), clause)?;
        }
    }
    Ok(())
}

/// A primary key or a unique constraint of a statement.
struct Key<'a> {
    name: Option<&'a str>,
    columns: &'a [String],
    is_primary: bool,
}

/// Lists the primary key and then the unique constraints. `CREATE TABLE` merges those that have the same
/// columns.
fn keys<'a>(constraints: &[&'a TableConstraint], merges: bool) -> Vec<Key<'a>> {
    let mut keys = Vec::new();
    for constraint in constraints {
        if let TableConstraintKind::PrimaryKey(columns) = &constraint.kind {
            keys.push(Key { name: constraint.name.as_deref(), columns, is_primary: true });
        }
    }
    for constraint in constraints {
        if let TableConstraintKind::Unique(columns) = &constraint.kind {
            let name = constraint.name.as_deref();
            match keys.iter_mut().find(|key| merges && key.columns == columns) {
                Some(key) => key.name = key.name.or(name),
                None => keys.push(Key { name, columns, is_primary: false }),
            }
        }
    }
    keys
}

fn add_check(
    change: &mut Change<'_, '_>,
    oid: u32,
    name: Option<&str>,
    source: &SourcedExpr,
) -> RunResult<()> {
    let table = change.table(oid)?;
    plan_check(change, &table, &source.expr)?;
    // The plan may lack a column that the text names, because planning simplifies conditions.
    let references = column_references(&source.expr).into_iter().map(|(_, name)| table.column(name));
    let mut columns = references.collect::<SqlResult<Vec<usize>>>()?;
    columns.sort_unstable();
    columns.dedup();
    let name = match (name, &columns[..]) {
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
    let expression = unqualify_columns(without_outer_parentheses(&source.text))?;
    let check = Check { oid: change.new_oid()?, name, expression, columns, comment: None };
    validate_check(change, &table, &check)?;
    change.table_mut(oid)?.checks.push(check);
    Ok(())
}

/// Removes the parentheses around a whole condition, so that a copy of a constraint has the original's text.
fn without_outer_parentheses(mut text: &str) -> &str {
    while let Some(inner) = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'))
        && parse_stored(inner).is_ok()
    {
        // A line break stays, because it may end a comment.
        text = inner.trim_matches(' ');
    }
    text
}

fn plan_check(change: &Change<'_, '_>, table: &Table, condition: &Expr) -> SqlResult<Scalar> {
    plan_expression(change, Some(table), condition, (SqlType::BOOL, -1), "check constraints", |found| {
        let message = format!("argument of CHECK must be type boolean, not type {found}");
        SqlError::new(SqlState::DATATYPE_MISMATCH, message).at(condition.position)
    })
}

/// Fails if the condition does not fit the table's columns, or is false for a row.
pub(super) fn validate_check(change: &Change<'_, '_>, table: &Table, check: &Check) -> RunResult<()> {
    let condition = plan_check(change, table, &parse_stored(&check.expression)?).map_err(without_position)?;
    for row in read_rows(change, table)? {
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
    }
    Ok(())
}
