//! Starts Apache Kafka 4.3.1 as one process that is broker and controller, and runs its tools.

use std::{fs, net::SocketAddr, process::Command};

use super::Artifact;
use crate::{
    BenchResult,
    measured_server::{Addresses, Server, ServerKind, free_port, loopback},
    paths,
};

const ARTIFACTS: [Artifact; 3] = [
    ("org.apache.kafka", "kafka_2.13", "4.3.1"),
    ("org.apache.kafka", "kafka-tools", "4.3.1"),
    ("org.slf4j", "slf4j-simple", "1.7.36"),
];

/// Starts [`ServerKind::Kafka`] or [`ServerKind::KafkaSync`] on an empty folder.
pub(crate) async fn start(kind: ServerKind) -> BenchResult<Server> {
    let data = paths::data(kind.name());
    paths::emptied(&data)?;
    let (address, controller) = (loopback(free_port()?), loopback(free_port()?));
    let sync = if kind == ServerKind::KafkaSync { "log.flush.interval.messages=1" } else { "" };
    let settings = data.join("server.properties");
    fs::write(
        &settings,
        format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers={controller}\n\
             listeners=PLAINTEXT://{address},CONTROLLER://{controller}\ncontroller.listener.names=CONTROLLER\n\
             offsets.topic.replication.factor=1\nlog.dirs={}\n{sync}\n",
            data.join("logs").display()
        ),
    )?;
    let format = ["format", "--standalone", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c"];
    output_of(java("kafka.tools.StorageTool")?.args(format).arg(&settings))?;
    let mut command = java("kafka.Kafka")?;
    command.arg(&settings);
    let is_ready = || {
        std::net::TcpStream::connect(address).ok()?;
        Some(Addresses { kafka: Some(address), ..Addresses::default() })
    };
    Server::launch(kind, command, data, is_ready).await
}

/// Runs the class `name` of `org.apache.kafka.tools` against a server, and returns its output.
pub(crate) fn run_tool(name: &str, server: SocketAddr, arguments: &str) -> BenchResult<String> {
    let mut command = java(&format!("org.apache.kafka.tools.{name}"))?;
    output_of(command.args(["--bootstrap-server", &server.to_string()]).args(arguments.split_whitespace()))
}

fn java(class: &str) -> BenchResult<Command> {
    let lib = super::jars("kafka-4.3.1", &ARTIFACTS)?;
    let mut command = Command::new(super::java()?);
    command.args([
        "-Xmx1g",
        super::STEADY_COMPILERS,
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
        "-cp",
    ]);
    command.arg(super::class_path(None, &lib)).arg(class);
    Ok(command)
}

fn output_of(command: &mut Command) -> BenchResult<String> {
    let output = command.output()?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() { Ok(text) } else { Err(format!("a tool of Kafka has failed: {text}").into()) }
}
