//! Estimates how far a scan of a whole tree has come, from the position of a key in the SSTs.

use super::{ReadTier, Snapshot, TreeError, TreeId, cursor::AccessMode};

impl Snapshot {
    /// Estimates which share of the bytes in a tree's SSTs comes before `key`, from 0 to 1. Memtables do not count.
    ///
    /// # Errors
    /// If an SST cannot be read.
    pub fn share_before(&self, tree: TreeId, key: &[u8]) -> Result<f64, TreeError> {
        let view = self.inner.view_or_empty(tree, Some(self.sequence()));
        let mut before = 0;
        let mut all = 0;
        for file in view.super_version.runs.iter().flat_map(|run| &run.files) {
            all += file.meta.bytes;
            if file.meta.holds(key) {
                let mut cursor = file.entries(AccessMode::Cached(ReadTier::Disk))?;
                cursor.seek(key, u64::MAX)?;
                before += cursor.offset().unwrap_or(0);
            } else if *file.meta.from < *key {
                before += file.meta.bytes;
            }
        }
        Ok(before as f64 / all.max(1) as f64)
    }
}
