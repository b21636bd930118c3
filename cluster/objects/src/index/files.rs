//! Treats the buckets as one file system (`docs/adr/0048-files.md`).
//!
//! A directory that a file system has created has a *marker*: the empty object whose key ends with the directory's slash.
//! The marker holds the attributes, and keeps the directory when its last file is deleted.

pub(crate) mod access;
pub(crate) mod calls;
mod directories;
pub(crate) mod leases;
mod nodes;
pub(crate) mod purge;
pub(crate) mod reads;
mod renames;
#[cfg(test)]
mod tests;
pub(crate) mod writes;

use api::{CallId, FileCaller, FileChange, FileStatus};

use super::transaction::{IndexResult, IndexTransaction};

/// Makes a change, unless the same call has made it before.
pub(crate) fn change(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    call: CallId,
    change: &FileChange,
) -> IndexResult<Option<FileStatus>> {
    let is_idempotent = matches!(
        change,
        FileChange::MakeDirectory { .. }
            | FileChange::Fence(..)
            | FileChange::Renew(_)
            | FileChange::SetAttributes(..)
    );
    if is_idempotent {
        return apply(transaction, caller, change);
    }
    calls::once(transaction, access::user(caller), call, |transaction| apply(transaction, caller, change))
}

fn apply(
    it: &mut IndexTransaction,
    caller: &FileCaller,
    change: &FileChange,
) -> IndexResult<Option<FileStatus>> {
    match change {
        FileChange::Create(new) => return writes::create(it, caller, new).map(Some),
        FileChange::Stage(new) => return writes::stage(it, caller, new).map(Some),
        FileChange::Publish(lease, new) => writes::publish(it, caller, lease, new),
        FileChange::Append(path, holder) => return writes::open(it, caller, path, holder).map(Some),
        FileChange::Close(lease, size) => writes::close(it, caller, lease, *size),
        FileChange::Fence(lease, generation) => leases::fence(it, caller, lease, *generation),
        FileChange::Renew(holder) => leases::renew(it, caller, holder),
        FileChange::Recover(path) => writes::recover(it, path),
        FileChange::Truncate(path, size) => writes::truncate(it, path, *size),
        FileChange::Concat(target, sources) => writes::concat(it, target, sources),
        FileChange::MakeDirectory { path, mode, makes_parents } => {
            directories::make(it, caller, path, *mode, *makes_parents)
        }
        FileChange::SetAttributes(path, change) => directories::set_attributes(it, caller, path, change),
        FileChange::Rename(from, to, mode) => renames::rename(it, from, to, *mode),
        FileChange::Delete { path, is_recursive } => renames::delete(it, path, *is_recursive),
    }
    .map(|()| None)
}
