//! Writes and reads times as text. All times are in milliseconds since 1970, and all texts in UTC.

use core_types::Error;
use jiff::Timestamp;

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
    fn times_need_a_zone_and_keep_their_milliseconds() {
        assert_eq!(format_time(1_500), "1970-01-01T00:00:01.500Z");
        assert_eq!(parse_time(&format_time(1_797_922_800_123)), Ok(1_797_922_800_123));
        assert_eq!(parse_time("2026-12-22T07:00Z"), parse_time("2026-12-22 08:00:00+01:00"));
        for text in ["2026-12-22T07:00", "2026-12-22", "1969-12-31T23:00Z", "yesterday", ""] {
            assert!(parse_time(text).is_err(), "{text}");
        }
    }
}
