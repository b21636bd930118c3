//! Keeps decimal numbers within the type `NUMERIC`, which has 29 digits before the point and 9 after it.

use sql_types::{Datum, Numeric, SqlResult};

use crate::errors::out_of_range;

pub(super) const SCALE: i32 = 9;
const INTEGER_DIGITS: u32 = 29;

/// Rounds a number to nine decimal places, checks its range, and drops the zeros at the end of its fraction.
pub fn fit_numeric(number: &Numeric) -> SqlResult<Numeric> {
    let rounded = number.round(number.scale().min(SCALE))?;
    if !rounded.is_finite() || rounded.abs() >= Numeric::from(10_i128.pow(INTEGER_DIGITS)) {
        return Err(out_of_range("numeric overflow"));
    }
    Ok(rounded.trim_scale())
}

pub(super) fn numeric_result(number: SqlResult<Numeric>) -> SqlResult<Datum> {
    fit_numeric(&number?).map(Datum::Numeric)
}

/// Divides, and cuts the quotient one digit after the scale, so that [`fit_numeric`] rounds it only once.
pub(super) fn quotient(dividend: &Numeric, divisor: &Numeric) -> SqlResult<Numeric> {
    let unit = Numeric::from_scaled(1, SCALE as u16 + 1);
    dividend.divide_truncated(&divisor.multiply(&unit)?)?.multiply(&unit)
}
