//! The text of `real` and `double precision`.

use crate::error::{SqlError, SqlResult};
use crate::scan::{append, trim_space};
use crate::sql_state::SqlState;
use crate::sql_type::{BaseType, SqlType};

/// Reads a number, and fails if it is too large for the type or so small that it would become zero.
pub(crate) fn parse_float(base: BaseType, text: &str) -> SqlResult<f64> {
    let (trimmed, sql_type) = (trim_space(text), SqlType::from(base));
    let float = read(base, trimmed).ok_or_else(|| SqlError::invalid_text(sql_type, text))?;
    let mut mantissa = trimmed.bytes().take_while(|byte| !matches!(byte, b'e' | b'E'));
    if (float.is_infinite() || float == 0.0) && mantissa.any(|byte| matches!(byte, b'1'..=b'9')) {
        let message = format!("\"{trimmed}\" is out of range for type {sql_type}");
        return Err(SqlError::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, message));
    }
    Ok(if float.is_nan() { f64::NAN } else { float })
}

fn read(base: BaseType, text: &str) -> Option<f64> {
    if base == BaseType::Float4 { text.parse::<f32>().ok().map(f64::from) } else { text.parse().ok() }
}

/// Appends the shortest text that is read back as the same number.
pub(crate) fn write_float(base: BaseType, float: f64, out: &mut Vec<u8>) {
    if float.is_nan() {
        return append(out, "NaN");
    }
    out.extend(float.is_sign_negative().then_some(b'-'));
    if float.is_infinite() {
        return append(out, "Infinity");
    }
    let (digits, exponent) = shortest_digits(base, float.abs());
    let plain_digits = if base == BaseType::Float4 { f32::DIGITS } else { f64::DIGITS };
    let is_plain = (-4..plain_digits as i32).contains(&exponent);
    if is_plain && exponent < 0 {
        let width = digits.len() + exponent.unsigned_abs() as usize - 1;
        return append(out, format_args!("0.{digits:0>width$}"));
    }
    let width = if is_plain { exponent as usize + 1 } else { 1 };
    let (whole, fraction) = digits.split_at(width.min(digits.len()));
    append(out, format_args!("{whole:0<width$}{}{fraction}", if fraction.is_empty() { "" } else { "." }));
    if !is_plain {
        append(out, format_args!("e{exponent:+03}"));
    }
}

/// Returns the digits of a number that is not negative, and the decimal exponent of the first digit.
///
/// PostgreSQL differs from Rust in two ways. It rounds a tie in the last digit to even, and it never prints a
/// number that is exactly halfway between two floats.
fn shortest_digits(base: BaseType, float: f64) -> (String, i32) {
    let split = |text: &str| {
        let (mantissa, exponent) = text.split_once('e').unwrap_or((text, "0"));
        (mantissa.replace('.', ""), exponent.parse().unwrap_or(0))
    };
    let shortest =
        split(&if base == BaseType::Float4 { format!("{:e}", float as f32) } else { format!("{float:e}") });
    let may_be_tie =
        shortest.0.len() > if base == BaseType::Float4 { f32::DIGITS } else { f64::DIGITS } as usize;
    if !may_be_tie && !is_halfway(base, &shortest) {
        return shortest;
    }
    for precision in shortest.0.len() - 1..17 {
        let text = format!("{float:.precision$e}");
        let rounded = split(&text);
        if read(base, &text) == Some(float) && !is_halfway(base, &rounded) {
            return rounded;
        } else if !is_halfway(base, &shortest) {
            break;
        }
    }
    shortest
}

/// Returns true for an integer that has exactly one significant bit more than the type can hold.
fn is_halfway(base: BaseType, (digits, exponent): &(String, i32)) -> bool {
    let mantissa_bits = if base == BaseType::Float4 { f32::MANTISSA_DIGITS } else { f64::MANTISSA_DIGITS };
    let significant_bits = || {
        let zeros = u32::try_from(exponent + 1 - digits.len() as i32).ok()?;
        let number = digits.parse::<u128>().ok()?.checked_mul(5u128.checked_pow(zeros)?)?;
        Some(number.checked_ilog2()? + 1 - number.trailing_zeros())
    };
    significant_bits() == Some(mantissa_bits + 1)
}
