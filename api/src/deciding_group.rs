//! Defines how a Raft group outside the ranges takes part in their transactions: it decides them (ADR 57).

use async_trait::async_trait;
use bytes::Bytes;
use core_types::{Error, ReadTier};

use crate::{KeyInterval, Permission, Principal, ReadError};

/// A group that says whether a prepared transaction commits. It never prepares, so its own clients never wait.
#[async_trait]
pub trait DecidingGroup: Send + Sync {
    /// Executes `request` for the transaction with this commit timestamp, and returns whether that transaction commits.
    ///
    /// A repeated call has no effect and gives the same answer, until a later call has a higher `oldest_pending`. A new
    /// timestamp below an earlier one is refused. So the group orders its transactions as their timestamps do.
    ///
    /// # Errors
    /// Any error leaves the outcome unknown, and the call must be repeated.
    async fn decide(&self, timestamp: u64, oldest_pending: u64, request: Bytes) -> Result<bool, Error>;
}

/// The keys of etcd, as a transaction of another protocol reads and changes them.
#[async_trait]
pub trait DecidingKeys: DecidingGroup {
    /// Returns once this node has every change that was acknowledged before the call.
    ///
    /// # Errors
    /// Fails as busy if no leader answers.
    async fn barrier(&self) -> Result<(), Error>;

    /// Returns the newest revision that this node has.
    fn revision(&self) -> i64;

    /// Checks that `principal` has a permission on all of these keys.
    ///
    /// # Errors
    /// `PermissionDenied`.
    fn authorize(
        &self,
        principal: &Principal,
        permission: Permission,
        keys: KeyInterval,
    ) -> Result<(), Error>;

    /// Checks that `principal` may attach keys to a lease.
    ///
    /// # Errors
    /// `NotFound` if the lease does not exist. `PermissionDenied`. `WouldBlock` only with `ReadTier::Memory`.
    fn authorize_lease(&self, principal: &Principal, lease: i64, tier: ReadTier) -> Result<(), ReadError>;

    /// Calls `visit` with each of the `keys` that exists at `revision`, in ascending order, until it returns `false`.
    ///
    /// # Errors
    /// `Conflict` if the revision is compacted. `WouldBlock` only with `ReadTier::Memory`.
    fn visit(
        &self,
        keys: &KeyInterval,
        revision: i64,
        tier: ReadTier,
        visit: &mut dyn FnMut(KeyVersion) -> bool,
    ) -> Result<(), ReadError>;

    /// Returns the request for [`DecidingGroup::decide`] that makes the `writes` if all `conditions` hold.
    ///
    /// # Errors
    /// `Invalid` if the request exceeds a limit of etcd, or an alarm forbids it.
    async fn request(&self, conditions: Vec<KeysCondition>, writes: Vec<KeyWrite>) -> Result<Bytes, Error>;
}

/// A key of etcd at one revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyVersion {
    /// The key, which is never empty.
    pub key: Bytes,
    /// Its value.
    pub value: Bytes,
    /// Id of its lease, or 0.
    pub lease: i64,
    /// Revision that has created the key.
    pub create_revision: i64,
    /// Revision of its last change.
    pub mod_revision: i64,
    /// Number of its changes, including the creation.
    pub version: i64,
}

/// Holds while no key of an interval was created, changed or deleted since a revision.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeysCondition {
    /// The keys that were read.
    pub keys: KeyInterval,
    /// The revision of the read.
    pub revision: i64,
    /// Number of the keys that existed then.
    pub count: u64,
}

/// Sets or deletes a key of etcd.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyWrite {
    /// The key, which must not be empty.
    pub key: Bytes,
    /// `None` deletes the key.
    pub value: Option<Bytes>,
    /// Id of the key's lease, or 0.
    pub lease: i64,
}
