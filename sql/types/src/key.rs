//! Encodes values as parts of keys, whose bytes have the order of the values. This format is on disk.
//!
//! A key begins with the rank of its datum's variant, so its first byte is never 0x00 or 0xff.

use core_types::key_encoding::{invert, put_escaped, take_escaped};

use crate::datum::array::{Dimension, SqlArray};
use crate::datum::range::BoundPlace;
use crate::datum::{Datum, folded, rank};
use crate::error::{SqlError, SqlResult};
use crate::json::Jsonb;
use crate::numeric::Numeric;
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, SqlType};

/// The first byte of the integer zero. Other integers add or subtract their number of bytes.
const ZERO: u8 = 0x20;
/// Ends a list of elements or digits, and sorts before all of them.
const END: u8 = 0;

/// Appends bytes that are equal for equal values, and that are no prefix of another value's bytes.
pub fn write_key(datum: &Datum, out: &mut Vec<u8>) {
    if !matches!(datum, Datum::Int(_)) {
        out.push(datum.rank());
    }
    match datum {
        Datum::Null => {}
        Datum::Bool(value) => out.push((*value).into()),
        Datum::Int(integer) | Datum::Time(integer) => write_integer(*integer, out),
        Datum::Timestamp(micros) => {
            out.extend(timestamp_bits(*micros).to_be_bytes());
            write_integer(0, out);
        }
        Datum::PreciseTimestamp(micros, nanos) => {
            out.extend(timestamp_bits(*micros).to_be_bytes());
            write_integer((*nanos).into(), out);
        }
        Datum::Enum(value) => write_integer(value.rank, out),
        Datum::Float(float) => out.extend(ordered_bits(*float).to_be_bytes()),
        Datum::Numeric(number) => write_numeric(number, out),
        Datum::Text(text) | Datum::Padded(text, _) => put_escaped(out, text.as_bytes()),
        Datum::Caseless(text) => put_escaped(out, String::from_iter(folded(text)).as_bytes()),
        Datum::Range(range) => match range.places() {
            Some(places) => places.into_iter().for_each(|place| write_place(place, out)),
            None => out.push(END),
        },
        Datum::Bytes(bytes) => put_escaped(out, bytes),
        Datum::Date(date) => write_integer((*date).into(), out),
        Datum::Interval(interval) => out.extend((interval.total_micros() ^ i128::MIN).to_be_bytes()),
        Datum::Uuid(uuid) => out.extend_from_slice(uuid),
        Datum::Jsonb(tree) if tree.is_empty_array() => out.push(END),
        Datum::Jsonb(tree) => write_jsonb(tree, out),
        Datum::Array(elements) => {
            elements.iter().for_each(|element| write_key(element, out));
            out.push(END);
            write_shape(elements, out);
        }
        Datum::Record(record) => {
            record.values().iter().for_each(|value| write_key(value, out));
            out.push(END);
        }
    }
}

/// Returns the number whose eight big-endian bytes stand for a timestamp, in keys and in rows. The size is fixed, so that a
/// commit can fill in its own timestamp.
pub fn timestamp_bits(micros: i64) -> u64 {
    (micros ^ i64::MIN).cast_unsigned()
}

pub(crate) fn timestamp_of_bits(bytes: [u8; 8]) -> i64 {
    i64::from_be_bytes(bytes) ^ i64::MIN
}

fn write_place(place: BoundPlace<'_>, out: &mut Vec<u8>) {
    match place {
        BoundPlace::BeforeAll => out.push(1),
        BoundPlace::Near(value, side) => {
            write_key(value, out);
            out.push((side + 1).cast_unsigned());
        }
        BoundPlace::AfterAll => out.push(rank::NULL),
    }
}

/// Orders arrays with equal elements. The usual array, with one dimension that begins at 1, needs only one byte.
fn write_shape(array: &SqlArray, out: &mut Vec<u8>) {
    match array.dimensions() {
        [] | [Dimension { lower: 1, .. }] => out.push(1),
        [Dimension { lower, .. }] => {
            out.push(if *lower < 1 { 0 } else { 2 });
            write_integer((*lower).into(), out);
        }
        _ => array.shape().for_each(|number| write_integer(number, out)),
    }
}

/// Writes only the bytes that differ from the sign, after a byte that orders signs and lengths.
fn write_integer(integer: i64, out: &mut Vec<u8>) {
    let sign_bits = if integer < 0 { integer.leading_ones() } else { integer.leading_zeros() };
    let length = 8 - (sign_bits / 8) as u8;
    out.push(if integer < 0 { ZERO - 1 - length } else { ZERO + length });
    out.extend_from_slice(&integer.to_be_bytes()[usize::from(8 - length)..]);
}

/// Returns whether [`read_key`] can restore the values of this type. The keys of other types leave out details, such as the
/// scale of a number.
pub fn is_key_readable(sql_type: SqlType) -> bool {
    use BaseType::*;
    let is_scalar = matches!(
        sql_type.base,
        Bool | Int2 | Int4 | Int8 | Oid | Date | Time | Timestamp | TimestampTz | Uuid
    );
    !sql_type.is_array && (is_scalar || matches!(sql_type.base, Text | Varchar | Bpchar | Name | Bytea))
}

/// Reads a value that [`write_key`] has written, and moves the slice past it. Its type must be [readable](is_key_readable).
pub fn read_key(key: &mut &[u8]) -> SqlResult<Datum> {
    read_value(key).ok_or_else(|| SqlError::new(SqlState::DATA_CORRUPTED, "a stored key is damaged"))
}

fn read_value(key: &mut &[u8]) -> Option<Datum> {
    if (ZERO - 9..=ZERO + 8).contains(key.first()?) {
        return read_integer(key).map(Datum::Int);
    }
    let rank = *key.split_off_first()?;
    let mut escaped = || {
        let bytes;
        (bytes, *key) = take_escaped(key).ok()?;
        Some(bytes)
    };
    Some(match rank {
        rank::NULL => Datum::Null,
        rank::TEXT => String::from_utf8(escaped()?).ok()?.into(),
        rank::BYTES => Datum::bytes(escaped()?),
        rank::BOOL => Datum::Bool(*key.split_off_first()? != 0),
        rank::DATE => Datum::Date(read_integer(key)?.try_into().ok()?),
        rank::TIME => Datum::Time(read_integer(key)?),
        rank::TIMESTAMP => {
            let micros = timestamp_of_bits(key.split_off(..8)?.try_into().ok()?);
            Datum::timestamp(micros, read_integer(key)?.try_into().ok()?)
        }
        rank::UUID => Datum::Uuid(key.split_off(..16)?.try_into().ok()?),
        _ => return None,
    })
}

fn read_integer(key: &mut &[u8]) -> Option<i64> {
    let first = *key.split_off_first()?;
    let (sign, length) = if first < ZERO { (-1, ZERO - 1 - first) } else { (0, first - ZERO) };
    Some(
        key.split_off(..usize::from(length))?
            .iter()
            .fold(sign, |number, byte| number << 8 | i64::from(*byte)),
    )
}

fn ordered_bits(float: f64) -> u64 {
    match float {
        _ if float.is_nan() => u64::MAX,
        _ if float < 0.0 => !float.to_bits(),
        // Minus zero has this bit already, so both zeros get the same key.
        _ => float.to_bits() | 1 << 63,
    }
}

/// Writes the kind of number, the position of the first digit, and pairs of digits without trailing zeros.
fn write_numeric(number: &Numeric, out: &mut Vec<u8>) {
    out.push((number.rank() + 2) as u8);
    if !number.is_finite() || number.is_zero() {
        return;
    }
    let (start, digits) = (out.len(), number.digits());
    write_integer(digits.len() as i64 - i64::from(number.scale()), out);
    for pair in digits.trim_end_matches('0').as_bytes().chunks(2) {
        out.push(1 + 10 * (pair[0] - b'0') + pair.get(1).map_or(0, |second| second - b'0'));
    }
    out.push(END);
    if number.is_negative() {
        invert(out, start);
    }
}

fn write_jsonb(tree: &Jsonb, out: &mut Vec<u8>) {
    out.push(1 + tree.rank());
    match tree {
        Jsonb::Null => {}
        Jsonb::String(text) => put_escaped(out, text.as_bytes()),
        Jsonb::Number(number) => write_numeric(number, out),
        Jsonb::Bool(value) => out.push((*value).into()),
        Jsonb::Array(elements) => {
            write_integer(elements.len() as i64, out);
            elements.iter().for_each(|element| write_jsonb(element, out));
        }
        Jsonb::Object(members) => {
            write_integer(members.len() as i64, out);
            for (key, value) in members.iter() {
                put_escaped(out, key.as_bytes());
                write_jsonb(value, out);
            }
        }
    }
}
