//! The ranges of dates and timestamps, and their conversion in time zones.
//!
//! An instant counts nanoseconds since 2000-01-01 in UTC. A local time counts them on the clocks of a zone.

use sql_types::calendar::{CivilDate, MICROS_PER_DAY};
use sql_types::{Datum, SessionZone, SqlResult};

use super::time_text::parse_zone;
use crate::call::FunctionCall;
use crate::errors::datetime_overflow;

pub(super) const SECOND: i128 = 1_000_000_000;
pub(super) const MINUTE: i128 = 60 * SECOND;
pub(super) const HOUR: i128 = 60 * MINUTE;
pub(super) const DAY: i128 = 24 * HOUR;
/// The days from 0001-01-01 to 9999-12-31, counted from 2000.
const DAYS: std::ops::RangeInclusive<i128> = -730_119..=2_921_939;

pub(super) fn date_result(days: i128) -> SqlResult<Datum> {
    if DAYS.contains(&days) {
        Ok(Datum::Date(days as i32))
    } else {
        Err(datetime_overflow("Date is out of range"))
    }
}

/// Returns an argument that is a date. Fails for the dates that only PostgreSQL has.
pub(super) fn date_argument(call: &FunctionCall<'_>, index: usize) -> SqlResult<i32> {
    let date = call.date(index)?;
    date_result(date.into()).map(|_| date)
}

pub(super) fn timestamp_result(instant: i128) -> SqlResult<Datum> {
    if !DAYS.contains(&instant.div_euclid(DAY)) {
        return Err(datetime_overflow("Timestamp is out of range"));
    }
    Ok(Datum::timestamp(micros(instant), instant.rem_euclid(1000) as u16))
}

pub(super) fn micros(nanos: i128) -> i64 {
    nanos.div_euclid(1000) as i64
}

/// Counts the days since 2000, if the calendar has this date.
pub(super) fn civil_days(year: i64, month: i64, day: i64) -> Option<i128> {
    let year = i32::try_from(year).ok().filter(|year| (0..=10_000).contains(year))?;
    let date = CivilDate { year, month: month.try_into().ok()?, day: day.try_into().ok()? };
    date.is_valid().then(|| date.to_days().into())
}

/// Returns the zone that an argument names, or the session's zone if the call has no such argument.
pub(super) fn zone_argument(call: &FunctionCall<'_>, index: usize) -> SqlResult<SessionZone> {
    call.optional_text(index).map_or_else(|| Ok(call.environment.time_zone().clone()), parse_zone)
}

pub(super) fn to_local(instant: i128, zone: &SessionZone) -> i128 {
    instant + i128::from(zone.offset_seconds(micros(instant))) * SECOND
}

/// Converts a local time to an instant. A time that is repeated gives the earlier instant.
pub(super) fn to_instant(local: i128, zone: &SessionZone) -> SqlResult<i128> {
    let earlier =
        local - i128::from(zone.offset_seconds(micros(local).saturating_sub(MICROS_PER_DAY))) * SECOND;
    if to_local(earlier, zone) == local {
        return Ok(earlier);
    }
    Ok(i128::from(zone.to_utc(micros(local))?) * 1000 + local.rem_euclid(1000))
}

/// Returns the date of a timestamp, in the zone of the second argument.
pub(super) fn date_of_timestamp(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    date_result(to_local(call.nanos(0)?, &zone_argument(call, 1)?).div_euclid(DAY))
}

/// Returns the instant at which a date begins, in the zone of the second argument.
pub(super) fn start_of_date(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    timestamp_result(to_instant(i128::from(date_argument(call, 0)?) * DAY, &zone_argument(call, 1)?)?)
}
