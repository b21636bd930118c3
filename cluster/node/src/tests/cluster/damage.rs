//! Tests replicas whose state on disk is damaged, while their log is intact. Such a replica continues to follow the
//! leader and to vote, while it fetches a snapshot from another replica. Afterwards, the replica is fully usable.

use core_types::Lsn;

use super::{snapshots::with_short_log, *};
use crate::event_loop::Event;

impl Cluster {
    /// Damages the states of all groups of a node, by flipping a bit at the beginning of every SST.
    pub(super) fn damage_state(&self, id: u64) {
        let member = &self.members[id as usize - 1];
        let files = member.env.disk.list("tree").unwrap();
        let files: Vec<_> = files.iter().filter(|name| name.ends_with(".tree")).collect();
        assert!(!files.is_empty(), "there are files to damage");
        files.iter().for_each(|name| member.sim.flip_bit(&format!("tree/{name}"), 9, 3).unwrap());
    }

    fn assert_leads_with_all(&mut self, id: u64, numbers: u64) {
        let leader = self.leader();
        if leader != id {
            let moved = self.node(leader).transfer_leadership(TALLY_GROUP, NodeId(id));
            self.run_ticks(60);
            assert_eq!(moved.result_now(), Ok(()));
        }
        assert_eq!(self.tally(id, numbers), (0..=numbers).collect::<Vec<_>>());
    }
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_damaged_state_is_detected_at_the_start_and_replaced() {
    for seed in 0..10 {
        let mut cluster = with_short_log(seed, 3, 3, None);
        cluster.count(0..60);
        let damaged = cluster.follower();
        cluster.crash(damaged);
        cluster.damage_state(damaged);
        cluster.start(damaged);
        assert!(cluster.status(damaged).is_corrupt, "seed {seed}");
        // The third node is down, so every decision needs the vote of the damaged replica.
        let third = 6 - damaged - cluster.leader();
        cluster.crash(third);
        cluster.count(60..70);
        cluster.run_ticks(100);
        let status = cluster.status(damaged);
        assert!(!status.is_corrupt && status.members.voters.len() == 3, "seed {seed}: {status:?}");
        cluster.crash(damaged);
        cluster.start(damaged);
        cluster.start(third);
        cluster.run_ticks(60);
        assert!(!cluster.status(damaged).is_corrupt, "seed {seed}: the new state is used after a restart");
        cluster.assert_leads_with_all(damaged, 70);
    }
}

#[test]
fn a_quiesced_group_wakes_up_for_a_damaged_replica() {
    for seed in 0..3 {
        let mut cluster = with_short_log(seed, 3, 3, None);
        cluster.count(0..60);
        cluster.run_ticks(60);
        assert!((1..=3).all(|id| cluster.status(id).is_quiesced));
        let damaged = cluster.follower();
        cluster.crash(damaged);
        cluster.damage_state(damaged);
        cluster.run_ticks(60);
        cluster.start(damaged);
        assert!(cluster.status(damaged).is_corrupt, "seed {seed}");
        cluster.run_ticks(100);
        assert!(!cluster.status(damaged).is_corrupt, "seed {seed}");
        cluster.assert_leads_with_all(damaged, 60);
    }
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_leader_that_finds_damage_while_it_sends_a_snapshot_steps_down() {
    let mut found = 0;
    for seed in 0..5 {
        let mut cluster = with_short_log(seed, 3, 3, None);
        cluster.count(0..20);
        let (leader, lagging) = (cluster.leader(), cluster.follower());
        cluster.crash(lagging);
        cluster.count(20..200);
        cluster.damage_state(leader);
        cluster.start(lagging);
        for _ in 0..300 {
            cluster.run_ticks(1);
            found += u64::from(cluster.status(leader).is_corrupt);
        }
        for id in 1..=3 {
            let status = cluster.status(id);
            assert!(!status.is_corrupt, "seed {seed}: {status:?}");
        }
        cluster.assert_leads_with_all(leader, 200);
    }
    assert!(found > 0, "no leader read a damaged block");
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_state_is_replaced_after_a_compaction_finds_damage() {
    let mut found = 0;
    for seed in 0..5 {
        let mut cluster = with_short_log(seed, 3, 3, None);
        cluster.count(0..100);
        let damaged = cluster.follower();
        cluster.damage_state(damaged);
        for number in 100..300 {
            cluster.count(number..number + 1);
            found += u64::from(cluster.status(damaged).is_corrupt);
        }
        cluster.run_ticks(100);
        assert!(!cluster.status(damaged).is_corrupt, "seed {seed}");
        cluster.assert_leads_with_all(damaged, 300);
    }
    assert!(found > 0, "no compaction read a damaged block");
}

#[test]
fn a_single_voter_does_not_start_with_a_damaged_state() {
    let initial_members = Members { learners: [NodeId(2)].into(), ..Members::of([NodeId(1)]) };
    let mut cluster = Cluster::of(1, 2, initial_members);
    cluster.run_ticks(20);
    cluster.count(0..200);
    cluster.damage_state(1);
    // The running node continues to serve all data that it can read, although compactions fail.
    cluster.count(200..300);
    assert_eq!(cluster.node(1).failure(), None);
    assert!(!cluster.status(1).is_corrupt);
    cluster.crash(1);
    let started = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| cluster.start(1)));
    assert!(started.is_err(), "the group could not have a leader");
}

#[test]
fn a_read_at_a_damaged_replica_waits_for_its_new_state() {
    let mut cluster = with_short_log(4, 3, 3, None);
    cluster.count(0..60);
    let damaged = cluster.follower();
    cluster.crash(damaged);
    cluster.damage_state(damaged);
    cluster.start(damaged);
    let read = cluster.barrier(damaged);
    cluster.run_ticks(100);
    assert!(!cluster.status(damaged).is_corrupt);
    assert_eq!(read.result_now(), Ok(()));
}

/// Events about a replaced state may still arrive when the new state is already in use: a flush, a read, or a report of
/// damage.
#[test]
fn events_of_a_replaced_state_do_not_affect_the_new_one() {
    let mut cluster = with_short_log(5, 3, 3, None);
    cluster.count(0..60);
    let damaged = cluster.follower();
    cluster.crash(damaged);
    cluster.damage_state(damaged);
    cluster.start(damaged);
    cluster.run_ticks(100);
    assert!(!cluster.status(damaged).is_corrupt);
    cluster.count(60..65);

    let (group, generation, to) = (TALLY_GROUP, 0, NodeId(1));
    let error = Error::corrupt("of the old state");
    let context = cluster.node(damaged).shared().clone();
    context.post(Event::Flushed { group, generation, up_to: Lsn(u64::MAX) });
    context.post(Event::ChunkRead { group, generation, to, chunk: Err(error.clone()) });
    context.post(Event::CorruptionFound { group, generation, error });
    cluster.run_ticks(20);
    assert!(!cluster.status(damaged).is_corrupt);
    cluster.crash(damaged);
    cluster.start(damaged);
    cluster.run_ticks(60);
    assert!(
        !cluster.status(damaged).is_corrupt,
        "the log still has the entries that are not in the files of this state"
    );
    cluster.assert_leads_with_all(damaged, 65);
}
