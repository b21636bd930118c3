//! Decodes the head of a request.

use api::ObjectName;
use http::{HeaderMap, Method};
use protocol_common::http_text;

use crate::failure::{Outcome, invalid};

/// Maximum length of the name of an object, in bytes.
const MAX_KEY_BYTES: usize = 1024;

#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) method: Method,
    /// The segments of the path, decoded. The name of an object is one segment, and may contain slashes.
    pub(crate) segments: Vec<String>,
    pub(crate) headers: HeaderMap,
    /// Scheme and host, as the client has named them.
    pub(crate) origin: String,
    pub(crate) parameters: Vec<(String, String)>,
}

impl Request {
    /// Decodes a request for the path and query `target`.
    pub(crate) fn decode(
        method: Method,
        target: &str,
        headers: HeaderMap,
        origin: String,
    ) -> Outcome<Request> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let segments = path.split('/').skip(1).map(http_text::unescape).collect::<Option<_>>();
        let (segments, parameters) = segments
            .zip(http_text::parameters(query))
            .ok_or_else(|| invalid("The URL is not valid UTF-8."))?;
        // Java's HTTP client cannot send PATCH. A signature of the XML API would not cover the other method.
        let other =
            headers.get("x-http-method-override").filter(|_| method == Method::POST && is_json_api(path));
        let method = other.and_then(|other| Method::from_bytes(other.as_bytes()).ok()).unwrap_or(method);
        Ok(Request { method, segments, headers, origin, parameters })
    }

    /// Turns a preflight request into the request that it announces.
    /// Returns whether the request was a preflight.
    pub(crate) fn follow_preflight(&mut self) -> bool {
        let announced =
            self.header("access-control-request-method").filter(|_| self.method == Method::OPTIONS);
        announced.and_then(|method| method.parse().ok()).map(|method| self.method = method).is_some()
    }

    /// Returns the value of a parameter, unless it is empty. Google's Python client changes the case of one name.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters()
            .find(|(it, value)| it.eq_ignore_ascii_case(name) && !value.is_empty())
            .map(|(_, value)| value)
    }

    pub(crate) fn parameters(&self) -> impl Iterator<Item = (&str, &str)> {
        self.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub(crate) fn is_set(&self, name: &str) -> bool {
        self.parameter(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Returns the number in a parameter, or in a header if the name begins with `x-`.
    pub(crate) fn number(&self, name: &str) -> Outcome<Option<u64>> {
        let text = if name.starts_with("x-") { self.header(name) } else { self.parameter(name) };
        text.map(|text| {
            http_text::number(text).ok_or_else(|| invalid(format!("Invalid value for {name}: {text}")))
        })
        .transpose()
    }

    /// Returns the first value of a header. A value that is not UTF-8 becomes U+FFFD, so that no check overlooks it.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        Some(std::str::from_utf8(self.headers.get(name)?.as_bytes()).unwrap_or("\u{fffd}"))
    }
}

/// Returns whether a path belongs to the JSON API or to the gRPC API. Any other path begins with a bucket of the XML API.
pub(crate) fn is_json_api(path: &str) -> bool {
    let starts = [
        "/storage/v1",
        "/download/storage/v1",
        "/upload/storage/v1",
        "/resumable/upload/storage/v1",
        "/batch/storage/v1",
        "/b",
    ];
    let has_start =
        |start| path.strip_prefix(start).is_some_and(|rest: &str| rest.is_empty() || rest.starts_with('/'));
    starts.into_iter().any(has_start) || path == "/batch" || path.starts_with("/google.storage.")
}

/// Returns the name of a new object, if Google allows it.
pub(crate) fn new_name(bucket: &str, key: &str) -> Outcome<ObjectName> {
    if !(1..=MAX_KEY_BYTES).contains(&key.len()) || key.contains(['\r', '\n']) || matches!(key, "." | "..") {
        return Err(invalid(
            "The name of an object has 1 to 1,024 bytes and no line break, and is neither `.` nor `..`.",
        ));
    }
    Ok(ObjectName { bucket: bucket.to_owned(), key: key.to_owned() })
}
