//! Checks the grants on paths. A file needs them on its key, and a directory on all keys below it.

use api::{FileCaller, FilePath, Permission};
use core_types::Error;

use super::nodes::{Lookup, Node};
use crate::index::transaction::{IndexResult, IndexTransaction};

/// Returns the name to which the caller's leases and calls belong. It is empty without a login.
pub(super) fn user(caller: &FileCaller) -> &str {
    caller.principal.user_name().unwrap_or_default()
}

pub(super) fn allow_file(caller: &FileCaller, permission: Permission, path: &FilePath) -> Result<(), Error> {
    caller.authorizer.check(&caller.principal, permission, &path.object().resource())
}

pub(super) fn allow_directory(
    caller: &FileCaller,
    permission: Permission,
    path: &FilePath,
) -> Result<(), Error> {
    caller.authorizer.check(&caller.principal, permission, &path.directory_resource())
}

/// Checks a permission for a node that is at `path`, or that moves there.
pub(super) fn allow(
    caller: &FileCaller,
    permission: Permission,
    path: &FilePath,
    node: &Node,
) -> Result<(), Error> {
    if node.is_file() {
        allow_file(caller, permission, path)
    } else {
        allow_directory(caller, permission, path)
    }
}

/// Returns whether the caller may know that `path` is a directory: one of its grants is there or below.
pub(super) fn may_see(caller: &FileCaller, path: &FilePath) -> bool {
    caller.authorizer.has_any_within(&caller.principal, &path.directory_resource())
}

/// Looks a path up, if the caller has `permission` on what is there. A caller without grants there learns nothing.
pub(super) fn look_up_place(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    permission: Permission,
    path: &FilePath,
) -> IndexResult<Lookup> {
    if !caller.authorizer.has(&caller.principal, permission, &path.directory_resource()) {
        allow_file(caller, permission, path)?;
    }
    let lookup = Lookup::of(transaction, path)?;
    if let Some(node) = lookup.found() {
        allow(caller, permission, path, node)?;
    }
    if permission == Permission::Write {
        lookup.check_writable()?;
    }
    Ok(lookup)
}

/// Works like [`look_up_place`], for a path that should exist.
pub(super) fn look_up(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    permission: Permission,
    path: &FilePath,
) -> IndexResult<Lookup> {
    let lookup = look_up_place(transaction, caller, permission, path)?;
    lookup.check_not_below_file(path)?;
    Ok(lookup)
}
