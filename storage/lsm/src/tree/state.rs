//! [`StoreState`]: the trees of an LSM store. Each tree consists of a few pointers to data that never changes, or that
//! has its own lock.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
};

use runtime::sync::Mutex;

use super::{
    TreeId,
    compaction_picker::{SortedRun, pending_bytes},
    empty_intervals::EmptyIntervals,
    file_cache::FileCache,
    key_removal::{KeyRange, KeyRemoval},
    memtable::Memtable,
    merge_operator::MergeOperator,
    settings::TreeSettings,
    tombstone_compaction::may_be_droppable,
};

/// Current contents of an LSM store.
#[derive(Default)]
pub(crate) struct StoreState {
    pub(crate) trees: BTreeMap<TreeId, TreeState>,
    pub(crate) dropped: BTreeSet<TreeId>,
}

/// Current state of a tree.
pub(crate) struct TreeState {
    pub(crate) super_version: Arc<SuperVersion>,
    /// Highest LSN that the tree has received.
    pub(crate) applied: AtomicU64,
    /// Number of runs in level 0.
    pub(crate) level0_runs: usize,
    /// Estimated number of bytes that the due compactions will read.
    pub(crate) pending_bytes: u64,
    /// True if an SST consists mostly of tombstones or contains only values that expire. Such an SST can be dropped or
    /// compacted, now or later.
    pub(crate) may_be_droppable: bool,
    /// Bytes written by flushes, and bytes written by compactions, since the store was opened.
    #[cfg(test)]
    pub(crate) written_bytes: (u64, u64),
    /// True if the tree is not compacted any more, because one of its SSTs cannot be read.
    pub(crate) is_unreadable: bool,
    /// Removals of keys that have not ended.
    pub(crate) removals: Vec<Arc<KeyRemoval>>,
}

/// Memtables and SSTs of a tree at one point in time, shared by all readers.
#[derive(Clone, Debug)]
pub(crate) struct SuperVersion {
    pub(crate) merge_operator: Arc<dyn MergeOperator>,
    pub(crate) files: Arc<FileCache>,
    /// Lowest sequence number of valid cached rows. Each range deletion and each ingest raises this number, because it
    /// may change rows that are cached.
    pub(crate) row_cache_valid_from: Arc<AtomicU64>,
    /// Shared by all versions of the tree.
    pub(crate) empty_intervals: Arc<Mutex<EmptyIntervals>>,
    /// Oldest first: frozen memtables that wait for their flush, then the active one.
    pub(crate) memtables: Vec<Arc<Memtable>>,
    /// Sorted runs, newest first.
    pub(crate) runs: Arc<Vec<SortedRun>>,
    /// Keys that must not be read: see [`super::damage`].
    pub(crate) withheld: Arc<[KeyRange]>,
}

impl SuperVersion {
    /// Returns the memtables that wait for their flush, oldest first.
    pub(crate) fn frozen(&self) -> &[Arc<Memtable>] {
        &self.memtables[..self.memtables.len() - 1]
    }
}

impl TreeState {
    pub(crate) fn new(rule: Arc<dyn MergeOperator>, files: &Arc<FileCache>, applied: u64) -> TreeState {
        let super_version = SuperVersion {
            merge_operator: rule,
            files: files.clone(),
            row_cache_valid_from: Arc::default(),
            empty_intervals: Arc::default(),
            memtables: vec![Arc::default()],
            runs: Arc::default(),
            withheld: Arc::default(),
        };
        TreeState {
            super_version: Arc::new(super_version),
            applied: AtomicU64::new(applied),
            level0_runs: 0,
            pending_bytes: 0,
            may_be_droppable: false,
            #[cfg(test)]
            written_bytes: (0, 0),
            is_unreadable: false,
            removals: Vec::new(),
        }
    }

    pub(crate) fn merge_operator(&self) -> &Arc<dyn MergeOperator> {
        &self.super_version.merge_operator
    }

    pub(crate) fn active(&self) -> &Arc<Memtable> {
        self.super_version.memtables.last().expect("there is always an active one")
    }

    /// See [`SuperVersion::frozen`].
    pub(crate) fn frozen(&self) -> &[Arc<Memtable>] {
        self.super_version.frozen()
    }

    /// Freezes the active memtable and replaces it by an empty one. Returns the size of the frozen one, in bytes.
    pub(crate) fn freeze(&mut self) -> u64 {
        let bytes = self.active().bytes() as u64;
        let mut memtables = self.super_version.memtables.clone();
        memtables.push(Arc::default());
        self.replace(memtables, self.super_version.runs.clone());
        bytes
    }

    /// Adds the sizes of the SSTs that are new in `runs` to `written_bytes`. Must be called before `runs` is installed.
    #[cfg(test)]
    pub(crate) fn count_written_bytes(&mut self, runs: &[SortedRun], is_flush: bool) {
        let files = |runs: &[SortedRun]| runs.iter().flat_map(|run| run.files.clone()).collect::<Vec<_>>();
        let known: BTreeSet<u64> = files(&self.super_version.runs).iter().map(|file| file.meta.id).collect();
        let new_files = files(runs).into_iter().filter(|file| !known.contains(&file.meta.id));
        let bytes: u64 = new_files.map(|file| file.meta.bytes).sum();
        let (flushed, compacted) = &mut self.written_bytes;
        *if is_flush { flushed } else { compacted } += bytes;
    }

    /// Removes the oldest memtables, and replaces the sorted runs. `flushed` is the number of memtables to remove.
    /// Returns the removed memtables.
    pub(crate) fn install(
        &mut self,
        flushed: usize,
        runs: Vec<SortedRun>,
        settings: &TreeSettings,
    ) -> Vec<Arc<Memtable>> {
        assert!(flushed <= self.frozen().len(), "only frozen memtables are flushed");
        self.level0_runs = runs.partition_point(|run| run.level == 0);
        self.pending_bytes = pending_bytes(&runs, settings);
        self.may_be_droppable = may_be_droppable(&runs);
        let (flushed, left) = self.super_version.memtables.split_at(flushed);
        let flushed = flushed.to_vec();
        let left = left.to_vec();
        self.replace(left, Arc::new(runs));
        flushed
    }

    /// Forgets the removals that have ended. `visible` is the sequence number that new readers see. The caller holds
    /// the write lock on the store's state, so no batch is applied at the same time.
    pub(crate) fn end_removals(&mut self, visible: u64) {
        let count = self.removals.len();
        self.removals.retain(|removal| !removal.has_ended(&self.super_version));
        if self.removals.len() < count {
            // Rows that were cached before may contain removed values.
            self.super_version.row_cache_valid_from.fetch_max(visible + 1, SeqCst);
        }
    }

    pub(crate) fn withhold(&mut self, keys: &[KeyRange]) {
        Arc::make_mut(&mut self.super_version).withheld = keys.into();
    }

    fn replace(&mut self, memtables: Vec<Arc<Memtable>>, runs: Arc<Vec<SortedRun>>) {
        self.super_version =
            Arc::new(SuperVersion { memtables, runs, ..SuperVersion::clone(&self.super_version) });
    }
}

impl StoreState {
    /// Returns the trees with the largest active memtables. Returns as many trees as necessary for all other active
    /// memtables to have at most `most_bytes` together.
    pub(crate) fn largest_active(&self, most_bytes: u64) -> Vec<TreeId> {
        let active = |(id, tree): (&TreeId, &TreeState)| (tree.active().bytes() as u64, *id);
        let mut sizes: Vec<(u64, TreeId)> = self.trees.iter().map(active).collect();
        sizes.sort_unstable_by(|a, b| b.cmp(a));
        let mut left: u64 = sizes.iter().map(|size| size.0).sum();
        let mut chosen = Vec::new();
        for (bytes, id) in sizes {
            if left <= most_bytes || bytes == 0 {
                break;
            }
            left -= bytes;
            chosen.push(id);
        }
        chosen
    }

    /// Returns the LSN of the last batch that a tree received; 0 if there is none.
    pub(crate) fn applied(&self, tree: TreeId) -> u64 {
        self.trees.get(&tree).map_or(0, |tree| tree.applied.load(SeqCst))
    }
}
