//! The text of arrays with one dimension, such as `{1,NULL,"a b"}`.

use crate::datum::Datum;
use crate::error::{SqlError, SqlResult};
use crate::scan::{append, is_space, take_prefix, trim_space};
use crate::sql_state::SqlState;
use crate::supervision::check_value_size;

pub(super) fn parse(text: &str, parse_element: impl Fn(&str) -> SqlResult<Datum>) -> SqlResult<Datum> {
    let malformed = |detail: &str| {
        SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, format!("malformed array literal: \"{text}\""))
            .with_detail(detail)
    };
    let mut rest = trim_space(text);
    let bounds = take_bounds(&mut rest).map_err(malformed)?;
    if rest.starts_with('[') || rest.strip_prefix('{').is_some_and(|inner| trim_space(inner).starts_with('{'))
    {
        return Err(SqlError::unsupported("an array with more than one dimension"));
    }
    if !take_prefix(&mut rest, "{") {
        return Err(malformed("Array value must start with \"{\" or dimension information."));
    }
    // A malformed array is reported before an invalid element, so the first pass only checks the form.
    let (mut unchecked, mut element, mut count) = (trim_space(rest), String::new(), 0);
    let mut is_closed = take_prefix(&mut unchecked, "}");
    while !is_closed {
        take_element(&mut unchecked, &mut element).map_err(malformed)?;
        is_closed = !take_prefix(&mut unchecked, ",") && take_prefix(&mut unchecked, "}");
        count += 1;
    }
    if !unchecked.is_empty() {
        return Err(malformed("Junk after closing right brace."));
    }
    if bounds.is_some_and(|(lower, upper)| count == 0 || i64::from(upper) - i64::from(lower) + 1 != count) {
        return Err(malformed("Specified array dimensions do not match array contents."));
    }
    let (mut elements, mut total_bytes) = (Vec::new(), 0);
    for _ in 0..count {
        let is_null = take_element(&mut rest, &mut element).map_err(malformed)?;
        take_prefix(&mut rest, ",");
        let datum = if is_null { Datum::Null } else { parse_element(&element)? };
        total_bytes += datum.memory_bytes();
        check_value_size(total_bytes)?;
        elements.push(datum);
    }
    Datum::array_from(bounds.map_or(1, |(lower, _)| lower), elements)
}

/// Takes the optional `[lower:upper]=` before an array. An error is the detail for the client.
fn take_bounds(rest: &mut &str) -> Result<Option<(i32, i32)>, &'static str> {
    if !take_prefix(rest, "[") {
        return Ok(None);
    }
    let (bounds, after) = rest.split_once(']').ok_or("Missing \"]\" after array dimensions.")?;
    let (lower, upper) = bounds.split_once(':').unwrap_or(("1", bounds));
    let (Ok(lower), Ok(upper)) = (lower.parse(), upper.parse()) else {
        return Err("\"[\" must introduce explicitly-specified array dimensions.");
    };
    *rest = trim_space(after);
    if !rest.starts_with('[') {
        *rest = trim_space(rest.strip_prefix('=').ok_or("Missing \"=\" after array dimensions.")?);
    }
    Ok(Some((lower, upper)))
}

/// Takes an element up to the next comma or closing brace, and returns true if it is NULL.
fn take_element(rest: &mut &str, element: &mut String) -> Result<bool, &'static str> {
    const UNEXPECTED_END: &str = "Unexpected end of input.";
    const UNEXPECTED_ELEMENT: &str = "Unexpected array element.";
    element.clear();
    *rest = rest.trim_start_matches(is_space);
    let is_quoted = take_prefix(rest, "\"");
    // Trailing white space is dropped, except within this length.
    let mut escaped_bytes = 0;
    let mut characters = rest.chars();
    loop {
        *rest = characters.as_str();
        match (characters.next().ok_or(UNEXPECTED_END)?, is_quoted) {
            ('\\', _) => {
                element.push(characters.next().ok_or(UNEXPECTED_END)?);
                escaped_bytes = element.len();
            }
            ('"', true) => {
                *rest = characters.as_str().trim_start_matches(is_space);
                let next = rest.chars().next().ok_or(UNEXPECTED_END)?;
                return if matches!(next, ',' | '}') { Ok(false) } else { Err(UNEXPECTED_ELEMENT) };
            }
            ('"', false) => return Err(UNEXPECTED_ELEMENT),
            ('{', false) => return Err("Unexpected \"{\" character."),
            (',', false) if element.is_empty() => return Err("Unexpected \",\" character."),
            ('}', false) if element.is_empty() => return Err("Unexpected \"}\" character."),
            (',' | '}', false) => break,
            (character, _) => element.push(character),
        }
    }
    element.truncate(element.trim_end_matches(is_space).len().max(escaped_bytes));
    Ok(escaped_bytes == 0 && element.eq_ignore_ascii_case("null"))
}

pub(super) fn write(
    elements: &[Datum],
    lower_bound: i64,
    write_element: impl Fn(&Datum, &mut Vec<u8>),
    out: &mut Vec<u8>,
) {
    if lower_bound != 1 {
        append(out, format_args!("[{lower_bound}:{}]=", lower_bound + elements.len() as i64 - 1));
    }
    out.push(b'{');
    let mut text = Vec::new();
    for (index, element) in elements.iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        text.clear();
        write_element(element, &mut text);
        let is_special = |byte: &u8| b"{},\"\\".contains(byte) || is_space(char::from(*byte));
        if element.is_null() {
            out.extend_from_slice(b"NULL");
        } else if text.is_empty() || text.eq_ignore_ascii_case(b"null") || text.iter().any(is_special) {
            out.push(b'"');
            for byte in &text {
                out.extend(matches!(byte, b'"' | b'\\').then_some(b'\\'));
                out.push(*byte);
            }
            out.push(b'"');
        } else {
            out.extend_from_slice(&text);
        }
    }
    out.push(b'}');
}
