//! Tests that the repair of damaged rows loses no write at `QUORUM`, brings back no deleted row, and keeps a last copy.

use api::Consistency;
use core_types::{Cell, PartitionChange};
use lsm::{TableStore, tree::Compression};
use multi_raft::settings::InjectedBug;

use super::{
    scrubber::REPAIR_TICKS,
    table_setup::{DETECTION_TICKS, key},
    tables_paxos::begin_creation,
    tables_read::finds,
    tables_repair::change,
    tables_ring::{run_until_owned_by, settings, start},
    tables_write::{holders, row, write},
    *,
};
use crate::{scrubber::service::ScrubRequest, tests::power_cut::NOW_SECONDS};

/// A row whose key can be found in the bytes of an SST.
const ROW: u64 = 0x1122_3344_5566_7788;
const OTHER_ROWS: u64 = 30;

/// Returns settings with which each flush makes an uncompressed SST that is not compacted.
fn without_compaction(injected_bug: Option<InjectedBug>) -> Settings {
    let mut settings = Settings { injected_bug, ..settings() };
    (settings.tree.level0_merge_runs, settings.tree.compression) = (32, Compression::None);
    settings
}

/// Starts three nodes that store a table with [`OTHER_ROWS`], and have compared it.
fn three_owners(injected_bug: Option<InjectedBug>) -> (Cluster, TableId) {
    let mut cluster = Cluster::registered(1, 3, without_compaction(injected_bug));
    let table = cluster.create_table(&[("replication_factor", "3")]);
    write_other_rows(&mut cluster, table);
    cluster.run_ticks(300);
    (cluster, table)
}

fn write_other_rows(cluster: &mut Cluster, table: TableId) {
    (0..OTHER_ROWS).for_each(|number| write(cluster, 1, row(table, number), Consistency::All).unwrap());
}

/// Writes [`ROW`] on one node, as if the others had missed the write.
fn put(cluster: &mut Cluster, id: u64, table: TableId, timestamp: i64) {
    let cells = vec![(ColumnId(2), Cell::live(timestamp, key(timestamp as u64)))];
    change(
        cluster,
        id,
        table,
        ROW,
        PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() },
    );
}

/// Returns the timestamp of [`ROW`] as a node stores it.
fn timestamp(cluster: &mut Cluster, id: u64, table: TableId) -> Result<Option<i64>, ErrorKind> {
    let page = cluster.node(id).stored_rows(table, key(ROW), NOW_SECONDS).map_err(|error| error.kind)?;
    Ok(page.partitions.first().map(|partition| partition.rows[0].cells[0].1.timestamp))
}

/// Flushes a node, and flips a bit in the newest change of [`ROW`]. Returns the file.
fn damage_row(cluster: &mut Cluster, id: u64, table: TableId) -> String {
    cluster.flush(id);
    let lsm = cluster.node(id).shared().tables.store.lsm().clone();
    let ssts =
        lsm.sst_ids().into_iter().filter(|sst| lsm.tree_of_sst(*sst) == Some(TableStore::table_tree(table)));
    let Member { env, sim, .. } = &cluster.members[id as usize - 1];
    let find = |file: String| {
        let at = env.disk.read(&file, 1 << 20).unwrap().windows(8).position(|bytes| bytes == key(ROW))?;
        Some((file, at as u64))
    };
    let (file, at) = ssts.map(lsm::tree::sst_name).filter_map(find).max().unwrap();
    sim.flip_bit(&file, at, 0).unwrap();
    file
}

/// Begins a check, and runs until the node has removed the damaged file.
fn run_until_removed(cluster: &mut Cluster, id: u64, file: &str) {
    cluster.begin_check();
    for tick in 0.. {
        if cluster.members[id as usize - 1].env.disk.open(file).is_err() {
            return;
        }
        assert!(tick < REPAIR_TICKS, "{:?}", cluster.node(id).damaged_files());
        cluster.tick_scrubbers();
    }
}

/// The other owners store nothing, as after they have purged the tombstone.
#[test]
fn a_row_whose_tombstone_is_damaged_does_not_return() {
    let (mut cluster, table) = three_owners(None);
    put(&mut cluster, 2, table, 1);
    cluster.flush(2);
    let cells = vec![(ColumnId(2), Cell::tombstone(2))];
    change(
        &mut cluster,
        2,
        table,
        ROW,
        PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() },
    );
    damage_row(&mut cluster, 2, table);
    assert_eq!(cluster.check_and_repair(), []);
    assert_eq!(holders(&mut cluster, table, ROW), [0; 0]);
    (0..OTHER_ROWS).for_each(|number| assert_eq!(holders(&mut cluster, table, number), [1, 2, 3]));
    assert_eq!(cluster.node(2).faulty_files(), [].into());
}

/// Returns what node 2 stores after its repair. Nodes 2 and 3 have acknowledged the write with the timestamp 2.
fn repair_write_at_quorum(injected_bug: Option<InjectedBug>, is_on_its_way: bool) -> Option<i64> {
    let (mut cluster, table) = three_owners(injected_bug);
    (1..=3).for_each(|id| put(&mut cluster, id, table, 1));
    put(&mut cluster, 2, table, 2);
    let file = damage_row(&mut cluster, 2, table);
    if is_on_its_way {
        run_until_removed(&mut cluster, 2, &file);
        (0..35).for_each(|_| cluster.tick_scrubbers());
    }
    put(&mut cluster, 3, table, 2);
    assert_eq!(cluster.check_and_repair(), []);
    timestamp(&mut cluster, 2, table).unwrap()
}

#[test]
fn a_repair_keeps_a_write_that_only_one_other_owner_has() {
    assert_eq!(repair_write_at_quorum(None, false), Some(2));
    assert_eq!(repair_write_at_quorum(Some(InjectedBug::DamagedRowsFromOneOwner), false), Some(1));
}

#[test]
fn a_repair_keeps_a_write_that_is_on_its_way() {
    assert_eq!(repair_write_at_quorum(None, true), Some(2));
    assert_eq!(repair_write_at_quorum(Some(InjectedBug::DamagedRowsCopiedEarly), true), Some(1));
}

#[test]
fn a_repair_keeps_a_conditional_write_that_only_this_node_has_committed() {
    let (mut cluster, table) = three_owners(None);
    let levels = (Consistency::Serial, Consistency::One);
    let _outcome = begin_creation(&mut cluster, 2, table, ROW, levels);
    while timestamp(&mut cluster, 2, table) == Ok(None) {
        cluster.step(1, true);
        cluster.step(3, true);
        // The first step of node 2 in which it learns of the acceptance also sends the commit.
        while cluster.step(2, true) {}
    }
    cluster.network.to.lock().clear();
    damage_row(&mut cluster, 2, table);
    assert_eq!([1, 3].map(|id| timestamp(&mut cluster, id, table)), [Ok(None); 2]);
    assert_eq!(cluster.check_and_repair(), []);
    assert_eq!(timestamp(&mut cluster, 2, table), Ok(Some(1)));
}

/// Returns the answers of node 2 while it repairs a row, and restarts in the middle.
fn answers_during_a_repair(injected_bug: Option<InjectedBug>) -> Vec<Result<Option<i64>, ErrorKind>> {
    let (mut cluster, table) = three_owners(injected_bug);
    (1..=3).for_each(|id| put(&mut cluster, id, table, 1));
    let file = damage_row(&mut cluster, 2, table);
    run_until_removed(&mut cluster, 2, &file);
    cluster.crash(2);
    // A restore point lacks this file too.
    cluster.members[1].env.disk.remove("SCRUB").unwrap();
    cluster.start(2);
    let mut answers = vec![timestamp(&mut cluster, 2, table)];
    while answers.last().unwrap().is_err() {
        assert!(answers.len() < 2 * REPAIR_TICKS as usize, "{:?}", cluster.node(2).damaged_files());
        cluster.tick_scrubbers();
        assert_ne!(cluster.node(2).damaged_files(), []);
        answers.push(timestamp(&mut cluster, 2, table));
    }
    answers.dedup();
    answers
}

#[test]
fn a_node_withholds_the_rows_that_it_repairs_also_after_a_restart() {
    assert_eq!(answers_during_a_repair(None), [Err(ErrorKind::Corrupt), Ok(Some(1))]);
    assert_eq!(answers_during_a_repair(Some(InjectedBug::WithheldRowsForgotten)), [Ok(None)]);
}

#[test]
fn a_repair_removes_nothing_while_an_owner_is_down_or_damaged_too() {
    let (mut cluster, table) = three_owners(None);
    (1..=3).for_each(|id| put(&mut cluster, id, table, 1));
    let file = damage_row(&mut cluster, 2, table);
    cluster.crash(3);
    cluster.run_ticks(DETECTION_TICKS);
    let obstacles = |cluster: &mut Cluster| {
        Vec::from_iter(cluster.check_and_repair().into_iter().map(|file| file.obstacle.unwrap()))
    };
    assert_eq!(obstacles(&mut cluster), ["the repair waits for node 3: start it"]);
    damage_row(&mut cluster, 1, table);
    cluster.start(3);
    cluster.run_ticks(DETECTION_TICKS);
    let both = obstacles(&mut cluster);
    assert!(
        both.len() == 2 && both.iter().all(|it| it.ends_with("`holdfast repair accept-loss s`")),
        "{both:?}"
    );
    assert_eq!(cluster.node(2).faulty_files(), [file].into());
    accept_loss(&mut cluster, table);
    assert_eq!(cluster.await_repairs(), []);
    assert_eq!(holders(&mut cluster, table, ROW), [1, 2, 3]);
}

fn accept_loss(cluster: &mut Cluster, table: TableId) {
    cluster.node(1).node_core.ask_scrubbers(&ScrubRequest::AcceptLoss(vec![table]), api::on_completion(drop));
    cluster.run_until_idle();
}

#[test]
fn the_only_copy_of_a_table_is_never_changed() {
    let mut cluster = Cluster::registered(1, 1, without_compaction(None));
    let table = cluster.create_table(&[("replication_factor", "1")]);
    put(&mut cluster, 1, table, 1);
    write_other_rows(&mut cluster, table);
    let file = damage_row(&mut cluster, 1, table);
    cluster.begin_check();
    accept_loss(&mut cluster, table);
    let [damaged] = &cluster.await_repairs()[..] else { panic!("one file is damaged") };
    assert!(damaged.obstacle.as_ref().unwrap().contains("`holdfast restore`"), "{damaged:?}");
    assert_eq!(cluster.node(1).faulty_files(), [file].into());
    let is_readable = |number: &u64| finds(&mut cluster, 1, table, *number, Consistency::One) == Ok(true);
    assert!((0..OTHER_ROWS).filter(is_readable).count() as u64 > OTHER_ROWS - 10);
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_replacement_that_meets_damage_ends_when_the_loss_is_accepted() {
    let (mut cluster, table) = start(4, 3, 3, without_compaction(None));
    write_other_rows(&mut cluster, table);
    (1..=3).for_each(|id| put(&mut cluster, id, table, 1));
    damage_row(&mut cluster, 2, table);
    cluster.crash(3);
    cluster.run_ticks(DETECTION_TICKS);
    cluster.node(1).admit(NodeId(4), Some(NodeId(3)));
    (0..200).for_each(|_| cluster.tick_scrubbers());
    let [damaged] = &cluster.await_repairs()[..] else { panic!("the copying has not reported the damage") };
    assert!(
        damaged.obstacle.as_ref().unwrap().starts_with("the copy of node 3 is damaged or gone"),
        "{damaged:?}"
    );
    accept_loss(&mut cluster, table);
    assert_eq!(cluster.await_repairs(), []);
    run_until_owned_by(&mut cluster, &[1, 2, 4]);
    (0..OTHER_ROWS)
        .chain([ROW])
        .for_each(|number| assert_eq!(holders(&mut cluster, table, number), [1, 2, 4]));
}
