//! Executes `CREATE ROLE`, `ALTER ROLE` and `DROP ROLE` on the roles of the store.

use std::collections::BTreeMap;

use api::{AccessChange, Principal, SchemaChange};
use core_types::{Error, ErrorKind};
use credentials::{MAX_PASSWORD_BYTES, PASSWORD_KINDS};
use sql_syntax::ast::{RoleAction, RoleOptions};
use sql_types::{SqlError, SqlResult, SqlState};

use crate::{backend, client::Client, service::Service};

pub(super) async fn change(
    client: &mut Client<'_>,
    principal: &Principal,
    name: &str,
    action: &RoleAction,
) -> SqlResult<()> {
    let (service, failed) = (client.service, |error| sql_error(&error, name));
    if matches!(action, RoleAction::Create(_)) {
        check_name(name)?;
    }
    // Only clients with the permission may make the server hash a password, because this takes long.
    let without_password = SchemaChange::ChangeAccess(access_change(name, action, BTreeMap::new()));
    service.store.authorizer.check_change(principal, &without_password).map_err(failed)?;
    let verifiers = match action {
        RoleAction::Create(RoleOptions { password: Some(password), .. })
        | RoleAction::Alter(RoleOptions { password: Some(password), .. }) => {
            verifiers(service, name, password).await?
        }
        _ => BTreeMap::new(),
    };
    match service.store.change_access(principal, access_change(name, action, verifiers)).await {
        Err(error)
            if error.kind == ErrorKind::NotFound && *action == (RoleAction::Drop { if_exists: true }) =>
        {
            let notice = SqlError::new(
                SqlState::SUCCESSFUL_COMPLETION,
                format!("{}, skipping", failed(error).message),
            );
            backend::notice_response(&mut client.output.buffer, "NOTICE", &notice);
            Ok(())
        }
        result => result.map_err(failed),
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

/// Returns the verifiers of a password for all protocols. An empty password removes the stored verifiers.
async fn verifiers(service: &Service, name: &str, password: &str) -> SqlResult<BTreeMap<String, String>> {
    let is_md5 = |digits: &str| digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    if password.starts_with("SCRAM-SHA-256$") || password.strip_prefix("md5").is_some_and(is_md5) {
        let hint = "Send the password itself, because the other protocols need hashes of their own.";
        return Err(SqlError::unsupported("a password that is already hashed").with_hint(hint));
    }
    if password.len() > MAX_PASSWORD_BYTES {
        let message = format!("a password can have at most {MAX_PASSWORD_BYTES} bytes");
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    if password.is_empty() {
        return Ok(PASSWORD_KINDS.map(|kind| (kind.to_owned(), String::new())).into());
    }
    let hashed = service.authenticator.hash_password(name, password, service.entropy.bytes()).await;
    hashed.map_err(|error| sql_error(&error, name))
}

fn sql_error(error: &Error, name: &str) -> SqlError {
    let (code, message) = match error.kind {
        ErrorKind::NotFound => (SqlState::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist")),
        ErrorKind::AlreadyExists => (SqlState::DUPLICATE_OBJECT, format!("role \"{name}\" already exists")),
        ErrorKind::PermissionDenied => (SqlState::INSUFFICIENT_PRIVILEGE, error.to_string()),
        ErrorKind::Invalid => (SqlState::INVALID_PARAMETER_VALUE, error.to_string()),
        ErrorKind::Uncertain { .. } => (SqlState::TRANSACTION_RESOLUTION_UNKNOWN, error.to_string()),
        _ => (SqlState::CANNOT_CONNECT_NOW, error.to_string()),
    };
    SqlError::new(code, message)
}
