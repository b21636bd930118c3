//! Tests with requests that wait for the disk or for other nodes: other clients are served meanwhile, and the order of
//! requests is kept.
#![allow(clippy::unwrap_used)]

use super::{MemoryState, TestServer, client::*};
use crate::{Settings, wire::request::opcode};

/// A server that keeps no znodes in memory, on a disk whose reads the test controls.
struct Slow {
    server: TestServer,
    disk: MemoryState,
}

impl Slow {
    fn new() -> Slow {
        let disk = MemoryState::default().cold();
        let settings = Settings { cache_bytes: 0, ..Settings::default() };
        Slow { server: TestServer::after(settings, disk.same(), &[]), disk }
    }

    fn client(&self) -> Client {
        let mut client = Client::connect(&self.server, 10_000, SessionCredentials::default());
        assert_eq!(client.receive(), ["connected timeout=10000"]);
        client
    }

    /// Runs the background reads, and passes the client's unread requests to the connection handler, as the
    /// connection's task would do.
    fn read(&self, client: &mut Client) {
        let mut idle = 0;
        while idle < 2 {
            idle = if self.disk.run_one() { 0 } else { idle + 1 };
            if client.holds_back() {
                client.feed();
            }
        }
    }
}

#[test]
fn requests_that_wait_for_the_disk_keep_their_order() {
    let slow = Slow::new();
    let mut client = slow.client();
    client.request(opcode::CREATE, &create("/a", Some(b"1"), &EVERYONE, 0));
    client.request(opcode::CREATE, &create("/a/b", Some(b"2"), &EVERYONE, 0));
    // After this transaction, the server knows that the new znodes are in the state store, and drops them from memory.
    client.request(opcode::DELETE, &versioned("/none", -1));
    client.receive();
    slow.disk.hold();
    client.request(opcode::GET_DATA, &look("/a", false));
    client.request(opcode::SET_DATA, &set_data("/a", Some(b"changed"), -1));
    client.request(opcode::GET_DATA, &look("/a", false));
    client.request(opcode::GET_CHILDREN, &look("/a", true));
    client.request(opcode::GET_ALL_CHILDREN_NUMBER, &text("/"));
    client.request(opcode::DELETE, &versioned("/a/b", -1));
    client.request(opcode::EXISTS, &look("/a/b", false));
    assert_eq!(client.receive(), [""; 0], "the first request waits for the disk");
    slow.read(&mut client);
    let received: Vec<String> = client.receive();
    let short: Vec<&str> = received.iter().map(|line| line.split(" (").next().unwrap()).collect();
    assert_eq!(
        short,
        [
            "4: \"1\"",
            "5: ",
            "6: \"changed\"",
            "7: [b] zxid=5",
            "8: 5 zxid=5",
            "event children /a zxid=6",
            "9: ok zxid=6",
            "10: error -101 zxid=6"
        ],
        "{received:?}"
    );
}

#[test]
fn creating_a_znode_reads_the_store_once() {
    let disk = MemoryState::default();
    let create_znodes = |server: &TestServer, paths: &[&str]| {
        let mut client = Client::connect(server, 10_000, SessionCredentials::default());
        client.receive();
        for path in paths {
            client.request(opcode::CREATE, &create(path, None, &EVERYONE, 0));
        }
        client.receive()
    };
    let restarted = || TestServer::after(Settings::default(), disk.same(), &[]);
    assert_eq!(create_znodes(&restarted(), &["/a", "/not-in-memory"]).len(), 2);
    let restarted = restarted();
    create_znodes(&restarted, &["/a/b"]);
    let before = disk.reads().0;
    assert_eq!(create_znodes(&restarted, &["/a/c", "/a/c"]).len(), 2);
    assert_eq!(disk.reads().0 - before, 1, "/a is in memory, and the first create looks for /a/c");
}

/// Later writes of the client may already be proposed when a read has to wait for the disk.
#[test]
fn a_waiting_read_does_not_show_later_writes() {
    for reads in [
        &[(opcode::GET_DATA, look("/a", false))][..],
        &[(opcode::GET_ALL_CHILDREN_NUMBER, text("/")), (opcode::EXISTS, look("/behind", false))],
    ] {
        let slow = Slow::new();
        let mut client = slow.client();
        client.request(opcode::CREATE, &create("/a", Some(b"1"), &EVERYONE, 0));
        client.request(opcode::DELETE, &versioned("/none", -1));
        client.receive();
        slow.server.machine.hold();
        client.request(opcode::CREATE, &create("/before", None, &EVERYONE, 0));
        reads.iter().for_each(|(code, record)| client.request(*code, record));
        client.request(opcode::CREATE, &create("/behind", None, &EVERYONE, 0));
        slow.disk.hold();
        slow.server.machine.release();
        slow.read(&mut client);
        // The client fails if a zxid is lower than an earlier one.
        let received = client.receive();
        assert_eq!(received.len(), 2 + reads.len(), "{received:?}");
        assert!(received[reads.len()].ends_with(" zxid=4"), "{received:?}");
        assert_eq!(received.last().unwrap().split_once(": ").unwrap().1, "/behind zxid=5");
    }
}

/// With several nodes, a barrier may complete later than the next write.
#[test]
fn a_read_completes_before_the_next_write_even_without_its_barrier() {
    let server = TestServer::new(Settings::default());
    let mut client = Client::connect(&server, 10_000, SessionCredentials::default());
    client.request(opcode::CREATE, &create("/a", Some(b"old"), &EVERYONE, 0));
    client.receive();
    server.machine.hold_barriers();
    let look = look("/a", false);
    client.request(opcode::GET_DATA, &look);
    assert_eq!(client.receive(), [""; 0], "the barrier is not completed");
    server.machine.hold();
    client.request(opcode::SET_DATA, &set_data("/a", Some(b"new"), -1));
    client.request(opcode::GET_DATA, &look);
    server.machine.release();
    let received = client.receive();
    assert!(
        received.len() == 2 && received[0].contains("\"old\"") && received[0].ends_with(" zxid=2"),
        "{received:?}"
    );
    server.machine.release_barriers();
    let received = client.receive();
    assert!(received.len() == 1 && received[0].contains("\"new\""), "{received:?}");
}

#[test]
fn other_clients_are_served_while_one_waits_for_the_disk() {
    let slow = Slow::new();
    let (mut one, mut other) = (slow.client(), slow.client());
    one.request(opcode::CREATE, &create("/a", None, &EVERYONE, 0));
    other.request(opcode::CREATE, &create("/b", None, &EVERYONE, 0));
    one.request(opcode::GET_DATA, &look("/a", false));
    slow.disk.hold();
    one.receive();
    one.request(opcode::GET_DATA, &look("/zookeeper/config", false));
    assert_eq!(one.receive(), [""; 0]);
    other.receive();
    other.request(opcode::PING, &[]);
    other.request(opcode::GET_DATA, &look("/b", false));
    let received = other.receive();
    assert!(received[0].starts_with("-2:") && received[1].starts_with("3:"), "{received:?}");
    slow.read(&mut one);
    assert_eq!(one.receive().len(), 1);
}

#[test]
fn requests_behind_a_waiting_one_are_dropped_when_the_connection_ends() {
    let slow = Slow::new();
    let mut client = slow.client();
    client.request(opcode::CREATE, &create("/a", None, &EVERYONE, 1));
    client.request(opcode::SYNC, &look("/", false));
    slow.disk.hold();
    client.request(opcode::GET_DATA, &look("/zookeeper", false));
    client.request(opcode::SET_DATA, &set_data("/a", None, -1));
    drop(client);
    while slow.disk.run_one() {}
    assert_eq!(
        slow.server.server_state().lock().replica.zxid,
        2,
        "the setData behind the read was not accepted"
    );
}

#[test]
fn a_waiting_write_is_not_proposed_after_the_session_has_moved() {
    let slow = Slow::new();
    let mut client = slow.client();
    client.request(opcode::CREATE, &create("/a", None, &EVERYONE, 0));
    client.request(opcode::DELETE, &versioned("/none", -1));
    client.receive();
    slow.disk.hold();
    client.request(opcode::SET_DATA, &set_data("/a", Some(b"late"), -1));
    let mut again = Client::connect(&slow.server, 10_000, client.script_client.session_credentials);
    slow.read(&mut again);
    assert_eq!(again.receive(), ["connected timeout=10000"]);
    again.request(opcode::GET_DATA, &look("/a", false));
    slow.read(&mut again);
    assert!(again.receive()[0].contains("version=0"), "the last write of the old connection was rejected");
}

/// All clients have to wait while an entry is applied. So the znodes that the entry needs must be loaded before.
#[test]
fn applying_a_write_never_waits_for_quota_znodes() {
    let slow = Slow::new();
    let mut client = slow.client();
    let limits = Some(&b"count=10,bytes=100"[..]);
    for (path, data) in [
        ("/a", None),
        ("/a/b", Some(&b"1"[..])),
        ("/zookeeper/quota/a", None),
        ("/zookeeper/quota/a/zookeeper_limits", limits),
        ("/zookeeper/quota/a/zookeeper_stats", None),
    ] {
        client.request(opcode::CREATE, &create(path, data, &EVERYONE, 0));
    }
    slow.read(&mut client);
    client.receive();
    let before = slow.server.machine.waits();
    for (code, record) in [
        (opcode::SET_DATA, set_data("/a/b", Some(b"22"), -1)),
        (opcode::CREATE, create("/a/s-", Some(b"333"), &EVERYONE, 2)),
        (opcode::CREATE, create("/a/c", Some(b"4444"), &EVERYONE, 0)),
        (opcode::DELETE, versioned("/a/b", -1)),
        (opcode::SET_ACL, set_acl("/a/c", &EVERYONE, -1)),
    ] {
        // After these transactions, the server knows that the changed znodes are in the state store, and drops them
        // from memory.
        client.request(opcode::DELETE, &versioned("/none", -1));
        client.request(opcode::DELETE, &versioned("/none", -1));
        slow.read(&mut client);
        client.request(code, &record);
        slow.read(&mut client);
        assert_eq!(slow.server.machine.waits(), before, "opcode {code}");
    }
    let received = client.receive();
    assert!(received.iter().skip(2).step_by(3).all(|line| !line.contains("error")), "{received:?}");
    client.request(opcode::GET_DATA, &look("/zookeeper/quota/a/zookeeper_stats", false));
    slow.read(&mut client);
    assert!(client.receive()[0].contains("\"count=3,bytes=7\""));
}
