//! Refuses the schemas that Spanner refuses, although Holdfast could store them.
//!
//! Otherwise a test would pass here and fail in production. `spanner/random_schemas.py` compares these rules with the emulator.

use std::{collections::BTreeSet, sync::Arc};

use sql_syntax::Dialect;
use sql_types::{BaseType, CastContext, SqlError, SqlResult, SqlState, SqlType, cast_context, count_steps};

use super::{change::Change, names::constraints};
use crate::{
    binder::bind_stored,
    plan::{Scalar, SpecialFunction},
    schema::{Column, ColumnDefault, DatabaseSchema, Index, Table},
    system::SessionState,
};

/// The modifier of `varchar(2621440)`, which is Spanner's longest text.
const MAX_VARCHAR_MODIFIER: i32 = 2_621_440 + 4;

/// Fails if a schema change breaks a rule.
/// Tolerates violations that the old schema has from an earlier release, or from a client of PostgreSQL.
pub(super) fn check_change(change: &Change<'_, '_>) -> SqlResult<()> {
    let (old, new) = (&*change.state.schema, &change.schema);
    if change.state.dialect == Dialect::Postgresql {
        return Ok(());
    }
    let mut found = faults_of(new);
    if !found.is_empty() {
        found = &found - &faults_of(old);
    }
    let name = |oid: u32| new.tables.get(&oid).map_or("", |table| &table.name);
    let mut faults =
        Vec::from_iter(found.into_iter().map(|(oid, fault)| format!("table \"{}\": {fault}", name(oid))));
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

/// Describes each place in which a schema breaks a rule. Each description comes with the OID of its table.
fn faults_of(schema: &DatabaseSchema) -> BTreeSet<(u32, String)> {
    let (mut faults, mut names) = (BTreeSet::new(), BTreeSet::new());
    for table in schema.tables.values() {
        let indexes = table.indexes.iter().filter(|index| index.storage.is_some() && !index.is_constraint());
        let own = indexes.map(|index| &*index.name).chain(constraints(table).map(|(name, _)| name));
        let repeated =
            own.chain([&*table.name]).filter(|name| !names.insert((table.namespace, name.to_lowercase())));
        let of_names =
            Vec::from_iter(repeated.map(|name| format!("the schema already has the name \"{name}\"")));
        let all = [of_names, keys_faults(schema, table), source_faults(table), type_faults(schema, table)];
        faults.extend(all.into_iter().flatten().map(|fault| (table.oid, fault)));
    }
    faults
}

/// Describes the columns whose types or names Spanner's dialect of PostgreSQL refuses. GoogleSQL has no such types.
fn type_faults(schema: &DatabaseSchema, table: &Table) -> Vec<String> {
    use BaseType::*;
    let mut names = BTreeSet::new();
    let mut fault_of = |position: usize, column: &Column| {
        let SqlType { base, is_array, .. } = column.sql_type;
        let is_plain = matches!(
            base,
            Bool | Int8 | Float4 | Float8 | Numeric | Text | Bytea | Date | TimestampTz | Jsonb | Uuid
        );
        let is_key = table.indexes.iter().any(|index| index.positions().any(|own| own == position));
        if !names.insert(column.name.to_lowercase()) {
            Some("differs from another one only in its case".to_owned())
        } else if !(is_plain && column.modifier < 0
            || base == Varchar && column.modifier <= MAX_VARCHAR_MODIFIER)
        {
            Some(format!("has the type {}, which Spanner lacks", column.sql_type.display(column.modifier)))
        } else {
            (is_key && (is_array || matches!(base, Numeric | Jsonb)))
                .then(|| format!("cannot be in a key, because it has the type {}", column.sql_type))
        }
    };
    let columns = table.live_columns().filter(|_| !schema.database.is_googlesql && !table.is_view());
    let faults = columns.filter_map(|(position, column)| Some((&column.name, fault_of(position, column)?)));
    faults.map(|(name, fault)| format!("column \"{name}\" {fault}")).collect()
}

/// Returns the type of Spanner that stands for a column's type.
fn spanner_type(column: &Column) -> SqlType {
    let base = if column.sql_type.base == BaseType::Varchar { BaseType::Text } else { column.sql_type.base };
    SqlType { base, ..column.sql_type }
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
        let Some(parent) = schema.tables.get(&key.parent) else { continue };
        let positions = key.columns.iter().zip(&key.parent_columns);
        let mut pairs = positions.map(|(own, other)| (&table.columns[*own], &parent.columns[*other]));
        if pairs.clone().any(|(own, other)| own.is_commit_timestamp || other.is_commit_timestamp) {
            faults.push(format!("foreign key \"{}\" cannot use a commit timestamp", key.name));
        } else if pairs.any(|(own, other)| spanner_type(own) != spanner_type(other)) {
            faults.push(format!(
                "foreign key \"{}\" needs the types of the columns that it refers to",
                key.name
            ));
        }
    }
    for index in table.indexes.iter().filter(|index| index.storage.is_some() && !index.is_constraint()) {
        let mut seen = BTreeSet::new();
        if !index.positions().all(|position| seen.insert(position)) {
            faults.push(format!("index \"{}\" has a column twice", index.name));
        } else if seen
            .into_iter()
            .chain(table.key_positions())
            .any(|position| index.included.contains(&position))
        {
            faults.push(format!(
                "index \"{}\" cannot store a column of its key, or of the primary key",
                index.name
            ));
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

fn is_deterministic(dialect: Dialect, value: &Scalar) -> bool {
    // PostgreSQL calls no function immutable that depends on the time zone, but Spanner has a fixed one.
    let mut reads_state = |part: &Scalar| match part {
        Scalar::Call(call) => call.arguments.is_empty() && !call.function.is_immutable,
        other => matches!(other, Scalar::System(..)),
    };
    value.is_immutable()
        || (dialect == Dialect::SpannerPostgresql && !value.is_volatile() && !value.any(&mut reads_state))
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
        if !is_deterministic(state.dialect, &bind_stored(state, table, &check.expression, None)?.0) {
            faults.push(format!("constraint \"{}\" must be deterministic", check.name));
        }
    }
    for (position, column) in table.live_columns() {
        let old = before.map(|before| before.columns.get(position));
        let is_same = |old: &Column| {
            (&old.default, old.is_commit_timestamp) == (&column.default, column.is_commit_timestamp)
        };
        let (ColumnDefault::Expression(default) | ColumnDefault::Generated(default)) = &column.default else {
            continue;
        };
        if old.flatten().is_some_and(is_same) {
            continue;
        }
        let (value, from) = bind_stored(state, table, default, None)?;
        let is_pending = matches!(value, Scalar::Special(SpecialFunction::CommitTimestamp, _));
        // PostgreSQL would cast the value as in an assignment, such as a number to a text.
        let is_cast = cast_context(from, column.sql_type) == Some(CastContext::Assignment);
        if is_cast && state.dialect == Dialect::SpannerPostgresql && column.sql_type != SqlType::FLOAT4 {
            faults.push(format!(
                "column \"{}\" needs a value of the type {}, not {from}",
                column.name, column.sql_type
            ));
        } else if is_pending != column.is_commit_timestamp {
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
            fault("is in a key or an index, so its NOT NULL cannot change")
        } else if column.is_not_null && !old.is_not_null && column.sql_type.is_array {
            fault("is an array, and cannot become NOT NULL")
        } else if spanner_type(old) != spanner_type(column) && (is_key || is_source) {
            fault("cannot change its type, because a key, a check or a generated column uses it")
        } else {
            None
        }
    })
}
