//! Tests the memory use of memtables: the estimate is accurate, and a key that is written repeatedly does not use more
//! and more memory.

use bytes::Bytes;
use core_types::{Cell, Lsn};
use runtime::Disk;

use super::model::{LATE, merge_operators};
use crate::{
    tests::allocator::held_bytes,
    tree::{
        LsmStore, TreeId, TreeSettings, WriteBatch, decode_cell, decode_overwrite, encode_cell,
        encode_overwrite,
    },
};

const TREE: TreeId = TreeId(1);

fn store() -> LsmStore {
    LsmStore::open(Disk::in_memory(), TreeSettings::default(), merge_operators()).unwrap()
}

fn apply(lsm: &LsmStore, fill: impl FnOnce(&mut WriteBatch)) {
    let mut batch = WriteBatch::new();
    fill(&mut batch);
    lsm.apply(Lsn(lsm.applied_lsn().0 + 1), batch).unwrap();
}

/// Fills a tree, and compares its estimated memory with the memory that the allocator has given out.
fn check(name: &str, changes: impl Iterator<Item = (Bytes, Option<usize>)>) {
    let store = store();
    apply(&store, |batch| batch.put(TREE, "", encode_cell(&Cell::tombstone(0))));
    let before = (held_bytes(), store.tree_stats(TREE).memtable_bytes as isize);
    for (nth, (key, bytes)) in changes.enumerate() {
        let timestamp = nth as i64;
        apply(&store, |batch| match bytes {
            Some(bytes) => {
                batch.put(TREE, key, encode_cell(&Cell::live(timestamp, Bytes::from(vec![7; bytes]))));
            }
            None => {
                let to = Bytes::from([&key[..], b"x"].concat());
                batch.delete_range(TREE, key, Some(to), timestamp);
            }
        });
    }
    let held = (held_bytes() - before.0) as f64;
    let estimated = (store.tree_stats(TREE).memtable_bytes as isize - before.1) as f64;
    assert_eq!(store.compaction_debt().memtable_bytes, store.tree_stats(TREE).memtable_bytes);
    drop(store);
    println!("{name}: {held} bytes allocated, the estimate is {:.2} of that", estimated / held);
    assert!(
        (0.75..1.25).contains(&(estimated / held)),
        "{name}: the estimate is {:.2} of the allocated memory",
        estimated / held
    );
}

/// Returns a key like that of a row: an evenly distributed token, and some more bytes.
fn key(n: u64) -> Bytes {
    let token = n.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes();
    Bytes::from([&token[..], format!("partition {n:06}").as_bytes()].concat())
}

#[test]
#[ignore = "cargo xtask test --more"]
fn estimated_memtable_memory_is_close_to_allocated_memory() {
    check("values of 8 bytes", (0..30_000).map(|n| (key(n), Some(8))));
    check("values of 100 bytes", (0..30_000).map(|n| (key(n), Some(100))));
    check("values of 1 KB", (0..10_000).map(|n| (key(n), Some(1000))));
    let ordered = |n: u64| Bytes::from(n.to_be_bytes().to_vec());
    check("keys in order", (0..30_000).map(|n| (ordered(n), Some(100))));
    check("keys written three times", (0..30_000).map(|n| (key(n % 10_000), Some(100))));
    check("deletions of ranges", (0..10_000).map(|n| (key(n), None)));
}

#[test]
fn a_key_that_is_written_repeatedly_uses_little_memory() {
    let store = store();
    let mut snapshot = None;
    for n in 0..20_000 {
        apply(&store, |batch| {
            let range = n % 2 == 0;
            if range {
                batch.delete_range(TREE, "a", Some("b".into()), n - 10);
            }
            batch.put(TREE, "hot", encode_cell(&Cell::live(n, Bytes::from(vec![7; 100]))));
        });
        if n == 10_000 {
            snapshot = Some(store.snapshot());
        }
    }
    let bytes = store.tree_stats(TREE).memtable_bytes;
    assert!(bytes < 10_000, "{bytes}");
    let timestamp = |value: Option<Bytes>| decode_cell(&value.unwrap()).unwrap().timestamp;
    assert_eq!(timestamp(snapshot.unwrap().get(TREE, b"hot").unwrap()), 10_000);
    assert_eq!(timestamp(store.get(TREE, b"hot").unwrap()), 19_999);
}

#[test]
fn a_write_frees_the_previous_hidden_value() {
    let store = store();
    let write = |lsm: &LsmStore, n: u8| {
        apply(lsm, |batch| {
            for key in 0..100u8 {
                batch.put(LATE, vec![key], encode_overwrite(Some(&[n; 100])));
            }
        });
        lsm.tree_stats(LATE).memtable_bytes
    };
    // The first value of each key stays in the arena of the memtable. The previous value of each key is kept too,
    // because readers may still use it.
    let steady = (0..3).map(|n| write(&store, n)).max().unwrap();
    let before = held_bytes();
    assert_eq!((write(&store, 3), write(&store, 4)), (steady, steady));
    let snapshot = store.snapshot();
    assert!(write(&store, 5) == steady && write(&store, 6) > steady);
    let read = |value: Option<Bytes>| decode_overwrite(value.unwrap()).unwrap().unwrap()[0];
    assert_eq!((read(snapshot.get(LATE, &[7]).unwrap()), read(store.get(LATE, &[7]).unwrap())), (4, 6));
    drop(snapshot);
    assert_eq!(write(&store, 7), steady, "the versions kept for the snapshot must be freed");
    // Only the empty lists that were allocated for these versions remain.
    assert!(held_bytes() - before < 20_000, "{}", held_bytes() - before);
}

#[test]
fn the_largest_memtable_is_frozen_when_all_together_exceed_the_limit() {
    let settings =
        TreeSettings { memtable_bytes: 8_000, all_memtables_bytes: 10_000, ..TreeSettings::default() };
    let lsm = LsmStore::open(Disk::in_memory(), settings, merge_operators()).unwrap();
    for n in 0..200u64 {
        // The second tree gets twice as much as the others.
        let trees = [1, 2, 2, 4];
        apply(&lsm, |batch| {
            let cell = encode_cell(&Cell::live(1, Bytes::from(vec![7; 100])));
            batch.put(TreeId(trees[(n % 4) as usize]), key(n), cell);
        });
        let debt = lsm.compaction_debt();
        assert!(debt.memtable_bytes - debt.frozen_bytes <= 10_000, "{debt:?}");
        if debt.frozen_bytes > 0 {
            assert!(lsm.tree_stats(TreeId(2)).frozen == 1 && lsm.tree_stats(TreeId(1)).frozen == 0);
            return;
        }
    }
    panic!("no memtable was frozen");
}
