//! The representation of a decimal number, its order, and its conversions to other numbers.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::sync::Arc;

use num_bigint::{BigInt, Sign};

use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;
use crate::supervision::count_steps;

/// A number has at most this many digits before the decimal point.
pub(super) const MAX_INTEGER_DIGITS: i32 = 131_072;
/// A number has at most this many digits after the decimal point.
pub(super) const MAX_SCALE: i32 = 16_383;
/// An exponent adds at most this many zeros to a coefficient. More zeros are only counted.
const MAX_ADDED_ZEROS: i32 = 1000;

/// A decimal number of arbitrary precision, an infinity, or NaN.
///
/// A finite number is `coefficient / 10^scale`. The scale is the number of digits shown after the decimal
/// point, and comparisons ignore it. NaN equals itself and is greater than all other numbers.
#[derive(Clone, Debug)]
pub struct Numeric(pub(super) Form);

#[derive(Clone, Debug)]
pub(super) enum Form {
    NegativeInfinity,
    Small(i64, u16),
    /// The coefficient does not fit into an `i64`.
    Large(Arc<BigInt>, u16),
    /// An integer, as its first digits and a large number of zeros after them. Its coefficient takes milliseconds to compute.
    Shifted(Arc<BigInt>, i32),
    Infinity,
    NotANumber,
}

impl Numeric {
    pub const ZERO: Self = Self(Form::Small(0, 0));
    pub const ONE: Self = Self(Form::Small(1, 0));
    pub const NAN: Self = Self(Form::NotANumber);
    pub const INFINITY: Self = Self(Form::Infinity);
    pub const NEGATIVE_INFINITY: Self = Self(Form::NegativeInfinity);

    /// Builds `coefficient / 10^scale`.
    pub fn from_scaled(coefficient: i128, scale: u16) -> Self {
        let scale = scale.min(MAX_SCALE as u16);
        Self(match i64::try_from(coefficient) {
            Ok(small) => Form::Small(small, scale),
            Err(_) => Form::Large(Arc::new(coefficient.into()), scale),
        })
    }

    /// Builds `coefficient / 10^scale`, and fails if it has too many digits. The scale may be negative.
    pub(crate) fn from_parts(coefficient: BigInt, scale: i32) -> SqlResult<Self> {
        if coefficient.sign() == Sign::NoSign && scale < 0 {
            return Ok(Self::ZERO);
        }
        if !(-MAX_INTEGER_DIGITS..=MAX_SCALE).contains(&scale) {
            return Err(overflow());
        }
        count_digits(coefficient.bits() as usize / 3)?;
        // A digit needs more than three bits, so most numbers pass without counting their digits.
        let max_digits = MAX_INTEGER_DIGITS + scale;
        if coefficient.bits() > 3 * max_digits as u64 && digit_count(&coefficient) > max_digits {
            return Err(overflow());
        }
        if scale < -MAX_ADDED_ZEROS {
            return Ok(Self(Form::Shifted(Arc::new(coefficient), -scale)));
        }
        let coefficient = if scale < 0 { coefficient * power_of_ten(-scale) } else { coefficient };
        Ok(Self::from_bounded_parts(coefficient, scale.max(0) as u16))
    }

    pub(super) fn from_bounded_parts(coefficient: BigInt, scale: u16) -> Self {
        Self(match i64::try_from(&coefficient) {
            Ok(small) => Form::Small(small, scale),
            Err(_) => Form::Large(Arc::new(coefficient), scale),
        })
    }

    /// Returns the number without its decimal point, or zero if it is not finite.
    pub(super) fn coefficient(&self) -> Cow<'_, BigInt> {
        self.coefficient_at(self.scale())
    }

    /// Returns the arguments for [`Numeric::from_parts`], without any computation.
    pub(crate) fn parts(&self) -> (Cow<'_, BigInt>, i32) {
        match &self.0 {
            Form::Small(small, _) => (Cow::Owned((*small).into()), self.scale()),
            Form::Large(large, _) => (Cow::Borrowed(large), self.scale()),
            Form::Shifted(first, zeros) => (Cow::Borrowed(first), -zeros),
            _ => (Cow::Owned(BigInt::ZERO), 0),
        }
    }

    /// Counts the work of a calculation with two numbers, before it begins.
    pub(super) fn count_calculation(&self, other: &Self) -> SqlResult<()> {
        let digits = |number: &Self| match &number.0 {
            Form::Shifted(_, zeros) => number.memory_bytes() + *zeros as usize,
            _ => number.memory_bytes(),
        };
        count_digits(digits(self) + digits(other))
    }

    /// Returns the coefficient of a finite number if it fits into an `i64`.
    pub(crate) fn small_coefficient(&self) -> Option<i64> {
        if let Form::Small(coefficient, _) = self.0 { Some(coefficient) } else { None }
    }

    /// Returns the number of digits that are shown after the decimal point.
    pub fn scale(&self) -> i32 {
        match self.0 {
            Form::Small(_, scale) | Form::Large(_, scale) => scale.into(),
            _ => 0,
        }
    }

    pub fn is_nan(&self) -> bool {
        matches!(self.0, Form::NotANumber)
    }

    pub fn is_finite(&self) -> bool {
        matches!(self.0, Form::Small(..) | Form::Large(..) | Form::Shifted(..))
    }

    pub fn is_zero(&self) -> bool {
        matches!(self.0, Form::Small(0, _))
    }

    pub fn is_negative(&self) -> bool {
        self.signum() < 0
    }

    /// Returns -1, 0 or 1. NaN gives 0.
    pub fn signum(&self) -> i64 {
        match &self.0 {
            Form::NegativeInfinity => -1,
            Form::Small(coefficient, _) => coefficient.signum(),
            Form::Large(large, _) | Form::Shifted(large, _) if large.sign() == Sign::Minus => -1,
            Form::Large(..) | Form::Shifted(..) | Form::Infinity => 1,
            Form::NotANumber => 0,
        }
    }

    /// Returns `e` with `10^(e-1) <= |self| < 10^e`, for a finite number other than zero.
    pub(super) fn magnitude(&self) -> i32 {
        let digits = match &self.0 {
            Form::Small(small, _) => small.unsigned_abs().checked_ilog10().map_or(0, |log| log as i32 + 1),
            Form::Large(large, _) => digit_count(large),
            Form::Shifted(first, zeros) => digit_count(first) + zeros,
            _ => 0,
        };
        digits - self.scale()
    }

    /// Estimates the size beyond 16 bytes, as the larger of the sizes in memory and as text. Zeros that are only
    /// counted have no size.
    pub fn memory_bytes(&self) -> usize {
        match &self.0 {
            Form::Large(large, scale) => 48 + (large.bits() as usize / 3).max(usize::from(*scale)),
            Form::Shifted(first, _) => 48 + first.bits() as usize / 3,
            _ => (self.scale() as usize).saturating_sub(16),
        }
    }

    /// Returns the coefficient for a scale that is at least that of [`Numeric::parts`].
    pub(super) fn coefficient_at(&self, scale: i32) -> Cow<'_, BigInt> {
        match self.parts() {
            (coefficient, own_scale) if own_scale == scale => coefficient,
            (coefficient, own_scale) => Cow::Owned(&*coefficient * power_of_ten(scale - own_scale)),
        }
    }

    /// Returns both coefficients at the larger scale, and that scale, if this needs no allocation.
    pub(super) fn align_small(&self, other: &Self) -> Option<(i128, i128, u16)> {
        let (&Form::Small(left, left_scale), &Form::Small(right, right_scale)) = (&self.0, &other.0) else {
            return None;
        };
        let factor = i128::from(10i64.checked_pow(left_scale.abs_diff(right_scale).into())?);
        let (left, right) = (i128::from(left), i128::from(right));
        Some(if left_scale < right_scale {
            (left * factor, right, right_scale)
        } else {
            (left, right * factor, left_scale)
        })
    }

    /// Ranks the kinds of numbers in sort order, from -2 for minus infinity to 3 for NaN.
    pub(crate) fn rank(&self) -> i64 {
        match self.0 {
            Form::NotANumber => 3,
            Form::Infinity | Form::NegativeInfinity => 2 * self.signum(),
            _ => self.signum(),
        }
    }
}

/// Counts the work of multiplying, dividing or converting a number with this many digits.
pub(super) fn count_digits(digits: usize) -> SqlResult<()> {
    count_steps(digits / 4 + digits.saturating_mul(digits) / 256)
}

pub(super) fn overflow() -> SqlError {
    SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "value overflows numeric format")
}

pub(super) fn power_of_ten(exponent: i32) -> BigInt {
    let exponent = exponent.max(0) as u32;
    10u128.checked_pow(exponent).map_or_else(|| BigInt::from(10).pow(exponent), BigInt::from)
}

fn digit_count(number: &BigInt) -> i32 {
    if let Ok(small) = u128::try_from(number.magnitude()) {
        return small.checked_ilog10().map_or(0, |log| log as i32 + 1);
    }
    let at_least = ((number.bits() - 1) as f64 * std::f64::consts::LOG10_2) as i32 + 1;
    at_least + i32::from(number.magnitude() >= power_of_ten(at_least).magnitude())
}

impl From<i64> for Numeric {
    fn from(integer: i64) -> Self {
        Self(Form::Small(integer, 0))
    }
}

impl From<i128> for Numeric {
    fn from(integer: i128) -> Self {
        Self::from_scaled(integer, 0)
    }
}

impl Ord for Numeric {
    fn cmp(&self, other: &Self) -> Ordering {
        if let Some((left, right, _)) = self.align_small(other) {
            return left.cmp(&right);
        }
        self.rank().cmp(&other.rank()).then_with(|| {
            if self.is_zero() || !self.is_finite() {
                return Ordering::Equal;
            }
            let ((left, left_scale), (right, right_scale)) = (self.parts(), other.parts());
            // Most numbers differ so much in size that they need no common scale, which takes long to reach.
            let more_bits = left.bits() as f64 - right.bits() as f64;
            let more_digits = more_bits * std::f64::consts::LOG10_2 - f64::from(left_scale - right_scale);
            if more_digits.abs() > 1.0 {
                return if (more_digits > 0.0) == self.is_negative() {
                    Ordering::Less
                } else {
                    Ordering::Greater
                };
            }
            // A comparison must stay consistent, so only the caller's next count stops the work.
            let _ = count_digits(left_scale.abs_diff(right_scale) as usize);
            let scale = left_scale.max(right_scale);
            self.coefficient_at(scale).cmp(&other.coefficient_at(scale))
        })
    }
}

impl PartialOrd for Numeric {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Numeric {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Numeric {}
