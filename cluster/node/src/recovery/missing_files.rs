//! Finds the files whose absence makes a used data directory look like a new one.
//!
//! The first start writes `STARTS`, the manifest and the first segment of the WAL, in this order, and data only
//! afterwards.

use core_types::Error;
use lsm::tree::MANIFEST;
use runtime::{Disk, DiskError};

use crate::{
    BATCH_FOLDER, CHUNK_FOLDER, LOG_FOLDER, TREE_FOLDER,
    identity::{self, incarnations, unusable},
};

/// Returns the paths of the files that are missing although files that are written after them exist. A missing WAL is
/// reported with the path of its folder.
pub(crate) fn find(disk: &Disk) -> Result<Vec<&'static str>, Error> {
    let exists = |name| match disk.below().open(name) {
        Err(DiskError::NotFound { .. }) => Ok(false),
        opened => opened.map(|_| true).map_err(unusable),
    };

    // There may be millions of chunks, so they are listed only if nothing else shows that the WAL must exist.
    let has_log = has_log(disk)?;

    // A young store has all its data in the WAL, so only the count of the starts reveals the loss of this WAL. The
    // count is raised only once the WAL exists.
    let starts = identity::read(disk, incarnations::FILE, incarnations::parse).ok().flatten();
    let needs_log = has_log
        || starts.is_some_and(|starts| starts.count > 0)
        || has_file_in(disk, TREE_FOLDER, ".tree")?
        || has_file_in(disk, BATCH_FOLDER, ".batches")?
        || has_file_in(disk, CHUNK_FOLDER, "")?;
    let has_manifest = exists(MANIFEST)?;

    let missing = [
        (incarnations::FILE, (needs_log || has_manifest) && !exists(incarnations::FILE)?),
        (MANIFEST, needs_log && !has_manifest),
        (LOG_FOLDER, needs_log && !has_log),
    ];
    Ok(missing.into_iter().filter(|(_, is_missing)| *is_missing).map(|(path, _)| path).collect())
}

/// Fails if [`find`] reports a missing file. A start would create an empty file in its place, and then delete all data
/// that the new file does not name.
pub(crate) fn reject(disk: &Disk) -> Result<(), Error> {
    let Some(path) = find(disk)?.into_iter().next() else { return Ok(()) };
    Err(Error::corrupt(format!(
        "{}/{path} is missing, although the directory contains data",
        disk.describe()
    )))
}

/// Returns whether the directory has a segment of the WAL.
pub(crate) fn has_log(disk: &Disk) -> Result<bool, Error> {
    has_file_in(disk, LOG_FOLDER, ".seg")
}

fn has_file_in(disk: &Disk, folder: &str, ending: &str) -> Result<bool, Error> {
    match disk.list(folder) {
        Err(DiskError::NotFound { .. }) => Ok(false),
        names => names.map(|names| names.iter().any(|name| name.ends_with(ending))).map_err(unusable),
    }
}
