//! Tests tables that three nodes store. Every node serves every client, and the loss of one node loses nothing. A node
//! that returns gets what it has missed, without a command.

use std::time::Duration;

use crate::{
    harness::{
        Program, Server,
        cluster::{Cluster, LIMIT, tool},
        eventually,
        raw_cql::{ALL, Frame, ONE, QUORUM, READ_TIMEOUT, RawCqlConnection, UNAVAILABLE, WRITE_TIMEOUT},
        signal, time_limit,
    },
    need_python,
};

/// Time limit for an answer. The servers' own limits are shorter.
const ANSWER_LIMIT: Duration = Duration::from_secs(20);
/// Time limit until a node that has returned has everything that it has missed.
const RECOVERY_LIMIT: Duration = Duration::from_secs(20);

fn connect(node: &Server) -> RawCqlConnection {
    RawCqlConnection::start(node.cql(), time_limit(ANSWER_LIMIT)).unwrap()
}

/// Executes a statement. Returns the error code if too few replicas have answered; other errors fail the test.
fn execute(connection: &mut RawCqlConnection, level: u16, text: &str) -> Result<Frame, i32> {
    let answer = connection.query_at(level, text).unwrap();
    match answer.error() {
        None => Ok(answer),
        Some((code @ (UNAVAILABLE | WRITE_TIMEOUT | READ_TIMEOUT), _)) => Err(code),
        Some((code, message)) => panic!("{text}: error {code:#x}: {message}"),
    }
}

/// Executes a write until it succeeds. On a busy machine, a sync may take longer than the time limit of a write.
fn write(connection: &mut RawCqlConnection, level: u16, text: &str) {
    eventually(text, LIMIT, || execute(connection, level, text).ok());
}

/// Executes a statement through `node`, as [`execute`] does.
pub(crate) fn ask(node: &Server, level: u16, text: &str) -> Result<Frame, i32> {
    execute(&mut connect(node), level, text)
}

pub(crate) fn create_keyspace(name: &str) -> String {
    format!(
        "CREATE KEYSPACE {name} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 3}}"
    )
}

/// Starts three nodes, and waits until each of them has heard from the others.
pub(crate) fn start(name: &str) -> Cluster {
    let cluster = Cluster::start(name, &["a", "b", "c"]);
    wait_until_healthy(&cluster);
    cluster
}

/// Waits until each node reports that it hears from the others, and that every Raft group has a leader.
pub(crate) fn wait_until_healthy(cluster: &Cluster) {
    for node in &cluster.nodes {
        eventually("the status is ok", LIMIT, || tool(&["status"], node.http()).0.then_some(()));
    }
}

/// Starts three nodes, which all store the table `s.t`.
fn start_with_table(name: &str) -> Cluster {
    let cluster = start(name);
    ask(&cluster.nodes[0], ONE, &create_keyspace("s")).unwrap();
    ask(&cluster.nodes[0], ONE, "CREATE TABLE s.t (id int PRIMARY KEY, v text)").unwrap();
    cluster
}

fn insert(id: usize, value: &str) -> String {
    format!("INSERT INTO s.t (id, v) VALUES ({id}, '{value}')")
}

/// Returns the sorted values of all rows. At the level ONE, these are the rows that the node itself stores.
fn values(node: &Server, level: u16) -> Vec<String> {
    let mut values = ask(node, level, "SELECT v FROM s.t").unwrap().texts().expect("a column of texts");
    values.sort();
    values
}

/// Waits until `holdfast check tables` finds no difference between the nodes.
pub(crate) fn wait_until_equal(cluster: &Cluster, limit: Duration) {
    eventually("all nodes store the same rows", limit, || {
        tool(&["check", "tables"], cluster.nodes[1].http()).0.then_some(())
    });
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_new_table_can_be_used_through_every_node_at_once() {
    let cluster = start("tables-new");
    for nth in 0..9 {
        let [first, second, third] = [0, 1, 2].map(|step| &cluster.nodes[(nth + step) % 3]);
        ask(first, ONE, &create_keyspace(&format!("k{nth}"))).unwrap();
        ask(second, ONE, &format!("CREATE TABLE k{nth}.t (id int PRIMARY KEY, v text)")).unwrap();
        for level in [ONE, QUORUM, ALL] {
            let text = format!("INSERT INTO k{nth}.t (id, v) VALUES ({level}, 'written')");
            ask(third, level, &text).unwrap();
        }
        let found = ask(first, ALL, &format!("SELECT v FROM k{nth}.t")).unwrap();
        assert_eq!(found.texts(), Some(vec!["written".to_owned(); 3]));
    }
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_acknowledged_row_is_lost_when_nodes_are_killed() {
    need_python!();
    let mut cluster = start("tables-kills");
    let hosts: Vec<String> = cluster.nodes.iter().map(|node| node.zookeeper().to_string()).collect();
    let mut sessions = Program::start(&cluster.nodes[0], "zookeeper/rolling.py", &[&hosts.join(","), "2"]);
    let mut clients = Program::start(&cluster.nodes[0], "cql/quorum.py", &[]);
    sessions.expect("busy", LIMIT);
    clients.expect("busy", LIMIT);
    for victim in 0..3 {
        cluster.nodes[victim].kill();
        clients.tell("killed");
        clients.expect("served", LIMIT);
        cluster.nodes[victim].restart();
    }
    println!("{:?}", clients.close_input());
    sessions.close_input();
    // The killed nodes have forgotten which rows the others lack, so only repair sessions make all nodes equal.
    wait_until_equal(&cluster, LIMIT);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_that_is_cut_off_serves_only_requests_that_need_one_replica() {
    let cluster = start_with_table("tables-cut");
    let [alone, others @ ..] = &cluster.nodes[..] else { panic!("there are three nodes") };
    ask(alone, ALL, &insert(1, "kept")).unwrap();
    ask(alone, ALL, &insert(2, "deleted")).unwrap();

    cluster.proxy_network.part(&[0], &[1, 2]);
    // At first, the node does not know that it is alone, and waits for the others until the time limit.
    eventually("the node rejects requests that need a majority", LIMIT, || {
        let error = ask(alone, QUORUM, &insert(1, "kept")).expect_err("a minority has confirmed a write");
        (error == UNAVAILABLE).then_some(())
    });
    let create = "INSERT INTO s.t (id, v) VALUES (4, 'created') IF NOT EXISTS";
    assert!(ask(alone, QUORUM, "SELECT v FROM s.t WHERE id = 1").is_err());
    assert!(ask(alone, QUORUM, create).is_err());
    ask(alone, ONE, &insert(3, "early")).unwrap();
    assert_eq!(values(alone, ONE), ["deleted", "early", "kept"]);

    ask(&others[0], QUORUM, create).unwrap();
    ask(&others[0], QUORUM, &insert(3, "late")).unwrap();
    ask(&others[1], QUORUM, "DELETE FROM s.t WHERE id = 2").unwrap();
    assert_eq!(values(&others[1], QUORUM), ["created", "kept", "late"]);
    for (id, node) in (10..).zip(&cluster.nodes) {
        assert!(ask(node, ALL, &insert(1, "kept")).is_err());
        ask(node, ONE, &insert(id, "one")).unwrap();
        // Another replica may have acknowledged the row while this node still syncs it.
        eventually("the row is read", LIMIT, || values(node, ONE).contains(&"one".to_owned()).then_some(()));
    }

    cluster.proxy_network.heal();
    wait_until_equal(&cluster, RECOVERY_LIMIT);
    for node in &cluster.nodes {
        assert_eq!(values(node, ONE), ["created", "kept", "late", "one", "one", "one"]);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_that_was_away_gets_what_it_has_missed() {
    let mut cluster = start_with_table("tables-away");
    for (victim, is_killed) in [(1, true), (2, false)] {
        let first = 1_000 * victim;
        let mut connection = connect(&cluster.nodes[0]);
        write(&mut connection, ALL, &insert(first, "deleted"));
        if is_killed {
            cluster.nodes[victim].kill();
        } else {
            signal(cluster.nodes[victim].pid(), "STOP");
        }
        eventually("the node counts as dead", LIMIT, || {
            // A node that was told to stop may still store one more row.
            execute(&mut connection, ALL, &insert(first + 1, "new"))
                .err()
                .filter(|error| *error == UNAVAILABLE)
        });
        for id in first + 1..first + 200 {
            write(&mut connection, QUORUM, &insert(id, "new"));
        }
        write(&mut connection, QUORUM, &format!("DELETE FROM s.t WHERE id = {first}"));
        if is_killed {
            cluster.nodes[victim].restart();
        } else {
            signal(cluster.nodes[victim].pid(), "CONT");
        }
        let expected = vec!["new".to_owned(); 199 * victim];
        eventually("the node has what it has missed", RECOVERY_LIMIT, || {
            (values(&cluster.nodes[victim], ONE) == expected).then_some(())
        });
    }
    wait_until_equal(&cluster, RECOVERY_LIMIT);
}
