//! Dates, times, intervals and time zones.
//!
//! A date counts days since 2000-01-01, a time microseconds since midnight, and a timestamp microseconds
//! since 2000-01-01 00:00. The least and the greatest integer stand for the infinite dates and timestamps.

mod abbreviations;
mod arithmetic;
mod civil;
mod interval;
mod zone;

pub(crate) use abbreviations::{Meaning, find_abbreviation};
pub use arithmetic::{add_days, add_interval, add_to_time, subtract_dates, subtract_timestamps};
pub use civil::{
    CivilDate, JULIAN_DAY_OF_2000, MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND,
    MONTH_NAMES, TIMESTAMP_INFINITY, TIMESTAMP_NEGATIVE_INFINITY, UNIX_EPOCH, WEEKDAY_NAMES, check_date,
    check_timestamp, date_to_timestamp, day_of_week, days_in_month, is_finite_date, is_finite_timestamp,
    split_timestamp, timestamp_to_date,
};
pub use interval::Interval;
pub use zone::{SessionZone, format_offset};
