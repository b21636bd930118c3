//! Defines fuzz targets for the requests and the record batches of clients. [`TARGETS`] lists them.

use std::io::Write;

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
    let compress = || -> std::io::Result<_> {
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        let mut lz4 = lz4_flex::frame::FrameEncoder::new(Vec::new());
        gzip.write_all(&records)?;
        lz4.write_all(&records)?;
        let snappy = snap::raw::Encoder::new().compress_vec(&records)?;
        Ok([records.clone(), gzip.finish()?, snappy, lz4.finish()?, zstd::encode_all(&records[..], 1)?])
    };
    let with_header = |(codec, body): (u16, Vec<u8>)| {
        let mut batch = vec![0; 8];
        batch.put_i32((RecordBatchHeader::BYTES - 12 + body.len()) as i32);
        batch.put_slice(&[0, 0, 0, 0, 2, 0, 0, 0, 0]);
        batch.put_u16(codec);
        batch.put_i32(1);
        [1000, 1002, -1].into_iter().for_each(|field| batch.put_i64(field));
        batch.put_slice(&[0xff; 6]);
        batch.put_i32(2);
        [batch, body].concat()
    };
    (0..).zip(compress().expect("memory can be written")).map(with_header).collect()
}

/// Checks a batch with a valid checksum. What would be stored must pass unchanged, and must be searchable by time.
fn batch(bytes: &[u8]) -> bool {
    let mut batch = bytes.to_vec();
    if batch.len() >= RecordBatchHeader::BYTES {
        batch_check::set_checksum(&mut batch);
    }
    let rules = BatchRules { max_bytes: 1 << 20, allows_zstd: true, append_time: None };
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
