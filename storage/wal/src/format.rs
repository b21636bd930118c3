//! The file format of the log, version 1.
//!
//! The log is the folder `log/` of a disk. It contains the segments `00000001.seg`, `00000002.seg`, ... and at most one
//! `reserve`: a preallocated segment without a number. A segment is preallocated with zeros and filled from the front.
//! All integers are little-endian, `varint` is LEB128, and a checksum is CRC-64/NVME.
//!
//! ```text
//! segment = header, batch, batch, ..., zeros
//!
//! segment header, 64 bytes
//!      0   8  magic "HOLDLOG\n"
//!      8   4  version u32, 1
//!     12   4  lower half of the checksum of bytes 0..12; bytes 0..16 have the same meaning in every
//!             version, so that an unknown version and a flipped bit can be told apart
//!     16   8  log id u64, random, the same in all segments of a log
//!     24   8  segment id u64; the first segment is 1
//!     32   8  LSN of the first record in or after this segment u64
//!     40   8  checksum of the last batch before this segment (except kind 4) u64, 0 for none
//!     48   8  length of the segment in bytes u64
//!     56   8  checksum of bytes 0..56
//!
//! batch header, 64 bytes, then the body
//!      0   4  magic 0xC1 'B' 'A' 'T'
//!      4   1  kind: 1 data, 2 control, 3 clean shutdown, 4 next segment
//!      5   3  zeros
//!      8   8  log id u64
//!     16   8  segment id u64
//!     24   8  offset of this header in the segment u64
//!     32   8  LSN of the first record in or after this batch u64
//!     40   4  number of records u32, 0 unless data
//!     44   4  length of the body in bytes u32
//!     48   8  checksum of the previous batch (except kind 4) u64, 0 for none
//!     56   8  checksum of bytes 0..56 and the body
//!
//! body of data           = record...   record = stream varint | length varint | payload
//! body of control        = see `control`; the first batch of every segment is a control batch
//! body of clean shutdown = nothing; the log was closed cleanly here
//! body of next segment   = nothing; the log continues in the next segment
//! ```
//!
//! Each batch is made durable by one sync. After a crash, a batch is recovered either completely or not at all.
//!
//! A batch contains the ids of its log and segment, and its offset. Recovery therefore ignores the remains of another
//! log, and copies of a batch inside a user's payload. (The log id is random and never leaves the disk.) A batch also
//! contains the checksum of the previous batch. This *chain* of checksums shows recovery whether a batch is missing.

use std::collections::BTreeSet;

use core_types::{DecodeError, Decoder, Lsn, StreamId, checksum, put_varint};

/// Format version that this code writes, and the only one that it reads.
pub(crate) const VERSION: u32 = 1;
/// Length of a segment header, in bytes.
pub(crate) const SEGMENT_HEADER: usize = 64;
/// Length of a batch header, in bytes.
pub(crate) const BATCH_HEADER: usize = 64;

const SEGMENT_MAGIC: [u8; 8] = *b"HOLDLOG\n";
const BATCH_MAGIC: [u8; 4] = [0xc1, b'B', b'A', b'T'];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SegmentHeader {
    pub(crate) log_id: u64,
    pub(crate) segment: u64,
    pub(crate) first: Lsn,
    /// Checksum of the last batch before the segment.
    pub(crate) previous: u64,
    pub(crate) segment_bytes: u64,
}

/// Error of decoding a segment header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SegmentHeaderError {
    /// The bytes are not a segment header of any version.
    Foreign,
    /// The segment has another format version.
    Version(u32),
    /// The segment header has this version, but a wrong checksum.
    Checksum,
}

impl SegmentHeader {
    pub(crate) fn encode(&self) -> [u8; SEGMENT_HEADER] {
        let mut bytes = [0; SEGMENT_HEADER];
        bytes[..8].copy_from_slice(&SEGMENT_MAGIC);
        bytes[8..12].copy_from_slice(&VERSION.to_le_bytes());
        let check = checksum(&[&bytes[..12]]) as u32;
        bytes[12..16].copy_from_slice(&check.to_le_bytes());
        put_u64(&mut bytes, 16, self.log_id);
        put_u64(&mut bytes, 24, self.segment);
        put_u64(&mut bytes, 32, self.first.0);
        put_u64(&mut bytes, 40, self.previous);
        put_u64(&mut bytes, 48, self.segment_bytes);
        let check = checksum(&[&bytes[..56]]);
        put_u64(&mut bytes, 56, check);
        bytes
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<SegmentHeader, SegmentHeaderError> {
        let bytes = bytes.get(..SEGMENT_HEADER).ok_or(SegmentHeaderError::Foreign)?;
        if bytes[..8] != SEGMENT_MAGIC || get_u32(bytes, 12) != checksum(&[&bytes[..12]]) as u32 {
            return Err(SegmentHeaderError::Foreign);
        }
        match get_u32(bytes, 8) {
            VERSION => {}
            version => return Err(SegmentHeaderError::Version(version)),
        }
        if get_u64(bytes, 56) != checksum(&[&bytes[..56]]) {
            return Err(SegmentHeaderError::Checksum);
        }
        Ok(SegmentHeader {
            log_id: get_u64(bytes, 16),
            segment: get_u64(bytes, 24),
            first: Lsn(get_u64(bytes, 32)),
            previous: get_u64(bytes, 40),
            segment_bytes: get_u64(bytes, 48),
        })
    }
}

/// Purpose of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum BatchKind {
    /// Contains records.
    Data = 1,
    /// Contains the metadata of the log.
    Control = 2,
    /// Marks a clean shutdown.
    CleanShutdown = 3,
    /// States that the log continues in the next segment.
    NextSegment = 4,
}

impl BatchKind {
    fn from_byte(byte: u8) -> Option<BatchKind> {
        [BatchKind::Data, BatchKind::Control, BatchKind::CleanShutdown, BatchKind::NextSegment]
            .into_iter()
            .find(|kind| *kind as u8 == byte)
    }
}

/// Header of a batch, without its checksum.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BatchHeader {
    pub(crate) kind: BatchKind,
    pub(crate) log_id: u64,
    pub(crate) segment: u64,
    pub(crate) offset: u64,
    pub(crate) first: Lsn,
    pub(crate) records: u32,
    pub(crate) previous: u64,
}

/// A batch that was read from a segment and has passed its checks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct StoredBatch<'a> {
    pub(crate) header: BatchHeader,
    pub(crate) body: &'a [u8],
    pub(crate) checksum: u64,
}

impl StoredBatch<'_> {
    /// Returns the offset after the batch.
    pub(crate) fn end(&self) -> u64 {
        self.header.offset + (BATCH_HEADER + self.body.len()) as u64
    }
}

impl BatchHeader {
    /// Appends the header and `body` to `out`. Returns the checksum.
    pub(crate) fn encode(&self, body: &[u8], out: &mut Vec<u8>) -> u64 {
        let (header, checksum) = self.encode_for(body);
        out.extend_from_slice(&header);
        out.extend_from_slice(body);
        checksum
    }

    /// Returns the header of a batch with `body`, and the checksum.
    pub(crate) fn encode_for(&self, body: &[u8]) -> ([u8; BATCH_HEADER], u64) {
        let mut bytes = [0; BATCH_HEADER];
        bytes[..4].copy_from_slice(&BATCH_MAGIC);
        bytes[4] = self.kind as u8;
        put_u64(&mut bytes, 8, self.log_id);
        put_u64(&mut bytes, 16, self.segment);
        put_u64(&mut bytes, 24, self.offset);
        put_u64(&mut bytes, 32, self.first.0);
        bytes[40..44].copy_from_slice(&self.records.to_le_bytes());
        let len = u32::try_from(body.len()).expect("a body fits a segment, and a segment is below 4 GiB");
        bytes[44..48].copy_from_slice(&len.to_le_bytes());
        put_u64(&mut bytes, 48, self.previous);
        let check = checksum(&[&bytes[..56], body]);
        put_u64(&mut bytes, 56, check);
        (bytes, check)
    }
}

/// Reads the batch at `offset` of a segment with the content `bytes`. Returns a message if there is no valid batch. The
/// caller has to check that the batch follows the previous one, and that its records can be decoded.
pub(crate) fn read_batch(
    bytes: &[u8],
    offset: usize,
    log_id: u64,
    segment: u64,
) -> Result<StoredBatch<'_>, &'static str> {
    let rest = bytes.get(offset..).unwrap_or_default();
    let Some((head, rest)) = rest.split_at_checked(BATCH_HEADER) else {
        return Err("the rest of the segment is too short for a batch");
    };
    if head[..4] != BATCH_MAGIC || head[5..8] != [0; 3] {
        return Err("there is no batch here");
    }
    let kind = BatchKind::from_byte(head[4]).ok_or("the batch has an unknown kind")?;
    let Some(body) = rest.get(..get_u32(head, 44) as usize) else {
        return Err("the batch is longer than the segment");
    };
    let check = checksum(&[&head[..56], body]);
    if get_u64(head, 56) != check {
        return Err("the batch fails its checksum");
    }
    let header = BatchHeader {
        kind,
        log_id: get_u64(head, 8),
        segment: get_u64(head, 16),
        offset: get_u64(head, 24),
        first: Lsn(get_u64(head, 32)),
        records: get_u32(head, 40),
        previous: get_u64(head, 48),
    };
    if (header.log_id, header.segment, header.offset) != (log_id, segment, offset as u64) {
        return Err("the batch belongs to another log, segment or offset");
    }
    Ok(StoredBatch { header, body, checksum: check })
}

/// Returns up to 16 streams whose records an invalid batch seems to contain. The bytes are damaged, so the result may
/// be wrong or incomplete. It is used only in messages.
pub(crate) fn claimed_streams(bytes: &[u8]) -> BTreeSet<StreamId> {
    match bytes.split_at_checked(BATCH_HEADER) {
        Some((head, body)) if BatchKind::from_byte(head[4]) == Some(BatchKind::Data) => {
            claimed_streams_of(&body[..body.len().min(get_u32(head, 44) as usize)])
        }
        _ => BTreeSet::new(),
    }
}

/// Like [`claimed_streams`], for the body of a batch.
pub(crate) fn claimed_streams_of(body: &[u8]) -> BTreeSet<StreamId> {
    let mut streams = BTreeSet::new();
    let mut reader = Decoder::new(body);
    while streams.len() < 16
        && let Ok((stream, _)) = take_record(&mut reader)
    {
        streams.insert(stream);
    }
    streams
}

/// Returns the offset of the first valid batch at or after `from`.
pub(crate) fn find_batch(bytes: &[u8], from: usize, log_id: u64, segment: u64) -> Option<usize> {
    const PAGE: usize = 4096;
    (from..bytes.len()).step_by(PAGE).find_map(|page| {
        let end = (page + PAGE).min(bytes.len());
        // Pages of zeros are skipped, because the first byte of a batch is not zero. Most of an unfinished segment
        // consists of zeros.
        if is_zero(&bytes[page..end]) {
            return None;
        }
        (page..end).find(|&at| bytes[at] == BATCH_MAGIC[0] && read_batch(bytes, at, log_id, segment).is_ok())
    })
}

/// Returns whether all bytes are zero.
pub(crate) fn is_zero(bytes: &[u8]) -> bool {
    const ZEROS: [u8; 4096] = [0; 4096];
    bytes.chunks(ZEROS.len()).all(|chunk| chunk == &ZEROS[..chunk.len()])
}

/// Appends one record to the body of a data batch. Its payload consists of `parts`.
pub(crate) fn put_record(body: &mut Vec<u8>, stream: StreamId, parts: &[&[u8]]) {
    put_varint(body, stream.0);
    put_varint(body, payload_len(parts) as u64);
    parts.iter().for_each(|part| body.extend_from_slice(part));
}

pub(crate) fn payload_len(parts: &[&[u8]]) -> usize {
    parts.iter().map(|part| part.len()).sum()
}

/// Returns the number of bytes that [`put_record`] appends.
pub(crate) fn record_len(stream: StreamId, payload_bytes: usize) -> usize {
    varint_len(stream.0) + varint_len(payload_bytes as u64) + payload_bytes
}

/// Reads the next record from the body of a data batch.
pub(crate) fn take_record<'a>(body: &mut Decoder<'a>) -> Result<(StreamId, &'a [u8]), DecodeError> {
    Ok((StreamId(body.varint("record stream")?), body.bytes("record payload")?))
}

fn varint_len(value: u64) -> usize {
    (64 - (value | 1).leading_zeros() as usize).div_ceil(7)
}

fn put_u64(bytes: &mut [u8], at: usize, value: u64) {
    bytes[at..at + 8].copy_from_slice(&value.to_le_bytes());
}

fn get_u64(bytes: &[u8], at: usize) -> u64 {
    let mut value = [0; 8];
    value.copy_from_slice(&bytes[at..at + 8]);
    u64::from_le_bytes(value)
}

fn get_u32(bytes: &[u8], at: usize) -> u32 {
    let mut value = [0; 4];
    value.copy_from_slice(&bytes[at..at + 4]);
    u32::from_le_bytes(value)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    fn header(log_id: u64, segment: u64, first: u64, previous: u64) -> SegmentHeader {
        SegmentHeader { log_id, segment, first: Lsn(first), previous, segment_bytes: 1 << 20 }
    }

    /// Returns a segment with a batch of `records` at `offset`, and zeros before and after it.
    fn segment(offset: usize, kind: BatchKind, records: &[(u64, Vec<u8>)]) -> (Vec<u8>, BatchHeader, u64) {
        let mut body = Vec::new();
        for (stream, payload) in records {
            let before = body.len();
            put_record(&mut body, StreamId(*stream), &[payload]);
            assert_eq!(body.len() - before, record_len(StreamId(*stream), payload.len()));
        }
        let (log_id, segment, first) = (7, 3, Lsn(40));
        let records = records.len() as u32;
        let offset_u64 = offset as u64;
        let header = BatchHeader { kind, log_id, segment, offset: offset_u64, first, records, previous: 9 };
        let mut bytes = vec![0; offset];
        let checksum = header.encode(&body, &mut bytes);
        bytes.resize(bytes.len() + 100, 0);
        (bytes, header, checksum)
    }

    fn kind() -> impl Strategy<Value = BatchKind> {
        prop_oneof![
            Just(BatchKind::Data),
            Just(BatchKind::Control),
            Just(BatchKind::CleanShutdown),
            Just(BatchKind::NextSegment)
        ]
    }

    proptest! {
        #[test]
        fn a_segment_header_round_trips_and_detects_flipped_bits(log_id: u64, segment: u64, first: u64, previous: u64, at in 0usize..64, bit in 0u8..8) {
            let header = header(log_id, segment, first, previous);
            let mut bytes = header.encode();
            prop_assert_eq!(SegmentHeader::decode(&bytes), Ok(header));
            bytes[at] ^= 1 << bit;
            let expected = if at < 16 { SegmentHeaderError::Foreign } else { SegmentHeaderError::Checksum };
            prop_assert_eq!(SegmentHeader::decode(&bytes), Err(expected));
        }

        #[test]
        fn a_batch_round_trips_and_detects_flipped_bits(
            offset in 0usize..10_000,
            kind in kind(),
            records in proptest::collection::vec((any::<u64>(), any::<Vec<u8>>()), 0..5),
            at: proptest::sample::Index,
            bit in 0u8..8,
        ) {
            let (mut bytes, header, checksum) = segment(offset, kind, &records);
            let batch = read_batch(&bytes, offset, 7, 3).unwrap();
            prop_assert_eq!((batch.header, batch.checksum), (header, checksum));
            let mut reader = Decoder::new(batch.body);
            for (stream, payload) in &records {
                prop_assert_eq!(take_record(&mut reader), Ok((StreamId(*stream), &payload[..])));
            }
            prop_assert!(reader.is_empty());
            let end = batch.end() as usize;
            prop_assert_eq!(find_batch(&bytes, 0, 7, 3), Some(offset));
            prop_assert_eq!(find_batch(&bytes, offset + 1, 7, 3), None);
            prop_assert!(read_batch(&bytes, offset, 8, 3).is_err(), "the batch of another log");
            prop_assert!(read_batch(&bytes, offset, 7, 4).is_err(), "the batch of another segment");
            bytes.insert(0, 0);
            prop_assert!(read_batch(&bytes, offset + 1, 7, 3).is_err(), "the batch at another offset");
            bytes.remove(0);
            bytes[offset + at.index(end - offset)] ^= 1 << bit;
            prop_assert!(read_batch(&bytes, offset, 7, 3).is_err());
        }

        #[test]
        fn arbitrary_bytes_are_not_accepted_and_never_panic(mut bytes: Vec<u8>, len: u32, offset: proptest::sample::Index) {
            prop_assert!(SegmentHeader::decode(&bytes).is_err());
            prop_assert!(find_batch(&bytes, 0, 7, 3).is_none());
            // A batch that is valid except for its length and checksum.
            let at = offset.index(bytes.len() + 1);
            let mut fake = segment(at, BatchKind::Data, &[]).0.split_off(at);
            fake[44..48].copy_from_slice(&len.to_le_bytes());
            fake[56] ^= 1;
            bytes.splice(at..at, fake);
            prop_assert!(find_batch(&bytes, 0, 7, 3).is_none());
            let mut reader = Decoder::new(&bytes);
            while take_record(&mut reader).is_ok() {}
        }

        #[test]
        fn is_zero_detects_any_other_byte(mut bytes in proptest::collection::vec(Just(0u8), 0..20_000), at: proptest::sample::Index) {
            prop_assert!(is_zero(&bytes));
            if !bytes.is_empty() {
                let at = at.index(bytes.len());
                bytes[at] = 1;
                prop_assert!(!is_zero(&bytes));
            }
        }
    }

    #[test]
    fn the_format_constants_are_stable() {
        assert_eq!((VERSION, SEGMENT_HEADER, BATCH_HEADER), (1, 64, 64));
        assert_eq!((&SEGMENT_MAGIC, &BATCH_MAGIC), (b"HOLDLOG\n", &[0xc1, 0x42, 0x41, 0x54]));
        assert_eq!(
            [
                BatchKind::Data as u8,
                BatchKind::Control as u8,
                BatchKind::CleanShutdown as u8,
                BatchKind::NextSegment as u8
            ],
            [1, 2, 3, 4]
        );
        // The check value of CRC-64/NVME in the catalogue of parametrised CRC algorithms.
        assert_eq!(checksum(&[b"12345", b"6789"]), 0xae8b_1486_0a79_9888);
    }
}
