//! The binary format of decimal numbers in PostgreSQL's protocol.
//!
//! Four 16-bit words give the number of groups, the weight of the first group, the sign and the scale.
//! Each following word is a group of four decimal digits.

use num_bigint::BigInt;

use super::arithmetic::{Rounding, shift_digits};
use super::number::{Form, MAX_SCALE, Numeric, count_digits};
use crate::error::{SqlError, SqlResult};
use crate::scan::{check_consumed, take_array};
use crate::sql_state::SqlState;

const POSITIVE: u16 = 0;
const NEGATIVE: u16 = 0x4000;
const NOT_A_NUMBER: u16 = 0xc000;
const INFINITY: u16 = 0xd000;
const NEGATIVE_INFINITY: u16 = 0xf000;
/// PostgreSQL sends this scale with the infinities.
const INFINITY_SCALE: u16 = 32;

impl Numeric {
    pub(crate) fn parse_binary(mut bytes: &[u8]) -> SqlResult<Self> {
        let invalid = |part: &str| {
            let message = format!("invalid {part} in external \"numeric\" value");
            SqlError::new(SqlState::INVALID_BINARY_REPRESENTATION, message)
        };
        let mut word = || take_array(&mut bytes).map(u16::from_be_bytes);
        let (count, weight, sign, scale) = (word()?, word()? as i16, word()?, i32::from(word()?));
        if scale > MAX_SCALE {
            return Err(invalid("scale"));
        }
        // Groups beyond the scale are dropped here, which spares a division by a huge power of ten.
        let kept_groups = (i32::from(weight) + 2 + scale / 4).clamp(0, count.into());
        let mut digits = Vec::new();
        for _ in 0..count {
            let group = word()?;
            if group > 9999 {
                return Err(invalid("digit"));
            }
            digits.extend([1000, 100, 10, 1].map(|unit| b'0' + (group / unit % 10) as u8));
        }
        check_consumed(bytes)?;
        digits.truncate(4 * kept_groups as usize);
        count_digits(digits.len())?;
        let magnitude = BigInt::parse_bytes(&digits, 10).unwrap_or_default();
        let coefficient = match sign {
            POSITIVE => magnitude,
            NEGATIVE => -magnitude,
            NOT_A_NUMBER => return Ok(Self::NAN),
            INFINITY => return Ok(Self::INFINITY),
            NEGATIVE_INFINITY => return Ok(Self::NEGATIVE_INFINITY),
            _ => return Err(invalid("sign")),
        };
        let shift = 4 * (i32::from(weight) + 1 - kept_groups) + scale;
        if scale == 0 && shift > 0 {
            return Self::from_parts(coefficient, -shift);
        }
        count_digits(shift.unsigned_abs() as usize)?;
        Self::from_parts(shift_digits(&coefficient, shift, Rounding::TowardZero), scale)
    }

    pub(crate) fn write_binary(&self, out: &mut Vec<u8>) {
        let (sign, scale) = match self.0 {
            Form::NotANumber => (NOT_A_NUMBER, 0),
            Form::Infinity => (INFINITY, INFINITY_SCALE),
            Form::NegativeInfinity => (NEGATIVE_INFINITY, INFINITY_SCALE),
            _ => (if self.is_negative() { NEGATIVE } else { POSITIVE }, self.scale() as u16),
        };
        let digits = self.digits();
        let first_exponent = digits.len() as i32 - self.scale() - 1;
        let significant = digits.trim_end_matches('0');
        let weight = if significant.is_empty() { 0 } else { first_exponent.div_euclid(4) };
        let mut groups: Vec<u16> = Vec::new();
        for (index, digit) in significant.bytes().enumerate() {
            let exponent = first_exponent - index as i32;
            let group = (weight - exponent.div_euclid(4)) as usize;
            groups.resize(group + 1, 0);
            groups[group] += u16::from(digit - b'0') * 10u16.pow(exponent.rem_euclid(4) as u32);
        }
        let header = [groups.len() as u16, weight as u16, sign, scale];
        out.extend(header.iter().chain(&groups).flat_map(|word| word.to_be_bytes()));
    }
}
