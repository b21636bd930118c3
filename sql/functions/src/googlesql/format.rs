//! The function `FORMAT`, whose specifiers are those of C's `printf` with `%t` and `%T` added.

use sql_types::{Datum, SqlError, SqlResult, SqlType, check_value_size, count_steps};

use super::float_text::{general, split_exponent};
use super::literals::value_text;
use super::time_text::{take_number, take_one_of};
use super::type_name;
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::limits::append;
use crate::signature::Declared::Any;
use crate::signature::{Signatures, TEXT};
use crate::text::strings::{length, split_at};

/// Limits the width and the precision. Rust's formatting takes precisions of 16 bits.
const MAX_COUNT: i64 = 1 << 15;

pub(super) fn declare(table: &mut Signatures) {
    table.scalar("format", &[TEXT], TEXT, format);
    table.scalar("format", &[TEXT, Any], TEXT, format).variadic().accepts_null();
}

fn format(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let Some(mut pattern) = call.optional_text(0) else { return Ok(Datum::Null) };
    let mut arguments = call.values.iter().zip(call.types.iter().copied()).skip(1);
    let mut next_argument =
        || arguments.next().ok_or_else(|| invalid_parameter("Too few arguments to FORMAT"));
    let mut text = String::new();
    while let Some((literal, rest)) = pattern.split_once('%') {
        append(&mut text, literal)?;
        pattern = rest;
        if take_one_of(&mut pattern, "%").is_some() {
            text.push('%');
            continue;
        }
        let Some(specifier) = Specifier::take(&mut pattern, &mut next_argument)? else {
            return Ok(Datum::Null);
        };
        let (value, of) = next_argument()?;
        if value.is_null() && !matches!(specifier.letter, 't' | 'T') {
            return Ok(Datum::Null);
        }
        append(&mut text, &specifier.write(value, of, call)?)?;
    }
    if next_argument().is_ok() {
        return Err(invalid_parameter("Too many arguments to FORMAT"));
    }
    append(&mut text, pattern)?;
    Ok(text.into())
}

struct Specifier<'a> {
    flags: &'a str,
    /// A negative width aligns to the left.
    width: i64,
    precision: Option<usize>,
    letter: char,
}

impl<'a> Specifier<'a> {
    /// Takes the specifier after a percent sign. Returns nothing if the argument for a `*` is NULL.
    fn take(
        pattern: &mut &'a str,
        next_argument: &mut impl FnMut() -> SqlResult<(&'a Datum, SqlType)>,
    ) -> SqlResult<Option<Self>> {
        let flags;
        (flags, *pattern) = pattern
            .split_at(pattern.len() - pattern.trim_start_matches(['-', '+', ' ', '#', '0', '\'']).len());
        let mut take_count = |pattern: &mut &str| {
            let count = match take_one_of(pattern, "*") {
                Some(_) => next_argument()?.0.clone(),
                None => take_number(pattern, 1..=18).unwrap_or(0).into(),
            };
            match count {
                Datum::Null => Ok(None),
                Datum::Int(count) if (-MAX_COUNT..=MAX_COUNT).contains(&count) => Ok(Some(count)),
                _ => {
                    Err(invalid_parameter(format!("A width or precision must be an INT64 up to {MAX_COUNT}")))
                }
            }
        };
        let width = take_count(pattern)?;
        let precision = if take_one_of(pattern, ".").is_some() { take_count(pattern)? } else { Some(-1) };
        let letter = take_one_of(pattern, "dioxXfFeEgGstTpP")
            .ok_or_else(|| invalid_parameter("Invalid format specifier"))?;
        Ok(width.zip(precision).map(|(width, precision)| {
            let width = if flags.contains('-') { -width.abs() } else { width };
            Self { flags, width, precision: precision.try_into().ok(), letter }
        }))
    }

    fn write(&self, value: &Datum, of: SqlType, call: &FunctionCall<'_>) -> SqlResult<String> {
        count_steps(8 + self.precision.unwrap_or(0))?;
        let has_rare_flag = self.flags.contains(['#', '\'']);
        let places = self.precision.unwrap_or(6);
        match (self.letter.to_ascii_lowercase(), value) {
            ('t', _) => self.write_text(&value_text(value, of, self.letter == 'T', call.environment)?),
            ('s', Datum::Text(text)) if of == SqlType::TEXT => self.write_text(text),
            ('d' | 'i' | 'o' | 'x', Datum::Int(int))
                if !self.flags.contains('\'') || "di".contains(self.letter) =>
            {
                self.write_int(*int)
            }
            ('f' | 'e' | 'g', Datum::Float(float)) if !has_rare_flag => {
                let digits = match self.letter.to_ascii_lowercase() {
                    _ if !float.is_finite() => float.abs().to_string().to_ascii_lowercase(),
                    'f' => format!("{:.places$}", float.abs()),
                    'g' => general(float.abs(), places),
                    _ => {
                        let scientific = format!("{:.places$e}", float.abs());
                        let (mantissa, exponent) = split_exponent(&scientific);
                        format!("{mantissa}e{exponent:+03}")
                    }
                };
                self.write_number(float.is_sign_negative() && !float.is_nan(), "", &digits, float.is_finite())
            }
            ('f', Datum::Numeric(number)) if !has_rare_flag => self.write_number(
                number.is_negative(),
                "",
                &number.abs().round(places as i32)?.to_string(),
                true,
            ),
            ('f' | 'e' | 'g', Datum::Float(_) | Datum::Numeric(_))
            | ('o' | 'x', Datum::Int(_))
            | ('p', _) => Err(SqlError::unsupported(format!(
                "%{}{} of {} in FORMAT",
                self.flags,
                self.letter,
                type_name(of)
            ))),
            _ => Err(invalid_parameter(format!(
                "Invalid type for %{} in FORMAT: {}",
                self.letter,
                type_name(of)
            ))),
        }
    }

    /// Cuts a text to the precision, and pads it to the width.
    fn write_text(&self, text: &str) -> SqlResult<String> {
        self.pad(self.precision.map_or(text, |precision| split_at(text, precision as i64).0))
    }

    fn pad(&self, text: &str) -> SqlResult<String> {
        let spaces = " ".repeat((self.width.abs() - length(text)).max(0) as usize);
        check_value_size(text.len() + spaces.len())?;
        Ok(if self.width < 0 { text.to_owned() + &spaces } else { spaces + text })
    }

    fn write_int(&self, int: i64) -> SqlResult<String> {
        let (magnitude, least) = (int.unsigned_abs(), self.precision.unwrap_or(1));
        let (prefix, mut digits) = match self.letter {
            _ if int == 0 && least == 0 => ("", String::new()),
            'o' => ("0", format!("{magnitude:0least$o}")),
            'x' | 'X' => ("0x", format!("{magnitude:0least$x}")),
            _ => ("", format!("{magnitude:0least$}")),
        };
        if self.flags.contains('\'') {
            (1..digits.len()).rev().skip(2).step_by(3).for_each(|offset| digits.insert(offset, ','));
        }
        let prefix = if self.flags.contains('#') && int != 0 { prefix } else { "" };
        self.write_number(int < 0, prefix, &digits, self.precision.is_none())
    }

    fn write_number(
        &self,
        is_negative: bool,
        prefix: &str,
        digits: &str,
        allows_zeros: bool,
    ) -> SqlResult<String> {
        let sign = if is_negative {
            Some("-")
        } else {
            ["+", " "].into_iter().find(|sign| self.flags.contains(sign))
        };
        let start = format!("{}{prefix}", sign.unwrap_or(""));
        let width =
            if allows_zeros && self.flags.contains('0') { self.width - start.len() as i64 } else { 0 };
        let number = format!("{start}{digits:0>width$}", width = width.max(0) as usize);
        self.pad(&if self.letter.is_ascii_uppercase() { number.to_ascii_uppercase() } else { number })
    }
}
