//! Checks the files of a store that is in use, and withholds the keys of damaged SSTs (ADR 81).
//!
//! A damaged block may contain a tombstone. Without the block, an older value in another SST would return. So a repair
//! [removes](super::key_removal) all that the tree stores for these keys, and writes their values again.
//!
//! Meanwhile, the keys are *withheld*: reads of them fail, and writes succeed. Before the removal, the manifest gets
//! them, so they stay withheld after a crash, and in a restore point.

use std::sync::Arc;

use runtime::DiskError;

use super::{
    TreeError, TreeId,
    file_cache::{DamageObserver, FileCache},
    format::FOLDER,
    key_removal::{KeyRange, joined},
    lsm_store::LsmStore,
    manifest::{self, Manifest},
    sst_reader::SstReader,
    state::TreeState,
};

impl LsmStore {
    /// From now on, calls `observer` with the id of an SST whenever a read or a compaction finds damage in it. The call
    /// must not use the store. A second observer is ignored.
    pub fn observe_damage(&self, observer: impl Fn(u64) + Send + Sync + 'static) {
        let _ = self.inner.files.damage_observer.set(DamageObserver(Box::new(observer)));
    }

    /// Returns the ids of all live SSTs.
    pub fn sst_ids(&self) -> Vec<u64> {
        self.inner.state().trees.values().flat_map(ssts_of).map(|sst| sst.meta.id).collect()
    }

    /// Returns the id of each live SST, with the length that its file must have.
    pub fn sst_lengths(&self) -> Vec<(u64, u64)> {
        self.inner.state().trees.values().flat_map(ssts_of).map(|sst| (sst.meta.id, sst.meta.bytes)).collect()
    }

    /// Returns the tree of an SST, or `None` if the SST is not live.
    pub fn tree_of_sst(&self, id: u64) -> Option<TreeId> {
        self.find_sst(id).map(|sst| sst.meta.tree)
    }

    fn find_sst(&self, id: u64) -> Option<Arc<SstReader>> {
        self.inner.state().trees.values().flat_map(ssts_of).find(|sst| sst.meta.id == id).cloned()
    }

    /// Reads a whole SST without any cache, and remembers which keys are lost. Returns its size in bytes; 0 if it is not live.
    ///
    /// # Errors
    /// The first fault of the SST.
    pub fn check_sst(&self, id: u64) -> Result<u64, TreeError> {
        let Some(live) = self.find_sst(id) else { return Ok(0) };
        #[cfg(test)]
        if self.inner.settings.injected_bug == Some(super::settings::InjectedBug::CheckReadsCache) {
            let mut cursor = live.entries(super::cursor::AccessMode::Cached(super::ReadTier::Disk))?;
            return cursor.seek(&[], u64::MAX).map(|()| live.meta.bytes);
        }
        // The open file would hide that the file is missing, or that the header of its encryption is damaged.
        let files = Arc::new(FileCache::new(self.inner.disk.clone(), 0, 1));
        let faults = SstReader::new(live.meta.clone(), &files).verify();
        *live.lost_keys.lock() = faults.lost_keys;
        faults.errors.into_iter().next().map_or(Ok(live.meta.bytes), Err)
    }

    /// Reads the manifest, and fails if it is missing or damaged.
    pub fn check_manifest(&self) -> Result<(), TreeError> {
        let missing = || DiskError::NotFound { path: manifest::NAME.to_owned() }.into();
        Manifest::load(&self.inner.disk)?.map(drop).ok_or_else(missing)
    }

    /// Writes the manifest again, from memory.
    pub fn rewrite_manifest(&self) -> Result<(), TreeError> {
        let maintenance = self.inner.maintenance();
        self.inner.check_writable()?;
        // The whole folder may be missing.
        self.inner.disk.make_folder(FOLDER)?;
        self.inner.store(&maintenance.manifest)
    }

    /// Returns the keys of a tree that are withheld, or that [`LsmStore::check_sst`] has found lost. The ranges ascend.
    pub(crate) fn lost_keys(&self, tree: TreeId) -> Vec<KeyRange> {
        let state = self.inner.state();
        let Some(tree) = state.trees.get(&tree) else { return Vec::new() };
        let of_ssts = ssts_of(tree).filter_map(|sst| sst.lost_keys.lock().clone());
        joined(of_ssts.chain(tree.super_version.withheld.iter().cloned()).collect())
    }

    /// Returns the trees that withhold keys.
    pub(crate) fn withholding_trees(&self) -> Vec<TreeId> {
        let state = self.inner.state();
        state
            .trees
            .iter()
            .filter(|(_, tree)| !tree.super_version.withheld.is_empty())
            .map(|(id, _)| *id)
            .collect()
    }

    pub(crate) fn withheld_keys(&self, tree: TreeId) -> Arc<[KeyRange]> {
        self.inner
            .state()
            .trees
            .get(&tree)
            .map(|tree| tree.super_version.withheld.clone())
            .unwrap_or_default()
    }

    /// Replaces the withheld keys of a tree, until the store is opened again.
    pub(crate) fn withhold_keys(&self, tree: TreeId, keys: &[KeyRange]) {
        self.inner.state_mut().trees.entry(tree).and_modify(|tree| tree.withhold(keys));
    }

    /// Replaces the withheld keys of a tree, durably. Has no effect on a tree that never had an SST.
    pub(crate) fn withhold_keys_durably(&self, tree: TreeId, keys: Vec<KeyRange>) -> Result<(), TreeError> {
        let inner = &self.inner;
        let mut maintenance = inner.maintenance();
        inner.check_writable()?;
        let mut manifest = maintenance.manifest.clone();
        let Some(record) = manifest.trees.get_mut(&tree) else { return Ok(()) };
        record.withheld.clone_from(&keys);
        inner.store(&manifest)?;
        maintenance.manifest = manifest;
        self.withhold_keys(tree, &keys);
        Ok(())
    }

    /// Returns whether a tree is no longer compacted, because an SST could not be read. A new removal of keys ends this.
    pub fn is_unreadable(&self, tree: TreeId) -> bool {
        self.inner.state().trees.get(&tree).is_some_and(|tree| tree.is_unreadable)
    }
}

fn ssts_of(tree: &TreeState) -> impl Iterator<Item = &Arc<SstReader>> {
    tree.super_version.runs.iter().flat_map(|run| &run.files)
}
