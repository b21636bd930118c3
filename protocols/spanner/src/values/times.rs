//! Reads and writes dates and timestamps as in RFC 3339, and intervals as in ISO 8601.

use sql_types::{
    Datum, Interval, SqlError, SqlResult, SqlState,
    calendar::{
        CivilDate, MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND, is_finite_date,
        is_finite_timestamp, split_timestamp,
    },
};

/// Returns the numbers between the `separator`s, which must have these numbers of digits.
fn numbers(text: &str, separator: char, digits: [usize; 3]) -> Option<[i32; 3]> {
    let mut parts = text.split(separator);
    let [first, second, third] = digits.map(|count| {
        parts
            .next()
            .filter(|part| part.len() == count && part.bytes().all(|byte| byte.is_ascii_digit()))?
            .parse()
            .ok()
    });
    parts.next().is_none().then_some([first?, second?, third?])
}

/// Returns the days since 2000.
pub(super) fn parse_date(text: &str) -> Option<i32> {
    let [year, month, day] = numbers(text, '-', [4, 2, 2])?;
    Some(CivilDate { year, month, day }).filter(|date| year > 0 && date.is_valid())?.to_days().try_into().ok()
}

pub(super) fn parse_timestamp(text: &str) -> Option<Datum> {
    let (date, time) = text.strip_suffix('Z')?.split_once('T')?;
    let (time, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let [hour, minute, second] = numbers(time, ':', [2; 3])
        .filter(|[hour, minute, second]| *hour < 24 && *minute < 60 && *second < 60)?;
    let is_fraction = (1..=9).contains(&fraction.len()) && fraction.bytes().all(|byte| byte.is_ascii_digit());
    let nanos: i64 = is_fraction.then(|| format!("{fraction:0<9}"))?.parse().ok()?;
    let seconds = i64::from((hour * 60 + minute) * 60 + second);
    let micros = i64::from(parse_date(date)?) * MICROS_PER_DAY + seconds * MICROS_PER_SECOND + nanos / 1_000;
    Some(Datum::timestamp(micros, (nanos % 1_000) as u16))
}

fn out_of_range() -> SqlError {
    SqlError::new(SqlState::DATETIME_FIELD_OVERFLOW, "Spanner has no dates outside of the years 1 to 9999")
}

pub(super) fn date_text(days: i32) -> SqlResult<String> {
    let date = is_finite_date(days)
        .then(|| CivilDate::from_days(days))
        .filter(|date| (1..=9999).contains(&date.year));
    date.map(|CivilDate { year, month, day }| format!("{year:04}-{month:02}-{day:02}"))
        .ok_or_else(out_of_range)
}

pub(crate) fn timestamp_text(micros: i64, nanos: u16) -> SqlResult<String> {
    let (days, time) =
        is_finite_timestamp(micros).then(|| split_timestamp(micros)).ok_or_else(out_of_range)?;
    let (seconds, fraction) =
        (time / MICROS_PER_SECOND, fraction_text(time % MICROS_PER_SECOND * 1_000 + i64::from(nanos)));
    Ok(format!(
        "{}T{:02}:{:02}:{:02}{fraction}Z",
        date_text(days)?,
        seconds / 3_600,
        seconds / 60 % 60,
        seconds % 60
    ))
}

/// Returns the point and the digits of a fraction of a second, without zeros at the end.
fn fraction_text(nanos: i64) -> String {
    format!(".{nanos:09}").trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Returns whether the seconds of an interval have a digit beyond the microseconds.
pub(super) fn has_nanoseconds(interval: &str) -> bool {
    interval.split_once('.').is_some_and(|(_, fraction)| fraction.trim_end_matches(['S', '0']).len() > 6)
}

pub(super) fn interval_text(Interval { months, days, micros }: Interval) -> String {
    let part = |count: i64, unit: char| if count == 0 { String::new() } else { format!("{count}{unit}") };
    let date = part((months / 12).into(), 'Y') + &part((months % 12).into(), 'M') + &part(days.into(), 'D');
    let mut time =
        part(micros / MICROS_PER_HOUR, 'H') + &part(micros % MICROS_PER_HOUR / MICROS_PER_MINUTE, 'M');
    if let rest @ 1.. = (micros % MICROS_PER_MINUTE).abs() {
        let (sign, fraction) =
            (if micros < 0 { "-" } else { "" }, fraction_text(rest % MICROS_PER_SECOND * 1_000));
        time += &format!("{sign}{}{fraction}S", rest / MICROS_PER_SECOND);
    }
    match (date.is_empty(), time.is_empty()) {
        (true, true) => "P0Y".to_owned(),
        (_, true) => format!("P{date}"),
        (_, false) => format!("P{date}T{time}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_keep_their_nanoseconds_or_are_refused() {
        for text in [
            "0001-01-01T00:00:00Z",
            "1969-12-31T23:59:59.999999999Z",
            "9999-12-31T23:59:59.000000001Z",
            "2024-02-29T01:02:03.5Z",
        ] {
            let (micros, nanos) = parse_timestamp(text).unwrap().as_timestamp().unwrap();
            assert_eq!(timestamp_text(micros, nanos).unwrap(), text);
        }
        let dates = ["2023-02-29", "0000-01-01", "2024-13-01", "+024-01-01", "2024-01-01-01"]
            .map(|date| format!("{date}T00:00:00Z"));
        let times = ["24:00:00Z", "00:00:00", "00:00:00.Z", "00:00:00.1234567891Z", "é:00:00Z"]
            .map(|time| format!("2024-01-01T{time}"));
        dates.iter().chain(&times).for_each(|text| assert_eq!(parse_timestamp(text), None, "{text}"));
        assert!(timestamp_text(i64::MAX, 0).is_err() && date_text(3_000_000).is_err());
    }

    #[test]
    fn each_part_of_an_interval_has_its_own_sign() {
        let text = |months, days, micros| interval_text(Interval { months, days, micros });
        assert_eq!(text(0, 0, 0), "P0Y");
        assert_eq!(text(14, 3, 14_706_700_000), "P1Y2M3DT4H5M6.7S");
        assert_eq!(text(-14, 3, -MICROS_PER_HOUR - 1), "P-1Y-2M3DT-1H-0.000001S");
        assert!(has_nanoseconds("PT0.0000001S") && !has_nanoseconds("PT0.000001000S"));
    }
}
