//! Tests that all protocols go on through faults that stop no node: a replica that lags, a wrong clock, a slow disk,
//! and a dead link.

use std::{
    slice, thread,
    time::{Duration, Instant},
};

use serde_json::json;

use super::three_nodes;
use crate::{
    harness::{
        Server, ServerOptions, TestDir,
        backups::{BackupTarget, names_in},
        cluster::{LIMIT, await_health, await_problem},
        eventually, http,
        probes::{Probes, SMALL, selected_protocols},
        users::{operator, text},
    },
    need_python,
};

const DAY_S: i64 = 86_400;
/// Time after the failure of a link within which all protocols must work at all nodes.
const LINK_LIMIT: Duration = Duration::from_secs(15);
/// Time after which a slow disk must no longer delay the clients of other nodes.
const SLOW_DISK_LIMIT: Duration = Duration::from_secs(15);
/// Size of an item for which an object needs a chunk, in bytes.
const LARGER_THAN_INLINE: usize = 20_000;
/// Time that a write may take while a clock jumps, in seconds.
const WRITE_LIMIT_S: f64 = 5.0;
/// Makes the searches for expired data frequent.
const FREQUENT_EXPIRY: [&str; 4] =
    ["--set", "kafka.retention_check_ms=200", "--set", "spanner.row_deletion_interval_s=1"];

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn nodes_that_restart_in_turn_under_load_need_no_snapshot() {
    need_python!();
    let mut cluster = three_nodes("promise-catch-up", ServerOptions::large_files);
    let mut probes = Probes::fill(&cluster.nodes);
    let snapshots = |node: &Server| http::metric(node.http(), "holdfast_raft_snapshots_sent_total");
    let mut sent = Vec::from_iter(cluster.nodes.iter().map(snapshots));
    probes.start_writing(SMALL);
    for at in 0..3 {
        cluster.nodes[at].kill();
        sent[at] = 0.0;
        // Each state machine grows by more than a follower keeps.
        probes.write_megabytes(2);
        cluster.nodes[at].restart();
        await_health(&cluster.nodes[at]);
        assert_eq!(Vec::from_iter(cluster.nodes.iter().map(snapshots)), sent, "node {}", at + 1);
    }
    probes.stop_writing();
    probes.check();
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn no_client_notices_that_one_of_three_clocks_jumps() {
    need_python!();
    let mut cluster =
        three_nodes("promise-clocks", |options| options.with_shifted_clock().flags(&FREQUENT_EXPIRY));
    let mut probes = Probes::fill(&cluster.nodes);
    probes.start_writing_slowly(SMALL);
    probes.run(json!(["forget_delays"]));
    for (at, seconds) in
        (0..3).flat_map(|at| [-30, 3_650 * DAY_S, -3_650 * DAY_S].map(|seconds| (at, seconds)))
    {
        cluster.nodes[at].shift_clock(seconds);
        let relation = if seconds > 0 { "ahead" } else { "behind" };
        await_problem(
            &cluster.nodes,
            &format!("the system clock of node {} is {} s {relation}", at + 1, seconds.abs()),
        );
        probes.run(json!(["check_delays", WRITE_LIMIT_S, "a wrong clock"]));
        cluster.nodes[at].shift_clock(0);
    }
    cluster.nodes[0].kill();
    cluster.nodes[0].shift_clock(DAY_S / 2);
    cluster.nodes[0].restart();
    await_problem(&cluster.nodes, "the system clock of node 1 is 43200 s ahead");
    probes.connect(&cluster.nodes[..1]);
    probes.advance(LIMIT);
    cluster.nodes[0].shift_clock(0);
    await_health(&cluster.nodes[0]);
    assert!(!status(&cluster.nodes[0]).contains("clock"));
    probes.stop_writing();
    probes.run(json!(["check_stale"]));
    probes.connect(&cluster.nodes);
    probes.check();
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn clients_of_the_other_nodes_do_not_wait_for_a_slow_disk() {
    need_python!();
    for delay in [100, 700, u32::MAX.into()].map(Duration::from_millis) {
        // The first node leads all state machines of a new cluster.
        let cluster = three_nodes("promise-slow-disk", |options| options.large_files().with_slow_syncs());
        let mut probes = Probes::fill(&cluster.nodes[1..]);
        probes.start_writing_slowly(LARGER_THAN_INLINE);
        probes.run(json!(["note_usual_latency"]));

        cluster.nodes[0].delay_syncs(delay);
        let slow_since = Instant::now();
        await_problem_at(&cluster.nodes[1], "the disk of node 1 is slow or hangs");
        thread::sleep(SLOW_DISK_LIMIT.saturating_sub(slow_since.elapsed()));
        probes.run(json!(["check_latency", 3]));

        cluster.nodes[0].delay_syncs(Duration::ZERO);
        await_health(&cluster.nodes[0]);
        probes.stop_writing();
        probes.check();
    }
}

fn await_problem_at(node: &Server, problem: &str) {
    eventually(problem, SLOW_DISK_LIMIT, || status(node).contains(problem).then_some(()));
}

fn status(node: &Server) -> String {
    text(&operator(node, &["status"]).output().unwrap())
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_single_node_keeps_its_data_while_its_clock_is_40_days_ahead() {
    need_python!();
    let mut node = ServerOptions::new("promise-clock").with_shifted_clock().flags(&FREQUENT_EXPIRY).start();
    let mut probes = Probes::fill(slice::from_ref(&node));
    // A running download may still need the chunk of a deleted object.
    let chunks = || names_in(&node.data().join("chunks"));
    let object = "x".repeat(LARGER_THAN_INLINE);
    for (method, path, body) in
        [("PUT", "/gone", ""), ("PUT", "/gone/key", &object), ("DELETE", "/gone/key", "")]
    {
        assert!(http::send(node.address("s3"), method, path, body).unwrap() < 300);
    }
    let before = chunks();
    node.shift_clock(40 * DAY_S);
    // Nothing shows that a search for expired data has found none.
    thread::sleep(Duration::from_secs(2));
    assert_eq!(chunks(), before);
    node.kill();
    node.restart();
    probes.run(json!(["write_unless_signed", SMALL]));
    thread::sleep(Duration::from_secs(1));
    node.shift_clock(0);
    probes.start_writing(SMALL);
    probes.stop_writing();
    probes.check();
    probes.run(json!(["check_stale"]));
    let status = status(&node);
    let has_sql = selected_protocols().iter().any(|name| ["postgresql", "spanner"].contains(&name.as_str()));
    assert!(status.contains("the Raft group sql has timestamps from a wrong clock") || !has_sql, "{status}");
    await_health(&node);
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn all_protocols_work_at_all_nodes_while_one_link_is_dead() {
    need_python!();
    let cluster = three_nodes("promise-link", |options| options);
    let backups = TestDir::new("promise-link-backups");
    let target = BackupTarget::directory(backups.path());
    let mut probes = Probes::fill(&cluster.nodes);
    for (one, other) in [(0, 1), (1, 2), (2, 0)] {
        for is_one_way in [false, true] {
            cluster.proxy_network.cut(&[one], &[other]);
            if !is_one_way {
                cluster.proxy_network.cut(&[other], &[one]);
            }
            thread::sleep(LINK_LIMIT);
            for node in &cluster.nodes {
                probes.connect([node]);
                probes.run(json!(["write_items", vec![SMALL; 3]]));
            }
            let [one, other, third] = [one + 1, other + 1, 4 - one - other];
            await_problem(
                &cluster.nodes,
                &format!("node {one} reaches node {other} only through node {third}"),
            );
            let relayed_peers =
                || http::metric(cluster.nodes[one - 1].http(), "holdfast_transport_relayed_peers");
            assert_eq!(relayed_peers(), 1.0);
            target.make_point(&cluster.nodes[one - 1], &["--plaintext"]);
            cluster.proxy_network.heal();
            await_health(&cluster.nodes[0]);
            assert_eq!(relayed_peers(), 0.0);
        }
    }
    probes.connect(&cluster.nodes);
    probes.check();
}
