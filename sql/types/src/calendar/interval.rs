//! Lengths of time, the values of the type `interval`.

use std::cmp::Ordering;

use super::civil::{MICROS_PER_DAY, MICROS_PER_SECOND, out_of_range};
use crate::error::{SqlError, SqlResult};

const DAYS_PER_MONTH: i32 = 30;

/// A length of time in months, days and microseconds, which have no fixed ratio in a calendar.
///
/// Comparisons count a month as 30 days and a day as 24 hours.
#[derive(Clone, Copy, Debug, Default)]
pub struct Interval {
    pub months: i32,
    pub days: i32,
    pub micros: i64,
}

impl Interval {
    /// Builds an interval, and fails if a part does not fit.
    pub fn from_parts(months: i128, days: i128, micros: i128) -> SqlResult<Self> {
        match (months.try_into(), days.try_into(), micros.try_into()) {
            (Ok(months), Ok(days), Ok(micros)) => Ok(Self { months, days, micros }),
            _ => Err(out_of_range("interval")),
        }
    }

    /// Returns the length in microseconds by which intervals are compared.
    pub fn total_micros(self) -> i128 {
        let days = i128::from(self.months) * i128::from(DAYS_PER_MONTH) + i128::from(self.days);
        days * i128::from(MICROS_PER_DAY) + i128::from(self.micros)
    }

    pub fn plus(self, other: Self) -> SqlResult<Self> {
        self.combine(other, 1)
    }

    pub fn minus(self, other: Self) -> SqlResult<Self> {
        self.combine(other, -1)
    }

    pub fn negate(self) -> SqlResult<Self> {
        Self::default().minus(self)
    }

    fn combine(self, other: Self, sign: i128) -> SqlResult<Self> {
        Self::from_parts(
            i128::from(self.months) + sign * i128::from(other.months),
            i128::from(self.days) + sign * i128::from(other.days),
            i128::from(self.micros) + sign * i128::from(other.micros),
        )
    }

    pub fn multiply(self, factor: f64) -> SqlResult<Self> {
        self.scale(|part| part * factor)
    }

    pub fn divide(self, divisor: f64) -> SqlResult<Self> {
        if divisor == 0.0 { Err(SqlError::division_by_zero()) } else { self.scale(|part| part / divisor) }
    }

    /// Scales each part. Fractions of months become days, and fractions of days become microseconds.
    fn scale(self, scale: impl Fn(f64) -> f64) -> SqlResult<Self> {
        const SECONDS_PER_DAY: f64 = (MICROS_PER_DAY / MICROS_PER_SECOND) as f64;
        let round = |number: f64| (number * 1e6).round_ties_even() / 1e6;
        let (months, days) = (scale(self.months.into()), scale(self.days.into()));
        let extra_days = round(months.fract() * f64::from(DAYS_PER_MONTH));
        let seconds = round((days.fract() + extra_days.fract()) * SECONDS_PER_DAY);
        let days = days.trunc() + extra_days.trunc() + (seconds / SECONDS_PER_DAY).trunc();
        let micros = (scale(self.micros as f64) + seconds % SECONDS_PER_DAY * 1e6).round_ties_even();
        if micros.is_nan() {
            return Err(out_of_range("interval"));
        }
        Self::from_parts(months as i128, days as i128, micros as i128)
    }
}

impl Ord for Interval {
    fn cmp(&self, other: &Self) -> Ordering {
        self.total_micros().cmp(&other.total_micros())
    }
}

impl PartialOrd for Interval {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Interval {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Interval {}
