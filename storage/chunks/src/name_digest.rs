//! Notices that somebody else has deleted or added chunk files, without a list of millions of names in memory.
//!
//! The *digest* of some names is the sum of their hashes. The folder adds and subtracts the names that it changes
//! itself, so each listing must have the digest of the previous listing, plus these changes.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use runtime::sync::Mutex;

use crate::id::ChunkId;

/// The expected digest of the names in one folder.
#[derive(Debug, Default)]
pub(crate) struct NameDigest {
    /// Digest of the names that this process has added, less that of the names that it has removed.
    own_changes: AtomicU64,
    /// Digest of all other names, as of the last listing.
    others: Mutex<Option<u64>>,
}

impl NameDigest {
    pub(crate) fn add(&self, chunk: ChunkId) {
        self.own_changes.fetch_add(hash_of(chunk), Relaxed);
    }

    pub(crate) fn subtract(&self, chunk: ChunkId) {
        self.own_changes.fetch_sub(hash_of(chunk), Relaxed);
    }

    pub(crate) fn own_changes(&self) -> u64 {
        self.own_changes.load(Relaxed)
    }

    /// Returns whether the listing `chunks` differs from that of the previous call only by the changes of this process.
    /// `own_changes` is the value of [`NameDigest::own_changes`] for this listing. The first call returns `false`.
    pub(crate) fn confirm(&self, chunks: impl Iterator<Item = ChunkId>, own_changes: u64) -> bool {
        let others = chunks.map(hash_of).fold(0, u64::wrapping_add).wrapping_sub(own_changes);
        self.others.lock().replace(others) == Some(others)
    }
}

/// Mixes the id with the finalizer of SplitMix64. With a linear hash, the sums of different ids would often be equal.
fn hash_of(chunk: ChunkId) -> u64 {
    [chunk.writer, chunk.number, chunk.volume.into()].into_iter().fold(0, |hash: u64, part| {
        let hash = (hash ^ part).wrapping_add(0x9e37_79b9_7f4a_7c15);
        let hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        hash ^ hash >> 31
    })
}
