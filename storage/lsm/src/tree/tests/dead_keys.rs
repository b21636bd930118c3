//! Scans jump over dead keys, and find the same values as scans that do not. Sweeps remove dead keys.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use core_types::{Deletions, Lsn};
use runtime::{Disk, Entropy};

use crate::tree::{
    LiveScan, LsmStore, Overwrite, Scan, TreeId, TreeSettings, WorkStatus, WriteBatch, decode_overwrite,
    encode_overwrite, settings::InjectedBug,
};

const TREE: TreeId = TreeId(1);

#[derive(Clone, Copy, Debug)]
enum Change {
    Value,
    LargeValue,
    /// A value that consists of its timestamp.
    Deletion,
    Tombstone,
}

/// A tree whose timestamps are its LSNs.
struct Tree {
    store: LsmStore,
    now: u64,
}

fn key(number: u64) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

fn deletions(until: u64) -> Deletions {
    Deletions { until, decode: |value| value.try_into().ok().map(u64::from_be_bytes) }
}

fn live_keys(scan: &mut LiveScan, until: u64) -> impl Iterator<Item = Bytes> {
    let is_live = move |(_, value): &(Bytes, Bytes)| deletions(until).timestamp_of(value).is_none();
    scan.map(Result::unwrap).filter(is_live).map(|(key, _)| key)
}

fn expected_keys(scan: Scan, until: u64) -> Vec<Bytes> {
    let is_live = |value| {
        decode_overwrite(value).unwrap().is_some_and(|it| deletions(until).timestamp_of(&it).is_none())
    };
    scan.map(Result::unwrap).filter_map(|(key, value)| is_live(value).then_some(key)).collect()
}

impl Tree {
    fn new(settings: TreeSettings) -> Tree {
        Tree::on(Disk::in_memory(), settings)
    }

    fn on(disk: Disk, settings: TreeSettings) -> Tree {
        let store = LsmStore::open(disk, settings, Arc::new(|_| Arc::new(Overwrite))).unwrap();
        Tree { store, now: 0 }
    }

    fn write(&mut self, numbers: impl IntoIterator<Item = u64>, change: Change) {
        self.now += 1;
        let value = match change {
            Change::Value => encode_overwrite(Some(b"v")),
            Change::LargeValue => encode_overwrite(Some(&[7; 10_000])),
            Change::Deletion => encode_overwrite(Some(&self.now.to_be_bytes())),
            Change::Tombstone => encode_overwrite(None),
        };
        let mut batch = WriteBatch::new();
        numbers.into_iter().for_each(|number| batch.put(TREE, key(number), value.clone()));
        self.store.apply(Lsn(self.now), batch).unwrap();
    }

    /// Returns a tree with the keys below 2,000 in several levels.
    fn with_levels() -> Tree {
        let sizes = TreeSettings {
            memtable_bytes: 8 << 10,
            block_bytes: 128,
            file_bytes: 512,
            base_level_bytes: 1_000,
            ..TreeSettings::default()
        };
        let mut tree = Tree::new(TreeSettings { level_size_multiplier: 3, ..sizes });
        for first in 0..20 {
            tree.write((first..2_000).step_by(20), Change::Value);
            tree.maintain();
        }
        tree.store.request_flush(Lsn(tree.now));
        tree.maintain();
        tree
    }

    /// Returns the number of entries in all SSTs, and the ids of the SSTs.
    fn stored(&self) -> (u64, Vec<u64>) {
        let runs = self.store.inner.state().trees[&TREE].super_version.runs.clone();
        let files = || runs.iter().flat_map(|run| &run.files);
        (files().map(|file| file.meta.entries).sum(), files().map(|file| file.meta.id).collect())
    }

    fn maintain(&self) {
        while self.store.run_maintenance(u64::MAX, &|_| None).unwrap() == WorkStatus::More {}
    }
}

/// Returns whether all scans of a random history find the right keys. Scans and snapshots stay open during writes.
fn scans_are_right(seed: u64, injected_bug: Option<InjectedBug>) -> bool {
    let settings = TreeSettings {
        empty_interval_keys: 2,
        memtable_bytes: 8 << 10,
        injected_bug,
        ..TreeSettings::default()
    };
    let (mut tree, entropy) = (Tree::new(settings), Entropy::seeded(seed));
    let (mut snapshot, mut open, keys) = (tree.store.snapshot(), Vec::new(), 16 << (seed % 5));
    for _ in 0..600 {
        let first = entropy.below(keys);
        match entropy.below(12) {
            0 | 1 => tree.write([first], Change::Value),
            2 => tree.write(first..first + 6, Change::Deletion),
            3 => tree.write(first..first + 9, Change::Tombstone),
            4 if first.is_multiple_of(4) => snapshot = tree.store.snapshot(),
            4 => tree.maintain(),
            5..=7 => {
                let (latest, is_backward) = (tree.store.snapshot(), entropy.below(2) == 0);
                let source = if entropy.below(4) == 0 { &snapshot } else { &latest };
                let to = key(first + entropy.below(keys));
                let scan = || source.scan(TREE, key(first / 2), Some(to.clone()), is_backward).unwrap();
                let until =
                    [0, tree.now, tree.now.saturating_sub(entropy.below(9))][entropy.below(3) as usize];
                open.push((
                    tree.store.live_scan(scan(), deletions(until)),
                    until,
                    expected_keys(scan(), until),
                ));
            }
            _ if open.is_empty() => {}
            _ => {
                let (mut scan, until, expected) = open.swap_remove(first as usize % open.len());
                let limit = 1 + entropy.below(keys) as usize;
                if !live_keys(&mut scan, until).take(limit).eq(expected.into_iter().take(limit)) {
                    return false;
                }
            }
        }
    }
    true
}

#[test]
fn intervals_never_change_a_result() {
    (0..40).for_each(|seed| assert!(scans_are_right(seed, None), "seed {seed}"));
    for bug in
        [InjectedBug::PutSparesCandidate, InjectedBug::OldSnapshotJumps, InjectedBug::OldTimestampJumps]
    {
        assert!((0..40).any(|seed| !scans_are_right(seed, Some(bug))), "{bug:?} is not found");
    }
}

/// In this queue, one job never ends, and every tenth job ends late. Garbage collection removes old deletions, and no
/// scan sees the latest writes.
#[test]
fn a_scan_of_a_queue_visits_few_keys_however_many_jobs_have_ended() {
    for (change, is_backward) in
        [(Change::Deletion, false), (Change::Deletion, true), (Change::Tombstone, false)]
    {
        let mut tree = Tree::new(TreeSettings { memtable_bytes: 256 << 10, ..TreeSettings::default() });
        let job =
            |round: u64, number: u64| if is_backward { !(round * 10 + number) } else { round * 10 + number };
        for round in 0..1_000 {
            let until = tree.now.saturating_sub(round % 8);
            let scan = tree.store.scan(TREE, Bytes::new(), None, is_backward).unwrap();
            let mut scan = tree.store.live_scan(scan, deletions(until));
            tree.write((0..10).map(|number| job(round, number)), Change::Value);
            let late = round.checked_sub(8).filter(|round| *round != 600).map(|round| job(round, 0));
            tree.write((1..10).map(|number| job(round, number)).chain(late), change);
            tree.write(
                round.checked_sub(500).into_iter().flat_map(|old| (0..10).map(move |it| job(old, it))),
                Change::Tombstone,
            );
            tree.maintain();
            assert!(live_keys(&mut scan, until).count() < 50);
            let visited = scan.visited_dead_keys();
            assert!(visited < 300, "{change:?}, round {round}: {visited} keys");
        }
    }
}

/// Each job cuts an old interval in two, as in a table whose keys are UUIDs.
#[test]
fn a_scan_of_a_queue_with_random_keys_visits_few_keys() {
    let (mut tree, entropy) = (Tree::new(TreeSettings::default()), Entropy::seeded(1));
    for round in 0..1_000 {
        let jobs = [entropy.u64(), entropy.u64()];
        tree.write(jobs, Change::Value);
        let until = tree.now - round % 2;
        let scan = tree.store.scan(TREE, Bytes::new(), None, false).unwrap();
        let mut scan = tree.store.live_scan(scan, deletions(until));
        assert_eq!(live_keys(&mut scan, until).count(), 2);
        let visited = scan.visited_dead_keys();
        assert!(visited < 300, "round {round}: {visited} keys");
        drop(scan);
        tree.write(jobs, Change::Deletion);
    }
}

#[test]
fn a_sweep_waits_for_older_snapshots_and_then_leaves_only_current_values() {
    let mut tree = Tree::with_levels();
    let snapshot = tree.store.snapshot();
    tree.write((0..2_000).step_by(200), Change::Tombstone);
    tree.write((1..2_000).step_by(2), Change::Value);
    tree.store.sweep_all();
    tree.maintain();
    assert_eq!(tree.store.sweep_outcome(), None);
    drop(snapshot);
    tree.maintain();
    let swept = tree.stored();
    assert_eq!((swept.0, tree.store.sweep_outcome()), (1_990, Some(true)));
    tree.store.sweep_all();
    tree.maintain();
    assert_eq!(tree.stored(), swept, "SSTs without dead data stay");
}

#[test]
fn a_tree_is_swept_for_space_when_many_keys_are_deleted() {
    for (deleted, expected) in [(20, [false, false]), (300, [false, true]), (1_200, [true, true])] {
        let mut tree =
            Tree::new(TreeSettings { block_bytes: 128, file_bytes: 4_096, ..TreeSettings::default() });
        tree.write(0..2_000, Change::Value);
        tree.store.sweep_all();
        tree.maintain();
        tree.write(0..deleted, Change::Tombstone);
        tree.maintain();
        let is_swept = [10, 20].map(|seconds| {
            tree.store.sweep_for_space(Duration::from_secs(seconds));
            tree.maintain();
            tree.stored().0 == 2_000 - deleted
        });
        assert_eq!(is_swept, expected);
        let files = tree.store.inner.disk.list(crate::tree::FOLDER).unwrap();
        assert_eq!(files.len(), tree.stored().1.len() + 1, "only the manifest and its SSTs stay");
    }
}

#[test]
fn a_tree_is_swept_for_space_when_a_few_large_values_are_deleted() {
    let mut tree =
        Tree::new(TreeSettings { block_bytes: 128, file_bytes: 256 << 10, ..TreeSettings::default() });
    tree.write(0..2_000, Change::Value);
    let large = || (0..2_000).step_by(200);
    tree.write(large(), Change::LargeValue);
    tree.store.request_flush(Lsn(tree.now));
    tree.maintain();
    tree.write(large(), Change::Tombstone);
    tree.store.sweep_for_space(Duration::ZERO);
    tree.maintain();
    assert_eq!(tree.stored().0, 1_990);
    for seconds in [100, 200] {
        tree.store.sweep_for_space(Duration::from_secs(seconds));
        assert_eq!(tree.store.run_maintenance(1, &|_| None).unwrap(), WorkStatus::Done);
    }
}

#[test]
fn many_keys_have_the_same_values_as_each_one() {
    let mut tree = Tree::with_levels();
    tree.write((0..2_000).step_by(7), Change::Tombstone);
    tree.write((0..2_500).step_by(5), Change::Deletion);
    let entropy = Entropy::seeded(1);
    for gap in [1, 3, 9, 50] {
        let mut keys = Vec::from_iter((0..3_000).filter(|_| entropy.below(gap) == 0).map(key));
        for _ in 0..2 {
            let expected = Vec::from_iter(keys.iter().map(|key| tree.store.get(TREE, key).unwrap()));
            assert_eq!(tree.store.get_many(TREE, &keys).unwrap(), expected);
            keys.reverse();
        }
    }
}

#[test]
fn a_jump_keeps_the_pin_of_its_scan_in_the_same_slot() {
    let tree = Tree::with_levels();
    let mut scan = tree.store.scan(TREE, Bytes::new(), None, false).unwrap();
    let before = format!("{:?}", scan.view._pin);
    scan.continue_from(key(9)).unwrap();
    assert_eq!(format!("{:?}", scan.view._pin), before);
}

#[test]
fn a_sweep_of_scattered_deletions_replaces_few_ssts_at_a_time() {
    let mut tree = Tree::with_levels();
    tree.store.sweep_all();
    tree.maintain();
    tree.write((0..2_000).step_by(133), Change::Tombstone);
    tree.store.sweep_all();
    let mut before = tree.stored().1;
    assert!(before.len() > 30, "{}", before.len());
    while tree.store.run_maintenance(1_000, &|_| None).unwrap() == WorkStatus::More {
        let after = tree.stored().1;
        assert!(before.iter().filter(|id| !after.contains(id)).count() <= 21);
        before = after;
    }
    assert_eq!((tree.stored().0, tree.store.sweep_outcome()), (1_984, Some(true)));
}

#[test]
fn a_sweep_on_a_nearly_full_disk_runs_only_if_its_output_is_small() {
    let disk = Disk::in_memory_with_capacity(1 << 20);
    let mut tree = Tree::on(disk.clone(), TreeSettings::default());
    tree.write(0..5_000, Change::Value);
    tree.store.request_flush(Lsn(tree.now));
    tree.maintain();
    let filler = vec![1; disk.space().unwrap().free_bytes as usize - (72 << 10)];
    disk.replace_atomically("filler", &filler).unwrap();
    tree.store.sweep_all();
    tree.maintain();
    assert_eq!(tree.store.sweep_outcome(), Some(false));
    tree.write(10..5_000, Change::Tombstone);
    tree.store.repeat_failed_sweeps();
    tree.maintain();
    assert_eq!((tree.stored().0, tree.store.sweep_outcome()), (10, Some(true)));
}
