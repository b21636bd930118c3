//! Keeps a little space in a file without content, the *ballast*, so that small files can be replaced on a full disk.
//!
//! A node must replace small files to start, and to drop a table before this frees any space. Limiting the node's own
//! writes cannot keep space free for that, because other programs may fill the disk. Each replacement frees about as
//! much space as it takes, so the ballast can be created again afterwards.

use super::{Disk, DiskError};

const FILE: &str = "spare-space";
/// Maximum size of the ballast, in bytes. This is enough for a manifest that names some 50,000 SSTs.
const MAX_BYTES: u64 = 8 << 20;
/// The size of a small device divided by this number is the size of its ballast.
const DEVICE_DIVISOR: u64 = 256;

impl Disk {
    /// Gives the directory a ballast of full size, if the device has room for data. Errors are ignored, because a
    /// missing ballast only makes [`Disk::replace_atomically`] fail on a full disk.
    pub fn keep_ballast(&self) {
        // A disk in memory may have no limit.
        let Some(space) = self.space().ok().filter(|space| space.total_bytes < u64::MAX) else { return };
        let bytes = MAX_BYTES.min(space.total_bytes / DEVICE_DIVISOR);

        if space.has_room_for_data() && self.ballast_bytes().is_none_or(|present| present < bytes) {
            let _ = self.below().remove(FILE);
            self.create_ballast(bytes);
        }
    }

    /// Calls `write`. If the disk is full, calls it once more with the space of the ballast.
    pub(super) fn with_space_of_ballast(
        &self,
        write: impl Fn() -> Result<(), DiskError>,
    ) -> Result<(), DiskError> {
        let full = match write() {
            Err(full @ DiskError::Full { .. }) => full,
            written => return written,
        };
        let Some(bytes) = self.ballast_bytes() else { return Err(full) };
        self.below().remove(FILE).map_err(|_| full)?;

        // A file system with a journal reuses the space only after it has committed the removal.
        let _ = self.sync_folder("");
        let written = write();
        self.create_ballast(bytes);
        written
    }

    fn ballast_bytes(&self) -> Option<u64> {
        self.below().open(FILE).and_then(|file| file.len()).ok()
    }

    /// Creates a ballast of `bytes`, or a smaller one if other files have taken a part of its space.
    fn create_ballast(&self, mut bytes: u64) {
        while bytes > 0 && matches!(self.below().create(FILE, bytes), Err(DiskError::Full { .. })) {
            bytes -= bytes.div_ceil(8);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn small_files_are_replaced_although_another_program_takes_all_free_space() {
        let disk = Disk::in_memory_with_capacity(1 << 20);
        disk.keep_ballast();
        for round in 0..20 {
            disk.create(&format!("foreign-{round}"), disk.space().unwrap().free_bytes).unwrap();
            disk.replace_atomically("small", &[round; 100]).unwrap();
            assert_eq!(disk.read("small", 100).unwrap(), [round; 100]);
        }
        assert!(matches!(disk.replace_atomically("large", &[0; 5_000]), Err(DiskError::Full { .. })));

        disk.remove("foreign-0").unwrap();
        disk.keep_ballast();
        assert_eq!(disk.ballast_bytes(), Some(4_096));
    }
}
