//! Operators and functions that use regular expressions, and SIMILAR TO.
//!
//! A search takes up to three steps. An automaton says whether there is a match. A program finds where the match begins
//! and ends, by running all paths at once. A last step divides the match among the groups.
//!
//! For example, `'abc' ~ 'a|ab'` needs only the automaton. `substring('abc' FROM 'a|ab')` also runs the program, and
//! returns `ab`, because PostgreSQL prefers the longest match.
//!
//! Read [`matcher`] first, which has the steps. Then read [`syntax`] with [`set`], [`program`],
//! [`automaton`] and [`groups`].

mod automaton;
mod groups;
mod matcher;
mod program;
mod set;
mod syntax;

use sql_types::{Datum, SqlError, SqlResult, check_value_size};

use crate::call::{FunctionCall, Rows, single_column};
use crate::collation::CaseRules;
use crate::errors::invalid_parameter;
use crate::limits::{append, checked_text, collect_array, collect_values};
use crate::regex::matcher::{Match, Matcher, Purpose};
use crate::regex::syntax::Flags;
use crate::signature::{BOOL, INT4, Signatures, TEXT, TEXT_ARRAY};
use crate::text::like::escape_character;
use crate::text::strings::{length, split_at};

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("~", &[TEXT, TEXT], BOOL, |call| Ok(test(call, "")?.into()));
    table.scalar("~*", &[TEXT, TEXT], BOOL, |call| Ok(test(call, "i")?.into()));
    table.scalar("!~", &[TEXT, TEXT], BOOL, |call| Ok((!test(call, "")?).into()));
    table.scalar("!~*", &[TEXT, TEXT], BOOL, |call| Ok((!test(call, "i")?).into()));
    table.scalar("substring", &[TEXT, TEXT], TEXT, |call| {
        let found = matches(call, flags_of_collation(call)?, 0)?.next();
        Ok(found.and_then(|found| found.groups.first().copied().unwrap_or(Some(found.text))).into())
    });
    table.scalar("substring", &[TEXT, TEXT, TEXT], TEXT, |_| {
        Err(SqlError::unsupported("SUBSTRING with SIMILAR"))
    });
    for parameters in [&[TEXT, TEXT][..], &[TEXT, TEXT, TEXT]] {
        table.scalar("regexp_like", parameters, BOOL, |call| {
            let matcher =
                Matcher::cached(call.text(1)?, single_flags(call, 2, "regexp_like")?, Purpose::Test)?;
            Ok(matcher.is_match(call.text(0)?)?.into())
        });
        table.scalar("regexp_match", parameters, TEXT_ARRAY, first_group_array);
        table.set("regexp_matches", parameters, TEXT_ARRAY, all_group_arrays);
        table.scalar("regexp_split_to_array", parameters, TEXT_ARRAY, split_to_array);
        table.set("regexp_split_to_table", parameters, TEXT, split_to_table);
    }
    for count in 2..=4 {
        table.scalar("regexp_count", &[TEXT, TEXT, INT4, TEXT][..count], INT4, |call| {
            let found =
                matches(call, single_flags(call, 3, "regexp_count")?, positive(call, 2, "start")? - 1)?;
            Ok(Datum::Int(found.count() as i64))
        });
    }
    for count in 2..=6 {
        table.scalar("regexp_substr", &[TEXT, TEXT, INT4, INT4, TEXT, INT4][..count], TEXT, |call| {
            Ok(numbered_match(call, 4, "regexp_substr")?.into())
        });
    }
    for count in 2..=7 {
        table.scalar(
            "regexp_instr",
            &[TEXT, TEXT, INT4, INT4, INT4, TEXT, INT4][..count],
            INT4,
            match_position,
        );
    }
    for parameters in [&[TEXT; 3][..], &[TEXT; 4]] {
        table.scalar("regexp_replace", parameters, TEXT, replace_requested);
    }
    for count in 4..=6 {
        table.scalar(
            "regexp_replace",
            &[TEXT, TEXT, TEXT, INT4, INT4, TEXT][..count],
            TEXT,
            replace_numbered,
        );
    }
    table.scalar("similar_to_escape", &[TEXT], TEXT, similar_to_regex);
    table.scalar("similar_to_escape", &[TEXT, TEXT], TEXT, similar_to_regex);
}

pub(crate) fn test(call: &FunctionCall<'_>, letters: &str) -> SqlResult<bool> {
    Matcher::cached(call.text(1)?, flags_of_collation(call)?.with(letters)?, Purpose::Test)?
        .is_match(call.text(0)?)
}

/// Returns the flags that a call has without any letters.
fn flags_of_collation(call: &FunctionCall<'_>) -> SqlResult<Flags> {
    const WORD_BOUNDS: [&str; 6] = ["\\m", "\\M", "\\y", "\\Y", "[[:<:]]", "[[:>:]]"];
    let mut flags = Flags::default();
    flags.knows_only_ascii = call.case_rules() == CaseRules::Ascii && !call.text(0)?.is_ascii();
    let pattern = call.text(1)?;
    if flags.knows_only_ascii && WORD_BOUNDS.iter().any(|bound| pattern.contains(bound)) {
        return Err(SqlError::unsupported("the bound of a word in a text beyond ASCII with the collation C"));
    }
    Ok(flags)
}

pub(crate) fn is_match(text: &str, pattern: &str, letters: &str) -> SqlResult<bool> {
    Matcher::cached(pattern, Flags::default().with(letters)?, Purpose::Test)?.is_match(text)
}

fn flags(call: &FunctionCall<'_>, index: usize) -> SqlResult<Flags> {
    flags_of_collation(call)?.with(call.optional_text(index).unwrap_or(""))
}

/// Reads the flags of a function that decides itself how many matches it uses.
fn single_flags(call: &FunctionCall<'_>, index: usize, function: &str) -> SqlResult<Flags> {
    let flags = flags(call, index)?;
    if flags.is_global {
        return Err(invalid_parameter(format!("{function}() does not support the \"global\" option")));
    }
    Ok(flags)
}

/// Reads an optional argument that counts from 1.
fn positive(call: &FunctionCall<'_>, index: usize, name: &str) -> SqlResult<i64> {
    match call.optional_int(index).unwrap_or(1) {
        value @ 1.. => Ok(value),
        value => Err(invalid_parameter(format!("invalid value for parameter \"{name}\": {value}"))),
    }
}

/// Finds the matches of the second argument in the first one, after a number of characters.
fn matches<'a>(
    call: &FunctionCall<'a>,
    flags: Flags,
    skipped: i64,
) -> SqlResult<impl Iterator<Item = Match<'a>> + use<'a>> {
    let text = call.text(0)?;
    let matcher = Matcher::cached(call.text(1)?, flags, Purpose::Locate)?;
    let before = split_at(text, skipped).0;
    Ok(matcher.find_all(text, before.len()).take(if length(before) < skipped { 0 } else { usize::MAX }))
}

/// Finds all matches with the flag `g`, and else the first one.
fn requested_matches<'a>(
    call: &FunctionCall<'a>,
    index: usize,
) -> SqlResult<impl Iterator<Item = Match<'a>> + use<'a>> {
    let flags = flags(call, index)?;
    Ok(matches(call, flags, 0)?.take(if flags.is_global { usize::MAX } else { 1 }))
}

/// Finds the match that the third and fourth arguments select. The argument after the flags may select a group of it.
fn numbered_match<'a>(call: &FunctionCall<'a>, flags: usize, function: &str) -> SqlResult<Option<&'a str>> {
    let group = if call.optional_int(flags + 1).unwrap_or(0) == 0 {
        0
    } else {
        positive(call, flags + 1, "subexpr")? as usize
    };
    let mut found = matches(call, single_flags(call, flags, function)?, positive(call, 2, "start")? - 1)?;
    Ok(found.nth(positive(call, 3, "n")? as usize - 1).and_then(|found| match group {
        0 => Some(found.text),
        1 if found.groups.is_empty() => Some(found.text),
        _ => *found.groups.get(group - 1)?,
    }))
}

fn match_position(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (text, after @ (0 | 1)) = (call.text(0)?, call.optional_int(4).unwrap_or(0)) else {
        return Err(invalid_parameter("invalid value for parameter \"endoption\""));
    };
    // The match is a part of the text, so their addresses give its place.
    let position =
        |part: &str| 1 + length(&text[..part.as_ptr().addr() - text.as_ptr().addr()]) + after * length(part);
    Ok(Datum::Int(numbered_match(call, 5, "regexp_instr")?.map_or(0, position)))
}

fn group_array(found: &Match<'_>) -> SqlResult<Datum> {
    if found.groups.is_empty() {
        return Ok(Datum::array(vec![found.text.into()]));
    }
    collect_array(found.groups.iter().map(|&group| group.into()))
}

pub(crate) fn first_group_array(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let found = matches(call, single_flags(call, 2, "regexp_match")?, 0)?.next();
    found.map_or(Ok(Datum::Null), |found| group_array(&found))
}

pub(crate) fn split_to_array(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    split(call, "regexp_split_to_array").map(Datum::array)
}

pub(crate) fn split_to_table(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    Ok(single_column(split(call, "regexp_split_to_table")?.into_iter()))
}

pub(crate) fn replace_requested(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    replace(call, requested_matches(call, 3)?)
}

pub(crate) fn all_group_arrays(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let (mut arrays, mut bytes) = (Vec::new(), 0);
    for found in requested_matches(call, 2)? {
        let array = group_array(&found)?;
        bytes += array.memory_bytes();
        check_value_size(bytes)?;
        arrays.push(array);
    }
    Ok(single_column(arrays.into_iter()))
}

fn split(call: &FunctionCall<'_>, function: &str) -> SqlResult<Vec<Datum>> {
    let text = call.text(0)?;
    let mut start = 0;
    let parts = matches(call, single_flags(call, 2, function)?, 0)?.filter_map(|found| {
        // An empty match does not split at either end of the text, or directly after another match.
        let splits = found.range.start < text.len() && found.range.end > start;
        splits.then(|| text[std::mem::replace(&mut start, found.range.end)..found.range.start].into())
    });
    let mut parts = collect_values(parts)?;
    parts.push(text[start..].into());
    Ok(parts)
}

/// Replaces one match after a start position, or all of them if the number of the match is 0.
fn replace_numbered(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let skipped = positive(call, 3, "start")? - 1;
    let number = if call.optional_int(4) == Some(0) { None } else { Some(positive(call, 4, "n")?) };
    let found = matches(call, flags(call, 5)?, skipped)?;
    match number {
        Some(number) => replace(call, found.skip(number as usize - 1).take(1)),
        None => replace(call, found),
    }
}

fn replace<'a>(call: &FunctionCall<'_>, matches: impl Iterator<Item = Match<'a>>) -> SqlResult<Datum> {
    let (text, replacement) = (call.text(0)?, call.text(2)?);
    let (mut result, mut copied) = (String::new(), 0);
    for found in matches {
        append(&mut result, &text[copied..found.range.start])?;
        copied = found.range.end;
        let mut rest = replacement;
        while let Some((plain, escaped)) = rest.split_once('\\') {
            let (inserted, used) = match escaped.as_bytes().first() {
                Some(digit @ b'1'..=b'9') => {
                    (found.groups.get(usize::from(digit - b'1')).copied().flatten(), 1)
                }
                Some(b'&') => (Some(found.text), 1),
                next => (Some("\\"), usize::from(next == Some(&b'\\'))),
            };
            append(&mut result, plain)?;
            append(&mut result, inserted.unwrap_or(""))?;
            rest = &escaped[used..];
        }
        append(&mut result, rest)?;
    }
    append(&mut result, &text[copied..])?;
    Ok(result.into())
}

/// Rewrites the pattern of SIMILAR TO as a regular expression.
fn similar_to_regex(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let escape = escape_character(call.optional_text(1).unwrap_or("\\"))?;
    let mut regex = String::from("^(?:");
    let mut characters = call.text(0)?.chars();
    let mut open_brackets = 0_usize;
    while let Some(character) = characters.next() {
        match character {
            _ if Some(character) == escape => match characters.next() {
                Some('"') if open_brackets == 0 => {
                    return Err(SqlError::unsupported("an escaped double quote in a pattern of SIMILAR TO"));
                }
                Some(escaped) => regex.extend(['\\', escaped]),
                None => {}
            },
            '\\' => regex.push_str("\\\\"),
            '[' if open_brackets > 0 => {
                open_brackets += usize::from(characters.as_str().starts_with([':', '.', '=']));
                regex.push('[');
            }
            '[' => {
                open_brackets = 1;
                regex.push('[');
                // A bracket at the start of a set is a member of the set.
                for member in ['^', ']'] {
                    if characters.as_str().starts_with(member) && Some(member) != escape {
                        regex.extend(characters.next());
                    }
                }
            }
            _ if open_brackets > 0 => {
                open_brackets -= usize::from(character == ']');
                regex.push(character);
            }
            '%' => regex.push_str(".*"),
            '_' => regex.push('.'),
            '(' => regex.push_str("(?:"),
            '.' | '^' | '$' => regex.extend(['\\', character]),
            _ => regex.push(character),
        }
        check_value_size(regex.len())?;
    }
    checked_text(regex + ")$")
}
