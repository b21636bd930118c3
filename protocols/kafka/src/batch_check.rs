//! Checks the batch of a producer before it is appended. Compressed records are opened only to change their codec,
//! or to check their keys.

use std::borrow::Cow;

use record_batch::{RecordBatchHeader, compression, records};

use crate::errors::{ErrorCode, KafkaError};

/// Position of the version, which is the same in all formats of batches.
const VERSION_AT: usize = 16;
/// Maximum number of invalid records that a response names for one batch.
const MAX_NAMED_RECORDS: usize = 100;

/// The limits and conversions that apply to a batch, from its topic and its request.
#[derive(Clone, Copy)]
pub(crate) struct BatchRules {
    pub(crate) max_bytes: usize,
    pub(crate) allows_zstd: bool,
    pub(crate) allows_transaction: bool,
    /// `true` if the topic is compacted.
    pub(crate) needs_keys: bool,
    /// Codec that replaces that of the producer.
    pub(crate) codec: Option<u16>,
    /// Time that replaces the producer's timestamps, in milliseconds since 1970.
    pub(crate) append_time: Option<i64>,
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
    if RecordBatchHeader::checksum_of(batch) != header.checksum {
        return Err(corrupt("the checksum of the batch is wrong"));
    }
    check_header(&header, rules)?;
    let sent_codec = compression::codec(header.attributes);
    let codec = rules.codec.unwrap_or(sent_codec);
    let attributes = (header.attributes - sent_codec + codec) & !RecordBatchHeader::APPEND_TIME;
    let (mut stored, mut body) =
        (RecordBatchHeader { attributes, ..header }, Cow::Borrowed(&batch[RecordBatchHeader::BYTES..]));
    if codec != sent_codec || codec == compression::NONE || rules.needs_keys {
        let records = records::open(&header, batch).map_err(|error| invalid(&error.to_string()))?;
        stored.max_timestamp = check_records(&stored, &records, rules)?;
        if codec != sent_codec {
            body =
                compression::compress(codec, &records).map_err(|error| invalid(&error.to_string()))?.into();
            check_size(RecordBatchHeader::BYTES + body.len(), rules)?;
        }
    }
    if let Some(now) = rules.append_time {
        (stored.attributes, stored.max_timestamp) = (attributes | RecordBatchHeader::APPEND_TIME, now);
    }
    Ok(if stored == header { Cow::Borrowed(batch) } else { Cow::Owned(stored.encode(&body)) })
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
fn check_records(header: &RecordBatchHeader, records: &[u8], rules: BatchRules) -> Result<i64, KafkaError> {
    let (mut max_timestamp, mut lacks_key) = (i64::MIN, false);
    records::visit(header, records, |record| {
        max_timestamp = max_timestamp.max(record.timestamp);
        lacks_key |= record.key.is_none();
    })
    .map_err(|error| invalid(&error.to_string()))?;
    if lacks_key && rules.needs_keys {
        return Err(invalid("Compacted topic cannot accept message without key"));
    }
    Ok(max_timestamp)
}

/// Returns the positions of the first records without a key, in a batch that [`check`] has rejected.
pub(crate) fn records_without_key(batch: &[u8]) -> Vec<i32> {
    let mut positions = Vec::new();
    let Some(header) =
        RecordBatchHeader::parse(batch).map(|header| RecordBatchHeader { base_offset: 0, ..header })
    else {
        return positions;
    };
    // Other faults concern the whole batch.
    let _ = records::open(&header, batch).and_then(|opened| {
        records::visit(&header, &opened, |record| {
            positions.extend(
                (record.key.is_none() && positions.len() < MAX_NAMED_RECORDS).then_some(record.offset as i32),
            );
        })
    });
    positions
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
