//! Tests that the restore points of three nodes are from one moment, also while nodes fail, and restores them into new
//! nodes.

use std::{net::SocketAddr, process::Command};

use crate::{
    cql::replicated_tables::{self, wait_until_healthy},
    harness::{
        Server, ServerOptions, TestDir,
        backups::{BackupTarget, UploadedPoint, check_empty, check_exit},
        chain::{ChainWriter, check_chain},
        cluster::{Cluster, LIMIT, launch, tool},
        eventually, http,
        ports::free_address,
        server::binary,
        signal,
        users::operate,
    },
    need_python,
};

const ZONES: [&str; 3] = ["a", "b", "c"];
const ALL_NODES: [u64; 3] = [1, 2, 3];

/// A point, with the number of rounds that were acknowledged before it.
struct Sample {
    point: UploadedPoint,
    rounds: u64,
}

/// Waits for a point of the nodes that are not `absent`, while the client writes.
fn sample(target: &BackupTarget, writer: &mut ChainWriter, absent: Option<usize>) -> Sample {
    let nodes: Vec<u64> = (0..3).filter(|at| Some(*at) != absent).map(|at| ALL_NODES[at]).collect();
    let progress = writer.advance();
    Sample { point: target.wait_for_point(&progress.time, &nodes), rounds: progress.rounds }
}

/// Returns the options of a node in the place of the old node `id`. It has the certificate of the old nodes, so only
/// the id of the cluster tells them apart.
fn options(old: &Cluster, id: u64, join: Option<SocketAddr>) -> ServerOptions {
    launch("backup-cluster-new", old.certificates(), ZONES[id as usize - 1], join).small_files()
}

/// Restores each node of a point at a new address, and starts them.
fn restore(old: &Cluster, target: &BackupTarget, point: &UploadedPoint) -> Vec<Server> {
    let addresses = ALL_NODES.map(|_| free_address().to_string());
    let peers = format!("1={},2={},3={}", addresses[0], addresses[1], addresses[2]);
    let restore_node = |id: &u64| {
        let options = options(old, *id, None).listen("node", &addresses[*id as usize - 1]);
        let flags = ["--at", &point.time, "--node", &id.to_string(), "--peers", &peers];
        let said = check_exit(&target.restore(&options.scratch().join("data"), &flags), 0, "the new cluster");
        assert_eq!(said.contains("holdfast replace"), point.nodes != ALL_NODES, "{said}");
        options.begin()
    };
    let mut nodes: Vec<Server> = point.nodes.iter().map(restore_node).collect();
    nodes.iter_mut().for_each(Server::wait_until_ready);
    nodes
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn each_point_is_from_one_moment_although_nodes_fail() {
    need_python!();
    let scratch = TestDir::new("backup-cluster");
    let target = BackupTarget::directory(&scratch.path().join("target"));
    let mut cluster = replicated_tables::start("backup-cluster");
    let mut writer = ChainWriter::start(&cluster.nodes);
    writer.advance();
    target.make_point(&cluster.nodes[1], &["--every", "1s", "--plaintext"]);
    let mut samples = Vec::new();

    // The leader of the catalog makes the points.
    let killed = cluster.leader("catalog");
    cluster.nodes[killed].kill();
    sample(&target, &mut writer, Some(killed));
    cluster.nodes[killed].restart();
    samples.push(sample(&target, &mut writer, None));

    let stopped = cluster.leader("zookeeper");
    signal(cluster.nodes[stopped].pid(), "STOP");
    samples.push(sample(&target, &mut writer, Some(stopped)));
    signal(cluster.nodes[stopped].pid(), "CONT");
    sample(&target, &mut writer, None);

    let cut_off = cluster.leader("catalog");
    cluster.proxy_network.part(&[cut_off], &[(cut_off + 1) % 3, (cut_off + 2) % 3]);
    sample(&target, &mut writer, Some(cut_off));
    cluster.proxy_network.heal();
    samples.push(sample(&target, &mut writer, None));
    drop(writer);
    operate(&cluster.nodes[0], &["status", "--wait", "60"]);
    operate(&cluster.nodes[0], &["backup", "stop"]);
    check_exit(&target.verify(), 0, "0 files are damaged or missing");

    for Sample { point, rounds } in samples {
        let mut nodes = restore(&cluster, &target, &point);
        let found = check_chain(&nodes[1]);
        assert!(found >= rounds, "{point:?} has {found} rounds, but {rounds} were acknowledged before it");
        for absent in ALL_NODES.into_iter().filter(|id| !point.nodes.contains(id)) {
            eventually("the node counts as dead", LIMIT, || {
                tool(&["status"], nodes[0].http()).1.contains("does not respond").then_some(())
            });
            let options = options(&cluster, absent, Some(nodes[0].node()));
            nodes.push(options.flags(&["--replace", &absent.to_string()]).start());
        }
        let status = operate(&nodes[2], &["status", "--wait", "120"]);
        assert!(status.contains(": 3 nodes") && status.contains("backups: off"), "{status}");
    }
    wait_until_healthy(&cluster);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn old_and_new_nodes_reject_each_other() {
    let scratch = TestDir::new("backup-rejection");
    let target = BackupTarget::directory(&scratch.path().join("target"));
    let mut cluster = replicated_tables::start("backup-rejection");
    target.make_point(&cluster.nodes[0], &["--every", "1s", "--plaintext"]);
    let point = target.wait_for_point("", &ALL_NODES);
    let data = scratch.path().join("data");
    for peers in ["1=127.0.0.1:1,2=127.0.0.1:2", "1=127.0.0.1:1,2=127.0.0.1:2,3=127.0.0.1:2"] {
        let refused = target.restore(&data, &["--at", &point.time, "--node", "1", "--peers", peers]);
        check_exit(&refused, 78, "--peers must give a different address for each of the nodes 1, 2, 3");
        check_empty(&data);
    }
    let mut new_nodes = restore(&cluster, &target, &point);

    let check_join = |node: &mut Server, other: SocketAddr| {
        node.kill();
        node.set_flag("--join", &other.to_string());
        let (code, said) = node.refused();
        assert!(code == 65 && said.contains("belongs to cluster"), "{code}: {said}");
        node.drop_flag("--join");
    };
    check_join(&mut new_nodes[2], cluster.nodes[0].node());
    check_join(&mut cluster.nodes[2], new_nodes[0].node());

    // The new node 3 takes the address of the old node 3, so the old nodes connect to it.
    let moved = options(&cluster, 3, None).over(new_nodes[2].data());
    let moved = moved.listen("node", &cluster.proxy_network.listener(2).to_string()).start();
    eventually("the new node rejects the old ones", LIMIT, || {
        (http::metric(moved.http(), "holdfast_transport_refused_total") > 0.0).then_some(())
    });
    operate(&moved, &["status", "--wait", "60"]);
    eventually("the old nodes miss their node 3", LIMIT, || {
        tool(&["status"], cluster.nodes[0].http()).1.contains("does not respond").then_some(())
    });
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_restored_node_that_continues_alone_jumps_ahead_of_the_old_cluster() {
    let scratch = TestDir::new("backup-alone");
    let target = BackupTarget::directory(&scratch.path().join("target"));
    let cluster = replicated_tables::start("backup-alone");
    target.make_point(&cluster.nodes[0], &["--every", "1s", "--plaintext"]);
    let point = target.wait_for_point("", &ALL_NODES);
    let write_key = |node: &Server| {
        eventually("a key of etcd is written", LIMIT, || {
            let (_, body) = http::post_json(node.etcd(), "/v3/kv/put", r#"{"key":"aw=="}"#).ok()?;
            let answer: serde_json::Value = serde_json::from_str(&body).ok()?;
            answer["header"]["revision"].as_str()?.parse::<u64>().ok()
        })
    };
    let lost_revision = write_key(&cluster.nodes[0]);

    let options = options(&cluster, 1, None);
    let data = options.scratch().join("data");
    check_exit(&target.restore(&data, &["--at", &point.time, "--node", "1"]), 0, "the new cluster");
    let mut repair = Command::new(binary());
    repair.args(["repair", "quorum-loss", "--yes", "--data-dir"]).arg(&data);
    check_exit(&repair.output().unwrap(), 0, "a cluster of its own");
    let alone = options.start();
    assert!(write_key(&alone) > lost_revision + 1_000);
    assert!(operate(&alone, &["status", "--wait", "60"]).contains(": 1 node"));
}
