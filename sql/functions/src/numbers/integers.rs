//! Arithmetic and bit operations on `smallint`, `integer` and `bigint`.

use sql_types::{BaseType, Datum, SqlError, SqlResult, SqlType};

use crate::call::FunctionCall;
use crate::errors::out_of_range;
use crate::signature::{INT2, INT4, INT8, Signatures, TEXT};

pub(crate) fn declare(table: &mut Signatures) {
    for int in [INT4, INT8, INT2] {
        let both = &[int, int];
        table.scalar("+", both, int, |call| fit(call.int(0)?.checked_add(call.int(1)?), call.result));
        table.scalar("-", both, int, |call| fit(call.int(0)?.checked_sub(call.int(1)?), call.result));
        table.scalar("*", both, int, |call| fit(call.int(0)?.checked_mul(call.int(1)?), call.result));
        table.scalar("/", both, int, |call| fit(call.int(0)?.checked_div(divisor(call)?), call.result));
        for name in ["%", "mod"] {
            table.scalar(name, both, int, |call| Ok(call.int(0)?.wrapping_rem(divisor(call)?).into()));
        }
        table.scalar("+", &[int], int, |call| Ok(call.value(0).clone()));
        table.scalar("-", &[int], int, |call| fit(call.int(0)?.checked_neg(), call.result));
        for name in ["@", "abs"] {
            table.scalar(name, &[int], int, |call| fit(call.int(0)?.checked_abs(), call.result));
        }
        table.scalar("&", both, int, |call| Ok((call.int(0)? & call.int(1)?).into()));
        table.scalar("|", both, int, |call| Ok((call.int(0)? | call.int(1)?).into()));
        table.scalar("#", both, int, |call| Ok((call.int(0)? ^ call.int(1)?).into()));
        table.scalar("~", &[int], int, |call| Ok((!call.int(0)?).into()));
        table.scalar("<<", &[int, INT4], int, |call| {
            Ok(wrap(call.int(0)? << shift(call)?, call.result).into())
        });
        table.scalar(">>", &[int, INT4], int, |call| Ok((call.int(0)? >> shift(call)?).into()));
    }
    for int in [INT4, INT8] {
        table.scalar("gcd", &[int, int], int, |call| {
            fit(i64::try_from(greatest_common_divisor(call.int(0)?, call.int(1)?)).ok(), call.result)
        });
        table.scalar("lcm", &[int, int], int, least_common_multiple);
    }
    table.scalar("to_hex", &[INT4], TEXT, |call| Ok(format!("{:x}", call.int(0)? as i32).into()));
    table.scalar("to_hex", &[INT8], TEXT, |call| Ok(format!("{:x}", call.int(0)?).into()));
}

/// Returns a result if the integer type can hold it. `None` stands for a result beyond 64 bits.
pub(crate) fn fit(value: Option<i64>, result: SqlType) -> SqlResult<Datum> {
    match value {
        Some(value) if wrap(value, result) == value => Ok(Datum::Int(value)),
        _ => Err(out_of_range(format!("{result} out of range"))),
    }
}

fn wrap(value: i64, result: SqlType) -> i64 {
    match result.base {
        BaseType::Int2 => i64::from(value as i16),
        BaseType::Int4 => i64::from(value as i32),
        _ => value,
    }
}

pub(crate) fn divisor(call: &FunctionCall<'_>) -> SqlResult<i64> {
    Some(call.int(1)?).filter(|&divisor| divisor != 0).ok_or_else(SqlError::division_by_zero)
}

/// Takes the distance of a shift modulo the width of a register, as PostgreSQL does on common processors.
fn shift(call: &FunctionCall<'_>) -> SqlResult<i64> {
    Ok(call.int(1)? & if call.result == SqlType::INT8 { 63 } else { 31 })
}

fn greatest_common_divisor(first: i64, second: i64) -> u64 {
    let (mut first, mut second) = (first.unsigned_abs(), second.unsigned_abs());
    while second != 0 {
        (first, second) = (second, first % second);
    }
    first
}

fn least_common_multiple(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (first, second) = (call.int(0)?, call.int(1)?);
    let factor = first.unsigned_abs().checked_div(greatest_common_divisor(first, second)).unwrap_or(0);
    fit(factor.checked_mul(second.unsigned_abs()).and_then(|product| product.try_into().ok()), call.result)
}
