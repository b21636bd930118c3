//! Reads intervals from text: `1 day 02:03:04`, `@ 2 hours ago`, `1-2` or ISO 8601's `P1DT2H`.

use super::clock::{MAX_TEXT_BYTES, Problem, fraction, number, parse_clock};
use crate::calendar::{
    Interval, MICROS_PER_DAY, MICROS_PER_HOUR, MICROS_PER_MINUTE, MICROS_PER_SECOND, SessionZone,
};
use crate::error::{SqlError, SqlResult};
use crate::interval_style::IntervalStyle;
use crate::scan::{is_space, split_sign, take_while, trim_space};
use crate::sql_state::SqlState;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Unit {
    Micros(i64),
    Days(i64),
    Month,
    Years(i64),
}

const SECOND: Unit = Unit::Micros(MICROS_PER_SECOND);
const MINUTE: Unit = Unit::Micros(MICROS_PER_MINUTE);
const HOUR: Unit = Unit::Micros(MICROS_PER_HOUR);
const DAY: Unit = Unit::Days(1);
const YEAR: Unit = Unit::Years(1);

fn unit_named(word: &str) -> Result<Unit, Problem> {
    // PostgreSQL looks only at the first ten letters.
    Ok(match word.get(..10).unwrap_or(word) {
        "us" | "usec" | "usecs" | "usecond" | "useconds" | "microsecon" => Unit::Micros(1),
        "ms" | "msec" | "msecs" | "msecond" | "mseconds" | "millisecon" => Unit::Micros(1000),
        "s" | "sec" | "secs" | "second" | "seconds" => SECOND,
        "m" | "min" | "mins" | "minute" | "minutes" => MINUTE,
        "h" | "hr" | "hrs" | "hour" | "hours" => HOUR,
        "d" | "day" | "days" => DAY,
        "w" | "week" | "weeks" => Unit::Days(7),
        "mon" | "mons" | "month" | "months" => Unit::Month,
        "y" | "yr" | "yrs" | "year" | "years" => YEAR,
        "dec" | "decs" | "decade" | "decades" => Unit::Years(10),
        "c" | "cent" | "century" | "centuries" => Unit::Years(100),
        "mil" | "mils" | "millennium" | "millennia" => Unit::Years(1000),
        _ => return Err(Problem::Syntax),
    })
}

pub(super) fn parse(text: &str, style: IntervalStyle) -> SqlResult<Interval> {
    parse_with_unit(text, style, SECOND)
}

/// Reads the text of `SET TIME ZONE INTERVAL`. A number without a unit counts `unit_micros`, and smaller parts are dropped.
pub fn parse_zone_interval(text: &str, unit_micros: i64) -> SqlResult<SessionZone> {
    let offset = parse_with_unit(text, IntervalStyle::Postgres, Unit::Micros(unit_micros))?;
    if offset.months != 0 || offset.days != 0 {
        let message = format!("invalid value for parameter \"TimeZone\": \"INTERVAL '{text}'\"");
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
            .with_detail("Cannot specify months or days in time zone interval."));
    }
    let seconds = (offset.micros - offset.micros % unit_micros) / MICROS_PER_SECOND;
    SessionZone::fixed(seconds.try_into().unwrap_or(i32::MAX))
}

/// Reads an interval whose last number has `last_unit`, unless the text names another one.
fn parse_with_unit(text: &str, style: IntervalStyle, last_unit: Unit) -> SqlResult<Interval> {
    let mut sum = Sum::default();
    let result = match text.strip_prefix('P') {
        _ if trim_space(text).len() > MAX_TEXT_BYTES => Err(Problem::Syntax),
        Some(designators) => sum.read_iso(designators),
        None => sum.read_fields(&trim_space(text).to_ascii_lowercase(), style, last_unit),
    };
    if result == Err(Problem::Syntax) {
        let message = format!("invalid input syntax for type interval: \"{text}\"");
        return Err(SqlError::new(SqlState::INVALID_DATETIME_FORMAT, message));
    }
    // PostgreSQL adds the years to the months last, and reports an overflow there differently.
    if result.is_err()
        || i32::try_from(sum.years).is_err()
        || Interval::from_parts(sum.months, sum.days, sum.micros).is_err()
    {
        let message = format!("interval field value out of range: \"{text}\"");
        return Err(SqlError::new(SqlState::INTERVAL_FIELD_OVERFLOW, message));
    }
    Interval::from_parts(12 * sum.years + sum.months, sum.days, sum.micros)
}

/// Adds up the fields. The text is too short for these integers to overflow.
#[derive(Default)]
struct Sum {
    years: i128,
    months: i128,
    days: i128,
    micros: i128,
    /// Each unit may occur only once.
    used_units: Vec<Unit>,
}

impl Sum {
    /// Reads the fields from right to left, so that a unit is known before its number.
    fn read_fields(&mut self, text: &str, style: IntervalStyle, last_unit: Unit) -> Result<(), Problem> {
        let (mut unit, mut is_ago) = (last_unit, false);
        let fields = split_fields(text)?;
        let is_all_negative = style == IntervalStyle::SqlStandard
            && matches!(&fields[..], [(Some('-'), _), others @ ..] if others.iter().all(|(sign, _)| sign.is_none()));
        for (sign, field) in fields.into_iter().rev() {
            let is_negative = is_all_negative || sign == Some('-');
            let sign = if is_negative { -1 } else { 1 };
            if field == "ago" {
                is_ago = true;
            } else if field.starts_with(|first: char| first.is_ascii_lowercase()) {
                unit = unit_named(field)?;
            } else if field.contains(':') {
                self.micros += sign * i128::from(parse_clock(field)?);
                self.mark_used(&[HOUR, MINUTE, SECOND, Unit::Micros(1000), Unit::Micros(1)])?;
                unit = DAY;
            } else if let Some((years, months)) = field.split_once('-') {
                let (years, months @ ..12) = (number(years)?, number(months)?) else {
                    return Err(Problem::FieldOverflow);
                };
                self.months += sign * (12 * i128::from(years) + i128::from(months));
                self.mark_used(&[Unit::Month])?;
                unit = Unit::Month;
            } else {
                self.add_decimal(is_negative, field, unit)?;
                let has_small_units = unit == SECOND
                    && field.split_once('.').is_some_and(|(_, digits)| digits.contains(|digit| digit != '0'));
                self.mark_used(
                    &[unit, Unit::Micros(1000), Unit::Micros(1)][..if has_small_units { 3 } else { 1 }],
                )?;
                unit = if unit == HOUR { DAY } else { unit };
            }
        }
        if is_ago {
            for part in [&mut self.years, &mut self.months, &mut self.days, &mut self.micros] {
                *part = -*part;
            }
        }
        if self.used_units.is_empty() { Err(Problem::Syntax) } else { Ok(()) }
    }

    fn mark_used(&mut self, units: &[Unit]) -> Result<(), Problem> {
        if units.iter().any(|unit| self.used_units.contains(unit)) {
            return Err(Problem::Syntax);
        }
        self.used_units.extend(units);
        Ok(())
    }

    /// Reads what follows the `P` of ISO 8601.
    fn read_iso(&mut self, text: &str) -> Result<(), Problem> {
        if text.is_empty() {
            return Err(Problem::Syntax);
        }
        let (date, time) = text.split_once('T').unwrap_or((text, ""));
        self.read_iso_half(date, '-', &[('Y', YEAR), ('M', Unit::Month), ('D', DAY), ('W', Unit::Days(7))])?;
        self.read_iso_half(time, ':', &[('H', HOUR), ('M', MINUTE), ('S', SECOND)])
    }

    /// Reads numbers that are each followed by a unit's letter, or up to three numbers between separators.
    fn read_iso_half(
        &mut self,
        mut rest: &str,
        separator: char,
        units: &[(char, Unit)],
    ) -> Result<(), Problem> {
        if !rest.is_empty() && !rest.contains(|character: char| character.is_ascii_uppercase()) {
            let is_compact = rest.len() == if separator == '-' { 8 } else { 6 } && number(rest).is_ok();
            let numbers: Vec<&str> = match rest.len() {
                end if is_compact => vec![&rest[..end - 4], &rest[end - 4..end - 2], &rest[end - 2..]],
                _ => rest.splitn(3, separator).collect(),
            };
            return numbers.iter().zip(units).try_for_each(|(number, (_, unit))| self.add_iso(number, *unit));
        }
        while !rest.is_empty() {
            let amount = take_while(&mut rest, |character| !character.is_ascii_uppercase());
            let (_, unit) =
                units.iter().find(|(letter, _)| rest.starts_with(*letter)).ok_or(Problem::Syntax)?;
            self.add_iso(amount, *unit)?;
            rest = &rest[1..];
        }
        Ok(())
    }

    /// Adds a number of ISO 8601, which PostgreSQL reads with the precision of a `float8`.
    fn add_iso(&mut self, amount: &str, unit: Unit) -> Result<(), Problem> {
        let is_number = amount.starts_with(|first: char| matches!(first, '0'..='9' | '-' | '.'));
        let amount: f64 = amount.parse().ok().filter(|_| is_number).ok_or(Problem::Syntax)?;
        if !(-1e15..=1e15).contains(&amount) {
            return Err(Problem::FieldOverflow);
        }
        self.add(amount as i128, amount.fract(), unit);
        Ok(())
    }

    fn add_decimal(&mut self, is_negative: bool, amount: &str, unit: Unit) -> Result<(), Problem> {
        let (whole, fraction) = match amount.split_once('.') {
            Some(("", digits)) => (0, fraction(digits)?),
            Some((whole, digits)) => (number(whole)?, fraction(digits)?),
            None => (number(amount)?, 0.0),
        };
        let (whole, fraction) =
            if is_negative { (-i128::from(whole), -fraction) } else { (whole.into(), fraction) };
        self.add(whole, fraction, unit);
        Ok(())
    }

    /// Adds a number of a unit. Its fraction goes to the next smaller part.
    fn add(&mut self, whole: i128, fraction: f64, unit: Unit) {
        match unit {
            Unit::Micros(micros) => {
                self.micros += whole * i128::from(micros);
                self.add_micros(fraction * micros as f64);
            }
            Unit::Days(days) => {
                self.days += whole * i128::from(days);
                self.add_days(fraction * days as f64);
            }
            Unit::Month => {
                self.months += whole;
                self.add_days(fraction * 30.0);
            }
            Unit::Years(years) => {
                self.years += whole * i128::from(years);
                self.months += (fraction * years as f64 * 12.0).round_ties_even() as i128;
            }
        }
    }

    fn add_days(&mut self, days: f64) {
        self.days += days as i128;
        self.add_micros(days.fract() * MICROS_PER_DAY as f64);
    }

    /// Rounds exact halves toward zero, as PostgreSQL does here.
    fn add_micros(&mut self, micros: f64) {
        self.micros += if micros.fract().abs() > 0.5 { micros.round() } else { micros } as i128;
    }
}

/// Splits the text into words and numbers, and returns each with its sign.
fn split_fields(mut rest: &str) -> Result<Vec<(Option<char>, &str)>, Problem> {
    let mut fields = Vec::new();
    while let Some(first) = rest.chars().next() {
        match first {
            'a'..='z' => {
                fields.push((None, take_while(&mut rest, |character| character.is_ascii_lowercase())))
            }
            '0'..='9' | '.' | '+' | '-' => {
                rest = split_sign(rest).1.trim_start_matches(is_space);
                let field =
                    take_while(&mut rest, |character| matches!(character, '0'..='9' | '.' | ':' | '-'));
                fields.push((matches!(first, '+' | '-').then_some(first), field));
            }
            _ if is_space(first) || first.is_ascii_punctuation() => rest = &rest[1..],
            _ => return Err(Problem::Syntax),
        }
    }
    Ok(fields)
}
