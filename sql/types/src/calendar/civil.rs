//! The Gregorian calendar, and the ranges of dates and timestamps.

use core_types::calendar;

use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;

pub const MICROS_PER_SECOND: i64 = 1_000_000;
pub const MICROS_PER_MINUTE: i64 = 60 * MICROS_PER_SECOND;
pub const MICROS_PER_HOUR: i64 = 60 * MICROS_PER_MINUTE;
pub const MICROS_PER_DAY: i64 = 24 * MICROS_PER_HOUR;

const DATE_INFINITY: i32 = i32::MAX;
const DATE_NEGATIVE_INFINITY: i32 = i32::MIN;
pub const TIMESTAMP_INFINITY: i64 = i64::MAX;
pub const TIMESTAMP_NEGATIVE_INFINITY: i64 = i64::MIN;
/// The Julian day of 2000-01-01.
pub const JULIAN_DAY_OF_2000: i64 = 2_451_545;
/// The timestamp of 1970-01-01 00:00.
pub const UNIX_EPOCH: i64 = -DAYS_FROM_1970_TO_2000 * MICROS_PER_DAY;

pub const MONTH_NAMES: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
pub const WEEKDAY_NAMES: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// The earliest date is 4714-11-24 BC.
const FIRST_DAY: i64 = -2_451_545;
/// Dates end before 5874898-01-01.
const END_OF_DATES: i64 = 2_145_031_949;
/// Timestamps end before 294277-01-01.
const END_OF_TIMESTAMPS: i64 = 106_751_983 * MICROS_PER_DAY;
/// The module [`calendar`] counts days since 1970, and SQL counts them since 2000.
const DAYS_FROM_1970_TO_2000: i64 = 10_957;

/// A date as year, month and day. The year 0 is 1 BC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CivilDate {
    pub year: i32,
    /// From 1 to 12.
    pub month: i32,
    /// From 1 to 31.
    pub day: i32,
}

impl CivilDate {
    pub fn from_days(days: i32) -> Self {
        let (year, month, day) = calendar::civil_from_days(i64::from(days) + DAYS_FROM_1970_TO_2000);
        Self { year: year as i32, month: month as i32, day: day as i32 }
    }

    /// Counts the days since 2000-01-01. [`check_date`] tells whether the result is in range.
    pub fn to_days(self) -> i64 {
        calendar::days_from_civil(self.year.into(), self.month.into(), self.day.into())
            - DAYS_FROM_1970_TO_2000
    }

    /// Returns true if the month exists and has the day.
    pub fn is_valid(self) -> bool {
        (1..=12).contains(&self.month) && (1..=days_in_month(self.year, self.month)).contains(&self.day)
    }
}

pub fn days_in_month(year: i32, month: i32) -> i32 {
    calendar::days_in_month(year.into(), month.into()) as i32
}

/// Returns 0 for a Sunday, up to 6 for a Saturday.
pub fn day_of_week(date: i32) -> i32 {
    (date.rem_euclid(7) + 6) % 7
}

pub fn is_finite_date(date: i32) -> bool {
    date != DATE_INFINITY && date != DATE_NEGATIVE_INFINITY
}

pub fn is_finite_timestamp(timestamp: i64) -> bool {
    timestamp != TIMESTAMP_INFINITY && timestamp != TIMESTAMP_NEGATIVE_INFINITY
}

pub(super) fn out_of_range(what: &str) -> SqlError {
    SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, format!("{what} out of range"))
}

/// Fails unless the days since 2000 are a finite date.
pub fn check_date(days: i64) -> SqlResult<i32> {
    if (FIRST_DAY..END_OF_DATES).contains(&days) { Ok(days as i32) } else { Err(out_of_range("date")) }
}

/// Fails unless the microseconds since 2000 are a finite timestamp.
pub fn check_timestamp(micros: i128) -> SqlResult<i64> {
    let range = FIRST_DAY * MICROS_PER_DAY..END_OF_TIMESTAMPS;
    i64::try_from(micros)
        .ok()
        .filter(|micros| range.contains(micros))
        .ok_or_else(|| out_of_range("timestamp"))
}

/// Splits a finite timestamp into its date and its time.
pub fn split_timestamp(timestamp: i64) -> (i32, i64) {
    (timestamp.div_euclid(MICROS_PER_DAY) as i32, timestamp.rem_euclid(MICROS_PER_DAY))
}

/// Returns the midnight at which a date begins. Infinities stay infinite.
pub fn date_to_timestamp(date: i32) -> SqlResult<i64> {
    match date {
        DATE_INFINITY => Ok(TIMESTAMP_INFINITY),
        DATE_NEGATIVE_INFINITY => Ok(TIMESTAMP_NEGATIVE_INFINITY),
        _ => check_timestamp(i128::from(date) * i128::from(MICROS_PER_DAY))
            .map_err(|error| SqlError::new(error.code, "date out of range for timestamp")),
    }
}

/// Drops the time of a timestamp. Infinities stay infinite.
pub fn timestamp_to_date(timestamp: i64) -> i32 {
    match timestamp {
        TIMESTAMP_INFINITY => DATE_INFINITY,
        TIMESTAMP_NEGATIVE_INFINITY => DATE_NEGATIVE_INFINITY,
        _ => split_timestamp(timestamp).0,
    }
}
