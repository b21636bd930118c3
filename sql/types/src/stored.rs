//! Encodes values exactly, for the rows of tables. This format is on disk.
//!
//! A value is a tag and a body. The upper four bits of the tag give the size of the body, so a reader can
//! skip a value without decoding it.

use std::sync::Arc;

use core_types::{DecodeError, Decoder, put_varint};
use num_bigint::BigInt;

use crate::calendar::Interval;
use crate::datum::Datum;
use crate::datum::array::{Dimension, SqlArray, check_dimension_count};
use crate::datum::padding::write_padded;
use crate::datum::range::SqlRange;
use crate::datum::record::{RecordField, SqlRecord};
use crate::error::{SqlError, SqlResult};
use crate::json::{Jsonb, MAX_JSON_DEPTH};
use crate::key::{timestamp_bits, timestamp_of_bits};
use crate::modifier::string_value;
use crate::numeric::Numeric;
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, SqlType};

// Tags without a body.
const NULL: u8 = 0x00;
const FALSE: u8 = 0x01;
const TRUE: u8 = 0x02;
const NOT_A_NUMBER: u8 = 0x03;
const INFINITY: u8 = 0x04;
const NEGATIVE_INFINITY: u8 = 0x05;
// Tags before one varint.
const INT: u8 = 0x10;
const DATE: u8 = 0x11;
const TIME: u8 = 0x12;
// Tags before two and three varints.
const SMALL_NUMERIC: u8 = 0x20;
const PRECISE_TIMESTAMP: u8 = 0x21;
const INTERVAL: u8 = 0x30;
// Tags before 8 and 16 bytes.
const FLOAT: u8 = 0x40;
const TIMESTAMP: u8 = 0x41;
const UUID: u8 = 0x50;
// Tags before a length and that many bytes.
const TEXT: u8 = 0x60;
const BYTES: u8 = 0x61;
const LARGE_NUMERIC: u8 = 0x62;
const JSONB: u8 = 0x63;
const ARRAY: u8 = 0x64;
const VECTOR: u8 = 0x65;
const ENUM: u8 = 0x66;
const SHIFTED_NUMERIC: u8 = 0x67;
const BOUNDED_ARRAY: u8 = 0x68;
const RECORD: u8 = 0x69;
const RANGE: u8 = 0x6a;
const CASELESS: u8 = 0x6b;
const PADDED: u8 = 0x6c;
// Tags that occur only within a JSON document, before a number of items. Its scalars use the tags above.
const JSON_ARRAY: u8 = 0x70;
const JSON_OBJECT: u8 = 0x71;

/// Exceeds the nesting of arrays and rows that the size of a value allows.
const MAX_DEPTH: usize = 32;

const WHAT: &str = "stored value";
const MALFORMED: DecodeError = DecodeError(WHAT);

pub fn write_stored(datum: &Datum, out: &mut Vec<u8>) {
    match datum {
        Datum::Null => out.push(NULL),
        Datum::Bool(value) => out.push(if *value { TRUE } else { FALSE }),
        Datum::Int(integer) => write_integers(INT, &[*integer], out),
        Datum::Float(float) => {
            out.push(FLOAT);
            out.extend(float.to_be_bytes());
        }
        Datum::Numeric(number) => write_numeric(number, out),
        Datum::Text(text) => write_bytes(TEXT, text.as_bytes(), out),
        Datum::Padded(text, spaces) => {
            let mut body = Vec::new();
            write_padded(text, *spaces, &mut body);
            write_bytes(PADDED, &body, out);
        }
        Datum::Caseless(text) => write_bytes(CASELESS, text.as_bytes(), out),
        Datum::Range(range) => {
            let (flags, values) = range.encode();
            let mut body = vec![flags];
            values.for_each(|value| write_stored(value, &mut body));
            write_bytes(RANGE, &body, out);
        }
        Datum::Bytes(bytes) => write_bytes(BYTES, bytes, out),
        Datum::Date(date) => write_integers(DATE, &[(*date).into()], out),
        Datum::Time(time) => write_integers(TIME, &[*time], out),
        Datum::Timestamp(micros) => {
            out.push(TIMESTAMP);
            out.extend(timestamp_bits(*micros).to_be_bytes());
        }
        Datum::PreciseTimestamp(micros, nanos) => {
            write_integers(PRECISE_TIMESTAMP, &[*micros, (*nanos).into()], out)
        }
        Datum::Interval(Interval { months, days, micros }) => {
            write_integers(INTERVAL, &[(*months).into(), (*days).into(), *micros], out);
        }
        Datum::Uuid(uuid) => {
            out.push(UUID);
            out.extend_from_slice(uuid);
        }
        Datum::Jsonb(tree) => {
            let mut body = Vec::new();
            write_jsonb(tree, &mut body);
            write_bytes(JSONB, &body, out);
        }
        Datum::Enum(value) => {
            write_bytes(ENUM, &[&value.rank.to_be_bytes(), value.label.as_bytes()].concat(), out);
        }
        Datum::Array(elements) => {
            let mut body = Vec::new();
            let tag = match elements.dimensions() {
                [] | [Dimension { lower: 1, .. }] => ARRAY,
                [Dimension { lower: 0, .. }] => VECTOR,
                dimensions => {
                    body.push(dimensions.len() as u8);
                    for dimension in dimensions {
                        write_signed(dimension.lower.into(), &mut body);
                        write_signed(dimension.length as i64, &mut body);
                    }
                    BOUNDED_ARRAY
                }
            };
            elements.iter().for_each(|element| write_stored(element, &mut body));
            write_bytes(tag, &body, out);
        }
        Datum::Record(record) => {
            let mut body = Vec::new();
            for (field, value) in record.fields().iter().zip(record.values()) {
                put_varint(&mut body, field.name.len() as u64);
                body.extend_from_slice(field.name.as_bytes());
                write_signed(field.sql_type.oid().into(), &mut body);
                write_signed(field.modifier.into(), &mut body);
                write_stored(value, &mut body);
            }
            write_bytes(RECORD, &body, out);
        }
    }
}

/// Writes a varint in zigzag encoding, which keeps small negative numbers short.
fn write_signed(integer: i64, out: &mut Vec<u8>) {
    put_varint(out, (integer << 1 ^ integer >> 63).cast_unsigned());
}

fn write_integers(tag: u8, integers: &[i64], out: &mut Vec<u8>) {
    out.push(tag);
    integers.iter().for_each(|integer| write_signed(*integer, out));
}

fn write_bytes(tag: u8, bytes: &[u8], out: &mut Vec<u8>) {
    out.push(tag);
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

fn write_numeric(number: &Numeric, out: &mut Vec<u8>) {
    match number.small_coefficient() {
        Some(coefficient) => write_integers(SMALL_NUMERIC, &[number.scale().into(), coefficient], out),
        None if number.is_finite() => {
            let (coefficient, scale) = number.parts();
            let coefficient = coefficient.to_signed_bytes_be();
            match u16::try_from(scale) {
                Ok(scale) => write_bytes(LARGE_NUMERIC, &[&scale.to_be_bytes(), &*coefficient].concat(), out),
                Err(_) => write_bytes(SHIFTED_NUMERIC, &[&scale.to_be_bytes(), &*coefficient].concat(), out),
            }
        }
        None if number.is_nan() => out.push(NOT_A_NUMBER),
        None => out.push(if number.is_negative() { NEGATIVE_INFINITY } else { INFINITY }),
    }
}

fn write_jsonb(tree: &Jsonb, out: &mut Vec<u8>) {
    match tree {
        Jsonb::Null => out.push(NULL),
        Jsonb::String(text) => write_bytes(TEXT, text.as_bytes(), out),
        Jsonb::Number(number) => write_numeric(number, out),
        Jsonb::Bool(value) => out.push(if *value { TRUE } else { FALSE }),
        Jsonb::Array(elements) => {
            out.push(JSON_ARRAY);
            put_varint(out, elements.len() as u64);
            elements.iter().for_each(|element| write_jsonb(element, out));
        }
        Jsonb::Object(members) => {
            out.push(JSON_OBJECT);
            put_varint(out, members.len() as u64);
            for (key, value) in members.iter() {
                put_varint(out, key.len() as u64);
                out.extend_from_slice(key.as_bytes());
                write_jsonb(value, out);
            }
        }
    }
}

/// Reads a value, and moves the slice past it.
#[inline]
pub fn read_stored(bytes: &mut &[u8]) -> SqlResult<Datum> {
    advance(bytes, |decoder| read_datum(decoder, 0))
}

/// Moves the slice past a value.
#[inline]
pub fn skip_stored(bytes: &mut &[u8]) -> SqlResult<()> {
    advance(bytes, |decoder| match decoder.u8(WHAT)? >> 4 {
        varints @ 0..=3 => (0..varints).try_for_each(|_| decoder.varint(WHAT).map(drop)),
        4 => decoder.take(8, WHAT).map(drop),
        5 => decoder.take(16, WHAT).map(drop),
        6 => decoder.bytes(WHAT).map(drop),
        _ => Err(MALFORMED),
    })
}

#[inline]
fn advance<T>(
    bytes: &mut &[u8],
    read: impl FnOnce(&mut Decoder<'_>) -> Result<T, DecodeError>,
) -> SqlResult<T> {
    let mut decoder = Decoder::new(bytes);
    let result = read(&mut decoder).map_err(damaged)?;
    *bytes = decoder.rest();
    Ok(result)
}

#[cold]
fn damaged(error: DecodeError) -> SqlError {
    SqlError::new(SqlState::DATA_CORRUPTED, error.to_string())
}

fn read_datum(decoder: &mut Decoder<'_>, depth: usize) -> Result<Datum, DecodeError> {
    Ok(match decoder.u8(WHAT)? {
        NULL => Datum::Null,
        tag @ (FALSE | TRUE) => Datum::Bool(tag == TRUE),
        INT => Datum::Int(read_integer(decoder)?),
        DATE => Datum::Date(read_integer(decoder)?),
        TIME => Datum::Time(read_integer(decoder)?),
        TIMESTAMP => Datum::Timestamp(timestamp_of_bits(read_array(decoder)?)),
        PRECISE_TIMESTAMP => Datum::timestamp(read_integer(decoder)?, read_integer(decoder)?),
        INTERVAL => {
            let (months, days) = (read_integer(decoder)?, read_integer(decoder)?);
            Datum::Interval(Interval { months, days, micros: read_integer(decoder)? })
        }
        FLOAT => Datum::Float(f64::from_be_bytes(read_array(decoder)?)),
        UUID => Datum::Uuid(read_array(decoder)?),
        TEXT => Datum::text(decoder.str(WHAT)?),
        BYTES => Datum::bytes(decoder.bytes(WHAT)?),
        JSONB => Datum::Jsonb(Arc::new(read_jsonb(&mut Decoder::new(decoder.bytes(WHAT)?), 0)?)),
        ENUM => {
            let (rank, label) = decoder.bytes(WHAT)?.split_first_chunk().ok_or(MALFORMED)?;
            Datum::enum_value(i64::from_be_bytes(*rank), str::from_utf8(label).map_err(|_| MALFORMED)?)
        }
        tag @ (ARRAY | VECTOR | BOUNDED_ARRAY) if depth < MAX_DEPTH => {
            read_sql_array(tag, Decoder::new(decoder.bytes(WHAT)?), depth + 1)?
        }
        PADDED => string_value(BaseType::Bpchar, decoder.str(WHAT)?),
        CASELESS => Datum::Caseless(decoder.str(WHAT)?.into()),
        RANGE if depth < MAX_DEPTH => {
            let mut body = Decoder::new(decoder.bytes(WHAT)?);
            let bounds = SqlRange::decode(body.u8(WHAT)?, || read_datum(&mut body, depth + 1))?;
            bounds.map_or(SqlRange::EMPTY, SqlRange::between).into()
        }
        RECORD if depth < MAX_DEPTH => read_record(Decoder::new(decoder.bytes(WHAT)?), depth + 1)?,
        tag => Datum::Numeric(read_numeric(tag, decoder)?),
    })
}

fn read_sql_array(tag: u8, mut body: Decoder<'_>, depth: usize) -> Result<Datum, DecodeError> {
    let (mut dimensions, mut elements) = (Vec::new(), Vec::new());
    let count = if tag == BOUNDED_ARRAY { body.u8(WHAT)? } else { 0 };
    check_dimension_count(count.into()).map_err(|_| MALFORMED)?;
    for _ in 0..count {
        dimensions.push(Dimension { lower: read_integer(&mut body)?, length: read_integer(&mut body)? });
    }
    while !body.is_empty() {
        elements.push(read_datum(&mut body, depth)?);
    }
    match tag {
        ARRAY => Ok(Datum::array(elements)),
        VECTOR => Ok(Datum::vector(elements)),
        _ => SqlArray::new(&dimensions, elements).map(Datum::Array).map_err(|_| MALFORMED),
    }
}

fn read_record(mut body: Decoder<'_>, depth: usize) -> Result<Datum, DecodeError> {
    let (mut fields, mut values) = (Vec::new(), Vec::new());
    while !body.is_empty() {
        let name = body.str(WHAT)?.to_owned();
        let sql_type = SqlType::try_from(read_integer::<u32>(&mut body)?).map_err(|_| MALFORMED)?;
        fields.push(RecordField { name, sql_type, modifier: read_integer(&mut body)?, collation: None });
        values.push(read_datum(&mut body, depth)?);
    }
    SqlRecord::new(fields.into(), values).map(Datum::from).map_err(|_| MALFORMED)
}

fn read_integer<T: TryFrom<i64>>(decoder: &mut Decoder<'_>) -> Result<T, DecodeError> {
    let bits = decoder.varint(WHAT)?;
    T::try_from((bits >> 1).cast_signed() ^ -(bits & 1).cast_signed()).map_err(|_| MALFORMED)
}

fn read_array<const N: usize>(decoder: &mut Decoder<'_>) -> Result<[u8; N], DecodeError> {
    decoder.take(N, WHAT)?.try_into().map_err(|_| MALFORMED)
}

fn read_numeric(tag: u8, decoder: &mut Decoder<'_>) -> Result<Numeric, DecodeError> {
    match tag {
        NOT_A_NUMBER => Ok(Numeric::NAN),
        INFINITY => Ok(Numeric::INFINITY),
        NEGATIVE_INFINITY => Ok(Numeric::NEGATIVE_INFINITY),
        SMALL_NUMERIC => {
            let scale = read_integer(decoder)?;
            Ok(Numeric::from_scaled(read_integer(decoder)?, scale))
        }
        SHIFTED_NUMERIC => {
            let (scale, coefficient) = decoder.bytes(WHAT)?.split_first_chunk().ok_or(MALFORMED)?;
            let coefficient = BigInt::from_signed_bytes_be(coefficient);
            Numeric::from_parts(coefficient, i32::from_be_bytes(*scale)).map_err(|_| MALFORMED)
        }
        LARGE_NUMERIC => {
            let (scale, coefficient) = decoder.bytes(WHAT)?.split_first_chunk().ok_or(MALFORMED)?;
            let coefficient = BigInt::from_signed_bytes_be(coefficient);
            Numeric::from_parts(coefficient, u16::from_be_bytes(*scale).into()).map_err(|_| MALFORMED)
        }
        _ => Err(MALFORMED),
    }
}

fn read_jsonb(decoder: &mut Decoder<'_>, depth: usize) -> Result<Jsonb, DecodeError> {
    Ok(match decoder.u8(WHAT)? {
        NULL => Jsonb::Null,
        tag @ (FALSE | TRUE) => Jsonb::Bool(tag == TRUE),
        TEXT => Jsonb::String(decoder.str(WHAT)?.into()),
        JSON_ARRAY if depth < MAX_JSON_DEPTH => {
            let mut elements = Vec::new();
            for _ in 0..decoder.varint(WHAT)? {
                elements.push(read_jsonb(decoder, depth + 1)?);
            }
            Jsonb::array(elements)
        }
        JSON_OBJECT if depth < MAX_JSON_DEPTH => {
            let mut members = Vec::new();
            for _ in 0..decoder.varint(WHAT)? {
                members.push((decoder.str(WHAT)?.into(), read_jsonb(decoder, depth + 1)?));
            }
            Jsonb::object(members)
        }
        tag => Jsonb::Number(read_numeric(tag, decoder)?),
    })
}
