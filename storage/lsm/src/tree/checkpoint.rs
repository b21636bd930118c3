//! Names the files of an LSM store at one moment: a *checkpoint*. The caller keeps them, usually as hard links.
//!
//! A checkpoint lacks the changes that exist only in memtables. A copy of the WAL supplies them, but only if the
//! manifest has not changed since the checkpoint. After a change, the WAL may drop records, or refer to newer SSTs.

use std::sync::atomic::Ordering::SeqCst;

use runtime::DiskError;

use super::{TreeError, format::file_name, lsm_store::LsmStore, manifest, sst_reader::damage};

/// A file of a checkpoint, with its path.
#[derive(Clone, Copy, Debug)]
pub enum CheckpointFile<'a> {
    /// An SST, which never changes.
    Sst(&'a str),
    /// The manifest, which is replaced at each change.
    Manifest(&'a str),
}

impl LsmStore {
    /// Passes each current SST to `keep`, and then the manifest. Meanwhile, reads and writes continue, but
    /// [`LsmStore::run_maintenance`] waits. Returns the [version](LsmStore::manifest_version) of the manifest.
    ///
    /// # Errors
    /// [`TreeError::Corrupt`] if an SST is missing. Otherwise the error of `keep`.
    pub fn checkpoint(
        &self,
        keep: &mut dyn FnMut(CheckpointFile<'_>) -> Result<(), DiskError>,
    ) -> Result<u64, TreeError> {
        // Held until the end, so that no SST of this manifest is deleted.
        let maintenance = self.inner.maintenance();
        self.inner.check_writable()?;
        let trees = maintenance.manifest.trees.values();
        for file in trees.flat_map(|tree| &tree.runs).flat_map(|run| &run.files) {
            let name = file_name(file.id);
            keep(CheckpointFile::Sst(&name)).map_err(|error| match error {
                DiskError::NotFound { .. } => damage(&name, 0, file.tree, "the file is missing"),
                error => error.into(),
            })?;
        }
        keep(CheckpointFile::Manifest(manifest::NAME))?;
        Ok(self.manifest_version())
    }

    /// Returns a number that increases before each change of the manifest.
    pub fn manifest_version(&self) -> u64 {
        self.inner.manifest_version.load(SeqCst)
    }
}
