//! Tests `holdfast snapshot`: a single node saves its data, and forks run beside it.

use std::{fs, process::Output, slice};

use crate::{
    backups::run_steps,
    encryption,
    harness::{
        Server, ServerOptions,
        backups::{check_empty, check_exit, names_in},
        chain::{ChainWriter, check_chain},
        cluster::Cluster,
        users::{operate, operator},
    },
    need_python,
};

fn snapshot(node: &Server, arguments: &[&str]) -> Output {
    operator(node, &[&["snapshot"], arguments].concat()).output().unwrap()
}

fn listed_names(node: &Server) -> Vec<String> {
    let listed: serde_json::Value =
        serde_json::from_str(&operate(node, &["snapshot", "list", "--json"])).unwrap();
    listed["snapshots"].as_array().unwrap().iter().map(|it| it["name"].as_str().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_fork_has_what_was_written_before_its_snapshot_and_is_independent() {
    need_python!();
    let mut original = ServerOptions::new("snapshot-original").small_files().start();
    run_steps(&original, &["create", "fill", "write=before"]);
    let mut writer = ChainWriter::start(slice::from_ref(&original));
    let before = writer.advance().rounds;
    check_exit(&snapshot(&original, &["save", "monday"]), 0, "saved the snapshot monday");
    let after = writer.advance().rounds;
    drop(writer);
    run_steps(&original, &["write=after"]);
    check_exit(&snapshot(&original, &["save", "after_monday"]), 0, "saved");
    assert_eq!(listed_names(&original), ["monday", "after_monday"]);
    check_exit(&snapshot(&original, &["list"]), 0, "after_monday");

    let mut fork = ServerOptions::new("snapshot-fork").small_files().fork("monday", original.data()).start();
    let rounds = check_chain(&fork);
    assert!((before..after).contains(&rounds), "{rounds} rounds, but {before} before and {after} after");
    run_steps(&fork, &["check=before", "write=fork"]);

    // The fork shares files with the snapshot and the original, and must not depend on them.
    check_exit(&snapshot(&original, &["delete", "monday"]), 0, "deleted the snapshot monday");
    assert!(!original.data().join("snapshot-monday").exists());
    original.kill();
    original.restart();
    assert_eq!(listed_names(&original), ["after_monday"]);
    run_steps(&original, &["check=before,after", "filled"]);
    drop(original);
    fork.kill();
    fork.restart();
    run_steps(&fork, &["check=before,fork", "filled"]);
    assert_eq!(listed_names(&fork), [""; 0]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn wrong_names_and_directories_are_refused() {
    let node = Server::start("snapshot-refusals");
    check_exit(&snapshot(&node, &["save", "first"]), 0, "saved");
    check_exit(&snapshot(&node, &["save", "first"]), 65, "the snapshot first exists already");
    for name in ["../log", "a b", "", &"x".repeat(65)] {
        check_exit(&snapshot(&node, &["save", name]), 65, "is not a name for a snapshot");
        check_exit(&snapshot(&node, &["delete", name]), 65, "is not a name for a snapshot");
    }
    check_exit(&snapshot(&node, &["delete", "second"]), 65, "no snapshot second");

    let data = node.scratch().join("fork");
    let is_refused = |name: &str, into, code: i32, expected: &str| {
        let refusal = ServerOptions::new("snapshot-refused").over(into).fork(name, node.data()).refused();
        assert!(refusal.0 == code && refusal.1.contains(expected), "{refusal:?}");
    };
    is_refused("second", &data, 65, "no snapshot second");
    check_empty(&data);
    fs::create_dir_all(&data).unwrap();
    fs::write(data.join("notes"), "keep").unwrap();
    is_refused("first", &data, 65, "contains notes: use an empty directory");
    fs::remove_file(data.join("notes")).unwrap();
    check_empty(&data);
    is_refused("first", node.data(), 75, "is another holdfast process running?");
    assert_eq!(listed_names(&node), ["first"]);

    let in_memory = ServerOptions::new("snapshot-memory").in_memory().start();
    check_exit(&snapshot(&in_memory, &["save", "first"]), 65, "--in-memory");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_cluster_of_several_nodes_saves_no_snapshot() {
    let cluster = Cluster::start("snapshot-cluster", &["a", "b"]);
    for node in &cluster.nodes {
        check_exit(&snapshot(node, &["save", "first"]), 65, "snapshots are for clusters of one node");
        assert!(!names_in(node.data()).iter().any(|name| name.starts_with("snapshot-")));
    }
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_snapshot_outlasts_the_data_key_with_which_it_was_saved() {
    let node = encryption::start_encrypted("snapshot-encrypted");
    encryption::write(&node, 0..60);
    check_exit(&snapshot(&node, &["save", "first"]), 0, "saved");
    let keys_bytes = || fs::metadata(node.data().join("KEYS")).unwrap().len();
    let one_key = keys_bytes();
    operate(&node, &["encryption", "rotate"]);
    // The log begins a new segment with the next write.
    encryption::write(&node, 60..61);
    encryption::wait_until_encrypted(&node);
    assert_eq!(keys_bytes(), one_key, "the old data key is forgotten");

    let options = || ServerOptions::new("snapshot-encrypted-fork").small_files().fork("first", node.data());
    let (code, said) = options().refused();
    assert!(code == 78 && said.contains("there is no master key"), "{code}: {said}");
    let fork = options().flags(&["--config", &encryption::settings_of(&node)]).start();
    encryption::check(&fork, 0..60);
    // The znode would exist already if the fork had this write of the original.
    encryption::write(&fork, 60..61);
    assert_eq!(encryption::files_with_marker(fork.data()), "");
}
