//! Converts bytes to hexadecimal text, and back.

/// Returns the hexadecimal digits of some bytes, in lower case.
pub fn hex_digits(bytes: &[u8]) -> impl Iterator<Item = char> {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.map(|digit| char::from(b"0123456789abcdef"[usize::from(digit)]))
}

/// Returns the [digits](hex_digits) of some bytes as a text.
pub fn to_hex(bytes: &[u8]) -> String {
    hex_digits(bytes).collect()
}

/// Returns the bytes with these hexadecimal digits, which may be in upper or lower case. Returns `None` if the text
/// contains anything else, or if its length is odd.
pub fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let (pairs, rest) = digits.as_bytes().as_chunks::<2>();
    let digit = |byte: u8| char::from(byte).to_digit(16);
    let bytes = pairs.iter().map(|[high, low]| Some((digit(*high)? << 4 | digit(*low)?) as u8));
    if rest.is_empty() { bytes.collect() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hexadecimal_text_is_read_back() {
        let bytes: Vec<u8> = (0..=255).collect();
        let text: String = hex_digits(&bytes).collect();
        assert!(text.starts_with("000102") && text.ends_with("fdfeff"));
        assert_eq!((from_hex(&text), from_hex(&text.to_uppercase())), (Some(bytes.clone()), Some(bytes)));
        assert!(["0", "0g", "+1", "é"].iter().all(|wrong| from_hex(wrong).is_none()));
    }
}
