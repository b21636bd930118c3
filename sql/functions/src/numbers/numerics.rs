//! Arithmetic and mathematical functions on `numeric`.

use sql_types::{Datum, Numeric, SqlResult};

use crate::call::FunctionCall;
use crate::errors::out_of_range;
use crate::signature::{INT4, INT8, NUMERIC, Signatures};

pub(crate) fn declare(table: &mut Signatures) {
    let mut binary = |names: &[&'static str], body| {
        for name in names {
            table.scalar(name, &[NUMERIC, NUMERIC], NUMERIC, body);
        }
    };
    binary(&["+"], |call| combine(call, Numeric::add));
    binary(&["-"], |call| combine(call, Numeric::subtract));
    binary(&["*"], |call| combine(call, Numeric::multiply));
    binary(&["/"], |call| combine(call, Numeric::divide));
    binary(&["%", "mod"], |call| combine(call, Numeric::remainder));
    binary(&["div"], |call| combine(call, Numeric::divide_truncated));

    let mut unary = |names: &[&'static str], body| {
        for name in names {
            table.scalar(name, &[NUMERIC], NUMERIC, body);
        }
    };
    unary(&["+"], |call| Ok(call.value(0).clone()));
    unary(&["-"], |call| apply(call, |number| Ok(number.negate())));
    unary(&["@", "abs"], |call| apply(call, |number| Ok(number.abs())));
    unary(&["ceil", "ceiling"], |call| apply(call, Numeric::ceil));
    unary(&["floor"], |call| apply(call, Numeric::floor));
    unary(&["sign"], |call| {
        apply(call, |number| Ok(if number.is_nan() { Numeric::NAN } else { number.signum().into() }))
    });
    unary(&["trim_scale"], |call| apply(call, |number| Ok(number.trim_scale())));

    for parameters in [&[NUMERIC][..], &[NUMERIC, INT4]] {
        table.scalar("round", parameters, NUMERIC, |call| {
            apply(call, |number| number.round(wanted_scale(call)))
        });
        table.scalar("trunc", parameters, NUMERIC, |call| {
            apply(call, |number| number.truncate(wanted_scale(call)))
        });
    }
    table.scalar("scale", &[NUMERIC], INT4, |call| Ok(scale(call.numeric(0)?)));
    table.scalar("min_scale", &[NUMERIC], INT4, |call| Ok(scale(&call.numeric(0)?.trim_scale())));
    table.scalar("width_bucket", &[NUMERIC, NUMERIC, NUMERIC, INT4], INT4, width_bucket);
}

/// Declares the functions that sum series or approximate roots.
pub(crate) fn declare_powers(table: &mut Signatures) {
    for name in ["^", "power", "pow"] {
        table.scalar(name, &[NUMERIC, NUMERIC], NUMERIC, |call| combine(call, Numeric::power));
    }
    table.scalar("log", &[NUMERIC, NUMERIC], NUMERIC, |call| combine(call, |base, number| number.log(base)));
    table.scalar("sqrt", &[NUMERIC], NUMERIC, |call| apply(call, Numeric::sqrt));
    table.scalar("factorial", &[INT8], NUMERIC, |call| {
        let last = u64::try_from(call.int(0)?)
            .map_err(|_| out_of_range("factorial of a negative number is undefined"))?;
        (2..=last.cast_signed())
            .try_fold(Numeric::ONE, |product, factor| product.multiply(&factor.into()))
            .map(Datum::Numeric)
    });
    table.scalar("exp", &[NUMERIC], NUMERIC, |call| apply(call, Numeric::exp));
    table.scalar("ln", &[NUMERIC], NUMERIC, |call| apply(call, Numeric::ln));
    for name in ["log", "log10"] {
        table.scalar(name, &[NUMERIC], NUMERIC, |call| apply(call, |number| number.log(&10_i64.into())));
    }
}

fn apply(call: &FunctionCall<'_>, function: impl Fn(&Numeric) -> SqlResult<Numeric>) -> SqlResult<Datum> {
    function(call.numeric(0)?).map(Datum::Numeric)
}

fn combine(
    call: &FunctionCall<'_>,
    function: impl Fn(&Numeric, &Numeric) -> SqlResult<Numeric>,
) -> SqlResult<Datum> {
    function(call.numeric(0)?, call.numeric(1)?).map(Datum::Numeric)
}

fn wanted_scale(call: &FunctionCall<'_>) -> i32 {
    call.optional_int(1).unwrap_or(0) as i32
}

fn scale(number: &Numeric) -> Datum {
    number.is_finite().then(|| number.scale()).into()
}

fn width_bucket(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (value, first, last, count) = (call.numeric(0)?, call.numeric(1)?, call.numeric(2)?, call.int(3)?);
    let has_nan = value.is_nan() || first.is_nan() || last.is_nan();
    crate::numbers::floats::check_buckets(
        count,
        has_nan,
        first.is_finite() && last.is_finite(),
        first == last,
    )?;
    let position =
        value.subtract(first)?.multiply(&count.into())?.divide_truncated(&last.subtract(first)?)?;
    let is_before = if first < last { value < first } else { value > first };
    let bucket =
        if is_before { 0 } else { position.to_i64().map_or(count, |position| position.min(count)) + 1 };
    crate::numbers::integers::fit(Some(bucket), call.result)
}
