//! Checks the access to paths. A file needs an action on its key, and a directory on the keys below it.
//!
//! | operation | actions |
//! |---|---|
//! | status or read of a file | `GetObject` |
//! | list or summary of a directory | `ListBucket` |
//! | create or change a file or directory | `PutObject` |
//! | delete | `DeleteObject` |
//! | rename | `GetObject`, `ListBucket` and `DeleteObject` on the source, `PutObject` on the destination |
//!
//! Owners and modes must allow the operation too, by the rules of Hadoop's "HDFS Permissions Guide". [`Lookup`] checks them.

use api::{FileCaller, FilePath, ObjectAction, ObjectName};

use super::nodes::Lookup;
use crate::{
    index::{
        access::{self, Extent, Need, Verdict},
        transaction::{IndexResult, IndexTransaction},
    },
    records::{self, Bucket},
};

/// Returns the name to which the caller's leases and calls belong. It is empty without a login.
pub(super) fn user(caller: &FileCaller) -> &str {
    caller.access.principal.user_name().unwrap_or_default()
}

/// Reads the bucket of a name, without a conflict check.
/// A change still conflicts with a new policy, because the lookup of its path checks the bucket.
fn bucket_of(transaction: &IndexTransaction, name: &ObjectName) -> IndexResult<Option<Bucket>> {
    transaction.get(&records::bucket(&name.bucket))
}

/// Builds the [`Need`] for an action on a file or directory, and calls `decide` with it.
fn with_need<T>(
    action: ObjectAction,
    path: &FilePath,
    is_directory: bool,
    decide: impl FnOnce(Need<'_>) -> T,
) -> T {
    let (action, extent) = match (action, is_directory) {
        (ObjectAction::ListBucket, false) => (ObjectAction::GetObject, Extent::Key),
        (_, false) => (action, Extent::Key),
        (ObjectAction::ListBucket | ObjectAction::PutObject, true) => (action, Extent::Prefix),
        (_, true) => (action, Extent::Subtree),
    };
    decide(Need { action, name: &if is_directory { path.directory() } else { path.object() }, extent })
}

/// Fails unless the caller may perform an action on a file or directory that is at `path`.
pub(crate) fn allow(
    transaction: &IndexTransaction,
    action: ObjectAction,
    path: &FilePath,
    is_directory: bool,
) -> IndexResult<()> {
    with_need(action, path, is_directory, |need| require(transaction, need))
}

fn decide(transaction: &IndexTransaction, need: Need<'_>) -> IndexResult<Verdict> {
    access::decide_without_modes(transaction, bucket_of(transaction, need.name)?.as_ref(), need)
}

fn require(transaction: &IndexTransaction, need: Need<'_>) -> IndexResult<()> {
    let verdict = decide(transaction, need)?;
    if verdict.is_allowed() { Ok(()) } else { Err(need.refuse(&transaction.caller, verdict).into()) }
}

/// Works like [`allow`], but reports no refusal to the audit log.
pub(crate) fn is_allowed(
    transaction: &IndexTransaction,
    action: ObjectAction,
    path: &FilePath,
    is_directory: bool,
) -> IndexResult<bool> {
    with_need(action, path, is_directory, |need| Ok(decide(transaction, need)?.is_allowed()))
}

/// Fails unless the caller may move a file, or a directory with any keys, to `path`.
pub(super) fn allow_arrival(
    transaction: &IndexTransaction,
    path: &FilePath,
    is_directory: bool,
) -> IndexResult<()> {
    with_need(ObjectAction::PutObject, path, is_directory, |need| {
        let extent = if is_directory { Extent::Subtree } else { Extent::Key };
        let bucket = bucket_of(transaction, need.name)?;
        // Public files stay public when their directory moves, so the move needs `PutObjectAcl`.
        if is_directory && bucket.as_ref().is_some_and(|bucket| bucket.info.ownership.has_acls()) {
            require(transaction, Need { action: ObjectAction::PutObjectAcl, extent, ..need })?;
        }
        require(transaction, Need { extent, ..need })
    })
}

/// Returns whether the caller may know that `path` is a directory.
/// Listing `path` is enough, and so is using a key below it, unless a Deny hides that path.
pub(super) fn may_see(transaction: &IndexTransaction, path: &FilePath) -> IndexResult<bool> {
    let name = path.directory();
    let bucket = bucket_of(transaction, &name)?;
    let list = decide(transaction, Need::of(ObjectAction::ListBucket, &name))?;
    if list.is_denied || list.is_given {
        return Ok(list.is_allowed());
    }
    for name in [&name, &path.object()] {
        let read = Need { action: ObjectAction::GetObject, name, extent: Extent::Key };
        if decide(transaction, read)?.is_denied && !name.key.is_empty() {
            return Ok(false);
        }
    }
    access::reaches_below(transaction, bucket.as_ref(), &name, |policy, requester| {
        policy.names_directory(requester, &name.key)
    })
}

/// Fails unless the caller may learn all about a file or directory, which its new place may show.
pub(super) fn allow_departure(
    transaction: &IndexTransaction,
    path: &FilePath,
    is_directory: bool,
) -> IndexResult<()> {
    allow(transaction, ObjectAction::GetObject, path, is_directory)?;
    allow(transaction, ObjectAction::ListBucket, path, is_directory)?;
    with_need(ObjectAction::GetObjectTagging, path, is_directory, |need| {
        access::refuse_if_denied(transaction, bucket_of(transaction, need.name)?.as_ref(), need)
    })
}

/// Looks up a path, and checks `action` on the file or directory there.
/// A caller without access cannot learn whether the path exists.
pub(super) fn look_up_place(
    transaction: &mut IndexTransaction,
    action: ObjectAction,
    path: &FilePath,
) -> IndexResult<Lookup> {
    if !is_allowed(transaction, action, path, true)? {
        allow(transaction, action, path, false)?;
    }
    let lookup = Lookup::of(transaction, path)?;
    if let Some(node) = lookup.found() {
        allow(transaction, action, path, !node.is_file())?;
    }
    if action != ObjectAction::ListBucket {
        lookup.check_writable()?;
    }
    Ok(lookup)
}

/// Works like [`look_up_place`], for a path that should exist.
pub(super) fn look_up(
    transaction: &mut IndexTransaction,
    action: ObjectAction,
    path: &FilePath,
) -> IndexResult<Lookup> {
    let lookup = look_up_place(transaction, action, path)?;
    lookup.check_reachable(transaction, path)?;
    Ok(lookup)
}
