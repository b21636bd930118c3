//! [`IngestedFile`]: an SST that is written directly from sorted data, without WAL and memtable, and added to a tree.
//!
//! The SST goes to the first level from 1 on that has space for it and no keys in its range. So it causes no compaction, and
//! does not slow down other writers of the tree.
//!
//! Runs above the SST may have earlier sequence numbers than the SST itself. Therefore, only trees whose values can be
//! merged in any order may ingest data. Timestamps must decide there which value wins, as in tables.

use std::sync::{Arc, atomic::Ordering::SeqCst};

use core_types::DecodeError;

use super::{
    RangeTombstone, TreeError, TreeId,
    apply::check,
    background_job::ReplacedInputs,
    compaction_picker::level_for_new_file,
    lsm_store::LsmStore,
    maintenance::{FlushedMemtables, MaintenanceState, replaced, sync_names},
    range_tombstones::RangeTombstones,
    run_writer::RunWriter,
    sst_reader::{SstMeta, SstReader},
    write_batch::WriteOp,
};

/// An SST under construction. The file is deleted if this value is dropped before it is installed. After an
/// error, it must be dropped.
pub struct IngestedFile {
    run_writer: RunWriter,
    range_tombstones: RangeTombstones,
}

/// An [`IngestedFile`] that is complete and durable, but not a part of its tree yet.
pub struct FinishedFile(RunWriter);

impl LsmStore {
    /// Begins an SST for a tree.
    pub(crate) fn begin_ingest(&self, tree: TreeId) -> IngestedFile {
        IngestedFile {
            run_writer: RunWriter::new(&self.inner, tree),
            range_tombstones: RangeTombstones::default(),
        }
    }
}

impl IngestedFile {
    /// Adds an entry. Its key must be higher than all keys that were added before.
    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), TreeError> {
        self.run_writer.add(key, value)
    }

    /// Adds a range tombstone, in any order.
    pub(crate) fn delete_range(&mut self, tombstone: RangeTombstone) -> Result<(), TreeError> {
        let RangeTombstone { from, to, deletion_time } = tombstone;
        let change = WriteOp::DeleteRange { from: from.clone(), to: to.clone(), deletion_time };
        check(self.run_writer.rule.as_ref(), &change)?;
        self.range_tombstones.add(&from, to.as_deref(), (self.run_writer.sequence, deletion_time));
        Ok(())
    }

    /// Returns whether the file has reached the size of an SST.
    pub fn is_full(&self) -> bool {
        self.run_writer.is_file_full()
            || self.range_tombstones.memory_bytes() as u64 >= self.run_writer.inner.settings.file_bytes
    }

    /// Completes the file, and makes it durable.
    ///
    /// # Errors
    /// [`TreeError::DiskFull`], or [`TreeError::Fatal`] if the disk has failed.
    pub fn finish(self) -> Result<FinishedFile, TreeError> {
        let IngestedFile { mut run_writer, range_tombstones } = self;
        run_writer.end_file(&range_tombstones)?;
        sync_names(&run_writer.inner, run_writer.files())?;
        Ok(FinishedFile(run_writer))
    }
}

impl FinishedFile {
    /// Merges the contents of the file into the tree, all at the same time and durably. Snapshots that were taken since
    /// the file was begun see them from now on. A dropped tree ignores the file.
    ///
    /// First calls `confirm`, and changes nothing if it fails. No removal of keys can begin between this call and the
    /// installation.
    ///
    /// # Errors
    /// - [`TreeError::InvalidValue`]: the tree has no timestamps, or keys are being removed from it.
    /// - [`TreeError::DiskFull`]: nothing has changed.
    /// - [`TreeError::Fatal`]: the disk has failed.
    pub fn install<E: From<TreeError>>(self, confirm: impl FnOnce() -> Result<(), E>) -> Result<(), E> {
        let FinishedFile(run_writer) = self;
        let inner = run_writer.inner.clone();
        inner.check_writable()?;
        let mut maintenance = inner.maintenance();
        confirm()?;
        if let [file] = run_writer.files()
            && add_to_tree(&mut maintenance, &run_writer, file)?
        {
            run_writer.keep_files();
        }
        Ok(())
    }
}

/// Adds an SST to its tree. Returns `false` if the tree was dropped.
fn add_to_tree(
    maintenance: &mut MaintenanceState,
    run_writer: &RunWriter,
    file: &SstMeta,
) -> Result<bool, TreeError> {
    let RunWriter { inner, tree: id, sequence, rule, .. } = run_writer;
    if rule.newest_replaces_all() {
        return Err(DecodeError("ingest: this tree has no timestamps").into());
    }
    inner.make_trees([*id]);
    let super_version = match inner.state().trees.get(id) {
        None => return Ok(false),
        Some(tree) if tree.removals.is_empty() => tree.super_version.clone(),
        Some(_) => return Err(DecodeError("ingest: keys are being removed from this tree").into()),
    };
    // The output of a running compaction may span the keys of the file.
    let busy_level = maintenance.compaction_level(*id);
    let level = level_for_new_file(&super_version.runs, file, busy_level, &inner.settings);
    let reader = SstReader::new(file.clone(), &inner.files);
    reader.preload_footer();
    let runs =
        replaced(&super_version.runs, &ReplacedInputs::Files(Vec::new()), vec![Arc::new(reader)], level);
    let up_to = maintenance.manifest.trees.get(id).map_or(0, |record| record.flushed_lsn);
    let flushed = FlushedMemtables { count: 0, up_to, sequence: *sequence };
    // Two readers with the same sequence number see different data if one starts before the SST is installed and the
    // other afterwards. So the row cache must not return a value of the first reader to the second one. `u64::MAX`
    // disables the row cache for this tree until the SST is installed.
    super_version.row_cache_valid_from.store(u64::MAX, SeqCst);
    let committed = maintenance.commit(inner, *id, runs, Some(flushed));
    let _writer = inner.writer.lock();
    super_version.row_cache_valid_from.store(inner.snapshots.visible_sequence() + 1, SeqCst);
    committed.map(|()| true)
}
