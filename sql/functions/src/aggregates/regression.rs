//! Aggregates of two variables: correlation, covariance and linear regression. The first argument is the dependent variable.

use sql_types::{Datum, SqlResult};

use crate::call::{Accumulator, FunctionCall};
use crate::signature::{FLOAT8, INT8, Signatures};

/// Computes a result from the sums of at least one row.
type Formula = fn(&Sums) -> Option<f64>;

const FORMULAS: [(&str, Formula); 11] = [
    ("corr", |sums| (sums.xx != 0.0 && sums.yy != 0.0).then(|| sums.xy / (sums.xx * sums.yy).sqrt())),
    ("covar_pop", |sums| Some(sums.xy / sums.count)),
    ("covar_samp", |sums| (sums.count > 1.0).then(|| sums.xy / (sums.count - 1.0))),
    ("regr_avgx", |sums| Some(sums.x / sums.count)),
    ("regr_avgy", |sums| Some(sums.y / sums.count)),
    ("regr_intercept", |sums| (sums.xx != 0.0).then(|| (sums.y - sums.x * sums.xy / sums.xx) / sums.count)),
    ("regr_r2", |sums| {
        (sums.xx != 0.0).then(|| if sums.yy == 0.0 { 1.0 } else { sums.xy * sums.xy / (sums.xx * sums.yy) })
    }),
    ("regr_slope", |sums| (sums.xx != 0.0).then(|| sums.xy / sums.xx)),
    ("regr_sxx", |sums| Some(sums.xx)),
    ("regr_sxy", |sums| Some(sums.xy)),
    ("regr_syy", |sums| Some(sums.yy)),
];

pub(crate) fn declare(table: &mut Signatures) {
    macro_rules! declare_formulas {
        ($($index:literal)*) => { $(table.aggregate::<Regression<$index>>(FORMULAS[$index].0, &[FLOAT8, FLOAT8], FLOAT8);)* };
    }
    declare_formulas!(0 1 2 3 4 5 6 7 8 9 10);
    table.aggregate::<Regression<{ FORMULAS.len() }>>("regr_count", &[FLOAT8, FLOAT8], INT8);
}

/// Holds the sums of both variables, and those of the products of their deviations from the means.
#[derive(Default)]
struct Sums {
    count: f64,
    x: f64,
    y: f64,
    xx: f64,
    xy: f64,
    yy: f64,
}

/// Computes the formula at this position, or the number of rows if there is none.
#[derive(Default)]
struct Regression<const FORMULA: usize>(Sums);

impl<const FORMULA: usize> Accumulator for Regression<FORMULA> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        let (sums, y, x) = (&mut self.0, call.float(0)?, call.float(1)?);
        (sums.count, sums.x, sums.y) = (sums.count + 1.0, sums.x + x, sums.y + y);
        // The first row has no deviation, unless it is not finite.
        let (dx, dy) = (x * sums.count - sums.x, y * sums.count - sums.y);
        let weight = 1.0 / (sums.count * (sums.count - 1.0)).max(1.0);
        (sums.xx, sums.xy, sums.yy) =
            (sums.xx + dx * dx * weight, sums.xy + dx * dy * weight, sums.yy + dy * dy * weight);
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(match FORMULAS.get(FORMULA) {
            None => Datum::Int(self.0.count as i64),
            Some(_) if self.0.count == 0.0 => Datum::Null,
            Some((_, formula)) => formula(&self.0).map_or(Datum::Null, Datum::Float),
        })
    }
}
