//! Turns errors into Java's exceptions. Programs act on the names of their classes.

use api::{FileFault, ObjectError};
use core_types::{Error, ErrorKind};
use protocol_common::FailureKind;

pub(crate) const IO: &str = "java.io.IOException";
pub(crate) const NOT_FOUND: &str = "java.io.FileNotFoundException";
pub(crate) const SECURITY: &str = "java.lang.SecurityException";
pub(crate) const ILLEGAL_ARGUMENT: &str = "java.lang.IllegalArgumentException";
pub(crate) const HADOOP_ILLEGAL_ARGUMENT: &str = "org.apache.hadoop.HadoopIllegalArgumentException";
pub(crate) const INVALID_PATH: &str = "org.apache.hadoop.fs.InvalidPathException";
pub(crate) const UNSUPPORTED: &str = "java.lang.UnsupportedOperationException";
pub(crate) const ACCESS_CONTROL: &str = "org.apache.hadoop.security.AccessControlException";
pub(crate) const INVALID_TOKEN: &str = "org.apache.hadoop.security.token.SecretManager$InvalidToken";
pub(crate) const NO_SUCH_METHOD: &str = "org.apache.hadoop.ipc.RpcNoSuchMethodException";
pub(crate) const NO_SUCH_PROTOCOL: &str = "org.apache.hadoop.ipc.RpcNoSuchProtocolException";
pub(crate) const MALFORMED: &str = "org.apache.hadoop.ipc.RpcServerException";
pub(crate) const VERSION_MISMATCH: &str = "org.apache.hadoop.ipc.RPC$VersionMismatch";

/// Sends a client that knows several nodes to the next one.
pub(crate) const STANDBY: &str = "org.apache.hadoop.ipc.StandbyException";

/// Makes a client that knows several nodes repeat its call, with the same id.
const RETRIABLE: &str = "org.apache.hadoop.ipc.RetriableException";

/// Begins the message of an exception after which the call may have had its effect.
pub(crate) const UNKNOWN_OUTCOME: &str = "The outcome is unknown";

#[derive(Debug)]
pub(crate) struct Exception {
    pub(crate) class: &'static str,
    pub(crate) message: String,
    /// Kind of the store's error that has caused the exception. Several kinds have the same class.
    cause: Option<FailureKind>,
}

pub(crate) type Outcome<T> = Result<T, Exception>;

impl Exception {
    pub(crate) fn new(class: &'static str, message: impl Into<String>) -> Exception {
        Exception { class, message: message.into(), cause: None }
    }

    pub(crate) fn failure_kind(&self) -> FailureKind {
        self.cause.unwrap_or(match self.class {
            NOT_FOUND => FailureKind::NotFound,
            SECURITY | ACCESS_CONTROL | INVALID_TOKEN => FailureKind::Denied,
            UNSUPPORTED => FailureKind::Unsupported,
            STANDBY => FailureKind::Unavailable,
            IO | ILLEGAL_ARGUMENT | HADOOP_ILLEGAL_ARGUMENT | INVALID_PATH | MALFORMED => {
                FailureKind::Invalid
            }
            _ => FailureKind::Conflict,
        })
    }

    /// Returns the exception for a feature of HDFS that Holdfast lacks.
    pub(crate) fn refusal(feature: &str) -> Exception {
        Exception::new(UNSUPPORTED, format!("Holdfast does not support {feature}"))
    }
}

impl From<Error> for Exception {
    fn from(error: Error) -> Exception {
        let cause = Some(FailureKind::of_error(&error));
        let class = match error.kind {
            ErrorKind::PermissionDenied => ACCESS_CONTROL,
            ErrorKind::Unsupported => UNSUPPORTED,
            ErrorKind::Uncertain { .. } => {
                return Exception {
                    class: RETRIABLE,
                    message: format!("{UNKNOWN_OUTCOME}: {}", error.message),
                    cause,
                };
            }
            ErrorKind::Busy | ErrorKind::Conflict | ErrorKind::Unavailable { .. } | ErrorKind::Moved => {
                RETRIABLE
            }
            _ => IO,
        };
        Exception { cause, ..Exception::new(class, error.message) }
    }
}

impl From<ObjectError> for Exception {
    fn from(error: ObjectError) -> Exception {
        let (fault, message) = match error {
            ObjectError::File(fault, message) => (fault, message),
            ObjectError::Store(error) => return error.into(),
            ObjectError::TooManyBuckets => {
                (FileFault::Impossible, "The root has its maximum number of entries".to_owned())
            }
            other => (FileFault::Impossible, format!("The store has refused the call: {other:?}")),
        };
        let class = match fault {
            FileFault::NotFound => NOT_FOUND,
            FileFault::Exists => "org.apache.hadoop.fs.FileAlreadyExistsException",
            FileFault::ParentIsFile => "org.apache.hadoop.fs.ParentNotDirectoryException",
            FileFault::NotEmpty => "org.apache.hadoop.fs.PathIsNotEmptyDirectoryException",
            FileFault::BeingWritten => "org.apache.hadoop.hdfs.protocol.AlreadyBeingCreatedException",
            FileFault::LeaseLost => "org.apache.hadoop.hdfs.server.namenode.LeaseExpiredException",
            FileFault::InvalidPath => INVALID_PATH,
            FileFault::InvalidArgument => HADOOP_ILLEGAL_ARGUMENT,
            FileFault::Impossible => IO,
            FileFault::BelowFile => ACCESS_CONTROL,
        };
        Exception::new(class, message)
    }
}

impl From<prost::DecodeError> for Exception {
    fn from(error: prost::DecodeError) -> Exception {
        Exception::new(MALFORMED, error.to_string())
    }
}
