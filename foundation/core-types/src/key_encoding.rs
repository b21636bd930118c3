//! Order-preserving key encoding: encoded keys compare bytewise in the order of the values that they encode.
//!
//! A key is a sequence of components. Each component marks its own end, so comparing two keys with `memcmp` compares
//! them component by component:
//!
//! ```text
//! component = 0x10                    an empty value (orders before every other)
//!           | 0x20 body               a value; the body is fixed-width, or escaped (below)
//! escaped   = (byte except 0 | 0x00 0xFF)... 0x00 0x01
//! ```
//!
//! A descending component is the ascending one with every bit inverted. The first byte of a component is therefore
//! never 0x00 or 0xFF, and `prefix + [0xFF]` is above every key that adds components to `prefix`: see [`after_components`].

use crate::DecodeError;

/// First byte of an empty value.
pub const EMPTY: u8 = 0x10;
/// First byte of a value with a body.
pub const VALUE: u8 = 0x20;

/// Returns the lowest key above all keys that begin with `prefix`. There is none if `prefix` has only bytes 0xff, or is empty.
pub fn prefix_end(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

/// Returns a key above every key in which components or UTF-8 follow `prefix`. Neither begins with 0xff.
///
/// Use [`prefix_end`] if other bytes can follow, such as an id or a hash.
pub fn after_components(prefix: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(prefix.len() + 1);
    key.extend_from_slice(prefix);
    key.push(0xff);
    key
}

/// Appends `bytes` in the escaped format, including the terminator.
pub fn put_escaped(out: &mut Vec<u8>, mut bytes: &[u8]) {
    while let Some(zero) = bytes.iter().position(|byte| *byte == 0) {
        out.extend_from_slice(&bytes[..zero]);
        out.extend_from_slice(&[0, 0xff]);
        bytes = &bytes[zero + 1..];
    }
    out.extend_from_slice(bytes);
    out.extend_from_slice(&[0, 1]);
}

/// Reads a value that [`put_escaped`] wrote. Returns the value and the rest of the key.
pub fn take_escaped(mut key: &[u8]) -> Result<(Vec<u8>, &[u8]), DecodeError> {
    let mut value = Vec::new();
    loop {
        let zero = key.iter().position(|byte| *byte == 0).ok_or(DecodeError("escaped key"))?;
        value.extend_from_slice(&key[..zero]);
        match &key[zero + 1..] {
            [0xff, rest @ ..] => {
                value.push(0);
                key = rest;
            }
            [1, rest @ ..] => return Ok((value, rest)),
            _ => return Err(DecodeError("escaped key")),
        }
    }
}

/// Inverts every bit of `key` from the byte at `start` to the end. This converts an ascending component to a descending
/// one, or back.
pub fn invert(key: &mut [u8], start: usize) {
    for byte in key.iter_mut().skip(start) {
        *byte = !*byte;
    }
}

/// Flips the sign bit of a big-endian two's complement number. The bytes then compare in the order of the numbers.
pub fn order_signed(bytes: &mut [u8]) {
    if let Some(first) = bytes.first_mut() {
        *first ^= 0x80;
    }
}

/// Converts a big-endian IEEE 754 number to bytes that compare in the order of Java's `Float.compare` and
/// `Double.compare`: -0.0 before 0.0, and NaN after all other values. The caller must first replace every NaN by the
/// canonical NaN.
pub fn order_float(bytes: &mut [u8]) {
    match bytes.first() {
        Some(first) if first & 0x80 != 0 => invert(bytes, 0),
        Some(_) => order_signed(bytes),
        None => {}
    }
}

/// Reverses [`order_float`].
pub fn unorder_float(bytes: &mut [u8]) {
    match bytes.first() {
        Some(first) if first & 0x80 == 0 => invert(bytes, 0),
        Some(_) => order_signed(bytes),
        None => {}
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn escaped(bytes: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        put_escaped(&mut out, bytes);
        out
    }

    fn extreme_bytes() -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(prop::sample::select(vec![0, 1, 0xfe, 0xff]), 0..4)
    }

    proptest! {
        #[test]
        fn exactly_the_keys_with_a_prefix_lie_between_it_and_its_end(prefix in extreme_bytes(), key in extreme_bytes()) {
            let is_between = prefix <= key && prefix_end(&prefix).is_none_or(|end| key < end);
            prop_assert_eq!(is_between, key.starts_with(&prefix));
        }

        #[test]
        fn escaped_keys_keep_their_order_and_round_trip(a: Vec<u8>, b: Vec<u8>, tail: Vec<u8>) {
            prop_assert_eq!(escaped(&a).cmp(&escaped(&b)), a.cmp(&b));
            let mut key = escaped(&a);
            key.extend_from_slice(&tail);
            prop_assert_eq!(take_escaped(&key), Ok((a, tail.as_slice())));
        }

        #[test]
        fn floats_keep_their_order_and_round_trip(a: f64, b: f64) {
            let key = |v: f64| { let mut k = v.to_be_bytes(); order_float(&mut k); k };
            prop_assert_eq!(key(a).cmp(&key(b)), a.total_cmp(&b));
            let mut back = key(a);
            unorder_float(&mut back);
            prop_assert_eq!(back, a.to_be_bytes());
        }

        #[test]
        fn signed_numbers_keep_their_order(a: i64, b: i64) {
            let key = |v: i64| { let mut k = v.to_be_bytes(); order_signed(&mut k); k };
            prop_assert_eq!(key(a).cmp(&key(b)), a.cmp(&b));
        }

        #[test]
        fn after_components_is_above_every_key_with_the_prefix(prefix: Vec<u8>, tail: Vec<u8>) {
            let mut key = prefix.clone();
            key.push(VALUE);
            key.extend_from_slice(&tail);
            prop_assert!(key < after_components(&prefix));
        }
    }
}
