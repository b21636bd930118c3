//! A *sweep* compacts a whole tree in steps, to remove all data that was deleted or replaced before it began (ADR 77).
//!
//! A sweep merges level 0 into level 1, and then visits each level in the order of the keys. An SST that overlaps a
//! deeper level moves down. Any other SST from before the sweep is compacted alone. Data only ever moves down, so other
//! compactions can run between the steps.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering::SeqCst,
    time::Duration,
};

use bytes::Bytes;

use super::{
    TreeId,
    compaction_picker::{CompactionPick, SortedRun, piece_bounds, with_overlapping_files},
    deleted_share::DeletedShare,
    job_planner::CompactionChoice,
    lsm_store::Inner,
    sst_reader::SstMeta,
    state::SuperVersion,
    tombstone_compaction::hides_below,
};

/// A tree is swept if this share of it is deleted. The first number applies while it is busy, and the second otherwise.
const DELETED_SHARES: (f64, f64) = (0.5, 0.1);
/// A tree counts as busy if its size changes between two searches by more than that size divided by this number.
const BUSY_DIVISOR: u64 = 256;
/// Any tree counts as busy if its size changes by more than this many bytes between two searches.
const BUSY_BYTES: u64 = 4 << 20;
/// Maximum number of trees whose deleted share one search estimates.
const ESTIMATES_PER_SEARCH: usize = 8;
/// A tree is swept to free space only if it has at least `file_bytes` divided by this number.
const SMALL_TREE_DIVISOR: u64 = 16;
/// Limits the average rate at which sweeps for space rewrite one tree, in bytes per second. Estimates that read large
/// values keep this rate too.
const BYTES_PER_SECOND: u64 = 4 << 20;
/// Divides that rate after a sweep that has freed almost nothing. The disk may be too full for it.
const USELESS_SWEEP_DIVISOR: u64 = 8;

/// The progress of one tree's sweep.
#[derive(Default)]
struct Sweep {
    /// The sweep waits for the snapshots before this sequence number.
    sequence: u64,
    /// SSTs from this id on were written during the sweep. `None` before the sweep's first step.
    first_new_file: Option<u64>,
    level: u8,
    /// The key in `level` at which the sweep continues.
    from: Bytes,
    /// The level of the SST that the sweep has divided last, and the id of its first piece. No piece is divided again.
    pieces: (u8, u64),
}

impl Sweep {
    /// Returns the next compaction, and advances beyond it.
    fn next_pick(&mut self, version: &SuperVersion, next_file: u64) -> Option<CompactionPick> {
        let runs = &version.runs;
        let first_new_file = *self.first_new_file.get_or_insert(next_file);
        while let Some(run) = runs.iter().find(|run| run.level >= self.level) {
            if run.level == 0 {
                self.level = 1;
                let inputs = runs.iter().filter(|run| run.level == 0).map(|run| run.files.clone());
                return Some(with_overlapping_files(runs, inputs.collect(), 1));
            } else if run.level > self.level {
                (self.level, self.from) = (run.level, Bytes::new());
            }
            let mut rest = run.files.iter().filter(|file| file.meta.overlaps(&self.from, None));
            let file = rest.find(|file| file.meta.id < first_new_file || hides_below(version, run, file));
            // One SST with scattered keys would otherwise be merged with the whole next level at once.
            if let Some(file) = file.filter(|file| run.level != self.pieces.0 || file.meta.id < self.pieces.1)
                && piece_bounds(runs, run.level, file).len() > 1
            {
                self.pieces = (run.level, next_file);
                return Some(CompactionPick {
                    inputs: vec![vec![file.clone()]],
                    level: run.level,
                    is_short_lived: false,
                });
            }
            match file.and_then(|file| file.meta.to.clone()) {
                Some(end) => self.from = end,
                None => (self.level, self.from) = (run.level + 1, Bytes::new()),
            }
            let Some(file) = file else { continue };
            let inputs = vec![vec![file.clone()]];
            return Some(match hides_below(version, run, file) {
                true => with_overlapping_files(runs, inputs, run.level + 1),
                false => CompactionPick { inputs, level: run.level, is_short_lived: false },
            });
        }
        None
    }
}

/// Estimates the size of a compaction's output. Each tombstone removes one value of average size.
fn output_bytes(pick: &CompactionPick) -> u64 {
    let sum =
        |part: fn(&SstMeta) -> u64| pick.inputs.iter().flatten().map(|file| part(&file.meta)).sum::<u64>();
    let tombstones = sum(|file| file.droppable.tombstones);
    let values = sum(|file| file.entries).saturating_sub(tombstones);
    sum(|file| file.bytes) / values.max(1) * values.saturating_sub(tombstones)
}

/// What the last search for wasted space has found in a tree.
#[derive(Clone, Copy, Default)]
struct LastSearch {
    /// The size of the SSTs and memtables.
    all_bytes: u64,
    /// The deleted share, and the tree's last LSN at the time of this estimate.
    estimate: Option<(f64, u64)>,
    /// The size of the tree before the running sweep.
    bytes_before: Option<u64>,
    /// No estimate is made before this time since boot.
    paused_until: Duration,
}

impl LastSearch {
    fn pause_for(&mut self, bytes: u64, now: Duration) {
        self.paused_until = now + Duration::from_secs(bytes / BYTES_PER_SECOND);
    }

    /// Pauses the estimates if a sweep has ended since the last search. `bytes` is the size of the SSTs that it has left.
    fn pause_after_sweep(&mut self, bytes: u64, now: Duration) {
        if let Some(before) = self.bytes_before.take() {
            let divisor = if bytes > before - before / 32 { USELESS_SWEEP_DIVISOR } else { 1 };
            self.pause_for(bytes * divisor, now);
        }
    }

    fn needs_estimate(&self, lsn: u64, now: Duration) -> bool {
        self.estimate.is_none_or(|(_, estimated_at)| estimated_at != lsn) && now >= self.paused_until
    }

    /// Keeps the result of an estimate, which is `None` after a failed read.
    fn note_estimate(&mut self, found: Option<DeletedShare>, lsn: u64, now: Duration) {
        self.estimate = found.as_ref().map(|found| (found.share, lsn));
        self.pause_for(found.map_or(0, |found| found.read_bytes), now);
    }

    /// Notes the size of the SSTs and the size with the memtables, and returns whether a sweep must begin.
    fn decide(&mut self, bytes: u64, all_bytes: u64) -> bool {
        let is_busy = all_bytes.abs_diff(self.all_bytes) > BUSY_BYTES.min(all_bytes / BUSY_DIVISOR);
        let min_share = if is_busy { DELETED_SHARES.0 } else { DELETED_SHARES.1 };
        let is_due = self.estimate.take_if(|(share, _)| *share >= min_share).is_some();
        self.all_bytes = all_bytes;
        if is_due {
            self.bytes_before = Some(bytes);
        }
        is_due
    }
}

/// The sweeps of a store. They exist only in memory.
#[derive(Default)]
pub(crate) struct Sweeps {
    running: BTreeMap<TreeId, Sweep>,
    searches: BTreeMap<TreeId, LastSearch>,
    /// The trees of the last round whose sweeps have not succeeded.
    unswept: BTreeSet<TreeId>,
}

impl Sweeps {
    /// Flushes these trees, and begins their sweeps anew.
    fn begin(&mut self, inner: &Inner, trees: Vec<TreeId>) {
        let _writer = inner.writer.lock();
        let sequence = inner.snapshots.visible_sequence();
        self.running.extend(trees.iter().map(|tree| (*tree, Sweep { sequence, ..Sweep::default() })));
        inner.freeze(trees);
    }

    pub(crate) fn begin_round(&mut self, inner: &Inner, trees: Vec<TreeId>) {
        self.unswept = trees.into_iter().collect();
        self.continue_round(inner);
    }

    /// Begins the sweeps that the round still needs.
    pub(crate) fn continue_round(&mut self, inner: &Inner) {
        self.begin(inner, self.unswept.iter().copied().collect());
    }

    /// Returns whether all sweeps of the last round have succeeded, or `None` while one is running.
    pub(crate) fn round_outcome(&self) -> Option<bool> {
        (!self.unswept.iter().any(|tree| self.running.contains_key(tree))).then_some(self.unswept.is_empty())
    }

    /// Lets the sweep of a tree begin again, because its last step was stopped.
    pub(crate) fn repeat(&mut self, tree: TreeId) {
        self.running.entry(tree).and_modify(|sweep| (sweep.level, sweep.from) = (0, Bytes::new()));
    }

    /// Ends the sweep of a tree whose job has failed.
    pub(crate) fn abandon(&mut self, tree: TreeId) {
        self.running.remove(&tree);
    }

    /// Returns the next step of a sweep. No flush or compaction may be running.
    pub(crate) fn choose(&mut self, inner: &Inner, next_file: u64) -> Option<CompactionChoice> {
        let oldest_snapshot = inner.snapshot_sequences().first().copied().unwrap_or(u64::MAX);
        let state = inner.state();
        loop {
            let oldest = self.running.iter_mut().min_by_key(|(_, sweep)| sweep.sequence);
            let (&tree, sweep) = oldest.filter(|(_, sweep)| sweep.sequence <= oldest_snapshot)?;
            let found = state.trees.get(&tree);
            if let Some(super_version) =
                found.filter(|it| !it.is_unreadable).map(|it| it.super_version.clone())
                && let Some(pick) = sweep.next_pick(&super_version, next_file)
            {
                // Data is compressed when it leaves level 0.
                let moves = pick.level > 1 && pick.is_move(&super_version.runs);
                // The WAL and flushes need the other half of the free space.
                if moves || !inner.disk.space().is_ok_and(|space| output_bytes(&pick) > space.free_bytes / 2)
                {
                    return Some(CompactionChoice { tree, super_version, pick, moves });
                }
            } else if found.is_none_or(|it| !it.is_unreadable) {
                self.unswept.remove(&tree);
            }
            self.running.remove(&tree);
        }
    }

    /// Begins to sweep the trees that have much deleted data. `now` is the time since boot.
    pub(crate) fn begin_for_space(&mut self, inner: &Inner, now: Duration) {
        let earlier = std::mem::take(&mut self.searches);
        // Under this lock, all changes up to a tree's LSN are visible.
        let writer = inner.writer.lock();
        let state = inner.state();
        let readable = state.trees.iter().filter(|(_, tree)| !tree.is_unreadable);
        let mut trees = Vec::from_iter(readable.map(|(id, tree)| {
            (
                *id,
                tree.super_version.clone(),
                tree.applied.load(SeqCst),
                earlier.get(id).copied().unwrap_or_default(),
            )
        }));
        drop((state, writer));
        trees.sort_by_key(|(.., last)| last.paused_until);
        let mut estimates = 0;
        for (id, version, lsn, mut last) in trees {
            let bytes = version.runs.iter().map(SortedRun::bytes).sum::<u64>();
            let all_bytes = bytes + version.memtables.iter().map(|it| it.bytes() as u64).sum::<u64>();
            let is_running = self.running.contains_key(&id);
            if !is_running {
                last.pause_after_sweep(bytes, now);
            }
            if is_running || bytes < inner.settings.file_bytes / SMALL_TREE_DIVISOR {
                last.estimate = None;
            } else if last.needs_estimate(lsn, now) && estimates < ESTIMATES_PER_SEARCH {
                estimates += 1;
                // Reads and compactions report an error. The next search tries again.
                last.note_estimate(inner.view_or_empty(id, None).deleted_share().ok(), lsn, now);
            }
            if last.decide(bytes, all_bytes) {
                self.begin(inner, vec![id]);
            }
            self.searches.insert(id, last);
        }
    }
}
