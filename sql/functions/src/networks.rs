//! Functions and operators of the type `inet`.

use sql_types::{Datum, Inet, SqlError, SqlResult, SqlState};

use crate::{
    call::FunctionCall,
    signature::{BOOL, INET, INT4, Signatures, TEXT},
};

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("host", &[INET], TEXT, |call| Ok(call.inet(0)?.host().into()));
    table.scalar("abbrev", &[INET], TEXT, |call| Ok(call.inet(0)?.to_string().into()));
    table.scalar("family", &[INET], INT4, |call| {
        Ok(if call.inet(0)?.address.is_ipv4() { 4 } else { 6 }.into())
    });
    table.scalar("masklen", &[INET], INT4, |call| Ok(i32::from(call.inet(0)?.prefix_bits()).into()));
    table.scalar("set_masklen", &[INET, INT4], INET, set_prefix);
    table.scalar(">>=", &[INET, INET], BOOL, |call| Ok(containment(call)?[0].into()));
    table.scalar("<<=", &[INET, INET], BOOL, |call| Ok(containment(call)?[1].into()));
    table.scalar(">>", &[INET, INET], BOOL, |call| Ok((containment(call)? == [true, false]).into()));
    table.scalar("<<", &[INET, INET], BOOL, |call| Ok((containment(call)? == [false, true]).into()));
    table.scalar("&&", &[INET, INET], BOOL, |call| Ok(containment(call)?.contains(&true).into()));
}

/// Returns whether the left network contains the right one, and whether the right one contains the left one.
fn containment(call: &FunctionCall<'_>) -> SqlResult<[bool; 2]> {
    let (left, right) = (call.inet(0)?, call.inet(1)?);
    Ok([left.contains(right), right.contains(left)])
}

fn set_prefix(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let (address, bits) = (call.inet(0)?.address, call.int(1)?);
    let changed = if bits == -1 {
        Inet::new(address, None)
    } else {
        u8::try_from(bits).ok().and_then(|bits| Inet::new(address, Some(bits)))
    };
    changed.map(Inet::to_datum).ok_or_else(|| {
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("invalid mask length: {bits}"))
    })
}
