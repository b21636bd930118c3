//! Adds to dates, times and timestamps, and subtracts them from each other.

use super::civil::{
    CivilDate, MICROS_PER_DAY, check_date, check_timestamp, days_in_month, is_finite_date,
    is_finite_timestamp, split_timestamp,
};
use super::interval::Interval;
use super::zone::SessionZone;
use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;

/// Adds days to a date. Infinities stay infinite.
pub fn add_days(date: i32, days: i64) -> SqlResult<i32> {
    if is_finite_date(date) { check_date(days.saturating_add(date.into())) } else { Ok(date) }
}

/// Returns the days from `earlier` to `later`.
pub fn subtract_dates(later: i32, earlier: i32) -> SqlResult<i32> {
    if !is_finite_date(later) || !is_finite_date(earlier) {
        return Err(SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, "cannot subtract infinite dates"));
    }
    Ok(later.saturating_sub(earlier))
}

/// Adds first the months, then the days and then the rest of an interval. Infinities stay infinite.
///
/// A timestamp with time zone needs the session's zone, in which months and days keep the time of day.
pub fn add_interval(timestamp: i64, interval: Interval, zone: Option<&SessionZone>) -> SqlResult<i64> {
    if !is_finite_timestamp(timestamp) {
        return Ok(timestamp);
    }
    let change_date = |timestamp: i64, change: &dyn Fn(i32) -> i64| {
        let (date, time) = split_timestamp(zone.map_or(Ok(timestamp), |zone| zone.to_local(timestamp))?);
        let local =
            check_timestamp(i128::from(change(date)) * i128::from(MICROS_PER_DAY) + i128::from(time))?;
        zone.map_or(Ok(local), |zone| zone.to_utc(local))
    };
    let mut timestamp = timestamp;
    if interval.months != 0 {
        timestamp = change_date(timestamp, &|date| add_months(date, interval.months))?;
    }
    if interval.days != 0 {
        timestamp = change_date(timestamp, &|date| i64::from(date) + i64::from(interval.days))?;
    }
    check_timestamp(i128::from(timestamp) + i128::from(interval.micros))
}

/// Adds months, and takes the last day of a month that is too short.
fn add_months(date: i32, months: i32) -> i64 {
    let date = CivilDate::from_days(date);
    let months = i64::from(date.year) * 12 + i64::from(date.month - 1) + i64::from(months);
    let (year, month) = (months.div_euclid(12) as i32, months.rem_euclid(12) as i32 + 1);
    CivilDate { year, month, day: date.day.min(days_in_month(year, month)) }.to_days()
}

/// Returns the time from `earlier` to `later`, with each 24 hours as a day.
pub fn subtract_timestamps(later: i64, earlier: i64) -> SqlResult<Interval> {
    if !is_finite_timestamp(later) || !is_finite_timestamp(earlier) {
        return Err(SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, "cannot subtract infinite timestamps"));
    }
    let (micros, day) = (i128::from(later) - i128::from(earlier), i128::from(MICROS_PER_DAY));
    Interval::from_parts(0, micros / day, micros % day)
}

/// Adds microseconds to a time of day, and drops whole days.
pub fn add_to_time(time: i64, micros: i64) -> i64 {
    (time % MICROS_PER_DAY + micros % MICROS_PER_DAY).rem_euclid(MICROS_PER_DAY)
}
