//! Computes `hashtext`, with which programs turn names into the keys of advisory locks, and the hashes that choose partitions.
//!
//! The values are those of PostgreSQL on a little-endian machine. It uses a variant of Bob Jenkins's hash `lookup3`.

use sql_types::{Datum, SqlError, SqlResult, SqlType, write_binary};

use crate::call::FunctionCall;
use crate::signature::{Declared::Any, INT4, INT8, Signatures, TEXT};

/// Initializes each word of the hash state, together with the length of the text.
const START: u32 = 0x9e37_79b9 + 3_923_095;

const PARTITION_SEED: u64 = 0x7a5b_2236_7996_dcfd;

pub(crate) fn declare(table: &mut Signatures) {
    table
        .scalar("hash_partition_remainder", &[INT8, Any], INT8, partition_remainder)
        .variadic()
        .accepts_null();
    table.scalar("hashtext", &[TEXT], INT4, |call| Ok(Datum::Int((hash(call.string(0)?, 0) as i32).into())));
    table.scalar("hashtextextended", &[TEXT, INT8], INT8, |call| {
        Ok(Datum::Int(hash(call.string(0)?, call.int(1)?.cast_unsigned()).cast_signed()))
    });
}

/// Returns the hash of the other arguments modulo the first one. A dump has each row in the partition that this number names.
fn partition_remainder(call: &FunctionCall<'_>) -> SqlResult<Datum> {
    let mut row_hash = 0_u64;
    for (value, sql_type) in call.values.iter().zip(call.types).skip(1).filter(|(value, _)| !value.is_null())
    {
        let own = partition_hash(value, *sql_type)?;
        row_hash ^=
            own.wrapping_add(0x49a0_f4dd_15e5_a8e3).wrapping_add(row_hash << 54).wrapping_add(row_hash >> 7);
    }
    let remainder = row_hash
        .checked_rem(call.optional_int(0).unwrap_or(0).unsigned_abs())
        .ok_or_else(SqlError::division_by_zero)?;
    Ok(Datum::Int(remainder.cast_signed()))
}

/// Returns the hash of one value. Equal numbers have one hash, whatever their scale or the sign of their zero.
fn partition_hash(value: &Datum, sql_type: SqlType) -> SqlResult<u64> {
    Ok(match value {
        Datum::Float(number) if *number == 0.0 => PARTITION_SEED,
        Datum::Float(number) if number.is_nan() => hash(&f64::NAN.to_le_bytes(), PARTITION_SEED),
        Datum::Float(number) => hash(&number.to_le_bytes(), PARTITION_SEED),
        Datum::Numeric(_) => numeric_hash(value, sql_type),
        _ => hash(&hashed_bytes(value, sql_type)?, PARTITION_SEED),
    })
}

/// Hashes the digits and the weight of a number's binary form, which has no zeros at either end.
fn numeric_hash(value: &Datum, sql_type: SqlType) -> u64 {
    let mut binary = Vec::new();
    write_binary(value, sql_type, &mut binary);
    let words = Vec::from_iter(binary.as_chunks().0.iter().map(|word| i16::from_be_bytes(*word)));
    match words[..] {
        // Only the signs of NaN and of the infinities have the highest bit.
        [_, _, sign, ..] if sign < 0 => PARTITION_SEED,
        [_, weight, _, _, ref digits @ ..] if !digits.is_empty() => {
            let bytes = Vec::from_iter(digits.iter().flat_map(|digit| digit.to_le_bytes()));
            hash(&bytes, PARTITION_SEED) ^ i64::from(weight).cast_unsigned()
        }
        _ => PARTITION_SEED - 1,
    }
}

fn hashed_bytes(value: &Datum, sql_type: SqlType) -> SqlResult<Vec<u8>> {
    let folded = |integer: i64| ((integer ^ integer >> 32 ^ integer >> 63) as u32).to_le_bytes().to_vec();
    Ok(match value {
        Datum::Int(integer)
        | Datum::Time(integer)
        | Datum::Timestamp(integer)
        | Datum::PreciseTimestamp(integer, _) => folded(*integer),
        Datum::Date(days) => folded((*days).into()),
        Datum::Bool(value) => folded((*value).into()),
        Datum::Uuid(bytes) => bytes.to_vec(),
        Datum::Text(text) | Datum::Padded(text, _) => text.as_bytes().to_vec(),
        Datum::Bytes(bytes) => bytes.to_vec(),
        _ => return Err(SqlError::unsupported(format_args!("a hash partition of the type {sql_type}"))),
    })
}

fn hash(text: &[u8], seed: u64) -> u64 {
    let mut state = [START.wrapping_add(text.len() as u32); 3];
    if seed != 0 {
        state = mix(add(state, [(seed >> 32) as u32, seed as u32, 0]));
    }
    let (blocks, rest) = text.as_chunks::<12>();
    for block in blocks {
        state = mix(add(state, words(block)));
    }
    let mut last = [0; 12];
    last[..rest.len()].copy_from_slice(rest);
    let [first, second, third] = words(&last);
    let [_, high, low] = finish(add(state, [first, second, third << 8]));
    u64::from(high) << 32 | u64::from(low)
}

fn words(block: &[u8; 12]) -> [u32; 3] {
    std::array::from_fn(|word| u32::from_le_bytes(block.as_chunks().0[word]))
}

fn add(state: [u32; 3], words: [u32; 3]) -> [u32; 3] {
    std::array::from_fn(|word| state[word].wrapping_add(words[word]))
}

fn mix(state: [u32; 3]) -> [u32; 3] {
    let round = |[a, b, c]: [u32; 3], bits| [b, c.wrapping_add(b), a.wrapping_sub(c) ^ c.rotate_left(bits)];
    [4, 6, 8, 16, 19, 4].into_iter().fold(state, round)
}

fn finish(state: [u32; 3]) -> [u32; 3] {
    let round = |[a, b, c]: [u32; 3], bits| [b, (c ^ b).wrapping_sub(b.rotate_left(bits)), a];
    let [b, c, a] = [14, 11, 25, 16, 4, 14, 24].into_iter().fold(state, round);
    [a, b, c]
}
