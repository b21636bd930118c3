//! Log-structured merge (LSM) trees: sorted keys and values on one disk, which need not fit into memory.
//!
//! `docs/engine.md` describes the design. These are the parts and their modules:
//!
//! ```text
//! store        all trees of a disk, and what readers see    lsm_store, state, snapshots, settings, stats
//! writes       a write batch goes into memtables            write_batch, apply, memtable, memtable_key, version_chain,
//!                                                           arena
//! reads        lookups and scans merge all sources          read, iterator, tombstone_scan
//! dead keys    scans jump over them                         live_scan, empty_intervals
//! merging      how several values of a key become one       merge_operator, overwrite, range_tombstones
//! maintenance  flushes and compactions, in small steps      maintenance, compaction_picker, tombstone_compaction,
//!                                                           job_planner, background_job, memtable_reclaim, sweep, file_ends
//! removal      removes ranges of keys and tombstones        key_removal
//! SSTs         immutable files of sorted entries            format, sst_builder, sst_reader, cursor, block,
//!                                                           block_codec, block_tree
//! caches       open files, blocks and merged rows           file_cache, cache, row_cache, admission_filter
//! manifest     the list of live SSTs, replaced as a whole   manifest
//! bulk data    checkpoints, sorted ingest, staged trees     checkpoint, sorted_chunk, ingest, staged_tree, run_writer
//! checks       detect corruption                            verify, sst_verifier
//! estimates    sizes of trees, found without reading data   view_size
//! for tests    sizes of trees, trees of single cells        tree_stats, last_write_wins
//! ```
//!
//! For a short example of how to use the store, see `tree/tests/usage.rs`.

mod admission_filter;
mod apply;
mod arena;
mod background_job;
mod block;
mod block_codec;
mod block_tree;
mod cache;
mod checkpoint;
mod compaction_picker;
mod cursor;
mod damage;
mod deleted_share;
mod empty_intervals;
mod error;
mod file_cache;
mod file_ends;
mod format;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod ingest;
mod iterator;
mod job_planner;
mod key_position;
mod key_removal;
mod last_write_wins;
mod live_scan;
mod lsm_store;
mod maintenance;
mod manifest;
mod memtable;
mod memtable_key;
mod memtable_reclaim;
mod merge_operator;
mod multi_get;
mod orphan_files;
mod overwrite;
mod range_tombstones;
mod read;
mod row_cache;
mod run_writer;
mod settings;
mod snapshots;
mod sorted_chunk;
mod sst_builder;
mod sst_reader;
mod sst_verifier;
mod staged_tree;
mod state;
mod stats;
mod sweep;
#[cfg(test)]
pub(crate) mod tests;
mod tombstone_compaction;
mod tombstone_scan;
mod tree_stats;
mod verify;
mod version_chain;
mod view_size;
mod write_batch;

pub use block_codec::Compression;
pub use checkpoint::CheckpointFile;
pub use core_types::ReadTier;
pub use error::{Corruption, TreeError};
pub use format::{FOLDER, file_name as sst_name};
pub use ingest::{FinishedFile, IngestedFile};
pub(crate) use key_removal::{KeyRange, joined, overlap};
pub use last_write_wins::{LastWriteWins, decode_cell, encode_cell};
pub use live_scan::LiveScan;
pub use lsm_store::{LsmStore, MergeOperators, Snapshot};
pub use manifest::NAME as MANIFEST;
pub use merge_operator::{Lifetime, MergeOperator};
pub use overwrite::{Overwrite, decode_overwrite, encode_overwrite};
pub use range_tombstones::DeletionTime;
pub(crate) use read::ReadView;
pub use read::{Scan, ScanEntry};
pub use settings::TreeSettings;
pub use sorted_chunk::SortedChunk;
pub use staged_tree::StagedTree;
pub use stats::CompactionDebt;
pub(crate) use tombstone_scan::{RangeTombstone, TombstoneScan};
pub use tree_stats::TreeStats;
pub use verify::{TreeFinding, TreeVerifyStats, verify};
pub(crate) use view_size::SstKeys;
pub use write_batch::{TreeId, WriteBatch};

/// Limits which tombstones and expired cells compaction may purge: those that meet both conditions. The caller
/// guarantees that they hide nothing that will still be written, and that all replicas have received them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GcHorizon {
    /// Timestamp before which tombstones and expired cells may be purged.
    pub before: i64,
    /// Time before which they must have died, in seconds since 1970.
    pub died_before_seconds: u32,
    /// Current time in seconds since 1970, which decides whether a cell has expired.
    pub now_seconds: u32,
}

impl GcHorizon {
    /// Allows purging everything dead that has an earlier timestamp than `before`, whenever it has died.
    pub fn by_timestamp(before: i64, now_seconds: u32) -> GcHorizon {
        GcHorizon { before, died_before_seconds: u32::MAX, now_seconds }
    }

    /// Returns whether a tombstone or expired cell may be purged that has this timestamp and died at this time.
    pub fn allows(&self, timestamp: i64, died_at_seconds: u32) -> bool {
        timestamp < self.before && died_at_seconds < self.died_before_seconds
    }
}

/// Result of a maintenance step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WorkStatus {
    /// There may be more work: call [`LsmStore::run_maintenance`] again.
    More,
    /// There is no work left at present. Later writes, requests, or a later [`GcHorizon`] lead to more work.
    Done,
}
