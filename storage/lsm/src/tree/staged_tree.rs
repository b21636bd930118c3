//! [`StagedTree`]: a tree that is written in parts and becomes visible as a whole.
//!
//! The entries come in ascending order, from another copy of the tree, and are written to SSTs that the manifest does
//! not name yet. At the end, a single manifest change adds the tree with all its SSTs. After a power failure, the tree
//! is therefore either complete or absent.

use bytes::Bytes;
use core_types::DecodeError;

use super::{
    TreeError, TreeId,
    lsm_store::{Inner, LsmStore},
    maintenance::{FlushedMemtables, sync_names},
    range_tombstones::RangeTombstones,
    run_writer::RunWriter,
};

/// A tree under construction. The tree is discarded if this value is dropped before [`StagedTree::install`].
pub struct StagedTree(RunWriter);

impl LsmStore {
    /// Starts to build a tree. [`StagedTree::install`] fails if a tree with this id exists by then, or was dropped.
    pub fn stage_tree(&self, tree: TreeId) -> StagedTree {
        StagedTree(RunWriter::new(&self.inner, tree))
    }
}

impl StagedTree {
    /// Adds entries. The keys must ascend, and be higher than all keys that were added before.
    ///
    /// # Errors
    /// - [`TreeError::InvalidValue`]: the keys do not ascend, or the tree's merge operator cannot decode a value.
    /// - [`TreeError::TooLarge`], [`TreeError::DiskFull`].
    /// - [`TreeError::Fatal`]: the disk has failed.
    ///
    /// After an error, the staged tree is incomplete and must be dropped.
    pub fn add(&mut self, entries: impl IntoIterator<Item = (Bytes, Bytes)>) -> Result<(), TreeError> {
        self.0.inner.check_writable()?;
        entries.into_iter().try_for_each(|(key, value)| {
            if self.0.is_file_full() {
                self.0.end_file(&RangeTombstones::default())?;
            }
            self.0.add(&key, &value)
        })
    }

    /// Creates the tree with all entries that were added. The tree is durable when this function returns. The applied
    /// LSN of the tree is 0, because the WAL contains no changes of this tree.
    ///
    /// # Errors
    /// - [`TreeError::InvalidValue`]: the tree exists, or was dropped.
    /// - [`TreeError::DiskFull`]: nothing was created.
    /// - [`TreeError::Fatal`]: the disk has failed.
    pub fn install(self) -> Result<(), TreeError> {
        let StagedTree(mut run_writer) = self;
        let inner = run_writer.inner.clone();
        inner.check_writable()?;
        run_writer.end_file(&RangeTombstones::default())?;
        sync_names(&inner, run_writer.files())?;
        begin_tree(&inner, &run_writer)?;
        run_writer.keep_files();
        Ok(())
    }
}

fn begin_tree(inner: &Inner, run_writer: &RunWriter) -> Result<(), TreeError> {
    let id = run_writer.tree;
    let mut maintenance = inner.maintenance();
    {
        // Write batches create trees under this lock, so the id cannot be taken between check and creation.
        let _writer = inner.writer.lock();
        let state = inner.state();
        if state.dropped.contains(&id) || state.trees.contains_key(&id) {
            return Err(TreeError::InvalidValue(DecodeError(
                "staged tree: its id is in use, or was dropped",
            )));
        }
        drop(state);
        inner.make_trees([id]);
    }
    let flushed = FlushedMemtables { count: 0, up_to: 0, sequence: run_writer.sequence };
    let runs = run_writer.run().into_iter().collect();
    maintenance.commit(inner, id, runs, Some(flushed)).inspect_err(|_| {
        inner.state_mut().trees.remove(&id);
    })
}
