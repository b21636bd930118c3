//! Implements the explicit casts of GoogleSQL.

use sql_types::{Datum, Numeric, SqlError, SqlResult, SqlState, SqlType, cast, to_text};

use super::arithmetic::int_result;
use super::decimals::numeric_result;
use super::float_text::float_text;
use super::json_text::normalize_json;
use super::time_text::{date_text, parse_date, parse_timestamp, timestamp_text};
use super::time_values::{date_of_timestamp, start_of_date};
use super::type_name;
use crate::call::{FunctionBody, FunctionCall, ResolvedFunction, ScalarBody};
use crate::errors::out_of_range;

/// Returns the function that casts between two types, if GoogleSQL has this cast.
///
/// The cast from `STRING` to `JSON` is only for literals.
pub fn cast_function(from: SqlType, to: SqlType) -> Option<ResolvedFunction> {
    let from = if from == SqlType::UNKNOWN { to } else { from };
    Some(ResolvedFunction {
        name: "cast",
        arguments: vec![from],
        result: to,
        is_strict: true,
        is_volatile: false,
        // The session's zone is the same for all sessions of a database.
        is_immutable: true,
        is_cheap: true,
        spreads_last: false,
        collation: Default::default(),
        columns: Vec::new(),
        body: FunctionBody::Scalar(body(from, to)?),
    })
}

fn body(from: SqlType, to: SqlType) -> Option<ScalarBody> {
    use SqlType as T;
    Some(match (from, to) {
        _ if from == to => |call| Ok(call.value(0).clone()),
        (T::FLOAT4 | T::FLOAT8, T::INT8) => |call| int_result(float_to_int(call.float(0)?)),
        (T::FLOAT4 | T::FLOAT8, T::NUMERIC) => |call| float_to_numeric(call.float(0)?),
        (T::FLOAT8, T::FLOAT4) => |call| narrow(call.float(0)?),
        (T::NUMERIC, T::INT8) => |call| int_result(call.numeric(0)?.to_i64()),
        (T::INT8, T::BOOL) => |call| Ok((call.int(0)? != 0).into()),
        (T::BOOL, T::INT8) => |call| Ok(call.value(0).as_bool().map(i64::from).into()),
        (T::INT8 | T::NUMERIC | T::FLOAT4, T::NUMERIC | T::FLOAT4 | T::FLOAT8) | (T::TEXT, T::UUID) => {
            |call| cast(call.value(0).clone(), call.argument_type(0)?, call.result, call.environment)
        }
        (
            T::BOOL | T::INT8 | T::FLOAT4 | T::FLOAT8 | T::NUMERIC | T::DATE | T::TIMESTAMPTZ | T::UUID,
            T::TEXT,
        ) => to_string,
        (T::TEXT, T::BOOL | T::INT8 | T::FLOAT4 | T::FLOAT8 | T::NUMERIC) => from_string,
        (T::TEXT, T::DATE) => |call| parse_date(call.text(0)?),
        (T::TEXT, T::TIMESTAMPTZ) => {
            |call| parse_timestamp(call.text(0)?, call.environment.time_zone(), true)
        }
        (T::TEXT, T::JSON) => |call| normalize_json(call.text(0)?).map(Datum::from),
        (T::TEXT, T::BYTEA) => |call| Ok(Datum::bytes(call.string(0)?)),
        (T::BYTEA, T::TEXT) => {
            |call| str::from_utf8(call.bytes(0)?).map(Datum::from).map_err(|_| bad_value(call))
        }
        (T::UUID, T::BYTEA) => |call| Ok(Datum::bytes(call.uuid(0)?)),
        (T::BYTEA, T::UUID) => |call| call.bytes(0)?.try_into().map(Datum::Uuid).map_err(|_| bad_value(call)),
        (T::DATE, T::TIMESTAMPTZ) => start_of_date,
        (T::TIMESTAMPTZ, T::DATE) => date_of_timestamp,
        _ => return None,
    })
}

fn bad_value(call: &FunctionCall<'_>) -> SqlError {
    let (kind, value) =
        (type_name(call.result).to_ascii_lowercase(), call.optional_string(0).unwrap_or_default());
    let message = format!("Bad {kind} value: {}", String::from_utf8_lossy(value));
    SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message)
}

/// Rounds with halves away from zero. Returns nothing if the result does not fit.
pub(super) fn float_to_int(value: f64) -> Option<i64> {
    i64::try_from(value.round() as i128).ok().filter(|_| !value.is_nan())
}

fn float_to_numeric(value: f64) -> SqlResult<Datum> {
    // So many digits decide exactly to which side the ninth digit is rounded.
    numeric_result(Numeric::parse(&format!("{value:.40}")))
}

/// Converts a `FLOAT64` to a `FLOAT32`.
fn narrow(value: f64) -> SqlResult<Datum> {
    if value.is_finite() && value.abs() > f32::MAX.into() {
        return Err(out_of_range(format!("float out of range: {}", float_text(value, false))));
    }
    Ok(Datum::Float((value as f32).into()))
}

fn to_string(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let from = call.argument_type(0)?;
    Ok(Datum::from(match call.value(0) {
        Datum::Bool(value) => value.to_string(),
        Datum::Float(0.0) => "0".to_owned(),
        Datum::Float(value) => float_text(*value, from == SqlType::FLOAT4),
        Datum::Numeric(number) => number.trim_scale().to_string(),
        Datum::Date(days) => date_text(*days),
        _ if from == SqlType::TIMESTAMPTZ => timestamp_text(call.nanos(0)?, call.environment.time_zone()),
        other => to_text(other, from, call.environment),
    }))
}

fn from_string(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    parse_scalar(call.text(0)?, call.result)?.ok_or_else(|| bad_value(call))
}

/// Reads a `BOOL` or a number.
pub(super) fn parse_scalar(text: &str, to: SqlType) -> SqlResult<Option<Datum>> {
    let number = text.trim_ascii();
    Ok(match to {
        SqlType::BOOL => text.to_ascii_lowercase().parse().ok().map(Datum::Bool),
        SqlType::INT8 => number.parse().ok().or_else(|| parse_hex(number)?.try_into().ok()).map(Datum::Int),
        SqlType::NUMERIC => Some(numeric_result(Numeric::parse(number))?),
        SqlType::FLOAT4 => {
            let float = number.parse().ok().or_else(|| Some(parse_hex(number)? as f32));
            float.map(|float| Datum::Float(float.into()))
        }
        _ => number.parse().ok().or_else(|| Some(parse_hex(number)? as f64)).map(Datum::Float),
    })
}

/// Reads an integer such as `-0x1f`.
fn parse_hex(text: &str) -> Option<i128> {
    let (sign, digits) = text.split_once(['x', 'X'])?;
    let magnitude = i128::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with(['+', '-']))?;
    match sign {
        "0" | "+0" => Some(magnitude),
        "-0" => Some(-magnitude),
        _ => None,
    }
}
