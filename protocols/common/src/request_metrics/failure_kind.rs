//! Sorts the errors of all protocols into a few kinds, so that one alert fits all protocols.

use core_types::{Error, ErrorKind};
use http::StatusCode;

use crate::grpc::Code;

/// Says why a request has failed. The kinds from `Overloaded` on are faults of the cluster, and not of the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailureKind {
    /// The request names something that does not exist.
    NotFound,
    /// The request conflicts with existing data or another request, or its condition is false.
    Conflict,
    /// The request is malformed, or has a value that is not allowed.
    Invalid,
    /// The login has failed, or a permission is missing.
    Denied,
    /// Holdfast lacks the feature.
    Unsupported,
    /// The client has cancelled the request, or has left.
    Cancelled,
    /// Memory, disk space or a quota is used up.
    Overloaded,
    /// The leader or too many replicas cannot be reached.
    Unavailable,
    /// The request has not ended in time, and its outcome may be unknown.
    Timeout,
    /// Data is corrupt, or Holdfast has a bug.
    Internal,
}

impl FailureKind {
    /// Values of the label `kind`, in the order of the variants.
    pub(super) const NAMES: [&str; 10] = [
        "not_found",
        "conflict",
        "invalid",
        "denied",
        "unsupported",
        "cancelled",
        "overloaded",
        "unavailable",
        "timeout",
        "internal",
    ];

    /// Returns the kind of an error of the store.
    pub fn of_error(error: &Error) -> FailureKind {
        match error.kind {
            ErrorKind::NotFound => FailureKind::NotFound,
            ErrorKind::AlreadyExists | ErrorKind::Conflict => FailureKind::Conflict,
            ErrorKind::Invalid => FailureKind::Invalid,
            ErrorKind::PermissionDenied => FailureKind::Denied,
            ErrorKind::Unsupported => FailureKind::Unsupported,
            ErrorKind::Busy => FailureKind::Overloaded,
            ErrorKind::Unavailable { .. } | ErrorKind::Moved => FailureKind::Unavailable,
            ErrorKind::Uncertain { .. } | ErrorKind::BatchNotLogged { .. } | ErrorKind::Undecided { .. } => {
                FailureKind::Timeout
            }
            ErrorKind::Corrupt | ErrorKind::Bug => FailureKind::Internal,
        }
    }

    /// Returns the kind of a status of HTTP, if the status is an error.
    pub fn of_http(status: StatusCode) -> Option<FailureKind> {
        Some(match status.as_u16() {
            ..=399 => return None,
            401 | 403 => FailureKind::Denied,
            404 | 410 => FailureKind::NotFound,
            409 | 412 => FailureKind::Conflict,
            429 | 507 => FailureKind::Overloaded,
            499 => FailureKind::Cancelled,
            501 => FailureKind::Unsupported,
            503 => FailureKind::Unavailable,
            504 => FailureKind::Timeout,
            500.. => FailureKind::Internal,
            _ => FailureKind::Invalid,
        })
    }

    /// Returns the kind of a code of gRPC, if the code is an error.
    pub fn of_grpc(code: Code) -> Option<FailureKind> {
        match code {
            Code::Unknown => Some(FailureKind::Timeout),
            _ => FailureKind::of_http(StatusCode::from_u16(code.http_status()).ok()?),
        }
    }
}
