//! Tests a group of one voter and one learner: when an entry needs both copies, and when the voter goes on alone.

use super::{reads::is_pending, *};

fn pair(seed: u64) -> Cluster {
    let mut cluster =
        Cluster::of(seed, 2, Members { learners: [NodeId(2)].into(), ..Members::of([NodeId(1)]) });
    cluster.run_ticks(60);
    cluster
}

/// Checks that an entry is acknowledged exactly when the learner has synced it.
fn check_waits_for_learner(cluster: &mut Cluster, number: u64) {
    let mut answer = cluster.propose(1, number);
    while cluster.step(1, true) | cluster.step(2, false) {}
    assert!(is_pending(&mut answer), "only the voter has synced entry {number}");
    cluster.run_until_idle();
    assert!(answer.result_now().is_ok());
}

#[test]
fn an_entry_needs_the_sync_of_both_replicas() {
    let mut cluster = pair(1);
    check_waits_for_learner(&mut cluster, 1);

    let mut answer = cluster.propose(1, 2);
    while cluster.step(1, false) | cluster.step(2, true) {}
    assert!(is_pending(&mut answer), "only the learner has synced the entry");
}

#[test]
fn the_voter_goes_on_without_a_dead_learner_until_it_has_caught_up() {
    let mut cluster = pair(2);
    cluster.crash(2);
    let answer = cluster.propose(1, 1);
    cluster.run_ticks(35);
    assert!(answer.result_now().is_ok());

    let answer = cluster.propose(1, 2);
    cluster.run_until_idle();
    assert!(answer.result_now().is_ok(), "later entries do not wait");

    cluster.start(2);
    cluster.run_ticks(20);
    check_waits_for_learner(&mut cluster, 3);
}

#[test]
fn a_learner_whose_disk_hangs_stops_the_writes_only_once() {
    let mut cluster = pair(3);
    for (number, ticks) in [(1, 60), (2, 1), (3, 1)] {
        let answer = cluster.propose(1, number);
        for _ in 0..ticks {
            while cluster.step(1, true) | cluster.step(2, false) {}
            (1..=2).for_each(|id| cluster.tick(id));
        }
        assert!(answer.result_now().is_ok(), "entry {number}");
    }
}

#[test]
fn the_voter_does_not_wait_for_a_learner_while_its_disk_is_slow() {
    let mut cluster = pair(5);
    cluster.node(1).shared().published.publish_slow_disks(vec![NodeId(2)]);
    for number in 1..=3 {
        // The learner catches up after each entry, which must not make the voter wait for it again.
        cluster.run_ticks(2);
        let answer = cluster.propose(1, number);
        while cluster.step(1, true) | cluster.step(2, false) {}
        assert!(answer.result_now().is_ok(), "entry {number}");
    }

    cluster.node(1).shared().published.publish_slow_disks(Vec::new());
    cluster.run_ticks(2);
    cluster.tally(1, 4);
    check_waits_for_learner(&mut cluster, 5);
}

#[test]
fn an_idle_voter_waits_for_its_learner_again_when_that_disk_has_recovered() {
    let mut cluster = pair(6);
    for slow in [vec![NodeId(2)], Vec::new()] {
        cluster.node(1).shared().published.publish_slow_disks(slow);
        cluster.run_ticks(60);
    }
    check_waits_for_learner(&mut cluster, 1);
}

#[test]
fn a_voter_that_starts_without_its_learner_goes_on_alone() {
    let mut cluster = pair(4);
    (1..=2).for_each(|id| cluster.crash(id));
    cluster.start(1);
    cluster.run_ticks(80);
    assert_eq!(cluster.tally(1, 1), [1]);
}
