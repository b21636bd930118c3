//! Tests what happens to rows when a node is removed that is not gone: it hands over what only it has, and reads of rows
//! that have no copy left fail.

use std::time::Duration;

use api::{Consistency, NodeState, TableAlteration};
use catalog::{CatalogCommand, CommandProposer, ring_change::RingStep};
use core_types::{Cell, Mutation, PartitionChange};
use multi_raft::settings::InjectedBug;

use super::{
    table_setup::{DETECTION_TICKS, key},
    tables_injected_bugs::must_find,
    tables_paxos::begin_creation,
    tables_purge::purge,
    tables_read::finds,
    tables_repair::stored,
    tables_ring::{ring, run_until_owned_by, settings, start},
    tables_write::{ANSWER_TICKS, holders, row, write},
    *,
};
use crate::Handover;

/// Writes a row or deletes its partition through the node `id`, with a timestamp of this node.
fn change_now(
    cluster: &mut Cluster,
    id: u64,
    (table, number): (TableId, u64),
    level: Consistency,
    deletes: bool,
) {
    let timestamp = cluster.node(id).store().tables.next_timestamp();
    let cells = vec![(ColumnId(2), Cell::live(timestamp, key(number)))];
    let change = match deletes {
        true => PartitionChange::delete_partition(timestamp),
        false => PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() },
    };
    let mutation = Mutation { table, key: key(number), changes: vec![change] };
    assert_eq!(write(cluster, id, mutation, level), Ok(()), "row {number}");
}

/// Lets the node `from` send all its pages to the node `to`. Returns the number of partitions that have changed.
fn hand_over(cluster: &mut Cluster, from: u64, to: u64) -> Result<u64, String> {
    let core = &cluster.node(from).node_core;
    let (mut handover, mut changed) = (Handover::new(core.context.tables.clone(), core.identity), 0);
    while let Some(page) = handover.next_page().unwrap() {
        for request in page.requests {
            let (done, response) = completion();
            let respond = move |response| done.complete(Ok(response));
            let core = &cluster.node(to).node_core;
            repair::handover::receive(&core.context.tables, &core.tables, request.into(), respond);
            cluster.run_until_idle();
            changed += Handover::decode_response(&response.result_now().unwrap())?;
        }
    }
    Ok(changed)
}

#[test]
fn a_replaced_node_hands_over_the_writes_that_it_has_acknowledged_alone() {
    for restarts in [false, true] {
        let (mut cluster, table) = start(4, 3, 3, settings());
        (0..20).for_each(|number| change_now(&mut cluster, 1, (table, number), Consistency::All, false));
        cluster.cut(3, true);
        cluster.run_ticks(DETECTION_TICKS);
        (20..40).for_each(|number| change_now(&mut cluster, 3, (table, number), Consistency::One, false));
        change_now(&mut cluster, 3, (table, 0), Consistency::One, true);
        assert!(hand_over(&mut cluster, 3, 1).unwrap_err().contains("was not removed"));

        cluster.node(1).admit(NodeId(4), Some(NodeId(3)));
        run_until_owned_by(&mut cluster, &[1, 2, 4]);
        for number in [1, 20] {
            change_now(&mut cluster, 1, (table, number), Consistency::All, true);
        }
        if restarts {
            cluster.crash(3);
            cluster.start(3);
        }
        assert_eq!(hand_over(&mut cluster, 3, 2), Ok(20), "19 rows and a deletion are new");
        assert_eq!(hand_over(&mut cluster, 3, 4), Ok(0));
        cluster.crash(3);
        for number in 0..40 {
            let expected = if [0, 1, 20].contains(&number) { Vec::new() } else { vec![1, 2, 4] };
            assert_eq!(holders(&mut cluster, table, number), expected, "row {number}");
        }
    }
}

/// A row is deleted and purged after node 3 was removed. Then this node returns.
fn removed_node_has_a_purged_row(injected_bug: Option<InjectedBug>) -> bool {
    let repair = RepairSettings { interval: Duration::from_secs(4), ..settings().repair };
    let row_age_max = Duration::from_secs(2);
    let (mut cluster, table) = start(3, 3, 3, Settings { injected_bug, repair, row_age_max, ..settings() });
    let alteration = TableAlteration::SetOptions([("gc_grace_seconds".to_owned(), "20".to_owned())].into());
    cluster.change_schema(SchemaChange::AlterTable { keyspace: "s".into(), name: "t".into(), alteration });
    change_now(&mut cluster, 1, (table, 7), Consistency::All, false);
    cluster.cut(3, true);
    cluster.node(1).set_node_state(NodeId(3), NodeState::Removed);
    run_until_owned_by(&mut cluster, &[1, 2]);
    let cells = vec![(ColumnId(2), Cell::tombstone(cluster.node(1).store().tables.next_timestamp()))];
    let changes = vec![PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() }];
    assert_eq!(write(&mut cluster, 1, Mutation { changes, ..row(table, 7) }, Consistency::Quorum), Ok(()));
    purge(&mut cluster);
    assert!(stored(&mut cluster, 1, table).is_empty(), "the deletion is purged");
    hand_over(&mut cluster, 3, 1).unwrap();
    finds(&mut cluster, 1, table, 7, Consistency::Quorum).unwrap()
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_removed_node_does_not_bring_back_what_was_deleted() {
    must_find(&[InjectedBug::OldRowsHandedOver], removed_node_has_a_purged_row);
}

#[test]
fn reads_of_rows_without_a_copy_fail_until_the_loss_is_accepted() {
    let (mut cluster, table) = start(2, 2, 1, settings());
    let [kept, lost] =
        [1, 2].map(|id| (0..100).find(|number| cluster.owners(&key(*number)) == [id]).unwrap());
    for number in [kept, lost] {
        assert_eq!(write(&mut cluster, 1, row(table, number), Consistency::One), Ok(()));
    }
    cluster.crash(2);
    cluster.node(1).set_node_state(NodeId(2), NodeState::Removed);
    run_until_owned_by(&mut cluster, &[1]);
    cluster.crash(1);
    cluster.start(1);
    cluster.run_ticks(DETECTION_TICKS);

    let read = |cluster: &mut Cluster, number, level| {
        finds(cluster, 1, table, number, level).map_err(|error| error.kind)
    };
    for level in [Consistency::One, Consistency::Serial] {
        assert_eq!(read(&mut cluster, lost, level), Err(ErrorKind::Corrupt));
    }
    assert_eq!(read(&mut cluster, kept, Consistency::One), Ok(true));
    let created = begin_creation(&mut cluster, 1, table, lost, (Consistency::Serial, Consistency::One));
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(created.result_now().map(drop).map_err(|error| error.kind), Err(ErrorKind::Corrupt));

    let keyspace = cluster.node(1).store().catalog.schema().keyspaces["s"].id;
    let accept = CatalogCommand::StepRing {
        keyspace,
        version: ring(&mut cluster).version,
        step: RingStep::AcceptLoss,
    };
    cluster.node(1).node_core.catalog.propose_command(&accept, completion().0);
    cluster.run_ticks(2);
    assert_eq!(read(&mut cluster, lost, Consistency::One), Ok(false));
}
