//! Creates the responses of the HTTP API, and reads its bodies of JSON.

use bytes::Bytes;
use core_types::{Error, ErrorKind};
use http::StatusCode;
use protocol_common::{BodyError, HttpResponse, ResponseBody, ResponseHead};
use serde::{Serialize, de::DeserializeOwned};

/// Result of a command that returns nothing.
pub(super) const DONE: &str = "{}\n";
/// Maximum size of the text of an error, in bytes. An error may repeat a value from the request or from the data.
const ERROR_BYTES_MAX: usize = 16 << 10;

pub(super) fn respond(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<Bytes>,
) -> HttpResponse {
    HttpResponse::new(ResponseBody::full(body)).with_status(status).with_header("content-type", content_type)
}

pub(super) fn text(status: StatusCode, body: impl Into<Bytes>) -> HttpResponse {
    respond(status, "text/plain", body)
}

pub(crate) fn json(body: impl Into<Bytes>) -> HttpResponse {
    respond(StatusCode::OK, "application/json", body)
}

pub(super) fn json_of(value: &impl Serialize) -> HttpResponse {
    json(serde_json::to_string(value).expect("the keys of all maps are texts or numbers") + "\n")
}

pub(super) fn failure(status: StatusCode, why: &str) -> HttpResponse {
    json_of(&serde_json::json!({ "error": why[..why.floor_char_boundary(ERROR_BYTES_MAX)] }))
        .with_status(status)
}

pub(crate) fn describe_error(error: &Error) -> HttpResponse {
    let status = match error.kind {
        ErrorKind::NotFound => StatusCode::NOT_FOUND,
        ErrorKind::Invalid | ErrorKind::Unsupported => StatusCode::BAD_REQUEST,
        ErrorKind::AlreadyExists | ErrorKind::Conflict => StatusCode::CONFLICT,
        ErrorKind::PermissionDenied => StatusCode::FORBIDDEN,
        ErrorKind::Bug => StatusCode::INTERNAL_SERVER_ERROR,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    failure(status, &error.to_string())
}

pub(super) fn describe_body_error(error: BodyError) -> HttpResponse {
    let status = match error {
        BodyError::TooLong => StatusCode::PAYLOAD_TOO_LARGE,
        BodyError::Overloaded => StatusCode::SERVICE_UNAVAILABLE,
        BodyError::Broken => StatusCode::BAD_REQUEST,
    };
    failure(status, &error.to_string())
}

/// Returns the error for a request whose task has panicked.
pub(super) fn panicked() -> Error {
    Error::bug("the request failed because of a bug in Holdfast; the log output of the node has details")
}

pub(super) fn parse_body<T: DeserializeOwned>(body: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(body)
        .map_err(|error| Error::invalid(format!("the request has no valid body: {error}")))
}
