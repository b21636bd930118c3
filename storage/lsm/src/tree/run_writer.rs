//! [`RunWriter`] writes sorted entries to the SSTs of a new run, without a memtable.
//!
//! One SST is open at a time. The manifest does not name the new SSTs until the caller installs them. If the writer is
//! dropped before that, it deletes its SSTs. After a power failure, opening the store deletes the SSTs.

use std::sync::Arc;

use core_types::DecodeError;

use super::{
    TreeError, TreeId,
    apply::check_entry,
    compaction_picker::SortedRun,
    format::file_name,
    lsm_store::Inner,
    merge_operator::MergeOperator,
    range_tombstones::RangeTombstones,
    sst_builder::SstBuilder,
    sst_reader::{SstMeta, SstReader},
};

/// Writes the SSTs of a new sorted run.
pub(crate) struct RunWriter {
    pub(crate) inner: Arc<Inner>,
    pub(crate) tree: TreeId,
    /// Sequence number of all entries.
    pub(crate) sequence: u64,
    pub(crate) rule: Arc<dyn MergeOperator>,
    builder: Option<SstBuilder>,
    last: Option<Vec<u8>>,
    done: Vec<SstMeta>,
}

impl RunWriter {
    /// Creates a writer. Its entries get a sequence number of their own, higher than that of all earlier batches.
    pub(crate) fn new(inner: &Arc<Inner>, tree: TreeId) -> RunWriter {
        let _writer = inner.writer.lock();
        let sequence = inner.snapshots.visible_sequence() + 1;
        inner.snapshots.publish(sequence);
        let rule = (inner.merge_operators)(tree);
        RunWriter { inner: inner.clone(), tree, sequence, rule, builder: None, last: None, done: Vec::new() }
    }

    /// Adds the next entry to the open SST, or to a new one.
    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), TreeError> {
        if self.last.as_deref().is_some_and(|last| last >= key) {
            return Err(DecodeError("keys that do not ascend").into());
        }
        check_entry(self.rule.as_ref(), key, value)?;
        let sequence = self.sequence;
        let added = self.builder().and_then(|builder| builder.add(key, sequence, value));
        added.map_err(|error| self.inner.failed(error))?;
        key.clone_into(self.last.get_or_insert_default());
        Ok(())
    }

    /// Returns the open SST. Creates one if there is none.
    fn builder(&mut self) -> Result<&mut SstBuilder, TreeError> {
        if self.builder.is_none() {
            self.inner.check_writable()?;
            let Inner { disk, settings, .. } = self.inner.as_ref();
            let id = self.inner.maintenance().take_file_id();
            self.builder = Some(SstBuilder::create(disk, settings, &self.rule, self.tree, id)?);
        }
        Ok(self.builder.as_mut().expect("the builder was just created"))
    }

    /// Returns whether the open SST has reached the size of an SST.
    pub(crate) fn is_file_full(&self) -> bool {
        self.builder.as_ref().is_some_and(|builder| builder.bytes() >= self.inner.settings.file_bytes)
    }

    /// Finishes the open SST with these range tombstones, and makes its contents durable. Writes no empty SST.
    pub(crate) fn end_file(&mut self, range_tombstones: &RangeTombstones) -> Result<(), TreeError> {
        let inner = self.inner.clone();
        if !range_tombstones.is_empty() {
            self.builder().map_err(|error| inner.failed(error))?;
        }
        if let Some(builder) = self.builder.take() {
            let name = file_name(builder.id());
            let ended = builder.finish(range_tombstones).inspect_err(|_| {
                // The manifest does not name the file. If the file cannot be deleted here, opening the store deletes
                // it.
                let _ = inner.disk.remove(&name);
            });
            self.done.push(ended.map_err(|error| inner.failed(error))?);
        }
        Ok(())
    }

    /// Returns the finished SSTs.
    pub(crate) fn files(&self) -> &[SstMeta] {
        &self.done
    }

    /// Returns the finished SSTs as a run of level 0, or `None` if there are none.
    pub(crate) fn run(&self) -> Option<SortedRun> {
        let open = |meta: &SstMeta| Arc::new(SstReader::new(meta.clone(), &self.inner.files));
        (!self.done.is_empty()).then(|| SortedRun { level: 0, files: self.done.iter().map(open).collect() })
    }

    /// Drops the writer without deleting its SSTs, because the manifest now names them.
    pub(crate) fn keep_files(mut self) {
        debug_assert!(self.builder.is_none(), "the manifest names only finished SSTs");
        self.done.clear();
    }
}

impl Drop for RunWriter {
    fn drop(&mut self) {
        // After a disk error, the manifest on the disk may name these files, so they are kept.
        if self.inner.check_writable().is_ok() {
            let open = self.builder.as_ref().map(SstBuilder::id);
            for id in self.done.iter().map(|meta| meta.id).chain(open) {
                let _ = self.inner.disk.remove(&file_name(id));
            }
        }
    }
}
