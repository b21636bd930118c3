//! Tests clients of etcd: the Python package `etcd3`, the program `etcdctl`, plain HTTP, and WebSockets.

use std::{
    process::{Command, Stdio},
    time::Duration,
};

use crate::{
    harness::{
        Process, Program, Server, ServerOptions,
        cluster::{Cluster, LIMIT, tool},
        eventually, http,
        server::binary,
        users::PASSWORD,
    },
    need_python,
};

/// Runs a program to its end. The last line that it prints must be `done`.
fn run(server: &Server, program: &str, arguments: &[&str]) {
    assert_eq!(Program::run(server, program, arguments), ["done"]);
}

#[test]
fn the_python_client_gets_the_answers_of_etcd() {
    need_python!();
    run(&Server::start("etcd-client"), "etcd/client.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn etcdctl_prints_the_same_as_with_etcd() {
    need_python!();
    run(&Server::start("etcd-shell"), "etcd/shell.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn clients_with_plain_http_elect_a_leader_as_patroni_does() {
    need_python!();
    run(&Server::start("etcd-json"), "etcd/json_gateway.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn clients_send_requests_through_a_websocket_at_any_time() {
    need_python!();
    run(&Server::start("etcd-websocket"), "etcd/websocket_gateway.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn an_etcd_server_continues_with_the_keys_of_a_snapshot() {
    need_python!();
    run(&Server::start("etcd-backup"), "etcd/backup.py", &[]);
}

/// Starts a program that saves a snapshot of `source`, or of an etcd server. When the program is told that the snapshot
/// was restored to `target`, it compares the keys. Returns the program, and the path of the snapshot.
fn save_snapshot(target: &Server, keys: usize, source: Option<&Server>) -> (Program, String) {
    let file = target.scratch().join("backup.db").display().to_string();
    let (keys, source) = (keys.to_string(), source.map(|source| source.etcd().to_string()));
    let arguments: Vec<&str> = [&*file, &*keys].into_iter().chain(source.as_deref()).collect();
    let mut program = Program::start(target, "etcd/restore.py", &arguments);
    program.expect("saved", LIMIT);
    (program, file)
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_snapshot_of_etcd_or_holdfast_is_restored() {
    need_python!();
    for source in [None, Some(Server::start("etcd-restore-source"))] {
        let target = Server::start("etcd-restore");
        let (mut program, file) = save_snapshot(&target, 50, source.as_ref());
        let (is_restored, output) = tool(&["etcd", "restore", &file], target.http());
        assert!(is_restored, "{output}");
        let names_users = ["ann", "staff"].iter().all(|name| output.contains(name));
        assert_eq!(names_users, source.is_none(), "{output}");
        program.tell("restored");
        assert_eq!(program.finish(), ["saved", "done"]);
        let (is_restored, output) = tool(&["etcd", "restore", &file], target.http());
        assert!(!is_restored && output.contains("has keys"), "{output}");
    }
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_restoration_is_repeated_after_its_client_and_the_leader_were_killed() {
    need_python!();
    let source = Server::start("etcd-restores-source");
    let mut cluster = Cluster::start("etcd-restores", &["a", "b", "c"]);
    let (mut program, file) = save_snapshot(&cluster.nodes[0], 1000, Some(&source));
    let is_restoring = |node: &Server| {
        let answer = http::get(node.etcd(), "/health");
        answer.is_ok_and(|(_, body)| body.contains("restoration")).then_some(())
    };
    let mut command = Command::new(binary());
    command.args(["etcd", "restore", &*file, "--http"]).arg(cluster.nodes[0].http().to_string());
    command.stdout(Stdio::null());
    let client = Process::start(command);
    eventually("the restoration has begun", LIMIT, || is_restoring(&cluster.nodes[0]));
    drop(client);
    let leader = cluster.leader("etcd");
    cluster.nodes[leader].kill();
    cluster.nodes[leader].restart();
    eventually("the keys are still not available", LIMIT, || is_restoring(&cluster.nodes[leader]));

    let (is_restored, output) = tool(&["etcd", "restore", &file], cluster.nodes[(leader + 1) % 3].http());
    assert!(is_restored, "{output}");
    program.tell("restored");
    assert_eq!(program.finish(), ["saved", "done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_slow_snapshot_is_complete_although_its_keys_change_and_are_compacted() {
    need_python!();
    let server = ServerOptions::new("etcd-slow-backup").small_files().start();
    run(&server, "etcd/slow_backup.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_follower_sends_a_snapshot_while_the_leader_removes_the_history() {
    need_python!();
    let cluster = Cluster::start("etcd-slow-backups", &["a", "b", "c"]);
    let follower = (cluster.leader("etcd") + 1) % 3;
    run(&cluster.nodes[follower], "etcd/slow_backup.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn etcdctl_manages_users_and_roles() {
    need_python!();
    run(&Server::start_with_users("etcd-login"), "etcd/login.py", &[PASSWORD]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn keys_their_history_and_leases_survive_a_crash() {
    need_python!();
    let mut server = Server::start("etcd-restart");
    let mut program = Program::start(&server, "etcd/restart.py", &[]);
    program.expect("ready", Duration::from_secs(60));
    server.kill();
    server.restart();
    program.tell("restarted");
    assert_eq!(program.finish(), ["ready", "done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn watches_and_leases_survive_the_crash_of_the_leader() {
    need_python!();
    let mut cluster = Cluster::start("etcd-nodes", &["a", "b", "c"]);
    let leader = cluster.leader("etcd");
    let nodes = [leader, (leader + 1) % 3, (leader + 2) % 3];
    let addresses = nodes.map(|node| cluster.nodes[node].etcd().to_string());
    let arguments = addresses.each_ref().map(String::as_str);
    let mut program = Program::start(&cluster.nodes[leader], "etcd/nodes.py", &arguments);
    program.expect("ready", LIMIT);
    cluster.nodes[leader].kill();
    program.tell("killed");
    assert_eq!(program.finish(), ["ready", "done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_member_that_etcdctl_adds_joins_under_its_id_and_is_removed_again() {
    need_python!();
    let mut cluster = Cluster::plan("etcd-members", &["a", "b", "c"]);
    (0..2).for_each(|_| cluster.grow(|launch| launch));
    cluster.settle();
    let address = cluster.proxy_network.advertised(2).to_string();
    let mut program = Program::start(&cluster.nodes[0], "etcd/members.py", &[&address]);
    program.expect("added", LIMIT);
    cluster.grow(|launch| launch);
    cluster.settle();
    program.tell("joined");
    assert_eq!(program.finish(), ["added", "done"]);
}

/// The server finds these metrics by the names that other crates give them, so only a real node shows whether the names
/// are right.
#[test]
#[ignore = "cargo xtask test --more"]
fn nodes_export_their_own_metrics_under_the_names_of_etcd() {
    let mut cluster = Cluster::start("etcd-metrics", &["a", "b"]);
    let address = cluster.nodes[0].etcd();
    let is_counted = |name: &str| {
        eventually(name, LIMIT, || (http::metric(address, name) > 0.0).then_some(()));
    };
    for name in [
        "etcd_server_leader_changes_seen_total",
        "etcd_disk_wal_fsync_duration_seconds_count",
        "etcd_disk_wal_write_bytes_total",
        "etcd_network_client_grpc_received_bytes_total",
        "etcd_network_client_grpc_sent_bytes_total",
        "etcd_network_peer_received_bytes_total",
        "etcd_network_peer_sent_bytes_total",
        "etcd_network_peer_round_trip_time_seconds_count",
        "os_fd_used",
        "os_fd_limit",
        "process_start_time_seconds",
    ] {
        is_counted(name);
    }
    cluster.nodes[1].kill();
    is_counted("etcd_network_peer_sent_failures_total");
}
