//! Converts values from one type to another.

use std::sync::Arc;

use crate::coercion::{CastContext, cast_context, cast_keeps_value};
use crate::datum::Datum;
use crate::datum::padding::drop_padding;
use crate::datum::record::{RecordField, SqlRecord};
use crate::environment::Environment;
use crate::error::{SqlError, SqlResult};
use crate::float_text::parse_float;
use crate::json::Jsonb;
use crate::modifier::{apply_modifier, string_value};
use crate::numeric::Numeric;
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, SqlType};
use crate::supervision::check_value_size;
use crate::text::{byte_to_char, char_to_byte, parse_text, to_text};
use crate::{
    Inet, SqlRange, ZonedTime, bits,
    calendar::{
        Interval, add_to_time, date_to_timestamp, is_finite_timestamp, split_timestamp, timestamp_to_date,
    },
    mac_address, vector,
};

/// Converts a value as an explicit cast does, without applying a modifier. NULL stays NULL.
pub fn cast(datum: Datum, from: SqlType, to: SqlType, environment: &dyn Environment) -> SqlResult<Datum> {
    let loses_padding = from.base == BaseType::Bpchar && to != from;
    let datum = if loses_padding { drop_padding(datum)? } else { datum };
    if datum.is_null() || cast_keeps_value(from, to) {
        return Ok(datum);
    }
    let impossible = || SqlError::new(SqlState::CANNOT_COERCE, format!("cannot cast type {from} to {to}"));
    cast_context(from, to).ok_or_else(impossible)?;
    if let (Some(element), true) = (from.element(), to.is_array) {
        return datum.map_elements(|datum| cast(datum, element, to.base.into(), environment));
    }
    match (datum, to.base) {
        (Datum::Text(text), BaseType::Int4) if from == SqlType::CHAR => {
            Ok(Datum::Int(char_to_byte(&text).cast_signed().into()))
        }
        (Datum::Text(digits), base @ (BaseType::Int4 | BaseType::Int8)) if from == SqlType::BIT => {
            let integer = bits::to_integer(digits.as_bytes());
            match (base, digits.len()) {
                (BaseType::Int4, ..=32) => Ok((integer as i32).into()),
                (BaseType::Int8, ..=64) => Ok(integer.into()),
                _ => Err(out_of_range(base)),
            }
        }
        (Datum::Text(text) | Datum::Caseless(text), _) => parse_text(to, &text, environment),
        (Datum::Bytes(bytes), BaseType::Macaddr8) => Ok(mac_address::widen(&bytes).into()),
        (Datum::Bytes(bytes), BaseType::Macaddr) => mac_address::narrow(&bytes),
        (Datum::Bytes(bytes), BaseType::Float4) if from == SqlType::VECTOR => Ok(Datum::array(
            vector::elements(&bytes).into_iter().map(|element| Datum::Float(element.into())).collect(),
        )),
        (array, BaseType::Vector) => vector::from_array(&array, |element| {
            cast(element, from.base.into(), SqlType::FLOAT4, environment)
        }),
        (datum, BaseType::Cidr) => {
            Ok(Inet::from_datum(&datum).map(|inet| inet.to_network().to_datum()).into())
        }
        (datum @ Datum::Bytes(_), BaseType::Time) => {
            Ok(ZonedTime::from_datum(&datum).map(|time| Datum::Time(time.micros)).into())
        }
        (Datum::Time(micros), BaseType::TimeTz) => {
            let offset_seconds = environment.time_zone().offset_seconds(environment.transaction_time());
            Ok(ZonedTime { micros, offset_seconds }.to_datum())
        }
        (Datum::Timestamp(utc) | Datum::PreciseTimestamp(utc, _), BaseType::TimeTz)
            if is_finite_timestamp(utc) =>
        {
            ZonedTime::at(utc, environment.time_zone()).map(ZonedTime::to_datum)
        }
        (_, BaseType::TimeTz) => Ok(Datum::Null),
        (Datum::Record(row), BaseType::Composite(oid)) => {
            let fields = environment.row_fields(oid)?;
            if fields.len() != row.values().len() {
                return Err(impossible().with_detail(format!(
                    "The row has {} fields instead of {}.",
                    row.values().len(),
                    fields.len()
                )));
            }
            assign_fields(&row, fields, environment)
        }
        (Datum::Range(range), base) if base.range_of_multirange().is_some() => {
            SqlRange::multirange(vec![SqlRange::clone(&range)])
        }
        (Datum::Bool(value), BaseType::Int4) => Ok(Datum::Int(value.into())),
        (Datum::Bool(value), BaseType::Text | BaseType::Varchar | BaseType::Bpchar | BaseType::Citext) => {
            Ok(string_value(to.base, &value.to_string()))
        }
        (datum, BaseType::Text | BaseType::Varchar | BaseType::Bpchar | BaseType::Citext)
            if from == SqlType::INET =>
        {
            Ok(Inet::from_datum(&datum).map(|inet| string_value(to.base, &inet.with_prefix())).into())
        }
        (Datum::Array(oids), BaseType::OidVector)
            if oids.dimensions().len() < 2 && !oids.contains(&Datum::Null) =>
        {
            Ok(Datum::vector(oids.to_vec()))
        }
        (datum, base) if base.is_string() || base == BaseType::Json => {
            let text = to_text(&datum, from, environment);
            check_value_size(text.len()).map(|()| string_value(base, &text))
        }
        (Datum::Int(integer), base) => cast_integer(integer, from.base, base),
        (Datum::Float(float), base) => cast_float(float, from.base, base),
        (Datum::Numeric(number), base) => cast_numeric(&number, base),
        (Datum::Date(date), base) => cast_timestamp(date_to_timestamp(date)?, base, environment),
        (Datum::Timestamp(utc) | Datum::PreciseTimestamp(utc, _), base) if from == SqlType::TIMESTAMPTZ => {
            cast_timestamp(environment.time_zone().to_local(utc)?, base, environment)
        }
        (Datum::Timestamp(local) | Datum::PreciseTimestamp(local, _), base) => {
            cast_timestamp(local, base, environment)
        }
        (Datum::Time(micros), _) => Ok(Datum::Interval(Interval { micros, ..Interval::default() })),
        (Datum::Interval(interval), _) => Ok(Datum::Time(add_to_time(0, interval.micros))),
        (Datum::Jsonb(tree), base) => cast_jsonb(&tree, base),
        _ => Err(impossible()),
    }
}

/// Converts a value as an assignment of PL/pgSQL does: through its text, unless a column would accept it.
pub fn assign(
    datum: Datum,
    from: SqlType,
    (to, modifier): (SqlType, i32),
    environment: &dyn Environment,
) -> SqlResult<Datum> {
    let converted = match cast_context(from, to) {
        _ if datum.is_null() => return Ok(datum),
        Some(CastContext::Implicit | CastContext::Assignment) => cast(datum, from, to, environment)?,
        _ => parse_text(to, &to_text(&datum, from, environment), environment)?,
    };
    if modifier < 0 { Ok(converted) } else { apply_modifier(converted, to, modifier, false) }
}

/// [Assigns](assign) the values of a row to other fields. Those without a value become NULL.
pub fn assign_fields(
    row: &SqlRecord,
    fields: Arc<[RecordField]>,
    environment: &dyn Environment,
) -> SqlResult<Datum> {
    let mut given = row.fields().iter().zip(row.values());
    let convert = |to: &RecordField| match given.next() {
        Some((from, value)) => assign(value.clone(), from.sql_type, (to.sql_type, to.modifier), environment),
        None => Ok(Datum::Null),
    };
    let values = fields.iter().map(convert).collect::<SqlResult<_>>()?;
    SqlRecord::new(fields, values).map(Datum::from)
}

/// Completes a value of a user's type that was read without the schema: as text, or by [`parse_binary`](crate::parse_binary).
pub fn resolve_user_type(datum: Datum, sql_type: SqlType, environment: &dyn Environment) -> SqlResult<Datum> {
    match datum {
        _ if !sql_type.base.is_user_defined() => Ok(datum),
        Datum::Text(text) => parse_text(sql_type.base.into(), &text, environment),
        Datum::Record(row) => {
            let resolve = |(field, value): (&RecordField, &Datum)| {
                resolve_user_type(value.clone(), field.sql_type, environment)
            };
            let values = row.fields().iter().zip(row.values()).map(resolve).collect::<SqlResult<_>>()?;
            cast(
                SqlRecord::new(row.fields().clone(), values)?.into(),
                SqlType::RECORD,
                sql_type.base.into(),
                environment,
            )
        }
        other => other.map_elements(|element| resolve_user_type(element, sql_type, environment)),
    }
}

fn out_of_range(base: BaseType) -> SqlError {
    let name = if base.is_oid() { "OID".into() } else { SqlType::from(base).to_string() };
    SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, format!("{name} out of range"))
}

/// Fails unless there is an integer, and it fits into the type.
fn fit_integer(integer: Option<i64>, base: BaseType) -> SqlResult<Datum> {
    let fits = |integer: &i64| match base {
        BaseType::Int2 => i16::try_from(*integer).is_ok(),
        BaseType::Int4 => i32::try_from(*integer).is_ok(),
        BaseType::Int8 => true,
        _ => u32::try_from(*integer).is_ok(),
    };
    integer.filter(fits).map(Datum::Int).ok_or_else(|| out_of_range(base))
}

fn cast_integer(integer: i64, from: BaseType, to: BaseType) -> SqlResult<Datum> {
    Ok(match to {
        BaseType::Bool => Datum::Bool(integer != 0),
        BaseType::Bit => String::from_iter(bits::lowest_bits(integer, 1)).into(),
        BaseType::Char => byte_to_char(i8::try_from(integer).map_err(|_| out_of_range(to))?.cast_unsigned()),
        BaseType::Float4 => Datum::Float((integer as f32).into()),
        BaseType::Float8 => Datum::Float(integer as f64),
        BaseType::Numeric => Datum::Numeric(integer.into()),
        // Between `integer` and an OID, the 32 bits stay the same.
        BaseType::Int4 if from.is_oid() => (integer as i32).into(),
        _ if to.is_oid() && from != BaseType::Int8 => (integer as u32).into(),
        _ => fit_integer(Some(integer), to)?,
    })
}

fn cast_float(float: f64, from: BaseType, to: BaseType) -> SqlResult<Datum> {
    match to {
        BaseType::Float4 => {
            let narrow = float as f32;
            let problem = match narrow {
                _ if narrow.is_infinite() && float.is_finite() => "overflow",
                0.0 if float != 0.0 => "underflow",
                _ => return Ok(Datum::Float(narrow.into())),
            };
            Err(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, format!("value out of range: {problem}")))
        }
        BaseType::Numeric => {
            let digits = if from == BaseType::Float4 { f32::DIGITS } else { f64::DIGITS };
            Ok(Datum::Numeric(Numeric::from_float(float, digits as usize)))
        }
        _ => fit_integer(i64::try_from(float.round_ties_even() as i128).ok().filter(|_| !float.is_nan()), to),
    }
}

fn cast_numeric(number: &Numeric, to: BaseType) -> SqlResult<Datum> {
    match to {
        BaseType::Numeric => Ok(Datum::Numeric(number.clone())),
        BaseType::Float8 if number.small_coefficient().is_some() && number.scale() < 300 => {
            Ok(Datum::Float(number.to_f64()))
        }
        BaseType::Float4 | BaseType::Float8 => parse_float(to, &number.to_string()).map(Datum::Float),
        _ if number.is_finite() => fit_integer(number.to_i64(), to),
        _ => {
            let value = if number.is_nan() { "NaN" } else { "infinity" };
            let message = format!("cannot convert {value} to {}", SqlType::from(to));
            Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message))
        }
    }
}

/// Converts a local timestamp. A `timestamptz` result takes it to be in the session's zone.
fn cast_timestamp(local: i64, to: BaseType, environment: &dyn Environment) -> SqlResult<Datum> {
    Ok(match to {
        BaseType::Date => Datum::Date(timestamp_to_date(local)),
        BaseType::Time if is_finite_timestamp(local) => Datum::Time(split_timestamp(local).1),
        BaseType::Time => Datum::Null,
        BaseType::TimestampTz => Datum::Timestamp(environment.time_zone().to_utc(local)?),
        _ => Datum::Timestamp(local),
    })
}

fn cast_jsonb(tree: &Jsonb, to: BaseType) -> SqlResult<Datum> {
    let kind = match (tree, to == BaseType::Bool) {
        (Jsonb::Bool(value), true) => return Ok(Datum::Bool(*value)),
        (Jsonb::Number(number), false) => return cast_numeric(number, to),
        (Jsonb::Number(_), true) => "numeric",
        _ => tree.type_name(),
    };
    let message = format!("cannot cast jsonb {kind} to type {}", SqlType::from(to));
    Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message))
}
