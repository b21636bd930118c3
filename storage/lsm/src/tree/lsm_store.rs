//! [`LsmStore`]: all LSM trees of one disk, with their reads, writes and snapshots.
//!
//! One thread at a time applies batches, any number of threads read, and one thread at a time runs maintenance (flushes
//! and compactions, see `maintenance`). All these threads share one read-write lock, which protects only a few pointers
//! for each tree:
//!
//! - A reader holds the lock only while it copies the pointers of a tree and the visible sequence number, and not
//!   during the rest of the read.
//! - The writer holds the lock in shared mode while it fills memtables, so readers need not wait. When a batch is
//!   complete, the writer publishes the batch's sequence number.
//! - Freezing a memtable and replacing SSTs need the lock in exclusive mode, for a short time.
//!
//! **LSNs and sequence numbers.** A batch has an LSN, its number in the WAL. LSNs only serve to find out which batches
//! a tree already contains, and which batches are flushed. The store also assigns a *sequence number* to each batch:
//! its LSN, or the previous sequence number plus one if that is higher. Memtables, SSTs, snapshots and readers use
//! sequence numbers.
//!
//! LSNs and sequence numbers differ because the WAL's streams are applied at different speeds. For example, a change
//! that needs a quorum is applied after records that follow it in the WAL.

use std::{
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
};

use bytes::Bytes;
use core_types::{Lsn, ReadTier};
use runtime::{
    Disk, DiskError,
    sync::{Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard},
};

use super::{
    TreeError, TreeId,
    compaction_picker::SortedRun,
    file_cache::FileCache,
    format::FOLDER,
    maintenance::MaintenanceState,
    manifest::{self, Manifest},
    merge_operator::MergeOperator,
    orphan_files,
    read::{ReadView, Scan},
    settings::TreeSettings,
    snapshots::{SnapshotPin, SnapshotTracker},
    sst_reader::SstReader,
    state::{StoreState, TreeState},
    stats::CompactionDebtCounters,
};

/// Function that returns the merge operator of a tree. A tree must keep the same merge operator for as long as it
/// exists.
pub type MergeOperators = Arc<dyn Fn(TreeId) -> Arc<dyn MergeOperator> + Send + Sync>;

/// All LSM trees of one disk. Clones share the same store.
#[derive(Clone)]
pub struct LsmStore {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) disk: Disk,
    pub(crate) settings: Arc<TreeSettings>,
    pub(crate) merge_operators: MergeOperators,
    pub(crate) files: Arc<FileCache>,
    state: RwLock<StoreState>,
    pub(crate) snapshots: Arc<SnapshotTracker>,
    /// Highest LSN that was applied.
    pub(crate) applied: AtomicU64,
    /// Number of times that the store has begun to replace its manifest.
    pub(crate) manifest_version: AtomicU64,
    pub(crate) debt: CompactionDebtCounters,
    /// Held while a batch is applied or a memtable is frozen.
    pub(crate) writer: Mutex<()>,
    maintenance: Mutex<MaintenanceState>,
    /// Held by the thread that waits for `maintenance`.
    maintenance_queue: Mutex<()>,
    /// Ids of the SSTs that [`LsmStore::remove_orphan_files`] must remove.
    pub(crate) orphans: Mutex<Vec<u64>>,
    /// Description of the disk error after which the store rejects all writes; not set if there was none.
    fatal: OnceLock<String>,
}

impl LsmStore {
    /// Opens the LSM store of a disk, or creates it. Deletes SSTs that the manifest does not name. The caller must
    /// then apply the batches in the WAL again. Trees skip the batches that their SSTs already contain.
    ///
    /// # Errors
    /// - [`TreeError::InvalidSettings`]: a setting is out of range.
    /// - [`TreeError::Corrupt`]: the manifest is corrupt, so it is unknown which SSTs are live. A corrupt SST does not
    ///   prevent opening, and only reads that need this SST fail.
    pub fn open(
        disk: Disk,
        settings: TreeSettings,
        merge_operators: MergeOperators,
    ) -> Result<LsmStore, TreeError> {
        let store = LsmStore::load(disk, settings, merge_operators)?;
        store.make_durable()?;
        store.remove_orphan_files().map(|()| store)
    }

    /// Works like [`LsmStore::open`], but does not change the disk. Before any maintenance, the caller must call
    /// [`LsmStore::make_durable`].
    pub fn load(
        disk: Disk,
        settings: TreeSettings,
        merge_operators: MergeOperators,
    ) -> Result<LsmStore, TreeError> {
        settings.check()?;
        let files = Arc::new(FileCache::new(disk.clone(), settings.cache_bytes, settings.max_open_files));
        let mut manifest = Manifest::load(&disk)?.unwrap_or_else(Manifest::new);
        let orphans = orphan_files::find(&disk, &mut manifest)?;
        let mut state = StoreState { dropped: manifest.dropped.clone(), ..StoreState::default() };
        let mut applied = 0;
        for (id, record) in &manifest.trees {
            let mut tree = TreeState::new(merge_operators(*id), &files, record.flushed_lsn);
            let open = |meta: &super::sst_reader::SstMeta| Arc::new(SstReader::new(meta.clone(), &files));
            let runs = record
                .runs
                .iter()
                .map(|run| SortedRun { level: run.level, files: run.files.iter().map(open).collect() });
            tree.install(0, runs.collect(), &settings);
            tree.withhold(&record.withheld);
            applied = applied.max(record.flushed_lsn);
            state.trees.insert(*id, tree);
        }
        let inner = Inner {
            disk,
            settings: Arc::new(settings),
            merge_operators,
            files,
            state: RwLock::new(state),
            snapshots: SnapshotTracker::new(manifest.sequence),
            applied: AtomicU64::new(applied),
            manifest_version: AtomicU64::new(0),
            debt: CompactionDebtCounters::default(),
            writer: Mutex::default(),
            maintenance: Mutex::new(MaintenanceState::new(manifest)),
            maintenance_queue: Mutex::default(),
            orphans: Mutex::new(orphans),
            fatal: OnceLock::new(),
        };
        inner.debt.count(&inner.state());
        Ok(LsmStore { inner: Arc::new(inner) })
    }

    /// Writes the manifest again, or for the first time. The previous process may have died while it replaced the
    /// manifest, or after a failed sync. Then it is unknown whether the loaded manifest would survive a power failure.
    pub fn make_durable(&self) -> Result<(), TreeError> {
        let disk = &self.inner.disk;
        disk.make_folder(FOLDER)?;
        match self.inner.maintenance().manifest.store(disk) {
            // A full disk must not prevent a node from starting. In this case, it must be enough to sync the directory.
            Err(DiskError::Full { .. }) if disk.open(manifest::NAME).is_ok() => Ok(disk.sync_folder(FOLDER)?),
            stored => Ok(stored?),
        }
    }

    /// Returns the value of a key. The tree's merge operator combines all values that were written to the key and are
    /// not covered by range deletions. The result may be a tombstone or an expired cell, which the caller must
    /// recognize.
    pub fn get(&self, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, TreeError> {
        self.get_with_tier(tree, key, ReadTier::Disk)
    }

    /// Works like [`LsmStore::get`], but the caller decides whether the read may wait for the disk.
    ///
    /// # Errors
    /// [`TreeError::WouldBlock`] if `tier` is [`ReadTier::Memory`] and the read needs data from the disk. Other errors
    /// mean that an SST cannot be read.
    pub fn get_with_tier(
        &self,
        tree: TreeId,
        key: &[u8],
        tier: ReadTier,
    ) -> Result<Option<Bytes>, TreeError> {
        self.inner.view(tree, None).map_or(Ok(None), |view| view.get(key, tier))
    }

    /// Returns an iterator over the keys with `from <= key < to`, with their values as they are now. Without `to`, the
    /// iterator continues to the last key.
    pub fn scan(
        &self,
        tree: TreeId,
        from: impl Into<Bytes>,
        to: Option<Bytes>,
        backward: bool,
    ) -> Result<Scan, TreeError> {
        self.scan_with_tier(tree, from, to, backward, ReadTier::Disk)
    }

    /// Works like [`LsmStore::scan`], but the caller decides whether the scan may wait for the disk.
    ///
    /// # Errors
    /// The same as for [`LsmStore::get_with_tier`]. Each step of the scan may return these errors too, and the first
    /// error ends the scan.
    pub fn scan_with_tier(
        &self,
        tree: TreeId,
        from: impl Into<Bytes>,
        to: Option<Bytes>,
        backward: bool,
        tier: ReadTier,
    ) -> Result<Scan, TreeError> {
        self.inner.view_or_empty(tree, None).scan(from.into(), to, backward, tier)
    }

    /// Takes a snapshot of all trees as they are now. Compaction keeps the versions that the snapshot sees, until the
    /// snapshot is dropped.
    pub fn snapshot(&self) -> Snapshot {
        Snapshot { inner: self.inner.clone(), pin: self.inner.snapshots.take_snapshot(None) }
    }

    /// Returns the lowest LSN of a change that exists only in memory, among the trees for which `of` returns true.
    /// Returns `None` if SSTs contain all changes of these trees. A batch that is being applied during the call may be
    /// missed.
    pub fn oldest_unflushed(&self, of: impl Fn(TreeId) -> bool) -> Option<Lsn> {
        let state = self.inner.state();
        let memtables =
            state.trees.iter().filter(|(id, _)| of(**id)).flat_map(|(_, tree)| &tree.super_version.memtables);
        memtables.filter_map(|memtable| memtable.first_lsn()).min().map(Lsn)
    }

    /// Returns the highest LSN that was applied. Right after opening, this is the highest LSN in SSTs.
    pub(crate) fn applied_lsn(&self) -> Lsn {
        Lsn(self.inner.applied.load(SeqCst))
    }

    /// Returns the LSN of the last batch that a tree received; 0 if there is none.
    pub fn tree_applied_lsn(&self, tree: TreeId) -> Lsn {
        Lsn(self.inner.state().applied(tree))
    }

    /// Returns the ids of all trees.
    pub fn trees(&self) -> Vec<TreeId> {
        self.inner.state().trees.keys().copied().collect()
    }

    /// Returns the memory of the block cache in bytes. The cache contains data blocks, indexes, filters and merged
    /// rows.
    pub fn cache_bytes(&self) -> usize {
        self.inner.files.cache.bytes()
    }
}

impl fmt::Debug for LsmStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LsmStore at LSN {}", self.applied_lsn())
    }
}

impl Inner {
    pub(crate) fn state(&self) -> RwLockReadGuard<'_, StoreState> {
        self.state.read()
    }

    pub(crate) fn state_mut(&self) -> RwLockWriteGuard<'_, StoreState> {
        self.state.write()
    }

    /// Locks the state of maintenance. A waiting thread gets the lock before the one that has just released it.
    /// Otherwise, a long compaction would lock it again after each step, and an ingest would wait until its end.
    pub(crate) fn maintenance(&self) -> MutexGuard<'_, MaintenanceState> {
        let _next = self.maintenance_queue.lock();
        self.maintenance.lock()
    }

    pub(crate) fn check_writable(&self) -> Result<(), TreeError> {
        self.fatal.get().map_or(Ok(()), |why| Err(TreeError::Fatal(why.clone())))
    }

    /// Marks the store as failed, so that nothing is written any more. Returns the error to report.
    pub(crate) fn fail(&self, why: &str) -> TreeError {
        TreeError::Fatal(self.fatal.get_or_init(|| why.to_owned()).clone())
    }

    /// Returns the error to report after a write has failed with `error`. If the cause is the disk, marks the store as
    /// failed.
    pub(crate) fn failed(&self, error: TreeError) -> TreeError {
        match error {
            TreeError::Disk(error) => self.fail(&error.to_string()),
            error => error,
        }
    }

    /// Returns the sequence numbers of all snapshots, ascending. Compaction keeps the versions that these snapshots
    /// see.
    pub(crate) fn snapshot_sequences(&self) -> Vec<u64> {
        #[cfg(test)]
        if core_types::is_injected!(self.settings.injected_bug, super::settings::InjectedBug::SnapshotsMerged)
        {
            return Vec::new();
        }
        self.snapshots.snapshot_sequences()
    }

    /// Creates a read view of a tree at `sequence`, or at the visible sequence number if `sequence` is `None`. Returns
    /// `None` if the tree does not exist.
    pub(crate) fn view(&self, tree: TreeId, sequence: Option<u64>) -> Option<ReadView> {
        let state = self.state();
        // The lock is held until the sequence number is pinned, so no memtable is frozen and no job ends in between.
        let found = state.trees.get(&tree)?;
        #[cfg(test)]
        let sequence = sequence.filter(|_| {
            !core_types::is_injected!(
                self.settings.injected_bug,
                super::settings::InjectedBug::SnapshotReadsNewer
            )
        });
        // If a sequence number is given, it belongs to a snapshot that the caller holds, so it is already pinned.
        let pin =
            sequence.map_or_else(|| self.snapshots.pin_latest(), |sequence| self.snapshots.pin(sequence));
        Some(ReadView {
            tree,
            super_version: found.super_version.clone(),
            sequence: pin.sequence(),
            _pin: pin,
        })
    }

    /// Creates a read view like [`Inner::view`]. If the tree does not exist, the view is empty.
    pub(crate) fn view_or_empty(&self, tree: TreeId, sequence: Option<u64>) -> ReadView {
        self.view(tree, sequence).unwrap_or_else(|| {
            let pin = self.snapshots.pin_latest();
            let super_version = TreeState::new((self.merge_operators)(tree), &self.files, 0).super_version;
            ReadView { tree, super_version, sequence: pin.sequence(), _pin: pin }
        })
    }
}

/// All trees as they were when the snapshot was taken, except trees that were dropped since then.
pub struct Snapshot {
    pub(crate) inner: Arc<Inner>,
    pin: SnapshotPin,
}

impl Snapshot {
    /// Returns the sequence number of the last batch that the snapshot sees. This number may be higher than the LSN of
    /// the batch (see the top of this file).
    pub(crate) fn sequence(&self) -> u64 {
        self.pin.sequence()
    }

    /// Works like [`LsmStore::get_with_tier`], at this snapshot.
    pub fn get_with_tier(
        &self,
        tree: TreeId,
        key: &[u8],
        tier: ReadTier,
    ) -> Result<Option<Bytes>, TreeError> {
        self.inner.view(tree, Some(self.sequence())).map_or(Ok(None), |view| view.get(key, tier))
    }

    /// Works like [`LsmStore::scan`], at this snapshot.
    pub fn scan(
        &self,
        tree: TreeId,
        from: impl Into<Bytes>,
        to: Option<Bytes>,
        backward: bool,
    ) -> Result<Scan, TreeError> {
        self.scan_with_tier(tree, from, to, backward, ReadTier::Disk)
    }

    /// Works like [`LsmStore::scan_with_tier`], at this snapshot.
    pub fn scan_with_tier(
        &self,
        tree: TreeId,
        from: impl Into<Bytes>,
        to: Option<Bytes>,
        backward: bool,
        tier: ReadTier,
    ) -> Result<Scan, TreeError> {
        self.inner.view_or_empty(tree, Some(self.sequence())).scan(from.into(), to, backward, tier)
    }
}
