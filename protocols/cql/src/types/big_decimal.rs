//! Calculates with `decimal` values, in the same way as Java's `BigDecimal`.

mod logarithm;

use std::{cmp::Ordering, fmt};

use num_bigint::{BigInt, Sign};

use super::decimal::decimal_from_text;

/// Maximum number of digits of a number to which zeros are appended. Without this limit, the sum of two numbers with
/// very different exponents could need any amount of memory.
const MAX_DIGITS: u64 = 65_536;

/// A decimal number: `unscaled * 10^-scale`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BigDecimal {
    unscaled: BigInt,
    scale: i32,
}

#[derive(Clone, Copy)]
enum Rounding {
    /// Rounds towards zero.
    Down,
    /// Rounds to the nearest number, and away from zero if two numbers are equally near.
    HalfUp,
    /// Rounds to the nearest number, and to an even last digit if two numbers are equally near.
    HalfEven,
}

impl BigDecimal {
    pub(crate) fn new(unscaled: impl Into<BigInt>, scale: i32) -> BigDecimal {
        BigDecimal { unscaled: unscaled.into(), scale }
    }

    /// Decodes a serialized `decimal`. Returns `None` if the value is too short.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<BigDecimal> {
        let (scale, unscaled) = bytes.split_first_chunk::<4>()?;
        Some(BigDecimal::new(BigInt::from_signed_bytes_be(unscaled), i32::from_be_bytes(*scale)))
    }

    /// Parses a literal such as `-12.50e3`.
    pub(super) fn from_text(text: &str) -> Option<BigDecimal> {
        BigDecimal::from_bytes(&decimal_from_text(text)?)
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        [&self.scale.to_be_bytes()[..], &self.unscaled.to_signed_bytes_be()].concat()
    }

    /// Returns the number of digits, including zeros at the end.
    fn digits(&self) -> i64 {
        self.unscaled.magnitude().to_string().len() as i64
    }

    /// Returns the unscaled value that the number has with another scale. `scale` must not be lower than the number's
    /// own scale.
    fn at_scale(&self, scale: i32) -> Result<BigInt, String> {
        shifted(&self.unscaled, i64::from(scale) - i64::from(self.scale))
    }

    /// Returns the sum of two numbers.
    ///
    /// # Errors
    /// Fails if the exponents of the numbers differ so much that the result would have too many digits. The other
    /// calculations have the same limit.
    pub(crate) fn add(&self, other: &BigDecimal) -> Result<BigDecimal, String> {
        let scale = self.scale.max(other.scale);
        Ok(BigDecimal::new(self.at_scale(scale)? + other.at_scale(scale)?, scale))
    }

    pub(crate) fn subtract(&self, other: &BigDecimal) -> Result<BigDecimal, String> {
        self.add(&other.negated())
    }

    pub(super) fn multiply(&self, other: &BigDecimal) -> Result<BigDecimal, String> {
        let scale = self.scale.checked_add(other.scale).ok_or_else(too_many_digits)?;
        Ok(BigDecimal::new(&self.unscaled * &other.unscaled, scale))
    }

    pub(super) fn negated(&self) -> BigDecimal {
        BigDecimal::new(-&self.unscaled, self.scale)
    }

    pub(super) fn absolute(&self) -> BigDecimal {
        if self.unscaled.sign() == Sign::Minus { self.negated() } else { self.clone() }
    }

    /// Divides by `divisor`, which must not be zero. The result has the given scale.
    fn divide(&self, divisor: &BigDecimal, scale: i32, rounding: Rounding) -> Result<BigDecimal, String> {
        let shift = i64::from(scale) - i64::from(self.scale) + i64::from(divisor.scale);
        let dividend = shifted(&self.unscaled, shift.max(0))?;
        let divisor = shifted(&divisor.unscaled, (-shift).max(0))?;
        let (quotient, remainder) = (&dividend / &divisor, &dividend % &divisor);
        let order = (remainder.magnitude() + remainder.magnitude()).cmp(divisor.magnitude());
        let away = match rounding {
            Rounding::Down => false,
            Rounding::HalfUp => order != Ordering::Less,
            Rounding::HalfEven => order.is_gt() || (order.is_eq() && quotient.bit(0)),
        };
        let step: i32 = match (away, dividend.sign() == divisor.sign()) {
            (false, _) => 0,
            (true, true) => 1,
            (true, false) => -1,
        };
        Ok(BigDecimal::new(quotient + step, scale))
    }

    /// Divides by a whole number, which must not be 0. The scale stays the same.
    pub(crate) fn divide_by(&self, divisor: u64) -> Result<BigDecimal, String> {
        self.divide(&BigDecimal::new(divisor, 0), self.scale, Rounding::HalfEven)
    }

    /// Divides with as many digits as Cassandra: at least 32, and at most 1000 after the decimal point.
    pub(super) fn quotient(&self, divisor: &BigDecimal) -> Result<BigDecimal, String> {
        if divisor.unscaled.sign() == Sign::NoSign {
            return Err("BigInteger divide by zero".to_owned());
        }
        let exponent = |number: &BigDecimal| number.digits() - i64::from(number.scale);
        let scales = [32 - (exponent(self) - exponent(divisor)), self.scale.into(), divisor.scale.into(), 32];
        let scale = scales.into_iter().fold(i64::MIN, i64::max).min(1000) as i32;
        Ok(self.divide(divisor, scale, Rounding::HalfUp)?.without_zeros(i32::MIN))
    }

    /// Returns the remainder of a division whose quotient is a whole number. The remainder has the sign of `self`.
    pub(super) fn remainder(&self, divisor: &BigDecimal) -> Result<BigDecimal, String> {
        if divisor.unscaled.sign() == Sign::NoSign {
            let is_zero = self.unscaled.sign() == Sign::NoSign;
            return Err(if is_zero { "Division undefined" } else { "Division by zero" }.to_owned());
        }
        let quotient = self.divide(divisor, 0, Rounding::Down)?;
        if quotient.unscaled.sign() == Sign::NoSign {
            return Ok(self.clone());
        }
        let quotient = quotient.without_zeros(self.scale.saturating_sub(divisor.scale));
        self.subtract(&quotient.multiply(divisor)?)
    }

    /// Rounds to a whole number.
    pub(super) fn rounded(&self) -> Result<BigDecimal, String> {
        self.divide(&BigDecimal::new(1, 0), 0, Rounding::HalfUp)
    }

    /// Returns the whole part of the number.
    pub(super) fn whole(&self) -> Result<BigInt, String> {
        if self.scale <= 0 {
            return shifted(&self.unscaled, -i64::from(self.scale));
        }
        // A number has no whole part if the decimal point is before its first digit.
        if i64::from(self.scale) >= self.digits() {
            return Ok(BigInt::ZERO);
        }
        Ok(&self.unscaled / shifted(&BigInt::from(1), self.scale.into())?)
    }

    /// Removes trailing zeros while the number's scale is higher than `scale`.
    fn without_zeros(mut self, scale: i32) -> BigDecimal {
        if self.unscaled.sign() == Sign::NoSign {
            return BigDecimal::new(0, 0);
        }
        while self.scale > scale && (&self.unscaled % 10u32).sign() == Sign::NoSign {
            self.unscaled /= 10u32;
            self.scale -= 1;
        }
        self
    }

    /// Returns the lowest 64 bits of the whole part.
    pub(super) fn low_bits(&self) -> i64 {
        let scale = i64::from(self.scale);
        // With a scale of -64 or less, the number is a multiple of 10^64, and so of 2^64. If 8^scale is larger than the
        // unscaled value, the number has no whole part.
        if scale <= -64 || 3 * scale > self.unscaled.bits() as i64 {
            return 0;
        }
        let factor = BigInt::from(10).pow(scale.unsigned_abs() as u32);
        low_bits(&if scale > 0 { &self.unscaled / factor } else { &self.unscaled * factor })
    }
}

/// Returns the lowest 64 bits of a number in two's complement.
pub(super) fn low_bits(number: &BigInt) -> i64 {
    let magnitude = number.iter_u64_digits().next().unwrap_or(0) as i64;
    if number.sign() == Sign::Minus { magnitude.wrapping_neg() } else { magnitude }
}

/// Appends zeros to the digits of a number. Fails if the result would have too many digits.
fn shifted(number: &BigInt, zeros: i64) -> Result<BigInt, String> {
    if zeros == 0 || number.sign() == Sign::NoSign {
        return Ok(number.clone());
    }
    // A digit takes less than four bits, so the number has at least `bits / 4` digits.
    let fits = |zeros: &u32| u64::from(*zeros) + number.bits() / 4 <= MAX_DIGITS;
    let zeros = u32::try_from(zeros).ok().filter(fits).ok_or_else(too_many_digits)?;
    Ok(number * BigInt::from(10).pow(zeros))
}

fn too_many_digits() -> String {
    format!("the result would have more than {MAX_DIGITS} digits")
}

impl fmt::Display for BigDecimal {
    /// Prints the number like Java's `BigDecimal.toString`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.unscaled.sign() == Sign::Minus { "-" } else { "" };
        let digits = self.unscaled.magnitude().to_string();
        let scale = i64::from(self.scale);
        let exponent = digits.len() as i64 - 1 - scale;
        if scale == 0 {
            write!(f, "{sign}{digits}")
        } else if scale > 0 && exponent >= -6 {
            let width = self.scale as usize + 1;
            let digits = format!("{digits:0>width$}");
            let (whole, fraction) = digits.split_at(digits.len() - self.scale as usize);
            write!(f, "{sign}{whole}.{fraction}")
        } else {
            let (first, rest) = digits.split_at(1);
            let point = if rest.is_empty() { "" } else { "." };
            write!(f, "{sign}{first}{point}{rest}E{exponent:+}")
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::prelude::*;

    use super::*;

    fn number(text: &str) -> BigDecimal {
        BigDecimal::from_text(text).unwrap()
    }

    #[test]
    fn results_have_the_scale_that_java_gives_them() {
        let cases = [
            (number("1.50").add(&number("2")), "3.50"),
            (number("1").subtract(&number("1.0")), "0.0"),
            (number("1.5").multiply(&number("-2.25")), "-3.375"),
            (number("10").quotient(&number("4")), "2.5"),
            (number("1").quotient(&number("3")), "0.33333333333333333333333333333333"),
            (number("200").quotient(&number("2")), "1E+2"),
            (number("5").remainder(&number("1.5")), "0.5"),
            (number("-5.25").remainder(&number("2")), "-1.25"),
            (number("1.10").remainder(&number("3")), "1.10"),
            (number("2.50").rounded(), "3"),
            (number("-2.5").rounded(), "-3"),
            (number("2.5").divide_by(2), "1.2"),
            (number("3.5").divide_by(2), "1.8"),
            (number("-7").divide_by(2), "-4"),
        ];
        for (result, text) in cases {
            assert_eq!(result.unwrap().to_string(), text);
        }
    }

    #[test]
    fn numbers_are_printed_like_java_prints_them() {
        for text in ["0", "-12", "1.50", "0.000001", "1E-7", "1.23E+5", "-1.5E-10", "0E+3"] {
            assert_eq!(number(text).to_string(), text);
        }
        assert_eq!(number("12e3").to_string(), "1.2E+4");
    }

    #[test]
    fn results_that_would_be_too_long_are_rejected() {
        assert!(number("1e2147483647").add(&number("1")).is_err());
        assert!(number("1e-2147483647").multiply(&number("1e-5")).is_err());
        assert_eq!(number("1e2147483647").low_bits(), 0);
        assert_eq!(number("1e-2147483647").low_bits(), 0);
    }

    proptest! {
        #[test]
        fn small_numbers_agree_with_i128(
            a in -100_000i64..100_000,
            b in -100_000i64..100_000,
            scales in (0i32..4, 0i32..4),
        ) {
            let (x, y) = (BigDecimal::new(a, scales.0), BigDecimal::new(b, scales.1));
            let scaled = |number: &BigDecimal, scale| i128::try_from(number.at_scale(scale).unwrap()).unwrap();
            let (ia, ib) = (scaled(&x, 8), scaled(&y, 8));
            prop_assert_eq!(scaled(&x.add(&y).unwrap(), 8), ia + ib);
            prop_assert_eq!(scaled(&x.multiply(&y).unwrap(), 16), ia * ib);
            if b != 0 {
                prop_assert_eq!(scaled(&x.remainder(&y).unwrap(), 8), ia % ib);
            }
            prop_assert_eq!(i128::from(x.low_bits()), ia / 100_000_000);
            prop_assert_eq!(BigDecimal::from_bytes(&x.to_bytes()), Some(x));
        }
    }
}
