//! Reads `hours:minutes:seconds`, which timestamps and intervals share.

use super::scalar::is_digits;
use crate::calendar::{MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND};

/// Longer text is refused before it is read, as in PostgreSQL.
pub(super) const MAX_TEXT_BYTES: usize = 256;

/// The reason why the text of a date, a time or an interval is refused.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Problem {
    Syntax,
    FieldOverflow,
    /// The month or the day is impossible in any year, so the two may be swapped.
    MonthOrDayOverflow,
    OffsetOverflow,
    UnknownZone(String),
}

pub(super) fn number(digits: &str) -> Result<i64, Problem> {
    if is_digits(digits) { digits.parse().map_err(|_| Problem::FieldOverflow) } else { Err(Problem::Syntax) }
}

/// Reads the digits after a decimal point.
pub(super) fn fraction(digits: &str) -> Result<f64, Problem> {
    match digits {
        "" => Ok(0.0),
        _ if is_digits(digits) => format!(".{digits}").parse().map_err(|_| Problem::Syntax),
        _ => Err(Problem::Syntax),
    }
}

/// Reads `h:m`, `h:m:s` or `m:s.f` as microseconds. The hours have no limit, and the seconds may be 60.
pub(super) fn parse_clock(text: &str) -> Result<i64, Problem> {
    let (whole, fraction_digits) =
        text.split_once('.').map_or((text, None), |(left, right)| (left, Some(right)));
    let mut parts = whole.splitn(3, ':').map(|part| if part.is_empty() { Ok(0) } else { number(part) });
    let (hours, minutes, seconds) = match (parts.next(), parts.next(), parts.next(), fraction_digits) {
        (Some(hours), Some(minutes), Some(seconds), _) => (hours?, minutes?, seconds?),
        (Some(hours), Some(minutes), None, None) => (hours?, minutes?, 0),
        (Some(minutes), Some(seconds), None, Some(_)) => (0, minutes?, seconds?),
        _ => return Err(Problem::Syntax),
    };
    let micros = (fraction(fraction_digits.unwrap_or(""))? * 1e6).round_ties_even() as i64;
    if minutes > 59 || seconds > 60 {
        return Err(Problem::FieldOverflow);
    }
    let within_hour = minutes * MICROS_PER_MINUTE + seconds * MICROS_PER_SECOND + micros;
    hours
        .checked_mul(MICROS_PER_HOUR)
        .and_then(|hours| hours.checked_add(within_hour))
        .ok_or(Problem::FieldOverflow)
}
