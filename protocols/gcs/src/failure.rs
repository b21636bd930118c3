//! Defines the errors of the API. Clients act on their statuses, and repeat a request after 408, 429, 500 and 503.

use api::ObjectError;
use core_types::{Error, ErrorKind};
use http::StatusCode;
use protocol_common::UploadFault;
use serde_json::{Value, json};

const NO_BUCKET: &str = "The specified bucket does not exist.";

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) status: StatusCode,
    reason: &'static str,
    message: String,
}

pub(crate) type Outcome<T> = Result<T, Failure>;

impl Failure {
    pub(crate) fn new(status: StatusCode, reason: &'static str, message: impl Into<String>) -> Failure {
        Failure { status, reason, message: message.into() }
    }

    pub(crate) fn json(&self) -> Value {
        let Failure { status, reason, message } = self;
        json!({ "error": { "code": status.as_u16(), "message": message, "errors": [{ "message": message, "domain": "global", "reason": reason }] } })
    }

    /// Returns the error as the XML API describes it.
    pub(crate) fn xml(&self) -> String {
        let code = match self.status.as_u16() {
            400 if self.reason == "notImplemented" => "NotImplemented",
            400 => "InvalidArgument",
            401 => "AuthenticationRequired",
            403 => "AccessDenied",
            404 if self.message == NO_BUCKET => "NoSuchBucket",
            404 => "NoSuchKey",
            409 => "BucketNotEmpty",
            412 => "PreconditionFailed",
            416 => "InvalidRange",
            429 => "SlowDown",
            503 => "ServiceUnavailable",
            _ => "InternalError",
        };
        let message = self
            .message
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace('>', "&gt;")
            .replace(char::is_control, " ");
        format!(
            "<?xml version='1.0' encoding='UTF-8'?><Error><Code>{code}</Code><Message>{message}</Message></Error>"
        )
    }
}

pub(crate) fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(StatusCode::BAD_REQUEST, "invalid", message)
}

pub(crate) fn not_found(message: impl Into<String>) -> Failure {
    Failure::new(StatusCode::NOT_FOUND, "notFound", message)
}

pub(crate) fn too_large(message: impl Into<String>) -> Failure {
    Failure::new(StatusCode::PAYLOAD_TOO_LARGE, "uploadTooLarge", message)
}

pub(crate) fn unavailable(message: impl Into<String>) -> Failure {
    Failure::new(StatusCode::SERVICE_UNAVAILABLE, "backendError", message)
}

/// Refuses a missing feature. The status is not 501, because Go's client would repeat the request for ever.
pub(crate) fn not_implemented(feature: &str) -> Failure {
    Failure::new(StatusCode::BAD_REQUEST, "notImplemented", format!("Holdfast does not support {feature}."))
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let (status, reason) = match error.kind {
            ErrorKind::PermissionDenied => (StatusCode::FORBIDDEN, "forbidden"),
            ErrorKind::Invalid => return invalid(error.message),
            ErrorKind::Busy | ErrorKind::Conflict | ErrorKind::Unavailable { .. } | ErrorKind::Moved => {
                return unavailable(error.message);
            }
            // The other kinds include an unknown outcome, and an object whose chunks are lost.
            _ => (StatusCode::INTERNAL_SERVER_ERROR, "internalError"),
        };
        Failure::new(status, reason, error.message)
    }
}

impl From<UploadFault> for Failure {
    fn from(fault: UploadFault) -> Failure {
        match fault {
            UploadFault::Idle => Failure::new(
                StatusCode::REQUEST_TIMEOUT,
                "uploadBrokenConnection",
                "The client has stopped sending its body.",
            ),
            UploadFault::Broken => invalid("The body of the request has ended early."),
        }
    }
}

impl From<ObjectError> for Failure {
    fn from(error: ObjectError) -> Failure {
        let conflict = |message| Failure::new(StatusCode::CONFLICT, "conflict", message);
        match error {
            ObjectError::NoBucket => not_found(NO_BUCKET),
            ObjectError::NoObject | ObjectError::NoVersion => not_found("No such object."),
            ObjectError::NoUpload => not_found("No such upload. It may have ended, or have expired."),
            ObjectError::BucketExists => conflict("A bucket with this name exists already."),
            ObjectError::BucketNotEmpty => conflict("The bucket you tried to delete is not empty."),
            ObjectError::TooManyBuckets => Failure::new(
                StatusCode::FORBIDDEN,
                "quotaExceeded",
                "The cluster has its maximum number of buckets.",
            ),
            ObjectError::PartChanged => {
                unavailable("Another request has continued this upload. Ask for its status.")
            }
            ObjectError::ConditionFailed => Failure::new(
                StatusCode::PRECONDITION_FAILED,
                "conditionNotMet",
                "At least one of the pre-conditions you specified did not hold.",
            ),
            ObjectError::Locked => Failure::new(
                StatusCode::FORBIDDEN,
                "retentionPolicyNotMet",
                "An object lock of S3 protects this object.",
            ),
            ObjectError::NoBucketLock | ObjectError::LockNeedsVersions => {
                invalid("The object lock of S3 does not allow this change.")
            }
            ObjectError::NoAcls => invalid("The bucket does not allow ACLs."),
            ObjectError::File(_, message) | ObjectError::InvalidPolicy(message) => invalid(message),
            ObjectError::Store(error) => error.into(),
        }
    }
}
