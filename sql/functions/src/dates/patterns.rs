//! `to_char`, which writes a timestamp or an interval by a pattern.

use sql_types::calendar::{
    MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND, MONTH_NAMES, WEEKDAY_NAMES, is_finite_timestamp,
    split_timestamp,
};
use sql_types::{Datum, Interval, SessionZone, SqlError, SqlResult, SqlState};

use crate::call::FunctionCall;
use crate::dates::units::Unit;
use crate::limits::append;
use crate::signature::{INTERVAL, Signatures, TEXT, TIMESTAMP, TIMESTAMPTZ};

/// The keywords of a pattern. Each stands before the keywords that are a prefix of it.
const KEYWORDS: [&str; 54] = [
    "A.D.", "A.M.", "AD", "AM", "B.C.", "BC", "CC", "DAY", "DDD", "DD", "DY", "D", "FF1", "FF2", "FF3",
    "FF4", "FF5", "FF6", "FX", "HH24", "HH12", "HH", "IDDD", "ID", "IW", "IYYY", "IYY", "IY", "I", "J", "MI",
    "MM", "MONTH", "MON", "MS", "OF", "P.M.", "PM", "Q", "RM", "SSSSS", "SSSS", "SS", "TZH", "TZM", "TZ",
    "US", "WW", "W", "Y,YYY", "YYYY", "YYY", "YY", "Y",
];
pub(crate) const ROMAN_MONTHS: [&str; 12] =
    ["I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"];

pub(crate) fn declare(table: &mut Signatures) {
    for source in [TIMESTAMPTZ, TIMESTAMP, INTERVAL] {
        table.scalar("to_char", &[source, TEXT], TEXT, to_char).stable();
    }
}

enum Calendar {
    Date(i32),
    Interval(Interval),
}

struct Source<'a> {
    calendar: Calendar,
    micros: i64,
    /// The zone of a timestamp with time zone, and the timestamp.
    zone: Option<(&'a SessionZone, i64)>,
}

/// The value of a keyword, with the width to which it is padded.
enum Field {
    Number(i64, usize),
    /// A word that takes its case from the keyword.
    Word(String, usize),
    Verbatim(String),
}

fn to_char(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let mut pattern = call.text(1)?;
    let source = match *call.value(0) {
        _ if pattern.is_empty() => return Ok(Datum::Null),
        Datum::Interval(interval) => {
            Source { calendar: Calendar::Interval(interval), micros: interval.micros, zone: None }
        }
        _ if !is_finite_timestamp(call.timestamp(0)?) => return Ok(Datum::Null),
        _ => {
            let (date, micros) = split_timestamp(call.local_timestamp(0)?);
            Source {
                calendar: Calendar::Date(date),
                micros,
                zone: call.zone_of(0).zip(call.timestamp(0).ok()),
            }
        }
    };
    let mut result = String::new();
    while !pattern.is_empty() {
        append(&mut result, &next_part(&mut pattern, &source)?)?;
    }
    Ok(result.into())
}

/// Takes one of two spellings from the start of the pattern, and returns it.
pub(crate) fn take<'a>(pattern: &mut &str, spellings: [&'a str; 2]) -> Option<&'a str> {
    let found = spellings.into_iter().find(|spelling| pattern.starts_with(spelling))?;
    *pattern = &pattern[found.len()..];
    Some(found)
}

/// A keyword of a pattern with its modifiers.
#[derive(Clone, Copy)]
pub(crate) struct PatternKeyword<'a> {
    pub(crate) keyword: &'static str,
    spelling: &'a str,
    pub(crate) is_padded: bool,
    /// The spelling of the suffix `TH`.
    pub(crate) ordinal: Option<&'static str>,
}

pub(crate) fn take_keyword<'a>(pattern: &mut &'a str) -> Option<PatternKeyword<'a>> {
    let is_padded = take(pattern, ["FM", "fm"]).is_none() && take(pattern, ["TM", "tm"]).is_none();
    let (keyword, spelling) = KEYWORDS.into_iter().find_map(|keyword| {
        let spelling = pattern.get(..keyword.len()).filter(|start| start.eq_ignore_ascii_case(keyword))?;
        let is_lower = !spelling.contains(|letter: char| letter.is_ascii_uppercase());
        let is_valid = is_lower || spelling == keyword || matches!(spelling, "Day" | "Dy" | "Month" | "Mon");
        is_valid.then_some((keyword, spelling))
    })?;
    *pattern = &pattern[keyword.len()..];
    Some(PatternKeyword { keyword, spelling, is_padded, ordinal: take(pattern, ["TH", "th"]) })
}

/// Takes the next keyword with its modifiers, or else some plain text, and returns what it stands for.
fn next_part(pattern: &mut &str, source: &Source<'_>) -> SqlResult<String> {
    let Some(PatternKeyword { keyword, spelling, is_padded, ordinal }) = take_keyword(pattern) else {
        return Ok(take_plain_text(pattern));
    };
    let padding = |width| if is_padded { width } else { 0 };
    Ok(match source.field(keyword, is_padded)? {
        Field::Number(number, width) => {
            let suffix =
                ordinal.map_or(String::new(), |spelling| match_case(ordinal_suffix(number), spelling));
            let is_fixed = matches!(keyword, "MS" | "US" | "TZM") || keyword.starts_with("FF");
            let width =
                if is_fixed { width } else { padding(width) } + usize::from(number < 0 && keyword != "DD");
            format!("{number:0width$}{suffix}")
        }
        Field::Word(word, width) => format!("{:1$}", match_case(&word, spelling), padding(width)),
        Field::Verbatim(text) => text,
    })
}

pub(crate) fn take_plain_text(pattern: &mut &str) -> String {
    let mut characters = pattern.chars();
    let mut text = String::new();
    match characters.next() {
        Some('"') => {
            while let Some(character) = characters.next().filter(|&character| character != '"') {
                text.push(if character == '\\' { characters.next().unwrap_or(character) } else { character });
            }
        }
        Some('\\') if characters.as_str().starts_with('"') => text.extend(characters.next()),
        other => text.extend(other),
    }
    *pattern = characters.as_str();
    text
}

pub(crate) fn match_case(word: &str, spelling: &str) -> String {
    if spelling.starts_with(|first: char| first.is_ascii_lowercase()) {
        word.to_ascii_lowercase()
    } else if spelling.contains(|letter: char| letter.is_ascii_lowercase()) {
        word.to_owned()
    } else {
        word.to_ascii_uppercase()
    }
}

pub(crate) fn ordinal_suffix(number: i64) -> &'static str {
    match (number.abs() % 100, number.abs() % 10) {
        (11..=13, _) => "th",
        (_, 1) => "st",
        (_, 2) => "nd",
        (_, 3) => "rd",
        _ => "th",
    }
}

impl Source<'_> {
    fn field(&self, keyword: &str, is_padded: bool) -> SqlResult<Field> {
        let (hour, fraction) = (self.micros / MICROS_PER_HOUR, self.micros % MICROS_PER_SECOND);
        let is_afternoon = hour % 24 >= 12;
        Ok(match (keyword, &self.calendar) {
            ("FX", _) => Field::Verbatim(String::new()),
            ("HH24", _) => Field::Number(hour, 2),
            ("HH12" | "HH", _) => Field::Number(if hour % 12 == 0 { 12 } else { hour % 12 }, 2),
            ("MI", _) => Field::Number(self.micros / MICROS_PER_MINUTE % 60, 2),
            ("SS", _) => Field::Number(self.micros / MICROS_PER_SECOND % 60, 2),
            ("SSSS" | "SSSSS", _) => Field::Number(self.micros / MICROS_PER_SECOND, 0),
            ("FF1", _) => Field::Number(fraction / 100_000, 1),
            ("FF2", _) => Field::Number(fraction / 10_000, 2),
            ("FF3" | "MS", _) => Field::Number(fraction / 1000, 3),
            ("FF4", _) => Field::Number(fraction / 100, 4),
            ("FF5", _) => Field::Number(fraction / 10, 5),
            ("FF6" | "US", _) => Field::Number(fraction, 6),
            ("AM" | "PM", _) => Field::Word(if is_afternoon { "PM" } else { "AM" }.into(), 0),
            ("A.M." | "P.M.", _) => Field::Word(if is_afternoon { "P.M." } else { "A.M." }.into(), 0),
            ("TZ" | "TZH" | "TZM" | "OF", Calendar::Date(_)) => self.zone_field(keyword, is_padded),
            (_, &Calendar::Date(date)) => date_field(keyword, date),
            (_, &Calendar::Interval(interval)) => interval_field(keyword, interval)?,
        })
    }

    fn zone_field(&self, keyword: &str, is_padded: bool) -> Field {
        let offset = self.zone.map_or(0, |(zone, timestamp)| zone.offset_seconds(timestamp));
        let (sign, hours, minutes) =
            (if offset < 0 { '-' } else { '+' }, offset.abs() / 3600, offset.abs() / 60 % 60);
        let width = if is_padded { 2 } else { 0 };
        match keyword {
            "TZ" => Field::Word(self.zone.map(|(zone, at)| zone.abbreviation(at)).unwrap_or_default(), 0),
            "TZM" => Field::Number(minutes.into(), 2),
            "TZH" => Field::Verbatim(format!("{sign}{hours:02}")),
            _ if offset % 3600 == 0 => Field::Verbatim(format!("{sign}{hours:0width$}")),
            _ => Field::Verbatim(format!("{sign}{hours:0width$}:{minutes:02}")),
        }
    }
}

/// Keeps as many digits of a year as the keyword has letters, or all digits for four letters.
fn year_field(year: i64, keyword: &str) -> Field {
    let digits = keyword.len();
    Field::Number(if digits < 4 { year % 10_i64.pow(digits as u32) } else { year }, digits)
}

fn date_field(keyword: &str, date: i32) -> Field {
    let of = |unit: Unit| unit.of_date(date).unwrap_or(0);
    let (month, weekday) = (of(Unit::Month) as usize - 1, WEEKDAY_NAMES[of(Unit::DayOfWeek) as usize]);
    let year = of(Unit::Year);
    match keyword {
        "AD" | "BC" => Field::Word(if year < 0 { "BC" } else { "AD" }.into(), 0),
        "A.D." | "B.C." => Field::Word(if year < 0 { "B.C." } else { "A.D." }.into(), 0),
        "MONTH" => Field::Word(MONTH_NAMES[month].into(), 9),
        "MON" => Field::Word(MONTH_NAMES[month][..3].into(), 0),
        "RM" => Field::Word(ROMAN_MONTHS[month].into(), 4),
        "DAY" => Field::Word(weekday.into(), 9),
        "DY" => Field::Word(weekday[..3].into(), 0),
        "CC" => Field::Number(of(Unit::Century), 2),
        "Q" => Field::Number(of(Unit::Quarter), 0),
        "MM" => Field::Number(of(Unit::Month), 2),
        "WW" => Field::Number((of(Unit::DayOfYear) + 6) / 7, 2),
        "W" => Field::Number((of(Unit::Day) + 6) / 7, 0),
        "IW" => Field::Number(of(Unit::Week), 2),
        "DDD" => Field::Number(of(Unit::DayOfYear), 3),
        "IDDD" => Field::Number((of(Unit::Week) - 1) * 7 + of(Unit::IsoDayOfWeek), 3),
        "DD" => Field::Number(of(Unit::Day), 2),
        "D" => Field::Number(of(Unit::DayOfWeek) + 1, 0),
        "ID" => Field::Number(of(Unit::IsoDayOfWeek), 0),
        "J" => Field::Number(of(Unit::Julian), 0),
        "Y,YYY" => Field::Verbatim(format!("{},{:03}", year.abs() / 1000, year.abs() % 1000)),
        "IYYY" | "IYY" | "IY" | "I" => year_field(of(Unit::IsoYear).abs(), keyword),
        _ => year_field(year.abs(), keyword),
    }
}

fn interval_field(keyword: &str, interval: Interval) -> SqlResult<Field> {
    let (months, days) = (i64::from(interval.months), i64::from(interval.days));
    Ok(match keyword {
        "YYYY" | "YYY" | "YY" | "Y" => year_field(months / 12, keyword),
        "MM" => Field::Number(months % 12, 2),
        "DD" => Field::Number(days, 2),
        "DDD" | "CC" | "Q" | "WW" | "W" | "RM" | "J" | "Y,YYY" | "IW" | "IDDD" | "IYYY" | "IYY" | "IY"
        | "I" => {
            return Err(SqlError::unsupported(format!("the pattern \"{keyword}\" for an interval")));
        }
        _ => {
            let message = "invalid format specification for an interval value";
            return Err(SqlError::new(SqlState::INVALID_DATETIME_FORMAT, message));
        }
    })
}
