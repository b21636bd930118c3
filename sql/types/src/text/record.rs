//! Reads and writes the text of rows, such as `(1,,"a b")`.

use std::sync::Arc;

use super::{parse_text, write_text};
use crate::datum::Datum;
use crate::datum::record::{RecordField, SqlRecord};
use crate::environment::Environment;
use crate::error::{SqlError, SqlResult};
use crate::modifier::apply_modifier;
use crate::scan::is_space;
use crate::sql_state::SqlState;

pub(super) fn parse(
    text: &str,
    fields: Arc<[RecordField]>,
    environment: &dyn Environment,
) -> SqlResult<Datum> {
    let malformed = |detail: &str| {
        SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, format!("malformed record literal: \"{text}\""))
            .with_detail(detail)
    };
    let inner = text
        .trim_start_matches(is_space)
        .strip_prefix('(')
        .ok_or_else(|| malformed("Missing left parenthesis."))?;
    let (mut rest, mut values) = (inner, Vec::new());
    for field in fields.iter() {
        if !values.is_empty() {
            rest = rest.strip_prefix(',').ok_or_else(|| malformed("Too few columns."))?;
        }
        let (item, length) =
            read_item(rest, &[',', ')']).ok_or_else(|| malformed("Unexpected end of input."))?;
        rest = &rest[length..];
        let value = if length == 0 { Datum::Null } else { parse_text(field.sql_type, &item, environment)? };
        values.push(apply_modifier(value, field.sql_type, field.modifier, false)?);
    }
    match rest.strip_prefix(')').map(|junk| junk.trim_matches(is_space)) {
        Some("") => SqlRecord::new(fields, values).map(Datum::from),
        Some(_) => Err(malformed("Junk after right parenthesis.")),
        None => Err(malformed("Too many columns.")),
    }
}

/// Returns the text of a field without its quotes, and the number of bytes up to one of the `ends`.
pub(super) fn read_item(text: &str, ends: &[char]) -> Option<(String, usize)> {
    let (mut item, mut is_quoted, mut characters) = (String::new(), false, text.char_indices().peekable());
    loop {
        match characters.next()? {
            (end, character) if !is_quoted && ends.contains(&character) => return Some((item, end)),
            (_, '\\') => item.push(characters.next()?.1),
            (_, '"') if is_quoted && characters.next_if(|(_, next)| *next == '"').is_some() => item.push('"'),
            (_, '"') => is_quoted = !is_quoted,
            (_, character) => item.push(character),
        }
    }
}

pub(super) fn write(record: &SqlRecord, environment: &dyn Environment, out: &mut Vec<u8>) {
    out.push(b'(');
    let mut text = Vec::new();
    for (index, (field, value)) in record.shown().enumerate() {
        out.extend((index > 0).then_some(b','));
        text.clear();
        write_text(&value, field.sql_type, environment, &mut text);
        let is_special = |byte: &u8| b"(),\"\\".contains(byte) || is_space(char::from(*byte));
        let quote = (!value.is_null() && (text.is_empty() || text.iter().any(is_special))).then_some(b'"');
        out.extend(quote);
        for byte in &text {
            out.extend(matches!(byte, b'"' | b'\\').then_some(*byte));
            out.push(*byte);
        }
        out.extend(quote);
    }
    out.push(b')');
}
