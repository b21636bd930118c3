//! Operators and functions that read parts of a `json` or `jsonb` document.

use std::sync::Arc;

use sql_types::{Datum, JsonText, Jsonb, SqlResult, SqlType, validate_json_escapes, write_json_string};

use crate::call::{FunctionCall, Rows, single_column};
use crate::errors::invalid_parameter;
use crate::limits::append;
use crate::signature::{INT4, JSON, JSONB, Signatures, TEXT, TEXT_ARRAY};

/// Declares the functions of `json` or of `jsonb`. Their names begin with the type's name.
macro_rules! declare_for {
    ($table:ident, $prefix:literal, $document:expr, $sql_type:expr) => {
        $table.scalar(concat!($prefix, "_typeof"), &[$document], TEXT, type_name);
        $table.scalar(concat!($prefix, "_array_length"), &[$document], INT4, array_length);
        $table
            .scalar(concat!($prefix, "_extract_path"), &[$document, TEXT], $document, follow_arguments)
            .variadic();
        $table
            .scalar(concat!($prefix, "_extract_path_text"), &[$document, TEXT], TEXT, follow_arguments)
            .variadic();
        $table.set(concat!($prefix, "_object_keys"), &[$document], TEXT, keys);
        $table
            .set(concat!($prefix, "_array_elements"), &[$document], $document, elements)
            .columns(&[("value", $sql_type)]);
        $table
            .set(concat!($prefix, "_array_elements_text"), &[$document], TEXT, elements)
            .columns(&[("value", SqlType::TEXT)]);
        // There is no type for records, so these two declare the type of their last column as their result.
        $table
            .set(concat!($prefix, "_each"), &[$document], $document, members)
            .columns(&[KEY, ("value", $sql_type)]);
        $table
            .set(concat!($prefix, "_each_text"), &[$document], TEXT, members)
            .columns(&[KEY, ("value", SqlType::TEXT)]);
    };
}

const KEY: (&str, SqlType) = ("key", SqlType::TEXT);

pub(crate) fn declare(table: &mut Signatures) {
    declare_for!(table, "json", JSON, SqlType::JSON);
    declare_for!(table, "jsonb", JSONB, SqlType::JSONB);
    table.scalar("json_strip_nulls", &[JSON], JSON, |call| {
        let mut text = String::new();
        write_without_nulls(JsonNode::decodable_root(call)?, &mut text).map(|()| text.into())
    });
    for document in [JSON, JSONB] {
        for (step, path, result) in [("->", "#>", document), ("->>", "#>>", TEXT)] {
            table.scalar(step, &[document, TEXT], result, |call| follow(call, [Step::Key(call.text(1)?)]));
            table.scalar(step, &[document, INT4], result, |call| follow(call, [Step::Index(call.int(1)?)]));
            table.scalar(path, &[document, TEXT_ARRAY], result, |call| follow_path(call, call.array(1)?));
        }
    }
}

/// A document or a part of it. A `json` value stays text, because its parts keep their spelling.
#[derive(Clone, Copy)]
pub(crate) enum JsonNode<'a> {
    Text(&'a str),
    Tree(&'a Jsonb),
}

pub(crate) enum JsonLevel<'a> {
    Scalar,
    Array(Vec<JsonNode<'a>>),
    Object(Vec<(Arc<str>, JsonNode<'a>)>),
}

#[derive(Clone, Copy)]
enum Step<'a> {
    Key(&'a str),
    Index(i64),
    /// A key in an object, or an index in an array.
    Either(&'a str),
}

impl<'a> Step<'a> {
    fn key(self) -> Option<&'a str> {
        match self {
            Self::Key(key) | Self::Either(key) => Some(key),
            Self::Index(_) => None,
        }
    }

    fn element<T>(self, elements: &[T]) -> Option<&T> {
        let index = match self {
            Self::Key(_) => return None,
            Self::Index(index) => index,
            Self::Either(text) => parse_index(text)?,
        };
        elements.get(position(index, elements.len())?)
    }
}

pub(crate) fn parse_index(text: &str) -> Option<i64> {
    text.trim_ascii_start().parse::<i32>().ok().map(i64::from)
}

/// Converts an index to a position within `length` elements. A negative index counts from the end.
pub(crate) fn position(index: i64, length: usize) -> Option<usize> {
    usize::try_from(if index < 0 { index + length as i64 } else { index })
        .ok()
        .filter(|&found| found < length)
}

impl<'a> JsonNode<'a> {
    pub(crate) fn of_argument(call: &FunctionCall<'a>, index: usize) -> SqlResult<Self> {
        match call.optional_text(index) {
            Some(text) => Ok(Self::Text(text.trim_ascii())),
            None => call.jsonb(index).map(Self::Tree),
        }
    }

    /// Returns the root for the functions that decode all strings in PostgreSQL, also those outside of their result.
    fn decodable_root(call: &FunctionCall<'a>) -> SqlResult<Self> {
        call.optional_text(0).map_or(Ok(()), validate_json_escapes)?;
        Self::of_argument(call, 0)
    }

    pub(crate) fn is_null(self) -> bool {
        matches!(self, Self::Text("null") | Self::Tree(Jsonb::Null))
    }

    fn child(self, step: Step<'_>) -> SqlResult<Option<Self>> {
        Ok(match self {
            Self::Tree(Jsonb::Object(members)) => {
                step.key().and_then(|key| members.value(key)).map(Self::Tree)
            }
            Self::Tree(Jsonb::Array(elements)) => step.element(elements).map(Self::Tree),
            // PostgreSQL stores a scalar document as an array of one element, and `->` finds that element.
            Self::Tree(_) => matches!(step, Step::Index(0 | -1)).then_some(self),
            Self::Text(text) => match JsonText::parse(text)?.without_nul()? {
                JsonText::Object(members) => {
                    let last = members.iter().rfind(|(key, _)| Some(key.as_str()) == step.key());
                    last.map(|&(_, value)| Self::Text(value))
                }
                JsonText::Array(elements) => step.element(&elements).copied().map(Self::Text),
                _ => None,
            },
        })
    }

    pub(crate) fn level(self) -> SqlResult<JsonLevel<'a>> {
        Ok(match self {
            Self::Tree(Jsonb::Object(members)) => JsonLevel::Object(
                members.iter().map(|(key, value)| (Arc::clone(key), Self::Tree(value))).collect(),
            ),
            Self::Tree(Jsonb::Array(elements)) => JsonLevel::Array(elements.iter().map(Self::Tree).collect()),
            Self::Tree(_) => JsonLevel::Scalar,
            Self::Text(text) => match JsonText::parse(text)?.without_nul()? {
                JsonText::Object(members) => JsonLevel::Object(
                    members.into_iter().map(|(key, value)| (key.into(), Self::Text(value))).collect(),
                ),
                JsonText::Array(elements) => JsonLevel::Array(elements.into_iter().map(Self::Text).collect()),
                _ => JsonLevel::Scalar,
            },
        })
    }

    /// Returns the node as a document, or as `text`, in which a string loses its quotes and `null` is NULL.
    pub(crate) fn to_datum(self, result: SqlType) -> SqlResult<Datum> {
        let is_text = result == SqlType::TEXT;
        match self {
            _ if is_text && self.is_null() => Ok(Datum::Null),
            Self::Text(text) if is_text && text.starts_with('"') => {
                JsonNode::Tree(&Jsonb::parse(text)?).to_datum(result)
            }
            Self::Text(text) => Ok(text.into()),
            Self::Tree(Jsonb::String(text)) if is_text => Ok(Datum::Text(Arc::clone(text))),
            Self::Tree(tree) if is_text => crate::limits::checked_text(tree.to_string()),
            Self::Tree(tree) => Datum::jsonb(tree.clone()),
        }
    }
}

fn follow<'a>(call: &FunctionCall<'_>, steps: impl IntoIterator<Item = Step<'a>>) -> SqlResult<Datum> {
    let mut node = JsonNode::decodable_root(call)?;
    for step in steps {
        let Some(child) = node.child(step)? else { return Ok(Datum::Null) };
        node = child;
    }
    node.to_datum(call.result)
}

fn follow_path(call: &FunctionCall<'_>, path: &[Datum]) -> SqlResult<Datum> {
    if path.iter().any(Datum::is_null) {
        return Ok(Datum::Null);
    }
    follow(call, path.iter().filter_map(Datum::as_str).map(Step::Either))
}

fn follow_arguments(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    follow_path(call, call.values.get(1..).unwrap_or_default())
}

fn type_name(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    Ok(Datum::text(match JsonNode::of_argument(call, 0)? {
        JsonNode::Tree(tree) => tree.type_name(),
        JsonNode::Text(text) => match text.bytes().next() {
            Some(b'{') => "object",
            Some(b'[') => "array",
            Some(b'"') => "string",
            Some(b't' | b'f') => "boolean",
            Some(b'n') => "null",
            _ => "number",
        },
    }))
}

fn array_length(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match JsonNode::of_argument(call, 0)?.level()? {
        JsonLevel::Array(elements) => Ok(Datum::Int(elements.len() as i64)),
        JsonLevel::Object(_) => Err(invalid_parameter("cannot get array length of a non-array")),
        JsonLevel::Scalar => Err(invalid_parameter("cannot get array length of a scalar")),
    }
}

/// Returns the suffix that the name of the called function has if it returns `text`.
fn text_suffix(call: &FunctionCall<'_>) -> &'static str {
    if call.result == SqlType::TEXT { "_text" } else { "" }
}

fn keys(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let found = match JsonNode::decodable_root(call)?.level()? {
        JsonLevel::Object(members) => {
            let keys: Vec<Datum> = members.into_iter().map(|(key, _)| Datum::Text(key)).collect();
            return Ok(single_column(keys.into_iter()));
        }
        JsonLevel::Array(_) => "an array",
        JsonLevel::Scalar => "a scalar",
    };
    Err(invalid_parameter(format!("cannot call {}_object_keys on {found}", call.argument_type(0)?)))
}

fn elements(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let root = if call.result == SqlType::TEXT {
        JsonNode::decodable_root(call)?
    } else {
        JsonNode::of_argument(call, 0)?
    };
    Err(invalid_parameter(match (root.level()?, root) {
        (JsonLevel::Array(elements), _) => {
            let values = elements.into_iter().map(|element| element.to_datum(call.result));
            return Ok(single_column(values.collect::<SqlResult<Vec<_>>>()?.into_iter()));
        }
        (JsonLevel::Object(_), JsonNode::Tree(_)) => "cannot extract elements from an object".into(),
        (JsonLevel::Scalar, JsonNode::Tree(_)) => "cannot extract elements from a scalar".into(),
        (JsonLevel::Object(_), _) => {
            format!("cannot call json_array_elements{} on a non-array", text_suffix(call))
        }
        (JsonLevel::Scalar, _) => format!("cannot call json_array_elements{} on a scalar", text_suffix(call)),
    }))
}

fn members(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let root = JsonNode::decodable_root(call)?;
    Err(invalid_parameter(match (root.level()?, root) {
        (JsonLevel::Object(members), _) => {
            let rows = members
                .into_iter()
                .map(|(key, value)| Ok(vec![Datum::Text(key), value.to_datum(call.result)?]));
            return Ok(Box::new(rows.collect::<SqlResult<Vec<_>>>()?.into_iter()));
        }
        (_, JsonNode::Tree(_)) => format!("cannot call jsonb_each{} on a non-object", text_suffix(call)),
        (JsonLevel::Array(_), _) => "cannot deconstruct an array as an object".into(),
        (JsonLevel::Scalar, _) => "cannot deconstruct a scalar".into(),
    }))
}

/// Writes a `json` document without spaces, and without the members that are `null`.
fn write_without_nulls(node: JsonNode<'_>, text: &mut String) -> SqlResult<()> {
    let ([opening, closing], items): (_, Vec<_>) = match (node.level()?, node) {
        (JsonLevel::Array(elements), _) => {
            (["[", "]"], elements.into_iter().map(|element| (None, element)).collect())
        }
        (JsonLevel::Object(members), _) => {
            let kept = members.into_iter().filter(|(_, value)| !value.is_null());
            (["{", "}"], kept.map(|(key, value)| (Some(key), value)).collect())
        }
        (JsonLevel::Scalar, JsonNode::Text(scalar)) => return append(text, scalar),
        (JsonLevel::Scalar, JsonNode::Tree(scalar)) => return append(text, &scalar.to_string()),
    };
    text.push_str(opening);
    for (place, (key, value)) in items.into_iter().enumerate() {
        text.push_str(if place > 0 { "," } else { "" });
        if let Some(key) = key {
            write_json_string(&key, text);
            text.push(':');
        }
        write_without_nulls(value, text)?;
    }
    append(text, closing)
}
