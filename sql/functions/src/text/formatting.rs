//! Functions that write values of any type into a text: `concat`, `format` and the quoting functions.

use std::borrow::Cow;

use sql_types::{Datum, Environment, Numeric, SqlError, SqlResult, SqlState, SqlType, check_value_size};
use sql_types::{cast, quote_identifier, quote_literal, to_text};

use crate::call::FunctionCall;
use crate::errors::{invalid_parameter, out_of_range};
use crate::limits::{append, checked_text};
use crate::signature::Declared::{Any, AnyElement};
use crate::signature::{BOOL, INT4, INT8, NUMERIC, Signatures, TEXT, TEXT_ARRAY};
use crate::text::strings::length;

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("concat", &[Any], TEXT, |call| concatenate(call, 0, "")).variadic().accepts_null().stable();
    table
        .scalar("concat_ws", &[TEXT, Any], TEXT, concatenate_with_separator)
        .variadic()
        .accepts_null()
        .stable();
    table.scalar("format", &[TEXT], TEXT, format).accepts_null().stable();
    table.scalar("format", &[TEXT, Any], TEXT, format).variadic().accepts_null().stable();
    table.scalar("quote_ident", &[TEXT], TEXT, |call| checked_text(quote_identifier(call.text(0)?)));
    table.scalar("quote_literal", &[TEXT], TEXT, quote_value);
    for parameters in [&[TEXT][..], &[TEXT, BOOL]] {
        table.scalar("parse_ident", parameters, TEXT_ARRAY, parse_identifiers);
    }
    table.scalar("pg_size_bytes", &[TEXT], INT8, parse_size);
    table.scalar("quote_literal", &[AnyElement], TEXT, quote_value).stable();
    table.scalar("quote_nullable", &[TEXT], TEXT, quote_value).accepts_null();
    table.scalar("quote_nullable", &[AnyElement], TEXT, quote_value).accepts_null().stable();
    table.scalar("num_nulls", &[Any], INT4, |call| Ok(count_values(call, true))).variadic().accepts_null();
    table
        .scalar("num_nonnulls", &[Any], INT4, |call| Ok(count_values(call, false)))
        .variadic()
        .accepts_null();
    table.scalar("pg_size_pretty", &[INT8], TEXT, |call| Ok(pretty_size(call.int(0)?).into()));
    table.scalar("pg_size_pretty", &[NUMERIC], TEXT, |call| {
        let number = call.numeric(0)?;
        let bytes = number.to_i64().filter(|_| number.scale() == 0);
        let unsupported = || SqlError::unsupported("pg_size_pretty for a size that is not a 64-bit integer");
        Ok(pretty_size(bytes.ok_or_else(unsupported)?).into())
    });
}

/// Returns a value as a client would receive it, or `None` for NULL.
pub(crate) fn output<'a>(
    value: &'a Datum,
    of: SqlType,
    environment: &dyn Environment,
) -> Option<Cow<'a, str>> {
    match value {
        Datum::Null => None,
        Datum::Text(text) => Some(Cow::Borrowed(text)),
        _ => Some(Cow::Owned(to_text(value, of, environment))),
    }
}

/// Joins the texts that are not NULL.
pub(crate) fn join<'a>(
    texts: impl Iterator<Item = Option<Cow<'a, str>>>,
    separator: &str,
) -> SqlResult<Datum> {
    let mut result = String::new();
    for (index, text) in texts.flatten().enumerate() {
        if index > 0 {
            append(&mut result, separator)?;
        }
        append(&mut result, &text)?;
    }
    Ok(result.into())
}

fn concatenate(call: &FunctionCall<'_>, first: usize, separator: &str) -> SqlResult<Datum> {
    let arguments = call.values.iter().zip(call.types).skip(first);
    join(arguments.map(|(value, &of)| output(value, of, call.environment)), separator)
}

fn concatenate_with_separator(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    call.optional_text(0).map_or(Ok(Datum::Null), |separator| concatenate(call, 1, separator))
}

fn quote_value(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.value(0).is_null() {
        return Ok("NULL".into());
    }
    let text = cast(call.value(0).clone(), call.argument_type(0)?, SqlType::TEXT, call.environment)?;
    checked_text(quote_literal(text.as_str().unwrap_or_default()))
}

/// Splits a dotted name. Unless the second argument is false, nothing may follow it.
fn parse_identifiers(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (text, mut names) = (call.text(0)?, Vec::new());
    let invalid = || invalid_parameter(format!("string is not a valid identifier: \"{text}\""));
    let (is_letter, mut rest) =
        (|next: char| next.is_ascii_alphabetic() || next == '_' || !next.is_ascii(), text.trim_ascii_start());
    loop {
        let mut name = String::new();
        while let Some((part, after)) = rest.strip_prefix('"').and_then(|quoted| quoted.split_once('"')) {
            (name, rest) = (name + part + if after.starts_with('"') { "\"" } else { "" }, after);
        }
        if name.is_empty() && rest.starts_with(is_letter) {
            let length = rest
                .find(|next: char| !is_letter(next) && !next.is_ascii_digit() && next != '$')
                .unwrap_or(rest.len());
            (name, rest) = (rest[..length].to_ascii_lowercase(), &rest[length..]);
        }
        names.push(Datum::from(Some(name).filter(|name| !name.is_empty()).ok_or_else(invalid)?));
        check_value_size(names.len() * 2 * size_of::<Datum>())?;
        match rest.trim_ascii_start().strip_prefix('.') {
            Some(after) => rest = after.trim_ascii_start(),
            None if rest.trim_ascii().is_empty() || call.value(1).as_bool() == Some(false) => {
                return Ok(Datum::array(names));
            }
            None => return Err(invalid()),
        }
    }
}

/// Reads a size such as `1.5 GB`.
fn parse_size(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let text = call.text(0)?.trim_ascii();
    let (number, unit) = text.split_at(text.trim_end_matches(|last: char| last.is_ascii_alphabetic()).len());
    let power = ["bytes", "kb", "mb", "gb", "tb", "pb"]
        .iter()
        .position(|own| unit.is_empty() || unit.eq_ignore_ascii_case(own));
    let (number, power) = Numeric::parse(number)
        .ok()
        .zip(power)
        .ok_or_else(|| invalid_parameter(format!("invalid size: \"{text}\"")))?;
    crate::numbers::integers::fit(number.multiply(&(1_i64 << (10 * power)).into())?.to_i64(), call.result)
}

fn count_values(call: &FunctionCall<'_>, is_null: bool) -> Datum {
    Datum::Int(call.values.iter().filter(|value| value.is_null() == is_null).count() as i64)
}

fn pretty_size(bytes: i64) -> String {
    if bytes.unsigned_abs() < 10 * 1024 {
        return format!("{bytes} bytes");
    }
    let mut halves = bytes / 512;
    let mut unit = "kB";
    for larger in ["MB", "GB", "TB", "PB"] {
        if halves.abs() >= 20 * 1024 - 1 {
            (halves, unit) = (halves / 1024, larger);
        }
    }
    format!("{} {unit}", (halves + halves.signum()) / 2)
}

fn format(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let Some(template) = call.optional_text(0) else { return Ok(Datum::Null) };
    let mut reader = TemplateReader { call, rest: template, last_argument: 0 };
    let mut result = String::new();
    while let Some((plain, rest)) = reader.rest.split_once('%') {
        append(&mut result, plain)?;
        reader.rest = rest;
        if reader.skip('%') {
            append(&mut result, "%")?;
        } else {
            reader.write_specifier(&mut result)?;
        }
    }
    append(&mut result, reader.rest)?;
    Ok(result.into())
}

/// Reads the specifiers of `format`, which have the form `%[position$][-][width]type`.
struct TemplateReader<'a> {
    call: &'a FunctionCall<'a>,
    rest: &'a str,
    last_argument: usize,
}

impl<'a> TemplateReader<'a> {
    fn skip(&mut self, expected: char) -> bool {
        self.rest.strip_prefix(expected).inspect(|rest| self.rest = rest).is_some()
    }

    fn number(&mut self) -> SqlResult<Option<i32>> {
        let digits;
        (digits, self.rest) = self.rest.split_at(self.rest.bytes().take_while(u8::is_ascii_digit).count());
        if digits.is_empty() {
            return Ok(None);
        }
        digits.parse().map(Some).map_err(|_| out_of_range("number is out of range"))
    }

    fn position(&mut self) -> SqlResult<Option<usize>> {
        let start = self.rest;
        match self.number()? {
            Some(0) if self.skip('$') => {
                Err(invalid_parameter("format specifies argument 0, but arguments are numbered from 1"))
            }
            Some(position) if self.skip('$') => Ok(Some(position as usize)),
            _ => {
                self.rest = start;
                Ok(None)
            }
        }
    }

    fn argument(&mut self, position: Option<usize>) -> SqlResult<(&'a Datum, SqlType)> {
        self.last_argument = position.unwrap_or(self.last_argument + 1);
        let value = self.call.values.get(self.last_argument);
        let value = value.ok_or_else(|| invalid_parameter("too few arguments for format()"))?;
        Ok((value, self.call.argument_type(self.last_argument)?))
    }

    fn width(&mut self) -> SqlResult<i64> {
        if !self.skip('*') {
            return Ok(self.number()?.map_or(0, i64::from));
        }
        let position = self.position()?;
        let (value, of) = self.argument(position)?;
        let Some(text) = output(value, of, self.call.environment) else { return Ok(0) };
        Ok(sql_types::parse_text(SqlType::INT4, &text, self.call.environment)?.as_int().unwrap_or(0))
    }

    fn write_specifier(&mut self, result: &mut String) -> SqlResult<()> {
        let position = self.position()?;
        let mut is_left_aligned = false;
        while self.skip('-') {
            is_left_aligned = true;
        }
        let width = self.width()?;
        let kind = self.rest.chars().next();
        let kind = kind.ok_or_else(|| invalid_parameter("unterminated format() type specifier"))?;
        if !(self.skip('s') || self.skip('I') || self.skip('L')) {
            return Err(invalid_parameter(format!("unrecognized format() type specifier \"{kind}\"")));
        }
        let (value, of) = self.argument(position)?;
        let text = match (kind, output(value, of, self.call.environment)) {
            ('I', Some(text)) => quote_identifier(&text).into(),
            ('I', None) => {
                let message = "null values cannot be formatted as an SQL identifier";
                return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, message));
            }
            ('L', Some(text)) => quote_literal(&text).into(),
            ('L', None) => "NULL".into(),
            (_, text) => text.unwrap_or_default(),
        };
        let missing = usize::try_from(width.abs() - length(&text)).unwrap_or(0);
        check_value_size(missing)?;
        let spaces = " ".repeat(missing);
        let parts = if is_left_aligned || width < 0 { [&*text, &spaces] } else { [&spaces, &*text] };
        parts.iter().try_for_each(|part| append(result, part))
    }
}
