//! Reads dates, times and timestamps from text.
//!
//! The text is a list of fields in almost any order. Each field sets a part, and no part may be set twice.

use super::clock::{MAX_TEXT_BYTES, Problem, fraction, number, parse_clock};
use super::scalar::is_digits;
use crate::calendar::{
    CivilDate, JULIAN_DAY_OF_2000, MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_SECOND, MONTH_NAMES, Meaning,
    SessionZone, TIMESTAMP_INFINITY, TIMESTAMP_NEGATIVE_INFINITY, UNIX_EPOCH, WEEKDAY_NAMES, check_date,
    check_timestamp, find_abbreviation, split_timestamp, timestamp_to_date,
};
use crate::date_style::DateOrder;
use crate::datum::Datum;
use crate::environment::Environment;
use crate::error::{SqlError, SqlResult};
use crate::scan::{is_space, split_sign, take_prefix, take_while, trim_space};
use crate::sql_state::SqlState;
use crate::sql_type::BaseType;
use crate::zoned_time::ZonedTime;

pub(super) fn parse(base: BaseType, text: &str, environment: &dyn Environment) -> SqlResult<Datum> {
    let trimmed = trim_space(text);
    if trimmed.len() > MAX_TEXT_BYTES {
        return Err(describe(Problem::Syntax, base, text));
    }
    let lower_case = trimmed.to_ascii_lowercase();
    if let Some(datum) = special_value(base, &lower_case, environment)? {
        return Ok(datum);
    }
    let mut parts = Parts {
        is_time_only: matches!(base, BaseType::Time | BaseType::TimeTz),
        order: environment.date_style().order,
        ..Parts::default()
    };
    let (days, time) =
        parts.read(&lower_case, environment).map_err(|problem| describe(problem, base, text))?;
    let out_of_range = |error: SqlError| SqlError::new(error.code, format!("{}: \"{text}\"", error.message));
    let mut micros = i128::from(days) * i128::from(MICROS_PER_DAY) + i128::from(time);
    match base {
        BaseType::Time if parts.zone.is_none() => return Ok(Datum::Time(time)),
        BaseType::Time | BaseType::TimeTz => {
            let offset_seconds = parts
                .offset_of_time(micros as i64, environment)
                .ok_or_else(|| describe(Problem::Syntax, base, text))?;
            let zoned = ZonedTime { micros: time, offset_seconds };
            return Ok(if base == BaseType::Time { Datum::Time(time) } else { zoned.to_datum() });
        }
        BaseType::Date => return check_date(days).map(Datum::Date).map_err(out_of_range),
        BaseType::TimestampTz => {
            let zone = parts.zone.as_ref().unwrap_or(environment.time_zone());
            let offset_seconds =
                parts.offset_seconds.unwrap_or_else(|| zone.local_offset_seconds(micros as i64).into());
            micros -= i128::from((offset_seconds + parts.daylight_seconds.unwrap_or(0)) * MICROS_PER_SECOND);
        }
        _ => {}
    }
    check_timestamp(micros).map(Datum::Timestamp).map_err(out_of_range)
}

/// Reads the words that are a complete value.
fn special_value(base: BaseType, word: &str, environment: &dyn Environment) -> SqlResult<Option<Datum>> {
    let timestamp = match (word, base) {
        ("now", BaseType::TimestampTz) => environment.transaction_time(),
        ("now", BaseType::TimeTz) => {
            return Ok(Some(
                ZonedTime::at(environment.transaction_time(), environment.time_zone())?.to_datum(),
            ));
        }
        ("now", _) => environment.time_zone().to_local(environment.transaction_time())?,
        ("allballs", BaseType::Time) => 0,
        (_, BaseType::Time | BaseType::TimeTz) => return Ok(None),
        ("epoch", _) => UNIX_EPOCH,
        ("infinity", _) => TIMESTAMP_INFINITY,
        ("-infinity", _) => TIMESTAMP_NEGATIVE_INFINITY,
        _ => return Ok(None),
    };
    Ok(Some(match base {
        BaseType::Date => Datum::Date(timestamp_to_date(timestamp)),
        BaseType::Time => Datum::Time(split_timestamp(timestamp).1),
        _ => Datum::Timestamp(timestamp),
    }))
}

fn describe(problem: Problem, base: BaseType, text: &str) -> SqlError {
    let overflow = || {
        SqlError::new(
            SqlState::DATETIME_FIELD_OVERFLOW,
            format!("date/time field value out of range: \"{text}\""),
        )
    };
    match problem {
        Problem::Syntax => {
            let name = match base {
                BaseType::Date => "date",
                BaseType::Time => "time",
                BaseType::TimeTz => "time with time zone",
                BaseType::Timestamp => "timestamp",
                _ => "timestamp with time zone",
            };
            SqlError::new(
                SqlState::INVALID_DATETIME_FORMAT,
                format!("invalid input syntax for type {name}: \"{text}\""),
            )
        }
        Problem::FieldOverflow => overflow(),
        Problem::MonthOrDayOverflow => {
            overflow().with_hint("Perhaps you need a different \"datestyle\" setting.")
        }
        Problem::OffsetOverflow => SqlError::new(
            SqlState::INVALID_TIME_ZONE_DISPLACEMENT_VALUE,
            format!("time zone displacement out of range: \"{text}\""),
        ),
        Problem::UnknownZone(name) => {
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("time zone \"{name}\" not recognized"))
        }
    }
}

/// The parts that the fields of a text have set so far.
#[derive(Default)]
struct Parts<'a> {
    /// A number without separators is a time, and the date is optional.
    is_time_only: bool,
    /// The numbers of the date, in the order of the text.
    numbers: Vec<&'a str>,
    order: DateOrder,
    named_month: Option<i64>,
    /// A date that one field gives completely, such as `today`.
    days: Option<i64>,
    is_before_christ: Option<bool>,
    time: Option<i64>,
    is_afternoon: Option<bool>,
    offset_seconds: Option<i64>,
    zone: Option<SessionZone>,
    /// The word `DST` adds these seconds to a fixed offset.
    daylight_seconds: Option<i64>,
}

fn set<T>(part: &mut Option<T>, value: T) -> Result<(), Problem> {
    if part.replace(value).is_some() { Err(Problem::Syntax) } else { Ok(()) }
}

fn is_digit(character: char) -> bool {
    character.is_ascii_digit()
}

impl<'a> Parts<'a> {
    /// Reads all fields, and returns the days since 2000 and the time of day.
    fn read(&mut self, mut rest: &'a str, environment: &dyn Environment) -> Result<(i64, i64), Problem> {
        while let Some(first) = rest.chars().next() {
            match first {
                '0'..='9' => self.read_digits(&mut rest)?,
                'a'..='z' => self.read_word(&mut rest, environment)?,
                '+' | '-' => self.read_offset(&mut rest)?,
                _ if is_space(first) || (first.is_ascii_punctuation() && first != '.') => rest = &rest[1..],
                _ => return Err(Problem::Syntax),
            }
        }
        if (self.is_time_only && self.time.is_none())
            || (self.zone.is_some() && self.offset_seconds.is_some())
            || (self.daylight_seconds.is_some() && self.offset_seconds.is_none())
        {
            return Err(Problem::Syntax);
        }
        let time = self.time_of_day()?;
        Ok((if self.is_time_only && self.date_part_count() == 0 { 0 } else { self.date()? }, time))
    }

    /// Returns the offset of a time with time zone. A named zone whose offset changes needs a date.
    fn offset_of_time(&self, local: i64, environment: &dyn Environment) -> Option<i32> {
        let zone = self.zone.as_ref().unwrap_or(environment.time_zone());
        let now = zone.offset_seconds(environment.transaction_time());
        match self.offset_seconds {
            Some(seconds) => Some((seconds + self.daylight_seconds.unwrap_or(0)) as i32),
            None if self.date_part_count() > 0 => Some(zone.local_offset_seconds(local)),
            // Each zone with changes had its local mean time at the earliest date.
            None => (self.zone.is_none() || zone.offset_seconds(-200 * 365 * MICROS_PER_DAY) == now)
                .then_some(now),
        }
    }

    fn date_part_count(&self) -> usize {
        self.numbers.len() + usize::from(self.named_month.is_some()) + 3 * usize::from(self.days.is_some())
    }

    /// Reads a field that begins with a digit: a time, a date, or one number of a date.
    fn read_digits(&mut self, rest: &mut &'a str) -> Result<(), Problem> {
        let after_digits = rest.trim_start_matches(is_digit);
        let length = rest.len() - after_digits.len();
        let has_date = self.date_part_count() >= 3;
        match after_digits.chars().next() {
            Some(':') => {
                let clock =
                    take_while(rest, |character| is_digit(character) || matches!(character, ':' | '.'));
                set(&mut self.time, parse_clock(clock)?)
            }
            _ if has_date || (self.is_time_only && length == 6) => self.read_compact_time(rest),
            Some(separator @ ('-' | '/' | '.')) => {
                let has_name = !after_digits[1..].starts_with(is_digit);
                let field = take_while(rest, |character| {
                    is_digit(character)
                        || character == separator
                        || (has_name && character.is_ascii_lowercase())
                });
                self.read_date(field)
            }
            _ if self.is_time_only => self.read_compact_time(rest),
            _ => {
                let digits = take_while(rest, is_digit);
                if length >= 6 && self.date_part_count() == 0 {
                    let (year, month_and_day) = digits.split_at(length - 4);
                    let (month, day) = month_and_day.split_at(2);
                    self.numbers.extend([year, month, day]);
                    self.order = DateOrder::Ymd;
                } else {
                    self.numbers.push(digits);
                }
                Ok(())
            }
        }
    }

    /// Reads `hhmm` or `hhmmss`, with an optional fraction.
    fn read_compact_time(&mut self, rest: &mut &'a str) -> Result<(), Problem> {
        let digits = take_while(rest, is_digit);
        let fraction = take_while(rest, |character| is_digit(character) || character == '.');
        if !matches!(digits.len(), 4 | 6) {
            return Err(Problem::Syntax);
        }
        set(
            &mut self.time,
            parse_clock(&format!("{}:{}:{}{fraction}", &digits[..2], &digits[2..4], &digits[4..]))?,
        )
    }

    fn read_date(&mut self, field: &'a str) -> Result<(), Problem> {
        for part in field.split(['-', '/', '.']).filter(|part| !part.is_empty()) {
            match month_number(part) {
                Some(month) => set(&mut self.named_month, month)?,
                None if is_digits(part) => self.numbers.push(part),
                None => return Err(Problem::Syntax),
            }
        }
        // A field with separators must complete the date.
        let has_day_of_year = matches!(self.numbers[..], [year, day] if year.len() > 2 && day.len() == 3);
        if self.date_part_count() >= 3 || has_day_of_year { Ok(()) } else { Err(Problem::Syntax) }
    }

    /// Reads the number of a Julian day. Its fraction is the time.
    fn read_julian_day(&mut self, rest: &mut &'a str) -> Result<(), Problem> {
        *rest = rest.trim_start_matches(is_space);
        let day = i32::try_from(number(take_while(rest, is_digit))?).map_err(|_| Problem::FieldOverflow)?;
        if take_prefix(rest, ".") {
            set(&mut self.time, (fraction(take_while(rest, is_digit))? * MICROS_PER_DAY as f64) as i64)?;
        }
        set(&mut self.days, i64::from(day) - JULIAN_DAY_OF_2000)
    }

    fn read_word(&mut self, rest: &mut &'a str, environment: &dyn Environment) -> Result<(), Problem> {
        let start = *rest;
        let word = take_while(rest, |character| character.is_ascii_lowercase());
        let today = || {
            let now = environment.time_zone().to_local(environment.transaction_time());
            now.map(|now| i64::from(timestamp_to_date(now))).map_err(|_| Problem::FieldOverflow)
        };
        let take_field = |rest: &mut &'a str| {
            *rest = start;
            take_while(rest, |character| character.is_ascii_alphanumeric() || "+-/_.:".contains(character))
        };
        match (word, month_number(word)) {
            (_, Some(_)) if rest.starts_with(['-', '/', '.']) => self.read_date(take_field(rest)),
            (_, Some(month)) => set(&mut self.named_month, month),
            ("t", _) if rest.starts_with(is_digit) && (self.is_time_only || self.date_part_count() >= 3) => {
                Ok(())
            }
            ("j" | "jd" | "julian", _) => self.read_julian_day(rest),
            // PostgreSQL takes these letters for labels of fields, and not for the names of zones.
            ("y" | "m" | "d" | "h" | "mm" | "s", _) if rest.starts_with(is_digit) => Err(Problem::Syntax),
            ("dst", _) => set(&mut self.daylight_seconds, 3600),
            ("at" | "on", _) => Ok(()),
            ("am" | "pm", _) => set(&mut self.is_afternoon, word == "pm"),
            ("ad" | "bc", _) => set(&mut self.is_before_christ, word == "bc"),
            ("yesterday", _) => set(&mut self.days, today()? - 1),
            ("today", _) => set(&mut self.days, today()?),
            ("tomorrow", _) => set(&mut self.days, today()? + 1),
            ("allballs", _) => set(&mut self.time, 0).and(set(&mut self.offset_seconds, 0)),
            ("tues" | "weds" | "thur" | "thurs", _) => Ok(()),
            _ if WEEKDAY_NAMES.iter().any(|name| is_name(word, name)) => Ok(()),
            _ => {
                // A name with punctuation counts as a zone only after the date.
                let (name, is_after_date) =
                    (take_field(rest), self.is_time_only || self.date_part_count() >= 2);
                if let Some(Meaning::Fixed(minutes)) = find_abbreviation(&name.to_ascii_uppercase()) {
                    return set(&mut self.offset_seconds, i64::from(minutes) * 60);
                }
                match SessionZone::lookup(name) {
                    Ok(zone) if name == word || is_after_date => set(&mut self.zone, zone),
                    Err(_) if name != word && is_after_date => Err(Problem::UnknownZone(name.into())),
                    _ => Err(Problem::Syntax),
                }
            }
        }
    }

    /// Reads an offset east of UTC: `+h`, `+hhmm`, `+h:m` or `+h:m:s`.
    fn read_offset(&mut self, rest: &mut &'a str) -> Result<(), Problem> {
        let (is_negative, unsigned) = split_sign(rest);
        *rest = unsigned.trim_start_matches(is_space);
        let digits = take_while(rest, is_digit);
        let mut units = [number(digits)?, 0, 0];
        if digits.len() > 2 && !rest.starts_with(':') {
            units = [units[0] / 100, units[0] % 100, 0];
        }
        for unit in &mut units[1..] {
            if take_prefix(rest, ":") {
                *unit = number(take_while(rest, is_digit))?;
            }
        }
        let [hours @ ..16, minutes @ ..60, seconds @ ..60] = units else {
            return Err(Problem::OffsetOverflow);
        };
        set(
            &mut self.offset_seconds,
            (hours * 3600 + minutes * 60 + seconds) * if is_negative { -1 } else { 1 },
        )
    }

    fn time_of_day(&self) -> Result<i64, Problem> {
        const NOON: i64 = 12 * MICROS_PER_HOUR;
        match (self.time.unwrap_or(0), self.is_afternoon) {
            (time, None) if time <= MICROS_PER_DAY => Ok(time),
            (time, Some(is_afternoon)) if time < NOON + MICROS_PER_HOUR => {
                Ok(time % NOON + i64::from(is_afternoon) * NOON)
            }
            _ => Err(Problem::FieldOverflow),
        }
    }

    /// Assigns the numbers to year, month and day.
    /// A first number of more than two digits is the year, whatever `DateStyle` says.
    fn date(&self) -> Result<i64, Problem> {
        let (year, month, day) = match (self.days, self.named_month, &self.numbers[..]) {
            (Some(days), None, []) => return Ok(days),
            (None, Some(month), &[year, day])
                if year.len() > 2 || (self.order == DateOrder::Ymd && day.len() <= 2) =>
            {
                (year, Some(month), day)
            }
            (None, Some(month), &[day, year]) => (year, Some(month), day),
            (None, None, &[year, month, day]) if year.len() > 2 || self.order == DateOrder::Ymd => {
                (year, Some(number(month)?), day)
            }
            (None, None, &[day, month, year]) if self.order == DateOrder::Dmy => {
                (year, Some(number(month)?), day)
            }
            (None, None, &[month, day, year]) => (year, Some(number(month)?), day),
            (None, None, &[year, day]) if year.len() > 2 && day.len() == 3 => (year, None, day),
            _ => return Err(Problem::Syntax),
        };
        let year = match (i32::try_from(number(year)?), self.is_before_christ == Some(true)) {
            (Ok(number @ 1..), true) => 1 - number,
            (Ok(number), false) if year.len() <= 2 => number + if number < 70 { 2000 } else { 1900 },
            (Ok(number @ 1..), false) => number,
            _ => return Err(Problem::FieldOverflow),
        };
        match (month, number(day)?) {
            (None, day @ 1..=366) => Ok(CivilDate { year, month: 1, day: day as i32 }.to_days()),
            (Some(month @ 1..=12), day @ 1..=31) => {
                let date = CivilDate { year, month: month as i32, day: day as i32 };
                if date.is_valid() { Ok(date.to_days()) } else { Err(Problem::FieldOverflow) }
            }
            _ => Err(Problem::MonthOrDayOverflow),
        }
    }
}

/// Returns true if the word is the name or its first three letters.
fn is_name(word: &str, name: &str) -> bool {
    name.eq_ignore_ascii_case(word) || name[..3].eq_ignore_ascii_case(word)
}

fn month_number(word: &str) -> Option<i64> {
    let word = if word == "sept" { "sep" } else { word };
    MONTH_NAMES.iter().position(|name| is_name(word, name)).map(|index| index as i64 + 1)
}
