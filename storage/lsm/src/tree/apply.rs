//! Applies write batches: [`LsmStore::apply`] validates a batch, inserts it into memtables, and publishes it to
//! readers.
//!
//! `apply` holds a read lock on the store's state while it fills memtables. This lock prevents memtables from being
//! frozen, but does not block readers. `apply` never waits for the disk, because maintenance does not read files while
//! it holds this lock.

use std::{cell::OnceCell, sync::atomic::Ordering::SeqCst};

use bytes::Bytes;
use core_types::{DecodeError, Lsn, bloom_filter};

use super::{
    TreeError, TreeId,
    format::{MAX_KEY, MAX_VALUE},
    lsm_store::{Inner, LsmStore},
    memtable::WriteContext,
    merge_operator::MergeOperator,
    row_cache::RowCacheKey,
    state::{StoreState, TreeState},
    write_batch::{WriteBatch, WriteOp},
};

impl LsmStore {
    /// Applies a write batch atomically, and creates missing trees. New readers see the whole batch once `apply` has
    /// returned, and never see only a part of it.
    ///
    /// A tree that has already received `lsn` or a later LSN skips its part of the batch, so WAL replay may start
    /// anywhere. Changes to dropped trees are ignored. LSNs must ascend within each tree, but not across trees.
    ///
    /// # Errors
    /// - [`TreeError::TooLarge`], [`TreeError::InvalidValue`]: the batch was rejected, and nothing has changed.
    /// - [`TreeError::Fatal`]: the disk has failed.
    pub fn apply(&self, lsn: Lsn, mut batch: WriteBatch) -> Result<(), TreeError> {
        let inner = &self.inner;
        inner.check_writable()?;
        let _writer = inner.writer.lock();
        let mut state = inner.state();
        if inner.check(&state, &batch)? {
            drop(state);
            inner.make_trees(batch.changes.iter().map(|change| change.0));
            state = inner.state();
        }
        let active_bytes = inner.fill(&state, lsn, &mut batch)?;
        let full = inner.full(&state, &batch, active_bytes);
        drop(state);
        if !full.is_empty() {
            inner.freeze(full);
        }
        Ok(())
    }

    /// Requests a flush of every memtable that has a change at or before `lsn`, even if the memtable is not full.
    /// Otherwise, rarely written trees would hold back WAL truncation. [`LsmStore::run_maintenance`] writes the SSTs.
    pub fn request_flush(&self, lsn: Lsn) {
        self.request_flush_of(|_| true, lsn);
    }

    /// Works like [`LsmStore::request_flush`], but only for the trees for which `of` returns true.
    pub fn request_flush_of(&self, of: impl Fn(TreeId) -> bool, lsn: Lsn) {
        let _writer = self.inner.writer.lock();
        let state = self.inner.state();
        let is_affected = |tree: &TreeState| tree.active().first_lsn().is_some_and(|first| first <= lsn.0);
        let trees = state.trees.iter().filter(|(id, tree)| of(**id) && is_affected(tree));
        let chosen = trees.map(|(id, _)| *id).collect();
        drop(state);
        self.inner.freeze(chosen);
    }
}

/// Looks up the trees that a batch changes. The last tree is remembered, because successive changes usually belong to
/// the same tree.
struct TreeLookup<'s> {
    state: &'s StoreState,
    last: Option<(TreeId, Option<&'s TreeState>)>,
}

impl<'s> TreeLookup<'s> {
    fn new(state: &'s StoreState) -> TreeLookup<'s> {
        TreeLookup { state, last: None }
    }

    fn find(&mut self, id: TreeId) -> Option<&'s TreeState> {
        match self.last {
            Some((last, found)) if last == id => found,
            _ => {
                let found = self.state.trees.get(&id);
                self.last = Some((id, found));
                found
            }
        }
    }
}

impl Inner {
    /// Validates a whole batch before any change is applied. Returns true if the batch changes a tree that does not
    /// exist yet.
    fn check(&self, state: &StoreState, batch: &WriteBatch) -> Result<bool, TreeError> {
        let mut tree_lookup = TreeLookup::new(state);
        let mut missing = false;
        for (id, change) in &batch.changes {
            match tree_lookup.find(*id) {
                Some(tree) => check(tree.merge_operator().as_ref(), change)?,
                None if state.dropped.contains(id) => {}
                None => {
                    check((self.merge_operators)(*id).as_ref(), change)?;
                    missing = true;
                }
            }
        }
        Ok(missing)
    }

    /// Creates the trees that do not exist yet. Dropped trees are not created again.
    pub(crate) fn make_trees(&self, ids: impl IntoIterator<Item = TreeId>) {
        let mut state = self.state_mut();
        for id in ids {
            if !state.dropped.contains(&id) {
                state
                    .trees
                    .entry(id)
                    .or_insert_with(|| TreeState::new((self.merge_operators)(id), &self.files, 0));
            }
        }
    }

    /// Inserts a validated batch into memtables, and then makes it visible to readers. Moves keys and values out of the
    /// batch, so that only the tree ids remain in it. Returns the memory of all active memtables, in bytes.
    fn fill(&self, state: &StoreState, lsn: Lsn, batch: &mut WriteBatch) -> Result<u64, TreeError> {
        // Computed at most once per batch. The list stays complete while the batch is applied: new readers use the
        // visible sequence number, which is in the list.
        let pinned = OnceCell::new();
        let watched = || pinned.get_or_init(|| self.pinned_sequences()).as_slice();
        let sequence = lsn.0.max(self.snapshots.visible_sequence() + 1);
        let write_context = WriteContext { sequence, lsn: lsn.0, pinned_sequences: &watched };
        let mut tree_lookup = TreeLookup::new(state);
        let mut grown = 0;
        let mut is_applied = false;
        // The row cache cannot check whether a range deletion covers a value of the same batch. So if the batch has a
        // range deletion, all rows that the batch writes are removed from the row cache.
        let deletes = batch.changes.iter().any(|(_, change)| matches!(change, WriteOp::DeleteRange { .. }));
        for (id, change) in &mut batch.changes {
            let due = tree_lookup.find(*id).filter(|tree| tree.applied.load(SeqCst) < lsn.0);
            let Some(tree) = due else { continue };
            grown += match change {
                WriteOp::Put { key, value } => {
                    let key = std::mem::take(key);
                    let value = std::mem::take(value);
                    let cache_key = RowCacheKey { tree: *id, hash: bloom_filter::hash(&key), key: &key };
                    self.write_row(&cache_key, sequence, tree, deletes, &value);
                    if tree.merge_operator().newest_replaces_all() {
                        self.cut_empty_interval(tree, (&key, &value), sequence);
                    }
                    let put = tree.active().put(tree.merge_operator().as_ref(), write_context, key, value);
                    put.map_err(TreeError::InvalidValue)?
                }
                WriteOp::DeleteRange { from, to, deletion_time } => {
                    tree.super_version.row_cache_valid_from.fetch_max(sequence, SeqCst);
                    tree.active().delete_range(write_context, from, to.as_deref(), *deletion_time)
                }
            };
            is_applied = true;
        }
        // The applied LSNs are updated last. Otherwise, a tree would skip the second of two changes in the same batch.
        let mut tree_lookup = TreeLookup::new(state);
        for (id, _) in &batch.changes {
            if let Some(tree) = tree_lookup.find(*id) {
                tree.applied.fetch_max(lsn.0, SeqCst);
            }
        }
        self.applied.fetch_max(lsn.0, SeqCst);
        if is_applied {
            self.snapshots.publish(sequence);
        }
        Ok(self.debt.add(grown))
    }

    /// Removes a written key from the tree's empty intervals, unless the write is a tombstone.
    fn cut_empty_interval(&self, tree: &TreeState, (key, value): (&[u8], &[u8]), sequence: u64) {
        if !tree.merge_operator().is_tombstone(value) {
            let mut intervals = tree.super_version.empty_intervals.lock();
            #[cfg(test)]
            if self.settings.injected_bug == Some(super::settings::InjectedBug::PutSparesCandidate)
                && intervals.has_candidate(key)
            {
                return intervals.cut(&[], sequence);
            }
            intervals.cut(key, sequence);
        }
    }

    /// Merges a write into the cached row of the same key, or removes this row from the cache.
    fn write_row(
        &self,
        cache_key: &RowCacheKey<'_>,
        sequence: u64,
        tree: &TreeState,
        deletes: bool,
        value: &[u8],
    ) {
        #[cfg(test)]
        if core_types::is_injected!(self.settings.injected_bug, super::settings::InjectedBug::RowsNotWritten)
        {
            return;
        }
        let sequences = (sequence, tree.super_version.row_cache_valid_from.load(SeqCst));
        let rule = (!deletes).then_some(tree.merge_operator().as_ref());
        self.files.rows.write(&self.files.cache, cache_key, sequences, rule, value);
    }

    /// Returns the sequence numbers of all readers, ascending. Memtables keep the versions that these readers see.
    fn pinned_sequences(&self) -> Vec<u64> {
        #[cfg(test)]
        if core_types::is_injected!(self.settings.injected_bug, super::settings::InjectedBug::ReadersIgnored)
        {
            return vec![self.snapshots.visible_sequence()];
        }
        self.snapshots.pinned_sequences()
    }

    /// Returns the trees whose memtables must be frozen after a batch.
    fn full(&self, state: &StoreState, batch: &WriteBatch, active_bytes: u64) -> Vec<TreeId> {
        let mut full = Vec::new();
        let mut tree_lookup = TreeLookup::new(state);
        for (id, _) in &batch.changes {
            let bytes = tree_lookup.find(*id).map_or(0, |tree| tree.active().bytes());
            if bytes >= self.settings.memtable_bytes && !full.contains(id) {
                full.push(*id);
            }
        }
        let most = self.settings.all_memtables_bytes as u64;
        if full.is_empty() && active_bytes > most {
            // Freezes several memtables at once. Otherwise, a store with many small trees would have to search for the
            // largest memtable after each batch.
            full = state.largest_active(most / 4 * 3);
        }
        full
    }

    /// Freezes the memtables of these trees, except empty ones. The caller must hold the writer lock, so that no batch
    /// is applied at the same time.
    pub(crate) fn freeze(&self, chosen: Vec<TreeId>) {
        let mut state = self.state_mut();
        for id in chosen {
            if let Some(tree) = state.trees.get_mut(&id).filter(|tree| !tree.active().is_empty()) {
                self.debt.freeze(tree.freeze());
            }
        }
    }
}

/// Rejects a change that the tree cannot store or merge.
pub(crate) fn check(rule: &dyn MergeOperator, change: &WriteOp) -> Result<(), TreeError> {
    match change {
        WriteOp::Put { key, value } => check_entry(rule, key, value),
        WriteOp::DeleteRange { from, to, .. } => {
            bounded(from.len(), MAX_KEY)?;
            bounded(to.as_ref().map_or(0, Bytes::len), MAX_KEY)?;
            if rule.newest_replaces_all() {
                return Err(TreeError::InvalidValue(DecodeError(
                    "range deletion: this tree has no timestamps",
                )));
            }
            Ok(())
        }
    }
}

/// Rejects a key and a value that the tree cannot store or merge.
pub(crate) fn check_entry(rule: &dyn MergeOperator, key: &[u8], value: &[u8]) -> Result<(), TreeError> {
    bounded(key.len(), MAX_KEY)?;
    bounded(value.len(), MAX_VALUE)?;
    rule.min_timestamp(value).map(drop).map_err(TreeError::InvalidValue)
}

fn bounded(bytes: usize, limit: usize) -> Result<(), TreeError> {
    if bytes > limit { Err(TreeError::TooLarge { bytes, limit }) } else { Ok(()) }
}
