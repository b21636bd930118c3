//! Chooses the type in which two values are compared.

use sql_types::{BaseType, SqlResult, SqlType};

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

/// Replaces a type that has no comparisons of its own in PostgreSQL.
fn type_with_operators(given: SqlType) -> SqlType {
    match given {
        SqlType::UNKNOWN | SqlType::VARCHAR => SqlType::TEXT,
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
        (Text | Varchar | Bpchar | Name, Text | Varchar | Bpchar | Name | Char) => SqlType::TEXT,
        (Timestamp, Date) => SqlType::TIMESTAMP,
        (TimestampTz, Date | Timestamp) => SqlType::TIMESTAMPTZ,
        (Interval, Time) => SqlType::INTERVAL,
        _ if first.is_oid() && (second.is_oid() || matches!(second, Int2 | Int4 | Int8)) => SqlType::OID,
        _ => return None,
    })
}
