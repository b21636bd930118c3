//! Computes `hashtext`, with which programs turn names into the keys of advisory locks.
//!
//! The values are those of PostgreSQL on a little-endian machine. It uses a variant of Bob Jenkins's hash `lookup3`.

use sql_types::Datum;

use crate::signature::{INT4, INT8, Signatures, TEXT};

/// Initializes each word of the hash state, together with the length of the text.
const START: u32 = 0x9e37_79b9 + 3_923_095;

pub(crate) fn declare(table: &mut Signatures) {
    table.scalar("hashtext", &[TEXT], INT4, |call| Ok(Datum::Int((hash(call.text(0)?, 0) as i32).into())));
    table.scalar("hashtextextended", &[TEXT, INT8], INT8, |call| {
        Ok(Datum::Int(hash(call.text(0)?, call.int(1)?.cast_unsigned()).cast_signed()))
    });
}

fn hash(text: &str, seed: u64) -> u64 {
    let mut state = [START.wrapping_add(text.len() as u32); 3];
    if seed != 0 {
        state = mix(add(state, [(seed >> 32) as u32, seed as u32, 0]));
    }
    let (blocks, rest) = text.as_bytes().as_chunks::<12>();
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
