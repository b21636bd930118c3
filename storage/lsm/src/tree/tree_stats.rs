//! [`TreeStats`]: the size of one tree, for tests and benchmarks.

use super::{TreeId, lsm_store::LsmStore};

/// Size of a tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TreeStats {
    /// Memory of the tree's memtables, in bytes. SSTs do not contain this data yet.
    pub memtable_bytes: u64,
    /// Number of memtables that wait for their flush.
    pub frozen: usize,
    /// Number of sorted runs, all of which a read may have to search.
    pub runs: usize,
    /// Number of SSTs.
    pub files: usize,
    /// Total size of the SSTs, in bytes.
    pub file_bytes: u64,
    /// Number of entries in the SSTs: values and tombstones. A key may have several.
    pub entries: u64,
}

impl LsmStore {
    /// Returns the size of a tree. All numbers are 0 if the tree does not exist.
    pub fn tree_stats(&self, tree: TreeId) -> TreeStats {
        let state = self.inner.state();
        let Some(tree) = state.trees.get(&tree) else { return TreeStats::default() };
        let files = || tree.super_version.runs.iter().flat_map(|run| &run.files);
        TreeStats {
            memtable_bytes: tree.super_version.memtables.iter().map(|memtable| memtable.bytes() as u64).sum(),
            frozen: tree.frozen().len(),
            runs: tree.super_version.runs.len(),
            files: files().count(),
            file_bytes: files().map(|file| file.meta.bytes).sum(),
            entries: files().map(|file| file.meta.entries).sum(),
        }
    }
}
