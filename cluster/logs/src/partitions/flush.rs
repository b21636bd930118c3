//! Moves batches from memory to batch files, and deletes files.
//!
//! ```text
//! 1. take the state and the new batches of each changed partition
//! 2. write and sync the file, on another thread
//! 3. append a manifest to the WAL, which lists the valid batch files
//! 4. when the manifest is durable: trim the WAL, and delete the files that it does not name
//! ```
//! After a crash before step 4, the WAL still has everything. Files that nobody needs take only the last two steps, so a
//! full disk can get space again.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use core_types::{GroupId, Lsn, is_injected};
use multi_raft::{settings::InjectedBug, wal_records::PARTITIONS};
use runtime::DiskError;

use super::{
    Partition, Partitions, append,
    obsolete_files::{self, FileUse},
};
use crate::{
    batch_file::{self, StoredPartition},
    context::Event,
    file_writer::{self, WrittenFile},
    recovery::RecoveredLogs,
    run::Run,
    wal_stream::{self, Manifest},
};

/// Time after which a file that could not be written is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The batch files of a node, and the progress of the next one.
#[derive(Default)]
pub(super) struct Files {
    /// Size of the runs in each file, in bytes.
    sizes: BTreeMap<u64, u64>,
    last_number: u64,
    /// Partitions whose state may differ from that in the files.
    changed: BTreeSet<GroupId>,
    /// Partitions that wait until a file with their state is durable.
    waiting: BTreeSet<GroupId>,
    /// The files replace the records of the stream up to this LSN.
    covered: Lsn,
    /// LSN of the last record in the stream.
    last_lsn: Lsn,
    /// LSN of the first record that no file covers, not even the one that is being written.
    first_lsn: Option<Lsn>,
    /// The WAL wants to drop all records before this LSN.
    floor: Lsn,
    wants_cleaning: bool,
    /// Damaged files that the next file is to replace.
    damaged: BTreeSet<u64>,
    /// During erasure: a file number, and a flag. Older files are replaced if they have any obsolete run. The flag is
    /// set when no such file is left.
    erasure: Option<(u64, Arc<AtomicBool>)>,
    /// Time of the next attempt, if the last file could not be written.
    retry_at: Option<Duration>,
    step: Step,
}

#[derive(Default)]
enum Step {
    #[default]
    Idle,
    /// A file is being written. It covers the stream up to `covered`, and contains what is needed of `replaced`.
    Writing { covered: Lsn, replaced: BTreeSet<u64> },
    /// The manifest without the files `removed` is not durable yet.
    Committing { removed: BTreeSet<u64>, is_appended: bool },
    /// The node stops, and changes no more files.
    Frozen,
}

impl Files {
    pub(super) fn new(recovered: &RecoveredLogs) -> Files {
        Files {
            sizes: recovered.files.clone(),
            last_number: recovered.last_file,
            covered: recovered.manifest.covered,
            last_lsn: recovered.lsns.map_or(Lsn(0), |(_, last)| last),
            first_lsn: recovered.lsns.map(|(first, _)| first),
            ..Files::default()
        }
    }

    pub(super) fn mark_changed(&mut self, group: GroupId) {
        self.changed.insert(group);
    }

    /// Asks for a file with the present state of a partition, soon. Returns the number of the next file.
    pub(super) fn request_file(&mut self, group: GroupId) -> u64 {
        self.changed.insert(group);
        self.waiting.insert(group);
        self.last_number + 1
    }

    /// Asks for a file with all changed partitions, soon. Returns `true` if durable files already contain all changes.
    pub(super) fn request_changed(&mut self) -> bool {
        self.waiting.extend(&self.changed);
        self.changed.is_empty() && matches!(self.step, Step::Idle)
    }

    pub(super) fn last_lsn(&self) -> Lsn {
        self.last_lsn
    }

    /// Called when the WAL has accepted `count` records, from the LSN `first` on.
    pub(super) fn on_appended(&mut self, first: Lsn, count: usize) {
        debug_assert!(first > self.last_lsn.max(self.covered), "no file covers a new record");
        self.first_lsn.get_or_insert(first);
        self.last_lsn = Lsn(first.0 + count as u64 - 1);
    }

    pub(super) fn request_cleaning(&mut self) {
        self.wants_cleaning |= !self.sizes.is_empty() || !matches!(self.step, Step::Idle);
    }

    /// Asks for a file that has all that is needed of the damaged file `number`, soon.
    pub(super) fn request_replacement(&mut self, number: u64) {
        self.damaged.insert(number);
    }

    pub(super) fn freeze(&mut self) {
        self.step = Step::Frozen;
    }

    pub(super) fn has_failed(&self) -> bool {
        self.retry_at.is_some()
    }

    pub(super) fn needs_timer(&self) -> bool {
        self.has_failed() || matches!(self.step, Step::Committing { is_appended: false, .. })
    }
}

impl Partitions {
    /// Called when the WAL is to drop all records before `floor`.
    pub fn rewrite_records_before(&mut self, floor: Lsn) {
        self.files.floor = floor;
    }

    /// Begins to replace all batch files that have removed records, and sets `is_done` afterwards.
    pub fn erase_removed_records(&mut self, is_done: Arc<AtomicBool>) {
        self.files.request_cleaning();
        match self.files.wants_cleaning {
            true => self.files.erasure = Some((self.files.last_number + 1, is_done)),
            // There is no file to erase. A node without topics never calls `advance_files`, which would set the flag.
            false => is_done.store(true, Ordering::Release),
        }
    }

    /// Begins to write or delete batch files if that is due, and appends a pending manifest to the WAL.
    pub(super) fn advance_files(&mut self) {
        if matches!(self.files.step, Step::Idle) {
            self.begin_step();
        }
        if let Step::Committing { is_appended: false, .. } = self.files.step {
            self.append_manifest();
        }
    }

    fn begin_step(&mut self) {
        let file_bytes = self.context.settings.file_bytes;
        let mut replaced = BTreeSet::new();
        if mem::take(&mut self.files.wants_cleaning) {
            let uses = self.count_file_uses();
            let unused = obsolete_files::unused(&uses);
            if !unused.is_empty() {
                self.files.wants_cleaning = true;
                return self.begin_commit(unused);
            }
            // Copying needs space, and may be what has failed.
            if !self.files.has_failed() {
                let erased_before = self.files.erasure.as_ref().map_or(0, |(number, _)| *number);
                replaced = obsolete_files::wasteful(&uses, file_bytes as u64, erased_before);
                if let Some((_, is_done)) =
                    self.files.erasure.take_if(|_| replaced.range(..erased_before).next().is_none())
                {
                    is_done.store(true, Ordering::Release);
                }
            }
        }
        let files = &mut self.files;
        let damaged = mem::take(&mut files.damaged);
        replaced
            .extend(damaged.iter().filter(|number| files.sizes.contains_key(number) && !files.has_failed()));
        if !replaced.is_empty() {
            replaced = &replaced - &self.run_repairs.files();
        }
        let is_due = match files.retry_at {
            Some(retry_at) => retry_at <= self.context.env.clock.time_since_boot(),
            None => {
                let holds_wal = files.first_lsn.is_some_and(|first| first < files.floor);
                holds_wal
                    || self.unflushed_bytes >= file_bytes
                    || !replaced.is_empty()
                    || !files.waiting.is_empty()
            }
        };
        if is_due {
            self.begin_file(replaced);
        }
    }

    fn count_file_uses(&self) -> BTreeMap<u64, FileUse> {
        let sizes = self.files.sizes.iter();
        let mut uses: BTreeMap<_, _> =
            sizes.map(|(&number, &bytes)| (number, FileUse { bytes, ..FileUse::default() })).collect();
        for partition in self.replicas.values() {
            if let Some(file) = partition.state_file.and_then(|number| uses.get_mut(&number)) {
                file.has_state = true;
            }
            let log = partition.log.lock();
            for run in log.runs() {
                if let Some(file) = run.file().and_then(|number| uses.get_mut(&number)) {
                    // The size of the removed records in a run is unknown. One byte makes an erasure copy the run.
                    file.live_bytes +=
                        run.bytes as u64 - u64::from(run.first_offset < log.state.offsets.start);
                }
            }
        }
        uses
    }

    /// Begins to write a file with all changed partitions, and with everything that is needed of the files `replaced`.
    fn begin_file(&mut self, replaced: BTreeSet<u64>) {
        let files = &mut self.files;
        let mut groups = mem::take(&mut files.changed);
        if !replaced.is_empty() {
            groups.extend(
                self.replicas
                    .iter()
                    .filter(|(_, partition)| partition.uses(&replaced))
                    .map(|(group, _)| *group),
            );
        }
        let mut content = Vec::new();
        let mut covered = files.last_lsn;
        for (group, partition) in
            groups.into_iter().filter_map(|group| Some((group, self.replicas.get(&group)?)))
        {
            // Unapplied entries stay in the WAL, unless they keep it from shrinking because there is no majority.
            let kept = partition
                .replica
                .first_unapplied_lsn()
                .filter(|lsn| *lsn > files.covered && *lsn >= files.floor);
            let mut stored = partition.capture(&replaced, files.last_lsn);
            match kept {
                _ if is_injected!(
                    self.context.settings.injected_bug,
                    InjectedBug::UnappliedBatchesDropped
                ) => {}
                Some(lsn) => {
                    stored.covered = Lsn(lsn.0 - 1);
                    files.changed.insert(group);
                }
                None => stored.checkpoint = partition.replica.checkpoint_with_entries(),
            }
            covered = covered.min(stored.covered);
            content.push(stored);
        }
        files.first_lsn = (covered < files.last_lsn).then_some(Lsn(covered.0 + 1));
        if content.is_empty() {
            (files.covered, files.retry_at) = (covered, None);
            return self.begin_commit(replaced);
        }
        debug_assert!(matches!(files.step, Step::Idle), "one batch file is written at a time");
        files.last_number += 1;
        files.step = Step::Writing { covered, replaced };
        let context = self.context.clone();
        let number = files.last_number;
        let cut_batch_bytes = files.erasure.is_some().then(|| context.settings.max_batch_bytes());
        self.context.read_pool.submit(Box::new(move |ready| {
            let not_begun = |cause: core_types::Error| DiskError::Failed {
                op: "write",
                path: batch_file::path(number),
                why: cause.to_string(),
            };
            let is_cached = context.take_file_reads();
            let result = ready.map_err(not_begun).and_then(|()| {
                file_writer::write(&context.env.disk, number, &mut content, cut_batch_bytes, is_cached)
            });
            context.post(Event::FileWritten(content, result));
        }));
    }

    pub(super) fn on_file_written(
        &mut self,
        content: Vec<StoredPartition>,
        result: Result<WrittenFile, DiskError>,
    ) {
        let files = &mut self.files;
        let Step::Writing { covered, replaced } = &mut files.step else { return };
        let covered = *covered;
        let replaced = mem::take(replaced);
        if let Err(error) = &result {
            if !files.has_failed() {
                tracing::warn!(%error, "cannot write a batch file, will try again");
            }
            files.retry_at = Some(self.context.env.clock.time_since_boot() + RETRY_AFTER);
            files.changed.extend(content.iter().map(|stored| stored.id.group));
            // The rewrites are cancelled, because their runs may have filled the disk.
            for group in &files.waiting {
                self.replicas.entry(*group).and_modify(|partition| partition.rewrite = None);
            }
            (files.first_lsn, files.step) = (Some(Lsn(files.covered.0 + 1)), Step::Idle);
            return;
        }
        let bytes = content.iter().flat_map(|stored| &stored.runs).map(|run| run.bytes as u64).sum();
        files.sizes.insert(files.last_number, bytes);
        (files.covered, files.retry_at) = (covered, None);
        files.wants_cleaning |= !replaced.is_empty();
        for stored in content {
            let Some(partition) =
                self.replicas.get_mut(&stored.id.group).filter(|partition| partition.id == stored.id)
            else {
                continue;
            };
            partition.state_file = Some(files.last_number);
            stored.runs.into_iter().for_each(|run| partition.log.lock().relocate(run));
            partition.count_unflushed(&mut self.unflushed_bytes);
        }
        self.begin_commit(replaced);
        if result == Ok(WrittenFile::WithDamagedRun) {
            self.context.host.report_damage(self.files.last_number);
        }
    }

    fn begin_commit(&mut self, removed: BTreeSet<u64>) {
        debug_assert!(
            removed.is_empty() || !self.replicas.values().any(|partition| partition.uses(&removed)),
            "a batch file stays while a partition uses it"
        );
        // Until the new manifest is durable, the old one needs the removed files.
        self.context.publish_files(&self.files.sizes);
        self.files.sizes.retain(|number, _| !removed.contains(number));
        self.files.step = Step::Committing { removed, is_appended: false };
    }

    fn append_manifest(&mut self) {
        let manifest =
            Manifest { covered: self.files.covered, files: self.files.sizes.keys().copied().collect() };
        let record = wal_stream::encode_manifest(&manifest);
        let Ok(lsn) = append(&self.wal, &self.context, &[&record[..]], Event::ManifestDurable) else {
            return;
        };
        self.files.on_appended(lsn, 1);
        if let Step::Committing { is_appended, .. } = &mut self.files.step {
            *is_appended = true;
        }
    }

    pub(super) fn on_manifest_durable(&mut self) {
        let Step::Committing { removed, .. } = &mut self.files.step else { return };
        let removed = mem::take(removed);
        let disk = self.context.env.disk.clone();
        self.files.step = Step::Idle;
        self.context.publish_files(&self.files.sizes);
        assert!(self.files.covered < self.files.last_lsn, "the WAL keeps the manifest");
        assert!(
            removed.iter().all(|number| !self.files.sizes.contains_key(number)),
            "a batch file stays while the manifest names it"
        );
        self.wal.trim(PARTITIONS, self.files.covered);
        self.context.host.wake_maintenance();
        let mut waiting = mem::take(&mut self.files.waiting);
        waiting.retain(|group| !(self.finish_install(*group) & self.finish_rewrite(*group)));
        self.files.waiting = waiting;
        self.forget_replaced_runs();
        if removed.is_empty() {
            return;
        }
        self.context.read_pool.submit(Box::new(move |ready| {
            // The next start removes the files that remain.
            for number in removed.into_iter().filter(|_| ready.is_ok()) {
                match disk.remove(&batch_file::path(number)) {
                    Ok(()) | Err(DiskError::NotFound { .. }) => {}
                    Err(error) => tracing::warn!(%error, "cannot remove an obsolete batch file"),
                }
            }
        }));
    }
}

impl Partition {
    /// Returns whether one of these files has the state or a run of the partition.
    fn uses(&self, files: &BTreeSet<u64>) -> bool {
        self.log
            .lock()
            .runs()
            .filter_map(Run::file)
            .chain(self.state_file)
            .any(|number| files.contains(&number))
    }

    /// Returns the state, without unapplied entries. Its runs are those in memory or in the files `replaced`, and those of
    /// the rewrite.
    fn capture(&self, replaced: &BTreeSet<u64>, covered: Lsn) -> StoredPartition {
        let log = self.log.lock();
        // The runs in memory are the last ones, so the others need not be searched for most files.
        let searched = log.runs().rev().take_while(|run| run.file().is_none() || !replaced.is_empty());
        let mut runs: Vec<Run> = searched
            .filter(|run| run.file().is_none_or(|number| replaced.contains(&number)))
            .cloned()
            .collect();
        runs.reverse();
        let checkpoint = self.replica.checkpoint();
        let state = log.state.clone();
        let stored_end = log.stored_end();
        let progress = log.progress;
        let mut stored =
            StoredPartition { id: self.id, covered, checkpoint, state, stored_end, progress, runs };
        self.rewrite.iter().for_each(|rewrite| rewrite.apply_to(&mut stored));
        stored
    }
}
