//! Finds the objects that depend on dropped objects, and reports those that need `CASCADE`.

use std::{collections::BTreeSet, sync::Arc};

use sql_functions::Collation;
use sql_syntax::ast::QualifiedName;
use sql_types::{SqlError, SqlResult, SqlState, SqlType, quote_identifier};

use super::change::{Change, RelationId};
use crate::{
    binder::grouping_keys,
    schema::{ColumnDefault, DatabaseSchema, ForeignKey, Table, TypeKind, mentions},
    stored_expression::StoredExpression,
};

/// A message lists at most this many dependent objects.
const MAX_LISTED_OBJECTS: usize = 100;

/// Identifies something that can be dropped. A part of a table has the table's OID, and its own position or
/// OID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Object {
    Namespace(u32),
    /// A table or a view.
    Table(u32),
    Sequence(u32),
    Type(u32),
    /// The attributes of a composite type, or the checks of a domain.
    TypeParts(u32),
    Function(u32),
    Collation(u32),
    Trigger(u32, u32),
    Policy(u32, u32),
    Column(u32, usize),
    Default(u32, usize),
    Index(u32, u32),
    /// A primary key, a unique constraint, a check or a foreign key. The first two have the OID of their
    /// index.
    Constraint(u32, u32),
}

/// The objects that depend directly on one object.
#[derive(Default)]
struct Dependents {
    /// Objects that are dropped with the object, without `CASCADE` and without a notice.
    owned: Vec<Object>,
    /// The columns of a table. They are dropped like `owned`, but the table already lists their dependents.
    parts: Vec<Object>,
    /// Objects that need `CASCADE`, unless the statement drops them anyway.
    users: Vec<Object>,
}

/// Returns `targets` and everything that depends on them. Without `cascade`, it fails if other objects use
/// them.
pub(super) fn objects_to_drop(
    change: &Change<'_, '_>,
    targets: &[Object],
    cascade: bool,
) -> SqlResult<BTreeSet<Object>> {
    let mut unmentioned: BTreeSet<Object> = targets.iter().copied().collect();
    let mut dropped = BTreeSet::new();
    let mut uses = Vec::new();
    let mut pending: Vec<(Object, Object)> = targets.iter().map(|target| (*target, *target)).collect();
    while let Some((object, used)) = pending.pop() {
        if dropped.insert(object) {
            uses.push((object, used));
            let Dependents { owned, parts, users } = dependents(change, object)?;
            pending.extend(users.iter().chain(&owned).rev().map(|dependent| (*dependent, object)));
            unmentioned.extend(owned.into_iter().chain(parts));
        }
    }
    uses.retain(|(user, _)| !unmentioned.contains(user));
    if uses.is_empty() {
        return Ok(dropped);
    }
    let mut lines = Vec::new();
    for (user, used) in uses.iter().take(MAX_LISTED_OBJECTS) {
        let (user, used) = (describe(change, *user)?, describe(change, *used)?);
        lines.push(if cascade {
            format!("drop cascades to {user}")
        } else {
            format!("{user} depends on {used}")
        });
    }
    if uses.len() > MAX_LISTED_OBJECTS {
        lines.push(format!("and {} other objects", uses.len() - MAX_LISTED_OBJECTS));
    }
    let lines = lines.join("\n");
    if !cascade {
        let message = match targets {
            [target] => {
                format!("cannot drop {} because other objects depend on it", describe(change, *target)?)
            }
            _ => "cannot drop desired object(s) because other objects depend on them".to_owned(),
        };
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
            .with_detail(lines)
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
    }
    if uses.len() == 1 {
        change.inform(lines);
    } else {
        let message = format!("drop cascades to {} other objects", uses.len());
        change.executor.notice(SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message).with_detail(lines));
    }
    Ok(dropped)
}

fn dependents(change: &Change<'_, '_>, object: Object) -> SqlResult<Dependents> {
    let schema = &change.schema;
    let references = |table: u32, matches: &dyn Fn(&ForeignKey) -> bool| {
        let mut keys: Vec<_> = schema.references_to(table).filter(|(_, key)| matches(key)).collect();
        keys.sort_by_key(|(_, key)| key.oid);
        keys.into_iter().map(|(child, key)| Object::Constraint(child.oid, key.oid)).collect()
    };
    let mut found = Dependents::default();
    match object {
        Object::Namespace(oid) => {
            let tables = schema.tables.values().filter(|table| table.namespace == oid);
            let sequences = schema.sequences.values().filter(|sequence| sequence.namespace == oid);
            let mut relations: Vec<_> = tables.map(|table| (table.oid, Object::Table(table.oid))).collect();
            relations.extend(sequences.map(|sequence| (sequence.oid, Object::Sequence(sequence.oid))));
            let types = schema.types.values().filter(|enum_type| enum_type.namespace == oid);
            relations.extend(types.map(|enum_type| (enum_type.oid, Object::Type(enum_type.oid))));
            let functions = schema.functions.values().filter(|function| function.namespace == oid);
            relations.extend(functions.map(|function| (function.oid, Object::Function(function.oid))));
            let collations = schema.collations().filter(|(namespace, ..)| *namespace == oid);
            relations.extend(collations.map(|(.., own)| (own.oid(), Object::Collation(own.oid()))));
            relations.sort_unstable();
            found.users = relations.into_iter().map(|(_, relation)| relation).collect();
        }
        Object::Table(oid) => {
            let table = schema.table(oid)?;
            found.owned = owned_sequences(change, |(table, _)| table == oid);
            // These parts may use a type that the same statement drops.
            found.owned.extend(table.checks.iter().map(|check| Object::Constraint(oid, check.oid)));
            found.parts = table.live_columns().map(|(position, _)| Object::Column(oid, position)).collect();
            found.owned.extend((0..table.columns.len()).map(|position| Object::Default(oid, position)));
            found.owned.extend(table.foreign_keys.iter().map(|key| Object::Constraint(oid, key.oid)));
            found.owned.extend(
                table
                    .indexes
                    .iter()
                    .filter(|index| !index.is_plain())
                    .map(|index| Object::Index(oid, index.oid)),
            );
            found.owned.extend(table.triggers.iter().map(|trigger| Object::Trigger(oid, trigger.oid)));
            found
                .owned
                .extend(table.row_security.policies.iter().map(|policy| Object::Policy(oid, policy.oid)));
            found.users = references(oid, &|_| true);
            found.users.extend(
                schema
                    .ancestors(table)
                    .flat_map(|ancestor| -> Vec<Object> { references(ancestor.oid, &|_| true) }),
            );
            found.users.extend(users_of(change, oid));
        }
        Object::Column(oid, position) => {
            let table = schema.table(oid)?;
            found.owned = owned_sequences(change, |owner| owner == (oid, position));
            found.owned.extend(parts_with_column(table, position));
            for (other, column) in table.live_columns() {
                if let ColumnDefault::Generated(stored) = &column.default
                    && stored.columns().contains(&position)
                {
                    found.users.push(Object::Column(oid, other));
                }
            }
            found.users.extend(references(oid, &|key| key.parent_columns.contains(&position)));
            found.users.extend(
                table
                    .triggers
                    .iter()
                    .filter(|trigger| trigger.uses(position))
                    .map(|trigger| Object::Trigger(oid, trigger.oid)),
            );
            let policies = schema.policies().filter(|(_, policy)| policy.reads((oid, position)));
            found.users.extend(policies.map(|(table, policy)| Object::Policy(table.oid, policy.oid)));
            let views =
                schema.views_with(|query| query.read_columns().any(|column| column == (oid, position)));
            found.users.extend(views.map(|view| Object::Table(view.oid)));
            found.users.extend(indirect_readers(change, oid, position));
        }
        Object::Collation(oid) => {
            found.users = [users_of(change, oid), holders_of_collation(schema, oid)].concat()
        }
        Object::Sequence(oid) | Object::Function(oid) => found.users = users_of(change, oid),
        Object::Type(oid) => {
            (found.owned, found.users) = (vec![Object::TypeParts(oid)], users_of(change, oid))
        }
        Object::Constraint(table, oid) => {
            found.owned.extend(schema.table(table)?.index(oid).map(|_| Object::Index(table, oid)));
        }
        Object::Index(table, oid) => {
            found.users = references(table, &|key| key.parent_index == oid);
            if schema.table(table)?.primary_key().is_some_and(|key| key.oid == oid) {
                let views = schema.views_with(|query| query.objects().any(|used| used == table));
                let grouped = views.filter(|view| grouping_keys(change.state, view).contains(&table));
                found.users.extend(grouped.map(|view| Object::Table(view.oid)));
            }
        }
        Object::Default(..) | Object::TypeParts(_) | Object::Trigger(..) | Object::Policy(..) => {}
    }
    found.owned.extend(counterparts(schema, object)?);
    Ok(found)
}

/// Returns whether a query calls a function whose result has the row type of a table.
pub(super) fn calls_for_rows(schema: &DatabaseSchema, query: &StoredExpression, table: u32) -> bool {
    let mut called = query.objects().filter_map(|oid| schema.functions.get(&oid));
    called.any(|function| function.result.in_call(SqlType::TEXT).definition() == Some(table))
}

/// Lists the functions whose bodies read a column, and the views and functions that get its table's rows from a function.
/// These name the fields of such rows by their positions, so they need all columns.
fn indirect_readers(change: &Change<'_, '_>, table: u32, position: usize) -> Vec<Object> {
    let schema = &change.schema;
    let has_rows = |stored: &StoredExpression| calls_for_rows(schema, stored, table);
    let name = schema.tables.get(&table).map_or("", |table| &table.columns[position].name);
    let reads = |body: &StoredExpression| {
        let is_named = body.written().is_some_and(|text| mentions(&text.to_lowercase(), name, true));
        body.read_columns().any(|column| column == (table, position))
            || (is_named && body.objects().any(|oid| oid == table))
            || has_rows(body)
    };
    let functions =
        schema.functions.values().filter(|function| function.stored_body.as_ref().is_some_and(reads));
    let views = schema.views_with(has_rows).map(|view| Object::Table(view.oid));
    views.chain(functions.map(|function| Object::Function(function.oid))).collect()
}

/// Lists the columns, the indexes and the types that have a collation.
fn holders_of_collation(schema: &DatabaseSchema, oid: u32) -> Vec<Object> {
    let is_it = |name: &Option<String>| {
        name.as_deref().and_then(Collation::from_name).is_some_and(|own| own.oid() == oid)
    };
    let mut holders = Vec::new();
    for table in schema.tables.values() {
        let columns = table.live_columns().filter(|(_, column)| is_it(&column.collation));
        holders.extend(columns.map(|(position, _)| {
            if table.query.is_some() { Object::Table(table.oid) } else { Object::Column(table.oid, position) }
        }));
        let indexes =
            table.indexes.iter().filter(|index| index.columns.iter().any(|key| is_it(&key.collation)));
        holders.extend(indexes.map(|index| Object::Index(table.oid, index.oid)));
    }
    holders.extend(schema.types.values().filter_map(|found| match &found.kind {
        TypeKind::Domain(domain) if is_it(&domain.value.collation) => Some(Object::Type(found.oid)),
        TypeKind::Composite(columns) if columns.iter().any(|own| is_it(&own.collation)) => {
            Some(Object::TypeParts(found.oid))
        }
        _ => None,
    }));
    holders
}

/// Lists the partitions of a table, or their copies of its column, index, constraint or trigger.
fn counterparts(schema: &DatabaseSchema, object: Object) -> SqlResult<Vec<Object>> {
    let (Object::Table(table)
    | Object::Column(table, _)
    | Object::Index(table, _)
    | Object::Constraint(table, _)
    | Object::Trigger(table, _)) = object
    else {
        return Ok(Vec::new());
    };
    let counterpart = |partition: &Arc<Table>| match object {
        Object::Column(_, position) => Some(Object::Column(partition.oid, position)),
        Object::Index(_, oid) => Some(Object::Index(partition.oid, partition.copy_of(oid)?)),
        Object::Constraint(_, oid) => Some(Object::Constraint(partition.oid, partition.copy_of(oid)?)),
        Object::Trigger(_, oid) => Some(Object::Trigger(partition.oid, partition.copy_of(oid)?)),
        _ => Some(Object::Table(partition.oid)),
    };
    Ok(schema.table(table)?.partitions().filter_map(|oid| counterpart(schema.tables.get(&oid)?)).collect())
}

/// Lists the objects that name a type, a function or a relation.
fn users_of(change: &Change<'_, '_>, oid: u32) -> Vec<Object> {
    let (schema, mut users) = (&change.schema, Vec::new());
    for table in schema.tables.values() {
        let columns = table.live_columns().filter(|(_, column)| column.declared().definition() == Some(oid));
        users.extend(columns.map(|(position, _)| {
            if table.query.is_some() { Object::Table(table.oid) } else { Object::Column(table.oid, position) }
        }));
    }
    let functions = schema.functions.values().filter(|function| function.objects().any(|used| used == oid));
    users.extend(functions.map(|function| Object::Function(function.oid)));
    for found in schema.types.values().filter(|found| found.objects().contains(&oid)) {
        let is_based = found.domain().is_some_and(|domain| domain.value.declared().definition() == Some(oid));
        users.push(if is_based { Object::Type(found.oid) } else { Object::TypeParts(found.oid) });
    }
    users.extend(expressions_with(change, oid));
    users
}

/// Lists the defaults, generated columns, checks, indexes, triggers, policies and views that name a definition.
pub(super) fn expressions_with(change: &Change<'_, '_>, oid: u32) -> Vec<Object> {
    let names_it = |stored: &StoredExpression| stored.objects().any(|object| object == oid);
    let mut users = Vec::new();
    for table in change.schema.tables.values() {
        for (position, column) in
            table.live_columns().filter(|(_, column)| column.default.objects().contains(&oid))
        {
            let is_generated = matches!(column.default, ColumnDefault::Generated(_));
            users.push(if is_generated {
                Object::Column(table.oid, position)
            } else {
                Object::Default(table.oid, position)
            });
        }
        users.extend(table.partition_key().expressions().any(names_it).then_some(Object::Table(table.oid)));
        let checks = table.checks.iter().filter(|check| names_it(&check.expression));
        users.extend(checks.map(|check| Object::Constraint(table.oid, check.oid)));
        let indexes = table.indexes.iter().filter(|index| index.expressions().any(names_it));
        users.extend(indexes.map(|index| Object::Index(table.oid, index.oid)));
        let triggers = table.triggers.iter().filter(|trigger| trigger.objects().any(|used| used == oid));
        users.extend(triggers.map(|trigger| Object::Trigger(table.oid, trigger.oid)));
    }
    let policies = change.schema.policies().filter(|(_, policy)| policy.objects().any(|used| used == oid));
    users.extend(policies.map(|(table, policy)| Object::Policy(table.oid, policy.oid)));
    users.extend(change.schema.views_with(names_it).map(|view| Object::Table(view.oid)));
    users
}

fn owned_sequences(change: &Change<'_, '_>, is_owner: impl Fn((u32, usize)) -> bool) -> Vec<Object> {
    let owned = change.schema.sequences.values().filter(|sequence| sequence.owner.is_some_and(&is_owner));
    owned.map(|sequence| Object::Sequence(sequence.oid)).collect()
}

/// Lists the default, the indexes and the constraints of a table that involve the column.
fn parts_with_column(table: &Table, position: usize) -> impl Iterator<Item = Object> {
    let indexes = table.indexes.iter().filter(move |index| index.uses(position));
    let checks = table.checks.iter().filter(move |check| check.expression.columns().contains(&position));
    let keys = table.foreign_keys.iter().filter(move |key| key.columns.contains(&position));
    let constraints = checks.map(|check| check.oid).chain(keys.map(|key| key.oid));
    indexes
        .map(|index| Object::Index(table.oid, index.oid))
        .chain(constraints.map(|oid| Object::Constraint(table.oid, oid)))
        .chain([Object::Default(table.oid, position)])
}

/// Names an object as PostgreSQL's messages do, such as "column a of table t".
pub(super) fn describe(change: &Change<'_, '_>, object: Object) -> SqlResult<String> {
    let schema = &change.schema;
    let relation = |id: RelationId, namespace: u32, name: &str| {
        let unqualified = QualifiedName::new(None, name.into(), 0);
        if change.look_up(&unqualified) == Ok(Some(id)) {
            return quote_identifier(name);
        }
        format!("{}.{}", quote_identifier(schema.namespace_name(namespace)), quote_identifier(name))
    };
    Ok(match object {
        Object::Namespace(oid) => format!("schema {}", schema.namespace_name(oid)),
        Object::Table(oid) => {
            let table = schema.table(oid)?;
            format!(
                "{} {}",
                table.noun(),
                relation(RelationId::of_table(table), table.namespace, &table.name)
            )
        }
        Object::Sequence(oid) => {
            let sequence = change.sequence(oid)?;
            format!("sequence {}", relation(RelationId::Sequence(oid), sequence.namespace, &sequence.name))
        }
        Object::Type(oid) | Object::TypeParts(oid) => {
            let found = schema.types.get(&oid).ok_or_else(|| SqlError::undefined_type(oid))?;
            format!("type {}", change.state.type_name(found.sql_type()))
        }
        Object::Collation(oid) => {
            let found = schema.collations().find(|(.., own)| own.oid() == oid);
            format!("collation {}", quote_identifier(found.map_or("", |(_, name, _)| name)))
        }
        Object::Function(oid) => format!("function {}", change.state.function_signature(oid)),
        Object::Trigger(table, oid) => format!(
            "trigger {} on {}",
            part_name(schema.table(table)?, oid),
            describe(change, Object::Table(table))?
        ),
        Object::Policy(table, oid) => format!(
            "policy {} on {}",
            part_name(schema.table(table)?, oid),
            describe(change, Object::Table(table))?
        ),
        Object::Column(table, position) => {
            let column = &schema.table(table)?.columns[position];
            format!("column {} of {}", column.name, describe(change, Object::Table(table))?)
        }
        Object::Default(table, position) => {
            format!("default value for {}", describe(change, Object::Column(table, position))?)
        }
        Object::Index(table, index) => {
            let definition = schema.table(table)?;
            let name = part_name(definition, index);
            format!("index {}", relation(RelationId::Index { table, index }, definition.namespace, name))
        }
        Object::Constraint(table, oid) => {
            let name = part_name(schema.table(table)?, oid);
            format!("constraint {name} on {}", describe(change, Object::Table(table))?)
        }
    })
}

/// Returns the name of the table's index, check, foreign key, trigger or policy with this OID.
fn part_name(table: &Table, oid: u32) -> &str {
    let check = || table.checks.iter().find(|check| check.oid == oid).map(|check| &*check.name);
    let key = || table.foreign_keys.iter().find(|key| key.oid == oid).map(|key| &*key.name);
    let trigger = || table.triggers.iter().find(|trigger| trigger.oid == oid).map(|trigger| &*trigger.name);
    table
        .index(oid)
        .map(|index| &*index.name)
        .or_else(check)
        .or_else(key)
        .or_else(trigger)
        .or_else(|| {
            table.row_security.policies.iter().find(|policy| policy.oid == oid).map(|policy| &*policy.name)
        })
        .unwrap_or_default()
}
