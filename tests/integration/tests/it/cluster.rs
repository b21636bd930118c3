//! Tests clusters of three real processes: joining, admin commands, loss of nodes, and upgrades.

use std::{net::TcpStream, path::Path, process::Command};

use crate::harness::{
    Server, ServerOptions,
    cluster::{LIMIT, await_health, certificates, groups, launch, tool},
    eventually, http,
    ports::free_address,
    raw_cql::RawCqlConnection,
    server::binary,
};

/// Starts three nodes in three zones, and waits until each of them is a voter of every group.
pub(crate) fn three(name: &str, certificates: &Path) -> Vec<Server> {
    let mut nodes = vec![launch(&format!("{name}-1"), certificates, "a", None).start()];
    for (number, zone) in [(2, "b"), (3, "c")] {
        let by = Some(nodes[0].node());
        nodes.push(launch(&format!("{name}-{number}"), certificates, zone, by).start());
    }
    for node in &nodes {
        eventually("every group has three voters", LIMIT, || {
            let (done, output) = tool(&["groups", "--json"], node.http());
            let voters = output.matches(r#""voters":[1,2,3]"#).count();
            // The output lists the actual and the planned voters of five groups, so there are ten lists.
            (done && voters == 12).then_some(())
        });
    }
    nodes
}

/// Creates a keyspace through a node, and repeats the statement until it succeeds.
fn make(node: &Server, keyspace: &str) {
    let text = format!(
        "CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {{'class': 'SimpleStrategy', \
         'replication_factor': 1}}"
    );
    eventually("the keyspace is created", LIMIT, || {
        let answer = RawCqlConnection::open(node.cql()).query(&text).ok()?;
        answer.is_result().then_some(())
    });
}

fn knows(node: &Server, keyspace: &str) -> bool {
    RawCqlConnection::open(node.cql())
        .query(&format!("USE {keyspace}"))
        .is_ok_and(|answer| answer.is_result())
}

#[test]
#[ignore = "cargo xtask test --more"]
fn definitions_reach_all_nodes_also_while_any_one_node_is_down() {
    let certificates = certificates("cluster-certificates");
    let mut nodes = three("cluster", certificates.path());
    let (done, output) = tool(&["nodes"], nodes[2].http());
    let members = output.lines().filter(|line| line.contains("member   yes") || line.contains("member  yes"));
    assert!(done && members.count() == 3, "{output}");

    make(&nodes[1], "before");
    for node in &nodes {
        eventually("every node knows the keyspace", LIMIT, || knows(node, "before").then_some(()));
    }
    for victim in 0..3 {
        nodes[victim].kill();
        let keyspace = format!("without_{victim}");
        make(&nodes[(victim + 1) % 3], &keyspace);
        nodes[victim].restart();
        eventually("the node catches up", LIMIT, || knows(&nodes[victim], &keyspace).then_some(()));
        assert!(knows(&nodes[victim], "before"), "the restarted node still has the older keyspace");
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_finds_its_cluster_again_after_an_early_crash_and_at_a_new_address() {
    let certificates = certificates("moves-certificates");
    let first = launch("moves-first", certificates.path(), "a", None).start();
    // Nobody listens at the address that this node advertises. The node is admitted, but gets no messages from the
    // other nodes.
    let unreachable = launch("moves-second", certificates.path(), "b", Some(first.node()));
    let mut second = unreachable.flags(&["--advertise", "node=127.0.0.1:1"]).begin();
    let identity = second.data().join("IDENTITY");
    eventually("the node is admitted", LIMIT, || identity.exists().then_some(()));
    second.kill();
    // Without `--join`, the node has to find the other nodes by itself, and to tell them its real address.
    second.drop_flag("--join");
    second.drop_flag("--advertise");
    second.restart();
    make(&first, "before");
    eventually("the node learns of the new keyspace", LIMIT, || knows(&second, "before").then_some(()));

    second.kill();
    second.move_away();
    second.restart();
    make(&second, "behind");
    assert!(knows(&first, "behind") && knows(&second, "before"));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn nodes_find_each_other_after_all_have_got_new_addresses_or_exchanged_them() {
    let certificates = certificates("all-move-certificates");
    let mut nodes = three("all-move", certificates.path());
    let [a, b, c] = [(); 3].map(|()| free_address());
    for (keyspace, addresses) in [("moved", [a, b, c]), ("exchanged", [b, c, a])] {
        nodes.iter_mut().for_each(Server::kill);
        for (node, address) in nodes.iter_mut().zip(addresses) {
            node.move_to(address);
            node.set_flag("--join", &format!("{a},{b},{c}"));
            node.begin_restart();
        }
        nodes.iter_mut().for_each(Server::wait_until_ready);
        await_health(&nodes[0]);
        make(&nodes[1], keyspace);
    }
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn an_operator_changes_settings_drains_a_node_and_removes_nodes() {
    let certificates = certificates("orders-certificates");
    let mut nodes = three("orders", certificates.path());
    let http = nodes[0].http();
    let voters = |count: usize| {
        eventually("ZooKeeper's group has the expected number of voters", LIMIT, || {
            let groups = groups(http)?;
            let group = groups.iter().find(|group| group.name == "zookeeper")?;
            (group.voters.len() == count).then_some(())
        });
    };
    let (done, output) = tool(&["settings", "groups.voters=1"], nodes[2].http());
    let words: Vec<&str> = output.split_whitespace().collect();
    assert!(done && words.windows(3).any(|row| row == ["groups.voters", "1", "3"]), "{output}");
    voters(1);
    assert!(tool(&["settings", "groups.voters=default"], http).0);
    voters(3);
    for (change, reason) in
        [("groups.voters=9", "from 1 to 7"), ("groups=1", "no setting"), ("groups", "NAME=VALUE")]
    {
        let (done, output) = tool(&["settings", change], http);
        assert!(!done && output.contains(reason), "{output}");
    }

    eventually("the status is ok", LIMIT, || tool(&["status"], http).1.contains("is healthy").then_some(()));
    for node in &nodes {
        let (done, output) = tool(&["move-leaders"], node.http());
        assert!(done, "{output}");
    }
    let mut client = RawCqlConnection::open(nodes[1].cql());
    for _ in 0..2 {
        let (done, output) = tool(&["drain"], nodes[1].http());
        assert!(done && output.contains("no clients"), "{output}");
    }
    assert!(client.recv().is_err() && TcpStream::connect(nodes[1].zookeeper()).is_err());
    assert_eq!(crate::harness::http::get(nodes[1].http(), "/ready").unwrap().0, 503);
    assert!(groups(http).unwrap().iter().all(|group| group.leader != Some(2) && group.voters.contains(&2)));
    let (done, output) = tool(&["forget", "3"], http);
    assert!(!done && output.contains("is alive"), "{output}");
    for _ in 0..2 {
        let (done, output) = tool(&["decommission", "3"], http);
        assert!(done && output.contains("removed from the cluster"), "{output}");
    }
    assert_eq!(nodes[2].wait_until_ended().code(), Some(65), "a removed node ends by itself");
    nodes[1].kill();
    eventually("the status reports that node 2 is down", LIMIT, || {
        tool(&["status"], http).1.contains("node 2 does not respond").then_some(())
    });
    eventually("node 2 counts as dead", LIMIT, || tool(&["forget", "2"], http).0.then_some(()));
    make(&nodes[0], "alone");
    let (done, output) = tool(&["decommission", "1"], http);
    assert!(!done && output.contains("only one"), "{output}");
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_single_surviving_node_continues_after_quorum_loss_is_repaired() {
    let certificates = certificates("quorum-certificates");
    let mut nodes = three("quorum", certificates.path());
    make(&nodes[0], "before");
    eventually("every node knows the keyspace", LIMIT, || knows(&nodes[2], "before").then_some(()));
    nodes[0].kill();
    nodes[1].kill();
    nodes[2].stop("TERM");
    let repair = |more: &[&str]| {
        let mut command = Command::new(binary());
        command.args(["repair", "quorum-loss", "--data-dir"]).arg(nodes[2].data()).args(more);
        let output = command.output().unwrap();
        let text = [output.stdout, output.stderr].concat();
        (output.status.success(), String::from_utf8_lossy(&text).into_owned())
    };
    let (done, output) = repair(&[]);
    assert!(done && output.contains("Nothing was changed") && output.contains("1,2,3"), "{output}");
    let (done, output) = repair(&["--yes"]);
    assert!(done && output.contains("a cluster of its own"), "{output}");
    nodes[2].restart();
    assert!(knows(&nodes[2], "before"));
    make(&nodes[2], "after");

    // The other two nodes can never join again with their old data, because the surviving node now belongs to a new
    // cluster.
    let left = nodes[2].node();
    nodes[0].set_flag("--join", &left.to_string());
    let (code, output) = nodes[0].refused();
    assert!(code == 65 && output.contains("belongs to cluster"), "{code}: {output}");
    let others = ["b", "c"]
        .map(|zone| launch(&format!("quorum-new-{zone}"), certificates.path(), zone, Some(left)).start());
    for node in &others {
        eventually("the new node learns of the keyspace", LIMIT, || knows(node, "after").then_some(()));
    }
    eventually("the status is ok", LIMIT, || tool(&["status"], others[1].http()).0.then_some(()));
}

/// Returns the cluster version that a node reports.
fn version(node: &Server) -> u64 {
    let (_, output) = tool(&["nodes", "--json"], node.http());
    serde_json::from_str::<serde_json::Value>(&output).unwrap()["version"].as_u64().unwrap()
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn builds_of_two_versions_work_together_during_an_upgrade() {
    let certificates = certificates("upgrade-certificates");
    let mut nodes = three("upgrade", certificates.path());
    for at in 0..3 {
        assert!(
            nodes.iter().all(|node| version(node) == 5),
            "the cluster uses a version that some nodes do not support"
        );
        nodes[at].stop("TERM");
        nodes[at].use_debug_build();
        nodes[at].set_flag("--pretend-version", "6");
        nodes[at].restart();
        make(&nodes[(at + 1) % 3], &format!("with_{at}"));
        eventually("nodes of both versions replicate to each other", LIMIT, || {
            nodes.iter().all(|node| knows(node, &format!("with_{at}"))).then_some(())
        });
    }
    for node in &nodes {
        eventually("the cluster uses the new version", LIMIT, || (version(node) == 6).then_some(()));
    }

    // A downgrade is impossible, because an older build cannot read what the cluster writes from now on.
    nodes[2].stop("TERM");
    nodes[2].drop_flag("--pretend-version");
    let newcomer = launch("upgrade-old", certificates.path(), "d", Some(nodes[0].node()));
    for (code, output) in [nodes[2].refused(), newcomer.refused()] {
        assert!(code == 65 && output.contains("the cluster has version 6"), "{code}: {output}");
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_with_a_new_version_and_no_majority_says_what_it_waits_for() {
    let certificates = certificates("waiting-certificates");
    let mut nodes = three("waiting", certificates.path());
    nodes.iter_mut().for_each(Server::kill);
    nodes[0].use_debug_build();
    nodes[0].set_flag("--pretend-version", "6");
    nodes[0].begin_restart();

    let waits = "serves no clients until a majority";
    eventually("the node says why it waits", LIMIT, || nodes[0].said().contains(waits).then_some(()));
    let status_of = |path| http::get(nodes[0].http(), path).unwrap().0;
    assert_eq!([status_of("/health"), status_of("/ready")], [200, 503]);
    let (is_healthy, said) = tool(&["status"], nodes[0].http());
    assert!(!is_healthy && said.contains(waits) && said.contains("node 2 does not respond"), "{said}");

    nodes[1].restart();
    nodes[0].wait_until_ready();
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_that_may_not_join_reports_the_reason() {
    let certificates = certificates("join-certificates");
    let first = launch("join-first", certificates.path(), "a", None).start();
    let other = launch("join-other", certificates.path(), "a", None).start();

    let mut second = launch("join-second", certificates.path(), "b", Some(first.node())).start();
    let data = second.data().to_owned();
    second.kill();
    let misdirected = launch("join-misdirected", certificates.path(), "b", Some(other.node())).over(&data);
    let (code, output) = misdirected.refused();
    assert!(code == 65 && output.contains("belongs to cluster"), "{code}: {output}");
    assert!(
        tool(&["status", "--wait", "60"], other.http()).0,
        "a wrong address must not stop the other cluster"
    );

    let foreign_certificates = self::certificates("join-strangers");
    let foreign_node = launch("join-stranger", foreign_certificates.path(), "b", Some(first.node()));
    let plain = ServerOptions::new("join-plain").flags(&["--join", "127.0.0.1:1"]);
    let (code, output) = plain.refused();
    assert!(code == 78 && output.contains("--token"), "{code}: {output}");
    let (code, output) = foreign_node.refused();
    assert!(code == 65 && output.contains("belongs to another cluster"), "{code}: {output}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_that_joins_later_serves_the_tables_of_the_first_one() {
    let certificates = certificates("late-certificates");
    let first = launch("late-first", certificates.path(), "a", None).start();
    let mut connection = RawCqlConnection::open(first.cql());
    connection
        .must("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    connection.must("CREATE TABLE k.t (id int PRIMARY KEY)");
    let late = launch("late-second", certificates.path(), "b", Some(first.node())).start();
    RawCqlConnection::open(late.cql()).must("INSERT INTO k.t (id) VALUES (7)");
    let rows = connection.must("SELECT id FROM k.t");
    assert!(rows.body.ends_with(&[0, 0, 0, 4, 0, 0, 0, 7]), "{rows:?}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_backup_of_the_catalog_starts_another_cluster() {
    let server = Server::start("catalog-backup");
    let mut connection = RawCqlConnection::open(server.cql());
    connection
        .must("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    connection.must("CREATE TABLE k.t (id int PRIMARY KEY, text text)");
    connection.must("INSERT INTO k.t (id, text) VALUES (1, 'x')");
    let file = server.scratch().join("catalog");
    let (done, output) = tool(&["catalog", "backup", file.to_str().unwrap()], server.http());
    assert!(done, "{output}");
    let (again, _) = tool(&["catalog", "backup", file.to_str().unwrap()], server.http());
    assert!(!again, "an existing backup file is not overwritten");

    let data = server.scratch().join("restored");
    let restore = || {
        let mut command = Command::new(binary());
        command.args(["catalog", "restore"]).arg(&file).arg("--data-dir").arg(&data);
        command.output().unwrap().status.code()
    };
    assert_eq!(
        (restore(), restore()),
        (Some(0), Some(65)),
        "the second restore must fail, because the directory is not empty"
    );
    let restored = ServerOptions::new("catalog-restored").over(&data).start();
    let mut conn = RawCqlConnection::open(restored.cql());
    conn.must("INSERT INTO k.t (id, text) VALUES (2, 'y')");
    conn.must("SELECT * FROM k.t WHERE id = 1");
}
