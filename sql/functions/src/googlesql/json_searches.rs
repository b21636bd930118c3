//! Lists the keys of a JSON document, and tests whether one document contains another.

use std::collections::BTreeSet;

use sql_types::{Datum, JsonText, SqlResult, check_value_size, count_steps};

use super::json_text::quoted;
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::limits::collect_array;
use crate::signature::{BOOL, INT8, JSON, Signatures, TEXT, TEXT_ARRAY};

pub(super) fn declare(table: &mut Signatures) {
    // The parser puts the option `mode` right after the document.
    for parameters in [&[JSON, TEXT][..], &[JSON, TEXT, INT8]] {
        table.scalar("json_keys", parameters, TEXT_ARRAY, keys).accepts_null();
    }
    table.scalar("json_contains", &[JSON, JSON], BOOL, |call| {
        let (whole, part) = (call.text(0)?, call.text(1)?);
        // Only at the top does an array contain its elements that are neither objects nor arrays.
        let is_element = whole.starts_with('[') && !part.starts_with(['[', '{']);
        contains(whole, &if is_element { format!("[{part}]") } else { part.to_owned() }).map(Datum::from)
    });
}

fn keys(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (Some(json), Some(mode)) = (call.optional_text(0), call.optional_text(1)) else {
        return Ok(Datum::Null);
    };
    let max_arrays = match &*mode.to_ascii_lowercase() {
        "strict" => 0,
        "lax" => 1,
        "lax recursive" => usize::MAX,
        _ => return Err(invalid_parameter(format!("Invalid JSON mode specified: {mode}"))),
    };
    let depth = call.optional_int(2).unwrap_or(i64::MAX);
    if depth <= 0 {
        return Err(invalid_parameter("max_depth must be positive"));
    }
    let mut keys = Keys { max_arrays, found: BTreeSet::new(), bytes: 0 };
    keys.add(json, "", depth, 0)?;
    collect_array(keys.found.into_iter().map(Datum::from))
}

struct Keys {
    /// Maximum number of arrays directly inside each other whose elements are searched.
    max_arrays: usize,
    found: BTreeSet<String>,
    bytes: usize,
}

impl Keys {
    /// Adds the keys of `depth` levels of objects. `arrays` is the number of arrays directly around the value.
    fn add(&mut self, json: &str, prefix: &str, depth: i64, arrays: usize) -> SqlResult<()> {
        count_steps(json.len())?;
        match JsonText::parse(json)? {
            JsonText::Object(members) if depth > 0 => members.into_iter().try_for_each(|(key, value)| {
                let is_plain =
                    !key.is_empty() && key.chars().all(|own| own.is_alphanumeric() || " _-:".contains(own));
                let path = prefix.to_owned() + &if is_plain { key } else { quoted(&key)? };
                count_steps(path.len())?;
                if self.found.insert(path.clone()) {
                    self.bytes += path.len();
                    check_value_size(self.bytes)?;
                }
                self.add(value, &(path + "."), depth - 1, 0)
            }),
            JsonText::Array(elements) if arrays < self.max_arrays => {
                elements.into_iter().try_for_each(|element| self.add(element, prefix, depth, arrays + 1))
            }
            _ => Ok(()),
        }
    }
}

fn contains(whole: &str, part: &str) -> SqlResult<bool> {
    count_steps(whole.len() + part.len())?;
    match (JsonText::parse(whole)?, JsonText::parse(part)?) {
        (JsonText::Object(members), JsonText::Object(wanted)) => none(&wanted, |(key, part)| {
            let found = members.binary_search_by(|member| member.0.cmp(key));
            found.map_or(Ok(true), |place| Ok(!contains(members[place].1, part)?))
        }),
        (JsonText::Array(elements), JsonText::Array(wanted)) => {
            none(&wanted, |part| none(&elements, |element| contains(element, part)))
        }
        // An integer equals the same number with a fraction.
        (JsonText::Literal(one), JsonText::Literal(other)) => {
            Ok(one.strip_suffix(".0").unwrap_or(one) == other.strip_suffix(".0").unwrap_or(other))
        }
        _ => Ok(whole == part),
    }
}

/// Returns whether no item passes the test.
fn none<T>(items: &[T], test: impl Fn(&T) -> SqlResult<bool>) -> SqlResult<bool> {
    items.iter().try_fold(true, |is_none, item| Ok(is_none && !test(item)?))
}
