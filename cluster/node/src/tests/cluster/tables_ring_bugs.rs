//! Injects bugs into the steps by which rows move to other nodes, and checks that a scenario finds each of them.
//! Without the bug, the same scenario loses nothing, and brings back nothing that was deleted.

use api::{ChangeStage, Consistency, NodeState};
use core_types::Lsn;
use multi_raft::settings::InjectedBug;

use super::{
    table_setup::{DETECTION_TICKS, key},
    tables_injected_bugs::must_find,
    tables_paxos::begin_creation,
    tables_purge::{deletion, end_grace, purge},
    tables_read::finds,
    tables_repair::stored,
    tables_ring::{ring, run_until, run_until_owned_by, set_factor, settings, start},
    tables_ring_reads::has_unfinished_write,
    tables_write::{ANSWER_TICKS, begin_write, outcome, row, write},
    *,
};

/// Maximum number of ticks for which a node may pause. Its clock stands still, and nodes exchange no rows if their
/// clocks differ by more than ten seconds.
const PAUSE_TICKS_MAX: u32 = 190;

/// Creates a cluster in which nodes 1 and 2 share the rows of a table. Node 3 stores none, and learns of no changes
/// from now on, because it cannot reach node 1. Also returns the number of a partition that node 2 stores.
fn start_with_outdated_node(injected_bug: Option<InjectedBug>) -> (Cluster, TableId, u64) {
    let mut settings = Settings { injected_bug, log_retained_bytes: 1 << 20, ..settings() };
    // Otherwise, the catalog would soon be in files in any case.
    settings.tree.memtable_bytes = 1 << 20;
    let (mut cluster, table) = start(3, 2, 1, settings);
    let number = (0..100).find(|number| cluster.owners(&key(*number)) == [2]).unwrap();
    cluster.node(2).shared().tables.store.lsm().request_flush(Lsn(u64::MAX));
    cluster.disconnect(1, 3);
    cluster.run_ticks(DETECTION_TICKS);
    (cluster, table, number)
}

/// Returns whether node 1 has no row of a partition after it has become the only owner.
fn is_lost(cluster: &mut Cluster, table: TableId, number: u64) -> bool {
    run_until_owned_by(cluster, &[1]);
    !finds(cluster, 1, table, number, Consistency::Quorum).unwrap()
}

/// Node 1 has copied all rows of node 2 when they lose their connection. A client writes another row through node 2,
/// which dies soon afterwards.
fn row_is_written_without_its_new_owner(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table, number) = start_with_outdated_node(injected_bug);
    cluster.node(1).set_node_state(NodeId(2), NodeState::Decommissioning);
    run_until(&mut cluster, |ring| {
        let (copied, all) = ring.copied_ranges();
        ring.stage() == Some(ChangeStage::Copying) && copied == all
    });
    cluster.disconnect(1, 2);
    let written = begin_write(&mut cluster, 2, row(table, number), Consistency::Quorum);
    cluster.run_ticks(ANSWER_TICKS);
    let is_acknowledged = outcome(written).is_ok();
    cluster.crash(2);
    run_until(&mut cluster, |ring| ring.change.is_none());
    is_acknowledged && !finds(&mut cluster, 1, table, number, Consistency::Quorum).unwrap()
}

#[test]
fn new_owners_confirm_writes_before_they_have_all_rows() {
    must_find(&[InjectedBug::NewOwnersNotCounted], row_is_written_without_its_new_owner);
}

/// Node 3 does not know that node 1 owns all rows now. It asks node 2 for a row that was written since.
fn row_is_read_from_a_former_owner(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table, number) = start_with_outdated_node(injected_bug);
    cluster.node(1).set_node_state(NodeId(2), NodeState::Decommissioning);
    run_until_owned_by(&mut cluster, &[1]);
    assert_eq!(write(&mut cluster, 1, row(table, number), Consistency::Quorum), Ok(()));
    finds(&mut cluster, 3, table, number, Consistency::Quorum) == Ok(false)
}

#[test]
fn reads_of_an_outdated_node_are_rejected() {
    must_find(&[InjectedBug::OldRingAccepted], row_is_read_from_a_former_owner);
}

/// Node 2 has given its rows to node 1 when it loses power. Afterwards, only node 3 can reach it, which does not know
/// the new owner. A client writes a row through node 3.
fn row_is_written_to_a_restarted_owner(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table, number) = start_with_outdated_node(injected_bug);
    cluster.node(1).set_node_state(NodeId(2), NodeState::Decommissioning);
    run_until(&mut cluster, |ring| ring.stage() == Some(ChangeStage::Switching));
    cluster.crash(2);
    cluster.disconnect(1, 2);
    cluster.start(2);
    cluster.run_ticks(DETECTION_TICKS);
    let written = begin_write(&mut cluster, 3, row(table, number), Consistency::Quorum);
    cluster.run_ticks(ANSWER_TICKS);
    let is_acknowledged = outcome(written).is_ok();
    cluster.network.cut.lock().clear();
    is_lost(&mut cluster, table, number) && is_acknowledged
}

#[test]
fn old_owners_remember_in_a_crash_that_their_rows_were_copied() {
    must_find(&[InjectedBug::RingForgotten], row_is_written_to_a_restarted_owner);
}

/// Node 2 accepts a conditional write of node 3. Then node 3 pauses, and commits the write only after node 2 has given
/// its rows to node 1.
fn decree_is_committed_after_copying(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table, number) = start_with_outdated_node(injected_bug);
    let levels = (Consistency::Serial, Consistency::One);
    let created = begin_creation(&mut cluster, 3, table, number, levels);
    let is_accepted = (0..100).any(|_| {
        [3, 2].into_iter().for_each(|id| _ = cluster.step(id, true));
        has_unfinished_write(&mut cluster, 2, table, &key(number))
    });
    assert!(is_accepted);
    cluster.node(1).set_node_state(NodeId(2), NodeState::Decommissioning);
    let is_copied = (0..PAUSE_TICKS_MAX).any(|_| {
        while [1, 2].into_iter().fold(false, |progress, id| progress | cluster.step(id, true)) {}
        [1, 2].into_iter().for_each(|id| cluster.tick(id));
        ring(&mut cluster).stage() == Some(ChangeStage::Switching)
    });
    assert!(is_copied);
    cluster.run_ticks(ANSWER_TICKS);
    let is_acknowledged = created.result_now().is_ok_and(|outcome| outcome.applied);
    cluster.network.cut.lock().clear();
    is_lost(&mut cluster, table, number) && is_acknowledged
}

#[test]
fn conditional_writes_are_finished_before_their_rows_are_copied() {
    must_find(&[InjectedBug::DecreesNotSettled], decree_is_committed_after_copying);
}

/// A row is deleted and purged while only one of the two nodes owns it. Then the other one becomes an owner again.
fn former_owner_returns(injected_bug: Option<InjectedBug>) -> bool {
    let (mut cluster, table) = start(2, 2, 2, Settings { injected_bug, ..settings() });
    end_grace(&mut cluster);
    assert_eq!(write(&mut cluster, 1, row(table, 7), Consistency::All), Ok(()));
    set_factor(&mut cluster, 1);
    let owner = cluster.owners(&key(7))[0];
    assert_eq!(write(&mut cluster, 1, deletion(row(table, 7)), Consistency::All), Ok(()));
    purge(&mut cluster);
    assert!(stored(&mut cluster, owner, table).is_empty(), "the deletion is purged");
    set_factor(&mut cluster, 2);
    finds(&mut cluster, 1, table, 7, Consistency::All).unwrap()
}

#[test]
fn former_owners_remove_their_rows_before_they_get_others() {
    must_find(&[InjectedBug::FormerRowsKept], former_owner_returns);
}
