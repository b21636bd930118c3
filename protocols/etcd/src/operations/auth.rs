//! Executes the operations on users and roles, which are those of all protocols.
//!
//! A user of etcd is a role of the store that may log in. A role of etcd is a role of the store that may not. So a user
//! and a role cannot have the same name. The permissions of a role are its grants on [`ResourceName::Keys`].
//!
//! In etcd, users with the role `root` may do everything. Here, these users are the superusers, and the role itself
//! does not exist.
//!
//! If the settings of no node require a login, AuthEnable does so for all clients of the cluster. The
//! catalog stores this together with the roles ([`AccessRules::protocols_with_login`]).

#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc};

use api::{AccessChange, AccessRules, KeyInterval, Permission, Permissions, ResourceName, Role};
use bytes::Bytes;
use credentials::{MAX_PASSWORD_BYTES, PASSWORD_KINDS};
use prost::Message;
use protocol_common::{BoxFuture, ClientOrigin, grpc::Code};

use super::{decode, key_interval};
use crate::{
    NAME,
    errors::{self, EtcdError},
    messages::{
        self, AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGetRequest, AuthRoleGetResponse,
        AuthRoleGrantPermissionRequest, AuthRoleListResponse, AuthRoleRevokePermissionRequest,
        AuthStatusResponse, AuthUserAddRequest, AuthUserChangePasswordRequest, AuthUserDeleteRequest,
        AuthUserGetRequest, AuthUserGetResponse, AuthUserGrantRoleRequest, AuthUserListResponse,
        AuthUserRevokeRoleRequest, AuthenticateRequest, AuthenticateResponse, permission::Type,
    },
    service::{Caller, EtcdService},
};

/// Name of the role whose users may do everything, and of the user that etcd protects from mistakes.
const ROOT: &str = "root";

/// The future response of an operation.
type Response = BoxFuture<Result<Bytes, EtcdError>>;

/// Checks a password, and returns a token for further requests.
pub(crate) fn authenticate(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    Box::pin(async move {
        let AuthenticateRequest { name, password } = decode(request)?;
        if !service.requires_login() {
            return Err(errors::AUTH_NOT_ENABLED);
        }
        let origin = ClientOrigin { protocol: NAME, address: caller.client.peer.ip() };
        let token = service.authenticator.issue_session_token(origin, &name, password.as_bytes()).await;
        let token = token.map_err(|_| errors::AUTH_FAILED)?;
        caller.client.confirm_login(&service.log_in_with_token(origin, &token)?);
        Ok(answer(&service, &AuthenticateResponse { header: None, token }))
    })
}

/// Returns whether clients must log in.
pub(crate) fn auth_status(service: Arc<EtcdService>, _: Caller, _: Bytes) -> Response {
    Box::pin(async move {
        let (enabled, auth_revision) = (service.requires_login(), service.store.catalog.schema().epoch);
        Ok(answer(&service, &AuthStatusResponse { header: None, enabled, auth_revision }))
    })
}

/// Requires a login of all clients of the cluster. Fails if no user `root` could log in and undo this.
pub(crate) fn auth_enable(service: Arc<EtcdService>, caller: Caller, _: Bytes) -> Response {
    Box::pin(async move {
        service.check_admin(&caller)?;
        if !service.requires_login() {
            let schema = service.store.catalog.schema();
            find_user(&schema.access, ROOT).map_err(|_| errors::ROOT_USER_NOT_EXIST)?;
            if !schema.access.is_superuser(ROOT) {
                return Err(errors::ROOT_ROLE_NOT_EXIST);
            }
            require_login(&service, &caller, true).await?;
        }
        Ok(answer(&service, &()))
    })
}

/// Lets clients work without a login again. Fails if the settings of some node require a login.
pub(crate) fn auth_disable(service: Arc<EtcdService>, caller: Caller, _: Bytes) -> Response {
    Box::pin(async move {
        service.check_admin(&caller)?;
        if service.store.authorizer.login_switch().is_demanded_by_node() {
            let message = "the setting auth.required demands logins; to end this, restart all nodes with auth.required=false";
            return Err(EtcdError::new(Code::FailedPrecondition, message));
        }
        if service.requires_login() {
            require_login(&service, &caller, false).await?;
        }
        Ok(answer(&service, &()))
    })
}

async fn require_login(service: &EtcdService, caller: &Caller, is_required: bool) -> Result<(), EtcdError> {
    change(service, caller, AccessChange::RequireLogin { protocol: NAME.to_owned(), is_required }).await
}

pub(crate) fn user_add(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    Box::pin(async move {
        service.check_admin(&caller)?;
        let AuthUserAddRequest { name, password, options, .. } = decode(request)?;
        if name.is_empty() {
            return Err(errors::USER_EMPTY);
        }
        if service.store.catalog.schema().access.roles.contains_key(&name) {
            return Err(errors::USER_ALREADY_EXIST);
        }
        let has_password = !options.is_some_and(|options| options.no_password);
        let password = if has_password { &*password } else { "" };
        let verifiers = password_verifiers(&service, &name, password).await?;
        let user = AccessChange::CreateRole { name, is_superuser: false, can_login: true, verifiers };
        change(&service, &caller, user).await?;
        Ok(answer(&service, &()))
    })
}

/// Changes the password of a user, which ends the user's tokens.
pub(crate) fn user_change_password(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    Box::pin(async move {
        service.check_admin(&caller)?;
        let AuthUserChangePasswordRequest { name, password, .. } = decode(request)?;
        find_user(&service.store.catalog.schema().access, &name)?;
        let verifiers = password_verifiers(&service, &name, &password).await?;
        let user = AccessChange::AlterRole { name, is_superuser: None, can_login: None, verifiers };
        change(&service, &caller, user).await?;
        Ok(answer(&service, &()))
    })
}

/// Returns the verifiers of a new password. With an empty password, everyone could log in, so it stands for none.
async fn password_verifiers(
    service: &EtcdService,
    name: &str,
    password: &str,
) -> Result<BTreeMap<String, String>, EtcdError> {
    if password.is_empty() {
        // An empty verifier removes the one of an earlier password.
        return Ok(PASSWORD_KINDS.map(|kind| (kind.to_owned(), String::new())).into());
    }
    if password.len() > MAX_PASSWORD_BYTES {
        let message = format!("a password may have at most {MAX_PASSWORD_BYTES} bytes");
        return Err(EtcdError::new(Code::InvalidArgument, message));
    }
    Ok(service.authenticator.hash_password(name, password, service.entropy.bytes()).await?)
}

pub(crate) fn user_delete(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    let protects_root = service.requires_login();
    change_roles(service, caller, request, move |access, AuthUserDeleteRequest { name }| {
        if protects_root && name == ROOT {
            return Err(errors::INVALID_AUTH_MGMT);
        }
        find_user(access, &name)?;
        Ok(vec![AccessChange::DropRole { name }])
    })
}

/// Returns the roles of a user. Users may see their own.
pub(crate) fn user_get(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    Box::pin(async move {
        let AuthUserGetRequest { name } = decode(request)?;
        if caller.principal.user_name() != Some(name.as_str()) {
            service.check_admin(&caller)?;
        }
        let schema = service.store.catalog.schema();
        let user = find_user(&schema.access, &name)?;
        let mut roles: Vec<String> = user.member_of.iter().cloned().collect();
        if user.is_superuser {
            roles.push(ROOT.to_owned());
            roles.sort();
        }
        Ok(answer(&service, &AuthUserGetResponse { header: None, roles }))
    })
}

/// Returns the names of all users.
pub(crate) fn user_list(service: Arc<EtcdService>, caller: Caller, _: Bytes) -> Response {
    Box::pin(async move {
        service.check_admin(&caller)?;
        let schema = service.store.catalog.schema();
        let users = schema.access.roles.values().filter(|role| role.can_login);
        let users = users.map(|user| user.name.clone()).collect();
        Ok(answer(&service, &AuthUserListResponse { header: None, users }))
    })
}

pub(crate) fn user_grant_role(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    change_roles(service, caller, request, |access, AuthUserGrantRoleRequest { user, role }| {
        let known = find_user(access, &user)?;
        let has_role = if role == ROOT {
            known.is_superuser
        } else {
            find_role(access, &role)?;
            known.member_of.contains(&role)
        };
        Ok(match has_role {
            true => Vec::new(),
            false if role == ROOT => vec![set_superuser(user, true)],
            false => vec![AccessChange::GrantRole { role, member: user }],
        })
    })
}

pub(crate) fn user_revoke_role(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    let protects_root = service.requires_login();
    change_roles(service, caller, request, move |access, AuthUserRevokeRoleRequest { name, role }| {
        if protects_root && name == ROOT && role == ROOT {
            return Err(errors::INVALID_AUTH_MGMT);
        }
        let user = find_user(access, &name)?;
        if role == ROOT && user.is_superuser {
            Ok(vec![set_superuser(name, false)])
        } else if user.member_of.contains(&role) {
            Ok(vec![AccessChange::RevokeRole { role, member: name }])
        } else {
            Err(errors::ROLE_NOT_GRANTED)
        }
    })
}

fn set_superuser(name: String, is_superuser: bool) -> AccessChange {
    let is_superuser = Some(is_superuser);
    AccessChange::AlterRole { name, is_superuser, can_login: None, verifiers: BTreeMap::new() }
}

/// Creates a role. Scripts for etcd create `root` before they grant it, so this succeeds and changes nothing.
pub(crate) fn role_add(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    change_roles(service, caller, request, |access, AuthRoleAddRequest { name }| {
        if name.is_empty() {
            return Err(errors::ROLE_EMPTY);
        }
        if name == ROOT {
            return Ok(Vec::new());
        }
        if access.roles.contains_key(&name) {
            return Err(errors::ROLE_ALREADY_EXIST);
        }
        let verifiers = BTreeMap::new();
        Ok(vec![AccessChange::CreateRole { name, is_superuser: false, can_login: false, verifiers }])
    })
}

pub(crate) fn role_delete(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    change_roles(service, caller, request, |access, AuthRoleDeleteRequest { role }| {
        if role == ROOT {
            return Err(errors::INVALID_AUTH_MGMT);
        }
        find_role(access, &role)?;
        Ok(vec![AccessChange::DropRole { name: role }])
    })
}

/// Returns the permissions of a role on keys. Users may see those of their own roles.
pub(crate) fn role_get(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    Box::pin(async move {
        let AuthRoleGetRequest { role } = decode(request)?;
        let schema = service.store.catalog.schema();
        let own_roles = caller.principal.user_name().map(|name| schema.access.with_memberships(name));
        if !own_roles.unwrap_or_default().iter().any(|own| own.name == role) {
            service.check_admin(&caller)?;
        }
        let perm = if role == ROOT {
            // In etcd, the key is empty here, although it is a zero byte for a permission on all keys.
            let (perm_type, range_end) = (Type::Readwrite as i32, Bytes::from_static(&[0]));
            vec![messages::Permission { perm_type, key: Bytes::new(), range_end }]
        } else {
            let grants = find_role(&schema.access, &role)?.grants.iter();
            grants.filter_map(|(resource, permissions)| describe(resource, *permissions)).collect()
        };
        Ok(answer(&service, &AuthRoleGetResponse { header: None, perm }))
    })
}

/// Returns the names of all roles.
pub(crate) fn role_list(service: Arc<EtcdService>, caller: Caller, _: Bytes) -> Response {
    Box::pin(async move {
        service.check_admin(&caller)?;
        let schema = service.store.catalog.schema();
        let roles = schema.access.roles.values().filter(|role| !role.can_login && role.name != ROOT);
        let mut roles: Vec<String> = roles.map(|role| role.name.clone()).collect();
        roles.push(ROOT.to_owned());
        roles.sort();
        Ok(answer(&service, &AuthRoleListResponse { header: None, roles }))
    })
}

/// Grants a permission to a role. It replaces the role's permission on exactly the same keys. The role `root` has all
/// permissions already.
pub(crate) fn role_grant_permission(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    change_roles(service, caller, request, |access, AuthRoleGrantPermissionRequest { name, perm }| {
        let granted = perm.ok_or(errors::PERMISSION_NOT_GIVEN)?;
        let keys = key_interval(&granted.key, &granted.range_end);
        if granted.key.is_empty() || keys.is_empty() {
            return Err(errors::INVALID_AUTH_MGMT);
        }
        if name == ROOT {
            return Ok(Vec::new());
        }
        let new: Permissions = match granted.perm_type() {
            Type::Read => [Permission::Read].into_iter().collect(),
            Type::Write => [Permission::Write].into_iter().collect(),
            Type::Readwrite => [Permission::Read, Permission::Write].into_iter().collect(),
        };
        let resource = ResourceName::Keys(keys);
        let old = find_role(access, &name)?.grants.get(&resource).copied().unwrap_or_default();
        let (added, removed) = (new.without(old), old.without(new));
        let mut changes = Vec::new();
        if !added.is_empty() {
            let (role, resource) = (name.clone(), resource.clone());
            changes.push(AccessChange::Grant { role, resource, permissions: added });
        }
        if !removed.is_empty() {
            changes.push(AccessChange::Revoke { role: name, resource, permissions: removed });
        }
        Ok(changes)
    })
}

/// Revokes the permission of a role on exactly these keys.
pub(crate) fn role_revoke_permission(service: Arc<EtcdService>, caller: Caller, request: Bytes) -> Response {
    change_roles(service, caller, request, |access, request: AuthRoleRevokePermissionRequest| {
        let AuthRoleRevokePermissionRequest { role, key, range_end } = request;
        let resource = ResourceName::Keys(key_interval(&key, &range_end));
        let permissions = find_role(access, &role)?.grants.get(&resource).copied();
        let permissions = permissions.ok_or(errors::PERMISSION_NOT_GRANTED)?;
        Ok(vec![AccessChange::Revoke { role, resource, permissions }])
    })
}

/// Describes permissions as etcd does. Returns `None` if they are not about keys.
fn describe(resource: &ResourceName, permissions: Permissions) -> Option<messages::Permission> {
    let ResourceName::Keys(keys) = resource else { return None };
    let perm_type = match (permissions.contains(Permission::Read), permissions.contains(Permission::Write)) {
        (true, true) => Type::Readwrite,
        (false, true) => Type::Write,
        (_, false) => Type::Read,
    };
    let range_end = match &keys.end {
        None => vec![0],
        Some(_) if *keys == KeyInterval::single(&keys.start) => Vec::new(),
        Some(end) => end.clone(),
    };
    let key = keys.start.clone().into();
    Some(messages::Permission { perm_type: perm_type as i32, key, range_end: range_end.into() })
}

/// Executes a request that changes users or roles, and whose response has only a header. `plan` returns the changes.
fn change_roles<M: Message + Default + 'static>(
    service: Arc<EtcdService>,
    caller: Caller,
    request: Bytes,
    plan: impl FnOnce(&AccessRules, M) -> Result<Vec<AccessChange>, EtcdError> + Send + 'static,
) -> Response {
    Box::pin(async move {
        // Others must not find out which users exist.
        service.check_admin(&caller)?;
        let changes = plan(&service.store.catalog.schema().access, decode(request)?)?;
        for planned in changes {
            change(&service, &caller, planned).await?;
        }
        Ok(answer(&service, &()))
    })
}

/// Makes a change. Returns when all live nodes know it.
async fn change(service: &EtcdService, caller: &Caller, change: AccessChange) -> Result<(), EtcdError> {
    Ok(service.store.change_access(&caller.principal, change).await?)
}

/// Encodes a response. As in etcd, its header has the revision of the keys, although it has nothing to do with them.
fn answer(service: &EtcdService, response: &impl Message) -> Bytes {
    service.answer(service.keys.revisions().current, response)
}

fn find_user<'a>(access: &'a AccessRules, name: &str) -> Result<&'a Role, EtcdError> {
    let user = access.roles.get(name).filter(|role| role.can_login);
    user.map(|user| &**user).ok_or(errors::USER_NOT_FOUND)
}

fn find_role<'a>(access: &'a AccessRules, name: &str) -> Result<&'a Role, EtcdError> {
    let role = access.roles.get(name).filter(|role| !role.can_login);
    role.map(|role| &**role).ok_or(errors::ROLE_NOT_FOUND)
}
