//! Reads and writes the small files in the folder `standby` of a data directory. They are JSON with a checksum.

use core_types::Error;
use runtime::{Disk, DiskError, STANDBY_FOLDER};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    part::PART_BYTES_MAX,
    signature::{Envelope, seal},
};

/// Exists while a node of the primary must serve no clients.
pub(super) const FENCED: &str = "FENCED";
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

/// Removes a file durably, if it exists.
pub(super) fn remove(disk: &Disk, name: &str) -> Result<(), Error> {
    match disk.below().remove(&path_of(name)) {
        Ok(()) | Err(DiskError::NotFound { .. }) => Ok(disk.sync_folder(STANDBY_FOLDER)?),
        Err(error) => Err(error.into()),
    }
}
