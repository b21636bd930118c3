//! Tests conditional writes and serial reads of tables that several nodes store.

use api::{CasOutcome, CasRequest, Consistency, Page, Slice};
use core_types::{Cell, Mutation, PartitionChange};
use tables::table_info::acceptor_table;

use super::{
    table_setup::key,
    tables_write::{row, write},
    *,
};
use crate::tests::power_cut::{COUNTER, NOW_SECONDS, count_of};

/// Number of ticks after which a round has ended in any case.
pub(super) const ROUND_TICKS: u32 = 45;

/// A cluster with a table that contains a counter, which conditional writes increase.
pub(super) struct Counter {
    pub(super) cluster: Cluster,
    pub(super) table: TableId,
}

impl Counter {
    /// Creates a cluster of `size` nodes. `factor` of them store the counter.
    pub(super) fn new(seed: u64, size: u64, factor: u32) -> Counter {
        let (cluster, table) = Cluster::with_table(seed, size, factor);
        Counter { cluster, table }
    }

    /// Begins to increase the counter. The node `id` is the proposer.
    fn begin(&mut self, id: u64) -> CompletionFuture<CasOutcome> {
        future_of(|done| power_cut::count(self.cluster.node(id).store(), self.table, done))
    }

    /// Increases the counter, and returns its value before.
    pub(super) fn increase(&mut self, id: u64) -> Result<u64, Error> {
        let answer = self.begin(id);
        self.cluster.run_ticks(ROUND_TICKS);
        answer.result_now().map(|outcome| count_of(&outcome.page))
    }

    /// Returns the result of a serial read at the node `id`.
    fn read(&mut self, id: u64) -> u64 {
        let key = Bytes::from_static(COUNTER);
        let read = power_cut::whole_partition(self.table, key, Consistency::Serial);
        let (done, answer) = completion::<Page>();
        let store = self.cluster.node(id).store();
        store.tables.read(permit(store, Action::Read, Resource::Table(self.table)), read, done);
        self.cluster.run_ticks(ROUND_TICKS);
        count_of(&answer.result_now().unwrap())
    }

    /// Returns the counter as the node `id` itself stores it.
    pub(super) fn stored(&mut self, id: u64) -> u64 {
        let key = Bytes::from_static(COUNTER);
        count_of(&self.cluster.node(id).stored_rows(self.table, key, NOW_SECONDS).unwrap())
    }

    /// Returns how many records the counter's acceptor on the node `id` has written. Their timestamps are 1, 2 and so
    /// on.
    fn acceptor_records(&mut self, id: u64) -> i64 {
        let (table, key) = (acceptor_table(self.table), Bytes::from_static(COUNTER));
        let page = self.cluster.node(id).stored_rows(table, key, NOW_SECONDS).unwrap();
        page.partitions[0].rows[0].cells[0].1.timestamp
    }
}

/// Begins a conditional write that creates a row if there is none. The node `id` is the proposer. The two levels are
/// those of the decision and of the commit.
pub(super) fn begin_creation(
    cluster: &mut Cluster,
    id: u64,
    table: TableId,
    number: u64,
    (serial, commit): (Consistency, Consistency),
) -> CompletionFuture<CasOutcome> {
    let condition = move |_: i64, page: &Page| Ok(page.partitions.is_empty().then(|| row(table, number)));
    let cas = CasRequest {
        table,
        key: key(number),
        slices: vec![Slice::all()],
        now_seconds: NOW_SECONDS,
        condition: Box::new(condition),
        only_deletes: false,
        serial,
        commit,
    };
    let store = cluster.node(id).store();
    let (done, answer) = completion();
    store.tables.compare_and_set(permit(store, Action::Write, Resource::Table(table)), cas, done);
    answer
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_counter_is_linearizable_when_three_nodes_count_at_once() {
    for seed in 0..5 {
        let mut counter = Counter::new(seed, 3, 3);
        let mut total = 0;
        for round in 0..8 {
            let mut answers = Vec::new();
            for id in 1..=3 {
                answers.push(counter.begin(id));
                // Sometimes, a round begins while another one is in progress.
                (0..(seed + round + id) % 4).for_each(|step| _ = counter.cluster.step(1 + step, true));
            }
            counter.cluster.run_ticks(ROUND_TICKS);
            let outcomes: Vec<_> = answers.into_iter().map(|answer| answer.result_now()).collect();
            let applied = outcomes.iter().flatten().map(|outcome| count_of(&outcome.page));
            let mut applied: Vec<u64> = applied.collect();
            applied.sort_unstable();
            let after = counter.read(1 + round % 3);
            // No two writes are based on the same value, and all of them are based on newer values than earlier ones.
            assert!(!applied.is_empty() && applied.is_sorted_by(|one, other| one < other), "{outcomes:?}");
            assert!(applied.iter().all(|before| (total..after).contains(before)), "{total} {outcomes:?}");
            let errors = outcomes.iter().filter_map(|outcome| outcome.as_ref().err());
            let unknown = errors.filter(|error| matches!(error.kind, ErrorKind::Uncertain { .. })).count();
            let possible = applied.len()..=applied.len() + unknown;
            assert!(possible.contains(&((after - total) as usize)), "{total} {after} {outcomes:?}");
            total = after;
        }
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_write_of_a_node_that_dies_happens_completely_or_not_at_all() {
    for steps in 0..16 {
        let mut counter = Counter::new(steps, 3, 3);
        assert_eq!(counter.increase(1), Ok(0));
        let interrupted = counter.begin(2);
        (0..steps).for_each(|step| _ = counter.cluster.step([2, 1, 3][step as usize % 3], true));
        counter.cluster.crash(2);
        let interrupted = interrupted.result_now();
        // Wait until the other nodes know that it is dead.
        counter.cluster.run_ticks(40);
        let before = counter.increase(3).unwrap();
        let possible = if interrupted.is_ok() { 2..=2 } else { 1..=2 };
        assert!(possible.contains(&before), "{before} after {steps} steps");
        assert_eq!(counter.increase(1), Ok(before + 1));

        counter.cluster.start(2);
        counter.cluster.run_ticks(100);
        assert_eq!(counter.stored(2), before + 2, "node 2 gets what it has missed");
        assert_eq!(counter.read(2), before + 2);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_that_does_not_store_a_partition_can_propose() {
    for seed in 0..3 {
        let mut counter = Counter::new(seed, 5, 3);
        let owners = counter.cluster.owners(COUNTER);
        assert_eq!(owners.len(), 3);
        for (before, id) in (0..).zip(1..=5) {
            assert_eq!(counter.increase(id), Ok(before));
        }
        for id in 1..=5 {
            assert_eq!(counter.read(id), 5);
            assert_eq!(counter.stored(id), if owners.contains(&id) { 5 } else { 0 });
        }
    }
}

#[test]
fn a_minority_decides_nothing() {
    let mut counter = Counter::new(1, 3, 3);
    assert_eq!(counter.increase(3), Ok(0));
    counter.cluster.cut(3, true);
    // At first, node 3 does not know that the others are out of reach.
    for _ in 0..2 {
        let error = counter.increase(3).unwrap_err();
        let is_expected = matches!(
            error.kind,
            ErrorKind::Undecided { required: 2, .. } | ErrorKind::Unavailable { required: 2, .. }
        );
        assert!(is_expected, "{error:?}");
    }
    assert_eq!(counter.increase(2), Ok(1));
    counter.cluster.cut(3, false);
    counter.cluster.run_ticks(60);
    assert_eq!(counter.increase(3), Ok(2));
    assert_eq!(counter.read(1), 3);
}

/// Each record needs a sync. If there are other nodes, the row may have had other owners, so an empty decree is stored
/// too.
#[test]
fn a_serial_read_on_a_single_node_stores_only_a_promise() {
    for (size, records) in [(1, 1), (3, 2)] {
        let mut counter = Counter::new(6, size, 1);
        let owner = counter.cluster.owners(COUNTER)[0];
        assert_eq!(counter.increase(owner), Ok(0));
        let before = counter.acceptor_records(owner);
        assert_eq!(counter.read(owner), 1);
        assert_eq!(counter.acceptor_records(owner) - before, records, "{size} nodes");
    }
}

/// The nodes choose the timestamps of conditional writes, but clients may choose those of plain writes.
#[test]
fn a_plain_write_can_hide_later_conditional_writes() {
    let mut counter = Counter::new(5, 3, 3);
    assert_eq!(counter.increase(1), Ok(0));
    let (in_2096, seven) = (4_000_000_000_000_000, Bytes::copy_from_slice(&7_u64.to_le_bytes()));
    let cells = vec![(ColumnId(2), Cell::live(in_2096, seven))];
    let change = PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
    let key = Bytes::from_static(COUNTER);
    let mutation = Mutation { table: counter.table, key, changes: vec![change] };
    assert_eq!(write(&mut counter.cluster, 2, mutation, Consistency::All), Ok(()));
    assert_eq!(counter.increase(3), Ok(7));
    assert_eq!(counter.read(1), 7, "the conditional write was acknowledged, and has no effect");
}

#[test]
fn an_owner_that_was_cut_off_gets_the_commits_of_a_node_that_stores_no_rows() {
    let mut counter = Counter::new(4, 5, 3);
    let owners = counter.cluster.owners(COUNTER);
    let proposer = (1..=5).find(|id| !owners.contains(id)).unwrap();
    counter.cluster.cut(owners[2], true);
    // Wait until the other nodes know that it is out of reach.
    counter.cluster.run_ticks(40);
    assert_eq!(counter.increase(proposer), Ok(0));
    assert_eq!(counter.stored(owners[2]), 0);
    counter.cluster.cut(owners[2], false);
    counter.cluster.run_ticks(60);
    assert_eq!(counter.stored(owners[2]), 1);
}
