//! `generate_series`, which computes each row only when it is read, and the sets that tools read for the catalog.

use std::cmp::Ordering;
use std::iter::successors;

use sql_types::calendar::add_interval;
use sql_types::{Datum, Numeric, SqlResult, SqlType};

use crate::call::{FunctionCall, Rows, single_column};
use crate::errors::invalid_parameter;
use crate::signature::{Declared, INT4, INT8, INTERVAL, NUMERIC, Signatures, TIMESTAMP, TIMESTAMPTZ};

pub(crate) fn declare(table: &mut Signatures) {
    // For the next three functions, the engine computes all rows, and passes their values as an array.
    let relation = Declared::Type(SqlType::REGCLASS);
    table
        .set("pg_partition_ancestors", &[relation], relation, |call| rows_of_array(call, 1))
        .columns(&[("relid", SqlType::REGCLASS)])
        .stable();
    table
        .set("pg_partition_tree", &[relation], Declared::Type(SqlType::RECORD), |call| rows_of_array(call, 4))
        .columns(&[
            ("relid", SqlType::REGCLASS),
            ("parentrelid", SqlType::REGCLASS),
            ("isleaf", SqlType::BOOL),
            ("level", SqlType::INT4),
        ])
        .stable();
    table
        .set(
            "aclexplode",
            &[Declared::Type(SqlType::TEXT.array())],
            Declared::Type(SqlType::RECORD),
            |call| rows_of_array(call, 4),
        )
        .columns(&[
            ("grantor", SqlType::OID),
            ("grantee", SqlType::OID),
            ("privilege_type", SqlType::TEXT),
            ("is_grantable", SqlType::BOOL),
        ])
        .stable();
    table
        .set(
            "pg_options_to_table",
            &[Declared::Type(SqlType::TEXT.array())],
            Declared::Type(SqlType::RECORD),
            options,
        )
        .columns(&[("option_name", SqlType::TEXT), ("option_value", SqlType::TEXT)]);
    for count in 2..=3 {
        table.set("generate_series", &[INT4; 3][..count], INT4, integers);
        table.set("generate_series", &[INT8; 3][..count], INT8, integers);
        table.set("generate_series", &[NUMERIC; 3][..count], NUMERIC, numerics);
    }
    for timestamp in [TIMESTAMP, TIMESTAMPTZ] {
        table
            .set("generate_series", &[timestamp, timestamp, INTERVAL], timestamp, timestamps)
            .stable_if_zoned();
    }
}

/// Steps from `start` to `stop`. A value that its type cannot hold lies beyond `stop`, so it ends the series.
fn series<T: Ord + 'static>(
    (start, stop): (T, T),
    step_sign: Ordering,
    next: impl FnMut(&T) -> Option<T> + 'static,
    to_datum: fn(T) -> Datum,
) -> SqlResult<Rows> {
    if step_sign.is_eq() {
        return Err(invalid_parameter("step size cannot equal zero"));
    }
    let values = successors(Some(start), next).take_while(move |value| value.cmp(&stop) != step_sign);
    Ok(single_column(values.map(to_datum)))
}

fn integers(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let step = call.optional_int(2).unwrap_or(1);
    series((call.int(0)?, call.int(1)?), step.cmp(&0), move |value| value.checked_add(step), Datum::Int)
}

fn numerics(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let (start, stop) = (call.numeric(0)?.clone(), call.numeric(1)?.clone());
    let step = if call.values.len() > 2 { call.numeric(2)?.clone() } else { Numeric::ONE };
    for (name, number) in [("start value", &start), ("stop value", &stop), ("step size", &step)] {
        if !number.is_finite() {
            let kind = if number.is_nan() { "NaN" } else { "infinity" };
            return Err(invalid_parameter(format!("{name} cannot be {kind}")));
        }
    }
    series((start, stop), step.signum().cmp(&0), move |value| value.add(&step).ok(), Datum::Numeric)
}

fn timestamps(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let (step, zone) = (call.interval(2)?, call.zone_of(0).cloned());
    let next = move |value: &i64| add_interval(*value, step, zone.as_ref()).ok();
    series((call.timestamp(0)?, call.timestamp(1)?), step.total_micros().cmp(&0), next, Datum::Timestamp)
}

/// Splits each text of the form `name=value`.
fn options(call: &FunctionCall<'_>) -> SqlResult<Rows> {
    let split = |text: &str| match text.split_once('=') {
        Some((name, value)) => vec![name.into(), value.into()],
        None => vec![text.into(), Datum::Null],
    };
    let texts = call.values[0].as_array().unwrap_or_default().to_vec();
    Ok(Box::new(texts.into_iter().filter_map(move |text| text.as_str().map(split))))
}

fn rows_of_array(call: &FunctionCall<'_>, width: usize) -> SqlResult<Rows> {
    let values = call.values[0].as_array().unwrap_or_default();
    Ok(Box::new(Vec::from_iter(values.chunks(width).map(<[Datum]>::to_vec)).into_iter()))
}
