//! Permissions of roles on subtrees of znodes.
//!
//! If clients must log in, the handler checks these permissions before a request is executed or proposed. The access
//! control lists of the znodes apply in addition. A permission on a znode is also valid for all its descendants. So a
//! recursive watch never reports a znode that its client may not read.

use api::{Authorizer, Permission, Principal, ResourceName};

use crate::{
    errors::ErrorCode,
    path,
    transaction::TransactionKind,
    wire::request::{ZnodeChange, is_sequential},
    znode_tree::MAX_PATH_BYTES,
};

/// Maximum number of names in a path. The authorizer looks up a path and all its ancestors, so the time for a check
/// grows with the square of this number.
const MAX_NAMES: usize = 500;

/// The permissions of one client.
pub(crate) struct ZnodeAccess<'a> {
    /// Decides which permissions a principal has.
    pub(crate) authorizer: &'a Authorizer,
    /// Principal of the client's connection.
    pub(crate) principal: &'a Principal,
}

impl ZnodeAccess<'_> {
    /// Returns true if permissions must be checked, because clients must log in.
    pub(crate) fn is_limited(&self) -> bool {
        self.authorizer.requires_login()
    }

    /// Fails unless the client may read the znode at `path`.
    pub(crate) fn check_read(&self, path: &str) -> Result<(), ErrorCode> {
        self.check(Permission::Read, path)
    }

    /// Fails unless the client may make all changes of a transaction.
    pub(crate) fn check_transaction(&self, transaction_kind: &TransactionKind<'_>) -> Result<(), ErrorCode> {
        if !self.is_limited() {
            return Ok(());
        }
        match transaction_kind {
            TransactionKind::Change(change) => self.check_change(change),
            TransactionKind::Multi(changes) => {
                changes.iter().try_for_each(|change| self.check_change(change))
            }
            // The response must not tell a client without permission how the server is configured.
            TransactionKind::Error(ErrorCode::RECONFIG_DISABLED) => {
                self.check(Permission::Write, path::CONFIG)
            }
            // These transactions change only the client's own session or nothing, or no client can request them.
            TransactionKind::CreateSession { .. }
            | TransactionKind::ReattachSession { .. }
            | TransactionKind::CloseSession
            | TransactionKind::DeleteExpired(_)
            | TransactionKind::JumpAhead { .. }
            | TransactionKind::Error(_) => Ok(()),
        }
    }

    fn check_change(&self, change: &ZnodeChange<'_>) -> Result<(), ErrorCode> {
        match change {
            // The server chooses the name, so the client needs the permission for all names.
            ZnodeChange::Create { path, mode, .. } if is_sequential(*mode) => {
                self.check(Permission::Write, path::parent(path))
            }
            ZnodeChange::Create { path, .. }
            | ZnodeChange::Delete { path, .. }
            | ZnodeChange::SetData { path, .. } => self.check(Permission::Write, path),
            ZnodeChange::SetAcl { path, .. } => self.check(Permission::Write, path).inspect(|()| {
                self.authorizer.report_change(self.principal, || format!("SET ACL ON znodes:{path}"))
            }),
            ZnodeChange::Check { path, .. } => self.check_read(path),
        }
    }

    fn check(&self, permission: Permission, path: &str) -> Result<(), ErrorCode> {
        if path.len() > MAX_PATH_BYTES || path.matches('/').count() > MAX_NAMES {
            return Err(ErrorCode::BAD_ARGUMENTS);
        }
        // The root has two names.
        let path = if path.is_empty() { "/" } else { path };
        let resource = ResourceName::Znodes(path.to_owned());
        self.authorizer.check(self.principal, permission, &resource).map_err(|_| ErrorCode::NO_AUTH)
    }
}
