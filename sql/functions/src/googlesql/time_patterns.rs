//! Writes and reads dates and timestamps by patterns such as `%Y-%m-%d`.

use std::ops::RangeInclusive;

use sql_types::calendar::{CivilDate, MONTH_NAMES, WEEKDAY_NAMES, day_of_week, format_offset};
use sql_types::{SessionZone, SqlError, SqlResult, SqlState, SqlType, count_steps};

use super::dates::{EPOCH, date_field};
use super::time_text::{parse_zone, shown_offset, take_fraction, take_number, take_offset, take_one_of};
use super::time_values::{
    DAY, HOUR, MINUTE, SECOND, civil_days, date_argument, date_result, timestamp_result, to_instant,
    zone_argument,
};
use crate::call::FunctionCall;
use crate::errors::{datetime_overflow, invalid_parameter};
use crate::limits::append;
use crate::signature::{DATE, Signatures, TEXT, TIMESTAMPTZ};

/// The letters of the elements that a date does not have.
const TIME_LETTERS: &str = "cHIklMPpRrSsTXZz";

pub(super) fn declare(table: &mut Signatures) {
    table.scalar("format_date", &[TEXT, DATE], TEXT, |call| {
        Ok(write(call.text(0)?, i128::from(date_argument(call, 1)?) * DAY, None)?.into())
    });
    table.scalar("parse_date", &[TEXT, TEXT], DATE, |call| date_result(read(call)?.days()?));
    for zone in [&[][..], &[TEXT]] {
        table.scalar("format_timestamp", &[&[TEXT, TIMESTAMPTZ], zone].concat(), TEXT, |call| {
            let offset = shown_offset(call.nanos(1)?, &zone_argument(call, 2)?);
            Ok(write(call.text(0)?, call.nanos(1)? + i128::from(offset) * SECOND, Some(offset))?.into())
        });
        table.scalar("parse_timestamp", &[&[TEXT, TEXT], zone].concat(), TIMESTAMPTZ, |call| {
            timestamp_result(read(call)?.instant(&zone_argument(call, 2)?)?)
        });
    }
}

/// One element of a pattern, such as `%E3S`.
struct Element<'a> {
    text: &'a str,
    /// The text between the percent sign and the letter.
    modifier: &'a str,
    letter: char,
}

impl<'a> Element<'a> {
    /// Takes the element at the start of a pattern, if there is one.
    fn take(pattern: &mut &'a str) -> Option<Self> {
        let body = pattern.strip_prefix('%')?;
        let after = match body.strip_prefix('E') {
            Some(after) => after.trim_start_matches(|next: char| next == '*' || next.is_ascii_digit()),
            None => body.strip_prefix(['O', '-', '_', '0', '^', '#', ':']).unwrap_or(body),
        };
        let letter = after.chars().next()?;
        let text;
        (text, *pattern) = pattern.split_at(pattern.len() - after.len() + letter.len_utf8());
        Some(Self { text, modifier: &body[..body.len() - after.len()], letter })
    }

    /// Returns the pattern for which the element is an abbreviation.
    fn expansion(&self) -> Option<&'static str> {
        Some(match self.letter {
            'c' => "%a %b %e %H:%M:%S %Y",
            'D' | 'x' => "%m/%d/%y",
            'F' => "%Y-%m-%d",
            'R' => "%H:%M",
            'r' => "%I:%M:%S %p",
            'T' if self.modifier == "E" => "T",
            'T' | 'X' => "%H:%M:%S",
            'n' => "\n",
            't' => "\t",
            _ => return None,
        })
    }

    /// Returns the number of decimal places in an element such as `%E3S`.
    fn places(&self) -> Option<usize> {
        self.modifier.strip_prefix('E')?.parse::<u8>().ok().map(usize::from)
    }

    /// Fails for the modifiers that are not implemented.
    fn check_modifier(&self) -> SqlResult<()> {
        match (self.modifier, self.letter) {
            ("" | "E" | "O", _) | ("E4", 'Y') | ("E*", 'S') => Ok(()),
            (_, 'S') if self.places().is_some() => Ok(()),
            _ => Err(self.unsupported()),
        }
    }

    fn unsupported(&self) -> SqlError {
        SqlError::unsupported(format!("format element {}", self.text))
    }
}

/// Writes a local time. A date has no offset, and keeps the elements for times as they are.
fn write(mut pattern: &str, local: i128, offset: Option<i32>) -> SqlResult<String> {
    let mut text = String::new();
    while let Some(first) = pattern.chars().next() {
        count_steps(8)?;
        let Some(element) = Element::take(&mut pattern) else {
            append(&mut text, &pattern[..first.len_utf8()])?;
            pattern = &pattern[first.len_utf8()..];
            continue;
        };
        element.check_modifier()?;
        let piece = match element.expansion() {
            _ if offset.is_none() && TIME_LETTERS.contains(element.letter) => element.text.to_owned(),
            Some(expansion) => write(expansion, local, offset)?,
            None => write_element(&element, local, offset.unwrap_or(0))?,
        };
        append(&mut text, &piece)?;
    }
    Ok(text)
}

fn write_element(element: &Element<'_>, local: i128, offset: i32) -> SqlResult<String> {
    let (date, time) = (local.div_euclid(DAY) as i32, local.rem_euclid(DAY));
    let CivilDate { year, month, day } = CivilDate::from_days(date);
    let (weekday, hour) = (day_of_week(date), time / HOUR);
    let (weekday_name, month_name) = (WEEKDAY_NAMES[weekday as usize], MONTH_NAMES[month as usize - 1]);
    let (sign, hours, minutes) =
        (if offset < 0 { '-' } else { '+' }, offset.abs() / 3600, offset.abs() / 60 % 60);
    Ok(match element.letter {
        'A' => weekday_name.to_owned(),
        'a' => weekday_name[..3].to_owned(),
        'B' => month_name.to_owned(),
        'b' | 'h' => month_name[..3].to_owned(),
        'C' => (year / 100).to_string(),
        'd' => format!("{day:02}"),
        'e' => format!("{day:2}"),
        'G' => date_field(date, "isoyear")?.to_string(),
        'g' => format!("{:02}", date_field(date, "isoyear")? % 100),
        'H' => format!("{hour:02}"),
        'I' => format!("{:02}", (hour + 11) % 12 + 1),
        'j' => format!("{:03}", date_field(date, "dayofyear")?),
        'k' => format!("{hour:2}"),
        'l' => format!("{:2}", (hour + 11) % 12 + 1),
        'M' => format!("{:02}", time / MINUTE % 60),
        'm' => format!("{month:02}"),
        'P' => if hour < 12 { "am" } else { "pm" }.to_owned(),
        'p' => if hour < 12 { "AM" } else { "PM" }.to_owned(),
        'Q' => date_field(date, "quarter")?.to_string(),
        'S' => {
            let nanos = format!("{:09}", time % SECOND);
            let places = element.places().unwrap_or(0);
            let fraction = match element.modifier {
                "E*" => nanos.trim_end_matches('0').to_owned(),
                _ => format!("{nanos:0<places$.places$}"),
            };
            format!("{:02}{}{fraction}", time / SECOND % 60, if fraction.is_empty() { "" } else { "." })
        }
        's' => ((local - EPOCH).div_euclid(SECOND) - i128::from(offset)).to_string(),
        'U' => format!("{:02}", date_field(date, "week")?),
        'u' => ((weekday + 6) % 7 + 1).to_string(),
        'V' => format!("{:02}", date_field(date, "isoweek")?),
        'W' => format!("{:02}", (date_field(date, "dayofyear")? + 6 - (weekday + 6) % 7) / 7),
        'w' => weekday.to_string(),
        'Y' if element.modifier == "E4" => format!("{year:04}"),
        'Y' => year.to_string(),
        'y' => format!("{:02}", year % 100),
        'Z' if offset == 0 => "UTC".to_owned(),
        'Z' if minutes == 0 => format!("UTC{sign}{hours}"),
        'Z' => format!("UTC{}", format_offset(offset).replace(':', "")),
        'z' if element.modifier == "E" => format!("{sign}{hours:02}:{minutes:02}"),
        'z' => format!("{sign}{hours:02}{minutes:02}"),
        '%' => "%".to_owned(),
        'J' => return Err(element.unsupported()),
        _ => element.text.to_owned(),
    })
}

/// The fields that a text has given. Those that it lacks are the ones of 1970-01-01 00:00.
#[derive(Default)]
struct Fields {
    year: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    day_of_year: Option<i64>,
    hour: i64,
    has_twelve_hours: bool,
    is_afternoon: bool,
    minute: i64,
    second: i64,
    nanos: i128,
    zone: Option<SessionZone>,
    unix_seconds: Option<i64>,
}

fn read(call: &FunctionCall<'_>) -> SqlResult<Fields> {
    let (mut fields, text) = (Fields::default(), call.text(1)?);
    let mut rest = text.trim_ascii();
    let is_date = call.result == SqlType::DATE;
    if !fields.read(call.text(0)?, &mut rest, is_date)? || !rest.is_empty() {
        let message = format!("Failed to parse input string \"{text}\"");
        return Err(SqlError::new(SqlState::INVALID_DATETIME_FORMAT, message));
    }
    Ok(fields)
}

/// Takes one of the names or its first three letters, in any case, and returns its number from 1 on.
fn take_name(rest: &mut &str, names: &[&str]) -> Option<i64> {
    let begins = |name: &&str| rest.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
    let (name, number) = names.iter().zip(1..).find_map(|(name, number)| {
        Some(([*name, name.get(..3).unwrap_or(name)].into_iter().find(begins)?, number))
    })?;
    *rest = &rest[name.len()..];
    Some(number)
}

fn take_within(rest: &mut &str, digits: usize, range: RangeInclusive<i64>) -> Option<i64> {
    take_number(rest, 1..=digits).filter(|number| range.contains(number))
}

impl Fields {
    /// Takes the text that a pattern describes. Returns false if they do not match.
    fn read(&mut self, mut pattern: &str, rest: &mut &str, is_date: bool) -> SqlResult<bool> {
        while let Some(first) = pattern.chars().next() {
            count_steps(4)?;
            let is_match = match Element::take(&mut pattern) {
                Some(element) if is_date && TIME_LETTERS.contains(element.letter) => {
                    let message =
                        format!("Invalid format: {} is not allowed for the DATE type.", element.text);
                    return Err(invalid_parameter(message));
                }
                Some(element) if "CGgJQUVW".contains(element.letter) => return Err(element.unsupported()),
                Some(element) => match element.check_modifier().map(|()| element.expansion())? {
                    Some(expansion) => self.read(expansion, rest, is_date)?,
                    None => self.read_element(&element, rest, pattern.starts_with('%')).is_some(),
                },
                None => {
                    let literal;
                    (literal, pattern) = pattern.split_at(first.len_utf8());
                    if first.is_ascii_whitespace() {
                        *rest = rest.trim_ascii_start();
                    }
                    first.is_ascii_whitespace() || take_one_of(rest, literal).is_some()
                }
            };
            if !is_match {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Takes one field. A year has at most four digits if another element follows directly.
    fn read_element(&mut self, element: &Element<'_>, rest: &mut &str, is_followed: bool) -> Option<()> {
        if "ekl".contains(element.letter) {
            take_one_of(rest, " ");
        }
        match element.letter {
            'A' | 'a' => drop(take_name(rest, &WEEKDAY_NAMES)?),
            'u' => drop(take_within(rest, 1, 1..=7)?),
            'w' => drop(take_within(rest, 1, 0..=6)?),
            'B' | 'b' | 'h' => (self.month, self.day_of_year) = (Some(take_name(rest, &MONTH_NAMES)?), None),
            'm' => (self.month, self.day_of_year) = (Some(take_within(rest, 2, 1..=12)?), None),
            'd' | 'e' => (self.day, self.day_of_year) = (Some(take_within(rest, 2, 1..=31)?), None),
            'j' => self.day_of_year = Some(take_within(rest, 3, 1..=366)?),
            'Y' if element.modifier == "E4" => self.year = Some(take_number(rest, 4..=4)?),
            'Y' => self.year = Some(take_number(rest, 1..=if is_followed { 4 } else { 5 })?),
            'y' => self.year = Some((take_number(rest, 1..=2)? + 31) % 100 + 1969),
            'H' | 'k' => (self.hour, self.has_twelve_hours) = (take_within(rest, 2, 0..=23)?, false),
            'I' | 'l' => (self.hour, self.has_twelve_hours) = (take_within(rest, 2, 1..=12)? % 12, true),
            'P' | 'p' => self.is_afternoon = take_name(rest, &["AM", "PM"])? == 2,
            'M' => self.minute = take_within(rest, 2, 0..=59)?,
            'S' => self.read_seconds(element, rest)?,
            's' => {
                let sign = if take_one_of(rest, "-").is_some() { -1 } else { 1 };
                self.unix_seconds = Some(sign * take_number(rest, 1..=18)?);
            }
            'Z' => {
                let name;
                (name, *rest) = rest.split_at(rest.find(char::is_whitespace).unwrap_or(rest.len()));
                self.zone = Some(parse_zone(name).ok()?);
            }
            'z' if take_one_of(rest, "Zz").is_some() => self.zone = Some(SessionZone::utc()),
            'z' => self.zone = Some(SessionZone::fixed(take_offset(rest)?).ok()?),
            '%' => drop(take_one_of(rest, "%")?),
            _ => return None,
        }
        Some(())
    }

    fn read_seconds(&mut self, element: &Element<'_>, rest: &mut &str) -> Option<()> {
        self.second = take_within(rest, 2, 0..=60)?;
        let places = if element.modifier == "E*" { usize::MAX } else { element.places().unwrap_or(0) };
        if let Some(digits) = rest.strip_prefix('.').filter(|_| places > 0) {
            let count = digits.bytes().take(places).take_while(u8::is_ascii_digit).count();
            self.nanos = take_fraction(&mut &rest[..=count])?;
            *rest = &digits[count..];
        }
        Some(())
    }

    fn days(&self) -> SqlResult<i128> {
        let year = self.year.unwrap_or(1970);
        let days = match self.day_of_year {
            Some(day) => civil_days(year, 1, 1)
                .map(|first| first + i128::from(day) - 1)
                .filter(|days| Some(*days) <= civil_days(year, 12, 31)),
            None => civil_days(year, self.month.unwrap_or(1), self.day.unwrap_or(1)),
        };
        days.ok_or_else(|| datetime_overflow("Out-of-range datetime field in parsing function"))
    }

    fn instant(&self, default_zone: &SessionZone) -> SqlResult<i128> {
        if let Some(seconds) = self.unix_seconds {
            return Ok(EPOCH + i128::from(seconds) * SECOND);
        }
        let hour = self.hour + if self.has_twelve_hours && self.is_afternoon { 12 } else { 0 };
        let time = i128::from(hour * 3600 + self.minute * 60 + self.second) * SECOND + self.nanos;
        to_instant(self.days()? * DAY + time, self.zone.as_ref().unwrap_or(default_zone))
    }
}
