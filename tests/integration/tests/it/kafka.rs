//! Tests clients of Kafka: librdkafka, kafka-python, the Java clients and KafkaJS, and requests without a client.

use std::{process::Command, time::Duration};

use crate::{
    harness::{
        Program, Server, ServerOptions,
        cluster::{Cluster, LIMIT, tool},
        eventually, http, java, optional_clients, root,
        server::{binary, verify},
        signal,
        users::{ADMIN, PASSWORD, operate},
    },
    need_python,
};

/// Returns options with these settings, and with batch files of 1 MiB.
fn options(name: &str, settings: &[&str]) -> ServerOptions {
    let settings = settings.iter().chain(&["log.retained_bytes=4194304"]);
    ServerOptions::new(name).flags(&settings.flat_map(|setting| ["--set", setting]).collect::<Vec<_>>())
}

/// Runs a Python program against a new server. The program must print `done`.
fn passes(program: &str, settings: &[&str]) {
    need_python!();
    assert_eq!(Program::run(&options(program, settings).start(), program, &[]), ["done"]);
}

/// Runs a program in another language against a new server. It must print `done` at its end.
fn command_passes(name: &str, mut command: Command) {
    let server = Server::start(name);
    command.arg(server.address("kafka").to_string());
    let output = Program::start_command(name, command).finish();
    assert_eq!(output.last().map(String::as_str), Some("done"), "{output:?}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn librdkafka_manages_topics_and_finds_its_records() {
    passes("kafka/records.py", &["kafka.retention_check_ms=200"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn batches_of_every_codec_are_refused_or_corrected() {
    passes("kafka/batches.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn topics_accept_all_configs_of_kafka() {
    passes("kafka/configs.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn compaction_keeps_the_last_committed_record_of_each_key() {
    passes("kafka/compaction.py", &["kafka.retention_check_ms=200"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn compaction_does_not_wait_for_the_search_for_old_records() {
    need_python!();
    let server = options("kafka-early-compaction", &["kafka.retention_check_ms=3600000"]).start();
    assert_eq!(Program::run(&server, "kafka/compaction.py", &["rarely"]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn operators_see_offsets_transactions_and_configs() {
    need_python!();
    let settings = ["kafka.retention_check_ms=200", "kafka.max_transaction_timeout_ms=3600000"];
    let mut server = options("kafka-operators", &settings).start();
    let mut program = Program::start(&server, "kafka/operators.py", &[]);
    program.expect("restart", LIMIT);
    server.kill();
    server.restart();
    program.tell("restarted");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn reassignments_lose_nothing_and_clients_use_followers_and_a_second_listener() {
    need_python!();
    let mut cluster = Cluster::plan("kafka-reassignments", &["a", "b", "c"]);
    for _ in 0..3 {
        cluster.grow(|launch| launch.listen("kafka.outside", "127.0.0.2:0"));
    }
    cluster.settle();
    let outside = cluster.nodes[0].address("kafka.outside").to_string();
    let mut program = Program::start(&cluster.nodes[0], "kafka/reassignments.py", &[&outside]);
    program.expect("kill", 3 * LIMIT);
    cluster.nodes[2].kill();
    program.tell("killed");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
fn wrong_options_for_listeners_get_a_clear_error() {
    for (flags, text) in [
        ("--listen=kafka=127.0.0.1:9", "--listen kafka.NAME=127.0.0.1:9"),
        (
            "--listen=kafka.a=127.0.0.1:9 --listen=kafka.b=127.0.0.1:9",
            "kafka.a and kafka.b both have the address",
        ),
        ("--set=kafka.a.tls=off", "kafka.a.tls is set, but"),
        ("--listen=cql.a=127.0.0.1:0", "only one listener"),
        ("--advertise=kafka.a=localhost:9", "--listen kafka.a=IP:PORT is missing"),
        ("--listen=kafka.a=0.0.0.0:0 --set=kafka.a.tls=off", "set kafka.a.tls to `required`"),
        ("--listen=kafka.a=127.0.0.1:0 --set=kafka.a.tls=required", "kafka.a.tls needs tls.certificate"),
    ] {
        let (_, said) =
            ServerOptions::new("kafka-listeners").flags(&Vec::from_iter(flags.split(' '))).refused();
        assert!(said.contains(text), "{flags}: {said}");
    }
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn quotas_slow_down_only_their_clients() {
    passes("kafka/quotas.py", &[]);
}

fn groups_pass(protocol: &str) {
    need_python!();
    let settings = [
        "kafka.min_session_timeout_ms=1000",
        "kafka.consumer_session_timeout_ms=3000",
        "kafka.consumer_heartbeat_interval_ms=200",
        "kafka.offsets_retention_ms=8000",
        "kafka.retention_check_ms=200",
    ];
    let server = options(&format!("kafka-{protocol}"), &settings).start();
    assert_eq!(Program::run(&server, "kafka/groups.py", &[protocol]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_members_of_a_classic_group_share_the_partitions_and_continue_at_their_offsets() {
    groups_pass("classic");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_members_of_a_group_with_the_consumer_protocol_do_the_same() {
    groups_pass("consumer");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_group_changes_its_protocol_one_member_at_a_time() {
    need_python!();
    for strategy in ["range", "cooperative-sticky"] {
        let server = options("kafka-mixed", &["kafka.consumer_heartbeat_interval_ms=200"]).start();
        assert_eq!(Program::run(&server, "kafka/mixed_groups.py", &[strategy]), ["done"]);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn share_consumers_split_a_partition_and_get_unfinished_records_again() {
    let Some(jars) = java::jars() else { return };
    let (mut cluster, mut command) =
        (Cluster::start("kafka-share-groups", &["a", "b", "c"]), java::java(&jars));
    command.arg(root().join("tests/integration/java/KafkaShareGroups.java"));
    // A member that has not polled before the kill knows only these addresses.
    command.arg(Vec::from_iter(cluster.nodes.iter().map(|node| node.address("kafka").to_string())).join(","));
    let mut program = Program::start_command("kafka-share-groups", command);
    let leader: usize = program.expect("leader ", 3 * LIMIT).trim_start_matches("leader ").parse().unwrap();
    cluster.nodes[leader - 1].kill();
    program.tell("killed");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn share_groups_handle_poison_records_resets_and_other_kinds_of_groups() {
    passes("kafka/share_groups.py", &["kafka.retention_check_ms=200"]);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn transactions_commit_abort_fence_and_time_out() {
    passes("kafka/transactions.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn version_2_of_transactions_adds_partitions_and_rejects_late_requests() {
    passes("kafka/epochs.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn late_requests_of_the_java_producer_do_not_change_its_next_transaction() {
    java_passes("kafka-late-requests", "KafkaLateRequests.java");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn kafka_python_works() {
    passes("kafka/with_kafka_python.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn every_version_matches_the_definitions_of_kafka_and_bad_requests_do_no_harm() {
    passes("kafka/versions.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn clients_that_do_not_read_take_limited_memory() {
    need_python!();
    let server = options("kafka-slow-readers", &[]).start();
    let mut program = Program::start(&server, "kafka/slow_readers.py", &[]);
    program.expect("served", LIMIT);
    assert!(server.resident_bytes() < 500 << 20, "{} bytes", server.resident_bytes());
    program.close_input();
}

fn java_passes(name: &str, program: &str) {
    let Some(jars) = java::jars() else { return };
    let mut command = java::java(&jars);
    command.arg(root().join("tests/integration/java").join(program));
    command_passes(name, command);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_java_clients_work() {
    java_passes("kafka-java", "KafkaClients.java");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn kafkajs_works() {
    let clients = optional_clients("node", "--version", "HOLDFAST_NODE", "target/node/node_modules");
    let Some(modules) = clients else { return };
    let mut command = Command::new("node");
    command.env("NODE_PATH", modules).arg(root().join("tests/integration/node/kafka_client.js"));
    command_passes("kafka-node", command);
}

#[test]
fn every_request_needs_a_login_and_a_permission() {
    need_python!();
    let server = Server::start_with_users("kafka-logins");
    operate(&server, &["user", "add", "ann"]);
    let mut program = Program::start(&server, "kafka/logins.py", &[ADMIN, PASSWORD]);
    program.expect("grant", LIMIT);
    operate(&server, &["grant", "ann", "create,read,write", "data:kafka:topic/ann.*"]);
    operate(&server, &["grant", "ann", "read", "data:kafka:group/ann"]);
    program.tell("granted");
    program.expect("drop", LIMIT);
    operate(&server, &["user", "drop", "ann"]);
    program.tell("dropped");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn an_acl_allows_only_what_it_allows_in_kafka() {
    need_python!();
    let server = Server::start_with_users("kafka-acls");
    operate(&server, &["user", "add", "ann"]);
    assert_eq!(Program::run(&server, "kafka/acls.py", &[ADMIN, PASSWORD]), ["done"]);

    // The program has left all ACLs on the cluster, which must open nothing outside of Kafka.
    let login = format!("Bearer {}", operate(&server, &["user", "token", "ann"]).trim());
    let headers = [("authorization", &*login), ("x-holdfast-order", "1")];
    for (method, path) in [("GET", "/nodes"), ("POST", "/backup/stop")] {
        assert_eq!(http::request(server.http(), method, path, &headers).unwrap().0, 403, "{path}");
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_offset_that_was_sent_last_wins_over_an_earlier_transaction() {
    need_python!();
    let settings = ["kafka.offsets_retention_ms=6000", "kafka.retention_check_ms=200"];
    let server = options("kafka-sent-last", &settings).start();
    assert_eq!(Program::run(&server, "kafka/offsets_in_transactions.py", &["6"]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn one_user_leaves_memory_for_the_groups_transactions_and_producers_of_others() {
    need_python!();
    let settings = ["kafka.state_bytes=1048576", "kafka.producer_bytes=65536"];
    let server = options("kafka-shares", &settings).requires_login().start();
    operate(&server, &["user", "add", ADMIN, "--superuser"]);
    operate(&server, &["user", "add", "ann", "--superuser"]);
    assert_eq!(Program::run(&server, "kafka/shares.py", &[ADMIN, PASSWORD]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn kills_neither_lose_nor_repeat_records() {
    need_python!();
    let mut server = options("kafka-kills", &[]).start();
    let mut program = Program::start(&server, "kafka/restarts.py", &["1", "consumer"]);
    program.expect("busy", LIMIT);
    for _ in 0..4 {
        server.kill();
        server.restart();
        expect_progress(&mut program);
    }
    assert_eq!(program.close_input().last().unwrap(), "done");
    server.stop("TERM");
    assert!(server.data().join("batches").read_dir().unwrap().next().is_some());
    assert_eq!(verify(server.data()).0, 0);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn clients_that_outlive_a_restoration_notice_what_is_lost() {
    need_python!();
    let mut original = Server::start("kafka-before-fork");
    let mut program = Program::start(&original, "kafka/restored.py", &[]);
    program.expect("save", LIMIT);
    operate(&original, &["snapshot", "save", "point"]);
    program.tell("saved");
    program.expect("restart", LIMIT);
    original.kill();
    original.restart();
    program.tell("restarted");
    program.expect("restore", LIMIT);
    original.kill();
    let fork = ServerOptions::new("kafka-fork").fork("point", original.data());
    let _fork = fork.listen("kafka", &original.address("kafka").to_string()).start();
    program.tell("restored");
    assert_eq!(program.finish().last().unwrap(), "done");
}

/// Lets the clients of `kafka/restarts.py` show that they work, after a fault.
fn expect_progress(program: &mut Program) {
    program.tell("fault");
    program.expect("served", LIMIT);
}

/// Waits until `holdfast status` finds no problem.
fn expect_health(server: &Server) {
    let (is_healthy, output) = tool(&["status", "--wait", "60"], server.http());
    assert!(is_healthy, "{output}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn clients_notice_no_killed_paused_isolated_or_drained_node() {
    need_python!();
    let mut cluster = Cluster::start("kafka-three", &["a", "b", "c"]);
    let mut program = Program::start(&cluster.nodes[0], "kafka/restarts.py", &["3", "classic"]);
    program.expect("busy", LIMIT);
    let coordinator = cluster.leader("kafka");
    cluster.nodes[coordinator].kill();
    expect_progress(&mut program);
    let (_, output) = tool(&["status"], cluster.nodes[(coordinator + 1) % 3].http());
    assert!(output.contains("does not respond"), "{output}");
    cluster.nodes[coordinator].restart();
    expect_health(&cluster.nodes[coordinator]);

    let paused = &cluster.nodes[(cluster.leader("kafka") + 1) % 3];
    signal(paused.pid(), "STOP");
    std::thread::sleep(Duration::from_secs(3));
    signal(paused.pid(), "CONT");
    expect_progress(&mut program);
    cluster.proxy_network.part(&[0], &[1, 2]);
    std::thread::sleep(Duration::from_secs(3));
    cluster.proxy_network.heal();
    expect_progress(&mut program);

    cluster.nodes.iter_mut().for_each(Server::kill);
    cluster.nodes.iter_mut().for_each(Server::restart);
    expect_progress(&mut program);
    expect_health(&cluster.nodes[2]);
    assert!(tool(&["drain"], cluster.nodes[2].http()).0);
    expect_progress(&mut program);
    assert_eq!(program.close_input().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn clients_leave_a_leader_and_coordinator_that_is_cut_off() {
    need_python!();
    let cluster = Cluster::start("kafka-cut-off", &["a", "b", "c"]);
    let node = cluster.leader("kafka");
    let mut program = Program::start(&cluster.nodes[node], "kafka/cut_off.py", &[&(node + 1).to_string()]);
    program.expect("busy", LIMIT);
    cluster.proxy_network.part(&[node], &[(node + 1) % 3, (node + 2) % 3]);
    expect_progress(&mut program);
    assert_eq!(program.close_input().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn transactions_stay_atomic_while_their_coordinator_and_all_nodes_are_killed() {
    need_python!();
    let mut cluster = Cluster::start("kafka-transactions", &["a", "b", "c"]);
    let mut program = Program::start(&cluster.nodes[0], "kafka/exactly_once.py", &[]);
    program.expect("busy", LIMIT);
    for _ in 0..2 {
        let coordinator = cluster.leader("kafka");
        cluster.nodes[coordinator].kill();
        expect_progress(&mut program);
        cluster.nodes[coordinator].restart();
    }
    cluster.nodes.iter_mut().for_each(Server::kill);
    cluster.nodes.iter_mut().for_each(Server::restart);
    expect_progress(&mut program);
    assert_eq!(program.close_input().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn partitions_follow_the_nodes_that_join_leave_and_are_replaced() {
    need_python!();
    let mut cluster = Cluster::plan("kafka-moves", &["a", "b", "c", "a", "b"]);
    cluster.grow(|launch| launch);
    let mut program = Program::start(&cluster.nodes[0], "kafka/restarts.py", &["1", "consumer"]);
    program.expect("busy", LIMIT);
    let mut expect_replicas = |server: &Server, replicas: &str| {
        let is_placed = || http::get(server.http(), "/topics").ok()?.1.contains(replicas).then_some(());
        eventually("the partitions have moved", LIMIT, is_placed);
        expect_health(server);
        expect_progress(&mut program);
    };
    (0..3).for_each(|_| cluster.grow(|launch| launch));
    expect_replicas(&cluster.nodes[0], r#"{"1":3,"2":6,"3":6,"4":3}"#);
    let (has_left, output) = tool(&["decommission", "4"], cluster.nodes[0].http());
    assert!(has_left && output.contains("(topic numbers)"), "{output}");
    expect_replicas(&cluster.nodes[0], r#"{"1":6,"2":6,"3":6}"#);
    cluster.nodes[1].kill();
    let is_dead =
        || tool(&["status"], cluster.nodes[0].http()).1.contains("node 2 does not respond").then_some(());
    eventually("the node counts as dead", LIMIT, is_dead);
    cluster.grow(|launch| launch.flags(&["--replace", "2"]));
    expect_replicas(&cluster.nodes[0], r#"{"1":6,"3":6,"5":6}"#);
    assert_eq!(program.close_input().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn replicas_are_chosen_and_shown_and_the_last_one_can_continue_alone() {
    need_python!();
    let mut cluster = Cluster::start("kafka-replicas", &["a", "b", "c"]);
    assert_eq!(Program::run(&cluster.nodes[0], "kafka/replicas.py", &["three"]), ["done"]);
    let (has_left, output) = tool(&["decommission", "2"], cluster.nodes[0].http());
    assert!(!has_left && output.contains("too few nodes for the replicas of the topic"), "{output}");
    expect_health(&cluster.nodes[0]);
    cluster.nodes.iter_mut().for_each(Server::kill);
    let mut repair = Command::new(binary());
    repair.args(["repair", "quorum-loss", "--yes", "--data-dir"]).arg(cluster.nodes[0].data());
    assert!(repair.output().unwrap().status.success());
    cluster.nodes[0].restart();
    assert_eq!(Program::run(&cluster.nodes[0], "kafka/replicas.py", &["alone"]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn a_busy_producer_causes_no_election_and_ends_no_session() {
    need_python!();
    let mut cluster = Cluster::plan("kafka-isolation", &["a", "b", "c"]);
    // These segments have the default size. In the memory of a virtual machine, allocating 64 MiB has taken two seconds.
    let segments = ["--set", "log.segment_bytes=33554432"];
    (0..3).for_each(|_| cluster.grow(|options| options.large_files().flags(&segments)));
    cluster.settle();
    assert_eq!(Program::run(&cluster.nodes[0], "kafka/isolation.py", &[]).last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn burrow_shows_the_lag_of_a_group() {
    need_python!();
    let Ok(burrow) = std::env::var("HOLDFAST_BURROW") else {
        return crate::harness::skip("HOLDFAST_BURROW names no binary of Burrow");
    };
    Program::run(&Server::start("kafka-burrow"), "kafka/burrow.py", &[&burrow]);
}
