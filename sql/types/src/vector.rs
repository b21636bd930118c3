//! Reads and writes values of the type `vector` of the extension pgvector.
//!
//! A datum has four bytes for each element, encoded so that byte order equals vector order.
//! This format is on disk.

use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::float_text::{parse_float, write_float};
use crate::scan::{check_consumed, take_array, trim_space};
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, MAX_DIMENSIONS};

const SIGN: u32 = 1 << 31;

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::DATA_EXCEPTION, message)
}

/// Builds a vector. It must have 1 to 16,000 elements, and all must be finite.
pub fn from_elements(elements: impl IntoIterator<Item = SqlResult<f32>>) -> SqlResult<Datum> {
    let mut bytes = Vec::new();
    for element in elements {
        // Adding zero turns -0.0 into 0.0, so that equal vectors have equal bytes.
        let element = element? + 0.0;
        if !element.is_finite() {
            let what = if element.is_nan() { "NaN" } else { "infinite value" };
            return Err(invalid(format!("{what} not allowed in vector")));
        } else if bytes.len() as i64 == 4 * MAX_DIMENSIONS {
            let message = format!("vector cannot have more than {MAX_DIMENSIONS} dimensions");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        bytes.extend(
            (if element < 0.0 { !element.to_bits() } else { element.to_bits() | SIGN }).to_be_bytes(),
        );
    }
    if bytes.is_empty() {
        Err(invalid("vector must have at least 1 dimension"))
    } else {
        Ok(Datum::bytes(bytes))
    }
}

/// Returns the elements in the bytes of a datum.
pub fn elements(bytes: &[u8]) -> Vec<f32> {
    let decode = |bits: u32| f32::from_bits(if bits & SIGN == 0 { !bits } else { bits ^ SIGN });
    bytes.as_chunks().0.iter().map(|element| decode(u32::from_be_bytes(*element))).collect()
}

/// Converts an array of numbers. `convert` casts one of them to `real`.
pub(crate) fn from_array(array: &Datum, convert: impl Fn(Datum) -> SqlResult<Datum>) -> SqlResult<Datum> {
    if array.dimensions().len() > 1 {
        return Err(invalid("array must be 1-D"));
    }
    from_elements(array.as_array().into_iter().flatten().map(|element| match convert(element.clone())? {
        Datum::Float(element) => Ok(element as f32),
        _ => Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "array must not contain nulls")),
    }))
}

/// Fails unless a vector has as many elements as its column.
pub(crate) fn check_dimensions(bytes: &[u8], expected: i32) -> SqlResult<()> {
    let found = bytes.len() / 4;
    if found == expected as usize {
        Ok(())
    } else {
        Err(invalid(format!("expected {expected} dimensions, not {found}")))
    }
}

/// Reads a text such as `[1,2.5,3]`.
pub(crate) fn parse(text: &str) -> SqlResult<Datum> {
    let malformed = || SqlError::invalid_text("vector", text);
    let list =
        trim_space(text).strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).ok_or_else(malformed)?;
    let parts = list.split(',').filter(|_| !trim_space(list).is_empty());
    from_elements(parts.map(|part| match parse_float(BaseType::Float8, part) {
        Ok(number) if number.is_finite() && (number as f32).is_infinite() => {
            let message = format!("\"{}\" is out of range for type vector", trim_space(part));
            Err(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, message))
        }
        Ok(number) => Ok(number as f32),
        Err(_) => Err(malformed()),
    }))
}

pub(crate) fn write(bytes: &[u8], out: &mut Vec<u8>) {
    for (place, element) in elements(bytes).into_iter().enumerate() {
        out.push(if place == 0 { b'[' } else { b',' });
        write_float(BaseType::Float4, element.into(), out);
    }
    out.push(b']');
}

/// Reads the number of elements, two unused bytes, and the elements.
pub(crate) fn parse_binary(mut bytes: &[u8]) -> SqlResult<Datum> {
    let [high, low, 0, 0] = take_array(&mut bytes)? else { return Err(invalid("expected unused to be 0")) };
    let count = u16::from_be_bytes([high, low]);
    let vector = from_elements((0..count).map(|_| take_array(&mut bytes).map(f32::from_be_bytes)))?;
    check_consumed(bytes).map(|()| vector)
}

pub(crate) fn write_binary(bytes: &[u8], out: &mut Vec<u8>) {
    out.extend(((bytes.len() / 4) as u16).to_be_bytes());
    out.extend([0, 0]);
    out.extend(elements(bytes).into_iter().flat_map(f32::to_be_bytes));
}
