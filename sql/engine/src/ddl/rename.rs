//! Renames relations, columns and constraints, and moves objects to other namespaces.

use std::sync::Arc;

use sql_syntax::ast::{NamedDefinition, QualifiedName, RelationKind};
use sql_types::{SqlError, SqlResult};

use super::{
    change::{Change, RelationId, wrong_kind},
    columns::{check_column_name, duplicate_column},
    functions::check_signature,
    names::{ConstraintPlace, check_constraint_name, require_constraint},
    owners::{check_unlinked, user_namespace, with_sequences},
};
use crate::{
    access::Privilege,
    schema::{Function, is_temporary},
};

/// Renames a relation. As in PostgreSQL, `ALTER TABLE` and `ALTER INDEX` rename relations of any kind.
pub(super) fn rename_relation(
    change: &mut Change<'_, '_>,
    kind: RelationKind,
    name: &QualifiedName,
    if_exists: bool,
    new_name: &str,
) -> SqlResult<()> {
    match change.find_altered(name, if_exists)? {
        None => Ok(()),
        Some(found) if !matches!(kind, RelationKind::Table | RelationKind::Index) && found.kind() != kind => {
            Err(wrong_kind(name, kind))
        }
        Some(RelationId::Sequence(oid)) => rename_sequence(change, oid, new_name),
        Some(RelationId::Index { table, index }) => rename_index(change, table, index, new_name),
        Some(RelationId::Table(oid) | RelationId::View(oid) | RelationId::MaterializedView(oid)) => {
            super::googlesql::refuse_if_read(&change.schema, oid)?;
            change.is_name_free(change.table(oid)?.namespace, new_name, false)?;
            change.check_type_name(change.table(oid)?.namespace, new_name)?;
            change.table_mut(oid)?.name = new_name.into();
            Ok(())
        }
    }
}

fn rename_index(change: &mut Change<'_, '_>, oid: u32, index: u32, new_name: &str) -> SqlResult<()> {
    let table = change.table(oid)?;
    change.is_name_free(table.namespace, new_name, false)?;
    let index = change.index_mut(oid, index)?;
    if index.is_constraint() {
        check_constraint_name(&table, new_name)?;
    }
    index.name = new_name.into();
    Ok(())
}

fn rename_sequence(change: &mut Change<'_, '_>, oid: u32, new_name: &str) -> SqlResult<()> {
    let namespace = change.sequence(oid)?.namespace;
    change.is_name_free(namespace, new_name, false)?;
    change.sequence_mut(oid)?.name = new_name.into();
    Ok(())
}

pub(super) fn rename_column(
    change: &mut Change<'_, '_>,
    oid: u32,
    name: &str,
    new_name: &str,
) -> SqlResult<()> {
    check_column_name(&change.schema, new_name)?;
    let table = change.table_mut(oid)?;
    let position = table
        .column(name)
        .map_err(|error| SqlError::new(error.code, format!("column \"{name}\" does not exist")))?;
    if table.column(new_name).is_ok() {
        return Err(duplicate_column(table, new_name));
    }
    table.columns[position].name = new_name.into();
    Ok(())
}

pub(super) fn rename_constraint(
    change: &mut Change<'_, '_>,
    oid: u32,
    name: &str,
    new_name: &str,
) -> SqlResult<()> {
    let table = change.table(oid)?;
    let stored_name = match require_constraint(&table, name)? {
        ConstraintPlace::Key(place) => return rename_index(change, oid, table.indexes[place].oid, new_name),
        ConstraintPlace::Check(place) => &mut change.table_mut(oid)?.checks[place].name,
        ConstraintPlace::ForeignKey(place) => &mut change.table_mut(oid)?.foreign_keys[place].name,
    };
    check_constraint_name(&table, new_name)?;
    *stored_name = new_name.into();
    Ok(())
}

/// Moves a definition to another namespace. A table takes its indexes and the sequences of its columns along.
pub(super) fn set_namespace(
    change: &mut Change<'_, '_>,
    object: &NamedDefinition,
    if_exists: bool,
    name: &str,
) -> SqlResult<()> {
    let oids = with_sequences(change, object, if_exists)?;
    let Some(&first) = oids.first() else { return Ok(()) };
    let namespace = user_namespace(change, name)?;
    if is_temporary(first) {
        return Err(SqlError::unsupported("moving an object out of the temporary schema"));
    } else if change.protected(first)?.namespace == namespace {
        return Ok(());
    }
    check_unlinked(change, first, "change schema")?;
    change.require_privilege(namespace, Privilege::Create)?;
    if let Some(function) = change.schema.functions.get(&first) {
        let moved = Function { namespace, ..Function::clone(function) };
        check_signature(change, &moved)?;
        change.schema.functions.insert(first, Arc::new(moved));
        return Ok(());
    }
    for oid in oids {
        let indexes = change.schema.tables.get(&oid).into_iter().flat_map(|table| &table.indexes);
        for name in indexes.map(|index| &*index.name).chain([change.protected(oid)?.name]) {
            change.is_name_free(namespace, name, false)?;
            change.check_type_name(namespace, name)?;
        }
        let schema = &mut change.schema;
        schema.tables.entry(oid).and_modify(|own| Arc::make_mut(own).namespace = namespace);
        schema.sequences.entry(oid).and_modify(|own| Arc::make_mut(own).namespace = namespace);
        schema.types.entry(oid).and_modify(|own| Arc::make_mut(own).namespace = namespace);
    }
    Ok(())
}
