//! Writes and reads times and durations as text. All times are in milliseconds since 1970, and all texts in UTC.

use core_types::Error;
use jiff::Timestamp;

/// The units of durations, each with its length in seconds.
const UNITS: [(char, u64); 4] = [('d', 86_400), ('h', 3_600), ('m', 60), ('s', 1)];

/// Returns a duration such as `365d`, without rounding.
pub fn format_duration(seconds: u64) -> String {
    let (unit, unit_s) =
        UNITS.into_iter().find(|(_, unit_s)| seconds.is_multiple_of(*unit_s)).unwrap_or(('s', 1));
    format!("{}{unit}", seconds / unit_s)
}

/// Parses a positive number with one of the units `s`, `m`, `h` and `d`. Returns seconds.
///
/// # Errors
/// `Invalid` for any other text.
pub fn parse_duration(text: &str) -> Result<u64, Error> {
    let in_unit =
        |(unit, unit_s): (char, u64)| text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(unit_s);
    let seconds = UNITS.into_iter().find_map(in_unit).filter(|seconds| *seconds > 0);
    seconds
        .ok_or_else(|| Error::invalid("expected a number with a unit, such as 90s, 5m (minutes), 12h or 30d"))
}

/// Returns a time such as `2026-12-22T07:00:00.000Z`.
pub fn format_time(time_ms: u64) -> String {
    let time = i64::try_from(time_ms).ok().and_then(|time_ms| Timestamp::from_millisecond(time_ms).ok());
    format!("{:.3}", time.unwrap_or(Timestamp::MAX))
}

/// Parses a time with a zone, such as `2026-12-22T07:00Z` or `2026-12-22 08:00:00+01:00`.
///
/// # Errors
/// `Invalid` for any other text.
pub fn parse_time(text: &str) -> Result<u64, Error> {
    let time = text.parse::<Timestamp>().ok().and_then(|time| u64::try_from(time.as_millisecond()).ok());
    time.ok_or_else(|| {
        Error::invalid(format!("{text:?} is not a time with a zone, such as 2026-12-22T07:00Z"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_need_a_unit() {
        for (text, seconds) in [("90s", 90), ("5m", 300), ("36h", 129_600), ("30d", 2_592_000)] {
            assert_eq!((parse_duration(text), format_duration(seconds).as_str()), (Ok(seconds), text));
        }
        for text in ["", "10", "0s", "d", "-1s", "1.5h", "5 m", "5ms", "1w", "999999999999999999d"] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn times_need_a_zone_and_keep_their_milliseconds() {
        assert_eq!(format_time(1_500), "1970-01-01T00:00:01.500Z");
        assert_eq!(parse_time(&format_time(1_797_922_800_123)), Ok(1_797_922_800_123));
        assert_eq!(parse_time("2026-12-22T07:00Z"), parse_time("2026-12-22 08:00:00+01:00"));
        for text in ["2026-12-22T07:00", "2026-12-22", "1969-12-31T23:00Z", "yesterday", ""] {
            assert!(parse_time(text).is_err(), "{text}");
        }
    }
}
