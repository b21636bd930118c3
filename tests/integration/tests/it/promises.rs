//! Tests the promises that hold for every protocol, with the probes of all protocols ([`crate::harness::probes`]).
//!
//! `cargo xtask promises` repeats these tests with each probe alone and with more data, because the slow move of one
//! protocol's data can hide that nobody waits for another's.

mod access;
mod damage;
mod deletions;
mod operator;
mod partial_faults;
mod regions;
mod scale;
mod soak;

use std::{
    fs, slice,
    time::{Duration, Instant},
};

use serde_json::json;

use crate::{
    encryption::{self, files_with_marker, settings_of},
    harness::{
        Program, Server, ServerOptions, TestDir,
        backups::{BackupTarget, check_exit},
        cluster::{Cluster, LIMIT, await_health, await_problem, await_status, launch},
        http,
        probes::{Probes, SMALL, client_protocols, megabytes, selected_protocols},
        root,
        server::can_mount,
        skip, time_limit,
        users::{ADMIN, add_keys, operate},
    },
    need_python,
};

/// Time within which a dropped user must have lost its connections and locks.
const DROP_LIMIT: Duration = Duration::from_secs(5);
/// Time for which a node is cut off from the others.
const CUT: Duration = Duration::from_secs(60);

/// With this flag, the first objects of the probe of S3 split the index.
pub(crate) const SMALL_OBJECT_RANGES: [&str; 2] = ["--set", "objects.range_bytes=65536"];

/// Starts a healthy cluster of three nodes, in which the probes use several ranges of objects.
pub(crate) fn three_nodes(name: &str, customize: impl Fn(ServerOptions) -> ServerOptions) -> Cluster {
    three_nodes_of_any_build(name, |options| customize(options.flags(&SMALL_OBJECT_RANGES)))
}

pub(crate) fn three_nodes_of_any_build(
    name: &str,
    customize: impl Fn(ServerOptions) -> ServerOptions,
) -> Cluster {
    let mut cluster = Cluster::plan(name, &["a", "b", "c"]);
    (0..3).for_each(|_| cluster.grow(|options| customize(options.files_for(megabytes()))));
    await_health(&cluster.nodes[0]);
    cluster
}

#[test]
fn every_protocol_has_a_probe() {
    let protocols = client_protocols();
    assert!(protocols.len() >= 5, "{protocols:?}");
    for protocol in protocols {
        for folder in ["probes", "costly"] {
            let path = format!("tests/integration/python/{folder}/{protocol}.py");
            assert!(root().join(&path).exists(), "{path} is missing: see docs/adding-a-protocol.md");
        }
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_write_needs_no_more_allocations_copies_system_calls_and_threads_than_recorded() {
    need_python!();
    let mut server = ServerOptions::new("promise-costs").large_files().start();
    // Only a debug build counts its allocations.
    server.stop("TERM");
    server.use_debug_build();
    server.restart();
    let node = [
        server.pid().to_string(),
        server.data().display().to_string(),
        json!(server.listeners()).to_string(),
    ];
    let arguments = [node.to_vec(), client_protocols()].concat();
    let arguments = Vec::from_iter(arguments.iter().map(String::as_str));
    println!("{}", Program::run(&server, "several_protocols/request_costs.py", &arguments).join("\n"));
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn nothing_is_lost_when_each_node_is_killed_and_then_all() {
    need_python!();
    let mut cluster = three_nodes("promise-kills", |options| options);
    let mut probes = Probes::fill(&cluster.nodes);
    probes.start_writing(SMALL);
    for node in &mut cluster.nodes {
        node.kill();
        probes.advance(LIMIT);
        node.restart();
        await_health(node);
    }
    cluster.nodes.iter_mut().for_each(Server::kill);
    cluster.nodes.iter_mut().for_each(Server::restart);
    probes.advance(LIMIT);
    probes.check();
}

#[test]
fn three_nodes_lose_nothing_by_a_kill_or_a_restore() {
    need_python!();
    let mut cluster = three_nodes("promise-short", ServerOptions::large_files);
    let mut probes = Probes::fill(&cluster.nodes);
    probes.start_writing_slowly(SMALL);
    cluster.nodes.iter_mut().for_each(Server::kill);
    cluster.nodes.iter_mut().for_each(Server::restart);
    probes.advance(LIMIT);
    probes.stop_writing();
    await_health(&cluster.nodes[0]);
    check_restore(cluster, probes);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn full_disks_show_at_every_node_and_lose_nothing() {
    need_python!();
    if !can_mount() {
        return skip("a test cannot mount a disk: user namespaces are disabled");
    }
    let cluster = three_nodes("promise-full", |options| options.disk_of((400 + 5 * megabytes()) << 20));
    let mut probes = Probes::fill(&cluster.nodes[1..]);
    // At their usual rate, the probes of a fast machine would fill the other disks before the test does.
    probes.start_writing_slowly(50_000);
    let first = cluster.nodes[0].fill_disk();
    await_problem(&cluster.nodes, "the disk of node 1 is full");
    probes.advance(LIMIT);
    let others = [1, 2].map(|at| cluster.nodes[at].fill_disk());
    probes.run(json!(["await_refusal"]));
    drop((first, others));
    probes.advance(LIMIT);
    probes.stop_writing();
    await_health(&cluster.nodes[0]);
    probes.connect(&cluster.nodes);
    probes.check();
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn the_backup_of_a_cluster_has_everything() {
    need_python!();
    let cluster = three_nodes("promise-backup", |options| options);
    let probes = Probes::fill(&cluster.nodes);
    check_restore(cluster, probes);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_planned_promotion_of_the_standby_loses_nothing() {
    need_python!();
    let mut store = Server::start("promise-standby-target");
    let target = BackupTarget::at_node(&store);
    let mut cluster = three_nodes("promise-standby", |options| options.environment(&target.environment));
    let mut probes = Probes::fill(&cluster.nodes);
    target.make_point(&cluster.nodes[0], &["--standby", "--plaintext"]);
    let mut followers = [1, 2, 3].map(|id| {
        let options = launch("promise-follower", cluster.certificates(), "other", None);
        target.follower(options.small_files().files_for(megabytes()), id).begin()
    });
    probes.start_writing_slowly(SMALL);
    await_health(&cluster.nodes[0]);
    // Without the target, the primary goes on. A node that restarts does not wait for it either.
    store.kill();
    followers[0].kill();
    followers[0].begin_restart();
    await_status(&cluster.nodes[0], "backups fail on node 1");
    cluster.nodes[1].kill();
    let began = Instant::now();
    cluster.nodes[1].restart();
    assert!(began.elapsed() < time_limit(Duration::from_secs(9)));
    probes.advance(LIMIT);
    store.restart();
    await_health(&cluster.nodes[0]);
    check_exit(&target.promote(&[]), 0, "has all acknowledged writes");
    followers.iter_mut().for_each(Server::wait_until_ready);
    probes.stop_writing();
    probes.connect(&followers);
    probes.check();
    probes.start_writing_slowly(SMALL);
    probes.advance(LIMIT);
    await_health(&followers[0]);
}

/// Makes a backup of `cluster`, and checks that a node that is restored from it has all items.
fn check_restore(cluster: Cluster, mut probes: Probes) {
    let scratch = TestDir::new("promise-target");
    let target = BackupTarget::directory(&scratch.path().join("target"));
    target.make_point(&cluster.nodes[0], &["--every", "1h", "--plaintext"]);
    drop(cluster);
    let options = ServerOptions::new("promise-restored");
    check_exit(&target.restore(&options.scratch().join("data"), &[]), 0, "");
    let restored = options.start();
    probes.connect([&restored]);
    probes.start_writing(SMALL);
    probes.check();
}

#[test]
#[ignore = "cargo xtask test --more"]
fn an_encrypted_disk_and_its_backup_have_no_plain_text() {
    need_python!();
    let mut node = encryption::start_encrypted("promise-encrypted");
    let mut probes = Probes::fill(slice::from_ref(&node));
    let folder = node.scratch().join("target");
    let target = BackupTarget::directory(&folder);
    target.make_point(&node, &["--every", "1h"]);
    node.kill();
    assert_eq!([files_with_marker(node.data()), files_with_marker(&folder)], ["", ""]);
    fs::remove_dir_all(node.data()).unwrap();
    check_exit(&target.restore(node.data(), &["--config", &settings_of(&node)]), 0, "");
    node.restart();
    probes.check();
    assert_eq!(files_with_marker(node.data()), "");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_dropped_user_loses_its_connections_and_locks() {
    need_python!();
    let cluster = three_nodes("promise-dropped", ServerOptions::requires_login);
    let [mut admin, mut ann] = [ADMIN, "ann"].map(|user| {
        operate(&cluster.nodes[0], &["user", "add", user, "--superuser"]);
        add_keys(&cluster.nodes[0], user);
        Probes::start(&selected_protocols(), &cluster.nodes[1..], Some(user))
    });
    ann.write_megabytes(megabytes());
    ann.run(json!(["lock", 0]));
    admin.run(json!(["check_locked"]));
    ann.run(json!(["note_connections"]));
    operate(&cluster.nodes[0], &["user", "drop", "ann"]);
    let dropped = Instant::now();
    ann.run(json!(["await_disconnection", DROP_LIMIT.as_secs_f64()]));
    let time_left = DROP_LIMIT.saturating_sub(dropped.elapsed());
    admin.run(json!(["take_lock_of_dropped_user", time_left.as_secs_f64()]));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn requests_errors_and_durations_are_in_the_metrics() {
    need_python!();
    let nodes = [ServerOptions::new("promise-metrics").requires_login().start()];
    let (node, protocols) = (&nodes[0], selected_protocols());
    operate(node, &["user", "add", ADMIN, "--superuser"]);
    operate(node, &["user", "add", "ann"]);
    operate(node, &["role", "grant", ADMIN, "ann"]);
    let [mut admin, mut ann] = [ADMIN, "ann"].map(|user| {
        add_keys(node, user);
        Probes::start(&protocols, &nodes, Some(user))
    });
    admin.write_megabytes(1);
    let login = format!("Bearer {}", fs::read_to_string(node.data().join("operator-token")).unwrap().trim());
    let check = |name: &str, label: &str, is_right: fn(f64) -> bool| {
        let metrics = http::request(node.http(), "GET", "/metrics", &[("authorization", &login)]).unwrap().1;
        for protocol in &protocols {
            let start = format!("holdfast_protocol_{name}{{protocol=\"{protocol}\"");
            let lines = metrics.lines().filter(|line| line.starts_with(&start) && line.contains(label));
            let sum = lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum();
            assert!(is_right(sum), "{start} {label} is {sum}");
        }
    };
    check("requests_total", "", |count| count >= 10.0);
    check("request_duration_seconds_count", "", |count| count >= 10.0);
    check("request_duration_seconds_sum", "", |seconds| seconds > 0.0);
    check("errors_total", "denied", |count| count == 0.0);
    operate(node, &["role", "revoke", ADMIN, "ann"]);
    ann.run(json!(["start", SMALL]));
    ann.run(json!(["await_refusal"]));
    check("errors_total", "denied", |count| count > 0.0);
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn clients_go_on_through_the_majority_while_their_node_is_cut_off() {
    need_python!();
    let cluster = three_nodes("promise-cut", |options| options);
    let mut probes = Probes::fill(&cluster.nodes);
    probes.start_writing_slowly(SMALL);
    cluster.proxy_network.part(&[0], &[1, 2]);
    let began = Instant::now();
    while began.elapsed() < CUT {
        probes.advance(CUT / 2);
    }
    await_problem(&cluster.nodes[1..], "node 1 does not respond");
    await_problem(&cluster.nodes[..1], "node 2 does not respond");
    cluster.proxy_network.heal();
    await_health(&cluster.nodes[0]);
    probes.advance(LIMIT);
    probes.stop_writing();
    probes.check();
}
