//! Tests how rows reach their new owners: large tables as files, and many small tables without a session for each.

use api::{ChangeStage, Column, ColumnKind, Consistency, NewTable, Ring, conformance::ValueIndex};
use core_types::{Cell, Mutation, PartitionChange};
use multi_raft::settings::InjectedBug;

use super::{
    table_setup::{DETECTION_TICKS, key},
    tables_injected_bugs::must_find,
    tables_repair::stored,
    tables_ring::{ring, run_until, run_until_owned_by, settings, start},
    tables_write::{holders, row, write},
    *,
};
use crate::tests::power_cut::NOW_SECONDS;

/// Number of rows in the wide partition, which needs several files.
const WIDE_ROWS: u64 = 150;

/// Returns settings with which all tables move as files. Memtables are so large that no other rows reach files.
fn with_files() -> Settings {
    let mut settings = Settings { log_retained_bytes: 1 << 20, ..settings() };
    settings.repair.file_load_bytes = 1;
    settings.tree.memtable_bytes = 1 << 20;
    settings
}

/// Returns a mutation that writes a row of the wide partition.
fn wide_row(table: TableId, number: u64) -> Mutation {
    let cells = vec![(ColumnId(2), Cell::live(5, key(number)))];
    let clustering = Bytes::copy_from_slice(&number.to_be_bytes());
    let changes = vec![PartitionChange::Row { clustering, cells, elements: Vec::new() }];
    Mutation { table, key: "wide".into(), changes }
}

/// Creates a cluster in which node 1 has the only copy of a table that should have two. The table has small partitions,
/// a wide one, and deletions of all kinds. Node 2 has not joined yet.
fn start_with_rows(settings: Settings) -> (Cluster, TableId) {
    let (mut cluster, table) = start(2, 1, 2, settings);
    let changing = |mutation, change| Mutation { changes: vec![change], ..mutation };
    let bound = |number: u64| Bytes::copy_from_slice(&number.to_be_bytes());
    let deletions = [
        changing(row(table, 0), PartitionChange::delete_partition(2)),
        changing(wide_row(table, 0), PartitionChange::delete_partition(3)),
        changing(wide_row(table, 0), PartitionChange::delete_rows(bound(20), Some(bound(30)), 9)),
    ];
    let rows = (0..20).map(|number| row(table, number));
    for mutation in rows.chain((0..WIDE_ROWS).map(|number| wide_row(table, number))).chain(deletions) {
        assert_eq!(write(&mut cluster, 1, mutation, Consistency::One), Ok(()));
    }
    (cluster, table)
}

/// Returns the number of rows in the files of a node.
fn rows_in_files(cluster: &mut Cluster, id: u64, table: TableId) -> u64 {
    cluster.node(id).shared().tables.store.rows_on_disk(table, NOW_SECONDS).0
}

/// Runs the nodes until node 2 has installed some files of the wide partition, but not all.
fn run_until_partly_loaded(cluster: &mut Cluster, table: TableId) {
    let is_partly_loaded = (0..4_000).any(|_| {
        cluster.run_ticks(1);
        let page = cluster.node(2).stored_rows(table, "wide".into(), NOW_SECONDS).unwrap();
        !page.partitions.is_empty()
    });
    assert!(is_partly_loaded && ring(cluster).stage() == Some(ChangeStage::Copying));
    assert!(rows_in_files(cluster, 2, table) < WIDE_ROWS - 10);
}

#[test]
fn a_new_owner_gets_rows_and_deletions_as_files() {
    let (mut cluster, table) = start_with_rows(with_files());
    cluster.admit(2..=2);
    run_until(&mut cluster, |ring| ring.stage() == Some(ChangeStage::Switching));
    assert!(ring(&mut cluster).change.as_ref().is_some_and(|change| change.copied_bytes > 20 * WIDE_ROWS));
    run_until_owned_by(&mut cluster, &[1, 2]);
    assert_eq!(rows_in_files(&mut cluster, 2, table), 19 + WIDE_ROWS - 10, "no row has passed a memtable");
    cluster.crash(2);
    cluster.start(2);
    assert_eq!(stored(&mut cluster, 2, table), stored(&mut cluster, 1, table));
}

#[test]
fn loading_continues_after_a_crash_of_either_node() {
    for victim in [1, 2] {
        let (mut cluster, table) = start_with_rows(with_files());
        cluster.admit(2..=2);
        run_until_partly_loaded(&mut cluster, table);
        cluster.crash(victim);
        cluster.run_ticks(2 * DETECTION_TICKS);
        cluster.start(victim);
        run_until_owned_by(&mut cluster, &[1, 2]);
        assert_eq!(
            stored(&mut cluster, 2, table),
            stored(&mut cluster, 1, table),
            "node {victim} has crashed"
        );
    }
}

#[test]
fn the_comparison_brings_what_the_source_of_the_files_lacks() {
    let (mut cluster, table) = start(4, 3, 3, with_files());
    for missing in 1..=3 {
        cluster.cut(missing, true);
        for number in missing * 100..missing * 100 + 10 {
            assert_eq!(write(&mut cluster, missing % 3 + 1, row(table, number), Consistency::Quorum), Ok(()));
        }
        cluster.cut(missing, false);
    }
    // The hints are lost.
    (1..=3).for_each(|id| cluster.crash(id));
    (1..=3).for_each(|id| cluster.start(id));
    cluster.run_ticks(DETECTION_TICKS);
    cluster.admit(4..=4);
    run_until(&mut cluster, |ring| ring.stage() == Some(ChangeStage::Switching));
    for number in [100, 200, 300].into_iter().flat_map(|first| first..first + 10) {
        let is_owner = cluster.owners(&key(number)).contains(&4);
        assert_eq!(holders(&mut cluster, table, number).contains(&4), is_owner, "row {number}");
    }
}

/// Returns the number of index entries on a node.
fn entries(cluster: &mut Cluster, id: u64, index: TableId) -> usize {
    let page = cluster.node(id).stored_rows(index, ValueIndex::partition(), NOW_SECONDS).unwrap();
    page.partitions.iter().map(|partition| partition.rows.len()).sum()
}

/// An index is created while node 2 is writing a file, and node 2 builds it at once. Returns whether the index lacks
/// entries for rows of this node.
fn index_is_built_during_a_load(injected_bug: Option<InjectedBug>) -> bool {
    let mut settings = Settings { injected_bug, ..with_files() };
    // A file then takes so many ticks that the index is built in between.
    settings.tree.file_bytes = 2_000;
    let (mut cluster, table) = start_with_rows(settings);
    cluster.admit(2..=2);
    run_until_partly_loaded(&mut cluster, table);
    // Node 1 pauses while node 2 has begun its next file.
    let has_open_file = |cluster: &mut Cluster| {
        let files = cluster.members[1].env.disk.list(crate::TREE_FOLDER).unwrap();
        let lsm = cluster.node(2).shared().tables.store.lsm();
        files.len() - 1 > lsm.trees().into_iter().map(|tree| lsm.tree_stats(tree).files).sum()
    };
    assert!((0..20).any(|_| {
        cluster.run_ticks(1);
        has_open_file(&mut cluster)
    }));
    let store = cluster.node(1).store().clone();
    let (keyspace, name, target) = ("s".to_owned(), "i".to_owned(), "a".to_owned());
    let create =
        SchemaChange::CreateIndex { keyspace, table: "t".to_owned(), name, target, options: [].into() };
    let permit_to_alter = permit(&store, Action::Alter, Resource::Cluster);
    store.catalog.change_schema(permit_to_alter, create, &store.catalog.schema(), completion().0);
    cluster.run_until_idle();
    let index = store.catalog.schema().table("s", "t").unwrap().indexes[0].id;
    let store = cluster.node(2).store().clone();
    store.tables.build_index(permit(&store, Action::Write, Resource::Table(index)), index, completion().0);
    cluster.run_until_idle();
    run_until_owned_by(&mut cluster, &[1, 2]);
    entries(&mut cluster, 2, index) < (19 + WIDE_ROWS - 10) as usize
}

#[test]
fn rows_in_files_get_the_entries_of_all_indexes() {
    must_find(&[InjectedBug::LateFileInstalled], index_is_built_during_a_load);
}

#[test]
fn a_hundred_empty_tables_take_no_longer_than_one() {
    let ticks_until_copied = |tables: u128| {
        let mut settings = settings();
        settings.tree.memtable_bytes = 1 << 20;
        let (mut cluster, _) = start(3, 1, 3, settings);
        for uuid in 2..=tables {
            let key = Column {
                id: ColumnId(0),
                name: "k".into(),
                kind: ColumnKind::PartitionKey,
                type_name: "blob".into(),
            };
            let (keyspace, name) = ("s".to_owned(), format!("t{uuid}"));
            let table = NewTable { keyspace, name, columns: vec![key], options: BTreeMap::new(), uuid };
            cluster.change_schema(SchemaChange::CreateTable(table));
        }
        cluster.admit(2..=3);
        let has_moved = |ring: &Ring| ring.change.is_none() && ring.regions.len() == 3;
        (0..4_000).position(|_| {
            cluster.run_ticks(1);
            has_moved(&ring(&mut cluster))
        })
    };
    let (one, hundred) = (ticks_until_copied(1).unwrap(), ticks_until_copied(100).unwrap());
    assert!(one < 100 && hundred < one + 20, "{one} and {hundred} ticks");
}
