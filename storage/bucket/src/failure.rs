//! Turns failed requests into errors of one line.
//!
//! An error takes only the code and the region from a response. The rest of the response may repeat the request, with
//! its session token.

use std::time::Duration;

use core_types::{Error, ErrorKind};
use http::{StatusCode, response::Parts};

use crate::location::is_name;

/// Maximum length of a code or a region that an error repeats, in bytes.
const WORD_BYTES_MAX: usize = 64;
/// Marks the message of a failure that usually ends by itself.
const TEMPORARY: &str = " (usually temporary)";

/// The reason why one attempt at a request has failed.
pub(crate) struct Failure {
    pub(crate) error: Error,
    /// True if another attempt may succeed, and would not take long to fail.
    pub(crate) may_retry: bool,
}

pub(crate) fn unavailable(message: String) -> Error {
    Error::new(ErrorKind::Unavailable { required: 1, alive: 0 }, message)
}

/// Returns whether `message` reports a store that is overloaded or silent, so that waiting may help. The mark
/// `TEMPORARY` is a part of the message, because a command gets only the text of a node's errors.
pub fn is_temporary(message: &str) -> bool {
    message.contains(TEMPORARY)
}

/// Returns a message for which [`is_temporary`] is false.
pub(crate) fn without_mark(message: &str) -> &str {
    message.trim_end_matches(TEMPORARY)
}

impl Failure {
    /// Describes a store that has answered, but cannot serve the request now.
    pub(crate) fn overloaded(message: &str) -> Failure {
        Failure::transient(format!("{message}{TEMPORARY}"))
    }

    /// Describes a store that has not answered. The client does not retry, because a further attempt would double the
    /// time until the failure is reported.
    pub(crate) fn silent(server: &str, patience: Duration) -> Failure {
        Failure::lasting(unavailable(format!("{server} has not answered for {patience:?}{TEMPORARY}")))
    }

    pub(crate) fn transient(message: String) -> Failure {
        Failure { error: unavailable(message), may_retry: true }
    }

    pub(crate) fn lasting(error: Error) -> Failure {
        Failure { error, may_retry: false }
    }

    /// Describes a response of `server` whose status is not a success.
    pub(crate) fn of_response(server: &str, head: &Parts, body: &[u8]) -> Failure {
        let body = String::from_utf8_lossy(body);
        let code = element(&body, "Code").filter(is_word);
        let region = head.headers.get("x-amz-bucket-region").and_then(|region| region.to_str().ok());
        let region = region.or(element(&body, "Region")).filter(is_word);
        let status = head.status.as_u16();
        let reason = code.or(head.status.canonical_reason()).unwrap_or("without a reason");
        let answer = format!("{server} answers {status} {reason}");
        Failure::lasting(match (status, code.unwrap_or_default()) {
            (404, "NoSuchKey") => Error::not_found("the object does not exist"),
            (_, "NoSuchBucket" | "InvalidBucketName") => {
                Error::invalid(format!("the bucket does not exist at {server}"))
            }
            (301, _) | (_, "AuthorizationHeaderMalformed" | "InvalidRegion") => {
                Error::invalid(match region {
                    Some(region) => {
                        format!("the bucket is in another region; add region={region} to the URL")
                    }
                    None => format!("the region or the endpoint is wrong: {answer}"),
                })
            }
            (401 | 403, _) | (_, "ExpiredToken" | "InvalidToken" | "InvalidTokenId") => {
                Error::new(ErrorKind::PermissionDenied, format!("access is denied: {answer}"))
            }
            (404, _) => Error::invalid(format!("the endpoint is wrong: {answer}")),
            (412, _) => Error::already_exists("the object exists already"),
            (408 | 429, _) | (_, "RequestTimeout" | "ConditionalRequestConflict") => {
                return Failure::overloaded(&answer);
            }
            (501, _) => unavailable(answer),
            _ if head.status >= StatusCode::INTERNAL_SERVER_ERROR => return Failure::overloaded(&answer),
            _ => unavailable(answer),
        })
    }
}

/// Returns the error of the HTTP client that has caused `error`, or `None` if `object_store` itself has failed.
pub(crate) fn cause(error: &object_store::Error) -> Option<&Error> {
    let first: &(dyn std::error::Error + 'static) = error;
    std::iter::successors(Some(first), |error| error.source()).find_map(|error| error.downcast_ref())
}

/// Returns the text of the first XML element `name`.
fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0)
}

fn is_word(text: &&str) -> bool {
    text.len() <= WORD_BYTES_MAX && is_name(text, "-._")
}
