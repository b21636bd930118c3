//! Tests checkpoints, ingestion of sorted entries, and staged trees.

use bytes::Bytes;
use core_types::{Cell, Lsn};
use runtime::Disk;

use super::{model::merge_operators, program::finish_work};
use crate::tree::{
    CheckpointFile, Compression, LsmStore, TreeError, TreeId, TreeSettings, WriteBatch, decode_cell,
    encode_cell,
};

const TREE: TreeId = TreeId(1);

fn settings() -> TreeSettings {
    TreeSettings { file_bytes: 4 << 10, compression: Compression::None, ..TreeSettings::default() }
}

fn open(disk: &Disk) -> LsmStore {
    LsmStore::open(disk.clone(), settings(), merge_operators()).unwrap()
}

fn cell(timestamp: i64) -> Bytes {
    encode_cell(&Cell::live(timestamp, Bytes::from(vec![7; 60])))
}

fn put(lsm: &LsmStore, lsn: u64, key: &str) {
    let mut batch = WriteBatch::new();
    batch.put(TREE, key.to_owned(), cell(lsn as i64));
    lsm.apply(Lsn(lsn), batch).unwrap();
}

fn keys(range: std::ops::Range<u64>, timestamp: i64) -> impl Iterator<Item = (Bytes, Bytes)> {
    range.map(move |n| (Bytes::from(format!("{n:05}")), cell(timestamp)))
}

fn timestamp(lsm: &LsmStore, key: &str) -> i64 {
    decode_cell(&lsm.get(TREE, key.as_bytes()).unwrap().unwrap()).unwrap().timestamp
}

/// Copies a checkpoint to a new disk, where the copy can be opened as an LSM store.
pub(super) fn disk_of_checkpoint(store: &LsmStore, disk: &Disk) -> Result<Disk, TreeError> {
    let copy = Disk::in_memory();
    copy.make_folder("tree")?;
    store.checkpoint(&mut |(CheckpointFile::Sst(name) | CheckpointFile::Manifest(name))| {
        copy.replace_atomically(name, &disk.read(name, 1 << 30)?)
    })?;
    Ok(copy)
}

#[test]
fn a_checkpoint_contains_what_is_flushed() {
    let disk = Disk::in_memory();
    let store = open(&disk);
    put(&store, 1, "a");
    store.request_flush(Lsn(1));
    finish_work(&store, None).unwrap();
    put(&store, 2, "in memory only");
    let copy = open(&disk_of_checkpoint(&store, &disk).unwrap());
    assert_eq!((copy.flushed_lsn(), copy.verify()), (Lsn(1), vec![]));
    assert_eq!(timestamp(&copy, "a"), 1);
    assert_eq!(copy.get(TREE, b"in memory only").unwrap(), None);

    disk.remove("tree/00000001.tree").unwrap();
    assert!(matches!(disk_of_checkpoint(&store, &disk), Err(TreeError::Corrupt(_))));
}

#[test]
fn each_change_of_the_manifest_changes_its_version() {
    let store = open(&Disk::in_memory());
    let mut versions = vec![store.checkpoint(&mut |_| Ok(())).unwrap()];
    put(&store, 1, "a");
    assert_eq!([store.manifest_version()], versions[..]);
    store.request_flush(Lsn(1));
    finish_work(&store, None).unwrap();
    versions.push(store.manifest_version());
    store.ingest(TREE, keys(0..50, 1)).unwrap();
    versions.push(store.manifest_version());
    store.drop_tree(TREE).unwrap();
    versions.push(store.manifest_version());
    assert!(versions.is_sorted_by(|earlier, later| earlier < later), "{versions:?}");
}

#[test]
fn ingested_entries_are_merged_with_earlier_and_later_writes() {
    let disk = Disk::in_memory();
    let store = open(&disk);
    put(&store, 1, "00010");
    put(&store, 2, "00500");
    store.ingest(TREE, keys(0..400, 2)).unwrap();
    put(&store, 4, "00011");
    let timestamps = |lsm: &LsmStore| ["00010", "00011", "00012", "00500"].map(|key| timestamp(lsm, key));
    assert_eq!(timestamps(&store), [2, 4, 2, 2]);
    assert_eq!(store.oldest_unflushed(|_| true), Some(Lsn(1)), "the other writes still need the WAL");
    drop(store);
    let store = open(&disk);
    for (lsn, key) in [(1, "00010"), (2, "00500"), (4, "00011")] {
        put(&store, lsn, key);
    }
    assert_eq!((timestamps(&store), store.verify()), ([2, 4, 2, 2], vec![]));
    store.request_flush(Lsn(4));
    store.request_full_compaction(TREE);
    finish_work(&store, None).unwrap();
    assert_eq!((timestamps(&store), store.tree_stats(TREE).entries), ([2, 4, 2, 2], 401));
}

#[test]
fn ingested_files_fill_the_levels_and_need_no_compaction() {
    let settings = TreeSettings { base_level_bytes: 16 << 10, ..settings() };
    let store = LsmStore::open(Disk::in_memory(), settings, merge_operators()).unwrap();
    (0..100).for_each(|nth| store.ingest(TREE, keys(nth * 50..nth * 50 + 50, 1)).unwrap());
    let debt = store.compaction_debt();
    assert_eq!((debt.level0_runs, debt.pending_compaction_bytes), (0, 0));
    assert_eq!((store.tree_stats(TREE).runs, count(&store, TREE)), (3, 5_000));
    // The same keys arrive again and again, until no level is left for them.
    (2..10).for_each(|timestamp| store.ingest(TREE, keys(0..50, timestamp)).unwrap());
    assert!(store.compaction_debt().level0_runs > 0);
    assert_eq!((timestamp(&store, "00010"), count(&store, TREE), store.verify()), (9, 5_000, vec![]));
}

#[test]
fn a_failed_ingestion_leaves_nothing_behind() {
    let (disk, sim) = Disk::simulated(1);
    let store = open(&disk);
    put(&store, 1, "00010");
    store.request_flush(Lsn(1));
    finish_work(&store, None).unwrap();
    let files = disk.list("tree").unwrap();
    let rejected = |outcome: Result<(), TreeError>| {
        let error = outcome.unwrap_err();
        assert_eq!(disk.list("tree").unwrap(), files, "{error}");
        assert_eq!(count(&store, TREE), 1, "{error}");
        error
    };
    let mut twice: Vec<_> = keys(0..100, 5).collect();
    twice.push(twice[99].clone());
    assert!(matches!(rejected(store.ingest(TREE, twice)), TreeError::InvalidValue(_)));
    let mut bad: Vec<_> = keys(0..100, 5).collect();
    bad[99].1 = Bytes::from_static(b"no cell");
    assert!(matches!(rejected(store.ingest(TREE, bad)), TreeError::InvalidValue(_)));
    let mut unconfirmed = store.begin_ingest(TREE);
    unconfirmed.add(b"00020", &cell(5)).unwrap();
    let outcome = unconfirmed.finish().unwrap().install(|| Err(TreeError::WouldBlock));
    assert_eq!(rejected(outcome), TreeError::WouldBlock);
    sim.inject(r#"full nth(1) create on "tree/*.tree""#.parse().unwrap());
    assert_eq!(rejected(store.ingest(TREE, keys(0..100, 5))), TreeError::DiskFull);
    store.ingest(TREE, keys(0..100, 5)).unwrap();
    assert_eq!((timestamp(&store, "00010"), store.verify()), (5, vec![]));
    assert!(store.remove_keys(TREE, vec![("00050".into(), None)], || true));
    assert!(matches!(store.ingest(TREE, keys(0..100, 6)), Err(TreeError::InvalidValue(_))));
    store.drop_tree(TREE).unwrap();
    store.ingest(TREE, keys(0..100, 5)).unwrap();
    assert_eq!(store.trees(), [], "all changes of a dropped tree are ignored");
    assert_eq!(disk.list("tree").unwrap(), ["MANIFEST"]);
}

/// Counts the keys of a tree that have a value.
fn count(lsm: &LsmStore, tree: TreeId) -> usize {
    lsm.scan(tree, "", None, false).unwrap().map(Result::unwrap).count()
}

const STAGED: TreeId = TreeId(2);

#[test]
fn a_staged_tree_appears_as_a_whole() {
    let disk = Disk::in_memory();
    let store = open(&disk);
    let mut stage = store.stage_tree(STAGED);
    // Writes and flushes of other trees do not affect the staged tree.
    for part in 0..4 {
        stage.add(keys(part * 100..(part + 1) * 100, 5)).unwrap();
        put(&store, part + 1, "other");
        store.request_flush(Lsn(part + 1));
        finish_work(&store, None).unwrap();
        assert_eq!((store.trees(), count(&store, STAGED)), (vec![TREE], 0));
    }
    let before = store.snapshot();
    stage.install().unwrap();
    assert_eq!((count(&store, STAGED), store.tree_applied_lsn(STAGED)), (400, Lsn(0)));
    // The staged tree is durable like any other tree, although it has no LSN in the WAL.
    drop(before);
    drop(store);
    let store = open(&disk);
    assert_eq!((count(&store, STAGED), store.verify()), (400, vec![]));
    let stats = store.tree_stats(STAGED);
    assert!(stats.files > 4 && stats.runs == 1, "{stats:?}");
    let mut batch = WriteBatch::new();
    batch.put(STAGED, "00007", cell(9));
    store.apply(Lsn(1), batch).unwrap();
    let value = store.get(STAGED, b"00007").unwrap().unwrap();
    assert_eq!(decode_cell(&value).unwrap().timestamp, 9);
}

#[test]
fn a_staged_tree_that_is_not_installed_leaves_nothing_behind() {
    let (disk, sim) = Disk::simulated(1);
    let store = open(&disk);
    let assert_empty = |case: &str| {
        assert_eq!(
            (disk.list("tree").unwrap(), store.trees()),
            (vec!["MANIFEST".to_owned()], vec![]),
            "{case}"
        );
    };
    let mut stage = store.stage_tree(STAGED);
    stage.add(keys(0..200, 5)).unwrap();
    assert!(disk.list("tree").unwrap().len() > 2);
    drop(stage);
    assert_empty("dropped before it was installed");
    let mut stage = store.stage_tree(STAGED);
    stage.add(keys(0..200, 5)).unwrap();
    assert!(matches!(stage.add(keys(199..200, 5)), Err(TreeError::InvalidValue(_))));
    drop(stage);
    assert_empty("keys that do not ascend");
    let mut stage = store.stage_tree(STAGED);
    stage.add(keys(0..200, 5)).unwrap();
    sim.inject("full nth(1) create on \"tree/MANIFEST*\"".parse().unwrap());
    assert_eq!(stage.install(), Err(TreeError::DiskFull));
    sim.clear_faults();
    assert_empty("no disk space for a manifest");
    let mut stage = store.stage_tree(STAGED);
    stage.add(keys(0..200, 5)).unwrap();
    stage.install().unwrap();
    let mut second = store.stage_tree(STAGED);
    second.add(keys(0..100, 6)).unwrap();
    assert!(matches!(second.install(), Err(TreeError::InvalidValue(_))), "a tree with this id exists");
    assert_eq!((count(&store, STAGED), store.verify()), (200, vec![]));
    store.drop_tree(STAGED).unwrap();
    assert!(
        matches!(store.stage_tree(STAGED).install(), Err(TreeError::InvalidValue(_))),
        "a tree with this id was dropped"
    );
    assert_empty("dropped");
    store.forget_dropped_tree(STAGED).unwrap();
    store.stage_tree(STAGED).install().unwrap();
    assert_eq!(store.trees(), [STAGED]);
}
