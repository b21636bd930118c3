//! Parses and prints `timestamp`, `date` and `time` values, and converts between these types.
//!
//! A `timestamp` is the number of milliseconds since 1970 (i64). A `date` is the number of days since 1970, plus 2^31
//! (u32). A `time` is the number of nanoseconds since midnight (i64). A literal without a time zone is in UTC.

use core_types::calendar::{civil_from_days, days_from_civil, days_in_month};

pub(crate) const MICROS_PER_SECOND: i64 = 1_000_000;

pub(super) const NANOS_PER_DAY: i64 = 86_400_000_000_000;
pub(super) const MILLIS_PER_DAY: i64 = 86_400_000;
/// The `date` value of 1970-01-01.
const DATE_ZERO: i64 = 1 << 31;

/// A cursor over ASCII text.
struct Scan<'a>(&'a [u8]);

impl Scan<'_> {
    fn accept(&mut self, byte: u8) -> bool {
        let hit = self.0.first() == Some(&byte);
        if hit {
            self.0 = &self.0[1..];
        }
        hit
    }

    /// Parses a number with `min` to `max` digits.
    fn number(&mut self, min: usize, max: usize) -> Option<i64> {
        let len = self.0.iter().take(max).take_while(|byte| byte.is_ascii_digit()).count();
        if len < min {
            return None;
        }
        let value = self.0[..len].iter().fold(0i64, |value, digit| value * 10 + i64::from(digit - b'0'));
        self.0 = &self.0[len..];
        Some(value)
    }

    /// Parses a fraction of a second with 1 to 9 digits. Returns nanoseconds.
    fn fraction(&mut self) -> Option<i64> {
        let before = self.0.len();
        let value = self.number(1, 9)?;
        Some(value * 10i64.pow(9 - (before - self.0.len()) as u32))
    }

    /// Parses a date in the format `[-]y...-m[m]-d[d]`. Returns the number of days since 1970.
    fn date(&mut self) -> Option<i64> {
        let negative = self.accept(b'-');
        let year = self.number(1, 7)?;
        let year = if negative { -year } else { year };
        let month = self.accept(b'-').then(|| self.number(1, 2))??;
        let day = self.accept(b'-').then(|| self.number(1, 2))??;
        let exists = (1..=12).contains(&month) && (1..=days_in_month(year, month)).contains(&day);
        exists.then(|| days_from_civil(year, month, day))
    }

    /// Parses a time in the format `h[h]:m[m][:s[s][.fraction]]`. Returns the number of nanoseconds since midnight. If
    /// `needs_seconds` is true, the seconds must not be missing.
    fn clock(&mut self, needs_seconds: bool) -> Option<i64> {
        let hour = self.number(1, 2).filter(|hour| *hour < 24)?;
        let minute = self.accept(b':').then(|| self.number(1, 2))??;
        let mut second = 0;
        let mut nanos = 0;
        if self.accept(b':') {
            second = self.number(1, 2)?;
            if self.accept(b'.') {
                nanos = self.fraction()?;
            }
        } else if needs_seconds {
            return None;
        }
        (minute < 60 && second < 60).then_some(((hour * 60 + minute) * 60 + second) * 1_000_000_000 + nanos)
    }

    /// Parses a time zone, such as `Z` or `+01:00`. Returns its offset from UTC in milliseconds, which is positive east
    /// of Greenwich.
    fn zone(&mut self) -> Option<i64> {
        let _ = self.accept(b' ');
        match self.0 {
            b"" | b"Z" | b"UTC" | b"GMT" => {
                self.0 = b"";
                return Some(0);
            }
            _ => {}
        }
        let sign = if self.accept(b'+') {
            1
        } else if self.accept(b'-') {
            -1
        } else {
            return None;
        };
        let hours = self.number(2, 2).filter(|hours| *hours <= 18)?;
        let _ = self.accept(b':');
        let minutes =
            if self.0.is_empty() { 0 } else { self.number(2, 2).filter(|minutes| *minutes < 60)? };
        Some(sign * (hours * 60 + minutes) * 60_000)
    }
}

/// Adds months to a timestamp (milliseconds since 1970). If the day does not exist in the new month, the result is the
/// last day of this month.
pub(super) fn add_months(millis: i64, months: i64) -> i64 {
    let (days, rest) = (millis.div_euclid(MILLIS_PER_DAY), millis.rem_euclid(MILLIS_PER_DAY));
    let (year, month, day) = civil_from_days(days);
    let month = month - 1 + months;
    let (year, month) = (year + month.div_euclid(12), month.rem_euclid(12) + 1);
    let days = days_from_civil(year, month, day.min(days_in_month(year, month)));
    days.wrapping_mul(MILLIS_PER_DAY).wrapping_add(rest)
}

/// Returns the number of calendar months from the month of one timestamp to the month of another.
pub(super) fn months_between(from: i64, to: i64) -> i64 {
    let month = |millis: i64| {
        let (year, month, _) = civil_from_days(millis.div_euclid(MILLIS_PER_DAY));
        12 * year + month
    };
    month(to) - month(from)
}

/// Formats a year with at least four digits. Like Java, puts a plus sign before longer numbers.
fn year_text(year: i64) -> String {
    match year {
        ..0 => format!("{year:05}"),
        0..10_000 => format!("{year:04}"),
        _ => format!("+{year}"),
    }
}

/// Formats a `timestamp`, such as `2011-02-03T04:05:06.789Z`. Years before our era have no sign, as in Cassandra.
pub(super) fn timestamp_text(millis: i64) -> String {
    let (year, month, day) = civil_from_days(millis.div_euclid(MILLIS_PER_DAY));
    let year = year_text(if year > 0 { year } else { 1 - year });
    // Remove the last six of the nine digits after the seconds.
    let time = time_text(millis.rem_euclid(MILLIS_PER_DAY) * 1_000_000);
    format!("{year}-{month:02}-{day:02}T{}Z", &time[..time.len() - 6])
}

/// Formats a `date`, such as `2011-02-03`.
pub(super) fn date_text(date: u32) -> String {
    let (year, month, day) = civil_from_days(i64::from(date) - DATE_ZERO);
    format!("{}-{month:02}-{day:02}", year_text(year))
}

/// Formats a `time`, such as `04:05:06.789000000`.
pub(super) fn time_text(nanos: i64) -> String {
    let seconds = nanos / 1_000_000_000;
    let (hour, minute, second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    format!("{hour:02}:{minute:02}:{second:02}.{:09}", nanos % 1_000_000_000)
}

/// Parses a `timestamp` literal, which is a number of milliseconds or a date. The date may be followed by a time and a
/// time zone, as in `2011-02-03 04:05:06.789+0100`. Returns the number of milliseconds since 1970.
pub(super) fn timestamp_from_text(text: &str) -> Option<i64> {
    if let Ok(millis) = text.parse() {
        return Some(millis);
    }
    let mut scan = Scan(text.as_bytes());
    let days = scan.date()?;
    let mut nanos = 0;
    if scan.accept(b'T') || (scan.0.get(1).is_some_and(u8::is_ascii_digit) && scan.accept(b' ')) {
        nanos = scan.clock(false)?;
    }
    let zone = scan.zone()?;
    scan.0.is_empty().then_some(days * MILLIS_PER_DAY + nanos / 1_000_000 - zone)
}

/// Parses a `date` literal, which is the number of days since 1970 plus 2^31, or has the format `yyyy-mm-dd`.
pub(super) fn date_from_text(text: &str) -> Option<u32> {
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        return text.parse().ok();
    }
    let mut scan = Scan(text.as_bytes());
    let days = scan.date()?;
    if scan.0.is_empty() { u32::try_from(days + DATE_ZERO).ok() } else { None }
}

/// Parses a `time` literal, which is a number of nanoseconds or has the format `hh:mm:ss[.fraction]`. Returns the
/// number of nanoseconds since midnight.
pub(super) fn time_from_text(text: &str) -> Option<i64> {
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        return text.parse().ok().filter(|nanos| *nanos < NANOS_PER_DAY);
    }
    let mut scan = Scan(text.as_bytes());
    let nanos = scan.clock(true)?;
    scan.0.is_empty().then_some(nanos)
}

/// Converts a `timestamp` (milliseconds since 1970) to the `date` on which it falls.
pub(crate) fn millis_to_date(millis: i64) -> u32 {
    // The result wraps around if the timestamp is more than 2^31 days before or after 1970.
    (millis.div_euclid(MILLIS_PER_DAY) + DATE_ZERO) as u32
}

/// Converts a `date` to the `timestamp` of its first moment, in milliseconds since 1970.
pub(crate) fn date_to_millis(date: u32) -> i64 {
    (i64::from(date) - DATE_ZERO) * MILLIS_PER_DAY
}

/// Converts a time in microseconds since 1970 to a `time`, the number of nanoseconds since midnight.
pub(crate) fn micros_to_time(micros: i64) -> i64 {
    micros.rem_euclid(NANOS_PER_DAY / 1000) * 1000
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn timestamp_literals_are_parsed() {
        let cases = [
            ("1970-01-01", 0),
            ("1970-01-02 00:00", 86_400_000),
            ("2011-02-03T04:05:06.789+0000", 1_296_705_906_789),
            ("2011-02-03 04:05:06+01:00", 1_296_702_306_000),
            ("2011-02-03 04:05:06.789123 UTC", 1_296_705_906_789),
            ("2011-02-03T04:05Z", 1_296_705_900_000),
            ("2011-02-03+0000", 1_296_691_200_000),
            ("-5", -5),
            ("1969-12-31T23:59:59.999Z", -1),
        ];
        for (text, millis) in cases {
            assert_eq!(timestamp_from_text(text), Some(millis), "{text}");
        }
        for wrong in
            ["", "2011-02-30", "2011-13-01", "2011-02-03T25:00", "2011-02-03T04:05 Mars", "x", "2011-02"]
        {
            assert_eq!(timestamp_from_text(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn months_are_added_like_in_a_calendar() {
        let millis = |text: &str| timestamp_from_text(text).unwrap();
        for (from, months, to) in [
            ("2024-01-31T01:02", 1, "2024-02-29T01:02"),
            ("2024-01-31", 13, "2025-02-28"),
            ("2024-03-31", -1, "2024-02-29"),
            ("1969-12-31", -12, "1968-12-31"),
        ] {
            assert_eq!(add_months(millis(from), months), millis(to), "{from}");
        }
    }

    #[test]
    fn date_and_time_literals_are_parsed_and_converted() {
        assert_eq!(date_from_text("1970-01-01"), Some(1 << 31));
        assert_eq!(date_from_text("1969-12-31"), Some((1 << 31) - 1));
        assert_eq!(date_from_text("-5877641-06-23"), Some(0));
        assert_eq!(date_from_text("5881580-07-11"), Some(u32::MAX));
        assert_eq!(date_from_text("5881580-07-12"), None);
        assert_eq!(date_from_text("2147483648"), Some(1 << 31));
        assert_eq!(time_from_text("08:12:54.123"), Some(29_574_123_000_000));
        assert_eq!(time_from_text("86399999999999"), Some(NANOS_PER_DAY - 1));
        assert_eq!(time_from_text("86400000000000"), None);
        assert_eq!(time_from_text("08:12"), None);
        assert_eq!(date_to_millis(millis_to_date(-1)), -MILLIS_PER_DAY);
        assert_eq!(micros_to_time(-1), NANOS_PER_DAY - 1000);
    }
}
