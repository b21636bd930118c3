//! Builds JSON from values of SQL, and converts JSON to them.

use base64ct::{Base64, Encoding};
use sql_types::{Datum, JsonText, Numeric, SqlResult, SqlType, to_text};

use super::arithmetic::null_on_error;
use super::casts::{float_to_int, parse_scalar};
use super::float_text::float_text;
use super::json_text::{check_document, enclose, json_float, normalize, normalize_json, object, quoted};
use super::time_text::{date_text, local_text};
use super::type_name;
use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::limits::try_collect_array;
use crate::signature::Declared::{Any, AnyArray, Type};
use crate::signature::{BOOL, FLOAT8, INT8, JSON, Signatures, TEXT, TEXT_ARRAY};

pub(super) fn declare(table: &mut Signatures) {
    // The parser adds the option `wide_number_mode` to the calls that parse documents or return floating-point numbers.
    table.scalar("parse_json", &[TEXT, TEXT], JSON, |call| {
        normalize(call.text(0)?, rounds(call)?).map(Datum::from)
    });
    table.scalar("safe_to_json", &[Any], JSON, |call| document(argument(call, 0)?)).accepts_null();
    table.scalar("to_json", &[Any], JSON, |call| document(argument(call, 0)?)).accepts_null();
    table.scalar("to_json_string", &[JSON], TEXT, |call| Ok(argument(call, 0)?.into())).accepts_null();
    table
        .scalar("to_json_string", &[JSON, BOOL], TEXT, |call| match call.value(1).as_bool() {
            Some(true) => Ok(pretty(&argument(call, 0)?, "\n")?.into()),
            Some(false) => Ok(argument(call, 0)?.into()),
            None => Ok(Datum::Null),
        })
        .accepts_null();
    table.scalar("json_array", &[], JSON, array);
    table.scalar("json_array", &[Any], JSON, array).variadic().accepts_null();
    table.scalar("json_object", &[], JSON, object_of_pairs);
    table.scalar("json_object", &[TEXT, Any], JSON, object_of_pairs).variadic().accepts_null();
    table.scalar("json_object", &[TEXT_ARRAY, AnyArray], JSON, object_of_arrays).accepts_null();
    table.scalar("json_type", &[JSON], TEXT, |call| Ok(json_type(call.text(0)?).into()));
    let conversions = [
        ("int64", "int64_array", SqlType::INT8, &[JSON][..]),
        ("float32", "float32_array", SqlType::FLOAT4, &[JSON, TEXT]),
        ("float64", "float64_array", SqlType::FLOAT8, &[JSON, TEXT]),
        ("bool", "bool_array", SqlType::BOOL, &[JSON]),
        ("string", "string_array", SqlType::TEXT, &[JSON]),
    ];
    for (name, array_name, result, parameters) in conversions {
        table.scalar(name, parameters, Type(result), |call| convert(call, call.text(0)?));
        table.scalar(array_name, parameters, Type(result.array()), |call| {
            match JsonText::parse(call.text(0)?)? {
                JsonText::Array(elements) => {
                    try_collect_array(elements.into_iter().map(|element| convert(call, element)))
                }
                _ => Err(invalid_parameter("The provided JSON input is not an array")),
            }
        });
    }
    for (name, result) in
        [("lax_int64", INT8), ("lax_float64", FLOAT8), ("lax_bool", BOOL), ("lax_string", TEXT)]
    {
        table.scalar(name, &[JSON], result, |call| null_on_error(convert_laxly(call)));
    }
}

/// Returns whether the option `wide_number_mode` lets a number lose digits.
fn rounds(call: &FunctionCall<'_>) -> SqlResult<bool> {
    match call.text(1)? {
        "round" => Ok(true),
        "exact" => Ok(false),
        other => Err(invalid_parameter(format!("Invalid `wide_number_mode` specified: {other}"))),
    }
}

pub(super) fn document(json: String) -> SqlResult<Datum> {
    check_document(&json).map(|()| json.into())
}

pub(super) fn argument(call: &FunctionCall<'_>, index: usize) -> SqlResult<String> {
    to_json(call, call.value(index), call.argument_type(index)?)
}

pub(super) fn to_json(call: &FunctionCall<'_>, value: &Datum, of: SqlType) -> SqlResult<String> {
    if let Some((micros, nanos)) = value.as_timestamp() {
        return quoted(&(local_text(i128::from(micros) * 1000 + i128::from(nanos), 'T') + "Z"));
    }
    match value {
        Datum::Null => Ok("null".to_owned()),
        Datum::Bool(truth) => Ok(truth.to_string()),
        Datum::Int(int) => Ok(int.to_string()),
        Datum::Float(float) if float.is_finite() => Ok(json_float(*float)),
        Datum::Numeric(number) => normalize_json(&number.trim_scale().to_string()),
        Datum::Text(json) if of == SqlType::JSON => Ok(json.to_string()),
        Datum::Bytes(bytes) => quoted(&Base64::encode_string(bytes)),
        Datum::Date(days) => quoted(&date_text(*days)),
        Datum::Array(elements) => enclose(
            "[",
            elements.iter().map(|element| to_json(call, element, of.element().unwrap_or(of))),
            "]",
        ),
        Datum::Record(record) => object(
            record
                .shown()
                .map(|(field, value)| Ok((field.name.clone(), to_json(call, &value, field.sql_type)?))),
        ),
        other => quoted(&to_text(other, of, call.environment)),
    }
}

fn array(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    document(enclose("[", (0..call.values.len()).map(|index| argument(call, index)), "]")?)
}

fn key(value: &Datum) -> SqlResult<String> {
    let key = value.as_str().map(str::to_owned);
    key.ok_or_else(|| {
        invalid_parameter("Invalid input to JSON_OBJECT: A key must be a STRING and cannot be NULL")
    })
}

fn check_counts(keys: usize, values: usize) -> SqlResult<()> {
    if keys != values {
        return Err(invalid_parameter(
            "Invalid input to JSON_OBJECT: The number of keys and values must match",
        ));
    }
    Ok(())
}

fn object_of_pairs(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let count = call.values.len();
    check_counts(count.div_ceil(2), count / 2)?;
    document(object(
        (0..count).step_by(2).map(|index| Ok((key(call.value(index))?, argument(call, index + 1)?))),
    )?)
}

fn object_of_arrays(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (Some(keys), Some(values)) = (call.value(0).as_array(), call.value(1).as_array()) else {
        return Err(invalid_parameter("Invalid input to JSON_OBJECT: The arrays cannot be NULL"));
    };
    check_counts(keys.len(), values.len())?;
    let of = call.element_type(1)?;
    document(object(
        keys.iter().zip(values).map(|(name, value)| Ok((key(name)?, to_json(call, value, of)?))),
    )?)
}

/// Writes each item on a line of its own. `line_start` is the line break and the indentation of the document itself.
fn pretty(json: &str, line_start: &str) -> SqlResult<String> {
    let inner = format!("{line_start}  ");
    match JsonText::parse(json)? {
        JsonText::Array(elements) if !elements.is_empty() => {
            let lines =
                elements.into_iter().map(|element| Ok(format!("{inner}{}", pretty(element, &inner)?)));
            enclose("[", lines, &format!("{line_start}]"))
        }
        JsonText::Object(members) if !members.is_empty() => {
            let line = |(key, value): (String, &str)| {
                Ok(format!("{inner}{}: {}", quoted(&key)?, pretty(value, &inner)?))
            };
            enclose("{", members.into_iter().map(line), &format!("{line_start}}}"))
        }
        _ => Ok(json.to_owned()),
    }
}

fn json_type(json: &str) -> &'static str {
    match json.bytes().next() {
        Some(b'{') => "object",
        Some(b'[') => "array",
        Some(b'"') => "string",
        Some(b't' | b'f') => "boolean",
        Some(b'n') => "null",
        _ => "number",
    }
}

/// Converts a document that has the kind of the result, or of its elements.
fn convert(call: &FunctionCall<'_>, json: &str) -> SqlResult<Datum> {
    let result = call.result.element().unwrap_or(call.result);
    let value = match (JsonText::parse(json)?, result) {
        (JsonText::String(string), SqlType::TEXT) => Some(string.into()),
        (JsonText::Literal(literal), SqlType::INT8) => {
            let whole =
                || literal.parse().ok().filter(|float: &f64| float.fract() == 0.0).and_then(float_to_int);
            literal.parse().ok().or_else(whole).map(Datum::Int)
        }
        (JsonText::Literal(literal), SqlType::BOOL) => parse_scalar(literal, result)?,
        (JsonText::Literal(literal), SqlType::FLOAT4 | SqlType::FLOAT8) => {
            let (rounds, wide) = (rounds(call)?, literal.parse::<f64>().ok());
            let float =
                wide.map(|wide| if result == SqlType::FLOAT4 { f64::from(wide as f32) } else { wide });
            let is_exact = |float: &f64| {
                literal.parse().map_or(wide == Some(*float), |integer: i128| integer == *float as i128)
            };
            float.filter(|float| float.is_finite() && (rounds || is_exact(float))).map(Datum::Float)
        }
        _ => None,
    };
    value.ok_or_else(|| {
        invalid_parameter(format!("The provided JSON input is not of type {}", type_name(result)))
    })
}

/// Converts a string, a number or a truth value to any of the others.
fn convert_laxly(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let literal = match (JsonText::parse(call.text(0)?)?, call.result) {
        (JsonText::String(string), SqlType::TEXT) => return Ok(string.into()),
        (JsonText::String(string), SqlType::INT8) => return Ok(Numeric::parse(&string)?.to_i64().into()),
        (JsonText::String(string), result) => return Ok(parse_scalar(&string, result)?.into()),
        (JsonText::Literal(literal), _) if literal != "null" => literal,
        _ => return Ok(Datum::Null),
    };
    let (truth, float) = (literal.parse::<bool>().ok(), literal.parse::<f64>().ok());
    Ok(match call.result {
        SqlType::BOOL => truth.or(float.map(|float| float != 0.0)).into(),
        SqlType::INT8 => {
            truth.map(i64::from).or(literal.parse().ok()).or(float.and_then(float_to_int)).into()
        }
        SqlType::FLOAT8 => float.into(),
        _ => match float.filter(|_| literal.contains(['.', 'e'])) {
            Some(float) => float_text(float, false).into(),
            None => literal.into(),
        },
    })
}
