//! Compares one SST with a sorted map. The SST is read in every possible way and in both directions. The blocks are so
//! small that the B-tree has many levels, and some keys are 64 KiB long.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use core_types::{Cell, bloom_filter};
use proptest::prelude::*;
use runtime::Disk;

use crate::tree::{
    Compression, LastWriteWins, MergeOperator, ReadTier, TreeId, TreeSettings,
    cursor::{AccessMode, SstCursor},
    encode_cell,
    file_cache::FileCache,
    memtable::VersionList,
    range_tombstones::{DeletionTime, RangeTombstones},
    sst_builder::SstBuilder,
    sst_reader::{RangeTombstoneCursor, SstReader},
};

type Entries = BTreeMap<(Vec<u8>, Reverse<u64>), Bytes>;
type Deletion = (Vec<u8>, Option<Vec<u8>>, (u64, i64, u32));

/// Generates keys from few different letters. Most keys are short, and some have 64 KiB and differ only at their end.
fn key() -> impl Strategy<Value = Vec<u8>> {
    let tail = prop::collection::vec(0u8..3, 0..5);
    (tail, prop_oneof![20 => Just(0usize), 2 => 60usize..70, 1 => Just((64 << 10) - 10)]).prop_map(
        |(tail, same)| {
            let mut key = vec![1; same];
            key.extend(tail);
            key
        },
    )
}

fn value() -> impl Strategy<Value = Bytes> {
    (0i64..50, prop_oneof![5 => 0usize..20, 1 => Just(500)])
        .prop_map(|(timestamp, len)| encode_cell(&Cell::live(timestamp, Bytes::from(vec![7; len]))))
}

fn settings() -> impl Strategy<Value = TreeSettings> {
    let compression =
        prop_oneof![Just(Compression::None), Just(Compression::Lz4), Just(Compression::Zstd { level: 1 })];
    (64usize..300, compression, 0usize..20_000).prop_map(|(block_bytes, compression, cache_bytes)| {
        TreeSettings { block_bytes, compression, cache_bytes, ..TreeSettings::default() }
    })
}

fn file(settings: TreeSettings, entries: &Entries, range_tombstones: &RangeTombstones) -> Arc<SstReader> {
    let disk = Disk::in_memory();
    disk.make_folder("tree").unwrap();
    let files = Arc::new(FileCache::new(disk.clone(), settings.cache_bytes, 1));
    let merge_operator: Arc<dyn MergeOperator> = Arc::new(LastWriteWins { prefix_bytes: 1 });
    let mut builder = SstBuilder::create(&disk, &Arc::new(settings), &merge_operator, TreeId(1), 7).unwrap();
    for ((key, sequence), value) in entries {
        builder.add(key, sequence.0, value).unwrap();
    }
    Arc::new(SstReader::new(builder.finish(range_tombstones).unwrap(), &files))
}

fn entry_of(cursor: &SstCursor) -> Option<(Vec<u8>, u64, Bytes)> {
    let (sequence, value) = cursor.value()?;
    Some((cursor.key()?.to_vec(), sequence, value))
}

fn walk(cursor: &mut SstCursor, forward: bool) -> Vec<(Vec<u8>, u64, Bytes)> {
    let mut visited = Vec::new();
    while let Some(entry) = entry_of(cursor) {
        visited.push(entry);
        if forward { cursor.next().unwrap() } else { cursor.prev().unwrap() }
    }
    visited
}

fn flat(entry: (&(Vec<u8>, Reverse<u64>), &Bytes)) -> (Vec<u8>, u64, Bytes) {
    (entry.0.0.clone(), entry.0.1.0, entry.1.clone())
}

const ACCESSES: [AccessMode; 3] =
    [AccessMode::Cached(ReadTier::Disk), AccessMode::Cached(ReadTier::Memory), AccessMode::ReadAhead];

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]
    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn every_way_of_reading_an_sst_returns_its_entries(
        settings in settings(),
        entries in prop::collection::btree_map((key(), (1u64..9).prop_map(Reverse)), value(), 0..120),
        sought in prop::collection::vec((key(), 0u64..10), 0..20),
    ) {
        let entries: Entries = entries;
        let file = file(settings, &entries, &RangeTombstones::default());
        prop_assert_eq!(file.verify().errors, []);
        let all: Vec<_> = entries.iter().map(flat).collect();
        let positions: Vec<_> = entries.keys().map(|(key, at)| (key.clone(), at.0)).chain(sought).collect();
        for access in ACCESSES {
            let mut cursor = file.entries(access).unwrap();
            prop_assert_eq!(entry_of(&cursor), None);
            cursor.seek(&[], u64::MAX).unwrap();
            prop_assert_eq!(&walk(&mut cursor, true), &all);
            cursor.seek_below(None).unwrap();
            prop_assert!(walk(&mut cursor, false).into_iter().eq(all.iter().rev().cloned()));
            for (key, sequence) in &positions {
                let position = (key.clone(), Reverse(*sequence));
                cursor.seek(key, *sequence).unwrap();
                prop_assert_eq!(entry_of(&cursor), entries.range(position..).next().map(flat));
                cursor.next().unwrap();
                cursor.seek_below(Some(key)).unwrap();
                let below = entries.range(..(key.clone(), Reverse(u64::MAX))).next_back();
                prop_assert_eq!(entry_of(&cursor), below.map(flat));
            }
        }
        for (key, sequence) in &positions {
            let mut found = VersionList::new();
            file.collect((key, bloom_filter::hash(key)), *sequence, &mut found, ReadTier::Memory).unwrap();
            let seen = entries.range((key.clone(), Reverse(*sequence))..=(key.clone(), Reverse(0)));
            prop_assert_eq!(found, seen.map(|(position, value)| (position.1.0, value.clone())).collect::<VersionList>());
        }
    }

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn range_tombstones_of_an_sst_are_found_without_reading_all_of_them(
        settings in settings(),
        deletions in prop::collection::vec(
            (key(), prop::option::of(key()), (1u64..9, 0i64..9, 0u32..3)),
            0..60,
        ),
        sought in prop::collection::vec(key(), 1..20),
        limit in 1usize..9,
    ) {
        let deletions: Vec<Deletion> = deletions;
        let mut range_tombstones = RangeTombstones::default();
        for (from, to, (sequence, timestamp, died_at_seconds)) in &deletions {
            let time = DeletionTime { timestamp: *timestamp, died_at_seconds: *died_at_seconds };
            range_tombstones.add(from, to.as_deref(), (*sequence, time));
        }
        let file = file(settings, &Entries::new(), &range_tombstones);
        prop_assert_eq!(file.verify().errors, []);
        prop_assert_eq!(file.meta.has_range_tombstones, !range_tombstones.is_empty());
        let all = file.ranges((&[], None), usize::MAX, AccessMode::ReadAhead).unwrap();
        prop_assert_eq!(&all, &range_tombstones);
        let edges = deletions.iter().flat_map(|(from, to, _)| [Some(from), to.as_ref()]).flatten();
        let keys: Vec<_> = edges.chain(&sought).collect();
        let mut cursor = file.meta.has_range_tombstones.then(|| RangeTombstoneCursor::new(&file, ReadTier::Memory).unwrap());
        for (nth, key) in keys.iter().enumerate() {
            for sequence in [0, 3, 5, 9] {
                let expected = range_tombstones.deleted_at(key, sequence);
                prop_assert_eq!(file.deleted_at(key, sequence, ReadTier::Memory).unwrap(), expected);
                if let Some(cursor) = &mut cursor {
                    prop_assert_eq!(cursor.at(key, sequence).unwrap(), expected);
                }
            }
            let to = keys.get(nth + 1).map(|key| key.as_slice());
            let some = file.ranges((key, to), limit, AccessMode::Cached(ReadTier::Memory)).unwrap();
            prop_assert_eq!(some.clip_some(key, to, limit), range_tombstones.clip_some(key, to, limit));
        }
    }
}

#[test]
fn verify_reports_entries_that_are_not_in_order() {
    let disk = Disk::in_memory();
    disk.make_folder("tree").unwrap();
    let files = Arc::new(FileCache::new(disk.clone(), 0, 1));
    let merge_operator: Arc<dyn MergeOperator> = Arc::new(LastWriteWins::default());
    let settings = Arc::new(TreeSettings { block_bytes: 64, ..TreeSettings::default() });
    let cell = encode_cell(&Cell::tombstone(1));
    // Wrong order within a block, wrong order between blocks, and a duplicate.
    for keys in [["a", "c", "b"], ["c", "d", "a"], ["a", "a", "b"]] {
        for bytes in [1, 100] {
            let mut builder = SstBuilder::create(&disk, &settings, &merge_operator, TreeId(1), 7).unwrap();
            for key in keys {
                builder.forget_last_key();
                builder.add(key.repeat(bytes).as_bytes(), 5, &cell).unwrap();
            }
            let file = SstReader::new(builder.finish(&RangeTombstones::default()).unwrap(), &files);
            let findings = file.verify().errors;
            assert!(
                findings.iter().any(|finding| finding.to_string().contains("order")),
                "{keys:?}: {findings:?}"
            );
            files.evict(7);
            disk.remove("tree/00000007.tree").unwrap();
        }
    }
}
