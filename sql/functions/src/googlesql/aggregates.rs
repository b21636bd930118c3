//! Implements the aggregates of GoogleSQL. They skip NULL, except for `ARRAY_AGG`.

use sql_types::{Datum, Numeric, SqlResult};

use super::arithmetic::int_result;
use super::decimals::{numeric_result, quotient};
use crate::aggregates::statistics::{FloatSpread, Total};
use crate::aggregates::{Bits, Count, Elements, Extreme, Joined};
use crate::call::{Accumulator, FunctionCall};
use crate::errors::out_of_range;
use crate::signature::Declared::{self, Any, AnyArray, AnyElement, AnyNonArray};
use crate::signature::{
    BOOL, BYTEA, DATE, FLOAT4, FLOAT8, INT8, NUMERIC, Signatures, TEXT, TIMESTAMPTZ, UUID,
};

/// Lists the types whose values have an order.
pub(super) const ORDERED: [Declared; 10] =
    [INT8, FLOAT8, FLOAT4, NUMERIC, BOOL, TEXT, BYTEA, DATE, TIMESTAMPTZ, UUID];

pub(super) fn declare(table: &mut Signatures) {
    table.aggregate::<Count>("count", &[], INT8);
    table.aggregate::<Count>("count", &[Any], INT8);
    table.aggregate::<CountIf>("countif", &[BOOL], INT8);
    table.aggregate::<IntTotal<false>>("sum", &[INT8], INT8);
    table.aggregate::<IntTotal<true>>("avg", &[INT8], FLOAT8);
    table.aggregate::<FloatTotal<false>>("sum", &[FLOAT8], FLOAT8);
    table.aggregate::<FloatTotal<true>>("avg", &[FLOAT8], FLOAT8);
    table.aggregate::<NumericTotal<false>>("sum", &[NUMERIC], NUMERIC);
    table.aggregate::<NumericTotal<true>>("avg", &[NUMERIC], NUMERIC);
    for ordered in ORDERED {
        table.aggregate::<Least>("min", &[ordered], ordered);
        table.aggregate::<Extreme<true>>("max", &[ordered], ordered);
    }
    table.aggregate::<First>("any_value", &[AnyElement], AnyElement);
    table.aggregate::<Elements>("array_agg", &[AnyNonArray], AnyArray).accepts_null();
    table.aggregate::<Concatenated>("array_concat_agg", &[AnyArray], AnyArray);
    for string in [TEXT, BYTEA] {
        table.aggregate::<Joined>("string_agg", &[string], string);
        table.aggregate::<Joined>("string_agg", &[string, string], string);
    }
    table.aggregate::<Extreme<false>>("logical_and", &[BOOL], BOOL);
    table.aggregate::<Extreme<true>>("logical_or", &[BOOL], BOOL);
    table.aggregate::<Bits<'&'>>("bit_and", &[INT8], INT8);
    table.aggregate::<Bits<'|'>>("bit_or", &[INT8], INT8);
    table.aggregate::<Bits<'#'>>("bit_xor", &[INT8], INT8);
    for (variance, deviation) in [("variance", "stddev"), ("var_samp", "stddev_samp")] {
        table.aggregate::<FloatSpread<true, false>>(variance, &[FLOAT8], FLOAT8);
        table.aggregate::<FloatSpread<true, true>>(deviation, &[FLOAT8], FLOAT8);
    }
}

pub(super) fn is_nan(value: &Datum) -> bool {
    matches!(value, Datum::Float(float) if float.is_nan())
}

#[derive(Default)]
struct CountIf(i64);

impl Accumulator for CountIf {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        self.0 += i64::from(call.value(0).as_bool() == Some(true));
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.0.into())
    }
}

/// Adds integers. Only the final sum must fit into 64 bits.
#[derive(Default)]
struct IntTotal<const IS_AVERAGE: bool> {
    sum: i128,
    count: i64,
}

impl<const IS_AVERAGE: bool> Accumulator for IntTotal<IS_AVERAGE> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        self.sum += i128::from(call.int(0)?);
        self.count += 1;
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        match self.count {
            0 => Ok(Datum::Null),
            count if IS_AVERAGE => Ok(Datum::Float(self.sum as f64 / count as f64)),
            _ => int_result(self.sum.try_into().ok()),
        }
    }
}

/// Adds floating-point numbers, and corrects the errors of rounding by Neumaier's method.
#[derive(Default)]
struct FloatTotal<const IS_AVERAGE: bool> {
    sum: f64,
    correction: f64,
    /// The sum of the values divided by [`Self::REDUCTION`]. It stays finite if all values are finite.
    reduced_sum: f64,
    count: i64,
}

impl<const IS_AVERAGE: bool> FloatTotal<IS_AVERAGE> {
    const REDUCTION: f64 = (1_u128 << 64) as f64;
}

impl<const IS_AVERAGE: bool> Accumulator for FloatTotal<IS_AVERAGE> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let value = call.float(0)?;
        let (larger, smaller) =
            if self.sum.abs() >= value.abs() { (self.sum, value) } else { (value, self.sum) };
        self.sum += value;
        self.correction += larger - self.sum + smaller;
        self.reduced_sum += value / Self::REDUCTION;
        self.count += 1;
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        if self.count == 0 {
            return Ok(Datum::Null);
        }
        let divisor = if IS_AVERAGE { self.count as f64 } else { 1.0 };
        let mut result = (self.sum + self.correction) / divisor;
        if !result.is_finite() {
            result = self.reduced_sum / divisor * Self::REDUCTION;
        }
        if result.is_infinite() && self.reduced_sum.is_finite() {
            return Err(out_of_range("double overflow"));
        }
        Ok(Datum::Float(result))
    }
}

/// Adds decimal numbers. Only the final result must be within the range of `NUMERIC`.
#[derive(Default)]
struct NumericTotal<const IS_AVERAGE: bool> {
    sum: Total<Numeric, false>,
    count: i64,
}

impl<const IS_AVERAGE: bool> Accumulator for NumericTotal<IS_AVERAGE> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        self.count += 1;
        self.sum.add(call)
    }

    fn finish(&mut self, call: &FunctionCall<'_>) -> SqlResult<Datum> {
        let Datum::Numeric(sum) = self.sum.finish(call)? else { return Ok(Datum::Null) };
        numeric_result(if IS_AVERAGE { quotient(&sum, &self.count.into()) } else { Ok(sum) })
    }
}

/// Keeps the least value, or NaN if there is one.
#[derive(Default)]
struct Least(Datum);

impl Accumulator for Least {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let value = call.value(0);
        if is_nan(value) || (*value < self.0 && !is_nan(&self.0)) {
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
struct First(Datum);

impl Accumulator for First {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        if self.0.is_null() {
            self.0 = call.value(0).clone();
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

/// Collects the elements of arrays.
#[derive(Default)]
struct Concatenated(Option<Elements>);

impl Accumulator for Concatenated {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let elements = self.0.get_or_insert_default();
        call.array(0)?.chunks(1).try_for_each(|values| elements.add(&FunctionCall { values, ..*call }))
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.0.as_ref().map_or(Datum::Null, |elements| Datum::array(elements.values.clone())))
    }

    fn memory_bytes(&self) -> usize {
        self.0.as_ref().map_or(size_of::<Self>(), Elements::memory_bytes)
    }
}
