//! Defines [`Status`], which ends every call, and writes it into the trailers of a response.

use std::borrow::Cow;

use base64ct::{Base64Unpadded, Encoding};
use http::{
    HeaderMap,
    header::{HeaderName, HeaderValue},
};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use super::Disconnected;
use crate::BodyError;

/// The characters of ASCII that the header with a message must not contain.
const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');

static GRPC_STATUS: HeaderName = HeaderName::from_static("grpc-status");
static GRPC_MESSAGE: HeaderName = HeaderName::from_static("grpc-message");

/// Result of a call, with the numbers and meanings of gRPC.
#[repr(u32)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "gRPC's specification explains the codes")]
pub enum Code {
    Ok = 0,
    Cancelled = 1,
    Unknown = 2,
    InvalidArgument = 3,
    DeadlineExceeded = 4,
    NotFound = 5,
    AlreadyExists = 6,
    PermissionDenied = 7,
    ResourceExhausted = 8,
    FailedPrecondition = 9,
    Aborted = 10,
    OutOfRange = 11,
    Unimplemented = 12,
    Internal = 13,
    Unavailable = 14,
    DataLoss = 15,
    Unauthenticated = 16,
}

impl Code {
    /// Returns the name in gRPC's specification.
    pub fn name(self) -> &'static str {
        const NAMES: &str = "OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED \
            RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED";
        NAMES.split(' ').nth(self as usize).unwrap_or_default()
    }

    /// Returns the HTTP status that stands for this code.
    pub fn http_status(self) -> u16 {
        match self {
            Code::Ok => 200,
            Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => 400,
            Code::Unauthenticated => 401,
            Code::PermissionDenied => 403,
            Code::NotFound => 404,
            Code::AlreadyExists | Code::Aborted => 409,
            Code::ResourceExhausted => 429,
            Code::Cancelled => 499,
            Code::Unknown | Code::Internal | Code::DataLoss => 500,
            Code::Unimplemented => 501,
            Code::Unavailable => 503,
            Code::DeadlineExceeded => 504,
        }
    }
}

impl From<u32> for Code {
    /// Returns the code with this number, or `Unknown` if gRPC does not define it.
    fn from(number: u32) -> Code {
        const CODES: [Code; 17] = [
            Code::Ok,
            Code::Cancelled,
            Code::Unknown,
            Code::InvalidArgument,
            Code::DeadlineExceeded,
            Code::NotFound,
            Code::AlreadyExists,
            Code::PermissionDenied,
            Code::ResourceExhausted,
            Code::FailedPrecondition,
            Code::Aborted,
            Code::OutOfRange,
            Code::Unimplemented,
            Code::Internal,
            Code::Unavailable,
            Code::DataLoss,
            Code::Unauthenticated,
        ];
        CODES.get(number as usize).copied().unwrap_or(Code::Unknown)
    }
}

/// Result of a call that has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// Kind of the error.
    pub code: Code,
    /// Description of the error.
    pub message: Cow<'static, str>,
    /// Further trailers. Their names are in lower case and end with `-bin`, and their values are sent in Base64.
    pub metadata: Vec<(&'static str, Vec<u8>)>,
}

impl Status {
    /// Creates a status.
    pub fn new(code: Code, message: impl Into<Cow<'static, str>>) -> Status {
        Status { code, message: message.into(), metadata: Vec::new() }
    }
}

impl From<Disconnected> for Status {
    fn from(_: Disconnected) -> Status {
        Status::new(Code::Cancelled, "context canceled")
    }
}

impl From<BodyError> for Status {
    fn from(error: BodyError) -> Status {
        let code = match error {
            BodyError::TooLong => Code::ResourceExhausted,
            BodyError::Overloaded => Code::Unavailable,
            BodyError::Broken => Code::Cancelled,
        };
        Status::new(code, error.to_string())
    }
}

/// Creates the headers that end a call.
pub(super) fn trailers(result: Result<(), Status>) -> HeaderMap {
    let mut headers = HeaderMap::with_capacity(3);
    match result {
        Ok(()) => {
            headers.insert(&GRPC_STATUS, HeaderValue::from_static("0"));
        }
        Err(status) => {
            headers.insert(&GRPC_STATUS, HeaderValue::from(status.code as u32));
            let message = HeaderValue::try_from(utf8_percent_encode(&status.message, ESCAPED).to_string());
            headers.insert(&GRPC_MESSAGE, message.expect("the encoded text is printable ASCII"));
            for (name, value) in status.metadata {
                let value = HeaderValue::try_from(Base64Unpadded::encode_string(&value));
                headers.insert(HeaderName::from_static(name), value.expect("Base64 is printable ASCII"));
            }
        }
    }
    headers
}
