//! Removes the *orphans*: the files that interrupted jobs have left, and that the manifest does not name.
//!
//! An outdated manifest makes live SSTs look like orphans. So a store only lists its orphans when it is loaded, and its
//! owner removes them once all other checks of the start have accepted the manifest.

use std::collections::BTreeSet;

use runtime::{Disk, DiskError};

use super::{
    TreeError,
    format::{FOLDER, file_name, id_of_file},
    lsm_store::LsmStore,
    manifest::Manifest,
};

/// Returns the ids of the orphans that may be removed. Makes sure that no new SST gets the id of any orphan.
pub(crate) fn find(disk: &Disk, manifest: &mut Manifest) -> Result<Vec<u64>, DiskError> {
    let names = match disk.list(FOLDER) {
        Err(DiskError::NotFound { .. }) => Vec::new(),
        names => names?,
    };
    let present =
        BTreeSet::from_iter(names.iter().filter_map(|name| id_of_file(&format!("{FOLDER}/{name}"))));
    manifest.next_file = manifest.next_file.max(present.last().map_or(0, |id| id.saturating_add(1)));

    // If an SST of the manifest is missing, no orphan is removed. The manifest may be outdated, and a later compaction
    // may have moved the keys of this SST to an orphan.
    let files = manifest.trees.values().flat_map(|tree| &tree.runs).flat_map(|run| &run.files);
    let named = BTreeSet::from_iter(files.map(|file| file.id));
    Ok(if named.is_subset(&present) { present.difference(&named).copied().collect() } else { Vec::new() })
}

impl LsmStore {
    /// Removes the orphans that [`LsmStore::load`] has found. The manifest must be [durable](LsmStore::make_durable).
    pub fn remove_orphan_files(&self) -> Result<(), TreeError> {
        let orphans = std::mem::take(&mut *self.inner.orphans.lock());
        Ok(orphans.into_iter().try_for_each(|id| self.inner.disk.remove(&file_name(id)))?)
    }
}
