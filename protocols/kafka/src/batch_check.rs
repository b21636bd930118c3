//! Checks the batch of a producer before it is appended. Compressed records are opened only to change their codec.

use std::borrow::Cow;

use api::RecordBatchHeader;

use crate::{
    compression,
    errors::{ErrorCode, KafkaError},
    records::{self, APPEND_TIME},
};

/// Positions in a batch. The version is at the same place in all formats.
const LENGTH_AT: usize = 8;
const VERSION_AT: usize = 16;
const MAX_TIMESTAMP_AT: usize = 35;

/// The limits and conversions that apply to a batch, from its topic and its request.
#[derive(Clone, Copy)]
pub(crate) struct BatchRules {
    pub(crate) max_bytes: usize,
    pub(crate) allows_zstd: bool,
    pub(crate) allows_transaction: bool,
    /// Codec that replaces that of the producer.
    pub(crate) codec: Option<u16>,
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
    if batch.get(VERSION_AT) != Some(&2) {
        return Err(invalid("expected a record batch of version 2"));
    }
    let corrupt = |why| KafkaError::new(ErrorCode::CorruptMessage, why);
    let header =
        RecordBatchHeader::parse(batch).ok_or_else(|| corrupt("the length of the batch is wrong"))?;
    if header.length != batch.len() {
        return Err(invalid("a request may contain only one batch for each partition"));
    }
    check_size(batch.len(), rules)?;
    if checksum(batch) != header.checksum {
        return Err(corrupt("the checksum of the batch is wrong"));
    }
    check_header(&header, rules)?;
    let (head, body) = batch.split_at(RecordBatchHeader::BYTES);
    let sent_codec = compression::codec(header.attributes);
    let codec = rules.codec.unwrap_or(sent_codec);
    let (body, max_timestamp) = if codec != sent_codec {
        let records =
            compression::decompress(sent_codec, body).map_err(|error| invalid(&error.to_string()))?;
        let max_timestamp = check_records(&header, &records)?;
        let body = compression::compress(codec, &records).map_err(|error| invalid(&error.to_string()))?;
        check_size(head.len() + body.len(), rules)?;
        (Cow::Owned(body), max_timestamp)
    } else if codec == compression::NONE {
        (Cow::Borrowed(body), check_records(&header, body)?)
    } else {
        (Cow::Borrowed(body), header.max_timestamp)
    };
    let attributes = (header.attributes - sent_codec + codec) & !APPEND_TIME;
    let (attributes, max_timestamp) =
        rules.append_time.map_or((attributes, max_timestamp), |now| (attributes | APPEND_TIME, now));
    if (attributes, max_timestamp) == (header.attributes, header.max_timestamp) {
        return Ok(Cow::Borrowed(batch));
    }
    let mut changed = [head, &body].concat();
    let length = (changed.len() - LENGTH_AT - 4) as u32;
    changed[LENGTH_AT..][..4].copy_from_slice(&length.to_be_bytes());
    changed[RecordBatchHeader::CHECKED_FROM..][..2].copy_from_slice(&attributes.to_be_bytes());
    changed[MAX_TIMESTAMP_AT..][..8].copy_from_slice(&max_timestamp.to_be_bytes());
    set_checksum(&mut changed);
    Ok(Cow::Owned(changed))
}

fn invalid(why: &str) -> KafkaError {
    KafkaError::new(ErrorCode::InvalidRecord, why)
}

fn check_size(bytes: usize, rules: BatchRules) -> Result<(), KafkaError> {
    if bytes <= rules.max_bytes {
        return Ok(());
    }
    let why = format!("the batch has {bytes} bytes, but max.message.bytes is {}", rules.max_bytes);
    Err(KafkaError::new(ErrorCode::MessageTooLarge, why))
}

/// Checks uncompressed records. Returns their highest timestamp, which some producers leave out of the header.
fn check_records(header: &RecordBatchHeader, records: &[u8]) -> Result<i64, KafkaError> {
    let mut max_timestamp = i64::MIN;
    records::visit(header, records, |_, timestamp| max_timestamp = max_timestamp.max(timestamp))
        .map_err(|error| invalid(&error.to_string()))?;
    Ok(max_timestamp)
}

fn check_header(header: &RecordBatchHeader, rules: BatchRules) -> Result<(), KafkaError> {
    let codec = compression::codec(header.attributes);
    let (code, why) = if header.records <= 0 || header.last_offset_delta != header.records - 1 {
        (ErrorCode::InvalidRecord, "the number of records does not match the offsets of the batch")
    } else if header.attributes & RecordBatchHeader::CONTROL != 0 {
        (ErrorCode::InvalidRecord, "clients may not write control records")
    } else if header.attributes & RecordBatchHeader::TRANSACTIONAL != 0 && !rules.allows_transaction {
        (
            ErrorCode::InvalidTxnState,
            "the batch belongs to a transaction, but the request has no transactional id",
        )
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
