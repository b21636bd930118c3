//! Tests that `holdfast check files` finds and repairs a flipped bit in each kind of file, which nobody has read.

use std::{
    collections::BTreeSet,
    fs::{self, OpenOptions},
    os::unix::fs::FileExt,
    slice, thread,
    time::Duration,
};

use super::three_nodes;
use crate::{
    encryption,
    harness::{
        Server, ServerOptions,
        backups::{check_exit, names_in},
        cluster::{LIMIT, await_health, await_problem},
        eventually, http,
        probes::{Probes, selected_protocols},
        server::verify,
        users::operator,
    },
    need_python,
};

/// Flips a bit of a file, unless the node has just dropped it.
fn flip(node: &Server, name: &str, at: u64) {
    let Ok(file) = OpenOptions::new().read(true).write(true).open(node.data().join(name)) else { return };
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 1], at).unwrap();
}

/// Returns the paths of the files in a folder of the data directory whose names end with `ending`.
fn files(node: &Server, folder: &str, ending: &str) -> Vec<String> {
    let path = node.data().join(folder);
    let names = if path.exists() { names_in(&path) } else { Vec::new() };
    names.iter().filter(|name| name.ends_with(ending)).map(|name| format!("{folder}/{name}")).collect()
}

/// Flips a bit in each file with rows, records or objects.
fn damage_data(node: &Server) {
    for name in [("tree", ".tree"), ("batches", ""), ("chunks", "")]
        .iter()
        .flat_map(|(folder, ending)| files(node, folder, ending))
    {
        flip(node, &name, fs::metadata(node.data().join(&name)).map_or(0, |metadata| metadata.len() / 2));
    }
}

/// Flips a bit in each file that a node can write again without other nodes. Encrypted files begin with `header_bytes`.
fn damage_own_files(node: &Server, header_bytes: u64) {
    files(node, "log", ".seg").iter().for_each(|name| flip(node, name, header_bytes + 200));
    for name in ["IDENTITY", "STARTS", "SECRET", "PEERS", "KEYS", "tree/MANIFEST"] {
        flip(node, name, 20);
    }
}

/// Returns the paths that follow `prefix` in the lines of `text`.
fn named_files(text: &str, prefix: &str) -> BTreeSet<String> {
    let rests = text.lines().filter_map(|line| Some(line.split_once(prefix)?.1));
    rests.filter_map(|rest| Some(rest.split([':', ' ']).next()?.to_owned())).collect()
}

#[test]
fn an_encrypted_node_writes_its_own_files_again() {
    let mut node = encryption::start_encrypted("promise-own-files");
    check_exit(&operator(&node, &["check", "files"]).output().unwrap(), 0, "");
    damage_own_files(&node, 4096);
    let said = check_exit(&operator(&node, &["check", "files"]).output().unwrap(), 0, "");
    let repaired = named_files(&said, "node 1 has repaired ");
    assert!(
        ["IDENTITY", "STARTS", "KEYS", "log/00000001.seg"].iter().all(|name| repaired.contains(*name)),
        "{said}"
    );
    assert_eq!(http::metric(node.http(), "holdfast_damaged_files_total"), repaired.len() as f64);
    node.kill();
    node.restart();
    await_health(&node);
    node.kill();
    let check_advice = |damage: fn(&Server), first_step: &str| {
        damage(&node);
        let (code, said) = node.refused();
        assert!(
            code == 65 && [first_step, "--join", "holdfast restore"].iter().all(|it| said.contains(it)),
            "{said}"
        );
    };
    check_advice(|node| flip(node, "STARTS", 20), "Move this data directory");
    let make_unreadable = |node: &Server| {
        fs::remove_file(node.data().join("STARTS")).unwrap();
        fs::create_dir(node.data().join("STARTS")).unwrap();
    };
    check_advice(make_unreadable, "Check the disk");
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn one_of_three_nodes_repairs_a_bit_in_each_of_its_files() {
    need_python!();
    let mut cluster = three_nodes("promise-damage", |options| options);
    let mut probes = Probes::fill(&cluster.nodes);
    await_health(&cluster.nodes[0]);
    damage_data(&cluster.nodes[1]);
    damage_own_files(&cluster.nodes[1], 0);
    let output = operator(&cluster.nodes[0], &["check", "files"]).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    println!("{said}");
    assert!(named_files(&said, "node 2 has repaired ").len() > 5, "{said}");
    // No other node has the states of its Paxos acceptors, or its logged batches.
    let remaining = named_files(&said, "node 2 has damage in ");
    assert_eq!(said.matches("`holdfast start --join`").count(), remaining.len(), "{said}");
    assert_eq!(output.status.code(), Some((!remaining.is_empty()).into()));
    cluster.nodes[1].stop("TERM");
    assert_eq!(named_files(&verify(cluster.nodes[1].data()).1, "damaged: "), remaining);
    cluster.nodes[1].restart();
    cluster.nodes[0].kill();
    probes.connect(&cluster.nodes[1..]);
    probes.check();
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_single_node_keeps_its_damaged_files_and_names_them() {
    need_python!();
    let node = ServerOptions::new("promise-last-copy").small_files().start();
    let _probes = Probes::fill(slice::from_ref(&node));
    // Wait until writes stop, because a background commit that needs a damaged block would end the node.
    let written = || http::metric(node.http(), "holdfast_wal_bytes_total");
    eventually("the node rests", LIMIT, || {
        let before = written();
        thread::sleep(Duration::from_secs(2));
        (written() == before).then_some(())
    });
    damage_data(&node);
    let said = check_exit(&operator(&node, &["check", "files"]).output().unwrap(), 1, "damage remains");
    let damaged = named_files(&said, "node 1 has damage in ");
    assert!(damaged.iter().all(|name| node.data().join(name).exists()), "{said}");
    assert_eq!(said.matches("`holdfast restore`").count(), damaged.len(), "{said}");
    if selected_protocols().len() > 1 {
        let has_folder = |folder: &&str| damaged.iter().any(|name| name.starts_with(folder));
        assert!(["tree/", "batches/", "chunks/"].iter().all(has_folder), "{said}");
    }
    await_problem(slice::from_ref(&node), "restore a backup with `holdfast restore`");
    assert_eq!(http::metric(node.http(), "holdfast_damaged_files"), damaged.len() as f64);
}
