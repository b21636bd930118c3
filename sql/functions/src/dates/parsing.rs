//! `to_timestamp` and `to_date`, which read a text by a pattern.

use std::collections::BTreeMap;

use sql_types::calendar::{
    CivilDate, JULIAN_DAY_OF_2000, MICROS_PER_DAY, MICROS_PER_SECOND, MONTH_NAMES, WEEKDAY_NAMES, check_date,
    check_timestamp, day_of_week,
};
use sql_types::{Datum, SessionZone, SqlError, SqlResult, SqlState, count_steps};

use crate::call::FunctionCall;
use crate::dates::patterns::{PatternKeyword, ROMAN_MONTHS, take_keyword, take_plain_text};
use crate::errors::datetime_overflow;
use crate::signature::{DATE, Signatures, TEXT, TIMESTAMPTZ};

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("to_timestamp", &[TEXT, TEXT], TIMESTAMPTZ, to_timestamp).stable();
    table
        .scalar("to_date", &[TEXT, TEXT], DATE, |call| {
            read(call)?.date_and_time().map(|(date, _)| Datum::Date(date))
        })
        .stable();
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Year,
    Century,
    IsBeforeChrist,
    Month,
    Week,
    WeekOfMonth,
    Day,
    DayOfYear,
    /// From 1 for a Sunday.
    Weekday,
    JulianDay,
    Hour,
    IsAfternoon,
    Minute,
    Second,
    SecondOfDay,
    Millisecond,
    Microsecond,
    ZoneHours,
    ZoneMinutes,
}

/// Holds the rest of the text, and what was read from it so far.
#[derive(Default)]
struct Reading<'a> {
    text: &'a str,
    rest: &'a str,
    parts: BTreeMap<Part, i64>,
    /// The number of digits of the year's keyword.
    year_digits: usize,
    /// Is `None` until a keyword decides between ISO weeks and months.
    has_iso_weeks: Option<bool>,
    has_short_clock: bool,
    /// Is known if the text has an offset.
    is_west: Option<bool>,
    /// The digits to which `FF1` and its relatives round the seconds.
    precision: Option<u32>,
}

fn invalid(message: String) -> SqlError {
    SqlError::new(SqlState::INVALID_DATETIME_FORMAT, message)
}

fn is_separator(character: char) -> bool {
    character.is_ascii_whitespace() || character.is_ascii_punctuation()
}

fn is_numeric(keyword: &str) -> bool {
    !(keyword.contains('.')
        || ["AD", "AM", "BC", "DAY", "DY", "FX", "MON", "MONTH", "OF", "PM", "RM", "TZ", "TZH"]
            .contains(&keyword))
}

fn to_timestamp(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let reading = read(call)?;
    let (date, time) = reading.date_and_time()?;
    let local = check_timestamp(i128::from(date) * i128::from(MICROS_PER_DAY) + i128::from(time))?;
    let [hours, minutes] = [Part::ZoneHours, Part::ZoneMinutes].map(|part| reading.get(part));
    let utc = match reading.is_west {
        None => call.environment.time_zone().to_utc(local),
        Some(_) if !(0..=15).contains(&hours) || !(0..60).contains(&minutes) => {
            let message = format!("time zone displacement out of range: \"{}\"", reading.text);
            Err(SqlError::new(SqlState::INVALID_TIME_ZONE_DISPLACEMENT_VALUE, message))
        }
        Some(is_west) => {
            SessionZone::fixed((hours * 60 + minutes) as i32 * if is_west { -60 } else { 60 })?.to_utc(local)
        }
    };
    utc.map(Datum::Timestamp)
}

/// Reads the first argument by the pattern in the second. Without `FX`, spaces around the fields do not count.
fn read<'a>(call: &FunctionCall<'a>) -> SqlResult<Reading<'a>> {
    let (text, mut pattern) = (call.text(0)?, call.text(1)?);
    let is_exact = pattern.get(..2).is_some_and(|start| start.eq_ignore_ascii_case("FX"));
    let mut reading = Reading { text, rest: text, ..Reading::default() };
    // Counts the skipped characters that no character of the pattern has used yet.
    let mut spare = if is_exact { 0 } else { reading.skip_spaces() };
    while !pattern.is_empty() && !reading.rest.is_empty() {
        count_steps(8)?;
        if let Some(keyword) = take_keyword(&mut pattern) {
            spare += if is_exact { 0 } else { reading.skip_spaces() };
            let next = take_keyword(&mut &*pattern);
            let is_before_digits = next
                .map_or(pattern.starts_with(|next: char| next.is_ascii_digit()), |next| {
                    is_numeric(next.keyword)
                });
            reading.field(keyword, is_before_digits, !is_exact && spare > 0)?;
            spare = if is_exact { 0 } else { reading.skip_spaces() };
            continue;
        }
        let is_quoted = pattern.starts_with('"');
        for character in take_plain_text(&mut pattern).chars() {
            match (is_exact, !is_quoted && is_separator(character)) {
                (false, true) if !reading.rest.starts_with(is_separator) => spare -= 1,
                (false, false) if spare > 0 => spare -= 1,
                _ => reading.skip(1),
            }
        }
    }
    Ok(reading)
}

impl Reading<'_> {
    fn get(&self, part: Part) -> i64 {
        self.parts.get(&part).copied().unwrap_or(0)
    }

    fn skip(&mut self, characters: usize) {
        self.rest = crate::text::strings::split_at(self.rest, characters as i64).1;
    }

    fn skip_spaces(&mut self) -> i64 {
        let length = self.rest.len();
        self.rest = self.rest.trim_ascii_start();
        (length - self.rest.len()) as i64
    }

    fn out_of_range(&self) -> SqlError {
        datetime_overflow(format!("date/time field value out of range: \"{}\"", self.text))
    }

    fn invalid_value(&self, keyword: &str) -> SqlError {
        invalid(format!(
            "invalid value \"{}\" for \"{keyword}\"",
            self.rest.split(' ').next().unwrap_or_default()
        ))
    }

    /// Reads an integer, and returns it with the length of its text. With a `width`, it must have so many characters.
    fn number(&mut self, keyword: &str, width: Option<usize>) -> SqlResult<(i64, usize)> {
        self.skip_spaces();
        let sign = usize::from(self.rest.starts_with(['+', '-']));
        let digits =
            self.rest.bytes().skip(sign).take(width.map_or(usize::MAX, |width| width.saturating_sub(sign)));
        let length = sign + digits.take_while(u8::is_ascii_digit).count();
        if length == sign || width.is_some_and(|width| length < width) {
            return Err(self.invalid_value(keyword));
        }
        let (number, rest) = self.rest.split_at(length);
        self.rest = rest;
        let too_large =
            |_| datetime_overflow(format!("value for \"{keyword}\" in source string is out of range"));
        number.parse::<i32>().map(|number| (number.into(), length)).map_err(too_large)
    }

    /// Reads the longest of the words, each cut to `length` letters, and returns its position.
    fn word(&mut self, keyword: &str, words: &[&str], length: usize) -> SqlResult<i64> {
        let words = words.iter().map(|word| &word[..word.len().min(length)]).zip(0..);
        let is_next = |(word, _): &(&str, i64)| {
            self.rest.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word))
        };
        let (word, position) = words
            .filter(is_next)
            .max_by_key(|(word, _)| word.len())
            .ok_or_else(|| self.invalid_value(keyword))?;
        self.skip(word.len());
        Ok(position)
    }

    /// Reads the value of one keyword. A skipped minus is the sign of an offset if `may_reuse_minus` is true.
    fn field(
        &mut self,
        PatternKeyword { keyword, is_padded, ordinal, .. }: PatternKeyword<'_>,
        is_before_digits: bool,
        may_reuse_minus: bool,
    ) -> SqlResult<()> {
        let is_fixed = is_padded && ordinal.is_none() && is_before_digits;
        let mut number = |width: usize| self.number(keyword, is_fixed.then_some(width));
        let (part, value) = match keyword {
            "FX" => return Ok(()),
            "Q" => return number(1).map(drop),
            "TZ" | "OF" => {
                return Err(SqlError::new(
                    SqlState::FEATURE_NOT_SUPPORTED,
                    format!("formatting field \"{keyword}\" is only supported in to_char"),
                ));
            }
            "YYYY" | "YYY" | "YY" | "Y" | "IYYY" | "IYY" | "IY" | "I" => {
                let (year, length) = number(keyword.len())?;
                self.year_digits = keyword.len();
                (Part::Year, if keyword.len() < 4 && length < 4 { year_near_2020(year) } else { year })
            }
            "Y,YYY" => {
                let thousands = self.number(keyword, None)?.0;
                self.word(keyword, &[","], 1)?;
                self.year_digits = 4;
                (Part::Year, thousands * 1000 + self.number(keyword, Some(3))?.0)
            }
            "CC" => (Part::Century, number(2)?.0),
            "MM" => (Part::Month, number(2)?.0),
            "WW" | "IW" => (Part::Week, number(2)?.0),
            "W" => (Part::WeekOfMonth, number(1)?.0),
            "DD" => (Part::Day, number(2)?.0),
            "DDD" | "IDDD" => (Part::DayOfYear, number(3)?.0),
            "D" => (Part::Weekday, number(1)?.0),
            "ID" => (Part::Weekday, number(1)?.0 % 7 + 1),
            "J" => (Part::JulianDay, number(1)?.0),
            "HH" | "HH12" | "HH24" => (Part::Hour, number(2)?.0),
            "MI" => (Part::Minute, number(2)?.0),
            "SS" => (Part::Second, number(2)?.0),
            "SSSS" | "SSSSS" => (Part::SecondOfDay, number(4)?.0),
            "MS" => (Part::Millisecond, scaled(number(3)?, 3)),
            "TZM" => (Part::ZoneMinutes, number(2)?.0),
            "TZH" => {
                let follows_minus =
                    may_reuse_minus && self.text[..self.text.len() - self.rest.len()].ends_with('-');
                self.is_west =
                    Some(self.rest.starts_with('-') || (follows_minus && !self.rest.starts_with('+')));
                self.skip(self.rest.starts_with(['+', '-']).into());
                (Part::ZoneHours, self.number(keyword, is_fixed.then_some(2))?.0)
            }
            "AD" | "BC" => (Part::IsBeforeChrist, self.word(keyword, &["AD", "BC"], 2)?),
            "A.D." | "B.C." => (Part::IsBeforeChrist, self.word(keyword, &["A.D.", "B.C."], 4)?),
            "AM" | "PM" => (Part::IsAfternoon, self.word(keyword, &["AM", "PM"], 2)?),
            "A.M." | "P.M." => (Part::IsAfternoon, self.word(keyword, &["A.M.", "P.M."], 4)?),
            "MONTH" | "MON" => {
                (Part::Month, 1 + self.word(keyword, &MONTH_NAMES, if keyword == "MON" { 3 } else { 9 })?)
            }
            "RM" => (Part::Month, 1 + self.word(keyword, &ROMAN_MONTHS, 4)?),
            "DAY" | "DY" => {
                (Part::Weekday, 1 + self.word(keyword, &WEEKDAY_NAMES, if keyword == "DY" { 3 } else { 9 })?)
            }
            _ => {
                let precision = keyword.strip_prefix("FF").and_then(|digit| digit.parse().ok());
                let micros = scaled(number(precision.unwrap_or(6) as usize)?, 6);
                self.precision = precision;
                (Part::Microsecond, micros)
            }
        };
        self.skip(ordinal.map_or(0, str::len));
        self.set(keyword, part, value)
    }

    fn set(&mut self, keyword: &str, part: Part, value: i64) -> SqlResult<()> {
        self.has_short_clock |= part == Part::IsAfternoon || matches!(keyword, "HH" | "HH12");
        self.is_west = self.is_west.or((part == Part::ZoneMinutes).then_some(false));
        let is_of_date = matches!(
            part,
            Part::Year | Part::Month | Part::Week | Part::WeekOfMonth | Part::Day | Part::DayOfYear
        ) || matches!(keyword, "D" | "ID");
        if is_of_date
            && *self.has_iso_weeks.get_or_insert(keyword.starts_with('I')) != keyword.starts_with('I')
        {
            return Err(invalid("invalid combination of date conventions".to_owned()));
        }
        match self.parts.insert(part, value) {
            Some(earlier) if earlier != 0 && earlier != value => {
                Err(invalid(format!("conflicting values for \"{keyword}\" field in formatting string")))
            }
            _ => Ok(()),
        }
    }

    /// Returns the year, in which 0 stands for 1 BC.
    fn year(&self) -> SqlResult<i32> {
        let sign = if self.get(Part::IsBeforeChrist) == 1 { -1 } else { 1 };
        let (year, century) = (self.get(Part::Year), self.get(Part::Century) * sign);
        let year = match (year, century) {
            (0, 0) => 0,
            (0, 1..) => century * 100 - 99,
            (0, _) => century * 100 + 1,
            _ if century == 0 || self.year_digits > 2 => year * sign + i64::from(year * sign < 0),
            _ if year % 100 == 0 => century * 100 + i64::from(century < 0),
            (_, 1..) => (century - 1) * 100 + year % 100,
            _ => (century + 1) * 100 - year % 100 + 1,
        };
        year.try_into().map_err(|_| self.out_of_range())
    }

    /// Returns the days since 2000.
    fn days(&self) -> SqlResult<i64> {
        let given = |part| Some(self.get(part)).filter(|value| *value != 0);
        if let Some(day) = given(Part::JulianDay) {
            return Ok(day - JULIAN_DAY_OF_2000);
        }
        let (year, is_iso) = (self.year()?, self.has_iso_weeks == Some(true));
        let new_year = CivilDate { year, month: 1, day: 1 }.to_days();
        // The first week of an ISO year has the 4th of January.
        let first_monday = new_year + 3 - i64::from(day_of_week((new_year + 3).rem_euclid(7) as i32) + 6) % 7;
        let day = given(Part::WeekOfMonth).map(|week| week * 7 - 6).or(given(Part::Day));
        match (given(Part::Week), given(Part::DayOfYear)) {
            (Some(week), _) if is_iso => Ok(first_monday
                + (week - 1) * 7
                + given(Part::Weekday).map_or(0, |weekday| (weekday + 5) % 7)),
            (week, day_of_year)
                if let Some(day_of_year) = week.map(|week| week * 7 - 6).or(day_of_year)
                    && (day.is_none() || given(Part::Month).is_none()) =>
            {
                if given(Part::Year).or(given(Part::Century)).is_none() {
                    return Err(invalid("cannot calculate day of year without year information".to_owned()));
                }
                let length = CivilDate { year, month: 12, day: 31 }.to_days() - new_year + 1;
                match is_iso {
                    true => Ok(first_monday + day_of_year - 1),
                    false if (1..=length).contains(&day_of_year) => Ok(new_year + day_of_year - 1),
                    false => Err(self.out_of_range()),
                }
            }
            _ => {
                let day = day.unwrap_or(1).try_into().map_err(|_| self.out_of_range())?;
                let date = CivilDate { year, month: given(Part::Month).unwrap_or(1) as i32, day };
                if date.is_valid() { Ok(date.to_days()) } else { Err(self.out_of_range()) }
            }
        }
    }

    /// Returns the days since 2000, and the microseconds since midnight.
    fn date_and_time(&self) -> SqlResult<(i32, i64)> {
        let of_day = self.get(Part::SecondOfDay);
        let or = |part, otherwise| Some(self.get(part)).filter(|value| *value != 0).unwrap_or(otherwise);
        let (mut hour, minute, second) = (
            or(Part::Hour, of_day / 3600),
            or(Part::Minute, of_day / 60 % 60),
            or(Part::Second, of_day % 60),
        );
        if self.has_short_clock {
            if !(1..=12).contains(&hour) {
                return Err(invalid(format!("hour \"{hour}\" is invalid for the 12-hour clock")));
            }
            hour = hour % 12 + 12 * self.get(Part::IsAfternoon);
        }
        let micros = self.get(Part::Millisecond) * 1000 + self.get(Part::Microsecond);
        if [(hour, 24), (minute, 60), (second, 60), (micros, MICROS_PER_SECOND)]
            .iter()
            .any(|(value, end)| !(0..*end).contains(value))
        {
            return Err(self.out_of_range());
        }
        let unit = 10_i64.pow(6 - self.precision.unwrap_or(6));
        let time =
            ((hour * 60 + minute) * 60 + second) * MICROS_PER_SECOND + (micros + unit / 2) / unit * unit;
        Ok((check_date(self.days()?)?, time))
    }
}

/// Completes a year of fewer than four digits.
fn year_near_2020(year: i64) -> i64 {
    year + match year {
        ..70 | 100..520 => 2000,
        70..100 => 1900,
        520..1000 => 1000,
        _ => 0,
    }
}

/// Converts the digits after a decimal point to a number of units that have `places` digits.
fn scaled((number, length): (i64, usize), places: usize) -> i64 {
    number * 10_i64.pow(places.saturating_sub(length) as u32)
}
