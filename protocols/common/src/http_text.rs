//! Converts between values and their text in URLs and headers.

use std::{borrow::Cow, ops::Range};

use base64ct::{Base64, Encoding};
use jiff::Timestamp;
use percent_encoding::{
    AsciiSet, CONTROLS, NON_ALPHANUMERIC, percent_decode_str, percent_encode, utf8_percent_encode,
};

/// The bytes that are escaped in a parameter, and in a path. Signatures of S3 depend on these sets.
const IN_PARAMETER: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const IN_PATH: &AsciiSet = &IN_PARAMETER.remove(b'/');

/// Escapes the value of a parameter, or one segment of a path.
pub fn escape_parameter(text: &str) -> String {
    utf8_percent_encode(text, IN_PARAMETER).to_string()
}

/// Escapes a path, but not its slashes.
pub fn escape_path(text: &str) -> String {
    utf8_percent_encode(text, IN_PATH).to_string()
}

/// Decodes the escapes in a part of a URL. Returns `None` unless the result is UTF-8.
pub fn unescape(text: &str) -> Option<String> {
    percent_decode_str(text).decode_utf8().ok().map(String::from)
}

/// Turns any bytes into a text. Escapes only `%` and the bytes that are not UTF-8.
pub fn escape_bytes(bytes: &[u8]) -> String {
    let chunks = bytes.utf8_chunks();
    chunks
        .map(|it| it.valid().replace('%', "%25") + &percent_encode(it.invalid(), IN_PATH).to_string())
        .collect()
}

/// Reverses [`escape_bytes`].
pub fn unescape_bytes(text: &str) -> Vec<u8> {
    percent_decode_str(text).collect()
}

/// Decodes `NAME=VALUE&…`. A plus stands for a space. Returns `None` unless the result is UTF-8.
pub fn parameters(text: &str) -> Option<Vec<(String, String)>> {
    let decode = |text: &str| unescape(&text.replace('+', " "));
    let pairs = text
        .split('&')
        .filter(|pair| !pair.is_empty())
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.map(|(name, value)| Some((decode(name)?, decode(value)?))).collect()
}

/// Encodes a stored value as ASCII, because many clients fail on other bytes in a header. User metadata gets
/// RFC 2047, as at Amazon. Other values get percent-encoding, which browsers decode in file names.
pub fn header_value(value: &str, is_of_user: bool) -> Cow<'_, str> {
    if value.bytes().all(|byte| byte == b'\t' || (b' '..=b'~').contains(&byte)) {
        value.into()
    } else if is_of_user {
        format!("=?UTF-8?B?{}?=", Base64::encode_string(value.as_bytes())).into()
    } else {
        utf8_percent_encode(value, CONTROLS).into()
    }
}

/// Reads decimal digits. Unlike `str::parse`, accepts no sign.
pub fn number(text: &str) -> Option<u64> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}

/// Reads `MIN,MAX`, with which Google's XML API limits the length of an upload.
pub fn length_range(text: &str) -> Option<(u64, u64)> {
    let (min, max) = text.split_once(',')?;
    number(min.trim()).zip(number(max.trim()))
}

fn timestamp(time_us: u64) -> Timestamp {
    i64::try_from(time_us)
        .ok()
        .and_then(|time_us| Timestamp::from_microsecond(time_us).ok())
        .unwrap_or(Timestamp::MAX)
}

/// Formats microseconds since 1970 for a header.
pub fn http_time(time_us: u64) -> String {
    timestamp(time_us).strftime("%a, %d %b %Y %H:%M:%S GMT").to_string()
}

/// Reads the time of an HTTP header, as seconds since 1970.
pub fn parse_http_time(text: &str) -> Option<i64> {
    Some(
        jiff::fmt::rfc2822::DateTimeParser::new()
            .relaxed_weekday(true)
            .parse_timestamp(text)
            .ok()?
            .as_second(),
    )
}

/// Formats microseconds since 1970 as ISO 8601, with the digits of milliseconds or of microseconds.
pub fn iso_time(time_us: u64) -> String {
    let digits = if time_us.is_multiple_of(1_000) { 3 } else { 6 };
    format!("{:.digits$}", timestamp(time_us))
}

/// Reads a time of ISO 8601 as microseconds since 1970.
pub fn parse_iso_time(text: &str) -> Option<i64> {
    Some(text.parse::<Timestamp>().ok()?.as_microsecond())
}

/// Reads `bytes=FIRST-LAST`, `bytes=FIRST-` or `bytes=-COUNT`. The result is empty if the object has none of these bytes.
pub fn byte_range(header: &str, size: u64) -> Option<Range<u64>> {
    Some(match header.strip_prefix("bytes=")?.trim().split_once('-')? {
        ("", count) => size.saturating_sub(number(count)?)..size,
        (first, "") => number(first)?..size,
        (first, last) => {
            let first = number(first)?;
            first..size.min(number(last).filter(|last| *last >= first)?.saturating_add(1))
        }
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn ranges_end_with_the_object() {
        let ranges = ["0-0", "2-99", "-3", "-99", "7-", "0-18446744073709551615"]
            .map(|it| byte_range(&format!("bytes={it}"), 10));
        assert_eq!(ranges, [0..1, 2..10, 7..10, 0..10, 7..10, 0..10].map(Some));
        for empty in ["bytes=10-", "bytes=11-12", "bytes=-0"] {
            assert!(byte_range(empty, 10).unwrap().is_empty(), "{empty}");
        }
        for ignored in ["bytes=3-2", "bytes=0-1,3-4", "items=0-1", "bytes=-", "bytes=+1-2"] {
            assert_eq!(byte_range(ignored, 10), None, "{ignored}");
        }
    }
}
