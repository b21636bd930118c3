//! Tests what CQL clients learn of the nodes of a cluster, and that no request fails when all nodes are restarted in
//! turn. After a stop of all nodes, the first one must not wait long for the others.

use std::{
    io::Write,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use scylla::client::session::Session;
use tokio::task::JoinSet;

use crate::{
    cql::rust::{run, session},
    harness::{
        Program, Server, assert_in_time,
        cluster::{Cluster, LIMIT},
        eventually, java,
        ports::free_address,
        raw_cql::{READY, REGISTER, RawCqlConnection, frame},
        root,
    },
    need_python,
};

/// Connects to `node` and subscribes to the events of nodes that go up or down.
fn subscribe(node: &Server) -> RawCqlConnection {
    let mut connection = RawCqlConnection::open(node.cql());
    let body = [&[0, 1, 0, 13][..], b"STATUS_CHANGE"].concat();
    connection.0.write_all(&frame(1, REGISTER, &body)).unwrap();
    assert_eq!(connection.recv().unwrap().opcode, READY);
    connection
}

/// Waits for the event that the node at `address` has this status. Other events are ignored.
fn expect_status(connection: &mut RawCqlConnection, status: &str, address: SocketAddr) {
    let IpAddr::V4(ip) = address.ip() else { panic!("the nodes have IPv4 addresses") };
    let mut body = b"\0\x0dSTATUS_CHANGE\0".to_vec();
    body.push(status.len() as u8);
    body.extend(status.as_bytes());
    body.push(4);
    body.extend(ip.octets());
    body.extend(u32::from(address.port()).to_be_bytes());
    while connection.recv().unwrap().body != body {}
}

#[test]
#[ignore = "cargo xtask test --more"]
fn clients_learn_that_a_node_stops_while_it_still_serves_them() {
    let mut cluster = Cluster::start("node-events", &["a", "b", "c"]);
    let [node, other, ..] = &mut cluster.nodes[..] else { panic!("there are three nodes") };
    let address = node.cql();
    let mut subscriber = subscribe(other);
    let mut client = RawCqlConnection::open(address);
    thread::scope(|scope| {
        let stopping = scope.spawn(|| node.stop("TERM"));
        expect_status(&mut subscriber, "DOWN", address);
        client.must("SELECT key FROM system.local");
        assert!(stopping.join().unwrap().success());
    });
    cluster.nodes[0].restart();
    expect_status(&mut subscriber, "UP", address);
    RawCqlConnection::open(address).must("SELECT key FROM system.local");
}

/// Restarts all nodes, one after the other. After each restart, waits until `clients` use all nodes again. None of
/// their requests may fail.
fn restart_in_turn(cluster: &mut Cluster, mut clients: Program) {
    clients.expect("busy", LIMIT);
    for node in 0..3 {
        assert!(cluster.nodes[node].stop("TERM").success());
        cluster.nodes[node].restart();
        cluster.settle();
        clients.tell("restarted");
        clients.expect("served", LIMIT);
    }
    println!("{:?}", clients.close_input());
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_request_fails_when_all_nodes_are_restarted_in_turn() {
    need_python!();
    let mut cluster = Cluster::start("node-restarts", &["a", "b", "c"]);
    let clients = Program::start(&cluster.nodes[0], "cql/restarts.py", &[]);
    restart_in_turn(&mut cluster, clients);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_request_of_the_java_driver_fails_when_all_nodes_are_restarted_in_turn() {
    let Some(jars) = java::jars() else { return };
    let mut cluster = Cluster::start("node-restarts-java", &["a", "b", "c"]);
    let mut command = java::java(&jars);
    let program = root().join("tests/integration/java/CqlRestarts.java");
    command.arg(program).arg(cluster.nodes[0].cql().to_string());
    restart_in_turn(&mut cluster, Program::start_command("CqlRestarts.java", command));
}

/// Writes rows and reads them again, until `is_over`. Returns the number of rows. No request may fail.
async fn use_rows(cql: Arc<Session>, first: i64, is_over: Arc<AtomicBool>) -> i64 {
    let mut insert = cql.prepare("INSERT INTO restarts.t (id, v) VALUES (?, ?)").await.unwrap();
    let mut select = cql.prepare("SELECT v FROM restarts.t WHERE id = ?").await.unwrap();
    // Otherwise, the driver does not repeat a request whose connection has ended.
    insert.set_is_idempotent(true);
    select.set_is_idempotent(true);
    let mut id = first;
    while !is_over.load(Ordering::Relaxed) {
        tokio::time::sleep(Duration::from_millis(2)).await;
        cql.execute_unpaged(&insert, (id, id)).await.unwrap();
        let rows = cql.execute_unpaged(&select, (id,)).await.unwrap().into_rows_result().unwrap();
        assert_eq!(rows.single_row::<(i64,)>().unwrap().0, id);
        id += 1;
    }
    id - first
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "cargo xtask test --long clusters"]
async fn no_request_of_the_rust_driver_fails_when_all_nodes_are_restarted_in_turn() {
    let mut cluster = Cluster::plan("node-restarts-rust", &["a", "b", "c"]);
    // This driver expects that all nodes have the same port.
    let port = free_address().port();
    for host in 1..=3 {
        cluster.grow(|options| options.listen("cql", &format!("127.0.0.{host}:{port}")));
    }
    cluster.settle();
    let cql = Arc::new(session(&cluster.nodes[0]).await);
    let wait_for_all_nodes = || {
        eventually("the driver is connected to all nodes", LIMIT, || {
            let state = cql.get_cluster_state();
            let connected = state.get_nodes_info().iter().filter(|node| node.is_connected());
            (connected.count() == 3).then_some(())
        });
    };
    wait_for_all_nodes();
    let replication = "{'class': 'SimpleStrategy', 'replication_factor': 3}";
    run(&cql, &format!("CREATE KEYSPACE restarts WITH replication = {replication}")).await;
    run(&cql, "CREATE TABLE restarts.t (id bigint PRIMARY KEY, v bigint)").await;
    let is_over = Arc::new(AtomicBool::new(false));
    let mut clients = JoinSet::new();
    for client in 0..4 {
        clients.spawn(use_rows(cql.clone(), client * 1_000_000, is_over.clone()));
    }
    for node in 0..3 {
        assert!(cluster.nodes[node].stop("TERM").success());
        cluster.nodes[node].restart();
        cluster.settle();
        wait_for_all_nodes();
    }
    is_over.store(true, Ordering::Relaxed);
    let rows = clients.join_all().await;
    assert!(rows.iter().all(|rows| *rows > 100), "too little load: {rows:?}");
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn a_node_without_a_majority_serves_reads_within_seconds() {
    let mut cluster = Cluster::start("node-alone", &["a", "b", "c"]);
    cluster.nodes.iter_mut().for_each(Server::kill);
    let began = Instant::now();
    cluster.nodes[0].restart();
    RawCqlConnection::open(cluster.nodes[0].cql()).must("SELECT key FROM system.local");
    assert_in_time("the first answer", began, Duration::from_secs(10));
    cluster.nodes[1..].iter_mut().for_each(Server::restart);
    cluster.settle();
}
