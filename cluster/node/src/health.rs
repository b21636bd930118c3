//! Judges the health of the cluster from a [census].
//!
//! The cluster is healthy if every node has reported, all data has all its replicas, and no data has to move. An operator
//! may then take away any one node, except for those in [`Health::warnings`]. Whatever no node has confirmed is a problem.

mod catch_up;
mod clocks;
pub(crate) mod damage;
mod groups;
mod halted;
mod nodes;
mod replica_sets;
mod rows;
pub(crate) mod service;
mod survival;
#[cfg(test)]
pub(crate) mod tests;
mod volumes;

use std::time::Duration;

use catalog::removal_guard::losses_with;
use core_types::{Error, NodeId};
use serde::{Deserialize, Serialize};

use self::survival::Survival;
use crate::{
    Node,
    census::{
        self, Census,
        report::{DiskReport, Reporter},
    },
};

/// Time for which the health waits for the index of objects.
const INDEX_LIMIT: Duration = Duration::from_secs(2);

/// The health of a cluster, in sentences for its operator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// The reasons why the cluster is not healthy. Empty if it is healthy.
    pub problems: Vec<String>,
    /// The nodes whose loss even the healthy cluster does not survive, for example with a replication factor of 1.
    pub warnings: Vec<String>,
    /// The steps against those problems that name no remedy themselves.
    pub advice: Vec<String>,
    /// The largest loss that the cluster survives. `None` unless it is healthy.
    pub survival: Option<Survival>,
    /// The nodes that have reported.
    pub nodes: Vec<NodeUsage>,
}

/// Says how many Raft groups a node leads, and how full its disk is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeUsage {
    id: NodeId,
    leaders: usize,
    disk: Option<DiskReport>,
}

impl Node {
    /// Asks all nodes, and returns the health of the cluster. Takes up to seven seconds if nodes or replicas are late, and
    /// four more if the catalog of this node is outdated.
    ///
    /// # Errors
    /// If the node has stopped.
    pub async fn health(&self) -> Result<Health, Error> {
        let reporter = &self.node_core.catalog.reporter;
        let census = api::future_of(|done| census::take(reporter, done)).await?;
        let missed_chunks = self.nodes_with_missed_chunks(&census).await;
        if let Some(node) = service::node_with_newer_catalog(&census)
            && let Ok(health) =
                api::future_of(|done| service::ask(reporter, node, missed_chunks.clone(), done)).await
        {
            return Ok(health);
        }
        Ok(conclude(census, missed_chunks, reporter))
    }

    /// Returns the nodes that must still fetch chunks according to the index of objects, or `None` if it cannot be read.
    async fn nodes_with_missed_chunks(&self, census: &Census) -> Option<Vec<NodeId>> {
        let Some(objects) = self.node_core.objects.as_ref().filter(|_| !census.cluster.volumes.is_empty())
        else {
            return Some(Vec::new());
        };
        // The read would only use up its time limit.
        if !census.has_leader(api::OBJECTS_GROUP) {
            return None;
        }
        runtime::time::timeout(INDEX_LIMIT, objects.nodes_with_missed_chunks()).await?.ok()
    }
}

/// Returns the whole health. `missed_chunks` is the result of [`Node::nodes_with_missed_chunks`].
fn conclude(mut census: Census, missed_chunks: Option<Vec<NodeId>>, local: &Reporter) -> Health {
    for (node, report) in &mut census.reports {
        report.chunks.is_behind |= missed_chunks.iter().flatten().any(|missed| missed == node);
    }
    let mut health = judge(&census);
    if health.problems.is_empty() && missed_chunks.is_none() {
        health.problems.push("the index of objects has not answered in time".to_owned());
    }
    let survival = health.problems.is_empty().then(|| survival::judge(&census));
    let nodes = local.logs().map(|logs| usage(&census, &*logs)).unwrap_or_default();
    Health { survival, nodes, ..health }
}

fn usage(census: &Census, logs: &dyn api::Logs) -> Vec<NodeUsage> {
    let partitions = census.topics.iter().flat_map(|topic| &topic.partitions);
    let leaders = Vec::from_iter(partitions.filter_map(|partition| Some(logs.leader(partition.group)?.node)));
    let led_by = |id| leaders.iter().filter(|leader| **leader == id).count();
    let reports = census.reports.iter();
    reports
        .map(|(&id, report)| NodeUsage { id, leaders: report.leaders + led_by(id), disk: report.disk })
        .collect()
}

fn judge(census: &Census) -> Health {
    let kinds = [
        halted::problems,
        damage::problems,
        nodes::problems,
        clocks::problems,
        groups::problems,
        rows::problems,
    ];
    let mut problems: Vec<String> = kinds.iter().flat_map(|find| find(census)).collect();
    let moves = census.pending_moves();
    let of_sets = [replica_sets::problems_of_partitions, replica_sets::problems_of_ranges, volumes::problems];
    problems.extend(of_sets.iter().flat_map(|find| find(census, &moves)));
    let moving_bytes = census.incoming_bytes(&moves).values().sum();
    if moving_bytes > 0 {
        problems.push(format!(
            "about {} must still be copied to other nodes",
            core_types::size_text(moving_bytes)
        ));
    }
    if problems.is_empty() && !census.is_catalog_current {
        problems.push("the leader of the catalog has not answered in time".to_owned());
    }
    problems.extend(catch_up::progress(census));
    let mut warnings = if problems.is_empty() { warnings(census) } else { Vec::new() };
    warnings.extend(nodes::warnings(census).chain(clocks::warnings(census)).chain(groups::warnings(census)));
    warnings.extend(volumes::warning(census));
    let advice = nodes::advice(census).into_iter().chain(damage::advice(census)).collect();
    Health { problems, warnings, advice, ..Health::default() }
}

fn warnings(census: &Census) -> Vec<String> {
    let cluster = &census.cluster;
    let groups = Vec::from_iter(census.voters().into_values());
    // The operator of a single node needs no warning.
    let nodes = cluster.remaining_nodes().filter(|_| census.reports.len() > 1);
    let losses =
        nodes.map(|node| (node.id, losses_with(census.replica_sets(&groups), &cluster.nodes, node.id)));
    let losses = losses.filter(|(_, losses)| !losses.0.is_empty());
    losses.map(|(id, losses)| format!("without node {id}, the cluster would lose {losses}")).collect()
}

/// Puts the verb at the beginning of `problem` into the singular if `count` is 1.
fn inflect(problem: &str, count: usize) -> String {
    match (problem.split_once(' '), count) {
        (Some(("have", rest)), 1) => format!("has {rest}"),
        (Some(("are", rest)), 1) => format!("is {rest}"),
        _ => problem.to_owned(),
    }
}
