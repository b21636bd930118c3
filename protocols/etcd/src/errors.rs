//! Defines the errors of etcd. Clients recognize an error by its text and its code, so both are exactly those of etcd
//! (`api/v3rpc/rpctypes/error.go`).

use std::borrow::Cow;

use core_types::{Error, ErrorKind};
use protocol_common::grpc::{Code, Disconnected, Status};

/// An error as clients receive it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct EtcdError {
    /// Code of gRPC.
    pub(crate) code: Code,
    /// Text that clients compare with the texts that they know.
    pub(crate) message: Cow<'static, str>,
}

impl EtcdError {
    /// Creates an error with a text that etcd does not have.
    pub(crate) fn new(code: Code, message: impl Into<Cow<'static, str>>) -> EtcdError {
        EtcdError { code, message: message.into() }
    }
}

impl From<EtcdError> for Status {
    fn from(error: EtcdError) -> Status {
        Status::new(error.code, error.message)
    }
}

impl From<Status> for EtcdError {
    fn from(status: Status) -> EtcdError {
        EtcdError { code: status.code, message: status.message }
    }
}

impl From<Disconnected> for EtcdError {
    fn from(error: Disconnected) -> EtcdError {
        Status::from(error).into()
    }
}

impl From<Error> for EtcdError {
    /// Converts an error of the store.
    ///
    /// Errors with the code `Unavailable` and the store's own text mean that the request had no effect, so clients may
    /// try again. If the outcome is unknown, clients get [`TIMEOUT`], as from etcd.
    fn from(error: Error) -> EtcdError {
        let code = match error.kind {
            ErrorKind::Uncertain { .. } | ErrorKind::BatchNotLogged { .. } => return TIMEOUT,
            ErrorKind::PermissionDenied => return PERMISSION_DENIED,
            ErrorKind::Busy
            | ErrorKind::Unavailable { .. }
            | ErrorKind::Moved
            | ErrorKind::Conflict
            | ErrorKind::Undecided { .. } => Code::Unavailable,
            ErrorKind::Invalid => Code::InvalidArgument,
            ErrorKind::NotFound => Code::NotFound,
            ErrorKind::AlreadyExists => Code::AlreadyExists,
            ErrorKind::Unsupported => Code::Unimplemented,
            ErrorKind::Corrupt => Code::DataLoss,
            ErrorKind::Bug => Code::Internal,
        };
        EtcdError { code, message: error.message }
    }
}

const fn known(code: Code, text: &'static str) -> EtcdError {
    EtcdError { code, message: Cow::Borrowed(text) }
}

// Keys and transactions.
pub(crate) const EMPTY_KEY: EtcdError = known(Code::InvalidArgument, "etcdserver: key is not provided");
pub(crate) const KEY_NOT_FOUND: EtcdError = known(Code::InvalidArgument, "etcdserver: key not found");
pub(crate) const VALUE_PROVIDED: EtcdError = known(Code::InvalidArgument, "etcdserver: value is provided");
pub(crate) const LEASE_PROVIDED: EtcdError = known(Code::InvalidArgument, "etcdserver: lease is provided");
pub(crate) const TOO_MANY_OPS: EtcdError =
    known(Code::InvalidArgument, "etcdserver: too many operations in txn request");
pub(crate) const DUPLICATE_KEY: EtcdError =
    known(Code::InvalidArgument, "etcdserver: duplicate key given in txn request");
pub(crate) const INVALID_SORT_OPTION: EtcdError =
    known(Code::InvalidArgument, "etcdserver: invalid sort option");
pub(crate) const COMPACTED: EtcdError =
    known(Code::OutOfRange, "etcdserver: mvcc: required revision has been compacted");
pub(crate) const FUTURE_REV: EtcdError =
    known(Code::OutOfRange, "etcdserver: mvcc: required revision is a future revision");
pub(crate) const NO_SPACE: EtcdError =
    known(Code::ResourceExhausted, "etcdserver: mvcc: database space exceeded");
pub(crate) const REQUEST_TOO_LARGE: EtcdError =
    known(Code::InvalidArgument, "etcdserver: request is too large");
pub(crate) const TOO_MANY_REQUESTS: EtcdError =
    known(Code::ResourceExhausted, "etcdserver: too many requests");
pub(crate) const RESPONSE_TOO_LARGE: EtcdError = known(
    Code::ResourceExhausted,
    "the response needs more memory than etcd.read_memory_bytes leaves; read the keys in pages",
);
pub(crate) const CHANGE_TOO_LARGE: EtcdError = known(
    Code::InvalidArgument,
    "the request changes or reads more keys than etcd.max_change_bytes allows; use smaller ranges",
);

// Leases.
pub(crate) const LEASE_NOT_FOUND: EtcdError = known(Code::NotFound, "etcdserver: requested lease not found");
pub(crate) const LEASE_EXIST: EtcdError = known(Code::FailedPrecondition, "etcdserver: lease already exists");
pub(crate) const LEASE_TTL_TOO_LARGE: EtcdError = known(Code::OutOfRange, "etcdserver: too large lease TTL");

// Users and roles.
pub(crate) const ROOT_USER_NOT_EXIST: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: root user does not exist");
pub(crate) const ROOT_ROLE_NOT_EXIST: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: root user does not have root role");
pub(crate) const USER_ALREADY_EXIST: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: user name already exists");
pub(crate) const USER_EMPTY: EtcdError = known(Code::InvalidArgument, "etcdserver: user name is empty");
pub(crate) const USER_NOT_FOUND: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: user name not found");
pub(crate) const ROLE_ALREADY_EXIST: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: role name already exists");
pub(crate) const ROLE_NOT_FOUND: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: role name not found");
pub(crate) const ROLE_EMPTY: EtcdError = known(Code::InvalidArgument, "etcdserver: role name is empty");
pub(crate) const AUTH_FAILED: EtcdError =
    known(Code::InvalidArgument, "etcdserver: authentication failed, invalid user ID or password");
pub(crate) const PERMISSION_NOT_GIVEN: EtcdError =
    known(Code::InvalidArgument, "etcdserver: permission not given");
pub(crate) const PERMISSION_DENIED: EtcdError =
    known(Code::PermissionDenied, "etcdserver: permission denied");
pub(crate) const ROLE_NOT_GRANTED: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: role is not granted to the user");
pub(crate) const PERMISSION_NOT_GRANTED: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: permission is not granted to the role");
pub(crate) const AUTH_NOT_ENABLED: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: authentication is not enabled");
pub(crate) const INVALID_AUTH_TOKEN: EtcdError =
    known(Code::Unauthenticated, "etcdserver: invalid auth token");
pub(crate) const INVALID_AUTH_MGMT: EtcdError =
    known(Code::InvalidArgument, "etcdserver: invalid auth management");

// The cluster.
pub(crate) const NO_LEADER: EtcdError = known(Code::Unavailable, "etcdserver: no leader");
pub(crate) const NOT_LEADER: EtcdError = known(Code::FailedPrecondition, "etcdserver: not leader");
pub(crate) const BAD_LEADER_TRANSFEREE: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: bad leader transferee");
pub(crate) const MEMBER_NOT_FOUND: EtcdError = known(Code::NotFound, "etcdserver: member not found");
pub(crate) const PEER_URL_EXIST: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: Peer URLs already exists");
pub(crate) const MEMBER_BAD_URLS: EtcdError =
    known(Code::InvalidArgument, "etcdserver: given member URLs are invalid");
pub(crate) const MEMBER_NOT_LEARNER: EtcdError =
    known(Code::FailedPrecondition, "etcdserver: can only promote a learner member");
pub(crate) const LEARNER_NOT_READY: EtcdError = known(
    Code::FailedPrecondition,
    "etcdserver: can only promote a learner member which is in sync with leader",
);
pub(crate) const WRONG_DOWNGRADE_VERSION_FORMAT: EtcdError =
    known(Code::InvalidArgument, "etcdserver: wrong downgrade target version format");
pub(crate) const INVALID_DOWNGRADE_TARGET_VERSION: EtcdError =
    known(Code::InvalidArgument, "etcdserver: invalid downgrade target version");
pub(crate) const CORRUPT: EtcdError = known(Code::DataLoss, "etcdserver: corrupt cluster");
pub(crate) const STOPPED: EtcdError = known(Code::Unavailable, "etcdserver: server stopped");
pub(crate) const TIMEOUT: EtcdError = known(Code::Unavailable, "etcdserver: request timed out");
/// Rejects requests for keys and leases while a snapshot is being restored. etcd has no such error.
pub(crate) const RESTORING: EtcdError =
    known(Code::Unavailable, "no key is available, because the restoration of a snapshot has not ended");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unknown_outcome_is_a_timeout() {
        assert_eq!(EtcdError::from(Error::uncertain("the leader has stopped")), TIMEOUT);
        let busy = EtcdError::from(Error::busy("the group has no leader"));
        assert_eq!(busy, EtcdError::new(Code::Unavailable, "the group has no leader"));
        assert_eq!(EtcdError::from(Error::bug("lost")).code, Code::Internal);
    }
}
