//! Aggregates that calculate: sums, averages, variances and standard deviations.

use sql_types::{Datum, Interval, Numeric, SqlError, SqlResult, SqlType};

use crate::call::{Accumulator, FunctionCall};
use crate::numbers::floats;
use crate::numbers::integers::fit;
use crate::signature::{FLOAT4, FLOAT8, INT2, INT4, INT8, INTERVAL, NUMERIC, Signatures};

/// Half of the digits that a `numeric` can have after its point.
const MAX_SPREAD_SCALE: i32 = 8191;

pub(crate) fn declare(table: &mut Signatures) {
    for (int, sum) in [(INT4, INT8), (INT8, NUMERIC), (INT2, INT8)] {
        table.aggregate::<Total<i128, false>>("sum", &[int], sum);
        table.aggregate::<Total<i128, true>>("avg", &[int], NUMERIC);
    }
    for float in [FLOAT4, FLOAT8] {
        table.aggregate::<Total<f64, false>>("sum", &[float], float);
        table.aggregate::<Total<f64, true>>("avg", &[float], FLOAT8);
    }
    table.aggregate::<Total<Numeric, false>>("sum", &[NUMERIC], NUMERIC);
    table.aggregate::<Total<Numeric, true>>("avg", &[NUMERIC], NUMERIC);
    table.aggregate::<Total<Interval, false>>("sum", &[INTERVAL], INTERVAL);
    table.aggregate::<Total<Interval, true>>("avg", &[INTERVAL], INTERVAL);
    declare_spread::<true, false>(table, &["variance", "var_samp"]);
    declare_spread::<false, false>(table, &["var_pop"]);
    declare_spread::<true, true>(table, &["stddev", "stddev_samp"]);
    declare_spread::<false, true>(table, &["stddev_pop"]);
}

fn declare_spread<const IS_SAMPLE: bool, const IS_ROOT: bool>(
    table: &mut Signatures,
    names: &[&'static str],
) {
    for name in names {
        for exact in [INT2, INT4, INT8, NUMERIC] {
            table.aggregate::<ExactSpread<IS_SAMPLE, IS_ROOT>>(name, &[exact], NUMERIC);
        }
        for float in [FLOAT4, FLOAT8] {
            table.aggregate::<FloatSpread<IS_SAMPLE, IS_ROOT>>(name, &[float], FLOAT8);
        }
    }
}

/// A type in which values are added up.
pub(crate) trait Sum: Sized {
    fn read(call: &FunctionCall<'_>) -> SqlResult<Self>;
    fn plus(&self, other: Self, result: SqlType) -> SqlResult<Self>;
    fn total(&self, result: SqlType) -> SqlResult<Datum>;
    fn average(&self, count: i64) -> SqlResult<Datum>;
}

impl Sum for i128 {
    fn read(call: &FunctionCall<'_>) -> SqlResult<Self> {
        call.int(0).map(Self::from)
    }

    /// Cannot overflow with fewer than 2^64 rows.
    fn plus(&self, other: Self, _: SqlType) -> SqlResult<Self> {
        Ok(self + other)
    }

    fn total(&self, result: SqlType) -> SqlResult<Datum> {
        if result == SqlType::NUMERIC {
            Ok(Datum::Numeric((*self).into()))
        } else {
            fit((*self).try_into().ok(), result)
        }
    }

    fn average(&self, count: i64) -> SqlResult<Datum> {
        Numeric::from(*self).average(count)
    }
}

impl Sum for f64 {
    fn read(call: &FunctionCall<'_>) -> SqlResult<Self> {
        call.float(0)
    }

    fn plus(&self, other: Self, result: SqlType) -> SqlResult<Self> {
        floats::add(*self, other, result)
    }

    fn total(&self, _: SqlType) -> SqlResult<Datum> {
        Ok(Datum::Float(*self))
    }

    fn average(&self, count: i64) -> SqlResult<Datum> {
        Ok(Datum::Float(self / count as f64))
    }
}

impl Sum for Numeric {
    fn read(call: &FunctionCall<'_>) -> SqlResult<Self> {
        call.numeric(0).cloned()
    }

    fn plus(&self, other: Self, _: SqlType) -> SqlResult<Self> {
        self.add(&other)
    }

    fn total(&self, _: SqlType) -> SqlResult<Datum> {
        Ok(Datum::Numeric(self.clone()))
    }

    fn average(&self, count: i64) -> SqlResult<Datum> {
        self.divide(&count.into()).map(Datum::Numeric)
    }
}

impl Sum for Interval {
    fn read(call: &FunctionCall<'_>) -> SqlResult<Self> {
        call.interval(0)
    }

    fn plus(&self, other: Self, _: SqlType) -> SqlResult<Self> {
        Interval::plus(*self, other)
    }

    fn total(&self, _: SqlType) -> SqlResult<Datum> {
        Ok(Datum::Interval(*self))
    }

    fn average(&self, count: i64) -> SqlResult<Datum> {
        self.divide(count as f64).map(Datum::Interval)
    }
}

pub(crate) struct Total<T, const IS_AVERAGE: bool> {
    sum: Option<T>,
    count: i64,
}

impl<T, const IS_AVERAGE: bool> Default for Total<T, IS_AVERAGE> {
    fn default() -> Self {
        Self { sum: None, count: 0 }
    }
}

impl<T: Sum, const IS_AVERAGE: bool> Accumulator for Total<T, IS_AVERAGE> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let value = T::read(call)?;
        self.sum = Some(match &self.sum {
            Some(sum) => sum.plus(value, call.result)?,
            None => value,
        });
        self.count += 1;
        Ok(())
    }

    fn finish(&mut self, call: &FunctionCall<'_>) -> SqlResult<Datum> {
        match &self.sum {
            None => Ok(Datum::Null),
            Some(sum) if IS_AVERAGE => sum.average(self.count),
            Some(sum) => sum.total(call.result),
        }
    }
}

/// Calculates the variance of integers or decimal numbers, or its square root.
struct ExactSpread<const IS_SAMPLE: bool, const IS_ROOT: bool> {
    count: i64,
    /// The first value. The sums are of the distances from it, whose squares overflow later than those of the values.
    origin: Option<Numeric>,
    sum: Numeric,
    sum_of_squares: Numeric,
}

impl<const IS_SAMPLE: bool, const IS_ROOT: bool> Default for ExactSpread<IS_SAMPLE, IS_ROOT> {
    fn default() -> Self {
        Self { count: 0, origin: None, sum: Numeric::ZERO, sum_of_squares: Numeric::ZERO }
    }
}

impl<const IS_SAMPLE: bool, const IS_ROOT: bool> Accumulator for ExactSpread<IS_SAMPLE, IS_ROOT> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let value = call.optional_int(0).map_or_else(|| call.numeric(0).cloned(), |int| Ok(int.into()))?;
        // The square would be rounded, and that can change the last digit of the result.
        if value.scale() > MAX_SPREAD_SCALE {
            return Err(SqlError::unsupported(format_args!(
                "the variance of a number with more than {MAX_SPREAD_SCALE} digits after the point"
            )));
        }
        let value = value.subtract(self.origin.get_or_insert_with(|| value.clone()))?;
        self.count += 1;
        self.sum = self.sum.add(&value)?;
        self.sum_of_squares = self.sum_of_squares.add(&value.multiply(&value)?)?;
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        let degrees = self.count - i64::from(IS_SAMPLE);
        if degrees <= 0 {
            return Ok(Datum::Null);
        }
        let dividend =
            self.sum_of_squares.multiply(&self.count.into())?.subtract(&self.sum.multiply(&self.sum)?)?;
        if dividend <= Numeric::ZERO {
            return Ok(Datum::Numeric(Numeric::ZERO));
        }
        let variance = dividend.divide(&(i128::from(self.count) * i128::from(degrees)).into())?;
        Ok(Datum::Numeric(if IS_ROOT { square_root(&variance)? } else { variance }))
    }

    fn memory_bytes(&self) -> usize {
        size_of::<Self>()
            + [&self.sum, &self.sum_of_squares]
                .into_iter()
                .chain(&self.origin)
                .map(Numeric::memory_bytes)
                .sum::<usize>()
    }
}

/// Returns the square root with the scale of `square`. The extra digits avoid errors from rounding twice.
fn square_root(square: &Numeric) -> SqlResult<Numeric> {
    square.round(2 * square.scale() + 20)?.sqrt()?.round(square.scale())
}

/// Calculates the variance of floating-point numbers, or its square root, by the method of Youngs and Cramer.
#[derive(Default)]
pub(crate) struct FloatSpread<const IS_SAMPLE: bool, const IS_ROOT: bool> {
    count: f64,
    sum: f64,
    squared_deviations: f64,
}

impl<const IS_SAMPLE: bool, const IS_ROOT: bool> Accumulator for FloatSpread<IS_SAMPLE, IS_ROOT> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let value = call.float(0)?;
        self.count += 1.0;
        self.sum = floats::add(self.sum, value, call.result)?;
        if !self.sum.is_finite() {
            self.squared_deviations = f64::NAN;
        } else if self.count > 1.0 {
            let deviation = value * self.count - self.sum;
            let increase = deviation * deviation / (self.count * (self.count - 1.0));
            self.squared_deviations =
                floats::check(self.squared_deviations + increase, call.result, false, true)?;
        }
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        let degrees = self.count - f64::from(IS_SAMPLE);
        if degrees <= 0.0 {
            return Ok(Datum::Null);
        }
        let variance = self.squared_deviations / degrees;
        Ok(Datum::Float(if IS_ROOT { variance.sqrt() } else { variance }))
    }
}
