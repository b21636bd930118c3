//! LIKE and ILIKE, in a time of at most the length of the text times the length of the pattern.

use sql_types::{Datum, SqlError, SqlResult, SqlState, count_steps};

use crate::call::FunctionCall;
use crate::collation::CaseRules;
use crate::limits::checked_text;
use crate::signature::{BOOL, BYTEA, Signatures, TEXT};

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("~~", &[TEXT, TEXT], BOOL, |call| {
        Ok(like_text(call.text(0)?, call.text(1)?, u8::eq)?.into())
    });
    table.scalar("!~~", &[TEXT, TEXT], BOOL, |call| {
        Ok((!like_text(call.text(0)?, call.text(1)?, u8::eq)?).into())
    });
    table.scalar("~~*", &[TEXT, TEXT], BOOL, |call| Ok(like_without_case(call)?.into()));
    table.scalar("!~~*", &[TEXT, TEXT], BOOL, |call| Ok((!like_without_case(call)?).into()));
    table.scalar("~~", &[BYTEA, BYTEA], BOOL, |call| Ok(like_bytes(call)?.into()));
    table.scalar("!~~", &[BYTEA, BYTEA], BOOL, |call| Ok((!like_bytes(call)?).into()));
    table.scalar("like_escape", &[TEXT, TEXT], TEXT, replace_escape);
}

pub(crate) fn like_text(text: &str, pattern: &str, is_equal: impl Fn(&u8, &u8) -> bool) -> SqlResult<bool> {
    let character_bytes = |first: u8| first.leading_ones().max(1) as usize;
    like(text.as_bytes(), pattern.as_bytes(), is_equal, character_bytes)
}

pub(crate) fn like_without_case(call: &FunctionCall<'_>) -> SqlResult<bool> {
    let (text, pattern, rules) = (call.text(0)?, call.text(1)?, call.case_rules());
    if (text.is_ascii() && pattern.is_ascii() && rules.keeps_ascii()) || rules == CaseRules::Ascii {
        return like_text(text, pattern, u8::eq_ignore_ascii_case);
    }
    like_text(&rules.change(text, false)?, &rules.change(pattern, false)?, u8::eq)
}

pub(crate) fn like_bytes(call: &FunctionCall<'_>) -> SqlResult<bool> {
    like(call.bytes(0)?, call.bytes(1)?, u8::eq, |_| 1)
}

/// Matches from left to right. After a mismatch only the latest `%` takes one more character, because it
/// can take whatever an earlier `%` could.
fn like(
    text: &[u8],
    pattern: &[u8],
    is_equal: impl Fn(&u8, &u8) -> bool,
    character_bytes: impl Fn(u8) -> usize,
) -> SqlResult<bool> {
    let (mut in_text, mut in_pattern) = (0, 0);
    let mut after_percent = None;
    while let Some(byte) = text.get(in_text) {
        match pattern.get(in_pattern..).unwrap_or_default() {
            [b'%'] => return Ok(true),
            [b'%', ..] => {
                in_pattern += 1;
                after_percent = Some((in_text, in_pattern));
            }
            [b'_', ..] => (in_text, in_pattern) = (in_text + character_bytes(*byte), in_pattern + 1),
            [b'\\'] => {
                let message = "LIKE pattern must not end with escape character";
                return Err(SqlError::new(SqlState::INVALID_ESCAPE_SEQUENCE, message));
            }
            [b'\\', wanted, ..] if is_equal(wanted, byte) => {
                (in_text, in_pattern) = (in_text + 1, in_pattern + 2)
            }
            [wanted, ..] if *wanted != b'\\' && is_equal(wanted, byte) => {
                (in_text, in_pattern) = (in_text + 1, in_pattern + 1);
            }
            _ => {
                let Some((start, resume)) = after_percent else { return Ok(false) };
                count_steps(in_pattern + 1 - resume)?;
                (in_text, in_pattern) = (start + character_bytes(text[start]), resume);
                after_percent = Some((in_text, in_pattern));
            }
        }
    }
    Ok(pattern.iter().skip(in_pattern).all(|&byte| byte == b'%'))
}

/// Reads the argument of ESCAPE. An empty text turns escaping off.
pub(crate) fn escape_character(escape: &str) -> SqlResult<Option<char>> {
    if escape.chars().nth(1).is_some() {
        return Err(SqlError::new(SqlState::INVALID_ESCAPE_SEQUENCE, "invalid escape string")
            .with_hint("Give one character, or none."));
    }
    Ok(escape.chars().next())
}

/// Rewrites a pattern so that its escape character is the backslash.
fn replace_escape(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let escape = escape_character(call.text(1)?)?;
    let mut pattern = String::new();
    let mut characters = call.text(0)?.chars();
    while let Some(character) = characters.next() {
        if Some(character) == escape {
            pattern.push('\\');
            pattern.extend(characters.next());
        } else if character == '\\' {
            pattern.push_str("\\\\");
        } else {
            pattern.push(character);
        }
    }
    checked_text(pattern)
}
