//! Reads, writes and filters the records of a batch.
//!
//! ```text
//! record = length | attributes u8 | timestamp delta | offset delta | key | value | count | (key | value)...
//! ```
//! Numbers are signed varints. A key or value is a length and bytes; the length -1 stands for null.

use std::borrow::Cow;

use core_types::{DecodeError, Decoder, Encoder};

use crate::{RecordBatchHeader, compression};

/// A record in a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordView<'a> {
    /// Offset in the partition.
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The key, unless it is null.
    pub key: Option<&'a [u8]>,
    /// The value, unless it is null. A record with a key and without a value is a *tombstone*.
    pub value: Option<&'a [u8]>,
    /// The whole record as it is encoded, without its length.
    encoded: &'a [u8],
    /// The end of `encoded`, after the number of headers.
    headers: &'a [u8],
}

impl<'a> RecordView<'a> {
    /// Returns the name and the value of each header.
    pub fn headers(&self) -> impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> {
        let mut reader = Decoder::new(self.headers);
        std::iter::from_fn(move || Some((field(&mut reader).ok()??, field(&mut reader).ok()?)))
    }
}

/// What [`filter`] leaves of a batch.
#[derive(Debug, PartialEq, Eq)]
pub enum Filtered {
    /// All records remain.
    Unchanged,
    /// Some records remain, in this batch. They keep their offsets.
    Changed(Vec<u8>),
    /// No record remains.
    Removed,
}

fn signed(reader: &mut Decoder<'_>) -> Result<i64, DecodeError> {
    let zigzag = reader.varint("number in a record")?;
    Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
}

/// Reads a length, a count or an offset delta. Java's clients fail if such a number takes more than five bytes.
fn short_signed(reader: &mut Decoder<'_>) -> Result<i64, DecodeError> {
    let (before, number) = (reader.rest().len(), signed(reader)?);
    if before - reader.rest().len() > 5 { Err(DecodeError("number in a record")) } else { Ok(number) }
}

fn field<'a>(reader: &mut Decoder<'a>) -> Result<Option<&'a [u8]>, DecodeError> {
    match short_signed(reader)? {
        -1 => Ok(None),
        length => reader.take(usize::try_from(length).unwrap_or(usize::MAX), "length in a record").map(Some),
    }
}

fn put_signed(out: &mut Encoder, number: i64) {
    out.varint(((number << 1) ^ (number >> 63)) as u64);
}

fn put_field(out: &mut Encoder, field: Option<&[u8]>) {
    put_signed(out, field.map_or(-1, |field| field.len() as i64));
    out.raw(field.unwrap_or_default());
}

/// The name and the value of a header of a record.
pub type Header<'a> = (&'a str, Option<&'a [u8]>);

/// Appends the part of a record that does not depend on its batch: the key, the value and the headers.
pub fn put_content(out: &mut Encoder, key: Option<&[u8]>, value: Option<&[u8]>, headers: &[Header<'_>]) {
    [key, value].into_iter().for_each(|field| put_field(out, field));
    put_signed(out, headers.len() as i64);
    for (name, value) in headers {
        [Some(name.as_bytes()), *value].into_iter().for_each(|field| put_field(out, field));
    }
}

/// Appends a record with the `content` from [`put_content`]. The deltas are relative to the header of its batch.
pub fn put(out: &mut Encoder, offset_delta: i64, timestamp_delta: i64, content: &[u8]) {
    let mut start = Encoder::new();
    start.u8(0);
    put_signed(&mut start, timestamp_delta);
    put_signed(&mut start, offset_delta);
    put_signed(out, (start.len() + content.len()) as i64);
    out.raw(&start.into_vec());
    out.raw(content);
}

/// Returns the size of a batch whose only record has a content of `content_bytes`.
pub fn single_batch_bytes(content_bytes: usize) -> usize {
    // The attributes and both deltas take one byte each.
    let (mut length, record_bytes) = (Encoder::new(), 3 + content_bytes);
    put_signed(&mut length, record_bytes as i64);
    RecordBatchHeader::BYTES + length.len() + record_bytes
}

/// Returns a record without headers, which has the base timestamp of its batch.
pub fn encode(offset_delta: i64, key: Option<&[u8]>, value: Option<&[u8]>) -> Vec<u8> {
    let (mut content, mut out) = (Encoder::new(), Encoder::new());
    put_content(&mut content, key, value, &[]);
    put(&mut out, offset_delta, 0, &content.into_vec());
    out.into_vec()
}

/// Returns the uncompressed records of a whole batch.
pub fn open<'a>(header: &RecordBatchHeader, batch: &'a [u8]) -> Result<Cow<'a, [u8]>, DecodeError> {
    let (codec, body) = (compression::codec(header.attributes), &batch[RecordBatchHeader::BYTES..]);
    if codec == compression::NONE {
        return Ok(Cow::Borrowed(body));
    }
    let mut records = Vec::new();
    compression::decompress(codec, body, compression::MAX_BYTES, &mut records)
        .map_err(|_| DecodeError("compressed records, which may have 64 MiB"))?;
    Ok(Cow::Owned(records))
}

/// Calls `visit` with each of the uncompressed `records` of a batch.
///
/// # Errors
/// Unless the records are valid, have the number that the header announces, and have rising offsets within the batch.
pub fn visit<'a>(
    header: &RecordBatchHeader,
    records: &'a [u8],
    mut visit: impl FnMut(RecordView<'a>),
) -> Result<(), DecodeError> {
    let (mut records, mut next_delta) = (Decoder::new(records), 0);
    for _ in 0..header.records {
        let encoded = field(&mut records)?.unwrap_or_default();
        let mut record = Decoder::new(encoded);
        record.u8("attributes of a record")?;
        let own_timestamp = header.base_timestamp.wrapping_add(signed(&mut record)?);
        let delta = short_signed(&mut record)?;
        if !(next_delta..=header.last_offset_delta.into()).contains(&delta) {
            return Err(DecodeError("offset of a record"));
        }
        next_delta = delta + 1;
        let (key, value) = (field(&mut record)?, field(&mut record)?);
        let count =
            u64::try_from(short_signed(&mut record)?).map_err(|_| DecodeError("number of headers"))?;
        let headers = record.rest();
        for _ in 0..count {
            field(&mut record)?.ok_or(DecodeError("key of a header"))?;
            field(&mut record)?;
        }
        record.end("end of a record")?;
        let has_append_time = header.attributes & RecordBatchHeader::APPEND_TIME != 0;
        let timestamp = if has_append_time { header.max_timestamp } else { own_timestamp };
        let offset = header.base_offset.wrapping_add(delta);
        visit(RecordView { offset, timestamp, key, value, encoded, headers });
    }
    records.end("number of records")
}

/// Returns the offset and the timestamp of the first of the uncompressed `records` from `offset` on whose timestamp is
/// at least `timestamp`.
pub fn find(
    header: &RecordBatchHeader,
    records: &[u8],
    offset: i64,
    timestamp: i64,
) -> Result<Option<(i64, i64)>, DecodeError> {
    let mut found = None;
    visit(header, records, |record| {
        if record.offset >= offset && record.timestamp >= timestamp {
            found.get_or_insert((record.offset, record.timestamp));
        }
    })?;
    Ok(found)
}

/// Removes those of the uncompressed `records` for which `keeps` is false. The batch keeps its codec and its range of
/// offsets.
pub fn filter(
    header: &RecordBatchHeader,
    records: &[u8],
    mut keeps: impl FnMut(&RecordView<'_>) -> bool,
) -> Result<Filtered, DecodeError> {
    let (mut kept, mut changed) =
        (Encoder::new(), RecordBatchHeader { records: 0, max_timestamp: i64::MIN, ..*header });
    visit(header, records, |record| {
        if keeps(&record) {
            put_field(&mut kept, Some(record.encoded));
            changed.records += 1;
            changed.max_timestamp = changed.max_timestamp.max(record.timestamp);
        }
    })?;
    if changed.records == 0 {
        return Ok(Filtered::Removed);
    }
    if changed.records == header.records {
        return Ok(Filtered::Unchanged);
    }
    let body = compression::compress(compression::codec(header.attributes), &kept.into_vec());
    Ok(Filtered::Changed(changed.encode(&body.map_err(|_| DecodeError("codec"))?)))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn filtered_records_keep_their_offsets_and_their_codec() {
        let records: Vec<u8> = (0..3).flat_map(|delta| encode(delta, Some(&[delta as u8]), None)).collect();
        for codec in 0..=compression::ZSTD {
            let header = RecordBatchHeader {
                base_offset: 10,
                attributes: codec,
                last_offset_delta: 2,
                records: 3,
                ..Default::default()
            };
            assert_eq!(filter(&header, &records, |_| true), Ok(Filtered::Unchanged));
            assert_eq!(filter(&header, &records, |_| false), Ok(Filtered::Removed));
            let Ok(Filtered::Changed(batch)) = filter(&header, &records, |record| record.key == Some(&[1]))
            else {
                panic!("one record should remain")
            };
            let header = RecordBatchHeader::parse(&batch).unwrap();
            assert_eq!((header.attributes, header.records, header.end_offset()), (codec, 1, 13));
            assert_eq!(header.checksum, RecordBatchHeader::checksum_of(&batch));
            let kept = open(&header, &batch).unwrap();
            assert_eq!(
                (find(&header, &kept, 0, 0), find(&header, &kept, 12, 0)),
                (Ok(Some((11, 0))), Ok(None))
            );
        }
    }
}
