//! Drops namespaces, relations and parts of tables, together with the objects that depend on them.

use std::collections::BTreeSet;

use sql_syntax::ast::{QualifiedName, RelationKind};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{
    change::{Change, RelationId, kind_with_article, undefined_namespace, wrong_kind},
    dependencies::{Object, describe, objects_to_drop},
    sequences::identity_column,
    table_rows::rewrite,
};
use crate::{
    interruption::RunResult,
    privileges::Protected,
    schema::{
        ColumnDefault, GOOGLESQL_INFORMATION_SCHEMA, INFORMATION_SCHEMA, Index, PG_CATALOG, is_temporary,
    },
};

pub(super) fn drop_namespaces(
    change: &mut Change<'_, '_>,
    names: &[String],
    if_exists: bool,
    cascade: bool,
) -> RunResult<()> {
    let mut targets = Vec::new();
    for name in names {
        match change.schema.namespace_oid(name).filter(|oid| !is_temporary(*oid)) {
            None => change.skip_or_fail(if_exists, undefined_namespace(name))?,
            Some(PG_CATALOG | INFORMATION_SCHEMA | GOOGLESQL_INFORMATION_SCHEMA) => {
                let message =
                    format!("cannot drop schema {name} because it is required by the database system");
                return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message).into());
            }
            Some(oid) => change.require_owner(oid).map(|()| targets.push(Object::Namespace(oid)))?,
        }
    }
    drop_objects(change, &targets, cascade)
}

pub(super) fn drop_relations(
    change: &mut Change<'_, '_>,
    kind: RelationKind,
    names: &[QualifiedName],
    if_exists: bool,
    cascade: bool,
) -> RunResult<()> {
    let mut targets = Vec::new();
    for name in names {
        match change.look_up(name)? {
            Some(relation) if relation.kind() == kind => {
                require_dropper(change, relation.definition())?;
                targets.push(droppable(change, relation)?)
            }
            Some(other) => {
                let (keyword, noun) = (noun(other.kind()).to_uppercase(), kind_with_article(other.kind()));
                return Err(wrong_kind(name, kind)
                    .with_hint(format!("Use DROP {keyword} to remove {noun}."))
                    .into());
            }
            None => {
                let is_index = kind == RelationKind::Index;
                let code = if is_index { SqlState::UNDEFINED_OBJECT } else { SqlState::UNDEFINED_TABLE };
                let missing = SqlError::new(code, format!("{} \"{}\" does not exist", noun(kind), name.name));
                change.skip_or_fail(if_exists, change.missing_namespace(name).unwrap_or(missing))?;
            }
        }
    }
    drop_objects(change, &targets, cascade)
}

/// Fails unless the client owns a definition, or its namespace.
pub(super) fn require_dropper(change: &Change<'_, '_>, oid: u32) -> SqlResult<()> {
    let namespace = change.protected(change.protected(oid)?.namespace)?;
    let owns =
        |object: Protected<'_>| change.state.rights.is_member(&change.schema.database, object.access.owner);
    if owns(namespace) && !owns(change.protected(oid)?) { Ok(()) } else { change.require_owner(oid) }
}

fn noun(kind: RelationKind) -> &'static str {
    match kind {
        RelationKind::Table => "table",
        RelationKind::View => "view",
        RelationKind::MaterializedView => "materialized view",
        RelationKind::Index => "index",
        RelationKind::Sequence => "sequence",
    }
}

/// Returns the relation as an object to drop. It fails for the index of a constraint and the sequence of an
/// identity.
fn droppable(change: &Change<'_, '_>, relation: RelationId) -> SqlResult<Object> {
    let (object, owner) = match relation {
        RelationId::Table(oid) | RelationId::View(oid) | RelationId::MaterializedView(oid) => {
            (Object::Table(oid), None)
        }
        RelationId::Index { table, index } => {
            let is_constraint = change.schema.table(table)?.index(index).is_some_and(Index::is_constraint);
            (Object::Index(table, index), is_constraint.then_some(Object::Constraint(table, index)))
        }
        RelationId::Sequence(oid) => {
            let column = identity_column(&change.schema, &*change.sequence(oid)?);
            (Object::Sequence(oid), column.map(|(table, position)| Object::Column(table.oid, position)))
        }
    };
    let Some(owner) = owner else { return Ok(object) };
    let (object, owner) = (describe(change, object)?, describe(change, owner)?);
    let message = format!("cannot drop {object} because {owner} requires it");
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
        .with_hint(format!("You can drop {owner} instead.")))
}

/// Fails if an object belongs to a partition key, or is the copy of a part of a partitioned table that stays.
fn check_partition_part(
    change: &Change<'_, '_>,
    object: Object,
    dropped: &BTreeSet<Object>,
) -> SqlResult<()> {
    let (code, reason) = match object {
        Object::Column(table, _)
        | Object::Index(table, _)
        | Object::Constraint(table, _)
        | Object::Trigger(table, _)
            if dropped.contains(&Object::Table(table)) =>
        {
            return Ok(());
        }
        Object::Column(table, position) if change.table(table)?.partition_key().uses(position) => {
            (SqlState::INVALID_TABLE_DEFINITION, "it is part of the partition key")
        }
        Object::Index(table, oid) | Object::Constraint(table, oid) | Object::Trigger(table, oid) => {
            let table = change.table(table)?;
            let Some((parent, original)) = change.schema.parent_of(&table).zip(table.original_of(oid)) else {
                return Ok(());
            };
            if [Object::Index, Object::Constraint, Object::Trigger]
                .iter()
                .any(|kind| dropped.contains(&kind(parent.oid, original)))
            {
                return Ok(());
            }
            let code = if matches!(object, Object::Constraint(..)) {
                SqlState::INVALID_TABLE_DEFINITION
            } else {
                SqlState::DEPENDENT_OBJECTS_STILL_EXIST
            };
            (code, "the partitioned table requires it")
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(code, format!("cannot drop {} because {reason}", describe(change, object)?)))
}

/// Drops objects and their dependents. A table that loses its primary key is rewritten, because its rows need
/// new keys.
pub(super) fn drop_objects(change: &mut Change<'_, '_>, targets: &[Object], cascade: bool) -> RunResult<()> {
    targets.iter().try_for_each(|target| super::spanner::check_drop(change, *target))?;
    let objects = objects_to_drop(change, targets, cascade)?;
    objects.iter().try_for_each(|object| check_partition_part(change, *object, &objects))?;
    let mut without_key = Vec::new();
    for object in &objects {
        if let Object::Table(oid) | Object::Type(oid) | Object::Sequence(oid) | Object::Function(oid) =
            *object
        {
            change.executor.claim_for_drop(oid, matches!(object, Object::Table(_)))?;
        }
        if let Object::Table(oid) = *object {
            change.executor.require_no_deferred_checks(&*change.table(oid)?, "DROP TABLE")?;
        }
        match *object {
            Object::Collation(oid) => {
                let found = change.schema.collations().find(|(.., own)| own.oid() == oid);
                if let Some((namespace, name)) =
                    found.map(|(namespace, name, _)| (namespace, name.to_owned()))
                {
                    change.namespace_mut(namespace)?.collations.remove(&name);
                }
            }
            Object::Namespace(oid) => {
                change.schema.namespaces.remove(&oid);
            }
            Object::Table(oid) => {
                let parent = change
                    .schema
                    .tables
                    .remove(&oid)
                    .and_then(|table| Some(table.partition_of.as_ref()?.parent));
                if let Some(parent) = parent.filter(|parent| !objects.contains(&Object::Table(*parent))) {
                    change.table_mut(parent)?.remove_partition(oid);
                }
            }
            Object::Type(oid) => {
                change.schema.types.remove(&oid);
            }
            Object::Sequence(oid) => {
                change.schema.sequences.remove(&oid);
            }
            Object::Function(oid) => {
                change.schema.functions.remove(&oid);
            }
            Object::TypeParts(oid) if objects.contains(&Object::Type(oid)) => {}
            Object::TypeParts(oid) => {
                return Err(SqlError::unsupported(format_args!(
                    "CASCADE to a part of the {}",
                    describe(change, Object::Type(oid))?
                ))
                .into());
            }
            Object::Column(table, _)
            | Object::Default(table, _)
            | Object::Index(table, _)
            | Object::Constraint(table, _)
            | Object::Policy(table, _)
            | Object::Trigger(table, _)
                if objects.contains(&Object::Table(table)) => {}
            Object::Column(table, position) => {
                let column = change.column_mut(table, position)?;
                column.name = format!("........pg.dropped.{}........", position + 1);
                column.is_dropped = true;
                column.is_not_null = false;
                (column.missing_value, column.domain) = (None, None);
                column.comment = None;
            }
            Object::Trigger(table, oid) => {
                change.table_mut(table)?.triggers.retain(|trigger| trigger.oid != oid)
            }
            Object::Policy(table, oid) => {
                change.table_mut(table)?.row_security.policies.retain(|policy| policy.oid != oid)
            }
            Object::Default(table, position) => {
                change.column_mut(table, position)?.default = ColumnDefault::Null
            }
            Object::Index(table, oid) => {
                let before = change.table(table)?;
                if before.primary_key().is_some_and(|key| key.oid == oid) {
                    without_key.push(before);
                }
                change.table_mut(table)?.indexes.retain(|index| index.oid != oid);
            }
            Object::Constraint(table, oid) => {
                let table = change.table_mut(table)?;
                table.checks.retain(|check| check.oid != oid);
                table.foreign_keys.retain(|key| key.oid != oid);
            }
        }
    }
    for table in without_key {
        rewrite(change, &table, &[])?;
    }
    Ok(())
}
