//! Converts between values and their text in URLs, headers and XML.

use api::{UploadId, VersionId};
use base64ct::{Base64, Encoding};
use protocol_common::http_text;
pub(crate) use protocol_common::http_text::{
    escape_parameter, escape_path, http_time, iso_time as exact_time, number, parse_http_time,
    parse_iso_time as parse_exact_time,
};

use crate::error::{Code, Outcome, invalid_argument};

fn not_utf8() -> crate::error::Failure {
    Code::InvalidURI.with("The URI is not valid UTF-8.")
}

pub(crate) fn unescape(text: &str) -> Outcome<String> {
    http_text::unescape(text).ok_or_else(not_utf8)
}

pub(crate) fn parameters(text: &str) -> Outcome<Vec<(String, String)>> {
    http_text::parameters(text).ok_or_else(not_utf8)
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

/// Formats a time for XML. Like Amazon, it has whole seconds, so that lists and headers show the same time.
pub(crate) fn xml_time(time_us: u64) -> String {
    exact_time(time_us - time_us % 1_000_000)
}

/// Reads a time of ISO 8601, with or without separators, as seconds since 1970.
pub(crate) fn parse_iso_time(text: &str) -> Option<i64> {
    Some(parse_exact_time(text)? / 1_000_000)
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
