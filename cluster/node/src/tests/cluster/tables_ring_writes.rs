//! Tests writes while the owners of the rows change. The tests publish each stage of the change themselves, so that
//! nothing is copied in the background.

use std::time::Duration;

use api::{BatchRequest, ChangeStage, Consistency, NewTable};
use tables::replica_writes::{append_mutations, planned_schema, send_planned};

use super::{
    tables_ring_reads::{ALL, SETTLING_TICKS, change_ring},
    tables_write::{ANSWER_TICKS, begin_addition, counter, holders, outcome, row, write},
    *,
};

const STAGES: [ChangeStage; 4] =
    [ChangeStage::Preparing, ChangeStage::Copying, ChangeStage::Switching, ChangeStage::Leaving];
/// Number of ticks after which hinted rows were sent.
const HINT_TICKS: u32 = 40;
/// Number of ticks after which a node has looked for tables that need a repair session.
const REPAIR_TICKS: u32 = 450;

/// Returns the nodes that get a write in this stage, while its rows move from node 1 to node 2.
fn receivers(stage: Option<ChangeStage>) -> &'static [u64] {
    if matches!(stage, None | Some(ChangeStage::Leaving)) { &[2] } else { &[1, 2] }
}

#[test]
fn both_owners_get_a_write_until_the_old_one_leaves() {
    let (mut cluster, table) = Cluster::with_table(1, 3, 1);
    change_ring(&mut cluster, ALL, &[table], (1, 1), None);
    let mut number = 0;
    for stage in STAGES.map(Some).into_iter().chain([None]) {
        change_ring(&mut cluster, ALL, &[table], (1, 2), stage);
        for (id, level) in [(1, Consistency::One), (2, Consistency::Quorum), (3, Consistency::All)] {
            number += 1;
            assert_eq!(write(&mut cluster, id, row(table, number), level), Ok(()), "{stage:?}");
            assert_eq!(holders(&mut cluster, table, number), receivers(stage), "{stage:?}, node {id}");
        }
    }
}

#[test]
fn a_write_does_not_begin_if_one_of_the_two_owners_is_down() {
    for dead in [1, 2] {
        let (mut cluster, table) = Cluster::with_table(2, 3, 1);
        cluster.crash(dead);
        cluster.run_ticks(ANSWER_TICKS);
        let alive = cluster.alive();
        change_ring(&mut cluster, &alive, &[table], (1, 2), Some(ChangeStage::Copying));
        for id in alive {
            let outcome = write(&mut cluster, id, row(table, id), Consistency::One);
            assert_eq!(outcome, Err(ErrorKind::Unavailable { required: 1, alive: 0 }), "node {id}");
            assert_eq!(holders(&mut cluster, table, id), [0; 0], "node {id}");
        }
    }
}

/// Creates a cluster with two tables, whose rings the tests change independently, like those of two keyspaces.
fn with_two_tables(seed: u64) -> (Cluster, [TableId; 2]) {
    let (mut cluster, first) = Cluster::with_table(seed, 3, 1);
    let schema = cluster.node(1).store().catalog.schema();
    cluster.change_schema(SchemaChange::CreateTable(NewTable {
        keyspace: "s".to_owned(),
        name: "u".to_owned(),
        columns: schema.table("s", "t").unwrap().columns.clone(),
        options: BTreeMap::new(),
        uuid: 2,
    }));
    let second = cluster.node(1).store().catalog.schema().table("s", "u").unwrap().id;
    cluster.run_ticks(SETTLING_TICKS);
    let tables = [first, second];
    change_ring(&mut cluster, ALL, &tables, (1, 1), None);
    (cluster, tables)
}

/// Writes a row into both tables, with a logged batch. The client is connected to the node `id`.
fn write_batch(
    cluster: &mut Cluster,
    id: u64,
    tables: [TableId; 2],
    number: u64,
    consistency: Consistency,
) -> Result<(), ErrorKind> {
    let store = cluster.node(id).store();
    let permits = tables.map(|table| permit(store, Action::Write, Resource::Table(table)));
    let mutations = tables.map(|table| row(table, number)).into();
    let batch = BatchRequest { mutations, consistency, is_atomic: true };
    let answer = future_of(|done| store.tables.write_batch(permits.into(), batch, done));
    cluster.run_until_idle();
    outcome(answer)
}

#[test]
fn a_batch_may_write_to_tables_in_different_stages() {
    let (mut cluster, [first, second]) = with_two_tables(3);
    let mut number = 0;
    for stages in STAGES.windows(2) {
        change_ring(&mut cluster, ALL, &[first], (1, 2), Some(stages[1]));
        change_ring(&mut cluster, ALL, &[second], (1, 2), Some(stages[0]));
        for (id, level) in [(1, Consistency::One), (2, Consistency::Quorum), (3, Consistency::All)] {
            number += 1;
            assert_eq!(write_batch(&mut cluster, id, [first, second], number, level), Ok(()), "{stages:?}");
            for (table, stage) in [(first, stages[1]), (second, stages[0])] {
                let holders = holders(&mut cluster, table, number);
                assert_eq!(holders, receivers(Some(stage)), "{stages:?}, node {id}");
            }
        }
    }
    assert!(ALL.iter().all(|id| cluster.node(*id).unfinished_batch_parts().unwrap().is_empty()));
}

/// Otherwise, the batch would not be atomic: its sender has not logged it, because all rows had the same owners.
#[test]
fn a_forwarded_batch_is_rejected_if_its_rows_have_got_different_owners() {
    let (mut cluster, tables) = with_two_tables(7);
    assert_eq!(write_batch(&mut cluster, 3, tables, 1, Consistency::One), Ok(()));
    change_ring(&mut cluster, &[1, 2], &tables[..1], (1, 2), Some(ChangeStage::Preparing));
    assert_eq!(write_batch(&mut cluster, 3, tables, 2, Consistency::One), Err(ErrorKind::Moved));
    assert!(tables.iter().all(|table| holders(&mut cluster, *table, 2).is_empty()));
    change_ring(&mut cluster, &[3], &tables[..1], (1, 2), Some(ChangeStage::Preparing));
    assert_eq!(write_batch(&mut cluster, 3, tables, 2, Consistency::One), Ok(()));
    assert_eq!(tables.map(|table| holders(&mut cluster, table, 2)), [vec![1, 2], vec![1]]);
}

/// The second addition is written after the first one.
#[test]
fn an_addition_that_waits_while_the_ring_changes_twice_is_rejected() {
    for (changes, expected, sum) in [(0, Ok(()), 2), (1, Ok(()), 2), (2, Err(ErrorKind::Moved), 1)] {
        let (mut cluster, table) = Cluster::with_table(4, 3, 1);
        change_ring(&mut cluster, ALL, &[table], (1, 1), None);
        let [first, second] = [(); 2].map(|()| begin_addition(&mut cluster, 1, table, Consistency::One));
        (0..changes).for_each(|_| change_ring(&mut cluster, ALL, &[table], (1, 1), None));
        cluster.run_until_idle();
        assert_eq!((outcome(first), outcome(second)), (Ok(()), expected), "{changes} changes");
        assert_eq!(counter(&mut cluster, 1, table), sum, "{changes} changes");
    }
}

/// Sends a row from node 3 to node 1, which was chosen with this version of the ring.
fn send(cluster: &mut Cluster, table: TableId, number: u64, ring_version: u64) -> Result<(), ErrorKind> {
    let context = cluster.node(3).shared().tables.clone();
    let schema = planned_schema(&context, vec![(table, ring_version)], context.hybrid_now());
    let (done, answer) = completion();
    let done = move |stored: Result<(), Error>| done.complete(stored);
    send_planned(&context, NodeId(1), &[row(table, number)], &schema, Duration::from_secs(5), done);
    cluster.run_until_idle();
    outcome(answer)
}

#[test]
fn a_node_rejects_rows_if_its_ring_has_changed_twice_or_it_is_no_owner_any_more() {
    let (mut cluster, table) = Cluster::with_table(5, 3, 1);
    (0..3).for_each(|_| change_ring(&mut cluster, ALL, &[table], (1, 1), None));
    let current = cluster.node(1).shared().tables.table_info(table).unwrap().ring.version;
    assert_eq!(send(&mut cluster, table, 1, current), Ok(()));
    assert_eq!(send(&mut cluster, table, 2, current - 1), Ok(()));
    assert_eq!(send(&mut cluster, table, 3, current - 2), Err(ErrorKind::Moved));
    change_ring(&mut cluster, ALL, &[table], (1, 2), Some(ChangeStage::Leaving));
    assert_eq!(send(&mut cluster, table, 4, current), Ok(()), "the sender does not know the last stage yet");
    change_ring(&mut cluster, ALL, &[table], (1, 2), None);
    assert_eq!(send(&mut cluster, table, 5, current + 1), Err(ErrorKind::Moved));
    let stored = (1..=5).filter(|number| holders(&mut cluster, table, *number) == [1]);
    assert_eq!(stored.collect::<Vec<_>>(), [1, 2, 4]);
}

/// The owners may have deleted the rows since, and purged the deletion.
#[test]
fn a_former_owner_does_not_send_the_rows_that_others_have_missed() {
    for (stage, expected) in [(Some(ChangeStage::Switching), &[1, 3][..]), (None, &[1])] {
        let (mut cluster, table) = Cluster::with_table(6, 3, 1);
        cluster.run_ticks(SETTLING_TICKS);
        change_ring(&mut cluster, ALL, &[table], (1, 1), None);
        let core = &cluster.node(1).node_core;
        append_mutations(&core.context.tables, &core.log, vec![row(table, 7)], |stored| stored.unwrap());
        cluster.run_until_idle();
        change_ring(&mut cluster, ALL, &[table], (1, 3), stage);
        let context = cluster.node(1).shared().clone();
        tables::hint_delivery::add_hints(&context.tables, NodeId(3), &[row(table, 7)]);
        cluster.run_ticks(HINT_TICKS);
        assert_eq!(holders(&mut cluster, table, 7), expected, "{stage:?}");
        assert_eq!(context.tables.hints.counts(), (0, 0), "{stage:?}");
    }
}

/// A node that has left the cluster never returns. Hints for it would take memory for ever.
#[test]
fn nothing_is_remembered_for_a_node_that_owns_no_rows_any_more() {
    for needs_session in [false, true] {
        let (mut cluster, table) = Cluster::with_table(8, 3, 3);
        cluster.crash(3);
        cluster.run_ticks(SETTLING_TICKS);
        assert_eq!(write(&mut cluster, 1, row(table, 1), Consistency::Quorum), Ok(()));
        let context = cluster.node(1).shared().clone();
        if needs_session {
            context.tables.hints.add_repair(NodeId(3), table);
        }
        cluster.run_ticks(HINT_TICKS);
        assert_ne!(context.tables.hints.counts(), (0, 0), "node 3 may return");

        let mut infos = context.tables.all_tables();
        let info = Arc::make_mut(infos.get_mut(&table).unwrap());
        Arc::make_mut(&mut info.ring).regions.remove(&NodeId(3));
        context.tables.publish_tables(context.tables.schema_epoch(), infos);
        cluster.run_ticks(REPAIR_TICKS);
        assert_eq!(context.tables.hints.counts(), (0, 0), "{needs_session}");
    }
}
