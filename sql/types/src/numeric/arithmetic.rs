//! Calculates with decimal numbers, and gives each result the scale that PostgreSQL gives it.

use num_bigint::{BigInt, Sign};

use super::number::{Form, MAX_INTEGER_DIGITS, MAX_SCALE, Numeric, count_digits, power_of_ten};
use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;

/// An inexact result has at least this many significant digits.
pub(super) const MIN_SIGNIFICANT_DIGITS: i32 = 16;
/// An inexact result has at most this many digits after the decimal point.
pub(super) const MAX_INEXACT_SCALE: i32 = 1000;

#[derive(Clone, Copy)]
pub(super) enum Rounding {
    HalfAwayFromZero,
    TowardZero,
}

impl Numeric {
    pub fn negate(&self) -> Self {
        match &self.0 {
            Form::NegativeInfinity => Self::INFINITY,
            Form::Small(small, scale) => Self::from_scaled(-i128::from(*small), *scale),
            Form::Large(large, scale) => Self::from_bounded_parts(-&**large, *scale),
            Form::Shifted(first, zeros) => Self(Form::Shifted((-&**first).into(), *zeros)),
            Form::Infinity => Self::NEGATIVE_INFINITY,
            Form::NotANumber => Self::NAN,
        }
    }

    pub fn abs(&self) -> Self {
        if self.is_negative() { self.negate() } else { self.clone() }
    }

    pub fn add(&self, other: &Self) -> SqlResult<Self> {
        if let Some((left, right, scale)) = self.align_small(other) {
            return Ok(Self::from_scaled(left + right, scale));
        }
        match (self.is_finite(), other.is_finite()) {
            (true, true) => {
                self.count_calculation(other)?;
                let scale = self.scale().max(other.scale());
                Self::from_parts(&*self.coefficient_at(scale) + &*other.coefficient_at(scale), scale)
            }
            (true, false) => Ok(other.clone()),
            (false, false) if self != other => Ok(Self::NAN),
            (false, _) => Ok(self.clone()),
        }
    }

    pub fn subtract(&self, other: &Self) -> SqlResult<Self> {
        self.add(&other.negate())
    }

    pub fn multiply(&self, other: &Self) -> SqlResult<Self> {
        let scale = self.scale() + other.scale();
        if let (Form::Small(left, _), Form::Small(right, _), ..=MAX_SCALE) = (&self.0, &other.0, scale) {
            return Ok(Self::from_scaled(i128::from(*left) * i128::from(*right), scale as u16));
        }
        if !self.is_finite() || !other.is_finite() {
            return Ok(Self::infinity_with_sign(self.signum() * other.signum()));
        }
        self.count_calculation(other)?;
        Self::from_rounded_parts(&*self.coefficient() * &*other.coefficient(), scale, scale.min(MAX_SCALE))
    }

    /// Divides with at least 16 significant digits, and with no smaller scale than either operand has.
    pub fn divide(&self, other: &Self) -> SqlResult<Self> {
        self.count_calculation(other)?;
        let ((left_weight, left_group), (right_weight, right_group)) =
            (self.leading_group(), other.leading_group());
        let weight = left_weight - right_weight - i32::from(left_group <= right_group);
        let scale = (MIN_SIGNIFICANT_DIGITS - 4 * weight).max(self.scale()).max(other.scale());
        self.divide_to_scale(other, scale.min(MAX_INEXACT_SCALE))
    }

    /// Divides, and rounds the quotient to the given scale.
    pub(super) fn divide_to_scale(&self, other: &Self, scale: i32) -> SqlResult<Self> {
        self.quotient(other, scale.clamp(0, MAX_SCALE), Rounding::HalfAwayFromZero)
    }

    /// Divides, and drops the fraction of the quotient.
    pub fn divide_truncated(&self, other: &Self) -> SqlResult<Self> {
        self.quotient(other, 0, Rounding::TowardZero)
    }

    fn quotient(&self, other: &Self, scale: i32, rounding: Rounding) -> SqlResult<Self> {
        match (self.is_finite(), other.is_finite()) {
            _ if self.is_nan() || other.is_nan() => Ok(Self::NAN),
            _ if other.is_zero() => Err(SqlError::division_by_zero()),
            (false, false) => Ok(Self::NAN),
            (false, true) => Ok(Self::infinity_with_sign(self.signum() * other.signum())),
            (true, false) => Ok(Self::ZERO),
            (true, true) => {
                self.count_calculation(other)?;
                let shift = scale + other.scale() - self.scale();
                let dividend = self.coefficient_at(self.scale() + shift.max(0));
                let divisor = other.coefficient_at(other.scale() - shift.min(0));
                Self::from_parts(divide(&dividend, &divisor, rounding), scale)
            }
        }
    }

    /// Returns the remainder of the division, which has the sign of the dividend.
    pub fn remainder(&self, other: &Self) -> SqlResult<Self> {
        match (self.is_finite(), other.is_finite()) {
            _ if self.is_nan() || other.is_nan() => Ok(Self::NAN),
            _ if other.is_zero() => Err(SqlError::division_by_zero()),
            (false, _) => Ok(Self::NAN),
            (true, false) => Ok(self.clone()),
            (true, true) => {
                self.count_calculation(other)?;
                let scale = self.scale().max(other.scale());
                Self::from_parts(&*self.coefficient_at(scale) % &*other.coefficient_at(scale), scale)
            }
        }
    }

    /// Rounds to a scale, with halves away from zero. A negative scale rounds before the decimal point.
    pub fn round(&self, scale: i32) -> SqlResult<Self> {
        self.rescale(scale, Rounding::HalfAwayFromZero)
    }

    /// Drops the digits beyond a scale, which may be negative.
    pub fn truncate(&self, scale: i32) -> SqlResult<Self> {
        self.rescale(scale, Rounding::TowardZero)
    }

    pub fn floor(&self) -> SqlResult<Self> {
        let truncated = self.truncate(0)?;
        if truncated > *self { truncated.subtract(&Self::ONE) } else { Ok(truncated) }
    }

    pub fn ceil(&self) -> SqlResult<Self> {
        Ok(self.negate().floor()?.negate())
    }

    /// Rounds to an integer. Returns nothing if the result is not finite or does not fit.
    pub fn to_i64(&self) -> Option<i64> {
        self.round(0).ok()?.small_coefficient()
    }

    fn rescale(&self, scale: i32, rounding: Rounding) -> SqlResult<Self> {
        let scale = scale.clamp(-MAX_INTEGER_DIGITS - 1, MAX_SCALE);
        if !self.is_finite() || scale == self.scale() {
            return Ok(self.clone());
        }
        let small_factor = 10i64.checked_pow(scale.abs_diff(self.scale())).map(i128::from);
        if let (&Form::Small(small, _), Some(factor), 0..) = (&self.0, small_factor, scale) {
            let small = i128::from(small);
            let coefficient = match rounding {
                _ if scale > self.scale() => small * factor,
                Rounding::HalfAwayFromZero => (small + small.signum() * (factor / 2)) / factor,
                Rounding::TowardZero => small / factor,
            };
            return Ok(Self::from_scaled(coefficient, scale as u16));
        }
        self.count_calculation(&Self::ONE)?;
        count_digits(scale.abs_diff(self.scale()) as usize)?;
        Self::from_parts(shift_digits(&self.coefficient(), scale - self.scale(), rounding), scale)
    }

    /// Builds `coefficient / 10^scale`, rounded to `new_scale`.
    pub(super) fn from_rounded_parts(coefficient: BigInt, scale: i32, new_scale: i32) -> SqlResult<Self> {
        if scale == new_scale {
            return Self::from_parts(coefficient, scale);
        }
        Self::from_parts(shift_digits(&coefficient, new_scale - scale, Rounding::HalfAwayFromZero), new_scale)
    }

    /// Rounds the number for a column of type `numeric(precision, scale)`, and fails if it does not fit.
    pub(crate) fn fit(&self, precision: i32, scale: i32) -> SqlResult<Self> {
        let rounded = self.round(scale)?;
        let max_digits = precision - scale;
        let problem = if rounded.is_nan() || rounded.is_zero() {
            return Ok(rounded);
        } else if !rounded.is_finite() {
            "cannot hold an infinite value".to_owned()
        } else if rounded.magnitude() <= max_digits {
            return Ok(rounded);
        } else if max_digits == 0 {
            "must round to an absolute value less than 1".to_owned()
        } else {
            format!("must round to an absolute value less than 10^{max_digits}")
        };
        Err(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "numeric field overflow")
            .with_detail(format!("A field with precision {precision}, scale {scale} {problem}.")))
    }

    /// Returns the position and the value of the first group of four digits that is not zero.
    ///
    /// PostgreSQL stores such groups, and derives the scale of inexact results from the first one.
    pub(super) fn leading_group(&self) -> (i32, i64) {
        if self.is_zero() || !self.is_finite() {
            return (0, 0);
        }
        let weight = (self.magnitude() - 1).div_euclid(4);
        let group = shift_digits(&self.coefficient(), -4 * weight - self.scale(), Rounding::TowardZero);
        (weight, i64::try_from(&group).map_or(0, i64::abs))
    }

    /// Returns the infinity with the given sign, or NaN for the sign zero.
    fn infinity_with_sign(sign: i64) -> Self {
        match sign {
            ..0 => Self::NEGATIVE_INFINITY,
            0 => Self::NAN,
            1.. => Self::INFINITY,
        }
    }
}

/// Multiplies by `10^digits`, where `digits` may be negative.
pub(super) fn shift_digits(number: &BigInt, digits: i32, rounding: Rounding) -> BigInt {
    match digits {
        _ if number.sign() == Sign::NoSign => BigInt::ZERO,
        0.. => number * power_of_ten(digits),
        ..0 => divide(number, &power_of_ten(-digits), rounding),
    }
}

fn divide(dividend: &BigInt, divisor: &BigInt, rounding: Rounding) -> BigInt {
    let sign = dividend.sign() * divisor.sign();
    let (dividend, divisor) = (dividend.magnitude(), divisor.magnitude());
    let quotient = match rounding {
        Rounding::HalfAwayFromZero => (dividend + (divisor >> 1u8)) / divisor,
        Rounding::TowardZero => dividend / divisor,
    };
    BigInt::from_biguint(sign, quotient)
}
