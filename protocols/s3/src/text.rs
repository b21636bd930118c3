//! Converts between values and their text in URLs, headers and XML.

use api::{UploadId, VersionId};
use base64ct::{Base64, Encoding};
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::error::{Code, Outcome, invalid_argument};

/// The bytes that signatures escape in a parameter, and in a path.
const IN_PARAMETER: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const IN_PATH: &AsciiSet = &IN_PARAMETER.remove(b'/');

pub(crate) fn escape_parameter(text: &str) -> String {
    utf8_percent_encode(text, IN_PARAMETER).to_string()
}

pub(crate) fn escape_path(text: &str) -> String {
    utf8_percent_encode(text, IN_PATH).to_string()
}

pub(crate) fn unescape(text: &str) -> Outcome<String> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map(String::from).map_err(|_| Code::InvalidURI.with("The URI is not valid UTF-8."))
}

/// Decodes `NAME=VALUE&…`. A plus stands for a space.
pub(crate) fn parameters(text: &str) -> Outcome<Vec<(String, String)>> {
    let decode = |text: &str| unescape(&text.replace('+', " "));
    let pairs = text
        .split('&')
        .filter(|pair| !pair.is_empty())
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.map(|(name, value)| Ok((decode(name)?, decode(value)?))).collect()
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    core_types::hex_digits(bytes).collect()
}

pub(crate) fn base64(bytes: &[u8]) -> String {
    Base64::encode_string(bytes)
}

pub(crate) fn from_base64(text: &str) -> Option<Vec<u8>> {
    Base64::decode_vec(text).ok()
}

pub(crate) fn quoted(etag: &str) -> String {
    format!("\"{etag}\"")
}

pub(crate) fn unquoted(etag: &str) -> &str {
    etag.trim().trim_matches('"')
}

/// Reads decimal digits. Unlike `str::parse`, accepts no sign.
pub(crate) fn number(text: &str) -> Option<u64> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}

pub(crate) fn version_text(id: VersionId) -> String {
    if id == VersionId::NULL { "null".to_owned() } else { format!("{:032x}", id.0) }
}

pub(crate) fn parse_version(text: &str) -> Outcome<VersionId> {
    let id =
        if text == "null" { Some(VersionId::NULL) } else { id_in(text).filter(|id| *id != 0).map(VersionId) };
    id.ok_or_else(|| invalid_argument("versionId", text, "Invalid version id specified"))
}

pub(crate) fn upload_text(id: UploadId) -> String {
    format!("{:032x}", id.0)
}

pub(crate) fn parse_upload(text: &str) -> Option<UploadId> {
    id_in(text).map(UploadId)
}

fn id_in(text: &str) -> Option<u128> {
    Some(u128::from_be_bytes(core_types::from_hex(text)?.try_into().ok()?))
}

fn utc(time_us: u64) -> DateTime {
    TimeZone::UTC.to_datetime(Timestamp::from_second((time_us / 1_000_000) as i64).unwrap_or_default())
}

/// Formats a time for XML. Like Amazon, it has whole seconds, so that lists and headers show the same time.
pub(crate) fn xml_time(time_us: u64) -> String {
    format!("{}.000Z", utc(time_us))
}

/// Formats a time as ISO 8601, with the digits of milliseconds or of microseconds.
pub(crate) fn exact_time(time_us: u64) -> String {
    let time = i64::try_from(time_us).ok().and_then(|time_us| Timestamp::from_microsecond(time_us).ok());
    let digits = if time_us.is_multiple_of(1_000) { 3 } else { 6 };
    format!("{:.digits$}", time.unwrap_or(Timestamp::MAX))
}

pub(crate) fn http_time(time_us: u64) -> String {
    utc(time_us).strftime("%a, %d %b %Y %H:%M:%S GMT").to_string()
}

/// Reads the time of an HTTP header, as seconds since 1970.
pub(crate) fn parse_http_time(text: &str) -> Option<i64> {
    Some(
        jiff::fmt::rfc2822::DateTimeParser::new()
            .relaxed_weekday(true)
            .parse_timestamp(text)
            .ok()?
            .as_second(),
    )
}

/// Reads a time of ISO 8601, with or without separators, as seconds since 1970.
pub(crate) fn parse_iso_time(text: &str) -> Option<i64> {
    Some(parse_exact_time(text)? / 1_000_000)
}

/// Reads a time of ISO 8601 as microseconds since 1970.
pub(crate) fn parse_exact_time(text: &str) -> Option<i64> {
    Some(text.parse::<Timestamp>().ok()?.as_microsecond())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_the_forms_of_amazon() {
        let time_us = 1_369_353_600_999_999;
        assert_eq!(xml_time(time_us), "2013-05-24T00:00:00.000Z");
        assert_eq!(http_time(time_us), "Fri, 24 May 2013 00:00:00 GMT");
        let parsed = [parse_http_time(&http_time(time_us)), parse_iso_time("20130524T000000Z")];
        assert_eq!(parsed, [Some(1_369_353_600); 2]);
    }
}
