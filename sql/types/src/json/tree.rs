//! The tree of a `jsonb` value, with its order and its text.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use crate::error::{SqlError, SqlResult};
use crate::numeric::Numeric;
use crate::sql_state::SqlState;
use crate::supervision::{check_value_size, count_bytes};

/// Arrays and objects nest at most this deep, because the code that walks them is recursive.
pub const MAX_JSON_DEPTH: usize = 256;

/// A parsed JSON document. Clones share their content.
#[derive(Clone, Debug)]
pub enum Jsonb {
    Null,
    String(Arc<str>),
    Number(Numeric),
    Bool(bool),
    Array(Arc<[Jsonb]>),
    Object(JsonbObject),
}

/// The members of an object. Their keys are unique, and sorted first by length and then by bytes.
#[derive(Clone, Debug)]
pub struct JsonbObject(Arc<[(Arc<str>, Jsonb)]>);

impl JsonbObject {
    /// Sorts the members. Among members with the same key, the last one stays.
    pub fn new(mut members: Vec<(Arc<str>, Jsonb)>) -> Self {
        members.reverse();
        members.sort_by(|left, right| compare_keys(&left.0, &right.0));
        members.dedup_by(|next, previous| next.0 == previous.0);
        Self(members.into())
    }

    pub fn value(&self, key: &str) -> Option<&Jsonb> {
        self.0.binary_search_by(|member| compare_keys(&member.0, key)).ok().map(|index| &self.0[index].1)
    }
}

impl Deref for JsonbObject {
    type Target = [(Arc<str>, Jsonb)];

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

fn compare_keys(left: &str, right: &str) -> Ordering {
    (left.len(), left).cmp(&(right.len(), right))
}

pub(super) fn too_deep() -> SqlError {
    SqlError::new(
        SqlState::STATEMENT_TOO_COMPLEX,
        format!("JSON is nested more than {MAX_JSON_DEPTH} levels deep"),
    )
}

impl Jsonb {
    pub fn array(elements: Vec<Self>) -> Self {
        Self::Array(elements.into())
    }

    pub fn object(members: Vec<(Arc<str>, Self)>) -> Self {
        Self::Object(JsonbObject::new(members))
    }

    /// Returns the name that `jsonb_typeof` gives the value.
    pub fn type_name(&self) -> &'static str {
        ["null", "string", "number", "boolean", "array", "object"][usize::from(self.rank())]
    }

    /// Ranks the kinds of values in sort order.
    pub(crate) fn rank(&self) -> u8 {
        match self {
            Self::Null => 0,
            Self::String(_) => 1,
            Self::Number(_) => 2,
            Self::Bool(_) => 3,
            Self::Array(_) => 4,
            Self::Object(_) => 5,
        }
    }

    /// Returns true for `[]`, which PostgreSQL sorts before all other documents.
    pub(crate) fn is_empty_array(&self) -> bool {
        matches!(self, Self::Array(elements) if elements.is_empty())
    }

    /// Estimates the size in memory, as if nothing were shared.
    pub fn memory_bytes(&self) -> usize {
        self.own_bytes()
            + match self {
                Self::Array(elements) => elements.iter().map(Self::memory_bytes).sum(),
                Self::Object(members) => members.iter().map(|member| member.1.memory_bytes()).sum(),
                _ => 0,
            }
    }

    /// Estimates the size without the nested values.
    pub(super) fn own_bytes(&self) -> usize {
        size_of::<Self>()
            + match self {
                Self::String(text) => text.len(),
                Self::Number(number) => number.memory_bytes(),
                Self::Object(members) => members.iter().map(|(key, _)| size_of_val(key) + key.len()).sum(),
                _ => 0,
            }
    }

    /// Fails if the document is too deep or too large to be a value.
    pub(crate) fn check_limits(&self) -> SqlResult<()> {
        self.measure(0, &mut 0)
    }

    fn measure(&self, depth: usize, total_bytes: &mut usize) -> SqlResult<()> {
        *total_bytes += self.own_bytes();
        check_value_size(*total_bytes)?;
        match self {
            Self::Array(_) | Self::Object(_) if depth == MAX_JSON_DEPTH => Err(too_deep()),
            Self::Array(elements) => {
                elements.iter().try_for_each(|value| value.measure(depth + 1, total_bytes))
            }
            Self::Object(members) => {
                members.iter().try_for_each(|(_, value)| value.measure(depth + 1, total_bytes))
            }
            _ => Ok(()),
        }
    }

    fn compare_nested(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::String(left), Self::String(right)) => left.cmp(right),
            (Self::Number(left), Self::Number(right)) => left.cmp(right),
            (Self::Bool(left), Self::Bool(right)) => left.cmp(right),
            (Self::Array(left), Self::Array(right)) => compare_lists(left, right, Self::compare_nested),
            (Self::Object(left), Self::Object(right)) => compare_lists(left, right, |left, right| {
                left.0.cmp(&right.0).then_with(|| left.1.compare_nested(&right.1))
            }),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

/// Compares first the lengths and then the items.
fn compare_lists<T>(left: &[T], right: &[T], compare: impl Fn(&T, &T) -> Ordering) -> Ordering {
    let mut order = left.len().cmp(&right.len());
    for (left, right) in left.iter().zip(right) {
        if order.is_ne() {
            break;
        }
        order = compare(left, right);
    }
    order
}

impl Ord for Jsonb {
    fn cmp(&self, other: &Self) -> Ordering {
        other.is_empty_array().cmp(&self.is_empty_array()).then_with(|| self.compare_nested(other))
    }
}

impl PartialOrd for Jsonb {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Jsonb {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Jsonb {}

impl fmt::Display for Jsonb {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // `to_string` would panic on an error.
        if count_bytes(self.own_bytes()).is_err() {
            return Ok(());
        }
        match self {
            Self::Null => formatter.write_str("null"),
            Self::String(text) => write_quoted(text, formatter),
            Self::Number(number) => number.fmt(formatter),
            Self::Bool(value) => value.fmt(formatter),
            Self::Array(elements) => {
                formatter.write_str("[")?;
                for (index, element) in elements.iter().enumerate() {
                    formatter.write_str(if index == 0 { "" } else { ", " })?;
                    element.fmt(formatter)?;
                }
                formatter.write_str("]")
            }
            Self::Object(members) => {
                formatter.write_str("{")?;
                for (index, (key, value)) in members.iter().enumerate() {
                    formatter.write_str(if index == 0 { "" } else { ", " })?;
                    write_quoted(key, formatter)?;
                    formatter.write_str(": ")?;
                    value.fmt(formatter)?;
                }
                formatter.write_str("}")
            }
        }
    }
}

/// Appends a string in JSON's quotes and with JSON's escapes.
pub fn write_json_string(text: &str, out: &mut String) {
    // Writing to a string does not fail.
    let _ = write_quoted(text, out);
}

fn write_quoted(mut text: &str, out: &mut impl fmt::Write) -> fmt::Result {
    out.write_char('"')?;
    while let Some(index) = text.bytes().position(|byte| matches!(byte, ..b' ' | b'"' | b'\\')) {
        out.write_str(&text[..index])?;
        match text.as_bytes()[index] {
            0x08 => out.write_str("\\b")?,
            0x0c => out.write_str("\\f")?,
            b'\n' => out.write_str("\\n")?,
            b'\r' => out.write_str("\\r")?,
            b'\t' => out.write_str("\\t")?,
            byte @ ..b' ' => write!(out, "\\u{byte:04x}")?,
            byte => write!(out, "\\{}", char::from(byte))?,
        }
        text = &text[index + 1..];
    }
    out.write_str(text)?;
    out.write_char('"')
}
