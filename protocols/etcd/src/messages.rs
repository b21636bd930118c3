//! Protocol Buffers messages of etcd's API, version 3.7, and of gRPC's health service.
//!
//! The list below has the syntax of etcd's .proto files. Names in Rust are those that `prost-build` would generate. If
//! a .proto file spells a name differently, its spelling follows in quotes. Each message becomes a struct, which
//! [`prost`] encodes and decodes, and a descriptor for the translation to and from [JSON](protocol_common::protobuf_json).

#[macro_use]
mod macros;
mod nested;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use protocol_common::protobuf_json::{Described, FieldType, JsonStyle, Kind, MessageType, type_of};

use self::{compare::TargetUnion, request_op::Request, response_op::Response, watch_request::RequestUnion};

pub use self::nested::{
    AlarmType, alarm_request, compare, downgrade_request, event, health_check_response, permission,
    range_request, request_op, response_op, watch_create_request, watch_request,
};

/// Decodes a message, and encodes it again.
#[cfg(any(test, feature = "fuzzing"))]
fn reencode<M: prost::Message + Default>(message: &[u8]) -> Result<Vec<u8>, prost::DecodeError> {
    M::decode(message).map(|message| message.encode_to_vec())
}

messages! {
    ResponseHeader {
        uint64 cluster_id = 1;
        uint64 member_id = 2;
        int64 revision = 3;
        uint64 raft_term = 4;
    }

    // Keys.

    KeyValue {
        bytes key = 1;
        int64 create_revision = 2;
        int64 mod_revision = 3;
        int64 version = 4;
        bytes value = 5;
        int64 lease = 6;
    }
    Event {
        enum(event::EventType) r#type "type" = 1;
        KeyValue kv = 2;
        KeyValue prev_kv = 3;
    }
    RangeRequest {
        bytes key = 1;
        bytes range_end = 2;
        int64 limit = 3;
        int64 revision = 4;
        enum(range_request::SortOrder) sort_order = 5;
        enum(range_request::SortTarget) sort_target = 6;
        bool serializable = 7;
        bool keys_only = 8;
        bool count_only = 9;
        int64 min_mod_revision = 10;
        int64 max_mod_revision = 11;
        int64 min_create_revision = 12;
        int64 max_create_revision = 13;
    }
    RangeResponse {
        ResponseHeader header = 1;
        repeated KeyValue kvs = 2;
        bool more = 3;
        int64 count = 4;
    }
    RangeStreamResponse {
        RangeResponse range_response = 1;
    }
    PutRequest {
        bytes key = 1;
        bytes value = 2;
        int64 lease = 3;
        bool prev_kv = 4;
        bool ignore_value = 5;
        bool ignore_lease = 6;
    }
    PutResponse {
        ResponseHeader header = 1;
        KeyValue prev_kv = 2;
    }
    DeleteRangeRequest {
        bytes key = 1;
        bytes range_end = 2;
        bool prev_kv = 3;
    }
    DeleteRangeResponse {
        ResponseHeader header = 1;
        int64 deleted = 2;
        repeated KeyValue prev_kvs = 3;
    }
    RequestOp {
        oneof(Request: 1, 2, 3, 4) request;
    }
    ResponseOp {
        oneof(Response: 1, 2, 3, 4) response;
    }
    Compare {
        enum(compare::CompareResult) result = 1;
        enum(compare::CompareTarget) target = 2;
        bytes key = 3;
        oneof(TargetUnion: 4, 5, 6, 7, 8) target_union;
        bytes range_end = 64;
    }
    TxnRequest {
        repeated Compare compare = 1;
        repeated RequestOp success = 2;
        repeated RequestOp failure = 3;
    }
    TxnResponse {
        ResponseHeader header = 1;
        bool succeeded = 2;
        repeated ResponseOp responses = 3;
    }
    CompactionRequest {
        int64 revision = 1;
        bool physical = 2;
    }
    CompactionResponse { ResponseHeader header = 1; }

    // Watches.

    WatchRequest {
        oneof(RequestUnion: 1, 2, 3) request_union;
    }
    WatchCreateRequest {
        bytes key = 1;
        bytes range_end = 2;
        int64 start_revision = 3;
        bool progress_notify = 4;
        repeated enum(watch_create_request::FilterType) filters = 5;
        bool prev_kv = 6;
        int64 watch_id = 7;
        bool fragment = 8;
    }
    WatchCancelRequest { int64 watch_id = 1; }
    WatchProgressRequest {}
    WatchResponse {
        ResponseHeader header = 1;
        int64 watch_id = 2;
        bool created = 3;
        bool canceled = 4;
        int64 compact_revision = 5;
        string cancel_reason = 6;
        bool fragment = 7;
        repeated Event events = 11;
    }

    // Leases.

    LeaseGrantRequest {
        int64 ttl "TTL" = 1;
        int64 id "ID" = 2;
    }
    LeaseGrantResponse {
        ResponseHeader header = 1;
        int64 id "ID" = 2;
        int64 ttl "TTL" = 3;
        string error = 4;
    }
    LeaseRevokeRequest { int64 id "ID" = 1; }
    LeaseRevokeResponse { ResponseHeader header = 1; }
    LeaseKeepAliveRequest { int64 id "ID" = 1; }
    LeaseKeepAliveResponse {
        ResponseHeader header = 1;
        int64 id "ID" = 2;
        int64 ttl "TTL" = 3;
    }
    LeaseTimeToLiveRequest {
        int64 id "ID" = 1;
        bool keys = 2;
    }
    LeaseTimeToLiveResponse {
        ResponseHeader header = 1;
        int64 id "ID" = 2;
        int64 ttl "TTL" = 3;
        int64 granted_ttl "grantedTTL" = 4;
        repeated bytes keys = 5;
    }
    LeaseLeasesRequest {}
    LeaseStatus { int64 id "ID" = 1; }
    LeaseLeasesResponse {
        ResponseHeader header = 1;
        repeated LeaseStatus leases = 2;
    }

    // Members of the cluster.

    Member {
        uint64 id "ID" = 1;
        string name = 2;
        repeated string peer_ur_ls "peerURLs" = 3;
        repeated string client_ur_ls "clientURLs" = 4;
        bool is_learner "isLearner" = 5;
    }
    MemberAddRequest {
        repeated string peer_ur_ls "peerURLs" = 1;
        bool is_learner "isLearner" = 2;
    }
    MemberAddResponse {
        ResponseHeader header = 1;
        Member member = 2;
        repeated Member members = 3;
    }
    MemberRemoveRequest { uint64 id "ID" = 1; }
    MemberRemoveResponse {
        ResponseHeader header = 1;
        repeated Member members = 2;
    }
    MemberUpdateRequest {
        uint64 id "ID" = 1;
        repeated string peer_ur_ls "peerURLs" = 2;
    }
    MemberUpdateResponse {
        ResponseHeader header = 1;
        repeated Member members = 2;
    }
    MemberListRequest { bool linearizable = 1; }
    MemberListResponse {
        ResponseHeader header = 1;
        repeated Member members = 2;
    }
    MemberPromoteRequest { uint64 id "ID" = 1; }
    MemberPromoteResponse {
        ResponseHeader header = 1;
        repeated Member members = 2;
    }

    // Maintenance.

    AlarmRequest {
        enum(alarm_request::AlarmAction) action = 1;
        uint64 member_id "memberID" = 2;
        enum(AlarmType) alarm = 3;
    }
    AlarmMember {
        uint64 member_id "memberID" = 1;
        enum(AlarmType) alarm = 2;
    }
    AlarmResponse {
        ResponseHeader header = 1;
        repeated AlarmMember alarms = 2;
    }
    StatusRequest {}
    StatusResponse {
        ResponseHeader header = 1;
        string version = 2;
        int64 db_size "dbSize" = 3;
        uint64 leader = 4;
        uint64 raft_index "raftIndex" = 5;
        uint64 raft_term "raftTerm" = 6;
        uint64 raft_applied_index "raftAppliedIndex" = 7;
        repeated string errors = 8;
        int64 db_size_in_use "dbSizeInUse" = 9;
        bool is_learner "isLearner" = 10;
        string storage_version "storageVersion" = 11;
        int64 db_size_quota "dbSizeQuota" = 12;
        DowngradeInfo downgrade_info "downgradeInfo" = 13;
    }
    DowngradeInfo {
        bool enabled = 1;
        string target_version "targetVersion" = 2;
    }
    DefragmentRequest {}
    DefragmentResponse { ResponseHeader header = 1; }
    HashRequest {}
    HashResponse {
        ResponseHeader header = 1;
        uint32 hash = 2;
    }
    HashKvRequest { int64 revision = 1; }
    HashKvResponse {
        ResponseHeader header = 1;
        uint32 hash = 2;
        int64 compact_revision = 3;
        int64 hash_revision = 4;
    }
    SnapshotRequest {}
    SnapshotResponse {
        ResponseHeader header = 1;
        uint64 remaining_bytes = 2;
        bytes blob = 3;
        string version = 4;
    }
    MoveLeaderRequest { uint64 target_id "targetID" = 1; }
    MoveLeaderResponse { ResponseHeader header = 1; }
    DowngradeRequest {
        enum(downgrade_request::DowngradeAction) action = 1;
        string version = 2;
    }
    DowngradeResponse {
        ResponseHeader header = 1;
        string version = 2;
    }

    // Users and roles.

    Permission {
        enum(permission::Type) perm_type "permType" = 1;
        bytes key = 2;
        bytes range_end = 3;
    }
    UserAddOptions { bool no_password = 1; }
    AuthEnableRequest {}
    AuthEnableResponse { ResponseHeader header = 1; }
    AuthDisableRequest {}
    AuthDisableResponse { ResponseHeader header = 1; }
    AuthStatusRequest {}
    AuthStatusResponse {
        ResponseHeader header = 1;
        bool enabled = 2;
        uint64 auth_revision "authRevision" = 3;
    }
    AuthenticateRequest {
        string name = 1;
        string password = 2;
    }
    AuthenticateResponse {
        ResponseHeader header = 1;
        string token = 2;
    }
    AuthUserAddRequest {
        string name = 1;
        string password = 2;
        UserAddOptions options = 3;
        string hashed_password "hashedPassword" = 4;
    }
    AuthUserAddResponse { ResponseHeader header = 1; }
    AuthUserGetRequest { string name = 1; }
    AuthUserGetResponse {
        ResponseHeader header = 1;
        repeated string roles = 2;
    }
    AuthUserListRequest {}
    AuthUserListResponse {
        ResponseHeader header = 1;
        repeated string users = 2;
    }
    AuthUserDeleteRequest { string name = 1; }
    AuthUserDeleteResponse { ResponseHeader header = 1; }
    AuthUserChangePasswordRequest {
        string name = 1;
        string password = 2;
        string hashed_password "hashedPassword" = 3;
    }
    AuthUserChangePasswordResponse { ResponseHeader header = 1; }
    AuthUserGrantRoleRequest {
        string user = 1;
        string role = 2;
    }
    AuthUserGrantRoleResponse { ResponseHeader header = 1; }
    AuthUserRevokeRoleRequest {
        string name = 1;
        string role = 2;
    }
    AuthUserRevokeRoleResponse { ResponseHeader header = 1; }
    AuthRoleAddRequest { string name = 1; }
    AuthRoleAddResponse { ResponseHeader header = 1; }
    AuthRoleGetRequest { string role = 1; }
    AuthRoleGetResponse {
        ResponseHeader header = 1;
        repeated Permission perm = 2;
    }
    AuthRoleListRequest {}
    AuthRoleListResponse {
        ResponseHeader header = 1;
        repeated string roles = 2;
    }
    AuthRoleDeleteRequest { string role = 1; }
    AuthRoleDeleteResponse { ResponseHeader header = 1; }
    AuthRoleGrantPermissionRequest {
        string name = 1;
        Permission perm = 2;
    }
    AuthRoleGrantPermissionResponse { ResponseHeader header = 1; }
    AuthRoleRevokePermissionRequest {
        string role = 1;
        bytes key = 2;
        bytes range_end = 3;
    }
    AuthRoleRevokePermissionResponse { ResponseHeader header = 1; }

    // Locks.

    LockRequest {
        bytes name = 1;
        int64 lease = 2;
    }
    LockResponse {
        ResponseHeader header = 1;
        bytes key = 2;
    }
    UnlockRequest { bytes key = 1; }
    UnlockResponse { ResponseHeader header = 1; }

    // Elections.

    LeaderKey {
        bytes name = 1;
        bytes key = 2;
        int64 rev = 3;
        int64 lease = 4;
    }
    CampaignRequest {
        bytes name = 1;
        int64 lease = 2;
        bytes value = 3;
    }
    CampaignResponse {
        ResponseHeader header = 1;
        LeaderKey leader = 2;
    }
    ProclaimRequest {
        LeaderKey leader = 1;
        bytes value = 2;
    }
    ProclaimResponse { ResponseHeader header = 1; }
    LeaderRequest { bytes name = 1; }
    LeaderResponse {
        ResponseHeader header = 1;
        KeyValue kv = 2;
    }
    ResignRequest { LeaderKey leader = 1; }
    ResignResponse { ResponseHeader header = 1; }

    // Health of a server, in gRPC's package `grpc.health.v1`.

    HealthCheckRequest { string service = 1; }
    HealthCheckResponse { enum(health_check_response::ServingStatus) status = 1; }
}
