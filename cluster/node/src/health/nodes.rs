//! Finds the problems of the nodes themselves: their state, their connections, their disks and their clocks.

use api::NodeState;
use catalog::replica_sets::list_names;
use core_types::NodeId;

use crate::census::{
    Census,
    report::{ClockDifference, NodeReport},
};

pub(super) fn problems(census: &Census) -> Vec<String> {
    let mut problems = Vec::new();
    for node in census.cluster.remaining_nodes() {
        let id = node.id;
        match census.reports.get(&id) {
            _ if node.state == NodeState::Joining => {
                problems.push(format!("node {id} was accepted and has not started yet"));
            }
            Some(report) => problems.extend(reported_problems(census, id, report)),
            None if census.is_heard(id) => problems.push(format!("node {id} has not reported its state")),
            None => problems.push(format!("node {id} does not respond")),
        }
        if node.state == NodeState::Decommissioning {
            problems.push(format!("node {id} is leaving"));
        }
    }
    problems
}

/// Names the nodes that have too few file descriptors for the connections with all others.
pub(super) fn warnings(census: &Census) -> impl Iterator<Item = String> {
    let peers = census.cluster.remaining_nodes().count().saturating_sub(1);
    census.reports.iter().filter_map(move |(id, report)| {
        let max = report.max_peers.filter(|max| *max < peers)?;
        Some(format!("node {id} has file descriptors for only {max} of its {peers} peers: raise its limit of open files"))
    })
}

/// Says what to do about the nodes that no other node hears from.
pub(super) fn advice(census: &Census) -> Vec<String> {
    let ids = census.cluster.remaining_nodes().map(|node| node.id);
    let silent = ids.filter(|id| !census.reports.contains_key(id) && !census.is_heard(*id));
    silent
        .map(|id| {
            format!("start node {id}, or check its network; if it never returns, run `holdfast forget {id}`")
        })
        .collect()
}

fn reported_problems(census: &Census, id: NodeId, report: &NodeReport) -> Vec<String> {
    let mut problems = Vec::new();
    if report.is_disk_full {
        problems.push(format!(
            "the disk of node {id} is full: free some space there, so that the node can write again"
        ));
    }
    let unheard =
        list_names(census.reports.keys().filter(|it| **it != id && !report.live_peers.contains_key(it)));
    if !unheard.is_empty() {
        problems.push(format!("node {id} does not hear from node {unheard}"));
    }
    // Only one node of each pair names the difference of their clocks.
    let peers =
        report.live_peers.iter().filter(|(peer, _)| id < **peer || !census.reports.contains_key(peer));
    problems.extend(peers.filter_map(|(peer, difference)| describe_clocks(id, *peer, *difference)));
    problems
}

/// Says which clock is ahead if two nodes exchange no rows because of their clocks, and what to do.
fn describe_clocks(id: NodeId, peer: NodeId, difference: ClockDifference) -> Option<String> {
    let limit_us = runtime::CLOCK_DIFFERENCE_MAX_US;
    let ahead_us = difference.hybrid_us.unsigned_abs();
    let excess_us = ahead_us.checked_sub(limit_us).filter(|excess_us| *excess_us > 0)?;
    let (ahead, behind) = if difference.hybrid_us > 0 { (peer, id) } else { (id, peer) };
    if difference.wall_us.unsigned_abs() > limit_us {
        let seconds = ahead_us / 1_000_000;
        return Some(format!(
            "the clock of node {ahead} is {seconds} s ahead of that of node {behind}, so these nodes exchange no rows: \
             set the clocks with NTP"
        ));
    }
    // The node continues with the later times, because its new writes would otherwise lose against its earlier ones.
    Some(format!(
        "node {ahead} has written rows while its clock was ahead, so it exchanges no rows with node {behind} for another \
         {} min: wait, or replace node {ahead}",
        excess_us.div_ceil(60_000_000)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_that_differ_are_reported_with_the_node_that_is_ahead() {
        let describe = |hybrid_ms: i64, wall_ms: i64| {
            let difference = ClockDifference { hybrid_us: hybrid_ms * 1_000, wall_us: wall_ms * 1_000 };
            describe_clocks(NodeId(1), NodeId(3), difference).unwrap_or_default()
        };
        assert_eq!([describe(10_000, 10_000), describe(-9_000, 0)], ["", ""]);
        assert!(describe(60_000, 60_000).starts_with("the clock of node 3 is 60 s ahead of that of node 1"));
        assert!(
            describe(-60_000, -60_000).starts_with("the clock of node 1 is 60 s ahead of that of node 3")
        );
        let waits = describe(3_600_000, 5);
        assert!(waits.starts_with("node 3 has written rows") && waits.contains("another 60 min"), "{waits}");
        assert!(describe(-3_600_000, 5).ends_with("replace node 1"));
    }
}
