//! Tests that counters are exact: with concurrent requests, after a restart, after a power cut, and after a deletion.

use api::{
    Action, Consistency, CounterRequest, Increment, Resource, Store, WriteRequest, completion, future_of,
};
use bytes::Bytes;
use core_types::{ColumnId, Mutation, PartitionChange, TableId};
use runtime::Disk;

use super::{power_cut, real_time_env, simulated_env, tally, tiny};
use crate::{AdvertisedAddresses, ManualNode, Node, Settings};

const KEY: &[u8] = b"sum";

fn add(store: &Store, table: TableId, delta: i64) -> api::CompletionFuture<()> {
    add_to_rows(store, table, 1, delta)
}

/// Adds `delta` to the counter in each of the first `rows` rows.
fn add_to_rows(store: &Store, table: TableId, rows: u8, delta: i64) -> api::CompletionFuture<()> {
    let increment =
        |row: u8| Increment { clustering: Bytes::copy_from_slice(&[row]), column: ColumnId(2), delta };
    let request = CounterRequest {
        table,
        key: Bytes::from_static(KEY),
        increments: (0..rows).map(increment).collect(),
        consistency: Consistency::One,
    };
    let permit = power_cut::permit(store, Action::Write, Resource::Table(table));
    future_of(|done| store.tables.add_to_counters(permit, request, done))
}

fn sum(store: &Store, table: TableId) -> i64 {
    let page = power_cut::read(store, table, Bytes::from_static(KEY));
    let rows = page.partitions.iter().flat_map(|partition| &partition.rows);
    let values = rows.flat_map(|row| &row.elements).map(|element| element.cell.value.as_deref().unwrap());
    values.map(|value| i64::from_be_bytes(value.try_into().unwrap())).sum()
}

/// Starts a node that writes and truncates many files.
fn start(disk: Disk) -> ManualNode {
    let env = simulated_env(disk, 1);
    ManualNode::start(&env, power_cut::tiniest(), tally(), AdvertisedAddresses::new()).unwrap()
}

#[test]
fn concurrent_additions_are_exact_and_survive_a_restart() {
    let env = real_time_env(Disk::in_memory(), 1);
    let start = || Node::start(&env, tiny(), tally(), AdvertisedAddresses::new()).unwrap();
    let node = start();
    let store = node.store();
    let table = power_cut::define_by(store, &mut || ());
    std::thread::scope(|scope| {
        for delta in 1..=4 {
            scope.spawn(move || {
                for _ in 0..100 {
                    let answers: Vec<_> = (0..5).map(|_| add(store, table, delta)).collect();
                    answers.into_iter().for_each(|answer| answer.block().unwrap());
                }
            });
        }
    });
    assert_eq!(sum(store, table), 5_000);
    node.stop().unwrap();
    drop(node);
    let node = start();
    add(node.store(), table, -1).block().unwrap();
    assert_eq!(sum(node.store(), table), 4_999);
}

/// The subtotals of many rows are read by another thread.
#[test]
fn one_request_may_add_to_many_rows() {
    let env = real_time_env(Disk::in_memory(), 1);
    let node = Node::start(&env, Settings::default(), tally(), AdvertisedAddresses::new()).unwrap();
    let store = node.store();
    let table = power_cut::define_by(store, &mut || ());
    for delta in [3, 4] {
        add_to_rows(store, table, 200, delta).block().unwrap();
    }
    // The sum is that of the first page, which has 100 rows.
    assert_eq!(sum(store, table), 700);
    node.stop().unwrap();
}

/// After a power cut, the counter contains all acknowledged additions, and at most those in progress besides. It then
/// continues from this value.
#[test]
fn counters_survive_a_power_cut_at_every_disk_operation() {
    let (disk, sim) = Disk::simulated(1);
    let mut node = start(disk);
    let table = power_cut::define(&mut node);
    let before = sim.change_count();
    sim.record_crash_points();
    let mut acknowledged = Vec::new();
    for round in 1..=20 {
        let answers: Vec<_> = (0..3).map(|_| add(node.store(), table, 1)).collect();
        node.run_until_idle().unwrap();
        answers.into_iter().for_each(|answer| answer.block().unwrap());
        acknowledged.push((sim.change_count(), 3 * round));
    }
    for (ops, crash_point) in (before..).zip(sim.take_crash_points()) {
        let mut node = start(crash_point.crash(ops).0);
        let found = sum(node.store(), table);
        let least = power_cut::until(&acknowledged, ops).max().unwrap_or(0) as i64;
        assert!((least..=least + 3).contains(&found), "{found} after {ops} operations, at least {least}");
        let more = add(node.store(), table, 1);
        node.run_until_idle().unwrap();
        more.block().unwrap();
        assert_eq!(sum(node.store(), table), found + 1);
    }
}

/// A deletion may have a later timestamp than the wall clock, which may have been set back.
#[test]
fn a_deleted_counter_starts_again_from_zero() {
    let mut node = start(Disk::in_memory());
    let table = power_cut::define(&mut node);
    let changes = vec![PartitionChange::delete_partition(1_900_000_000_000_000)];
    let mutation = Mutation { table, key: Bytes::from_static(KEY), changes };
    let first = add(node.store(), table, 5);
    node.run_until_idle().unwrap();
    let (done, deleted) = completion();
    let permit = power_cut::permit(node.store(), Action::Write, Resource::Table(table));
    node.store().tables.write(permit, WriteRequest { mutation, consistency: Consistency::One }, done);
    node.run_until_idle().unwrap();
    let second = add(node.store(), table, 2);
    node.run_until_idle().unwrap();
    [first, deleted, second].into_iter().for_each(|answer| answer.block().unwrap());
    assert_eq!(sum(node.store(), table), 2);
}
