//! Tests ZooKeeper sessions on three nodes. Any node serves any client, and the leader alone decides which sessions
//! expire. A client whose node crashes or is cut off continues its session at another node.

use std::{
    io::{Read, Write},
    net::SocketAddr,
    time::{Duration, Instant},
};

use zookeeper::script::requests;

use crate::harness::{
    cluster::{Cluster, LIMIT},
    eventually,
    raw_zookeeper::{RawZooKeeperConnection, connect_as, opcode, read, request},
};

/// Session timeout. A client has a third of this time to connect to another node, even if the machine is busy.
const TIMEOUT: Duration = Duration::from_secs(6);
const EPHEMERAL: i32 = 1;
const NO_NODE: i32 = -101;

/// A client that can continue its session at another node.
struct Client {
    connection: RawZooKeeperConnection,
    session: i64,
    password: [u8; 16],
}

impl Client {
    /// Opens a new session.
    fn new(address: SocketAddr) -> Client {
        Client::connect(address, 0, [0; 16]).expect("a session")
    }

    /// Continues the session at another node. Returns `None` if the session has ended.
    fn go_to(self, address: SocketAddr) -> Option<Client> {
        Client::connect(address, self.session, self.password)
    }

    fn connect(address: SocketAddr, session: i64, password: [u8; 16]) -> Option<Client> {
        let mut stream = RawZooKeeperConnection::silent(address);
        stream.write_all(&connect_as(TIMEOUT.as_millis() as i32, session, &password)).unwrap();
        let response = read(&mut stream).unwrap();
        let session = i64::from_be_bytes(response[8..16].try_into().unwrap());
        let password = response[20..36].try_into().unwrap();
        (session != 0).then_some(Client { connection: RawZooKeeperConnection { stream }, session, password })
    }

    fn create_ephemeral(&mut self, path: &str) {
        let create = requests::create(path, None, &requests::EVERYONE, EPHEMERAL);
        assert_eq!(self.connection.call(1, opcode::CREATE, &create).unwrap().0, 0);
    }

    /// Sends a heartbeat and returns whether the server answers it.
    fn ping(&mut self) -> bool {
        self.connection.stream.write_all(&request(-2, opcode::PING, &[])).is_ok()
            && read(&mut self.connection.stream).is_ok()
    }

    /// Sends only heartbeats for `time`. The connection must stay open.
    fn idle(&mut self, time: Duration) {
        let began = Instant::now();
        while began.elapsed() < time {
            assert!(self.ping(), "the connection was closed after {:?}", began.elapsed());
            std::thread::sleep(TIMEOUT / 4);
        }
    }
}

/// Returns whether a node has a znode.
fn is_there(address: SocketAddr, path: &str) -> bool {
    let (error, _) = RawZooKeeperConnection::open(address)
        .call(1, opcode::GET_DATA, &requests::look(path, false))
        .unwrap();
    assert!(matches!(error, 0 | NO_NODE), "{error}");
    error == 0
}

/// Returns the mode that a node reports, such as `leader`.
fn mode(address: SocketAddr) -> String {
    let mut stream = RawZooKeeperConnection::silent(address);
    stream.write_all(b"srvr").unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    text.lines().find_map(|line| line.strip_prefix("Mode: ")).unwrap_or_default().to_owned()
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn a_session_survives_its_node_and_expires_when_its_client_is_silent() {
    let mut cluster = Cluster::start("sessions", &["a", "b", "c"]);
    let addresses: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.zookeeper()).collect();
    let leader = cluster.leader("zookeeper");
    let (here, there) = ((leader + 1) % 3, (leader + 2) % 3);
    let modes = [leader, here, there].map(|node| mode(addresses[node]));
    assert_eq!(modes, ["leader", "follower", "follower"]);

    // Only the client's own node receives its heartbeats. No node may expire the session.
    let mut client = Client::new(addresses[here]);
    client.create_ephemeral("/held");
    client.idle(TIMEOUT * 2);
    assert!(addresses.iter().all(|address| is_there(*address, "/held")));

    // The client's node crashes, and then the leader.
    cluster.nodes[here].kill();
    let mut client = client.go_to(addresses[leader]).expect("the session continues");
    assert!(is_there(addresses[there], "/held"));
    cluster.nodes[here].restart();
    let addresses: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.zookeeper()).collect();
    client.idle(TIMEOUT / 2);
    cluster.nodes[leader].kill();
    let mut client = client.go_to(addresses[there]).expect("the session continues");
    client.idle(TIMEOUT * 2);
    assert!(is_there(addresses[here], "/held"));
    cluster.nodes[leader].restart();
    cluster.settle();

    // A node that is cut off disconnects its clients before the others may expire their sessions.
    let isolated = there;
    let others: Vec<usize> = (0..3).filter(|node| *node != isolated).collect();
    let addresses: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.zookeeper()).collect();
    assert!(client.ping());
    let cut = Instant::now();
    cluster.proxy_network.part(&[isolated], &others);
    while client.ping() {
        std::thread::sleep(Duration::from_millis(100));
        assert!(
            cut.elapsed() < TIMEOUT,
            "the node that is cut off still serves the session after its timeout"
        );
    }
    let client = client.go_to(addresses[others[0]]);
    let client = client.unwrap_or_else(|| panic!("the session had ended {:?} after the cut", cut.elapsed()));
    assert!(is_there(addresses[others[1]], "/held"));
    cluster.proxy_network.heal();

    // Without heartbeats, the session expires after its timeout and not earlier.
    let silent = Instant::now();
    eventually("the session ends", LIMIT, || (!is_there(addresses[others[1]], "/held")).then_some(()));
    assert!(silent.elapsed() + Duration::from_millis(100) > TIMEOUT, "after {:?}", silent.elapsed());
    assert!(client.go_to(addresses[others[0]]).is_none());
}
