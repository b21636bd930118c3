//! Defines the errors of transactions.

use std::fmt;

use api::ReadError;
use core_types::{DecodeError, Error, ErrorKind};

/// Error of an operation of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KvError {
    /// A read needs the disk, much time, or another node, and its thread may not wait. It succeeds with `ReadTier::Disk` on a
    /// compute thread. It may also succeed after [`KvTransaction::fetch_missing`](crate::KvTransaction::fetch_missing).
    WouldBlock,
    /// Another transaction has changed a key that this transaction has checked or written.
    Conflict,
    /// The requested lock would complete a cycle of waiting transactions.
    Deadlock,
    /// Other transactions have held a requested lock for longer than the caller's timeout.
    LockTimeout,
    /// The caller has [cancelled](crate::KvTransaction::cancel_when) the commit.
    Cancelled,
    /// The history since the snapshot was collected as garbage.
    SnapshotTooOld,
    /// A key, a value or the whole transaction exceeds a limit.
    TooLarge(String),
    /// The group cannot serve the request now. Nothing has changed.
    Unavailable(String),
    /// Too many replicas have a full disk to store new data. Nothing has changed.
    DiskFull,
    /// The commit may have taken effect, or may still do so.
    OutcomeUnknown(String),
    /// The store has failed.
    Failed(Error),
}

impl fmt::Display for KvError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            KvError::WouldBlock => "a read would have to wait for the disk",
            KvError::Conflict => "a concurrent transaction has changed the same data",
            KvError::Deadlock => "transactions wait for each other's locks",
            KvError::LockTimeout => "the wait for a lock has timed out",
            KvError::Cancelled => "the commit was cancelled",
            KvError::SnapshotTooOld => "the snapshot is older than the history",
            KvError::DiskFull => api::FULL_REPLICAS,
            KvError::TooLarge(message) | KvError::Unavailable(message) | KvError::OutcomeUnknown(message) => {
                message
            }
            KvError::Failed(error) => &error.message,
        })
    }
}

impl std::error::Error for KvError {}

impl From<Error> for KvError {
    /// Converts the error of a request that has changed nothing.
    fn from(error: Error) -> KvError {
        if error.message == api::FULL_REPLICAS {
            KvError::DiskFull
        } else if is_temporary(&error) {
            KvError::Unavailable(error.message.into())
        } else {
            KvError::Failed(error)
        }
    }
}

impl From<KvError> for Error {
    /// Converts the error of a leader's work, for the node that has asked for it.
    fn from(error: KvError) -> Error {
        match error {
            KvError::Failed(error) => error,
            KvError::TooLarge(message) => Error::invalid(message),
            temporary => Error::busy(temporary.to_string()),
        }
    }
}

impl From<ReadError> for KvError {
    fn from(error: ReadError) -> KvError {
        match error {
            ReadError::WouldBlock => KvError::WouldBlock,
            ReadError::Failed(error) => error.into(),
        }
    }
}

impl From<DecodeError> for KvError {
    fn from(error: DecodeError) -> KvError {
        KvError::Failed(error.into())
    }
}

/// Returns whether the group has refused a request without any effect, and may accept it later. A node
/// answers `NotFound` until it has created its replica.
pub(crate) fn is_refusal(error: &Error) -> bool {
    use ErrorKind::{Busy, Conflict, Moved, NotFound, Unavailable};
    matches!(error.kind, Busy | Conflict | Moved | NotFound | Unavailable { .. })
}

/// Returns whether a request that may be repeated can still succeed. Full disks do not become free within seconds.
pub(crate) fn is_temporary(error: &Error) -> bool {
    (is_refusal(error) || error.kind.is_transient()) && error.message != api::FULL_REPLICAS
}
