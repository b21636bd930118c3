//! Converts and compares numbers of arbitrary length: `varint` and `decimal`.
//!
//! A `varint` is a big-endian number in two's complement. Holdfast writes the shortest form of a number, but also
//! accepts longer forms. A `decimal` consists of a scale (i32) and a `varint`. Its value is the `varint`, multiplied by
//! 10^-scale. Converting a literal takes time that is quadratic in the length of the text, so the length is limited.

use std::cmp::Ordering;

use core_types::MAX_CLUSTERING_KEY_BYTES;
use num_bigint::{BigInt, Sign};

/// Maximum number of digits in a `varint` or `decimal` literal.
const MAX_DIGITS: usize = 32_768;
/// Maximum length of a `decimal` in a clustering key, in bytes.
pub(super) const MAX_DECIMAL_KEY_BYTES: usize = 4096;
/// Maximum number of trailing zeros that are written out when a `decimal` is read from a key. A number with more
/// trailing zeros is returned with a negative scale instead.
const MAX_WRITTEN_ZEROS: i64 = 64;

/// A whole number, represented by its sign and its decimal digits. The most significant digit comes first, and there
/// are no leading zeros. Zero has no digits.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Digits {
    negative: bool,
    digits: Vec<u8>,
}

impl Digits {
    fn new(negative: bool, digits: &[u8]) -> Digits {
        let start = digits.iter().position(|digit| *digit != 0).unwrap_or(digits.len());
        let digits = digits[start..].to_vec();
        Digits { negative: negative && !digits.is_empty(), digits }
    }

    fn from_text(text: &str) -> Option<Digits> {
        let (negative, text) = match text.as_bytes() {
            [b'-', rest @ ..] => (true, rest),
            [b'+', rest @ ..] => (false, rest),
            text => (false, text),
        };
        if text.is_empty() || text.len() > MAX_DIGITS || !text.iter().all(u8::is_ascii_digit) {
            return None;
        }
        let digits: Vec<u8> = text.iter().map(|digit| digit - b'0').collect();
        Some(Digits::new(negative, &digits))
    }

    fn to_bytes(&self) -> Vec<u8> {
        let sign = if self.negative { Sign::Minus } else { Sign::Plus };
        let number = BigInt::from_radix_be(sign, &self.digits, 10);
        number.expect("each decimal digit is less than 10").to_signed_bytes_be()
    }

    fn from_bytes(bytes: &[u8]) -> Digits {
        let (sign, digits) = BigInt::from_signed_bytes_be(bytes).to_radix_be(10);
        Digits::new(sign == Sign::Minus, &digits)
    }
}

/// Returns the shortest form of a number in two's complement. `bytes` must not be empty.
pub(super) fn minimal(mut bytes: &[u8]) -> &[u8] {
    while let [first, second, ..] = bytes {
        let redundant = (*first == 0 && second & 0x80 == 0) || (*first == 0xff && second & 0x80 != 0);
        if !redundant {
            break;
        }
        bytes = &bytes[1..];
    }
    bytes
}

/// Converts a `varint` literal to its serialized value. Returns `None` if the text is not a number or is too long.
pub(super) fn varint_from_text(text: &str) -> Option<Vec<u8>> {
    Some(Digits::from_text(text)?.to_bytes())
}

/// Converts a `decimal` literal such as `-12.50e3` to its serialized value. Returns `None` if the text is not a number
/// or is too long.
pub(super) fn decimal_from_text(text: &str) -> Option<Vec<u8>> {
    let (mantissa, exponent) = match text.find(['e', 'E']) {
        Some(at) => (&text[..at], text[at + 1..].parse::<i32>().ok()?),
        None => (text, 0),
    };
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if fraction.starts_with(['-', '+']) {
        return None;
    }
    let digits = Digits::from_text(&format!("{whole}{fraction}"))?;
    let scale = i64::try_from(fraction.len()).ok()? - i64::from(exponent);
    let mut bytes = i32::try_from(scale).ok()?.to_be_bytes().to_vec();
    bytes.extend_from_slice(&digits.to_bytes());
    Some(bytes)
}

/// Compares two serialized `varint` values, which must not be empty.
pub(super) fn compare_varints(a: &[u8], b: &[u8]) -> Ordering {
    let (a, b) = (minimal(a), minimal(b));
    let negative = |bytes: &[u8]| bytes[0] & 0x80 != 0;
    match (negative(a), negative(b)) {
        (true, false) => Ordering::Less,
        (false, true) => Ordering::Greater,
        // For numbers with the same sign and length, the order of the bytes is the order of the numbers.
        (false, false) => a.len().cmp(&b.len()).then_with(|| a.cmp(b)),
        (true, true) => b.len().cmp(&a.len()).then_with(|| a.cmp(b)),
    }
}

/// Appends a `varint` to a clustering key, in an order-preserving encoding. `!` means that all bits are inverted.
///
/// ```text
/// key = 0 | !len u16 | bytes      negative
///     | 1 | len u16 | bytes       zero or positive
/// ```
pub(super) fn varint_key(value: &[u8], out: &mut Vec<u8>) {
    let value = minimal(value);
    let negative = value[0] & 0x80 != 0;
    let len = u16::try_from(value.len()).unwrap_or(u16::MAX);
    out.push(u8::from(!negative));
    out.extend_from_slice(&if negative { !len } else { len }.to_be_bytes());
    out.extend_from_slice(value);
}

/// Decodes a number that was encoded by [`varint_key`]. Returns the number and the rest of the key.
pub(super) fn varint_from_key(key: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let (sign, rest) = key.split_first()?;
    let (len, rest) = rest.split_first_chunk::<2>()?;
    let len = u16::from_be_bytes(*len);
    let len = if *sign == 0 { !len } else { len };
    let (value, rest) = rest.split_at_checked(usize::from(len))?;
    Some((value.to_vec(), rest))
}

/// Appends a `decimal` to a clustering key, in an order-preserving encoding. Equal numbers have the same encoding, even
/// if their scales differ. The number is normalized to `0.d1d2... * 10^exponent`, where `d1` is not 0. `!` means that
/// all bits are inverted.
///
/// ```text
/// key  = 0 | !body   negative
///      | 1           zero
///      | 2 | body    positive
/// body = exponent i64, big-endian, sign bit inverted | (digit + 1) u8... | 0
/// ```
///
/// A value that is too short to contain a scale is encoded as zero.
pub(super) fn decimal_key(value: &[u8], out: &mut Vec<u8>) {
    let (scale, unscaled) = value.split_first_chunk::<4>().unwrap_or((&[0; 4], &[]));
    let scale = i64::from(i32::from_be_bytes(*scale));
    let number = Digits::from_bytes(unscaled);
    if number.digits.is_empty() {
        out.push(1);
        return;
    }
    out.push(if number.negative { 0 } else { 2 });
    let start = out.len();
    let exponent = number.digits.len() as i64 - scale;
    out.extend_from_slice(&((exponent as u64) ^ (1 << 63)).to_be_bytes());
    let end = number.digits.iter().rposition(|digit| *digit != 0).map_or(0, |last| last + 1);
    out.extend(number.digits[..end].iter().map(|digit| digit + 1));
    out.push(0);
    if number.negative {
        core_types::key_encoding::invert(out, start);
    }
}

/// Decodes a number that was encoded by [`decimal_key`]. Returns the number, without trailing zeros after the decimal
/// point, and the rest of the key.
pub(super) fn decimal_from_key(key: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let (sign, rest) = key.split_first()?;
    let flip = match sign {
        0 => 0xff,
        1 => return Some((vec![0, 0, 0, 0, 0], rest)),
        2 => 0,
        _ => return None,
    };
    let (exponent, rest) = rest.split_first_chunk::<8>()?;
    let mask = if flip == 0 { 0 } else { u64::MAX };
    let exponent = ((u64::from_be_bytes(*exponent) ^ mask) ^ (1 << 63)) as i64;
    // Converting the digits takes quadratic time, and no valid number has this many.
    let len = rest.iter().take(MAX_CLUSTERING_KEY_BYTES).position(|byte| byte ^ flip == 0)?;
    let mut digits = Vec::with_capacity(len);
    for byte in &rest[..len] {
        digits.push((byte ^ flip).checked_sub(1).filter(|digit| *digit < 10)?);
    }
    let mut scale = (len as i64).checked_sub(exponent)?;
    // The key has no trailing zeros. Append zeros if the scale would otherwise be slightly negative or below its
    // minimum.
    let nearest = if scale >= -MAX_WRITTEN_ZEROS { 0 } else { i64::from(i32::MIN) };
    if scale < nearest {
        let zeros = usize::try_from(nearest - scale).ok().filter(|zeros| *zeros <= MAX_DIGITS)?;
        digits.resize(digits.len() + zeros, 0);
        scale = nearest;
    }
    let mut value = i32::try_from(scale).ok()?.to_be_bytes().to_vec();
    value.extend_from_slice(&Digits::new(flip != 0, &digits).to_bytes());
    Some((value, &rest[len + 1..]))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use proptest::prelude::*;

    use super::*;

    fn varint(value: i128) -> Vec<u8> {
        minimal(&value.to_be_bytes()).to_vec()
    }

    proptest! {
        #[test]
        fn varints_agree_with_i128(a: i128, b: i128, shift in 0u32..120) {
            let (a, b) = (a >> shift, b >> (shift / 2));
            prop_assert_eq!(varint_from_text(&a.to_string()).unwrap(), varint(a));
            prop_assert_eq!(compare_varints(&varint(a), &b.to_be_bytes()), a.cmp(&b));
            let key = |v: i128| { let mut k = Vec::new(); varint_key(&v.to_be_bytes(), &mut k); k };
            prop_assert_eq!(key(a).cmp(&key(b)), a.cmp(&b));
            let own = key(a);
            prop_assert_eq!(varint_from_key(&own).unwrap(), (varint(a), &[][..]));
            prop_assert_eq!(Digits::from_bytes(&a.to_be_bytes()).to_bytes(), varint(a));
        }

        #[test]
        fn decimal_keys_order_like_the_numbers(a in -10_000i64..10_000, b in -10_000i64..10_000, sa in -3i32..4, sb in -3i32..4) {
            let value = |unscaled: i64, scale: i32| {
                let mut bytes = scale.to_be_bytes().to_vec();
                bytes.extend_from_slice(minimal(&unscaled.to_be_bytes()));
                bytes
            };
            let exact = |unscaled: i64, scale: i32| unscaled * 10i64.pow((4 - scale) as u32);
            let key = |v: &[u8]| { let mut k = Vec::new(); decimal_key(v, &mut k); k };
            let (ka, kb) = (key(&value(a, sa)), key(&value(b, sb)));
            prop_assert_eq!(ka.cmp(&kb), exact(a, sa).cmp(&exact(b, sb)));
            let (back, rest) = decimal_from_key(&ka).unwrap();
            prop_assert!(rest.is_empty());
            prop_assert_eq!(key(&back), ka);
        }

        #[test]
        fn arbitrary_keys_never_panic(bytes: Vec<u8>) {
            let _ = decimal_from_key(&bytes);
            let _ = varint_from_key(&bytes);
        }
    }

    #[test]
    fn keys_with_extreme_scales_are_decoded() {
        for text in ["100e2147483647", "-7e2147483647", "1e-2147483647", "10e-2147483647"] {
            let value = decimal_from_text(text).unwrap();
            let mut key = Vec::new();
            decimal_key(&value, &mut key);
            let (back, rest) = decimal_from_key(&key).unwrap();
            let mut again = Vec::new();
            decimal_key(&back, &mut again);
            assert_eq!((again, rest), (key.clone(), &[][..]), "{text}");
        }
    }

    #[test]
    fn decimal_literals_are_converted_to_bytes() {
        assert_eq!(decimal_from_text("1.50").unwrap(), [0, 0, 0, 2, 0, 150]);
        assert_eq!(decimal_from_text("-1e3").unwrap(), [0xff, 0xff, 0xff, 0xfd, 0xff]);
        assert_eq!(decimal_from_text("0").unwrap(), [0, 0, 0, 0, 0]);
        for wrong in ["", "e5", "1.-5", "1e99999999999", "x", "1..2"] {
            assert_eq!(decimal_from_text(wrong), None, "{wrong}");
        }
        assert_eq!(varint_from_text(&"9".repeat(MAX_DIGITS + 1)), None);
    }
}
