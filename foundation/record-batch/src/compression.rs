//! Compresses and decompresses the records of a batch.

use std::io::{self, Read, Write};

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
pub const MAX_BYTES: usize = 64 << 20;
/// Start of Snappy data from Java's library. Two versions of four bytes follow, then blocks with their lengths.
const XERIAL_MAGIC: &[u8] = b"\x82SNAPPY\0";
/// Start of a frame of LZ4, and the flags in the next byte.
const LZ4_MAGIC: &[u8] = b"\x04\x22\x4d\x18";
const LZ4_INDEPENDENT_BLOCKS: u8 = 0x20;
const LZ4_BLOCK_CHECKSUMS: u8 = 0x10;
const LZ4_CONTENT_SIZE: u8 = 0x08;

/// Returns the codec in the attributes of a batch.
pub fn codec(attributes: u16) -> u16 {
    attributes & 7
}

/// Compresses records at the fastest level, because other requests wait for the thread.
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

/// Decompresses `bytes` into `records`. After an error, the length of `records` shows how much work was done.
///
/// # Errors
/// `FileTooLarge` if the records have more than `max_bytes`. Another kind if the bytes are damaged, or have a form that
/// some consumers cannot read, such as a second member of gzip.
pub fn decompress(codec: u16, mut bytes: &[u8], max_bytes: usize, records: &mut Vec<u8>) -> io::Result<()> {
    match codec {
        NONE => read_all(&mut bytes, max_bytes, records),
        GZIP => read_all(flate2::bufread::GzDecoder::new(&mut bytes), max_bytes, records),
        SNAPPY => return decompress_snappy(bytes, max_bytes, records),
        LZ4 => {
            find_lz4_end(bytes)
                .ok_or_else(|| io::Error::other("expected a whole frame of independent blocks"))?;
            read_all(lz4_flex::frame::FrameDecoder::new(&mut bytes), max_bytes, records)
        }
        ZSTD => read_all(zstd::Decoder::with_buffer(&mut bytes)?, max_bytes, records),
        _ => Err(io::Error::other("unknown codec")),
    }?;
    if bytes.is_empty() { Ok(()) } else { Err(io::Error::other("other bytes follow the compressed records")) }
}

fn check_size(bytes: usize, max_bytes: usize) -> io::Result<()> {
    if bytes > max_bytes {
        let why = format!("the records have more than {max_bytes} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    Ok(())
}

fn read_all(decoder: impl Read, max_bytes: usize, records: &mut Vec<u8>) -> io::Result<()> {
    check_size(decoder.take(max_bytes as u64 + 1).read_to_end(records)?, max_bytes)
}

/// Finds the end mark of a frame of independent blocks. Our decoder also reads other frames, but Java's clients do not.
fn find_lz4_end(bytes: &[u8]) -> Option<()> {
    let frame = bytes.strip_prefix(LZ4_MAGIC)?;
    let flags = frame.first().filter(|flags| *flags & LZ4_INDEPENDENT_BLOCKS != 0)?;
    let optional_bytes = |flag: u8, bytes: usize| if flags & flag == 0 { 0 } else { bytes };
    let mut blocks = frame.get(3 + optional_bytes(LZ4_CONTENT_SIZE, 8)..)?;
    loop {
        let (length, rest) = blocks.split_first_chunk()?;
        if *length == [0; 4] {
            return Some(());
        }
        // The highest bit marks a block that is not compressed.
        let length = (u32::from_le_bytes(*length) & 0x7fff_ffff) as usize;
        blocks = rest.get(length + optional_bytes(LZ4_BLOCK_CHECKSUMS, 4)..)?;
    }
}

fn decompress_snappy(bytes: &[u8], max_bytes: usize, records: &mut Vec<u8>) -> io::Result<()> {
    let mut add_block = |block: &[u8]| {
        let (start, length) = (records.len(), snap::raw::decompress_len(block)?);
        check_size(start + length, max_bytes)?;
        records.resize(start + length, 0);
        snap::raw::Decoder::new().decompress(block, &mut records[start..])?;
        io::Result::Ok(())
    };
    let Some(versions) = bytes.strip_prefix(XERIAL_MAGIC) else { return add_block(bytes) };
    if versions.first_chunk().is_none_or(|version| i32::from_be_bytes(*version) < 1) {
        return Err(io::Error::other("unknown version of Snappy's framing"));
    }
    let mut blocks = versions.get(8..).ok_or(io::ErrorKind::UnexpectedEof)?;
    while !blocks.is_empty() {
        let parts = (blocks.split_first_chunk())
            .and_then(|(length, rest)| rest.split_at_checked(u32::from_be_bytes(*length) as usize));
        let (block, later) = parts.ok_or(io::ErrorKind::UnexpectedEof)?;
        add_block(block)?;
        blocks = later;
    }
    Ok(())
}
