//! Tests reads and conditional writes while the owners of the rows change. The tests publish each stage of the change
//! themselves, so that nothing is copied in the background.

use std::time::Duration;

use api::{
    ChangeStage, Consistency, OwnerChange, ReadRequest, RingChange, RingRange, conformance::ValueIndex,
};
use core_types::MAX_TOKEN;
use tables::{
    paxos::{settle, unfinished_since},
    table_info::acceptor_table,
};

use super::{
    table_setup::write_number,
    tables_paxos::{Counter, ROUND_TICKS},
    tables_read::{all_rows, whole_table},
    tables_write::holders,
    *,
};
use crate::tests::power_cut::{COUNTER, NOW_SECONDS, whole_partition};

pub(super) const ALL: &[u64] = &[1, 2, 3];
/// Number of ticks after which the catalog of a new cluster does not change any more. Every change of the catalog would
/// replace the rings that the tests publish.
pub(super) const SETTLING_TICKS: u32 = 100;

/// Publishes the next version of a table's ring on these nodes. In this version, all rows move from the node `old` to
/// the node `new`. Without a stage, the move has ended.
pub(super) fn change_ring(
    cluster: &mut Cluster,
    nodes: &[u64],
    tables: &[TableId],
    (old, new): (u64, u64),
    stage: Option<ChangeStage>,
) {
    let (old, new) = (vec![NodeId(old)], vec![NodeId(new)]);
    let mut range = RingRange::new(MAX_TOKEN, new.clone());
    if let Some(stage) = stage {
        if stage != ChangeStage::Leaving {
            range.owners.extend(&old);
            range.owners.sort_unstable();
        }
        range.change = Some(OwnerChange { old, new, is_copied: false });
    }
    for id in nodes {
        let context = cluster.node(*id).shared();
        let mut infos = context.tables.all_tables();
        for table in tables {
            let info = Arc::make_mut(infos.get_mut(table).unwrap());
            let ring = Arc::make_mut(&mut info.ring);
            ring.version += 1;
            ring.ranges = vec![range.clone()];
            ring.change = stage.map(|stage| RingChange::new(stage, BTreeMap::new()));
            info.is_only_here = info.ring.has_only(NodeId(*id));
            info.has_replicas = stage.is_some();
            info.new_factors = stage.map(|_| info.factors.clone());
        }
        context.tables.publish_tables(context.tables.schema_epoch(), infos);
    }
}

/// Creates a cluster with a counter, which only node 1 stores.
fn counter_on_node_1(seed: u64, settings: Settings) -> Counter {
    let mut cluster = Cluster::registered(seed, 3, settings);
    let table = cluster.create_table(&[("replication_factor", "1")]);
    cluster.run_ticks(SETTLING_TICKS);
    change_ring(&mut cluster, ALL, &[table], (1, 1), None);
    Counter { cluster, table }
}

/// Returns how many rows a read finds at each node.
fn counts(cluster: &mut Cluster, read: &ReadRequest) -> Vec<usize> {
    ALL.iter().map(|id| all_rows(cluster, *id, read, 7).len()).collect()
}

/// The old owner has the first row, and the new one the second row.
#[test]
fn a_quorum_has_the_rows_of_the_old_and_of_the_new_owner() {
    let (mut cluster, table) = Cluster::with_table(1, 3, 1);
    let tables = [table, cluster.create_index()];
    for owner in [1, 2] {
        change_ring(&mut cluster, ALL, &tables, (owner, owner), None);
        write_number(&mut cluster, 3, table, owner);
        assert_eq!(holders(&mut cluster, table, owner), [owner]);
    }
    let entries = |consistency| whole_partition(tables[1], ValueIndex::partition(), consistency);
    for stage in [ChangeStage::Preparing, ChangeStage::Copying] {
        change_ring(&mut cluster, ALL, &tables, (1, 2), Some(stage));
        assert_eq!(counts(&mut cluster, &whole_table(table, Consistency::One)), [1; 3]);
        assert_eq!(counts(&mut cluster, &entries(Consistency::One)), [1; 3]);
        assert_eq!(counts(&mut cluster, &entries(Consistency::Quorum)), [2; 3]);
    }
    assert_eq!(counts(&mut cluster, &whole_table(table, Consistency::Quorum)), [2; 3]);
    for number in [1, 2] {
        assert_eq!(holders(&mut cluster, table, number), [1, 2], "the read sends each owner what it lacks");
    }

    write_number(&mut cluster, 3, table, 3);
    for stage in [Some(ChangeStage::Switching), Some(ChangeStage::Leaving), None] {
        change_ring(&mut cluster, ALL, &tables, (1, 2), stage);
        // The new owner is enough.
        cluster.cut(1, true);
        for level in [Consistency::One, Consistency::Quorum] {
            assert_eq!(all_rows(&mut cluster, 3, &whole_table(table, level), 7).len(), 3, "{stage:?}");
            assert_eq!(all_rows(&mut cluster, 3, &entries(level), 7).len(), 3, "{stage:?}");
        }
        cluster.cut(1, false);
    }
}

/// Rows are on their way for at most two seconds here. So at each increase, the previous one is old.
#[test]
fn a_counter_stays_exact_while_it_moves_to_another_owner() {
    let settings = Settings { row_age_max: Duration::from_secs(2), ..tiny() };
    let mut counter = counter_on_node_1(2, settings);
    let table = counter.table;
    assert_eq!(counter.increase(3), Ok(0));
    let stages = [ChangeStage::Preparing, ChangeStage::Copying, ChangeStage::Switching, ChangeStage::Leaving];
    for (before, stage) in (1..).zip(stages.map(Some).into_iter().chain([None])) {
        change_ring(&mut counter.cluster, ALL, &[table], (1, 2), stage);
        assert_eq!(counter.increase(1 + before % 3), Ok(before), "{stage:?}");
    }
    assert_eq!(counter.stored(2), 6);
}

/// Returns whether a node has accepted a conditional write to a partition that is not finished.
pub(super) fn has_unfinished_write(cluster: &mut Cluster, id: u64, table: TableId, key: &Bytes) -> bool {
    let page = cluster.node(id).stored_rows(acceptor_table(table), key.clone(), NOW_SECONDS).unwrap();
    page.partitions.iter().any(|partition| unfinished_since(partition).unwrap().is_some())
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_settled_partition_has_no_unfinished_write() {
    let mut unfinished = 0;
    for steps in 0..20 {
        let mut counter = counter_on_node_1(3, tiny());
        let table = counter.table;
        let (done, _answer) = completion();
        power_cut::count(counter.cluster.node(3).store(), table, done);
        (0..steps).for_each(|step| _ = counter.cluster.step([3, 1][step % 2], true));
        counter.cluster.crash(3);
        change_ring(&mut counter.cluster, &[1, 2], &[table], (1, 2), Some(ChangeStage::Copying));
        let key = Bytes::from_static(COUNTER);
        let was_unfinished = has_unfinished_write(&mut counter.cluster, 1, table, &key);
        unfinished += u32::from(was_unfinished);

        let (done, answer) = completion();
        settle(&counter.cluster.node(1).shared().tables, (table, key.clone()), Consistency::Serial, done);
        counter.cluster.run_ticks(ROUND_TICKS);
        assert_eq!(answer.result_now(), Ok(()), "{steps} steps");
        assert!(!has_unfinished_write(&mut counter.cluster, 1, table, &key), "{steps} steps");
        if was_unfinished {
            assert_eq!([1, 2].map(|id| counter.stored(id)), [1, 1], "{steps} steps");
        }
    }
    assert!(unfinished > 0, "the proposer never died at the right time");
}

/// The proposer is one step behind, so the acceptor would still accept the version of its ring.
#[test]
fn an_acceptor_rejects_a_partition_that_its_node_does_not_own_any_more() {
    let mut counter = counter_on_node_1(4, tiny());
    let table = counter.table;
    change_ring(&mut counter.cluster, &[1, 2], &[table], (2, 2), None);
    assert_eq!(counter.increase(3).map_err(|error| error.kind), Err(ErrorKind::Moved));
    assert_eq!(counter.stored(1), 0, "the node has already removed its rows");
}
