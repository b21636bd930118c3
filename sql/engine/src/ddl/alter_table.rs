//! Runs the actions of `ALTER TABLE` in the order in which PostgreSQL runs them.

use sql_syntax::ast::{
    AlterTableAction, ColumnDefinition, DefaultClause, Expr, QualifiedName, RelationKind, TableConstraint,
    TableConstraintKind,
};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    change::{Change, RelationId, wrong_kind},
    column_types::{TypeChange, set_types},
    columns::{add_column, column_default, duplicate_column},
    constraints::{add_constraints, validate_constraint},
    dependencies::{Object, calls_for_rows},
    drop::drop_objects,
    identities::{add_identity, alter_identity, drop_identity},
    names::{ConstraintPlace, find_constraint, require_constraint},
    partitions,
    rename::{rename_column, rename_constraint},
    spanner,
    table_rows::check_no_nulls,
};
use crate::{
    interruption::RunResult,
    schema::{ColumnDefault, DatabaseSchema, Deferral, Table},
};

pub(super) fn alter_table(
    change: &mut Change<'_, '_>,
    kind: RelationKind,
    name: &QualifiedName,
    if_exists: bool,
    actions: &[AlterTableAction],
) -> RunResult<()> {
    let oid = match change.find_altered(name, if_exists)? {
        None => return Ok(()),
        Some(RelationId::Table(oid)) if kind == RelationKind::Table => oid,
        Some(RelationId::View(oid) | RelationId::MaterializedView(oid))
            if matches!(actions, [AlterTableAction::RenameColumn { .. }]) =>
        {
            oid
        }
        Some(_) => return Err(wrong_kind(name, kind).into()),
    };
    let table = change.table(oid)?;
    change.closed_table = actions.iter().any(super::locks::closes_table).then_some(oid);
    if !matches!(actions, [AlterTableAction::RenameColumn { .. } | AlterTableAction::RenameConstraint { .. }])
    {
        change.executor.require_no_deferred_checks(&table, "ALTER TABLE")?;
    }
    actions
        .iter()
        .try_for_each(|action| check_partition_rules(&change.schema, &table, action, name.is_only))?;
    apply_actions(change, oid, actions)?;
    let partitions =
        Vec::from_iter(change.schema.descendants(&table).into_iter().filter(|_| !name.is_only).cloned());
    for partition in partitions {
        apply_actions(
            change,
            partition.oid,
            &Vec::from_iter(actions.iter().filter(|action| is_repeated(action, &table, &partition)).cloned()),
        )?;
    }
    // A key that is added with `ONLY` is valid once the partitions have attached theirs.
    let has_partitions = table.partitions().next().is_some();
    for index in change
        .table(oid)?
        .indexes
        .iter()
        .filter(|index| name.is_only && has_partitions && table.index(index.oid).is_none())
    {
        change.index_mut(oid, index.oid)?.is_building = true;
    }
    Ok(())
}

/// Returns whether `ALTER TABLE` repeats an action on a partition. Other code adds and drops the columns and constraints of partitions.
fn is_repeated(action: &AlterTableAction, table: &Table, partition: &Table) -> bool {
    use AlterTableAction::*;
    match action {
        RenameColumn { .. } | SetType { .. } | SetDefault { .. } | SetNotNull { .. } => true,
        RenameConstraint { name, .. } | ValidateConstraint(name) | SetDeferral { constraint: name, .. } => {
            [table, partition].iter().all(|table| {
                matches!(
                    find_constraint(table, name),
                    Some(ConstraintPlace::Check(_) | ConstraintPlace::ForeignKey(_))
                )
            })
        }
        _ => false,
    }
}

/// Fails if an action would give a partition other columns than its parent, or would change a partition key.
fn check_partition_rules(
    schema: &DatabaseSchema,
    table: &Table,
    action: &AlterTableAction,
    is_only: bool,
) -> SqlResult<()> {
    use AlterTableAction::*;
    let message = match action {
        AddColumn { .. } | DropColumn { .. } | RenameColumn { .. } | SetType { .. }
            if table.partition_of.is_some() =>
        {
            "cannot change the columns of a partition"
        }
        AddColumn { .. } | DropColumn { .. } | RenameColumn { .. } | SetType { .. } | SetNotNull { .. }
            if is_only && table.partitions().next().is_some() =>
        {
            "the columns of the partitions must be changed too"
        }
        AddConstraint(TableConstraint { kind: TableConstraintKind::Check(_), .. })
            if is_only && table.partitions().next().is_some() =>
        {
            "the constraint must be added to the partitions too"
        }
        AddColumn {
            column: ColumnDefinition { default: Some(DefaultClause::Identity { .. }), .. }, ..
        } if table.partitions().next().is_some() => {
            "cannot add an identity column to a table that has partitions"
        }
        SetNotNull { column, is_not_null: false }
            if schema.parent_of(table).is_some_and(|parent| {
                parent.column(column).is_ok_and(|position| parent.columns[position].is_not_null)
            }) =>
        {
            "the column is marked NOT NULL in the parent table"
        }
        SetType { column, .. }
            if schema.descendants(table).into_iter().map(AsRef::as_ref).chain([table]).any(|table| {
                table.column(column).is_ok_and(|position| table.partition_key().uses(position))
            }) =>
        {
            "cannot alter a column of a partition key"
        }
        DropConstraint { name, .. }
            if is_only
                && table.partitions().next().is_some()
                && matches!(find_constraint(table, name), Some(ConstraintPlace::Check(_))) =>
        {
            "cannot remove constraint from only the partitioned table when partitions exist"
        }
        _ => return partitions::check_action(table, action, is_only),
    };
    Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message))
}

fn drop_column(change: &mut Change<'_, '_>, oid: u32, position: usize, cascade: bool) -> RunResult<()> {
    // Such a view needs all columns here. `CASCADE` must not drop one that PostgreSQL would keep.
    let schema = &change.schema;
    if cascade && let Some(view) = schema.views_with(|query| calls_for_rows(schema, query, oid)).next() {
        let what =
            format!("CASCADE to the view \"{}\", which gets the table's rows from a function,", view.name);
        return Err(SqlError::unsupported(what).with_hint("Drop the view first.").into());
    }
    drop_objects(change, &[Object::Column(oid, position)], cascade)
}

/// Drops things first, then changes types, adds columns, sets their properties, and adds constraints. So one
/// statement can replace a constraint or a default in whatever order it lists the actions.
pub(super) fn apply_actions(
    change: &mut Change<'_, '_>,
    oid: u32,
    actions: &[AlterTableAction],
) -> RunResult<()> {
    let mut type_changes = Vec::new();
    let mut new_columns = Vec::new();
    let mut not_null_columns = Vec::new();
    let mut new_defaults = Vec::new();
    let mut new_identities = Vec::new();
    let mut identity_changes = Vec::new();
    let mut new_constraints = Vec::new();
    let mut validated = Vec::new();
    for action in actions {
        match action {
            AlterTableAction::RenameColumn { name, new_name } => rename_column(change, oid, name, new_name)?,
            AlterTableAction::RenameConstraint { name, new_name } => {
                rename_constraint(change, oid, name, new_name)?;
            }
            AlterTableAction::DropColumn { name, if_exists, cascade } => {
                match change.table(oid)?.column(name) {
                    Ok(position) => drop_column(change, oid, position, *cascade)?,
                    Err(error) => change.skip_or_fail(*if_exists, error)?,
                }
            }
            AlterTableAction::DropConstraint { name, if_exists, cascade } => {
                if let Some(key) = change.table(oid)?.foreign_keys.iter().find(|key| key.name == *name) {
                    change.executor.require_no_deferred_checks(&*change.table(key.parent)?, "ALTER TABLE")?;
                }
                match constraint(&*change.table(oid)?, name) {
                    Ok(object) => drop_objects(change, &[object], *cascade)?,
                    Err(error) => change.skip_or_fail(*if_exists, error)?,
                }
            }
            AlterTableAction::SetDefault { column, default: None } => set_default(change, oid, column, None)?,
            AlterTableAction::SetNotNull { column, is_not_null: false } => {
                drop_not_null(change, oid, column)?
            }
            AlterTableAction::SetType { column, type_name, collation, using } => {
                let (collation, using) = (collation.as_deref(), using.as_ref());
                type_changes.push(TypeChange { column, type_name, collation, using });
            }
            AlterTableAction::AddColumn { column, constraints, if_not_exists } => {
                new_columns.push((column, constraints, *if_not_exists));
            }
            AlterTableAction::SetNotNull { column, is_not_null: true } => not_null_columns.push(column),
            AlterTableAction::SetDefault { column, default: Some(source) } => {
                new_defaults.push((column, source))
            }
            AlterTableAction::AddIdentity { column, is_always, options } => {
                new_identities.push((column, *is_always, options))
            }
            AlterTableAction::DropIdentity { column, if_exists } => {
                drop_identity(change, oid, column, *if_exists)?
            }
            AlterTableAction::AlterIdentity { column, is_always, options } => {
                identity_changes.push((column, *is_always, options))
            }
            AlterTableAction::Tune { column: Some(column) } => change.table(oid)?.column(column).map(drop)?,
            AlterTableAction::EnableRowSecurity(is_enabled) => {
                change.table_mut(oid)?.row_security.is_enabled = *is_enabled
            }
            AlterTableAction::ForceRowSecurity(is_forced) => {
                change.table_mut(oid)?.row_security.is_forced = *is_forced
            }
            AlterTableAction::AttachPartition { name, bound } => {
                partitions::attach(change, oid, name, bound)?
            }
            AlterTableAction::DetachPartition { name, .. } => partitions::detach(change, oid, name)?,
            AlterTableAction::Tune { column: None } => {}
            AlterTableAction::SetTriggers { choice, firing } => {
                super::triggers::set_firing(change, oid, choice, *firing)?
            }
            AlterTableAction::SetDeferral { constraint, deferral } => {
                set_deferral(change, oid, constraint, deferral.map(Into::into))?
            }
            AlterTableAction::AddConstraint(constraint) => new_constraints.push(constraint),
            AlterTableAction::ValidateConstraint(name) => validated.push(name),
            AlterTableAction::SetRowDeletion { policy, has_one } => {
                spanner::set_row_deletion(change, oid, policy.as_ref(), *has_one)?
            }
            AlterTableAction::SetParentAction(action) => spanner::set_parent_action(change, oid, *action)?,
            AlterTableAction::AllowCommitTimestamp { column, is_allowed } => {
                spanner::allow_commit_timestamp(change, oid, column, *is_allowed)?
            }
        }
    }
    if !type_changes.is_empty() {
        set_types(change, oid, &type_changes)?;
    }
    let mut column_constraints = Vec::new();
    for (column, constraints, if_not_exists) in new_columns {
        let table = change.table(oid)?;
        if table.column(&column.name).is_ok() {
            change.skip_or_fail(if_not_exists, duplicate_column(&table, &column.name))?;
        } else {
            add_column(change, oid, column)?;
            column_constraints.extend(constraints);
        }
    }
    for column in not_null_columns {
        set_not_null(change, oid, column)?;
    }
    for (column, source) in new_defaults {
        set_default(change, oid, column, Some(source))?;
    }
    for (column, is_always, options) in new_identities {
        add_identity(change, oid, column, is_always, options)?;
    }
    for (column, is_always, options) in identity_changes {
        alter_identity(change, oid, column, is_always, options)?;
    }
    add_constraints(change, oid, &[column_constraints, new_constraints].concat())?;
    validated.into_iter().try_for_each(|name| validate_constraint(change, oid, name))
}

fn constraint(table: &Table, name: &str) -> SqlResult<Object> {
    let oid = match find_constraint(table, name) {
        Some(ConstraintPlace::Key(place)) => table.indexes[place].oid,
        Some(ConstraintPlace::Check(place)) => table.checks[place].oid,
        Some(ConstraintPlace::ForeignKey(place)) => table.foreign_keys[place].oid,
        None => {
            let message = format!("constraint \"{name}\" of relation \"{}\" does not exist", table.name);
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message));
        }
    };
    Ok(Object::Constraint(table.oid, oid))
}

/// Returns the error for an action that does not apply to an identity column or to a generated column.
fn wrong_column(table: &Table, name: &str, kind: &str) -> SqlError {
    let message = format!("column \"{name}\" of relation \"{}\" is {kind} column", table.name);
    SqlError::new(SqlState::SYNTAX_ERROR, message)
}

fn set_default(change: &mut Change<'_, '_>, oid: u32, name: &str, source: Option<&Expr>) -> SqlResult<()> {
    let table = change.table(oid)?;
    let position = table.column(name)?;
    let column = &table.columns[position];
    let default = match (&column.default, source) {
        (ColumnDefault::Identity { .. }, _) => return Err(wrong_column(&table, name, "an identity")),
        (ColumnDefault::Generated(_), _) => return Err(wrong_column(&table, name, "a generated")),
        (_, Some(source)) => column_default(change, &table, column, source)?,
        (_, None) => ColumnDefault::Null,
    };
    change.column_mut(oid, position)?.default = default;
    Ok(())
}

fn set_not_null(change: &mut Change<'_, '_>, oid: u32, name: &str) -> RunResult<()> {
    let table = change.table(oid)?;
    let position = table.column(name)?;
    if !table.columns[position].is_not_null {
        check_no_nulls(change, &table, position)?;
        change.column_mut(oid, position)?.is_not_null = true;
    }
    Ok(())
}

fn drop_not_null(change: &mut Change<'_, '_>, oid: u32, name: &str) -> SqlResult<()> {
    let table = change.table_mut(oid)?;
    let position = table.column(name)?;
    if matches!(table.columns[position].default, ColumnDefault::Identity { .. }) {
        return Err(wrong_column(table, name, "an identity"));
    }
    if table.columns[position].is_not_null && table.key_positions().any(|other| other == position) {
        let message = format!("column \"{name}\" is in a primary key");
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, message));
    }
    table.columns[position].is_not_null = false;
    Ok(())
}

fn set_deferral(
    change: &mut Change<'_, '_>,
    oid: u32,
    name: &str,
    deferral: Option<Deferral>,
) -> SqlResult<()> {
    let table = change.table_mut(oid)?;
    let ConstraintPlace::ForeignKey(place) = require_constraint(table, name)? else {
        let message =
            format!("constraint \"{name}\" of relation \"{}\" is not a foreign key constraint", table.name);
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message));
    };
    table.foreign_keys[place].deferral = deferral;
    Ok(())
}
