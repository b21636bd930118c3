//! Checks everything that clients learn about one partition.

use std::{collections::BTreeMap, ops::Range};

use api::{FoundBatches, RecordBatchHeader};
use bytes::BufMut;

/// Number of records in each batch.
const RECORDS: i64 = 2;

/// A producer, and the number of one of its batches.
pub(super) type BatchId = (usize, i64);

/// Returns a batch as its producer sends it.
pub(super) fn encode_batch((producer, number): BatchId) -> Vec<u8> {
    let body = [producer as u8, number as u8].repeat(number as usize * 37 % 90);
    let mut batch = vec![0; 8];
    batch.put_i32((RecordBatchHeader::BYTES - 12 + body.len()) as i32);
    batch.put_slice(&[0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0]);
    batch.put_i32(RECORDS as i32 - 1);
    [number, number, producer as i64].into_iter().for_each(|field| batch.put_i64(field));
    batch.put_i16(0);
    batch.put_i32((number * RECORDS) as i32);
    batch.put_i32(RECORDS as i32);
    [batch, body].concat()
}

#[derive(Default)]
pub(super) struct PartitionChecker {
    /// The batch at each offset that was acknowledged or read.
    batches: BTreeMap<i64, BatchId>,
    offsets: BTreeMap<BatchId, i64>,
    /// The highest first offset that was acknowledged, and the highest that was requested.
    acknowledged_start: i64,
    requested_start: i64,
}

impl PartitionChecker {
    /// Returns the lowest first offset and the lowest next offset that an up-to-date leader can have.
    pub(super) fn known_offsets(&self) -> Range<i64> {
        self.acknowledged_start..self.batches.last_key_value().map_or(0, |(offset, _)| offset + RECORDS)
    }

    pub(super) fn on_trim_requested(&mut self, offset: i64) {
        self.requested_start = self.requested_start.max(offset);
    }

    pub(super) fn on_trimmed(&mut self, start: i64) {
        self.acknowledged_start = self.acknowledged_start.max(start);
    }

    /// Records that a batch is at `offset`.
    pub(super) fn on_stored(&mut self, id @ (producer, number): BatchId, offset: i64) -> Result<(), String> {
        if let Some(other) = self.batches.insert(offset, id).filter(|other| *other != id) {
            return Err(format!("offset {offset} had the batch {other:?}, and now has {id:?}"));
        }
        if let Some(other) = self.offsets.insert(id, offset).filter(|other| *other != offset) {
            return Err(format!("the batch {id:?} is at the offsets {other} and {offset}"));
        }
        let earlier = self.offsets.range((producer, 0)..id).next_back().filter(|(_, other)| **other > offset);
        let mut later = self.offsets.range((producer, number + 1)..(producer + 1, 0));
        match earlier.or(later.next().filter(|(_, other)| **other < offset)) {
            Some((other, _)) => Err(format!("the batches {id:?} and {other:?} are in the wrong order")),
            None => Ok(()),
        }
    }

    /// Checks offsets that must be at least `least`.
    pub(super) fn check_offsets(&self, offsets: &Range<i64>, least: &Range<i64>) -> Result<(), String> {
        if (least.start..=self.requested_start).contains(&offsets.start) && offsets.end >= least.end {
            return Ok(());
        }
        let requested = self.requested_start;
        Err(format!("the offsets are {offsets:?} after {least:?}; records before {requested} may be removed"))
    }

    /// Checks the result of a read from `offset` on. Returns the offset after its batches.
    pub(super) fn on_read(&mut self, offset: i64, found: FoundBatches) -> Result<i64, String> {
        self.check_offsets(&found.offsets, &(0..0))?;
        if found.pieces.is_empty() == found.offsets.contains(&offset) {
            return Err(format!(
                "a read at {offset} of {:?} returned {} pieces",
                found.offsets,
                found.pieces.len()
            ));
        }
        let mut next = offset - offset % RECORDS;
        for (header, bytes) in found.pieces.into_iter().flat_map(RecordBatchHeader::split) {
            let (id, content) =
                ((header.producer_id as usize, header.base_timestamp), RecordBatchHeader::LEADER_EPOCH.end);
            if header.base_offset != next || bytes[content..] != encode_batch(id)[content..] {
                return Err(format!("a read has returned a wrong batch for the offset {next}: {header:?}"));
            }
            self.on_stored(id, next)?;
            next = header.end_offset();
        }
        Ok(next.max(offset))
    }
}
