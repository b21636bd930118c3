//! Holds snapshots of a state machine's tree for the followers that fetch them.
//!
//! A held snapshot is not a copy. SSTs never change, and the LSM store keeps all data that a snapshot refers to. This
//! costs disk space, because compaction cannot remove such data. A group therefore holds only few snapshots, and one
//! snapshot serves all followers that can continue with the entries after it. A snapshot is released when no follower
//! has requested a chunk for [`HELD_TICKS`].

use std::sync::Arc;

use bytes::Bytes;
use core_types::{Encoder, Error, NodeId};
use lsm::tree::{Snapshot, TreeId, decode_overwrite};
use raft::eraftpb::ConfState;

use super::codec::{ChunkRequest, SnapshotChunk, put_record};
use crate::wal_records::others;

/// Maximum number of held snapshots per group: one that is being fetched, and a newer one for followers that need later
/// entries.
const SNAPSHOTS_MAX: usize = 2;
/// Number of ticks without a chunk request after which a snapshot is released: 10 s.
pub(crate) const HELD_TICKS: u32 = 200;
/// Number of ticks without a chunk request after which a snapshot is offered to a follower again: 2 s.
const SILENCE_TICKS: u32 = 40;

/// Describes a held snapshot. `MsgSnapshot` contains this description.
#[derive(Clone, Debug, PartialEq)]
pub struct SnapshotOffer {
    /// Id of the held snapshot.
    pub snapshot: u64,
    /// Index of the last entry that the snapshot contains.
    pub index: u64,
    /// Term of the entry at `index`.
    pub term: u64,
    /// Members of the group after the entry at `index`.
    pub members: ConfState,
}

/// A state machine's tree at the time when a snapshot was taken.
#[derive(Clone)]
pub struct SnapshotTree {
    /// The snapshot of the LSM store.
    pub snapshot: Arc<Snapshot>,
    /// Id of the state machine's tree.
    pub tree: TreeId,
    /// Index of the last entry that the snapshot contains.
    pub index: u64,
}

struct HeldSnapshot {
    offer: SnapshotOffer,
    tree: SnapshotTree,
    idle_ticks: u32,
    is_fetched: bool,
}

/// The held snapshots of one group.
pub struct HeldSnapshots {
    next: u64,
    held: Vec<HeldSnapshot>,
    /// Followers that need a snapshot and have not installed one yet, with the number of ticks since their last chunk
    /// request.
    followers: Vec<(NodeId, u32)>,
}

impl HeldSnapshots {
    /// Creates an empty collection. The first held snapshot gets the id `first`, which is a random number. So the ids
    /// differ from those of other leaders and of earlier starts.
    pub(crate) fn new(first: u64) -> HeldSnapshots {
        HeldSnapshots { next: first, held: Vec::new(), followers: Vec::new() }
    }

    /// Returns the newest held snapshot after which the log can continue with the entry `first`. The snapshot must
    /// include all of `members`, because a replica rejects the snapshot of a group in which it is not a member.
    pub(crate) fn find(&self, first: u64, members: &ConfState) -> Option<&SnapshotOffer> {
        let members = others(members, raft::INVALID_ID);
        let fits = |held: &&HeldSnapshot| {
            held.offer.index + 1 >= first && members.is_subset(&others(&held.offer.members, raft::INVALID_ID))
        };
        self.held.iter().filter(fits).map(|held| &held.offer).next_back()
    }

    /// Holds a snapshot whose last entry has this `term`. If too many snapshots are held then, the oldest one is
    /// released.
    pub(crate) fn hold(&mut self, tree: SnapshotTree, term: u64, members: ConfState) -> SnapshotOffer {
        let offer = SnapshotOffer { snapshot: self.next, index: tree.index, term, members };
        self.next = self.next.wrapping_add(1);
        if self.held.len() == SNAPSHOTS_MAX {
            self.held.remove(0);
        }
        self.held.push(HeldSnapshot { offer: offer.clone(), tree, idle_ticks: 0, is_fetched: false });
        offer
    }

    /// Returns the tree from which a chunk request of the node `from` can be answered, or `None` if the snapshot is not
    /// held.
    pub(crate) fn serve(&mut self, from: NodeId, snapshot: u64) -> Option<SnapshotTree> {
        if let Some(follower) = self.followers.iter_mut().find(|follower| follower.0 == from) {
            follower.1 = 0;
        }
        let held = self.held.iter_mut().find(|held| held.offer.snapshot == snapshot)?;
        held.idle_ticks = 0;
        held.is_fetched = true;
        Some(held.tree.clone())
    }

    /// Handles a clock tick. `behind` contains the followers that need a snapshot, according to the `raft` crate.
    /// Returns the followers among them that have not requested a chunk for too long. The offer to these followers may
    /// have been lost.
    pub(crate) fn tick(&mut self, behind: impl Iterator<Item = NodeId>) -> Vec<NodeId> {
        self.held.iter_mut().for_each(|held| held.idle_ticks += 1);
        self.held.retain(|held| held.idle_ticks < HELD_TICKS);
        let before = std::mem::take(&mut self.followers);
        let ticks = |node| before.iter().find(|follower| follower.0 == node).map_or(0, |found| found.1 + 1);
        self.followers = behind.map(|node| (node, ticks(node))).collect();
        self.followers.extract_if(.., |follower| follower.1 >= SILENCE_TICKS).map(|silent| silent.0).collect()
    }

    /// Returns the indexes of the snapshots that no follower has begun to fetch.
    pub(crate) fn offered(&self) -> impl Iterator<Item = u64> {
        self.held.iter().filter(|held| !held.is_fetched).map(|held| held.offer.index)
    }

    pub(crate) fn release(&mut self, snapshot: u64) {
        self.held.retain(|held| held.offer.snapshot != snapshot);
    }

    pub(crate) fn release_all(&mut self) {
        self.held.clear();
        self.followers.clear();
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.held.len()
    }
}

/// Reads the requested chunk. The chunk has about `bytes` bytes, but at least one record.
///
/// # Errors
/// If the tree cannot be read.
pub fn read_chunk(
    snapshot_tree: &SnapshotTree,
    chunk_request: &ChunkRequest,
    bytes: usize,
) -> Result<SnapshotChunk, Error> {
    let mut out = Encoder::new();
    let mut last = true;
    let mut gathered = 0;
    for found in snapshot_tree.snapshot.scan(snapshot_tree.tree, chunk_request.from.clone(), None, false)? {
        let (key, value) = found?;
        if decode_overwrite(value.clone())?.is_none() {
            continue;
        }
        if gathered >= bytes {
            last = false;
            break;
        }
        gathered += key.len() + value.len();
        put_record(&mut out, &key, &value);
    }
    Ok(chunk_request.answer(Bytes::from(out.into_vec()), last))
}
