//! Calculates exponentials and logarithms of decimals, with as many digits as Cassandra.
//!
//! The calculations use fixed-point numbers: a [`BigInt`] stands for itself divided by 10^`places`.

use num_bigint::{BigInt, Sign};

use super::{BigDecimal, Rounding, shifted, too_many_digits};

/// Minimum number of digits of a result. If the argument has more digits, the result has as many.
const MIN_DIGITS: i64 = 32;
/// Maximum number of digits of an argument. The time of a calculation grows faster than the square of the digits.
const MAX_DIGITS: i64 = 256;
/// Number of additional digits in intermediate results.
const GUARD_DIGITS: i64 = 40;
/// An exponent is halved so many times before the exponential series is added up. The result is then squared as often.
const HALVINGS: u32 = 16;

impl BigDecimal {
    /// Returns e^x for the number x.
    ///
    /// # Errors
    /// Fails if the number has too many digits, or if the result is out of range. The logarithms also fail for numbers
    /// that are not positive.
    pub(in crate::types) fn exponential(&self) -> Result<BigDecimal, String> {
        let digits = self.result_digits()?;
        if self.unscaled.sign() == Sign::NoSign {
            return Ok(BigDecimal::new(1, 0));
        }
        // Larger numbers have results whose scale is out of range.
        if self.digits() - i64::from(self.scale) > 10 {
            return Err("Overflow".to_owned());
        }
        let places = digits + GUARD_DIGITS;
        let number = self.fixed(places)?;
        // e^x = 10^power * e^rest, with 0 <= rest < ln 10.
        let ln_10 = ln_10(places)?;
        let mut power = &number / &ln_10;
        if (&number - &power * &ln_10).sign() == Sign::Minus {
            power -= 1u32;
        }
        let rest = number - &power * ln_10;
        let result = BigDecimal::new(exponential(&rest, places)?, places as i32).rounded_to(digits)?;
        let power = i64::try_from(power).map_err(|_| too_many_digits())?;
        let scale = i32::try_from(i64::from(result.scale) - power).map_err(|_| too_many_digits())?;
        Ok(BigDecimal::new(result.unscaled, scale))
    }

    /// Returns the natural logarithm.
    pub(in crate::types) fn logarithm(&self) -> Result<BigDecimal, String> {
        if self.unscaled.sign() != Sign::Plus {
            return Err("Natural log of number zero or less".to_owned());
        }
        self.ln(self.result_digits()?)
    }

    pub(in crate::types) fn logarithm_10(&self) -> Result<BigDecimal, String> {
        if self.unscaled.sign() != Sign::Plus {
            return Err("Log10 of number zero or less".to_owned());
        }
        let digits = self.result_digits()?;
        // Round the two logarithms like Cassandra. They determine whether the result has zeros at its end.
        let wide = digits + 2;
        let places = wide + GUARD_DIGITS;
        let ln = self.ln(wide)?;
        let ln_10 = BigDecimal::new(ln_10(places)?, places as i32).rounded_to(wide)?;
        if ln.unscaled.sign() == Sign::NoSign {
            return Ok(BigDecimal::new(0, -(digits as i32 + 1)));
        }
        let exponent = |number: &BigDecimal| number.digits() - i64::from(number.scale);
        let scale = (wide - exponent(&ln) + exponent(&ln_10)) as i32;
        let mut quotient = ln.divide(&ln_10, scale, Rounding::HalfEven)?;
        if quotient.digits() > wide {
            quotient = ln.divide(&ln_10, scale - 1, Rounding::HalfEven)?;
        }
        if quotient.multiply(&ln_10)?.subtract(&ln)?.unscaled.sign() == Sign::NoSign {
            quotient = quotient.without_zeros(ln.scale - ln_10.scale);
        }
        quotient.rounded_to(digits)
    }

    /// Returns the natural logarithm of a positive number, with this number of digits.
    fn ln(&self, digits: i64) -> Result<BigDecimal, String> {
        let own_digits = self.digits();
        // The logarithm of a number near 1 begins with up to `own_digits` zeros.
        let places = digits + own_digits + GUARD_DIGITS;
        // The number is `mantissa * 10^exponent`, with 1 <= mantissa < 10.
        let exponent = own_digits - 1 - i64::from(self.scale);
        let mut mantissa = shifted(&self.unscaled, places - (own_digits - 1))?;
        let one = shifted(&BigInt::from(1), places)?;
        if mantissa == one && exponent == 0 {
            return Ok(BigDecimal::new(0, 0));
        }
        let mut halvings = 0u32;
        while &mantissa * 2u32 > &one * 3u32 {
            mantissa /= 2u32;
            halvings += 1;
        }
        // ln m = 2 * artanh((m - 1) / (m + 1)).
        let number = (&mantissa - &one) * &one / (&mantissa + &one);
        let square = &number * &number / &one;
        let sum = artanh(number, |power| power * &square / &one);
        let ln_2 = sum_of_inverses([(14, 31), (10, 49), (6, 161)], places)?;
        let value = sum * 2u32 + ln_2 * halvings + ln_10(places)? * exponent;
        BigDecimal::new(value, places as i32).rounded_to(digits)
    }

    /// Returns the number of digits that the result of a calculation with this number has.
    fn result_digits(&self) -> Result<i64, String> {
        match self.digits().max(MIN_DIGITS) {
            digits @ ..=MAX_DIGITS => Ok(digits),
            _ => {
                Err(format!("exponentials and logarithms of more than {MAX_DIGITS} digits are not supported"))
            }
        }
    }

    /// Returns the number as a fixed-point number.
    fn fixed(&self, places: i64) -> Result<BigInt, String> {
        let missing = places - i64::from(self.scale);
        if missing >= 0 {
            return shifted(&self.unscaled, missing);
        }
        // The number has at most `MAX_DIGITS` digits, so none may be left.
        if -missing > MAX_DIGITS {
            return Ok(BigInt::ZERO);
        }
        Ok(&self.unscaled / shifted(&BigInt::from(1), -missing)?)
    }

    /// Rounds the number to at most `digits` digits.
    fn rounded_to(&self, digits: i64) -> Result<BigDecimal, String> {
        let excess = self.digits() - digits;
        if excess <= 0 {
            return Ok(self.clone());
        }
        let rounded = self.divide(&BigDecimal::new(1, 0), self.scale - excess as i32, Rounding::HalfEven)?;
        // Rounding up can add a digit: 99.9 becomes 100.
        rounded.rounded_to(digits)
    }
}

/// Returns e^x for the fixed-point number x, which must be at least 0 and less than ln 10.
fn exponential(number: &BigInt, places: i64) -> Result<BigInt, String> {
    let one = shifted(&BigInt::from(1), places)?;
    let reduced = number / (1u32 << HALVINGS);
    let (mut sum, mut term) = (one.clone(), one.clone());
    for divisor in 1u32.. {
        term = term * &reduced / &one / divisor;
        if term.sign() == Sign::NoSign {
            break;
        }
        sum += &term;
    }
    for _ in 0..HALVINGS {
        sum = &sum * &sum / &one;
    }
    Ok(sum)
}

fn ln_10(places: i64) -> Result<BigInt, String> {
    sum_of_inverses([(46, 31), (34, 49), (20, 161)], places)
}

/// Returns the sum of `factor * artanh(1 / number)` as a fixed-point number. Each term has a factor and a number. The
/// logarithms of small numbers are such sums.
fn sum_of_inverses(terms: [(u32, u32); 3], places: i64) -> Result<BigInt, String> {
    let one = shifted(&BigInt::from(1), places)?;
    let mut total = BigInt::ZERO;
    for (factor, number) in terms {
        total += artanh(&one / number, |power| power / (number * number)) * factor;
    }
    Ok(total)
}

/// Returns artanh x = x + x^3/3 + x^5/5 + ... for the fixed-point number x. `next` multiplies a power of x by x^2.
fn artanh(number: BigInt, next: impl Fn(BigInt) -> BigInt) -> BigInt {
    let (mut sum, mut power) = (number.clone(), number);
    for divisor in (3u32..).step_by(2) {
        power = next(power);
        if power.sign() == Sign::NoSign {
            break;
        }
        sum += &power / divisor;
    }
    sum
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn number(text: &str) -> BigDecimal {
        BigDecimal::from_text(text).unwrap()
    }

    /// The expected values are those of the library that Cassandra uses.
    #[test]
    fn results_have_the_digits_that_cassandra_returns() {
        let exponentials = [
            ("0", "1"),
            ("1.0", "2.7182818284590452353602874713527"),
            ("-2.50", "0.082084998623898795169528674467160"),
            ("100", "2.6881171418161354484126255515800E+43"),
            ("12.3456", "229946.05110989951095535065534062"),
            ("-1000.5", "3.0787246988048834641772868393638E-435"),
            ("1e-5", "1.0000100000500001666670833341667"),
        ];
        for (text, expected) in exponentials {
            assert_eq!(number(text).exponential().unwrap().to_string(), expected, "{text}");
        }
        let logarithms = [
            ("1.0", "0", "0E+33"),
            ("100", "4.6051701859880913680359829093687", "2"),
            ("0.1", "-2.3025850929940456840179914546844", "-1"),
            ("1000", "6.9077552789821370520539743640531", "3.0000000000000000000000000000000"),
            ("1e10", "23.025850929940456840179914546844", "1E+1"),
            (
                "1.0000000001",
                "9.9999999995000000000333333333308E-11",
                "4.3429448188153710355741397580695E-11",
            ),
            ("99", "4.5951198501345899268524340518102", "1.9956351945975499153402557777533"),
            (
                "123456789012345678901234567890123456.789",
                "80.8011992771072515016847026244413711483",
                "35.0915149772126998957108302782343211744",
            ),
        ];
        for (text, natural, decimal) in logarithms {
            assert_eq!(number(text).logarithm().unwrap().to_string(), natural, "{text}");
            assert_eq!(number(text).logarithm_10().unwrap().to_string(), decimal, "{text}");
        }
    }

    #[test]
    fn numbers_out_of_range_are_rejected() {
        for text in ["1e11", "-1e2147483647", &"1".repeat(300)] {
            assert!(number(text).exponential().is_err(), "{text}");
        }
        assert!(number("0").logarithm().is_err() && number("-1").logarithm_10().is_err());
        for text in ["1e2147483647", "1e-2147483647"] {
            assert!(number(text).logarithm().is_ok() && number(text).logarithm_10().is_ok(), "{text}");
        }
        assert_eq!(
            number("1e-2147483647").exponential().unwrap().to_string(),
            format!("1.{}", "0".repeat(31))
        );
    }
}
