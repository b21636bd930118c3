//! Runs random programs on an LSM store and compares it with the model. The limits are so low that a few writes already
//! create SSTs and levels.
//!
//! A list in memory replaces the WAL. Records are removed from this list only when the store no longer needs them. So
//! after each restart, the store and the remaining records must together contain all data.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use core_types::{Cell, Lsn};
use runtime::{Disk, DiskKeys, Entropy, SimDisk};

use super::{
    bulk::disk_of_checkpoint,
    model::{
        CELLS, Change, DOOMED, KeyRange, LATE, LIST, Model, Rows, TREES, batch_of, is_within,
        merge_operators, seen,
    },
};
use crate::tree::{
    Compression, GcHorizon, LsmStore, RangeTombstone, ReadTier, Scan, Snapshot, TreeError, TreeId,
    TreeSettings, WorkStatus, encode_cell, settings::InjectedBug,
};

/// Description of a difference from the expected behaviour, and the error of the store, if there was one.
#[derive(Debug)]
pub(super) struct Violation(pub(super) String, pub(super) Option<TreeError>);

impl From<TreeError> for Violation {
    fn from(error: TreeError) -> Violation {
        Violation(format!("an error: {error}"), Some(error))
    }
}

fn equal<T: PartialEq + std::fmt::Debug>(what: &str, found: &T, expected: &T) -> Result<(), Violation> {
    if found == expected {
        return Ok(());
    }
    Err(Violation(format!("{what}: found {found:?}, expected {expected:?}"), None))
}

/// Counts what the programs did, to show that they tested enough.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Tally {
    pub(super) batches: u64,
    pub(super) reads: u64,
    /// Reads that had to be repeated because they needed the disk.
    pub(super) waited: u64,
    pub(super) reopened: u64,
    /// Sum over all programs of the highest number of files in a tree.
    pub(super) files: u64,
    /// Sum over all programs of the deepest level.
    pub(super) deep: u64,
    /// Number of programs that reached level 2.
    pub(super) grown: u64,
    pub(super) failures: u64,
    pub(super) full: u64,
    pub(super) cuts: u64,
    /// Removals of keys.
    pub(super) removals: u64,
}

impl Tally {
    pub(super) fn add(&mut self, other: Tally) {
        self.batches += other.batches;
        self.reads += other.reads;
        self.waited += other.waited;
        self.reopened += other.reopened;
        self.files += other.files;
        self.deep += other.deep;
        self.grown += other.grown;
        self.failures += other.failures;
        self.full += other.full;
        self.cuts += other.cuts;
        self.removals += other.removals;
    }
}

/// Returns settings with limits that a few writes reach.
pub(super) fn tiny(random: &Entropy) -> TreeSettings {
    let between = |low: u64, high: u64| low + random.below(high - low);
    let memtable_bytes = between(300, 2500) as usize;
    TreeSettings {
        empty_interval_keys: 2,
        block_bytes: between(64, 200) as usize,
        compression: [Compression::None, Compression::Lz4, Compression::Zstd { level: 1 }]
            [random.below(3) as usize],
        memtable_bytes,
        all_memtables_bytes: memtable_bytes + between(0, 4_000) as usize,
        file_bytes: between(200, 900),
        level0_merge_runs: between(2, 5) as usize,
        base_level_bytes: between(400, 2000),
        level_size_multiplier: between(2, 4),
        cache_bytes: between(0, 20_000) as usize,
        max_open_files: between(1, 6) as usize,
        injected_bug: None,
    }
}

/// Everything that the test remembers when the store is closed: the log, and a model with all changes.
#[derive(Clone)]
pub(super) struct Memory {
    pub(super) model: Model,
    pub(super) log: BTreeMap<u64, Vec<(TreeId, Change)>>,
    /// The LSN of the last record in the log.
    pub(super) position: u64,
    /// LSNs whose changes will be applied later, ascending.
    lagging: VecDeque<u64>,
    /// Number of applied batches. The model uses this number as its sequence number.
    pub(super) moment: u64,
    pub(super) now: u32,
    /// Number of batches that were ingested, which bypasses the log.
    pub(super) ingested: u64,
    /// Lower bound of the timestamps of all values that will be written.
    low: i64,
    /// Ranges that the store is removing. Until it has finished, reads may return some of the removed values.
    removals: Vec<(TreeId, KeyRange)>,
}

impl Memory {
    /// Opens the store on `disk`, applies the log again, repeats unfinished removals, and compares everything.
    pub(super) fn reopen(&self, disk: &Disk, settings: &TreeSettings) -> Result<LsmStore, Violation> {
        let lsm = LsmStore::open(disk.clone(), settings.clone(), merge_operators())?;
        for (lsn, changes) in &self.log {
            lsm.apply(Lsn(*lsn), batch_of(changes))?;
        }
        self.removals.iter().for_each(|(tree, range)| begin_removal(&lsm, *tree, range));
        self.compare_all(&lsm)?;
        Ok(lsm)
    }

    pub(super) fn compare_all(&self, lsm: &LsmStore) -> Result<(), Violation> {
        for tree in TREES {
            for backward in [false, true] {
                let found = rows(tree, lsm.scan(tree, "", None, backward)?, self.now)?;
                let expected = self.model.scan(tree, (b"", None), backward, self.moment, self.now);
                self.compare(&format!("all of tree {}", tree.0), tree, found, expected)?;
            }
        }
        Ok(())
    }

    /// Compares rows, except those that are being removed.
    fn compare(
        &self,
        what: &str,
        tree: TreeId,
        mut found: Rows,
        mut expected: Rows,
    ) -> Result<(), Violation> {
        for rows in [&mut found, &mut expected] {
            rows.retain(|(key, _)| !self.is_removing(tree, key));
        }
        equal(what, &found, &expected)
    }

    fn is_removing(&self, tree: TreeId, key: &[u8]) -> bool {
        self.removals.iter().any(|(id, range)| *id == tree && is_within(range, key))
    }

    /// Returns what the store must contain after a restart, when it has finished the repeated removals. They also cover
    /// what was written since they had begun.
    pub(super) fn after_removals(&self) -> Memory {
        let mut memory = self.clone();
        for (tree, range) in std::mem::take(&mut memory.removals) {
            memory.model.remove(tree, &range);
        }
        memory
    }

    pub(super) fn horizon(&self) -> GcHorizon {
        GcHorizon::by_timestamp(self.low, self.now)
    }
}

pub(super) fn rows(tree: TreeId, scan: Scan, now: u32) -> Result<Rows, Violation> {
    Ok(seen_rows(tree, scan.collect::<Result<_, _>>()?, now))
}

fn seen_rows(tree: TreeId, rows: Vec<(Bytes, Bytes)>, now: u32) -> Rows {
    let seen = |(key, value): (Bytes, Bytes)| Some((key.to_vec(), seen(tree, &value, now)?));
    rows.into_iter().filter_map(seen).collect()
}

/// Reads from memory, and repeats the read with access to the disk if necessary. The second result is 1 if the read was
/// repeated, and 0 otherwise.
fn read_memory_first<T>(read: impl Fn(ReadTier) -> Result<T, TreeError>) -> Result<(T, u64), TreeError> {
    match read(ReadTier::Memory) {
        Err(TreeError::WouldBlock) => Ok((read(ReadTier::Disk)?, 1)),
        result => Ok((result?, 0)),
    }
}

fn begin_removal(lsm: &LsmStore, tree: TreeId, (from, to): &KeyRange) {
    let range = (Bytes::from(from.clone()), to.clone().map(Bytes::from));
    lsm.remove_keys(tree, vec![range], || true);
}

/// Runs maintenance until there is nothing left to do.
pub(super) fn finish_work(lsm: &LsmStore, horizon: Option<GcHorizon>) -> Result<(), TreeError> {
    while lsm.run_maintenance(1 << 20, &|_| horizon)? == WorkStatus::More {}
    Ok(())
}

/// A scan in progress, and the rows that the scan must still return, in reverse order.
struct Held {
    tree: TreeId,
    scan: Scan,
    now: u32,
    left: Rows,
}

/// A program in progress.
pub(super) struct Program {
    random: Entropy,
    pub(super) disk: Disk,
    sim: Option<SimDisk>,
    pub(super) settings: TreeSettings,
    pub(super) lsm: LsmStore,
    pub(super) memory: Memory,
    snapshots: Vec<(Snapshot, u64)>,
    held: Option<Held>,
    /// True if the program makes checkpoints and ingests entries. Tests with single disk faults set it to false: a
    /// failed ingestion may or may not have taken effect, and the log does not contain it.
    pub(super) bulk: bool,
    pub(super) tally: Tally,
}

impl Program {
    pub(super) fn new(
        seed: u64,
        disk: Disk,
        sim: Option<SimDisk>,
        bug: Option<InjectedBug>,
    ) -> Result<Program, Violation> {
        let random = Entropy::seeded(seed);
        let settings = TreeSettings { injected_bug: bug, ..tiny(&random) };
        let lsm = LsmStore::open(disk.clone(), settings.clone(), merge_operators())?;
        let memory = Memory {
            model: Model::default(),
            log: BTreeMap::new(),
            position: 0,
            lagging: VecDeque::new(),
            moment: 0,
            ingested: 0,
            now: 100,
            low: 10,
            removals: Vec::new(),
        };
        let (snapshots, held, tally) = (Vec::new(), None, Tally::default());
        Ok(Program { random, disk, sim, settings, lsm, memory, snapshots, held, bulk: true, tally })
    }

    /// Performs one random action.
    pub(super) fn step(&mut self) -> Result<(), Violation> {
        self.memory.removals.retain(|(tree, _)| self.lsm.is_removing_keys(*tree));
        match self.random.below(65) {
            0..24 => self.write(),
            24..30 => self.get(),
            30..36 => self.scan(),
            36..48 => {
                let budget = [1, 50, 300, 5_000][self.random.below(4) as usize];
                let horizon = (self.random.below(4) > 0).then(|| self.memory.horizon());
                self.maintain(budget, horizon)
            }
            48..50 => {
                match self.random.below(2) {
                    0 => self.lsm.request_flush(Lsn(self.memory.position)),
                    _ => self.lsm.request_tree_flush(self.draw_tree()),
                }
                Ok(())
            }
            50..52 => {
                self.lsm.request_full_compaction(self.draw_tree());
                if self.memory.position.is_multiple_of(3) {
                    self.lsm.sweep_all();
                }
                self.lsm.compact_recent_runs();
                Ok(())
            }
            52..54 => {
                if self.snapshots.len() < 3 {
                    self.snapshots.push((self.lsm.snapshot(), self.memory.moment));
                }
                Ok(())
            }
            54..56 => {
                if !self.snapshots.is_empty() {
                    self.snapshots.swap_remove(self.random.below(self.snapshots.len() as u64) as usize);
                }
                Ok(())
            }
            56 => {
                self.memory.low = (self.memory.low + self.random.below(6) as i64).min(200);
                self.memory.now += self.random.below(20) as u32;
                Ok(())
            }
            57..59 => {
                let flushed = self.lsm.flushed_lsn();
                let late = self.lsm.oldest_unflushed(|tree| tree == LATE);
                self.memory.log.retain(|&lsn, changes| match changes[..] {
                    [(LATE, _), ..] => late.is_some_and(|first| Lsn(lsn) >= first),
                    _ => Lsn(lsn) > flushed,
                });
                Ok(())
            }
            59 => match self.random.below(3) {
                0 => self.ingest(),
                1 => self.checkpoint(),
                _ => self.reopen(),
            },
            60..62 => self.continue_scan(),
            62 => self.fail_disk(),
            63 => self.maybe_drop(),
            _ => {
                self.remove();
                Ok(())
            }
        }
    }

    fn draw_tree(&self) -> TreeId {
        TREES[self.random.below(TREES.len() as u64) as usize]
    }

    fn write(&mut self) -> Result<(), Violation> {
        if self.random.below(4) == 0 {
            return self.write_late();
        }
        let count = 1 + self.random.below(4);
        let changes: Vec<_> = (0..count).map(|_| self.draw_change()).collect();
        self.memory.position += 1;
        self.apply(self.memory.position, changes)
    }

    /// Reserves an LSN for a later change, or applies a change at the first reserved LSN.
    fn write_late(&mut self) -> Result<(), Violation> {
        if self.random.below(2) == 0 || self.memory.lagging.is_empty() {
            self.memory.position += 1;
            self.memory.lagging.push_back(self.memory.position);
            return Ok(());
        }
        let lsn = self.memory.lagging.pop_front().expect("the list is not empty");
        let value = (self.random.below(3) > 0).then(|| vec![self.random.below(256) as u8; 30]);
        self.apply(lsn, vec![(LATE, Change::Latest(self.draw_key(), value))])
    }

    fn apply(&mut self, lsn: u64, changes: Vec<(TreeId, Change)>) -> Result<(), Violation> {
        self.memory.moment += 1;
        self.memory.model.apply(self.memory.moment, &changes);
        self.tally.batches += 1;
        let batch = batch_of(&changes);
        self.memory.log.insert(lsn, changes);
        Ok(self.lsm.apply(Lsn(lsn), batch)?)
    }

    /// Ingests sorted cells into an SST, which bypasses the log.
    fn ingest(&mut self) -> Result<(), Violation> {
        let tree = CELLS[self.random.below(3) as usize];
        if !self.bulk || self.lsm.is_removing_keys(tree) {
            return Ok(());
        }
        let mut cells = BTreeMap::new();
        for _ in 0..self.random.below(20) {
            let timestamp = self.memory.low + self.random.below(10) as i64;
            let value = Bytes::from(vec![self.random.below(256) as u8; self.random.below(60) as usize]);
            cells.insert(self.draw_key(), Cell::live(timestamp, value));
        }
        let mut file = self.lsm.begin_ingest(tree);
        cells.iter().try_for_each(|(key, cell)| file.add(key, &encode_cell(cell)))?;
        let mut changes: Vec<_> =
            cells.into_iter().map(|(key, cell)| (tree, Change::Cell(key, cell))).collect();
        if self.random.below(3) == 0 {
            let (from, to, timestamp) = (self.draw_key(), self.draw_key(), self.memory.low);
            let (start, end) = (from.clone().into(), Some(to.clone().into()));
            file.delete_range(RangeTombstone { from: start, to: end, deletion_time: timestamp.into() })?;
            changes.push((tree, Change::Delete(from, Some(to), timestamp)));
        }
        file.finish()?.install(|| Ok::<(), TreeError>(()))?;
        self.memory.moment += 1;
        self.memory.model.apply(self.memory.moment, &changes);
        self.memory.ingested += 1;
        Ok(())
    }

    /// Checks that a checkpoint and the log together contain all changes.
    fn checkpoint(&mut self) -> Result<(), Violation> {
        if !self.bulk {
            return Ok(());
        }
        let copy = disk_of_checkpoint(&self.lsm, &self.disk)?;
        self.memory.reopen(&copy, &self.settings)?;
        Ok(())
    }

    fn draw_change(&mut self) -> (TreeId, Change) {
        let random = &self.random;
        let timestamp = self.memory.low + random.below(10) as i64;
        let tree = if random.below(3) == 0 { LIST } else { CELLS[random.below(3) as usize] };
        if random.below(12) == 0 {
            // Most ranges are narrow, and most deletions are not newer than all data, so that trees still grow.
            let from = self.draw_key();
            let to = match random.below(12) {
                0 => None,
                1..4 => Some(self.draw_key()),
                _ => Some([&from[..], b"b"].concat()),
            };
            return (tree, Change::Delete(from, to, timestamp - 3));
        }
        let key = self.draw_key();
        if tree == LIST {
            return (tree, Change::Item(key, timestamp as u8, random.below(256) as u8));
        }
        let mut cell =
            Cell::live(timestamp, Bytes::from(vec![random.below(256) as u8; random.below(60) as usize]));
        match random.below(6) {
            0 => cell = Cell::tombstone(timestamp),
            1 => {
                cell.ttl_seconds = 10;
                cell.expires_at_seconds = self.memory.now - 10 + random.below(30) as u32;
            }
            _ => {}
        }
        (tree, Change::Cell(key, cell))
    }

    /// Returns a key of up to four letters. There are few different keys, and one that is used very often, so that the
    /// same keys are written repeatedly.
    fn draw_key(&self) -> Vec<u8> {
        if self.random.below(4) == 0 {
            return b"a".to_vec();
        }
        let letters = [b'a', b'b', 0, u8::MAX];
        let mut key = vec![b'a' + self.random.below(4) as u8];
        for _ in 0..self.random.below(4) {
            key.push(letters[self.random.below(4) as usize]);
        }
        if self.random.below(20) == 0 { Vec::new() } else { key }
    }

    /// Reads a key one to three times. The third read can use the row cache.
    fn get(&mut self) -> Result<(), Violation> {
        let (tree, key) = (self.draw_tree(), self.draw_key());
        for _ in 0..1 + self.random.below(3) {
            self.get_once(tree, &key)?;
        }
        Ok(())
    }

    fn get_once(&mut self, tree: TreeId, key: &[u8]) -> Result<(), Violation> {
        let now = self.memory.now;
        let (found, sequence) = match self.draw_snapshot() {
            Some((snapshot, sequence)) => {
                (read_memory_first(|p| snapshot.get_with_tier(tree, key, p))?, *sequence)
            }
            None => (read_memory_first(|p| self.lsm.get_with_tier(tree, key, p))?, self.memory.moment),
        };
        let (found, waited) = found;
        self.tally.waited += waited;
        self.tally.reads += 1;
        if self.memory.is_removing(tree, key) {
            return Ok(());
        }
        let found = found.and_then(|value| seen(tree, &value, now));
        let expected = self.memory.model.get(tree, key, sequence, now);
        equal(&format!("key {key:?} of tree {} at sequence number {sequence}", tree.0), &found, &expected)
    }

    fn draw_snapshot(&self) -> Option<&(Snapshot, u64)> {
        let nth = self.random.below(2 * self.snapshots.len() as u64 + 1) as usize;
        self.snapshots.get(nth)
    }

    fn draw_range(&self) -> (Vec<u8>, Option<Vec<u8>>) {
        if self.random.below(2) == 0 {
            // All keys with the same prefix, like a read of a partition.
            let letter = b'a' + self.random.below(4) as u8;
            return (vec![letter], Some(vec![letter + 1]));
        }
        (self.draw_key(), (self.random.below(4) > 0).then(|| self.draw_key()))
    }

    fn scan(&mut self) -> Result<(), Violation> {
        let (tree, now) = (self.draw_tree(), self.memory.now);
        let ((from, to), backward) = (self.draw_range(), self.random.below(2) == 0);
        let upper = to.clone().map(Bytes::from);
        let (drawn, lsm) = (self.draw_snapshot(), &self.lsm);
        let sequence = drawn.map_or(self.memory.moment, |(_, sequence)| *sequence);
        let (found, waited) = read_memory_first(|tier| {
            let (from, to) = (from.clone(), upper.clone());
            let scan = match drawn {
                Some((snapshot, _)) => snapshot.scan_with_tier(tree, from, to, backward, tier)?,
                None => lsm.scan_with_tier(tree, from, to, backward, tier)?,
            };
            scan.collect::<Result<Vec<_>, _>>()
        })?;
        self.tally.reads += 1;
        self.tally.waited += waited;
        let found = seen_rows(tree, found, now);
        let expected = self.memory.model.scan(tree, (&from, to.as_deref()), backward, sequence, now);
        let what = format!("tree {} from {from:?} to {to:?} at sequence number {sequence}", tree.0);
        self.memory.compare(&what, tree, found, expected)
    }

    /// Continues the scan in progress, or starts one.
    fn continue_scan(&mut self) -> Result<(), Violation> {
        let Some(mut held) = self.held.take() else {
            let (tree, now) = (self.draw_tree(), self.memory.now);
            if self.lsm.is_removing_keys(tree) {
                return Ok(());
            }
            let mut left = self.memory.model.scan(tree, (b"", None), false, self.memory.moment, now);
            left.reverse();
            self.held = Some(Held { tree, scan: self.lsm.scan(tree, "", None, false)?, now, left });
            return Ok(());
        };
        for _ in 0..3 {
            let mut next = None;
            while next.is_none()
                && let Some(row) = held.scan.next()
            {
                let (key, value) = row?;
                next = seen(held.tree, &value, held.now).map(|value| (key.to_vec(), value));
            }
            let what = format!("a scan of tree {} that started earlier", held.tree.0);
            equal(&what, &next, &held.left.pop())?;
            if next.is_none() {
                return Ok(());
            }
        }
        self.held = Some(held);
        Ok(())
    }

    fn maintain(&mut self, budget: u64, horizon: Option<GcHorizon>) -> Result<(), Violation> {
        for _ in 0..1 + self.random.below(8) {
            if self.lsm.run_maintenance(budget, &|_| horizon)? == WorkStatus::Done {
                break;
            }
        }
        for tree in TREES {
            let stats = self.lsm.tree_stats(tree);
            self.tally.files = self.tally.files.max(stats.files as u64);
        }
        let state = self.lsm.inner.state();
        let levels =
            state.trees.values().filter_map(|tree| tree.super_version.runs.last().map(|run| run.level));
        self.tally.deep = self.tally.deep.max(levels.max().unwrap_or(0).into());
        Ok(())
    }

    /// Begins to remove a range of keys.
    fn remove(&mut self) {
        let (tree, from) = (self.draw_tree(), self.draw_key());
        let to = match self.random.below(12) {
            0 => None,
            1..4 => Some(self.draw_key()),
            _ => Some([&from[..], b"b"].concat()),
        };
        let range = (from, to);
        begin_removal(&self.lsm, tree, &range);
        self.memory.model.remove(tree, &range);
        self.memory.removals.push((tree, range));
        self.tally.removals += 1;
    }

    /// Stops the process and starts it again.
    fn reopen(&mut self) -> Result<(), Violation> {
        self.snapshots.clear();
        self.held = None;
        self.tally.reopened += 1;
        let Memory { model, removals, .. } = &mut self.memory;
        removals.iter().for_each(|(tree, range)| model.remove(*tree, range));
        self.lsm = self.memory.reopen(&self.disk, &self.settings)?;
        Ok(())
    }

    /// Lets a disk operation fail during maintenance, or fills the disk for a while.
    fn fail_disk(&mut self) -> Result<(), Violation> {
        let Some(sim) = self.sim.clone() else { return Ok(()) };
        self.lsm.request_flush(Lsn(self.memory.position));
        if self.random.below(2) == 0 {
            let names = self.disk.list("tree").map_err(TreeError::from)?;
            let len = |name: &String| self.disk.open(&format!("tree/{name}")).and_then(|file| file.len());
            let used: u64 = names.iter().filter_map(|name| len(name).ok()).sum();
            sim.set_capacity(used + self.random.below(3_000));
            let result = finish_work(&self.lsm, None);
            sim.set_capacity(u64::MAX);
            match result {
                Ok(()) => {}
                Err(TreeError::DiskFull) => self.tally.full += 1,
                Err(error) => return Err(error.into()),
            }
            self.memory.compare_all(&self.lsm)?;
            return Ok(finish_work(&self.lsm, None)?);
        }
        let nth = 1 + self.random.below(6);
        let what = ["fail", "short", "full"][self.random.below(3) as usize];
        sim.inject(format!("{what} nth({nth}) change").parse().expect("the line describes a valid fault"));
        match finish_work(&self.lsm, None) {
            Ok(()) => {}
            Err(TreeError::Fatal(_)) => {
                self.tally.failures += 1;
                self.memory.compare_all(&self.lsm)?;
                let result = self.lsm.apply(Lsn(self.memory.position + 1), batch_of(&[]));
                equal("a write after the disk failed", &matches!(result, Err(TreeError::Fatal(_))), &true)?;
            }
            Err(TreeError::DiskFull) => {
                self.tally.full += 1;
                self.memory.compare_all(&self.lsm)?;
            }
            Err(error) => return Err(error.into()),
        }
        if self.random.below(2) == 0 {
            sim.crash()
        } else {
            sim.kill_process()
        }
        self.reopen()
    }

    fn maybe_drop(&mut self) -> Result<(), Violation> {
        if self.random.below(4) == 0 && !self.memory.model.dropped {
            self.snapshots.clear();
            self.lsm.drop_tree(DOOMED)?;
            self.memory.model.drop_doomed();
        }
        Ok(())
    }
}

/// Runs a program of `steps` actions on a disk without faults, then all remaining maintenance. On a quarter of these
/// disks, reads sometimes have to wait. Half of these are encrypted.
pub(super) fn run(seed: u64, steps: u64, bug: Option<InjectedBug>) -> Result<Tally, Violation> {
    let mut disk = Disk::in_memory();
    if seed.is_multiple_of(4) {
        let (simulated, sim) = Disk::simulated(seed);
        sim.set_nowait_miss_percent(50);
        disk = simulated;
        if seed.is_multiple_of(8) {
            disk = disk.encrypted(DiskKeys::for_tests(&Entropy::seeded(seed)));
        }
    }
    let mut program = Program::new(seed, disk, None, bug)?;
    for _ in 0..steps {
        program.step()?;
    }
    program.end()
}

impl Program {
    /// Runs all remaining maintenance and checks everything.
    pub(super) fn end(mut self) -> Result<Tally, Violation> {
        self.memory.compare_all(&self.lsm)?;
        finish_work(&self.lsm, Some(self.memory.horizon()))?;
        for tree in TREES {
            self.lsm.request_full_compaction(tree);
        }
        finish_work(&self.lsm, Some(self.memory.horizon()))?;
        self.memory.removals.retain(|(tree, _)| self.lsm.is_removing_keys(*tree));
        equal("removals that have not ended", &self.memory.removals, &Vec::new())?;
        self.memory.compare_all(&self.lsm)?;
        for (snapshot, sequence) in &self.snapshots {
            for tree in TREES {
                let found = rows(tree, snapshot.scan(tree, "", None, false)?, self.memory.now)?;
                let expected = self.memory.model.scan(tree, (b"", None), false, *sequence, self.memory.now);
                equal(
                    &format!("a snapshot of tree {} at sequence number {sequence}", tree.0),
                    &found,
                    &expected,
                )?;
            }
        }
        equal("findings of `verify`", &self.lsm.verify(), &Vec::new())?;
        self.tally.grown = u64::from(self.tally.deep >= 2);
        self.reopen()?;
        Ok(self.tally)
    }
}

/// Number of programs that the long test runs.
pub(super) const PROGRAMS: u64 = 20_000;

/// Returns the number of actions in a program.
pub(super) fn steps(seed: u64) -> u64 {
    if seed % 20 == 19 { 500 } else { 40 }
}

#[test]
fn the_first_programs_agree_with_the_model() {
    let tally = super::power_cut::on_all_cores(100, |seed| run(seed, steps(seed), None));
    assert!(tally.reopened > 0 && tally.files > 0, "{tally:?}");
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn lsm_store_agrees_with_the_model() {
    // Most programs are short, so that many different ones are tried. Some are long enough to create several levels.
    let tally = super::power_cut::on_all_cores(PROGRAMS, |seed| run(seed, steps(seed), None));
    println!("{PROGRAMS} programs: {tally:?}");
    // The programs must have done enough for a meaningful test.
    assert!(tally.reads > 5 * PROGRAMS && tally.reopened > PROGRAMS);
    assert!(tally.files > PROGRAMS && tally.grown > PROGRAMS / 25);
    assert!(tally.waited > PROGRAMS / 20 && tally.removals > PROGRAMS / 4);
}
