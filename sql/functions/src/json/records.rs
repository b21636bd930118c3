//! Functions that fill rows from JSON objects.
//!
//! The engine binds `json_to_record` and its relatives as these functions, with a row of NULLs as the first argument.

use std::sync::Arc;

use sql_types::{
    BaseType, Datum, Environment, Jsonb, RecordField, SqlArray, SqlError, SqlRecord, SqlResult, SqlState,
    SqlType, apply_modifier, count_steps, parse_text,
};

use crate::call::{FunctionCall, Rows, single_column};
use crate::errors::invalid_parameter;
use crate::json::access::{JsonLevel, JsonNode};
use crate::limits::try_collect_array;
use crate::signature::Declared::AnyElement;
use crate::signature::{JSON, JSONB, Signatures};

pub(crate) fn declare(table: &mut Signatures) {
    for (one, many, document) in [
        ("json_populate_record", "json_populate_recordset", JSON),
        ("jsonb_populate_record", "jsonb_populate_recordset", JSONB),
    ] {
        table.scalar(one, &[AnyElement, document], AnyElement, one_row).accepts_null().stable();
        table.set(many, &[AnyElement, document], AnyElement, many_rows).accepts_null().stable();
    }
}

fn one_row(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.value(1).is_null() {
        return Ok(call.value(0).clone());
    }
    fill_row(call.value(0), call.result, JsonNode::of_argument(call, 1)?, call.environment)
}

fn many_rows(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let objects = match call.value(1) {
        Datum::Null => Vec::new(),
        _ if let JsonLevel::Array(objects) = JsonNode::of_argument(call, 1)?.level()? => objects,
        _ => return Err(invalid_parameter("cannot fill rows from a JSON value that is not an array")),
    };
    let rows = try_collect_array(
        objects.into_iter().map(|object| fill_row(call.value(0), call.result, object, call.environment)),
    )?;
    Ok(single_column(rows.as_array().unwrap_or_default().to_vec().into_iter()))
}

/// Returns the row `base`, which may be NULL, with the values that an object has for its fields.
fn fill_row(
    base: &Datum,
    of: SqlType,
    object: JsonNode<'_>,
    environment: &dyn Environment,
) -> SqlResult<Datum> {
    let (fields, mut values): (Arc<[RecordField]>, _) = match (base, of.base) {
        (Datum::Record(row), _) => (row.fields().clone(), row.values().to_vec()),
        (_, BaseType::Composite(oid)) if of.is_row() => (environment.row_fields(oid)?, Vec::new()),
        _ if of.is_row() => return Err(SqlError::unsupported("filling a row whose fields are not known")),
        _ => return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, "the first argument must be a row type")),
    };
    let JsonLevel::Object(members) = object.level()? else {
        return Err(invalid_parameter("cannot fill a row from a JSON value that is not an object"));
    };
    values.resize(fields.len(), Datum::Null);
    for (field, value) in fields.iter().zip(&mut values) {
        count_steps(members.len())?;
        if let Some((_, member)) = members.iter().rfind(|(key, _)| **key == *field.name) {
            *value = apply_modifier(
                convert(*member, value, field.sql_type, environment)?,
                field.sql_type,
                field.modifier,
                false,
            )?;
        }
    }
    SqlRecord::new(fields, values).map(Datum::from)
}

/// Converts a JSON value to a type. A row keeps the fields of `old` that the value lacks.
fn convert(node: JsonNode<'_>, old: &Datum, to: SqlType, environment: &dyn Environment) -> SqlResult<Datum> {
    let is_string = matches!(node, JsonNode::Tree(Jsonb::String(_)))
        || matches!(node, JsonNode::Text(text) if text.starts_with('"'));
    let text = match node {
        _ if node.is_null() => return Ok(Datum::Null),
        JsonNode::Tree(tree) if to == SqlType::JSON => tree.to_string().into(),
        JsonNode::Tree(_) if to == SqlType::JSONB => return node.to_datum(to),
        _ if to == SqlType::JSON || to == SqlType::JSONB => node.to_datum(to)?,
        _ if to.is_array && !is_string => return convert_array(node, to.base.into(), environment),
        _ if to.is_row() && !is_string => return fill_row(old, to, node, environment),
        _ => node.to_datum(SqlType::TEXT)?,
    };
    parse_text(to, text.as_str().unwrap_or_default(), environment)
}

/// Converts a JSON array. Arrays as its first element make further dimensions.
fn convert_array(node: JsonNode<'_>, element: SqlType, environment: &dyn Environment) -> SqlResult<Datum> {
    let malformed = |message| SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message);
    let JsonLevel::Array(items) = node.level()? else { return Err(malformed("expected JSON array")) };
    if !matches!(items.first().map(|first| first.level()).transpose()?, Some(JsonLevel::Array(_))) {
        return try_collect_array(
            items.into_iter().map(|item| convert(item, &Datum::Null, element, environment)),
        );
    }
    let inner = try_collect_array(items.into_iter().map(|item| convert_array(item, element, environment)))?;
    let inner = inner.as_array().unwrap_or_default();
    if inner.iter().any(|array| array.dimensions() != inner[0].dimensions()) {
        return Err(malformed("malformed JSON array"));
    }
    SqlArray::nest(inner).map(Datum::from)
}
