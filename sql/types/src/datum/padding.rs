//! Adds the trailing spaces of `char(n)`, which values lack until they are shown.

use std::sync::Arc;

use super::Datum;
use crate::error::SqlResult;
use crate::sql_type::MODIFIER_OFFSET;

/// Gives a `char`, or each element of an array of them, its trailing spaces.
///
/// An array stays as it is if the spaces would make it too large for a value.
pub fn pad(datum: Datum, modifier: i32) -> Datum {
    match &datum {
        Datum::Array(_) => datum.clone().map_elements(|element| Ok(pad(element, modifier))).unwrap_or(datum),
        _ => match with_spaces(datum, modifier) {
            Datum::Padded(text, spaces) => spaced_text(&text, spaces as usize),
            other => other,
        },
    }
}

/// Builds a text with trailing spaces. A short one needs only the allocation of the value itself.
fn spaced_text(text: &str, spaces: usize) -> Datum {
    let mut buffer = [b' '; 256];
    let Some(padded) = buffer.get_mut(..text.len() + spaces) else {
        return Datum::text([text, " ".repeat(spaces).as_str()].concat());
    };
    padded[..text.len()].copy_from_slice(text.as_bytes());
    Datum::text(std::str::from_utf8(padded).expect("a text with spaces is still UTF-8"))
}

/// Lets a `char(n)`, or each element of an array of them, keep its length where its type loses it.
pub fn keep_padding(datum: Datum, modifier: i32) -> SqlResult<Datum> {
    match datum {
        Datum::Array(_) => datum.map_elements(|element| Ok(with_spaces(element, modifier))),
        _ => Ok(with_spaces(datum, modifier)),
    }
}

/// Undoes [`keep_padding`], as each cast to another type does.
pub fn drop_padding(datum: Datum) -> SqlResult<Datum> {
    match datum {
        Datum::Padded(text, _) => Ok(Datum::Text(text)),
        _ => datum.map_elements(drop_padding),
    }
}

fn with_spaces(datum: Datum, modifier: i32) -> Datum {
    match datum {
        Datum::Text(text) | Datum::Padded(text, _) if modifier >= MODIFIER_OFFSET => {
            let spaces = max_characters(modifier).saturating_sub(text.chars().count());
            padded_text(text, spaces)
        }
        other => other,
    }
}

/// Builds a `char` from its text without the trailing spaces, and from their number.
pub(crate) fn padded_text(text: Arc<str>, spaces: usize) -> Datum {
    match u32::try_from(spaces) {
        Ok(spaces @ 1..) => Datum::Padded(text, spaces),
        _ => Datum::Text(text),
    }
}

/// Appends a text and its trailing spaces.
pub(crate) fn write_padded(text: &str, spaces: u32, out: &mut Vec<u8>) {
    out.extend_from_slice(text.as_bytes());
    out.resize(out.len() + spaces as usize, b' ');
}

pub(crate) fn max_characters(modifier: i32) -> usize {
    usize::try_from(modifier - MODIFIER_OFFSET).unwrap_or(usize::MAX)
}
