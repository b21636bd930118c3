//! Tests every operation of etcd, through the JSON gateway. Operations that only gRPC has are listed, but not sent.

use std::{
    io::{BufRead, BufReader, Write},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use super::{assert_complete, source};
use crate::harness::{
    Server, http,
    raw_cql::RawCqlConnection,
    users::{ADMIN, PASSWORD, operate},
};

/// The permission that an operation needs on the keys that the request names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Needed {
    Read,
    Change,
    /// Both, or the rights of a superuser.
    More,
    Nothing,
}

use Needed::{Change, More, Nothing, Read};

/// Every operation, with its path and a request. KEY is a key in FOLDER and attached to the lease LEASE. The operations
/// that detach it are the last ones.
const OPERATIONS: &[(&str, &str, &str, Needed)] = &[
    ("KV/Range", "kv/range", r#"{"key": "KEY"}"#, Read),
    ("KV/RangeStream", "", "", Read),
    ("KV/Put", "kv/put", r#"{"key": "KEY", "ignore_lease": true}"#, Change),
    ("KV/Txn", "kv/txn", r#"{"success": [{"request_put": {"key": "KEY", "ignore_lease": true}}]}"#, Change),
    ("KV/Compact", "kv/compaction", r#"{"revision": 2}"#, More),
    ("Watch/Watch", "watch", r#"{"create_request": {"key": "KEY"}}"#, Read),
    ("Lease/LeaseGrant", "lease/grant", r#"{"TTL": 60}"#, Nothing),
    ("Lease/LeaseKeepAlive", "lease/keepalive", r#"{"ID": LEASE}"#, Change),
    ("Lease/LeaseTimeToLive", "lease/timetolive", r#"{"ID": LEASE, "keys": true}"#, Read),
    ("Lease/LeaseLeases", "lease/leases", "", More),
    ("Cluster/MemberList", "cluster/member/list", "", Nothing),
    ("Cluster/MemberAdd", "cluster/member/add", r#"{"peerURLs": ["http://10.0.0.2:7071"]}"#, More),
    ("Cluster/MemberRemove", "cluster/member/remove", "", More),
    ("Cluster/MemberUpdate", "cluster/member/update", "", More),
    ("Cluster/MemberPromote", "cluster/member/promote", "", More),
    ("Maintenance/Alarm", "maintenance/alarm", r#"{"action": "DEACTIVATE", "alarm": "NOSPACE"}"#, More),
    ("Maintenance/Status", "maintenance/status", "", Nothing),
    ("Maintenance/Defragment", "maintenance/defragment", "", More),
    ("Maintenance/Hash", "maintenance/hash", "", More),
    ("Maintenance/HashKV", "maintenance/hashkv", "", More),
    ("Maintenance/Snapshot", "maintenance/snapshot", "", More),
    ("Maintenance/MoveLeader", "maintenance/transfer-leadership", "", More),
    ("Maintenance/Downgrade", "maintenance/downgrade", "", More),
    ("Auth/AuthEnable", "auth/enable", "", More),
    ("Auth/AuthDisable", "auth/disable", "", More),
    ("Auth/AuthStatus", "auth/status", "", Nothing),
    ("Auth/Authenticate", "auth/authenticate", r#"{"name": "ann", "password": "PASSWORD"}"#, Nothing),
    ("Auth/UserAdd", "auth/user/add", r#"{"name": "ben", "password": "x"}"#, More),
    ("Auth/UserGet", "auth/user/get", r#"{"name": "admin"}"#, More),
    ("Auth/UserList", "auth/user/list", "", More),
    ("Auth/UserDelete", "auth/user/delete", r#"{"name": "admin"}"#, More),
    ("Auth/UserChangePassword", "auth/user/changepw", r#"{"name": "ann", "password": "x"}"#, More),
    ("Auth/UserGrantRole", "auth/user/grant", r#"{"user": "ann", "role": "root"}"#, More),
    ("Auth/UserRevokeRole", "auth/user/revoke", r#"{"name": "admin", "role": "root"}"#, More),
    ("Auth/RoleAdd", "auth/role/add", r#"{"name": "staff"}"#, More),
    ("Auth/RoleGet", "auth/role/get", r#"{"role": "root"}"#, More),
    ("Auth/RoleList", "auth/role/list", "", More),
    ("Auth/RoleDelete", "auth/role/delete", r#"{"role": "staff"}"#, More),
    ("Auth/RoleGrantPermission", "auth/role/grant", r#"{"name": "ann", "perm": {"key": "KEY"}}"#, More),
    ("Auth/RoleRevokePermission", "auth/role/revoke", r#"{"role": "ann", "key": "KEY"}"#, More),
    ("Lock/Lock", "lock/lock", r#"{"name": "FOLDER"}"#, More),
    ("Election/Campaign", "election/campaign", r#"{"name": "FOLDER"}"#, More),
    ("Election/Proclaim", "election/proclaim", r#"{"leader": {"key": "KEY"}}"#, More),
    ("Election/Leader", "election/leader", r#"{"name": "FOLDER"}"#, Read),
    ("Election/Observe", "election/observe", r#"{"name": "FOLDER"}"#, Read),
    ("Election/Resign", "election/resign", r#"{"leader": {"key": "KEY"}}"#, More),
    ("Health/Check", "", "", Nothing),
    ("Health/Watch", "", "", Nothing),
    ("KV/DeleteRange", "kv/deleterange", r#"{"key": "KEY"}"#, Change),
    ("Lock/Unlock", "lock/unlock", r#"{"key": "KEY"}"#, Change),
    ("Lease/LeaseRevoke", "lease/revoke", r#"{"ID": LEASE}"#, Change),
];

/// A folder, a key in it, and the key's lease, as they are written in JSON.
struct Keys {
    folder: &'static str,
    key: &'static str,
    lease: &'static str,
}

/// The folder `/mine` with the key `/mine/key`.
const MINE: Keys = Keys { folder: "L21pbmU=", key: "L21pbmUva2V5", lease: "7" };
/// The folder `/else` with the key `/else/key`.
const OTHER: Keys = Keys { folder: "L2Vsc2U=", key: "L2Vsc2Uva2V5", lease: "8" };

/// Sends a request with a token, and returns the first line of JSON in the response.
fn call(address: SocketAddr, token: Option<&str>, path: &str, request: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    let token = token.map(|token| format!("Authorization: {token}\r\n")).unwrap_or_default();
    let length = request.len();
    let head = format!("POST /v3/{path} HTTP/1.1\r\nHost: {address}\r\n{token}Connection: close\r\n");
    stream.write_all(format!("{head}Content-Length: {length}\r\n\r\n{request}").as_bytes()).unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    lines.find(|line| line.starts_with('{')).unwrap_or_default()
}

/// Returns the token of a user.
fn log_in(address: SocketAddr, name: &str) -> String {
    let request = format!(r#"{{"name": "{name}", "password": "{PASSWORD}"}}"#);
    let answer = call(address, None, "auth/authenticate", &request);
    let answer: serde_json::Value = serde_json::from_str(&answer).unwrap();
    answer["token"].as_str().unwrap_or_else(|| panic!("{answer}")).to_owned()
}

/// Sends every operation that JSON has. Returns the names, each with the response and the permission that is needed.
fn send_all(
    address: SocketAddr,
    token: Option<&str>,
    keys: &Keys,
) -> impl Iterator<Item = (&'static str, String, Needed)> {
    let Keys { folder, key, lease } = *keys;
    let token = token.map(str::to_owned);
    let operations = OPERATIONS.iter().filter(|(_, path, ..)| !path.is_empty());
    operations.map(move |(name, path, request, needed)| {
        let request = request.replace("KEY", key).replace("FOLDER", folder).replace("LEASE", lease);
        let answer = call(address, token.as_deref(), path, &request.replace("PASSWORD", PASSWORD));
        (*name, answer, *needed)
    })
}

#[test]
fn every_operation_is_listed() {
    let table = source("protocols/etcd/src/operations.rs", "\noperations! {\n", "\n}\n");
    let paths = table.split('"').filter(|text| text.starts_with('/'));
    let names = paths.filter_map(|path| Some(path.rsplit_once('.')?.1.to_owned()));
    assert_complete(OPERATIONS.iter().map(|(name, ..)| *name), &names.collect());
}

/// Sends every operation without a login. The user `ann` must exist.
fn assert_login_is_needed(server: &Server) {
    for (name, answer, _) in send_all(server.etcd(), None, &MINE) {
        let is_open = ["Auth/AuthStatus", "Auth/Authenticate"].contains(&name);
        assert_eq!(!answer.contains("etcdserver: user name is empty"), is_open, "{name}: {answer}");
    }
    assert_eq!(http::get(server.etcd(), "/metrics").unwrap().0, 403);
}

#[test]
fn no_operation_is_accepted_without_a_login() {
    let server = Server::start_with_users("walk-etcd-anonymous");
    operate(&server, &["user", "add", "ann"]);
    assert_login_is_needed(&server);
}

#[test]
fn auth_enable_closes_all_ports_until_auth_disable() {
    let mut server = Server::start("walk-etcd-enabled");
    let user = |name| format!(r#"{{"name": "{name}", "password": "{PASSWORD}"}}"#);
    for (path, request) in [
        ("auth/user/add", user("ann")),
        ("auth/user/add", user("root")),
        ("auth/user/grant", r#"{"user": "root", "role": "root"}"#.to_owned()),
        ("auth/enable", String::new()),
    ] {
        let answer = call(server.etcd(), None, path, &request);
        assert!(answer.contains("header"), "{path}: {answer}");
    }
    assert_login_is_needed(&server);
    server.kill();
    server.restart();
    assert_login_is_needed(&server);
    assert_eq!(http::get(server.http(), "/access").unwrap().0, 401);
    RawCqlConnection::without_login(server.cql());
    RawCqlConnection::log_in(server.cql(), "root", PASSWORD).unwrap();

    let root = log_in(server.etcd(), "root");
    assert!(call(server.etcd(), Some(&root), "auth/disable", "").contains("header"));
    assert!(call(server.etcd(), None, "kv/range", r#"{"key": "YQ=="}"#).contains("header"));
    RawCqlConnection::open(server.cql()).must("SELECT * FROM system_auth.roles");
}

#[test]
fn the_keys_of_a_lease_outlive_the_user_who_has_asked_for_it() {
    let server = Server::start_with_users("walk-etcd-lease");
    operate(&server, &["user", "add", "ann"]);
    let [admin, ann] = [ADMIN, "ann"].map(|name| log_in(server.etcd(), name));
    let ask = |token: &str, path: &str, request: &str| call(server.etcd(), Some(token), path, request);
    assert!(ask(&ann, "lease/grant", r#"{"ID": 7, "TTL": 600}"#).contains("TTL"));
    assert!(ask(&admin, "kv/put", r#"{"key": "YQ==", "lease": 7}"#).contains("header"));
    operate(&server, &["user", "drop", "ann"]);

    // This is longer than the interval in which nodes look for dropped users.
    std::thread::sleep(Duration::from_millis(1200));
    assert!(ask(&admin, "kv/range", r#"{"key": "YQ=="}"#).contains(r#""lease":"7""#));
}

#[test]
fn a_permission_on_some_keys_opens_nothing_else() {
    let server = Server::start_with_users("walk-etcd");
    let address = server.etcd();
    operate(&server, &["user", "add", "ann"]);
    let (admin, ann) = (log_in(address, ADMIN), log_in(address, "ann"));
    let walk = |keys: &Keys, granted: Option<Needed>| {
        let Keys { key, lease, .. } = keys;
        // The lease may still exist.
        call(address, Some(&admin), "lease/grant", &format!(r#"{{"ID": {lease}, "TTL": 600}}"#));
        let put = format!(r#"{{"key": "{key}", "lease": {lease}}}"#);
        assert!(call(address, Some(&admin), "kv/put", &put).contains("header"));
        for (name, answer, needed) in send_all(address, Some(&ann), keys) {
            let is_allowed = needed == Nothing || Some(needed) == granted;
            let is_denied = answer.contains("etcdserver: permission denied");
            assert_eq!(is_denied, !is_allowed, "{name} with {granted:?}: {answer}");
        }
    };
    walk(&OTHER, None);
    walk(&MINE, None);
    for (permission, granted) in [("read", Read), ("write", Change)] {
        operate(&server, &["grant", "ann", permission, "keys:/mine/*"]);
        walk(&MINE, Some(granted));
        walk(&OTHER, None);
        operate(&server, &["revoke", "ann", permission, "keys:/mine/*"]);
        walk(&MINE, None);
    }
}
