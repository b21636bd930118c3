//! Functions and operators of bit strings, and those that address the bits of a `bytea`.

use sql_types::{Datum, SqlError, SqlResult, SqlState, check_value_size, lowest_bits};

use crate::binary::checked_index;
use crate::call::{Accumulator, FunctionCall};
use crate::errors::invalid_parameter;
use crate::signature::{BIT, BYTEA, INT4, INT8, Signatures, VARBIT};
use crate::text::strings::{join, overlay, substring};

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("||", &[VARBIT, VARBIT], VARBIT, |call| join(&[call.text(0)?, call.text(1)?]));
    table.scalar("&", &[BIT, BIT], BIT, |call| combine('&', call.text(0)?, call.text(1)?));
    table.scalar("|", &[BIT, BIT], BIT, |call| combine('|', call.text(0)?, call.text(1)?));
    table.scalar("#", &[BIT, BIT], BIT, |call| combine('#', call.text(0)?, call.text(1)?));
    table.scalar("~", &[BIT], BIT, |call| combine('#', call.text(0)?, &"1".repeat(call.text(0)?.len())));
    table.scalar("<<", &[BIT, INT4], BIT, |call| Ok(shift_left(call.text(0)?, call.int(1)?)));
    table.scalar(">>", &[BIT, INT4], BIT, |call| Ok(shift_left(call.text(0)?, -call.int(1)?)));
    table.aggregate::<Combined<'&'>>("bit_and", &[BIT], BIT);
    table.aggregate::<Combined<'|'>>("bit_or", &[BIT], BIT);
    table.aggregate::<Combined<'#'>>("bit_xor", &[BIT], BIT);

    for name in ["length", "bit_length"] {
        table.scalar(name, &[BIT], INT4, |call| Ok(Datum::Int(call.text(0)?.len() as i64)));
    }
    table.scalar("octet_length", &[BIT], INT4, |call| Ok(Datum::Int(call.text(0)?.len().div_ceil(8) as i64)));
    table.scalar("bit_count", &[BIT], INT8, |call| Ok(Datum::Int(call.text(0)?.matches('1').count() as i64)));
    table.scalar("position", &[BIT, BIT], INT4, |call| {
        let digits = call.text(0)?;
        Ok(Datum::Int(
            digits.find(call.text(1)?).filter(|_| !digits.is_empty()).map_or(0, |place| place as i64 + 1),
        ))
    });
    for count in 2..=3 {
        table.scalar("substring", &[BIT, INT4, INT4][..count], BIT, substring);
        table.scalar("overlay", &[BIT, BIT, INT4, INT4][..=count], BIT, overlay);
    }
    table.scalar("get_bit", &[BIT, INT4], INT4, |call| {
        let digits = call.string(0)?;
        Ok(Datum::Int((digits[checked_index(call, digits.len())?] & 1).into()))
    });
    table.scalar("set_bit", &[BIT, INT4, INT4], BIT, |call| {
        let mut digits = call.string(0)?.to_vec();
        digits[checked_index(call, call.string(0)?.len())?] = b'0' + new_bit(call)?;
        Ok(call.string_result(&digits))
    });
    // The binder calls this function for the cast of an integer to `bit(n)`.
    for integer in [INT4, INT8] {
        table.scalar("bit", &[integer, INT4], BIT, |call| {
            let length = call.int(1)?.max(1) as usize;
            check_value_size(length)?;
            Ok(String::from_iter(lowest_bits(call.int(0)?, length)).into())
        });
    }
    declare_for_bytes(table);
}

fn declare_for_bytes(table: &mut Signatures) {
    table.scalar("bit_count", &[BYTEA], INT8, |call| {
        Ok(Datum::Int(call.bytes(0)?.iter().map(|byte| i64::from(byte.count_ones())).sum()))
    });
    table.scalar("get_bit", &[BYTEA, INT8], INT4, |call| {
        let index = checked_index(call, 8 * call.bytes(0)?.len())?;
        Ok(Datum::Int((call.bytes(0)?[index / 8] >> (index % 8) & 1).into()))
    });
    table.scalar("set_bit", &[BYTEA, INT8, INT4], BYTEA, |call| {
        let mut bytes = call.bytes(0)?.to_vec();
        let index = checked_index(call, 8 * bytes.len())?;
        bytes[index / 8] = bytes[index / 8] & !(1 << (index % 8)) | new_bit(call)? << (index % 8);
        Ok(Datum::bytes(bytes))
    });
}

fn new_bit(call: &FunctionCall<'_>) -> SqlResult<u8> {
    match call.int(2)? {
        bit @ 0..=1 => Ok(bit as u8),
        _ => Err(invalid_parameter("new bit must be 0 or 1")),
    }
}

fn combine(operator: char, left: &str, right: &str) -> SqlResult<Datum> {
    let (name, is_set): (_, fn(u8, u8) -> bool) = match operator {
        '&' => ("AND", |left, right| left & right == b'1'),
        '|' => ("OR", |left, right| left | right == b'1'),
        _ => ("XOR", |left, right| left != right),
    };
    if left.len() != right.len() {
        return Err(SqlError::new(
            SqlState::STRING_DATA_LENGTH_MISMATCH,
            format!("cannot {name} bit strings of different sizes"),
        ));
    }
    Ok(String::from_iter(
        left.bytes().zip(right.bytes()).map(|(left, right)| if is_set(left, right) { '1' } else { '0' }),
    )
    .into())
}

/// Shifts a bit string to the left, and fills it with zeros. A negative count shifts it to the right.
fn shift_left(digits: &str, count: i64) -> Datum {
    let zeros = "0".repeat(digits.len().min(count.unsigned_abs() as usize));
    if count < 0 { [&zeros, &digits[..digits.len() - zeros.len()]] } else { [&digits[zeros.len()..], &zeros] }
        .concat()
        .into()
}

#[derive(Default)]
struct Combined<const OPERATOR: char>(Datum);

impl<const OPERATOR: char> Accumulator for Combined<OPERATOR> {
    fn add(&mut self, call: &FunctionCall<'_>) -> SqlResult<()> {
        self.0 = self
            .0
            .as_str()
            .map_or_else(|| Ok(call.value(0).clone()), |digits| combine(OPERATOR, digits, call.text(0)?))?;
        Ok(())
    }

    fn finish(&mut self, _: &FunctionCall<'_>) -> SqlResult<Datum> {
        Ok(self.0.clone())
    }

    fn memory_bytes(&self) -> usize {
        self.0.memory_bytes()
    }
}
