//! Checks the batch of a producer before it is appended. Compressed records are opened only to change their codec,
//! or to check their keys.

use std::borrow::Cow;

use record_batch::{RecordBatchHeader, compression, records};

use crate::errors::{ErrorCode, KafkaError};

/// Position of the version, which is the same in all formats of batches.
const VERSION_AT: usize = 16;
/// Maximum number of invalid records that a response names for one batch.
const MAX_NAMED_RECORDS: usize = 100;

/// Size of the uncompressed records in one request above which no further batch is opened, in bytes.
const MAX_OPENED_BYTES: usize = 64 << 20;

/// The reason why a batch is not appended.
pub(crate) struct Rejection {
    pub(crate) error: KafkaError,
    /// Positions of the first records that lack a necessary key.
    pub(crate) records: Vec<i32>,
}

impl From<KafkaError> for Rejection {
    fn from(error: KafkaError) -> Rejection {
        Rejection { error, records: Vec::new() }
    }
}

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

/// Returns the header of exactly one batch that is not damaged.
fn parse(batch: &[u8], rules: BatchRules) -> Result<RecordBatchHeader, KafkaError> {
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
    Ok(header)
}

/// Returns the batch as it is to be stored. `opened_bytes` counts what the server has decompressed for the request.
pub(crate) fn check<'a>(
    batch: &'a [u8],
    rules: BatchRules,
    opened_bytes: &mut usize,
) -> Result<Cow<'a, [u8]>, Rejection> {
    let header = parse(batch, rules)?;
    let sent_codec = compression::codec(header.attributes);
    let codec = rules.codec.unwrap_or(sent_codec);
    let attributes = (header.attributes - sent_codec + codec) & !RecordBatchHeader::APPEND_TIME;
    let (mut stored, mut body) =
        (RecordBatchHeader { attributes, ..header }, Cow::Borrowed(&batch[RecordBatchHeader::BYTES..]));
    if codec != sent_codec || codec == compression::NONE || rules.needs_keys {
        let records = open(&header, batch, opened_bytes)?;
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

fn open<'a>(
    header: &RecordBatchHeader,
    batch: &'a [u8],
    opened_bytes: &mut usize,
) -> Result<Cow<'a, [u8]>, KafkaError> {
    let is_compressed = compression::codec(header.attributes) != compression::NONE;
    if is_compressed && *opened_bytes >= MAX_OPENED_BYTES {
        return Err(KafkaError::new(
            ErrorCode::RequestTimedOut,
            "the request has too much to decompress: send the batch again",
        ));
    }
    let records = records::open(header, batch);
    *opened_bytes +=
        records.as_ref().map_or(MAX_OPENED_BYTES, |records| if is_compressed { records.len() } else { 0 });
    records.map_err(|error| invalid(&error.to_string()))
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
fn check_records(header: &RecordBatchHeader, records: &[u8], rules: BatchRules) -> Result<i64, Rejection> {
    let (mut max_timestamp, mut without_key) = (i64::MIN, Vec::new());
    records::visit(&RecordBatchHeader { base_offset: 0, ..*header }, records, |record| {
        max_timestamp = max_timestamp.max(record.timestamp);
        if rules.needs_keys && record.key.is_none() && without_key.len() < MAX_NAMED_RECORDS {
            without_key.push(record.offset as i32);
        }
    })
    .map_err(|error| invalid(&error.to_string()))?;
    if !without_key.is_empty() {
        return Err(Rejection {
            error: invalid("Compacted topic cannot accept message without key"),
            records: without_key,
        });
    }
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
