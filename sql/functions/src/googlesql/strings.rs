//! Functions that measure, cut, search and rearrange `STRING` and `BYTES`.
//!
//! One body serves both types. It works on units, which are characters for `STRING` and single bytes for `BYTES`.

use std::collections::BTreeSet;

use sql_types::{Datum, SqlResult, SqlType, check_value_size, count_steps};

use crate::binary::find;
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::limits::{checked_text, collect_array, try_collect_array};
use crate::signature::{BOOL, BYTEA, Declared, INT8, Signatures, TEXT, TEXT_ARRAY};
use crate::text::like::{like_bytes, like_text};

pub(super) const BYTES_ARRAY: Declared = Declared::Type(SqlType::BYTEA.array());
/// Spanner's limit for the results of `REPEAT`, `LPAD` and `RPAD`.
const MAX_REPEATED_BYTES: usize = 1 << 20;

pub(super) fn declare(table: &mut Signatures) {
    for (string, array) in [(TEXT, TEXT_ARRAY), (BYTEA, BYTES_ARRAY)] {
        let both = &[string, string];
        table.scalar("||", both, string, concatenate);
        table.scalar("concat", &[string], string, concatenate).variadic();
        table.scalar("~~", both, BOOL, |call| Ok(like(call)?.into()));
        table.scalar("!~~", both, BOOL, |call| Ok((!like(call)?).into()));
        table.scalar("length", &[string], INT8, length);
        for name in ["byte_length", "octet_length"] {
            table.scalar(name, &[string], INT8, |call| Ok(Datum::Int(call.string(0)?.len() as i64)));
        }
        for name in ["lower", "lcase"] {
            table.scalar(name, &[string], string, |call| {
                change_case(call, str::to_lowercase, u8::to_ascii_lowercase)
            });
        }
        for name in ["upper", "ucase"] {
            table.scalar(name, &[string], string, |call| {
                change_case(call, str::to_uppercase, u8::to_ascii_uppercase)
            });
        }
        for name in ["substr", "substring"] {
            table.scalar(name, &[string, INT8], string, substring);
            table.scalar(name, &[string, INT8, INT8], string, substring);
        }
        table.scalar("strpos", both, INT8, |call| {
            let (string, wanted) = (call.string(0)?, call.string(1)?);
            Ok(find(string, wanted)?
                .map_or(0, |offset| units(call, &string[..offset]).count() as i64 + 1)
                .into())
        });
        table.scalar("starts_with", both, BOOL, |call| {
            Ok(call.string(0)?.starts_with(call.string(1)?).into())
        });
        table.scalar("ends_with", both, BOOL, |call| Ok(call.string(0)?.ends_with(call.string(1)?).into()));
        table.scalar("trim", both, string, trim::<true, true>);
        table.scalar("ltrim", both, string, trim::<true, false>);
        table.scalar("rtrim", both, string, trim::<false, true>);
        for parameters in [&[string, INT8][..], &[string, INT8, string]] {
            table.scalar("lpad", parameters, string, pad::<true>);
            table.scalar("rpad", parameters, string, pad::<false>);
        }
        table.scalar("repeat", &[string, INT8], string, repeat);
        table.scalar("replace", &[string, string, string], string, replace);
        table.scalar("reverse", &[string], string, |call| {
            Ok(call.string_result(&Vec::from_iter(units(call, call.string(0)?).rev().flatten().copied())))
        });
        table.scalar("split", both, array, split);
    }
    for name in ["char_length", "character_length"] {
        table.scalar(name, &[TEXT], INT8, length);
    }
    table.scalar("trim", &[TEXT], TEXT, |call| Ok(call.text(0)?.trim().into()));
    table.scalar("ltrim", &[TEXT], TEXT, |call| Ok(call.text(0)?.trim_start().into()));
    table.scalar("rtrim", &[TEXT], TEXT, |call| Ok(call.text(0)?.trim_end().into()));
    table.scalar("split", &[TEXT], TEXT_ARRAY, split);
    table
        .scalar("error", &[TEXT], INT8, |call| {
            Err(invalid_parameter(call.optional_text(0).unwrap_or("ERROR function called with NULL value")))
        })
        .accepts_null()
        .volatile();
}

/// Splits a string into characters if the first argument of the call is a text, and else into bytes.
fn units<'a>(
    call: &FunctionCall<'_>,
    string: &'a [u8],
) -> impl DoubleEndedIterator<Item = &'a [u8]> + use<'a> {
    let is_text = call.optional_text(0).is_some();
    string.chunk_by(move |_, next| is_text && next.leading_ones() == 1)
}

/// Splits a string after a number of units, which may be more than it has.
fn split_after<'a>(call: &FunctionCall<'_>, string: &'a [u8], count: usize) -> (&'a [u8], &'a [u8]) {
    string.split_at(units(call, string).take(count).map(<[u8]>::len).sum())
}

fn count_argument(call: &FunctionCall<'_>, index: usize, name: &str) -> SqlResult<usize> {
    usize::try_from(call.int(index)?).map_err(|_| invalid_parameter(format!("{name} cannot be negative")))
}

/// Joins strings with a separator between them.
pub(super) fn join<'a>(
    call: &FunctionCall<'_>,
    parts: impl Iterator<Item = SqlResult<&'a [u8]>>,
    separator: &[u8],
) -> SqlResult<Datum> {
    let mut joined = Vec::new();
    for (index, part) in parts.enumerate() {
        let (separator, part) = (if index > 0 { separator } else { &[] }, part?);
        check_value_size(joined.len() + separator.len() + part.len())?;
        joined.extend_from_slice(separator);
        joined.extend_from_slice(part);
    }
    Ok(call.string_result(&joined))
}

fn concatenate(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    join(call, (0..call.values.len()).map(|index| call.string(index)), &[])
}

fn length(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    Ok(Datum::Int(units(call, call.string(0)?).count() as i64))
}

fn like(call: &FunctionCall<'_>) -> SqlResult<bool> {
    if call.string(1)?.iter().rev().take_while(|byte| **byte == b'\\').count() % 2 == 1 {
        return Err(invalid_parameter("LIKE pattern ends with a backslash"));
    }
    call.optional_text(0).map_or_else(|| like_bytes(call), |text| like_text(text, call.text(1)?, u8::eq))
}

fn change_case(
    call: &FunctionCall<'_>,
    of_text: fn(&str) -> String,
    of_byte: fn(&u8) -> u8,
) -> SqlResult<Datum> {
    match call.optional_text(0) {
        Some(text) => count_steps(text.len()).and_then(|()| checked_text(of_text(text))),
        None => Ok(Datum::Bytes(call.bytes(0)?.iter().map(of_byte).collect())),
    }
}

fn substring(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (string, position) = (call.string(0)?, call.int(1)?);
    let skipped = if position < 0 { units(call, string).count() as i64 + position } else { position - 1 };
    let rest = split_after(call, string, skipped.try_into().unwrap_or(0)).1;
    Ok(call.string_result(match call.values.len() {
        2 => rest,
        _ => split_after(call, rest, count_argument(call, 2, "Third argument in SUBSTR()")?).0,
    }))
}

fn trim<const LEFT: bool, const RIGHT: bool>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let mut unwanted = BTreeSet::new();
    for unit in units(call, call.string(1)?) {
        count_steps(2)?;
        unwanted.insert(unit);
    }
    let is_unwanted = |unit: &&[u8]| count_steps(2).is_ok() && unwanted.contains(unit);
    let mut rest = call.string(0)?;
    if LEFT {
        rest = &rest[units(call, rest).take_while(is_unwanted).flatten().count()..];
    }
    if RIGHT {
        rest = &rest[..rest.len() - units(call, rest).rev().take_while(is_unwanted).flatten().count()];
    }
    Ok(call.string_result(rest))
}

fn check_repeated(bytes: usize, name: &str) -> SqlResult<()> {
    if bytes > MAX_REPEATED_BYTES {
        return Err(invalid_parameter(format!("Output of {name} exceeds max allowed output size of 1MB")));
    }
    check_value_size(bytes)
}

fn pad<const IS_LEFT: bool>(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let wanted = count_argument(call, 1, "Second argument (output size) for LPAD/RPAD")?;
    let fill = call.optional_string(2).unwrap_or(b" ");
    if fill.is_empty() {
        return Err(invalid_parameter("Third argument (pad pattern) for LPAD/RPAD cannot be empty"));
    }
    check_repeated(wanted, "LPAD/RPAD")?;
    let string = split_after(call, call.string(0)?, wanted).0;
    let (missing, fill_units) = (wanted - units(call, string).count(), units(call, fill).count());
    let (whole, rest) = (fill.repeat(missing / fill_units), split_after(call, fill, missing % fill_units).0);
    check_repeated(string.len() + whole.len() + rest.len(), "LPAD/RPAD")?;
    Ok(call.string_result(&if IS_LEFT { [&whole, rest, string] } else { [string, &whole, rest] }.concat()))
}

fn repeat(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (string, count) =
        (call.string(0)?, count_argument(call, 1, "Second argument (repeat count) for REPEAT")?);
    check_repeated(string.len().saturating_mul(count), "REPEAT")?;
    Ok(call.string_result(&string.repeat(count)))
}

/// Lists the parts of a string between the occurrences of a delimiter, which must not be empty.
fn parts<'a>(string: &'a [u8], delimiter: &'a [u8]) -> impl Iterator<Item = SqlResult<&'a [u8]>> {
    let mut unread = Some(string);
    std::iter::from_fn(move || {
        let rest = unread.take()?;
        Some(find(rest, delimiter).map(|offset| {
            unread = offset.map(|offset| &rest[offset + delimiter.len()..]);
            &rest[..offset.unwrap_or(rest.len())]
        }))
    })
}

fn replace(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match call.string(1)? {
        [] => Ok(call.value(0).clone()),
        old => join(call, parts(call.string(0)?, old), call.string(2)?),
    }
}

fn split(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let string = call.string(0)?;
    match call.optional_string(1).unwrap_or(b",") {
        [] if string.is_empty() => Ok(Datum::array(vec![call.value(0).clone()])),
        [] => collect_array(units(call, string).map(|unit| call.string_result(unit))),
        delimiter => try_collect_array(parts(string, delimiter).map(|part| Ok(call.string_result(part?)))),
    }
}
