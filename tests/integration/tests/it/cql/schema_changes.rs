//! Tests schema changes through a node that has missed earlier ones, because it was cut off or paused. Such a node must
//! get the current schema first, or report an error.

use std::time::{Duration, Instant};

use crate::{
    cql::replicated_tables::{ask, create_keyspace, start, wait_until_healthy},
    harness::{
        Server, assert_in_time,
        cluster::{Cluster, LIMIT},
        eventually,
        raw_cql::{ONE, OVERLOADED, RawCqlConnection},
        signal,
    },
};

/// Time limit for an error. Drivers wait ten seconds for an answer.
const ERROR_LIMIT: Duration = Duration::from_secs(8);

/// Executes a schema change. Returns the error code if it fails.
fn change(node: &Server, text: &str) -> Result<(), i32> {
    let answer = RawCqlConnection::start(node.cql(), LIMIT).unwrap().query(text).unwrap();
    answer.error().map_or(Ok(()), |(code, message)| {
        println!("{text}: error {code:#x}: {message}");
        Err(code)
    })
}

/// Makes changes through the other nodes that node `missing` does not get. One of the nodes may have to become the
/// leader first, and an earlier attempt may have had an effect that its client was not told.
fn change_without(missing: usize, cluster: &Cluster, table: &str) {
    let other = &cluster.nodes[(missing + 1) % 3];
    eventually("the others drop a column", LIMIT, || {
        change(other, &format!("ALTER TABLE s.kept DROP IF EXISTS {table}")).ok()
    });
    eventually("the others drop a table", LIMIT, || {
        change(other, &format!("DROP TABLE IF EXISTS s.{table}")).ok()
    });
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_node_that_was_away_changes_the_schema_only_after_it_has_the_latest_one() {
    let cluster = start("schema-changes");
    let first = &cluster.nodes[0];
    change(first, &create_keyspace("s")).unwrap();
    change(first, "CREATE TABLE s.kept (id int PRIMARY KEY, cut int, paused int)").unwrap();
    for table in ["cut", "paused"] {
        change(first, &format!("CREATE TABLE s.{table} (id int PRIMARY KEY)")).unwrap();
    }

    let cut_off = cluster.leader("catalog");
    let others = [(cut_off + 1) % 3, (cut_off + 2) % 3];
    cluster.proxy_network.part(&[cut_off], &others);
    change_without(cut_off, &cluster, "cut");
    let create = |table| format!("CREATE TABLE IF NOT EXISTS s.{table} (id int PRIMARY KEY)");
    let add = |column| format!("ALTER TABLE s.kept ADD {column} int");
    for statement in [create("cut"), add("cut"), "CREATE ROLE IF NOT EXISTS r".to_owned()] {
        let began = Instant::now();
        assert_eq!(change(&cluster.nodes[cut_off], &statement), Err(OVERLOADED), "{statement}");
        assert_in_time(&statement, began, ERROR_LIMIT);
    }
    cluster.proxy_network.heal();
    let returned = &cluster.nodes[cut_off];
    let added = eventually("the node that was cut off has the current schema", LIMIT, || {
        Some(change(returned, &add("cut"))).filter(|outcome| *outcome != Err(OVERLOADED))
    });
    added.unwrap();
    change(returned, &create("cut")).unwrap();
    wait_until_healthy(&cluster);

    let paused = cluster.leader("catalog");
    signal(cluster.nodes[paused].pid(), "STOP");
    change_without(paused, &cluster, "paused");
    signal(cluster.nodes[paused].pid(), "CONT");
    change(&cluster.nodes[paused], &create("paused")).unwrap();
    change(&cluster.nodes[paused], &add("paused")).unwrap();

    for node in &cluster.nodes {
        ask(node, ONE, "INSERT INTO s.kept (id, cut, paused) VALUES (1, 1, 1)").unwrap();
        ask(node, ONE, "INSERT INTO s.cut (id) VALUES (1)").unwrap();
        ask(node, ONE, "INSERT INTO s.paused (id) VALUES (1)").unwrap();
    }
}
