//! Decodes the forms with which browsers upload (`multipart/form-data`), and checks their policies.

use std::{collections::BTreeMap, ops::RangeInclusive};

use bytes::Bytes;
use http::header::CONTENT_DISPOSITION;
use protocol_common::multipart::{DelimiterLineEnd, MultipartDecoder, NextPart};
use serde_json::Value;

use crate::{
    error::{Code, Failure, Outcome, invalid_argument},
    text,
};

/// Maximum size of the fields before the file, in bytes.
pub(crate) const MAX_FIELDS_BYTES: usize = 20 << 10;
/// Maximum length of a boundary (RFC 2046).
const MAX_BOUNDARY_BYTES: usize = 70;
/// Fields that a policy need not name.
const FREE_FIELDS: [&str; 7] = [
    "awsaccesskeyid",
    "bucket",
    "googleaccessid",
    "policy",
    "signature",
    "x-amz-signature",
    "x-goog-signature",
];

/// The fields of a form before its file.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Form {
    /// Values by lower-case names.
    pub(crate) fields: BTreeMap<String, String>,
    pub(crate) file_name: String,
}

/// Returns the text that separates the fields of a form with this content type.
pub(crate) fn boundary(content_type: &str) -> Outcome<String> {
    let is_form = content_type.to_ascii_lowercase().starts_with("multipart/form-data");
    let boundary = attribute(content_type, "boundary")
        .filter(|it| is_form && (1..=MAX_BOUNDARY_BYTES).contains(&it.len()));
    let no_form =
        || Code::PreconditionFailed.with("Bucket POST must be of the enclosure-type multipart/form-data");
    boundary.map(str::to_owned).ok_or_else(no_form)
}

/// Returns the value of `; NAME=VALUE` or `; NAME="VALUE"` in a header.
fn attribute<'a>(header: &'a str, name: &str) -> Option<&'a str> {
    let mut starts = header.match_indices(';').map(|(at, _)| header[at + 1..].trim_start());
    let value = starts.find_map(|rest| rest.strip_prefix(name)?.strip_prefix('='))?;
    value.strip_prefix('"').map_or_else(|| value.split(';').next(), |quoted| quoted.split('"').next())
}

impl Form {
    /// Decodes the beginning of a body. Returns the form, the decoder for its file, and the offset from which that decoder
    /// must be fed. Returns `None` if more bytes are needed.
    pub(crate) fn parse(body: &[u8], boundary: &str) -> Outcome<Option<(Form, FileDecoder, usize)>> {
        let body = &body[..body.len().min(MAX_FIELDS_BYTES)];
        let mut parts = MultipartDecoder::new(boundary, DelimiterLineEnd::CrLf);
        parts.feed(body);
        let Some(_preamble) = whole_part(&mut parts) else { return Ok(None) };

        let mut form = Form::default();
        loop {
            // Each part names its field.
            let headers = match parts.next_part() {
                NextPart::Headers(headers) => headers,
                NextPart::End => {
                    return Err(invalid_argument(
                        "file",
                        "0",
                        "POST requires exactly one file upload per request.",
                    ));
                }
                NextPart::Incomplete => return Ok(None),
                NextPart::Malformed => return Err(malformed()),
            };
            let disposition = headers.get(CONTENT_DISPOSITION).ok_or_else(malformed)?;
            let disposition = str::from_utf8(disposition.as_bytes()).map_err(|_| malformed())?;
            let name = attribute(disposition, "name").ok_or_else(malformed)?.to_ascii_lowercase();

            // The file may be large, so the caller streams it after it has checked the fields.
            if name == "file" {
                let path = attribute(disposition, "filename").unwrap_or_default();
                path.rsplit(['/', '\\']).next().unwrap_or_default().clone_into(&mut form.file_name);
                let at = body.len() - parts.take_unread().len();
                return Ok(Some((form, FileDecoder { parts: Box::new(parts) }, at)));
            }

            let Some(value) = whole_part(&mut parts) else { return Ok(None) };
            let value = String::from_utf8(value.to_vec()).map_err(|_| malformed())?;
            if form.fields.insert(name, value).is_some() {
                return Err(malformed());
            }
        }
    }

    pub(crate) fn field(&self, name: &str) -> Option<&str> {
        self.fields.get(name).map(String::as_str)
    }

    /// Checks the fields against the form's policy, if it has one. Returns the sizes that the file may have.
    pub(crate) fn check_policy(&self, bucket: &str, now_s: i64) -> Outcome<RangeInclusive<u64>> {
        let Some(policy) = self.field("policy") else { return Ok(0..=u64::MAX) };
        let invalid = || {
            Code::InvalidPolicyDocument.with("Invalid Policy: it needs an expiration and valid conditions.")
        };
        let denied = |why: String| Code::AccessDenied.with(format!("Invalid according to Policy: {why}"));
        let policy: Value = text::from_base64(policy)
            .and_then(|json| serde_json::from_slice(&json).ok())
            .ok_or_else(invalid)?;
        if policy["expiration"].as_str().and_then(text::parse_iso_time).ok_or_else(invalid)? < now_s {
            return Err(denied("Policy expired.".to_owned()));
        }
        let (mut sizes, mut named) = (0..=u64::MAX, Vec::new());
        for condition in policy["conditions"].as_array().ok_or_else(invalid)? {
            let (operator, name, wanted) = match condition {
                Value::Object(pair) if pair.len() == 1 => {
                    pair.iter().next().map(|(name, value)| ("eq", name.as_str(), value))
                }
                Value::Array(list) if list.len() == 3 && list[0] == "content-length-range" => {
                    let size = |value: &Value| {
                        value.as_u64().or_else(|| text::number(value.as_str()?)).ok_or_else(invalid)
                    };
                    sizes = size(&list[1])?.max(*sizes.start())..=size(&list[2])?.min(*sizes.end());
                    continue;
                }
                Value::Array(list) if list.len() == 3 => {
                    let name = list[1].as_str().and_then(|name| name.strip_prefix('$'));
                    list[0].as_str().zip(name).map(|(operator, name)| (operator, name, &list[2]))
                }
                _ => None,
            }
            .ok_or_else(invalid)?;
            let (name, wanted) = (name.to_ascii_lowercase(), wanted.as_str().ok_or_else(invalid)?);
            let value = if name == "bucket" { Some(bucket) } else { self.field(&name) }.unwrap_or_default();
            let holds = match &*operator.to_ascii_lowercase() {
                "eq" => value == wanted,
                // A browser would use the last of several types.
                "starts-with" if name == "content-type" => {
                    value.split(',').all(|it| it.trim().starts_with(wanted))
                }
                "starts-with" => value.starts_with(wanted),
                _ => return Err(invalid()),
            };
            if !holds {
                return Err(denied(format!("Policy Condition failed: {condition}")));
            }
            named.push(name);
        }
        let is_free = |name: &str| FREE_FIELDS.contains(&name) || name.starts_with("x-ignore-");
        let unnamed = self.fields.keys().map(String::as_str).filter(|name| !is_free(name));
        match unnamed.chain(["bucket"]).find(|name| !named.iter().any(|it| it == name)) {
            Some(name) => Err(denied(format!("Extra input fields: {name}"))),
            None => Ok(sizes),
        }
    }
}

/// Returns the content of the present part, or `None` if its end has not arrived.
fn whole_part(parts: &mut MultipartDecoder) -> Option<Bytes> {
    let bytes = parts.next_bytes()?;
    (!parts.is_in_part()).then_some(bytes)
}

/// Finds the end of a form's file. Amazon ignores all fields after it.
pub(crate) struct FileDecoder {
    /// Boxed, because the payload of each other upload would otherwise have room for it too.
    parts: Box<MultipartDecoder>,
}

impl FileDecoder {
    /// Passes the bytes of the file to `emit`.
    pub(crate) fn feed(&mut self, bytes: &[u8], emit: &mut impl FnMut(Bytes)) {
        if self.parts.is_in_part() {
            self.parts.feed(bytes);
            emit(self.parts.next_bytes().unwrap_or_default());
        }
    }

    pub(crate) fn finish(self) -> Outcome<()> {
        if self.parts.is_in_part() { Err(malformed()) } else { Ok(()) }
    }
}

pub(crate) fn malformed() -> Failure {
    Code::MalformedPOSTRequest.with("The body of your POST request is not well-formed multipart/form-data.")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const BODY: &[u8] = b"--B\r\nContent-Disposition: form-data; name=\"Key\"\r\n\r\nup/x\r\n--B\r\n\
        Content-Disposition: form-data; filename=\"a;b.txt\"; name=\"file\"\r\n\r\none\r\n--two\r\n--B--\r\n";

    #[test]
    fn the_file_follows_the_fields() {
        let boundary = boundary("multipart/form-data; boundary=B").unwrap();
        let (form, mut decoder, at) = Form::parse(BODY, &boundary).unwrap().unwrap();
        assert_eq!((form.field("key"), form.file_name.as_str()), (Some("up/x"), "a;b.txt"));
        assert!((0..at).all(|len| matches!(Form::parse(&BODY[..len], &boundary), Ok(None))));
        let mut file = Vec::new();
        BODY[at..].chunks(1).for_each(|byte| decoder.feed(byte, &mut |data| file.extend(data)));
        assert_eq!((&file[..], decoder.finish()), (&b"one\r\n--two"[..], Ok(())));
    }

    #[test]
    fn a_policy_must_allow_each_field() {
        let policy = r#"{"expiration": "1970-01-01T00:01:00Z", "conditions":
            [{"bucket": "b"}, ["starts-with", "$Key", "up/"], ["content-length-range", 1, "9"]]}"#;
        let check = |bucket, now_s, fields: &[(&str, &str)]| {
            let mut form = Form::default();
            form.fields.extend(fields.iter().map(|(name, value)| (name.to_string(), value.to_string())));
            form.fields.insert("policy".to_owned(), text::base64(policy.as_bytes()));
            form.check_policy(bucket, now_s).map_err(|failure| failure.code)
        };
        assert_eq!(check("b", 60, &[("key", "up/x")]), Ok(1..=9));
        assert_eq!(check("b", 61, &[("key", "up/x")]), Err(Code::AccessDenied));
        assert_eq!(check("c", 0, &[("key", "up/x")]), Err(Code::AccessDenied));
        assert_eq!(check("b", 0, &[("key", "down/x")]), Err(Code::AccessDenied));
        assert_eq!(check("b", 0, &[("key", "up/x"), ("content-type", "text/html")]), Err(Code::AccessDenied));
    }
}
