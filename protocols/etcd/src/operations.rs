//! Lists all operations of etcd's services, with the function that executes each of them.
//!
//! Everything that depends on the set of operations comes from this table: gRPC, the JSON gateway, the metrics, and the
//! page `docs/etcd/compatibility.md`.

pub(crate) mod auth;
mod cluster;
#[cfg(test)]
mod compatibility;
mod election;
mod health;
mod kv;
mod lease;
mod lock;
pub(crate) mod maintenance;
mod watch;

use std::sync::Arc;

use api::KeyInterval;
use bytes::Bytes;
use prost::Message;
use protocol_common::{
    BoxFuture,
    grpc::{Code, MethodKind, Requests, Responses},
    protobuf_json::{Described, MessageType},
};

use crate::{
    call_counters::CallLabels,
    errors::EtcdError,
    messages,
    service::{Caller, EtcdService},
};

/// An operation that clients can call.
pub(crate) struct Operation {
    /// Path of the method in gRPC.
    pub(crate) path: &'static str,
    /// Paths of the JSON gateway. Empty if only gRPC has the operation.
    pub(crate) gateway: &'static [&'static str],
    pub(crate) request: &'static MessageType,
    pub(crate) response: &'static MessageType,
    pub(crate) handler: Handler,
    /// Remark on the compatibility page: the differences from etcd.
    #[cfg(test)]
    note: &'static str,
}

/// Executes a request that has one response.
pub(crate) type UnaryHandler = fn(Arc<EtcdService>, Caller, Bytes) -> BoxFuture<Result<Bytes, EtcdError>>;

/// Executes an operation that has several responses, and perhaps several requests.
type StreamingHandler = fn(Arc<EtcdService>, Caller, Requests, Responses) -> BoxFuture<Result<(), EtcdError>>;

/// The function that executes an operation.
pub(crate) enum Handler {
    Unary(UnaryHandler),
    Streaming(StreamingHandler),
}

impl Operation {
    /// Returns the operation with a path of gRPC.
    pub(crate) fn find(path: &str) -> Option<&'static Operation> {
        OPERATIONS.iter().find(|operation| operation.path == path)
    }

    /// Returns the name of the operation in metrics: the service without its package, and the method.
    pub(crate) fn name(&self) -> &'static str {
        self.path.rsplit('.').next().unwrap_or(self.path)
    }

    pub(crate) fn method_kind(&self) -> MethodKind {
        match self.handler {
            Handler::Streaming(_) => MethodKind::Streaming,
            Handler::Unary(_) => MethodKind::Unary,
        }
    }

    pub(crate) fn call_labels(&self) -> CallLabels {
        let call_type = match (self.method_kind(), self.name()) {
            (MethodKind::Unary, _) => "unary",
            (MethodKind::Streaming, "Watch/Watch" | "Lease/LeaseKeepAlive") => "bidi_stream",
            (MethodKind::Streaming, _) => "server_stream",
        };
        let waits = call_type != "unary" || matches!(self.name(), "Lock/Lock" | "Election/Campaign");
        CallLabels { path: self.path, name: self.name(), call_type, waits }
    }

    /// Returns whether the caller must have logged in, if the node demands logins.
    pub(crate) fn needs_login(&self) -> bool {
        !matches!(self.name(), "Auth/Authenticate" | "Auth/AuthStatus" | "Health/Check" | "Health/Watch")
    }

    /// Returns whether the operation itself tells the client that it has no valid login. As in etcd, a watch stream
    /// answers each request for a watcher with the reason why there is none.
    pub(crate) fn reports_login_errors(&self) -> bool {
        self.name() == "Watch/Watch"
    }

    /// Returns whether the operation reads or changes keys or leases.
    pub(crate) fn uses_keys(&self) -> bool {
        let services = ["KV/", "Watch/", "Lease/", "Lock/", "Election/"];
        services.iter().any(|service| self.name().starts_with(service))
    }
}

fn decode<M: Message + Default>(request: Bytes) -> Result<M, EtcdError> {
    runtime::panics::inject("etcd decoder");
    let error = |error| EtcdError::new(Code::Internal, format!("the request cannot be decoded: {error}"));
    M::decode(request).map_err(error)
}

/// Receives the only request of an operation that has several responses.
///
/// Discards further messages of a WebSocket. If they waited, the server would not notice that the client has gone.
async fn only_request<M: Message + Default>(mut requests: Requests) -> Result<M, EtcdError> {
    decode(requests.next().await?.unwrap_or_default())
}

/// Returns the keys that a request names. Without `range_end`, it names one key. If `range_end` is a zero byte, the
/// range has no end.
fn key_interval(key: &[u8], range_end: &[u8]) -> KeyInterval {
    match range_end {
        [] => KeyInterval::single(key),
        [0] => KeyInterval { start: key.to_vec(), end: None },
        _ => KeyInterval { start: key.to_vec(), end: Some(range_end.to_vec()) },
    }
}

/// Defines [`OPERATIONS`]. Each row has the path in gRPC, the paths of the gateway, the handler, the types of request
/// and response, and a remark.
macro_rules! operations {
    ($($path:literal [$($gateway:literal)*] $kind:ident($handler:expr)
        $request:ident -> $response:ident, $note:literal;)*) => {
        pub(crate) static OPERATIONS: &[Operation] = &[$(Operation {
            path: $path,
            gateway: &[$($gateway),*],
            request: <messages::$request as Described>::TYPE,
            response: <messages::$response as Described>::TYPE,
            handler: Handler::$kind($handler),
            #[cfg(test)]
            note: $note,
        }),*];
    };
}

operations! {
    "/etcdserverpb.KV/Range" ["/v3/kv/range"] Unary(kv::range)
        RangeRequest -> RangeResponse, "";
    "/etcdserverpb.KV/RangeStream" [] Streaming(kv::range_stream)
        RangeRequest -> RangeStreamResponse, "";
    "/etcdserverpb.KV/Put" ["/v3/kv/put"] Unary(kv::put)
        PutRequest -> PutResponse, "";
    "/etcdserverpb.KV/DeleteRange" ["/v3/kv/deleterange"] Unary(kv::delete_range)
        DeleteRangeRequest -> DeleteRangeResponse, "";
    "/etcdserverpb.KV/Txn" ["/v3/kv/txn"] Unary(kv::txn)
        TxnRequest -> TxnResponse, "";
    "/etcdserverpb.KV/Compact" ["/v3/kv/compaction"] Unary(kv::compact)
        CompactionRequest -> CompactionResponse,
        "the leader also compacts by itself (`etcd.auto_compaction_ms`)";

    "/etcdserverpb.Watch/Watch" ["/v3/watch"] Streaming(watch::watch)
        WatchRequest -> WatchResponse, "a watcher is also cancelled when its user loses the permission";

    "/etcdserverpb.Lease/LeaseGrant" ["/v3/lease/grant"] Unary(lease::lease_grant)
        LeaseGrantRequest -> LeaseGrantResponse, "";
    "/etcdserverpb.Lease/LeaseRevoke" ["/v3/lease/revoke" "/v3/kv/lease/revoke"] Unary(lease::lease_revoke)
        LeaseRevokeRequest -> LeaseRevokeResponse, "";
    "/etcdserverpb.Lease/LeaseKeepAlive" ["/v3/lease/keepalive"] Streaming(lease::lease_keep_alive)
        LeaseKeepAliveRequest -> LeaseKeepAliveResponse, "";
    "/etcdserverpb.Lease/LeaseTimeToLive" ["/v3/lease/timetolive" "/v3/kv/lease/timetolive"]
        Unary(lease::lease_time_to_live)
        LeaseTimeToLiveRequest -> LeaseTimeToLiveResponse, "";
    "/etcdserverpb.Lease/LeaseLeases" ["/v3/lease/leases" "/v3/kv/lease/leases"] Unary(lease::lease_leases)
        LeaseLeasesRequest -> LeaseLeasesResponse, "";

    "/etcdserverpb.Cluster/MemberList" ["/v3/cluster/member/list"] Unary(cluster::member_list)
        MemberListRequest -> MemberListResponse, "the nodes of the store";
    "/etcdserverpb.Cluster/MemberAdd" ["/v3/cluster/member/add"] Unary(cluster::member_add)
        MemberAddRequest -> MemberAddResponse,
        "takes one URL. The node that joins with this address becomes the member";
    "/etcdserverpb.Cluster/MemberRemove" ["/v3/cluster/member/remove"] Unary(cluster::member_remove)
        MemberRemoveRequest -> MemberRemoveResponse,
        "waits until other nodes have the data of a running node. A dead one with tables needs `holdfast forget`";
    "/etcdserverpb.Cluster/MemberUpdate" ["/v3/cluster/member/update"] Unary(cluster::member_update)
        MemberUpdateRequest -> MemberUpdateResponse,
        "has no effect on a running node, which itself announces its address";
    "/etcdserverpb.Cluster/MemberPromote" ["/v3/cluster/member/promote"] Unary(cluster::member_promote)
        MemberPromoteRequest -> MemberPromoteResponse,
        "fails, because a learner stops being one when its node joins";

    "/etcdserverpb.Maintenance/Alarm" ["/v3/maintenance/alarm"] Unary(maintenance::alarm)
        AlarmRequest -> AlarmResponse, "only clients activate alarms";
    "/etcdserverpb.Maintenance/Status" ["/v3/maintenance/status"] Unary(maintenance::status)
        StatusRequest -> StatusResponse, "`dbSize` is an estimate, and there is no quota";
    "/etcdserverpb.Maintenance/Defragment" ["/v3/maintenance/defragment"] Unary(maintenance::defragment)
        DefragmentRequest -> DefragmentResponse, "does nothing, because the store frees space by itself";
    "/etcdserverpb.Maintenance/Hash" ["/v3/maintenance/hash"] Unary(maintenance::hash)
        HashRequest -> HashResponse, "the same hash as HashKV";
    "/etcdserverpb.Maintenance/HashKV" ["/v3/maintenance/hashkv"] Unary(maintenance::hash_kv)
        HashKvRequest -> HashKvResponse, "equal on all nodes, but not equal to the hash of an etcd server";
    "/etcdserverpb.Maintenance/Snapshot" ["/v3/maintenance/snapshot"] Streaming(maintenance::snapshot)
        SnapshotRequest -> SnapshotResponse, "without history, users and roles";
    "/etcdserverpb.Maintenance/MoveLeader" ["/v3/maintenance/transfer-leadership"]
        Unary(maintenance::move_leader)
        MoveLeaderRequest -> MoveLeaderResponse, "";
    "/etcdserverpb.Maintenance/Downgrade" ["/v3/maintenance/downgrade"] Unary(maintenance::downgrade)
        DowngradeRequest -> DowngradeResponse, "there is no version to which the cluster could go back";

    "/etcdserverpb.Auth/AuthEnable" ["/v3/auth/enable"] Unary(auth::auth_enable)
        AuthEnableRequest -> AuthEnableResponse,
        "for the clients of etcd; needs the user `root` with the role `root`";
    "/etcdserverpb.Auth/AuthDisable" ["/v3/auth/disable"] Unary(auth::auth_disable)
        AuthDisableRequest -> AuthDisableResponse,
        "fails if the setting `auth.required` of some node demands logins";
    "/etcdserverpb.Auth/AuthStatus" ["/v3/auth/status"] Unary(auth::auth_status)
        AuthStatusRequest -> AuthStatusResponse, "";
    "/etcdserverpb.Auth/Authenticate" ["/v3/auth/authenticate"] Unary(auth::authenticate)
        AuthenticateRequest -> AuthenticateResponse, "every node accepts the token";
    "/etcdserverpb.Auth/UserAdd" ["/v3/auth/user/add"] Unary(auth::user_add)
        AuthUserAddRequest -> AuthUserAddResponse,
        "users and roles are those of all protocols, and share their names";
    "/etcdserverpb.Auth/UserGet" ["/v3/auth/user/get"] Unary(auth::user_get)
        AuthUserGetRequest -> AuthUserGetResponse, "";
    "/etcdserverpb.Auth/UserList" ["/v3/auth/user/list"] Unary(auth::user_list)
        AuthUserListRequest -> AuthUserListResponse, "";
    "/etcdserverpb.Auth/UserDelete" ["/v3/auth/user/delete"] Unary(auth::user_delete)
        AuthUserDeleteRequest -> AuthUserDeleteResponse, "";
    "/etcdserverpb.Auth/UserChangePassword" ["/v3/auth/user/changepw"] Unary(auth::user_change_password)
        AuthUserChangePasswordRequest -> AuthUserChangePasswordResponse, "";
    "/etcdserverpb.Auth/UserGrantRole" ["/v3/auth/user/grant"] Unary(auth::user_grant_role)
        AuthUserGrantRoleRequest -> AuthUserGrantRoleResponse, "the role `root` makes the user a superuser";
    "/etcdserverpb.Auth/UserRevokeRole" ["/v3/auth/user/revoke"] Unary(auth::user_revoke_role)
        AuthUserRevokeRoleRequest -> AuthUserRevokeRoleResponse, "";
    "/etcdserverpb.Auth/RoleAdd" ["/v3/auth/role/add"] Unary(auth::role_add)
        AuthRoleAddRequest -> AuthRoleAddResponse, "";
    "/etcdserverpb.Auth/RoleGet" ["/v3/auth/role/get"] Unary(auth::role_get)
        AuthRoleGetRequest -> AuthRoleGetResponse, "";
    "/etcdserverpb.Auth/RoleList" ["/v3/auth/role/list"] Unary(auth::role_list)
        AuthRoleListRequest -> AuthRoleListResponse, "";
    "/etcdserverpb.Auth/RoleDelete" ["/v3/auth/role/delete"] Unary(auth::role_delete)
        AuthRoleDeleteRequest -> AuthRoleDeleteResponse, "";
    "/etcdserverpb.Auth/RoleGrantPermission" ["/v3/auth/role/grant"] Unary(auth::role_grant_permission)
        AuthRoleGrantPermissionRequest -> AuthRoleGrantPermissionResponse, "";
    "/etcdserverpb.Auth/RoleRevokePermission" ["/v3/auth/role/revoke"] Unary(auth::role_revoke_permission)
        AuthRoleRevokePermissionRequest -> AuthRoleRevokePermissionResponse, "";

    "/v3lockpb.Lock/Lock" ["/v3/lock/lock"] Unary(lock::lock)
        LockRequest -> LockResponse, "";
    "/v3lockpb.Lock/Unlock" ["/v3/lock/unlock"] Unary(lock::unlock)
        UnlockRequest -> UnlockResponse, "";

    "/v3electionpb.Election/Campaign" ["/v3/election/campaign"] Unary(election::campaign)
        CampaignRequest -> CampaignResponse, "";
    "/v3electionpb.Election/Proclaim" ["/v3/election/proclaim"] Unary(election::proclaim)
        ProclaimRequest -> ProclaimResponse, "";
    "/v3electionpb.Election/Leader" ["/v3/election/leader"] Unary(election::leader)
        LeaderRequest -> LeaderResponse, "";
    "/v3electionpb.Election/Observe" ["/v3/election/observe"] Streaming(election::observe)
        LeaderRequest -> LeaderResponse, "";
    "/v3electionpb.Election/Resign" ["/v3/election/resign"] Unary(election::resign)
        ResignRequest -> ResignResponse, "";

    "/grpc.health.v1.Health/Check" [] Unary(health::check)
        HealthCheckRequest -> HealthCheckResponse, "";
    "/grpc.health.v1.Health/Watch" [] Streaming(health::watch_health)
        HealthCheckRequest -> HealthCheckResponse, "";
}
