//! Converts between dates of the Gregorian calendar and days since 1970-01-01.
//!
//! The crate `jiff` ends with the year 9999, but the dates of CQL and SQL reach millions of years. The year 0 is 1 BC.
//!
//! The algorithms are from Hinnant, "chrono-Compatible Low-Level Date Algorithms". Their years begin in March, so that
//! a leap day is the last day of its year, and the lengths of the other months follow a formula.

/// The calendar repeats after 400 years, which have this many days.
pub const DAYS_PER_CYCLE: i64 = 146_097;

/// Number of days from the beginning of a cycle, 0000-03-01, to 1970-01-01.
const DAYS_BEFORE_1970: i64 = 719_468;

/// Returns the number of days from 1970-01-01 to a date. A month or day that is too large continues in the next year or
/// month, so a caller that must reject such dates asks [`days_in_month`].
pub fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    // January and February count as the last months of the year before.
    let months = year * 12 + month - 3;
    let (year, months_since_march) = (months.div_euclid(12), months.rem_euclid(12));

    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    365 * year + leap_days + days_before_month(months_since_march) + day - 1 - DAYS_BEFORE_1970
}

/// Returns the year, month and day of the date that is `days` days after 1970-01-01.
pub fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let days = days + DAYS_BEFORE_1970;
    let (cycle, day_of_cycle) = (days.div_euclid(DAYS_PER_CYCLE), days.rem_euclid(DAYS_PER_CYCLE));

    // Without their leap days, all years of the cycle have the same length.
    let leap_days = day_of_cycle / 1460 - day_of_cycle / 36_524 + day_of_cycle / (DAYS_PER_CYCLE - 1);
    let year = (day_of_cycle - leap_days) / 365;
    let day_of_year = day_of_cycle - (365 * year + year / 4 - year / 100);
    debug_assert!((0..366).contains(&day_of_year), "the day {day_of_year} is outside of its year");

    // January and February belong to the next year of the calendar.
    let months_since_march = (5 * day_of_year + 2) / 153;
    let day = day_of_year - days_before_month(months_since_march) + 1;
    (400 * cycle + year + (months_since_march + 2) / 12, (months_since_march + 2) % 12 + 1, day)
}

/// Returns the length of a month. January is 1.
pub fn days_in_month(year: i64, month: i64) -> i64 {
    match month {
        2 => 28 + i64::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// Returns the number of days from the first of March to the first of a later month.
fn days_before_month(months_since_march: i64) -> i64 {
    (153 * months_since_march + 2) / 5
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_date_of_a_cycle_follows_the_date_before() {
        assert_eq!((days_from_civil(1970, 1, 1), days_from_civil(2000, 1, 1)), (0, 10_957));
        let mut days = days_from_civil(-200, 1, 1);
        for year in -200..200 {
            for month in 1..=12 {
                for day in 1..=days_in_month(year, month) {
                    assert_eq!(civil_from_days(days), (year, month, day));
                    assert_eq!(days_from_civil(year, month, day), days);
                    days += 1;
                }
            }
        }
    }
}
