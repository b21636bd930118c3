//! Converts between the values of SQL and `google.protobuf.Value`, in which most types are strings.

mod times;
mod types;

use std::sync::Arc;

use base64ct::{Base64, Encoding};
use prost::encoding;
use sql_functions::googlesql::{fit_numeric, round_json};
use sql_types::{
    BaseType, Datum, Environment, RecordField, SqlError, SqlRecord, SqlResult, SqlState, SqlType, TypeTree,
    check_value_size, count_bytes, parse_text, resolve_user_type, to_text,
};

pub(crate) use self::{
    times::timestamp_text,
    types::{declared_type, field_of, type_json, type_of},
};
use crate::wire::{self, Content, malformed, put_bytes};

const NULL: u32 = 1;
const NUMBER: u32 = 2;
const STRING: u32 = 3;
const BOOL: u32 = 4;
const LIST: u32 = 6;
/// The field of a `ListValue` that has its elements.
pub(crate) const ELEMENTS: u32 = 1;

/// A `google.protobuf.Value` whose content is not decoded yet.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum WireValue<'a> {
    Null,
    Number(f64),
    Text(&'a str),
    Bool(bool),
    /// Has an encoded `ListValue`.
    List(&'a [u8]),
}

impl<'a> WireValue<'a> {
    pub(crate) fn parse(value: &'a [u8]) -> SqlResult<WireValue<'a>> {
        Ok(match wire::fields(value).last().transpose()? {
            Some((NULL, Content::Varint(_))) => WireValue::Null,
            Some((NUMBER, Content::Fixed(bits))) => WireValue::Number(f64::from_bits(bits)),
            Some((STRING, Content::Bytes(bytes))) => WireValue::Text(wire::text(bytes)?),
            Some((BOOL, Content::Varint(number))) => WireValue::Bool(number != 0),
            Some((LIST, Content::Bytes(list))) => WireValue::List(list),
            _ => return Err(malformed("a value is empty, or an object")),
        })
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        let mut out = Vec::new();
        match self {
            WireValue::Null => encoding::int32::encode(NULL, &0, &mut out),
            WireValue::Number(number) => encoding::double::encode(NUMBER, &number, &mut out),
            WireValue::Text(text) => put_bytes(STRING, text.as_bytes(), &mut out),
            WireValue::Bool(value) => encoding::bool::encode(BOOL, &value, &mut out),
            WireValue::List(list) => put_bytes(LIST, list, &mut out),
        }
        out
    }

    /// Works like [`WireValue::decode`], for a value that may have structs.
    pub(crate) fn decode_tree(self, tree: &TypeTree, environment: &dyn Environment) -> SqlResult<Datum> {
        match self {
            WireValue::List(list) if tree.sql_type == SqlType::RECORD => {
                decode_struct(list, tree, &record_fields(tree), environment)
            }
            WireValue::List(list) if tree.sql_type.base == BaseType::Record => {
                let (fields, mut bytes) = (record_fields(tree), 0);
                let elements = wire::repeated(list, ELEMENTS).map(|element| {
                    let value = match WireValue::parse(element?)? {
                        WireValue::List(list) => decode_struct(list, tree, &fields, environment)?,
                        other => other.decode(SqlType::RECORD, environment)?,
                    };
                    bytes += value.memory_bytes();
                    check_value_size(bytes).map(|()| value)
                });
                elements.collect::<SqlResult<_>>().map(Datum::array)
            }
            _ => self.decode(tree.sql_type, environment),
        }
    }

    /// Returns the value of SQL. The error 55000 says that it does not fit the type.
    pub(crate) fn decode(self, sql_type: SqlType, environment: &dyn Environment) -> SqlResult<Datum> {
        let mismatch = || {
            SqlError::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("a value does not fit the type {sql_type}"),
            )
        };
        match (self, sql_type.base) {
            (WireValue::Null, _) => Ok(Datum::Null),
            (WireValue::List(list), base) if sql_type.is_array => {
                let elements = wire::repeated(list, ELEMENTS).enumerate().map(|(count, element)| {
                    check_value_size(count * size_of::<Datum>())?;
                    WireValue::parse(element?)?.decode(base.into(), environment)
                });
                elements.collect::<SqlResult<_>>().map(Datum::array)
            }
            _ if sql_type.is_array => Err(mismatch()),
            (WireValue::Bool(value), BaseType::Bool) => Ok(value.into()),
            (WireValue::Number(number), BaseType::Float8) => Ok(number.into()),
            (WireValue::Number(number), BaseType::Float4)
                if (number as f32).is_finite() == number.is_finite() =>
            {
                Ok(f64::from(number as f32).into())
            }
            (WireValue::Text(text), base) => decode_text(text, base, environment)?.ok_or_else(mismatch),
            _ => Err(mismatch()),
        }
    }
}

fn record_fields(tree: &TypeTree) -> Arc<[RecordField]> {
    tree.fields
        .iter()
        .map(|(name, field)| RecordField {
            name: name.clone(),
            sql_type: field.sql_type,
            modifier: -1,
            collation: None,
        })
        .collect()
}

fn decode_struct(
    list: &[u8],
    tree: &TypeTree,
    fields: &Arc<[RecordField]>,
    environment: &dyn Environment,
) -> SqlResult<Datum> {
    let mut elements = wire::repeated(list, ELEMENTS);
    let values = tree
        .fields
        .iter()
        .zip(&mut elements)
        .map(|((_, field), element)| WireValue::parse(element?)?.decode_tree(field, environment));
    let values: Vec<_> = values.collect::<SqlResult<_>>()?;
    if values.len() != fields.len() || elements.next().is_some() {
        return Err(malformed("a struct needs one value for each of its fields"));
    }
    SqlRecord::new(fields.clone(), values).map(Datum::from)
}

/// Returns the value that a string stands for, or `None` if there is none of this type.
fn decode_text(text: &str, base: BaseType, environment: &dyn Environment) -> SqlResult<Option<Datum>> {
    check_value_size(text.len())?;
    Ok(match base {
        BaseType::Bool | BaseType::Record => None,
        BaseType::Json if environment.is_googlesql() => unless_invalid(round_json(text))?.map(Datum::from),
        BaseType::Numeric if environment.is_googlesql() => {
            match unless_invalid(parse_text(SqlType::NUMERIC, text, environment))? {
                // Spanner rounds no value of a client.
                Some(Datum::Numeric(number)) if number.is_finite() => {
                    unless_invalid(fit_numeric(&number))?.filter(|fitted| *fitted == number).map(Datum::from)
                }
                _ => None,
            }
        }
        BaseType::Float4 | BaseType::Float8 if !matches!(text, "NaN" | "Infinity" | "-Infinity") => None,
        BaseType::Int8 => text.parse().ok().map(Datum::Int),
        BaseType::Text | BaseType::Varchar => Some(text.into()),
        BaseType::Bytea => Base64::decode_vec(text).ok().map(Datum::bytes),
        BaseType::Date => times::parse_date(text).map(Datum::Date),
        BaseType::Timestamp | BaseType::TimestampTz => times::parse_timestamp(text),
        BaseType::Interval if times::has_nanoseconds(text) => {
            return Err(SqlError::unsupported("an interval with nanoseconds"));
        }
        _ => unless_invalid(
            parse_text(base.into(), text, environment)
                .and_then(|value| resolve_user_type(value, base.into(), environment)),
        )?,
    })
}

/// Returns `None` for an error that a value has caused.
fn unless_invalid<T>(parsed: SqlResult<T>) -> SqlResult<Option<T>> {
    match parsed {
        Err(error) if error.code.0.starts_with(b"22") => Ok(None),
        parsed => parsed.map(Some),
    }
}

/// Returns the encoded `google.protobuf.Value` of a value. A type that Spanner lacks becomes its text.
pub(crate) fn encode(value: &Datum, sql_type: SqlType, environment: &dyn Environment) -> SqlResult<Vec<u8>> {
    count_bytes(value.own_bytes())?;
    let text = match value {
        Datum::Null => return Ok(WireValue::Null.encode()),
        Datum::Bool(value) => return Ok(WireValue::Bool(*value).encode()),
        Datum::Float(number) if number.is_finite() => return Ok(WireValue::Number(*number).encode()),
        Datum::Text(text) => return Ok(WireValue::Text(text).encode()),
        Datum::Array(_) if value.dimensions().len() > 1 => {
            return Err(SqlError::unsupported("an array with several dimensions"));
        }
        Datum::Array(elements) if sql_type.is_array => {
            return encode_list(
                elements.iter().map(|element| encode(element, sql_type.base.into(), environment)),
            );
        }
        Datum::Record(record) if environment.is_googlesql() => {
            return encode_list(
                record.shown().map(|(field, value)| encode(&value, field.sql_type, environment)),
            );
        }
        Datum::Bytes(bytes) => Base64::encode_string(bytes),
        Datum::Date(days) => times::date_text(*days)?,
        Datum::Timestamp(micros) => times::timestamp_text(*micros, 0)?,
        Datum::PreciseTimestamp(micros, nanos) => times::timestamp_text(*micros, *nanos)?,
        Datum::Interval(interval) => times::interval_text(*interval),
        _ => to_text(value, sql_type, environment),
    };
    Ok(WireValue::Text(&text).encode())
}

/// Returns the encoded list of encoded values.
pub(crate) fn encode_list(values: impl IntoIterator<Item = SqlResult<Vec<u8>>>) -> SqlResult<Vec<u8>> {
    let mut list = Vec::new();
    for value in values {
        put_bytes(ELEMENTS, &value?, &mut list);
        check_value_size(list.len())?;
    }
    Ok(WireValue::List(&list).encode())
}
