//! Tests Raft groups that are halted before an entry: their WAL, their repair by another replica, and the skip of the entry.

use multi_raft::replica::EntryId;

use super::*;
use crate::{LOG_FOLDER, entry_skipping::EntrySkipper, recovery::failed_entries::FailedEntries};

const BUILD_ID: Option<u64> = Some(1);

impl Cluster {
    /// Restarts a node as if `entry` had ended it twice.
    pub(super) fn restart_halted(&mut self, id: u64, entry: EntryId) {
        self.crash(id);
        let failed = FailedEntries::load(self.members[id as usize - 1].env.disk.clone(), BUILD_ID).unwrap();
        (0..2).for_each(|_| failed.record_failure(entry));
        self.settings.build_id = BUILD_ID;
        self.start(id);
    }

    pub(super) fn begin_skip(&mut self, id: u64, entry: EntryId) -> CompletionFuture<()> {
        future_of(|done| EntrySkipper(self.node(id).shared().clone()).skip(entry.group, entry.index, done))
    }

    /// Restarts all nodes after a power cut.
    pub(super) fn restart_all(&mut self) {
        let nodes = self.alive();
        nodes.iter().for_each(|id| self.crash(*id));
        nodes.iter().for_each(|id| self.start(*id));
        self.run_ticks(80);
    }

    /// Lets all replicas apply the numbers 0, 1 and 2. Returns the entry of the number 1, which no SST contains.
    fn count_to_two(&mut self) -> EntryId {
        self.count(0..3);
        let leader = self.leader();
        let status = self.status(leader);
        EntryId { group: TALLY_GROUP, index: status.applied_index - 1, term: status.term }
    }
}

/// Returns a cluster of voters that apply their few entries again after each restart.
fn with_large_memtables(seed: u64, size: u64) -> Cluster {
    let mut settings = tiny();
    settings.tree.memtable_bytes = 256 << 10;
    let mut cluster = Cluster::registered(seed, size, settings);
    let changed = cluster.node(1).change_members(TALLY_GROUP, Members::of((1..=size).map(NodeId)));
    cluster.run_ticks(60);
    assert_eq!(changed.result_now(), Ok(()));
    cluster
}

/// Returns a cluster whose replicas are all halted before the number 1.
fn halted_cluster(seed: u64, size: u64) -> (Cluster, EntryId) {
    let mut cluster = with_large_memtables(seed, size);
    let entry = cluster.count_to_two();
    (1..=size).for_each(|id| cluster.restart_halted(id, entry));
    cluster.run_ticks(80);
    assert!((1..=size).all(|id| cluster.status(id).halted_before == Some(entry.index)));
    (cluster, entry)
}

#[test]
fn a_halted_group_serves_again_without_the_skipped_entry() {
    for (seed, size) in [(0, 1), (1, 3), (2, 3), (3, 3)] {
        let (mut cluster, entry) = halted_cluster(seed, size);
        for id in 1..=size {
            assert!(!cluster.status(id).is_leader);
            let (write, read) = (cluster.propose(id, 9), cluster.barrier(id));
            cluster.run_until_idle();
            assert_eq!(write.result_now().unwrap_err().kind, ErrorKind::Busy);
            assert_eq!(read.result_now().unwrap_err().kind, ErrorKind::Busy);
        }
        let other = cluster.begin_skip(1, EntryId { index: entry.index + 1, ..entry });
        cluster.run_ticks(2);
        assert_eq!(other.result_now().unwrap_err().kind, ErrorKind::Invalid);
        let skipped = cluster.begin_skip(1, entry);
        cluster.run_ticks(80);
        assert_eq!(skipped.result_now(), Ok(()));
        assert_eq!(cluster.tally(1, 3), [0, 2, 3]);
        cluster.settings.build_id = Some(2);
        cluster.restart_all();
        assert_eq!(cluster.tally(size, 4), [0, 2, 3, 4]);
    }
}

#[test]
fn another_build_applies_the_entry() {
    let (mut cluster, _) = halted_cluster(1, 3);
    cluster.settings.build_id = Some(2);
    cluster.restart_all();
    assert_eq!(cluster.tally(1, 3), [0, 1, 2, 3]);
}

#[test]
fn a_replica_that_is_past_the_entry_prevents_the_skip_and_repairs_the_halted_one() {
    for seed in 0..3 {
        let mut cluster = with_large_memtables(seed, 3);
        let (entry, halted) = (cluster.count_to_two(), cluster.follower());
        cluster.restart_halted(halted, entry);
        assert_eq!(cluster.status(halted).halted_before, Some(entry.index));
        let leader = cluster.leader();
        let skipped = cluster.begin_skip(leader, entry);
        cluster.run_ticks(100);
        assert_eq!(skipped.result_now().unwrap_err().kind, ErrorKind::Conflict);
        assert_eq!(cluster.tally(halted, 3), [0, 1, 2, 3]);
        cluster.restart_all();
        assert_eq!(cluster.tally(halted, 4), [0, 1, 2, 3, 4]);
    }
}

#[test]
fn a_skip_needs_all_nodes() {
    let (mut cluster, entry) = halted_cluster(1, 3);
    cluster.crash(3);
    let skipped = cluster.begin_skip(1, entry);
    cluster.run_ticks(120);
    assert!(skipped.result_now().unwrap_err().message.contains("node 3 cannot"));
    assert_eq!(cluster.status(1).halted_before, Some(entry.index));
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn all_replicas_agree_after_a_power_cut_at_any_step_of_a_skip() {
    for steps in 0..36 {
        let (mut cluster, entry) = halted_cluster(steps, 3);
        drop(cluster.begin_skip(1, entry));
        (0..steps).for_each(|step| _ = cluster.step(1 + step % 3, true));
        // A replica of this build applies the entry, unless its node has recorded the skip.
        cluster.settings.build_id = Some(2);
        cluster.restart_all();
        drop(cluster.begin_skip(2, entry));
        cluster.run_ticks(100);
        let tallies = [1, 2, 3].map(|id| cluster.tally(id, 2 + id));
        let all = &tallies[2];
        assert!(*all == [0, 2, 3, 4, 5] || *all == [0, 1, 2, 3, 4, 5], "{steps}: {tallies:?}");
        assert!(tallies.iter().all(|tally| all.starts_with(tally)), "{steps}: {tallies:?}");
    }
}

#[test]
fn the_wal_drops_the_old_records_of_a_halted_group_and_keeps_its_entries() {
    let (mut cluster, entry) = halted_cluster(1, 1);
    let disk = cluster.members[0].env.disk.clone();
    let first_segments = disk.list(LOG_FOLDER).unwrap();
    for _ in 0..1500 {
        let node = &cluster.node(1).node_core;
        drop(node.register(node.describe([].into())));
        cluster.run_until_idle();
    }
    let segments = disk.list(LOG_FOLDER).unwrap();
    assert!(segments.len() <= 10 && segments != first_segments, "{first_segments:?}, {segments:?}");
    cluster.restart_all();
    let skipped = cluster.begin_skip(1, entry);
    cluster.run_ticks(40);
    assert_eq!(skipped.result_now(), Ok(()));
    assert_eq!(cluster.tally(1, 3), [0, 2, 3]);
}
