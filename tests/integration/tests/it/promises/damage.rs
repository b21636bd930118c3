//! Tests that `holdfast check files` finds and repairs each kind of file, even if no client has read it. The files have
//! a flipped bit, are missing, or are cut short.

use std::{
    collections::BTreeSet,
    fs::{self, OpenOptions},
    os::unix::fs::FileExt,
    slice, thread,
    time::Duration,
};

use super::{SMALL_OBJECT_RANGES, three_nodes};
use crate::{
    encryption,
    harness::{
        Server, ServerOptions,
        backups::{BackupTarget, check_exit, names_in},
        cluster::{LIMIT, await_health, await_problem},
        eventually, http,
        probes::{Probes, selected_protocols},
        server::verify,
        users::{operator, text},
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

/// Deletes the folders with records and objects. Deletes every second SST, and cuts the others short.
fn lose_data(node: &Server) {
    for folder in ["batches", "chunks"].map(|folder| node.data().join(folder)) {
        // The node may create a file meanwhile.
        eventually("the folder is deleted", LIMIT, || {
            (!folder.exists() || fs::remove_dir_all(&folder).is_ok()).then_some(())
        });
    }
    for (nth, name) in files(node, "tree", ".tree").iter().enumerate() {
        // The node may just have dropped the file.
        let path = node.data().join(name);
        let Ok(file) = OpenOptions::new().write(true).open(&path) else { continue };
        match nth % 2 {
            0 => _ = fs::remove_file(path),
            _ => file.set_len(file.metadata().unwrap().len() / 2).unwrap(),
        }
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
    check_repair("promise-damage", |node| {
        damage_data(node);
        damage_own_files(node, 0);
    });
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn one_of_three_nodes_repairs_its_deleted_and_cut_files() {
    need_python!();
    check_repair("promise-lost-files", |node| {
        lose_data(node);
        ["IDENTITY", "STARTS"].iter().for_each(|name| fs::remove_file(node.data().join(name)).unwrap());
        fs::remove_dir_all(node.data().join("log")).unwrap();
    });
}

/// Damages the files of one of three nodes. After the repair, this node and only one other node must serve all data.
fn check_repair(name: &str, harm: fn(&Server)) {
    let mut cluster = three_nodes(name, |options| options);
    let mut probes = Probes::fill(&cluster.nodes);
    await_health(&cluster.nodes[0]);
    harm(&cluster.nodes[1]);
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

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_check_passes_while_the_only_copies_of_chunks_are_missing() {
    need_python!();
    let mut node = ServerOptions::new("promise-no-chunks").flags(&SMALL_OBJECT_RANGES).small_files().start();
    let _probes = Probes::fill(slice::from_ref(&node));
    let chunks = BTreeSet::from_iter(files(&node, "chunks", ""));
    if chunks.is_empty() {
        return assert_eq!(selected_protocols().len(), 1, "some probes store objects");
    }
    let target = BackupTarget::directory(&node.scratch().join("target"));
    target.make_point(&node, &["--every", "1h", "--plaintext"]);
    fs::remove_dir_all(node.data().join("chunks")).unwrap();

    let said = text(&target.start(&node, &["--every", "1h", "--plaintext"]));
    assert!(said.contains("this point is incomplete"), "{said}");
    let said = check_exit(&operator(&node, &["check", "files"]).output().unwrap(), 1, "damage remains");
    let missing = named_files(&said, "node 1 has damage in ");
    assert!(!missing.is_empty() && missing.is_subset(&chunks), "{said}");
    node.kill();
    assert_eq!(named_files(&verify(node.data()).1, "damaged: "), missing);

    let restored = ServerOptions::new("promise-no-chunks-restored");
    let data = restored.scratch().join("data");
    check_exit(&target.restore(&data, &["--accept-loss"]), 0, "");
    assert_eq!(named_files(&verify(&data).1, "damaged: "), missing);
    check_exit(&operator(&restored.start(), &["check", "files"]).output().unwrap(), 1, "damage remains");
}
