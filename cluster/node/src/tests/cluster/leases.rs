//! Tests leases: how long a leader may answer reads without asking other nodes, and which operations must wait until a
//! lease has ended.

use std::time::Duration;

use super::*;
use multi_raft::settings::InjectedBug;

/// Creates a cluster of three voters that support a leader for `support_ms` after its last heartbeat.
fn three_voters_with_support(seed: u64, support_ms: u64) -> Cluster {
    let mut settings = tiny();
    settings.groups.support_ms = support_ms;
    settings.groups.leases_enabled = true;
    let mut cluster = Cluster::with(seed, 3, Members::of((1..=3).map(NodeId)), settings);
    cluster.run_ticks(60);
    cluster
}

/// Returns whether a read on the node is answered at once.
fn reads_at_once(cluster: &mut Cluster, id: u64) -> bool {
    let read = cluster.barrier(id);
    let mut context = Context::from_waker(Waker::noop());
    std::pin::pin!(read).poll(&mut context).is_ready()
}

#[test]
fn a_supported_leader_reads_locally_and_a_follower_asks_only_the_leader() {
    let mut cluster = three_voters_with_support(1, 400);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    // After the group was quiesced, its leader has no lease. The first read must ask the other nodes.
    let woken = cluster.barrier(leader);
    cluster.run_ticks(3);
    assert_eq!(woken.result_now(), Ok(()));
    let before = cluster.network.sent();
    assert!((0..10).all(|_| reads_at_once(&mut cluster, leader)));
    assert_eq!(cluster.network.sent(), before);
    let read = cluster.barrier(follower);
    cluster.run_until_idle();
    assert_eq!(
        (read.result_now(), cluster.network.sent()),
        (Ok(()), before + 2),
        "one request and its response"
    );
}

#[test]
fn a_lease_ends_without_support_and_after_a_pause() {
    let mut cluster = three_voters_with_support(2, 400);
    let leader = cluster.leader();
    drop(cluster.barrier(leader));
    cluster.run_ticks(3);
    cluster.cut(leader, true);
    assert!(reads_at_once(&mut cluster, leader), "no other node can be the leader yet");
    // The node was paused, but its clock continued to run.
    cluster.members[leader as usize - 1].env.clock.advance(Duration::from_millis(350));
    assert!(!reads_at_once(&mut cluster, leader));
    assert!(cluster.status(leader).is_leader, "the node does not know yet that its support has ended");
    cluster.cut(leader, false);
    cluster.run_ticks(5);
    assert!(reads_at_once(&mut cluster, leader));
}

/// Crashes a leader that the other nodes support for 5 seconds. If `restarts` is `true`, the other nodes restart after
/// the crash. Returns whether there is a new leader after 4.5 seconds, and whether there is one after 7.5 seconds.
fn elects_new_leader(restarts: bool, injected_bug: Option<InjectedBug>) -> [bool; 2] {
    let mut settings = tiny();
    (settings.groups.support_ms, settings.injected_bug) = (5_000, injected_bug);
    let mut cluster = Cluster::with(3, 3, Members::of((1..=3).map(NodeId)), settings);
    cluster.run_ticks(60);
    let leader = cluster.leader();
    // A quiesced leader receives no support, so a proposal must first make the group active again.
    drop(cluster.propose(leader, 1));
    cluster.run_ticks(3);
    cluster.crash(leader);
    if restarts {
        for id in cluster.alive() {
            cluster.crash(id);
            cluster.start(id);
        }
    }
    let mut has_leader = |ticks| {
        cluster.run_ticks(ticks);
        cluster.alive().iter().any(|id| cluster.status(*id).is_leader)
    };
    [has_leader(90), has_leader(60)]
}

#[test]
fn no_leader_is_elected_while_a_majority_supports_a_crashed_one() {
    assert_eq!([false, true].map(|restarts| elects_new_leader(restarts, None)), [[false, true]; 2]);
    // A random simulation would need many seeds to find this bug: the old leader would have to answer a read in the
    // short time before it steps down.
    assert_eq!(
        elects_new_leader(true, Some(InjectedBug::SupportForgotten)),
        [true, true],
        "the injected bug allows an early election"
    );
}

#[test]
fn a_leader_that_transfers_its_leadership_loses_its_lease() {
    let mut cluster = three_voters_with_support(4, 400);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    drop(cluster.barrier(leader));
    cluster.run_ticks(3);
    assert!(reads_at_once(&mut cluster, leader));
    let moved = cluster.node(leader).transfer_leadership(TALLY_GROUP, NodeId(follower));
    // The request to take over the leadership was sent, but no node has received it yet.
    while cluster.node(leader).step_event_loop() {}
    assert!(!reads_at_once(&mut cluster, leader));
    cluster.run_ticks(10);
    assert_eq!(moved.result_now(), Ok(()));
    assert!(reads_at_once(&mut cluster, follower), "the others support the new leader");
}
