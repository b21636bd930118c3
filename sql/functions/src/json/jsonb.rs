//! Operators and functions that only `jsonb` has: containment, existence of keys, and changes.
//!
//! The recursion follows the nesting of a document, which `sql-types` limits.

use std::collections::BTreeSet;
use std::slice;

use sql_types::{
    Datum, Jsonb, MAX_JSON_DEPTH, SqlError, SqlResult, SqlState, check_value_size, count_steps,
    write_json_string,
};

use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::json::access::{parse_index, position};
use crate::limits::append;
use crate::signature::{BOOL, INT4, JSONB, Signatures, TEXT, TEXT_ARRAY};

pub(crate) fn declare(table: &mut Signatures) {
    // Programs for JDBC call the functions, because the driver takes `?` for a parameter.
    let mut operator = |names: [&'static str; 2], right, result, body| {
        for name in names {
            table.scalar(name, &[JSONB, right], result, body);
        }
    };
    operator(["@>", "jsonb_contains"], JSONB, BOOL, |call| document_contains(call.jsonb(0)?, call.jsonb(1)?));
    operator(["<@", "jsonb_contained"], JSONB, BOOL, |call| {
        document_contains(call.jsonb(1)?, call.jsonb(0)?)
    });
    operator(["?", "jsonb_exists"], TEXT, BOOL, |call| Ok(has_key(call.jsonb(0)?, call.text(1)?).into()));
    operator(["?|", "jsonb_exists_any"], TEXT_ARRAY, BOOL, |call| {
        Ok(find_keys(call)?.any(|found| found).into())
    });
    operator(["?&", "jsonb_exists_all"], TEXT_ARRAY, BOOL, |call| {
        Ok(find_keys(call)?.all(|found| found).into())
    });
    operator(["||", "jsonb_concat"], JSONB, JSONB, concatenate);
    operator(["-", "jsonb_delete"], TEXT, JSONB, |call| delete_keys(call, slice::from_ref(call.value(1))));
    operator(["-", "jsonb_delete"], TEXT_ARRAY, JSONB, |call| delete_keys(call, call.list(1)?));
    operator(["-", "jsonb_delete"], INT4, JSONB, delete_index);
    operator(["#-", "jsonb_delete_path"], TEXT_ARRAY, JSONB, |call| change_document(call, Change::Delete));
    for count in 3..=4 {
        let parameters = &[JSONB, TEXT_ARRAY, JSONB, BOOL][..count];
        table.scalar("jsonb_set", parameters, JSONB, |call| {
            let may_create = call.value(3).as_bool().unwrap_or(true);
            change_document(call, Change::Set { value: call.jsonb(2)?, may_create })
        });
        table.scalar("jsonb_insert", parameters, JSONB, |call| {
            let is_after = call.value(3).as_bool().unwrap_or(false);
            change_document(call, Change::Insert { value: call.jsonb(2)?, is_after })
        });
    }
    for count in 3..=5 {
        table
            .scalar("jsonb_set_lax", &[JSONB, TEXT_ARRAY, JSONB, BOOL, TEXT][..count], JSONB, set_lax)
            .accepts_null();
    }
    // The engine calls this function for an assignment to subscripts.
    table.scalar("jsonb_set_element", &[JSONB, JSONB, TEXT], JSONB, set_element).variadic().accepts_null();
    table.scalar("jsonb_strip_nulls", &[JSONB], JSONB, |call| Datum::jsonb(strip_nulls(call.jsonb(0)?)));
    table.scalar("jsonb_pretty", &[JSONB], TEXT, |call| {
        let mut text = String::new();
        write_indented(call.jsonb(0)?, 0, &mut text)?;
        Ok(text.into())
    });
}

fn is_scalar(tree: &Jsonb) -> bool {
    !matches!(tree, Jsonb::Array(_) | Jsonb::Object(_))
}

/// Returns the elements of an array. Any other value counts as an array of one element.
fn elements(tree: &Jsonb) -> &[Jsonb] {
    if let Jsonb::Array(elements) = tree { elements } else { slice::from_ref(tree) }
}

/// Implements `@>`. At the top level only, an array also contains each of its scalar elements.
fn document_contains(whole: &Jsonb, part: &Jsonb) -> SqlResult<Datum> {
    if is_scalar(part) {
        return Ok(elements(whole).contains(part).into());
    }
    contains(whole, part).map(Datum::Bool)
}

fn contains(whole: &Jsonb, part: &Jsonb) -> SqlResult<bool> {
    count_steps(1)?;
    match (whole, part) {
        (Jsonb::Object(whole), Jsonb::Object(part)) => {
            for (key, part) in part.iter() {
                if !whole.value(key).map_or(Ok(false), |whole| contains(whole, part))? {
                    return Ok(false);
                }
            }
        }
        (Jsonb::Array(whole), Jsonb::Array(part)) => {
            'parts: for part in part.iter() {
                for whole in whole.iter() {
                    if contains(whole, part)? {
                        continue 'parts;
                    }
                }
                return Ok(false);
            }
        }
        _ => return Ok(whole == part),
    }
    Ok(true)
}

fn has_key(tree: &Jsonb, key: &str) -> bool {
    match tree {
        Jsonb::Object(members) => members.value(key).is_some(),
        _ => elements(tree).iter().any(|element| matches!(element, Jsonb::String(text) if **text == *key)),
    }
}

fn find_keys<'a>(call: &FunctionCall<'a>) -> SqlResult<impl Iterator<Item = bool> + use<'a>> {
    let (tree, keys) = (call.jsonb(0)?, call.array(1)?);
    let search = move |key| count_steps(elements(tree).len()).ok().map(|()| has_key(tree, key));
    Ok(keys.iter().filter_map(Datum::as_str).map_while(search))
}

fn concatenate(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    Datum::jsonb(match (call.jsonb(0)?, call.jsonb(1)?) {
        (Jsonb::Object(left), Jsonb::Object(right)) => Jsonb::object([&**left, &**right].concat()),
        (left, right) => Jsonb::array([elements(left), elements(right)].concat()),
    })
}

fn delete_keys(call: &FunctionCall<'_>, keys: &[Datum]) -> SqlResult<Datum> {
    let keys: BTreeSet<&str> = keys.iter().filter_map(Datum::as_str).collect();
    Datum::jsonb(match call.jsonb(0)? {
        Jsonb::Object(members) => {
            Jsonb::object(members.iter().filter(|(key, _)| !keys.contains(&**key)).cloned().collect())
        }
        Jsonb::Array(elements) => {
            let is_kept =
                |element: &&Jsonb| !matches!(element, Jsonb::String(text) if keys.contains(&**text));
            Jsonb::array(elements.iter().filter(is_kept).cloned().collect())
        }
        _ => return Err(invalid_parameter("cannot delete from scalar")),
    })
}

fn delete_index(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match call.jsonb(0)? {
        Jsonb::Array(elements) => Datum::jsonb(Change::Delete.apply_to_array(elements, call.int(1)?)),
        Jsonb::Object(_) => Err(invalid_parameter("cannot delete from object using integer index")),
        _ => Err(invalid_parameter("cannot delete from scalar")),
    }
}

/// A change at the end of a path.
#[derive(Clone, Copy)]
enum Change<'a> {
    Delete,
    Set { value: &'a Jsonb, may_create: bool },
    Insert { value: &'a Jsonb, is_after: bool },
}

fn change_document(call: &FunctionCall<'_>, change: Change<'_>) -> SqlResult<Datum> {
    let tree = call.jsonb(0)?;
    if is_scalar(tree) {
        let verb = if matches!(change, Change::Delete) { "delete" } else { "set" };
        return Err(invalid_parameter(format!("cannot {verb} path in scalar")));
    }
    let is_empty = matches!(tree, Jsonb::Object(members) if members.is_empty()) || elements(tree).is_empty();
    if is_empty && change.created().is_none() {
        return Ok(call.value(0).clone());
    }
    Datum::jsonb(change.apply(tree, call.list(1)?, 0)?)
}

impl<'a> Change<'a> {
    /// Returns the value that the change adds if the last key or index of its path does not exist.
    fn created(self) -> Option<&'a Jsonb> {
        match self {
            Self::Set { value, may_create: true } | Self::Insert { value, .. } => Some(value),
            _ => None,
        }
    }

    fn apply(self, tree: &Jsonb, path: &[Datum], depth: usize) -> SqlResult<Jsonb> {
        let Some(step) = path.get(depth) else { return Ok(tree.clone()) };
        let bad_step = |code, problem: &str| {
            SqlError::new(code, format!("path element at position {} is {problem}", depth + 1))
        };
        let step = step.as_str().ok_or_else(|| bad_step(SqlState::NULL_VALUE_NOT_ALLOWED, "null"))?;
        let is_last = depth + 1 == path.len();
        match tree {
            Jsonb::Object(members) => {
                let value = match (members.value(step), self) {
                    (None, _) => self.created().filter(|_| is_last).cloned(),
                    (Some(child), _) if !is_last => Some(self.apply(child, path, depth + 1)?),
                    (_, Self::Delete) => None,
                    (_, Self::Set { value, .. }) => Some(value.clone()),
                    (_, Self::Insert { .. }) => return Err(invalid_parameter("cannot replace existing key")),
                };
                let others = members.iter().filter(|(key, _)| **key != *step).cloned();
                Ok(Jsonb::object(others.chain(value.map(|value| (step.into(), value))).collect()))
            }
            Jsonb::Array(elements) => {
                let index = parse_index(step).ok_or_else(|| {
                    bad_step(SqlState::INVALID_TEXT_REPRESENTATION, &format!("not an integer: \"{step}\""))
                })?;
                if is_last {
                    return Ok(self.apply_to_array(elements, index));
                }
                let mut elements = elements.to_vec();
                if let Some(found) = position(index, elements.len()) {
                    elements[found] = self.apply(&elements[found], path, depth + 1)?;
                }
                Ok(Jsonb::array(elements))
            }
            _ => Ok(tree.clone()),
        }
    }

    fn apply_to_array(self, elements: &[Jsonb], index: i64) -> Jsonb {
        let mut elements = elements.to_vec();
        match (position(index, elements.len()), self) {
            (Some(found), Self::Delete) => drop(elements.remove(found)),
            (Some(found), Self::Set { value, .. }) => elements[found] = value.clone(),
            (Some(found), Self::Insert { value, is_after }) => {
                elements.insert(found + usize::from(is_after), value.clone())
            }
            (None, _) => {
                if let Some(value) = self.created() {
                    elements.insert(if index < 0 { 0 } else { elements.len() }, value.clone());
                }
            }
        }
        Jsonb::array(elements)
    }
}

fn set_lax(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.values.iter().enumerate().any(|(index, value)| matches!(index, 0 | 1 | 3) && value.is_null()) {
        return Ok(Datum::Null);
    }
    let may_create = call.value(3).as_bool().unwrap_or(true);
    match (
        call.jsonb(2).ok(),
        if call.values.len() > 4 { call.optional_text(4) } else { Some("use_json_null") },
    ) {
        (Some(value), Some(_)) => change_document(call, Change::Set { value, may_create }),
        (_, Some("use_json_null")) => change_document(call, Change::Set { value: &Jsonb::Null, may_create }),
        (_, Some("delete_key")) => change_document(call, Change::Delete),
        (_, Some("return_target")) => Ok(call.value(0).clone()),
        (_, Some("raise_exception")) => {
            Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "JSON value must not be null"))
        }
        _ => Err(invalid_parameter(
            "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"",
        )),
    }
}

/// Takes a document, a value, and the subscripts at which the document gets this value.
fn set_element(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let path = &call.values[2..];
    if path.iter().any(Datum::is_null) {
        return Err(SqlError::new(
            SqlState::NULL_VALUE_NOT_ALLOWED,
            "jsonb subscript in assignment must not be null",
        ));
    } else if path.len() > MAX_JSON_DEPTH {
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "too many subscripts"));
    }
    Datum::jsonb(with_element(call.jsonb(0).ok(), path, call.jsonb(1).unwrap_or(&Jsonb::Null))?)
}

/// Returns a tree that has `value` at the path. It adds the missing objects and arrays, and fills gaps with `null`.
fn with_element(tree: Option<&Jsonb>, path: &[Datum], value: &Jsonb) -> SqlResult<Jsonb> {
    let Some((step, rest)) = path.split_first() else { return Ok(value.clone()) };
    let key = step.as_str().unwrap_or_default();
    let mut elements = match (tree, parse_index(key)) {
        (Some(Jsonb::Array(elements)), _) => elements.to_vec(),
        (None, Some(_)) => Vec::new(),
        (None, None) => return Ok(Jsonb::object(vec![(key.into(), with_element(None, rest, value)?)])),
        (Some(Jsonb::Object(members)), _) => {
            let changed = with_element(members.value(key), rest, value)?;
            return Ok(Jsonb::object(members.iter().cloned().chain([(key.into(), changed)]).collect()));
        }
        _ => return Err(invalid_parameter("cannot replace existing key")),
    };
    let index = parse_index(key).ok_or_else(|| {
        SqlError::new(
            SqlState::INVALID_TEXT_REPRESENTATION,
            format!("path element is not an integer: \"{key}\""),
        )
    })?;
    let place = position(index, elements.len()).or(index.try_into().ok());
    let place = place.ok_or_else(|| invalid_parameter(format!("path element is out of range: {index}")))?;
    let changed = with_element(elements.get(place), rest, value)?;
    check_value_size(place * size_of::<Jsonb>() + changed.memory_bytes())?;
    elements.resize(elements.len().max(place + 1), Jsonb::Null);
    elements[place] = changed;
    Ok(Jsonb::array(elements))
}

fn strip_nulls(tree: &Jsonb) -> Jsonb {
    match tree {
        Jsonb::Array(elements) => Jsonb::array(elements.iter().map(strip_nulls).collect()),
        Jsonb::Object(members) => {
            let kept = members.iter().filter(|(_, value)| !matches!(value, Jsonb::Null));
            Jsonb::object(kept.map(|(key, value)| (key.clone(), strip_nulls(value))).collect())
        }
        _ => tree.clone(),
    }
}

fn write_indented(tree: &Jsonb, depth: usize, text: &mut String) -> SqlResult<()> {
    let (opening, closing, items): (_, _, Vec<_>) = match tree {
        Jsonb::Array(elements) => ('[', ']', elements.iter().map(|element| (None, element)).collect()),
        Jsonb::Object(members) => ('{', '}', members.iter().map(|(key, value)| (Some(key), value)).collect()),
        _ => return append(text, &tree.to_string()),
    };
    let indent = "    ".repeat(depth);
    text.push(opening);
    for (index, (key, value)) in items.into_iter().enumerate() {
        text.extend([if index > 0 { ",\n    " } else { "\n    " }, &indent]);
        if let Some(key) = key {
            write_json_string(key, text);
            text.push_str(": ");
        }
        write_indented(value, depth + 1, text)?;
    }
    append(text, &format!("\n{indent}{closing}"))
}
