//! Converts decimal numbers to and from text and floating-point numbers.

use std::fmt;

use num_bigint::BigInt;

use super::number::{Form, MAX_INTEGER_DIGITS, MAX_SCALE, Numeric, count_digits, overflow};
use crate::error::{SqlError, SqlResult};
use crate::scan::{split_sign, trim_space};
use crate::supervision::count_bytes;

impl Numeric {
    /// Reads a number such as `-1.50`, `.5e3`, `NaN` or `Infinity`.
    pub fn parse(text: &str) -> SqlResult<Self> {
        let invalid = || SqlError::invalid_text("numeric", text);
        let (is_negative, unsigned) = split_sign(trim_space(text));
        if unsigned.starts_with(|first: char| first.is_ascii_alphabetic()) {
            return match unsigned.to_ascii_lowercase().as_str() {
                "nan" if unsigned == trim_space(text) => Ok(Self::NAN),
                "inf" | "infinity" => Ok(if is_negative { Self::NEGATIVE_INFINITY } else { Self::INFINITY }),
                _ => Err(invalid()),
            };
        }
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits = whole.bytes().chain(fraction.bytes());
        let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        let exponent_digits = split_sign(exponent).1;
        if whole.len() + fraction.len() == 0
            || exponent_digits.is_empty()
            || ![whole, fraction, exponent_digits].into_iter().all(is_number)
        {
            return Err(invalid());
        }
        let exponent: i32 = exponent.parse().map_err(|_| overflow())?;
        let scale = i32::try_from(fraction.len() as i64 - i64::from(exponent)).map_err(|_| overflow())?;
        if whole.len() + fraction.len() <= 18 && (0..=MAX_SCALE).contains(&scale) {
            let small = digits.fold(0, |number, digit| number * 10 + i64::from(digit - b'0'));
            return Ok(Self(Form::Small(if is_negative { -small } else { small }, scale as u16)));
        }
        let digits: Vec<u8> = digits.skip_while(|digit| *digit == b'0').collect();
        if digits.len() > (MAX_INTEGER_DIGITS + MAX_SCALE) as usize {
            return Err(overflow());
        }
        count_digits(digits.len())?;
        let large = BigInt::parse_bytes(&digits, 10).unwrap_or_default();
        Self::from_parts(if is_negative { -large } else { large }, scale)
    }

    pub(crate) fn from_float(float: f64, significant_digits: usize) -> Self {
        let text = format!("{float:.*e}", significant_digits - 1);
        Self::parse(&text).map_or(Self::NAN, |number| number.trim_scale())
    }

    /// Returns the nearest floating-point number, which is an infinity or zero beyond their range.
    pub fn to_f64(&self) -> f64 {
        match self.0 {
            Form::Small(small, 0) => small as f64,
            // Both operands are exact, so the division is the only rounding.
            Form::Small(small, scale @ ..=18) if small.unsigned_abs() < 1 << f64::MANTISSA_DIGITS => {
                small as f64 / 10i64.pow(scale.into()) as f64
            }
            _ => self.to_string().parse().unwrap_or(f64::NAN),
        }
    }

    /// Drops the zeros at the end of the fraction.
    pub fn trim_scale(&self) -> Self {
        if self.is_zero() {
            return Self::ZERO;
        }
        let zeros = self.digits().bytes().rev().take_while(|digit| *digit == b'0').count();
        self.truncate((self.scale() - zeros as i32).max(0)).unwrap_or_else(|_| self.clone())
    }

    /// Returns the digits of the coefficient, without a sign. Returns none if the work must stop.
    pub(crate) fn digits(&self) -> String {
        match &self.0 {
            Form::Small(small, _) => small.unsigned_abs().to_string(),
            _ => {
                let (first, scale) = self.parts();
                let zeros = usize::try_from(-scale).unwrap_or(0);
                match count_digits(first.bits() as usize / 3).and_then(|()| count_bytes(zeros)) {
                    Ok(()) => first.magnitude().to_string() + &"0".repeat(zeros),
                    Err(_) => String::new(),
                }
            }
        }
    }
}

impl fmt::Display for Numeric {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.is_negative() { "-" } else { "" };
        match self.0 {
            Form::NotANumber => formatter.write_str("NaN"),
            Form::Infinity | Form::NegativeInfinity => write!(formatter, "{sign}Infinity"),
            Form::Small(small, 0) => write!(formatter, "{small}"),
            Form::Large(_, 0) | Form::Shifted(..) => write!(formatter, "{sign}{}", self.digits()),
            Form::Small(_, scale) | Form::Large(_, scale) => {
                let (digits, scale) = (self.digits(), usize::from(scale));
                let (whole, fraction) = digits.split_at(digits.len().saturating_sub(scale));
                write!(formatter, "{sign}{whole:0>1}.{fraction:0>scale$}")
            }
        }
    }
}
