//! Plans schema changes: CREATE, ALTER and DROP of keyspaces, tables, user-defined types and indexes, and TRUNCATE.
//!
//! The submodules check Cassandra's rules for the definition of each kind of object.

mod alter_table;
mod create_table;
mod index;
mod keyspace;
mod user_type;

use api::{Keyspace, Permission, ResourceName, SchemaChange, Table};
use core_types::ColumnId;

pub(crate) use self::alter_table::dropped_type;
pub(crate) use self::keyspace::check_name as check_keyspace_name;
pub(super) use self::user_type::with_keyspace;
use super::{BindScope, SchemaChangePlan};
use crate::{
    cql_error::CqlError,
    messages::ChangeTarget,
    syntax::{ColumnDef, Statement, TableName},
    types::{CqlType, Native},
};

/// Maximum number of columns in a table. The protocol could represent more.
const MAX_COLUMNS: usize = 10_000;

/// Plans a schema change or a TRUNCATE.
///
/// # Errors
/// Fails if the statement violates a rule of CQL, or if the schema does not allow the change.
pub(crate) fn plan_change(
    statement: &Statement,
    scope: &BindScope<'_>,
) -> Result<SchemaChangePlan, CqlError> {
    match statement {
        Statement::CreateKeyspace { name, if_not_exists, properties } => {
            keyspace::create(name, *if_not_exists, properties, scope)
        }
        Statement::AlterKeyspace { name, if_exists, properties } => {
            keyspace::alter(name, *if_exists, properties, scope)
        }
        Statement::DropKeyspace { name, if_exists } => {
            scope.reject_system(name)?;
            let exists = scope.schema.keyspaces.contains_key(name);
            if !exists && !if_exists {
                return Err(keyspace::unknown_keyspace(name));
            }
            let change = SchemaChange::DropKeyspace { name: name.clone() };
            Ok(define(exists.then_some(change), *if_exists))
        }
        Statement::CreateTable(create) => create_table::bind(create, scope),
        Statement::AlterTable { table, if_exists, alteration } => {
            let (keyspace, name) = scope.resolve(table)?;
            scope.reject_system(keyspace)?;
            match find_table(keyspace, name, scope) {
                Some((keyspace, table)) => alter_table::bind(alteration, keyspace, table, scope),
                None => no_change(*if_exists, missing_table(keyspace, name)),
            }
        }
        Statement::DropTable { table, if_exists } => {
            let (keyspace, name) = scope.resolve(table)?;
            scope.reject_system(keyspace)?;
            let exists = scope.schema.table(keyspace, name).is_some();
            if !exists && !if_exists {
                return Err(missing_table(keyspace, name));
            }
            let change = SchemaChange::DropTable { keyspace: keyspace.to_owned(), name: name.to_owned() };
            Ok(define(exists.then_some(change), *if_exists))
        }
        Statement::CreateType { name, if_not_exists, fields } => {
            user_type::create(name, *if_not_exists, fields, scope)
        }
        Statement::AlterType { name, if_exists, alteration } => {
            user_type::alter(name, *if_exists, alteration, scope)
        }
        Statement::DropType { name, if_exists } => user_type::drop(name, *if_exists, scope),
        Statement::CreateIndex(create) => index::create(create, scope),
        Statement::DropIndex { name, if_exists } => index::drop(name, *if_exists, scope),
        Statement::Truncate(table) => truncate(table, scope),
        _ => Err(CqlError::invalid("not a schema statement")),
    }
}

/// Returns the permission that a statement needs even if its `IF EXISTS` or `IF NOT EXISTS` leaves nothing to do.
///
/// # Errors
/// Fails if neither the statement nor the connection names a keyspace.
pub(crate) fn needed_without_change(
    statement: &Statement,
    scope: &BindScope<'_>,
) -> Result<Option<(Permission, ResourceName)>, CqlError> {
    let tables = |name| scope.resolve(name).map(|(keyspace, _)| ResourceName::TablesOf(keyspace.to_owned()));
    let table =
        |name| scope.resolve(name).map(|(keyspace, name)| ResourceName::Table(keyspace.into(), name.into()));
    Ok(Some(match statement {
        Statement::CreateKeyspace { .. } => (Permission::Create, ResourceName::Keyspaces),
        Statement::AlterKeyspace { name, .. } => (Permission::Alter, ResourceName::Keyspace(name.clone())),
        Statement::DropKeyspace { name, .. } => (Permission::Drop, ResourceName::Keyspace(name.clone())),
        Statement::CreateTable(create) => (Permission::Create, tables(&create.table)?),
        Statement::AlterTable { table: name, .. } => (Permission::Alter, table(name)?),
        Statement::DropTable { table: name, .. } => (Permission::Drop, table(name)?),
        Statement::CreateType { name, .. } => (Permission::Create, tables(name)?),
        Statement::AlterType { name, .. } => (Permission::Alter, tables(name)?),
        Statement::DropType { name, .. } => (Permission::Drop, tables(name)?),
        Statement::CreateIndex(create) => (Permission::Alter, table(&create.table)?),
        // A missing index belongs to no table.
        _ => return Ok(None),
    }))
}

fn truncate(table: &TableName, scope: &BindScope<'_>) -> Result<SchemaChangePlan, CqlError> {
    let metadata = scope.table_metadata(table)?;
    if metadata.id.is_none() {
        // Like Cassandra, return one error for virtual tables, and another error for other system tables.
        if metadata.implicit_filtering {
            return Err(CqlError::Invalid(format!("Truncation is not supported by table {metadata}")));
        }
        scope.reject_system(&metadata.keyspace)?;
    }
    let (keyspace, name) = (metadata.keyspace.as_ref().to_owned(), metadata.name.as_ref().to_owned());
    Ok(define(Some(SchemaChange::TruncateTable { keyspace, name }), false))
}

fn define(change: Option<SchemaChange>, if_exists: bool) -> SchemaChangePlan {
    SchemaChangePlan { change, if_exists, warnings: Vec::new() }
}

/// Returns a plan that changes nothing if the statement has IF EXISTS or IF NOT EXISTS, and `error` if it has neither.
fn no_change(has_if: bool, error: CqlError) -> Result<SchemaChangePlan, CqlError> {
    if has_if { Ok(define(None, true)) } else { Err(error) }
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
}

/// Returns Cassandra's error for a keyspace, table or type that exists already.
pub(crate) fn already_exists(keyspace: &str, target: &ChangeTarget) -> CqlError {
    let (message, table) = match target {
        ChangeTarget::Keyspace => (format!("Cannot add existing keyspace \"{keyspace}\""), ""),
        ChangeTarget::Table(name) => (
            format!("Cannot add already existing table \"{name}\" to keyspace \"{keyspace}\""),
            name.as_str(),
        ),
        ChangeTarget::Type(name) => {
            return CqlError::Invalid(format!("A user type with name '{name}' already exists"));
        }
    };
    CqlError::AlreadyExists { message, keyspace: keyspace.to_owned(), table: table.to_owned() }
}

fn missing_table(keyspace: &str, name: &str) -> CqlError {
    CqlError::Invalid(format!("Table '{keyspace}.{name}' doesn't exist"))
}

/// Looks up a table and its keyspace in the schema.
fn find_table<'s>(keyspace: &str, name: &str, scope: &BindScope<'s>) -> Option<(&'s Keyspace, &'s Table)> {
    let keyspace: &Keyspace = scope.schema.keyspaces.get(keyspace)?;
    let table: &Table = keyspace.tables.get(name)?;
    Some((keyspace, table))
}

/// Checks that a table does not get too many columns.
fn check_column_count(count: usize) -> Result<(), CqlError> {
    if count > MAX_COLUMNS {
        return Err(CqlError::Invalid(format!("a table may have at most {MAX_COLUMNS} columns")));
    }
    Ok(())
}

/// Returns the data type of a new column.
///
/// # Errors
/// Fails if the data type does not exist or cannot be stored.
fn column_type(column: &ColumnDef, keyspace: &str, scope: &BindScope<'_>) -> Result<CqlType, CqlError> {
    let ty = scope.resolve_type(keyspace, &column.ty)?;
    if is_supported(&ty) { Ok(ty) } else { Err(CqlError::unsupported(format!("a column of type {ty}"))) }
}

/// Returns true if a column can have the data type `ty`. Custom types, which are identified by a Java class, are not
/// supported. Neither are types that contain custom types or counters.
fn is_supported(ty: &CqlType) -> bool {
    let can_be_part = |part: &CqlType| part.native() != Some(Native::Counter) && is_supported(part);
    !matches!(ty, CqlType::Custom(_)) && ty.parts().into_iter().all(can_be_part)
}

/// Returns true if `ty` is a user-defined type that is not frozen and has a field whose type is not frozen either. No
/// column can have such a type.
fn has_unfrozen_field(ty: &CqlType) -> bool {
    matches!(ty, CqlType::Udt(udt) if udt.fields.iter().any(|(_, field)| field.is_multi_cell()))
}

/// Creates the definition of a column. The catalog assigns the column's id.
fn column(name: &str, kind: api::ColumnKind, ty: &CqlType) -> api::Column {
    api::Column { id: ColumnId(0), name: name.to_owned(), kind, type_name: ty.to_string() }
}
