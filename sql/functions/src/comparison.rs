//! Chooses the type in which two values are compared, and converts dates to it.

use sql_types::calendar::{TIMESTAMP_INFINITY, TIMESTAMP_NEGATIVE_INFINITY};
use sql_types::{BaseType, Datum, SqlResult, SqlState, SqlType, cast};

use crate::call::{FunctionBody, FunctionCall, ResolvedFunction};
use crate::resolve::undefined_operator;

/// Returns the type to which the engine casts both sides of `=`, `<>`, `<`, `<=`, `>` or `>=`.
pub fn comparison_type(symbol: &str, left: SqlType, right: SqlType) -> SqlResult<SqlType> {
    let found = match (left, right) {
        (SqlType::UNKNOWN, known) | (known, SqlType::UNKNOWN) => Some(type_with_operators(known)),
        _ if left == right => Some(type_with_operators(left)),
        _ if left.is_array || right.is_array => None,
        _ => mixed_type(left.base, right.base).or_else(|| mixed_type(right.base, left.base)),
    };
    found.filter(|found| found.is_comparable()).ok_or_else(|| undefined_operator(symbol, Some(left), right))
}

/// Returns a function that replaces the cast of one side of a comparison, if that cast can overflow.
pub fn comparison_cast(from: SqlType, to: SqlType) -> Option<ResolvedFunction> {
    let can_overflow = matches!(
        (from, to),
        (SqlType::DATE, SqlType::TIMESTAMP) | (SqlType::DATE | SqlType::TIMESTAMP, SqlType::TIMESTAMPTZ)
    );
    can_overflow.then(|| ResolvedFunction {
        name: to.name(),
        arguments: vec![from],
        result: to,
        is_strict: true,
        is_volatile: false,
        is_immutable: to == SqlType::TIMESTAMP,
        is_cheap: true,
        spreads_last: false,
        collation: Default::default(),
        columns: Vec::new(),
        body: FunctionBody::Scalar(to_comparable_timestamp),
    })
}

/// Places a value that no timestamp can hold between the finite timestamps and an infinity.
fn to_comparable_timestamp(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    match cast(call.value(0).clone(), call.argument_type(0)?, call.result, call.environment) {
        Err(error) if error.code == SqlState::DATETIME_FIELD_OVERFLOW => {
            let is_early = matches!(call.value(0), Datum::Date(..0) | Datum::Timestamp(..0));
            Ok(Datum::Timestamp(if is_early {
                TIMESTAMP_NEGATIVE_INFINITY + 1
            } else {
                TIMESTAMP_INFINITY - 1
            }))
        }
        result => result,
    }
}

/// Replaces a type that has no comparisons of its own in PostgreSQL.
fn type_with_operators(given: SqlType) -> SqlType {
    match given {
        SqlType::UNKNOWN | SqlType::VARCHAR => SqlType::TEXT,
        SqlType::CIDR => SqlType::INET,
        _ if !given.is_array && given.base.is_oid() => SqlType::OID,
        _ => given,
    }
}

/// Returns the type in which two different types are compared. The caller must try both orders.
fn mixed_type(first: BaseType, second: BaseType) -> Option<SqlType> {
    use BaseType::*;
    Some(match (first, second) {
        (Int4, Int2) => SqlType::INT4,
        (Int8, Int2 | Int4) => SqlType::INT8,
        (Numeric, Int2 | Int4 | Int8) => SqlType::NUMERIC,
        (Float4 | Float8, Int2 | Int4 | Int8 | Numeric | Float4) => SqlType::FLOAT8,
        (Bpchar, Varchar) | (Varchar, Bpchar) => SqlType::BPCHAR,
        (Text | Varchar | Bpchar | Name, Text | Varchar | Bpchar | Name | Char | Citext) => SqlType::TEXT,
        (Varbit, Bit) => SqlType::VARBIT,
        (Inet, Cidr) => SqlType::INET,
        (TimeTz, Time) => SqlType::TIMETZ,
        (Timestamp, Date) => SqlType::TIMESTAMP,
        (TimestampTz, Date | Timestamp) => SqlType::TIMESTAMPTZ,
        (Interval, Time) => SqlType::INTERVAL,
        (Composite(_), Record) => first.into(),
        _ if first.is_oid() && (second.is_oid() || matches!(second, Int2 | Int4 | Int8)) => SqlType::OID,
        _ => return None,
    })
}
