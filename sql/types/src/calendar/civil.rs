//! The Gregorian calendar, and the ranges of dates and timestamps.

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
pub const UNIX_EPOCH: i64 = -10_957 * MICROS_PER_DAY;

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

/// The calendar repeats after 400 years, which have this many days.
pub(super) const DAYS_PER_CYCLE: i64 = 146_097;
/// The earliest date is 4714-11-24 BC.
const FIRST_DAY: i64 = -2_451_545;
/// Dates end before 5874898-01-01.
const END_OF_DATES: i64 = 2_145_031_949;
/// Timestamps end before 294277-01-01.
const END_OF_TIMESTAMPS: i64 = 106_751_983 * MICROS_PER_DAY;
/// The days from 2000-01-01 to 2000-03-01. Years that begin in March have their leap day at the end.
const FIRST_MARCH: i64 = 60;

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
        let days = i64::from(days) - FIRST_MARCH;
        let (cycle, day_of_cycle) = (days.div_euclid(DAYS_PER_CYCLE), days.rem_euclid(DAYS_PER_CYCLE));
        let leap_days = day_of_cycle / 1460 - day_of_cycle / 36_524 + day_of_cycle / (DAYS_PER_CYCLE - 1);
        let year = (day_of_cycle - leap_days) / 365;
        let day_of_year = day_of_cycle - (365 * year + year / 4 - year / 100);
        let months_since_march = (5 * day_of_year + 2) / 153;
        Self {
            year: (2000 + 400 * cycle + year + (months_since_march + 2) / 12) as i32,
            month: ((months_since_march + 2) % 12 + 1) as i32,
            day: (day_of_year - (153 * months_since_march + 2) / 5 + 1) as i32,
        }
    }

    /// Counts the days since 2000-01-01. [`check_date`] tells whether the result is in range.
    pub fn to_days(self) -> i64 {
        let months = (i64::from(self.year) - 2000) * 12 + i64::from(self.month) - 3;
        let (year, months_since_march) = (months.div_euclid(12), months.rem_euclid(12));
        let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
        FIRST_MARCH + 365 * year + leap_days + (153 * months_since_march + 2) / 5 + i64::from(self.day) - 1
    }

    /// Returns true if the month exists and has the day.
    pub fn is_valid(self) -> bool {
        (1..=12).contains(&self.month) && (1..=days_in_month(self.year, self.month)).contains(&self.day)
    }
}

pub fn days_in_month(year: i32, month: i32) -> i32 {
    match month {
        2 => 28 + i32::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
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
