//! Tests that each node creates the index entries for the rows that it stores.

use api::{Consistency, Index, WriteRequest, conformance::ValueIndex};
use core_types::{Cell, Mutation, PartitionChange};

use super::{
    table_setup::{DETECTION_TICKS, RECOVERY_TICKS, key, write_number},
    *,
};
use crate::tests::power_cut::{COUNTER, NOW_SECONDS};

/// Returns the index as the node `id` knows it.
fn known_index(cluster: &mut Cluster, id: u64) -> Option<Index> {
    let schema = cluster.node(id).store().catalog.schema();
    schema.table("s", "t")?.indexes.first().cloned()
}

/// Builds the index on one node, and tells the catalog. Returns whether the index is ready.
fn build(cluster: &mut Cluster, id: u64, index: TableId) -> bool {
    let store = cluster.node(id).store().clone();
    let (done, built) = completion();
    store.tables.build_index(permit(&store, Action::Write, Resource::Table(index)), index, done);
    cluster.run_ticks(20);
    built.result_now().unwrap();
    let (keyspace, table, node) = ("s".to_owned(), "t".to_owned(), NodeId(id));
    cluster.change_schema(SchemaChange::SetIndexReady { keyspace, table, index, node });
    known_index(cluster, 1).unwrap().is_ready
}

/// Returns the nodes that store an entry for this value of a partition.
fn holders(cluster: &mut Cluster, index: TableId, value: u64, partition: &[u8]) -> Vec<u64> {
    let entry = ValueIndex::entry_key(&key(value), partition, &[]);
    let alive = cluster.alive().into_iter();
    let holders = alive.filter(|id| {
        let page = cluster.node(*id).stored_rows(index, ValueIndex::partition(), NOW_SECONDS).unwrap();
        page.partitions.iter().flat_map(|all| &all.rows).any(|row| row.clustering == entry)
    });
    holders.collect()
}

#[test]
fn all_owners_of_a_row_have_its_entry_however_the_row_has_reached_them() {
    let (mut cluster, table) = Cluster::with_table(1, 4, 3);
    let index = cluster.create_index();
    for number in 0..20 {
        write_number(&mut cluster, 1 + number % 4, table, number);
        let owners = cluster.owners(&key(number));
        assert_eq!(holders(&mut cluster, index, number, &key(number)), owners);
    }
    for number in 1..=4 {
        let counted = future_of(|done| power_cut::count(cluster.node(number).store(), table, done));
        cluster.run_ticks(40);
        assert!(counted.result_now().unwrap().applied);
        let owners = cluster.owners(COUNTER);
        assert_eq!(holders(&mut cluster, index, number, COUNTER), owners, "conditional write {number}");
    }
    cluster.crash(4);
    cluster.run_ticks(DETECTION_TICKS);
    (100..140).for_each(|number| write_number(&mut cluster, 1 + number % 3, table, number));
    cluster.start(4);
    cluster.run_ticks(RECOVERY_TICKS);
    for number in 100..140 {
        let owners = cluster.owners(&key(number));
        assert_eq!(holders(&mut cluster, index, number, &key(number)), owners, "after a hint");
    }
}

#[test]
fn an_index_is_ready_when_each_owner_has_added_the_entries_of_its_rows() {
    let (mut cluster, table) = Cluster::with_table(2, 3, 2);
    (0..50).for_each(|number| write_number(&mut cluster, 1 + number % 3, table, number));
    let index = cluster.create_index();
    write_number(&mut cluster, 1, table, 50);
    assert!(holders(&mut cluster, index, 0, &key(0)).is_empty());
    cluster.crash(3);
    cluster.run_ticks(DETECTION_TICKS);
    assert!(!build(&mut cluster, 1, index) && !build(&mut cluster, 2, index));
    cluster.start(3);
    cluster.run_ticks(RECOVERY_TICKS);
    assert!(build(&mut cluster, 3, index));
    for number in 0..=50 {
        let owners = cluster.owners(&key(number));
        assert_eq!(holders(&mut cluster, index, number, &key(number)), owners, "number {number}");
    }
}

/// Acceptors have the write on disk before the index exists, but apply it only after the index was built.
#[test]
#[ignore = "cargo xtask test --more"]
fn an_interrupted_conditional_write_that_is_older_than_the_index_gets_an_entry() {
    let mut completed = 0;
    for steps in 0..16 {
        let (mut cluster, table) = Cluster::with_table(steps, 3, 3);
        let (done, _interrupted) = completion();
        power_cut::count(cluster.node(2).store(), table, done);
        (0..steps).for_each(|step| _ = cluster.step([2, 1, 3][step as usize % 3], true));
        cluster.crash(2);
        cluster.run_ticks(DETECTION_TICKS);
        let index = cluster.create_index();
        assert!(!build(&mut cluster, 1, index) && !build(&mut cluster, 3, index));
        cluster.start(2);
        cluster.run_ticks(RECOVERY_TICKS);
        assert!(build(&mut cluster, 2, index));

        // A serial read completes the interrupted write.
        let read = power_cut::whole_partition(table, Bytes::from_static(COUNTER), Consistency::Serial);
        let (done, answer) = completion();
        let store = cluster.node(3).store().clone();
        store.tables.read(permit(&store, Action::Read, Resource::Table(table)), read, done);
        cluster.run_ticks(45);
        if power_cut::count_of(&answer.result_now().unwrap()) == 1 {
            assert_eq!(holders(&mut cluster, index, 1, COUNTER), [1, 2, 3], "after {steps} steps");
            completed += 1;
        }
    }
    assert!(completed > 0);
}

/// Otherwise, it would write rows without entries until it has received the catalog again.
#[test]
fn a_node_that_has_built_an_index_still_knows_it_after_a_crash() {
    let (mut cluster, _) = Cluster::with_table(3, 3, 3);
    let index = cluster.create_index();
    build(&mut cluster, 3, index);
    cluster.crash(3);
    cluster.cut(3, true);
    cluster.start(3);
    cluster.run_ticks(5);
    assert_eq!(known_index(&mut cluster, 3).map(|index| index.id), Some(index));
}

#[test]
fn a_value_that_an_index_cannot_contain_is_rejected_before_anything_is_written() {
    let (mut cluster, table) = Cluster::with_table(4, 4, 1);
    cluster.create_index();
    let value = Bytes::from(vec![7; ValueIndex::MAX_VALUE_BYTES + 1]);
    let cells = vec![(ColumnId(2), Cell::live(1, value))];
    let changes = vec![PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() }];
    let mutation = Mutation { table, key: key(0), changes };
    for id in 1..=4 {
        let store = cluster.node(id).store().clone();
        let (done, answer) = completion();
        let write = WriteRequest { mutation: mutation.clone(), consistency: Consistency::One };
        store.tables.write(permit(&store, Action::Write, Resource::Table(table)), write, done);
        cluster.run_until_idle();
        assert_eq!(answer.result_now(), Err(Error::invalid("the value is too long for an index")));
    }
    for id in 1..=4 {
        let stored = cluster.node(id).stored_rows(table, key(0), NOW_SECONDS).unwrap();
        assert!(stored.partitions.is_empty());
    }
}

#[test]
fn an_entry_is_removed_from_all_nodes() {
    let (mut cluster, table) = Cluster::with_table(5, 4, 2);
    let index = cluster.create_index();
    for number in 0..4 {
        write_number(&mut cluster, 1, table, number);
        assert_eq!(holders(&mut cluster, index, number, &key(number)).len(), 2);
        let removal = PartitionChange::Row {
            clustering: ValueIndex::entry_key(&key(number), &key(number), &[]),
            cells: vec![(ColumnId::ROW_MARKER, Cell::tombstone(1))],
            elements: Vec::new(),
        };
        let mutation = Mutation { table: index, key: ValueIndex::partition(), changes: vec![removal] };
        let store = cluster.node(1 + number).store().clone();
        let (done, answer) = completion();
        let write = WriteRequest { mutation, consistency: Consistency::One };
        store.tables.write(permit(&store, Action::Write, Resource::Table(index)), write, done);
        cluster.run_until_idle();
        answer.result_now().unwrap();
        assert!(holders(&mut cluster, index, number, &key(number)).is_empty());
    }
}
