//! Tests clients of Kafka: librdkafka, kafka-python, the Java clients and KafkaJS, and requests without a client.

use std::{process::Command, time::Duration};

use crate::{
    harness::{
        Program, Server, ServerOptions,
        cluster::{Cluster, LIMIT, tool},
        java, optional_clients, root,
        server::verify,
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
fn librdkafka_manages_topics_and_finds_its_records() {
    passes("kafka_records.py", &["kafka.retention_check_ms=200"]);
}

#[test]
fn the_members_of_a_group_share_the_partitions_and_continue_at_their_offsets() {
    let settings = [
        "kafka.min_session_timeout_ms=1000",
        "kafka.offsets_retention_ms=8000",
        "kafka.retention_check_ms=200",
    ];
    passes("kafka_groups.py", &settings);
}

#[test]
fn kafka_python_works() {
    passes("kafka_python.py", &[]);
}

#[test]
fn every_version_matches_the_definitions_of_kafka_and_bad_requests_do_no_harm() {
    passes("kafka_versions.py", &[]);
}

#[test]
fn clients_that_do_not_read_take_limited_memory() {
    need_python!();
    let server = options("kafka-slow-readers", &[]).start();
    let mut program = Program::start(&server, "kafka_slow_readers.py", &[]);
    program.expect("served", LIMIT);
    assert!(server.resident_bytes() < 500 << 20, "{} bytes", server.resident_bytes());
    program.close_input();
}

#[test]
fn the_java_clients_work() {
    let Some(jars) = java::jars() else { return };
    let mut command = java::java(&jars);
    command.arg(root().join("tests/integration/java/KafkaClients.java"));
    command_passes("kafka-java", command);
}

#[test]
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
    let mut program = Program::start(&server, "kafka_logins.py", &[ADMIN, PASSWORD]);
    program.expect("grant", LIMIT);
    operate(&server, &["grant", "ann", "create,read,write", "data:kafka:topic/ann.*"]);
    operate(&server, &["grant", "ann", "read", "data:kafka:group/ann"]);
    program.tell("granted");
    program.expect("drop", LIMIT);
    operate(&server, &["user", "drop", "ann"]);
    program.tell("dropped");
    assert_eq!(program.finish().last().unwrap(), "done");
}

/// Kills a server and starts it again, and waits until the clients of `kafka_restarts.py` work again.
fn restart(server: &mut Server, program: &mut Program, pause: Duration) {
    server.kill();
    std::thread::sleep(pause);
    server.restart();
    program.tell("restarted");
    program.expect("served", LIMIT);
}

#[test]
fn kills_neither_lose_nor_repeat_records() {
    need_python!();
    let mut server = options("kafka-kills", &[]).start();
    let mut program = Program::start(&server, "kafka_restarts.py", &["1"]);
    program.expect("busy", LIMIT);
    (0..4).for_each(|_| restart(&mut server, &mut program, Duration::ZERO));
    assert_eq!(program.close_input().last().unwrap(), "done");
    server.stop("TERM");
    assert!(server.data().join("batches").read_dir().unwrap().next().is_some());
    assert_eq!(verify(server.data()).0, 0);
}

#[test]
fn three_nodes_share_the_partitions_and_a_group_survives_its_coordinator() {
    need_python!();
    let mut cluster = Cluster::start("kafka-three", &["a", "b", "c"]);
    let mut program = Program::start(&cluster.nodes[0], "kafka_restarts.py", &["3"]);
    program.expect("busy", LIMIT);
    for _ in 0..2 {
        let coordinator = cluster.leader("kafka");
        restart(&mut cluster.nodes[coordinator], &mut program, Duration::from_secs(2));
    }
    assert_eq!(program.close_input().last().unwrap(), "done");
    let (has_left, output) = tool(&["decommission", "2"], cluster.nodes[0].http());
    assert!(!has_left && output.contains("only copy of partitions of the topic numbers"), "{output}");
}
