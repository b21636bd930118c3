//! Hashes the passwords of `CREATE ROLE` and `ALTER ROLE`.

use std::collections::BTreeMap;

use crate::{client::Client, service::Service};
use credentials::{MAX_PASSWORD_BYTES, PASSWORD_KINDS};
use sql_syntax::ast::{RoleAction, RoleOptions};
use sql_types::{SqlError, SqlResult, SqlState};

pub(super) async fn change(client: &mut Client<'_>, name: &str, action: &RoleAction) -> SqlResult<()> {
    let verifiers = match action {
        RoleAction::Create(RoleOptions { password: Some(password), .. })
        | RoleAction::Alter(RoleOptions { password: Some(password), .. }) => {
            verifiers(client.service, name, password).await?
        }
        _ => BTreeMap::new(),
    };
    client.session.change_role(name, action, verifiers)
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
    hashed.map_err(|error| SqlError::new(SqlState::CANNOT_CONNECT_NOW, error.to_string()))
}
