//! Measures a tree for estimates, without reading its data blocks.

use std::ops::Bound;

use bytes::Bytes;

use super::{ReadTier, ReadView, TreeError};

/// The keys that an SST covers, and how many there are.
#[derive(Debug)]
pub(crate) struct SstKeys {
    /// Lowest key.
    pub(crate) from: Bytes,
    /// Upper bound of the keys, exclusive. `None` if there is no bound.
    pub(crate) to: Option<Bytes>,
    /// Estimated number of different filter prefixes.
    pub(crate) prefixes: u64,
}

impl ReadView {
    /// Returns the memory of the tree's memtables, in bytes.
    pub(crate) fn memory_bytes(&self) -> u64 {
        self.super_version.memtables.iter().map(|memtable| memtable.bytes() as u64).sum()
    }

    /// Returns the size of the tree's SSTs, in bytes.
    pub(crate) fn disk_bytes(&self) -> u64 {
        self.super_version.runs.iter().map(|run| run.bytes()).sum()
    }

    /// Returns the number of values in the tree's SSTs, and how many of them are dead at the time `now_seconds`: values
    /// that consist of tombstones only, and those in SSTs in which everything has expired.
    pub(crate) fn values_on_disk(&self, now_seconds: u32) -> (u64, u64) {
        let files = self.super_version.runs.iter().flat_map(|run| &run.files);
        files.fold((0, 0), |(values, dead), file| {
            let entries = file.meta.entries;
            let droppable = &file.meta.droppable;
            let has_expired = droppable.expires_at <= now_seconds;
            (values + entries, dead + if has_expired { entries } else { droppable.tombstones })
        })
    }

    /// Describes the keys of each SST. Reads at most the footers of the SSTs.
    pub(crate) fn sst_keys(&self, tier: ReadTier) -> Result<Vec<SstKeys>, TreeError> {
        let files = self.super_version.runs.iter().flat_map(|run| &run.files);
        let keys = files.map(|file| {
            let from = file.meta.from.clone();
            let to = file.meta.to.clone();
            Ok(SstKeys { from, to, prefixes: file.prefix_count(tier)? })
        });
        keys.collect()
    }

    /// Returns the lowest key with `from <= key < to` in the memtables.
    pub(crate) fn first_key_in_memory(&self, from: &[u8], to: Option<&[u8]>) -> Option<Bytes> {
        if to.is_some_and(|to| to <= from) {
            return None;
        }
        let bounds = (Bound::Included(from), to.map_or(Bound::Unbounded, Bound::Excluded));
        let first_keys = self.super_version.memtables.iter().map(|memtable| memtable.chunk(bounds, false, 1));
        first_keys.flatten().map(|(key, _)| key).min()
    }
}
