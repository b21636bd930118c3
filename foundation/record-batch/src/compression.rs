//! Compresses and decompresses the records of a batch.

use std::{
    borrow::Cow,
    io::{self, Read, Write},
};

/// The codec of uncompressed records.
pub const NONE: u16 = 0;
const GZIP: u16 = 1;
const SNAPPY: u16 = 2;
const LZ4: u16 = 3;
/// Zstandard, which is the highest codec.
pub const ZSTD: u16 = 4;
/// Values of the topic setting `compression.type`. The position is the codec; the last one keeps that of each batch.
pub const NAMES: [&str; 6] = ["uncompressed", "gzip", "snappy", "lz4", "zstd", "producer"];

/// Maximum size of the decompressed records of a batch, in bytes.
const MAX_BYTES: usize = 64 << 20;
/// Start of Snappy data from Java's library. Two versions of four bytes follow, then blocks with their lengths.
const XERIAL_MAGIC: &[u8] = b"\x82SNAPPY\0";

/// Returns the codec in the attributes of a batch.
pub fn codec(attributes: u16) -> u16 {
    attributes & 7
}

/// Compresses records at the fastest level, because the thread also serves other connections.
pub fn compress(codec: u16, records: &[u8]) -> io::Result<Vec<u8>> {
    match codec {
        NONE => Ok(records.to_vec()),
        GZIP => {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            encoder.write_all(records)?;
            encoder.finish()
        }
        SNAPPY => Ok(snap::raw::Encoder::new().compress_vec(records)?),
        LZ4 => {
            let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
            encoder.write_all(records)?;
            Ok(encoder.finish()?)
        }
        ZSTD => zstd::bulk::compress(records, 1),
        _ => Err(io::Error::other("unknown codec")),
    }
}

/// Decompresses records. Fails if they are damaged, or have more than 64 MiB.
pub fn decompress(codec: u16, bytes: &[u8]) -> io::Result<Cow<'_, [u8]>> {
    let records = match codec {
        NONE => return Ok(Cow::Borrowed(bytes)),
        GZIP => read_all(flate2::bufread::MultiGzDecoder::new(bytes)),
        SNAPPY => decompress_snappy(bytes),
        LZ4 => read_all(lz4_flex::frame::FrameDecoder::new(bytes)),
        ZSTD => read_all(zstd::Decoder::with_buffer(bytes)?),
        _ => Err(io::Error::other("unknown codec")),
    };
    records.map(Cow::Owned)
}

fn check_size(bytes: usize) -> io::Result<()> {
    if bytes > MAX_BYTES { Err(io::Error::other("the records are too large")) } else { Ok(()) }
}

fn read_all(decoder: impl Read) -> io::Result<Vec<u8>> {
    let mut records = Vec::new();
    check_size(decoder.take(MAX_BYTES as u64 + 1).read_to_end(&mut records)?)?;
    Ok(records)
}

fn decompress_snappy(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let mut records = Vec::new();
    let mut add_block = |block: &[u8]| {
        check_size(records.len() + snap::raw::decompress_len(block)?)?;
        records.append(&mut snap::raw::Decoder::new().decompress_vec(block)?);
        io::Result::Ok(())
    };
    match bytes.strip_prefix(XERIAL_MAGIC).and_then(|rest| rest.get(8..)) {
        None => add_block(bytes)?,
        Some(mut blocks) => {
            while let Some((length, rest)) = blocks.split_first_chunk() {
                let parts = rest.split_at_checked(u32::from_be_bytes(*length) as usize);
                let (block, later) = parts.ok_or(io::ErrorKind::UnexpectedEof)?;
                add_block(block)?;
                blocks = later;
            }
        }
    }
    Ok(records)
}
