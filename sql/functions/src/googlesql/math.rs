//! Mathematical functions on numbers.

use sql_types::{Datum, Numeric, SqlResult, SqlType, count_steps};

use super::arithmetic::{float_result, int_result};
use super::decimals::{SCALE, numeric_result};
use crate::call::FunctionCall;
use crate::errors::out_of_range;
use crate::numbers::floats::{apply, sign};
use crate::signature::{BOOL, FLOAT4, FLOAT8, INT8, NUMERIC, Signatures};

/// Rounding to more decimal places than this, before or after the point, has the same result for every number.
const MAX_PLACES: i64 = 350;

type Rounding = fn(&Numeric, i32) -> SqlResult<Numeric>;

pub(super) fn declare(table: &mut Signatures) {
    table.scalar("abs", &[INT8], INT8, |call| int_result(call.int(0)?.checked_abs()));
    table.scalar("sign", &[INT8], INT8, |call| Ok(call.int(0)?.signum().into()));
    for float in [FLOAT8, FLOAT4] {
        table.scalar("abs", &[float], float, |call| apply(call, f64::abs));
        table.scalar("sign", &[float], float, |call| apply(call, |x| if x.is_nan() { x } else { sign(x) }));
        table.scalar("ceil", &[float], float, |call| apply(call, f64::ceil));
        table.scalar("ceiling", &[float], float, |call| apply(call, f64::ceil));
        table.scalar("floor", &[float], float, |call| apply(call, f64::floor));
        table.scalar("round", &[float], float, |call| apply(call, f64::round));
        table.scalar("trunc", &[float], float, |call| apply(call, f64::trunc));
        table.scalar("round", &[float, INT8], float, |call| round_float(call, Numeric::round));
        table.scalar("trunc", &[float, INT8], float, |call| round_float(call, Numeric::truncate));
        table.scalar("ieee_divide", &[float, float], float, |call| {
            Ok(Datum::Float(in_result_type(call, call.float(0)? / call.float(1)?)))
        });
    }
    table.scalar("is_nan", &[FLOAT8], BOOL, |call| Ok(call.float(0)?.is_nan().into()));
    table.scalar("is_inf", &[FLOAT8], BOOL, |call| Ok(call.float(0)?.is_infinite().into()));
    declare_float_functions(table);

    let mut unary = |name, body| {
        table.scalar(name, &[NUMERIC], NUMERIC, body);
    };
    unary("abs", |call| numeric_result(Ok(call.numeric(0)?.abs())));
    unary("sign", |call| Ok(Datum::Numeric(call.numeric(0)?.signum().into())));
    unary("ceil", |call| numeric_result(call.numeric(0)?.ceil()));
    unary("ceiling", |call| numeric_result(call.numeric(0)?.ceil()));
    unary("floor", |call| numeric_result(call.numeric(0)?.floor()));
    for parameters in [&[NUMERIC][..], &[NUMERIC, INT8]] {
        table.scalar("round", parameters, NUMERIC, |call| {
            numeric_result(call.numeric(0)?.round(places(call)))
        });
        table.scalar("trunc", parameters, NUMERIC, |call| {
            numeric_result(call.numeric(0)?.truncate(places(call)))
        });
    }
}

fn declare_float_functions(table: &mut Signatures) {
    let mut unary = |name, body| {
        table.scalar(name, &[FLOAT8], FLOAT8, body);
    };
    unary("sqrt", |call| match call.float(0)? {
        x if x < 0.0 => Err(out_of_range("Argument to SQRT cannot be negative")),
        x => Ok(Datum::Float(x.sqrt())),
    });
    unary("exp", |call| checked(call, f64::exp));
    unary("ln", |call| checked(call, f64::ln));
    unary("log", |call| checked(call, f64::ln));
    unary("log10", |call| checked(call, f64::log10));
    unary("sin", |call| checked(call, f64::sin));
    unary("cos", |call| checked(call, f64::cos));
    unary("tan", |call| checked(call, f64::tan));
    unary("asin", |call| checked(call, f64::asin));
    unary("acos", |call| checked(call, f64::acos));
    unary("atan", |call| checked(call, f64::atan));
    unary("sinh", |call| checked(call, f64::sinh));
    unary("cosh", |call| checked(call, f64::cosh));
    unary("tanh", |call| checked(call, f64::tanh));
    unary("asinh", |call| checked(call, f64::asinh));
    unary("acosh", |call| checked(call, f64::acosh));
    unary("atanh", |call| checked(call, f64::atanh));
    let both = &[FLOAT8, FLOAT8];
    table.scalar("atan2", both, FLOAT8, |call| Ok(Datum::Float(call.float(0)?.atan2(call.float(1)?))));
    table.scalar("log", both, FLOAT8, |call| {
        let (x, base) = (call.float(0)?, call.float(1)?);
        float_result(call, if base == 0.0 { f64::NAN } else { x.ln() / base.ln() })
    });
    for name in ["pow", "power"] {
        table.scalar(name, both, FLOAT8, |call| float_result(call, call.float(0)?.powf(call.float(1)?)));
    }
}

/// Declares the functions on `NUMERIC` that sum series or approximate roots.
pub(super) fn declare_numeric_powers(table: &mut Signatures) {
    let mut unary = |name, body| {
        table.scalar(name, &[NUMERIC], NUMERIC, body);
    };
    unary("sqrt", |call| numeric_result(precise(call)?.sqrt()));
    unary("exp", |call| numeric_result(precise(call)?.exp()));
    unary("ln", |call| numeric_result(precise(call)?.ln()));
    unary("log", |call| numeric_result(precise(call)?.ln()));
    unary("log10", |call| numeric_result(precise(call)?.log(&10_i64.into())));
    let both = &[NUMERIC, NUMERIC];
    table.scalar("log", both, NUMERIC, |call| numeric_result(precise(call)?.log(call.numeric(1)?)));
    for name in ["pow", "power"] {
        table.scalar(name, both, NUMERIC, |call| numeric_result(precise(call)?.power(call.numeric(1)?)));
    }
}

/// Returns the first argument with more decimal places. The result of a series has at least as many.
fn precise(call: &FunctionCall<'_>) -> SqlResult<Numeric> {
    call.numeric(0)?.round(3 * SCALE)
}

fn checked(call: &FunctionCall<'_>, function: fn(f64) -> f64) -> SqlResult<Datum> {
    float_result(call, function(call.float(0)?))
}

fn places(call: &FunctionCall<'_>) -> i32 {
    call.optional_int(1).unwrap_or(0).clamp(-MAX_PLACES, MAX_PLACES) as i32
}

fn in_result_type(call: &FunctionCall<'_>, value: f64) -> f64 {
    if call.result == SqlType::FLOAT4 { (value as f32).into() } else { value }
}

/// Rounds the exact value of a floating-point number, so 2.675, which is stored as a little less, becomes 2.67.
fn round_float(call: &FunctionCall<'_>, rounding: Rounding) -> SqlResult<Datum> {
    let (value, places) = (call.float(0)?, places(call));
    if !value.is_finite() {
        return Ok(Datum::Float(value));
    }
    let digits = places.max(0) as usize + 40;
    count_steps(digits)?;
    let rounded = rounding(&Numeric::parse(&format!("{value:.digits$}"))?, places)?;
    float_result(call, in_result_type(call, rounded.to_f64().copysign(value)))
}
