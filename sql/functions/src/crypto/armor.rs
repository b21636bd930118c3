//! Converts between bytes and the ASCII armor of OpenPGP. Source: RFC 4880, section 6.

use base64ct::{Base64, Encoding};
use sql_types::{Datum, SqlResult, check_value_size};

use super::hashes::failure;
use crate::binary::{BASE64_LINE_BYTES, decode_base64};

/// Returns the line with the CRC-24 of the bytes.
fn checksum_line(bytes: &[u8]) -> String {
    let shift = |sum: u32, _| if sum & 0x80_0000 == 0 { sum << 1 } else { sum << 1 ^ 0x186_4cfb };
    let sum = bytes.iter().fold(0xb7_04ce, |sum, byte| (0..8).fold(sum ^ u32::from(*byte) << 16, shift));
    format!("={}", Base64::encode_string(&sum.to_be_bytes()[1..]))
}

pub(super) fn encode(bytes: &[u8]) -> SqlResult<Datum> {
    check_value_size(2 * bytes.len())?;
    let lines =
        String::from_iter(bytes.chunks(BASE64_LINE_BYTES).map(|line| Base64::encode_string(line) + "\n"));
    Ok(format!("-----BEGIN PGP MESSAGE-----\n\n{lines}{}\n-----END PGP MESSAGE-----\n", checksum_line(bytes))
        .into())
}

pub(super) fn decode(text: &str) -> SqlResult<Datum> {
    let after_start = text.lines().skip_while(|line| !line.starts_with("-----BEGIN"));
    let lines =
        after_start.skip_while(|line| !line.is_empty()).take_while(|line| !line.starts_with("-----END"));
    let body = String::from_iter(lines.map(str::trim));
    let decoded =
        body.rfind('=').and_then(|place| Some((decode_base64(&body[..place]).ok()?, &body[place..])));
    match decoded {
        Some((Datum::Bytes(bytes), checksum)) if checksum_line(&bytes) == checksum => Ok(Datum::Bytes(bytes)),
        _ => Err(failure("Corrupt ascii-armor")),
    }
}
