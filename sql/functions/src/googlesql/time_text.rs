//! Reads and writes the canonical texts of dates, timestamps and time zones.

use std::ops::RangeInclusive;

use sql_types::calendar::{CivilDate, format_offset};
use sql_types::{Datum, SessionZone, SqlError, SqlResult, SqlState};

use super::time_values::{
    DAY, HOUR, MINUTE, SECOND, civil_days, date_result, micros, timestamp_result, to_instant,
};
use crate::errors::invalid_parameter;

const MAX_OFFSET_MINUTES: i64 = 14 * 60;

/// Takes as many digits as there are and as `digits` allows.
pub(super) fn take_number(rest: &mut &str, digits: RangeInclusive<usize>) -> Option<i64> {
    let count = rest.bytes().take(*digits.end()).take_while(u8::is_ascii_digit).count();
    let number = rest[..count].parse().ok().filter(|_| digits.contains(&count))?;
    *rest = &rest[count..];
    Some(number)
}

/// Takes one of the characters, if the text begins with it.
pub(super) fn take_one_of(rest: &mut &str, characters: &str) -> Option<char> {
    let first = rest.chars().next().filter(|first| characters.contains(*first))?;
    *rest = &rest[first.len_utf8()..];
    Some(first)
}

/// Takes a separator, and the one or two digits after it.
fn take_field(rest: &mut &str, separators: &str) -> Option<i64> {
    take_one_of(rest, separators)?;
    take_number(rest, 1..=2)
}

/// Takes up to nine digits after a decimal point, and returns them as nanoseconds.
pub(super) fn take_fraction(rest: &mut &str) -> Option<i128> {
    if take_one_of(rest, ".").is_none() {
        return Some(0);
    }
    let length = rest.len();
    let digits = take_number(rest, 1..=9)?;
    Some(i128::from(digits) * 10_i128.pow((9 + rest.len() - length) as u32))
}

/// Takes an offset such as `+5`, `-08:30` or `+0530`, and returns its seconds.
pub(super) fn take_offset(rest: &mut &str) -> Option<i32> {
    let sign = if take_one_of(rest, "+-")? == '-' { -1 } else { 1 };
    let hours = take_number(rest, 1..=2)?;
    let minutes =
        if rest.starts_with(':') { take_field(rest, ":")? } else { take_number(rest, 1..=2).unwrap_or(0) };
    let total = hours * 60 + minutes;
    (minutes < 60 && total <= MAX_OFFSET_MINUTES).then_some(sign * total as i32 * 60)
}

fn take_date(rest: &mut &str) -> Option<i128> {
    civil_days(take_number(rest, 4..=5)?, take_field(rest, "-")?, take_field(rest, "-")?)
}

fn take_time(rest: &mut &str) -> Option<i128> {
    let (hour, minute, second) = (take_field(rest, " Tt")?, take_field(rest, ":")?, take_field(rest, ":")?);
    let time = i128::from(hour * 3600 + minute * 60 + second) * SECOND + take_fraction(rest)?;
    (hour < 24 && minute < 60 && second <= 60).then_some(time)
}

fn invalid(kind: &str, text: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_DATETIME_FORMAT, format!("Invalid {kind}: '{text}'"))
}

pub(super) fn parse_date(text: &str) -> SqlResult<Datum> {
    let mut rest = text;
    date_result(take_date(&mut rest).filter(|_| rest.is_empty()).ok_or_else(|| invalid("date", text))?)
}

/// Reads a timestamp. `zone` applies if the text has no zone, and `may_have_zone` tells whether it may have one.
pub(super) fn parse_timestamp(text: &str, zone: &SessionZone, may_have_zone: bool) -> SqlResult<Datum> {
    let (mut rest, invalid) = (text, || invalid("timestamp", text));
    let mut local = take_date(&mut rest).ok_or_else(invalid)? * DAY;
    if !rest.is_empty() {
        local += take_time(&mut rest).ok_or_else(invalid)?;
    }
    let zone = match rest.as_bytes() {
        [] => zone,
        _ if !may_have_zone => return Err(invalid()),
        [b'Z' | b'z'] => &SessionZone::utc(),
        [b'+' | b'-', ..] => &parse_zone(rest)?,
        [b' ', first, ..] if first.is_ascii_alphabetic() => &parse_zone(&rest[1..])?,
        _ => return Err(invalid()),
    };
    timestamp_result(to_instant(local, zone)?)
}

/// Reads an offset, which may follow `UTC`, or the name of a zone in its exact spelling.
pub(super) fn parse_zone(text: &str) -> SqlResult<SessionZone> {
    let mut rest = text.strip_prefix("UTC").unwrap_or(text);
    if let Some(seconds) = take_offset(&mut rest).filter(|_| rest.is_empty()) {
        return SessionZone::fixed(seconds);
    }
    // Rules of POSIX such as `ABC+3` are not names.
    let is_name = text.contains('/')
        || !text.contains(|character: char| character.is_ascii_digit())
        || ["EST5EDT", "CST6CDT", "MST7MDT", "PST8PDT"].contains(&text);
    let zone = SessionZone::parse(text).ok().filter(|zone| is_name && zone.name() == text);
    zone.ok_or_else(|| invalid_parameter(format!("Invalid time zone: {text}")))
}

pub(super) fn date_text(days: i32) -> String {
    let CivilDate { year, month, day } = CivilDate::from_days(days);
    format!("{year:04}-{month:02}-{day:02}")
}

/// Writes a local time. Its fraction has 0, 3, 6 or 9 digits.
pub(super) fn local_text(local: i128, separator: char) -> String {
    let (date, time) = (date_text(local.div_euclid(DAY) as i32), local.rem_euclid(DAY));
    let (hour, minute, second) = (time / HOUR, time / MINUTE % 60, time / SECOND % 60);
    let fraction = format!(".{:09}", time % SECOND);
    let fraction = fraction.trim_end_matches("000").trim_end_matches('.');
    format!("{date}{separator}{hour:02}:{minute:02}:{second:02}{fraction}")
}

/// Returns the zone's offset in seconds, cut to whole minutes as all texts show it.
pub(super) fn shown_offset(instant: i128, zone: &SessionZone) -> i32 {
    zone.offset_seconds(micros(instant)) / 60 * 60
}

pub(super) fn timestamp_text(instant: i128, zone: &SessionZone) -> String {
    let offset = shown_offset(instant, zone);
    local_text(instant + i128::from(offset) * SECOND, ' ') + &format_offset(offset)
}
