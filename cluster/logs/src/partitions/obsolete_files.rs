//! Chooses the batch files that are deleted, and those whose remaining runs are copied to the next file.

use std::collections::{BTreeMap, BTreeSet};

/// Files with fewer bytes are merged, once there are [`MAX_SMALL_FILES`] of them.
const SMALL_FILE_SHARE: u64 = 32;
const MAX_SMALL_FILES: usize = 8;

/// How much of a file is still needed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FileUse {
    /// Size of all runs.
    pub(super) bytes: u64,
    /// Size of the runs that partitions still have.
    pub(super) live_bytes: u64,
    /// `true` if the file has the newest state of a partition.
    pub(super) has_state: bool,
}

/// Returns the files that nobody needs.
pub(super) fn unused(files: &BTreeMap<u64, FileUse>) -> BTreeSet<u64> {
    files
        .iter()
        .filter(|(_, file)| file.live_bytes == 0 && !file.has_state)
        .map(|(number, _)| *number)
        .collect()
}

/// Returns the files that the next file should replace: those that are mostly obsolete, and many small ones. They need
/// about `file_bytes` at most. For a file before the number `erased_before`, one obsolete run is enough.
pub(super) fn wasteful(files: &BTreeMap<u64, FileUse>, file_bytes: u64, erased_before: u64) -> BTreeSet<u64> {
    let is_small = |file: &FileUse| file.bytes < file_bytes / SMALL_FILE_SHARE;
    let merges = files.values().filter(|file| is_small(file)).count() >= MAX_SMALL_FILES;
    let mut copied_bytes = 0;
    let wasteful = files.iter().filter(|(number, file)| {
        file.live_bytes * if **number < erased_before { 1 } else { 2 } < file.bytes
            || (merges && is_small(file))
    });
    let chosen = wasteful.take_while(|(_, file)| {
        let has_room = copied_bytes < file_bytes;
        copied_bytes += file.live_bytes;
        has_room
    });
    chosen.map(|(number, _)| *number).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(sizes: &[(u64, u64)]) -> BTreeMap<u64, FileUse> {
        (0..)
            .zip(sizes.iter().map(|&(live_bytes, bytes)| FileUse { bytes, live_bytes, has_state: false }))
            .collect()
    }

    #[test]
    fn mostly_obsolete_files_and_many_small_ones_are_replaced() {
        let mut some =
            files(&[(0, 100), (0, 100), (49, 100), (50, 100), (1, 1), (49, 100), (49, 100), (1, 100)]);
        some.entry(1).or_default().has_state = true;
        assert_eq!(unused(&some), [0].into());
        assert_eq!(wasteful(&some, 100, 0), [0, 1, 2, 5, 6].into());
        assert_eq!(wasteful(&files(&[(1, 1); 7]), 100, 0), [].into());
        assert_eq!(wasteful(&files(&[(1, 1); 8]), 100, 0).len(), 8);
        assert_eq!(wasteful(&files(&[(99, 100), (100, 100), (99, 100)]), 100, 2), [0].into());
    }
}
