//! Maintenance: flushes, compactions, and the manifest changes that install their results.
//! [`LsmStore::run_maintenance`] does all this work on the caller's thread, with a budget for each call.
//!
//! New SSTs are installed in an order that survives a power failure at any point:
//!
//! 1. Write the new SSTs and sync them.
//! 2. Sync the directory, so that their names are durable.
//! 3. Replace the manifest durably. From now on, the new SSTs are live, and the old ones are not.
//! 4. Show the new SSTs to readers, and only now report the LSNs as flushed.
//! 5. Delete the old SSTs when no reader holds them. If the process ends before that, opening the store deletes them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound::{Excluded, Unbounded},
    sync::Arc,
    time::Duration,
};

use runtime::DiskError;

use super::{
    GcHorizon, TreeError, TreeId, WorkStatus,
    background_job::{BackgroundJob, JobError, JobPlan, ReplacedInputs},
    compaction_picker::{SortedRun, pick_compaction, pick_recent_runs},
    format::{FOLDER, file_name},
    job_planner::{CompactionChoice, gc_horizon_of},
    lsm_store::{Inner, LsmStore},
    manifest::{Manifest, RunRecord},
    memtable_reclaim::MemtableReclaimer,
    sst_reader::{SstMeta, SstReader},
    state::SuperVersion,
    sweep::Sweeps,
    tombstone_compaction::{TombstoneCompaction, pick_tombstone_compaction},
};

/// Minimum time in seconds between two searches of the same tree for droppable SSTs (see `tombstone_compaction`). If
/// the SSTs of the tree have changed, the next search starts earlier.
const LOOK_SECONDS: u32 = 10;

/// State of maintenance: the manifest, the jobs in progress, and the requested compactions.
pub(crate) struct MaintenanceState {
    /// The manifest as it is on the disk, except for the id of the next file.
    pub(crate) manifest: Manifest,
    flush: Option<BackgroundJob>,
    compaction: Option<BackgroundJob>,
    /// Trees that a test wants to be compacted into one run.
    #[cfg(test)]
    pub(crate) full_compactions: BTreeSet<TreeId>,
    /// Trees whose newest runs must be merged, as requested by [`LsmStore::compact_recent_runs`].
    recent_run_merges: BTreeSet<TreeId>,
    /// True if the last compaction was chosen to leave out removed keys.
    last_was_removal: bool,
    sweeps: Sweeps,
    /// True if `compaction` rewrites one SST in its level for a sweep. Its output is discarded if nothing was removed.
    is_optional: bool,
    /// The tree that was compacted last.
    last: TreeId,
    /// Trees in which the last search found no droppable SST. The value has the time of this search, in seconds since
    /// 1970. A tree's entry is removed when its runs change.
    searched: BTreeMap<TreeId, u32>,
    /// SSTs that are no longer in the manifest. Readers may still hold them.
    obsolete: Vec<Arc<SstReader>>,
    memtable_reclaimer: MemtableReclaimer,
}

/// Describes which data of a tree is newly in SSTs: the `count` oldest memtables, and all changes up to the LSN `up_to`
/// and the sequence number `sequence`. For data that was never in a memtable, `count` is 0.
pub(crate) struct FlushedMemtables {
    pub(crate) count: usize,
    pub(crate) up_to: u64,
    pub(crate) sequence: u64,
}

/// Selects one of the two jobs that can be in progress: the flush or the compaction.
type Slot = fn(&mut MaintenanceState) -> &mut Option<BackgroundJob>;

impl MaintenanceState {
    fn flush(&mut self) -> &mut Option<BackgroundJob> {
        &mut self.flush
    }

    fn compaction(&mut self) -> &mut Option<BackgroundJob> {
        &mut self.compaction
    }

    /// Reserves an id for a new SST.
    pub(crate) fn take_file_id(&mut self) -> u64 {
        let id = self.manifest.next_file;
        self.manifest.next_file += 1;
        id
    }

    pub(crate) fn new(manifest: Manifest) -> MaintenanceState {
        MaintenanceState {
            manifest,
            flush: None,
            compaction: None,
            #[cfg(test)]
            full_compactions: BTreeSet::new(),
            recent_run_merges: BTreeSet::new(),
            last_was_removal: false,
            sweeps: Sweeps::default(),
            is_optional: false,
            last: TreeId(0),
            searched: BTreeMap::new(),
            obsolete: Vec::new(),
            memtable_reclaimer: MemtableReclaimer::default(),
        }
    }
}

impl LsmStore {
    /// Runs one step of the next flush or compaction that is due; flushes come first. A step processes about
    /// `budget_bytes` of data. `horizons` returns the GC horizon of a tree, or `None` if nothing may be purged from the
    /// tree. During WAL replay, nothing may be purged, because the WAL may contain old values.
    ///
    /// # Errors
    /// - [`TreeError::DiskFull`]: nothing has changed, and the next call tries again.
    /// - [`TreeError::Corrupt`], [`TreeError::Version`], [`TreeError::Disk`]: a compaction could not read an SST. The
    ///   tree of this SST is not compacted any more.
    /// - [`TreeError::Fatal`]: the disk has failed.
    pub fn run_maintenance(
        &self,
        budget_bytes: u64,
        horizons: &dyn Fn(TreeId) -> Option<GcHorizon>,
    ) -> Result<WorkStatus, TreeError> {
        let inner = &self.inner;
        inner.check_writable()?;
        let mut maintenance = inner.maintenance();
        maintenance.collect_garbage(inner)?;
        let frees = maintenance.memtable_reclaimer.free_some();
        // On a full disk, a flush may need the space that this frees.
        if let Some((tree, files)) = inner.find_removed_files() {
            maintenance.delete_files(inner, tree, files)?;
            return Ok(WorkStatus::More);
        }
        if maintenance.flush.is_none() {
            maintenance.flush = inner.plan_flush().map(|plan| inner.job(plan));
            if maintenance.flush.is_some() {
                // A step may flush more keys than it frees. This call ensures that the memtables of at most one flush
                // wait to be freed.
                maintenance.memtable_reclaimer.free_all();
            }
        }
        if maintenance.flush.is_some() {
            maintenance.run(inner, budget_bytes, MaintenanceState::flush)?;
            return Ok(WorkStatus::More);
        }
        if maintenance.compaction.is_none()
            && let Some(choice) = maintenance.choose(inner).or_else(|| maintenance.choose_sweep(inner))
        {
            let tree = choice.tree;
            if choice.moves {
                maintenance.move_files(inner, choice).inspect_err(|_| maintenance.sweeps.abandon(tree))?;
                return Ok(WorkStatus::More);
            }
            let horizon = horizons(tree);
            maintenance.compaction = Some(inner.begin_compaction(choice, horizon)?);
        }
        if maintenance.compaction.is_some() {
            maintenance.run(inner, budget_bytes, MaintenanceState::compaction)?;
            return Ok(WorkStatus::More);
        }
        if maintenance.compact_tombstones(inner, horizons)? {
            return Ok(WorkStatus::More);
        }
        maintenance.collect_garbage(inner)?;
        Ok(if frees { WorkStatus::More } else { WorkStatus::Done })
    }

    /// Requests a merge of the newest runs of each tree. [`LsmStore::run_maintenance`] performs the merges. Call this
    /// function when there are no writes. Returns true if there are runs to merge.
    ///
    /// Merging makes reads faster: a key that was written repeatedly has values in several of these runs, and a read
    /// has to search all of them. A run that is much larger than all newer runs together is not merged, because
    /// rewriting it repeatedly would cost more than it gains.
    pub fn compact_recent_runs(&self) -> bool {
        let mut maintenance = self.inner.maintenance();
        let state = self.inner.state();
        let readable = state.trees.iter().filter(|(_, tree)| !tree.is_unreadable);
        let recent = readable.filter(|(_, tree)| pick_recent_runs(&tree.super_version.runs).is_some());
        maintenance.recent_run_merges = recent.map(|(id, _)| *id).collect();
        !maintenance.recent_run_merges.is_empty()
    }

    /// Requests a sweep of each tree, which removes all data that is deleted, replaced or purgeable now.
    /// [`LsmStore::run_maintenance`] sweeps when no other compaction is due, and the present snapshots have ended.
    pub fn sweep_all(&self) {
        self.inner.maintenance().sweeps.begin_round(&self.inner, self.trees());
    }

    /// Requests those sweeps of the last [`LsmStore::sweep_all`] again that have not succeeded.
    pub fn repeat_failed_sweeps(&self) {
        self.inner.maintenance().sweeps.continue_round(&self.inner);
    }

    /// Returns whether the sweeps of [`LsmStore::sweep_all`] have succeeded, and no reader holds a replaced SST.
    /// Returns `None` while a sweep is running.
    pub fn sweep_outcome(&self) -> Option<bool> {
        let maintenance = self.inner.maintenance();
        maintenance
            .sweeps
            .round_outcome()
            .map(|has_succeeded| has_succeeded && maintenance.obsolete.is_empty())
    }

    /// Requests sweeps of the trees whose SSTs have much deleted data. Call this function every few seconds,
    /// with the time since boot.
    pub fn sweep_for_space(&self, now: Duration) {
        self.inner.maintenance().sweeps.begin_for_space(&self.inner, now);
    }

    /// Drops a tree and frees its space. Later changes to this tree have no effect. The drop is durable when this
    /// function returns.
    pub fn drop_tree(&self, tree: TreeId) -> Result<(), TreeError> {
        let inner = &self.inner;
        inner.check_writable()?;
        let mut maintenance = inner.maintenance();
        let mut manifest = maintenance.manifest.clone();
        manifest.trees.remove(&tree);
        manifest.dropped.insert(tree);
        inner.store(&manifest)?;
        maintenance.manifest = manifest;
        let dropped = {
            let mut state = inner.state_mut();
            state.dropped.insert(tree);
            let dropped = state.trees.remove(&tree);
            inner.debt.count(&state);
            dropped
        };
        maintenance.abandon_jobs(inner, tree);
        maintenance.searched.remove(&tree);
        if let Some(dropped) = dropped {
            maintenance.memtable_reclaimer.add(&dropped.super_version.memtables);
            maintenance
                .obsolete
                .extend(dropped.super_version.runs.iter().flat_map(|run| run.files.iter().cloned()));
        }
        maintenance.collect_garbage(inner)
    }

    /// Removes a tree from the list of dropped trees. The caller must ensure that the WAL contains no more changes to
    /// this tree, because a replay of such changes would create the tree again. The removal is durable when this
    /// function returns.
    pub fn forget_dropped_tree(&self, tree: TreeId) -> Result<(), TreeError> {
        let inner = &self.inner;
        inner.check_writable()?;
        let mut maintenance = inner.maintenance();
        if !maintenance.manifest.dropped.contains(&tree) {
            return Ok(());
        }
        let mut manifest = maintenance.manifest.clone();
        manifest.dropped.remove(&tree);
        inner.store(&manifest)?;
        maintenance.manifest = manifest;
        inner.state_mut().dropped.remove(&tree);
        Ok(())
    }

    /// Returns the dropped trees, except those that [`LsmStore::forget_dropped_tree`] has removed from the list.
    pub fn dropped_trees(&self) -> Vec<TreeId> {
        self.inner.state().dropped.iter().copied().collect()
    }
}

impl Inner {
    fn job(&self, plan: JobPlan) -> BackgroundJob {
        BackgroundJob::new(plan, self.disk.clone(), self.settings.clone())
    }

    /// Begins a compaction. If an input cannot be read, excludes the tree from compaction.
    fn begin_compaction(
        &self,
        choice: CompactionChoice,
        horizon: Option<GcHorizon>,
    ) -> Result<BackgroundJob, TreeError> {
        let tree = choice.tree;
        let plan = self.plan_compaction(choice, horizon).inspect_err(|_| self.give_up(tree))?;
        Ok(self.job(plan))
    }

    /// Excludes a tree from compaction, because one of its SSTs cannot be read.
    fn give_up(&self, tree: TreeId) {
        let mut state = self.state_mut();
        if let Some(tree) = state.trees.get_mut(&tree) {
            tree.is_unreadable = true;
        }
        self.debt.count(&state);
    }

    /// Replaces the manifest durably. If the disk is full, the old manifest remains. After any other error, the state
    /// of the disk is unknown, and the store is marked as failed.
    pub(crate) fn store(&self, manifest: &Manifest) -> Result<(), TreeError> {
        self.manifest_version.fetch_add(1, std::sync::atomic::Ordering::SeqCst);
        #[cfg(test)]
        if core_types::is_injected!(
            self.settings.injected_bug,
            super::settings::InjectedBug::ManifestUnsynced
        ) {
            let written = self.disk.remove(super::manifest::NAME).and_then(|()| {
                let bytes = manifest.encode();
                self.disk.create(super::manifest::NAME, bytes.len() as u64)?.write_at(&bytes, 0)
            });
            return written.map_err(|error| self.fail(&error.to_string()));
        }
        manifest.store(&self.disk).map_err(|error| match error {
            DiskError::Full { .. } => TreeError::DiskFull,
            error => self.fail(&error.to_string()),
        })
    }
}

impl MaintenanceState {
    /// Chooses the next compaction. Compactions that leave out removed keys take turns with all others.
    fn choose(&mut self, inner: &Inner) -> Option<CompactionChoice> {
        self.is_optional = false;
        if self.last_was_removal {
            self.last_was_removal = false;
            return self.choose_merge(inner).or_else(|| inner.choose_removal());
        }
        let removal = inner.choose_removal();
        self.last_was_removal = removal.is_some();
        removal.or_else(|| self.choose_merge(inner))
    }

    fn choose_sweep(&mut self, inner: &Inner) -> Option<CompactionChoice> {
        let choice = self.sweeps.choose(inner, self.manifest.next_file)?;
        self.is_optional = choice.pick.inputs.len() == 1 && !choice.pick.is_move(&choice.super_version.runs);
        Some(choice)
    }

    /// Chooses the next compaction that was requested, or that is due because of the sizes of the runs.
    fn choose_merge(&mut self, inner: &Inner) -> Option<CompactionChoice> {
        let state = inner.state();
        // Trees take turns, so that a tree that constantly needs compaction does not delay other trees.
        let after_last = state.trees.range((Excluded(self.last), Unbounded));
        for (&id, tree) in after_last.chain(state.trees.range(..=self.last)) {
            if tree.is_unreadable {
                continue;
            }
            let runs = &tree.super_version.runs;
            let super_version = || tree.super_version.clone();
            let requested = if self.recent_run_merges.remove(&id) { pick_recent_runs(runs) } else { None };
            #[cfg(test)]
            let requested = if self.full_compactions.remove(&id) {
                super::compaction_picker::pick_full_compaction(runs).or(requested)
            } else {
                requested
            };
            let chosen = match requested {
                Some(pick) => {
                    Some(CompactionChoice { tree: id, super_version: super_version(), pick, moves: false })
                }
                None => pick_compaction(runs, &inner.settings).map(|pick| {
                    let moves = pick.is_move(runs);
                    CompactionChoice { tree: id, super_version: super_version(), pick, moves }
                }),
            };
            if chosen.is_some() {
                self.last = id;
                return chosen;
            }
        }
        None
    }

    /// Looks for an SST that consists mostly of tombstones and expired cells, in trees that need no other compaction.
    /// Drops or compacts this SST, and returns true if there was one. Each tree is searched only from time to time,
    /// because a search visits all SSTs of the tree.
    fn compact_tombstones(
        &mut self,
        inner: &Inner,
        horizons: &dyn Fn(TreeId) -> Option<GcHorizon>,
    ) -> Result<bool, TreeError> {
        if !inner.snapshot_sequences().is_empty() {
            return Ok(false);
        }
        let candidates: Vec<(TreeId, Arc<SuperVersion>)> = {
            let state = inner.state();
            let trees = state.trees.iter().filter(|(_, tree)| tree.may_be_droppable && !tree.is_unreadable);
            trees.map(|(id, tree)| (*id, tree.super_version.clone())).collect()
        };
        for (tree, super_version) in candidates {
            // `horizons` may use the store, so it is called without the store's lock.
            let Some(horizon) = gc_horizon_of(&super_version, horizons(tree)) else { continue };
            let looked = self.searched.get(&tree);
            if looked.is_some_and(|looked| horizon.now_seconds < looked.saturating_add(LOOK_SECONDS)) {
                continue;
            }
            let found = pick_tombstone_compaction(
                &super_version,
                horizon,
                #[cfg(test)]
                &inner.settings,
            );
            let pick = match found {
                None => {
                    self.searched.insert(tree, horizon.now_seconds);
                    continue;
                }
                Some(TombstoneCompaction::Drop(file)) => {
                    self.delete_files(inner, tree, vec![file])?;
                    return Ok(true);
                }
                Some(TombstoneCompaction::Compact(pick)) => pick,
            };
            let moves = pick.is_move(&super_version.runs);
            let choice = CompactionChoice { tree, super_version, pick, moves };
            if moves {
                self.move_files(inner, choice)?;
            } else {
                self.compaction = Some(inner.begin_compaction(choice, Some(horizon))?);
            }
            return Ok(true);
        }
        Ok(false)
    }

    /// Deletes SSTs of a tree. No job of the tree may be reading them.
    pub(super) fn delete_files(
        &mut self,
        inner: &Inner,
        id: TreeId,
        files: Vec<Arc<SstReader>>,
    ) -> Result<(), TreeError> {
        let replaces = ReplacedInputs::Files(files.clone());
        let runs = {
            let state = inner.state();
            let tree = state.trees.get(&id).expect("dropping a tree waits for maintenance");
            replaced(&tree.super_version.runs, &replaces, Vec::new(), 0)
        };
        self.commit(inner, id, runs, None)?;
        self.obsolete.extend(files);
        Ok(())
    }

    /// Moves SSTs to another level without rewriting them.
    fn move_files(&mut self, inner: &Inner, choice: CompactionChoice) -> Result<(), TreeError> {
        let files: Vec<Arc<SstReader>> = choice.pick.inputs.into_iter().flatten().collect();
        let replaces = ReplacedInputs::Files(files.clone());
        let runs = replaced(&choice.super_version.runs, &replaces, files, choice.pick.level);
        self.commit(inner, choice.tree, runs, None)
    }

    /// Returns the level to which a running compaction of the tree writes.
    pub(crate) fn compaction_level(&self, tree: TreeId) -> Option<u8> {
        self.compaction.as_ref().filter(|job| job.plan.tree == tree).map(|job| job.plan.level)
    }

    /// Runs one step of a job. Installs its output after the last step, and abandons the job if it fails.
    fn run(&mut self, inner: &Inner, budget_bytes: u64, slot: Slot) -> Result<(), TreeError> {
        let mut next_file = self.manifest.next_file;
        let job = slot(self).as_mut().expect("the caller has started this job");
        let tree = job.plan.tree;
        let stepped = job.step(&mut next_file, budget_bytes);
        let is_copy = !job.has_removed && job.plan.level > 0 && job.plan.file_ends.cuts.is_empty();
        self.manifest.next_file = next_file;
        let ended = match stepped {
            Ok(false) => return Ok(()),
            // The job has removed nothing. The old SST stays, so that backups need not upload a copy.
            Ok(true) if is_copy && self.is_optional => {
                self.abandon(inner, slot);
                return Ok(());
            }
            Ok(true) => self.install(inner, slot).map_err(JobError::Write),
            Err(failure) => Err(failure),
        };
        ended.map_err(|failure| {
            let error = match failure {
                JobError::Read(error) => {
                    inner.give_up(tree);
                    error
                }
                JobError::Write(TreeError::Disk(error)) => inner.fail(&error.to_string()),
                JobError::Write(error) => error,
            };
            self.sweeps.abandon(tree);
            self.abandon(inner, slot);
            error
        })
    }

    /// Abandons the jobs of a tree.
    pub(crate) fn abandon_jobs(&mut self, inner: &Inner, tree: TreeId) {
        for slot in [MaintenanceState::flush as Slot, MaintenanceState::compaction] {
            if slot(self).as_ref().is_some_and(|job| job.plan.tree == tree) {
                self.sweeps.repeat(tree);
                self.abandon(inner, slot);
            }
        }
    }

    /// Abandons a job and deletes its files.
    fn abandon(&mut self, inner: &Inner, slot: Slot) {
        // After a disk error, the manifest on the disk may name these files, so they are kept.
        if let Some(job) = slot(self).take().filter(|_| inner.check_writable().is_ok()) {
            for name in job.files() {
                // If a file cannot be deleted here, opening the store deletes it.
                let _ = inner.disk.remove(&name);
            }
        }
    }

    /// Installs the output of a finished job.
    fn install(&mut self, inner: &Inner, slot: Slot) -> Result<(), TreeError> {
        let job = slot(self).as_ref().expect("the job has just ended");
        let id = job.plan.tree;
        let done = job.done.clone();
        let level = job.plan.level;
        let open = |meta: &SstMeta| {
            let file = SstReader::new(meta.clone(), &inner.files);
            file.preload_footer();
            Arc::new(file)
        };
        let kept = job.plan.file_ends.kept.clone();
        let mut new_files = Vec::from_iter(done.iter().map(open).chain(kept.iter().cloned()));
        new_files.sort_by(|a, b| a.meta.from.cmp(&b.meta.from));
        let runs = {
            let state = inner.state();
            let tree = state.trees.get(&id).expect("dropping a tree abandons its jobs");
            replaced(&tree.super_version.runs, &job.plan.replaced_inputs, new_files, level)
        };
        let flushed = match job.plan.replaced_inputs {
            ReplacedInputs::Memtables { count, up_to, sequence } => {
                Some(FlushedMemtables { count, up_to, sequence })
            }
            ReplacedInputs::Files(_) => None,
        };
        sync_names(inner, &done)?;
        #[cfg(test)]
        remove_early(inner, &job.plan.replaced_inputs);
        self.commit(inner, id, runs, flushed)?;
        let job = slot(self).take().expect("the job has just ended");
        if let ReplacedInputs::Files(files) = job.plan.replaced_inputs {
            self.obsolete
                .extend(files.into_iter().filter(|file| !kept.iter().any(|kept| Arc::ptr_eq(kept, file))));
        }
        Ok(())
    }

    /// Replaces the runs of a tree, first in the manifest and then for readers.
    pub(crate) fn commit(
        &mut self,
        inner: &Inner,
        id: TreeId,
        runs: Vec<SortedRun>,
        flushed: Option<FlushedMemtables>,
    ) -> Result<(), TreeError> {
        assert!(runs.is_sorted_by(|a, b| a.level == 0 || a.level < b.level), "only level 0 has several runs");
        assert!(
            runs.iter().all(|run| run.files.is_sorted_by(|a, b| a
                .meta
                .to
                .as_ref()
                .is_some_and(|to| *to <= b.meta.from))),
            "the SSTs of a run do not overlap"
        );
        debug_assert!(
            runs.iter().flat_map(|run| &run.files).all(|file| file.meta.id < self.manifest.next_file),
            "no id of an SST is used again"
        );
        debug_assert!(!self.manifest.dropped.contains(&id), "a dropped tree gets no SSTs");
        let mut manifest = self.manifest.clone();
        let record = manifest.trees.entry(id).or_default();
        record.runs = runs.iter().map(record_of).collect();
        if let Some(flushed) = &flushed {
            debug_assert!(
                flushed.count == 0 || record.flushed_lsn <= flushed.up_to,
                "memtables are flushed in order"
            );
            record.flushed_lsn = flushed.up_to;
            manifest.sequence = manifest.sequence.max(flushed.sequence);
        }
        inner.store(&manifest)?;
        self.manifest = manifest;
        self.searched.remove(&id);
        let mut state = inner.state_mut();
        if let Some(tree) = state.trees.get_mut(&id) {
            #[cfg(test)]
            tree.count_written_bytes(&runs, flushed.is_some());
            let flushed = tree.install(flushed.map_or(0, |flushed| flushed.count), runs, &inner.settings);
            tree.end_removals(inner.snapshots.visible_sequence());
            self.memtable_reclaimer.add(&flushed);
        }
        inner.debt.count(&state);
        Ok(())
    }

    /// Deletes obsolete SSTs that no reader holds.
    fn collect_garbage(&mut self, inner: &Inner) -> Result<(), TreeError> {
        let (free, held) =
            std::mem::take(&mut self.obsolete).into_iter().partition(|file| Arc::strong_count(file) == 1);
        self.obsolete = held;
        let free: Vec<Arc<SstReader>> = free;
        for file in free {
            debug_assert!(
                self.manifest
                    .trees
                    .values()
                    .flat_map(|tree| &tree.runs)
                    .flat_map(|run| &run.files)
                    .all(|it| it.id != file.meta.id),
                "an SST stays while the manifest names it"
            );
            file.evict();
            match inner.disk.remove(&file_name(file.meta.id)) {
                Ok(()) | Err(DiskError::NotFound { .. }) => {}
                Err(error) => return Err(inner.fail(&error.to_string())),
            }
        }
        Ok(())
    }
}

/// Makes the names of new SSTs durable.
pub(crate) fn sync_names(inner: &Inner, files: &[SstMeta]) -> Result<(), TreeError> {
    #[cfg(test)]
    if core_types::is_injected!(inner.settings.injected_bug, super::settings::InjectedBug::FolderUnsynced) {
        return Ok(());
    }
    if files.is_empty() {
        return Ok(());
    }
    inner.disk.sync_folder(FOLDER).map_err(|error| inner.fail(&error.to_string()))
}

#[cfg(test)]
fn remove_early(inner: &Inner, replaced_inputs: &ReplacedInputs) {
    if let ReplacedInputs::Files(files) = replaced_inputs
        && core_types::is_injected!(inner.settings.injected_bug, super::settings::InjectedBug::RemovedEarly)
    {
        for file in files {
            let _ = inner.disk.remove(&file_name(file.meta.id));
        }
    }
}

fn record_of(run: &SortedRun) -> RunRecord {
    RunRecord { level: run.level, files: run.files.iter().map(|file| file.meta.clone()).collect() }
}

/// Returns the runs of a tree after a job. The inputs of the job are removed, and its output `new_files` is added to
/// `level`.
pub(crate) fn replaced(
    runs: &[SortedRun],
    replaced_inputs: &ReplacedInputs,
    new_files: Vec<Arc<SstReader>>,
    level: u8,
) -> Vec<SortedRun> {
    let mut runs = runs.to_vec();
    let mut at = 0;
    if let ReplacedInputs::Files(files) = replaced_inputs {
        let gone: BTreeSet<u64> = files.iter().map(|file| file.meta.id).collect();
        debug_assert_eq!(
            runs.iter().flat_map(|run| &run.files).filter(|file| gone.contains(&file.meta.id)).count(),
            gone.len(),
            "no other job has replaced the inputs of a job"
        );
        let touched = |run: &SortedRun| run.files.iter().any(|file| gone.contains(&file.meta.id));
        at = runs.iter().position(touched).unwrap_or(0);
        for run in &mut runs {
            run.files.retain(|file| !gone.contains(&file.meta.id));
        }
    }
    match runs.iter_mut().find(|run| level > 0 && run.level == level) {
        Some(run) => {
            run.files.extend(new_files);
            run.files.sort_by(|a, b| a.meta.from.cmp(&b.meta.from));
        }
        None => {
            // In level 0, the new run takes the position of its first input. In other levels, it comes after all runs
            // of the levels above.
            let at = if level == 0 { at } else { runs.partition_point(|run| run.level < level) };
            runs.insert(at, SortedRun { level, files: new_files });
        }
    }
    runs.retain(|run| !run.files.is_empty());
    runs
}
