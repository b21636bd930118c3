//! Arithmetic and mathematical functions on `real` and `double precision`.

use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType};

use crate::call::FunctionCall;
use crate::errors::out_of_range;
use crate::numbers::integers::fit;
use crate::signature::{FLOAT4, FLOAT8, INT4, Signatures};

pub(crate) fn declare(table: &mut Signatures) {
    // Because of the mixed pairs, `real` with an integer gives `double precision`.
    for (left, right) in [(FLOAT8, FLOAT8), (FLOAT4, FLOAT4), (FLOAT4, FLOAT8), (FLOAT8, FLOAT4)] {
        let result = if left == right { left } else { FLOAT8 };
        let both = &[left, right];
        table.scalar("+", both, result, |call| {
            add(call.float(0)?, call.float(1)?, call.result).map(Datum::Float)
        });
        table.scalar("-", both, result, |call| {
            add(call.float(0)?, -call.float(1)?, call.result).map(Datum::Float)
        });
        table.scalar("*", both, result, multiply);
        table.scalar("/", both, result, divide);
    }
    for float in [FLOAT8, FLOAT4] {
        table.scalar("+", &[float], float, |call| Ok(call.value(0).clone()));
        table.scalar("-", &[float], float, |call| apply(call, |x| -x));
        for name in ["@", "abs"] {
            table.scalar(name, &[float], float, |call| apply(call, f64::abs));
        }
    }
    for name in ["^", "power", "pow"] {
        table.scalar(name, &[FLOAT8, FLOAT8], FLOAT8, power);
    }
    let mut unary = |name, body| {
        table.scalar(name, &[FLOAT8], FLOAT8, body);
    };
    unary("ceil", |call| apply(call, f64::ceil));
    unary("ceiling", |call| apply(call, f64::ceil));
    unary("floor", |call| apply(call, f64::floor));
    unary("round", |call| apply(call, f64::round_ties_even));
    unary("trunc", |call| apply(call, f64::trunc));
    unary("sign", |call| apply(call, sign));
    unary("sqrt", square_root);
    unary("|/", square_root);
    unary("cbrt", |call| apply(call, f64::cbrt));
    unary("||/", |call| apply(call, f64::cbrt));
    unary("exp", |call| {
        let x = call.float(0)?;
        check(x.exp(), call.result, x.is_infinite(), x.is_infinite()).map(Datum::Float)
    });
    unary("ln", |call| logarithm(call, f64::ln));
    unary("log", |call| logarithm(call, f64::log10));
    unary("log10", |call| logarithm(call, f64::log10));
    unary("degrees", |call| {
        let x = call.float(0)?;
        check(x / 1f64.to_radians(), call.result, x.is_infinite(), true).map(Datum::Float)
    });
    unary("radians", |call| {
        let x = call.float(0)?;
        check(x.to_radians(), call.result, true, x == 0.0).map(Datum::Float)
    });
    unary("sin", |call| apply_in_domain(call, f64::sin));
    unary("cos", |call| apply_in_domain(call, f64::cos));
    unary("tan", |call| apply_in_domain(call, f64::tan));
    unary("cot", |call| apply_in_domain(call, |x| 1.0 / x.tan()));
    unary("asin", |call| apply_in_domain(call, f64::asin));
    unary("acos", |call| apply_in_domain(call, f64::acos));
    unary("atan", |call| apply(call, f64::atan));
    unary("sinh", |call| apply(call, f64::sinh));
    unary("cosh", |call| apply(call, f64::cosh));
    unary("tanh", |call| apply(call, f64::tanh));
    unary("asinh", |call| apply(call, f64::asinh));
    unary("acosh", |call| apply_in_domain(call, f64::acosh));
    unary("atanh", |call| apply_in_domain(call, f64::atanh));
    table.scalar("atan2", &[FLOAT8, FLOAT8], FLOAT8, |call| {
        Ok(Datum::Float(call.float(0)?.atan2(call.float(1)?)))
    });
    table.scalar("pi", &[], FLOAT8, |_| Ok(Datum::Float(std::f64::consts::PI)));
    table.scalar("width_bucket", &[FLOAT8, FLOAT8, FLOAT8, INT4], INT4, width_bucket);
}

/// Rounds a result to its type, and fails on overflow to infinity or underflow to zero.
pub(crate) fn check(value: f64, result: SqlType, may_be_infinite: bool, may_be_zero: bool) -> SqlResult<f64> {
    let value = if result == SqlType::FLOAT4 { f64::from(value as f32) } else { value };
    if value.is_infinite() && !may_be_infinite {
        return Err(out_of_range("value out of range: overflow"));
    }
    if value == 0.0 && !may_be_zero {
        return Err(out_of_range("value out of range: underflow"));
    }
    Ok(value)
}

pub(crate) fn add(left: f64, right: f64, result: SqlType) -> SqlResult<f64> {
    check(left + right, result, left.is_infinite() || right.is_infinite(), true)
}

fn multiply(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (left, right) = (call.float(0)?, call.float(1)?);
    check(left * right, call.result, left.is_infinite() || right.is_infinite(), left == 0.0 || right == 0.0)
        .map(Datum::Float)
}

fn divide(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (left, right) = (call.float(0)?, call.float(1)?);
    if right == 0.0 && !left.is_nan() {
        return Err(SqlError::division_by_zero());
    }
    check(left / right, call.result, left.is_infinite(), left == 0.0 || right.is_infinite()).map(Datum::Float)
}

pub(crate) fn apply(call: &FunctionCall<'_>, function: fn(f64) -> f64) -> SqlResult<Datum> {
    Ok(Datum::Float(function(call.float(0)?)))
}

pub(crate) fn sign(x: f64) -> f64 {
    f64::from(i8::from(x > 0.0) - i8::from(x < 0.0))
}

fn apply_in_domain(call: &FunctionCall<'_>, function: fn(f64) -> f64) -> SqlResult<Datum> {
    let x = call.float(0)?;
    let value = function(x);
    if value.is_nan() && !x.is_nan() {
        return Err(out_of_range("input is out of range"));
    }
    Ok(Datum::Float(value))
}

fn invalid_power(message: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION, message)
}

fn power(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (base, exponent) = (call.float(0)?, call.float(1)?);
    if base == 0.0 && exponent < 0.0 {
        return Err(invalid_power("zero raised to a negative power is undefined"));
    }
    if base < 0.0 && !exponent.is_nan() && exponent.floor() != exponent {
        return Err(invalid_power("a negative number raised to a non-integer power yields a complex result"));
    }
    let has_infinity = base.is_infinite() || exponent.is_infinite();
    check(base.powf(exponent), call.result, has_infinity, has_infinity || base == 0.0).map(Datum::Float)
}

fn square_root(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    if call.float(0)? < 0.0 {
        return Err(invalid_power("cannot take square root of a negative number"));
    }
    apply(call, f64::sqrt)
}

fn logarithm(call: &FunctionCall<'_>, function: fn(f64) -> f64) -> SqlResult<Datum> {
    let x = call.float(0)?;
    if x <= 0.0 {
        let message =
            format!("cannot take logarithm of {}", if x == 0.0 { "zero" } else { "a negative number" });
        return Err(SqlError::new(SqlState::INVALID_ARGUMENT_FOR_LOGARITHM, message));
    }
    apply(call, function)
}

fn width_bucket(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (value, first, last, count) = (call.float(0)?, call.float(1)?, call.float(2)?, call.int(3)?);
    let has_nan = value.is_nan() || first.is_nan() || last.is_nan();
    check_buckets(count, has_nan, first.is_finite() && last.is_finite(), first == last)?;
    let (value, first, last) = if first < last { (value, first, last) } else { (-value, -first, -last) };
    let bucket = match value {
        _ if value < first => 0,
        _ if value >= last => count + 1,
        _ => (count as f64 * (value - first) / (last - first) + 1.0) as i64,
    };
    fit(Some(bucket), call.result)
}

/// Checks the arguments of `width_bucket`.
pub(crate) fn check_buckets(count: i64, has_nan: bool, is_bounded: bool, is_empty: bool) -> SqlResult<()> {
    let problem = match count {
        ..=0 => "count must be greater than zero",
        _ if has_nan => "operand, lower bound, and upper bound cannot be NaN",
        _ if !is_bounded => "lower and upper bounds must be finite",
        _ if is_empty => "lower bound cannot equal upper bound",
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::INVALID_ARGUMENT_FOR_WIDTH_BUCKET_FUNCTION, problem))
}
