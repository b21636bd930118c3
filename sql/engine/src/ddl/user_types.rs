//! Creates, renames and drops types of any kind, and defines the attributes of composite types.

use std::sync::Arc;

use sql_syntax::ast::{ColumnDefinition, ObjectKind, QualifiedName};
use sql_types::{SqlError, SqlResult, SqlState, SqlType};

use super::{
    change::{Change, duplicate_type},
    columns::{check_stored_type, column_collation, duplicate_column, push_column},
    dependencies::{Object, expressions_with},
    drop::drop_objects,
    owners::new_access,
};
use crate::{
    binder::resolve_type,
    interruption::RunResult,
    schema::{Column, Relation, Table, TypeKind, UserType, row_type_of},
};

/// Adds a type, and returns its OID.
pub(super) fn add_type(change: &mut Change<'_, '_>, name: &QualifiedName, kind: TypeKind) -> RunResult<u32> {
    let namespace = change.creation_namespace(name)?;
    check_name(change, namespace, &name.name)?;
    // The type needs an even OID, and its array type the next one.
    let mut oid = change.new_oid(namespace)?;
    while let next = change.new_oid(namespace)?
        && (oid % 2 == 1 || next != oid + 1)
    {
        oid = next;
    }
    let access = new_access(change, ObjectKind::Type, namespace)?;
    change.schema.types.insert(
        oid,
        Arc::new(UserType { oid, namespace, name: name.name.clone(), kind, comment: None, access }),
    );
    Ok(oid)
}

pub(super) fn kind_mut<'a>(change: &'a mut Change<'_, '_>, oid: u32) -> SqlResult<&'a mut TypeKind> {
    change
        .schema
        .types
        .get_mut(&oid)
        .map(|found| &mut Arc::make_mut(found).kind)
        .ok_or_else(|| SqlError::undefined_type(oid))
}

pub(super) fn wrong_type(name: &QualifiedName, expected: &str) -> SqlError {
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{} is not {expected}", name.name))
}

/// Appends an attribute, or the value of a domain, to the columns of a table that stands for the type.
pub(super) fn push_attribute(
    change: &Change<'_, '_>,
    table: &mut Table,
    definition: &ColumnDefinition,
) -> SqlResult<()> {
    let declared = resolve_type(change.state, &definition.type_name)?;
    check_stored_type(&change.schema, declared.sql_type)?;
    let collation = column_collation(change, declared, definition.collation.as_deref())?;
    push_column(table, Column { collation, ..Column::new(&definition.name, declared) })
}

pub(super) fn create_composite(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    attributes: &[ColumnDefinition],
) -> RunResult<()> {
    let mut table = Table::default();
    attributes.iter().try_for_each(|attribute| push_attribute(change, &mut table, attribute))?;
    add_type(change, name, TypeKind::Composite(table.columns)).map(drop)
}

/// Returns a composite type that the client owns, in the form of a table.
fn require_composite(change: &Change<'_, '_>, name: &QualifiedName) -> SqlResult<Table> {
    let found = require(change, name)?;
    let TypeKind::Composite(columns) = &found.kind else { return Err(wrong_type(name, "a composite type")) };
    Ok(Table { oid: found.oid, name: found.name.clone(), columns: columns.clone(), ..Table::default() })
}

pub(super) fn add_attribute(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    attribute: &ColumnDefinition,
) -> SqlResult<()> {
    let mut table = require_composite(change, name)?;
    push_attribute(change, &mut table, attribute)?;
    let new = table.columns.last().map(Column::declared);
    // An older row or a stored constant would have too few values, and a row inside itself would have no end.
    if new.is_some_and(|new| new.sql_type.base.is_row() || new.domain.is_some())
        || !expressions_with(change, table.oid).is_empty()
    {
        return Err(SqlError::unsupported(
            "adding a row or a domain as an attribute, or adding one to a type that a stored expression names,",
        ));
    }
    kind_mut(change, table.oid).map(|kind| *kind = TypeKind::Composite(table.columns))
}

/// Gives an attribute another definition, or drops it. No stored value may have the composite type.
pub(super) fn replace_attribute(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    attribute: &str,
    definition: Option<&ColumnDefinition>,
    if_exists: bool,
) -> SqlResult<()> {
    let mut table = require_composite(change, name)?;
    let position = match table.column(attribute) {
        Ok(position) => position,
        Err(error) => return change.skip_or_fail(if_exists, error),
    };
    let later = table.columns.split_off(position).split_off(1);
    definition.into_iter().try_for_each(|definition| push_attribute(change, &mut table, definition))?;
    let is_plain = table.columns[position..]
        .iter()
        .map(Column::declared)
        .all(|new| !new.sql_type.base.is_row() && new.domain.is_none());
    let is_own = |sql_type: SqlType| sql_type.base == row_type_of(table.oid).base;
    let attributes =
        change.schema.types.values().flat_map(|other| {
            if let TypeKind::Composite(columns) = &other.kind { &columns[..] } else { &[] }
        });
    let is_stored = change
        .schema
        .tables
        .values()
        .flat_map(|other| other.live_columns().map(|(_, column)| column))
        .chain(attributes)
        .any(|column| is_own(column.sql_type));
    if !is_plain
        || is_stored
        || change.schema.domains().any(|(_, domain)| is_own(domain.table().columns[0].sql_type))
        || !expressions_with(change, table.oid).is_empty()
    {
        return Err(SqlError::unsupported(
            "changing an attribute to a row or a domain, or changing one of a type that columns or stored expressions have,",
        ));
    }
    table.columns.extend(later);
    kind_mut(change, table.oid).map(|kind| *kind = TypeKind::Composite(table.columns))
}

pub(super) fn rename_attribute(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    attribute: &str,
    new_name: &str,
) -> SqlResult<()> {
    let mut table = require_composite(change, name)?;
    let position = table.column(attribute)?;
    if table.column(new_name).is_ok() {
        return Err(duplicate_column(&table, new_name));
    } else if !expressions_with(change, table.oid).is_empty() {
        return Err(SqlError::unsupported("renaming an attribute of a type that a stored expression names"));
    }
    table.columns[position].name = new_name.into();
    kind_mut(change, table.oid).map(|kind| *kind = TypeKind::Composite(table.columns))
}

pub(super) fn rename_type(
    change: &mut Change<'_, '_>,
    name: &QualifiedName,
    new_name: &str,
) -> SqlResult<()> {
    let renamed = UserType { name: new_name.into(), ..require(change, name)?.clone() };
    check_name(change, renamed.namespace, new_name)?;
    change.schema.types.insert(renamed.oid, Arc::new(renamed));
    Ok(())
}

pub(super) fn drop_types(
    change: &mut Change<'_, '_>,
    names: &[QualifiedName],
    if_exists: bool,
    is_domain: bool,
    cascade: bool,
) -> RunResult<()> {
    let mut targets = Vec::new();
    for name in names {
        match require(change, name) {
            Ok(found) if is_domain && found.domain().is_none() => {
                return Err(wrong_type(name, "a domain").into());
            }
            Ok(found) => targets.push(Object::Type(found.oid)),
            Err(error) => change.skip_or_fail(
                if_exists
                    && ![SqlState::WRONG_OBJECT_TYPE, SqlState::INSUFFICIENT_PRIVILEGE].contains(&error.code),
                error,
            )?,
        }
    }
    drop_objects(change, &targets, cascade)
}

/// Finds a type that the client owns.
pub(super) fn require<'a>(change: &'a Change<'_, '_>, name: &QualifiedName) -> SqlResult<&'a UserType> {
    let is_built_in = name.schema.as_ref().is_none_or(|schema| schema == "pg_catalog")
        && SqlType::from_name(&name.name).is_some();
    if is_built_in {
        return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("{} is a built-in type", name.name)));
    }
    let found = change.schema.find_user_type(name, change.state.search_path()).ok_or_else(|| {
        let missing =
            SqlError::new(SqlState::UNDEFINED_OBJECT, format!("type \"{}\" does not exist", name.name));
        change.missing_namespace(name).unwrap_or(missing)
    })?;
    change.require_owner(found.oid).map(|()| found)
}

/// Fails if the name is in use. In PostgreSQL, each table is also a type.
fn check_name(change: &Change<'_, '_>, namespace: u32, name: &str) -> SqlResult<()> {
    if matches!(change.schema.relation_in(namespace, name), Some(Relation::Table(_) | Relation::View(_))) {
        return Err(duplicate_type(name));
    }
    change.check_type_name(namespace, name)
}
