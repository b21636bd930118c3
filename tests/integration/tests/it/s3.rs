//! Tests S3 with boto3: operations, logins, kills, repair of chunks, snapshots, and backups into another store.
//!
//! The promises that hold for all protocols are in `promises.rs`.

use std::{fs, path::PathBuf, thread, time::Duration};

use crate::{
    encryption::{self, wait_until_encrypted},
    harness::{
        Program, Server, ServerOptions,
        backups::{BackupTarget, check_exit, names_in},
        cluster::{Cluster, LIMIT, await_health, await_problem, tool},
        eventually,
        http::metric,
        server::{can_mount, verify},
        skip,
        users::{ADMIN, PASSWORD, add_access_key, operate, operator},
    },
    need_python, tls,
};

/// Number of objects that `s3/files.py` writes. Each has one chunk.
const FILES: usize = 12;
const NO_RELEASE_DELAY: [&str; 2] = ["--set", "objects.release_delay_ms=0"];

fn files(node: &Server, action: &str) {
    assert_eq!(Program::run(node, "s3/files.py", &[action, &FILES.to_string()]), ["done"]);
}

fn chunk_files(node: &Server) -> Vec<PathBuf> {
    let folder = node.data().join("chunks");
    names_in(&folder).iter().map(|name| folder.join(name)).collect()
}

fn await_chunk_files(node: &Server, count: usize) {
    eventually(&format!("{count} chunk files"), LIMIT, || (chunk_files(node).len() == count).then_some(()));
}

fn damage(file: &PathBuf) {
    let mut bytes = fs::read(file).unwrap();
    bytes[100_000] ^= 1;
    fs::write(file, bytes).unwrap();
}

#[test]
#[ignore = "cargo xtask test --more"]
fn boto3_uses_the_operations() {
    need_python!();
    assert_eq!(Program::run(&Server::start("s3-objects"), "s3/objects.py", &[]), ["done"]);
}

#[test]
fn the_example_reads_its_file_and_cannot_create_it_twice() {
    need_python!();
    let node = Server::start("s3-example");
    let output = Program::run(&node, "files.py", &[&format!("http://{}", node.address("s3"))]);
    assert_eq!(output, ["2026/sales.csv alice,30", "PreconditionFailed"]);
}

#[test]
fn bad_signatures_bad_bodies_and_requests_without_a_grant_are_refused() {
    need_python!();
    let node = Server::start_with_users("s3-logins");
    add_access_key(&node, ADMIN);
    for (user, actions, keys) in [("ann", ["read", "write"], "ann/*"), ("bob", ["alter", "drop"], "*")] {
        operate(&node, &["user", "add", user]);
        add_access_key(&node, user);
        for action in actions {
            operate(&node, &["grant", user, action, &format!("data:objects:team/{keys}")]);
        }
    }
    for action in ["write", "alter", "drop"] {
        operate(&node, &["grant", "bob", action, "data:objects:vault/*"]);
    }
    assert_eq!(Program::run(&node, "s3/logins.py", &[PASSWORD]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_kill_during_uploads_keeps_the_old_objects_and_frees_the_space() {
    need_python!();
    let mut node = ServerOptions::new("s3-kill").flags(&NO_RELEASE_DELAY).start();
    files(&node, "write");
    let mut uploads = Program::start(&node, "s3/files.py", &["stall", "2"]);
    uploads.expect("stalled", LIMIT);
    assert!(chunk_files(&node).len() > FILES);
    node.kill();
    node.restart();
    files(&node, "check");
    await_chunk_files(&node, FILES);
    files(&node, "delete");
    await_chunk_files(&node, 0);
}

/// `HOLDFAST_S3_MEGABYTES` sets the size of each of the four objects. By default, an object has two chunks.
#[test]
#[ignore = "cargo xtask test --long clients"]
fn large_objects_pass_with_and_without_tls_and_through_a_restore() {
    need_python!();
    let megabytes = std::env::var("HOLDFAST_S3_MEGABYTES").unwrap_or("70".to_owned());
    let launch = |name| tls::launch(name, "[s3]\ntls = \"optional\"\n").0;
    let run = |node: &Server, action| {
        let variables = [("HOLDFAST_TLS", node.scratch().to_str().unwrap())];
        let program = Program::start_with(node, "s3/transfers.py", &[action, &megabytes], &variables);
        assert_eq!(
            program.finish_within(2 * LIMIT + Duration::from_secs(megabytes.parse().unwrap())),
            ["done"]
        );
    };
    let node = launch("s3-large").start();
    let before = node.resident_bytes();
    run(&node, "write_large");
    run(&node, "check_large");
    assert!(node.resident_bytes() < before + (60 << 20), "{} after {before}", node.resident_bytes());
    let target = BackupTarget::directory(&node.scratch().join("target"));
    target.make_point(&node, &["--every", "1h", "--plaintext"]);
    let options = launch("s3-large-restored");
    check_exit(&target.restore(&options.scratch().join("data"), &[]), 0, "");
    run(&options.start(), "check_large");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_thousand_uploads_at_once_take_neither_all_memory_nor_all_files() {
    need_python!();
    let node = ServerOptions::new("s3-flood").open_files(4_096).start();
    let before = node.resident_bytes();
    assert_eq!(Program::run(&node, "s3/transfers.py", &["flood"]), ["done"]);
    assert!(node.resident_bytes() < before + (320 << 20), "{} after {before}", node.resident_bytes());
}

#[test]
#[ignore = "cargo xtask test --more"]
fn uploads_leave_space_on_the_disk_and_are_refused_before_their_body() {
    need_python!();
    if !can_mount() {
        return skip("a test cannot mount a disk: user namespaces are disabled");
    }
    let node =
        ServerOptions::new("s3-full").flags(&NO_RELEASE_DELAY).small_files().disk_of(180 << 20).start();
    assert_eq!(Program::run(&node, "s3/transfers.py", &["fill_disk"]), ["done"]);
    await_health(&node);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn an_upload_and_a_download_go_on_when_a_node_with_their_chunk_dies() {
    need_python!();
    let mut cluster = Cluster::start("s3-transfer-kill", &["a", "b", "c", "d"]);
    await_health(&cluster.nodes[0]);
    let begin = |node: &Server, action| {
        let mut program = Program::start(node, "s3/transfers.py", &[action, "40"]);
        program.expect("half", LIMIT);
        program
    };
    let finish_without = |mut program: Program, victim: &mut Server| {
        victim.kill();
        program.tell("go on");
        program.expect("done", LIMIT);
        victim.restart();
        await_health(victim);
    };
    let has_half = |node: &Server| {
        chunk_files(node).iter().any(|file| fs::metadata(file).is_ok_and(|it| it.len() > 19_000_000))
    };
    // On a busy machine, an upload may leave out a slow node. It then needs both others.
    let upload = eventually("three nodes have half of an upload", 3 * LIMIT, || {
        let upload = begin(&cluster.nodes[0], "upload_in_halves");
        thread::sleep(Duration::from_secs(2));
        (cluster.nodes.iter().filter(|node| has_half(node)).count() == 3).then_some(upload)
    });
    finish_without(upload, cluster.nodes[1..].iter_mut().find(|node| has_half(node)).unwrap());
    eventually("three nodes have the chunk", 3 * LIMIT, || {
        (cluster.nodes.iter().flat_map(chunk_files).count() == 3).then_some(())
    });

    let read_bytes = |node: &Server| metric(node.http(), "holdfast_objects_read_bytes_total");
    let before: Vec<f64> = cluster.nodes.iter().map(read_bytes).collect();
    let download = begin(cluster.nodes.iter().find(|node| !has_half(node)).unwrap(), "download_in_halves");
    // The nodes also read their chunks to check them, but much more slowly.
    let source =
        cluster.nodes.iter_mut().zip(before).find(|(node, before)| read_bytes(node) > before + 900_000.0);
    finish_without(download, source.unwrap().0);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn verify_and_status_report_the_damaged_chunk_of_a_single_node() {
    need_python!();
    let mut node = Server::start("s3-verify");
    files(&node, "write");
    node.kill();
    assert_eq!(verify(node.data()).0, 0);
    let file = &chunk_files(&node)[0];
    damage(file);
    let (code, said) = verify(node.data());
    assert!(code != 0 && said.contains(file.file_name().unwrap().to_str().unwrap()), "{code}: {said}");
    node.restart();
    Program::start(&node, "s3/files.py", &["miss one", &FILES.to_string()]).expect("done", LIMIT);
    let nodes = [node];
    await_problem(&nodes, "no good copy");
    await_problem(&nodes, "files/0");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn lost_and_damaged_chunks_are_replaced_from_other_nodes() {
    need_python!();
    let mut cluster = Cluster::plan("s3-repair", &["a", "b", "c"]);
    cluster.grow(|options| options);
    files(&cluster.nodes[0], "write");
    (0..2).for_each(|_| cluster.grow(|options| options));
    await_health(&cluster.nodes[0]);
    cluster.nodes.iter().for_each(|node| assert_eq!(chunk_files(node).len(), FILES));

    let node = &mut cluster.nodes[1];
    node.kill();
    let chunks = chunk_files(node);
    let good = fs::read(&chunks[0]).unwrap();
    damage(&chunks[0]);
    chunks[1..].iter().for_each(|file| fs::remove_file(file).unwrap());
    node.restart();
    files(node, "check");
    await_chunk_files(node, FILES);
    eventually("the damaged chunk is replaced", LIMIT, || (fs::read(&chunks[0]).ok()? == good).then_some(()));
    await_health(node);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_repaired_chunk_reaches_the_backup_and_the_last_node_keeps_a_good_copy() {
    need_python!();
    let mut cluster = Cluster::start("s3-shrink", &["a", "b"]);
    await_health(&cluster.nodes[0]);
    files(&cluster.nodes[0], "write");
    let (node, chunks) = (&cluster.nodes[0], chunk_files(&cluster.nodes[0]));
    let target = BackupTarget::directory(&node.scratch().join("target"));
    let good = fs::read(&chunks[0]).unwrap();
    damage(&chunks[0]);
    target.make_point(node, &["--every", "1h", "--plaintext"]);
    files(node, "check");
    eventually("the damaged chunk is replaced", LIMIT, || (fs::read(&chunks[0]).ok()? == good).then_some(()));
    target.make_point(node, &["--every", "1h", "--plaintext"]);
    let restored = ServerOptions::new("s3-shrink-restored");
    check_exit(&target.restore(&restored.scratch().join("data"), &[]), 0, "");

    damage(&chunks[1]);
    let (is_done, said) = tool(&["decommission", "2"], node.http());
    assert!(is_done, "{said}");
    cluster.nodes[1].kill();
    files(&cluster.nodes[0], "check");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn each_key_has_one_winner_during_kills_and_partitions() {
    need_python!();
    let mut cluster = Cluster::start("s3-race", &["a", "b", "c"]);
    await_health(&cluster.nodes[0]);
    let addresses: Vec<_> = cluster.nodes.iter().map(|node| node.address("s3").to_string()).collect();
    let addresses: Vec<_> = addresses.iter().map(String::as_str).collect();
    let mut race = Program::start(&cluster.nodes[0], "s3/race.py", &addresses);
    let mut step = |line: &str| {
        race.tell(line);
        race.expect("done", 2 * LIMIT);
    };
    step("advance");
    let leader = cluster.leader("objects");
    cluster.nodes[leader].kill();
    step("advance");
    cluster.nodes[leader].restart();
    await_health(&cluster.nodes[leader]);
    let leader = cluster.leader("objects");
    cluster.proxy_network.part(&[leader], &[(leader + 1) % 3, (leader + 2) % 3]);
    step("advance");
    cluster.proxy_network.heal();
    step("advance");
    step("check");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_snapshot_keeps_deleted_objects_and_a_new_data_key_reaches_the_chunks() {
    need_python!();
    let options = encryption::options("s3-snapshot").flags(&NO_RELEASE_DELAY);
    let settings = encryption::settings_with_new_key(options.scratch(), "first");
    let config = ["--config", settings.to_str().unwrap()];
    let node = options.flags(&config).start();
    files(&node, "write");
    let file = &chunk_files(&node)[0];
    let before = fs::read(file).unwrap();
    operate(&node, &["encryption", "rotate"]);
    // The log begins a new segment with the next write.
    encryption::write(&node, 0..1);
    wait_until_encrypted(&node);
    assert!(fs::read(file).unwrap() != before);
    operate(&node, &["snapshot", "save", "full"]);
    files(&node, "delete");
    await_chunk_files(&node, 0);
    files(&ServerOptions::new("s3-fork").flags(&config).fork("full", node.data()).start(), "check");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_point_after_a_rotation_has_the_chunks_with_the_new_data_key() {
    need_python!();
    let options = encryption::options("s3-rotation-backup");
    let settings = encryption::settings_with_new_key(options.scratch(), "first");
    let config = ["--config", settings.to_str().unwrap()];
    let mut node = options.flags(&config).start();
    files(&node, "write");
    let target = BackupTarget::directory(&node.scratch().join("target"));
    let first = target.make_point(&node, &["--every", "3s"]);
    operate(&node, &["encryption", "rotate"]);
    encryption::write(&node, 0..1);
    wait_until_encrypted(&node);
    // The next point may have been made before the old key was removed.
    let next = target.wait_for_point(&target.points().pop().map_or(first, |point| point.time), &[1]);
    target.wait_for_point(&next.time, &[1]);
    node.kill();
    let restored = ServerOptions::new("s3-rotation-restored").flags(&config);
    check_exit(&target.restore(&restored.scratch().join("data"), &config), 0, "");
    files(&restored.start(), "check");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn one_store_keeps_its_backups_in_another() {
    need_python!();
    let environment = vec![
        ("AWS_ACCESS_KEY_ID", ADMIN),
        ("AWS_SECRET_ACCESS_KEY", PASSWORD),
        ("AWS_SESSION_TOKEN", ""),
        ("AWS_REGION", "us-east-1"),
    ];
    let keeper = ServerOptions::new("s3-keeper").requires_login().environment(&environment).start();
    operate(&keeper, &["user", "add", ADMIN, "--superuser"]);
    add_access_key(&keeper, ADMIN);
    assert_eq!(Program::run(&keeper, "s3/files.py", &["write", "0", ADMIN, PASSWORD]), ["done"]);
    let target = BackupTarget {
        url: format!("s3://files/backups?endpoint=http://{}", keeper.address("s3")),
        environment,
    };
    let refusal = operator(&keeper, &["backup", "start", &target.url, "--plaintext"]).output().unwrap();
    check_exit(&refusal, 65, "cannot keep its own backups");
    let node = ServerOptions::new("s3-backed-up").environment(&target.environment).start();
    files(&node, "write");
    target.make_point(&node, &["--every", "1h", "--plaintext"]);
    drop(node);
    check_exit(&target.verify(), 0, "");
    let options = ServerOptions::new("s3-restored");
    check_exit(&target.restore(&options.scratch().join("data"), &[]), 0, "");
    files(&options.start(), "check");
}
