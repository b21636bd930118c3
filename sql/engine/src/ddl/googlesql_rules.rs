//! Refuses the schemas that Spanner refuses in GoogleSQL, although Holdfast could store them.
//!
//! Otherwise a test would pass here and fail in production. `spanner/random_schemas.py` compares these rules with the emulator.

use std::{collections::BTreeSet, sync::Arc};

use sql_types::{SqlError, SqlResult, SqlState, count_steps};

use super::{change::Change, names::constraints};
use crate::{
    binder::bind_stored,
    plan::{Scalar, SpecialFunction},
    schema::{Column, ColumnDefault, DatabaseSchema, Index, Table},
    system::SessionState,
};

/// Fails if a schema change breaks a rule.
/// Tolerates violations that the old schema has from an earlier release.
pub(super) fn check_change(change: &Change<'_, '_>) -> SqlResult<()> {
    let (old, new) = (&*change.state.schema, &change.schema);
    if !new.database.is_googlesql {
        return Ok(());
    }
    let mut faults = Vec::from_iter(faults_of(new).difference(&faults_of(old)).cloned());
    for table in new.tables.values().filter(|table| !table.is_view()) {
        count_steps(table.columns.len())?;
        let before = old.tables.get(&table.oid);
        if before.is_none_or(|before| !Arc::ptr_eq(before, table)) {
            add_faults_of_expressions(change.state, before.map(Arc::as_ref), table, &mut faults)?;
            faults.extend(before.and_then(|before| fault_of_columns(new, before, table)));
        }
    }
    faults
        .into_iter()
        .next()
        .map_or(Ok(()), |fault| Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, fault)))
}

fn is_generated(column: &Column) -> bool {
    matches!(column.default, ColumnDefault::Generated(_))
}

/// Describes each place in which a schema breaks a rule.
fn faults_of(schema: &DatabaseSchema) -> BTreeSet<String> {
    let (mut faults, mut names) = (BTreeSet::new(), BTreeSet::new());
    for table in schema.tables.values() {
        let indexes = table.indexes.iter().filter(|index| index.storage.is_some() && !index.is_constraint());
        let own = indexes.map(|index| &*index.name).chain(constraints(table).map(|(name, _)| name));
        let repeated =
            own.chain([&*table.name]).filter(|name| !names.insert((table.namespace, name.to_lowercase())));
        faults.extend(repeated.map(|name| format!("the schema already has the name \"{name}\"")));
        let mut add = |fault: String| faults.insert(format!("table \"{}\": {fault}", table.name));
        keys_faults(schema, table).into_iter().chain(source_faults(table)).for_each(|fault| _ = add(fault));
    }
    faults
}

fn parent_of<'s>(schema: &'s DatabaseSchema, table: &Table) -> Option<&'s Table> {
    let key = table.foreign_keys.iter().find(|key| key.is_interleave)?;
    schema.tables.get(&key.parent).map(Arc::as_ref)
}

/// Returns whether an index begins with the columns of another table's key, in their directions and with their lengths.
fn extends_key(table: &Table, index: &Index, parent: &Table) -> bool {
    let shape = |table: &Table, index: &Index| {
        let columns = index.columns.iter().zip(index.positions());
        Vec::from_iter(columns.map(|(key, position)| (key.is_descending, table.columns[position].modifier)))
    };
    shape(table, index).starts_with(&parent.primary_key().map_or(Vec::new(), |key| shape(parent, key)))
}

/// Describes the faults of the primary key, the indexes and the foreign keys of a table.
fn keys_faults(schema: &DatabaseSchema, table: &Table) -> Vec<String> {
    let mut faults = Vec::new();
    if let Some((parent, key)) = parent_of(schema, table).zip(table.primary_key()) {
        let mut pairs = table.key_positions().zip(parent.key_positions());
        let is_alike =
            pairs.all(|(own, other)| table.columns[own].is_not_null == parent.columns[other].is_not_null);
        if !is_alike || !extends_key(table, key, parent) {
            faults.push(
                "its key must begin with that of its parent, with the same lengths, directions and NOT NULL"
                    .to_owned(),
            );
        }
    }
    for (index, parent) in table.indexes.iter().filter_map(|index| Some((index, index.parent?))) {
        let mut ancestors = std::iter::successors(Some(table), |child| parent_of(schema, child));
        if !ancestors.any(|own| own.oid == parent && extends_key(table, index, own)) {
            faults.push(format!(
                "index \"{}\" can only be interleaved in an ancestor, with the directions of its key",
                index.name
            ));
        }
    }
    for key in table.foreign_keys.iter().filter(|key| !key.is_interleave) {
        let parent = schema.tables.get(&key.parent);
        let referenced =
            parent.into_iter().flat_map(|parent| key.parent_columns.iter().map(|at| &parent.columns[*at]));
        if key
            .columns
            .iter()
            .map(|at| &table.columns[*at])
            .chain(referenced)
            .any(|own| own.is_commit_timestamp)
        {
            faults.push(format!("foreign key \"{}\" cannot use a commit timestamp", key.name));
        }
    }
    faults
}

/// Describes the faults in the columns that the checks and the generated columns of a table read.
fn source_faults(table: &Table) -> Vec<String> {
    let mut faults = Vec::new();
    let columns = |positions: Vec<usize>| positions.into_iter().map(|position| &table.columns[position]);
    for check in &table.checks {
        if columns(check.expression.columns()).any(|column| column.is_commit_timestamp) {
            faults.push(format!("constraint \"{}\" cannot use a commit timestamp", check.name));
        } else if !reads_plain_column(table, check.expression.columns()) {
            faults.push(format!("constraint \"{}\" must use a column that is not generated", check.name));
        }
    }
    for (_, column) in table.live_columns().filter(|(_, column)| is_generated(column)) {
        if columns(column.default.source_columns()).chain([column]).any(|own| own.is_commit_timestamp) {
            faults.push(format!("the generated column \"{}\" cannot use a commit timestamp", column.name));
        }
    }
    faults
}

/// Returns whether one of these columns is not generated, or is generated from such a column.
fn reads_plain_column(table: &Table, mut positions: Vec<usize>) -> bool {
    let mut seen = BTreeSet::new();
    while let Some(position) = positions.pop() {
        if !is_generated(&table.columns[position]) {
            return true;
        } else if seen.insert(position) {
            positions.extend(table.columns[position].default.source_columns());
        }
    }
    false
}

/// Adds the faults of a table's checks and defaults that are new or have changed since `before`.
fn add_faults_of_expressions(
    state: &SessionState,
    before: Option<&Table>,
    table: &Table,
    faults: &mut Vec<String>,
) -> SqlResult<()> {
    let is_new = |oid: u32| before.is_none_or(|before| before.checks.iter().all(|old| old.oid != oid));
    for check in table.checks.iter().filter(|check| is_new(check.oid)) {
        if !bind_stored(state, table, &check.expression, None)?.0.is_immutable() {
            faults.push(format!("constraint \"{}\" must be deterministic", check.name));
        }
    }
    for (position, column) in table.live_columns() {
        let old = before.map(|before| before.columns.get(position));
        let is_same = |old: &Column| {
            (&old.default, old.is_commit_timestamp) == (&column.default, column.is_commit_timestamp)
        };
        let ColumnDefault::Expression(default) = &column.default else { continue };
        if old.flatten().is_some_and(is_same) {
            continue;
        }
        let (value, _) = bind_stored(state, table, default, None)?;
        let is_pending = matches!(value, Scalar::Special(SpecialFunction::CommitTimestamp, _));
        if is_pending != column.is_commit_timestamp {
            faults.push(format!(
                "column \"{}\" must allow commit timestamps exactly if its default is PENDING_COMMIT_TIMESTAMP()",
                column.name
            ));
        } else if is_pending && old.is_some_and(|old| old.is_none()) {
            faults.push(format!("add column \"{}\" first, and then set this default", column.name));
        }
    }
    Ok(())
}

/// Describes the first change of a column that Spanner refuses.
fn fault_of_columns(schema: &DatabaseSchema, before: &Table, table: &Table) -> Option<String> {
    table.live_columns().find_map(|(position, column)| {
        let fault = |text: &str| Some(format!("column \"{}\" {text}", column.name));
        let Some(old) = before.columns.get(position) else {
            let lacks_value = column.is_not_null && column.default == ColumnDefault::Null;
            return fault("needs a default to be added as NOT NULL").filter(|_| lacks_value);
        };
        let is_in_foreign_key = table.foreign_keys.iter().any(|key| key.columns.contains(&position))
            || schema.references_to(table.oid).any(|(_, key)| key.parent_columns.contains(&position));
        let is_key = is_in_foreign_key
            || table.indexes.iter().any(|index| index.positions().any(|own| own == position));
        let is_source =
            table.live_columns().any(|(_, other)| other.default.source_columns().contains(&position))
                || table.checks.iter().any(|check| check.expression.columns().contains(&position));
        if old.is_not_null != column.is_not_null && is_key {
            fault("cannot get or lose NOT NULL, because a key or an index has it")
        } else if column.is_not_null && !old.is_not_null && column.sql_type.is_array {
            fault("is an array, and cannot become NOT NULL")
        } else if old.sql_type != column.sql_type && (is_key || is_source) {
            fault("cannot change its type, because a key, a check or a generated column uses it")
        } else {
            None
        }
    })
}
