//! Settings of the LSM store.

use super::{TreeError, block_codec::Compression};

/// Settings of an LSM store. A node starts with the [`Default`] values, applies the user's `engine` settings, and
/// limits some sizes by its memory budget.
#[derive(Clone, Debug)]
pub struct TreeSettings {
    /// Size at which a data block ends, in bytes before compression. Default 4 KiB, range 64 B to 1 MiB. Larger blocks
    /// compress better, but more data is read for one key.
    pub block_bytes: usize,
    /// Compression of new blocks. Default LZ4; the level of Zstandard is 1 to 19. Flushes do not compress, and neither
    /// do merges in level 0 while the tree is written to, because their output is soon merged again.
    pub compression: Compression,
    /// Size at which a tree's memtable is frozen and waits for its flush, in bytes. Default 64 MiB, range 256 B to 1
    /// GiB. Larger memtables lead to fewer SSTs, but the WAL has to keep more data.
    pub memtable_bytes: usize,
    /// Maximum size of the active memtables of all trees together, in bytes. Above this size, the largest ones are
    /// frozen. Default 128 MiB, at least `memtable_bytes`.
    pub all_memtables_bytes: usize,
    /// Size at which a flush or compaction starts the next SST, in bytes. Default 64 MiB, range `block_bytes` to 1 GiB.
    pub file_bytes: u64,
    /// Number of level 0 runs of similar size that are merged into one. Default 4, range 2 to 32. With a higher number,
    /// less data is rewritten, but reads have to search more runs.
    pub level0_merge_runs: usize,
    /// Maximum size of level 1, in bytes. Level 0, which is mostly uncompressed, is merged into level 1 at twice this
    /// size. Default 256 MiB, above 0.
    pub base_level_bytes: u64,
    /// Maximum size of each deeper level, as a multiple of the level above. Default 10, range 2 to 100.
    pub level_size_multiplier: u64,
    /// Maximum memory of cached blocks, indexes, filters and rows, in bytes. Default 256 MiB; 0 disables the cache.
    pub cache_bytes: usize,
    /// Maximum number of SSTs that are kept open. Default 512, range 1 to 1,000,000. Other SSTs have to be opened
    /// before they are read.
    pub max_open_files: usize,
    /// Minimum number of consecutive dead keys that a scan remembers, so that later scans can jump over them. Default
    /// 64, above 0. Simulations use fewer.
    pub empty_interval_keys: u64,
    /// Bug that a test has injected.
    #[cfg(test)]
    pub(crate) injected_bug: Option<InjectedBug>,
}

impl Default for TreeSettings {
    fn default() -> TreeSettings {
        TreeSettings {
            block_bytes: 4 << 10,
            compression: Compression::Lz4,
            memtable_bytes: 64 << 20,
            all_memtables_bytes: 128 << 20,
            file_bytes: 64 << 20,
            level0_merge_runs: 4,
            base_level_bytes: 256 << 20,
            level_size_multiplier: 10,
            cache_bytes: 256 << 20,
            max_open_files: 512,
            empty_interval_keys: 64,
            #[cfg(test)]
            injected_bug: None,
        }
    }
}

/// Bugs that tests inject, to check that other tests find these bugs.
#[cfg(test)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum InjectedBug {
    /// An SST is not synced.
    FileUnsynced,
    /// The directory is not synced before the manifest names a new SST.
    FolderUnsynced,
    /// The manifest is overwritten without a sync.
    ManifestUnsynced,
    /// The WAL is truncated up to the applied LSN, not the flushed one.
    TruncateAtApplied,
    /// Compaction purges tombstones that still hide older values.
    TombstoneDroppedEarly,
    /// Compaction loses range tombstones.
    RangesLost,
    /// The prefix filter contains wrong prefixes.
    WrongPrefix,
    /// A snapshot sees later writes.
    SnapshotReadsNewer,
    /// Compaction purges expired cells that still hide older values.
    ExpiredDropped,
    /// Values are merged in the wrong order.
    MergeSwapped,
    /// Compacted SSTs are deleted while the manifest still names them.
    RemovedEarly,
    /// Compaction ignores snapshots.
    SnapshotsMerged,
    /// An SST with only expired cells and tombstones is deleted, although they still hide older values.
    FileDroppedEarly,
    /// Memtables merge versions that current readers still need.
    ReadersIgnored,
    /// A write does not update the row cache.
    RowsNotWritten,
    /// A flush writes keys that were removed.
    RemovedKeysFlushed,
    /// A put does not cut a candidate for an empty interval.
    PutSparesCandidate,
    /// A scan jumps over an interval that is newer than its sequence number.
    OldSnapshotJumps,
    /// A scan jumps over deletions that it does not see, or that it must return.
    OldTimestampJumps,
    /// An output of a compaction spans an input that the compaction keeps.
    OutputSpansKeptFile,
    /// The check of an SST takes its blocks from the cache.
    CheckReadsCache,
    /// A removal of lost keys only drops the damaged SSTs.
    OnlyDamagedSstDropped,
}

fn sound_level(compression: Compression) -> bool {
    !matches!(compression, Compression::Zstd { level } if !(1..=19).contains(&level))
}

impl TreeSettings {
    /// Rejects values that are out of range.
    pub(crate) fn check(&self) -> Result<(), TreeError> {
        const GIB: u64 = 1 << 30;
        let rules = [
            ((64..=1 << 20).contains(&self.block_bytes), "block_bytes must be 64 B to 1 MiB"),
            ((256..=GIB).contains(&(self.memtable_bytes as u64)), "memtable_bytes must be 256 B to 1 GiB"),
            (
                self.all_memtables_bytes >= self.memtable_bytes,
                "all_memtables_bytes must be at least memtable_bytes",
            ),
            (
                (self.block_bytes as u64..=GIB).contains(&self.file_bytes),
                "file_bytes must be block_bytes to 1 GiB",
            ),
            ((2..=32).contains(&self.level0_merge_runs), "level0_merge_runs must be 2 to 32"),
            (self.base_level_bytes > 0, "base_level_bytes must be above 0"),
            ((2..=100).contains(&self.level_size_multiplier), "level_size_multiplier must be 2 to 100"),
            (sound_level(self.compression), "the level of Zstandard must be 1 to 19"),
            ((1..=1_000_000).contains(&self.max_open_files), "max_open_files must be 1 to 1,000,000"),
        ];
        rules
            .into_iter()
            .try_for_each(|(holds, rule)| if holds { Ok(()) } else { Err(TreeError::InvalidSettings(rule)) })
    }
}
