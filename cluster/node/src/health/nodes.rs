//! Finds the problems of the nodes themselves: their state, their connections and their disks.

use api::{DiskLevel, NodeState};
use catalog::replica_sets::list_names;
use core_types::NodeId;

use crate::{
    census::{Census, report::NodeReport},
    disk_gauge::used_percent,
};

/// Percentage of used inodes at which the status begins to warn.
const INODES_WARNING_PERCENT: u64 = 80;

pub(super) fn problems(census: &Census) -> Vec<String> {
    let mut problems = Vec::new();
    for node in census.cluster.remaining_nodes() {
        let id = node.id;
        match census.reports.get(&id) {
            _ if node.state == NodeState::Joining => {
                problems.push(format!("node {id} was accepted and has not started yet"));
            }
            Some(report) => problems.extend(reported_problems(census, id, report)),
            None if census.cluster.has_slow_disk(id) => {}
            None if census.is_heard(id) => problems.push(format!("node {id} has not reported its state")),
            None => problems.push(format!("node {id} does not respond")),
        }
        if census.cluster.has_slow_disk(id) {
            problems.push(format!(
                "the disk of node {id} is slow or hangs: check this disk, or replace the node"
            ));
        }
        if node.state == NodeState::Decommissioning {
            problems.push(format!("node {id} is leaving"));
        }
    }
    problems
}

/// Names the nodes that have too few file descriptors for the connections with all others, less room than others, or
/// few inodes.
pub(super) fn warnings(census: &Census) -> impl Iterator<Item = String> {
    let peers = census.cluster.remaining_nodes().count().saturating_sub(1);
    let of_descriptors = census.reports.iter().filter_map(move |(id, report)| {
        let max = report.max_peers.filter(|max| *max < peers)?;
        Some(format!("node {id} has file descriptors for only {max} of its {peers} peers: raise its limit of open files"))
    });
    let cluster = &census.cluster;
    let has_roomy_node = cluster.active_nodes().any(|node| cluster.disk_level(node.id) == DiskLevel::Roomy);
    let of_disks = census.reports.iter().filter(move |_| has_roomy_node).filter_map(|(id, report)| {
        let effect = match cluster.disk_level(*id) {
            DiskLevel::Roomy => return None,
            DiskLevel::High => "gets fewer new replicas",
            DiskLevel::NearlyFull | DiskLevel::Full => "gives away the replicas that other nodes can take",
        };
        Some(format!(
            "the disk of node {id} is {} % full, so this node {effect}",
            used_percent(report.disk?.space())
        ))
    });
    // A lack of inodes gets its own warning, because `df` still shows free space and so hides the cause.
    let of_inodes = census.reports.iter().filter_map(|(id, report)| {
        let space = report.disk?.space();
        let percent = used_percent(space);
        (space.is_limited_by_inodes() && percent >= INODES_WARNING_PERCENT).then(|| {
            format!("the disk of node {id} has used {percent} % of its inodes: delete objects, or enlarge the disk")
        })
    });
    of_descriptors.chain(of_disks).chain(of_inodes)
}

/// Says what to do about the nodes that no other node hears from.
pub(super) fn advice(census: &Census) -> Vec<String> {
    let ids = census.cluster.remaining_nodes().map(|node| node.id);
    let silent = ids.filter(|id| !census.reports.contains_key(id) && !census.is_heard(*id));
    silent
        .filter(|id| !census.cluster.has_slow_disk(*id))
        .map(|id| {
            format!("start node {id}, or check its network; if it never returns, run `holdfast forget {id}`")
        })
        .collect()
}

fn reported_problems(census: &Census, id: NodeId, report: &NodeReport) -> Vec<String> {
    let mut problems = Vec::new();
    if report.is_disk_full {
        problems.push(format!(
            "the disk of node {id} is full: delete data or free some space there, so that the node can write again"
        ));
    }
    let unheard =
        list_names(census.reports.keys().filter(|it| **it != id && !report.live_peers.contains_key(it)));
    if !unheard.is_empty() {
        problems.push(format!("node {id} does not hear from node {unheard}"));
    }
    problems.extend(report.relays.iter().map(|(peer, relay)| {
        format!("node {id} reaches node {peer} only through node {relay}: check the network between nodes {id} and {peer}")
    }));
    problems
}
