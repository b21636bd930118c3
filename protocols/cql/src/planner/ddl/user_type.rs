//! Plans CREATE TYPE, ALTER TYPE and DROP TYPE.

use std::sync::Arc;

use api::{Keyspace, SchemaChange, Table, UserType};

use super::{already_exists, define, is_supported, keyspace, no_change};
use crate::{
    cql_error::CqlError,
    messages::ChangeTarget,
    planner::{BindScope, SchemaChangePlan, first_duplicate},
    syntax::{TableName, TypeAlteration, TypeExpr, quoted_name},
    table_metadata::ColumnMetadata,
    types::{CqlType, Native},
};

pub(super) fn create(
    name: &TableName,
    if_not_exists: bool,
    fields: &[(String, TypeExpr)],
    scope: &BindScope<'_>,
) -> Result<SchemaChangePlan, CqlError> {
    let (keyspace, name) = scope.resolve(name)?;
    scope.reject_system(keyspace)?;
    let Some(found) = scope.schema.keyspaces.get(keyspace) else {
        return Err(keyspace::unknown_keyspace(keyspace));
    };
    if found.types.contains_key(name) {
        let exists = already_exists(keyspace, &ChangeTarget::Type(name.to_owned()));
        return no_change(if_not_exists, exists);
    }
    if let Some(duplicate) = first_duplicate(fields.iter().map(|(field, _)| field)) {
        return Err(CqlError::Invalid(format!("Duplicate field name '{duplicate}' in type '{name}'")));
    }
    // The catalog stores data types as CQL text. Therefore a user-defined type cannot have a name that CQL reads as
    // another type.
    if !matches!(CqlType::parse(&quoted_name(name)), Ok(CqlType::Udt(_))) {
        return Err(CqlError::unsupported(format!("a user type with the name '{name}'")));
    }
    let mut user_type = UserType { name: name.to_owned(), fields: Vec::with_capacity(fields.len()) };
    for (field, ty) in fields {
        user_type.fields.push((field.clone(), field_type(ty, keyspace, scope)?.to_string()));
    }
    check_uses(&user_type, found)?;
    let change = SchemaChange::CreateType { keyspace: keyspace.to_owned(), user_type };
    Ok(define(Some(change), if_not_exists))
}

fn field_type(expr: &TypeExpr, keyspace: &str, scope: &BindScope<'_>) -> Result<CqlType, CqlError> {
    match CqlType::from_expr(expr)? {
        CqlType::Native(Native::Counter) => Err(CqlError::invalid("A user type cannot contain counters")),
        CqlType::Udt(_) => Err(CqlError::invalid("A user type cannot contain non-frozen UDTs")),
        ty if !is_supported(&ty) => Err(CqlError::unsupported(format!("a field of type {ty}"))),
        _ => scope.resolve_type(keyspace, expr),
    }
}

/// Checks that a new or changed type does not make another type or a column too large that uses it.
fn check_uses(user_type: &UserType, keyspace: &Keyspace) -> Result<(), CqlError> {
    let mut types = keyspace.types.clone();
    types.insert(user_type.name.clone(), Arc::new(user_type.clone()));
    for name in types.keys() {
        CqlType::parse(&quoted_name(name))?.with_user_types(&keyspace.name, &types)?;
    }
    for column in keyspace.tables.values().flat_map(|table| &table.columns) {
        CqlType::parse(&column.type_name)?.with_user_types(&keyspace.name, &types)?;
    }
    Ok(())
}

pub(super) fn alter(
    name: &TableName,
    if_exists: bool,
    alteration: &TypeAlteration,
    scope: &BindScope<'_>,
) -> Result<SchemaChangePlan, CqlError> {
    let (keyspace, name) = scope.resolve(name)?;
    scope.reject_system(keyspace)?;
    let found = scope.schema.keyspaces.get(keyspace);
    let Some((found, before)) = found.and_then(|found| Some((found, found.types.get(name)?))) else {
        let missing = CqlError::Invalid(format!("Type {keyspace}.{name} doesn't exist"));
        return no_change(if_exists, missing);
    };
    let fields = match alteration {
        TypeAlteration::Add { if_not_exists, field, ty } => {
            with_field(before, field, ty, *if_not_exists, found, scope)?
        }
        TypeAlteration::Rename { if_exists, fields } => renamed(before, fields, *if_exists, keyspace)?,
    };
    if fields == before.fields {
        return Ok(define(None, if_exists));
    }
    check_uses(&UserType { name: name.to_owned(), fields: fields.clone() }, found)?;
    let before = UserType::clone(before);
    let change = SchemaChange::AlterType { keyspace: keyspace.to_owned(), before, fields };
    Ok(define(Some(change), if_exists))
}

/// Returns the fields of a user-defined type with a new field at the end.
fn with_field(
    before: &UserType,
    field: &str,
    expr: &TypeExpr,
    if_not_exists: bool,
    keyspace: &Keyspace,
    scope: &BindScope<'_>,
) -> Result<Vec<(String, String)>, CqlError> {
    let user_type = full_name(&keyspace.name, &before.name);
    if before.fields.iter().any(|(name, _)| name == field) {
        if if_not_exists {
            return Ok(before.fields.clone());
        }
        return Err(CqlError::Invalid(format!(
            "Cannot add field {field} to type {user_type}: a field with name {field} already exists"
        )));
    }
    let ty = field_type(expr, &keyspace.name, scope)?;
    let refused = |reason: String| {
        let expr = with_keyspace(expr, &keyspace.name);
        Err(CqlError::Invalid(format!(
            "Cannot add new field {field} of type {expr} to user type {user_type} as {reason}"
        )))
    };
    if ty.references_user_type(&before.name) {
        return refused("it would create a circular reference".to_owned());
    }
    let in_partition_key =
        tables_using(&before.name, keyspace, scope, |column| column.kind == api::ColumnKind::PartitionKey)?;
    if !in_partition_key.is_empty() {
        let tables: Vec<String> =
            in_partition_key.iter().map(|table| full_name(&keyspace.name, &table.name)).collect();
        return refused(format!(
            "the type is being used in partition key by the following tables: {}",
            tables.join(", ")
        ));
    }
    let mut fields = before.fields.clone();
    fields.push((field.to_owned(), ty.to_string()));
    Ok(fields)
}

/// Returns the fields of a user-defined type after some of them were renamed.
fn renamed(
    before: &UserType,
    renames: &[(String, String)],
    if_exists: bool,
    keyspace: &str,
) -> Result<Vec<(String, String)>, CqlError> {
    let mut fields = before.fields.clone();
    for (old, new) in renames {
        match before.fields.iter().position(|(name, _)| name == old) {
            Some(index) => fields[index].0.clone_from(new),
            None if if_exists => {}
            None => {
                let ty = full_name(keyspace, &before.name);
                return Err(CqlError::Invalid(format!("Unkown field {old} in user type {ty}")));
            }
        }
    }
    match first_duplicate(fields.iter().map(|(name, _)| name)) {
        // Cassandra's error text contains the name of the keyspace instead of the type.
        Some(name) => Err(CqlError::Invalid(format!("Duplicate field name {name} in type {keyspace}"))),
        None => Ok(fields),
    }
}

pub(super) fn drop(
    name: &TableName,
    if_exists: bool,
    scope: &BindScope<'_>,
) -> Result<SchemaChangePlan, CqlError> {
    let (keyspace, name) = scope.resolve(name)?;
    scope.reject_system(keyspace)?;
    let found = scope.schema.keyspaces.get(keyspace).filter(|found| found.types.contains_key(name));
    let Some(found) = found else {
        let missing = CqlError::Invalid(format!("Type '{keyspace}.{name}' doesn't exist"));
        return no_change(if_exists, missing);
    };
    let in_use = |users: &str, names: Vec<&str>| {
        Err(CqlError::Invalid(format!(
            "Cannot drop user type '{keyspace}.{name}' as it is still used by {users} {}",
            names.join(", ")
        )))
    };
    let mut types = Vec::new();
    for other in found.types.keys().filter(|other| *other != name) {
        let ty = CqlType::parse(&quoted_name(other))?.with_user_types(keyspace, &found.types)?;
        if ty.references_user_type(name) {
            types.push(other.as_str());
        }
    }
    if !types.is_empty() {
        return in_use("user types", types);
    }
    let tables = tables_using(name, found, scope, |_| true)?;
    if !tables.is_empty() {
        return in_use("tables", tables.iter().map(|table| table.name.as_str()).collect());
    }
    let change = SchemaChange::DropType { keyspace: keyspace.to_owned(), name: name.to_owned() };
    Ok(define(Some(change), if_exists))
}

/// Returns the tables that use the user-defined type `name` in a column for which `is_relevant` returns true. The
/// oldest table comes first.
fn tables_using<'k>(
    name: &str,
    keyspace: &'k Keyspace,
    scope: &BindScope<'_>,
    is_relevant: impl Fn(&ColumnMetadata) -> bool,
) -> Result<Vec<&'k Table>, CqlError> {
    let mut tables = Vec::new();
    for table in keyspace.tables.values() {
        let metadata = scope.metadata_cache.get(scope.schema.definitions_epoch, keyspace, table)?;
        let is_used = |column: &ColumnMetadata| is_relevant(column) && column.ty.references_user_type(name);
        if metadata.columns.iter().any(is_used) {
            tables.push(&**table);
        }
    }
    tables.sort_by_key(|table| table.id);
    Ok(tables)
}

/// Returns the name of a table or type with its keyspace, as it must be written in CQL.
fn full_name(keyspace: &str, name: &str) -> String {
    format!("{}.{}", quoted_name(keyspace), quoted_name(name))
}

/// Adds the keyspace to the names of all user-defined types in a type expression.
pub(in crate::planner) fn with_keyspace(expr: &TypeExpr, keyspace: &str) -> TypeExpr {
    match expr {
        TypeExpr::Generic { name, args } => TypeExpr::Generic {
            name: name.clone(),
            args: args.iter().map(|arg| with_keyspace(arg, keyspace)).collect(),
        },
        TypeExpr::Named { keyspace: None, name, quoted }
            if matches!(CqlType::from_expr(expr), Ok(CqlType::Udt(_))) =>
        {
            TypeExpr::Named { keyspace: Some(keyspace.to_owned()), name: name.clone(), quoted: *quoted }
        }
        _ => expr.clone(),
    }
}
