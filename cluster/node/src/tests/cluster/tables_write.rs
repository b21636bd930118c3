//! Tests writes to tables that several nodes store.

use api::{Consistency, CounterRequest, Increment, WriteRequest};
use core_types::{Cell, Mutation, PartitionChange};

use super::{
    table_setup::{RECOVERY_TICKS, key},
    *,
};
use crate::tests::power_cut::NOW_SECONDS;

/// Number of ticks after which every write was answered, and all nodes know which nodes are dead.
pub(super) const ANSWER_TICKS: u32 = 45;

/// Returns a mutation that writes a row into the partition with this number.
pub(super) fn row(table: TableId, number: u64) -> Mutation {
    let cells = vec![(ColumnId(2), Cell::live(1, key(number)))];
    let change = PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
    Mutation { table, key: key(number), changes: vec![change] }
}

/// Begins a write. The client is connected to the node `id`.
pub(super) fn begin_write(
    cluster: &mut Cluster,
    id: u64,
    mutation: Mutation,
    consistency: Consistency,
) -> CompletionFuture<()> {
    let store = cluster.node(id).store();
    let permit = permit(store, Action::Write, Resource::Table(mutation.table));
    future_of(|done| store.tables.write(permit, WriteRequest { mutation, consistency }, done))
}

pub(super) fn outcome(answer: CompletionFuture<()>) -> Result<(), ErrorKind> {
    answer.result_now().map_err(|error| error.kind)
}

/// Writes while the clocks stand still.
pub(super) fn write(
    cluster: &mut Cluster,
    id: u64,
    mutation: Mutation,
    consistency: Consistency,
) -> Result<(), ErrorKind> {
    let answer = begin_write(cluster, id, mutation, consistency);
    cluster.run_until_idle();
    outcome(answer)
}

/// Returns the nodes that store rows of a partition.
pub(super) fn holders(cluster: &mut Cluster, table: TableId, number: u64) -> Vec<u64> {
    let alive = cluster.alive().into_iter();
    let holders = alive.filter(|id| {
        let page = cluster.node(*id).stored_rows(table, key(number), NOW_SECONDS).unwrap();
        !page.partitions.is_empty()
    });
    holders.collect()
}

#[test]
fn every_owner_gets_a_write_whatever_its_level() {
    let (mut cluster, table) = Cluster::with_table(1, 3, 3);
    let levels = [
        Consistency::Any,
        Consistency::One,
        Consistency::Two,
        Consistency::Three,
        Consistency::Quorum,
        Consistency::All,
        Consistency::LocalOne,
        Consistency::LocalQuorum,
        Consistency::EachQuorum,
    ];
    for (number, level) in (0..).zip(levels) {
        assert_eq!(write(&mut cluster, 1 + number % 3, row(table, number), level), Ok(()), "{level:?}");
        assert_eq!(holders(&mut cluster, table, number), [1, 2, 3], "{level:?}");
    }
}

#[test]
fn a_node_gets_what_it_has_missed() {
    let (mut cluster, table) = Cluster::with_table(2, 3, 3);
    assert_eq!(write(&mut cluster, 1, row(table, 0), Consistency::All), Ok(()));
    cluster.crash(3);
    // The other nodes do not know yet that node 3 is dead.
    let quorum = begin_write(&mut cluster, 1, row(table, 1), Consistency::Quorum);
    let all = begin_write(&mut cluster, 2, row(table, 2), Consistency::All);
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(outcome(quorum), Ok(()));
    assert_eq!(outcome(all), Err(ErrorKind::Uncertain { received: 2, required: 3 }));

    let unavailable = ErrorKind::Unavailable { required: 3, alive: 2 };
    assert_eq!(write(&mut cluster, 1, row(table, 1_000), Consistency::All), Err(unavailable));
    assert_eq!(holders(&mut cluster, table, 1_000), [0; 0], "the write did not begin");
    for number in 3..150 {
        assert_eq!(write(&mut cluster, 1 + number % 2, row(table, number), Consistency::Quorum), Ok(()));
    }
    let deletion = vec![PartitionChange::delete_partition(5)];
    let deletion = Mutation { changes: deletion, ..row(table, 0) };
    assert_eq!(write(&mut cluster, 1, deletion, Consistency::Two), Ok(()));

    cluster.start(3);
    cluster.run_ticks(RECOVERY_TICKS);
    for number in 1..150 {
        assert_eq!(holders(&mut cluster, table, number), [1, 2, 3], "number {number}");
    }
    assert_eq!(holders(&mut cluster, table, 0), [0; 0]);
}

#[test]
fn a_write_succeeds_although_the_disk_of_its_coordinator_hangs() {
    let (mut cluster, table) = Cluster::with_table(3, 3, 3);
    let quorum = begin_write(&mut cluster, 1, row(table, 1), Consistency::Quorum);
    let all = begin_write(&mut cluster, 1, row(table, 2), Consistency::All);
    cluster.run_ticks_with_disks(ANSWER_TICKS, |id| id != 1);
    assert_eq!(outcome(quorum), Ok(()));
    assert_eq!(outcome(all), Err(ErrorKind::Uncertain { received: 2, required: 3 }));
    assert_eq!(holders(&mut cluster, table, 1), [2, 3]);
    cluster.run_until_idle();
    assert_eq!(holders(&mut cluster, table, 1), [1, 2, 3]);
}

#[test]
fn a_node_forwards_writes_to_the_owners() {
    let (mut cluster, table) = Cluster::with_table(4, 4, 2);
    for number in 0..20 {
        assert_eq!(write(&mut cluster, 1 + number % 4, row(table, number), Consistency::Quorum), Ok(()));
        let owners = cluster.owners(&key(number));
        assert_eq!((holders(&mut cluster, table, number), owners.len()), (owners, 2));
    }
    // Nodes 1 and 2 do not store this partition.
    let number = (100..1_000).find(|number| cluster.owners(&key(*number)) == [3, 4]).unwrap();
    cluster.crash(4);
    let lost = begin_write(&mut cluster, 1, row(table, number), Consistency::All);
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(outcome(lost), Err(ErrorKind::Uncertain { received: 1, required: 2 }));
    let unavailable = ErrorKind::Unavailable { required: 2, alive: 1 };
    assert_eq!(write(&mut cluster, 1, row(table, number), Consistency::Quorum), Err(unavailable));
    assert_eq!(write(&mut cluster, 2, row(table, number), Consistency::One), Ok(()));
    cluster.start(4);
    cluster.run_ticks(RECOVERY_TICKS);
    assert_eq!(holders(&mut cluster, table, number), [3, 4]);
}

pub(super) fn truncation() -> SchemaChange {
    SchemaChange::TruncateTable { keyspace: "s".to_owned(), name: "t".to_owned() }
}

/// Returns the id of the table as the node `id` knows it.
pub(super) fn known_table(cluster: &mut Cluster, id: u64) -> Option<TableId> {
    power_cut::table(cluster.node(id).store())
}

/// Otherwise, rows could go to a table that was truncated while the node was down, and would be lost.
#[test]
fn a_restarted_node_accepts_writes_only_when_it_has_the_current_schema() {
    let (mut cluster, old) = Cluster::with_table(7, 3, 3);
    cluster.crash(3);
    cluster.run_ticks(ANSWER_TICKS);
    cluster.change_schema(truncation());
    cluster.cut(3, true);
    cluster.start(3);
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(write(&mut cluster, 3, row(old, 1), Consistency::One), Err(ErrorKind::Busy));

    cluster.cut(3, false);
    cluster.run_ticks(RECOVERY_TICKS);
    let new = known_table(&mut cluster, 3).unwrap();
    assert_ne!(new, old);
    assert_eq!(write(&mut cluster, 3, row(new, 1), Consistency::One), Ok(()));
    assert_eq!(holders(&mut cluster, new, 1), [1, 2, 3]);

    // The catalog is idle now. Node 3 is a learner, so it cannot look for the leader itself.
    cluster.crash(3);
    cluster.run_ticks(RECOVERY_TICKS);
    cluster.start(3);
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(write(&mut cluster, 3, row(new, 2), Consistency::One), Ok(()));
}

/// The protocol then repeats the write with the new id.
#[test]
fn a_write_to_a_truncated_table_fails_when_its_node_knows_the_new_id() {
    for factor in [2, 3] {
        let (mut cluster, old) = Cluster::with_table(8, 3, factor);
        // With two owners, node 3 forwards the write.
        let number = (0..).find(|number| cluster.owners(&key(*number))[..2] == [1, 2]).unwrap();
        let store = cluster.node(1).store().clone();
        let (done, _truncated) = completion();
        let allowed = permit(&store, Action::Alter, Resource::Cluster);
        store.catalog.change_schema(allowed, truncation(), &store.catalog.schema(), done);
        for _ in 0..5 {
            while cluster.step(1, true) | cluster.step(2, true) {}
            (1..=2).for_each(|id| cluster.tick(id));
        }
        assert_ne!(known_table(&mut cluster, 2), Some(old));
        assert_eq!(known_table(&mut cluster, 3), Some(old));
        let late = begin_write(&mut cluster, 3, row(old, number), Consistency::Quorum);
        cluster.run_ticks(10);
        assert_eq!(outcome(late), Err(ErrorKind::NotFound), "{factor} owners");
        assert_ne!(known_table(&mut cluster, 3), Some(old));
    }
}

/// Begins to add 1 to the counter in the partition 0.
pub(super) fn begin_addition(
    cluster: &mut Cluster,
    id: u64,
    table: TableId,
    consistency: Consistency,
) -> CompletionFuture<()> {
    let increments = vec![Increment { clustering: Bytes::new(), column: ColumnId(2), delta: 1 }];
    let counters = CounterRequest { table, key: key(0), increments, consistency };
    let store = cluster.node(id).store();
    let permit = permit(store, Action::Write, Resource::Table(table));
    future_of(|done| store.tables.add_to_counters(permit, counters, done))
}

/// Returns the value of the counter as the node `id` stores it.
pub(super) fn counter(cluster: &mut Cluster, id: u64, table: TableId) -> i64 {
    let page = cluster.node(id).stored_rows(table, key(0), NOW_SECONDS).unwrap();
    let rows = page.partitions.iter().flat_map(|partition| &partition.rows);
    let values = rows.flat_map(|row| &row.elements).map(|element| element.cell.value.as_deref().unwrap());
    values.map(|value| i64::from_be_bytes(value.try_into().unwrap())).sum()
}

#[test]
fn counters_are_exact_on_all_owners() {
    let (mut cluster, table) = Cluster::with_table(6, 4, 3);
    let owners = cluster.owners(&key(0));
    let mut answers = Vec::new();
    for number in 0..40 {
        let id = 1 + number % 4;
        answers.push(begin_addition(&mut cluster, id, table, Consistency::Quorum));
        // Sometimes, an addition begins while others are in progress.
        (0..number % 5).for_each(|step| _ = cluster.step(1 + (id + step) % 4, true));
    }
    cluster.run_until_idle();
    assert!(answers.into_iter().all(|answer| outcome(answer) == Ok(())));
    assert!(owners.iter().all(|id| counter(&mut cluster, *id, table) == 40));

    let (first, last) = (owners[0], owners[2]);
    cluster.crash(last);
    let lost = begin_addition(&mut cluster, first, table, Consistency::All);
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(outcome(lost), Err(ErrorKind::Uncertain { received: 2, required: 3 }));
    let added = begin_addition(&mut cluster, first, table, Consistency::Quorum);
    cluster.run_until_idle();
    assert_eq!(outcome(added), Ok(()));
    cluster.start(last);
    cluster.run_ticks(RECOVERY_TICKS);
    assert!(owners.iter().all(|id| counter(&mut cluster, *id, table) == 42));
}

/// Sets the system clock of a node forward, or back if `seconds` is negative.
pub(super) fn shift_clock(cluster: &mut Cluster, id: u64, seconds: i64) {
    let clock = &cluster.members[id as usize - 1].env.clock;
    clock.set_wall_time(clock.system_micros().saturating_add_signed(seconds * 1_000_000));
}

#[test]
fn a_write_after_the_answer_to_another_one_has_the_later_timestamp() {
    let (mut cluster, table) = Cluster::with_table(6, 3, 3);
    // Larger differences would be corrected.
    shift_clock(&mut cluster, 1, -1);
    shift_clock(&mut cluster, 3, 1);
    let mut last = 0;
    for number in 0..30 {
        let id = 1 + number % 3;
        let timestamp = cluster.node(id).store().tables.next_timestamp();
        assert!(timestamp > last, "number {number}");
        last = timestamp;
        assert_eq!(write(&mut cluster, id, row(table, number), Consistency::Quorum), Ok(()));
    }
}
