//! Functions and operators of the types `inet`, `cidr`, `macaddr` and `macaddr8`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use sql_types::{Datum, Inet, SqlError, SqlResult, SqlState, SqlType};

use crate::{
    call::FunctionCall,
    errors::{invalid_parameter, out_of_range},
    signature::{BOOL, CIDR, INET, INT4, INT8, MACADDR, MACADDR8, Signatures, TEXT},
};

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("host", &[INET], TEXT, |call| Ok(call.inet(0)?.host().into()));
    table.scalar("abbrev", &[INET], TEXT, |call| Ok(call.inet(0)?.to_string().into()));
    table.scalar("family", &[INET], INT4, |call| {
        Ok(if call.inet(0)?.address.is_ipv4() { 4 } else { 6 }.into())
    });
    table.scalar("masklen", &[INET], INT4, |call| Ok(i32::from(call.inet(0)?.prefix_bits()).into()));
    table.scalar("set_masklen", &[INET, INT4], INET, set_prefix);
    table.scalar("set_masklen", &[CIDR, INT4], CIDR, set_prefix);
    table.scalar("abbrev", &[CIDR], TEXT, |call| Ok(abbreviate(call.inet(0)?).into()));
    table.scalar("network", &[INET], CIDR, |call| Ok(call.inet(0)?.to_network().to_datum()));
    table.scalar("broadcast", &[INET], INET, |call| {
        let inet = call.inet(0)?;
        with_number(inet, number(inet) | host_mask(inet), Some(inet.prefix_bits()))
    });
    table
        .scalar("hostmask", &[INET], INET, |call| with_number(call.inet(0)?, host_mask(call.inet(0)?), None));
    table
        .scalar("netmask", &[INET], INET, |call| with_number(call.inet(0)?, !host_mask(call.inet(0)?), None));
    table.scalar("inet_same_family", &[INET, INET], BOOL, |call| {
        Ok((width(call.inet(0)?) == width(call.inet(1)?)).into())
    });
    table.scalar("inet_merge", &[INET, INET], CIDR, merge);
    declare_arithmetic(table);
    table.scalar(">>=", &[INET, INET], BOOL, |call| Ok(containment(call)?[0].into()));
    table.scalar("<<=", &[INET, INET], BOOL, |call| Ok(containment(call)?[1].into()));
    table.scalar(">>", &[INET, INET], BOOL, |call| Ok((containment(call)? == [true, false]).into()));
    table.scalar("<<", &[INET, INET], BOOL, |call| Ok((containment(call)? == [false, true]).into()));
    table.scalar("&&", &[INET, INET], BOOL, |call| Ok(containment(call)?.contains(&true).into()));
}

fn declare_arithmetic(table: &mut Signatures) {
    table.scalar("~", &[INET], INET, |call| {
        let inet = call.inet(0)?;
        with_number(inet, !number(inet), Some(inet.prefix_bits()))
    });
    table.scalar("&", &[INET, INET], INET, |call| combine(call, "AND", |left, right| left & right));
    table.scalar("|", &[INET, INET], INET, |call| combine(call, "OR", |left, right| left | right));
    table.scalar("+", &[INET, INT8], INET, |call| shift(call.inet(0)?, call.int(1)?.into()));
    table.scalar("+", &[INT8, INET], INET, |call| shift(call.inet(1)?, call.int(0)?.into()));
    table.scalar("-", &[INET, INT8], INET, |call| shift(call.inet(0)?, -i128::from(call.int(1)?)));
    table.scalar("-", &[INET, INET], INT8, |call| {
        let [left, right] = same_family(call, "subtract")?.map(number);
        let distance =
            i64::try_from(left.abs_diff(right)).map_err(|_| out_of_range("result is out of range"))?;
        Ok(Datum::Int(if left < right { -distance } else { distance }))
    });
    for mac in [MACADDR, MACADDR8] {
        table.scalar("~", &[mac], mac, |call| combine_bytes(call, &[0xff; 8], |left, right| left ^ right));
        table.scalar("&", &[mac, mac], mac, |call| {
            combine_bytes(call, call.bytes(1)?, |left, right| left & right)
        });
        table.scalar("|", &[mac, mac], mac, |call| {
            combine_bytes(call, call.bytes(1)?, |left, right| left | right)
        });
        table.scalar("trunc", &[mac], mac, |call| {
            combine_bytes(call, &[0xff, 0xff, 0xff, 0, 0, 0, 0, 0], |left, right| left & right)
        });
    }
}

fn combine_bytes(call: &FunctionCall<'_>, other: &[u8], operator: fn(u8, u8) -> u8) -> SqlResult<Datum> {
    Ok(Datum::bytes(Vec::from_iter(
        call.bytes(0)?.iter().zip(other).map(|(left, right)| operator(*left, *right)),
    )))
}

/// Returns the number of bits in the address.
fn width(inet: Inet) -> u32 {
    if inet.address.is_ipv4() { 32 } else { 128 }
}

fn number(inet: Inet) -> u128 {
    match inet.address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

fn host_mask(inet: Inet) -> u128 {
    u128::MAX.unbounded_shr(128 - width(inet) + u32::from(inet.prefix_bits()))
}

/// Builds a value of the family of `model` from the lowest bits of a number.
fn with_number(model: Inet, number: u128, prefix_bits: Option<u8>) -> SqlResult<Datum> {
    let address = if model.address.is_ipv4() {
        Ipv4Addr::from_bits(number as u32).into()
    } else {
        Ipv6Addr::from_bits(number).into()
    };
    Inet::new(address, prefix_bits)
        .map(Inet::to_datum)
        .ok_or_else(|| SqlError::internal("the prefix is too long"))
}

fn same_family(call: &FunctionCall<'_>, verb: &str) -> SqlResult<[Inet; 2]> {
    let (left, right) = (call.inet(0)?, call.inet(1)?);
    if width(left) != width(right) {
        return Err(invalid_parameter(format!("cannot {verb} inet values of different sizes")));
    }
    Ok([left, right])
}

fn combine(call: &FunctionCall<'_>, verb: &str, operator: fn(u128, u128) -> u128) -> SqlResult<Datum> {
    let [left, right] = same_family(call, verb)?;
    with_number(
        left,
        operator(number(left), number(right)),
        Some(left.prefix_bits().max(right.prefix_bits())),
    )
}

fn shift(inet: Inet, distance: i128) -> SqlResult<Datum> {
    let moved =
        number(inet).checked_add_signed(distance).filter(|moved| moved.unbounded_shr(width(inet)) == 0);
    with_number(inet, moved.ok_or_else(|| out_of_range("result is out of range"))?, Some(inet.prefix_bits()))
}

/// Returns the smallest network that contains both arguments.
fn merge(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let [left, right] = same_family(call, "merge")?;
    let common_bits = ((number(left) ^ number(right)).leading_zeros() + width(left) - 128) as u8;
    let merged = Inet::new(left.address, Some(common_bits.min(left.prefix_bits()).min(right.prefix_bits())));
    Ok(merged.map(|merged| merged.to_network().to_datum()).into())
}

/// Spells a network of IPv4 without the octets after its prefix.
fn abbreviate(network: Inet) -> String {
    let IpAddr::V4(address) = network.address else { return network.with_prefix() };
    let octets = address.octets().map(|octet| octet.to_string());
    format!(
        "{}/{}",
        octets[..usize::from(network.prefix_bits().div_ceil(8).max(1))].join("."),
        network.prefix_bits()
    )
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
    changed
        .map(|inet| if call.result == SqlType::CIDR { inet.to_network() } else { inet }.to_datum())
        .ok_or_else(|| {
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("invalid mask length: {bits}"))
        })
}
