//! Checks the packets of writers, and encodes those for readers. A body has the checksums first, and then the data.

use bytes::Bytes;
use crc_fast::CrcAlgorithm;
use prost::Message;

use crate::messages::{Checksum, PacketHeader};

/// Kinds of checksums.
const NO_CHECKSUM: u32 = 0;
const CRC32: u32 = 1;
pub(crate) const CRC32C: u32 = 2;

/// Number of bytes that one checksum covers in the checksum of a file, and by default in the packets of writers.
pub(crate) const CHECKED_BYTES: usize = 512;
/// Number of bytes that one checksum covers in the packets for readers. Fewer checksums take less time on both sides.
pub(crate) const READ_CHECKED_BYTES: usize = 8 * CHECKED_BYTES;

/// Minimum number of bytes that one checksum of a writer covers. Smaller ones cost too much time.
const MIN_CHECKED_BYTES: u32 = 32;

const CHECKSUM_BYTES: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PacketFault {
    Malformed,
    WrongChecksum,
}

impl Checksum {
    pub(crate) fn is_supported(&self) -> bool {
        self.kind == NO_CHECKSUM || (self.kind <= CRC32C && self.bytes_per_checksum >= MIN_CHECKED_BYTES)
    }
}

pub(crate) fn crc32c(data: &[u8]) -> [u8; CHECKSUM_BYTES] {
    crc_fast::crc32_iscsi(data).to_be_bytes()
}

/// Returns the data of a packet, after checking it. `checksum` must be supported.
pub(crate) fn data(header: &PacketHeader, body: &Bytes, checksum: &Checksum) -> Result<Bytes, PacketFault> {
    let size = usize::try_from(header.size).map_err(|_| PacketFault::Malformed)?;
    let covered = checksum.bytes_per_checksum.max(1) as usize;
    let count = if checksum.kind == NO_CHECKSUM { 0 } else { size.div_ceil(covered) };
    if header.offset < 0 || body.len() != count * CHECKSUM_BYTES + size {
        return Err(PacketFault::Malformed);
    }
    let (sums, data) = body.split_at(count * CHECKSUM_BYTES);
    let compute = |piece| match checksum.kind {
        CRC32 => (crc_fast::checksum(CrcAlgorithm::Crc32IsoHdlc, piece) as u32).to_be_bytes(),
        _ => crc32c(piece),
    };
    let is_good =
        sums.as_chunks().0.iter().zip(data.chunks(covered)).all(|(sum, piece)| *sum == compute(piece));
    if is_good { Ok(body.slice_ref(data)) } else { Err(PacketFault::WrongChecksum) }
}

/// Appends a packet whose data are these pieces. A packet without data ends a read.
pub(crate) fn put(out: &mut Vec<u8>, (offset, number): (u64, i64), pieces: [&[u8]; 2]) {
    let size = pieces[0].len() + pieces[1].len();
    let sums_bytes = size.div_ceil(READ_CHECKED_BYTES) * CHECKSUM_BYTES;
    let header = PacketHeader {
        offset: offset.cast_signed(),
        number,
        is_last: size == 0,
        size: size as i32,
        syncs: None,
    };
    let header = header.encode_to_vec();
    out.reserve(6 + header.len() + sums_bytes + size);
    out.extend(((4 + sums_bytes + size) as u32).to_be_bytes());
    out.extend((header.len() as u16).to_be_bytes());
    out.extend(header);
    let start = out.len();
    out.resize(start + sums_bytes, 0);
    pieces.iter().for_each(|piece| out.extend_from_slice(piece));
    let (sums, data) = out[start..].split_at_mut(sums_bytes);
    sums.as_chunks_mut()
        .0
        .iter_mut()
        .zip(data.chunks(READ_CHECKED_BYTES))
        .for_each(|(sum, piece)| *sum = crc32c(piece));
}
