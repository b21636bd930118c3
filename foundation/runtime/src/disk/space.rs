//! Describes the space of a device, and decides which writes are refused as the device fills up.
//!
//! ```text
//! usable space                                      the node refuses …
//! below the reserve: 5 %, from 128 MiB to 2 GiB     chunks and temporary files
//! below 1.5 times the limit in the next row         uploads of restore points
//! below half of the reserve, and below 12.5 %       all writes that add data
//! ```
//! The rest is for deletions, and for the flushes and compactions that turn them into free space.

/// Minimum number of free inodes that chunks must leave for the WAL and the SSTs. A device with very few inodes keeps a
/// quarter of them instead.
const RESERVED_INODES_MIN: u64 = 1_000;

/// The space of a device.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskSpace {
    /// Size of the device without the space that its file system reserves, in bytes. `df` computes its percentage from
    /// this too.
    pub total_bytes: u64,
    /// Number of bytes that can still be written.
    pub free_bytes: u64,
    /// Number of files that the device can hold. 0 if its file system has no such limit.
    pub total_inodes: u64,
    /// Number of files that can still be created.
    pub free_inodes: u64,
}

impl DiskSpace {
    /// Returns the free bytes, but at most the share of the device that equals the share of its free inodes. So each
    /// limit that is given in bytes also keeps inodes free.
    pub fn usable_bytes(&self) -> u64 {
        let of_inodes = (u128::from(self.total_bytes) * u128::from(self.free_inodes))
            .checked_div(self.total_inodes.into())
            .map_or(u64::MAX, |bytes| bytes.try_into().unwrap_or(u64::MAX));
        self.free_bytes.min(of_inodes)
    }

    /// Returns whether the inodes run out before the bytes.
    pub fn is_limited_by_inodes(&self) -> bool {
        self.usable_bytes() < self.free_bytes
    }

    /// Returns the space for files that the node may refuse, such as chunks and temporary files. The WAL and
    /// compactions need the rest.
    pub fn spare_bytes(&self) -> u64 {
        if self.free_inodes < RESERVED_INODES_MIN.min(self.total_inodes / 4) {
            return 0;
        }
        self.usable_bytes().saturating_sub(self.reserved_bytes())
    }

    /// Returns whether the device has space for more data, besides the space that deletions need.
    pub fn has_room_for_data(&self) -> bool {
        self.usable_bytes() >= self.bytes_for_deletions()
    }

    /// Returns whether a restore point may keep files that the node no longer needs. This limit is stricter than that
    /// for data, so that the point releases the files before writes are refused.
    pub fn has_room_for_restore_points(&self) -> bool {
        self.usable_bytes() >= self.bytes_for_deletions() * 3 / 2
    }

    fn bytes_for_deletions(&self) -> u64 {
        (self.reserved_bytes() / 2).min(self.total_bytes / 8)
    }

    fn reserved_bytes(&self) -> u64 {
        (self.total_bytes / 20).clamp(128 << 20, 2 << 30)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether a device takes chunks, and whether it takes other data.
    fn takes(space: DiskSpace) -> [bool; 2] {
        [space.spare_bytes() > 0, space.has_room_for_data()]
    }

    #[test]
    fn chunks_are_refused_before_other_data_for_lack_of_bytes_or_of_inodes() {
        let empty = DiskSpace {
            total_bytes: 1 << 30,
            free_bytes: 1 << 30,
            total_inodes: 1 << 20,
            free_inodes: 1 << 20,
        };
        for (free, expected) in [(129, [true, true]), (128, [false, true]), (63, [false, false])] {
            let few_bytes = DiskSpace { free_bytes: free << 20, ..empty };
            let few_inodes = DiskSpace { free_inodes: free << 10, ..empty };
            assert_eq!([takes(few_bytes), takes(few_inodes)], [expected; 2]);
            assert!(few_inodes.is_limited_by_inodes() && !few_bytes.is_limited_by_inodes());
        }
        assert_eq!(takes(DiskSpace { total_inodes: 0, free_inodes: 0, ..empty }), [true, true]);
    }

    #[test]
    fn chunks_leave_a_quarter_of_very_few_inodes() {
        let empty =
            DiskSpace { total_bytes: 1 << 40, free_bytes: 1 << 40, total_inodes: 256, free_inodes: 256 };
        assert_eq!(takes(DiskSpace { free_inodes: 64, ..empty }), [true, true]);
        assert_eq!(takes(DiskSpace { free_inodes: 63, ..empty }), [false, true]);
    }

    #[test]
    fn a_small_device_keeps_only_an_eighth() {
        let with_free = |free_bytes| DiskSpace { total_bytes: 800, free_bytes, ..DiskSpace::default() };
        assert!(with_free(100).has_room_for_data() && !with_free(99).has_room_for_data());
    }
}
