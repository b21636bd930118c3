//! Gives each partition a copy of its parent's indexes, checks, foreign keys and row triggers, after every schema change.
//!
//! A part of the partition that equals one of the parent becomes its copy. A copy is dropped only together with its original.

use std::sync::Arc;

use sql_syntax::ast::{QualifiedName, RelationKind};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    change::{Change, RelationId, wrong_kind},
    constraints::validate_check,
    copied_definitions::copy_index,
    foreign_keys::check_parents_exist,
    names::check_constraint_name,
    triggers::new_position,
};
use crate::{
    interruption::RunResult,
    schema::{Check, ForeignKey, Index, Table, Trigger},
};

pub(super) fn update_partitions(change: &mut Change<'_, '_>) -> RunResult<()> {
    let is_changed = |table: &Arc<Table>| {
        change.state.schema.tables.get(&table.oid).is_none_or(|old| !Arc::ptr_eq(old, table))
    };
    let mut pending = Vec::from_iter(
        change
            .schema
            .tables
            .values()
            .filter(|table| table.partitioning.is_some() && is_changed(table))
            .map(|table| table.oid),
    );
    while let Some(oid) = pending.pop() {
        let parent = change.table(oid)?;
        check_parent(&parent)?;
        for partition in parent.partitions() {
            inherit(change, &parent, partition)?;
            pending.extend(change.table(partition)?.partitioning.is_some().then_some(partition));
        }
    }
    Ok(())
}

/// Fails if a partitioned table has something that its partitions cannot provide together.
fn check_parent(table: &Table) -> SqlResult<()> {
    let key = table.partitioning.iter().flat_map(|partitioning| &partitioning.key);
    let has_key = |index: &Index| {
        key.clone().all(|column| index.positions().any(|position| Some(position) == column.position()))
    };
    if table.indexes.iter().any(|index| index.is_exclusion()) {
        Err(SqlError::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            "exclusion constraints are not supported on partitioned tables",
        ))
    } else if table.indexes.iter().any(|index| index.kind.is_unique() && !has_key(index)) {
        let message = "unique constraint on partitioned table must include all partitioning columns";
        Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message))
    } else if table.triggers.iter().any(|trigger| trigger.has_transitions() && trigger.is_for_each_row) {
        Err(SqlError::unsupported("a transition table for each row of a partitioned table"))
    } else {
        Ok(())
    }
}

fn link(change: &mut Change<'_, '_>, partition: u32, original: u32, copy: u32) -> SqlResult<()> {
    change
        .table_mut(partition)?
        .partition_of
        .iter_mut()
        .for_each(|parentage| _ = parentage.copies.insert(original, copy));
    Ok(())
}

/// Returns whether an index of a partition can be the copy of an index of its parent.
fn is_like(index: &Index, original: &Index) -> bool {
    let definition = |index: &Index| {
        (
            std::mem::discriminant(&index.kind),
            index.nulls_are_equal,
            index.deferral,
            index.method.clone(),
            index.included.clone(),
        )
    };
    definition(index) == definition(original)
        && (&index.columns, &index.predicate) == (&original.columns, &original.predicate)
}

fn inherit(change: &mut Change<'_, '_>, parent: &Table, oid: u32) -> RunResult<()> {
    let before = change.table(oid)?;
    let lacks = |original: u32| before.copy_of(original).is_none();
    for original in parent.checks.iter().filter(|check| lacks(check.oid)) {
        let copy = inherit_check(change, oid, original)?;
        link(change, oid, original.oid, copy)?;
    }
    // An index that was created with `ONLY` waits for `ATTACH PARTITION`, except in new partitions.
    let is_new = change.state.schema.tables.get(&oid).is_none_or(|old| old.partition_of.is_none());
    for original in parent.indexes.iter().filter(|index| lacks(index.oid) && (is_new || !index.is_building)) {
        let table = change.table(oid)?;
        let own = table.indexes.iter().find(|index| {
            is_like(index, original) && !index.is_building && table.original_of(index.oid).is_none()
        });
        let uncommented = Index { comment: None, constraint_comment: None, ..original.clone() };
        let copy = own.map_or_else(|| copy_index(change, oid, uncommented), |own| Ok(own.oid))?;
        link(change, oid, original.oid, copy)?;
    }
    for original in parent.foreign_keys.iter().filter(|key| lacks(key.oid)) {
        let copy = inherit_foreign_key(change, oid, original)?;
        link(change, oid, original.oid, copy)?;
    }
    let is_unchanged = |trigger| {
        change.state.schema.tables.get(&parent.oid).is_some_and(|old| old.triggers.contains(trigger))
    };
    let triggers = parent
        .triggers
        .iter()
        .filter(|trigger| trigger.is_for_each_row && (lacks(trigger.oid) || !is_unchanged(trigger)));
    Vec::from_iter(triggers).into_iter().try_for_each(|original| inherit_trigger(change, oid, original))
}

fn inherit_check(change: &mut Change<'_, '_>, oid: u32, original: &Check) -> RunResult<u32> {
    let table = change.table(oid)?;
    let is_same = |check: &&Check| {
        (&check.name, &check.expression) == (&original.name, &original.expression)
            && check.is_not_valid <= original.is_not_valid
    };
    if let Some(own) = table.checks.iter().find(is_same) {
        return Ok(own.oid);
    }
    check_constraint_name(&table, &original.name)?;
    let copy = Check { oid: change.new_oid(oid)?, comment: None, ..original.clone() };
    validate_check(change, &table, &copy)?;
    change.table_mut(oid)?.checks.push(copy.clone());
    Ok(copy.oid)
}

fn inherit_foreign_key(change: &mut Change<'_, '_>, oid: u32, original: &ForeignKey) -> RunResult<u32> {
    let table = change.table(oid)?;
    let is_same = |key: &&ForeignKey| {
        *original
            == ForeignKey {
                oid: original.oid,
                name: original.name.clone(),
                comment: original.comment.clone(),
                ..(*key).clone()
            }
    };
    if let Some(own) =
        table.foreign_keys.iter().filter(|key| table.original_of(key.oid).is_none()).find(is_same)
    {
        return Ok(own.oid);
    }
    check_constraint_name(&table, &original.name)?;
    let copy = ForeignKey { oid: change.new_oid(oid)?, comment: None, ..original.clone() };
    check_parents_exist(change, &table, &copy)?;
    change.table_mut(oid)?.foreign_keys.push(copy.clone());
    Ok(copy.oid)
}

/// Adds the copy of a trigger, or replaces it.
fn inherit_trigger(change: &mut Change<'_, '_>, oid: u32, original: &Trigger) -> RunResult<()> {
    let copy = change.table(oid)?.copy_of(original.oid).map_or_else(|| change.new_oid(oid), Ok)?;
    let table = change.table_mut(oid)?;
    table.triggers.retain(|trigger| trigger.oid != copy);
    let place = new_position(table, &original.name)?;
    table.triggers.insert(place, Trigger { oid: copy, comment: None, ..original.clone() });
    Ok(link(change, oid, original.oid, copy)?)
}

/// Runs `ALTER INDEX .. ATTACH PARTITION`. An index becomes valid once each partition has a valid copy.
pub(super) fn attach_index(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    copy_name: &QualifiedName,
) -> SqlResult<()> {
    let find = |name| match change.require(name)? {
        RelationId::Index { table, index } => Ok((change.table(table)?, index)),
        _ => Err(wrong_kind(name, RelationKind::Index)),
    };
    let ((parent, original), (partition, copy)) = (find(name)?, find(copy_name)?);
    let is_free = partition.copy_of(original).is_none_or(|own| own == copy)
        && partition.original_of(copy).is_none_or(|own| own == original);
    let is_equal = partition
        .index(copy)
        .zip(parent.index(original))
        .is_some_and(|(copy, original)| is_like(copy, original));
    if !is_free || !is_equal || parent.partitions().all(|oid| oid != partition.oid) {
        let message =
            format!("cannot attach index \"{}\" as a partition of index \"{}\"", copy_name.name, name.name);
        return Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, message));
    }
    link(change, partition.oid, original, copy)?;
    let mut next = Some((parent, original));
    while let Some((table, index)) = next {
        let has_valid_copy = |oid| {
            change.table(oid).is_ok_and(|own| {
                own.copy_of(index).and_then(|copy| own.index(copy)).is_some_and(|copy| !copy.is_building)
            })
        };
        change.index_mut(table.oid, index)?.is_building = !table.partitions().all(has_valid_copy);
        next = change.schema.parent_of(&table).cloned().zip(table.original_of(index));
    }
    Ok(())
}
