//! Defines the names and the values of the queues, and makes a batch of such values.
//!
//! ```text
//! name  = id of the topic u128 | number of the partition u32                      both big-endian
//! value = timestamp i64, or -1 for that of the commit | key, value and headers    as in a record of Kafka
//! ```

use api::{Logs, Topic};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};
use kv::QueuePosition;
use record_batch::{
    RecordBatchHeader, compression,
    records::{self, Header},
    rules::TopicRules,
};

const COMMIT_TIME: i64 = -1;
const TIMESTAMP_BYTES: usize = size_of::<i64>();

pub(crate) fn queue_name(topic: u128, partition: usize) -> Vec<u8> {
    [&topic.to_be_bytes()[..], &(partition as u32).to_be_bytes()].concat()
}

/// Returns the id of the topic and the number of the partition in a [`queue_name`].
pub(crate) fn partition_of_queue(queue: &[u8]) -> Result<(u128, usize), DecodeError> {
    let split = || {
        let (topic, partition) = queue.split_first_chunk()?;
        Some((u128::from_be_bytes(*topic), u32::from_be_bytes(partition.try_into().ok()?) as usize))
    };
    split().ok_or(DecodeError("name of a queue"))
}

pub(crate) fn encode_value(
    timestamp_ms: Option<i64>,
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    headers: &[Header<'_>],
) -> Vec<u8> {
    let mut out =
        Encoder::with_capacity(32 + [key, value].iter().flatten().map(|field| field.len()).sum::<usize>());
    out.i64(timestamp_ms.unwrap_or(COMMIT_TIME));
    records::put_content(&mut out, key, value, headers);
    out.into_vec()
}

/// Returns the size of an uncompressed batch that has only this value. A batch of several values is smaller than their
/// [size in a queue](kv::QueueBounds::bytes).
pub(crate) fn single_batch_bytes(value: &[u8]) -> usize {
    records::single_batch_bytes(value.len() - TIMESTAMP_BYTES)
}

/// Returns the rules for the batches of `topic`, which must also fit into the WAL. `now_ms` counts from 1970.
pub(crate) fn rules_of(logs: &dyn Logs, topic: &Topic, now_ms: i64) -> TopicRules {
    let rules = TopicRules::new(&topic.settings, now_ms);
    TopicRules { max_batch_bytes: rules.max_batch_bytes.min(logs.max_batch_bytes()), ..rules }
}

/// Returns a batch with one record for each of `values`, of which there must be at least one. `now_ms` replaces a commit
/// timestamp that a wrong clock has moved far ahead.
pub(crate) fn encode_batch(
    values: &[(QueuePosition, Bytes)],
    rules: &TopicRules,
    now_ms: i64,
) -> Result<Bytes, DecodeError> {
    let mut header = RecordBatchHeader {
        last_offset_delta: values.len() as i32 - 1,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        records: values.len() as i32,
        ..Default::default()
    };
    let mut body = Encoder::new();
    for (offset_delta, (position, value)) in (0..).zip(values) {
        let mut reader = Decoder::new(value);
        let committed_ms = (position.timestamp_us() / 1_000) as i64;
        let timestamp = match reader.i64("timestamp of a record")? {
            COMMIT_TIME if committed_ms > now_ms + (runtime::CLOCK_DIFFERENCE_MAX_US / 1_000) as i64 => {
                now_ms
            }
            COMMIT_TIME => committed_ms,
            given => given,
        };
        if offset_delta == 0 {
            header.base_timestamp = timestamp;
        }
        header.max_timestamp = header.max_timestamp.max(timestamp);
        records::put(&mut body, offset_delta, timestamp - header.base_timestamp, reader.rest());
    }
    if let Some(now_ms) = rules.append_time {
        (header.attributes, header.max_timestamp) = (RecordBatchHeader::APPEND_TIME, now_ms);
    }
    let mut body = body.into_vec();
    // A batch that compression enlarges could exceed the limit that its records were checked against.
    if let Some(codec) = rules.codec.filter(|codec| *codec != compression::NONE)
        && let Ok(compressed) = compression::compress(codec, &body)
        && compressed.len() < body.len()
    {
        (header.attributes, body) = (header.attributes | codec, compressed);
    }
    Ok(header.encode(&body).into())
}

#[cfg(test)]
mod tests {
    use kv::QueueBounds;

    use super::*;

    fn rules(settings: &[(&str, &str)]) -> TopicRules {
        TopicRules::new(&settings.iter().map(|&(name, value)| (name.into(), value.into())).collect(), 77)
    }

    fn queued(timestamp_ms: Option<i64>, value: &[u8]) -> (QueuePosition, Bytes) {
        (
            QueuePosition(5_000_999 << 64),
            encode_value(timestamp_ms, None, Some(value), &[("name", None)]).into(),
        )
    }

    /// Returns the codec of a batch, and the timestamps of its records.
    fn describe(batch: &[u8]) -> (u16, Vec<i64>) {
        let (header, mut timestamps) = (RecordBatchHeader::parse(batch).unwrap(), Vec::new());
        let body = records::open(&header, batch).unwrap();
        records::visit(&header, &body, |record| timestamps.push(record.timestamp)).unwrap();
        assert_eq!(timestamps.iter().max(), Some(&header.max_timestamp));
        (compression::codec(header.attributes), timestamps)
    }

    #[test]
    fn a_batch_follows_the_settings_of_its_topic() {
        let values = [queued(None, &[0; 500]), queued(Some(0), b""), queued(Some(9_000), b"x")];
        let batch = |values, settings: &[_]| describe(&encode_batch(values, &rules(settings), 77).unwrap());
        assert_eq!(batch(&values[..], &[]), (compression::NONE, vec![5_000, 0, 9_000]));
        let settings = [("compression.type", "zstd"), ("message.timestamp.type", "LogAppendTime")];
        assert_eq!(batch(&values[..], &settings), (compression::ZSTD, vec![77; 3]));
        assert_eq!(batch(&values[2..], &settings), (compression::NONE, vec![77]));
    }

    #[test]
    fn a_commit_timestamp_far_ahead_of_the_clock_is_replaced() {
        let values = [(QueuePosition(60_000_000 << 64), queued(None, b"").1)];
        let timestamps = |now_ms| describe(&encode_batch(&values, &rules(&[]), now_ms).unwrap()).1;
        assert_eq!([timestamps(55_000), timestamps(77)], [[60_000], [77]]);
    }

    #[test]
    fn the_size_of_a_batch_is_known_before_it_is_made() {
        for length in (0..100).chain(8_150..8_200) {
            let values = [queued(Some(0), &vec![0; length]), queued(Some(i64::MAX), &vec![0; length])];
            let bytes = |values| encode_batch(values, &rules(&[]), 77).unwrap().len();
            assert_eq!(bytes(&values[..1]), single_batch_bytes(&values[0].1));
            assert!(bytes(&values[..]) < 2 * (QueueBounds::VALUE_BYTES + values[0].1.len()));
        }
    }

    #[test]
    fn names_and_values_keep_their_formats() {
        let name = queue_name(1, 2);
        assert_eq!((&name[15..], partition_of_queue(&name)), (&[1, 0, 0, 0, 2][..], Ok((1, 2))));
        let value = encode_value(Some(3), Some(b"k"), None, &[("h", Some(b"v"))]);
        assert_eq!(value, b"\x03\0\0\0\0\0\0\0\x02k\x01\x02\x02h\x02v");
    }
}
