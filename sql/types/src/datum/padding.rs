//! Adds the trailing spaces of `char(n)`, which values lack until they are shown.

use super::Datum;
use crate::sql_type::MODIFIER_OFFSET;

/// Gives a `char(n)`, or each element of an array of them, its trailing spaces.
///
/// An array stays as it is if the spaces would make it too large for a value.
pub fn pad(datum: Datum, modifier: i32) -> Datum {
    match &datum {
        _ if modifier < MODIFIER_OFFSET => datum,
        Datum::Text(text) => match max_characters(modifier).saturating_sub(text.chars().count()) {
            0 => datum,
            missing => Datum::text(format!("{text}{}", " ".repeat(missing))),
        },
        Datum::Array(_) => datum.clone().map_elements(|element| Ok(pad(element, modifier))).unwrap_or(datum),
        _ => datum,
    }
}

pub(crate) fn max_characters(modifier: i32) -> usize {
    usize::try_from(modifier - MODIFIER_OFFSET).unwrap_or(usize::MAX)
}
