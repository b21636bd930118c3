//! Remembers the partitions of a member of a share group. A connection has at most one session, which ends with it.

use std::collections::BTreeSet;

use core_types::{MemoryPool, MemoryReservation};

use super::locks::Holder;
use crate::{errors::ErrorCode, groups::PartitionKey};

/// The epochs of the requests that open and close a session.
const OPEN: i32 = 0;
const CLOSE: i32 = -1;
/// Maximum number of partitions of a session, and the memory of each.
const MAX_PARTITIONS: usize = 40_000;
const PARTITION_BYTES: usize = 64;

pub(crate) struct ShareSession {
    /// The ids of the group and the member.
    ids: (String, String),
    epoch: i32,
    holder: Holder,
    partitions: BTreeSet<PartitionKey>,
    /// Counts the requests that acquire records. Each begins with another partition.
    turns: usize,
    memory: MemoryReservation,
}

impl ShareSession {
    /// Opens, continues or closes the session in `slot`. Returns the holder of its locks, which end when that is dropped too.
    pub(crate) fn advance(
        slot: &mut Option<ShareSession>,
        ids: (&str, &str),
        epoch: i32,
        pool: &MemoryPool,
    ) -> Result<Holder, ErrorCode> {
        if epoch == OPEN {
            let (ids, holder) = ((ids.0.to_owned(), ids.1.to_owned()), Holder::default());
            *slot = Some(ShareSession {
                ids,
                epoch,
                holder: holder.clone(),
                partitions: BTreeSet::new(),
                turns: 0,
                memory: pool.reserve(0),
            });
            return Ok(holder);
        }
        let session = slot
            .as_mut()
            .filter(|own| (&*own.ids.0, &*own.ids.1) == ids)
            .ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch != CLOSE && epoch != session.epoch.checked_add(1).unwrap_or(1) {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        session.epoch = epoch;
        let holder = session.holder.clone();
        slot.take_if(|_| epoch == CLOSE);
        Ok(holder)
    }

    pub(crate) fn is_opened_by(epoch: i32) -> bool {
        epoch == OPEN
    }

    /// Adds and removes partitions. Returns all of them in the order for this request, or `None` if memory is short.
    pub(crate) fn update(
        &mut self,
        added: impl Iterator<Item = PartitionKey>,
        removed: impl Iterator<Item = PartitionKey>,
    ) -> Option<Vec<PartitionKey>> {
        self.partitions.extend(added);
        removed.for_each(|key| _ = self.partitions.remove(&key));
        let count = self.partitions.len();
        (count <= MAX_PARTITIONS && self.memory.try_resize(count * PARTITION_BYTES)).then_some(())?;
        let mut all = Vec::from_iter(self.partitions.iter().copied());
        all.rotate_left(self.turns % count.max(1));
        self.turns += 1;
        Some(all)
    }
}
