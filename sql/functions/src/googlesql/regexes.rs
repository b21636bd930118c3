//! Functions with regular expressions in the syntax of RE2. A search takes linear time.
//!
//! `BYTES` are matched as texts in which each byte is the character with the same number.

use std::borrow::Cow;
use std::cell::RefCell;
use std::rc::Rc;

use regex_lite::{Regex, RegexBuilder};
use sql_types::{BaseType, Datum, SqlError, SqlResult, SqlState, check_value_size, count_steps};

use super::literals::bytes_as_text;
use super::strings::BYTES_ARRAY;
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::limits::{append, try_collect_array};
use crate::signature::{BOOL, BYTEA, Signatures, TEXT, TEXT_ARRAY};

const MAX_PATTERN_BYTES: usize = 32 << 10;
const MAX_PROGRAM_BYTES: usize = 256 << 10;
/// Maximum product of the sizes of a program and a text, in bytes. It bounds the time of one search, which nothing can stop.
const MAX_SEARCH_WORK: u64 = 1 << 35;
/// The memory of a search grows with the number of groups times the size of the program.
const MAX_GROUPS: usize = 64;

thread_local! {
    /// The pattern that this thread has compiled last, because most calls repeat it. The number limits its program.
    static LATEST: RefCell<Option<(String, usize, Rc<Regex>)>> = const { RefCell::new(None) };
}

pub(super) fn declare(table: &mut Signatures) {
    for (string, array) in [(TEXT, TEXT_ARRAY), (BYTEA, BYTES_ARRAY)] {
        let both = &[string, string];
        table.scalar("regexp_contains", both, BOOL, |call| {
            Ok(compile(call)?.is_match(&argument(call, 0)?).into())
        });
        table.scalar("regexp_extract", both, string, extract);
        table.scalar("regexp_extract_all", both, array, extract_all);
        table.scalar("regexp_replace", &[string, string, string], string, replace);
    }
}

fn argument<'a>(call: &FunctionCall<'a>, index: usize) -> SqlResult<Cow<'a, str>> {
    match call.optional_text(index) {
        Some(text) => Ok(text.into()),
        None => Ok(bytes_as_text(call.bytes(index)?).into()),
    }
}

fn result(call: &FunctionCall<'_>, text: &str) -> Datum {
    match call.result.base {
        BaseType::Bytea => Datum::Bytes(text.chars().map(|character| character as u8).collect()),
        _ => text.into(),
    }
}

fn invalid_pattern(problem: impl std::fmt::Display) -> SqlError {
    SqlError::new(SqlState::INVALID_REGULAR_EXPRESSION, format!("Cannot parse regular expression: {problem}"))
}

fn compile(call: &FunctionCall<'_>) -> SqlResult<Rc<Regex>> {
    let (pattern, text_bytes) = (argument(call, 1)?, argument(call, 0)?.len());
    count_steps(text_bytes)?;
    let limit =
        (MAX_SEARCH_WORK / text_bytes.next_power_of_two() as u64).min(MAX_PROGRAM_BYTES as u64) as usize;
    LATEST.with_borrow_mut(|latest| {
        if let Some((.., regex)) = latest.as_ref().filter(|known| known.0 == pattern && known.1 <= limit) {
            return Ok(regex.clone());
        }
        let regex = RegexBuilder::new(&translate(&pattern)?).size_limit(limit).build();
        let regex = Rc::new(regex.map_err(invalid_pattern)?);
        if regex.captures_len() > MAX_GROUPS {
            return Err(invalid_pattern("too many groups"));
        }
        *latest = Some((pattern.into_owned(), limit, regex.clone()));
        Ok(regex)
    })
}

/// Rewrites the escapes that the library reads differently from RE2, and refuses what the library lacks.
fn translate(pattern: &str) -> SqlResult<String> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return Err(invalid_pattern("pattern too large"));
    }
    let sets_case_flag =
        |group: &str| group.chars().take_while(|flag| "imsU".contains(*flag)).any(|flag| flag == 'i');
    let has_case =
        |character: char| !character.is_ascii() && (character.is_lowercase() || character.is_uppercase());
    if pattern.split("(?").skip(1).any(sets_case_flag) && pattern.contains(has_case) {
        return Err(SqlError::unsupported("the flag i with letters beyond ASCII in a regular expression"));
    }
    let (mut translated, mut characters) = (String::new(), pattern.chars());
    while let Some(character) = characters.next() {
        match (character == '\\').then(|| characters.next()).flatten() {
            Some(kind @ ('p' | 'P' | 'Q' | 'C')) => {
                return Err(SqlError::unsupported(format!("\\{kind} in a regular expression")));
            }
            Some(literal @ ('<' | '>')) => translated.push(literal),
            escaped => translated.extend([character].into_iter().chain(escaped)),
        }
    }
    Ok(translated)
}

/// Compiles a pattern, and returns it with the number of the group that is extracted.
fn compile_extraction(call: &FunctionCall<'_>) -> SqlResult<(Rc<Regex>, usize)> {
    let regex = compile(call)?;
    match regex.captures_len() - 1 {
        group @ ..=1 => Ok((regex, group)),
        _ => Err(invalid_parameter(
            "Regular expressions passed into extraction functions must not have more than 1 capturing group",
        )),
    }
}

fn extract(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let ((regex, group), text) = (compile_extraction(call)?, argument(call, 0)?);
    let found = regex.captures(&text).and_then(|groups| groups.get(group));
    Ok(found.map_or(Datum::Null, |found| result(call, found.as_str())))
}

fn extract_all(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let ((regex, group), text) = (compile_extraction(call)?, argument(call, 0)?);
    let mut start = Some(0);
    try_collect_array(std::iter::from_fn(|| {
        let groups = regex.captures_at(&text, start?)?;
        let whole = groups.get(0)?;
        let skipped =
            text[whole.end()..].chars().next().filter(|_| whole.is_empty()).map_or(0, char::len_utf8);
        start = Some(whole.end() + skipped).filter(|next| *next < text.len());
        Some(
            count_steps(text.len())
                .map(|()| result(call, groups.get(group).map_or("", |found| found.as_str()))),
        )
    }))
}

/// Splits a replacement into literal texts, each with the group that follows it.
fn replacement_parts<'a>(mut rest: &'a str, regex: &Regex) -> SqlResult<Vec<(&'a str, Option<usize>)>> {
    let mut parts = Vec::new();
    while let Some(offset) = rest.find('\\') {
        parts.push(match rest.as_bytes().get(offset + 1) {
            Some(b'\\') => (&rest[..=offset], None),
            Some(digit @ b'0'..=b'9') if usize::from(digit - b'0') < regex.captures_len() => {
                (&rest[..offset], Some(usize::from(digit - b'0')))
            }
            _ => {
                return Err(invalid_parameter(
                    "Invalid REGEXP_REPLACE pattern: '\\' must precede a group or '\\'",
                ));
            }
        });
        check_value_size(size_of_val(&parts[..]))?;
        rest = &rest[offset + 2..];
    }
    parts.push((rest, None));
    Ok(parts)
}

fn replace(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (regex, text, replacement) = (compile(call)?, argument(call, 0)?, argument(call, 2)?);
    let parts = replacement_parts(&replacement, &regex)?;
    let (mut replaced, mut copied) = (String::new(), 0);
    for groups in regex.captures_iter(&text) {
        let Some(whole) = groups.get(0) else { continue };
        // Each search may read the text up to its end.
        count_steps(text.len() - copied)?;
        append(&mut replaced, &text[copied..whole.start()])?;
        for (literal, group) in &parts {
            append(&mut replaced, literal)?;
            append(
                &mut replaced,
                group.and_then(|group| groups.get(group)).map_or("", |found| found.as_str()),
            )?;
        }
        copied = whole.end();
    }
    append(&mut replaced, &text[copied..])?;
    Ok(result(call, &replaced))
}
