//! Tests the operations on users and roles as an administrator uses them.
#![allow(clippy::unwrap_used)]

use api::Principal;
use http::HeaderMap;
use protocol_common::grpc::{Call, Status};

use super::*;
use crate::{
    Settings,
    messages::{RangeRequest, UserAddOptions},
    operations::{Operation, UnaryHandler},
    testing::{TestControls, block_on, call_as, caller, test_service, test_service_with},
};

/// Starts a server that demands logins.
fn start() -> (Arc<EtcdService>, TestControls) {
    test_service_with(Settings::default(), true, Arc::default())
}

/// Calls an operation as an administrator.
async fn call<M: Message + Default>(
    service: &Arc<EtcdService>,
    handler: UnaryHandler,
    request: &impl Message,
) -> Result<M, EtcdError> {
    call_as(service, Caller { principal: Principal::Node, ..caller() }, handler, request).await
}

/// Calls an operation whose response has only a header.
async fn change(
    service: &Arc<EtcdService>,
    handler: UnaryHandler,
    request: &impl Message,
) -> Result<(), EtcdError> {
    call(service, handler, request).await
}

fn new_user(name: &str, password: &str) -> AuthUserAddRequest {
    AuthUserAddRequest { name: name.into(), password: password.into(), ..AuthUserAddRequest::default() }
}

fn membership(user: &str, role: &str) -> AuthUserGrantRoleRequest {
    AuthUserGrantRoleRequest { user: user.into(), role: role.into() }
}

fn permission(perm_type: Type, key: &'static str, range_end: &'static str) -> messages::Permission {
    messages::Permission { perm_type: perm_type as i32, key: key.into(), range_end: range_end.into() }
}

async fn grant(service: &Arc<EtcdService>, perm: messages::Permission) -> Result<(), EtcdError> {
    grant_to(service, "r", perm).await
}

async fn grant_to(
    service: &Arc<EtcdService>,
    role: &str,
    perm: messages::Permission,
) -> Result<(), EtcdError> {
    let request = AuthRoleGrantPermissionRequest { name: role.into(), perm: Some(perm) };
    change(service, role_grant_permission, &request).await
}

async fn log_in(service: &Arc<EtcdService>, password: &str) -> Result<String, EtcdError> {
    let request = AuthenticateRequest { name: "ann".into(), password: password.into() };
    let response = authenticate(service.clone(), caller(), request.encode_to_vec().into()).await?;
    Ok(AuthenticateResponse::decode(response).unwrap().token)
}

#[test]
fn a_user_gets_the_permissions_of_its_roles_until_the_password_changes() {
    block_on(async {
        let (service, _test) = start();
        change(&service, user_add, &new_user("ann", "secret")).await.unwrap();
        change(&service, role_add, &AuthRoleAddRequest { name: "r".into() }).await.unwrap();
        grant(&service, permission(Type::Readwrite, "/a/", "/a0")).await.unwrap();
        change(&service, user_grant_role, &membership("ann", "r")).await.unwrap();
        assert_eq!(log_in(&service, "Secret").await, Err(errors::AUTH_FAILED));
        let token = log_in(&service, "secret").await.unwrap();
        let origin = ClientOrigin { protocol: NAME, address: caller().client.peer.ip() };
        let principal = service.log_in_with_token(origin, &format!("Bearer {token}")).unwrap();
        let ann = Caller { principal, ..caller() };
        assert_eq!(service.check(&ann, Permission::Write, KeyInterval::prefix(b"/a/b")), Ok(()));
        let denied = service.check(&ann, Permission::Read, KeyInterval::single(b"/b"));
        assert_eq!(denied, Err(errors::PERMISSION_DENIED));

        // Users see themselves, but nobody else.
        let own = AuthUserGetRequest { name: "ann".into() };
        let user = user_get(service.clone(), ann.clone(), own.encode_to_vec().into()).await.unwrap();
        assert_eq!(AuthUserGetResponse::decode(user).unwrap().roles, ["r"]);
        assert_eq!(user_list(service.clone(), ann, Bytes::new()).await, Err(errors::PERMISSION_DENIED));

        let request = AuthUserChangePasswordRequest {
            name: "ann".into(),
            password: "new".into(),
            ..AuthUserChangePasswordRequest::default()
        };
        change(&service, user_change_password, &request).await.unwrap();
        assert_eq!(service.log_in_with_token(origin, &token), Err(errors::INVALID_AUTH_TOKEN));
        log_in(&service, "new").await.unwrap();
    });
}

#[test]
fn nobody_can_log_in_with_an_empty_password() {
    block_on(async {
        let (service, _test) = start();
        change(&service, user_add, &new_user("ann", "")).await.unwrap();
        assert_eq!(log_in(&service, "").await, Err(errors::AUTH_FAILED));
        let options = Some(UserAddOptions { no_password: true });
        let request = AuthUserAddRequest { options, ..new_user("ben", "ignored") };
        change(&service, user_add, &request).await.unwrap();
        let schema = service.store.catalog.schema();
        assert!(schema.access.roles["ben"].verifiers.is_empty());
    });
}

#[test]
fn a_new_permission_replaces_the_one_on_the_same_keys() {
    block_on(async {
        let (service, _test) = start();
        change(&service, role_add, &AuthRoleAddRequest { name: "r".into() }).await.unwrap();
        let permissions = async || {
            let request = AuthRoleGetRequest { role: "r".into() };
            call::<AuthRoleGetResponse>(&service, role_get, &request).await.unwrap().perm
        };
        let others = [permission(Type::Write, "b", ""), permission(Type::Read, "c", "\0")];
        for other in others.clone() {
            grant(&service, other).await.unwrap();
        }
        for perm_type in [Type::Readwrite, Type::Read, Type::Write] {
            let changed = permission(perm_type, "a", "d");
            grant(&service, changed.clone()).await.unwrap();
            assert_eq!(permissions().await, [&[changed][..], &others].concat());
        }
        let keys = |key: &'static str, range_end: &'static str| AuthRoleRevokePermissionRequest {
            role: "r".into(),
            key: key.into(),
            range_end: range_end.into(),
        };
        let refused = change(&service, role_revoke_permission, &keys("a", "")).await;
        assert_eq!(refused, Err(errors::PERMISSION_NOT_GRANTED));
        change(&service, role_revoke_permission, &keys("a", "d")).await.unwrap();
        assert_eq!(permissions().await, others);
        assert_eq!(grant(&service, permission(Type::Read, "b", "a")).await, Err(errors::INVALID_AUTH_MGMT));
    });
}

#[test]
fn the_role_root_makes_a_superuser() {
    block_on(async {
        let (service, _test) = start();
        let is_superuser = |name: &str| service.store.catalog.schema().access.is_superuser(name);
        change(&service, user_add, &new_user("root", "secret")).await.unwrap();
        change(&service, user_add, &new_user("ann", "")).await.unwrap();
        change(&service, role_add, &AuthRoleAddRequest { name: "root".into() }).await.unwrap();
        grant_to(&service, "root", permission(Type::Read, "a", "")).await.unwrap();
        for user in ["root", "root", "ann"] {
            change(&service, user_grant_role, &membership(user, "root")).await.unwrap();
            assert!(is_superuser(user));
        }
        let roles = call::<AuthRoleListResponse>(&service, role_list, &()).await.unwrap().roles;
        let users = call::<AuthUserListResponse>(&service, user_list, &()).await.unwrap().users;
        assert_eq!((roles, users), (vec!["root".to_owned()], vec!["ann".to_owned(), "root".to_owned()]));

        let revocation =
            |name: &str| AuthUserRevokeRoleRequest { name: name.to_owned(), role: "root".to_owned() };
        change(&service, user_revoke_role, &revocation("ann")).await.unwrap();
        assert!(!is_superuser("ann"));
        for (refused, error) in [("ann", errors::ROLE_NOT_GRANTED), ("root", errors::INVALID_AUTH_MGMT)] {
            assert_eq!(change(&service, user_revoke_role, &revocation(refused)).await, Err(error));
        }
    });
}

#[test]
fn users_and_roles_share_their_names() {
    block_on(async {
        let (service, _test) = start();
        change(&service, user_add, &new_user("ann", "")).await.unwrap();
        let role = |name: &str| AuthRoleAddRequest { name: name.into() };
        change(&service, role_add, &role("r")).await.unwrap();
        assert_eq!(change(&service, user_add, &new_user("r", "")).await, Err(errors::USER_ALREADY_EXIST));
        assert_eq!(change(&service, role_add, &role("ann")).await, Err(errors::ROLE_ALREADY_EXIST));
        for (user, role, error) in
            [("r", "r", errors::USER_NOT_FOUND), ("ann", "ann", errors::ROLE_NOT_FOUND)]
        {
            assert_eq!(change(&service, user_grant_role, &membership(user, role)).await, Err(error));
        }
    });
}

#[test]
fn a_setting_can_demand_logins_for_ever() {
    block_on(async {
        let (service, _test) = start();
        assert_eq!(change(&service, auth_enable, &()).await, Ok(()));
        let error = change(&service, auth_disable, &()).await.unwrap_err();
        let names_setting = error.message.contains("auth.required=false");
        assert!(error.code == Code::FailedPrecondition && names_setting, "{error:?}");
    });
}

/// Calls an operation as a client does, with a token or without.
async fn send(
    service: &Arc<EtcdService>,
    path: &str,
    token: &str,
    request: &impl Message,
) -> Result<Bytes, Status> {
    let mut metadata = HeaderMap::new();
    if !token.is_empty() {
        metadata.insert("token", token.parse().unwrap());
    }
    let call = Call { metadata, timeout: None, client: caller().client };
    service.unary(Operation::find(path).unwrap(), call, request.encode_to_vec().into()).await
}

#[test]
fn clients_must_log_in_while_auth_is_enabled() {
    const RANGE: &str = "/etcdserverpb.KV/Range";
    block_on(async {
        let (service, _test) = test_service();
        let read = RangeRequest { key: "a".into(), ..RangeRequest::default() };
        let enable = async || change(&service, auth_enable, &()).await;
        assert_eq!(enable().await, Err(errors::ROOT_USER_NOT_EXIST));
        change(&service, user_add, &new_user("root", "secret")).await.unwrap();
        assert_eq!(enable().await, Err(errors::ROOT_ROLE_NOT_EXIST));
        change(&service, user_grant_role, &membership("root", "root")).await.unwrap();
        change(&service, user_add, &new_user("ann", "secret")).await.unwrap();
        assert_eq!(log_in(&service, "secret").await, Err(errors::AUTH_NOT_ENABLED));
        assert!(send(&service, RANGE, "", &read).await.is_ok());
        for _ in 0..2 {
            send(&service, "/etcdserverpb.Auth/AuthEnable", "", &()).await.unwrap();
            let status: AuthStatusResponse = call(&service, auth_status, &()).await.unwrap();
            assert!(status.enabled && status.auth_revision > 0);
            // A call that began before is refused, too.
            assert_eq!(service.barrier(&caller()).await, Err(errors::USER_EMPTY));
            for path in [RANGE, "/etcdserverpb.Auth/AuthEnable", "/etcdserverpb.Auth/AuthDisable"] {
                assert_eq!(send(&service, path, "", &()).await, Err(errors::USER_EMPTY.into()));
                assert_eq!(send(&service, path, "wrong", &()).await, Err(errors::INVALID_AUTH_TOKEN.into()));
            }
            let ann = log_in(&service, "secret").await.unwrap();
            assert_eq!(send(&service, RANGE, &ann, &read).await, Err(errors::PERMISSION_DENIED.into()));
            let disable = "/etcdserverpb.Auth/AuthDisable";
            assert_eq!(send(&service, disable, &ann, &()).await, Err(errors::PERMISSION_DENIED.into()));
            let request = AuthenticateRequest { name: "root".into(), password: "secret".into() };
            let root: AuthenticateResponse = call(&service, authenticate, &request).await.unwrap();
            assert!(send(&service, RANGE, &root.token, &read).await.is_ok());
            send(&service, disable, &root.token, &()).await.unwrap();
            // A token that is of no use does no harm.
            assert!(send(&service, RANGE, "wrong", &read).await.is_ok());
        }
    });
}
