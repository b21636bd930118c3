//! Finds the nodes whose disks are slow, so that a fast majority need not wait for them.
//!
//! Each node times a small record of its WAL twice a second, and sends the typical time with its heartbeats. All nodes
//! judge these times by the same rule. An idle node writes no such records, unless its last one was slow.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use core_types::NodeId;

/// Number of samples whose median is the typical time. So a disk is slow after 4.5 s, and the slow syncs during a large
/// flush are ignored.
const SAMPLES: usize = 17;
/// Time below which no disk is slow, in milliseconds. A busy spinning disk stays below it.
const HARMLESS_MS: u32 = 50;
/// Factor by which a slow disk needs longer than the disks of half of the nodes.
const SLOWER_FACTOR: u32 = 4;
/// Time from which a disk is slow even if all others are as slow, in milliseconds.
const ALWAYS_SLOW_MS: u32 = 1_000;

#[derive(Default)]
pub(crate) struct SyncTimes {
    /// Time that this node's last timed record has taken.
    last: Duration,
    /// Durations of this node's latest timed syncs, the oldest first, in milliseconds.
    samples: VecDeque<u32>,
    /// The typical time of each node, in milliseconds.
    typical: BTreeMap<NodeId, u32>,
}

impl SyncTimes {
    /// Notes that a timed record of this node is durable.
    pub(crate) fn on_synced(&mut self, took: Duration) {
        self.last = took;
    }

    /// Returns whether this node must time another record although it is idle, or a slow disk would never recover.
    pub(crate) fn is_in_doubt(&self) -> bool {
        millis(self.last) >= HARMLESS_MS
    }

    /// Takes a sample of this node. `waited` is the age of a timed record that is not durable yet, so that a disk
    /// that hangs gets samples too.
    pub(crate) fn sample(&mut self, local: NodeId, waited: Duration) {
        self.samples.push_back(millis(self.last.max(waited)));
        self.samples.drain(..self.samples.len().saturating_sub(SAMPLES));

        // A node that has just started lacks samples, which count as fast ones.
        let mut sorted = Vec::from(self.samples.clone());
        sorted.sort_unstable_by(|one, other| other.cmp(one));
        self.typical.insert(local, sorted.get(SAMPLES / 2).copied().unwrap_or(0));
    }

    /// Returns the typical time of a node, in milliseconds.
    pub(crate) fn typical_ms(&self, node: NodeId) -> u32 {
        self.typical.get(&node).copied().unwrap_or(0)
    }

    /// Notes the typical time that another node has sent.
    pub(crate) fn on_heartbeat(&mut self, node: NodeId, typical_ms: u32) {
        self.typical.insert(node, typical_ms);
    }

    /// Returns the nodes with slow disks. It first forgets the nodes that are no longer heard.
    pub(crate) fn slow_nodes(&mut self, is_heard: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        self.typical.retain(|node, _| is_heard(*node));
        let mut times = Vec::from_iter(self.typical.values().copied());
        times.sort_unstable();
        let median_ms = times.get(times.len().saturating_sub(1) / 2).copied().unwrap_or(0);

        let limit_ms = median_ms.saturating_mul(SLOWER_FACTOR).clamp(HARMLESS_MS, ALWAYS_SLOW_MS);
        self.typical.iter().filter(|(_, time_ms)| **time_ms >= limit_ms).map(|(node, _)| *node).collect()
    }
}

fn millis(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slow_among(times_ms: &[u32]) -> Vec<u64> {
        let mut times = SyncTimes::default();
        (1..).zip(times_ms).for_each(|(node, time_ms)| times.on_heartbeat(NodeId(node), *time_ms));
        times.slow_nodes(|_| true).into_iter().map(|node| node.0).collect()
    }

    #[test]
    fn a_disk_is_slow_beside_the_others_or_from_a_second_on() {
        assert_eq!(slow_among(&[1, 100, 2]), [2]);
        assert_eq!(slow_among(&[100, 1]), [1]);
        assert_eq!(slow_among(&[1, 40, 2]), [0; 0], "nobody notices this");
        assert_eq!(slow_among(&[1, 100, 120]), [0; 0], "no majority is faster");
        assert_eq!(slow_among(&[1, 1_400, 1_400]), [2, 3]);
    }

    #[test]
    fn a_few_slow_syncs_are_ignored_and_a_sync_that_never_ends_is_not() {
        let (mut times, local) = (SyncTimes::default(), NodeId(1));
        let mut typical_after = |waits_ms: &[u64]| {
            waits_ms.iter().for_each(|wait_ms| times.sample(local, Duration::from_millis(*wait_ms)));
            times.typical_ms(local)
        };
        assert_eq!(typical_after(&[500, 1_000, 1_500, 2_000, 2_500, 3_000, 3_500, 4_000]), 0);
        assert_eq!(typical_after(&[4_500]), 500);
        assert_eq!(typical_after(&[0; 9]), 0);
    }
}
