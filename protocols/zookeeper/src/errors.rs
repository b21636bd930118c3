//! ZooKeeper's error codes, and the mapping from the store's errors to them.

use core_types::{Error, ErrorKind};
use protocol_common::FailureKind;

/// An error code as clients receive it. 0 is success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ErrorCode(i32);

impl ErrorCode {
    pub(crate) const OK: ErrorCode = ErrorCode(0);
    pub(crate) const SYSTEM_ERROR: ErrorCode = ErrorCode(-1);
    pub(crate) const RUNTIME_INCONSISTENCY: ErrorCode = ErrorCode(-2);
    pub(crate) const MARSHALLING_ERROR: ErrorCode = ErrorCode(-5);
    pub(crate) const UNIMPLEMENTED: ErrorCode = ErrorCode(-6);
    pub(crate) const BAD_ARGUMENTS: ErrorCode = ErrorCode(-8);
    pub(crate) const NO_NODE: ErrorCode = ErrorCode(-101);
    pub(crate) const NO_AUTH: ErrorCode = ErrorCode(-102);
    pub(crate) const BAD_VERSION: ErrorCode = ErrorCode(-103);
    pub(crate) const NO_CHILDREN_FOR_EPHEMERALS: ErrorCode = ErrorCode(-108);
    pub(crate) const NODE_EXISTS: ErrorCode = ErrorCode(-110);
    pub(crate) const NOT_EMPTY: ErrorCode = ErrorCode(-111);
    pub(crate) const SESSION_EXPIRED: ErrorCode = ErrorCode(-112);
    pub(crate) const INVALID_ACL: ErrorCode = ErrorCode(-114);
    pub(crate) const AUTH_FAILED: ErrorCode = ErrorCode(-115);
    pub(crate) const SESSION_MOVED: ErrorCode = ErrorCode(-118);
    pub(crate) const NO_WATCHER: ErrorCode = ErrorCode(-121);
    pub(crate) const RECONFIG_DISABLED: ErrorCode = ErrorCode(-123);
    /// The client must log in first. The name is ZooKeeper's; any kind of login will do.
    pub(crate) const SESSION_CLOSED_REQUIRE_SASL_AUTH: ErrorCode = ErrorCode(-124);
    pub(crate) const QUOTA_EXCEEDED: ErrorCode = ErrorCode(-125);
    pub(crate) const THROTTLED: ErrorCode = ErrorCode(-127);

    pub(crate) fn failure_kind(self) -> Option<FailureKind> {
        Some(match self {
            Self::OK => return None,
            Self::NO_NODE | Self::NO_WATCHER | Self::SESSION_EXPIRED => FailureKind::NotFound,
            Self::BAD_VERSION | Self::NODE_EXISTS | Self::NOT_EMPTY | Self::SESSION_MOVED => {
                FailureKind::Conflict
            }
            Self::NO_AUTH | Self::AUTH_FAILED => FailureKind::Denied,
            Self::UNIMPLEMENTED | Self::RECONFIG_DISABLED => FailureKind::Unsupported,
            Self::QUOTA_EXCEEDED | Self::THROTTLED => FailureKind::Overloaded,
            Self::SYSTEM_ERROR => FailureKind::Internal,
            _ => FailureKind::Invalid,
        })
    }

    /// Returns the number that responses contain.
    pub(crate) fn number(self) -> i32 {
        self.0
    }

    /// Creates an error code from the number in a log entry or in a result of the state machine.
    pub(crate) fn from_number(number: i32) -> ErrorCode {
        ErrorCode(number)
    }
}

/// The server's reaction to a request that has failed in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorAction {
    /// Send this error code. The request had no effect.
    Code(ErrorCode),
    /// Close the connection, which every client reports as ConnectionLoss: the outcome is unknown. ZooKeeper has no
    /// error code for an unknown outcome, and its other codes would wrongly say that the request had no effect.
    Close,
}

/// Maps an error of the store to the response.
pub(crate) fn error_action(error: &Error) -> ErrorAction {
    match error.kind {
        ErrorKind::Invalid => ErrorAction::Code(ErrorCode::BAD_ARGUMENTS),
        ErrorKind::PermissionDenied => ErrorAction::Code(ErrorCode::NO_AUTH),
        ErrorKind::Busy => ErrorAction::Code(ErrorCode::THROTTLED),
        ErrorKind::Unsupported => ErrorAction::Code(ErrorCode::UNIMPLEMENTED),
        ErrorKind::Corrupt | ErrorKind::NotFound | ErrorKind::AlreadyExists => {
            ErrorAction::Code(ErrorCode::SYSTEM_ERROR)
        }
        // A ZooKeeper server without a quorum closes its connections too. The client then tries another server.
        ErrorKind::Unavailable { .. }
        | ErrorKind::Moved
        | ErrorKind::Conflict
        | ErrorKind::Undecided { .. } => ErrorAction::Close,
        ErrorKind::Uncertain { .. } | ErrorKind::BatchNotLogged { .. } | ErrorKind::Bug => ErrorAction::Close,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_outcome_closes_the_connection() {
        assert_eq!(error_action(&Error::uncertain("the disk is slow")), ErrorAction::Close);
        assert_eq!(error_action(&Error::busy("memory is short")), ErrorAction::Code(ErrorCode::THROTTLED));
    }
}
