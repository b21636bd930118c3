//! Defines fuzz targets for the requests and the record batches of clients. [`TARGETS`] lists them.

mod memory_logs;
mod session;

use bytes::Bytes;
use record_batch::{RecordBatchHeader, compression, records, rules::TopicRules};
use runtime::fuzz_inputs::FuzzTarget;

use crate::{
    batch_check::{self, BatchRules},
    codec_threads::Allowance,
    messages::{
        CreateTopicsRequest, FetchRequest, IncrementalAlterConfigsRequest, JoinGroupRequest, MetadataRequest,
        OffsetCommitRequest, OffsetFetchRequest, ProduceRequest,
    },
    wire::{Decode, Reader},
};

pub const TARGETS: [FuzzTarget; 3] = [
    FuzzTarget { name: "kafka_session", samples: session::samples, read: session::execute },
    FuzzTarget { name: "kafka_request", samples: requests, read: request },
    FuzzTarget { name: "kafka_batch", samples: batches, read: batch },
];

/// Returns a version, a flag for flexible versions, and a body. Bytes of the value 2 are a flexible request of any API,
/// with one element in each array.
fn requests() -> Vec<Vec<u8>> {
    vec![[&[9, 1][..], &[2; 300]].concat(), [&[4, 0][..], &[0; 60]].concat()]
}

/// Decodes a body as each of the requests that are nested most deeply.
fn request(bytes: &[u8]) -> bool {
    fn decodes<T: Decode>(version: u8, flags: u8, body: &[u8]) -> bool {
        let mut reader = Reader::new(Bytes::copy_from_slice(body));
        (reader.version, reader.is_flexible) = (i16::from(version % 20), flags % 2 == 1);
        reader.read::<T>().is_ok()
    }
    let [version, flags, body @ ..] = bytes else { return false };
    let decoders = [
        decodes::<ProduceRequest>,
        decodes::<FetchRequest>,
        decodes::<MetadataRequest>,
        decodes::<CreateTopicsRequest>,
        decodes::<IncrementalAlterConfigsRequest>,
        decodes::<JoinGroupRequest>,
        decodes::<OffsetCommitRequest>,
        decodes::<OffsetFetchRequest>,
    ];
    !decoders.map(|decodes| decodes(*version, *flags, body)).contains(&false)
}

/// Returns a batch of two records with each codec.
fn batches() -> Vec<Vec<u8>> {
    let records =
        [&[16, 0, 0, 0, 2, b'k', 2, b'v', 0][..], &[20, 0, 4, 2, 1, 0, 2, 2, b'h', 2, b'v']].concat();
    let with_header = |codec| {
        let body = compression::compress(codec, &records).expect("the codec exists");
        let header = RecordBatchHeader {
            base_offset: i64::from(codec + 2) << 56,
            attributes: codec,
            last_offset_delta: 1,
            base_timestamp: 1000,
            max_timestamp: 1002,
            producer_id: -1,
            records: 2,
            ..Default::default()
        };
        header.encode(&body)
    };
    (0..=compression::ZSTD).map(with_header).collect()
}

/// Checks a batch with a valid checksum. What would be stored must pass unchanged, and must be searchable by time
/// and compactable.
fn batch(bytes: &[u8]) -> bool {
    let with_checksum = |header: RecordBatchHeader| header.encode(&bytes[RecordBatchHeader::BYTES..]);
    let batch = RecordBatchHeader::parse(bytes).map_or_else(|| bytes.to_vec(), with_checksum);
    // The first byte, which the server does not read, chooses the codec of the topic.
    let codec = batch.first().map(|&byte| u16::from(byte)).filter(|codec| *codec <= compression::ZSTD);
    let topic =
        TopicRules { codec, timestamps: (i64::MIN, i64::MAX), ..TopicRules::new(&Default::default(), 0) };
    let rules = BatchRules { topic, allows_zstd: true, allows_transaction: true };
    let Ok(stored) = batch_check::check(&batch.into(), rules, &mut Allowance::full()) else { return false };
    assert_eq!(batch_check::check(&stored, rules, &mut Allowance::full()).ok(), Some(stored.clone()));
    let header = RecordBatchHeader::parse(&stored).expect("a checked batch has a header");
    let header = RecordBatchHeader { base_offset: 0, ..header };
    let opened = records::open(&header, &stored).expect("a checked batch can be opened");
    let found = records::find(&header, &opened, 0, header.max_timestamp);
    let filtered = records::filter(&header, &opened, |record| record.offset > 0);
    assert!(filtered.is_ok() && matches!(found, Ok(Some(_))));
    true
}

#[cfg(test)]
mod tests {
    #[test]
    fn damaged_requests_and_batches_cause_no_panic() {
        super::TARGETS[1..].iter().for_each(|target| target.run(8, 10_000));
    }

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn damaged_sessions_cause_no_panic() {
        super::TARGETS[0].run(8, 2000);
    }
}
