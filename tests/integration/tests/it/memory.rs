//! Tests the memory budget. Tables and znodes may be much larger than the budget, but the data that state machines keep
//! in memory may not. Requests that would add to this data are rejected with the protocol's overload error, and the
//! other protocols continue.

use std::{slice, time::Duration};

use serde_json::json;
use zookeeper_client::{Acls, Client, CreateMode, Error};

use crate::{
    harness::{
        Server, ServerOptions,
        cluster::LIMIT,
        probes::{Probes, SMALL, client_protocols},
        raw_cql::RawCqlConnection,
        users::operate,
    },
    need_python,
    zookeeper::rust::client,
};

const BUDGET_BYTES: u64 = 16 << 20;

fn small(name: &str) -> ServerOptions {
    ServerOptions::new(name).config(&format!("[memory]\nbudget_bytes = {BUDGET_BYTES}\n"))
}

/// Number of rows, each of 10 kB. Together, these rows are five times as large as the budget.
const ROWS: u64 = 8_000;

fn value(n: u64) -> String {
    format!("{n:0>10000}")
}

fn check(connection: &mut RawCqlConnection) {
    for n in (0..ROWS).step_by(997).chain([ROWS - 1]) {
        let answer = connection.must(&format!("SELECT v FROM filled.t WHERE id = {n}"));
        let value = value(n);
        assert!(answer.body.windows(value.len()).any(|part| part == value.as_bytes()), "row {n}");
    }
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn tables_may_be_larger_than_memory() {
    let mut server = small("memory-cql").start();
    let mut connection = RawCqlConnection::open(server.cql());
    connection.must(
        "CREATE KEYSPACE filled WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    );
    connection.must("CREATE TABLE filled.t (id bigint PRIMARY KEY, v text)");
    for n in 0..ROWS {
        connection.must(&format!("INSERT INTO filled.t (id, v) VALUES ({n}, '{}')", value(n)));
    }
    check(&mut connection);
    let limit = 3 * BUDGET_BYTES;
    assert!(
        server.resident_bytes() < limit,
        "{} bytes resident, at most {limit} expected",
        server.resident_bytes()
    );

    server.kill();
    server.restart();
    let mut conn = RawCqlConnection::open(server.cql());
    check(&mut conn);
    assert!(
        server.resident_bytes() < limit,
        "{} bytes resident, at most {limit} expected",
        server.resident_bytes()
    );
    conn.must("DROP TABLE filled.t");
    conn.must("CREATE TABLE filled.t (id bigint PRIMARY KEY, v text)");
    conn.must("INSERT INTO filled.t (id, v) VALUES (1, 'begun anew')");
}

/// Number of znodes, each of 100 kB. Together, these znodes are five times as large as the budget.
const ZNODES: u64 = 800;

fn data(n: u64) -> Vec<u8> {
    vec![n as u8; 100_000]
}

async fn check_znodes(server: &Server) {
    let client = client(server, Duration::from_secs(30)).await;
    for n in (0..ZNODES).step_by(97).chain([ZNODES - 1, 0]) {
        assert!(client.get_data(&format!("/big/n{n}")).await.unwrap().0 == data(n), "znode {n}");
    }
    assert_eq!(client.list_children("/big").await.unwrap().len() as u64, ZNODES);
}

#[tokio::test]
#[ignore = "cargo xtask test --long clients"]
async fn znodes_may_be_larger_than_memory() {
    let mut server = small("memory-znodes").start();
    let writer = client(&server, Duration::from_secs(30)).await;
    let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
    writer.create("/big", b"", &options).await.unwrap();
    for n in 0..ZNODES {
        // The server rejects writes while it cannot flush memtables as fast as they are filled.
        while let Err(error) = writer.create(&format!("/big/n{n}"), &data(n), &options).await {
            assert_ne!(error, Error::ConnectionLoss, "a rejected request gets an answer");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
    check_znodes(&server).await;
    let limit = 4 * BUDGET_BYTES;
    assert!(
        server.resident_bytes() < limit,
        "{} bytes resident, at most {limit} expected",
        server.resident_bytes()
    );
    drop(writer);
    server.kill();
    server.restart();
    check_znodes(&server).await;
    assert!(
        server.resident_bytes() < limit,
        "{} bytes resident, at most {limit} expected",
        server.resident_bytes()
    );
}

/// The state machine keeps the names of all ephemeral znodes in memory, to delete them at the end of their session.
#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn ephemeral_znodes_beyond_the_budget_are_rejected_and_the_session_continues() {
    let mut server = small("memory-zk").start();
    let client = client(&server, Duration::from_secs(30)).await;
    let options = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
    let path = |n: usize| format!("/{n:0>20000}");
    let mut made = 0;
    let rejection = loop {
        match client.create(&path(made), b"", &options).await {
            Ok(_) => made += 1,
            Err(error) => break error,
        }
        assert!(made < 1_000, "20 MB fit into a budget of {BUDGET_BYTES} bytes");
    };
    assert!(made as u64 * 20_000 > BUDGET_BYTES / 8, "only {made} znodes fit into the budget");
    assert_ne!(rejection, Error::ConnectionLoss, "a rejected request gets an answer");
    assert!(server.runs());
    for n in 0..made / 2 {
        client.delete(&path(n), None).await.unwrap();
    }
    assert_eq!(client.get_data(&path(made - 1)).await.unwrap().0, b"");
    client.create("/small", b"fits again", &options).await.unwrap();
}

/// Returns a long path. The state machine keeps the paths of all containers in memory, also after a restart.
fn container_path(number: usize) -> String {
    format!("/{number:0>20000}")
}

/// Creates containers with numbers from `first` on, until the server refuses them for good. Returns the next number.
async fn fill_with_containers(client: &Client, first: usize) -> usize {
    let options = CreateMode::Container.with_acls(Acls::anyone_all());
    let (mut next, mut refusals) = (first, 0);
    // Full memtables cause refusals too, but only until they are flushed.
    while refusals < 20 {
        match client.create(&container_path(next), b"", &options).await {
            Ok(_) => (next, refusals) = (next + 1, 0),
            Err(error) => {
                assert_eq!(error, Error::Throttled);
                refusals += 1;
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
        assert!((next - first) as u64 * 20_000 < BUDGET_BYTES / 2, "ZooKeeper has taken half of the budget");
    }
    next
}

/// Checks that the probes can write without any error, and that the operator can add a user with a grant.
fn check_others(server: &Server, probes: &mut Probes, user: &str) {
    probes.run(json!(["forget_delays"]));
    probes.start_writing(SMALL);
    operate(server, &["user", "add", user]);
    operate(server, &["grant", user, "all", "keyspaces"]);
    probes.run(json!(["check_delays", LIMIT.as_secs_f64(), "zookeeper"]));
    probes.stop_writing();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "cargo xtask test --long clients"]
async fn a_protocol_that_has_used_up_its_share_leaves_room_for_the_others_and_the_operator() {
    need_python!();
    let mut server = small("memory-shares").start();
    let filler = client(&server, Duration::from_secs(40)).await;
    let count = fill_with_containers(&filler, 0).await;

    let others: Vec<_> = client_protocols().into_iter().filter(|name| name != "zookeeper").collect();
    let mut probes = Probes::start(&others, slice::from_ref(&server), None);
    probes.write_megabytes(1);
    check_others(&server, &mut probes, "before");

    server.kill();
    server.restart();
    while filler.check_stat("/").await == Err(Error::ConnectionLoss) {}
    // The restart has emptied the cache of znodes, which counts in the share.
    let count = fill_with_containers(&filler, count).await;
    probes.connect([&server]);
    check_others(&server, &mut probes, "after");
    probes.check();

    for number in 0..count {
        filler.delete(&container_path(number), None).await.unwrap();
    }
    assert!(fill_with_containers(&filler, count).await > count, "deletions have freed no memory");
}
