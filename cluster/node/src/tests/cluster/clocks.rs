//! Tests nodes whose system clocks are wrong.

use api::Consistency;
use multi_raft::settings::InjectedBug;

use super::{
    tables_write::{ANSWER_TICKS, row, shift_clock, write},
    *,
};

const YEAR_S: i64 = 365 * 86_400;
/// Number of ticks after which the nodes follow a majority of clocks that has jumped.
const STEADY_TICKS: u32 = 60;

impl Cluster {
    fn clock(&self, id: u64) -> &Clock {
        &self.members[id as usize - 1].env.clock
    }

    /// Returns by how many seconds the node time of each node is ahead of the right time.
    fn seconds_ahead(&self) -> [i64; 3] {
        [1, 2, 3].map(|id| {
            (self.clock(id).wall_micros() as i64 - EPOCH_US as i64 - self.clock(id).boot_micros()) / 1_000_000
        })
    }
}

/// Creates three nodes with a table, which all vote in the catalog.
fn voters_with_table() -> (Cluster, TableId) {
    let (mut cluster, table) = Cluster::with_table(7, 3, 3);
    drop(cluster.node(1).change_members(api::CATALOG_GROUP, Members::of((1..=3).map(NodeId))));
    cluster.run_ticks(ANSWER_TICKS);
    (cluster, table)
}

#[test]
fn a_node_with_a_wrong_clock_uses_the_time_of_the_majority() {
    let (mut cluster, table) = voters_with_table();
    for (id, seconds) in [(3, 30), (1, -30), (1, YEAR_S), (2, -YEAR_S)] {
        shift_clock(&mut cluster, id, seconds);
        assert_eq!(cluster.seconds_ahead(), [0; 3], "the jump has no effect, even before a heartbeat");
        cluster.run_ticks(STEADY_TICKS);
        assert_eq!(write(&mut cluster, id, row(table, 1), Consistency::All), Ok(()));

        cluster.crash(id);
        cluster.start(id);
        assert_eq!((cluster.clock(id).confirmed(), cluster.clock(id).expiry().micros()), (None, 0));
        cluster.run_ticks(ANSWER_TICKS);
        assert_eq!(cluster.seconds_ahead(), [0; 3]);
        assert_eq!(cluster.clock(id).expiry().micros(), cluster.clock(id).wall_micros());
        assert_eq!(write(&mut cluster, id, row(table, 2), Consistency::All), Ok(()));
        shift_clock(&mut cluster, id, -seconds);
    }
}

#[test]
fn heartbeats_that_arrive_late_and_together_do_not_end_the_exchange_of_rows() {
    let (mut cluster, table) = voters_with_table();
    cluster.run_ticks(STEADY_TICKS);

    // Holds back the messages of node 3 until node 1 marks it as down. Its oldest heartbeat then shows a clock that is 15 seconds behind.
    let mut held = Vec::new();
    for _ in 0..300 {
        (1..=3).for_each(|id| cluster.tick(id));
        for id in [3, 2, 1, 3, 2, 1] {
            let mut queues = cluster.network.to.lock();
            let queue = queues.entry(NodeId(1)).or_default();
            held.extend(queue.iter().filter(|(from, ..)| *from == NodeId(3)).cloned());
            queue.retain(|(from, ..)| *from != NodeId(3));
            drop(queues);
            cluster.step(id, true);
        }
    }
    assert!(!cluster.node(1).store().catalog.cluster().is_live(NodeId(3)));
    cluster.network.to.lock().entry(NodeId(1)).or_default().extend(held);

    cluster.run_ticks(STEADY_TICKS);
    assert_eq!(write(&mut cluster, 1, row(table, 1), Consistency::All), Ok(()));
}

#[test]
fn all_nodes_follow_a_majority_that_jumps_but_delete_nothing_by_its_time() {
    let (mut cluster, table) = voters_with_table();
    let before = [1, 2, 3].map(|id| cluster.clock(id).expiry().micros());
    [1, 2].into_iter().for_each(|id| shift_clock(&mut cluster, id, YEAR_S));
    cluster.run_ticks(2 * STEADY_TICKS);
    assert_eq!(cluster.seconds_ahead(), [YEAR_S; 3]);
    assert_eq!(write(&mut cluster, 3, row(table, 1), Consistency::All), Ok(()));
    let passed_us = (TICK * 2 * STEADY_TICKS).as_micros() as u64;
    assert_eq!([1, 2, 3].map(|id| cluster.clock(id).expiry().micros() - passed_us), before);
}

#[test]
fn heartbeats_that_wait_for_a_paused_node_do_not_set_its_time() {
    let lowest_time_after_pause = |injected_bug| {
        let mut cluster =
            Cluster::with(1, 3, Members::of((1..=3).map(NodeId)), Settings { injected_bug, ..tiny() });
        cluster.run_ticks(STEADY_TICKS);
        for _ in 0..400 {
            cluster.clock(3).advance(TICK);
            (1..=2).for_each(|id| cluster.tick(id));
            while cluster.step(1, true) | cluster.step(2, true) {}
        }
        let waiting = cluster.network.to.lock().remove(&NodeId(3)).unwrap();
        let deliver = |message| {
            cluster.network.to.lock().insert(NodeId(3), VecDeque::from([message]));
            cluster.step(3, true);
            cluster.seconds_ahead()[2]
        };
        waiting.into_iter().map(deliver).min().unwrap()
    };
    assert_eq!(lowest_time_after_pause(None), 0);
    assert!(
        lowest_time_after_pause(Some(InjectedBug::LateHeartbeatSetsTime)) < -10,
        "the injected bug was not found"
    );
}

#[test]
fn a_node_that_has_issued_times_with_a_clock_that_was_ahead_returns_when_the_others_have_caught_up() {
    const AHEAD_S: i64 = 60;
    let (mut cluster, table) = voters_with_table();
    cluster.crash(3);
    shift_clock(&mut cluster, 3, AHEAD_S);
    cluster.start(3);
    let ahead = core_types::Hlc(cluster.clock(3).wall_micros());
    assert!(cluster.node(3).shared().tables.timestamps.clock().advance(ahead));
    shift_clock(&mut cluster, 3, -AHEAD_S);
    cluster.run_ticks(2 * ANSWER_TICKS);
    let unavailable = ErrorKind::Unavailable { required: 2, alive: 1 };
    assert_eq!(write(&mut cluster, 3, row(table, 1), Consistency::Quorum), Err(unavailable));
    assert_eq!(write(&mut cluster, 1, row(table, 2), Consistency::Quorum), Ok(()));
    let peers = cluster.node(1).status().peers;
    let status = peers.iter().find(|peer| peer.node == NodeId(3)).unwrap();
    assert!(status.clock_ahead_us > AHEAD_S * 500_000, "{status:?}");
    assert!(status.wall_clock_ahead_us.abs() < 1_000_000, "{status:?}");

    (1..=3).for_each(|id| cluster.clock(id).advance(TICK * 20 * AHEAD_S as u32));
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(write(&mut cluster, 3, row(table, 1), Consistency::Quorum), Ok(()));
}

#[test]
fn a_node_that_starts_while_another_is_down_takes_the_time_of_the_third() {
    let (mut cluster, table) = voters_with_table();
    cluster.crash(2);
    shift_clock(&mut cluster, 3, YEAR_S);
    for id in [3, 1] {
        cluster.crash(id);
        cluster.start(id);
        cluster.run_ticks(2 * STEADY_TICKS);
        assert!(cluster.clock(id).confirmed().is_some());
        assert_eq!(cluster.seconds_ahead(), [0; 3]);
        assert_eq!(write(&mut cluster, id, row(table, id), Consistency::Quorum), Ok(()));
    }
}

/// Starts nodes 1 and 3 while node 2 is down, so that no majority agrees on the time.
fn start_with_wrong_clock(seconds: i64) -> (Cluster, TableId) {
    let (mut cluster, table) = voters_with_table();
    cluster.node(3).store().tables.next_timestamp();
    assert_eq!(write(&mut cluster, 3, row(table, 0), Consistency::All), Ok(()));
    (1..=3).for_each(|id| cluster.crash(id));
    shift_clock(&mut cluster, 3, seconds);
    [1, 3].into_iter().for_each(|id| cluster.start(id));
    cluster.run_ticks(4 * ANSWER_TICKS);
    assert_eq!(cluster.clock(3).confirmed(), None);
    (cluster, table)
}

#[test]
fn timestamps_increase_while_a_slow_clock_is_in_doubt() {
    let (mut cluster, _) = start_with_wrong_clock(-YEAR_S);
    let [first, second] = [(); 2].map(|()| cluster.node(3).store().tables.next_timestamp());
    assert!(first < second);
}

#[test]
fn a_fast_clock_that_is_in_doubt_does_not_advance_the_hybrid_clock() {
    let (mut cluster, table) = start_with_wrong_clock(YEAR_S);
    cluster.node(3).store().tables.next_timestamp();
    cluster.crash(1);
    cluster.run_ticks(ANSWER_TICKS);
    cluster.node(3).store().tables.next_timestamp();
    [1, 2].into_iter().for_each(|id| cluster.start(id));
    cluster.run_ticks(4 * ANSWER_TICKS);
    assert_eq!(write(&mut cluster, 3, row(table, 1), Consistency::All), Ok(()));
}

#[test]
fn a_serial_read_takes_no_ballot_from_the_fast_clock_of_a_node_that_has_started_alone() {
    let (mut cluster, table) = voters_with_table();
    (1..=3).for_each(|id| cluster.crash(id));
    shift_clock(&mut cluster, 3, YEAR_S);
    cluster.start(3);
    let read = power_cut::whole_partition(table, row(table, 1).key, Consistency::Serial);
    let store = cluster.node(3).store();
    let permit = permit(store, Action::Read, Resource::Table(table));
    let answer = future_of(|done| store.tables.read(permit, read, done));
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(answer.result_now().unwrap_err().kind, ErrorKind::Busy);
    [1, 2].into_iter().for_each(|id| cluster.start(id));
    cluster.run_ticks(4 * ANSWER_TICKS);
    assert_eq!(write(&mut cluster, 3, row(table, 1), Consistency::All), Ok(()));
}

#[test]
fn two_fast_clocks_that_are_in_doubt_do_not_advance_the_hybrid_clocks_of_each_other() {
    let (mut cluster, table) = voters_with_table();
    let errors = [(2, YEAR_S), (3, 2 * YEAR_S)];
    (1..=3).for_each(|id| cluster.crash(id));
    for (id, seconds) in errors {
        shift_clock(&mut cluster, id, seconds);
        cluster.start(id);
    }
    cluster.run_ticks(4 * ANSWER_TICKS);
    errors.into_iter().for_each(|(id, seconds)| shift_clock(&mut cluster, id, -seconds));
    cluster.start(1);
    cluster.run_ticks(4 * ANSWER_TICKS);
    assert_eq!(write(&mut cluster, 3, row(table, 1), Consistency::All), Ok(()));
}
