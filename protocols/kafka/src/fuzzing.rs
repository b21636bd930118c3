//! Defines fuzz targets for the requests and the record batches of clients. [`TARGETS`] lists them.

use api::RecordBatchHeader;
use bytes::{BufMut, Bytes};
use runtime::fuzz_inputs::FuzzTarget;

use crate::{
    batch_check::{self, BatchRules},
    compression,
    messages::{
        CreateTopicsRequest, FetchRequest, IncrementalAlterConfigsRequest, JoinGroupRequest, MetadataRequest,
        OffsetCommitRequest, OffsetFetchRequest, ProduceRequest,
    },
    records,
    wire::{Decode, Reader},
};

pub const TARGETS: [FuzzTarget; 2] = [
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

/// Returns a batch of two records with each codec. The checksums are not set.
fn batches() -> Vec<Vec<u8>> {
    let records =
        [&[16, 0, 0, 0, 2, b'k', 2, b'v', 0][..], &[20, 0, 4, 2, 1, 0, 2, 2, b'h', 2, b'v']].concat();
    let with_header = |codec| {
        let body = compression::compress(codec, &records).expect("the codec exists");
        let mut batch = vec![codec as u8 + 2; 8];
        batch.put_i32((RecordBatchHeader::BYTES - 12 + body.len()) as i32);
        batch.put_slice(&[0, 0, 0, 0, 2, 0, 0, 0, 0]);
        batch.put_u16(codec);
        batch.put_i32(1);
        [1000, 1002, -1].into_iter().for_each(|field| batch.put_i64(field));
        batch.put_slice(&[0xff; 6]);
        batch.put_i32(2);
        [batch, body].concat()
    };
    (0..=compression::ZSTD).map(with_header).collect()
}

/// Checks a batch with a valid checksum. What would be stored must pass unchanged, and must be searchable by time.
fn batch(bytes: &[u8]) -> bool {
    let mut batch = bytes.to_vec();
    if batch.len() >= RecordBatchHeader::BYTES {
        batch_check::set_checksum(&mut batch);
    }
    // The first byte, which the server does not read, chooses the codec of the topic.
    let codec = batch.first().map(|&byte| u16::from(byte)).filter(|codec| *codec <= compression::ZSTD);
    let rules = BatchRules {
        max_bytes: 1 << 20,
        allows_zstd: true,
        allows_transaction: true,
        codec,
        append_time: None,
    };
    let Ok(stored) = batch_check::check(&batch, rules) else { return false };
    assert_eq!(batch_check::check(&stored, rules).ok(), Some(stored.clone()));
    let header = RecordBatchHeader::parse(&stored).expect("a checked batch has a header");
    let found =
        records::find(&RecordBatchHeader { base_offset: 0, ..header }, &stored, 0, header.max_timestamp);
    let is_found = matches!(found, Ok(Some(_)));
    assert!(is_found || compression::codec(header.attributes) != compression::NONE);
    is_found
}

#[cfg(test)]
mod tests {
    #[test]
    fn damaged_requests_and_batches_cause_no_panic() {
        super::TARGETS.iter().for_each(|target| target.run(8, 10_000));
    }
}
