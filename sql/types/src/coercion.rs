//! The rules that say which types convert to which, without looking at values.

use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, SqlType};

/// The context in which a cast occurs. Each variant also allows the casts of the variants before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CastContext {
    /// In any expression.
    Implicit,
    /// When a value is stored in a column.
    Assignment,
    /// With `CAST` or `::`.
    Explicit,
}

/// Returns the weakest context that allows a conversion.
pub fn cast_context(from: SqlType, to: SqlType) -> Option<CastContext> {
    if from == to || from == SqlType::UNKNOWN {
        return Some(CastContext::Implicit);
    }
    let direct = match (from.element(), to.is_array) {
        (Some(element), true) => cast_context(element, to.base.into()),
        (None, false) => direct_context(from.base, to.base),
        (Some(element), false) if to == SqlType::OIDVECTOR && element.base.is_oid() => {
            Some(CastContext::Explicit)
        }
        (Some(SqlType::INT4 | SqlType::FLOAT4 | SqlType::FLOAT8 | SqlType::NUMERIC), false)
            if to == SqlType::VECTOR =>
        {
            Some(CastContext::Assignment)
        }
        (None, true) if (from, to.base) == (SqlType::VECTOR, BaseType::Float4) => Some(CastContext::Implicit),
        _ => None,
    };
    // Without a direct cast, a value converts through its text.
    direct
        .or((to.category() == b'S').then_some(CastContext::Assignment))
        .or((from.category() == b'S').then_some(CastContext::Explicit))
}

/// Orders the types of numbers, so that each converts implicitly to the later ones.
fn number_rank(base: BaseType) -> Option<usize> {
    use BaseType::*;
    [Int2, Int4, Int8, Numeric, Float4, Float8].iter().position(|number| *number == base)
}

/// Looks a conversion up as in PostgreSQL's `pg_cast`.
fn direct_context(from: BaseType, to: BaseType) -> Option<CastContext> {
    use BaseType::*;
    use CastContext::*;
    if let (Some(from), Some(to)) = (number_rank(from), number_rank(to)) {
        return Some(if from < to { Implicit } else { Assignment });
    }
    Some(match (from, to) {
        (Int2 | Int4 | Int8 | Oid, _) if to.is_oid() => Implicit,
        (_, Oid) if from.is_oid() => Implicit,
        (_, Int4 | Int8) if from.is_oid() => Assignment,
        (Text | Varchar | Bpchar, Text | Varchar | Bpchar | Name)
        | (Name | Char, Text)
        | (Text | Varchar, RegClass)
        | (Date, Timestamp | TimestampTz)
        | (Timestamp, TimestampTz)
        | (RegProc, RegProcedure)
        | (RegProcedure, RegProc)
        | (Record, Composite(_))
        | (Composite(_), Record)
        | (Time, Interval | TimeTz)
        | (Bit, Varbit)
        | (Varbit, Bit)
        | (Cidr, Inet)
        | (Macaddr, Macaddr8)
        | (Macaddr8, Macaddr)
        | (Citext, Text | Varchar) => Implicit,
        (Text | Varchar | Bpchar, Char)
        | (Timestamp | TimestampTz, Date | Time | Timestamp)
        | (Interval | TimeTz, Time)
        | (TimestampTz, TimeTz)
        | (Inet, Cidr)
        | (Json, Jsonb)
        | (Jsonb, Json) => Assignment,
        (Bool | Char | Bit, Int4) | (Int4, Bool | Char | Bit) | (Int8, Bit) | (Bit, Int8) => Explicit,
        (Jsonb, Bool | Int2 | Int4 | Int8 | Numeric | Float4 | Float8) => Explicit,
        _ if to.range_of_multirange() == Some(from.into()) => Explicit,
        _ => return None,
    })
}

/// Returns true if a conversion cannot fail and leaves every datum as it is, except for [its padding](crate::Datum::Padded).
pub fn cast_keeps_value(from: SqlType, to: SqlType) -> bool {
    use BaseType::*;
    match (from.element(), to.is_array) {
        _ if from == to => true,
        (Some(element), true) => cast_keeps_value(element, to.base.into()),
        (None, false) => match (from.base, to.base) {
            (Int2, Int4 | Int8) | (Int4, Int8) | (Float4, Float8) | (Composite(_), Record) => true,
            (Bit, Varbit) | (Varbit, Bit) | (Cidr, Inet) => true,
            (Unknown | Text | Varchar | Bpchar | Name | Char | Json, Text | Varchar) => true,
            (Oid, other) | (other, Oid | Int8) => other.is_oid() || (from.base, to.base) == (Oid, Int8),
            _ => false,
        },
        _ => false,
    }
}

/// Chooses the type of a construct such as `UNION`, `CASE` or `COALESCE` from the types of its branches.
pub fn common_type(types: &[SqlType], construct: &str) -> SqlResult<SqlType> {
    let is_implicit = |from, to| cast_context(from, to) == Some(CastContext::Implicit);
    let mut known = types.iter().copied().filter(|sql_type| *sql_type != SqlType::UNKNOWN);
    let mut chosen = known.clone().next().unwrap_or(SqlType::TEXT);
    for next in known.clone() {
        if next.category() != chosen.category() {
            let message = format!("{construct} types {chosen} and {next} cannot be matched");
            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message));
        }
        if !chosen.is_preferred() && is_implicit(chosen, next) && !is_implicit(next, chosen) {
            chosen = next;
        }
    }
    match known.find(|sql_type| !is_implicit(*sql_type, chosen)) {
        Some(other) => {
            let message = format!("{construct} could not convert type {other} to {chosen}");
            Err(SqlError::new(SqlState::CANNOT_COERCE, message))
        }
        None => Ok(chosen),
    }
}
