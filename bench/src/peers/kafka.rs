//! Starts Apache Kafka 4.3.1 as processes that are broker and controller, and runs its tools.

use std::{fs, net::SocketAddr, process::Command};

use super::Artifact;
use crate::{
    BenchResult,
    cluster::NODES,
    measured_server::{Addresses, Server, ServerKind, free_port, loopback},
    paths,
    process::output_of,
};

const ARTIFACTS: [Artifact; 3] = [
    ("org.apache.kafka", "kafka_2.13", "4.3.1"),
    ("org.apache.kafka", "kafka-tools", "4.3.1"),
    ("org.slf4j", "slf4j-simple", "1.7.36"),
];

/// Starts the brokers of a kind on empty folders. Each has a replica of every partition.
pub(crate) async fn start(kind: ServerKind) -> BenchResult<Vec<Server>> {
    let count = if kind == ServerKind::KafkaThree { NODES } else { 1 };
    let controllers = (0..count).map(|_| free_port().map(loopback)).collect::<BenchResult<Vec<_>>>()?;
    let voters =
        Vec::from_iter(controllers.iter().enumerate().map(|(id, address)| format!("{id}@{address}")))
            .join(",");
    let sync = if kind == ServerKind::KafkaSync { "log.flush.interval.messages=1" } else { "" };
    let mut servers = Vec::new();
    for (id, controller) in controllers.into_iter().enumerate() {
        let (data, address) = (paths::data(&format!("{}-{id}", kind.name())), loopback(free_port()?));
        paths::emptied(&data)?;
        let settings = data.join("server.properties");
        fs::write(
            &settings,
            format!(
                "process.roles=broker,controller\nnode.id={id}\ncontroller.quorum.voters={voters}\n\
             listeners=PLAINTEXT://{address},CONTROLLER://{controller}\ncontroller.listener.names=CONTROLLER\n\
             default.replication.factor={count}\nlog.segment.delete.delay.ms=0\nlog.dirs={}\n{sync}\n",
                data.join("logs").display()
            ),
        )?;
        output_of(
            java("kafka.tools.StorageTool")?
                .args(["format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c"])
                .arg(&settings),
        )?;
        let mut command = java("kafka.Kafka")?;
        command.arg(&settings);
        // A broker opens its port only after a majority of the controllers runs.
        let is_ready = || {
            std::net::TcpStream::connect(if id + 1 < count { controller } else { address }).ok()?;
            Some(Addresses { kafka: Some(address), ..Addresses::default() })
        };
        servers.push(Server::launch(kind, command, data, is_ready).await?);
    }
    Ok(servers)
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
