//! Reads quoted strings and identifiers, and resolves their escapes.
//!
//! Each reader takes the whole text and the token's start. It returns the value and the token's end.

use sql_types::{SqlError, SqlResult, SqlState};

/// Builds a syntax error that quotes a part of the text, as PostgreSQL's errors do.
pub(crate) fn error_near(message: &str, text: &str, start: usize, end: usize) -> SqlError {
    const MAX_QUOTED_BYTES: usize = 1000;
    let end = text.floor_char_boundary(end.min(start + MAX_QUOTED_BYTES));
    let message = match text.get(start..end) {
        Some(near) if !near.is_empty() => format!("{message} at or near \"{near}\""),
        _ => format!("{message} at end of input"),
    };
    SqlError::new(SqlState::SYNTAX_ERROR, message).at(start)
}

pub(crate) fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t' | b'\n' | b'\r' | 0x0c)
}

/// Returns the end of the line that contains `at`.
pub(crate) fn find_line_end(bytes: &[u8], at: usize) -> usize {
    bytes[at..].iter().position(|byte| matches!(byte, b'\n' | b'\r')).map_or(bytes.len(), |found| at + found)
}

/// Reads `'..'` whose quote is at `quote`. Backslashes begin escapes only with `has_escapes`.
pub(crate) fn read_string(
    text: &str,
    start: usize,
    quote: usize,
    has_escapes: bool,
) -> SqlResult<(String, usize)> {
    let bytes = text.as_bytes();
    let mut value = Vec::new();
    let mut at = quote + 1;
    loop {
        let is_special = |byte: &u8| *byte == b'\'' || (has_escapes && *byte == b'\\');
        let Some(length) = bytes[at..].iter().position(is_special) else {
            return Err(error_near("unterminated quoted string", text, start, text.len()));
        };
        value.extend_from_slice(&bytes[at..at + length]);
        at += length;
        if bytes[at] == b'\\' {
            at = read_escape(text, at, &mut value)?;
        } else if bytes.get(at + 1) == Some(&b'\'') {
            value.push(b'\'');
            at += 2;
        } else if let Some(next) = find_continuation(bytes, at + 1) {
            at = next;
        } else {
            return Ok((check_encoding(value)?, at + 1));
        }
    }
}

/// Finds the content of a string that continues the previous one, which requires a line break between them.
fn find_continuation(bytes: &[u8], mut at: usize) -> Option<usize> {
    let mut has_line_break = false;
    loop {
        match *bytes.get(at)? {
            b'\'' => return has_line_break.then_some(at + 1),
            b'-' if bytes.get(at + 1) == Some(&b'-') => at = find_line_end(bytes, at),
            byte if is_space(byte) => {
                has_line_break |= matches!(byte, b'\n' | b'\r');
                at += 1;
            }
            _ => return None,
        }
    }
}

fn check_encoding(value: Vec<u8>) -> SqlResult<String> {
    let byte = match String::from_utf8(value) {
        Ok(value) if !value.contains('\0') => return Ok(value),
        Ok(_) => 0,
        Err(error) => error.as_bytes()[error.utf8_error().valid_up_to()],
    };
    let message = format!("invalid byte sequence for encoding \"UTF8\": 0x{byte:02x}");
    Err(SqlError::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message))
}

/// Reads up to `limit` digits. Returns their value and their number.
pub(crate) fn read_digits(bytes: &[u8], at: usize, radix: u32, limit: usize) -> (u32, usize) {
    let digits = bytes.iter().skip(at).take(limit).map_while(|byte| char::from(*byte).to_digit(radix));
    digits.fold((0, 0), |(value, count), digit| (value * radix + digit, count + 1))
}

/// Appends what the escape with its backslash at `at` stands for, and returns the escape's end.
fn read_escape(text: &str, at: usize, value: &mut Vec<u8>) -> SqlResult<usize> {
    let bytes = text.as_bytes();
    let Some(&letter) = bytes.get(at + 1) else { return Ok(at + 1) };
    let (byte, end) = match letter {
        b'u' | b'U' => {
            let (character, end) = read_character(at, |at| {
                let width = match bytes.get(at..at + 2)? {
                    b"\\u" => 4,
                    b"\\U" => 8,
                    _ => return None,
                };
                let (code, count) = read_digits(bytes, at + 2, 16, width);
                (count == width).then_some((code, at + 2 + width))
            })
            .map_err(|error| error.into_sql(SqlState::INVALID_ESCAPE_SEQUENCE).at(at))?;
            value.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            return Ok(end);
        }
        b'0'..=b'7' => {
            let (code, count) = read_digits(bytes, at + 1, 8, 3);
            (code as u8, at + 1 + count)
        }
        b'x' if bytes.get(at + 2).is_some_and(u8::is_ascii_hexdigit) => {
            let (code, count) = read_digits(bytes, at + 2, 16, 2);
            (code as u8, at + 2 + count)
        }
        b'b' => (0x08, at + 2),
        b'f' => (0x0c, at + 2),
        b'n' => (b'\n', at + 2),
        b'r' => (b'\r', at + 2),
        b't' => (b'\t', at + 2),
        _ => (letter, at + 2),
    };
    value.push(byte);
    Ok(end)
}

enum UnicodeError {
    Malformed,
    Surrogate,
    Value,
}

impl UnicodeError {
    /// The code of a malformed escape depends on the kind of string.
    fn into_sql(self, malformed: SqlState) -> SqlError {
        match self {
            Self::Malformed => SqlError::new(malformed, "invalid Unicode escape"),
            Self::Surrogate => SqlError::new(SqlState::SYNTAX_ERROR, "invalid Unicode surrogate pair"),
            Self::Value => SqlError::new(SqlState::SYNTAX_ERROR, "invalid Unicode escape value"),
        }
    }
}

/// Reads one Unicode escape, or two that form a surrogate pair. `read_code` returns a code and its end.
fn read_character(
    at: usize,
    read_code: impl Fn(usize) -> Option<(u32, usize)>,
) -> Result<(char, usize), UnicodeError> {
    let (code, end) = match read_code(at).ok_or(UnicodeError::Malformed)? {
        (high @ 0xd800..=0xdbff, end) => match read_code(end) {
            Some((low @ 0xdc00..=0xdfff, end)) => (0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff), end),
            _ => return Err(UnicodeError::Surrogate),
        },
        (0xdc00..=0xdfff, _) => return Err(UnicodeError::Surrogate),
        other => other,
    };
    let character = char::from_u32(code).filter(|character| *character != '\0');
    Ok((character.ok_or(UnicodeError::Value)?, end))
}

/// Resolves the escapes in the content of `U&'..'` or `U&".."`. The escape character is ASCII.
pub(crate) fn resolve_unicode(content: &str, escape: u8) -> SqlResult<String> {
    let bytes = content.as_bytes();
    let read_code = |at: usize| {
        let (first, width) = if bytes.get(at + 1) == Some(&b'+') { (at + 2, 6) } else { (at + 1, 4) };
        let (code, count) = read_digits(bytes, first, 16, width);
        (bytes.get(at) == Some(&escape) && count == width).then_some((code, first + width))
    };
    let mut value = String::new();
    let mut at = 0;
    while let Some(length) = content[at..].find(char::from(escape)) {
        value.push_str(&content[at..at + length]);
        at += length;
        let (character, end) = if bytes.get(at + 1) == Some(&escape) {
            (char::from(escape), at + 2)
        } else {
            read_character(at, read_code).map_err(|error| error.into_sql(SqlState::SYNTAX_ERROR))?
        };
        value.push(character);
        at = end;
    }
    value.push_str(&content[at..]);
    Ok(value)
}

/// Reads `".."` whose quote is at `quote`.
pub(crate) fn read_identifier(text: &str, start: usize, quote: usize) -> SqlResult<(String, usize)> {
    let mut value = String::new();
    let mut at = quote + 1;
    while let Some(length) = text[at..].find('"') {
        value.push_str(&text[at..at + length]);
        at += length + 1;
        if text[at..].starts_with('"') {
            value.push('"');
            at += 1;
        } else if value.is_empty() {
            return Err(error_near("zero-length delimited identifier", text, start, at));
        } else {
            return Ok((value, at));
        }
    }
    Err(error_near("unterminated quoted identifier", text, start, text.len()))
}

/// Reads `$tag$..$tag$` whose content begins at `content`.
pub(crate) fn read_dollar_string(text: &str, start: usize, content: usize) -> SqlResult<(String, usize)> {
    let delimiter = &text[start..content];
    match text[content..].find(delimiter) {
        Some(length) => Ok((text[content..content + length].to_owned(), content + length + delimiter.len())),
        None => Err(error_near("unterminated dollar-quoted string", text, start, text.len())),
    }
}

/// Builds an error with the code 42601.
pub(crate) fn invalid(message: impl Into<String>, position: usize) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, message).at(position)
}
