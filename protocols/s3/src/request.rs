//! Decodes the head of a request: its bucket, its key, its parameters and its headers.

use api::{ObjectName, VersionId};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};

use crate::{
    error::{Code, Outcome, invalid_argument, invalid_bucket_name},
    text,
};

/// Maximum length of a key, in bytes.
const MAX_KEY_BYTES: usize = 1024;
/// Highest number of a part.
pub(crate) const MAX_PARTS: u32 = 10_000;

/// Beginning of the headers of Google's XML API.
pub(crate) const GOOGLE_PREFIX: &str = "x-goog-";

/// Parameters that describe a signature or a checksum, and do not stand for headers.
const NO_HEADERS: [&str; 12] = [
    "x-amz-algorithm",
    "x-amz-checksum-mode",
    "x-amz-credential",
    "x-amz-date",
    "x-amz-decoded-content-length",
    "x-amz-expires",
    "x-amz-sdk-checksum-algorithm",
    "x-amz-signature",
    "x-amz-signedheaders",
    "x-amz-trailer",
    "x-amz-user-agent",
    "x-amz-region-set",
];
/// Parameters that say nothing about the body. Amazon's JavaScript SDK puts them into presigned URLs.
const PLACEHOLDERS: [(&str, &str); 2] =
    [("x-amz-checksum-crc32", "AAAAAA=="), ("x-amz-content-sha256", "UNSIGNED-PAYLOAD")];

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) method: Method,
    pub(crate) uri: Uri,
    /// The host with its port, as the client has named it.
    pub(crate) host: String,
    /// `true` if the host names the bucket, and the path only the key.
    pub(crate) is_virtual_host: bool,
    /// `true` if the request has arrived at the listener `gcs`, where it may use Google's dialect.
    pub(crate) is_for_google: bool,
    /// The key is empty for a request about a bucket, and the bucket too for one about the service.
    pub(crate) name: ObjectName,
    pub(crate) parameters: Vec<(String, String)>,
    /// The headers as they were sent.
    pub(crate) sent_headers: HeaderMap,
    /// Headers that a presigned URL has as parameters, or a form as fields.
    pub(crate) other_headers: HeaderMap,
}

impl Request {
    pub(crate) fn decode(
        head: http::Request<()>,
        host_names: &[String],
        is_for_google: bool,
    ) -> Outcome<Request> {
        let host = protocol_common::request_host(&head).unwrap_or_default().to_owned();
        let (head, ()) = head.into_parts();
        let path =
            head.uri.path().strip_prefix('/').ok_or_else(|| Code::InvalidURI.with("The path is missing."))?;
        let path = text::unescape(path)?;
        let in_host = protocol_common::subdomain(&host, host_names);
        let (bucket, key) =
            in_host.map(|bucket| (bucket, &*path)).or(path.split_once('/')).unwrap_or((&path, ""));
        let is_write = matches!(head.method, Method::PUT | Method::POST);
        let key = if is_write { checked_key(key)? } else { stored_key(key)? };
        let name = ObjectName { bucket: bucket.to_owned(), key };
        if name.bucket.contains('/') || (name.bucket.is_empty() && !name.key.is_empty()) {
            return Err(invalid_bucket_name());
        }
        let mut request = Request {
            is_virtual_host: in_host.is_some(),
            is_for_google,
            parameters: text::parameters(head.uri.query().unwrap_or_default())?,
            method: head.method,
            uri: head.uri,
            host,
            name,
            sent_headers: head.headers,
            other_headers: HeaderMap::new(),
        };
        for (name, value) in request.parameters.clone() {
            let name = name.to_ascii_lowercase();
            let is_ignored = NO_HEADERS.contains(&name.as_str()) || PLACEHOLDERS.contains(&(&name, &value));
            if request.is_extension(&name) && !is_ignored {
                request.add_header(&name, &value)?;
            }
        }
        Ok(request)
    }

    /// Returns whether a header is one of Amazon, or one of Google in its dialect. A signature must cover all of these.
    pub(crate) fn is_extension(&self, name: &str) -> bool {
        name.starts_with("x-amz-") || (self.is_for_google && name.starts_with(GOOGLE_PREFIX))
    }

    pub(crate) fn add_header(&mut self, name: &str, value: &str) -> Outcome<()> {
        let header = HeaderName::try_from(name).ok().zip(HeaderValue::from_bytes(value.as_bytes()).ok());
        let added = header.and_then(|(name, value)| self.other_headers.try_append(name, value).ok());
        added
            .map(drop)
            .ok_or_else(|| invalid_argument(name, value, "This name or value is not valid in a header."))
    }

    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.iter().find(|(it, _)| it == name).map(|(_, value)| value.as_str())
    }

    /// Returns the first value of a header. A value that is not UTF-8 becomes U+FFFD, so that no check overlooks it.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let value = self.other_headers.get(name).or_else(|| self.sent_headers.get(name))?;
        Some(std::str::from_utf8(value.as_bytes()).unwrap_or("\u{fffd}"))
    }

    /// Returns each header once, with its values joined by commas.
    pub(crate) fn headers(&self) -> impl Iterator<Item = (&str, String)> {
        let sent = self.sent_headers.keys().filter(|name| !self.other_headers.contains_key(*name));
        let sent = sent.map(|name| (name, &self.sent_headers));
        let all = sent.chain(self.other_headers.keys().map(|name| (name, &self.other_headers)));
        all.map(|(name, map)| {
            (name.as_str(), map.get_all(name).iter().map(header_text).collect::<Vec<_>>().join(","))
        })
    }

    /// Reads a parameter that limits a list. Values above `max` count as `max`.
    pub(crate) fn limit(&self, name: &str, max: usize) -> Outcome<usize> {
        let Some(value) = self.parameter(name).filter(|value| !value.is_empty()) else { return Ok(max) };
        let number = text::number(value).filter(|number| *number <= i32::MAX as u64);
        let invalid = || {
            invalid_argument(name, value, format!("Provided {name} not an integer or within integer range"))
        };
        Ok(max.min(number.ok_or_else(invalid)? as usize))
    }

    pub(crate) fn version(&self) -> Outcome<Option<VersionId>> {
        self.parameter("versionId").map(text::parse_version).transpose()
    }

    pub(crate) fn part_number(&self) -> Outcome<Option<u32>> {
        let Some(value) = self.parameter("partNumber") else { return Ok(None) };
        let number = value.parse().ok().filter(|number| (1..=MAX_PARTS).contains(number));
        let message = "Part number must be an integer between 1 and 10000, inclusive";
        number.map(Some).ok_or_else(|| invalid_argument("partNumber", value, message))
    }

    /// Returns the length that the client has announced for the body.
    pub(crate) fn content_length(&self) -> Option<u64> {
        text::number(self.sent_headers.get("content-length")?.to_str().ok()?)
    }
}

/// Reads a header's value as UTF-8 if possible, and otherwise as ISO 8859-1.
fn header_text(value: &HeaderValue) -> String {
    let bytes = value.as_bytes();
    String::from_utf8(bytes.to_vec()).unwrap_or_else(|_| bytes.iter().map(|byte| char::from(*byte)).collect())
}

/// Returns a key that a request may write.
pub(crate) fn checked_key(key: &str) -> Outcome<String> {
    key_within(key, MAX_KEY_BYTES)
}

/// Returns a key that a request may read or delete. HDFS writes longer keys than S3.
pub(crate) fn stored_key(key: &str) -> Outcome<String> {
    key_within(key, api::FilePath::MAX_BYTES)
}

fn key_within(key: &str, max_bytes: usize) -> Outcome<String> {
    if key.len() > max_bytes {
        let failure = Code::KeyTooLongError.with("Your key is too long");
        return Err(failure.detail("Size", key.len()).detail("MaxSizeAllowed", max_bytes));
    }
    Ok(key.to_owned())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
pub(crate) fn example(method: &str, uri: &str, headers: &[(&str, &str)]) -> Request {
    let head =
        headers.iter().fold(http::Request::builder(), |head, (name, value)| head.header(*name, *value));
    Request::decode(head.method(method).uri(uri).body(()).unwrap(), &["s3.amazonaws.com".to_owned()], false)
        .unwrap()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_taken_as_they_are() {
        for (host, path, bucket, key) in [
            ("127.0.0.1:9000", "/b/a//../x+%2B%20", "b", "a//../x++ "),
            ("127.0.0.1:9000", "/b/", "b", ""),
            ("my.bucket.localhost:9000", "//x", "my.bucket", "/x"),
            ("b.s3.amazonaws.com", "/x/", "b", "x/"),
            ("s3.amazonaws.com", "/", "", ""),
        ] {
            let name = example("GET", path, &[("host", host)]).name;
            assert_eq!((name.bucket.as_str(), name.key.as_str()), (bucket, key));
        }
    }
}
