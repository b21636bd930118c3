//! Writes values for `FORMAT`: for readers with `%t`, and as literals of GoogleSQL with `%T`.

use sql_types::{Datum, Environment, SessionZone, SqlResult, SqlType, check_value_size, to_text};

use super::float_text::float_text;
use super::time_text::{date_text, timestamp_text};
use super::type_name;
use crate::limits::append;

pub(super) fn value_text(
    value: &Datum,
    of: SqlType,
    is_literal: bool,
    environment: &dyn Environment,
) -> SqlResult<String> {
    let list = |opening: &str, items: &mut dyn Iterator<Item = (Datum, SqlType)>, closing: &str| {
        let mut text = opening.to_owned();
        for (index, (item, of)) in items.enumerate() {
            append(&mut text, if index > 0 { ", " } else { "" })?;
            append(&mut text, &value_text(&item, of, is_literal, environment)?)?;
        }
        Ok(text + closing)
    };
    let plain = match value {
        Datum::Null => return Ok("NULL".to_owned()),
        Datum::Bool(truth) => return Ok(truth.to_string()),
        Datum::Int(int) => return Ok(int.to_string()),
        Datum::Float(float) => {
            let text = float_text(*float, of == SqlType::FLOAT4);
            return Ok(match float.is_finite() {
                true if !text.contains(['.', 'e']) => text + ".0",
                false if is_literal => format!("CAST(\"{text}\" AS {})", type_name(of)),
                _ => text,
            });
        }
        Datum::Bytes(bytes) if is_literal => return Ok(format!("b{}", quote(&bytes_as_text(bytes), true)?)),
        Datum::Bytes(bytes) => return escape(&bytes_as_text(bytes), "\"'", true),
        Datum::Array(elements) => {
            return list(
                "[",
                &mut elements.iter().map(|item| (item.clone(), of.element().unwrap_or(of))),
                "]",
            );
        }
        Datum::Record(record) => {
            let opening = if is_literal && record.values().len() < 2 { "STRUCT(" } else { "(" };
            return list(opening, &mut record.shown().map(|(field, item)| (item, field.sql_type)), ")");
        }
        Datum::Numeric(number) => number.trim_scale().to_string(),
        Datum::Date(days) => date_text(*days),
        other => match other.as_timestamp() {
            Some((micros, nanos)) => {
                timestamp_text(i128::from(micros) * 1000 + i128::from(nanos), &SessionZone::utc())
            }
            None => to_text(other, of, environment),
        },
    };
    match of {
        _ if !is_literal => Ok(plain),
        SqlType::TEXT => quote(&plain, false),
        _ => Ok(format!("{} {}", type_name(of), quote(&plain, false)?)),
    }
}

/// Turns each byte into the character with the same number.
pub(super) fn bytes_as_text(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

/// Puts a text in double quotes, or in single quotes if that avoids escapes.
fn quote(text: &str, is_bytes: bool) -> SqlResult<String> {
    let mark = if text.contains('"') && !text.contains('\'') { "'" } else { "\"" };
    Ok(format!("{mark}{}{mark}", escape(text, mark, is_bytes)?))
}

fn escape(text: &str, marks: &str, is_bytes: bool) -> SqlResult<String> {
    let mut escaped = String::new();
    for character in text.chars() {
        match character {
            _ if character == '\\' || marks.contains(character) => escaped.extend(['\\', character]),
            '\n' | '\r' | '\t' if !is_bytes => escaped.extend(character.escape_default()),
            _ if character.is_ascii_control() || (is_bytes && !character.is_ascii()) => {
                escaped += &format!("\\x{:02x}", u32::from(character));
            }
            _ => escaped.push(character),
        }
        check_value_size(escaped.len())?;
    }
    Ok(escaped)
}
