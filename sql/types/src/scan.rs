//! Helpers that the parsers and writers of all formats share.

use std::fmt;
use std::io::Write;

use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;

/// Returns true for the white space of the C locale.
pub(crate) fn is_space(character: char) -> bool {
    matches!(character, ' ' | '\t'..='\r')
}

pub(crate) fn trim_space(text: &str) -> &str {
    text.trim_matches(is_space)
}

/// Removes one leading sign, and returns true with the rest if the sign was a minus.
pub(crate) fn split_sign(text: &str) -> (bool, &str) {
    match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    }
}

/// Removes and returns the longest prefix whose characters all pass the test.
pub(crate) fn take_while<'a>(text: &mut &'a str, test: impl Fn(char) -> bool) -> &'a str {
    let (taken, rest) = text.split_at(text.find(|character| !test(character)).unwrap_or(text.len()));
    *text = rest;
    taken
}

/// Removes the prefix and returns true, if the text begins with it.
pub(crate) fn take_prefix(text: &mut &str, prefix: &str) -> bool {
    text.strip_prefix(prefix).map(|rest| *text = rest).is_some()
}

pub(crate) fn take_array<const N: usize>(bytes: &mut &[u8]) -> SqlResult<[u8; N]> {
    let (taken, rest) = bytes
        .split_first_chunk()
        .ok_or_else(|| SqlError::new(SqlState::PROTOCOL_VIOLATION, "insufficient data left in message"))?;
    *bytes = rest;
    Ok(*taken)
}

/// Fails if bytes are left after a value in the binary format.
pub(crate) fn check_consumed(rest: &[u8]) -> SqlResult<()> {
    if rest.is_empty() {
        return Ok(());
    }
    Err(SqlError::new(SqlState::INVALID_BINARY_REPRESENTATION, "incorrect binary data format"))
}

pub(crate) fn append(out: &mut Vec<u8>, value: impl fmt::Display) {
    // Writing to a vector does not fail.
    let _ = write!(out, "{value}");
}

/// Checks that bytes from a client are UTF-8 without NUL characters.
pub fn decode_utf8(bytes: &[u8]) -> SqlResult<&str> {
    let valid_bytes = match std::str::from_utf8(bytes) {
        Ok(text) if !bytes.contains(&0) => return Ok(text),
        Ok(text) => text.len(),
        Err(error) => error.valid_up_to(),
    };
    let rest = &bytes[bytes[..valid_bytes].iter().position(|byte| *byte == 0).unwrap_or(valid_bytes)..];
    let length = match rest.first().map_or(0, |first| first.leading_ones()) {
        length @ 2..=4 => length as usize,
        _ => 1,
    };
    let shown: Vec<String> = rest.iter().take(length).map(|byte| format!("0x{byte:02x}")).collect();
    let message = format!("invalid byte sequence for encoding \"UTF8\": {}", shown.join(" "));
    Err(SqlError::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message))
}
