//! The replicated state of a partition apart from its batches, and the id of a replica.

use std::ops::Range;

use api::RangeStore;
use core_types::{DecodeError, Decoder, Encoder, GroupId};

use crate::{compaction_state::CompactionState, producers::Producers, transactions::Transactions};

/// Marks an encoded state that has [`PartitionState::delivered_by_objects`].
/// Other states begin with an offset, as in release 0.1.0.
const HAS_EVENTS: i64 = -1;

/// The state that all replicas of a partition have after the same entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PartitionState {
    /// Offset of the first record, and of the next one.
    pub(crate) offsets: Range<i64>,
    pub(crate) producers: Producers,
    pub(crate) transactions: Transactions,
    pub(crate) compaction: CompactionState,
    /// Number of the last move that a leader has worked on. Leaders with an older catalog must not change the members.
    pub(crate) move_number: u32,
    /// Position of the last record from the outbox of SQL, or 0. Unlike the state of a producer, it never expires.
    pub(crate) delivered_by_sql: u128,
    /// Position of the last record from the outbox of the objects, or 0.
    pub(crate) delivered_by_objects: u128,
}

impl PartitionState {
    /// See [`api::PartitionBounds::stable_end`].
    pub(crate) fn stable_end(&self) -> i64 {
        self.transactions.stable_end(self.offsets.end).max(self.offsets.start)
    }

    /// Returns the position of the last record from the outbox of `source`.
    pub(crate) fn delivered(&mut self, source: RangeStore) -> &mut u128 {
        match source {
            RangeStore::Sql => &mut self.delivered_by_sql,
            RangeStore::Objects => &mut self.delivered_by_objects,
        }
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        if self.delivered_by_objects > 0 {
            out.i64(HAS_EVENTS);
            out.u128(self.delivered_by_objects);
        }
        out.i64(self.offsets.start);
        out.i64(self.offsets.end);
        out.u32(self.move_number);
        out.u128(self.delivered_by_sql);
        self.producers.encode(out);
        self.transactions.encode(out);
        self.compaction.encode(out);
    }

    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<PartitionState, DecodeError> {
        let (delivered_by_objects, first_offset) = match reader.i64("first offset")? {
            HAS_EVENTS => (reader.u128("position")?, reader.i64("first offset")?),
            first_offset => (0, first_offset),
        };
        let offsets = first_offset..reader.i64("next offset")?;
        if !(0..=offsets.end).contains(&offsets.start) {
            return Err(DecodeError("first offset"));
        }
        Ok(PartitionState {
            offsets,
            move_number: reader.u32("move")?,
            delivered_by_sql: reader.u128("position")?,
            delivered_by_objects,
            producers: Producers::decode(reader)?,
            transactions: Transactions::decode(reader)?,
            compaction: CompactionState::decode(reader)?,
        })
    }
}

/// Identifies a replica on this node. If a partition leaves the node and returns, its new replica has another id. So the
/// remains of the old one on the disk are never used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ReplicaId {
    pub(crate) group: GroupId,
    /// See [`api::ReplicaSet::added_by`].
    pub(crate) added_by: u32,
}

impl ReplicaId {
    pub(crate) fn encode(self, out: &mut Encoder) {
        out.varint(self.group.0);
        out.varint(self.added_by.into());
    }

    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<ReplicaId, DecodeError> {
        let group = GroupId(reader.varint("group")?);
        Ok(ReplicaId { group, added_by: reader.varint("move")?.try_into().map_err(|_| DecodeError("move"))? })
    }
}
