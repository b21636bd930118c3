//! Starts Apache HDFS 3.5.0 as one process with a NameNode and a DataNode, and runs Hadoop's client.

use std::{fs, process::Command};

use super::Artifact;
use crate::{
    BenchResult,
    measured_server::{Addresses, Server, ServerKind},
    paths,
};

const ARTIFACTS: [Artifact; 4] = [
    ("org.apache.hadoop", "hadoop-client-api", "3.5.0"),
    ("org.apache.hadoop", "hadoop-client-runtime", "3.5.0"),
    ("org.apache.hadoop", "hadoop-client-minicluster", "3.5.0"),
    ("org.slf4j", "slf4j-simple", "1.7.36"),
];

pub(crate) async fn start() -> BenchResult<Server> {
    let name = ServerKind::Hdfs.name();
    let data = paths::data(name);
    paths::emptied(&data)?;
    let mut command = java("HdfsPeer")?;
    command.arg("1").arg(&data).arg("until-killed");
    let is_ready = || {
        let log = fs::read_to_string(paths::log(name)).ok()?;
        let address = log.lines().find_map(|line| line.strip_prefix("hdfs://")?.parse().ok())?;
        Some(Addresses { hdfs: Some(address), ..Addresses::default() })
    };
    Server::launch(ServerKind::Hdfs, command, data, is_ready).await
}

/// Returns a command that runs one of the Java programs of the integration tests.
pub(crate) fn java(name: &str) -> BenchResult<Command> {
    let lib = super::jars("hadoop-3.5.0", &ARTIFACTS)?;
    let mut command = Command::new(super::java()?);
    command.args(["-Xmx1g", super::STEADY_COMPILERS, "-cp"]).arg(super::class_path(None, &lib));
    command.arg(paths::root().join(format!("tests/integration/java/{name}.java")));
    Ok(command)
}
