//! Reads and writes single lexemes, which vectors and queries spell alike.

use std::fmt::{self, Write};

use crate::error::{SqlError, SqlResult};
use crate::scan::{decode_utf8, is_space, take_prefix};
use crate::sql_state::SqlState;

pub const MAX_LEXEME_BYTES: usize = 2046;

/// Bounds the bytes of a vector or a query.
pub(super) const MAX_TOTAL_BYTES: usize = (1 << 20) - 1;

pub(super) fn syntax_error(type_name: &str, text: &str) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, format!("syntax error in {type_name}: \"{text}\""))
}

pub(super) fn too_long(what: &str, bytes: usize, limit: usize) -> SqlError {
    SqlError::new(
        SqlState::PROGRAM_LIMIT_EXCEEDED,
        format!("{what} is too long ({bytes} bytes, max {limit} bytes)"),
    )
}

pub(super) fn malformed(type_name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_BINARY_REPRESENTATION, format!("invalid external {type_name} value"))
}

pub(super) fn check_length(word: &str) -> SqlResult<()> {
    if word.len() > MAX_LEXEME_BYTES { Err(too_long("word", word.len(), MAX_LEXEME_BYTES)) } else { Ok(()) }
}

/// Removes a lexeme from the text. One without quotes ends before a space or one of the `ends`.
pub(super) fn take_text(text: &mut &str, ends: &str) -> Option<String> {
    let is_quoted = take_prefix(text, "'");
    let (mut word, mut characters) = (String::new(), text.chars());
    loop {
        let rest = characters.as_str();
        match characters.next() {
            Some('\\') => word.push(characters.next()?),
            Some('\'') if is_quoted && characters.as_str().starts_with('\'') => {
                word.extend(characters.next())
            }
            Some('\'') if is_quoted => break *text = characters.as_str(),
            Some(character) if is_quoted || !(is_space(character) || ends.contains(character)) => {
                word.push(character)
            }
            None if is_quoted => return None,
            _ => break *text = rest,
        }
    }
    (!word.is_empty()).then_some(word)
}

/// Removes a lexeme and its closing zero from the bytes.
pub(super) fn take_bytes(bytes: &mut &[u8], type_name: &str) -> SqlResult<String> {
    let length =
        bytes.iter().position(|byte| *byte == 0).filter(|length| (1..=MAX_LEXEME_BYTES).contains(length));
    let (word, rest) = bytes.split_at(length.ok_or_else(|| malformed(type_name))?);
    *bytes = &rest[1..];
    decode_utf8(word).map(str::to_owned)
}

pub(super) fn write_quoted(word: &str, out: &mut impl Write) -> fmt::Result {
    write!(out, "'{}'", word.replace('\\', "\\\\").replace('\'', "''"))
}
