//! Tests the Cassandra drivers for Java, Node.js and Go. The client programs do the same in each language: they write
//! and read all data types, use counters, batches, conditional writes, an index and pages, and read a trace and the
//! schema.

use std::process::Command;

use crate::harness::{Program, Server, TestDir, go, java, optional_clients, root};

/// Runs a client program, which must print `done` at its end.
fn passes(name: &str, mut command: Command) {
    let server = Server::start(name);
    command.arg(server.cql().to_string());
    let output = Program::start_command(name, command).finish();
    assert_eq!(output.last().map(String::as_str), Some("done"), "{output:?}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_java_driver_works_with_each_protocol_version_and_compression() {
    let Some(jars) = java::jars() else { return };
    let mut command = java::java(&jars);
    command.arg(root().join("tests/integration/java/CqlDriver.java"));
    passes("java-driver", command);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_node_driver_works() {
    let clients = optional_clients("node", "--version", "HOLDFAST_NODE", "target/node/node_modules");
    let Some(modules) = clients else { return };
    let mut command = Command::new("node");
    command.env("NODE_PATH", modules).arg(root().join("tests/integration/node/cql_driver.js"));
    passes("node-driver", command);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_go_driver_works_with_each_protocol_version() {
    let folder = TestDir::new("go-program");
    let Some(command) = go::compile("tests/integration/go", &folder) else { return };
    passes("go-driver", command);
}
