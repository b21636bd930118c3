//! Functions that measure, cut, search and rearrange text.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, cast, check_value_size, count_steps};

use crate::call::FunctionCall;
use crate::collation::CaseRules;
use crate::errors::invalid_parameter;
use crate::limits::append;
use crate::numbers::integers::fit;
use crate::signature::Declared::AnyNonArray;
use crate::signature::{BOOL, INT4, Signatures, TEXT};

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("||", &[TEXT, TEXT], TEXT, |call| join(&[call.text(0)?, call.text(1)?]));
    table.scalar("||", &[TEXT, AnyNonArray], TEXT, concatenate_casts).stable();
    table.scalar("||", &[AnyNonArray, TEXT], TEXT, concatenate_casts).stable();
    for name in ["length", "char_length", "character_length"] {
        table.scalar(name, &[TEXT], INT4, |call| Ok(length(call.text(0)?).into()));
    }
    table.scalar("octet_length", &[TEXT], INT4, |call| Ok(Datum::Int(call.text(0)?.len() as i64)));
    table.scalar("bit_length", &[TEXT], INT4, |call| fit(Some(call.text(0)?.len() as i64 * 8), call.result));
    super::case::declare(table);
    for parameters in [&[TEXT, INT4][..], &[TEXT, INT4, INT4]] {
        table.scalar("substring", parameters, TEXT, substring);
        table.scalar("substr", parameters, TEXT, substring);
    }
    table.scalar("overlay", &[TEXT, TEXT, INT4], TEXT, overlay);
    table.scalar("overlay", &[TEXT, TEXT, INT4, INT4], TEXT, overlay);
    for name in ["position", "strpos"] {
        table.scalar(name, &[TEXT, TEXT], INT4, |call| {
            let text = call.text(0)?;
            Ok(text.find(call.text(1)?).map_or(0, |offset| length(&text[..offset]) + 1).into())
        });
    }
    for parameters in [&[TEXT][..], &[TEXT, TEXT]] {
        table.scalar("btrim", parameters, TEXT, |call| Ok(call.text(0)?.trim_matches(trimmed(call)).into()));
        table.scalar("ltrim", parameters, TEXT, |call| {
            Ok(call.text(0)?.trim_start_matches(trimmed(call)).into())
        });
        table.scalar("rtrim", parameters, TEXT, |call| {
            Ok(call.text(0)?.trim_end_matches(trimmed(call)).into())
        });
    }
    for parameters in [&[TEXT, INT4][..], &[TEXT, INT4, TEXT]] {
        table
            .scalar("lpad", parameters, TEXT, |call| pad(call).and_then(|(text, fill)| join(&[&fill, text])));
        table
            .scalar("rpad", parameters, TEXT, |call| pad(call).and_then(|(text, fill)| join(&[text, &fill])));
    }
    table.scalar("left", &[TEXT, INT4], TEXT, |call| {
        let (text, count) = (call.text(0)?, call.int(1)?);
        Ok(split_at(text, if count < 0 { length(text) + count } else { count }).0.into())
    });
    table.scalar("right", &[TEXT, INT4], TEXT, |call| {
        let (text, count) = (call.text(0)?, call.int(1)?);
        Ok(split_at(text, if count < 0 { -count } else { length(text) - count }).1.into())
    });
    table.scalar("replace", &[TEXT, TEXT, TEXT], TEXT, replace);
    table.scalar("translate", &[TEXT, TEXT, TEXT], TEXT, translate);
    table.scalar("split_part", &[TEXT, TEXT, INT4], TEXT, split_part);
    table.scalar("repeat", &[TEXT, INT4], TEXT, |call| {
        let (text, count) = (call.text(0)?, usize::try_from(call.int(1)?).unwrap_or(0));
        check_value_size(text.len().saturating_mul(count))?;
        Ok(text.repeat(count).into())
    });
    table.scalar("reverse", &[TEXT], TEXT, |call| Ok(call.text(0)?.chars().rev().collect::<String>().into()));
    for name in ["starts_with", "^@"] {
        table.scalar(name, &[TEXT, TEXT], BOOL, |call| Ok(call.text(0)?.starts_with(call.text(1)?).into()));
    }
    table.scalar("ascii", &[TEXT], INT4, |call| Ok(call.text(0)?.chars().next().map_or(0, u32::from).into()));
    table.scalar("chr", &[INT4], TEXT, character);
}

pub(crate) fn length(text: &str) -> i64 {
    text.chars().count() as i64
}

/// Splits a text after a number of characters, which may be negative or larger than the text.
pub(crate) fn split_at(text: &str, characters: i64) -> (&str, &str) {
    let next = text.char_indices().nth(usize::try_from(characters).unwrap_or(0));
    text.split_at(next.map_or(text.len(), |(offset, _)| offset))
}

pub(crate) fn join(parts: &[&str]) -> SqlResult<Datum> {
    check_value_size(parts.iter().map(|part| part.len()).sum())?;
    Ok(parts.concat().into())
}

fn concatenate_casts(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let text =
        |index| cast(call.value(index).clone(), call.argument_type(index)?, SqlType::TEXT, call.environment);
    join(&[text(0)?.as_str().unwrap_or_default(), text(1)?.as_str().unwrap_or_default()])
}

pub(crate) fn lower(text: &str) -> SqlResult<String> {
    CaseRules::Simple.change(text, false)
}

pub(crate) fn negative_length() -> SqlError {
    SqlError::new(SqlState::SUBSTRING_ERROR, "negative substring length not allowed")
}

/// Returns the positions, counted from 0, that the second and third argument of `substring` select.
pub(crate) fn substring_range(call: &FunctionCall<'_>) -> SqlResult<Range<i64>> {
    let start = call.int(1)? - 1;
    let end = match call.optional_int(2) {
        Some(..0) => return Err(negative_length()),
        Some(count) => start + count,
        None => i64::from(i32::MAX),
    };
    Ok(start.max(0)..end.max(0))
}

pub(crate) fn substring(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let range = substring_range(call)?;
    Ok(split_at(split_at(call.text(0)?, range.start).1, range.end - range.start).0.into())
}

pub(crate) fn overlay(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (text, inserted, start) = (call.text(0)?, call.text(1)?, call.int(2)?);
    if start <= 0 {
        return Err(negative_length());
    }
    let end = start + call.optional_int(3).unwrap_or_else(|| length(inserted));
    fit(Some(end), SqlType::INT4)?;
    join(&[split_at(text, start - 1).0, inserted, split_at(text, end - 1).1])
}

fn trimmed(call: &FunctionCall<'_>) -> impl Fn(char) -> bool {
    let characters = call.optional_text(1).map(|characters| {
        let mut set = BTreeSet::new();
        set.extend(characters.chars().take_while(|_| count_steps(1).is_ok()));
        set
    });
    move |character| {
        characters.as_ref().map_or(character == ' ', |set| count_steps(1).is_ok() && set.contains(&character))
    }
}

/// Returns the text, cut to the wanted length, and the padding that brings it to that length.
fn pad<'a>(call: &FunctionCall<'a>) -> SqlResult<(&'a str, String)> {
    let wanted = call.int(1)?;
    let text = split_at(call.text(0)?, wanted).0;
    let fill = call.optional_text(2).unwrap_or(" ");
    if fill.is_empty() {
        return Ok((text, String::new()));
    }
    let missing = (wanted - length(text)).max(0);
    let (repetitions, rest) = ((missing / length(fill)) as usize, missing % length(fill));
    check_value_size(fill.len().saturating_mul(repetitions))?;
    Ok((text, fill.repeat(repetitions) + split_at(fill, rest).0))
}

fn replace(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (text, old, new) = (call.text(0)?, call.text(1)?, call.text(2)?);
    if old.is_empty() {
        return Ok(call.value(0).clone());
    }
    let mut result = String::new();
    for (index, part) in text.split(old).enumerate() {
        if index > 0 {
            append(&mut result, new)?;
        }
        append(&mut result, part)?;
    }
    Ok(result.into())
}

pub(crate) fn translate(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let mut replacements = BTreeMap::new();
    let mut targets = call.text(2)?.chars();
    for source in call.text(1)?.chars() {
        count_steps(1)?;
        replacements.entry(source).or_insert(targets.next());
    }
    let mut result = String::new();
    for character in call.text(0)?.chars() {
        result.extend(replacements.get(&character).copied().unwrap_or(Some(character)));
        check_value_size(result.len())?;
    }
    Ok(result.into())
}

fn split_part(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (text, delimiter, position) = (call.text(0)?, call.text(1)?, call.int(2)?);
    if position == 0 {
        return Err(invalid_parameter("field position must not be zero"));
    }
    if delimiter.is_empty() {
        return Ok(if position.abs() == 1 { text } else { "" }.into());
    }
    let index = if position > 0 { position - 1 } else { text.split(delimiter).count() as i64 + position };
    Ok(usize::try_from(index).ok().and_then(|index| text.split(delimiter).nth(index)).unwrap_or("").into())
}

fn character(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let code = call.int(0)?;
    let message = match u32::try_from(code).map(char::from_u32) {
        Err(_) => return Err(invalid_parameter("character number must be positive")),
        Ok(Some('\0')) => "null character not permitted".to_owned(),
        Ok(Some(character)) => return Ok(character.to_string().into()),
        Ok(None) if code > 0x10_ffff => format!("requested character too large for encoding: {code}"),
        Ok(None) => format!("requested character not valid for encoding: {code}"),
    };
    Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message))
}
