//! The text of booleans, integers, byte strings, single bytes and UUIDs.

use core_types::hex_digits;

use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::scan::{split_sign, trim_space};
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, SqlType};

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Reads a word for true or false, or a prefix that belongs to only one such word.
pub(super) fn parse_bool(text: &str) -> SqlResult<bool> {
    let word = trim_space(text);
    let abbreviates =
        |name: &str| name.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
    match (["true", "yes", "on", "1"].map(abbreviates), ["false", "no", "off", "0"].map(abbreviates)) {
        (for_true, for_false) if for_true.contains(&true) != for_false.contains(&true) => {
            Ok(for_true.contains(&true))
        }
        _ => Err(SqlError::invalid_text("boolean", text)),
    }
}

pub(super) fn parse_integer(base: BaseType, text: &str) -> SqlResult<i64> {
    let (trimmed, sql_type) = (trim_space(text), SqlType::from(base));
    if !is_digits(split_sign(trimmed).1) {
        return Err(SqlError::invalid_text(sql_type, text));
    }
    let integer = match base {
        BaseType::Int2 => trimmed.parse::<i16>().ok().map(i64::from),
        BaseType::Int4 => trimmed.parse::<i32>().ok().map(i64::from),
        // A negative OID stands for the unsigned number with the same bits.
        BaseType::Oid => trimmed.parse().or(trimmed.parse().map(i32::cast_unsigned)).ok().map(i64::from),
        _ => trimmed.parse().ok(),
    };
    integer.ok_or_else(|| {
        let message = format!("value \"{text}\" is out of range for type {sql_type}");
        SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, message)
    })
}

/// Reads the hexadecimal format, or the older format with octal escapes.
pub(super) fn parse_bytea(text: &str) -> SqlResult<Vec<u8>> {
    if let Some(digits) = text.strip_prefix("\\x") {
        return parse_hex(digits);
    }
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    loop {
        let (byte, length) = match (rest, octal_escape(rest)) {
            ([], _) => return Ok(bytes),
            (_, Some(byte)) => (byte, 4),
            ([b'\\', b'\\', ..], _) => (b'\\', 2),
            ([b'\\', ..], _) => {
                let message = "invalid input syntax for type bytea";
                return Err(SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message));
            }
            ([byte, ..], _) => (*byte, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
}

fn octal_escape(bytes: &[u8]) -> Option<u8> {
    match bytes {
        [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', ..] => {
            Some((high & 7) << 6 | (middle & 7) << 3 | low & 7)
        }
        _ => None,
    }
}

/// Reads pairs of hexadecimal digits, with optional white space between the pairs.
fn parse_hex(text: &str) -> SqlResult<Vec<u8>> {
    let invalid = |problem: &str| {
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("invalid hexadecimal {problem}"))
    };
    let value = |digit: char| digit.to_digit(16).ok_or_else(|| invalid(&format!("digit: \"{digit}\"")));
    let mut bytes = Vec::with_capacity(text.len() / 2);
    let mut characters = text.chars();
    while let Some(first) = characters.find(|character| !matches!(character, ' ' | '\t' | '\n' | '\r')) {
        let high = value(first)?;
        let low = value(characters.next().ok_or_else(|| invalid("data: odd number of digits"))?)?;
        bytes.push((high << 4 | low) as u8);
    }
    Ok(bytes)
}

/// Returns the byte that the text of a `"char"` stands for.
pub(crate) fn char_to_byte(text: &str) -> u8 {
    octal_escape(text.as_bytes()).filter(|_| text.len() == 4).or(text.bytes().next()).unwrap_or(0)
}

/// Builds a `"char"`, which is kept as its text.
pub(crate) fn byte_to_char(byte: u8) -> Datum {
    match byte {
        0 => Datum::text(""),
        1..0x80 => Datum::text(char::from(byte).to_string()),
        _ => Datum::text(format!("\\{byte:03o}")),
    }
}

/// Reads 32 hexadecimal digits, optionally in braces and with a hyphen after any group of four.
pub(super) fn parse_uuid(text: &str) -> SqlResult<[u8; 16]> {
    let read = || {
        let mut rest = text.strip_prefix('{').map_or(Some(text), |inner| inner.strip_suffix('}'))?;
        let mut number = 0u128;
        for group in 0..8 {
            let (digits, after) =
                rest.strip_prefix('-').filter(|_| group > 0).unwrap_or(rest).split_at_checked(4)?;
            for digit in digits.chars() {
                number = number << 4 | u128::from(digit.to_digit(16)?);
            }
            rest = after;
        }
        rest.is_empty().then(|| number.to_be_bytes())
    };
    read().ok_or_else(|| SqlError::invalid_text("uuid", text))
}

pub(super) fn write_uuid(uuid: &[u8; 16], out: &mut Vec<u8>) {
    for (index, digit) in hex_digits(uuid).enumerate() {
        if matches!(index, 8 | 12 | 16 | 20) {
            out.push(b'-');
        }
        out.push(digit as u8);
    }
}
