//! Fills the timestamp of a commit into the keys and values that it writes (ADR 58).
//!
//! The transaction writes a placeholder, and names its place. Applying the commit replaces those bytes. Until then, a key with
//! such a field counts as a write of all keys that it may become.

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, key_encoding::after_components};

use crate::formats::entry_parts::{MAX_TIME_US, Span, Write};

const WHAT: &str = "timestamp field";
const FIELD_BYTES: usize = size_of::<u64>();

/// Eight bytes of a written key or value. They become the big-endian sum of `addend` and the commit's timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimestampField {
    /// `false` if the bytes are in the value.
    pub is_in_key: bool,
    /// Position of the first byte.
    pub offset: usize,
    /// The number that stands for the timestamp 0.
    pub addend: u64,
    /// `true` if all bits are inverted, for a key that descends.
    pub is_inverted: bool,
}

/// Pairs of a written key and one of its timestamp fields, in ascending order.
pub(crate) type Fields<'a> = [(&'a [u8], TimestampField)];

impl TimestampField {
    fn bytes(self, timestamp: u64) -> [u8; FIELD_BYTES] {
        let sum = self.addend.wrapping_add(timestamp);
        if self.is_inverted { !sum } else { sum }.to_be_bytes()
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.raw(&[self.is_in_key.into(), self.is_inverted.into()]);
        out.u32(self.offset as u32);
        out.u64(self.addend);
    }

    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<TimestampField, DecodeError> {
        Ok(TimestampField {
            is_in_key: reader.u8(WHAT)? != 0,
            is_inverted: reader.u8(WHAT)? != 0,
            offset: reader.u32(WHAT)? as usize,
            addend: reader.u64(WHAT)?,
        })
    }
}

/// Fails unless the fields ascend, and each is inside the key or the value of one of the ascending `writes`.
pub(crate) fn check_fields(fields: &Fields<'_>, writes: &[Write<'_>]) -> Result<(), DecodeError> {
    let fits = |(key, field): &(&[u8], TimestampField)| {
        let value = writes.binary_search_by_key(key, |(own, _)| own).ok().and_then(|at| writes[at].1);
        value.is_some_and(|value| {
            field.offset + FIELD_BYTES <= if field.is_in_key { key } else { value }.len()
        })
    };
    if fields.is_sorted() && fields.iter().all(fits) { Ok(()) } else { Err(DecodeError(WHAT)) }
}

/// Returns the fields of the write of `key`.
pub(crate) fn fields_of<'f>(fields: &'f Fields<'_>, key: &[u8]) -> impl Iterator<Item = &'f TimestampField> {
    let from = fields.partition_point(|(own, _)| *own < key);
    let count = fields[from..].partition_point(|(own, _)| *own == key);
    fields[from..from + count].iter().map(|(_, field)| field)
}

/// Returns the writes of a commit at `timestamp`, in ascending order of their final keys.
pub(crate) fn filled_writes(
    writes: &[Write<'_>],
    fields: &Fields<'_>,
    timestamp: u64,
) -> Vec<(Bytes, Option<Bytes>)> {
    let fill = |(own, value): &Write<'_>| {
        let mut key = own.to_vec();
        let mut value = value.map(<[u8]>::to_vec);
        for field in fields_of(fields, own) {
            if let Some(bytes) = if field.is_in_key { Some(&mut key) } else { value.as_mut() } {
                bytes[field.offset..][..FIELD_BYTES].copy_from_slice(&field.bytes(timestamp));
            }
        }
        (Bytes::from(key), value.map(Bytes::from))
    };
    let mut filled = Vec::from_iter(writes.iter().map(fill));
    // If a key has become equal to another one, a value comes before a deletion, and stays.
    filled.sort_by(|one, other| (&one.0, one.1.is_none()).cmp(&(&other.0, other.1.is_none())));
    filled.dedup_by(|later, earlier| later.0 == earlier.0);
    filled
}

/// Returns the keys that the keys with fields may become in a commit after the timestamp `after`. The spans ascend, and do
/// not overlap.
pub(crate) fn possible_keys(fields: &Fields<'_>, after: u64) -> Vec<Span<Bytes>> {
    let span = |(key, field): &(&[u8], TimestampField)| {
        let mut ends =
            [after + 1, MAX_TIME_US].map(|time| [&key[..field.offset], &field.bytes(time)].concat());
        ends.sort();
        let [first, last] = ends;
        Span { from: Bytes::from(first), to: after_components(&last).into() }
    };
    let first_fields = fields
        .chunk_by(|one, other| one.0 == other.0)
        .filter_map(|of_key| of_key.iter().find(|(_, field)| field.is_in_key));
    let mut spans = Vec::from_iter(first_fields.map(span));
    spans.sort_by(|one, other| one.from.cmp(&other.from));
    spans.dedup_by(|later, earlier| {
        let overlaps = later.from <= earlier.to;
        if overlaps && later.to > earlier.to {
            earlier.to = later.to.clone();
        }
        overlaps
    });
    spans
}

/// Returns whether two lists of ascending, disjoint spans have a key in common.
pub(crate) fn overlap<K: AsRef<[u8]>>(possible: &[Span<Bytes>], checked: &[Span<K>]) -> bool {
    possible.iter().any(|span| {
        let next = checked.get(checked.partition_point(|other| other.is_before(&span.from)));
        next.is_some_and(|other| other.from.as_ref() < &span.to[..])
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formats::entry_parts::contains;

    const KEY: &[u8] = b"a________z";

    fn field(is_in_key: bool, is_inverted: bool) -> TimestampField {
        TimestampField { is_in_key, offset: 1, addend: 1 << 63, is_inverted }
    }

    #[test]
    fn a_filled_key_is_among_the_possible_keys_unless_its_timestamp_is_too_early() {
        for is_inverted in [false, true] {
            let fields = [(KEY, field(false, false)), (KEY, field(true, is_inverted))];
            let possible = possible_keys(&fields, 100);
            for (timestamp, is_possible) in [(100, false), (101, true), (MAX_TIME_US, true)] {
                let (key, value) = filled_writes(&[(KEY, Some(KEY))], &fields, timestamp).remove(0);
                assert_eq!(value.expect("a value")[1..9], ((1 << 63) + timestamp).to_be_bytes());
                assert_eq!(contains(&possible, &key), is_possible);
                assert_eq!(overlap(&possible, &[Span { from: &key[..], to: &[][..] }]), is_possible);
            }
        }
    }

    #[test]
    fn a_field_must_be_inside_a_written_value() {
        let fields = [(KEY, field(false, false))];
        assert!(check_fields(&fields, &[(KEY, Some(&[0; 9]))]).is_ok());
        for write in [(KEY, Some(&[0; 8][..])), (KEY, None), (b"other", Some(KEY))] {
            assert!(check_fields(&fields, &[write]).is_err());
        }
    }
}
