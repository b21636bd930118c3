//! Tests that the owners of a table purge its deletions, but only when these hide nothing any more.

use std::time::Duration;

use api::{Consistency, TableAlteration};
use core_types::{Cell, Hlc, Lsn, Mutation, PartitionChange};
use multi_raft::settings::InjectedBug;
use tables::replica_writes::{planned_schema, send_planned};

use super::{
    tables_paxos::Counter,
    tables_repair::{restart_all, stored},
    tables_write::{ANSWER_TICKS, holders, outcome, row, write},
    *,
};

/// Number of ticks after which deletions are purged that all owners have, with the settings of [`purge_soon`].
const PURGE_TICKS: u32 = 600;

/// Sets `gc_grace_seconds` to 0, so that only repair sessions decide how long deletions are kept.
pub(super) fn end_grace(cluster: &mut Cluster) {
    let options = [("gc_grace_seconds".to_owned(), "0".to_owned())].into();
    let alteration = TableAlteration::SetOptions(options);
    cluster.change_schema(SchemaChange::AlterTable { keyspace: "s".into(), name: "t".into(), alteration });
}

/// Lets the nodes purge deletions a few seconds after they have died, if a repair session allows it.
fn purge_soon(cluster: &mut Cluster) {
    end_grace(cluster);
    cluster.settings.repair.interval = Duration::from_secs(4);
    cluster.settings.repair.pause = Duration::ZERO;
    cluster.settings.row_age_max = Duration::from_secs(2);
    restart_all(cluster);
}

/// Runs the nodes until they have purged everything that they may purge. Memtables are written to files first, because
/// only compactions purge.
pub(super) fn purge(cluster: &mut Cluster) {
    for id in cluster.alive() {
        cluster.node(id).shared().tables.store.lsm().request_flush(Lsn(u64::MAX));
    }
    cluster.run_ticks(PURGE_TICKS);
    // A running node does so in a pause between writes.
    for id in cluster.alive() {
        cluster.node(id).shared().tables.store.lsm().compact_recent_runs();
    }
    cluster.run_ticks(PURGE_TICKS);
}

/// Returns a mutation that deletes the value of a row. Its timestamp is old, so only the time of its death matters.
pub(super) fn deletion(row: Mutation) -> Mutation {
    let cells = vec![(ColumnId(2), Cell::tombstone(2))];
    let change = PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
    Mutation { changes: vec![change], ..row }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn deletions_are_purged_as_soon_as_all_owners_have_them() {
    let (mut cluster, table) = Cluster::with_table(1, 3, 3);
    purge_soon(&mut cluster);
    for number in 0..5 {
        assert_eq!(write(&mut cluster, 1, row(table, number), Consistency::All), Ok(()));
    }
    cluster.crash(3);
    for number in 0..5 {
        assert_eq!(write(&mut cluster, 2, deletion(row(table, number)), Consistency::Quorum), Ok(()));
    }
    purge(&mut cluster);
    for id in 1..=2 {
        assert_eq!(stored(&mut cluster, id, table).len(), 5, "node {id} keeps what node 3 still needs");
    }
    let status = cluster.node(1).node_core.repairer.status().pop().unwrap();
    assert_eq!(status.absent, [NodeId(3)]);
    assert!(status.deletions >= 5, "{status:?}");
    cluster.start(3);
    cluster.run_ticks(PURGE_TICKS);
    purge(&mut cluster);
    for id in 1..=3 {
        assert!(stored(&mut cluster, id, table).is_empty(), "node {id}");
    }
    // The timestamp of this write is older than that of the purged deletion.
    assert_eq!(write(&mut cluster, 1, row(table, 0), Consistency::All), Ok(()));
    assert_eq!(holders(&mut cluster, table, 0), [1, 2, 3], "a new write is seen");
    let context = cluster.node(1).shared();
    assert!(context.tables.purged_before_seconds(table) > 7);
    context.tables.unfinished_batches.set(NodeId(9), Some(Hlc(7_500_000)));
    assert_eq!(context.tables.purged_before_seconds(table), 7, "the batch may still write older rows");
}

#[test]
fn nothing_is_purged_by_the_catalog_from_before_a_start() {
    let (mut cluster, table) = Cluster::with_table(3, 3, 1);
    drop(cluster.node(1).change_members(api::CATALOG_GROUP, Members::of((1..=3).map(NodeId))));
    cluster.run_ticks(ANSWER_TICKS);
    assert!(cluster.node(1).gc_horizon(table).is_some());
    (1..=3).for_each(|id| cluster.crash(id));
    cluster.start(1);
    cluster.run_ticks(ANSWER_TICKS);
    assert!(cluster.node(1).gc_horizon(table).is_none(), "the others may have raised `gc_grace_seconds`");
    cluster.start(2);
    cluster.run_ticks(4 * ANSWER_TICKS);
    assert!(cluster.node(1).gc_horizon(table).is_some());
}

/// The catalog may have added an owner that already has rows, and that the current owners do not know yet.
#[test]
fn purge_floors_rise_only_if_the_majority_of_the_catalog_confirms_the_owners() {
    let mut cluster = Cluster::founded(5, 3, tiny(), &[api::CATALOG_GROUP, TALLY_GROUP]);
    cluster.admit(2..=2);
    let table = cluster.create_table(&[("replication_factor", "2")]);
    purge_soon(&mut cluster);
    // Node 3 stores no rows, but the catalog has no majority without it.
    let members = Members { learners: [NodeId(2)].into(), ..Members::of([NodeId(1), NodeId(3)]) };
    drop(cluster.node(1).change_members(api::CATALOG_GROUP, members));
    let floor_later = |cluster: &mut Cluster| {
        cluster.run_ticks(PURGE_TICKS);
        let context = cluster.node(1).shared();
        context.tables.purge_floors.lowest(table, context.tables.table_info(table).unwrap().ring.version)
    };
    assert!(floor_later(&mut cluster) > Hlc(0));
    cluster.crash(3);
    let without_majority = floor_later(&mut cluster);
    assert_eq!(floor_later(&mut cluster), without_majority);
    cluster.start(3);
    assert!(floor_later(&mut cluster) > without_majority);
}

/// Rows that a session has not seen may still arrive for some time. Until then, deletions must hide them.
#[test]
fn purge_floors_rise_only_when_no_older_rows_can_arrive() {
    let (mut cluster, table) = Cluster::with_table(4, 3, 3);
    purge_soon(&mut cluster);
    let (mut floor, mut times_raised) = (0, 0);
    for _ in 0..PURGE_TICKS {
        cluster.run_ticks(1);
        let context = cluster.node(3).shared();
        let ring_version = context.tables.table_info(table).unwrap().ring.version;
        let (lowest, now) =
            (context.tables.purge_floors.lowest(table, ring_version).0, context.tables.hybrid_now().0);
        let row_age_max = context.settings.row_age_max.as_micros() as u64;
        // The clocks of the nodes differ by a few microseconds.
        assert!(lowest + 2 * row_age_max <= now + 1_000, "the floor is {lowest} at {now}");
        times_raised += u32::from(lowest > floor);
        floor = lowest;
    }
    assert!(times_raised > 1);
}

#[test]
fn rows_that_were_on_their_way_for_too_long_are_rejected() {
    let (mut cluster, table) = Cluster::with_table(2, 3, 3);
    for (number, age_seconds, expected) in [(1, 590, Ok(())), (2, 610, Err(ErrorKind::Busy))] {
        let context = cluster.node(1).shared().tables.clone();
        let accepted_at = Hlc(context.hybrid_now().0 - age_seconds * 1_000_000);
        let (done, answer) = completion();
        let done = move |outcome: Result<(), Error>| done.complete(outcome);
        let rows = [row(table, number)];
        let ring_version = context.table_info(table).unwrap().ring.version;
        let schema = planned_schema(&context, vec![(table, ring_version)], accepted_at);
        send_planned(&context, NodeId(3), &rows, &schema, Duration::from_secs(5), done);
        cluster.run_until_idle();
        assert_eq!(outcome(answer), expected);
        assert_eq!(holders(&mut cluster, table, number).len(), usize::from(expected.is_ok()));
    }
}

/// Deletes a counter that was increased to 2, and purges the deletion. Node 3 has missed the last commit before, and
/// takes part in the next round. Returns the value that this round finds.
fn count_after_purge(injected_bug: Option<InjectedBug>) -> u64 {
    let mut counter = Counter::new(3, 3, 3);
    counter.cluster.settings.injected_bug = injected_bug;
    purge_soon(&mut counter.cluster);
    assert_eq!(counter.increase(1), Ok(0));
    counter.cluster.cut(3, true);
    counter.cluster.run_ticks(60);
    assert_eq!(counter.increase(1), Ok(1));
    counter.cluster.cut(3, false);
    counter.cluster.run_ticks(PURGE_TICKS);
    assert_eq!(counter.stored(3), 2, "it has the row, but not the commit");

    let now = counter.cluster.node(1).shared().tables.hybrid_now().0 as i64;
    let cells = vec![(ColumnId(2), Cell::tombstone(now))];
    let change = PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
    let key = Bytes::from_static(power_cut::COUNTER);
    let deletion = Mutation { table: counter.table, key, changes: vec![change] };
    assert_eq!(write(&mut counter.cluster, 1, deletion, Consistency::All), Ok(()));
    counter.cluster.run_ticks(PURGE_TICKS);
    purge(&mut counter.cluster);
    for id in 1..=3 {
        assert!(stored(&mut counter.cluster, id, counter.table).is_empty(), "node {id}");
    }

    // Without node 2, the next round needs node 3.
    counter.cluster.crash(2);
    counter.cluster.run_ticks(60);
    let found = counter.increase(1).unwrap();
    assert_eq!([1, 3].map(|id| counter.stored(id)), [found + 1; 2]);
    found
}

/// An acceptor that has missed a commit gets it from the next proposer. Years may have passed in between.
#[test]
#[ignore = "cargo xtask test --more"]
fn an_old_conditional_write_does_not_bring_back_what_was_deleted() {
    assert_eq!(count_after_purge(None), 0);
    let found = count_after_purge(Some(InjectedBug::OldCommitRepeated));
    assert_eq!(found, 2, "the injected bug was not found");
}
