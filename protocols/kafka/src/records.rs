//! Reads the records of a batch, as far as the server needs them.
//!
//! ```text
//! record = length | attributes u8 | timestamp delta | offset delta | key | value | count | (key | value)...
//! ```
//! Numbers are signed varints. A key or value is a length and bytes; the length -1 stands for null.

use api::RecordBatchHeader;
use core_types::{DecodeError, Decoder};

use crate::compression;

/// Flag in the attributes of a batch: all records have its highest timestamp, which the server has set.
pub(crate) const APPEND_TIME: u16 = 0x08;

fn signed(reader: &mut Decoder<'_>) -> Result<i64, DecodeError> {
    let zigzag = reader.varint("number in a record")?;
    Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
}

fn field<'a>(reader: &mut Decoder<'a>) -> Result<&'a [u8], DecodeError> {
    let length = signed(reader)?;
    let length = if length == -1 { Ok(0) } else { usize::try_from(length) };
    reader.take(length.map_err(|_| DecodeError("length in a record"))?, "length in a record")
}

/// Calls `visit` with the offset delta and the timestamp of each record. `records` must not be compressed.
///
/// # Errors
/// Unless the records are valid, and have the number and the offsets that the header announces.
pub(crate) fn visit(
    header: &RecordBatchHeader,
    records: &[u8],
    mut visit: impl FnMut(i64, i64),
) -> Result<(), DecodeError> {
    let mut records = Decoder::new(records);
    for index in 0..i64::from(header.records) {
        let mut record = Decoder::new(field(&mut records)?);
        record.u8("attributes of a record")?;
        let timestamp = header.base_timestamp.wrapping_add(signed(&mut record)?);
        if signed(&mut record)? != index {
            return Err(DecodeError("offset of a record"));
        }
        let (_key, _value) = (field(&mut record)?, field(&mut record)?);
        for _ in 0..u64::try_from(signed(&mut record)?).map_err(|_| DecodeError("number of headers"))? {
            let (_key, _value) = (field(&mut record)?, field(&mut record)?);
        }
        record.end("end of a record")?;
        visit(index, timestamp);
    }
    records.end("number of records")
}

/// Returns the offset and the timestamp of the first record from `offset` on whose timestamp is at least `timestamp`.
pub(crate) fn find(
    header: &RecordBatchHeader,
    batch: &[u8],
    offset: i64,
    timestamp: i64,
) -> Result<Option<(i64, i64)>, DecodeError> {
    if header.attributes & APPEND_TIME != 0 {
        return Ok((header.max_timestamp >= timestamp)
            .then_some((header.base_offset.max(offset), header.max_timestamp)));
    }
    let records =
        compression::decompress(compression::codec(header.attributes), &batch[RecordBatchHeader::BYTES..]);
    let mut found = None;
    visit(header, &records.map_err(|_| DecodeError("compressed records"))?, |delta, time| {
        if header.base_offset + delta >= offset && time >= timestamp {
            found.get_or_insert((header.base_offset + delta, time));
        }
    })?;
    Ok(found)
}
