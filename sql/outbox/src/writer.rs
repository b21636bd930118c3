//! Checks records against the rules of their topic, and adds them to a transaction.
//!
//! Nothing may refuse a record after its commit, so all checks are here.

use std::{fmt, sync::Arc};

use api::{Logs, Topic};
use kv::{KvError, KvTransaction};
use record_batch::{records::Header, rules::TopicRules};

use crate::{format, partitioner::partition_of};

/// A record for a topic. `None` stands for null, or for the default.
#[derive(Clone, Copy, Debug, Default)]
pub struct NewRecord<'a> {
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value.
    pub value: Option<&'a [u8]>,
    /// Names and values of the headers.
    pub headers: &'a [Header<'a>],
    /// Number of the partition. By default, the key chooses it. Records without keys get one partition for each transaction.
    pub partition: Option<i64>,
    /// Milliseconds since 1970. The default is the time of the commit.
    pub timestamp_ms: Option<i64>,
}

/// The reason why a record is refused. The transaction stays as it was.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordError {
    /// The topic is compacted, and the record has no key.
    MissingKey,
    /// The topic lacks the chosen partition. It has this number of them.
    NoSuchPartition(usize),
    /// The timestamp is outside these limits, in milliseconds since 1970.
    WrongTimestamp(i64, i64),
    /// A batch with only this record has `bytes`, which exceeds the `limit`.
    TooLarge {
        /// Size of the batch.
        bytes: usize,
        /// Maximum size of a batch.
        limit: usize,
    },
    /// The outbox has reached its limit for the partition with this number.
    OutboxFull(usize),
    /// The transaction cannot take the record.
    Transaction(KvError),
}

impl fmt::Display for RecordError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecordError::MissingKey => f.write_str("the records of a compacted topic need keys"),
            RecordError::NoSuchPartition(count) => write!(f, "its partitions are 0 to {}", count - 1),
            RecordError::WrongTimestamp(earliest, latest) => {
                write!(f, "timestamps must be from {earliest} to {latest} ms after 1970")
            }
            RecordError::TooLarge { bytes, limit } => {
                write!(f, "the record takes {bytes} bytes, but the maximum is {limit}")
            }
            RecordError::OutboxFull(partition) => {
                write!(f, "too many committed records still wait for partition {partition}")
            }
            RecordError::Transaction(error) => error.fmt(f),
        }
    }
}

/// Adds records for one topic to transactions. The caller must have checked the client's permission.
pub struct TopicWriter {
    topic: Arc<Topic>,
    rules: TopicRules,
    max_queue_bytes: usize,
}

impl TopicWriter {
    /// Creates a writer that refuses records while `max_queue_bytes` wait for their partition. `now_ms` counts from 1970.
    pub fn new(logs: &dyn Logs, topic: Arc<Topic>, max_queue_bytes: usize, now_ms: i64) -> TopicWriter {
        TopicWriter { rules: format::rules_of(logs, &topic, now_ms), topic, max_queue_bytes }
    }

    /// Lets the commit of `transaction` add a record. Returns the number of its partition.
    ///
    /// # Errors
    /// If the topic, the outbox or the transaction cannot take the record.
    pub fn add(&self, transaction: &mut KvTransaction, record: NewRecord<'_>) -> Result<usize, RecordError> {
        let (rules, count) = (&self.rules, self.topic.partitions.len());
        let partition = match (record.partition, record.key) {
            (_, None) if rules.needs_keys => return Err(RecordError::MissingKey),
            (Some(chosen), _) => {
                let chosen = usize::try_from(chosen).ok().filter(|chosen| *chosen < count);
                chosen.ok_or(RecordError::NoSuchPartition(count))?
            }
            (None, Some(key)) => partition_of(key, count),
            (None, None) => partition_of(&transaction.id().to_le_bytes(), count),
        };
        if record.timestamp_ms.is_some_and(|given| given < 0 || !rules.allows_timestamp(given)) {
            return Err(RecordError::WrongTimestamp(rules.timestamps.0.max(0), rules.timestamps.1));
        }
        let value = format::encode_value(record.timestamp_ms, record.key, record.value, record.headers);
        let (bytes, limit) =
            (format::single_batch_bytes(&value), rules.max_batch_bytes.min(kv::MAX_VALUE_BYTES));
        if bytes > limit {
            return Err(RecordError::TooLarge { bytes, limit });
        }
        enqueue(transaction, (self.topic.id, partition), value, self.max_queue_bytes).map(|()| partition)
    }
}

/// Adds a small record with a key to the outbox when `transaction` commits.
/// `topic` is the topic's id and `partitions` its partition count.
///
/// The caller needs no current catalog, because no setting of the topic can refuse the record.
/// The record has no timestamp of its own, and the topic's batch size limit is not checked.
///
/// # Errors
/// If the partition's queue already holds `max_queue_bytes`, or if the transaction cannot take the record.
pub fn add_keyed_record(
    transaction: &mut KvTransaction,
    (topic, partitions): (u128, usize),
    (key, value): (&[u8], &[u8]),
    max_queue_bytes: usize,
) -> Result<(), RecordError> {
    let value = format::encode_value(None, Some(key), Some(value), &[]);
    enqueue(transaction, (topic, partition_of(key, partitions)), value, max_queue_bytes)
}

fn enqueue(
    transaction: &mut KvTransaction,
    (topic, partition): (u128, usize),
    value: Vec<u8>,
    max_queue_bytes: usize,
) -> Result<(), RecordError> {
    let queue = format::queue_name(topic, partition);
    if transaction.queue_bytes(&queue) >= max_queue_bytes {
        return Err(RecordError::OutboxFull(partition));
    }
    transaction.enqueue(&queue, value).map_err(RecordError::Transaction)
}
