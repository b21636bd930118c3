//! Tests changes of the nodes that store tables, while clients use the rows: nodes join, leave and are replaced, and
//! the replication factor changes. At the end, all answers are checked, and all nodes must store the same rows.

use std::{fs, time::Duration};

use serde_json::{Value, json};

use crate::{
    cql::replicated_tables::{ask, start, wait_until_healthy},
    harness::{
        Program, Server,
        cluster::{Cluster, LIMIT, tool},
        eventually, http,
        raw_cql::{ALL, ONE, RawCqlConnection},
    },
    need_python,
    node_outages::row_load::RowLoad,
};

/// Time limit for a change. It usually takes ten seconds.
const CHANGE_LIMIT: Duration = Duration::from_secs(400);
/// Pause of each client between two requests. Other tests need processor time too. On an overloaded machine,
/// requests would time out.
const PAUSE: Duration = Duration::from_millis(100);
/// Interval between two looks at the progress of a change.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Starts three nodes. A fourth one can join later.
fn start_three_of_four(name: &str) -> Cluster {
    let mut cluster = Cluster::plan(name, &["a", "b", "c", "d"]);
    (0..3).for_each(|_| cluster.grow(|launch| launch));
    cluster.settle();
    wait_until_healthy(&cluster);
    cluster
}

/// Waits until a node says that `is_wanted` is true for each keyspace with tables.
fn wait_for_keyspaces(what: &str, node: &Server, is_wanted: impl Fn(&Value) -> bool) {
    eventually(what, CHANGE_LIMIT, || {
        std::thread::sleep(LOOK_EVERY);
        let (_, body) = http::get(node.http(), "/tables").ok()?;
        let response: Value = serde_json::from_str(&body).ok()?;
        // A node that has just started may not know the tables yet.
        let keyspaces = response["keyspaces"].as_array().filter(|keyspaces| !keyspaces.is_empty())?;
        keyspaces.iter().all(&is_wanted).then_some(())
    });
}

/// Waits until the nodes with these ids store the rows of all tables, and no other node has any rows left.
fn wait_for_owners(node: &Server, ids: &[u64]) {
    wait_for_keyspaces("the rows have moved", node, |keyspace| {
        let is_stable = keyspace["stage"].is_null() && keyspace["removing"] == json!([]);
        is_stable && keyspace["owners"] == json!(ids)
    });
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_request_of_a_driver_fails_when_rows_move_to_a_new_node_and_away_from_another() {
    need_python!();
    let mut cluster = start_three_of_four("ring-nodes");
    let rows = RowLoad::start(&cluster, PAUSE);
    let limit = [("HOLDFAST_PROGRAM_LIMIT_S", "1200")];
    let pause_s = PAUSE.as_secs_f32().to_string();
    let mut driver = Program::start_with(&cluster.nodes[0], "cql/restarts.py", &[&pause_s], &limit);
    driver.expect("busy", LIMIT);

    cluster.grow(|launch| launch);
    wait_for_owners(&cluster.nodes[0], &[1, 2, 3, 4]);
    driver.tell("joined");
    driver.expect("served", LIMIT);

    // The clients leave the node first. They would get errors from it as soon as it has left the cluster.
    let (done, output) = tool(&["drain"], cluster.nodes[1].http());
    assert!(done, "{output}");
    let (done, output) = tool(&["decommission", "2"], cluster.nodes[0].http());
    assert!(done && output.contains("rows of outages"), "{output}");
    drop(cluster.nodes.remove(1));
    wait_for_owners(&cluster.nodes[0], &[1, 3, 4]);
    driver.tell("left");
    driver.expect("served", LIMIT);
    println!("{:?}", driver.close_input());
    rows.judge(&cluster);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_node_that_has_lost_its_disk_gets_its_rows_back() {
    let mut cluster = start("ring-lost-disk");
    let rows = RowLoad::start(&cluster, PAUSE);
    cluster.nodes[2].kill();
    let data = cluster.nodes[2].data().to_owned();
    fs::rename(&data, data.with_extension("lost")).unwrap();
    let join = cluster.proxy_network.advertised(1).to_string();
    cluster.nodes[2].set_flag("--join", &join);
    cluster.nodes[2].restart();
    // The node has a new id.
    wait_for_owners(&cluster.nodes[0], &[1, 2, 4]);
    rows.judge(&cluster);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn the_replication_factor_of_a_table_changes_while_it_is_used() {
    let cluster = start("ring-factor");
    let rows = RowLoad::start(&cluster, PAUSE);
    for factor in [1, 3] {
        let replication = format!("{{'class': 'SimpleStrategy', 'replication_factor': {factor}}}");
        let alter = format!("ALTER KEYSPACE outages WITH replication = {replication}");
        ask(&cluster.nodes[0], ONE, &alter).unwrap();
        wait_for_owners(&cluster.nodes[0], &[1, 2, 3]);
        rows.wait_for_answers();
    }
    rows.judge(&cluster);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_row_is_lost_when_nodes_are_killed_while_rows_move() {
    let mut cluster = start_three_of_four("ring-kills");
    let rows = RowLoad::start(&cluster, PAUSE);
    // With these rows and pauses, copying takes a minute or more.
    let mut connection = RawCqlConnection::open(cluster.nodes[0].cql());
    connection.must("CREATE TABLE outages.large (id int PRIMARY KEY, v text)");
    let insert = |id| format!("INSERT INTO outages.large (id, v) VALUES ({id}, '{}')", "v".repeat(150_000));
    (0..100).for_each(|id| {
        eventually("a row is written", LIMIT, || ask(&cluster.nodes[0], ALL, &insert(id)).ok().map(drop))
    });
    let set = |cluster: &Cluster, setting: &str| {
        eventually("the setting changes", LIMIT, || {
            tool(&["settings", setting], cluster.nodes[0].http()).0.then_some(())
        });
    };
    set(&cluster, "tables.move_percent=1");
    cluster.grow(|launch| launch);
    wait_for_keyspaces("some rows are copied", &cluster.nodes[0], |keyspace| {
        keyspace["copied_bytes"].as_u64() > Some(100_000) && keyspace["seconds_left"].is_u64()
    });
    // The copying cannot end without the joining node, so it goes on until this node is back.
    cluster.nodes[3].kill();
    let leader = cluster.leader("catalog");
    for victim in [(leader + 1) % 3, leader] {
        cluster.nodes[victim].kill();
        cluster.nodes[victim].restart();
    }
    wait_for_keyspaces("the change waits for the joining node", &cluster.nodes[0], |keyspace| {
        keyspace["stage"] == "copying" && keyspace["waits_for"] == json!([4])
    });
    let (is_healthy, output) = tool(&["status"], cluster.nodes[0].http());
    assert!(!is_healthy && output.contains("outages waits for node 4"), "{output}");
    set(&cluster, "tables.move_percent=100");
    cluster.nodes[3].restart();
    wait_for_owners(&cluster.nodes[0], &[1, 2, 3, 4]);
    rows.judge(&cluster);
}
