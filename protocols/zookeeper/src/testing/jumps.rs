//! Tests the jump of the zxid in a cluster that was restored or forked.
#![allow(clippy::unwrap_used)]

use std::time::Duration;

use api::{Cluster, Restoration};
use protocol_common::{ProtocolHost, ProtocolServer, ShutdownTrigger};
use runtime::{task::JoinHandle, time::timeout};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{client::*, *};
use crate::{
    transaction::{Transaction, TransactionKind},
    wire::request::opcode,
};

const BILLION: i64 = 1_000_000_000;

/// Applies a jump for a restore point at the time of the server's clock. Returns the zxid after the jump.
fn jump(server: &TestServer, restoration: u64, distance: u64) -> i64 {
    let transaction_kind = TransactionKind::JumpAhead { restoration, distance };
    let entry = Transaction::plain(server.server_state().wall_ms(), 0, transaction_kind);
    server.machine.replay(entry.encode().into());
    server.server_state().lock().replica.zxid
}

/// Starts another server from the durable state of `server`.
fn copy_of(server: &TestServer) -> TestServer {
    TestServer::after(Settings::default(), server.machine.state(), &[])
}

fn connect(server: &TestServer, session_credentials: SessionCredentials) -> (Client, Vec<String>) {
    let mut client = Client::connect(server, 10_000, session_credentials);
    let received = client.receive();
    (client, received)
}

/// Opens a session that creates an ephemeral znode.
fn owner_of(server: &TestServer, path: &str) -> Client {
    let (mut client, _) = connect(server, SessionCredentials::default());
    client.request(opcode::CREATE, &create(path, None, &EVERYONE, 1));
    client.receive();
    client
}

fn exists(server: &TestServer, path: &str) -> bool {
    let tree = &mut server.server_state().lock().replica.tree;
    tree.set_read_tier(api::ReadTier::Disk);
    tree.find(path).unwrap().is_some()
}

#[test]
fn the_zxid_jumps_once_for_each_restoration() {
    let server = TestServer::new(Settings::default());
    assert_eq!(jump(&server, 0, 100), 101);
    assert_eq!(jump(&server, 0, 200), 101);
    let restarted = copy_of(&server);
    assert_eq!(jump(&restarted, 0, 200), 101);
    assert_eq!(jump(&restarted, 1, 200), 302);
    let highest = jump(&restarted, 2, u64::MAX);

    let restarted = copy_of(&restarted);
    owner_of(&restarted, "/a");
    let replica = &restarted.server_state().lock().replica;
    assert_eq!(replica.zxid, highest + 2);
    let lost = [0, 1, 100, 101, 102, 301, 302].map(|zxid| replica.lost_zxids.contains(zxid));
    assert_eq!(lost, [false, true, true, false, true, true, false]);
}

#[test]
fn a_session_continues_unless_its_client_has_seen_lost_changes() {
    let old = TestServer::new(Settings::default());
    let (idle, mut active) = (owner_of(&old, "/idle"), owner_of(&old, "/active"));
    let new = copy_of(&old);
    active.request(opcode::CREATE, &create("/lock", None, &EVERYONE, 1));
    active.receive();
    let late = owner_of(&old, "/late");
    jump(&new, 9, BILLION as u64);

    let (_idle, received) = connect(&new, idle.script_client.session_credentials);
    assert_eq!(received, ["connected timeout=10000"]);
    let credentials = active.script_client.session_credentials;
    let (_, expired) = connect(&new, SessionCredentials { password: [0; 16], ..credentials });
    assert_eq!(expired.len(), 2, "a response, and the end of the connection: {expired:?}");
    assert!(exists(&new, "/active"), "only the owner ends a session");
    assert_eq!(connect(&new, credentials).1, expired);
    assert_eq!(connect(&new, late.script_client.session_credentials).1, expired);
    assert!(exists(&copy_of(&new), "/idle") && !exists(&copy_of(&new), "/active"));
}

#[test]
fn watches_from_lost_changes_are_triggered() {
    let server = TestServer::new(Settings::default());
    let _owner = owner_of(&server, "/a");
    jump(&server, 9, BILLION as u64);
    for (last_zxid, events) in [(2, 0), (3, 2)] {
        let (mut client, received) = connect(&server, SessionCredentials { last_zxid, ..Default::default() });
        assert_eq!(received, ["connected timeout=10000"]);
        client.request(opcode::SET_WATCHES, &set_watches(last_zxid, &["/a", "/missing", "/"]));
        let received = client.receive();
        assert_eq!(received.len(), events + 1, "{received:?}");
    }
}

#[test]
fn new_session_ids_follow_those_of_the_old_cluster() {
    let old = TestServer::new(Settings::default());
    let new = copy_of(&old);
    // The clock of the new cluster is ten minutes behind.
    old.clock.advance(Duration::from_secs(600));
    jump(&new, 9, BILLION as u64);
    let id = |server| owner_of(server, "/a").script_client.session_credentials.session;
    assert!(id(&copy_of(&new)) > id(&old));
}

/// A server with a socket, in a cluster that was restored from a point of 7 microseconds ago.
struct RestoredNode {
    group: Arc<TestGroup>,
    address: std::net::SocketAddr,
    shutdown: ShutdownTrigger,
    tasks: [JoinHandle<()>; 2],
}

impl RestoredNode {
    /// Starts a node that knows no leader.
    async fn start(state: MemoryState) -> RestoredNode {
        let clock = Clock::simulated(1007);
        let (machine, server) = crate::serve::create(Settings::default(), clock.clone(), Entropy::seeded(1));
        let group = TestGroup::new(machine, state);
        group.set_leader(None);
        let cluster =
            Cluster { restoration: Some(Restoration { id: 9, point_us: 1000 }), ..Cluster::default() };
        let store = store_of(&group, Authorizer::allow_all(), Arc::new(RoleCatalog::new(cluster)));
        let authenticator = Authenticator::new(&store, clock, &Entropy::seeded(2));
        let host = ProtocolHost { store, authenticator, metrics: Arc::new(String::new) };
        let listener = runtime::net::listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let (server, address) = (Arc::new(server), listener.local_addr().unwrap());
        let (shutdown, signal) = protocol_common::shutdown();
        let background = server.clone().run_background(host.clone(), signal.clone());
        let tasks = [background, server.serve(listener, host, signal)].map(runtime::task::spawn);
        RestoredNode { group, address, shutdown, tasks }
    }

    async fn status(&self) -> String {
        let (mut stream, mut status) = (runtime::net::connect(self.address).await.unwrap(), String::new());
        stream.write_all(b"srvr").await.unwrap();
        stream.read_to_string(&mut status).await.unwrap();
        status
    }
}

#[test]
fn clients_wait_for_the_jump_but_not_after_a_restart() {
    runtime::task::runtime(1).unwrap().block_on(async {
        let node = RestoredNode::start(MemoryState::default()).await;
        assert!(timeout(Duration::from_millis(100), node.status()).await.is_none());
        node.group.set_leader(Some(TestGroup::LOCAL));
        let zxid = format!("Zxid: {:#x}\n", BILLION + 8);
        assert!(node.status().await.contains(&zxid));
        assert!(RestoredNode::start(node.group.state()).await.status().await.contains(&zxid));
    });
}

#[test]
fn waiting_for_the_jump_ends_at_shutdown() {
    runtime::task::runtime(1).unwrap().block_on(async {
        let node = RestoredNode::start(MemoryState::default()).await;
        runtime::time::sleep(Duration::from_millis(10)).await;
        node.shutdown.trigger();
        for task in node.tasks {
            task.await.unwrap();
        }
    });
}
