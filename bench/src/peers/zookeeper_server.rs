//! Starts Apache ZooKeeper 3.9.5, alone or as an ensemble of three. By default, ZooKeeper syncs every write before
//! acknowledging it. The jars contain no logging backend, so ZooKeeper writes no log messages, which is in its favour.

use std::{fs, net::SocketAddr, process::Command};

use super::Artifact;
use crate::{
    BenchResult, cluster,
    measured_server::{Addresses, Server, ServerKind, ask, free_port, loopback, number_after},
    paths,
};

const ARTIFACTS: [Artifact; 3] = [
    ("org.apache.zookeeper", "zookeeper", "3.9.5"),
    ("io.dropwizard.metrics", "metrics-core", "4.1.12.1"),
    ("org.xerial.snappy", "snappy-java", "1.1.10.5"),
];

pub(crate) async fn start() -> BenchResult<Server> {
    start_with(ServerKind::ZooKeeper.name(), &[]).await
}

/// Starts a server on the folder `folder`, which is emptied first, with additional Java system properties.
pub async fn start_with(folder: &str, properties: &[String]) -> BenchResult<Server> {
    launch(ServerKind::ZooKeeper, folder, properties, "").await
}

/// Starts an ensemble of three servers with additional Java system properties.
pub async fn start_three(properties: &[String]) -> BenchResult<Vec<Server>> {
    let mut ensemble = String::new();
    for id in 1..=cluster::NODES {
        ensemble += &format!("server.{id}=127.0.0.1:{}:{}\n", free_port()?, free_port()?);
    }
    let folders: Vec<String> =
        (1..=cluster::NODES).map(|id| format!("{}-{id}", ServerKind::ZooKeeperThree.name())).collect();
    let start = |at: usize| launch(ServerKind::ZooKeeperThree, &folders[at], properties, &ensemble);
    // Each server waits for the others before it is ready.
    let (first, second, third) = tokio::join!(start(0), start(1), start(2));
    Ok(vec![first?, second?, third?])
}

async fn launch(
    kind: ServerKind,
    folder: &str,
    properties: &[String],
    ensemble: &str,
) -> BenchResult<Server> {
    let lib = super::jars("zookeeper-3.9.5", &ARTIFACTS)?;
    let data = paths::data(folder);
    paths::emptied(&data)?;
    let port = free_port()?;
    let settings = data.join("zoo.cfg");
    fs::write(
        &settings,
        format!(
            "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={}\nclientPort={port}\nclientPortAddress=127.0.0.1\n\
             4lw.commands.whitelist=*\nadmin.enableServer=false\nmaxClientCnxns=0\n{ensemble}",
            data.display()
        ),
    )?;
    if !ensemble.is_empty() {
        fs::write(data.join("myid"), folder.rsplit('-').next().unwrap_or_default())?;
    }
    let mut command = Command::new(super::java()?);
    command.args(["-Xmx512m", super::STEADY_COMPILERS, "-Dfile.encoding=UTF-8"]);
    command.args(properties).args(["-Dzookeeper.extendedTypesEnabled=true", "-cp"]);
    command.arg(super::class_path(None, &lib));
    command.arg("org.apache.zookeeper.server.quorum.QuorumPeerMain").arg(&settings);
    let address = loopback(port);
    let is_ready = || {
        // `srvr` returns the version only once the server accepts sessions.
        let answer = ask(address, b"srvr").ok()?;
        answer
            .starts_with("Zookeeper version")
            .then_some(Addresses { zookeeper: Some(address), ..Addresses::default() })
    };
    Server::launch(kind, command, data, is_ready).await
}

/// Returns the number of fsyncs of the transaction log so far.
pub(crate) fn fsyncs(address: SocketAddr) -> BenchResult<Option<u64>> {
    Ok(number_after(&ask(address, b"mntr")?, "zk_cnt_fsynctime"))
}
