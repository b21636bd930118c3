//! Values of the types `bit` and `bit varying`. A datum holds them as a text of the digits 0 and 1, which has their order.

use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::scan::take_array;
use crate::sql_state::SqlState;
use crate::sql_type::BaseType;
use crate::supervision::check_value_size;

/// Reads binary digits, which may follow a `b`, or hexadecimal digits after an `x`.
pub(crate) fn parse(text: &str) -> SqlResult<Datum> {
    let (digits, bits, kind) = match text.strip_prefix(['x', 'X']) {
        Some(digits) => (digits, 4, "hexadecimal"),
        None => (text.strip_prefix(['b', 'B']).unwrap_or(text), 1, "binary"),
    };
    check_value_size(digits.len() * bits)?;
    let mut string = String::new();
    for digit in digits.chars() {
        let value = digit.to_digit(1 << bits).ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_TEXT_REPRESENTATION,
                format!("\"{digit}\" is not a valid {kind} digit"),
            )
        })?;
        string.extend(lowest_bits(value.into(), bits));
    }
    Ok(string.into())
}

/// Lists the digits of the lowest bits of an integer. Bits beyond the 64th repeat the sign.
pub fn lowest_bits(integer: i64, count: usize) -> impl Iterator<Item = char> {
    (0..count).rev().map(move |place| if integer >> place.min(63) & 1 == 1 { '1' } else { '0' })
}

/// Reads the bits as an unsigned number, of which only the lowest 64 bits remain.
pub(crate) fn to_integer(digits: &[u8]) -> i64 {
    digits.iter().fold(0, |number, digit| number << 1 | i64::from(digit & 1))
}

pub(crate) fn parse_binary(mut bytes: &[u8]) -> SqlResult<Datum> {
    let length = u32::from_be_bytes(take_array(&mut bytes)?) as usize;
    if length.div_ceil(8) != bytes.len() {
        return Err(SqlError::new(
            SqlState::INVALID_BINARY_REPRESENTATION,
            "invalid length in external bit string",
        ));
    }
    check_value_size(length)?;
    Ok(String::from_iter(bytes.iter().flat_map(|byte| lowest_bits((*byte).into(), 8)).take(length)).into())
}

pub(crate) fn write_binary(digits: &str, out: &mut Vec<u8>) {
    out.extend((digits.len() as u32).to_be_bytes());
    out.extend(digits.as_bytes().chunks(8).map(|byte| (to_integer(byte) << (8 - byte.len())) as u8));
}

/// Gives bits the length of their type. Only an explicit cast cuts them off or appends zeros.
pub(crate) fn fit(digits: &str, base: BaseType, length: usize, is_explicit: bool) -> SqlResult<Datum> {
    let wanted = if base == BaseType::Bit { length } else { length.min(digits.len()) };
    if is_explicit || wanted == digits.len() {
        check_value_size(wanted)?;
        return Ok(String::from_iter(digits.chars().chain(std::iter::repeat('0')).take(wanted)).into());
    }
    Err(if base == BaseType::Bit {
        let message = format!("bit string length {} does not match type bit({length})", digits.len());
        SqlError::new(SqlState::STRING_DATA_LENGTH_MISMATCH, message)
    } else {
        SqlError::new(
            SqlState::STRING_DATA_RIGHT_TRUNCATION,
            format!("bit string too long for type bit varying({length})"),
        )
    })
}
