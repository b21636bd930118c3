//! The units of dates and times, and their values for a date, a time of day or an interval.

use sql_types::Interval;
use sql_types::calendar::{
    CivilDate, JULIAN_DAY_OF_2000, MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND, day_of_week,
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    Microsecond,
    Millisecond,
    Second,
    Minute,
    Hour,
    Day,
    Week,
    Month,
    Quarter,
    Year,
    Decade,
    Century,
    Millennium,
    Zone,
    ZoneHour,
    ZoneMinute,
    DayOfWeek,
    IsoDayOfWeek,
    DayOfYear,
    IsoYear,
    Julian,
    Epoch,
}

impl Unit {
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let name = name.to_ascii_lowercase();
        // PostgreSQL looks only at the first ten letters.
        Some(match name.get(..10).unwrap_or(&name) {
            "microsecon" | "us" | "usec" | "usecs" | "usecond" | "useconds" => Self::Microsecond,
            "millisecon" | "ms" | "msec" | "msecs" | "msecond" | "mseconds" => Self::Millisecond,
            "second" | "seconds" | "s" | "sec" | "secs" => Self::Second,
            "minute" | "minutes" | "m" | "min" | "mins" => Self::Minute,
            "hour" | "hours" | "h" | "hr" | "hrs" => Self::Hour,
            "day" | "days" | "d" => Self::Day,
            "week" | "weeks" | "w" => Self::Week,
            "month" | "months" | "mon" | "mons" => Self::Month,
            "quarter" | "qtr" => Self::Quarter,
            "year" | "years" | "y" | "yr" | "yrs" => Self::Year,
            "decade" | "decades" | "dec" | "decs" => Self::Decade,
            "century" | "centuries" | "c" | "cent" => Self::Century,
            "millennium" | "millennia" | "mil" | "mils" => Self::Millennium,
            "timezone" => Self::Zone,
            "timezone_h" => Self::ZoneHour,
            "timezone_m" => Self::ZoneMinute,
            "dow" => Self::DayOfWeek,
            "isodow" => Self::IsoDayOfWeek,
            "doy" => Self::DayOfYear,
            "isoyear" => Self::IsoYear,
            "julian" | "j" | "jd" => Self::Julian,
            "epoch" => Self::Epoch,
            _ => return None,
        })
    }

    /// Returns the length in microseconds, for a unit of at most an hour.
    pub(crate) fn micros(self) -> Option<i64> {
        Some(match self {
            Self::Microsecond => 1,
            Self::Millisecond => 1000,
            Self::Second => MICROS_PER_SECOND,
            Self::Minute => MICROS_PER_MINUTE,
            Self::Hour => MICROS_PER_HOUR,
            _ => return None,
        })
    }

    /// Returns the length in months, for a unit of at least a month.
    pub(crate) fn months(self) -> Option<i32> {
        Some(match self {
            Self::Month => 1,
            Self::Quarter => 3,
            Self::Year => 12,
            Self::Decade => 120,
            Self::Century => 1200,
            Self::Millennium => 12_000,
            _ => return None,
        })
    }

    /// Returns the unit's value for a finite date. The years before 1 are negative, and there is no year 0.
    pub(crate) fn of_date(self, date: i32) -> Option<i64> {
        let CivilDate { year, month, day } = CivilDate::from_days(date);
        let skip_zero = |count: i32| count - i32::from(count <= 0);
        let iso_day = (day_of_week(date) + 6) % 7 + 1;
        // A week belongs to the year of its Thursday.
        let thursday = date + 4 - iso_day;
        Some(i64::from(match self {
            Self::Day => day,
            Self::Week => (day_of_year(thursday) + 6) / 7,
            Self::Month => month,
            Self::Quarter => (month + 2) / 3,
            Self::Year => skip_zero(year),
            Self::Decade => year.div_euclid(10),
            Self::Century => skip_zero((year + 99).div_euclid(100)),
            Self::Millennium => skip_zero((year + 999).div_euclid(1000)),
            Self::DayOfWeek => day_of_week(date),
            Self::IsoDayOfWeek => iso_day,
            Self::DayOfYear => day_of_year(date),
            Self::IsoYear => skip_zero(CivilDate::from_days(thursday).year),
            Self::Julian => return Some(i64::from(date) + JULIAN_DAY_OF_2000),
            _ => return None,
        }))
    }

    /// Returns the unit's value for the months and days of an interval.
    pub(crate) fn of_interval(self, interval: Interval) -> Option<i64> {
        Some(i64::from(match self {
            Self::Day => interval.days,
            Self::Month => interval.months % 12,
            Self::Quarter => interval.months % 12 / 3 + 1,
            _ => interval.months / self.months()?,
        }))
    }

    /// Returns the unit's value for a time, as the coefficient and the scale of a decimal number.
    pub(crate) fn of_time(self, micros: i64) -> Option<(i64, u16)> {
        Some(match self {
            Self::Microsecond => (micros % MICROS_PER_MINUTE, 0),
            Self::Millisecond => (micros % MICROS_PER_MINUTE, 3),
            Self::Second => (micros % MICROS_PER_MINUTE, 6),
            Self::Minute => (micros / MICROS_PER_MINUTE % 60, 0),
            Self::Hour => (micros / MICROS_PER_HOUR, 0),
            _ => return None,
        })
    }
}

fn day_of_year(date: i32) -> i32 {
    let first = CivilDate { month: 1, day: 1, ..CivilDate::from_days(date) };
    (i64::from(date) - first.to_days() + 1) as i32
}
