//! Tests reads of tables that several nodes store.

use api::{Consistency, Page, ReadRequest, Selection, WriteRequest, conformance::ValueIndex};
use core_types::{Cell, Lsn, MAX_TOKEN, MIN_TOKEN, Mutation, PartitionChange, token_of};

use super::{
    table_setup::{DETECTION_TICKS, key, write_number},
    *,
};
use crate::tests::power_cut::{NOW_SECONDS, whole_partition};

/// Deletes the partition with a number through the node `id`, at the level ONE.
fn delete(cluster: &mut Cluster, id: u64, table: TableId, number: u64) {
    let changes = vec![PartitionChange::delete_partition(2)];
    apply(cluster, id, Mutation { table, key: key(number), changes });
}

/// Writes a mutation through the node `id`, at the level ONE.
fn apply(cluster: &mut Cluster, id: u64, mutation: Mutation) {
    let (done, answer) = completion();
    let store = cluster.node(id).store();
    let permit = permit(store, Action::Write, Resource::Table(mutation.table));
    store.tables.write(permit, WriteRequest { mutation, consistency: Consistency::One }, done);
    cluster.run_until_idle();
    answer.result_now().unwrap();
}

/// Returns a request for all rows of the table.
pub(super) fn whole_table(table: TableId, consistency: Consistency) -> ReadRequest {
    let selection = Selection::Tokens { first: MIN_TOKEN, last: MAX_TOKEN };
    ReadRequest { selection, ..whole_partition(table, Bytes::new(), consistency) }
}

fn begin_read(cluster: &mut Cluster, id: u64, read: ReadRequest) -> CompletionFuture<Page> {
    let store = cluster.node(id).store();
    let (done, answer) = completion();
    store.tables.read(permit(store, Action::Read, Resource::Table(read.table)), read, done);
    cluster.run_until_idle();
    answer
}

/// Begins to read the partition with a number.
fn begin_find(
    cluster: &mut Cluster,
    id: u64,
    table: TableId,
    number: u64,
    consistency: Consistency,
) -> CompletionFuture<Page> {
    begin_read(cluster, id, whole_partition(table, key(number), consistency))
}

/// Returns whether a read finds a number.
pub(super) fn finds(
    cluster: &mut Cluster,
    id: u64,
    table: TableId,
    number: u64,
    consistency: Consistency,
) -> Result<bool, Error> {
    let page = begin_find(cluster, id, table, number, consistency).result_now()?;
    Ok(!page.partitions.is_empty())
}

/// Changes the partition with a number through a node.
type Change = fn(&mut Cluster, u64, TableId, u64);

/// Only one node gets each change. The clocks stand still, so no hints are delivered.
#[test]
fn quorum_reads_repair_stale_replicas_and_never_go_back_in_time() {
    let (mut cluster, table) = Cluster::with_table(1, 3, 3);
    let changes: [(Change, bool); 2] = [(write_number, true), (delete, false)];
    for number in 0..12 {
        for (change, is_found) in changes {
            // A read asks the reader itself and the node with the next id.
            let writer = 1 + number % 3;
            let (next, previous) = (1 + writer % 3, 1 + (writer + 1) % 3);
            cluster.cut(writer, true);
            change(&mut cluster, writer, table, number);
            cluster.cut(writer, false);
            let found = finds(&mut cluster, next, table, number, Consistency::Quorum);
            assert_eq!(found, Ok(!is_found), "the writer was not asked");
            for reader in [previous, next, writer] {
                let found = finds(&mut cluster, reader, table, number, Consistency::Quorum);
                assert_eq!(found, Ok(is_found), "number {number}, reader {reader}");
            }
            for id in 1..=3 {
                let stored = cluster.node(id).stored_rows(table, key(number), NOW_SECONDS).unwrap();
                assert_eq!(!stored.partitions.is_empty(), is_found, "number {number}, node {id}");
            }
        }
    }
}

/// Reads all pages of at most `limit_rows` rows. Returns the partition keys and clustering keys of the rows.
pub(super) fn all_rows(
    cluster: &mut Cluster,
    id: u64,
    read: &ReadRequest,
    limit_rows: usize,
) -> Vec<(Bytes, Bytes)> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let read = ReadRequest { after, limit_rows, ..read.clone() };
        let page = begin_read(cluster, id, read).result_now().unwrap();
        let rows = page.partitions.into_iter().flat_map(|partition| {
            let key = partition.key;
            partition.rows.into_iter().map(move |row| (key.clone(), row.clustering))
        });
        let before = found.len();
        found.extend(rows);
        assert!(found.len() - before <= limit_rows);
        after = page.resume_from;
        if after.is_none() {
            return found;
        }
    }
}

#[test]
fn pages_continue_over_ranges_with_different_owners() {
    let (mut cluster, table) = Cluster::with_table(2, 5, 2);
    (0..40).for_each(|number| write_number(&mut cluster, 1 + number % 5, table, number));
    let mut rows: Vec<(Bytes, Bytes)> = (0..40).map(|number| (key(number), Bytes::new())).collect();
    rows.sort_by_key(|(key, _)| token_of(key));
    for id in 1..=5 {
        for (consistency, limit_rows) in [(Consistency::One, 3), (Consistency::Quorum, 7)] {
            let found = all_rows(&mut cluster, id, &whole_table(table, consistency), limit_rows);
            assert_eq!(found, rows, "node {id}, {consistency:?}");
        }
    }
}

/// Each entry is on one node, as if this node alone stored the indexed row.
#[test]
fn a_read_of_an_index_finds_the_entries_of_all_nodes() {
    let (mut cluster, _) = Cluster::with_table(5, 4, 1);
    let index = cluster.create_index();
    let entries = Bytes::from_static(b"entries");
    for number in 0..20_u8 {
        let cells = vec![(ColumnId(1), Cell::live(1, Bytes::new()))];
        let change = PartitionChange::Row { clustering: vec![number].into(), cells, elements: Vec::new() };
        let mutation = Mutation { table: index, key: entries.clone(), changes: vec![change] };
        let id = 1 + u64::from(number) % 4;
        cluster.cut(id, true);
        apply(&mut cluster, id, mutation);
        cluster.cut(id, false);
    }
    let read = whole_partition(index, entries.clone(), Consistency::One);
    let rows: Vec<(Bytes, Bytes)> =
        (0..20).map(|number: u8| (entries.clone(), vec![number].into())).collect();
    for id in 1..=4 {
        assert_eq!(all_rows(&mut cluster, id, &read, 3), rows, "node {id}");
    }
    cluster.crash(3);
    cluster.run_ticks(DETECTION_TICKS);
    let error = begin_read(&mut cluster, 1, read).result_now().unwrap_err();
    assert_eq!(error.kind, ErrorKind::Unavailable { required: 1, alive: 0 });
}

/// In the second cluster, no other node stores all the rows that node 2 stores.
#[test]
fn another_node_answers_if_the_data_of_the_reader_is_damaged() {
    const ROWS: u64 = 60;
    for (size, factor) in [(3, 3), (5, 2)] {
        let (mut cluster, table) = Cluster::with_table(6, size, factor);
        let index = cluster.create_index();
        (0..ROWS).for_each(|number| write_number(&mut cluster, 1, table, number));
        cluster.node(2).shared().tables.store.lsm().request_flush(Lsn(u64::MAX));
        cluster.run_until_idle();
        cluster.damage_state(2);
        let is_damaged = |number| cluster.node(2).stored_rows(table, key(number), NOW_SECONDS).is_err();
        assert!((0..ROWS).any(is_damaged), "node 2 can read all its rows");

        for number in 0..ROWS {
            assert_eq!(finds(&mut cluster, 2, table, number, Consistency::One), Ok(true), "number {number}");
        }
        let entries = whole_partition(index, ValueIndex::partition(), Consistency::One);
        for read in [whole_table(table, Consistency::One), entries] {
            assert_eq!(all_rows(&mut cluster, 2, &read, 7).len() as u64, ROWS, "{read:?}");
        }
        let has_reported = |id| !cluster.node(id).shared().damage.files().is_empty();
        assert_eq!([1, 2].map(has_reported), [false, true], "only the damaged node reports a failure");
    }
}

#[test]
fn a_dead_replica_is_replaced() {
    let (mut cluster, table) = Cluster::with_table(3, 3, 3);
    write_number(&mut cluster, 1, table, 7);
    cluster.crash(2);
    // Node 1 does not know yet that node 2 is dead.
    let waiting = begin_find(&mut cluster, 1, table, 7, Consistency::Quorum);
    let too_few = begin_find(&mut cluster, 1, table, 7, Consistency::All);
    cluster.run_ticks(DETECTION_TICKS);
    assert_eq!(waiting.result_now().unwrap().partitions.len(), 1);
    let timeout = ErrorKind::Uncertain { received: 2, required: 3 };
    assert_eq!(too_few.result_now().map_err(|error| error.kind), Err(timeout));
    assert_eq!(finds(&mut cluster, 1, table, 7, Consistency::Quorum), Ok(true));
    let unavailable = ErrorKind::Unavailable { required: 3, alive: 2 };
    let error = finds(&mut cluster, 1, table, 7, Consistency::All).unwrap_err();
    assert_eq!(error.kind, unavailable);
}

#[test]
fn every_node_can_read_rows_that_only_one_node_stores() {
    let (mut cluster, table) = Cluster::with_table(4, 4, 1);
    write_number(&mut cluster, 1, table, 7);
    let owners: Vec<u64> = (1..=4)
        .filter(|id| {
            let stored = cluster.node(*id).stored_rows(table, key(7), NOW_SECONDS).unwrap();
            !stored.partitions.is_empty()
        })
        .collect();
    assert_eq!(owners.len(), 1);
    for consistency in [Consistency::One, Consistency::LocalOne, Consistency::All] {
        assert!((1..=4).all(|id| finds(&mut cluster, id, table, 7, consistency) == Ok(true)));
    }
    let reader = 1 + owners[0] % 4;
    cluster.crash(owners[0]);
    cluster.run_ticks(DETECTION_TICKS);
    let error = finds(&mut cluster, reader, table, 7, Consistency::One).unwrap_err();
    assert_eq!(error.kind, ErrorKind::Unavailable { required: 1, alive: 0 });
}
