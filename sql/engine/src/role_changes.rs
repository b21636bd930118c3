//! Keeps the changes of roles that a transaction has made. Roles belong to the store, so only the commit applies them.
//!
//! A new role has no id until then. So its grants name a placeholder, which the commit replaces.

use std::collections::BTreeMap;

use api::{AccessChange, AccessRules, SchemaChange};
use core_types::{Error, ErrorKind, RoleId};
use sql_syntax::ast::{RoleAction, RoleOptions};
use sql_types::{SqlError, SqlResult, SqlState};

use crate::{executor::read_only_error, system::SessionState};

/// Maximum number of changes in one transaction.
const MAX_CHANGES: usize = 1000;

#[derive(Clone, Default)]
pub(crate) struct RoleChanges(pub(crate) Vec<AccessChange>);

/// Returns the id that stands for the role which the change at this position creates.
pub(crate) fn placeholder(position: usize) -> RoleId {
    RoleId(u64::MAX - position as u64)
}

pub(crate) fn undefined_role(name: &str) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist"))
}

impl RoleChanges {
    /// Returns the id of a role as the transaction sees it.
    pub(crate) fn find(&self, committed: &AccessRules, role: &str) -> Option<RoleId> {
        let own = self.0.iter().enumerate().rev().find_map(|(position, change)| match change {
            AccessChange::CreateRole { name, .. } if name == role => Some(Some(placeholder(position))),
            AccessChange::DropRole { name } if name == role => Some(None),
            _ => None,
        });
        own.unwrap_or_else(|| committed.roles.get(role).map(|found| found.id))
    }

    pub(crate) fn add(&mut self, change: AccessChange) -> SqlResult<()> {
        if self.0.len() >= MAX_CHANGES {
            let message = format!("a transaction can change roles at most {MAX_CHANGES} times");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        self.0.push(change);
        Ok(())
    }
}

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
        (RoleAction::Alter(_) | RoleAction::Drop { .. }, None) => Err(undefined_role(name)),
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
