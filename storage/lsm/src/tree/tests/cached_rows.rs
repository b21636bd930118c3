//! Tests the row cache: writes and range deletions change cached values, in whichever order they arrive.

use bytes::Bytes;
use core_types::{Cell, Lsn, bloom_filter};
use runtime::Disk;

use super::{
    model::{LIST, merge_operators},
    program::finish_work,
};
use crate::tree::{LsmStore, TreeId, TreeSettings, WriteBatch, encode_cell, row_cache::RowCacheKey};

const TREE: TreeId = TreeId(1);
const KEY: &[u8] = b"key";

fn store() -> LsmStore {
    LsmStore::open(Disk::in_memory(), TreeSettings::default(), merge_operators()).unwrap()
}

fn apply(lsm: &LsmStore, change: impl FnOnce(&mut WriteBatch)) {
    let mut batch = WriteBatch::new();
    change(&mut batch);
    lsm.apply(Lsn(lsm.applied_lsn().0 + 1), batch).unwrap();
}

/// Returns the value of [`KEY`] from the row cache, without reading the tree.
fn cached(lsm: &LsmStore, tree: TreeId) -> Option<Bytes> {
    let (files, sequence) = (&lsm.inner.files, lsm.inner.snapshots.visible_sequence());
    let cache_key = RowCacheKey { tree, key: KEY, hash: bloom_filter::hash(KEY) };
    files.rows.get(&files.cache, &cache_key, sequence, 0)
}

/// Reads a value twice, after which the row cache must hold it.
fn read_until_cached(lsm: &LsmStore, tree: TreeId) {
    assert_eq!(cached(lsm, tree), None);
    let found = [lsm.get(tree, KEY).unwrap(), lsm.get(tree, KEY).unwrap()];
    assert!(found[0].is_some() && found[0] == found[1] && cached(lsm, tree) == found[0]);
}

fn cell(timestamp: i64) -> Bytes {
    encode_cell(&Cell::live(timestamp, Bytes::from_static(b"v")))
}

#[test]
fn a_write_updates_the_cached_value() {
    let store = store();
    apply(&store, |batch| batch.put(TREE, KEY, cell(10)));
    read_until_cached(&store, TREE);
    let before = store.snapshot();
    apply(&store, |batch| batch.put(TREE, KEY, cell(20)));
    apply(&store, |batch| batch.put(TREE, KEY, cell(15)));
    assert_eq!(cached(&store, TREE), Some(cell(20)));
    assert_eq!(store.get(TREE, KEY).unwrap(), Some(cell(20)));
    assert_eq!(
        before.get(TREE, KEY).unwrap(),
        Some(cell(10)),
        "a reader of an older snapshot does not use the cached value"
    );
    assert_eq!(
        cached(&store, TREE),
        Some(cell(20)),
        "a reader of an older snapshot does not cache its value"
    );
}

#[test]
fn a_removed_value_is_not_read_from_the_cache() {
    let store = store();
    apply(&store, |batch| batch.put(TREE, KEY, cell(10)));
    read_until_cached(&store, TREE);
    assert!(!store.remove_keys(TREE, vec![(Bytes::new(), None)], || false));
    assert!(!store.is_removing_keys(TREE) && store.get(TREE, KEY).unwrap().is_some());
    assert!(store.remove_keys(TREE, vec![(Bytes::new(), None)], || true));
    assert!(store.is_removing_keys(TREE));
    finish_work(&store, None).unwrap();
    assert!(!store.is_removing_keys(TREE) && store.get(TREE, KEY).unwrap().is_none());
    // The new value must not be merged with the cached one either.
    apply(&store, |batch| batch.put(TREE, KEY, cell(5)));
    assert_eq!(store.get(TREE, KEY).unwrap(), Some(cell(5)));
}

#[test]
fn a_range_deletion_hides_a_write_of_the_same_batch() {
    for deletes_first in [true, false] {
        let store = store();
        apply(&store, |batch| batch.put(TREE, KEY, cell(10)));
        read_until_cached(&store, TREE);
        apply(&store, |batch| {
            if deletes_first {
                batch.delete_range(TREE, "", None, 30);
            }
            batch.put(TREE, KEY, cell(20));
            if !deletes_first {
                batch.delete_range(TREE, "", None, 30);
            }
        });
        assert_eq!(store.get(TREE, KEY).unwrap(), None);
    }
}

#[test]
fn a_range_deletion_hides_older_items_that_are_written_after_it() {
    let store = store();
    apply(&store, |batch| batch.put(LIST, KEY, vec![40, 1]));
    apply(&store, |batch| batch.delete_range(LIST, "", None, 30));
    read_until_cached(&store, LIST);
    apply(&store, |batch| batch.put(LIST, KEY, vec![20, 2]));
    apply(&store, |batch| batch.put(LIST, KEY, vec![50, 3]));
    let expected = Some(Bytes::from_static(&[40, 1, 50, 3]));
    assert_eq!((cached(&store, LIST), store.get(LIST, KEY).unwrap()), (expected.clone(), expected));
}
