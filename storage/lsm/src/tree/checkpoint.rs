//! Checkpoints: copies of an LSM store that share its SSTs through hard links. A checkpoint takes extra space only when
//! the store deletes SSTs that the checkpoint still needs.
//!
//! A checkpoint is a directory on the same disk, with a hard link to each SST and a manifest. The manifest is written
//! last, and completes the checkpoint. A directory without a manifest is an incomplete checkpoint, for example after a
//! power failure. The next checkpoint with the same name replaces such a directory.
//!
//! A checkpoint does not contain changes that exist only in memtables. To include these changes, flush the memtables
//! first, or also copy the WAL from [`LsmStore::oldest_unflushed`] on. To use a checkpoint as an LSM store, move its
//! directory to `tree` in the directory of a node.

use runtime::{Disk, DiskError};

use super::{TreeError, format::file_name, lsm_store::LsmStore, sst_reader::damage};

impl LsmStore {
    /// Creates a checkpoint with all current SSTs. Its directory is `checkpoint-NAME`. The checkpoint is durable when
    /// this function returns. Meanwhile, reads and writes continue, but [`LsmStore::run_maintenance`] waits.
    ///
    /// # Errors
    /// - [`TreeError::Disk`] with [`DiskError::AlreadyExists`]: a checkpoint with this name exists.
    /// - [`TreeError::Corrupt`]: an SST is missing.
    /// - [`TreeError::Disk`], [`TreeError::DiskFull`]: the checkpoint could not be written. The store is unchanged, and
    ///   the next attempt deletes the incomplete checkpoint.
    pub fn checkpoint(&self, name: &str) -> Result<(), TreeError> {
        let inner = &self.inner;
        inner.check_writable()?;
        // Held until the end, so that no SST of this manifest is deleted.
        let maintenance = inner.maintenance();
        let manifest = &maintenance.manifest;
        let (disk, folder) = (&inner.disk, folder_of(name));
        begin(disk, &folder)?;
        for file in manifest.trees.values().flat_map(|tree| &tree.runs).flat_map(|run| &run.files) {
            let from = file_name(file.id);
            let to = in_folder(&folder, from.rsplit('/').next().unwrap_or(&from));
            disk.link(&from, &to).map_err(|error| match error {
                DiskError::NotFound { .. } => damage(&from, 0, file.tree, "the file is missing"),
                error => error.into(),
            })?;
        }
        disk.sync_folder(&folder)?;
        Ok(disk.replace_atomically(&in_folder(&folder, MANIFEST), &manifest.encode())?)
    }

    /// Removes a checkpoint. The store and other checkpoints keep the SSTs that they share with it.
    ///
    /// # Errors
    /// [`TreeError::Disk`]: the checkpoint may have been removed only in part. Call again to remove the rest.
    pub fn remove_checkpoint(&self, name: &str) -> Result<(), TreeError> {
        let (disk, folder) = (&self.inner.disk, folder_of(name));
        let manifest = in_folder(&folder, MANIFEST);
        match disk.remove(&manifest) {
            Ok(()) | Err(DiskError::NotFound { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        // The manifest is removed first and durably, because a manifest without its SSTs would be corrupt.
        disk.sync_folder(&folder)?;
        clear(disk, &folder)
    }
}

const MANIFEST: &str = "MANIFEST";

/// Returns the directory of a checkpoint. Only checkpoints have such names, so all files in this directory may be
/// deleted.
fn folder_of(name: &str) -> String {
    format!("checkpoint-{name}")
}

/// Creates the directory of a checkpoint, and deletes the files of an incomplete one.
fn begin(disk: &Disk, folder: &str) -> Result<(), TreeError> {
    disk.make_folder(folder)?;
    if disk.list(folder)?.iter().any(|file| file == MANIFEST) {
        return Err(DiskError::AlreadyExists { path: folder.to_owned() }.into());
    }
    clear(disk, folder)
}

/// Deletes the files of a directory.
fn clear(disk: &Disk, folder: &str) -> Result<(), TreeError> {
    for file in disk.list(folder)? {
        disk.remove(&in_folder(folder, &file))?;
    }
    Ok(disk.sync_folder(folder)?)
}

fn in_folder(folder: &str, file: &str) -> String {
    format!("{folder}/{file}")
}
