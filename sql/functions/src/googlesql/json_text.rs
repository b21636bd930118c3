//! Brings JSON into Spanner's normal form: without spaces, with sorted and unique keys, and with numbers of 64 bits.

use std::collections::BTreeMap;

use sql_types::{
    JsonText, Numeric, SqlError, SqlResult, SqlState, check_value_size, count_steps, validate_json,
    write_json_string,
};

use super::float_text::split_exponent;
use crate::errors::out_of_range;
use crate::limits::append;

/// Returns the normal form of a document. Fails for a number that would lose digits.
pub(super) fn normalize_json(text: &str) -> SqlResult<String> {
    normalize(text, false)
}

/// Returns the normal form of a document that a client has sent as a value. A number may lose digits.
pub fn round_json(text: &str) -> SqlResult<String> {
    normalize(text, true)
}

/// Works like [`normalize_json`]. With `rounds`, a number may lose digits.
pub(super) fn normalize(text: &str, rounds: bool) -> SqlResult<String> {
    check_document(text)?;
    normalize_valid(text, rounds)
}

/// Fails for a text that is not a document or is nested too deeply. Both errors have the class 22.
pub(super) fn check_document(text: &str) -> SqlResult<()> {
    validate_json(text).map_err(|error| match error.code.0 {
        [b'5', b'4', ..] => SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, error.message.clone()),
        _ => error,
    })
}

fn normalize_valid(text: &str, rounds: bool) -> SqlResult<String> {
    match JsonText::parse(text)? {
        JsonText::Literal(word @ ("true" | "false" | "null")) => Ok(word.to_owned()),
        JsonText::Literal(number) => normalize_number(number, rounds),
        JsonText::String(string) => quoted(&string),
        JsonText::Array(elements) => {
            enclose("[", elements.into_iter().map(|element| normalize_valid(element, rounds)), "]")
        }
        JsonText::Object(members) => {
            object(members.into_iter().map(|(key, value)| Ok((key, normalize_valid(value, rounds)?))))
        }
    }
}

fn normalize_number(text: &str, rounds: bool) -> SqlResult<String> {
    let range = i128::from(i64::MIN)..=u64::MAX.into();
    if let Some(integer) = text.parse::<i128>().ok().filter(|integer| range.contains(integer)) {
        return Ok(integer.to_string());
    }
    let float = text.parse::<f64>().ok().filter(|float| float.is_finite());
    let normal = json_float(float.ok_or_else(|| out_of_range(format!("number overflow parsing '{text}'")))?);
    if !rounds && Numeric::parse(text)? != Numeric::parse(&normal)? {
        return Err(out_of_range(format!(
            "Input number: {text} cannot round-trip through string representation"
        )));
    }
    Ok(normal)
}

/// Writes a finite number with the fewest digits that identify it, and always with a point or an exponent.
pub(super) fn json_float(value: f64) -> String {
    match split_exponent(&format!("{value:e}")) {
        (_, -4..15) => format!("{value:?}"),
        (mantissa, exponent) => format!("{mantissa}e{exponent:+03}"),
    }
}

pub(super) fn quoted(text: &str) -> SqlResult<String> {
    let mut json = String::new();
    write_json_string(text, &mut json);
    check_value_size(json.len())?;
    Ok(json)
}

/// Joins texts with commas, between two brackets.
pub(super) fn enclose(
    opening: &str,
    items: impl Iterator<Item = SqlResult<String>>,
    closing: &str,
) -> SqlResult<String> {
    let mut json = opening.to_owned();
    for (index, item) in items.enumerate() {
        append(&mut json, if index > 0 { "," } else { "" })?;
        append(&mut json, &item?)?;
    }
    Ok(json + closing)
}

/// Builds an object from keys and from values in normal form. The first of several equal keys wins.
pub(super) fn object(members: impl Iterator<Item = SqlResult<(String, String)>>) -> SqlResult<String> {
    let (mut sorted, mut bytes) = (BTreeMap::new(), 0);
    for member in members {
        let (key, value) = member?;
        bytes += key.len() + value.len();
        count_steps(8).and_then(|()| check_value_size(bytes))?;
        sorted.entry(key).or_insert(value);
    }
    enclose("{", sorted.into_iter().map(|(key, value)| Ok(quoted(&key)? + ":" + &value)), "}")
}
