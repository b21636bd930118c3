//! Checks the batch of a producer before it is appended. Compressed records are not opened.

use std::borrow::Cow;

use api::RecordBatchHeader;

use crate::{
    compression,
    errors::{ErrorCode, KafkaError},
    records::{self, APPEND_TIME},
};

/// Flags in the attributes of a batch.
const TRANSACTIONAL: u16 = 0x10;
const CONTROL: u16 = 0x20;
/// Positions in a batch. The version is at the same place in all formats.
const VERSION_AT: usize = 16;
const MAX_TIMESTAMP_AT: usize = 35;

/// What a topic and a request demand of a batch.
#[derive(Clone, Copy)]
pub(crate) struct BatchRules {
    pub(crate) max_bytes: usize,
    pub(crate) allows_zstd: bool,
    /// Time that replaces the producer's timestamps, in milliseconds since 1970.
    pub(crate) append_time: Option<i64>,
}

fn checksum(batch: &[u8]) -> u32 {
    crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, &batch[RecordBatchHeader::CHECKED_FROM..]) as u32
}

/// Corrects the checksum of a batch, which must have a whole header.
pub(crate) fn set_checksum(batch: &mut [u8]) {
    let checksum = checksum(batch);
    batch[VERSION_AT + 1..][..4].copy_from_slice(&checksum.to_be_bytes());
}

/// Returns the batch as it is to be stored.
pub(crate) fn check(batch: &[u8], rules: BatchRules) -> Result<Cow<'_, [u8]>, KafkaError> {
    let invalid = |why: &str| KafkaError::new(ErrorCode::InvalidRecord, why);
    if batch.get(VERSION_AT) != Some(&2) {
        return Err(invalid("expected a record batch of version 2"));
    }
    let corrupt = |why| KafkaError::new(ErrorCode::CorruptMessage, why);
    let header =
        RecordBatchHeader::parse(batch).ok_or_else(|| corrupt("the length of the batch is wrong"))?;
    if header.length != batch.len() {
        return Err(invalid("a request may contain only one batch for each partition"));
    }
    if batch.len() > rules.max_bytes {
        let why =
            format!("the batch has {} bytes, but max.message.bytes is {}", batch.len(), rules.max_bytes);
        return Err(KafkaError::new(ErrorCode::MessageTooLarge, why));
    }
    if checksum(batch) != header.checksum {
        return Err(corrupt("the checksum of the batch is wrong"));
    }
    check_header(&header, rules)?;
    // Some producers leave out the highest timestamp, which searches by time need.
    let mut max_timestamp = header.max_timestamp;
    if compression::codec(header.attributes) == compression::NONE {
        max_timestamp = i64::MIN;
        let visited = records::visit(&header, &batch[RecordBatchHeader::BYTES..], |_, timestamp| {
            max_timestamp = max_timestamp.max(timestamp);
        });
        visited.map_err(|error| invalid(&error.to_string()))?;
    }
    let (attributes, max_timestamp) = match rules.append_time {
        Some(now) => (header.attributes | APPEND_TIME, now),
        None => (header.attributes & !APPEND_TIME, max_timestamp),
    };
    if (attributes, max_timestamp) == (header.attributes, header.max_timestamp) {
        return Ok(Cow::Borrowed(batch));
    }
    let mut changed = batch.to_vec();
    changed[RecordBatchHeader::CHECKED_FROM..][..2].copy_from_slice(&attributes.to_be_bytes());
    changed[MAX_TIMESTAMP_AT..][..8].copy_from_slice(&max_timestamp.to_be_bytes());
    set_checksum(&mut changed);
    Ok(Cow::Owned(changed))
}

fn check_header(header: &RecordBatchHeader, rules: BatchRules) -> Result<(), KafkaError> {
    let codec = compression::codec(header.attributes);
    let (code, why) = if header.records <= 0 || header.last_offset_delta != header.records - 1 {
        (ErrorCode::InvalidRecord, "the number of records does not match the offsets of the batch")
    } else if header.attributes & CONTROL != 0 {
        (ErrorCode::InvalidRecord, "clients may not write control records")
    } else if header.attributes & TRANSACTIONAL != 0 {
        (ErrorCode::InvalidTxnState, "transactions are not supported yet")
    } else if header.producer_id >= 0 && (header.base_sequence < 0 || header.producer_epoch < 0) {
        (ErrorCode::InvalidRecord, "the batch has a producer id, but no sequence number or epoch")
    } else if codec > compression::ZSTD || (codec == compression::ZSTD && !rules.allows_zstd) {
        (
            ErrorCode::UnsupportedCompressionType,
            "the codec is unknown, or needs a newer version of the request",
        )
    } else {
        return Ok(());
    };
    Err(KafkaError::new(code, why))
}
