//! Tests that this build reads the files of earlier builds, and runs in a cluster with them. See ADR 68.
//!
//! `tests/integration/formats` has an archive for each disk format since 0.1, which must never change. It contains the
//! encrypted directory of a killed node, its backup, and their master key. This command adds the archive of a new format:
//!
//! ```text
//! HOLDFAST_RECORD_FORMAT=1 cargo xtask test it each_disk_format
//! ```

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    slice, thread,
    time::Duration,
};

use serde_json::json;

use crate::{
    encryption::{self, settings_with_new_key},
    harness::{
        ServerOptions, TestDir,
        backups::{BackupTarget, check_exit},
        cluster::{LIMIT, await_health, await_status},
        http,
        probes::{Probes, SMALL, client_protocols, with_features},
        root,
        server::binary,
        source,
        users::{ADMIN, add_keys, operate},
    },
    need_python,
    promises::{SMALL_OBJECT_RANGES, three_nodes_of_any_build},
};

/// Sizes of the items in an archive's backup, in bytes. The index of objects stores only the small ones.
const IN_BACKUP: [usize; 4] = [17_000, SMALL, SMALL, SMALL];
/// Sizes of the later items, which are only in the WAL.
const IN_LOG: [usize; 3] = [SMALL; 3];
/// Size of the items that the clients write during an upgrade, in bytes.
const LOAD_BYTES: usize = 2_000;
/// Time for which the clients use each mix of builds.
const MIXED: Duration = Duration::from_secs(5);

/// `cargo xtask upgrade` names the earlier build. Without it, both builds are the same.
#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_cluster_under_load_gets_a_new_build_node_by_node() {
    need_python!();
    let earlier = env::var_os("HOLDFAST_EARLIER_BIN").map_or_else(binary, PathBuf::from);
    let mut cluster = three_nodes_of_any_build("upgrade", |options| options.build(&earlier));
    let protocols = client_protocols();
    // Release 0.1.0 has neither events nor large objects.
    let names = Vec::from_iter(
        with_features(&protocols).into_iter().filter(|name| !["events", "large_objects"].contains(name)),
    );
    let mut probes = Probes::start(&names, &cluster.nodes, None);
    probes.write_megabytes(1);
    for node in &mut cluster.nodes {
        probes.start_writing(LOAD_BYTES);
        assert!(node.stop("TERM").success());
        probes.advance(LIMIT);
        node.use_build(&binary());
        node.add_flags(&SMALL_OBJECT_RANGES);
        node.restart();
        await_health(node);
        thread::sleep(MIXED);
        probes.advance(LIMIT);
        // Writes during a check would make each further check longer, by minutes on a busy machine.
        probes.stop_writing();
        probes.check();
    }
    probes.start_writing(LOAD_BYTES);
    await_status(&cluster.nodes[0], "ranges of objects");
    probes.advance(LIMIT);
    probes.stop_writing();
    probes.check();
    if let Ok(file) = env::var("HOLDFAST_UPGRADE_SUMMARY") {
        probes.run(json!(["summarize", file]));
    }
    operate(&cluster.nodes[0], &["check", "sql"]);
}

#[test]
fn the_data_and_the_backup_of_each_disk_format_are_read() {
    need_python!();
    let folder = root().join("tests/integration/formats");
    let format = source("cluster/node/src/identity.rs", "pub const DISK_FORMAT: u32 = ", ";");
    let current = folder.join(format + ".tar.gz");
    if !current.exists() {
        assert!(env::var_os("HOLDFAST_RECORD_FORMAT").is_some(), "{} is missing", current.display());
        record(&current);
    }
    for archive in fs::read_dir(folder).unwrap() {
        let scratch = TestDir::new("format-files");
        let folder = scratch.path();
        tar(&archive.unwrap().path(), folder, &["--extract", "--no-same-owner"]);
        check_items(folder, "data", &[&IN_BACKUP[..], &IN_LOG].concat());
        let backup = BackupTarget::directory(&folder.join("backup"));
        check_exit(&backup.restore(&folder.join("restored"), &[&key_option(folder)]), 0, "");
        check_items(folder, "restored", &IN_BACKUP);
    }
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn the_index_of_the_first_release_migrates_and_splits_between_kills() {
    need_python!();
    let scratch = TestDir::new("format-kills");
    let folder = scratch.path();
    tar(&root().join("tests/integration/formats/21.tar.gz"), folder, &["--extract", "--no-same-owner"]);
    let mut node = options(folder, "data").flags(&SMALL_OBJECT_RANGES).start();
    for (number, lifetime_ms) in (0..1_500).step_by(100).enumerate() {
        let path = format!("/kills{}", if number == 0 { String::new() } else { format!("/{number}") });
        let body = "x".repeat(if number == 0 { 0 } else { 16_000 });
        let headers = [("content-length", &*body.len().to_string())];
        assert_eq!(
            http::request_with_body(node.address("s3"), ("PUT", &path), &headers, &body).unwrap().0,
            200
        );
        thread::sleep(Duration::from_millis(lifetime_ms));
        node.kill();
        node.restart();
    }
    await_status(&node, "ranges of objects");
    assert_eq!(http::get(node.address("s3"), "/kills").unwrap().1.matches("<Key>").count(), 14);
    node.kill();
    check_items(folder, "data", &[&IN_BACKUP[..], &IN_LOG].concat());
}

/// Starts a node on a data directory in `folder`. Checks that it has items of these sizes, and accepts further ones.
fn check_items(folder: &Path, data: &str, sizes: &[usize]) {
    let node = options(folder, data).requires_login().start();
    let names = fs::read_to_string(folder.join("probes")).unwrap();
    let mut probes = Probes::start(&Vec::from_iter(names.lines()), slice::from_ref(&node), Some(ADMIN));
    probes.run(json!(["expect_items", sizes]));
    probes.start_writing(SMALL);
    probes.stop_writing();
    probes.check();
}

fn record(archive: &Path) {
    let scratch = TestDir::new("format-recording");
    let (folder, protocols) = (scratch.path(), client_protocols());
    settings_with_new_key(folder, "test");
    fs::write(folder.join("probes"), with_features(&protocols).join("\n")).unwrap();
    let mut node = options(folder, "data").requires_login().start();
    operate(&node, &["user", "add", ADMIN, "--superuser"]);
    add_keys(&node, ADMIN);
    let mut probes = Probes::start(&with_features(&protocols), slice::from_ref(&node), Some(ADMIN));
    probes.write_megabytes(0);
    IN_BACKUP.iter().for_each(|size| probes.run(json!(["write", size])));
    node.kill();
    // Further writes make the node move the items from the WAL to its other files.
    let mut without_logins = options(folder, "data").start();
    for id in 0..30 {
        encryption::write(&without_logins, id..id + 1);
        thread::sleep(Duration::from_millis(200));
    }
    without_logins.kill();
    assert!(!folder.join("data/log/00000001.seg").exists(), "the items are still in the WAL");
    node.restart();
    BackupTarget::directory(&folder.join("backup")).make_point(&node, &["--every", "1h"]);
    operate(&node, &["backup", "stop"]);
    probes.connect([&node]);
    IN_LOG.iter().for_each(|size| probes.run(json!(["write", size])));
    node.kill();
    tar(
        archive,
        folder,
        &["--create", "--sparse", "--exclude=audit", "data", "backup", "probes", "test.key"],
    );
}

fn options(folder: &Path, data: &str) -> ServerOptions {
    // A short WAL keeps the archive small.
    let settings = "kafka.retention_ms = -1
        log = { prewrite_bytes = 0, segment_bytes = 262144, max_record_bytes = 131072, retained_bytes = 65536 }";
    ServerOptions::new("format").over(&folder.join(data)).config(settings).flags(&[&key_option(folder)])
}

fn key_option(folder: &Path) -> String {
    format!("--set=encryption.key_file={}", folder.join("test.key").display())
}

fn tar(archive: &Path, folder: &Path, arguments: &[&str]) {
    let mut command = Command::new("tar");
    command.current_dir(folder).args(["--gzip", "--file"]).arg(archive).args(arguments);
    check_exit(&command.output().unwrap(), 0, "");
}
