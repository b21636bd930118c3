//! Checks `CREATE ROLE`, `ALTER ROLE` and `DROP ROLE`, and turns them into changes of the store's roles.

use std::collections::BTreeMap;

use api::{AccessChange, SchemaChange};
use core_types::{Error, ErrorKind};
use sql_syntax::ast::{RoleAction, RoleOptions};
use sql_types::{SqlError, SqlResult, SqlState};

use crate::{interruption::read_only_error, role_changes::undefined_role, system::SessionState};

/// Checks a statement for a role. Returns a notice if it has nothing to do.
pub(crate) fn check_role_change(
    state: &SessionState,
    name: &str,
    action: &RoleAction,
) -> SqlResult<Option<SqlError>> {
    let (rights, tag) = (&state.rights, action.command_name());
    if state.variables.is_read_only() {
        return Err(read_only_error(tag));
    }
    if matches!(action, RoleAction::Create(_)) {
        check_name(name)?;
    }
    // The store checks the permissions of the client, and not those of the role that it has set.
    if (rights.role.is_some() || rights.is_of_owner()) && !rights.is_superuser() {
        return Err(SqlError::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("permission denied for {tag} after SET ROLE"),
        ));
    }
    let without_password = SchemaChange::ChangeAccess(access_change(name, action, BTreeMap::new()));
    rights
        .store
        .authorizer
        .check_change(&rights.principal, &without_password)
        .map_err(|error| role_error(&error))?;
    match (action, state.role_changes.find(&rights.roles(), name)) {
        (RoleAction::Create(_), Some(_)) => {
            Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("role \"{name}\" already exists")))
        }
        (RoleAction::Drop { if_exists: true }, None) => Ok(Some(SqlError::new(
            SqlState::SUCCESSFUL_COMPLETION,
            format!("{}, skipping", undefined_role(name).message),
        ))),
        (RoleAction::Alter(_) | RoleAction::Drop { .. } | RoleAction::SetMember { .. }, None) => {
            Err(undefined_role(name))
        }
        (RoleAction::SetMember { member, is_member }, _) => {
            state.role_changes.find(&rights.roles(), member).ok_or_else(|| undefined_role(member))?;
            let message = format!(
                "role \"{member}\" is {} a member of role \"{name}\"",
                if *is_member { "already" } else { "not" }
            );
            let is_needless = state.role_changes.is_member(&rights.roles(), name, member) == *is_member;
            Ok(is_needless.then(|| SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message)))
        }
        _ => Ok(None),
    }
}

fn check_name(name: &str) -> SqlResult<()> {
    if matches!(name, "public" | "none") || name.starts_with("pg_") {
        return Err(SqlError::new(SqlState::RESERVED_NAME, format!("role name \"{name}\" is reserved")));
    }
    // Clients of HTTP and ZooKeeper could not log in with such a name.
    if name.contains(':') {
        return Err(SqlError::new(SqlState::INVALID_NAME, "a role name must not contain a colon"));
    }
    Ok(())
}

pub(crate) fn access_change(
    name: &str,
    action: &RoleAction,
    verifiers: BTreeMap<String, String>,
) -> AccessChange {
    let name = name.to_owned();
    match *action {
        RoleAction::Create(RoleOptions { is_superuser, can_login, .. }) => {
            let (is_superuser, can_login) = (is_superuser == Some(true), can_login == Some(true));
            AccessChange::CreateRole { name, is_superuser, can_login, verifiers }
        }
        RoleAction::Alter(RoleOptions { is_superuser, can_login, .. }) => {
            AccessChange::AlterRole { name, is_superuser, can_login, verifiers }
        }
        RoleAction::Drop { .. } => AccessChange::DropRole { name },
        RoleAction::SetMember { ref member, is_member: true } => {
            AccessChange::GrantRole { role: name, member: member.clone() }
        }
        RoleAction::SetMember { ref member, is_member: false } => {
            AccessChange::RevokeRole { role: name, member: member.clone() }
        }
    }
}

pub(crate) fn role_error(error: &Error) -> SqlError {
    let code = match error.kind {
        ErrorKind::NotFound => SqlState::UNDEFINED_OBJECT,
        ErrorKind::AlreadyExists => SqlState::DUPLICATE_OBJECT,
        ErrorKind::PermissionDenied => SqlState::INSUFFICIENT_PRIVILEGE,
        ErrorKind::Invalid => SqlState::INVALID_PARAMETER_VALUE,
        ErrorKind::Uncertain { .. } => SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
        _ => SqlState::CANNOT_CONNECT_NOW,
    };
    SqlError::new(code, error.to_string())
}
