//! Roots, powers and logarithms of decimal numbers, with the scales that PostgreSQL 15 gives them.

use std::f64::consts::LOG10_E;

use num_bigint::{BigInt, Sign};

use super::arithmetic::{MAX_INEXACT_SCALE, MIN_SIGNIFICANT_DIGITS, Rounding, shift_digits};
use super::number::{MAX_INTEGER_DIGITS, Numeric, overflow, power_of_ten};
use crate::error::{SqlError, SqlResult};
use crate::sql_state::SqlState;
use crate::supervision::count_long_work;

/// Series use this many extra digits, which absorb their rounding errors.
const GUARD_DIGITS: i32 = 30;
/// Series use at most this many digits, so that each of their terms takes little time.
const MAX_SERIES_DIGITS: i32 = 5000;
/// Powers of `e` overflow from this exponent on.
const MAX_EXPONENT: f64 = 6000.0;

impl Numeric {
    pub fn sqrt(&self) -> SqlResult<Self> {
        if self.is_negative() {
            return Err(invalid_power("cannot take square root of a negative number"));
        }
        if !self.is_finite() {
            return Ok(self.clone());
        }
        let scale = result_scale(2 * self.leading_group().0 + 1, self.scale());
        Self::from_rounded_parts(self.fixed(2 * (scale + 1)).sqrt(), scale + 1, scale)
    }

    /// Raises `e` to this power.
    pub fn exp(&self) -> SqlResult<Self> {
        if !self.is_finite() {
            return Ok(if self.is_negative() { Self::ZERO } else { self.clone() });
        }
        let exponent = self.to_f64();
        if exponent >= MAX_EXPONENT {
            return Err(overflow());
        }
        let scale = result_scale((exponent * LOG10_E) as i32, self.scale());
        exponential(exponent * LOG10_E, scale, |digits| Ok(self.fixed(digits)))
    }

    /// Returns the natural logarithm.
    pub fn ln(&self) -> SqlResult<Self> {
        self.check_logarithm()?;
        if !self.is_finite() {
            return Ok(self.clone());
        }
        let scale = result_scale(self.logarithm_weight()?, self.scale());
        Self::from_rounded_parts(self.fixed_logarithm(scale + GUARD_DIGITS)?, scale + GUARD_DIGITS, scale)
    }

    pub fn log(&self, base: &Self) -> SqlResult<Self> {
        if self.is_nan() || base.is_nan() {
            return Ok(Self::NAN);
        }
        base.check_logarithm()?;
        self.check_logarithm()?;
        if !self.is_finite() || !base.is_finite() {
            return self.divide(base);
        }
        let (weight, base_weight) = (self.logarithm_weight()?, base.logarithm_weight()?);
        let scale = result_scale(weight - base_weight, self.scale().max(base.scale()));
        let digits = scale + GUARD_DIGITS - 2 * base_weight.min(0);
        let logarithm = |number: &Self| Self::from_parts(number.fixed_logarithm(digits)?, 0);
        logarithm(self)?.divide_to_scale(&logarithm(base)?, scale)
    }

    pub fn power(&self, exponent: &Self) -> SqlResult<Self> {
        if self.is_nan() || exponent.is_nan() {
            return Ok(if *self == Self::ONE || exponent.is_zero() { Self::ONE } else { Self::NAN });
        }
        let is_integer = exponent.truncate(0)? == *exponent;
        if self.is_zero() && exponent.is_negative() {
            return Err(invalid_power("zero raised to a negative power is undefined"));
        }
        if self.is_negative() && !is_integer {
            return Err(invalid_power(
                "a negative number raised to a non-integer power yields a complex result",
            ));
        }
        let base = self.abs();
        let small_integer = exponent.to_i64().filter(|_| is_integer).and_then(|whole| whole.try_into().ok());
        let result = if !base.is_finite() || !exponent.is_finite() {
            match base.cmp(&Self::ONE) as i64 * exponent.signum() {
                0 => Self::ONE,
                1 => Self::INFINITY,
                _ => Self::ZERO,
            }
        } else if let Some(exponent) = small_integer {
            base.integer_power(exponent)?
        } else if base.is_zero() {
            Self::ZERO.round(MIN_SIGNIFICANT_DIGITS)?
        } else {
            let weight = base.power_weight(exponent)?;
            if weight >= MAX_EXPONENT * LOG10_E {
                return Err(overflow());
            }
            base.inexact_power(
                exponent,
                weight,
                result_scale(weight as i32, base.scale().max(exponent.scale())),
            )?
        };
        let is_negative = self.is_negative() && exponent.remainder(&Self::from(2i64))?.abs() == Self::ONE;
        Ok(if is_negative { result.negate() } else { result })
    }

    fn integer_power(&self, exponent: i32) -> SqlResult<Self> {
        let scale = result_scale(0, self.scale());
        let base = self.trim_scale();
        if base.is_zero() {
            return Self::from(i64::from(exponent == 0)).round(scale);
        }
        let times = exponent.unsigned_abs();
        let exact_digits = (base.coefficient().bits().div_ceil(3) + base.scale() as u64) * u64::from(times);
        if exact_digits > 2 * MAX_INTEGER_DIGITS as u64 {
            let exponent = Self::from(i64::from(exponent));
            return base.inexact_power(&exponent, base.power_weight(&exponent)?, scale);
        }
        let (power, power_scale) = (base.coefficient().pow(times), base.scale() * times as i32);
        if exponent >= 0 {
            return Self::from_rounded_parts(power, power_scale, scale);
        }
        Self::from_rounded_parts(power_of_ten(power_scale + scale + 1) / power, scale + 1, scale)
    }

    fn inexact_power(&self, exponent: &Self, weight: f64, scale: i32) -> SqlResult<Self> {
        exponential(weight, scale, |digits| {
            let extra_digits = exponent.magnitude().max(0);
            let product = self.fixed_logarithm(digits + extra_digits)? * &*exponent.coefficient();
            Ok(shift_digits(&product, -extra_digits - exponent.scale(), Rounding::TowardZero))
        })
    }

    /// Estimates the decimal logarithm of a power.
    fn power_weight(&self, exponent: &Self) -> SqlResult<f64> {
        let digits = GUARD_DIGITS + exponent.magnitude().max(0);
        let logarithm = Self::from_parts(self.fixed_logarithm(digits)?, digits)?;
        Ok(logarithm.multiply(exponent)?.to_f64() * LOG10_E)
    }

    fn check_logarithm(&self) -> SqlResult<()> {
        let argument = match self.rank() {
            ..0 => "a negative number",
            0 => "zero",
            1.. => return Ok(()),
        };
        Err(SqlError::new(
            SqlState::INVALID_ARGUMENT_FOR_LOGARITHM,
            format!("cannot take logarithm of {argument}"),
        ))
    }

    /// Estimates the position of the first digit of the natural logarithm.
    fn logarithm_weight(&self) -> SqlResult<i32> {
        let distance = self.subtract(&Self::ONE)?.abs();
        if distance <= Self::from_scaled(1, 1) {
            return Ok(if distance.is_zero() { 0 } else { distance.magnitude() - 1 });
        }
        let logarithm = Self::from_parts(self.fixed_logarithm(GUARD_DIGITS)?, GUARD_DIGITS)?;
        Ok(logarithm.to_f64().abs().log10() as i32)
    }

    /// Returns the number times `10^digits`, without a fraction.
    fn fixed(&self, digits: i32) -> BigInt {
        shift_digits(&self.coefficient(), digits - self.scale(), Rounding::TowardZero)
    }

    /// Returns the natural logarithm of a positive number, times `10^digits`.
    fn fixed_logarithm(&self, digits: i32) -> SqlResult<BigInt> {
        let one = series_unit(digits)?;
        let exponent = self.magnitude() - 1;
        let logarithm = logarithm_series(self.fixed(digits - exponent), &one)?;
        Ok(if exponent == 0 { logarithm } else { logarithm + logarithm_series(&one * 10, &one)? * exponent })
    }
}

fn invalid_power(message: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION, message)
}

/// Chooses the scale of an inexact result whose first digit is worth about `10^weight`.
fn result_scale(weight: i32, operand_scale: i32) -> i32 {
    MIN_SIGNIFICANT_DIGITS.saturating_sub(weight).max(operand_scale).min(MAX_INEXACT_SCALE)
}

/// Returns the integer that stands for 1 in a series with this many digits after the decimal point.
fn series_unit(digits: i32) -> SqlResult<BigInt> {
    if digits > MAX_SERIES_DIGITS {
        return Err(SqlError::unsupported(format!("calculating with more than {MAX_SERIES_DIGITS} digits")));
    }
    Ok(power_of_ten(digits))
}

/// Takes roots until a number from 1 to 10 is close to 1, and then sums the series of `2 artanh`.
fn logarithm_series(mut number: BigInt, one: &BigInt) -> SqlResult<BigInt> {
    const ROOTS: u8 = 8;
    for _ in 0..ROOTS {
        number = (number * one).sqrt();
    }
    let mut power = (&number - one) * one / (&number + one);
    let square = &power * &power / one;
    let (mut sum, mut divisor) = (BigInt::ZERO, 1u32);
    while power.sign() != Sign::NoSign {
        count_long_work()?;
        sum += &power / divisor;
        power = power * &square / one;
        divisor += 2;
    }
    Ok(sum << (ROOTS + 1))
}

/// Raises `e` to a power, which gives about `10^weight`. The callback returns the exponent times `10^digits`.
fn exponential(weight: f64, scale: i32, exponent: impl Fn(i32) -> SqlResult<BigInt>) -> SqlResult<Numeric> {
    const HALVINGS: u8 = 20;
    if weight > f64::from(MAX_INTEGER_DIGITS) {
        return Err(overflow());
    }
    if weight < f64::from(-scale - 2) {
        return Numeric::ZERO.round(scale);
    }
    let digits = scale + GUARD_DIGITS + weight.max(0.0) as i32;
    let one = series_unit(digits)?;
    let reduced = exponent(digits)? >> HALVINGS;
    let (mut sum, mut term, mut index) = (BigInt::ZERO, one.clone(), 0u32);
    while term.sign() != Sign::NoSign {
        count_long_work()?;
        sum += &term;
        index += 1;
        term = term * &reduced / &one / index;
    }
    for _ in 0..HALVINGS {
        sum = &sum * &sum / &one;
    }
    Numeric::from_rounded_parts(sum, digits, scale)
}
