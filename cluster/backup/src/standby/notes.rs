//! Reads and writes the small files in the folder `standby` of a data directory. They are JSON with a checksum.

use core_types::Error;
use runtime::{Disk, DiskError, File, STANDBY_FOLDER};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    part::PART_BYTES_MAX,
    signature::{CHECKSUM_LINE, Envelope, seal, with_checksum},
};

/// Exists while a node of the primary must serve no clients.
pub(super) const FENCED: &str = "FENCED";
/// Holds the space for [`FENCED`], so that a node with a full disk can store a fence. Its content means nothing.
const RESERVE: &str = "RESERVE";
/// Length of [`RESERVE`] and [`FENCED`], in bytes. This is enough for the longest path of a target.
const RESERVE_BYTES: usize = 8 << 10;
/// Names the fences that a node of the primary has seen cancelled.
pub(super) const CANCELLED: &str = "CANCELLED";
/// Exists while the directory belongs to a follower.
pub(super) const FOLLOWER: &str = "FOLLOWER";
/// Exists once a follower has become a node. [`FOLLOWER`] no longer counts then.
pub(super) const PROMOTED: &str = "PROMOTED";

fn path_of(name: &str) -> String {
    format!("{STANDBY_FOLDER}/{name}")
}

pub(super) fn exists(disk: &Disk, name: &str) -> bool {
    !matches!(disk.below().open(&path_of(name)), Err(DiskError::NotFound { .. }))
}

pub(super) fn load<T: DeserializeOwned>(disk: &Disk, name: &str) -> Result<Option<T>, Error> {
    match disk.below().read(&path_of(name), PART_BYTES_MAX) {
        Err(DiskError::NotFound { .. }) => Ok(None),
        read => {
            Envelope::open(&format!("{}/{}", disk.describe(), path_of(name)), &read?)?.content().map(Some)
        }
    }
}

/// Replaces a file, atomically and durably.
pub(super) fn save(disk: &Disk, name: &str, content: &impl Serialize) -> Result<(), Error> {
    disk.make_folder(STANDBY_FOLDER)?;
    Ok(disk.below().replace_atomically(&path_of(name), &seal(name, content, None))?)
}

/// Opens the file that holds the space for a fence. Creates it if necessary.
pub(super) fn reserve_fence(disk: &Disk) -> Result<File, DiskError> {
    let (disk, path) = (disk.below(), path_of(RESERVE));
    match disk.open(&path) {
        Ok(file) if file.len()? == RESERVE_BYTES as u64 => return Ok(file),
        Ok(_) => disk.remove(&path)?,
        Err(DiskError::NotFound { .. }) => disk.make_folder(STANDBY_FOLDER)?,
        Err(error) => return Err(error),
    }
    disk.create(&path, RESERVE_BYTES as u64)
}

/// Works like [`save`] for [`FENCED`], but needs no space after [`reserve_fence`].
pub(super) fn save_fence(disk: &Disk, content: &impl Serialize) -> Result<(), Error> {
    // The JSON is padded with spaces, so that it overwrites the whole reserved file.
    let mut json = serde_json::to_vec(content).expect("all fields can be written as JSON");
    json.resize(json.len().max(RESERVE_BYTES - 1 - CHECKSUM_LINE), b' ');

    let file = reserve_fence(disk)?;
    file.write_at(&with_checksum(&json), 0)?;
    file.sync_data()?;
    disk.below().rename(&path_of(RESERVE), &path_of(FENCED))?;
    Ok(disk.sync_folder(STANDBY_FOLDER)?)
}

/// Removes [`FENCED`] durably, and keeps its space for the next fence.
pub(super) fn remove_fence(disk: &Disk) -> Result<(), Error> {
    match disk.below().rename(&path_of(FENCED), &path_of(RESERVE)) {
        Ok(()) | Err(DiskError::NotFound { .. }) => Ok(disk.sync_folder(STANDBY_FOLDER)?),
        Err(error) => Err(error.into()),
    }
}

/// Removes a file durably, if it exists.
pub(super) fn remove(disk: &Disk, name: &str) -> Result<(), Error> {
    match disk.below().remove(&path_of(name)) {
        Ok(()) | Err(DiskError::NotFound { .. }) => Ok(disk.sync_folder(STANDBY_FOLDER)?),
        Err(error) => Err(error.into()),
    }
}
