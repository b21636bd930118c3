//! Encodes blocks for storage, with compression and a checksum, and decodes them. The module `format` specifies the
//! encoding.

use std::{cell::RefCell, fmt};

use bytes::Bytes;
use core_types::checksum;
use lz4_flex::block::{CompressTable, compress_into_with_table, get_maximum_output_size};
use zstd::{bulk, zstd_safe::compress_bound};

use super::format::{MAX_PAYLOAD, TRAILER, tail};

/// Compression of blocks. A block that would not become smaller is stored uncompressed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Compression {
    /// No compression.
    None,
    /// LZ4, which is fast. SSTs are slightly smaller, and reading a block takes slightly more processor time.
    Lz4,
    /// Zstandard, which needs a third less disk space than LZ4, but several times as much processor time for writes and
    /// reads.
    Zstd {
        /// Compression level, 1 to 19. Higher levels make writes slower, but not reads.
        level: u8,
    },
}

const PLAIN: u8 = 0;
const LZ4: u8 = 1;
const ZSTD: u8 = 2;

/// Encodes payloads as stored blocks. The encoder reuses the working memory of its compressor.
pub(crate) struct BlockEncoder {
    block_compressor: BlockCompressor,
}

/// A compressor with its working memory.
enum BlockCompressor {
    None,
    Lz4(CompressTable),
    Zstd(bulk::Compressor<'static>),
}

impl fmt::Debug for BlockEncoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.block_compressor {
            BlockCompressor::None => "BlockEncoder",
            BlockCompressor::Lz4(_) => "BlockEncoder with LZ4",
            BlockCompressor::Zstd(_) => "BlockEncoder with Zstandard",
        })
    }
}

impl BlockEncoder {
    pub(crate) fn new(compression: Compression) -> BlockEncoder {
        let compressor = match compression {
            Compression::None => BlockCompressor::None,
            Compression::Lz4 => BlockCompressor::Lz4(CompressTable::default()),
            // If there is no memory for the compressor, blocks are stored uncompressed.
            Compression::Zstd { level } => {
                bulk::Compressor::new(i32::from(level)).map_or(BlockCompressor::None, BlockCompressor::Zstd)
            }
        };
        BlockEncoder { block_compressor: compressor }
    }

    /// Appends a payload to `out`, as the block that is stored at `offset` in the file `file_id`. Returns its stored
    /// length.
    pub(crate) fn encode(
        &mut self,
        payload: &[u8],
        (file_id, offset): (u64, u64),
        out: &mut Vec<u8>,
    ) -> usize {
        let start = out.len();
        match self.compress(payload, out) {
            Some(tag) => finish_block(tag, payload.len(), (file_id, offset), start, out),
            None => {
                out.truncate(start);
                encode_uncompressed(payload, (file_id, offset), out)
            }
        }
    }

    /// Appends the compressed payload to `out` and returns the compression tag. Returns `None` if the payload does not
    /// become smaller; the caller then discards what was appended.
    fn compress(&mut self, payload: &[u8], out: &mut Vec<u8>) -> Option<u8> {
        let max_len = match &self.block_compressor {
            BlockCompressor::None => return None,
            BlockCompressor::Lz4(_) => get_maximum_output_size(payload.len()),
            BlockCompressor::Zstd(_) => compress_bound(payload.len()),
        };
        let start = out.len();
        out.resize(start + max_len, 0);
        let buffer = &mut out[start..];
        // If compression fails, the block is stored uncompressed.
        let (tag, len) = match &mut self.block_compressor {
            BlockCompressor::None => return None,
            BlockCompressor::Lz4(table) => (LZ4, compress_into_with_table(payload, buffer, table).ok()?),
            BlockCompressor::Zstd(zstd) => (ZSTD, zstd.compress_to_buffer(payload, buffer).ok()?),
        };
        out.truncate(start + len);
        (len < payload.len()).then_some(tag)
    }
}

/// Appends a payload to `out` as an uncompressed block. Returns its stored length.
pub(crate) fn encode_uncompressed(payload: &[u8], at: (u64, u64), out: &mut Vec<u8>) -> usize {
    let start = out.len();
    out.extend_from_slice(payload);
    finish_block(PLAIN, payload.len(), at, start, out)
}

/// Appends the trailer to the block that begins at `start`. Returns the stored length of the block.
fn finish_block(
    tag: u8,
    raw: usize,
    (file_id, offset): (u64, u64),
    start: usize,
    out: &mut Vec<u8>,
) -> usize {
    out.push(tag);
    out.extend_from_slice(&(raw as u32).to_le_bytes());
    let check = block_checksum(&out[start..], file_id, offset);
    out.extend_from_slice(&check.to_le_bytes());
    out.len() - start
}

/// Replaces the checksum of a stored block with the correct one, so that tests and fuzz targets can pass arbitrary
/// bytes to the decoder. Does nothing if the block is too short for a checksum.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fix_checksum(stored: &mut [u8], (file_id, offset): (u64, u64)) {
    if let Some(at) = stored.len().checked_sub(8) {
        let check = block_checksum(&stored[..at], file_id, offset);
        stored[at..].copy_from_slice(&check.to_le_bytes());
    }
}

/// Verifies and decompresses a stored block. Returns its payload.
pub(crate) fn decode_block(stored: &Bytes, file_id: u64, offset: u64) -> Result<Bytes, &'static str> {
    let Some(len) = stored.len().checked_sub(TRAILER) else { return Err("the block is too short") };
    let check = u64::from_le_bytes(tail(stored, len + 5));
    if check != block_checksum(&stored[..len + 5], file_id, offset) {
        return Err("the block fails its checksum");
    }
    let raw = u32::from_le_bytes(tail(stored, len + 1)) as usize;
    if raw > MAX_PAYLOAD {
        return Err("the block's uncompressed length is above the limit");
    }
    match stored[len] {
        PLAIN if raw == len => Ok(stored.slice(..len)),
        // One byte of LZ4 data expands to at most 255 bytes. This check limits how much memory is allocated if the
        // uncompressed length in the trailer is wrong.
        LZ4 if raw / 255 <= len => match lz4_flex::block::decompress(&stored[..len], raw) {
            Ok(payload) if payload.len() == raw => Ok(payload.into()),
            _ => Err("the block cannot be decompressed"),
        },
        ZSTD => match unzstd(&stored[..len], raw) {
            Some(payload) if payload.len() == raw => Ok(payload.into()),
            _ => Err("the block cannot be decompressed"),
        },
        _ => Err("the block has an unknown compression tag"),
    }
}

thread_local! {
    /// Decompressor of this thread, which is reused because its tables take 160 KiB. Allocating them for each block
    /// would be too slow.
    static UNZSTD: RefCell<Option<bulk::Decompressor<'static>>> = const { RefCell::new(None) };
}

fn unzstd(stored: &[u8], raw: usize) -> Option<Vec<u8>> {
    UNZSTD.with_borrow_mut(|zstd| {
        if zstd.is_none() {
            *zstd = bulk::Decompressor::new().ok();
        }
        zstd.as_mut()?.decompress(stored, raw).ok()
    })
}

fn block_checksum(bytes: &[u8], file_id: u64, offset: u64) -> u64 {
    let mut location = [0; 16];
    location[..8].copy_from_slice(&file_id.to_le_bytes());
    location[8..].copy_from_slice(&offset.to_le_bytes());
    checksum(&[&location, bytes])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_valid_only_where_it_was_written() {
        let payload = b"abc".repeat(50);
        for compression in [Compression::None, Compression::Lz4, Compression::Zstd { level: 3 }] {
            let mut stored = Vec::new();
            let len = BlockEncoder::new(compression).encode(&payload, (7, 100), &mut stored);
            assert_eq!(len, stored.len());
            assert_eq!(stored.len() < payload.len(), compression != Compression::None);
            let decode = |stored: &[u8], file_id, offset| {
                decode_block(&Bytes::copy_from_slice(stored), file_id, offset)
            };
            assert_eq!(decode(&stored, 7, 100).as_deref(), Ok(payload.as_slice()));
            assert!(decode(&stored, 7, 101).is_err());
            assert!(decode(&stored, 8, 100).is_err());
            for bit in 0..stored.len() * 8 {
                let mut stored = stored.clone();
                stored[bit / 8] ^= 1 << (bit % 8);
                assert!(decode(&stored, 7, 100).is_err());
            }
        }
        for compression in [Compression::Lz4, Compression::Zstd { level: 19 }] {
            let (mut stored, mut plain) = (Vec::new(), Vec::new());
            BlockEncoder::new(compression).encode(b"short", (7, 100), &mut stored);
            encode_uncompressed(b"short", (7, 100), &mut plain);
            assert_eq!(stored, plain, "compression would make the block longer");
        }
        assert!(decode_block(&Bytes::from_static(&[0; 12]), 7, 100).is_err());
    }
}
