//! Tests that this build opens what each release has stored. See ADR 68.
//!
//! `tests/integration/archives` has two archives of each release, which never change:
//!
//! - `VERSION-node`: the encrypted directory of a killed node with logins, its backup, and their master key.
//! - `VERSION-cluster`: the directories of three killed nodes with split ranges, and their backup.
//!
//! This command adds the archives of the release that `HOLDFAST_BIN` names:
//!
//! ```text
//! HOLDFAST_TEST_DIR=/tmp HOLDFAST_BIN=$PWD/target/release/holdfast \
//!     cargo test --workspace --test it record_a_release -- --ignored
//! ```

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    slice, thread,
    time::Duration,
};

use serde_json::json;

use crate::{
    encryption::{self, settings_with_new_key},
    harness::{
        Program, Server, ServerOptions, TestDir,
        backups::{BackupTarget, check_exit, names_in},
        cluster::{await_health, await_status, certificates, launch},
        http,
        ports::free_address,
        probes::{Probes, SMALL, client_protocols, with_features},
        root,
        server::binary,
        users::{ADMIN, add_keys, operate},
    },
    need_python,
    promises::SMALL_OBJECT_RANGES,
};

/// Sizes of the items in an archive's backup, in bytes. The large item needs a chunk, while the index of objects stores
/// the small ones itself.
const IN_BACKUP: [usize; 4] = [17_000, SMALL, SMALL, SMALL];
/// Sizes of the items that the test writes after the backup, in bytes. Only the WAL has them.
const IN_LOG: [usize; 3] = [SMALL; 3];
/// Nothing may expire, however old an archive is. A short WAL keeps the archive small.
const SETTINGS: &str = "kafka = { retention_ms = -1, offsets_retention_ms = 3153600000000 }
    log = { prewrite_bytes = 0, segment_bytes = 262144, max_record_bytes = 131072, retained_bytes = 65536 }";
const STORED_STATE: &str = "several_protocols/stored_state.py";

#[test]
fn the_node_of_each_release_and_its_backup_have_all_data() {
    need_python!();
    for scratch in unpack_all("node") {
        let folder = scratch.path();
        let start = |data| node_options(folder, data).requires_login().start();
        check_items(folder, &[start("data")], Some(ADMIN), &[&IN_BACKUP[..], &IN_LOG].concat());

        let backup = BackupTarget::directory(&folder.join("backup"));
        check_exit(&backup.restore(&folder.join("restored"), &[&key_option(folder)]), 0, "");
        check_items(folder, &[start("restored")], Some(ADMIN), &IN_BACKUP);
    }
}

#[test]
fn the_cluster_of_each_release_has_all_data() {
    need_python!();
    let certificates = certificates("archive-certificates");
    for scratch in unpack_all("cluster") {
        let nodes = start_cluster(scratch.path(), certificates.path());
        check_items(scratch.path(), &nodes, None, &[&IN_BACKUP[..], &IN_LOG].concat());
        Program::run(&nodes[1], STORED_STATE, &["check"]);
    }
}

#[test]
fn the_backup_of_the_cluster_of_each_release_has_all_data() {
    need_python!();
    for scratch in unpack_all("cluster") {
        let [backup, restored] = ["backup", "restored"].map(|name| scratch.path().join(name));
        check_exit(&BackupTarget::directory(&backup).restore(&restored, &[]), 0, "");
        let nodes = [ServerOptions::new("archive").over(&restored).config(SETTINGS).start()];
        check_items(scratch.path(), &nodes, None, &IN_BACKUP);
        Program::run(&nodes[0], STORED_STATE, &["check"]);
    }
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn the_index_of_the_first_release_migrates_and_splits_between_kills() {
    need_python!();
    let scratch = unpack(&archive("0.1.0", "node"));
    let folder = scratch.path();
    let mut node = node_options(folder, "data").flags(&SMALL_OBJECT_RANGES).start();
    for (number, lifetime_ms) in (0..1_500).step_by(100).enumerate() {
        let path = format!("/kills{}", if number == 0 { String::new() } else { format!("/{number}") });
        let body = "x".repeat(if number == 0 { 0 } else { 16_000 });
        assert_eq!(http::send(node.address("s3"), "PUT", &path, &body).unwrap(), 200);
        thread::sleep(Duration::from_millis(lifetime_ms));
        node.kill();
        node.restart();
    }
    await_status(&node, "ranges of objects");
    assert_eq!(http::get(node.address("s3"), "/kills").unwrap().1.matches("<Key>").count(), 14);
    node.kill();
    let nodes = [node_options(folder, "data").requires_login().start()];
    check_items(folder, &nodes, Some(ADMIN), &[&IN_BACKUP[..], &IN_LOG].concat());
}

#[test]
#[ignore = "not a test: records the archives of a release"]
fn record_a_release() {
    let said = check_exit(&Command::new(binary()).arg("--version").output().unwrap(), 0, "");
    let version = said.split_whitespace().nth(1).unwrap();
    let protocols = client_protocols();
    let mut probes = with_features(&protocols);
    probes.retain(|name| version != "0.1.0" || !["events", "large_objects"].contains(name));

    for kind in ["node", "cluster"] {
        let archive = archive(version, kind);
        assert!(!archive.exists(), "{} must never change", archive.display());
        let scratch = TestDir::new("archive-recording");
        let folder = scratch.path();
        fs::write(folder.join("probes"), probes.join("\n")).unwrap();
        match kind {
            "node" => record_node(folder, &probes),
            _ => record_cluster(folder, &probes, version != "0.1.0"),
        }
        tar(&archive, folder, &["--create", "--sparse", "--exclude=audit", "--exclude=*.toml", "."]);
    }
}

fn record_node(folder: &Path, names: &[&str]) {
    settings_with_new_key(folder, "test");
    let mut node = node_options(folder, "data").requires_login().start();
    operate(&node, &["user", "add", ADMIN, "--superuser"]);
    add_keys(&node, ADMIN);
    let mut probes = Probes::start(names, slice::from_ref(&node), Some(ADMIN));
    probes.write_megabytes(0);
    probes.run(json!(["write_items", IN_BACKUP]));
    node.kill();

    let mut without_logins = node_options(folder, "data").start();
    empty_first_segment(slice::from_ref(&without_logins));
    without_logins.kill();
    node.restart();

    make_backup(folder, &node);
    probes.connect([&node]);
    probes.run(json!(["write_items", IN_LOG]));
    node.kill();
}

fn record_cluster(folder: &Path, names: &[&str], splits_objects: bool) {
    let certificates = certificates("archive-certificates");
    let mut nodes = Vec::new();
    for number in 1..=3 {
        let options = member_options(folder, certificates.path(), number, nodes.first());
        nodes.push(options.flags(if splits_objects { &SMALL_OBJECT_RANGES } else { &[] }).start());
    }
    await_health(&nodes[0]);

    let mut probes = Probes::start(names, &nodes, None);
    probes.write_megabytes(0);
    probes.run(json!(["write_items", IN_BACKUP]));
    Program::run(&nodes[1], STORED_STATE, &["store"]);
    if splits_objects {
        await_status(&nodes[0], "ranges of objects");
    }
    empty_first_segment(&nodes);
    await_health(&nodes[0]);

    make_backup(folder, &nodes[0]);
    probes.run(json!(["write_items", IN_LOG]));
    nodes.iter_mut().for_each(Server::kill);
}

/// Keeps writing until the nodes have moved the first items from their WALs to their other files.
fn empty_first_segment(nodes: &[Server]) {
    for id in 0.. {
        if nodes.iter().all(|node| !node.data().join("log/00000001.seg").exists()) {
            return;
        }
        assert!(id < 300, "the items are still in the WAL");
        encryption::write(&nodes[0], id..id + 1);
        thread::sleep(Duration::from_millis(200));
    }
}

fn make_backup(folder: &Path, node: &Server) {
    let encryption: &[&str] = if folder.join("test.key").exists() { &[] } else { &["--plaintext"] };
    BackupTarget::directory(&folder.join("backup"))
        .make_point(node, &[&["--every", "1h"], encryption].concat());
    operate(node, &["backup", "stop"]);
}

/// Checks that `nodes` have items of these sizes from each probe of the archive in `folder`, and accept further ones.
fn check_items(folder: &Path, nodes: &[Server], user: Option<&'static str>, sizes: &[usize]) {
    let names = fs::read_to_string(folder.join("probes")).unwrap();
    let mut probes = Probes::start(&Vec::from_iter(names.lines()), nodes, user);
    probes.run(json!(["expect_items", sizes]));
    probes.start_writing(SMALL);
    probes.stop_writing();
    probes.check();
}

/// Starts the three nodes of an archive. Their ports are new, so each gets the addresses of all.
fn start_cluster(folder: &Path, certificates: &Path) -> [Server; 3] {
    let addresses = [(); 3].map(|()| free_address().to_string());
    let mut nodes = [1, 2, 3].map(|number| {
        let options = member_options(folder, certificates, number, None);
        options.listen("node", &addresses[number - 1]).flags(&["--join", &addresses.join(",")]).begin()
    });
    nodes.iter_mut().for_each(Server::wait_until_ready);
    await_health(&nodes[0]);
    nodes
}

fn member_options(
    folder: &Path,
    certificates: &Path,
    number: usize,
    first: Option<&Server>,
) -> ServerOptions {
    let name = format!("node-{number}");
    launch("archive", certificates, &name, first.map(Server::node)).over(&folder.join(name)).config(SETTINGS)
}

fn node_options(folder: &Path, data: &str) -> ServerOptions {
    ServerOptions::new("archive").over(&folder.join(data)).config(SETTINGS).flags(&[&key_option(folder)])
}

fn key_option(folder: &Path) -> String {
    format!("--set=encryption.key_file={}", folder.join("test.key").display())
}

fn archive(version: &str, kind: &str) -> PathBuf {
    root().join(format!("tests/integration/archives/{version}-{kind}.tar.gz"))
}

/// Unpacks the archives of one kind, one at a time. Fails if there is no archive for this build's version.
fn unpack_all(kind: &str) -> impl Iterator<Item = TestDir> {
    let newest = archive(env!("CARGO_PKG_VERSION"), kind);
    assert!(newest.exists(), "each release adds its archives, but {} is missing", newest.display());
    let (folder, ending) = (newest.parent().unwrap().to_owned(), format!("-{kind}.tar.gz"));
    names_in(&folder)
        .into_iter()
        .filter(move |name| name.ends_with(&ending))
        .map(move |name| unpack(&folder.join(name)))
}

fn unpack(archive: &Path) -> TestDir {
    println!("opening {}", archive.display());
    let scratch = TestDir::new("archive-files");
    tar(archive, scratch.path(), &["--extract", "--no-same-owner"]);
    scratch
}

fn tar(archive: &Path, folder: &Path, arguments: &[&str]) {
    let mut command = Command::new("tar");
    command.current_dir(folder).args(["--gzip", "--file"]).arg(archive).args(arguments);
    check_exit(&command.output().unwrap(), 0, "");
}
