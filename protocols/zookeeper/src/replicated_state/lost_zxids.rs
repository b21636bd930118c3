//! Remembers the zxids that were skipped after the cluster was restored or forked ([`replicated_state::jump_ahead`]).
//!
//! Only the old cluster can have issued such a zxid. A client that has seen one knows changes that are lost: its cache
//! may be wrong, and it may believe that it holds a lock whose znode does not exist.

use std::{collections::BTreeMap, ops::Range};

use api::{ReadTier, StateChanges, StateStore};
use core_types::{DecodeError, Decoder, Error};

/// First byte of a jump's key in the durable state.
const JUMP: u8 = b'j';

/// The skipped zxids of all restorations; see the [module](self).
#[derive(Default)]
pub(crate) struct LostZxids {
    /// Skipped zxids by the id of the restoration.
    ranges: BTreeMap<u64, Range<i64>>,
    /// Restorations that the durable state does not have yet.
    unsaved: Vec<u64>,
}

impl LostZxids {
    /// Reads the skipped zxids from the durable state.
    pub(super) fn restore(store: &dyn StateStore) -> Result<LostZxids, Error> {
        let mut lost_zxids = LostZxids::default();
        for record in store.scan(&[JUMP], Some(&[JUMP + 1]), ReadTier::Disk)? {
            let (key, value) = record?;
            let restoration = key[1..].try_into().map_err(|_| DecodeError("key of a jump"))?;
            let mut input = Decoder::new(&value);
            let range = input.i64("first lost zxid")?..input.i64("zxid of a jump")?;
            input.end("jump")?;
            lost_zxids.ranges.insert(u64::from_be_bytes(restoration), range);
        }
        Ok(lost_zxids)
    }

    /// Records the zxids that the jump of a restoration has skipped.
    pub(super) fn insert(&mut self, restoration: u64, range: Range<i64>) {
        self.ranges.insert(restoration, range);
        self.unsaved.push(restoration);
    }

    /// Adds the jumps since the last call to `changes`.
    pub(super) fn finish_batch(&mut self, changes: &mut StateChanges) {
        for restoration in self.unsaved.drain(..) {
            let range = &self.ranges[&restoration];
            changes.put_with([&[JUMP][..], &restoration.to_be_bytes()].concat(), 16, |out| {
                out.i64(range.start);
                out.i64(range.end);
            });
        }
    }

    /// Returns `true` if the jump of this restoration was applied.
    pub(crate) fn has_jumped(&self, restoration: u64) -> bool {
        self.ranges.contains_key(&restoration)
    }

    /// Returns `true` if a jump has skipped this zxid.
    pub(crate) fn contains(&self, zxid: i64) -> bool {
        self.ranges.values().any(|range| range.contains(&zxid))
    }
}
