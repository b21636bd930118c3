//! Returns JSON documents with values set, added or removed at paths. A path that is NULL or does not fit changes nothing.
//!
//! The parser puts the options of these functions right after the document.

use std::iter::repeat_n;

use sql_types::{Datum, JsonText, SqlResult, check_value_size, count_steps};

use super::json_functions::{argument, document, to_json};
use super::json_paths::{Step, parse_path};
use super::json_text::{enclose, object};
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::signature::Declared::Any;
use crate::signature::{BOOL, JSON, Signatures, TEXT};

const NULL: &str = "null";

pub(super) fn declare(table: &mut Signatures) {
    let pairs = [JSON, BOOL, TEXT, Any];
    table.scalar("json_set", &pairs, JSON, |call| with_pairs(call, set)).variadic().accepts_null();
    table
        .scalar("json_array_append", &pairs, JSON, |call| with_pairs(call, append))
        .variadic()
        .accepts_null();
    table
        .scalar("json_array_insert", &pairs, JSON, |call| with_pairs(call, insert))
        .variadic()
        .accepts_null();
    table.scalar("json_remove", &[JSON, TEXT], JSON, remove).variadic().accepts_null();
    for parameters in [&[JSON, BOOL, BOOL][..], &[JSON, BOOL, BOOL, TEXT]] {
        table.scalar("json_strip_nulls", parameters, JSON, strip_nulls).accepts_null();
    }
}

/// Replaces the value at a path by the result of `change`. With `creates`, missing objects and arrays are added.
fn replace(
    json: &str,
    path: &[Step],
    creates: bool,
    change: &dyn Fn(&str) -> SqlResult<String>,
) -> SqlResult<String> {
    let Some((step, rest)) = path.split_first() else { return change(json) };
    count_steps(json.len())?;
    let level = match step {
        Step::Member(_) if creates && json == NULL => JsonText::Object(Vec::new()),
        Step::Index(_) if creates && json == NULL => JsonText::Array(Vec::new()),
        _ => JsonText::parse(json)?,
    };
    let value =
        |old: &str, is_named| if is_named { replace(old, rest, creates, change) } else { Ok(old.to_owned()) };
    match (level, step) {
        (JsonText::Object(mut members), Step::Member(name)) => {
            if creates && members.iter().all(|(key, _)| key != name) {
                members.push((name.clone(), NULL));
            }
            object(members.into_iter().map(|(key, old)| value(old, key == *name).map(|new| (key, new))))
        }
        (JsonText::Array(elements), Step::Index(index)) => {
            let elements = padded(&elements, if creates { index.saturating_add(1) } else { 0 })?;
            enclose("[", elements.enumerate().map(|(place, old)| value(old, place == *index)), "]")
        }
        _ => Ok(json.to_owned()),
    }
}

/// Returns the elements, and then nulls up to the length.
fn padded<'a>(elements: &[&'a str], length: usize) -> SqlResult<impl Iterator<Item = &'a str>> {
    let missing = length.saturating_sub(elements.len());
    check_value_size(missing.saturating_mul(NULL.len()))?;
    Ok(elements.iter().copied().chain(repeat_n(NULL, missing)))
}

/// A path and a value among the arguments of a call.
struct Pair<'a> {
    call: &'a FunctionCall<'a>,
    path: Vec<Step>,
    /// The position of the value among the arguments.
    position: usize,
    /// `create_if_missing`, `append_each_element` or `insert_each_element`.
    option: bool,
}

/// Applies each pair to the result of the one before.
fn with_pairs(call: &FunctionCall<'_>, apply: fn(&str, &Pair<'_>) -> SqlResult<String>) -> SqlResult<Datum> {
    let Some(mut json) = call.optional_text(0).map(str::to_owned) else { return Ok(Datum::Null) };
    for position in (3..=call.values.len()).step_by(2) {
        if position == call.values.len() {
            return Err(invalid_parameter("Each JSONPath needs a value"));
        } else if let (Some(option), false) = (call.value(1).as_bool(), call.value(position - 1).is_null()) {
            let path = parse_path(call.text(position - 1)?)?;
            json = apply(&json, &Pair { call, path, position, option })?;
        }
    }
    document(json)
}

fn set(json: &str, pair: &Pair<'_>) -> SqlResult<String> {
    replace(json, &pair.path, pair.option, &|_| argument(pair.call, pair.position))
}

fn append(json: &str, pair: &Pair<'_>) -> SqlResult<String> {
    replace(json, &pair.path, false, &|array| add_elements(array, None, pair))
}

fn insert(json: &str, pair: &Pair<'_>) -> SqlResult<String> {
    let Some((Step::Index(index), path)) = pair.path.split_last() else { return Ok(json.to_owned()) };
    replace(json, path, false, &|array| add_elements(array, Some(*index), pair))
}

/// Adds the value of a pair before an index, or at the end. A null counts as an empty array.
fn add_elements(array: &str, index: Option<usize>, pair: &Pair<'_>) -> SqlResult<String> {
    let elements = match JsonText::parse(array)? {
        JsonText::Array(elements) => elements,
        JsonText::Literal(NULL) => Vec::new(),
        _ => return Ok(array.to_owned()),
    };
    let (value, of) = (pair.call.value(pair.position), pair.call.argument_type(pair.position)?);
    let (values, of) = match value.as_array().zip(of.element()) {
        Some(each) if pair.option => each,
        _ => (std::slice::from_ref(value), of),
    };
    let index = index.unwrap_or(elements.len());
    let (before, after) = elements.split_at(index.min(elements.len()));
    let owned = |element: &str| Ok(element.to_owned());
    let added = values.iter().map(|value| to_json(pair.call, value, of));
    enclose("[", padded(before, index)?.map(owned).chain(added).chain(after.iter().copied().map(owned)), "]")
}

fn remove(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let Some(mut json) = call.optional_text(0).map(str::to_owned) else { return Ok(Datum::Null) };
    for path in call.values[1..].iter().filter_map(Datum::as_str) {
        let mut path = parse_path(path)?;
        let last = path.pop().ok_or_else(|| invalid_parameter("The JSONPath cannot be '$'"))?;
        json = replace(&json, &path, false, &|parent| without(parent, &last))?;
    }
    Ok(json.into())
}

fn without(json: &str, step: &Step) -> SqlResult<String> {
    count_steps(json.len())?;
    match (JsonText::parse(json)?, step) {
        (JsonText::Object(members), Step::Member(name)) => object(
            members
                .into_iter()
                .filter(|(key, _)| key != name)
                .map(|(key, value)| Ok((key, value.to_owned()))),
        ),
        (JsonText::Array(elements), Step::Index(index)) => {
            let kept = elements.into_iter().enumerate().filter(|(place, _)| place != index);
            enclose("[", kept.map(|(_, element)| Ok(element.to_owned())), "]")
        }
        _ => Ok(json.to_owned()),
    }
}

fn strip_nulls(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.values.iter().any(Datum::is_null) {
        return Ok(call.value(0).clone());
    }
    let is_set = |index| call.value(index).as_bool() == Some(true);
    let path = parse_path(call.optional_text(3).unwrap_or("$"))?;
    replace(call.text(0)?, &path, false, &|json| stripped(json, is_set(1), is_set(2))).map(Datum::from)
}

/// Removes the nulls from objects, and with `in_arrays` from arrays too. With `removes_empty`, what ends up empty becomes null.
fn stripped(json: &str, in_arrays: bool, removes_empty: bool) -> SqlResult<String> {
    count_steps(json.len())?;
    let inner = |value| stripped(value, in_arrays, removes_empty);
    let result = match JsonText::parse(json)? {
        JsonText::Object(members) => {
            let members = members.into_iter().map(|(key, value)| Ok((key, inner(value)?)));
            object(members.filter(|member| !matches!(member, Ok((_, value)) if value == NULL)))?
        }
        JsonText::Array(elements) if in_arrays => enclose(
            "[",
            elements.into_iter().map(inner).filter(|value| value.as_deref().ok() != Some(NULL)),
            "]",
        )?,
        JsonText::Array(elements) => {
            // An object that ends up empty keeps its place.
            let kept =
                |old| inner(old).map(|new| if new == NULL && old != NULL { "{}".to_owned() } else { new });
            return enclose("[", elements.into_iter().map(kept), "]");
        }
        _ => return Ok(json.to_owned()),
    };
    Ok(if removes_empty && matches!(&*result, "{}" | "[]") { NULL.to_owned() } else { result })
}
