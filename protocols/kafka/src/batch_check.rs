//! Checks the batch of a producer before it is appended, so that every consumer can read all its records.
//!
//! Like Kafka, it corrects the highest timestamp in the header, on which searches by time depend.

use bytes::Bytes;
use core_types::DecodeError;
use record_batch::{RecordBatchHeader, compression, records, rules::TopicRules};

use crate::{
    codec_threads::Allowance,
    errors::{ErrorCode, KafkaError},
};

/// Position of the version, which is the same in all formats of batches.
const VERSION_AT: usize = 16;
/// The timestamp of a record that has none.
const NO_TIMESTAMP: i64 = -1;
/// Maximum number of invalid records that a response names for one batch.
const MAX_NAMED_RECORDS: usize = 100;
/// Maximum number of batches in a response whose rejection has more than a code.
const MAX_EXPLAINED_BATCHES: usize = 100;

/// The reason why a batch is not appended.
pub(crate) struct Rejection {
    pub(crate) error: KafkaError,
    /// Positions of the first records that lack a necessary key, or whose timestamp is not allowed.
    pub(crate) records: Vec<i32>,
}

impl Rejection {
    /// Counts the rejection in `rejected`. Keeps only its code if many batches of the request were rejected before.
    pub(crate) fn counted(self, rejected: &mut usize) -> Rejection {
        *rejected += 1;
        if *rejected <= MAX_EXPLAINED_BATCHES { self } else { KafkaError::from(self.error.code).into() }
    }
}

impl From<KafkaError> for Rejection {
    fn from(error: KafkaError) -> Rejection {
        Rejection { error, records: Vec::new() }
    }
}

impl From<DecodeError> for Rejection {
    fn from(error: DecodeError) -> Rejection {
        invalid(&error.to_string()).into()
    }
}

/// The limits and conversions that apply to a batch, from its topic and its request.
#[derive(Clone, Copy)]
pub(crate) struct BatchRules {
    pub(crate) topic: TopicRules,
    pub(crate) allows_zstd: bool,
    pub(crate) allows_transaction: bool,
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

/// Returns the batch as it is to be stored. All batches of a request have one `allowance`.
pub(crate) fn check(batch: &Bytes, rules: BatchRules, allowance: &mut Allowance) -> Result<Bytes, Rejection> {
    allowance.spend_on_check(batch)?;
    let header = parse(batch, rules)?;
    let sent_codec = compression::codec(header.attributes);
    let codec = rules.topic.codec.unwrap_or(sent_codec);
    let attributes = (header.attributes - sent_codec + codec) & !RecordBatchHeader::APPEND_TIME;
    let (mut stored, body) = (RecordBatchHeader { attributes, ..header }, &batch[RecordBatchHeader::BYTES..]);
    let records = allowance.open(&header, batch)?;
    stored.max_timestamp = check_records(&stored, &records, rules)?;
    if let Some(now) = rules.topic.append_time {
        (stored.attributes, stored.max_timestamp) = (attributes | RecordBatchHeader::APPEND_TIME, now);
    }
    if codec == sent_codec {
        return Ok(if stored == header { batch.clone() } else { stored.encode(body).into() });
    }
    allowance.spend_on_codec(&records)?;
    let body = compression::compress(codec, &records).map_err(|error| invalid(&error.to_string()))?;
    check_size(RecordBatchHeader::BYTES + body.len(), rules)?;
    Ok(stored.encode(&body).into())
}

fn invalid(why: &str) -> KafkaError {
    KafkaError::new(ErrorCode::InvalidRecord, why)
}

fn check_size(bytes: usize, rules: BatchRules) -> Result<(), KafkaError> {
    if bytes <= rules.topic.max_batch_bytes {
        return Ok(());
    }
    let why =
        format!("the batch has {bytes} bytes, but max.message.bytes is {}", rules.topic.max_batch_bytes);
    Err(KafkaError::new(ErrorCode::MessageTooLarge, why))
}

/// Checks uncompressed records. Returns their highest timestamp, which some producers leave out of the header.
fn check_records(header: &RecordBatchHeader, records: &[u8], rules: BatchRules) -> Result<i64, Rejection> {
    let (mut max_timestamp, mut named, mut has_wrong_time) = (i64::MIN, Vec::new(), false);
    let (earliest, latest) = rules.topic.timestamps;
    records::visit(&RecordBatchHeader { base_offset: 0, ..*header }, records, |record| {
        max_timestamp = max_timestamp.max(record.timestamp);
        let is_time_wrong =
            record.timestamp != NO_TIMESTAMP && !rules.topic.allows_timestamp(record.timestamp);
        has_wrong_time |= is_time_wrong;
        if (is_time_wrong || (rules.topic.needs_keys && record.key.is_none()))
            && named.len() < MAX_NAMED_RECORDS
        {
            named.push(record.offset as i32);
        }
    })?;
    if named.is_empty() {
        return Ok(max_timestamp);
    }
    let error = if has_wrong_time {
        let why = format!(
            "timestamps must be from {earliest} to {latest}: see message.timestamp.before.max.ms and \
             message.timestamp.after.max.ms"
        );
        KafkaError::new(ErrorCode::InvalidTimestamp, why)
    } else {
        invalid("Compacted topic cannot accept message without key")
    };
    Err(Rejection { error, records: named })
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
