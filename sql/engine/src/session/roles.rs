//! Runs `CREATE ROLE`, `ALTER ROLE` and `DROP ROLE` on the roles of the store, and applies `SET ROLE`.

use std::{collections::BTreeMap, sync::Arc};

use api::{AccessChange, SchemaChange};
use core_types::{Error, ErrorKind};
use sql_syntax::ast::{RoleAction, RoleOptions};
use sql_types::{SqlError, SqlResult, SqlState};

use super::{SqlSession, StatementOutcome, run::Job};
use crate::{
    executor::{CommitStep, read_only_error},
    privileges::Rights,
    results::Notice,
    role_changes::{placeholder, undefined_role},
    variables::Variables,
};

impl SqlSession {
    /// Checks a statement for a role. Only a client with the permission may make the server hash a password, which takes long.
    pub(super) fn begin_role_change(
        &mut self,
        name: Option<&str>,
        action: &RoleAction,
    ) -> SqlResult<StatementOutcome> {
        let (state, tag) = (&self.state, action.command_name());
        let (rights, name) = (&state.rights, name.unwrap_or(state.current_user()).to_owned());
        if state.variables.is_read_only() {
            return Err(read_only_error(tag));
        }
        if matches!(action, RoleAction::Create(_)) {
            check_name(&name)?;
        }
        // The store checks the permissions of the client, and not those of the role that it has set.
        if rights.role.is_some() && !rights.is_superuser() {
            return Err(SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied for {tag} after SET ROLE"),
            ));
        }
        let without_password = SchemaChange::ChangeAccess(access_change(&name, action, BTreeMap::new()));
        rights
            .store
            .authorizer
            .check_change(&rights.principal, &without_password)
            .map_err(|error| role_error(&error))?;
        match (action, state.role_changes.find(&rights.roles(), &name)) {
            (RoleAction::Create(_), Some(_)) => {
                Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("role \"{name}\" already exists")))
            }
            (RoleAction::Drop { if_exists: true }, None) => {
                let error = SqlError::new(
                    SqlState::SUCCESSFUL_COMPLETION,
                    format!("{}, skipping", undefined_role(&name).message),
                );
                self.notices.push(Notice { severity: "NOTICE", error });
                Ok(StatementOutcome::done(tag))
            }
            (RoleAction::Alter(_) | RoleAction::Drop { .. }, None) => Err(undefined_role(&name)),
            _ => Ok(StatementOutcome::ChangeRole { name, action: action.clone() }),
        }
    }

    /// Completes a [`StatementOutcome::ChangeRole`] with the hashes of its password. The commit applies the change.
    ///
    /// # Errors
    /// 54000 if the transaction has too many changes of roles.
    pub fn change_role(
        &mut self,
        name: &str,
        action: &RoleAction,
        verifiers: BTreeMap<String, String>,
    ) -> SqlResult<()> {
        self.state.role_changes.add(access_change(name, action, verifiers))
    }

    /// Changes the roles of the store, just before the commit. They stay changed if the commit then fails.
    pub(super) async fn apply_role_changes(&mut self) -> SqlResult<()> {
        let (rights, mut ids) = (self.state.rights.clone(), BTreeMap::new());
        for (position, change) in std::mem::take(&mut self.state.role_changes.0).into_iter().enumerate() {
            let created =
                if let AccessChange::CreateRole { name, .. } = &change { Some(name.clone()) } else { None };
            rights
                .store
                .change_access(&rights.principal, change)
                .await
                .map_err(|error| role_error(&error))?;
            ids.extend(
                created.and_then(|name| Some((placeholder(position), rights.roles().roles.get(&name)?.id))),
            );
        }
        if ids.is_empty() || self.block().open.is_none() {
            return Ok(());
        }
        self.run_without_statement(Job::BeforeCommit(CommitStep::NewRoles(ids))).await
    }

    /// Gives the next statement the privileges of the variable `role`, which a rollback may have changed.
    pub(super) fn adopt_role(&mut self) {
        if self.state.rights.role.as_ref() != self.state.variables.role() {
            Arc::make_mut(&mut self.state.rights).role = self.state.variables.role().cloned();
        }
    }
}

/// Checks that the client may change its variables from `old` to `new`. A new session has no `old`.
pub(super) fn authorize_variables(
    rights: &Rights,
    old: Option<&Variables>,
    new: &Variables,
) -> SqlResult<()> {
    if new.skips_foreign_keys() && !old.is_some_and(Variables::skips_foreign_keys) && !rights.is_superuser() {
        let message = "permission denied to set parameter \"session_replication_role\"";
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
    }
    new.role()
        .filter(|_| new.role() != old.and_then(Variables::role))
        .map_or(Ok(()), |role| require_role(rights, role))
}

fn require_role(rights: &Rights, role: &str) -> SqlResult<()> {
    let roles = rights.roles();
    if rights.may_become(&roles, role) {
        Ok(())
    } else if roles.roles.contains_key(role) || !rights.store.authorizer.is_superuser(&rights.principal) {
        Err(SqlError::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("permission denied to set role \"{role}\""),
        ))
    } else {
        Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, undefined_role(role).message.clone()))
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

fn access_change(name: &str, action: &RoleAction, verifiers: BTreeMap<String, String>) -> AccessChange {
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

fn role_error(error: &Error) -> SqlError {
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
