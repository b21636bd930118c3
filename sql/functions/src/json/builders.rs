//! Functions and aggregates that turn SQL values into JSON. A `jsonb` result is parsed from the `json` one.

use sql_types::{
    BaseType, Datum, Dimension, Environment, JsonText, Jsonb, SqlError, SqlRecord, SqlResult, SqlState,
    SqlType, check_value_size, write_json_string,
};

use crate::call::{Accumulator, FunctionCall};
use crate::errors::invalid_parameter;
use crate::limits::{append, checked_text};
use crate::signature::Declared::{Any, AnyArray, AnyElement, Type};
use crate::signature::{BOOL, JSON, JSONB, Signatures, TEXT_ARRAY};
use crate::text::formatting::output;

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("to_json", &[AnyElement], JSON, convert).stable();
    table.scalar("to_jsonb", &[AnyElement], JSONB, convert).stable();
    table.scalar("array_to_json", &[AnyArray], JSON, convert).stable();
    table.scalar("row_to_json", &[Type(SqlType::RECORD)], JSON, convert).stable();
    for (array, object, result) in
        [("json_build_array", "json_build_object", JSON), ("jsonb_build_array", "jsonb_build_object", JSONB)]
    {
        table.scalar(array, &[], result, build_array).stable();
        table.scalar(array, &[Any], result, build_array).variadic().accepts_null().stable();
        table.scalar(object, &[], result, build_object).stable();
        table.scalar(object, &[Any], result, build_object).variadic().accepts_null().stable();
    }
    for (name, result) in [("json_object", JSON), ("jsonb_object", JSONB)] {
        table.scalar(name, &[TEXT_ARRAY], result, object_of_arrays);
        table.scalar(name, &[TEXT_ARRAY, TEXT_ARRAY], result, object_of_arrays);
    }
    table.scalar("array_to_json", &[AnyArray, BOOL], JSON, convert_with_lines).stable();
    table.scalar("row_to_json", &[Type(SqlType::RECORD), BOOL], JSON, convert_with_lines).stable();
    for (array, object, result) in
        [("json_agg", "json_object_agg", JSON), ("jsonb_agg", "jsonb_object_agg", JSONB)]
    {
        table.aggregate::<Items<false>>(array, &[AnyElement], result).accepts_null().stable();
        table.aggregate::<Items<true>>(object, &[Any, Any], result).accepts_null().stable();
    }
}

fn finish(text: String, result: SqlType) -> SqlResult<Datum> {
    if result == SqlType::JSONB {
        Datum::jsonb(Jsonb::parse(&text)?)
    } else {
        // Embedding a document in another one may make it too deep.
        sql_types::validate_json(&text)?;
        checked_text(text)
    }
}

/// Formats a scalar for JSON, but without quotes.
pub(crate) fn scalar_text(value: &Datum, of: SqlType, environment: &dyn Environment) -> String {
    let text = sql_types::to_iso_text(value, of, environment)
        .map(Into::into)
        .or_else(|| output(value, of, environment))
        .unwrap_or_default();
    match (value, text.split_once(' ')) {
        (Datum::Bool(value), _) => value.to_string(),
        // ISO 8601 has a "T" before the time, and always shows the minutes of an offset.
        (Datum::Timestamp(_) | Datum::PreciseTimestamp(..), Some((date, rest))) => {
            let (time, era) = rest.split_at(rest.find(' ').unwrap_or(rest.len()));
            let lacks_minutes = time.rfind(['+', '-']).is_some_and(|sign| !time[sign..].contains(':'));
            format!("{date}T{time}{}{era}", if lacks_minutes { ":00" } else { "" })
        }
        _ => text.into_owned(),
    }
}

fn write_value(
    value: &Datum,
    of: SqlType,
    environment: &dyn Environment,
    json: &mut String,
) -> SqlResult<()> {
    if let (Some(elements), Some(of)) = (value.as_array(), of.element()) {
        return write_array(elements, value.dimensions(), of, environment, json);
    }
    let is_string = match value {
        Datum::Null => return append(json, "null"),
        Datum::Record(record) => return write_record(record, environment, json),
        Datum::Bool(_) | Datum::Jsonb(_) => false,
        Datum::Int(_) => !of.base.is_integer(),
        Datum::Float(float) => !float.is_finite(),
        Datum::Numeric(number) => !number.is_finite(),
        _ => of.base != BaseType::Json,
    };
    let text = scalar_text(value, of, environment);
    if !is_string {
        return append(json, &text);
    }
    write_json_string(&text, json);
    check_value_size(json.len())
}

fn write_array(
    elements: &[Datum],
    dimensions: &[Dimension],
    of: SqlType,
    environment: &dyn Environment,
    json: &mut String,
) -> SqlResult<()> {
    json.push('[');
    let item_length = dimensions.first().map_or(1, |outer| elements.len() / outer.length);
    for (index, item) in elements.chunks(item_length).enumerate() {
        json.push_str(if index > 0 { "," } else { "" });
        match &dimensions[1..] {
            [] => write_value(&item[0], of, environment, json)?,
            inner => write_array(item, inner, of, environment, json)?,
        }
    }
    append(json, "]")
}

fn write_record(record: &SqlRecord, environment: &dyn Environment, json: &mut String) -> SqlResult<()> {
    json.push('{');
    for (index, (field, value)) in record.shown().enumerate() {
        json.push_str(if index > 0 { "," } else { "" });
        write_json_string(&field.name, json);
        json.push(':');
        write_value(&value, field.sql_type, environment, json)?;
    }
    append(json, "}")
}

fn write_argument(call: &FunctionCall<'_>, index: usize, json: &mut String) -> SqlResult<()> {
    write_value(call.value(index), call.argument_type(index)?, call.environment, json)
}

/// Writes an argument that is not NULL as a key, and the next argument as its value.
fn write_member(call: &FunctionCall<'_>, index: usize, json: &mut String) -> SqlResult<()> {
    let of = call.argument_type(index)?;
    if of.element().is_some() || matches!(of.base, BaseType::Json | BaseType::Jsonb) || of.base.is_row() {
        return Err(invalid_parameter("key value must be scalar, not array, composite, or json"));
    }
    write_json_string(&scalar_text(call.value(index), of, call.environment), json);
    json.push_str(" : ");
    write_argument(call, index + 1, json)
}

fn convert(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let mut json = String::new();
    write_argument(call, 0, &mut json)?;
    finish(json, call.result)
}

/// Works like [`convert`]. If the second argument is true, each item of the top level begins a line.
fn convert_with_lines(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let converted = convert(call)?;
    let member = |(key, value): (String, &str)| {
        let mut text = String::new();
        write_json_string(&key, &mut text);
        text + ":" + value
    };
    match JsonText::parse(converted.as_str().unwrap_or_default())? {
        _ if call.value(1).as_bool() != Some(true) => Ok(converted.clone()),
        JsonText::Array(elements) => checked_text(format!("[{}]", elements.join(",\n "))),
        JsonText::Object(members) => {
            checked_text(format!("{{{}}}", Vec::from_iter(members.into_iter().map(member)).join(",\n ")))
        }
        _ => Ok(converted.clone()),
    }
}

/// Builds an object from an array of keys and one of values, or from one array in which they alternate.
fn object_of_arrays(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let wrong_shape = |message| Err(SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message));
    let values = match (call.values.len(), call.value(0).dimensions()) {
        (2, _) if call.list(0)?.len() != call.list(1)?.len() => {
            return wrong_shape("mismatched array dimensions");
        }
        (2, _) => call
            .list(0)?
            .iter()
            .zip(call.list(1)?)
            .flat_map(|(key, value)| [key.clone(), value.clone()])
            .collect(),
        (_, [] | [_] | [_, Dimension { length: 2, .. }]) if call.array(0)?.len() % 2 == 0 => {
            call.array(0)?.to_vec()
        }
        _ => return wrong_shape("array must have an even number of elements, or two columns"),
    };
    if values.iter().step_by(2).any(Datum::is_null) {
        return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, "null value not allowed for object key"));
    }
    call.pass_on(&values, &vec![SqlType::TEXT; values.len()], build_object)
}

fn build_array(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let mut json = String::from("[");
    for index in 0..call.values.len() {
        json.push_str(if index > 0 { ", " } else { "" });
        write_argument(call, index, &mut json)?;
    }
    finish(json + "]", call.result)
}

fn build_object(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.values.len() % 2 == 1 {
        return Err(invalid_parameter("argument list must have even number of elements"));
    }
    let mut json = String::from("{");
    for index in (0..call.values.len()).step_by(2) {
        if call.value(index).is_null() {
            let problem =
                if call.result == SqlType::JSON { " cannot be null" } else { ": key must not be null" };
            return Err(invalid_parameter(format!("argument {}{problem}", index + 1)));
        }
        json.push_str(if index > 0 { ", " } else { "" });
        write_member(call, index, &mut json)?;
    }
    finish(json + "}", call.result)
}

/// Collects the text between the brackets of an array or the braces of an object.
#[derive(Default)]
struct Items<const IS_OBJECT: bool>(String);

impl<const IS_OBJECT: bool> Accumulator for Items<IS_OBJECT> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        if !self.0.is_empty() {
            let is_nested = matches!(call.value(0), Datum::Array(_) | Datum::Record(_));
            self.0.push_str(if is_nested { ", \n " } else { ", " });
        }
        if !IS_OBJECT {
            return write_argument(call, 0, &mut self.0);
        }
        if call.value(0).is_null() {
            return Err(invalid_parameter("field name must not be null"));
        }
        write_member(call, 0, &mut self.0)
    }

    fn finish(&mut self, call: &FunctionCall<'_>) -> SqlResult<Datum> {
        match &self.0 {
            items if items.is_empty() => Ok(Datum::Null),
            items if IS_OBJECT => finish(format!("{{ {items} }}"), call.result),
            items => finish(format!("[{items}]"), call.result),
        }
    }

    fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.0.capacity()
    }
}
