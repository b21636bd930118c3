//! Estimates which share of a tree's SSTs belongs to deleted data, by sampling evenly spaced entries.
//!
//! Counting tombstones would not give this share: one tombstone may hide a large value, a whole partition, or nothing.

use core_types::bloom_filter;

use super::{ReadTier, ReadView, TreeError, cursor::AccessMode};

/// Number of the entries from which the share is estimated.
const SAMPLES: u64 = 64;

/// The result of [`ReadView::deleted_share`].
#[derive(Default)]
pub(super) struct DeletedShare {
    /// From 0 to 1.
    pub(super) share: f64,
    /// Size of the values that were read.
    pub(super) read_bytes: u64,
}

impl ReadView {
    /// Estimates the share of the bytes in SSTs that later deletions have made useless. Waits for the disk.
    ///
    /// A replaced value counts only if the new one is much smaller. Otherwise the new values cause compactions anyway.
    pub(super) fn deleted_share(&self) -> Result<DeletedShare, TreeError> {
        let files = || self.super_version.runs.iter().flat_map(|run| &run.files);
        let distance = files().map(|file| file.meta.bytes).sum::<u64>().div_ceil(SAMPLES);
        let mut found = DeletedShare::default();
        let mut offset = distance / 2;
        for file in files() {
            while offset < file.meta.bytes {
                let mut cursor = file.entries(AccessMode::Cached(ReadTier::Disk))?;
                cursor.seek_share(offset as f64 / file.meta.bytes as f64)?;
                if let Some((key, (_, value))) = cursor.key().zip(cursor.value()) {
                    found.share += f64::from(self.is_deleted(key, &value)?) / SAMPLES as f64;
                    found.read_bytes += value.len() as u64;
                }
                offset += distance;
            }
            offset -= file.meta.bytes;
        }
        Ok(found)
    }

    /// Returns whether a sweep would remove most of the `stored` value of a key.
    fn is_deleted(&self, key: &[u8], stored: &[u8]) -> Result<bool, TreeError> {
        let rule = &self.super_version.merge_operator;
        let (current, _) = self.find(key, bloom_filter::hash(key), ReadTier::Disk)?;
        Ok(current.is_none_or(|current| {
            // The tombstones of tables stay until their own horizon has passed.
            let is_purgeable = rule.newest_replaces_all() && rule.is_tombstone(&current);
            is_purgeable || 2 * current.len() < stored.len()
        }))
    }
}
