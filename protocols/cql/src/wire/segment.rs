//! Encodes and decodes segments, in which client and server send their frames after STARTUP in protocol version 5
//! (section 2 of its specification, which calls segments "frames", and frames "envelopes").
//!
//! A segment consists of a header, a payload of less than 128 KiB, and the checksum of the payload. The payload
//! contains one or more whole frames. A frame that is too long for a payload has several segments of its own. The
//! header contains the length of the payload and has its own checksum, so a wrong length is recognized before the
//! payload arrives. Unlike in frames, all numbers are little-endian.

use bytes::{Buf, BytesMut};
use crc_fast::{CrcAlgorithm, Digest};
use protocol_common::Sealer;

use super::{compression::MIN_BODY_BYTES, frame::HEADER};

/// Number of bits of a length in the header.
const LENGTH_BITS: u32 = 17;
pub(crate) const MAX_PAYLOAD_BYTES: usize = (1 << LENGTH_BITS) - 1;
/// Length of the header's checksum, in bytes.
const CRC24_BYTES: usize = 3;
/// Length of the payload's checksum, in bytes.
const CRC32_BYTES: usize = 4;

/// Initial state of the header's checksum.
const CRC24_INITIAL: u32 = 0x87_5060;
/// Polynomial of the header's checksum. The highest bit is the 25th.
const CRC24_POLYNOMIAL: u32 = 0x197_4f0b;
/// Initial state of the payload's checksum: the state of a CRC-32 after the bytes FA 2D 55 CA.
const CRC32_INITIAL: u64 = 0xbb88_812c;

/// Format of the segments of a connection. The client chooses it in STARTUP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SegmentFormat {
    /// Payloads are not compressed.
    Plain,
    /// A payload is an LZ4 block if this is shorter than the frames in it.
    Lz4,
}

/// Contents of a segment's header, without the checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SegmentHeader {
    payload_bytes: usize,
    /// Length of the payload after decompression. 0 if the payload is not compressed.
    uncompressed_bytes: usize,
    /// True if the payload consists of whole frames.
    is_self_contained: bool,
}

/// Payload of a segment that was removed from the input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Payload {
    /// Whole frames.
    Frames(BytesMut),
    /// The next part of a long frame. The part was appended to the earlier parts.
    Part,
}

/// Reason why a segment cannot be decoded. The position of the next segment is unknown, or requests are lost. So the
/// connection must be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CorruptSegment {
    /// The checksum of the `part` ("header" or "body") does not match.
    Checksum { part: &'static str, received: u32, computed: u32 },
    /// The payload cannot be decompressed.
    Compression,
}

impl SegmentFormat {
    fn header_bytes(self) -> usize {
        match self {
            SegmentFormat::Plain => 6,
            SegmentFormat::Lz4 => 8,
        }
    }

    /// Returns the position of the flag for whole frames in the header. Before it are one or two lengths.
    fn flag_bit(self) -> u32 {
        match self {
            SegmentFormat::Plain => LENGTH_BITS,
            SegmentFormat::Lz4 => 2 * LENGTH_BITS,
        }
    }

    /// Removes the first segment from `input` and returns its payload. Returns `None` if the segment is not complete.
    /// The parts of a frame that has several segments are collected in `long_frame`.
    ///
    /// # Errors
    /// Fails if a checksum does not match, or if the payload cannot be decompressed.
    pub(crate) fn read(
        self,
        input: &mut BytesMut,
        long_frame: &mut BytesMut,
    ) -> Result<Option<Payload>, CorruptSegment> {
        let Some(header) = self.read_header(input)? else { return Ok(None) };
        let payload_end = self.header_bytes() + header.payload_bytes;
        let Some(checksum) = input.get(payload_end..payload_end + CRC32_BYTES) else { return Ok(None) };
        let received = little_endian(checksum) as u32;
        let computed = crc32(&input[self.header_bytes()..payload_end]);
        if received != computed {
            return Err(CorruptSegment::Checksum { part: "body", received, computed });
        }
        let mut payload = input.split_to(payload_end + CRC32_BYTES);
        payload.truncate(payload_end);
        payload.advance(self.header_bytes());
        let is_compressed = header.uncompressed_bytes > 0;
        Ok(Some(match (header.is_self_contained, is_compressed) {
            (true, false) => Payload::Frames(payload),
            (true, true) => {
                let mut frames = BytesMut::new();
                decompress(&payload, header.uncompressed_bytes, &mut frames)?;
                Payload::Frames(frames)
            }
            (false, false) => {
                long_frame.extend_from_slice(&payload);
                Payload::Part
            }
            (false, true) => {
                decompress(&payload, header.uncompressed_bytes, long_frame)?;
                Payload::Part
            }
        }))
    }

    /// Decodes the header at the beginning of `input`. Returns `None` if the header is not complete.
    fn read_header(self, input: &[u8]) -> Result<Option<SegmentHeader>, CorruptSegment> {
        let Some(header) = input.get(..self.header_bytes()) else { return Ok(None) };
        let (fields, checksum) = header.split_at(header.len() - CRC24_BYTES);
        let (received, computed) = (little_endian(checksum) as u32, crc24(fields));
        if received != computed {
            return Err(CorruptSegment::Checksum { part: "header", received, computed });
        }
        let fields = little_endian(fields);
        let length = |first_bit: u32| (fields >> first_bit) as usize & MAX_PAYLOAD_BYTES;
        Ok(Some(SegmentHeader {
            payload_bytes: length(0),
            uncompressed_bytes: if self == SegmentFormat::Lz4 { length(LENGTH_BITS) } else { 0 },
            is_self_contained: fields >> self.flag_bit() & 1 == 1,
        }))
    }

    fn write_header(self, target: &mut [u8], header: SegmentHeader) {
        let bits = header.payload_bytes as u64
            | (header.uncompressed_bytes as u64) << LENGTH_BITS
            | u64::from(header.is_self_contained) << self.flag_bit();
        let (fields, checksum) = target.split_at_mut(target.len() - CRC24_BYTES);
        fields.copy_from_slice(&bits.to_le_bytes()[..fields.len()]);
        checksum.copy_from_slice(&crc24(fields).to_le_bytes()[..CRC24_BYTES]);
    }

    /// Returns the function with which an outbox puts all frames that it sends together into segments.
    pub(crate) fn sealer(self) -> Sealer {
        let header_bytes = self.header_bytes();
        match self {
            SegmentFormat::Plain => {
                Sealer { header_bytes, seal: |out, start| SegmentFormat::Plain.seal(out, start) }
            }
            SegmentFormat::Lz4 => {
                Sealer { header_bytes, seal: |out, start| SegmentFormat::Lz4.seal(out, start) }
            }
        }
    }

    /// Puts the frames at the end of `out` into segments. The first segment begins at `start`, where space for a header
    /// is left. If all frames fit into one payload that is not compressed, they are not moved.
    fn seal(self, out: &mut Vec<u8>, start: usize) {
        let first_frame = start + self.header_bytes();
        let frame_bytes = out.len() - first_frame;
        if frame_bytes <= MAX_PAYLOAD_BYTES && !self.compresses(frame_bytes) {
            return self.finish(out, start, 0, true);
        }
        let unsealed = std::mem::take(out);
        let payloads = payloads(&unsealed[first_frame..]);
        out.reserve(unsealed.len() + payloads.len() * (self.header_bytes() + CRC32_BYTES));
        out.extend_from_slice(&unsealed[..start]);
        for (payload, is_self_contained) in payloads {
            let start = out.len();
            out.resize(start + self.header_bytes(), 0);
            let uncompressed_bytes = self.write_payload(out, payload);
            self.finish(out, start, uncompressed_bytes, is_self_contained);
        }
    }

    /// Returns true if payloads of this length are compressed, if that makes them shorter.
    fn compresses(self, payload_bytes: usize) -> bool {
        self == SegmentFormat::Lz4 && payload_bytes >= MIN_BODY_BYTES
    }

    /// Appends a payload, compressed if this makes it shorter. Returns the uncompressed length of a compressed payload,
    /// or 0.
    fn write_payload(self, out: &mut Vec<u8>, payload: &[u8]) -> usize {
        if self.compresses(payload.len()) {
            let compressed = lz4_flex::block::compress(payload);
            if compressed.len() < payload.len() {
                out.extend_from_slice(&compressed);
                return payload.len();
            }
        }
        out.extend_from_slice(payload);
        0
    }

    /// Writes the header and appends the checksum of the segment that begins at `start` and ends with `out`.
    pub(crate) fn finish(
        self,
        out: &mut Vec<u8>,
        start: usize,
        uncompressed_bytes: usize,
        is_self_contained: bool,
    ) {
        let (header, payload) = out[start..].split_at_mut(self.header_bytes());
        let payload_bytes = payload.len();
        let checksum = crc32(payload);
        self.write_header(header, SegmentHeader { payload_bytes, uncompressed_bytes, is_self_contained });
        out.extend_from_slice(&checksum.to_le_bytes());
    }
}

/// Divides encoded frames into payloads. The second value says whether a payload consists of whole frames.
fn payloads(mut frames: &[u8]) -> Vec<(&[u8], bool)> {
    let mut payloads = Vec::new();
    while !frames.is_empty() {
        let mut length = first_frame_bytes(frames);
        if length > MAX_PAYLOAD_BYTES {
            payloads.extend(frames[..length].chunks(MAX_PAYLOAD_BYTES).map(|part| (part, false)));
        } else {
            let mut next = first_frame_bytes(&frames[length..]);
            while next > 0 && length + next <= MAX_PAYLOAD_BYTES {
                length += next;
                next = first_frame_bytes(&frames[length..]);
            }
            payloads.push((&frames[..length], true));
        }
        frames = &frames[length..];
    }
    payloads
}

/// Returns the length of the first frame, including its header. Returns 0 if there are no frames.
fn first_frame_bytes(frames: &[u8]) -> usize {
    let Some([_, _, _, _, _, length @ ..]) = frames.first_chunk::<HEADER>() else { return frames.len() };
    frames.len().min(HEADER + u32::from_be_bytes(*length) as usize)
}

fn decompress(payload: &[u8], uncompressed_bytes: usize, out: &mut BytesMut) -> Result<(), CorruptSegment> {
    let start = out.len();
    out.resize(start + uncompressed_bytes, 0);
    match lz4_flex::block::decompress_into(payload, &mut out[start..]) {
        Ok(length) if length == uncompressed_bytes => Ok(()),
        _ => Err(CorruptSegment::Compression),
    }
}

fn little_endian(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// For each value of a byte, the checksum that follows from this byte alone.
const CRC24_TABLE: [u32; 256] = {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < table.len() {
        let mut crc = (byte as u32) << 16;
        let mut bit = 0;
        while bit < 8 {
            crc <<= 1;
            if crc >> 24 != 0 {
                crc ^= CRC24_POLYNOMIAL;
            }
            bit += 1;
        }
        table[byte] = crc;
        byte += 1;
    }
    table
};

/// Computes the checksum of a header.
fn crc24(bytes: &[u8]) -> u32 {
    bytes.iter().fold(CRC24_INITIAL, |crc, byte| {
        let [_, high, middle, low] = crc.to_be_bytes();
        u32::from_be_bytes([0, middle, low, 0]) ^ CRC24_TABLE[usize::from(high ^ byte)]
    })
}

/// Computes the checksum of a payload.
fn crc32(payload: &[u8]) -> u32 {
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32IsoHdlc, CRC32_INITIAL);
    digest.update(payload);
    digest.finalize() as u32
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::{collection::vec, prelude::*};

    use super::*;
    use crate::fuzzing::{framed, frames_in_segments, segmented};

    const FORMATS: [SegmentFormat; 2] = [SegmentFormat::Plain, SegmentFormat::Lz4];

    fn unhex(hex: &str) -> Vec<u8> {
        core_types::from_hex(hex).unwrap()
    }

    /// Compares the segments of an OPTIONS request with those of Cassandra and its drivers.
    #[test]
    fn segments_have_the_bytes_of_the_specification() {
        let options = framed(5, 0, 7, 5, &[]);
        assert_eq!(
            segmented(SegmentFormat::Plain, &options),
            unhex("090002a4c8c1050000070500000000a8b62d50")
        );
        assert_eq!(
            segmented(SegmentFormat::Lz4, &options),
            unhex("0900000004c2b895050000070500000000a8b62d50")
        );
        assert_eq!(segmented(SegmentFormat::Plain, &[]), unhex("0000026a36c4d37e7744"));
        assert_eq!((crc24(&[1, 2, 3]), crc32(b"123456789")), (0xe9_1acc, 0xe2a2_61a7));
    }

    #[test]
    fn short_frames_share_a_segment_and_a_long_frame_has_its_own() {
        let (short, long) = (framed(0x85, 0, 1, 8, &[7; 1000]), framed(0x85, 0, 2, 8, &[8; 300_000]));
        let frames = [&short[..], &short, &long, &short].concat();
        let lengths: Vec<_> = payloads(&frames).iter().map(|(part, whole)| (part.len(), *whole)).collect();
        let rest = long.len() - 2 * MAX_PAYLOAD_BYTES;
        let parts = [(MAX_PAYLOAD_BYTES, false), (MAX_PAYLOAD_BYTES, false), (rest, false)];
        assert_eq!(lengths, [&[(2018, true)][..], &parts, &[(1009, true)]].concat());
        for format in FORMATS {
            let sealed = segmented(format, &frames);
            assert!(format == SegmentFormat::Plain || sealed.len() < 5000, "{} bytes", sealed.len());
            assert_eq!(frames_in_segments(format, &[&sealed]), Ok(frames.clone()));
        }
    }

    /// Tests that frames are put into segments after bytes that must not change, such as the response to STARTUP.
    #[test]
    fn earlier_bytes_are_not_changed() {
        for (format, body_bytes) in FORMATS.into_iter().flat_map(|format| [(format, 3), (format, 200_000)]) {
            let frame = framed(0x85, 0, 1, 8, &vec![7; body_bytes]);
            let mut out = b"earlier".to_vec();
            out.resize(out.len() + format.header_bytes(), 0);
            out.extend_from_slice(&frame);
            (format.sealer().seal)(&mut out, 7);
            assert_eq!(out[..7], *b"earlier");
            assert_eq!(out[7..], segmented(format, &frame));
        }
    }

    #[test]
    fn payloads_that_cannot_be_decompressed_are_rejected() {
        for payload in [&[][..], &[0x10, 7], &[0xff; 20], &[0x0f, 1, 0, 9]] {
            let mut segment = vec![0; 8];
            segment.extend_from_slice(payload);
            SegmentFormat::Lz4.finish(&mut segment, 0, 600, true);
            let read = SegmentFormat::Lz4.read(&mut BytesMut::from(&segment[..]), &mut BytesMut::new());
            assert_eq!(read, Err(CorruptSegment::Compression), "{payload:?}");
        }
    }

    fn frames() -> impl Strategy<Value = Vec<u8>> {
        let body = (any::<u8>(), prop_oneof![3 => 0..2000usize, 1 => 130_000..150_000usize]);
        vec(body, 1..6).prop_map(|bodies| {
            bodies.iter().flat_map(|(byte, length)| framed(5, 0, 1, 7, &vec![*byte; *length])).collect()
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn the_frames_do_not_depend_on_how_the_bytes_are_split(
            frames in frames(), is_lz4: bool, mut cuts in vec(any::<prop::sample::Index>(), 0..8),
        ) {
            let format = FORMATS[usize::from(is_lz4)];
            let sealed = segmented(format, &frames);
            cuts.sort_by_key(|cut| cut.index(sealed.len()));
            let mut pieces = Vec::new();
            let mut from = 0;
            for cut in cuts {
                pieces.push(&sealed[from..cut.index(sealed.len())]);
                from = cut.index(sealed.len());
            }
            pieces.push(&sealed[from..]);
            prop_assert_eq!(frames_in_segments(format, &pieces), Ok(frames));
        }

        #[test]
        fn every_corrupted_bit_is_detected(
            body in vec(any::<u8>(), 0..1500), is_lz4: bool, at: prop::sample::Index, bit in 0..8,
        ) {
            let format = FORMATS[usize::from(is_lz4)];
            let mut sealed = segmented(format, &framed(5, 0, 1, 7, &body));
            let at = at.index(sealed.len());
            sealed[at] ^= 1u8 << bit;
            let read = format.read(&mut BytesMut::from(&sealed[..]), &mut BytesMut::new());
            let part = if at < format.header_bytes() { "header" } else { "body" };
            let detected = matches!(read, Err(CorruptSegment::Checksum { part: found, .. }) if found == part);
            prop_assert!(detected, "{:?}", read);
        }
    }
}
