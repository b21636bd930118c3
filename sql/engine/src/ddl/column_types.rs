//! Changes the types of columns, converts their values and validates the constraints on them again.

use std::collections::BTreeMap;

use sql_syntax::ast::{Expr, ExprKind, TypeName};
use sql_types::{BaseType, SqlError, SqlResult, SqlState, SqlType, cast_keeps_value, quote_identifier};

use super::{
    change::Change,
    columns::{
        bind_generated, bind_value, check_column_type, check_stored_type, column_collation, is_assignable,
    },
    constraints::validate_check,
    expressions::reworded,
    foreign_keys::{check_parents_exist, check_types},
    indexes::check_indexes,
    sequences::set_identity_type,
    table_rows::rewrite,
};
use crate::{
    binder::{bind_row_expression, resolve_type},
    interruption::RunResult,
    plan::Scalar,
    schema::{Column, ColumnDefault, DatabaseSchema, DeclaredType, Table},
};

/// One `ALTER COLUMN .. TYPE` of a statement.
pub(super) struct TypeChange<'a> {
    pub(super) column: &'a str,
    pub(super) type_name: &'a TypeName,
    pub(super) collation: Option<&'a str>,
    pub(super) using: Option<&'a Expr>,
}

/// Computes the new values of columns from the old row, by position. `None` means that the values stay as
/// they are.
type Conversions = BTreeMap<usize, Option<Scalar>>;

/// Applies all changes at once, because each `USING` sees the old row, and a constraint may need several new
/// types.
pub(super) fn set_types(change: &mut Change<'_, '_>, oid: u32, changes: &[TypeChange<'_>]) -> RunResult<()> {
    let old = change.table(oid)?;
    let mut conversions = Conversions::new();
    for type_change in changes {
        let position = old.column(type_change.column)?;
        let declared @ DeclaredType { sql_type, modifier, domain } =
            resolve_type(change.state, type_change.type_name)?;
        let collation = column_collation(change, declared, type_change.collation)?;
        check_stored_type(&change.schema, sql_type)?;
        // In GoogleSQL, commit timestamps are an option that stays.
        let is_commit_timestamp = super::columns::is_commit_timestamp(type_change.type_name)
            || (change.schema.database.is_googlesql && old.columns[position].is_commit_timestamp);
        super::spanner::check_new_type(change.state.dialect, &old, position, sql_type)?;
        // A time in the future could collide with a later commit, and no row is checked here.
        if is_commit_timestamp && !old.columns[position].is_commit_timestamp {
            return Err(SqlError::unsupported("changing a column to spanner.commit_timestamp").into());
        }
        let column = Column {
            sql_type,
            modifier,
            domain,
            collation,
            is_commit_timestamp,
            ..old.columns[position].clone()
        };
        check_column_type(&column.name, sql_type)?;
        if conversions
            .insert(position, conversion(change, &old, position, &column, type_change.using)?)
            .is_some()
        {
            let message = format!("cannot alter type of column \"{}\" twice", column.name);
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).into());
        }
        check_default(change, &old, &column)?;
        // GoogleSQL repeats the type to change only the length or NOT NULL.
        if !(change.schema.database.is_googlesql && sql_type == old.columns[position].sql_type) {
            check_users(&change.schema, &old, position)?;
        }
        *change.column_mut(oid, position)? = column;
    }
    check_indexes(change, oid)?;
    let computed: Vec<_> =
        conversions.iter().filter_map(|(position, scalar)| Some((*position, scalar.as_ref()?))).collect();
    if !computed.is_empty() {
        rewrite(change, &old, &computed)?;
    }
    validate_constraints(change, oid, &conversions)
}

fn conversion(
    change: &Change<'_, '_>,
    table: &Table,
    position: usize,
    new: &Column,
    using: Option<&Expr>,
) -> SqlResult<Option<Scalar>> {
    let (old, name) = (&table.columns[position], &new.name);
    let column = Expr { kind: ExprKind::Column(vec![name.clone()]), position: 0 };
    let cast = super::googlesql::conversion(&change.schema, &column, [old, new]);
    let expression = using.or(cast.as_ref()).unwrap_or(&column);
    // An expression may compute something else from the same value of another type, so its index must be built again.
    let is_computed = (old.sql_type, &old.collation) != (new.sql_type, &new.collation)
        && table.indexes.iter().any(|index| !index.is_plain() && index.uses(position));
    if expression.kind == column.kind && keeps_values(old, new) && !is_computed {
        return Ok(None);
    }
    let mismatch = |_: &str| {
        let cast = format!("{}::{}", quote_identifier(name), new.sql_type.display(new.modifier));
        let (source, hint) = match using {
            Some(_) => {
                ("result of USING clause for column", "You might need to add an explicit cast.".to_owned())
            }
            None => ("column", format!("You might need to specify \"USING {cast}\".")),
        };
        let message = format!("{source} \"{name}\" cannot be cast automatically to type {}", new.sql_type);
        SqlError::new(SqlState::DATATYPE_MISMATCH, message).with_hint(hint)
    };
    let target = (new.sql_type, new.modifier);
    let clause = "transform expressions";
    let bound = bind_row_expression(change.state, Some(table), expression, Some(target), clause);
    bound.map(|(scalar, _)| Some(scalar)).map_err(|error| reworded(error, new.sql_type, clause, mismatch))
}

/// Returns true if every stored value of the old column is the right value of the new column too.
fn keeps_values(old: &Column, new: &Column) -> bool {
    if (new.domain.is_some() && new.domain != old.domain) || old.counts_spaces() != new.counts_spaces() {
        return false;
    } else if old.sql_type != new.sql_type {
        return new.modifier == -1
            && is_assignable(old.sql_type, new.sql_type)
            && cast_keeps_value(old.sql_type, new.sql_type);
    }
    let is_longer = new.sql_type.base == BaseType::Varchar && (0..new.modifier).contains(&old.modifier);
    new.modifier == -1 || new.modifier == old.modifier || is_longer
}

/// Fails if the default does not fit the column's new type. `USING` does not apply to defaults.
fn check_default(change: &mut Change<'_, '_>, table: &Table, new: &Column) -> RunResult<()> {
    let (is_valid, source) = match &new.default {
        ColumnDefault::Null => return Ok(()),
        ColumnDefault::Identity { sequence, .. } => {
            return set_identity_type(change, *sequence, new.sql_type);
        }
        ColumnDefault::Sequence(_) => (is_assignable(SqlType::INT8, new.sql_type), "default"),
        ColumnDefault::Expression(stored) => (bind_value(change, table, new, stored).is_ok(), "default"),
        ColumnDefault::Generated(stored) => {
            (bind_generated(change, table, new, stored).is_ok(), "generation expression")
        }
    };
    if !is_valid {
        let message = format!(
            "{source} for column \"{}\" cannot be cast automatically to type {}",
            new.name, new.sql_type
        );
        return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message).into());
    }
    Ok(())
}

/// Fails if a view, a policy, a trigger or a generated column uses the column.
fn check_users(schema: &DatabaseSchema, table: &Table, position: usize) -> SqlResult<()> {
    let name = &table.columns[position].name;
    if let Some(view) = schema
        .views_with(|query| {
            query.read_columns().any(|read| read == (table.oid, position))
                || super::dependencies::calls_for_rows(schema, query, table.oid)
        })
        .next()
    {
        let message = "cannot alter type of a column used by a view or rule";
        let detail = format!("rule _RETURN on view {} depends on column \"{name}\"", view.name);
        return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_detail(detail));
    }
    if let Some((owner, policy)) = schema.policies().find(|(_, policy)| policy.reads((table.oid, position))) {
        let detail = format!("policy {} on table {} depends on column \"{name}\"", policy.name, owner.name);
        return Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            "cannot alter type of a column used in a policy definition",
        )
        .with_detail(detail));
    }
    if let Some(trigger) = table.triggers.iter().find(|trigger| trigger.uses(position)) {
        let detail = format!("trigger {} on table {} depends on column \"{name}\"", trigger.name, table.name);
        return Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            "cannot alter type of a column used in a trigger definition",
        )
        .with_detail(detail));
    }
    for (_, column) in table.live_columns() {
        if let ColumnDefault::Generated(stored) = &column.default
            && stored.columns().contains(&position)
        {
            let message = "cannot alter type of a column used by a generated column";
            let detail = format!("Column \"{name}\" is used by generated column \"{}\".", column.name);
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_detail(detail));
        }
    }
    Ok(())
}

/// Validates the checks and the foreign keys, from and to the table, that involve a changed column.
fn validate_constraints(change: &mut Change<'_, '_>, oid: u32, conversions: &Conversions) -> RunResult<()> {
    let table = change.table(oid)?;
    for check in &table.checks {
        if check.expression.columns().iter().any(|position| conversions.contains_key(position)) {
            validate_check(change, &table, check)?;
        }
    }
    let tables: Vec<_> = change.schema.tables.values().cloned().collect();
    for child in &tables {
        for key in &child.foreign_keys {
            let referencing = key.columns.iter().filter(|_| child.oid == oid);
            let referenced = key.parent_columns.iter().filter(|_| key.parent == oid);
            let mut changed = referencing.chain(referenced).filter_map(|position| conversions.get(position));
            check_types(child, key, change.schema.table(key.parent)?)?;
            if changed.any(Option::is_some) {
                check_parents_exist(change, child, key)?;
            }
        }
    }
    Ok(())
}
