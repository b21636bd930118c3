//! Reads the fields of a message one by one, without copying them.
//!
//! A decoded list can take fifty times the memory of its encoding. So only the small parts of a request become structs.

use prost::{
    Message,
    encoding::{WireType, decode_key, decode_varint, encode_key, encode_varint},
};
use sql_types::{SqlError, SqlResult, SqlState, count_steps};

/// Maximum size of the fields of a request that become a struct, in bytes.
const MAX_DECODED_BYTES: usize = 2 << 20;
/// Maximum number of the fields of a request, in which each element of a list counts.
const MAX_FIELDS: usize = 100_000;

/// The content of a field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Content<'a> {
    Varint(u64),
    Fixed(u64),
    Bytes(&'a [u8]),
}

pub(crate) fn malformed(problem: impl std::fmt::Display) -> SqlError {
    SqlError::new(SqlState::PROTOCOL_VIOLATION, format!("invalid request: {problem}"))
}

/// Returns the number and the content of each field. After an error, the iterator ends.
pub(crate) fn fields(mut message: &[u8]) -> impl Iterator<Item = SqlResult<(u32, Content<'_>)>> {
    std::iter::from_fn(move || {
        (!message.is_empty()).then(|| take_field(&mut message).inspect_err(|_| message = &[]))
    })
}

fn take_field<'a>(message: &mut &'a [u8]) -> SqlResult<(u32, Content<'a>)> {
    count_steps(2)?;
    let (number, wire_type) = decode_key(message).map_err(malformed)?;
    let content = match wire_type {
        WireType::Varint => decode_varint(message).ok().map(Content::Varint),
        WireType::LengthDelimited => {
            let length = decode_varint(message).ok().and_then(|length| usize::try_from(length).ok());
            length.and_then(|length| message.split_off(..length)).map(Content::Bytes)
        }
        WireType::SixtyFourBit | WireType::ThirtyTwoBit => {
            let bytes = message.split_off(..if wire_type == WireType::SixtyFourBit { 8 } else { 4 });
            bytes.map(|bytes| {
                Content::Fixed(bytes.iter().rev().fold(0, |bits, byte| bits << 8 | u64::from(*byte)))
            })
        }
        WireType::StartGroup | WireType::EndGroup => None,
    };
    Ok((number, content.ok_or_else(|| malformed(format_args!("the field {number} is incomplete")))?))
}

/// Returns the elements of the list of messages or strings with this number.
pub(crate) fn repeated(message: &[u8], number: u32) -> impl Iterator<Item = SqlResult<&[u8]>> {
    fields(message).filter_map(move |field| match field {
        Ok((own, _)) if own != number => None,
        Ok((_, Content::Bytes(bytes))) => Some(Ok(bytes)),
        Ok(_) => Some(Err(malformed(format_args!("the field {number} has the wrong type")))),
        Err(error) => Some(Err(error)),
    })
}

/// Returns the message or the string with this number. It is empty if the field is missing.
pub(crate) fn single(message: &[u8], number: u32) -> SqlResult<&[u8]> {
    repeated(message, number).try_fold(&[][..], |_, found| found)
}

pub(crate) fn text(bytes: &[u8]) -> SqlResult<&str> {
    sql_types::count_bytes(bytes.len())?;
    std::str::from_utf8(bytes).map_err(|_| malformed("a string is not UTF-8"))
}

/// Decodes a request. The fields with the numbers `lazy` may be large, and must not be part of `M`.
pub(crate) fn decode<M: Message + Default>(request: &[u8], lazy: &[u32]) -> SqlResult<M> {
    let mut decoded_bytes = 0;
    for (count, field) in fields(request).enumerate() {
        if let (number, Content::Bytes(bytes)) = field?
            && !lazy.contains(&number)
        {
            decoded_bytes += bytes.len();
        }
        if count >= MAX_FIELDS || decoded_bytes > MAX_DECODED_BYTES {
            return Err(malformed(format_args!(
                "it has more than {MAX_FIELDS} fields, or more than {MAX_DECODED_BYTES} bytes besides its values"
            )));
        }
    }
    M::decode(request).map_err(malformed)
}

/// Appends a field whose content is a string or an encoded message.
pub(crate) fn put_bytes(number: u32, bytes: &[u8], out: &mut Vec<u8>) {
    encode_key(number, WireType::LengthDelimited, out);
    encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::ReadRequest;

    #[test]
    fn a_request_is_refused_before_its_lists_take_memory() {
        let empty_columns = |count| [0x2a, 0].repeat(count);
        assert_eq!(decode::<ReadRequest>(&empty_columns(3), &[]).unwrap().columns.len(), 3);
        assert!(decode::<ReadRequest>(&empty_columns(MAX_FIELDS + 1), &[]).is_err());
        let mut large = Vec::new();
        put_bytes(6, &vec![0; MAX_DECODED_BYTES + 1], &mut large);
        assert!(decode::<ReadRequest>(&large, &[6]).is_ok() && decode::<ReadRequest>(&large, &[]).is_err());
        assert!(decode::<ReadRequest>(&large[..100], &[6]).is_err());
    }
}
