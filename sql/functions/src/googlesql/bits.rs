//! Operations on the bits of `INT64` and `BYTES`.

use sql_types::{Datum, SqlResult};

use crate::call::FunctionCall;
use crate::errors::invalid_parameter;
use crate::signature::{BOOL, BYTEA, INT8, Signatures};

pub(super) fn declare(table: &mut Signatures) {
    let both = &[INT8, INT8];
    table.scalar("&", both, INT8, |call| Ok((call.int(0)? & call.int(1)?).into()));
    table.scalar("|", both, INT8, |call| Ok((call.int(0)? | call.int(1)?).into()));
    table.scalar("^", both, INT8, |call| Ok((call.int(0)? ^ call.int(1)?).into()));
    table.scalar("~", &[INT8], INT8, |call| Ok((!call.int(0)?).into()));
    table.scalar("<<", both, INT8, |call| shift_int(call, u64::unbounded_shl));
    table.scalar(">>", both, INT8, |call| shift_int(call, u64::unbounded_shr));
    table.scalar("bit_count", &[INT8], INT8, |call| Ok(call.int(0)?.count_ones().into()));
    table.scalar("bit_reverse", &[INT8, BOOL], INT8, |call| {
        let (value, keeps_sign) = (call.int(0)?, call.value(1).as_bool() == Some(true));
        Ok(if keeps_sign { (value << 1).reverse_bits() | value & i64::MIN } else { value.reverse_bits() }
            .into())
    });

    let both = &[BYTEA, BYTEA];
    table.scalar("&", both, BYTEA, |call| combine(call, |left, right| left & right));
    table.scalar("|", both, BYTEA, |call| combine(call, |left, right| left | right));
    table.scalar("^", both, BYTEA, |call| combine(call, |left, right| left ^ right));
    table.scalar("~", &[BYTEA], BYTEA, |call| {
        Ok(Datum::Bytes(call.bytes(0)?.iter().map(|byte| !byte).collect()))
    });
    table.scalar("<<", &[BYTEA, INT8], BYTEA, |call| Ok(shift_bytes(call.bytes(0)?, distance(call)?.into())));
    table.scalar(">>", &[BYTEA, INT8], BYTEA, |call| {
        Ok(shift_bytes(call.bytes(0)?, -i64::from(distance(call)?)))
    });
    table.scalar("bit_count", &[BYTEA], INT8, |call| {
        Ok(Datum::Int(call.bytes(0)?.iter().map(|byte| i64::from(byte.count_ones())).sum()))
    });
}

/// Returns the distance of a shift. No value has more bits than the greatest result.
fn distance(call: &FunctionCall<'_>) -> SqlResult<u32> {
    match call.int(1)? {
        ..0 => Err(invalid_parameter("Bitwise shift by negative offset.")),
        bits => Ok(u32::try_from(bits).unwrap_or(u32::MAX)),
    }
}

fn shift_int(call: &FunctionCall<'_>, shift: fn(u64, u32) -> u64) -> SqlResult<Datum> {
    Ok(shift(call.int(0)?.cast_unsigned(), distance(call)?).cast_signed().into())
}

/// Shifts to the left, or to the right if `bits` is negative.
fn shift_bytes(bytes: &[u8], bits: i64) -> Datum {
    let byte =
        |index: i64| usize::try_from(index).ok().and_then(|index| bytes.get(index)).map_or(0, |byte| *byte);
    let shifted = (0..bytes.len() as i64).map(|index| {
        let source = index + bits.div_euclid(8);
        (u16::from_be_bytes([byte(source), byte(source + 1)]) << bits.rem_euclid(8)).to_be_bytes()[0]
    });
    Datum::Bytes(shifted.collect())
}

fn combine(call: &FunctionCall<'_>, operation: impl Fn(u8, u8) -> u8) -> SqlResult<Datum> {
    let (left, right) = (call.bytes(0)?, call.bytes(1)?);
    if left.len() != right.len() {
        return Err(invalid_parameter(
            "Bitwise binary operator for BYTES requires equal length of the inputs.",
        ));
    }
    Ok(Datum::Bytes(left.iter().zip(right).map(|(left, right)| operation(*left, *right)).collect()))
}
