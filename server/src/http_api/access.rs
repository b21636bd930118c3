//! Implements `/access` of the HTTP API, through which `holdfast user`, `role`, `grant` and `revoke` read and change
//! roles and their permissions.
//!
//! `GET` returns the roles without their verifiers. `POST` makes one change, which the body contains as JSON
//! ([`AccessRequest`]). The command computes the verifiers of a new password, and never sends the password itself.

use std::collections::BTreeMap;

use api::{
    AccessChange, Authorizer, Permission, Permissions, Principal, ResourceName, Role, SchemaChange, Store,
};
use core_types::{Error, ErrorKind};
use credentials::MAX_PASSWORD_BYTES;
use protocol_common::Authenticator;
use runtime::Entropy;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::responses::parse_body;
use crate::protocols::client_protocols;

/// Maximum size of a request's body, in bytes. Verifiers have less than 200 bytes each.
pub(crate) const BODY_BYTES_MAX: usize = 16 << 10;

/// The body of a request that changes roles or permissions. See [`AccessChange`].
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum AccessRequest {
    CreateRole {
        name: String,
        #[serde(default)]
        superuser: bool,
        #[serde(default)]
        login: bool,
        #[serde(default)]
        verifiers: BTreeMap<String, String>,
    },
    AlterRole {
        name: String,
        superuser: Option<bool>,
        login: Option<bool>,
        #[serde(default)]
        verifiers: BTreeMap<String, String>,
    },
    DropRole {
        name: String,
    },
    GrantRole {
        role: String,
        member: String,
    },
    RevokeRole {
        role: String,
        member: String,
    },
    Grant(GrantRequest),
    Revoke(GrantRequest),
}

/// Permissions that a role gets or loses.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct GrantRequest {
    pub(crate) role: String,
    /// The resource, such as `keyspace:shop`.
    pub(crate) resource: String,
    /// Names of permissions, or `all`.
    pub(crate) permissions: Vec<String>,
}

impl AccessRequest {
    fn into_change(self) -> Result<AccessChange, Error> {
        Ok(match self {
            AccessRequest::CreateRole { name, superuser, login, verifiers } => {
                if name.is_empty() || name.contains(':') {
                    let why = "a name must not be empty or contain a colon, because clients could not log in with it";
                    return Err(Error::invalid(why));
                }
                check_kinds(&verifiers)?;
                AccessChange::CreateRole { name, is_superuser: superuser, can_login: login, verifiers }
            }
            AccessRequest::AlterRole { name, superuser, login, verifiers } => {
                check_kinds(&verifiers)?;
                AccessChange::AlterRole { name, is_superuser: superuser, can_login: login, verifiers }
            }
            AccessRequest::DropRole { name } => AccessChange::DropRole { name },
            AccessRequest::GrantRole { role, member } => AccessChange::GrantRole { role, member },
            AccessRequest::RevokeRole { role, member } => AccessChange::RevokeRole { role, member },
            AccessRequest::Grant(request) => {
                let (role, resource, permissions) = request.parse(true)?;
                AccessChange::Grant { role, resource, permissions }
            }
            AccessRequest::Revoke(request) => {
                let (role, resource, permissions) = request.parse(false)?;
                AccessChange::Revoke { role, resource, permissions }
            }
        })
    }
}

/// Fails if there is a verifier of an unknown kind. A client may have sent a password instead of its verifiers.
fn check_kinds(verifiers: &BTreeMap<String, String>) -> Result<(), Error> {
    let kinds = [
        &credentials::PASSWORD_KINDS[..],
        &[credentials::TOKEN, credentials::CERTIFICATE, credentials::ACCESS_KEY, credentials::HADOOP_KEY],
    ]
    .concat();
    if verifiers
        .get(credentials::ACCESS_KEY)
        .is_some_and(|key| !key.is_empty() && credentials::AccessKey::parse(key).is_none())
    {
        return Err(Error::invalid(credentials::AccessKey::FORM));
    }
    match verifiers.keys().all(|kind| kinds.contains(&&**kind)) {
        true => Ok(()),
        false => Err(Error::invalid(format!("the kinds of verifiers are {}", kinds.join(", ")))),
    }
}

impl GrantRequest {
    fn parse(self, is_grant: bool) -> Result<(String, ResourceName, Permissions), Error> {
        let resource: ResourceName = self.resource.parse()?;
        if let ResourceName::Data(name, _) = &resource
            && name != api::OBJECTS
            && !client_protocols().iter().any(|spec| spec.name == name && spec.has_data_permissions)
        {
            return Err(Error::invalid(format!("no protocol checks permissions on data:{name}")));
        }
        let mut permissions = Permissions::default();
        for name in &self.permissions {
            let named = match &*name.to_ascii_uppercase() {
                // Only a grant that names it lets a user bypass retentions.
                "ALL" if is_grant && resource.is_objects() => {
                    resource.applicable().without(Permissions::from_iter([Permission::Authorize]))
                }
                "ALL" => resource.applicable(),
                // The names of these permissions in CQL surprise users of other protocols.
                "READ" => Permissions::from_iter([Permission::Read]),
                "WRITE" => Permissions::from_iter([Permission::Write]),
                name => Permission::ALL.into_iter().filter(|permission| permission.name() == name).collect(),
            };
            if named.is_empty() {
                let names = Permission::ALL.map(Permission::name).join(", ");
                return Err(Error::invalid(format!("{name:?} is not a permission: use ALL, {names}")));
            }
            permissions = permissions.union(named);
        }
        Ok((self.role, resource, permissions))
    }
}

/// Makes the change in the body of a request. Returns when all live nodes know it.
pub(crate) async fn change(store: &Store, principal: &Principal, body: &[u8]) -> Result<(), Error> {
    store.change_access(principal, parse_body::<AccessRequest>(body)?.into_change()?).await
}

/// The body of a login, and of a request that sets a password.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct UserPassword {
    pub(super) name: String,
    pub(super) password: String,
}

/// Sets a password for a client that cannot compute the verifiers, such as the console.
pub(super) async fn set_password(
    store: &Store,
    authenticator: &Authenticator,
    principal: &Principal,
    body: &[u8],
) -> Result<(), Error> {
    let UserPassword { name, password } = parse_body(body)?;
    if !(1..=MAX_PASSWORD_BYTES).contains(&password.len()) {
        return Err(Error::invalid(format!("a password must have 1 to {MAX_PASSWORD_BYTES} bytes")));
    }
    let change = |verifiers| AccessChange::AlterRole {
        name: name.clone(),
        is_superuser: None,
        can_login: None,
        verifiers,
    };
    // Hashing takes long, so the permission is checked first.
    store.authorizer.check_change(principal, &SchemaChange::ChangeAccess(change(BTreeMap::new())))?;
    let verifiers = authenticator.hash_password(&name, &password, Entropy::real().bytes()).await?;
    store.change_access(principal, change(verifiers)).await
}

/// Returns the roles that `principal` may see, as JSON. Users see themselves, the roles of which they are members, and
/// the roles for which they have the permission DESCRIBE.
pub(crate) fn list(store: &Store, principal: &Principal) -> String {
    let schema = store.catalog.schema();
    let access = &schema.access;
    let own_roles = match principal {
        Principal::Anonymous | Principal::Node => Vec::new(),
        Principal::User(login) => access.with_memberships(&login.name),
    };
    let is_visible = |role: &Role| match principal {
        Principal::Anonymous | Principal::Node => true,
        Principal::User(login) => {
            let resource = ResourceName::Role(role.name.clone());
            own_roles.iter().any(|own| own.id == role.id)
                || access.permissions(&login.name, &resource).contains(Permission::Describe)
        }
    };
    let names = |permissions: Permissions| permissions.iter().map(Permission::name).collect::<Vec<_>>();
    let describe = |role: &Role| {
        let grants = role.grants.iter().map(|(resource, permissions)| {
            json!({ "resource": resource.to_string(), "permissions": names(*permissions) })
        });
        json!({
            "name": role.name,
            "superuser": role.is_superuser,
            "login": role.can_login,
            "verifiers": role.verifiers.keys().collect::<Vec<_>>(),
            "member_of": role.member_of,
            "grants": grants.collect::<Vec<Value>>(),
        })
    };
    let visible = access.roles.values().filter(|role| is_visible(role));
    json!({ "roles": visible.map(|role| describe(role)).collect::<Vec<Value>>() }).to_string() + "\n"
}

/// Fails unless `principal` may do everything.
pub(crate) fn check_superuser(authorizer: &Authorizer, principal: &Principal) -> Result<(), Error> {
    if authorizer.is_superuser(principal) {
        return Ok(());
    }
    authorizer.report_refusal(principal, Permission::Describe, &ResourceName::Roles);
    let why = "only superusers may make backups, because these contain the verifiers of all passwords";
    Err(Error::new(ErrorKind::PermissionDenied, why))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn parse(body: &str) -> Result<AccessChange, Error> {
        let request: AccessRequest =
            serde_json::from_str(body).map_err(|error| Error::invalid(error.to_string()))?;
        request.into_change()
    }

    #[test]
    fn requests_are_parsed_as_changes() {
        let name = || "ann".to_owned();
        let verifiers = BTreeMap::from([("token".to_owned(), "ab".to_owned())]);
        assert_eq!(
            parse(r#"{"create_role":{"name":"ann","login":true,"verifiers":{"token":"ab"}}}"#),
            Ok(AccessChange::CreateRole { name: name(), is_superuser: false, can_login: true, verifiers })
        );
        let verifiers = BTreeMap::new();
        assert_eq!(
            parse(r#"{"alter_role":{"name":"ann","superuser":false}}"#),
            Ok(AccessChange::AlterRole {
                name: name(),
                is_superuser: Some(false),
                can_login: None,
                verifiers
            })
        );
        let grant = |permissions: &str| {
            parse(&format!(
                r#"{{"grant":{{"role":"ann","resource":"znodes:/a","permissions":{permissions}}}}}"#
            ))
        };
        let granted = |permissions: &[Permission]| -> Result<AccessChange, Error> {
            Ok(AccessChange::Grant {
                role: name(),
                resource: ResourceName::Znodes("/a".to_owned()),
                permissions: permissions.iter().copied().collect(),
            })
        };
        assert_eq!(grant(r#"["select"]"#), granted(&[Permission::Read]));
        assert_eq!(grant(r#"["read", "MODIFY"]"#), granted(&[Permission::Read, Permission::Write]));
        assert_eq!(grant(r#"["all"]"#), granted(&[Permission::Read, Permission::Write]));
        assert!(grant(r#"["fly"]"#).is_err());
    }

    #[test]
    fn malformed_requests_are_rejected() {
        for body in [
            "",
            "{}",
            r#"{"drop_role":{}}"#,
            r#"{"drop_role":{"name":"ann","cascade":true}}"#,
            r#"{"create_role":{"name":"ann","password":"secret"}}"#,
            r#"{"create_role":{"name":""}}"#,
            r#"{"create_role":{"name":"a:b"}}"#,
            r#"{"create_role":{"name":"ann","verifiers":{"password":"secret"}}}"#,
            r#"{"alter_role":{"name":"ann","verifiers":{"password":"secret"}}}"#,
            r#"{"revoke":{"role":"ann","resource":"shop","permissions":["all"]}}"#,
        ] {
            assert!(parse(body).is_err(), "{body}");
        }
    }
}
