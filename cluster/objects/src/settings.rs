//! Settings of the objects.

use std::time::Duration;

/// Settings of an [`ObjectStore`](crate::ObjectStore).
#[derive(Clone, Debug)]
pub struct Settings {
    /// Time for which the chunks of a deleted object stay, so that running reads can finish. Default ten minutes.
    pub release_delay: Duration,
    /// Time for which the index keeps replaced names and small objects, in milliseconds. Default one minute.
    pub history_ms: u64,
    /// Size beyond which a range of the index is split, in bytes. A large cluster splits earlier. Default 512 MiB.
    pub range_bytes: u64,
    /// Maximum number of chunk files that uploads and downloads keep open. Default 4,096.
    pub max_open_files: usize,
    /// Maximum number of writes to chunks that are in progress, each of 256 KiB. Default 2.
    pub writes_at_once: usize,
    /// Bug to inject, for tests. Release builds ignore it.
    pub injected_bug: Option<InjectedObjectBug>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            release_delay: Duration::from_secs(600),
            history_ms: 60_000,
            range_bytes: 512 << 20,
            max_open_files: 4_096,
            writes_at_once: 2,
            injected_bug: None,
        }
    }
}

/// Bugs that tests inject, to check that other tests detect them. Each violates one invariant of this crate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedObjectBug {
    /// A writer gives all its chunks the same number.
    ReusedChunkId,
    /// A writer stores one copy of a chunk, and the index counts it as all copies.
    SingleCopy,
    /// A node removes the chunks of uploads that may still commit.
    EarlyGarbage,
    /// A node sends blocks without comparing their checksums.
    UncheckedBlocks,
    /// Requests read the local index without a barrier.
    StaleIndex,
    /// An appender reports a flush as done although its commit has failed.
    UncheckedFlush,
    /// A sweep reads the record of a chunk on one snapshot, and its writer on a later one.
    TwoSnapshots,
    /// A range of the index whose leader does not answer reads as empty.
    UnreachableIsEmpty,
}
