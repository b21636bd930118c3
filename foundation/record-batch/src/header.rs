//! Reads and writes the header of a record batch. Numbers are big-endian.
//!
//! ```text
//!  0 base offset i64      8 length of the rest i32   12 leader epoch i32    16 version u8
//! 17 CRC32C u32 of all bytes after it                21 attributes u16      23 last offset delta i32
//! 27 base timestamp i64  35 highest timestamp i64    43 producer id i64     51 producer epoch i16
//! 53 base sequence i32   57 number of records i32    61 records
//! ```

use bytes::{Buf, BufMut, Bytes};

/// The header of a record batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecordBatchHeader {
    /// Offset of the first record. The partition assigns it.
    pub base_offset: i64,
    /// Length of the whole batch, in bytes.
    pub length: usize,
    /// Epoch of the leader that has appended the batch, or -1.
    pub leader_epoch: i32,
    /// Version of the format. The later fields are valid only in version 2.
    pub version: u8,
    /// CRC32C of all later bytes of the batch.
    pub checksum: u32,
    /// Compression in the lowest three bits, and flags.
    pub attributes: u16,
    /// Offset of the last record, relative to `base_offset`.
    pub last_offset_delta: i32,
    /// Time to which the timestamps of the records are relative, in milliseconds since 1970.
    pub base_timestamp: i64,
    /// Highest timestamp of a record, in milliseconds since 1970.
    pub max_timestamp: i64,
    /// Id of an idempotent producer, or -1.
    pub producer_id: i64,
    /// Number that the producer raises when its sequence numbers begin again.
    pub producer_epoch: i16,
    /// Sequence number of the first record.
    pub base_sequence: i32,
    /// Number of records. After compaction, it may be lower than the number of offsets.
    pub records: i32,
}

impl RecordBatchHeader {
    /// Length of a header, in bytes.
    pub const BYTES: usize = 61;
    /// Position of the first byte that the checksum covers.
    const CHECKED_FROM: usize = 21;
    /// Flag in the attributes: all records have the highest timestamp of the batch, which the server has set.
    pub const APPEND_TIME: u16 = 0x08;
    /// Flag in the attributes: the batch belongs to a transaction.
    pub const TRANSACTIONAL: u16 = 0x10;
    /// Flag in the attributes: the batch is a marker, which ends a transaction.
    pub const CONTROL: u16 = 0x20;
    /// Position of the leader epoch, which is a big-endian `i32`.
    pub const LEADER_EPOCH: std::ops::Range<usize> = 12..16;

    /// Reads the header at the start of `bytes`. Returns `None` unless they contain a whole batch.
    pub fn parse(bytes: &[u8]) -> Option<RecordBatchHeader> {
        let mut fields = bytes.get(..RecordBatchHeader::BYTES)?;
        let base_offset = fields.get_i64();
        let length = usize::try_from(fields.get_i32()).ok()? + 12;
        (RecordBatchHeader::BYTES..=bytes.len()).contains(&length).then(|| RecordBatchHeader {
            base_offset,
            length,
            leader_epoch: fields.get_i32(),
            version: fields.get_u8(),
            checksum: fields.get_u32(),
            attributes: fields.get_u16(),
            last_offset_delta: fields.get_i32(),
            base_timestamp: fields.get_i64(),
            max_timestamp: fields.get_i64(),
            producer_id: fields.get_i64(),
            producer_epoch: fields.get_i16(),
            base_sequence: fields.get_i32(),
            records: fields.get_i32(),
        })
    }

    /// Returns a batch of version 2 with this header and `body`. Its length and its checksum are calculated.
    pub fn encode(&self, body: &[u8]) -> Vec<u8> {
        let mut batch = Vec::with_capacity(RecordBatchHeader::BYTES + body.len());
        batch.put_i64(self.base_offset);
        batch.put_i32((RecordBatchHeader::BYTES - 12 + body.len()) as i32);
        batch.put_i32(self.leader_epoch);
        batch.put_slice(&[2, 0, 0, 0, 0]);
        batch.put_u16(self.attributes);
        batch.put_i32(self.last_offset_delta);
        [self.base_timestamp, self.max_timestamp, self.producer_id]
            .into_iter()
            .for_each(|field| batch.put_i64(field));
        batch.put_i16(self.producer_epoch);
        batch.put_i32(self.base_sequence);
        batch.put_i32(self.records);
        batch.put_slice(body);
        let checksum = RecordBatchHeader::checksum_of(&batch).to_be_bytes();
        batch[RecordBatchHeader::CHECKED_FROM - 4..][..4].copy_from_slice(&checksum);
        batch
    }

    /// Returns a batch without records that ends before `end_offset`. It makes consumers continue at this offset.
    pub fn encode_empty(end_offset: i64, leader_epoch: i32) -> Vec<u8> {
        let header = RecordBatchHeader {
            base_offset: end_offset - 1,
            leader_epoch,
            base_timestamp: -1,
            max_timestamp: -1,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            ..Default::default()
        };
        header.encode(&[])
    }

    /// Calculates the checksum of a batch, which must have a whole header.
    pub fn checksum_of(batch: &[u8]) -> u32 {
        crc_fast::crc32_iscsi(&batch[RecordBatchHeader::CHECKED_FROM..])
    }

    /// Returns the offset after that of the last record.
    pub fn end_offset(&self) -> i64 {
        self.base_offset + i64::from(self.last_offset_delta) + 1
    }

    /// Returns the whole batches at the start of `bytes`, each with its header.
    pub fn split(mut bytes: Bytes) -> impl Iterator<Item = (RecordBatchHeader, Bytes)> {
        std::iter::from_fn(move || {
            let header = RecordBatchHeader::parse(&bytes)?;
            Some((header, bytes.split_to(header.length)))
        })
    }
}
