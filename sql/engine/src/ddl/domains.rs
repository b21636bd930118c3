//! Creates and changes domains. A new constraint must hold for the stored values.

use sql_syntax::ast::{
    AlterTableAction, ColumnDefinition, DefaultClause, Expr, QualifiedName, TableConstraint,
    TableConstraintKind,
};
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{
    change::Change,
    columns::stored_default,
    expressions::{CONDITION, condition_error},
    user_types::{add_type, kind_mut, push_attribute, require, wrong_type},
};
use crate::{
    binder::{bind_stored, store_expression},
    interruption::RunResult,
    schema::{Check, Column, ColumnDefault, Domain, Table, TypeKind},
};

pub(super) fn create_domain(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    value: &ColumnDefinition,
    checks: &[TableConstraint],
) -> RunResult<()> {
    let mut table = Table::default();
    push_attribute(change, &mut table, value)?;
    let mut domain = Domain {
        value: Column { is_not_null: value.is_not_null, ..table.columns.remove(0) },
        checks: Vec::new(),
    };
    if let Some(base) = domain.value.domain.and_then(|oid| change.schema.domain(oid)) {
        domain.value.default = base.value.default.clone();
    }
    if let Some(DefaultClause::Expression(source)) = &value.default {
        set_default(change, &mut domain, Some(source))?;
    }
    let oid = add_type(change, name, TypeKind::Domain(domain.clone()))?;
    checks.iter().try_for_each(|check| add_check(change, (oid, name), &mut domain, check))?;
    Ok(kind_mut(change, oid).map(|kind| *kind = TypeKind::Domain(domain))?)
}

pub(super) fn alter_domain(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    action: &AlterTableAction,
) -> RunResult<()> {
    let found = require(change, name)?;
    let (oid, mut domain) = (found.oid, found.domain().ok_or_else(|| wrong_type(name, "a domain"))?.clone());
    match action {
        AlterTableAction::SetDefault { default, .. } => set_default(change, &mut domain, default.as_ref())?,
        AlterTableAction::SetNotNull { is_not_null, .. } => {
            domain.value.is_not_null = *is_not_null;
            if *is_not_null {
                let failure = (SqlState::NOT_NULL_VIOLATION, "null values");
                check_values(change, oid, failure, |_, value| Ok(!value.is_null()))?;
            }
        }
        AlterTableAction::AddConstraint(constraint) => {
            add_check(change, (oid, name), &mut domain, constraint)?
        }
        AlterTableAction::ValidateConstraint(constraint) => {
            let place = position(&domain, name, constraint)?;
            domain.checks[place].is_not_valid = false;
            validate(change, oid, &domain, &domain.checks[place])?;
        }
        AlterTableAction::DropConstraint { name: constraint, if_exists, .. } => {
            match position(&domain, name, constraint) {
                Ok(place) => _ = domain.checks.remove(place),
                Err(error) => change.skip_or_fail(*if_exists, error)?,
            }
        }
        AlterTableAction::RenameConstraint { name: constraint, new_name } => {
            let place = position(&domain, name, constraint)?;
            check_free(&domain, name, new_name)?;
            domain.checks[place].name.clone_from(new_name);
        }
        _ => return Err(SqlError::unsupported("this form of ALTER DOMAIN").into()),
    }
    Ok(kind_mut(change, oid).map(|kind| *kind = TypeKind::Domain(domain))?)
}

fn set_default(change: &Change<'_, '_>, domain: &mut Domain, source: Option<&Expr>) -> SqlResult<()> {
    let stored =
        source.map(|source| stored_default(change, &domain.table(), &domain.value, source)).transpose()?;
    domain.value.default = stored.unwrap_or(ColumnDefault::Null);
    Ok(())
}

fn position(domain: &Domain, name: &QualifiedName, constraint: &str) -> SqlResult<usize> {
    let missing = || {
        SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("constraint \"{constraint}\" of domain \"{}\" does not exist", name.name),
        )
    };
    domain.checks.iter().position(|check| check.name == constraint).ok_or_else(missing)
}

fn check_free(domain: &Domain, name: &QualifiedName, constraint: &str) -> SqlResult<()> {
    if position(domain, name, constraint).is_ok() {
        let message = format!("constraint \"{constraint}\" for domain \"{}\" already exists", name.name);
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, message));
    }
    Ok(())
}

fn add_check(
    change: &mut Change<'_, '_>,
    (oid, name): (u32, &QualifiedName),
    domain: &mut Domain,
    constraint: &TableConstraint,
) -> RunResult<()> {
    let TableConstraintKind::Check(source) = &constraint.kind else {
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, "a domain can have only check constraints").into());
    };
    let clause = "check constraints";
    let expression = store_expression(change.state, &domain.table(), source, CONDITION, clause)
        .map_err(|error| condition_error(error, "CHECK", clause))?;
    let numbers = std::iter::once(String::new()).chain((1..).map(|number: usize| number.to_string()));
    let mut free_names = numbers
        .map(|number| format!("{}_check{number}", name.name))
        .filter(|own| check_free(domain, name, own).is_ok());
    let own_name = constraint.name.clone().or_else(|| free_names.next()).unwrap_or_default();
    check_free(domain, name, &own_name)?;
    let check = Check {
        oid: change.new_oid(oid)?,
        name: own_name,
        expression,
        is_not_valid: constraint.is_not_valid,
        comment: None,
    };
    if !check.is_not_valid {
        validate(change, oid, domain, &check)?;
    }
    domain.checks.push(check);
    domain.checks.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(())
}

fn validate(change: &mut Change<'_, '_>, oid: u32, domain: &Domain, check: &Check) -> RunResult<()> {
    let (condition, _) = bind_stored(change.state, &domain.table(), &check.expression, CONDITION)?;
    check_values(
        change,
        oid,
        (SqlState::CHECK_VIOLATION, "values that violate the new constraint"),
        |change, value| {
            Ok(change.executor.evaluate(&condition, std::slice::from_ref(value))?.as_bool() != Some(false))
        },
    )
}

/// Fails unless all stored values of a domain pass a test. `failure` has the code and the words for the others.
fn check_values(
    change: &mut Change<'_, '_>,
    oid: u32,
    (code, words): (SqlState, &str),
    is_valid: impl Fn(&Change<'_, '_>, &Datum) -> RunResult<bool>,
) -> RunResult<()> {
    let schema = &change.state.schema;
    let is_based = |domain| schema.domains_from(domain).any(|(found, _)| found.oid == oid);
    let (has_domain, has_array) = (
        |column: &Column| is_based(column.domain),
        |column: &Column| is_based(schema.element_domain(column.domain)),
    );
    let attributes = schema
        .types
        .values()
        .flat_map(|other| if let TypeKind::Composite(columns) = &other.kind { &columns[..] } else { &[] });
    if attributes.clone().any(has_domain)
        || attributes.chain(schema.tables.values().flat_map(|table| &table.columns)).any(has_array)
    {
        return Err(SqlError::unsupported(
            "a new constraint for a domain that a composite type or an array uses",
        )
        .into());
    }
    for table in schema.tables.values().filter(|table| !table.is_view()) {
        for (position, column) in table.live_columns().filter(|(_, column)| has_domain(column)) {
            // The table counts as changed, so that its writers see the new constraint.
            change.table_mut(table.oid)?;
            change.executor.for_each_row(table, |row| {
                let message =
                    || format!("column \"{}\" of table \"{}\" contains {words}", column.name, table.name);
                if is_valid(change, &row.values[position])? {
                    Ok(())
                } else {
                    Err(SqlError::new(code, message()).into())
                }
            })?;
        }
    }
    Ok(())
}
