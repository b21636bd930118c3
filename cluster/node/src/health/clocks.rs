//! Finds the nodes whose clocks are wrong.

use core_types::NodeId;
use runtime::{CLOCK_DIFFERENCE_MAX_US, CLOCK_TOLERANCE_US};

use crate::census::{
    Census,
    report::{ClockDifference, NodeReport},
};

pub(super) fn problems(census: &Census) -> Vec<String> {
    let mut problems = Vec::new();
    for (id, report) in &census.reports {
        if report.system_clock_ahead_us.unsigned_abs() > CLOCK_DIFFERENCE_MAX_US {
            problems.push(describe_system_clock(*id, report));
        }
        // Without a majority, the clocks cannot be compared at all.
        if report.is_time_unconfirmed && census.is_catalog_current {
            problems.push(format!(
                "node {id} finds no majority of clocks that agree, so it writes no objects and deletes nothing by age: set the clocks with NTP"
            ));
        }
        // Only one node of each pair names the difference of their clocks.
        let peers =
            report.live_peers.iter().filter(|(peer, _)| id < *peer || !census.reports.contains_key(peer));
        problems.extend(peers.filter_map(|(peer, difference)| describe_clocks(*id, *peer, *difference)));
    }
    problems
}

/// Names the nodes whose system clocks are off by a few seconds.
pub(super) fn warnings(census: &Census) -> impl Iterator<Item = String> {
    let small = CLOCK_TOLERANCE_US..=CLOCK_DIFFERENCE_MAX_US;
    let off =
        census.reports.iter().filter(move |(_, it)| small.contains(&it.system_clock_ahead_us.unsigned_abs()));
    off.map(|(id, report)| describe_system_clock(*id, report))
}

fn describe_system_clock(id: NodeId, report: &NodeReport) -> String {
    let seconds = (report.system_clock_ahead_us.unsigned_abs() + 500_000) / 1_000_000;
    let relation = if report.system_clock_ahead_us > 0 { "ahead" } else { "behind" };
    format!(
        "the system clock of node {id} is {seconds} s {relation}, so the node uses the time of the cluster: set the clock with NTP"
    )
}

/// Says which clock is ahead if two nodes exchange no rows because of their clocks, and what to do.
fn describe_clocks(id: NodeId, peer: NodeId, difference: ClockDifference) -> Option<String> {
    let limit_us = CLOCK_DIFFERENCE_MAX_US;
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
