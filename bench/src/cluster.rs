//! Starts a cluster of three servers on this machine.
//!
//! Holdfast nodes are started as an orchestrator would start them: all at once, with a join token. The module also
//! combines three Holdfast or ZooKeeper servers into one [`Server`], so that the benchmarks can treat the cluster like
//! a single server.

use std::{
    path::PathBuf,
    process::Command,
    time::{Duration, Instant},
};

use serde_json::Value;

use crate::{
    BenchResult, holdfast,
    measured_server::{Server, ServerKind, free_port, loopback},
    paths,
};

pub const NODES: usize = 3;
/// Maximum time for the nodes to form a cluster.
const SETTLE_LIMIT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Combines the servers of a cluster into one value: the first server, which then owns the others.
pub fn joined(mut servers: Vec<Server>) -> Server {
    let mut first = servers.remove(0);
    first.others = servers;
    first
}

/// Command line and data folder of a Holdfast node, for starting it repeatedly.
#[derive(Clone, Debug)]
pub struct NodeLaunch {
    binary: PathBuf,
    data: PathBuf,
    arguments: Vec<String>,
}

impl NodeLaunch {
    /// Starts the node with the data in its folder.
    pub async fn start(&self) -> BenchResult<Server> {
        holdfast::start_with(
            ServerKind::HoldfastThree,
            self.binary.clone(),
            self.data.clone(),
            &self.arguments,
        )
        .await
    }
}

/// Prepares the launch of three nodes that bootstrap a cluster in empty folders.
pub fn plans(binary: PathBuf, more: &[&str]) -> BenchResult<Vec<NodeLaunch>> {
    let output = Command::new(&binary).args(["token", "--new"]).output()?;
    let token = String::from_utf8(output.stdout)?.trim().to_owned();
    let addresses: Vec<String> =
        (0..NODES).map(|_| free_port().map(|port| loopback(port).to_string())).collect::<BenchResult<_>>()?;
    // CQL drivers assume that all nodes have the same port, so the nodes have different IP addresses.
    let cql_port = free_port()?;
    let mut plans = Vec::new();
    for (at, address) in addresses.iter().enumerate() {
        let data = paths::data(&format!("{}-{}", ServerKind::HoldfastThree.name(), at + 1));
        paths::emptied(&data)?;
        let join = addresses.join(",");
        let (node, cql) = (format!("node={address}"), format!("cql=127.0.0.{}:{cql_port}", at + 1));
        let arguments = ["--join", &join, "--token", &token, "--listen", &node, "--listen", &cql]
            .into_iter()
            .chain(more.iter().copied())
            .map(str::to_owned)
            .collect();
        plans.push(NodeLaunch { binary: binary.clone(), data, arguments });
    }
    Ok(plans)
}

/// Starts all three nodes at once and waits until each has a replica of every Raft group.
pub async fn start(plans: &[NodeLaunch]) -> BenchResult<Vec<Server>> {
    let [first, second, third] = plans else { return Err("a cluster must have three nodes".into()) };
    let (first, second, third) = tokio::join!(first.start(), second.start(), third.start());
    let servers = vec![first?, second?, third?];
    settle(&servers).await?;
    Ok(servers)
}

pub(crate) async fn holdfast() -> BenchResult<Vec<Server>> {
    start(&plans(holdfast::binary(), &[])?).await
}

/// Waits until every node reports three voters and a leader for every Raft group.
pub async fn settle(servers: &[Server]) -> BenchResult<()> {
    let began = Instant::now();
    while !servers.iter().all(|server| groups(server).is_some_and(|groups| groups.iter().all(is_complete))) {
        if began.elapsed() > SETTLE_LIMIT {
            return Err("the nodes did not form a cluster in time".into());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

fn is_complete(group: &Value) -> bool {
    group["voters"].as_array().is_some_and(|voters| voters.len() == NODES) && group["leader"].is_u64()
}

/// Fetches a node's description of its Raft groups. Returns `None` while the node does not answer.
fn fetch_groups(server: &Server) -> Option<Value> {
    let response = holdfast::get(server.addresses.http?, "/groups").ok()?;
    serde_json::from_str(response.split_once("\r\n\r\n")?.1).ok()
}

/// Returns the Raft groups that a node knows. A node begins with the catalog's group alone, so the result is `None`
/// until there are at least three groups.
fn groups(server: &Server) -> Option<Vec<Value>> {
    fetch_groups(server)?["groups"].as_array().filter(|groups| groups.len() > 2).cloned()
}

/// Returns the index of the server that leads the Raft group of the znodes.
pub fn leader(servers: &[Server]) -> Option<usize> {
    servers.iter().position(|server| {
        let response = fetch_groups(server).unwrap_or_default();
        let groups = response["groups"].as_array().into_iter().flatten();
        let mut znode_groups = groups.filter(|group| group["name"] == "zookeeper");
        znode_groups.any(|group| group["leader"].is_u64() && group["leader"] == response["seen_by"])
    })
}
