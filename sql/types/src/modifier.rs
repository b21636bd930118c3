//! Makes values fit the length or the precision in a type such as `varchar(10)` or `numeric(8, 2)`.

use crate::calendar::{Interval, check_timestamp, is_finite_timestamp};
use crate::datum::Datum;
use crate::datum::padding::{drop_padding, max_characters, padded_text};
use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, MAX_TIME_PRECISION, SqlType, precision_and_scale};
use crate::{ZonedTime, bits, vector};

/// Identifiers and values of the type `name` are cut to this length.
pub const MAX_NAME_BYTES: usize = 63;

/// Builds a value of a string type: a `char` only counts its trailing spaces, and `name` is cut to 63 bytes.
pub(crate) fn string_value(base: BaseType, text: &str) -> Datum {
    match base {
        BaseType::Citext => Datum::Caseless(text.into()),
        BaseType::Bpchar => {
            let trimmed = text.trim_end_matches(' ');
            padded_text(trimmed.into(), text.len() - trimmed.len())
        }
        BaseType::Name => Datum::text(&text[..text.floor_char_boundary(MAX_NAME_BYTES)]),
        _ => Datum::text(text),
    }
}

/// Rounds or cuts a value for a modifier. Only an explicit cast may cut off characters other than spaces.
pub fn apply_modifier(datum: Datum, sql_type: SqlType, modifier: i32, is_explicit: bool) -> SqlResult<Datum> {
    let base = sql_type.base;
    Ok(match &datum {
        _ if modifier < 0 => datum,
        Datum::Array(_) => {
            datum.map_elements(|element| apply_modifier(element, base.into(), modifier, is_explicit))?
        }
        Datum::Padded(..) => apply_modifier(drop_padding(datum)?, sql_type, modifier, is_explicit)?,
        Datum::Text(text) if matches!(base, BaseType::Varchar | BaseType::Bpchar) => {
            let Some((end, _)) = text.char_indices().nth(max_characters(modifier)) else { return Ok(datum) };
            if !is_explicit && text[end..].bytes().any(|byte| byte != b' ') {
                let message = format!("value too long for type {}", SqlType::from(base).display(modifier));
                return Err(SqlError::new(SqlState::STRING_DATA_RIGHT_TRUNCATION, message));
            }
            drop_padding(string_value(base, &text[..end]))?
        }
        Datum::Text(digits) if base.is_bit_string() => {
            bits::fit(digits, base, modifier as usize, is_explicit)?
        }
        Datum::Bytes(_) if base == BaseType::TimeTz => {
            let round =
                |time: ZonedTime| ZonedTime { micros: round_micros(time.micros, modifier) as i64, ..time };
            ZonedTime::from_datum(&datum).map(round).map(ZonedTime::to_datum).into()
        }
        Datum::Bytes(bytes) if base == BaseType::Vector => {
            vector::check_dimensions(bytes, modifier).map(|()| datum)?
        }
        // Only GoogleSQL gives a modifier to `text` and `bytea`. It is their maximum length.
        Datum::Text(text) if base == BaseType::Text && text.chars().nth(modifier as usize).is_some() => {
            return Err(too_long(modifier));
        }
        Datum::Bytes(bytes) if base == BaseType::Bytea && bytes.len() > modifier as usize => {
            return Err(too_long(modifier));
        }
        Datum::Numeric(number) => {
            let (precision, scale) = precision_and_scale(modifier);
            Datum::Numeric(number.fit(precision, scale)?)
        }
        Datum::Time(time) => Datum::Time(round_micros(*time, modifier) as i64),
        Datum::Timestamp(timestamp) | Datum::PreciseTimestamp(timestamp, _)
            if is_finite_timestamp(*timestamp) =>
        {
            Datum::Timestamp(check_timestamp(round_micros(*timestamp, modifier))?)
        }
        Datum::Interval(Interval { months, days, micros }) => {
            Interval::from_parts((*months).into(), (*days).into(), round_micros(*micros, modifier))?.into()
        }
        _ => datum,
    })
}

fn too_long(length: i32) -> SqlError {
    SqlError::new(
        SqlState::STRING_DATA_RIGHT_TRUNCATION,
        format!("the value is longer than the limit of its column, {length}"),
    )
}

/// Rounds to the digits after the decimal point that the lower half of the modifier allows.
fn round_micros(micros: i64, modifier: i32) -> i128 {
    let unit = 10i128.pow((MAX_TIME_PRECISION - (modifier & 0xffff)).max(0) as u32);
    (i128::from(micros) + i128::from(micros.signum()) * (unit / 2)) / unit * unit
}
