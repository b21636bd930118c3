//! The four basic operations on numbers, their forms that return NULL on errors, and comparisons of `FLOAT64`.

use sql_types::{Datum, SqlError, SqlResult};

use super::decimals::{numeric_result, quotient};
use crate::call::{FunctionCall, ScalarBody};
use crate::errors::out_of_range;
use crate::numbers::integers::divisor;
use crate::signature::{BOOL, FLOAT4, FLOAT8, INT8, NUMERIC, Signatures};

pub(super) fn declare(table: &mut Signatures) {
    for number in [INT8, FLOAT8, NUMERIC] {
        let both = &[number, number];
        table.scalar("+", both, number, add);
        table.scalar("-", both, number, subtract);
        table.scalar("*", both, number, multiply);
        table.scalar("safe_add", both, number, |call| null_on_error(add(call)));
        table.scalar("safe_subtract", both, number, |call| null_on_error(subtract(call)));
        table.scalar("safe_multiply", both, number, |call| null_on_error(multiply(call)));
    }
    for number in [FLOAT8, NUMERIC] {
        table.scalar("/", &[number, number], number, divide);
        table.scalar("safe_divide", &[number, number], number, |call| null_on_error(divide(call)));
    }
    for number in [INT8, FLOAT8, FLOAT4, NUMERIC] {
        table.scalar("+", &[number], number, |call| Ok(call.value(0).clone()));
        table.scalar("-", &[number], number, negate);
        table.scalar("safe_negate", &[number], number, |call| null_on_error(negate(call)));
    }
    table.scalar("div", &[INT8, INT8], INT8, |call| int_result(call.int(0)?.checked_div(divisor(call)?)));
    table.scalar("mod", &[INT8, INT8], INT8, |call| Ok(call.int(0)?.wrapping_rem(divisor(call)?).into()));
    table.scalar("div", &[NUMERIC, NUMERIC], NUMERIC, |call| {
        numeric_result(call.numeric(0)?.divide_truncated(call.numeric(1)?))
    });
    table.scalar("mod", &[NUMERIC, NUMERIC], NUMERIC, |call| {
        numeric_result(call.numeric(0)?.remainder(call.numeric(1)?))
    });
    let comparisons: [(_, ScalarBody); 6] = [
        ("=", |call| compare(call, f64::eq)),
        ("<>", |call| compare(call, f64::ne)),
        ("<", |call| compare(call, f64::lt)),
        ("<=", |call| compare(call, f64::le)),
        (">", |call| compare(call, f64::gt)),
        (">=", |call| compare(call, f64::ge)),
    ];
    for (symbol, body) in comparisons {
        table.scalar(symbol, &[FLOAT8, FLOAT8], BOOL, body);
    }
}

/// Turns an error that a value has caused into NULL.
pub(super) fn null_on_error(result: SqlResult<Datum>) -> SqlResult<Datum> {
    result.or_else(|error| if error.code.0.starts_with(b"22") { Ok(Datum::Null) } else { Err(error) })
}

/// Returns an integer. `None` stands for a result beyond 64 bits.
pub(super) fn int_result(value: Option<i64>) -> SqlResult<Datum> {
    value.map(Datum::Int).ok_or_else(|| out_of_range("int64 overflow"))
}

/// Returns a floating-point number, which must be finite if all arguments are.
pub(super) fn float_result(call: &FunctionCall<'_>, value: f64) -> SqlResult<Datum> {
    let is_finite = |argument: &Datum| !matches!(argument, Datum::Float(float) if !float.is_finite());
    if !value.is_finite() && call.values.iter().all(is_finite) {
        return Err(out_of_range(if value.is_nan() { "Floating point error" } else { "double overflow" }));
    }
    Ok(Datum::Float(value))
}

pub(super) fn add(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match call.value(0) {
        Datum::Int(left) => int_result(left.checked_add(call.int(1)?)),
        Datum::Float(left) => float_result(call, left + call.float(1)?),
        _ => numeric_result(call.numeric(0)?.add(call.numeric(1)?)),
    }
}

fn subtract(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match call.value(0) {
        Datum::Int(left) => int_result(left.checked_sub(call.int(1)?)),
        Datum::Float(left) => float_result(call, left - call.float(1)?),
        _ => numeric_result(call.numeric(0)?.subtract(call.numeric(1)?)),
    }
}

fn multiply(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match call.value(0) {
        Datum::Int(left) => int_result(left.checked_mul(call.int(1)?)),
        Datum::Float(left) => float_result(call, left * call.float(1)?),
        _ => numeric_result(call.numeric(0)?.multiply(call.numeric(1)?)),
    }
}

fn divide(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match call.value(1) {
        Datum::Float(0.0) => Err(SqlError::division_by_zero()),
        Datum::Float(right) => float_result(call, call.float(0)? / right),
        _ => numeric_result(quotient(call.numeric(0)?, call.numeric(1)?)),
    }
}

fn negate(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match call.value(0) {
        Datum::Int(value) => int_result(value.checked_neg()),
        Datum::Float(value) => Ok(Datum::Float(-value)),
        _ => numeric_result(Ok(call.numeric(0)?.negate())),
    }
}

fn compare(call: &FunctionCall<'_>, holds: fn(&f64, &f64) -> bool) -> SqlResult<Datum> {
    Ok(holds(&call.float(0)?, &call.float(1)?).into())
}
