//! Injects bugs that let a deleted row return, and checks that a scenario finds each of them. Without the bug, the row
//! stays deleted in the same scenario.
//!
//! Each scenario consists of several rare events in a certain order, so random simulations hardly ever find these bugs.

use std::{slice, time::Duration};

use api::Consistency;
use core_types::{Lsn, Mutation};
use multi_raft::settings::InjectedBug;
use tables::replica_writes::{append_mutations, send_mutations};

use super::{
    tables_purge::{deletion, end_grace, purge},
    tables_read::finds,
    tables_write::{row, write},
    *,
};

/// Number of the partition with the row that is deleted.
const ROW: u64 = 7;
/// Maximum age of rows from other nodes.
const ROW_AGE_MAX: Duration = Duration::from_secs(5);
/// Number of ticks after which rows from other nodes are too old, by more than a second. After the same time, the purge
/// floors of a repair session are in use.
const AGE_TICKS: u32 = 130;
/// Number of ticks after which a requested repair session has ended. Rows of this age are still accepted.
const SESSION_TICKS: u32 = 40;

/// Creates three nodes that all store the same table. After this function, they compare it only on request.
fn start(injected_bug: Option<InjectedBug>) -> (Cluster, TableId) {
    let settings = Settings {
        repair: RepairSettings { interval: Duration::from_secs(200), pause: Duration::ZERO, ..tiny().repair },
        row_age_max: ROW_AGE_MAX,
        injected_bug,
        ..tiny()
    };
    let mut cluster = Cluster::registered(1, 3, settings);
    let table = cluster.create_table(&[("replication_factor", "3")]);
    end_grace(&mut cluster);
    // The first sessions follow the creation of the table.
    cluster.run_ticks(AGE_TICKS);
    (cluster, table)
}

/// Requests a repair session, which node 1 begins within a few ticks.
fn request_session(cluster: &mut Cluster, table: TableId) {
    cluster.node(1).shared().tables.hints.add_repair(NodeId(2), table);
}

/// Works like [`Cluster::run_ticks`], but the node `stalled` cannot write its log.
fn run_without_log(cluster: &mut Cluster, stalled: u64, ticks: u32) {
    for _ in 0..ticks {
        while (1..=3).fold(false, |progress, id| progress | cluster.step(id, id != stalled)) {}
        (1..=3).for_each(|id| cluster.tick(id));
    }
}

/// Returns the deletion of the row, accepted from a client now.
fn new_deletion(cluster: &mut Cluster, table: TableId) -> Mutation {
    let mut deletion = deletion(row(table, ROW));
    cluster.node(1).shared().tables.date_deletions(slice::from_mut(&mut deletion));
    deletion
}

/// Appends a mutation to the log of a single node. The other owners miss it, and get no hints.
fn append(cluster: &mut Cluster, id: u64, mutation: &Mutation) {
    let core = &cluster.node(id).node_core;
    append_mutations(&core.context.tables, &core.log, vec![mutation.clone()], |stored| stored.unwrap());
}

/// Sends a mutation from one node to another. Returns the message, which does not arrive before [`deliver`] is called.
fn send(cluster: &mut Cluster, from: u64, to: u64, mutation: &Mutation) -> VecDeque<QueuedMessage> {
    let context = cluster.node(from).shared().tables.clone();
    send_mutations(&context, NodeId(to), slice::from_ref(mutation), ROW_AGE_MAX, |_| ());
    cluster.network.to.lock().remove(&NodeId(to)).unwrap()
}

/// Lets a message arrive that [`send`] has returned.
fn deliver(cluster: &Cluster, to: u64, message: VecDeque<QueuedMessage>) {
    cluster.network.to.lock().entry(NodeId(to)).or_default().extend(message);
}

/// Deletes the row on all nodes, and runs them until they have purged the deletion, if they may.
fn delete_and_purge(cluster: &mut Cluster, table: TableId) {
    assert_eq!(write(cluster, 1, deletion(row(table, ROW)), Consistency::All), Ok(()));
    cluster.run_ticks(AGE_TICKS);
    request_session(cluster, table);
    purge(cluster);
}

/// Returns whether a read of all owners finds the row when the purge floors of the last session are in use.
fn is_back(cluster: &mut Cluster, table: TableId) -> bool {
    cluster.run_ticks(AGE_TICKS);
    finds(cluster, 1, table, ROW, Consistency::All).unwrap()
}

/// Checks that the scenario finds each of these bugs. It must return `true` if a deleted row is back, or if another one
/// is lost.
pub(super) fn must_find(bugs: &[InjectedBug], scenario: fn(Option<InjectedBug>) -> bool) {
    assert!(!scenario(None), "a row is back or lost without a bug");
    for bug in bugs {
        assert!(scenario(Some(*bug)), "{bug:?} was not found");
    }
}

/// The row arrives at node 3 when all nodes have already purged its deletion.
fn row_arrives_after_the_purge(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table) = start(injected_bug);
    let message = send(&mut cluster, 1, 3, &row(table, ROW));
    delete_and_purge(&mut cluster, table);
    // A restart has the same effect, because purge floors are only in memory.
    cluster.node(3).shared().tables.purge_floors.retain_tables(|_| false);
    deliver(&cluster, 3, message);
    is_back(&mut cluster, table)
}

#[test]
fn rows_that_arrive_too_late_are_rejected() {
    must_find(&[InjectedBug::LateRowsStored, InjectedBug::AgeLimitedByFloor], row_arrives_after_the_purge);
}

/// A batch is finished when all nodes could already have purged a later deletion of its row.
fn batch_ends_after_the_purge(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table) = start(injected_bug);
    let accepted_at = cluster.node(1).shared().tables.hybrid_now();
    for id in 1..=3 {
        // Heartbeats of a node without rows of the table say that it has an unfinished batch.
        cluster.node(id).shared().tables.unfinished_batches.set(NodeId(9), Some(accepted_at));
    }
    delete_and_purge(&mut cluster, table);
    assert_eq!(write(&mut cluster, 1, row(table, ROW), Consistency::All), Ok(()));
    is_back(&mut cluster, table)
}

#[test]
fn unfinished_batches_hold_back_purging() {
    must_find(&[InjectedBug::UnfinishedBatchIgnored], batch_ends_after_the_purge);
}

/// Sends the row from node 3 to node 2, which lacks it. The row was deleted long ago, but node 3 learns this only now,
/// and node 2 not at all. Returns the message with the row.
fn send_deleted_row(cluster: &mut Cluster, table: TableId) -> VecDeque<QueuedMessage> {
    let deletion = new_deletion(cluster, table);
    append(cluster, 1, &deletion);
    append(cluster, 3, &row(table, ROW));
    cluster.run_ticks(AGE_TICKS);
    let message = send(cluster, 3, 2, &row(table, ROW));
    append(cluster, 3, &deletion);
    cluster.run_until_idle();
    message
}

/// The row arrives at node 2 just after the owners have compared their rows. At that time, none of them had live rows.
fn row_arrives_after_the_session(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table) = start(injected_bug);
    let message = send_deleted_row(&mut cluster, table);
    request_session(&mut cluster, table);
    cluster.run_ticks(SESSION_TICKS);
    deliver(&cluster, 2, message);
    is_back(&mut cluster, table)
}

#[test]
fn repair_sessions_compare_deletions_too() {
    must_find(&[InjectedBug::DeletionsNotCompared], row_arrives_after_the_session);
}

/// The row arrives at node 2 just after the owners have compared their rows. There, it waits for the log until the
/// deletion could be purged.
fn row_waits_during_the_purge(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table) = start(injected_bug);
    let message = send_deleted_row(&mut cluster, table);
    request_session(&mut cluster, table);
    cluster.run_ticks(SESSION_TICKS);
    deliver(&cluster, 2, message);
    // Only compactions purge, and they look for deletions every ten seconds.
    cluster.node(2).shared().tables.store.lsm().request_flush(Lsn(u64::MAX));
    run_without_log(&mut cluster, 2, 300);
    is_back(&mut cluster, table)
}

#[test]
fn purge_floors_wait_for_accepted_rows() {
    must_find(&[InjectedBug::FloorBeforeSync], row_waits_during_the_purge);
}

/// The deletion was accepted before the owners have compared their rows, but arrives at nodes 1 and 2 only afterwards.
/// Node 3 has sent it without storing it, like a node that loses power.
fn deletion_arrives_after_the_session(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table) = start(injected_bug);
    assert_eq!(write(&mut cluster, 1, row(table, ROW), Consistency::All), Ok(()));
    let deletion = new_deletion(&mut cluster, table);
    let messages = [1, 2].map(|id| (id, send(&mut cluster, 3, id, &deletion)));
    // Times of death are in seconds, so at least one second must pass.
    cluster.run_ticks(25);
    request_session(&mut cluster, table);
    cluster.run_ticks(SESSION_TICKS);
    messages.into_iter().for_each(|(id, message)| deliver(&cluster, id, message));
    is_back(&mut cluster, table)
}

#[test]
fn purge_floors_allow_for_deletions_on_their_way() {
    must_find(&[InjectedBug::FloorWithoutMargin], deletion_arrives_after_the_session);
}

/// Only node 3 has the deletion. It waits for the log of this node while the owners compare their rows.
fn deletion_waits_during_the_session(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table) = start(injected_bug);
    assert_eq!(write(&mut cluster, 1, row(table, ROW), Consistency::All), Ok(()));
    let deletion = new_deletion(&mut cluster, table);
    append(&mut cluster, 3, &deletion);
    run_without_log(&mut cluster, 3, AGE_TICKS);
    request_session(&mut cluster, table);
    run_without_log(&mut cluster, 3, SESSION_TICKS);
    is_back(&mut cluster, table)
}

#[test]
fn repair_sessions_wait_for_accepted_rows() {
    must_find(&[InjectedBug::SessionBeforeSync], deletion_waits_during_the_session);
}
