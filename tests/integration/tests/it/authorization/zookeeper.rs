//! Tests every operation of ZooKeeper.

use std::{
    io::Read,
    net::SocketAddr,
    time::{Duration, Instant},
};

use zookeeper::script::requests;

use super::{assert_complete, source};
use crate::harness::{
    Server, assert_in_time,
    raw_zookeeper::{RawZooKeeperConnection, opcode},
    users::{ADMIN, PASSWORD, operate},
};

// Error codes.
const NO_AUTH: i32 = -102;
const NOT_LOGGED_IN: i32 = -124;

/// Time within which a client is disconnected after it has lost a permission.
const REVOCATION_LIMIT: Duration = Duration::from_secs(5);

/// The permission that an operation needs on a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Needed {
    Read,
    Write,
    /// Permission on another znode than the one in the request.
    Other,
    Nothing,
}

/// Every operation, with a request for the znode PATH. The highest zxid means that the client has missed no event.
const OPERATIONS: [(&str, &str, Needed); 25] = [
    ("create", "create PATH/a", Needed::Write),
    ("create2", "create2 PATH/b", Needed::Write),
    ("createContainer", "create2 PATH/c mode=container", Needed::Write),
    ("createTTL", "create2 PATH/d ttl=100000", Needed::Write),
    ("delete", "delete PATH/none", Needed::Write),
    ("setData", "set PATH data=x", Needed::Write),
    ("setACL", "setacl PATH", Needed::Write),
    ("multi", "multi set PATH data=y", Needed::Write),
    ("reconfig", "reconfig", Needed::Other),
    ("exists", "exists PATH", Needed::Read),
    ("getData", "get PATH", Needed::Read),
    ("getACL", "getacl PATH", Needed::Read),
    ("getChildren", "children PATH", Needed::Read),
    ("getChildren2", "children2 PATH", Needed::Read),
    ("getAllChildrenNumber", "count PATH", Needed::Read),
    ("getEphemerals", "ephemerals PATH", Needed::Read),
    ("multiRead", "multiread get PATH; children PATH", Needed::Read),
    ("sync", "sync PATH", Needed::Read),
    ("addWatch", "addwatch PATH mode=recursive", Needed::Read),
    ("checkWatches", "checkwatches PATH", Needed::Read),
    ("removeWatches", "removewatches PATH", Needed::Read),
    ("setWatches", "setwatches zxid=9223372036854775807 data=PATH", Needed::Read),
    ("setWatches2", "setwatches2 zxid=9223372036854775807 recursive=PATH", Needed::Read),
    ("whoAmI", "whoami", Needed::Nothing),
    ("closeSession", "close", Needed::Nothing),
];

/// Encodes the request of an operation for the znode `path`.
fn encode(command: &str, path: &str) -> requests::EncodedRequest {
    let parent = format!("{}/", path.trim_end_matches('/'));
    requests::request(&command.replace("PATH/", &parent).replace("PATH", path))
}

/// Opens a session and logs in with the scheme `digest`.
fn log_in(address: SocketAddr, name: &str) -> RawZooKeeperConnection {
    let mut client = RawZooKeeperConnection::open(address);
    let credentials = format!("{name}:{PASSWORD}");
    let (code, _) = client.call(1, opcode::AUTH, &requests::auth("digest", Some(&&*credentials))).unwrap();
    assert_eq!(code, 0);
    client
}

/// Sends every operation for the znode `path`, and checks that exactly those are refused that need other permissions
/// than `granted`.
fn walk(client: &mut RawZooKeeperConnection, path: &str, granted: Option<Needed>) {
    for (name, command, needed) in OPERATIONS {
        let (opcode, record) = encode(command, path);
        let (code, _) = client.call(2, opcode, &record).unwrap();
        let is_allowed = needed == Needed::Nothing || Some(needed) == granted;
        assert_eq!(code != NO_AUTH, is_allowed, "{name} on {path} with {granted:?}: {code}");
    }
}

#[test]
fn every_operation_is_listed() {
    let table = source("protocols/zookeeper/src/ops.rs", "static OPERATIONS", "\n];");
    let names = table.split("name: \"").skip(1).filter_map(|rest| rest.split('"').next());
    assert_complete(OPERATIONS.iter().map(|(name, ..)| *name), &names.map(str::to_owned).collect());
}

#[test]
fn no_operation_is_accepted_without_a_login() {
    let server = Server::start_with_users("walk-zk-anonymous");
    let operations = OPERATIONS.map(|(name, command, _)| (name, encode(command, "/")));
    for (name, (opcode, record)) in operations.into_iter().chain([("ping", (opcode::PING, Vec::new()))]) {
        let mut client = RawZooKeeperConnection::open(server.zookeeper());
        assert_eq!(client.call(1, opcode, &record).unwrap().0, NOT_LOGGED_IN, "{name}");
        assert_eq!(client.stream.read(&mut [0]).unwrap(), 0, "the connection is closed");
    }
}

#[test]
fn a_permission_on_one_znode_opens_nothing_else() {
    let server = Server::start_with_users("walk-zk");
    let address = server.zookeeper();
    let mut admin = log_in(address, ADMIN);
    for path in ["/mine", "/mine-too"] {
        let (opcode, record) = encode("create PATH data=x", path);
        assert_eq!(admin.call(2, opcode, &record).unwrap().0, 0);
    }
    operate(&server, &["user", "add", "ann"]);
    walk(&mut log_in(address, "ann"), "/mine", None);
    for (permission, granted) in [("read", Needed::Read), ("write", Needed::Write)] {
        operate(&server, &["grant", "ann", permission, "znodes:/mine"]);
        walk(&mut log_in(address, "ann"), "/mine", Some(granted));
        for other in ["/", "/mine-too", "/zookeeper"] {
            walk(&mut log_in(address, "ann"), other, None);
        }
        let mut client = log_in(address, "ann");
        operate(&server, &["revoke", "ann", permission, "znodes:/mine"]);
        assert_is_disconnected(&mut client);
        walk(&mut log_in(address, "ann"), "/mine", None);
    }
    let mut client = log_in(address, "ann");
    operate(&server, &["user", "drop", "ann"]);
    assert_is_disconnected(&mut client);
}

/// Checks that the server closes the connection of a client that has lost a permission, and refuses its requests until
/// then.
fn assert_is_disconnected(client: &mut RawZooKeeperConnection) {
    let revoked = Instant::now();
    let (opcode, record) = encode("get PATH", "/mine");
    while let Ok((code, _)) = client.call(3, opcode, &record) {
        assert!([NO_AUTH, NOT_LOGGED_IN].contains(&code), "{code}");
        assert_in_time("the connection is closed", revoked, REVOCATION_LIMIT);
        std::thread::sleep(Duration::from_millis(10));
    }
}
