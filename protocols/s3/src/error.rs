//! Defines the errors of S3, and converts those of the store.

use std::borrow::Cow;

use api::ObjectError;
use core_types::{Error, ErrorKind};
use http::StatusCode;
use protocol_common::UploadFault;

macro_rules! codes {
    ($($status:literal => $($name:ident)+;)+) => {
        /// The code of an error, with Amazon's spelling.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Code {
            $($($name,)+)+
        }

        impl Code {
            pub(crate) fn status(self) -> StatusCode {
                let status = match self {
                    $($(Code::$name)|+ => $status,)+
                };
                StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
            }
        }
    };
}

codes! {
    400 => AccessControlListNotSupported AuthorizationHeaderMalformed AuthorizationQueryParametersError
        BadDigest BadRequest EntityTooLarge EntityTooSmall IllegalVersioningConfigurationException
        IncompleteBody InvalidArgument InvalidBucketName InvalidDigest InvalidPart InvalidPartOrder
        InvalidPolicyDocument InvalidRequest InvalidRetentionPeriod InvalidStorageClass InvalidTag InvalidURI KeyTooLongError
        MalformedPOSTRequest MalformedPolicy MalformedTrailerError MalformedXML MaxMessageLengthExceeded
        MaxPostPreDataLengthExceededError MetadataTooLarge MissingRequestBodyError
        RequestTimeout TooManyBuckets XAmzContentSHA256Mismatch;
    401 => AuthenticationRequired;
    403 => AccessDenied AccessForbidden InvalidAccessKeyId InvalidChunkSizeError RequestTimeTooSkewed SignatureDoesNotMatch;
    404 => NoSuchBucket NoSuchBucketPolicy NoSuchCORSConfiguration NoSuchKey
        NoSuchLifecycleConfiguration NoSuchObjectLockConfiguration NoSuchPublicAccessBlockConfiguration NoSuchTagSet
        NoSuchUpload NoSuchVersion NoSuchWebsiteConfiguration ObjectLockConfigurationNotFoundError OwnershipControlsNotFoundError
        ReplicationConfigurationNotFoundError ServerSideEncryptionConfigurationNotFoundError;
    405 => MethodNotAllowed;
    409 => BucketAlreadyOwnedByYou BucketNotEmpty InvalidBucketState;
    411 => MissingContentLength;
    412 => PreconditionFailed;
    416 => InvalidPartNumber InvalidRange;
    500 => InternalError;
    501 => NotImplemented;
    503 => ServiceUnavailable SlowDown;
}

impl Code {
    pub(crate) fn with(self, message: impl Into<Cow<'static, str>>) -> Failure {
        Failure { code: self, message: message.into(), details: Vec::new(), headers: Vec::new() }
    }
}

/// An error that a client gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) code: Code,
    pub(crate) message: Cow<'static, str>,
    /// Further elements of the error's XML.
    pub(crate) details: Vec<(&'static str, String)>,
    pub(crate) headers: Vec<(&'static str, String)>,
}

pub(crate) type Outcome<T> = Result<T, Failure>;

impl Failure {
    pub(crate) fn detail(mut self, name: &'static str, value: impl ToString) -> Failure {
        self.details.push((name, value.to_string()));
        self
    }

    pub(crate) fn header(mut self, name: &'static str, value: impl ToString) -> Failure {
        self.headers.push((name, value.to_string()));
        self
    }
}

/// Returns the error for a header or parameter with a wrong value.
pub(crate) fn invalid_argument(name: &str, value: &str, message: impl Into<Cow<'static, str>>) -> Failure {
    Code::InvalidArgument.with(message).detail("ArgumentName", name).detail("ArgumentValue", value)
}

pub(crate) fn not_implemented(what: &str) -> Failure {
    Code::NotImplemented.with(format!("Holdfast does not support {what}."))
}

pub(crate) fn malformed_xml() -> Failure {
    Code::MalformedXML
        .with("The XML you provided was not well-formed or did not validate against our published schema")
}

pub(crate) fn method_not_allowed() -> Failure {
    Code::MethodNotAllowed.with("The specified method is not allowed against this resource.")
}

pub(crate) fn too_small() -> Failure {
    Code::EntityTooSmall.with("Your proposed upload is smaller than the minimum allowed size")
}

pub(crate) fn invalid_bucket_name() -> Failure {
    Code::InvalidBucketName.with("The specified bucket is not valid.")
}

pub(crate) fn precondition_failed() -> Failure {
    Code::PreconditionFailed.with("At least one of the pre-conditions you specified did not hold")
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let code = match error.kind {
            ErrorKind::PermissionDenied => Code::AccessDenied,
            ErrorKind::Invalid => Code::InvalidRequest,
            ErrorKind::Busy | ErrorKind::Conflict => Code::SlowDown,
            ErrorKind::Unavailable { .. } | ErrorKind::Moved => Code::ServiceUnavailable,
            ErrorKind::Unsupported => Code::NotImplemented,
            // The other kinds include an unknown outcome, and an object whose chunks are lost.
            _ => Code::InternalError,
        };
        code.with(error.message)
    }
}

impl From<UploadFault> for Failure {
    fn from(fault: UploadFault) -> Failure {
        match fault {
            UploadFault::Idle => Code::RequestTimeout.with("Your socket connection to the server was not read from or written to within the timeout period."),
            UploadFault::Broken => Code::IncompleteBody.with("The request body terminated unexpectedly"),
        }
    }
}

impl From<ObjectError> for Failure {
    fn from(error: ObjectError) -> Failure {
        match error {
            ObjectError::NoBucket => Code::NoSuchBucket.with("The specified bucket does not exist"),
            ObjectError::BucketExists => Code::BucketAlreadyOwnedByYou.with("A bucket with this name exists already."),
            ObjectError::BucketNotEmpty => Code::BucketNotEmpty.with("The bucket you tried to delete is not empty"),
            ObjectError::TooManyBuckets => Code::TooManyBuckets.with("The cluster has its maximum number of buckets."),
            ObjectError::NoObject => Code::NoSuchKey.with("The specified key does not exist."),
            ObjectError::NoVersion => Code::NoSuchVersion.with("The specified version does not exist."),
            ObjectError::NoUpload => Code::NoSuchUpload.with(
                "The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or \
                 completed.",
            ),
            ObjectError::PartChanged => Code::InvalidPart.with("A part does not exist, or has another ETag or checksum."),
            ObjectError::ConditionFailed => precondition_failed(),
            ObjectError::Locked => Code::AccessDenied.with("Access Denied because object protected by object lock."),
            ObjectError::NoBucketLock => Code::InvalidRequest.with("Bucket is missing Object Lock Configuration"),
            ObjectError::LockNeedsVersions => Code::InvalidBucketState
                .with("Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration"),
            ObjectError::NoAcls => Code::AccessControlListNotSupported.with(
                "The bucket does not allow ACLs. For public-read, set its object ownership to ObjectWriter, or use a bucket policy.",
            ),
            ObjectError::InvalidPolicy(message) => Code::MalformedPolicy.with(message),
            ObjectError::File(_, message) => Code::InvalidRequest.with(message),
            ObjectError::Store(error) => error.into(),
        }
    }
}
