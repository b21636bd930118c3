//! Finds values in JSON documents, by a subscript or by a path such as `$.a[0]`.
//!
//! A document is a `JSON` or a `STRING`. A `STRING` keeps the order of its keys and the spelling of its numbers.

use sql_types::{Datum, JsonText, MAX_JSON_DEPTH, SqlResult, SqlType, validate_json, validate_json_escapes};

use super::json_text::{enclose, quoted};
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::limits::try_collect_array;
use crate::signature::{Declared, INT8, JSON, Signatures, TEXT, TEXT_ARRAY};

pub(super) fn declare(table: &mut Signatures) {
    table.scalar("[]", &[JSON, TEXT], JSON, |call| {
        Ok(child(call.text(0)?, call.optional_text(1), None)?.into())
    });
    table.scalar("[]", &[JSON, INT8], JSON, |call| {
        Ok(child(call.text(0)?, None, call.optional_int(1))?.into())
    });
    for (document, array) in [(TEXT, TEXT_ARRAY), (JSON, Declared::Type(SqlType::JSON.array()))] {
        table.scalar("json_query", &[document, TEXT], document, |call| match follow_path(call)? {
            Some("null") if call.result == SqlType::TEXT => Ok(Datum::Null),
            found => Ok(found.map(compact).transpose()?.into()),
        });
        for parameters in [&[document][..], &[document, TEXT]] {
            table.scalar("json_value", parameters, TEXT, |call| {
                follow_path(call)?.map_or(Ok(Datum::Null), scalar)
            });
            table.scalar("json_query_array", parameters, array, |call| {
                let Some(elements) = elements_at_path(call)? else { return Ok(Datum::Null) };
                try_collect_array(elements.into_iter().map(|element| compact(element).map(Datum::from)))
            });
            table.scalar("json_value_array", parameters, TEXT_ARRAY, |call| {
                let are_scalars =
                    |elements: &Vec<&str>| !elements.iter().any(|json| json.starts_with(['[', '{']));
                let Some(elements) = elements_at_path(call)?.filter(are_scalars) else {
                    return Ok(Datum::Null);
                };
                try_collect_array(elements.into_iter().map(scalar))
            });
        }
    }
}

/// Returns the member of an object that has the key, or the element of an array that has the index.
fn child<'a>(json: &'a str, key: Option<&str>, index: Option<i64>) -> SqlResult<Option<&'a str>> {
    Ok(match JsonText::parse(json)? {
        JsonText::Object(members) => {
            members.iter().find(|member| Some(&*member.0) == key).map(|member| member.1)
        }
        JsonText::Array(elements) => {
            index.and_then(|index| elements.get(usize::try_from(index).ok()?).copied())
        }
        _ => None,
    })
}

/// Takes the next step of a path: `.name`, `."name"` or `[1]`.
fn take_step(path: &mut &str) -> Option<String> {
    if let Some(name) = path.strip_prefix(".\"") {
        let (end, _) = name.match_indices('"').find(|(end, _)| !name[..*end].ends_with('\\'))?;
        *path = &name[end + 1..];
        return Some(name[..end].replace("\\\"", "\""));
    }
    let step;
    if let Some(name) = path.strip_prefix('.') {
        let is_in_name = |next: char| next.is_alphanumeric() || next.is_whitespace() || "_-:".contains(next);
        (step, *path) = name.split_at(name.find(|next| !is_in_name(next)).unwrap_or(name.len()));
        return (!step.is_empty()).then(|| step.to_owned());
    }
    (step, *path) = path.strip_prefix('[')?.split_once(']')?;
    step.trim().parse::<i64>().is_ok().then(|| step.trim().to_owned())
}

pub(super) enum Step {
    Member(String),
    Index(usize),
}

/// Calls `visit` with each step of a path, and with whether it is in brackets.
fn for_each_step(path: &str, mut visit: impl FnMut(String, bool) -> SqlResult<()>) -> SqlResult<()> {
    let mut path = path.strip_prefix('$').ok_or_else(|| invalid_parameter("JSONPath must start with '$'"))?;
    while !path.is_empty() {
        let rest = path;
        let step = take_step(&mut path)
            .ok_or_else(|| invalid_parameter(format!("Invalid token in JSONPath at: {rest}")))?;
        visit(step, rest.starts_with('['))?;
    }
    Ok(())
}

/// Parses the path of a change, which tells members from elements.
pub(super) fn parse_path(path: &str) -> SqlResult<Vec<Step>> {
    let mut steps = Vec::new();
    for_each_step(path, |step, is_index| {
        if steps.len() == MAX_JSON_DEPTH {
            return Err(invalid_parameter(format!("JSONPath has more than {MAX_JSON_DEPTH} steps")));
        }
        let index =
            || step.parse().map_err(|_| invalid_parameter(format!("Invalid index in JSONPath: {step}")));
        steps.push(if is_index { Step::Index(index()?) } else { Step::Member(step) });
        Ok(())
    })?;
    Ok(steps)
}

/// Returns the value at the path of the second argument. A `STRING` that is not a document has no values.
fn follow_path<'a>(call: &FunctionCall<'a>) -> SqlResult<Option<&'a str>> {
    let document = call.text(0)?.trim_ascii();
    let is_valid = call.argument_type(0)? == SqlType::JSON
        || validate_json(document).and_then(|()| validate_json_escapes(document)).is_ok();
    let mut found = is_valid.then_some(document);
    for_each_step(call.optional_text(1).unwrap_or("$"), |step, _| {
        found = found.map_or(Ok(None), |json| child(json, Some(&step), step.parse().ok()))?;
        Ok(())
    })?;
    Ok(found)
}

fn elements_at_path<'a>(call: &FunctionCall<'a>) -> SqlResult<Option<Vec<&'a str>>> {
    match follow_path(call)?.map(JsonText::parse).transpose()? {
        Some(JsonText::Array(elements)) => Ok(Some(elements)),
        _ => Ok(None),
    }
}

/// Returns a string without its quotes, the text of a number or a truth value, and NULL for all else.
fn scalar(json: &str) -> SqlResult<Datum> {
    Ok(match JsonText::parse(json)? {
        JsonText::String(string) => string.into(),
        JsonText::Literal(literal) if literal != "null" => literal.into(),
        _ => Datum::Null,
    })
}

/// Removes the spaces and the needless escapes from a document.
fn compact(json: &str) -> SqlResult<String> {
    match JsonText::parse(json)? {
        JsonText::Literal(literal) => Ok(literal.to_owned()),
        JsonText::String(string) => quoted(&string),
        JsonText::Array(elements) => enclose("[", elements.into_iter().map(compact), "]"),
        JsonText::Object(members) => enclose(
            "{",
            members.into_iter().map(|(key, value)| Ok(quoted(&key)? + ":" + &compact(value)?)),
            "}",
        ),
    }
}
