//! Checks everything that clients learn about one partition.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use api::FoundBatches;
use record_batch::{RecordBatchHeader, records};

/// Number of records in each batch.
const RECORDS: i64 = 2;

/// A producer, and the number of one of its batches.
pub(super) type BatchId = (usize, i64);

/// Number of consecutive records of a producer that have the same key.
const VERSIONS: i64 = 3;

/// A producer, and the number of one of its records.
type RecordId = (usize, i64);

/// Returns the key and the value of a record. Every second key ends with a tombstone.
fn content((producer, number): RecordId) -> (Vec<u8>, Option<Vec<u8>>) {
    let is_tombstone = number % (2 * VERSIONS) == VERSIONS - 1;
    let value = vec![number as u8; number as usize * 37 % 90];
    (format!("{producer} {}", number / VERSIONS).into_bytes(), (!is_tombstone).then_some(value))
}

/// Returns a batch as its producer sends it.
pub(super) fn encode_batch((producer, number): BatchId) -> Vec<u8> {
    let encode = |delta| {
        let (key, value) = content((producer, number * RECORDS + delta));
        records::encode(delta, Some(&key), value.as_deref())
    };
    let header = RecordBatchHeader {
        last_offset_delta: RECORDS as i32 - 1,
        base_timestamp: number,
        max_timestamp: number,
        producer_id: producer as i64,
        base_sequence: (number * RECORDS) as i32,
        records: RECORDS as i32,
        ..Default::default()
    };
    header.encode(&(0..RECORDS).flat_map(encode).collect::<Vec<_>>())
}

#[derive(Default)]
pub(super) struct PartitionChecker {
    is_compacted: bool,
    /// The batch at each offset that was acknowledged or read.
    batches: BTreeMap<i64, BatchId>,
    offsets: BTreeMap<BatchId, i64>,
    /// The highest first offset that was acknowledged, and the highest that was requested.
    acknowledged_start: i64,
    requested_start: i64,
}

impl PartitionChecker {
    pub(super) fn new(is_compacted: bool) -> PartitionChecker {
        PartitionChecker { is_compacted, ..PartitionChecker::default() }
    }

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

    /// Checks the result of a read from `offset` on. Returns the offset after its batches, and its records.
    pub(super) fn on_read(
        &mut self,
        offset: i64,
        found: FoundBatches,
    ) -> Result<(i64, BTreeSet<RecordId>), String> {
        self.check_offsets(&found.offsets, &(0..0))?;
        if found.pieces.is_empty() == found.offsets.contains(&offset) {
            return Err(format!(
                "a read at {offset} of {:?} returned {} pieces",
                found.offsets,
                found.pieces.len()
            ));
        }
        let (mut next, mut read) = (offset - offset % RECORDS, BTreeSet::new());
        for (header, bytes) in found.pieces.into_iter().flat_map(RecordBatchHeader::split) {
            let id @ (producer, number) = (header.producer_id as usize, header.base_timestamp);
            let mut is_right = RecordBatchHeader::checksum_of(&bytes) == header.checksum
                && header.base_offset >= next
                && (self.is_compacted || header.base_offset == next);
            let mut present = 0;
            let visited = records::visit(&header, &bytes[RecordBatchHeader::BYTES..], |record| {
                let id = (producer, number * RECORDS + record.offset - header.base_offset);
                let (key, value) = content(id);
                is_right &= (record.key, record.value) == (Some(&key), value.as_deref());
                read.extend((record.offset >= found.offsets.start).then_some(id));
                present += i64::from(record.offset >= found.offsets.start);
            });
            // An erasure may have cut the removed records out of the first batch.
            is_right &= self.is_compacted || present == RECORDS.min(next + RECORDS - found.offsets.start);
            if visited.is_err() || !is_right {
                return Err(format!("a read has returned a wrong batch for the offset {next}: {header:?}"));
            }
            if header.records > 0 {
                self.on_stored(id, header.base_offset)?;
            }
            next = header.end_offset();
        }
        Ok((next.max(offset), read))
    }

    /// Checks all records of a replica that is up to date. Returns whether compaction has removed a tombstone.
    pub(super) fn check_replica(&mut self, found: FoundBatches) -> Result<bool, String> {
        let offsets = found.offsets.clone();
        let (end, read) = self.on_read(offsets.start, found)?;
        if end != offsets.end {
            return Err(format!("the offsets are {offsets:?}, but the batches end at {end}"));
        }
        let known = self.batches.iter().flat_map(|(offset, (producer, number))| {
            (0..RECORDS).map(move |delta| (offset + delta, (*producer, number * RECORDS + delta)))
        });
        let mut is_purged = false;
        for (offset, id @ (producer, number)) in
            known.filter(|(offset, id)| offsets.contains(offset) && !read.contains(id))
        {
            if number % VERSIONS < VERSIONS - 1 {
                continue;
            }
            if content(id).1.is_some() {
                return Err(format!(
                    "the record at {offset} is missing, although it is the last one of its key"
                ));
            }
            if let Some(earlier) = read.range((producer, number + 1 - VERSIONS)..id).next() {
                return Err(format!(
                    "the tombstone at {offset} is missing, but the record {earlier:?} of its key is not"
                ));
            }
            is_purged = true;
        }
        Ok(is_purged)
    }
}
