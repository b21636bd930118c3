//! Tells the writers of a node which kinds of writes its disk still has room for.
//!
//! Every write goes through the log, so the log's thread measures the disk: after each eighth of a segment, and after
//! each step while the disk is full. The log itself accepts any record for which it has space.

use std::sync::{
    Arc,
    atomic::{AtomicU8, Ordering::Relaxed},
};

use runtime::DiskSpace;

/// When the log has less room than the size of a segment divided by this number, only small entries are accepted.
const LAST_PART_DIVISOR: u64 = 4;

/// The writes for which a disk has room. Each level includes the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskRoom {
    /// The log has only the end of its last segment left. This space is for starts of the node, and for dropping tables
    /// and topics.
    ForSmallEntries,
    /// The disk is full. Its last space is for deletions.
    ForDeletions,
    /// The disk takes all writes of clients.
    ForData,
    /// The disk can also keep the obsolete files that a restore point still needs.
    ForRestorePoints,
}

/// Shows the [`DiskRoom`] that the log has measured last. Clones show the same value.
#[derive(Clone, Debug)]
pub struct RoomGauge(Arc<AtomicU8>);

impl Default for RoomGauge {
    fn default() -> RoomGauge {
        RoomGauge(Arc::new(AtomicU8::new(DiskRoom::ForRestorePoints as u8)))
    }
}

impl RoomGauge {
    /// Returns the last measurement, without a lock.
    pub fn get(&self) -> DiskRoom {
        use DiskRoom::{ForData, ForDeletions, ForRestorePoints, ForSmallEntries};
        [ForSmallEntries, ForDeletions, ForData, ForRestorePoints][usize::from(self.0.load(Relaxed))]
    }

    /// Stores a measurement. `available_bytes` is the room that the log has for records.
    pub(crate) fn set(
        &self,
        space: Option<DiskSpace>,
        has_reserve: bool,
        available_bytes: u64,
        segment_bytes: u64,
    ) {
        // If the disk cannot be measured, the reserve segment alone shows whether it has space.
        let room = if has_reserve && space.is_none_or(|space| space.has_room_for_restore_points()) {
            DiskRoom::ForRestorePoints
        } else if has_reserve && space.is_some_and(|space| space.has_room_for_data()) {
            DiskRoom::ForData
        } else if available_bytes >= segment_bytes / LAST_PART_DIVISOR {
            DiskRoom::ForDeletions
        } else {
            DiskRoom::ForSmallEntries
        };
        self.0.store(room as u8, Relaxed);
    }
}
