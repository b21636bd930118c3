//! Defines the exit codes, so that scripts can distinguish failures. The numbers follow `sysexits.h` where possible.

use std::path::Path;

use core_types::{Error, ErrorKind};
use runtime::DiskError;

/// Reason for a non-zero exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExitReason {
    /// 1: `check tables` has found replicas that differ, `check sql` has found faults, or `check files` leaves damage.
    Different,
    /// 2: the command line is invalid.
    Usage,
    /// 65: the data directory cannot be used, because it has another disk format, or files of another
    /// program. Also used if `verify` has found faults, or if a node has rejected a command.
    Data,
    /// 65: a file of the data directory is damaged or missing.
    Damaged,
    /// 65: an operation on a file has failed, or the outcome of a command is unknown.
    Io,
    /// 65: this node was removed from its cluster.
    Removed,
    /// 69: another node did not respond, or could not complete a command. Also used by `status` if the cluster is not
    /// healthy.
    Unanswered,
    /// 70: a bug.
    Bug,
    /// 71: the operating system denied a resource, such as threads, signals or disk space.
    System,
    /// 73: cannot listen on an address.
    Address,
    /// 75: another process uses the data directory.
    InUse,
    /// 77: a client protocol would listen on an address other than loopback without TLS or without a login, and
    /// `--insecure` was not given.
    Insecure,
    /// 78: the settings are invalid.
    Settings,
}

impl ExitReason {
    /// Returns the exit code of the process. Two codes are produced elsewhere: 0 is a clean stop,
    /// and [`runtime::process::EXIT_DISK_FAILED`] (74) a disk that failed while the node was serving.
    pub(crate) fn code(self) -> u8 {
        match self {
            ExitReason::Different => 1,
            ExitReason::Usage => 2,
            ExitReason::Data | ExitReason::Damaged | ExitReason::Io | ExitReason::Removed => 65,
            ExitReason::Unanswered => 69,
            ExitReason::Bug => 70,
            ExitReason::System => 71,
            ExitReason::Address => 73,
            ExitReason::InUse => 75,
            ExitReason::Insecure => 77,
            ExitReason::Settings => 78,
        }
    }
}

/// Error that ends a command, with a message for the user and the exit code.
#[derive(Debug)]
pub(crate) struct ExitError {
    pub(crate) exit: ExitReason,
    pub(crate) message: String,
}

impl ExitError {
    pub(crate) fn new(exit: ExitReason, message: impl Into<String>) -> ExitError {
        ExitError { exit, message: message.into() }
    }

    /// Creates the error for a file that the user has named. The message begins with the path of the file.
    pub(crate) fn in_file(file: &Path, cause: Error) -> ExitError {
        let error = ExitError::from(cause);
        ExitError { message: format!("{}: {}", file.display(), error.message), ..error }
    }
}

impl From<Error> for ExitError {
    fn from(error: Error) -> ExitError {
        let exit = match error.kind {
            ErrorKind::Bug => ExitReason::Bug,
            ErrorKind::Busy => ExitReason::System,
            ErrorKind::Corrupt => ExitReason::Damaged,
            ErrorKind::Uncertain { .. } => ExitReason::Io,
            _ => ExitReason::Data,
        };
        ExitError::new(exit, error.to_string())
    }
}

pub(crate) fn system(error: std::io::Error) -> ExitError {
    ExitError::new(ExitReason::System, error.to_string())
}

pub(crate) fn unusable(error: DiskError) -> ExitError {
    match error {
        DiskError::Locked { .. } => {
            ExitError::new(ExitReason::InUse, format!("{error}; is another holdfast process running?"))
        }
        DiskError::WrongMasterKey { .. } => ExitError::new(ExitReason::Settings, error.to_string()),
        DiskError::Corrupt { .. } => ExitError::new(ExitReason::Damaged, error.to_string()),
        _ => ExitError::new(ExitReason::Data, error.to_string()),
    }
}

pub(crate) fn invalid_setting(message: String) -> ExitError {
    ExitError::new(ExitReason::Settings, format!("settings: {message}"))
}
