//! Creates, attaches and detaches partitions.

use std::collections::BTreeMap;

use sql_syntax::ast::{
    AlterTableAction, BoundClause, PartitionKeyClause, QualifiedName, TableConstraintKind,
};
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{
    change::Change,
    create_table::add_table,
    dependencies::expressions_with,
    foreign_keys::check_parents_remain,
    partition_bounds::{column_of_partition, new_bound, set_partition_key},
    table_rows::{for_each_row, rewrite_with},
};
use crate::{
    binder::partition_conditions,
    interruption::RunResult,
    plan::Scalar,
    schema::{Column, ColumnDefault, MAX_PARTITION_DEPTH, Parentage, PartitionBound, Table, is_temporary},
};

fn wrong_table(message: String) -> SqlError {
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, message)
}

/// Fails if an action of `ALTER TABLE` has a form that a partitioned table, or a partition, does not take.
pub(super) fn check_action(table: &Table, action: &AlterTableAction, is_only: bool) -> SqlResult<()> {
    let is_copy = |name: &String| {
        table.foreign_keys.iter().any(|key| key.name == *name && table.original_of(key.oid).is_some())
    };
    let has_default = table
        .partitioning
        .iter()
        .flat_map(|own| own.partitions.values())
        .any(|bound| *bound == PartitionBound::Default);
    let (code, message) = match action {
        AlterTableAction::AddConstraint(constraint)
            if table.partitioning.is_some()
                && matches!(constraint.kind, TableConstraintKind::ForeignKey(_))
                && (is_only || constraint.is_not_valid) =>
        {
            (
                SqlState::WRONG_OBJECT_TYPE,
                "cannot use ONLY or NOT VALID for a foreign key on a partitioned table",
            )
        }
        AlterTableAction::SetDeferral { constraint, .. } if is_copy(constraint) => (
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "cannot alter a constraint that a partition has from its parent",
        ),
        AlterTableAction::DetachPartition { is_concurrent: true, .. } if has_default => (
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "cannot detach partitions concurrently when a default partition exists",
        ),
        _ => return Ok(()),
    };
    Err(SqlError::new(code, message))
}

/// Adds an empty partition and returns its OID, or `None` if the statement is skipped.
pub(super) fn create_partition(
    change: &mut Change<'_, '_>,
    (name, if_not_exists): (&QualifiedName, bool),
    parent: &QualifiedName,
    bound: &BoundClause,
    key: Option<&PartitionKeyClause>,
) -> RunResult<Option<u32>> {
    let parent = change.require_table(parent)?;
    let Some(oid) = add_table(change, name, if_not_exists, None)? else { return Ok(None) };
    change.table_mut(oid)?.columns = parent.columns.iter().map(column_of_partition).collect();
    key.into_iter().try_for_each(|key| set_partition_key(change, oid, key))?;
    link(change, &parent, oid, bound).map(|()| Some(oid))
}

pub(super) fn attach(
    change: &mut Change<'_, '_>,
    parent: u32,
    name: &QualifiedName,
    bound: &BoundClause,
) -> RunResult<()> {
    let (parent, table) = (change.table(parent)?, change.require_table(name)?);
    if table.partition_of.is_some() {
        return Err(wrong_table(format!("\"{}\" is already a partition", table.name)).into());
    } else if change.schema.ancestors(&parent).chain([&parent]).any(|above| above.oid == table.oid) {
        return Err(SqlError::new(SqlState::DUPLICATE_TABLE, "circular inheritance not allowed").into());
    }
    let attached = change.schema.with_descendants(&table);
    if let Some(key) = parent.foreign_keys.iter().find(|key| attached.iter().any(|own| own.oid == key.parent))
    {
        let message = format!(
            "cannot attach table \"{}\" as a partition because it is referenced by foreign key \"{}\"",
            table.name, key.name
        );
        return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).into());
    }
    let moved = positions_in(&parent, &table)?;
    if let Some(lacking) =
        parent.checks.iter().find(|check| table.checks.iter().all(|own| own.name != check.name))
    {
        let message = format!("child table is missing constraint \"{}\"", lacking.name);
        return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message).into());
    }
    if table.columns.len() != parent.columns.len()
        || table.live_columns().any(|(position, _)| moved[position] != position)
    {
        move_columns(change, &table, &parent, &moved)?;
    }
    link(change, &parent, table.oid, bound)
}

/// Makes a table with the parent's columns a partition. It fails if a row of it or of the default partition is then misplaced.
fn link(change: &mut Change<'_, '_>, parent: &Table, oid: u32, bound: &BoundClause) -> RunResult<()> {
    let table = change.table(oid)?;
    let bound = new_bound(change, parent, &table.name, bound)?;
    if is_temporary(oid) != is_temporary(parent.oid) {
        return Err(wrong_table(format!(
            "\"{}\" and \"{}\" must both be temporary, or both be permanent",
            table.name, parent.name
        ))
        .into());
    }
    let partitions = &mut change
        .table_mut(parent.oid)?
        .partitioning
        .as_mut()
        .ok_or_else(|| SqlError::internal("the table is not partitioned"))?
        .partitions;
    let default =
        partitions.iter().find(|(_, bound)| **bound == PartitionBound::Default).map(|(oid, _)| *oid);
    partitions.insert(oid, bound);
    change.table_mut(oid)?.partition_of = Some(Parentage { parent: parent.oid, copies: BTreeMap::new() });
    [oid].into_iter().chain(default).try_for_each(|oid| check_rows(change, oid))
}

/// Fails unless all rows of a partition are within its bounds. A concurrent writer with the earlier bounds conflicts.
fn check_rows(change: &mut Change<'_, '_>, oid: u32) -> RunResult<()> {
    let top = change.table(oid)?;
    for table in Vec::from_iter(change.schema.with_descendants(&top).into_iter().cloned()) {
        if change.schema.ancestors(&table).count() > MAX_PARTITION_DEPTH {
            let message = format!("partitions can be nested at most {MAX_PARTITION_DEPTH} levels deep");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).into());
        }
        change.table_mut(table.oid)?;
        let condition = Scalar::all_of(partition_conditions(change.state, &change.schema, &table, 0)?);
        for_each_row(change, &table, |row| {
            if change.executor.evaluate(&condition, &row.values)?.as_bool() == Some(true) {
                return Ok(());
            }
            let message =
                format!("partition constraint of relation \"{}\" is violated by some row", table.name);
            Err(SqlError::new(SqlState::CHECK_VIOLATION, message).into())
        })?;
    }
    Ok(())
}

/// Returns the position in the parent of each column of a table. It fails unless both have the same columns.
fn positions_in(parent: &Table, table: &Table) -> SqlResult<Vec<usize>> {
    let mismatch = |name: &str, problem: &str| {
        SqlError::new(
            SqlState::DATATYPE_MISMATCH,
            format!("column \"{name}\" of table \"{}\" {problem}", table.name),
        )
    };
    let mut moved = vec![usize::MAX; table.columns.len()];
    for (position, column) in parent.live_columns() {
        let own = table.column(&column.name).map_err(|_| mismatch(&column.name, "is missing"))?;
        let kind = |column: &Column| {
            (
                column.declared(),
                column.collation.clone(),
                matches!(column.default, ColumnDefault::Generated(_)),
            )
        };
        if kind(column) != kind(&table.columns[own]) {
            return Err(mismatch(&column.name, "has a different type"));
        } else if column.is_not_null && !table.columns[own].is_not_null {
            return Err(mismatch(&column.name, "must be marked NOT NULL"));
        }
        moved[own] = position;
    }
    for (position, column) in table.live_columns() {
        if let (ColumnDefault::Generated(own), Some(original)) =
            (&column.default, parent.columns.get(moved[position]))
            && original.default != ColumnDefault::Generated(own.with_positions(&moved))
        {
            return Err(mismatch(&column.name, "has a different generation expression"));
        }
    }
    let extra = table.live_columns().find(|(position, _)| moved[*position] == usize::MAX);
    extra.map_or(Ok(moved), |(_, column)| Err(mismatch(&column.name, "is not found in the parent")))
}

/// Rewrites a table so that its columns have the positions that they have in the parent. Users see them in the order as before.
fn move_columns(change: &mut Change<'_, '_>, old: &Table, parent: &Table, moved: &[usize]) -> RunResult<()> {
    let schema = &change.schema;
    let is_read =
        !expressions_with(change, old.oid).is_empty() || schema.references_to(old.oid).next().is_some();
    let has_sequence =
        schema.sequences.values().any(|sequence| sequence.owner.is_some_and(|(table, _)| table == old.oid));
    if is_read
        || has_sequence
        || old.partitioning.is_some()
        || !(old.triggers.is_empty() && old.row_security.policies.is_empty() && old.watchers.is_empty())
        || old.row_deletion.is_some()
    {
        return Err(SqlError::unsupported(
            "attaching a table that other objects depend on, if its columns have other positions than in the parent,",
        )
        .into());
    }
    let order = Vec::from_iter(old.live_columns().map(|(position, _)| moved[position]));
    if !order.is_sorted() && !change.state.is_upgraded() {
        let feature = "attaching a table with another order of columns, before all nodes are upgraded,";
        return Err(SqlError::unsupported(feature).into());
    }
    let table = change.table_mut(old.oid)?;
    table.columns = parent.columns.iter().map(column_of_partition).collect();
    table.column_order = order;
    if table.column_order.is_sorted() {
        table.column_order.clear();
    } else {
        table
            .column_order
            .extend((0..parent.columns.len()).filter(|position| parent.columns[*position].is_dropped));
        assert_eq!(table.column_order.len(), table.columns.len());
    }
    for (position, column) in old.live_columns() {
        let default = match &column.default {
            ColumnDefault::Generated(stored) => ColumnDefault::Generated(stored.with_positions(moved)),
            other => other.clone(),
        };
        table.columns[moved[position]] = Column { default, ..column.clone() };
    }
    table.indexes.iter_mut().for_each(|index| *index = index.with_positions(moved));
    table.checks.iter_mut().for_each(|check| check.expression = check.expression.with_positions(moved));
    table
        .foreign_keys
        .iter_mut()
        .flat_map(|key| &mut key.columns)
        .for_each(|position| *position = moved[*position]);
    rewrite_with(change, old, |_, row| {
        let mut values = vec![Datum::Null; parent.columns.len()];
        old.live_columns().for_each(|(position, _)| values[moved[position]] = row[position].clone());
        Ok(values)
    })
}

/// Makes a partition a table of its own. It keeps its indexes and constraints, and loses the parent's triggers.
pub(super) fn detach(change: &mut Change<'_, '_>, parent: u32, name: &QualifiedName) -> RunResult<()> {
    let table = change.require_table(name)?;
    if table.partition_of.as_ref().is_none_or(|own| own.parent != parent) {
        let message = format!(
            "relation \"{}\" is not a partition of relation \"{}\"",
            table.name,
            change.table(parent)?.name
        );
        return Err(SqlError::new(SqlState::UNDEFINED_TABLE, message).into());
    }
    let copies = table.triggers.iter().filter(|trigger| table.original_of(trigger.oid).is_some());
    let names = Vec::from_iter(copies.map(|trigger| &trigger.name));
    for oid in Vec::from_iter(change.schema.with_descendants(&table).into_iter().map(|table| table.oid)) {
        change.table_mut(oid)?.triggers.retain(|trigger| !names.contains(&&trigger.name));
    }
    let before = change.schema.clone();
    change.table_mut(table.oid)?.partition_of = None;
    change.table_mut(parent)?.remove_partition(table.oid);
    let references = Vec::from_iter(
        change
            .schema
            .references_to_rows(&*change.table(parent)?)
            .map(|(child, key)| (child.oid, key.clone())),
    );
    for (child, key) in references {
        check_parents_remain(change, &before, &*change.table(child)?, &key)?;
    }
    Ok(())
}
