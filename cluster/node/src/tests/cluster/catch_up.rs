//! Tests followers that catch up while clients go on writing, and the limit of the catch-up pool.

use multi_raft::{replica::catch_up::LagStatus, settings::InjectedBug};

use super::*;

/// The pool holds about 150 entries.
const POOL_BYTES: usize = 20_000;
/// Number of entries in the state before a node joins. A copy takes about 100 ticks.
const STATE_ENTRIES: u64 = 300;
const WRITERS: usize = 4;

/// Creates four nodes, of which three are members.
fn three_of_four(injected_bug: Option<InjectedBug>) -> Cluster {
    let mut settings = Settings { injected_bug, catch_up_bytes: Some(POOL_BYTES), ..tiny() };
    settings.groups.retained_entries = 3;
    settings.groups.snapshot_chunk_bytes = 20;
    settings.groups.snapshot_tick_bytes = 60;
    let mut cluster = Cluster::with(1, 4, Members::of((1..=3).map(NodeId)), settings);
    cluster.run_ticks(60);
    cluster
}

/// Clients at the leader and at a follower. Each proposes its next number in the tick after an answer.
struct Writers {
    nodes: [u64; 2],
    waiting: Vec<CompletionFuture<Bytes>>,
    /// Number of the acknowledged proposals through each node.
    acknowledged: [u64; 2],
    failures: u64,
}

impl Writers {
    fn new(cluster: &mut Cluster) -> Writers {
        let nodes = [cluster.leader(), cluster.follower()];
        Writers {
            nodes,
            waiting: (0..WRITERS).map(|at| cluster.propose(nodes[at % 2], 0)).collect(),
            acknowledged: [0; 2],
            failures: 0,
        }
    }

    /// Runs some ticks, in which node 4 syncs only once. Returns the number of acknowledged proposals.
    fn run(&mut self, cluster: &mut Cluster, ticks: u32) -> u64 {
        let before: u64 = self.acknowledged.iter().sum();
        for tick in 0..ticks {
            while cluster
                .alive()
                .into_iter()
                .fold(false, |any, id| cluster.step(id, id != 4 || tick == 0) | any)
            {}
            for (at, answer) in self.waiting.iter_mut().enumerate() {
                if let Poll::Ready(result) =
                    Pin::new(&mut *answer).poll(&mut Context::from_waker(Waker::noop()))
                {
                    self.acknowledged[at % 2] += u64::from(result.is_ok());
                    self.failures += u64::from(result.is_err());
                    *answer = cluster.propose(self.nodes[at % 2], 0);
                }
            }
            (1..=4).for_each(|id| cluster.tick(id));
        }
        self.acknowledged.iter().sum::<u64>() - before
    }
}

impl Cluster {
    fn lag_of_newcomer(&mut self) -> Option<LagStatus> {
        let leader = self.leader();
        self.status(leader).lagging.into_iter().find(|lag| lag.node == NodeId(4))
    }

    /// Stops a node, and loses the messages to it.
    fn take_away(&mut self, id: u64) {
        self.crash(id);
        self.cut(id, true);
    }

    /// Starts a node again, and returns the number of snapshots that it has installed once it is current.
    fn bring_back(&mut self, id: u64) -> u64 {
        self.cut(id, false);
        self.start(id);
        self.run_ticks(200);
        let leader = self.leader();
        assert_eq!(self.stored_state(id).1, self.stored_state(leader).1);
        self.stored_state(id).0
    }
}

#[test]
fn a_node_needs_a_snapshot_only_if_its_missed_entries_exceed_the_pool() {
    let mut cluster = three_of_four(None);
    for is_leader in [false, true] {
        let absent = if is_leader { cluster.leader() } else { cluster.follower() };
        cluster.take_away(absent);
        cluster.run_ticks(80);
        cluster.count(0..50);
        // The follower counts as stalled now, but the pool has room.
        cluster.run_ticks(200);
        assert_eq!(cluster.bring_back(absent), 0);
    }
    let absent = cluster.follower();
    cluster.take_away(absent);
    // Each proposal must be answered within a tick.
    cluster.count(0..200);
    assert_eq!(cluster.bring_back(absent), 1);
}

/// Adds node 4 to a group whose writers would fill the pool in a third of the time that the copy takes.
fn join_under_load(injected_bug: Option<InjectedBug>) -> (Cluster, Writers) {
    let mut cluster = three_of_four(injected_bug);
    let mut writers = Writers::new(&mut cluster);
    while writers.acknowledged.iter().sum::<u64>() < STATE_ENTRIES {
        writers.run(&mut cluster, 1);
    }
    let members = Members { learners: [NodeId(4)].into(), ..Members::of((1..=3).map(NodeId)) };
    drop(cluster.node(writers.nodes[0]).change_members(TALLY_GROUP, members));
    while !cluster.lag_of_newcomer().is_some_and(|lag| lag.delays_writes) {
        assert!(writers.run(&mut cluster, 1) > 0);
    }
    (cluster, writers)
}

/// Returns the last status of the transfer.
fn finish_transfer(cluster: &mut Cluster, writers: &mut Writers) -> LagStatus {
    let mut last = cluster.lag_of_newcomer().unwrap();
    for _ in 0..100 {
        writers.run(cluster, 5);
        match cluster.lag_of_newcomer() {
            Some(lag) if lag.copied_percent.is_none() || last.copied_percent.is_some() => last = lag,
            _ => break,
        }
    }
    last
}

#[test]
fn a_new_member_catches_up_with_one_snapshot_while_clients_write() {
    let (mut cluster, mut writers) = join_under_load(None);
    let before = writers.acknowledged;
    let first = cluster.lag_of_newcomer().unwrap().copied_percent.unwrap();
    writers.run(&mut cluster, 40);
    assert!(cluster.lag_of_newcomer().unwrap().copied_percent.unwrap() > first);
    assert!(
        (0..2).all(|at| writers.acknowledged[at] > before[at]),
        "the clients of all nodes get their turn"
    );
    assert_eq!(finish_transfer(&mut cluster, &mut writers).overflows, 0);
    assert_eq!((cluster.lag_of_newcomer(), cluster.stored_state(4).0), (None, 1));
    assert_eq!(writers.run(&mut cluster, 2), 2 * WRITERS as u64, "the delays have ended");
    assert_eq!(writers.failures, 0);

    let (mut cluster, mut writers) = join_under_load(Some(InjectedBug::EntriesDroppedWithLastChunk));
    finish_transfer(&mut cluster, &mut writers);
    assert!(cluster.lag_of_newcomer().is_some(), "the injected bug was not found");
}

#[test]
fn bursts_that_fill_the_pool_within_a_tick_restart_a_transfer_only_once() {
    let mut cluster = three_of_four(None);
    cluster.count(0..STATE_ENTRIES);
    let leader = cluster.leader();
    let members = Members { learners: [NodeId(4)].into(), ..Members::of((1..=3).map(NodeId)) };
    drop(cluster.node(leader).change_members(TALLY_GROUP, members));

    let mut overflows = 0;
    for _ in 0..20 {
        cluster.run_ticks(30);
        let Some(lag) = cluster.lag_of_newcomer() else { break };
        overflows = lag.overflows;
        assert!(overflows <= 1, "{lag:?}");
        if lag.copied_percent.is_none() {
            continue;
        }
        for _ in 0..200 {
            drop(cluster.propose(leader, 0));
            cluster.run_until_idle();
        }
    }
    assert_eq!((overflows, cluster.lag_of_newcomer()), (1, None));
    assert_eq!(cluster.stored_state(4).0, 2, "each copy begins a generation");
    assert_eq!(cluster.stored_state(4).1, cluster.stored_state(leader).1);
}

#[test]
fn a_follower_that_dies_during_its_transfer_delays_writes_for_five_seconds() {
    let answers_after_death = |injected_bug| {
        let (mut cluster, mut writers) = join_under_load(injected_bug);
        cluster.take_away(4);
        writers.run(&mut cluster, 105);
        writers.run(&mut cluster, 10)
    };
    assert_eq!(answers_after_death(None), 10 * WRITERS as u64);
    assert!(
        answers_after_death(Some(InjectedBug::StalledTransferDelays)) < 10,
        "the injected bug was not found"
    );
}

#[test]
fn a_transfer_goes_on_after_its_link_was_dead_for_six_seconds() {
    let (mut cluster, mut writers) = join_under_load(None);
    cluster.cut(4, true);
    // The follower counts as stalled after five seconds, and writers that are not delayed would overflow the pool.
    writers.run(&mut cluster, 90);
    cluster.run_ticks(30);
    cluster.cut(4, false);
    cluster.run_ticks(30);
    assert_eq!(finish_transfer(&mut cluster, &mut writers).overflows, 0);
    assert_eq!(cluster.stored_state(4).0, 1);
}

#[test]
fn delays_last_until_the_follower_is_current() {
    let (mut cluster, mut writers) = join_under_load(None);
    while let Some(lag) = cluster.lag_of_newcomer() {
        assert!(lag.delays_writes, "{lag:?}");
        writers.run(&mut cluster, 1);
    }
}

#[test]
fn a_follower_gets_the_leadership_only_after_the_transfer_of_another() {
    let (mut cluster, mut writers) = join_under_load(None);
    let [leader, follower] = writers.nodes;
    let leader_after_request = |cluster: &mut Cluster, writers: &mut Writers| {
        drop(cluster.node(follower).transfer_leadership(TALLY_GROUP, NodeId(follower)));
        writers.run(cluster, 5);
        cluster.leader()
    };
    assert_eq!(leader_after_request(&mut cluster, &mut writers), leader);
    finish_transfer(&mut cluster, &mut writers);
    assert_eq!(leader_after_request(&mut cluster, &mut writers), follower);
}

#[test]
fn many_forwarded_proposals_do_not_hold_back_those_of_the_leader() {
    let (mut cluster, mut writers) = join_under_load(None);
    let _flood = Vec::from_iter((0..200).map(|_| cluster.propose(writers.nodes[1], 0)));
    writers.run(&mut cluster, 20);
    let before = writers.acknowledged[0];
    writers.run(&mut cluster, 20);
    assert!(writers.acknowledged[0] > before);
}

#[test]
fn proposals_that_wait_too_long_fail_and_none_takes_effect_twice() {
    let (mut cluster, writers) = join_under_load(None);
    let answers =
        Vec::from_iter((1..=200).map(|number| cluster.propose(writers.nodes[number as usize % 2], number)));
    // Node 4 copies so slowly that the transfer outlasts the patience of all proposers.
    for tick in 0..260 {
        while (1..=3).fold(false, |any, id| cluster.step(id, true) | any) {}
        if tick % 20 == 0 {
            cluster.step(4, true);
        }
        (1..=4).for_each(|id| cluster.tick(id));
    }
    cluster.run_ticks(200);
    let applied = cluster.tally(writers.nodes[1], 0);
    let (mut refused, mut uncertain) = (0, 0);
    for (number, answer) in (1..).zip(answers) {
        let times = applied.iter().filter(|other| **other == number).count();
        match answer.result_now().map_err(|error| error.kind) {
            Ok(_) => assert_eq!(times, 1, "{number} was acknowledged"),
            Err(ErrorKind::Busy) if times == 0 => refused += 1,
            Err(ErrorKind::Uncertain { .. }) if times <= 1 => uncertain += 1,
            Err(kind) => panic!("{number} has failed with {kind:?}, and was applied {times} times"),
        }
    }
    assert!(refused > 0 && uncertain > 0, "{refused} were refused, and {uncertain} are uncertain");
}
