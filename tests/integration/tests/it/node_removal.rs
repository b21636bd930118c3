//! Tests that the removal of a dead node neither loses rows unnoticed, nor lets the node serve outdated rows when it
//! returns. Such a node hands over the writes that only it has.

use crate::{
    cql::replicated_tables::{ask, create_keyspace, start, wait_until_healthy},
    harness::{
        cluster::{Cluster, LIMIT, await_health, await_problem, groups, launch, tool},
        eventually, http,
        probes::Probes,
        raw_cql::{ALL, ONE, QUORUM, RawCqlConnection},
        signal,
    },
    need_python,
};

/// Exit code of a node that the cluster rejects.
const REJECTED: i32 = 65;

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_that_was_removed_while_it_was_suspended_ends() {
    let mut cluster = start("removed");
    ask(&cluster.nodes[0], ONE, &create_keyspace("s")).unwrap();
    ask(&cluster.nodes[0], ONE, "CREATE TABLE s.t (id int PRIMARY KEY)").unwrap();
    let [first, removed] = [0, 2].map(|at| cluster.nodes[at].http());
    assert!(tool(&["nodes"], removed).0);
    signal(cluster.nodes[2].pid(), "STOP");
    eventually("the node counts as dead", LIMIT, || tool(&["forget", "3"], first).0.then_some(()));
    signal(cluster.nodes[2].pid(), "CONT");
    let status = cluster.nodes[2].wait_until_ended();
    assert_eq!(status.code(), Some(REJECTED), "{}", cluster.nodes[2].said());
    assert!(cluster.nodes[2].said().contains("node 3 is gone"), "{}", cluster.nodes[2].said());
    ask(&cluster.nodes[0], QUORUM, "INSERT INTO s.t (id) VALUES (1)").unwrap();
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_node_that_was_replaced_while_it_was_cut_off_hands_over_its_writes() {
    for is_restarted in [false, true] {
        let mut cluster = Cluster::plan("handover", &["a", "b", "c", "c"]);
        (0..3).for_each(|_| cluster.grow(|launch| launch));
        cluster.settle();
        wait_until_healthy(&cluster);
        ask(&cluster.nodes[0], ONE, &create_keyspace("s")).unwrap();
        ask(&cluster.nodes[0], ONE, "CREATE TABLE s.t (id text PRIMARY KEY)").unwrap();
        let insert = |id: usize| format!("INSERT INTO s.t (id) VALUES ('{id:03}')");
        (0..2).for_each(|id| drop(ask(&cluster.nodes[0], ALL, &insert(id)).unwrap()));

        cluster.proxy_network.part(&[2], &[0, 1, 3]);
        // Otherwise, the writes would wait in the proxy, and arrive after the partition.
        eventually("the node knows that it is alone", LIMIT, || {
            let (_, output) = tool(&["status"], cluster.nodes[2].http());
            (output.matches("does not respond").count() == 2).then_some(())
        });
        let mut alone = RawCqlConnection::open(cluster.nodes[2].cql());
        (2..300).for_each(|id| drop(alone.must(&insert(id))));
        cluster.grow(|launch| launch.flags(&["--replace", "3"]));
        assert!(tool(&["status", "--wait", "120"], cluster.nodes[3].http()).0);
        ask(&cluster.nodes[0], ALL, "DELETE FROM s.t WHERE id = '000'").unwrap();

        let (code, output) = if is_restarted {
            cluster.nodes[2].kill();
            cluster.proxy_network.heal();
            cluster.nodes[2].refused()
        } else {
            cluster.proxy_network.heal();
            (cluster.nodes[2].wait_until_ended().code().unwrap(), cluster.nodes[2].said())
        };
        assert!(code == REJECTED && output.contains("have changed 298 partitions"), "{code}: {output}");
        assert_eq!(output.contains("ready in"), !is_restarted, "a removed node serves no clients: {output}");
        let mut found = ask(&cluster.nodes[3], ALL, "SELECT id FROM s.t").unwrap().texts().unwrap();
        found.sort();
        assert_eq!(found, (1..300).map(|id| format!("{id:03}")).collect::<Vec<_>>());
    }
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_node_with_the_only_copy_of_rows_is_removed_only_on_demand() {
    let mut cluster = start("last-copy");
    let keyspace = create_keyspace("single").replace("'replication_factor': 3", "'replication_factor': 1");
    ask(&cluster.nodes[0], ONE, &keyspace).unwrap();
    ask(&cluster.nodes[0], ONE, "CREATE TABLE single.t (id int PRIMARY KEY)").unwrap();
    await_health(&cluster.nodes[0]);
    let (is_safe, said) = tool(&["status", "--strict"], cluster.nodes[0].http());
    assert!(!is_safe && said.contains("without node 3, the cluster would lose"), "{said}");
    cluster.nodes[2].kill();
    let http = cluster.nodes[0].http();
    await_problem(&cluster.nodes[..2], "node 3 does not respond");
    let (done, refusal) = tool(&["forget", "3"], http);
    assert!(!done && refusal.contains("only complete copy of some rows in single.t"), "{refusal}");
    eventually("the node counts as dead", LIMIT, || {
        tool(&["forget", "3", "--discard-rows"], http).0.then_some(())
    });
    let mut connection = RawCqlConnection::open(cluster.nodes[0].cql());
    let (_, message) = connection.query("SELECT id FROM single.t").unwrap().error().expect("rows are lost");
    assert!(message.contains("holdfast repair accept-loss"), "{message}");
    let problems = eventually("the remaining nodes take over the ranges", LIMIT, || {
        Some(tool(&["status"], http)).filter(|(_, output)| !output.contains("being moved"))
    });
    assert!(!problems.0 && problems.1.contains("reads of t fail"), "{problems:?}");
    assert_eq!(http::get(http, "/ready?copies").unwrap().0, 503);
    (0..20).for_each(|id| drop(connection.must(&format!("INSERT INTO single.t (id) VALUES ({id})"))));
    assert!(!tool(&["repair", "accept-loss", "other"], http).0);
    assert!(tool(&["repair", "accept-loss", "single"], http).0);
    connection.must("SELECT id FROM single.t");
    assert!(tool(&["status", "--wait", "60"], http).0);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_command_takes_the_majority_of_a_raft_group_unless_the_operator_insists() {
    need_python!();
    let mut cluster = Cluster::start("majority", &["a"; 5]);
    let mut probes = Probes::start(&["zookeeper", "etcd", "postgresql"], &cluster.nodes, None);
    probes.write_megabytes(1);
    await_health(&cluster.nodes[4]);
    assert_eq!(http::get(cluster.nodes[3].http(), "/ready?copies").unwrap().0, 200);
    assert_eq!(http::metric(cluster.nodes[2].http(), "holdfast_cluster_healthy"), 1.0);
    let sql = groups(cluster.nodes[0].http()).unwrap().into_iter().find(|group| group.name == "sql").unwrap();
    // The two last nodes of the list are voters from here on.
    let ids = [sql.voters[2], sql.voters[1]].map(|id| {
        let voter = cluster.nodes.remove(id as usize - 1);
        cluster.nodes.push(voter);
        id.to_string()
    });
    let http = cluster.nodes[0].http();
    let check_refused = |arguments: &[&str], advice: &str| {
        let (done, said) = tool(arguments, http);
        assert!(!done && said.contains("sql") && said.contains(advice), "{arguments:?}: {said}");
    };

    cluster.nodes[4].kill();
    check_refused(&["decommission", &ids[0]], "Start these nodes first");
    cluster.nodes[3].kill();
    await_problem(&cluster.nodes[..3], &format!("node {} does not respond", ids[0]));
    for id in &ids {
        check_refused(&["forget", id], "--discard-groups");
        check_refused(&["forget", id, "--discard-rows"], "--discard-groups");
    }
    let empty = launch("majority-new", cluster.certificates(), "a", Some(cluster.nodes[0].node()));
    let empty = empty.flags(&["--replace", &ids[0], "--join", &cluster.nodes[4].node().to_string()]).begin();
    eventually("the new node is refused", LIMIT, || empty.said().contains("--discard-groups").then_some(()));
    drop(empty);
    cluster.nodes[3..].iter_mut().for_each(|node| node.restart());
    await_health(&cluster.nodes[0]);
    probes.check();

    cluster.nodes.truncate(3);
    for id in &ids {
        eventually("the operator may insist", LIMIT, || {
            tool(&["forget", id, "--discard-groups", "--discard-rows"], http).0.then_some(())
        });
    }
    await_problem(&cluster.nodes, "the Raft group sql has lost its majority for good");
}
