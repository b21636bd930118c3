//! Describes a schema change for the audit log.
//!
//! A description has names, and no values. The text of a statement may contain data, and the audit log is not encrypted.

use sql_syntax::ast::{AlterTableAction, GrantStatement, RoleName, SchemaStatement};

use crate::{
    command_names::command_name,
    schema::{DatabaseSchema, is_temporary},
    system::SessionState,
};

/// Number of objects that a description names. A line of the log has no room for more.
const MAX_NAMES: usize = 50;

/// Describes a statement that has changed the definitions with the OIDs `changed`, and has left the schema `new`.
/// Returns `None` if it has changed only temporary objects, or nothing.
pub(super) fn describe(
    state: &SessionState,
    statement: &SchemaStatement,
    new: &DatabaseSchema,
    changed: &[u32],
) -> Option<String> {
    let (command, database) = (command_name(statement), &new.database.name);
    if let SchemaStatement::CreateDatabase { name, .. }
    | SchemaStatement::DropDatabase { name, .. }
    | SchemaStatement::SetDatabaseDefault { name, .. } = statement
    {
        return Some(format!("{command} {name}"));
    }

    // A dropped object has only its old name, and a renamed one has two.
    let lasting = changed.iter().filter(|oid| !is_temporary(**oid)).take(MAX_NAMES);
    let names = lasting.filter_map(|oid| match (name_of(&state.schema, *oid), name_of(new, *oid)) {
        (Some(old), Some(new)) if old != new => Some(format!("{database}.{old} TO {new}")),
        (old, new) => Some(format!("{database}.{}", old.or(new)?)),
    });
    let mut names = Vec::from_iter(names).join(", ");
    if names.is_empty() {
        let concerns_database = changed.is_empty() && new.database != state.schema.database;
        let is_elsewhere = matches!(statement, SchemaStatement::Grant(_) | SchemaStatement::SetOwner { .. });
        names = (concerns_database || (is_elsewhere && changed.is_empty())).then(|| database.clone())?;
    }

    Some(match statement {
        SchemaStatement::Grant(grant) => format!("{command} {} ON {names}", describe_grant(state, grant)),
        SchemaStatement::AlterTable { actions, .. } => {
            format!("{command} {names}{}", String::from_iter(actions.iter().filter_map(describe_protection)))
        }
        _ => format!("{command} {names}"),
    })
}

/// Returns the name of a definition of any kind, with its namespace.
fn name_of(schema: &DatabaseSchema, oid: u32) -> Option<String> {
    let DatabaseSchema { namespaces, tables, sequences, types, functions, .. } = schema;
    let found = (tables.get(&oid).map(|own| (own.namespace, &own.name)))
        .or_else(|| sequences.get(&oid).map(|own| (own.namespace, &own.name)))
        .or_else(|| types.get(&oid).map(|own| (own.namespace, &own.name)))
        .or_else(|| functions.get(&oid).map(|own| (own.namespace, &own.name)));
    match found {
        Some((namespace, name)) => Some(format!("{}.{name}", schema.namespace_name(namespace))),
        None => namespaces.get(&oid).map(|namespace| namespace.name.clone()),
    }
}

/// Returns the privileges and the grantees. They come before the objects, whose list may be cut.
fn describe_grant(state: &SessionState, grant: &GrantStatement) -> String {
    let grantees = grant.grantees.iter().map(|grantee| match grantee {
        RoleName::Named(name) => name,
        RoleName::Public => "PUBLIC",
        RoleName::CurrentUser => state.current_user(),
        RoleName::SessionUser => state.variables.session_user(),
    });
    let privileges = if grant.privileges.is_empty() { "all".to_owned() } else { grant.privileges.join(", ") };
    let direction = if grant.is_revoke { "FROM" } else { "TO" };
    format!("{} {direction} {}", privileges.to_uppercase(), Vec::from_iter(grantees).join(", "))
}

/// Returns the words of an action that changes who may see the rows of a table.
fn describe_protection(action: &AlterTableAction) -> Option<&'static str> {
    match action {
        AlterTableAction::EnableRowSecurity(true) => Some(" ENABLE ROW LEVEL SECURITY"),
        AlterTableAction::EnableRowSecurity(false) => Some(" DISABLE ROW LEVEL SECURITY"),
        AlterTableAction::ForceRowSecurity(true) => Some(" FORCE ROW LEVEL SECURITY"),
        AlterTableAction::ForceRowSecurity(false) => Some(" NO FORCE ROW LEVEL SECURITY"),
        _ => None,
    }
}
