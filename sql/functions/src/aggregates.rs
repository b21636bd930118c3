//! Aggregates that count, choose or collect values.
//!
//! The engine keeps one [`Accumulator`] for each group, adds the rows to it, and asks for the result. A window may ask
//! after each row. For example, `avg` keeps a sum and a count, and divides only when it is asked.
//!
//! Read this module first, then [`statistics`] for sums, and [`regression`] for two variables. [`ordered_sets`] has
//! the aggregates that need sorted values.

pub(crate) mod ordered_sets;
pub(crate) mod regression;
pub(crate) mod statistics;

use sql_types::{Datum, SqlArray, SqlError, SqlResult, check_value_size};

use crate::signature::Declared::{Any, AnyArray, AnyEnum, AnyNonArray};
use crate::signature::{
    BOOL, BPCHAR, BYTEA, DATE, FLOAT4, FLOAT8, INT2, INT4, INT8, INTERVAL, NUMERIC, OID, Signatures, TEXT,
    TIME, TIMESTAMP, TIMESTAMPTZ,
};
use crate::{
    call::{Accumulator, FunctionCall},
    signature::{CITEXT, INET, TID, TIMETZ},
};

pub(crate) fn declare(table: &mut Signatures) {
    table.aggregate::<Count>("count", &[], INT8);
    table.aggregate::<Count>("count", &[Any], INT8);
    let numbers = [INT4, INT8, INT2, OID, FLOAT4, FLOAT8, NUMERIC];
    let others = [
        TEXT,
        BPCHAR,
        CITEXT,
        DATE,
        TIME,
        TIMETZ,
        TIMESTAMP,
        TIMESTAMPTZ,
        INTERVAL,
        INET,
        TID,
        AnyArray,
        AnyEnum,
    ];
    for ordered in numbers.into_iter().chain(others) {
        table.aggregate::<Extreme<false>>("min", &[ordered], ordered);
        table.aggregate::<Extreme<true>>("max", &[ordered], ordered);
    }
    table.aggregate::<Extreme<false>>("bool_and", &[BOOL], BOOL);
    table.aggregate::<Extreme<false>>("every", &[BOOL], BOOL);
    table.aggregate::<Extreme<true>>("bool_or", &[BOOL], BOOL);
    for int in [INT2, INT4, INT8] {
        table.aggregate::<Bits<'&'>>("bit_and", &[int], int);
        table.aggregate::<Bits<'|'>>("bit_or", &[int], int);
        table.aggregate::<Bits<'#'>>("bit_xor", &[int], int);
    }
    for string in [TEXT, BYTEA] {
        table.aggregate::<Joined>("string_agg", &[string, string], string).accepts_null();
    }
    for item in [AnyNonArray, AnyArray] {
        table.aggregate::<Elements>("array_agg", &[item], AnyArray).accepts_null();
    }
}

#[derive(Default)]
pub(crate) struct Count(i64);

impl Accumulator for Count {
    fn add(&mut self, _: &FunctionCall<'_>) -> SqlResult<()> {
        self.0 += 1;
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.0.into())
    }
}

/// Keeps the least or the greatest value. Among equal values such as 1.0 and 1.00, the last one stays.
#[derive(Default)]
pub(crate) struct Extreme<const IS_MAX: bool>(Datum);

impl<const IS_MAX: bool> Accumulator for Extreme<IS_MAX> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let value = call.value(0);
        if self.0.is_null() || if IS_MAX { *value >= self.0 } else { *value <= self.0 } {
            self.0 = value.clone();
        }
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.0.clone())
    }

    fn memory_bytes(&self) -> usize {
        self.0.memory_bytes()
    }
}

#[derive(Default)]
pub(crate) struct Bits<const OPERATOR: char>(Option<i64>);

impl<const OPERATOR: char> Accumulator for Bits<OPERATOR> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let value = call.int(0)?;
        self.0 = Some(self.0.map_or(value, |bits| match OPERATOR {
            '&' => bits & value,
            '|' => bits | value,
            _ => bits ^ value,
        }));
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.0.into())
    }
}

/// Joins texts or byte strings. Each row brings the separator that goes before its value, or else a comma is used.
#[derive(Default)]
pub(crate) struct Joined(Option<Vec<u8>>);

impl Accumulator for Joined {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let Some(value) = call.optional_string(0) else { return Ok(()) };
        let separator = if call.values.len() == 1 { Some(&b","[..]) } else { call.optional_string(1) };
        let separator = separator.filter(|_| self.0.is_some()).unwrap_or_default();
        let joined = self.0.get_or_insert_default();
        check_value_size(joined.len() + separator.len() + value.len())?;
        joined.extend_from_slice(separator);
        joined.extend_from_slice(value);
        Ok(())
    }

    fn finish(&mut self, call: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.0.as_ref().map_or(Datum::Null, |joined| call.string_result(joined)))
    }

    fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.0.as_ref().map_or(0, Vec::capacity)
    }
}

#[derive(Default)]
pub(crate) struct Elements {
    pub(crate) values: Vec<Datum>,
    bytes: usize,
}

impl Accumulator for Elements {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        self.bytes += call.value(0).memory_bytes();
        check_value_size(self.bytes)?;
        self.values.push(call.value(0).clone());
        Ok(())
    }

    fn finish(&mut self, call: &FunctionCall<'_>) -> SqlResult<Datum> {
        match call.argument_type(0)? {
            _ if self.values.is_empty() => Ok(Datum::Null),
            item if item.is_array => SqlArray::accumulate(&self.values).map(Datum::Array),
            item if item.element().is_some() => Err(SqlError::unsupported(format!("array_agg of {item}"))),
            _ => Ok(Datum::array(self.values.clone())),
        }
    }

    fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.bytes
    }
}
