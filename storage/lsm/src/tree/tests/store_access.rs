//! Functions of the LSM store that only tests call: they look into a store, or request certain work.

use std::sync::Arc;

use bytes::Bytes;
use core_types::Lsn;

use crate::tree::{
    Corruption, LsmStore, ReadTier, Snapshot, TreeError, TreeId,
    manifest::{self, Manifest},
    settings::InjectedBug,
    sst_reader::SstReader,
};

impl LsmStore {
    /// Returns the LSN up to which SSTs contain all applied changes. If all records of a WAL are applied in order, as
    /// in most of these tests, the WAL may be truncated there.
    pub(crate) fn flushed_lsn(&self) -> Lsn {
        let applied = self.applied_lsn();
        if core_types::is_injected!(self.inner.settings.injected_bug, InjectedBug::TruncateAtApplied) {
            return applied;
        }
        self.oldest_unflushed(|_| true).map_or(applied, |first| applied.min(Lsn(first.0 - 1)))
    }

    /// Requests a flush of a tree's memtable, even if the memtable is not full.
    pub(crate) fn request_tree_flush(&self, tree: TreeId) {
        let _writer = self.inner.writer.lock();
        self.inner.freeze(vec![tree]);
    }

    /// Ingests sorted entries as one SST.
    pub(crate) fn ingest(
        &self,
        tree: TreeId,
        entries: impl IntoIterator<Item = (bytes::Bytes, bytes::Bytes)>,
    ) -> Result<(), TreeError> {
        let mut file = self.begin_ingest(tree);
        entries.into_iter().try_for_each(|(key, value)| file.add(&key, &value))?;
        file.finish()?.install(|| Ok(()))
    }

    /// Requests a compaction of all SSTs of a tree into one run.
    pub(crate) fn request_full_compaction(&self, tree: TreeId) {
        self.inner.maintenance().full_compactions.insert(tree);
    }

    /// Reads and verifies all data without using the block cache. Returns an error for each fault.
    pub(crate) fn verify(&self) -> Vec<TreeError> {
        let mut faults = Vec::new();
        let expected = self.inner.maintenance().manifest.clone();
        match Manifest::load(&self.inner.disk) {
            Ok(Some(found)) if found.trees == expected.trees && found.dropped == expected.dropped => {}
            Ok(_) => faults.push(TreeError::Corrupt(Corruption {
                file: manifest::NAME.to_owned(),
                offset: 0,
                tree: None,
                why: "it differs from the one that was written last".to_owned(),
            })),
            Err(error) => faults.push(error),
        }
        let files: Vec<Arc<SstReader>> = {
            let state = self.inner.state();
            let runs = state.trees.values().flat_map(|tree| tree.super_version.runs.iter());
            runs.flat_map(|run| run.files.iter().cloned()).collect()
        };
        faults.extend(files.iter().flat_map(|file| file.verify().errors));
        faults
    }
}

impl Snapshot {
    /// Works like [`LsmStore::get`], at this snapshot.
    pub(crate) fn get(&self, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, TreeError> {
        self.get_with_tier(tree, key, ReadTier::Disk)
    }
}
