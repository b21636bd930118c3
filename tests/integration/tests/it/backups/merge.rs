//! The backup of a cluster is restored as one node.

use std::{fs, process::Command};

use crate::{
    harness::{
        Program, Server, ServerOptions, TestDir,
        backups::{BackupTarget, check_exit, names_in},
        cluster::{Cluster, LIMIT, tool},
        eventually, http,
        server::binary,
        users::operate,
    },
    need_python,
};

const PROGRAM: &str = "backup/merge.py";

fn wait_until_healthy(node: &Server) -> String {
    operate(node, &["status", "--wait", "60"])
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_merge_names_the_objects_whose_chunks_no_node_of_the_point_has() {
    let scratch = TestDir::new("merge-chunks");
    let target = BackupTarget::directory(&scratch.path().join("backup"));
    let cluster = Cluster::start("merge-chunks", &["a", "b", "c"]);
    let s3 = cluster.nodes[0].address("s3");
    for (path, body) in [("/bucket", String::new()), ("/bucket/lost", "x".repeat(100_000))] {
        assert_eq!(http::send(s3, "PUT", path, &body).unwrap(), 200);
    }
    wait_until_healthy(&cluster.nodes[0]);
    for node in &cluster.nodes {
        let chunks = node.data().join("chunks");
        names_in(&chunks).iter().for_each(|name| fs::remove_file(chunks.join(name)).unwrap());
    }

    // This point says that it is incomplete. One of release 0.2.0 would not, so the restore must find out for itself.
    check_exit(&target.start(&cluster.nodes[0], &["--plaintext"]), 69, "incomplete");
    drop(cluster);
    let restored = target.restore(&scratch.path().join("data"), &["--accept-loss"]);
    check_exit(&restored, 0, "(object bucket/lost): the file is missing");
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn one_node_has_all_data_of_three_encrypted_nodes_in_two_regions() {
    need_python!();
    let scratch = TestDir::new("merge-all");
    let (target, key_file) =
        (BackupTarget::directory(&scratch.path().join("backup")), scratch.path().join("key"));
    fs::write(&key_file, "5a".repeat(32)).unwrap();
    let key = ["--set", &format!("encryption.key_file={}", key_file.display())];
    let mut cluster = Cluster::plan("merge-all", &["a", "b", "c"]);
    for region in ["cluster.region=east", "cluster.region=west", "cluster.region=west"] {
        cluster.grow(|options| options.flags(&key).flags(&["--set", region]));
    }
    cluster.settle();
    Program::run(&cluster.nodes[0], PROGRAM, &["schema", "{'class': 'NetworkTopologyStrategy', 'west': 2}"]);
    Program::run(&cluster.nodes[1], PROGRAM, &["write"]);
    Program::run(&cluster.nodes[2], PROGRAM, &["single"]);
    operate(&cluster.nodes[0], &["settings", "tables.move_percent=7"]);
    target.make_point(&cluster.nodes[0], &[]);
    drop(cluster);

    // A restore that was killed has left these files.
    let data = scratch.path().join("data");
    fs::create_dir_all(data.join("node-7/log")).unwrap();
    fs::write(data.join("node-7/log/00000001.seg"), "old").unwrap();
    fs::write(data.join("RESTORING"), "").unwrap();
    check_exit(&target.restore(&data, &key), 0, "the keyspace shop now has one copy");
    assert!(!names_in(&data).iter().any(|name| name.starts_with("node-") || name == "RESTORING"));

    let node = ServerOptions::new("merge-all-one").over(&data).flags(&key).start();
    assert!(operate(&node, &["status"]).contains(": 1 node,"));
    assert!(operate(&node, &["settings", "--json"]).contains(r#""value":7"#));
    Program::run(&node, PROGRAM, &["read", "single"]);

    let token =
        Command::new(binary()).args(["token", "--data-dir"]).arg(&data).args(key).output().unwrap().stdout;
    let token = String::from_utf8(token).unwrap();
    let join = ["--join", &node.node().to_string(), "--token", token.trim()];
    let _second = ServerOptions::new("merge-all-two").flags(&join).flags(&key).start();
    assert!(wait_until_healthy(&node).contains(": 2 nodes"));
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn one_node_gets_the_writes_that_it_has_missed_although_another_node_was_down() {
    need_python!();
    let scratch = TestDir::new("merge-down");
    let target = BackupTarget::directory(&scratch.path().join("backup"));
    let mut cluster = Cluster::start("merge-down", &["a", "b", "c"]);
    let replication = "{'class': 'SimpleStrategy', 'replication_factor': 3}";
    Program::run(&cluster.nodes[0], PROGRAM, &["schema", replication]);
    Program::run(&cluster.nodes[0], PROGRAM, &["single"]);
    // Node 2 will remain. It misses all writes, and the hints for it are lost. So only node 3 has them in the point.
    cluster.nodes[1].stop("TERM");
    Program::run(&cluster.nodes[0], PROGRAM, &["write"]);
    cluster.nodes[0].kill();
    cluster.nodes[2].kill();
    cluster.nodes[2].restart();
    cluster.nodes[1].restart();
    eventually("an incomplete point is uploaded", LIMIT, || {
        let (_, said) = tool(&["backup", "start", &target.url, "--plaintext"], cluster.nodes[2].http());
        said.contains("uploaded the restore point").then_some(())
    });
    drop(cluster);

    let data = scratch.path().join("data");
    check_exit(&target.restore(&data, &[]), 65, "--accept-loss");
    let said = check_exit(&target.restore(&data, &["--accept-loss"]), 0, "the keyspace cache has lost rows");
    assert!(!said.contains("the keyspace shop has lost rows"), "{said}");

    let mut node = ServerOptions::new("merge-down-alone").over(&data).listen("node", "off").start();
    let (is_healthy, said) = tool(&["status"], node.http());
    assert!(!is_healthy && said.contains("holdfast repair accept-loss cache"), "{said}");
    node.stop("TERM");
    let node = ServerOptions::new("merge-down-one").over(&data).start();
    Program::run(&node, PROGRAM, &["read"]);
    operate(&node, &["repair", "accept-loss", "cache"]);
    assert!(operate(&node, &["status"]).contains(": 1 node,"));
}
