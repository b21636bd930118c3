//! Applies the modes of files and directories to the requests of S3 and GCS.
//!
//! For these protocols, a mode only makes things private: an object is closed to a user who could not read it as a file. The
//! bits for writing do not count, because Hadoop clears them by default, also for directories that are filled through S3.

use api::{ActionScope, FileAttributes};

use super::{
    access::{Extent, Need},
    transaction::{IndexResult, IndexTransaction},
};
use crate::records::{self, Bucket, Entry, NAME_AT};

/// The bits that a user needs to list a directory.
pub(super) const LIST: u16 = FileAttributes::READ | FileAttributes::EXECUTE;

/// Returns whether modes can refuse anything to the caller.
pub(super) fn restricts(transaction: &IndexTransaction) -> bool {
    !transaction.caller.authorizer.is_superuser(&transaction.caller.principal)
}

/// Returns whether the caller has `bits`. Only a file system stores attributes, and what has none is open.
pub(super) fn permits(
    transaction: &IndexTransaction,
    attributes: Option<&FileAttributes>,
    bits: u16,
) -> bool {
    let caller = &transaction.caller;
    attributes.is_none_or(|attributes| attributes.permits(&caller.authorizer, &caller.principal, bits))
}

/// Returns whether `mode` keeps some of `bits` from the group or from the others.
pub(super) fn is_private(mode: u16, bits: u16) -> bool {
    let shared = bits << 3 | bits;
    mode & shared != shared
}

/// Returns whether the entry at `key` is the marker of a private directory with further entries, which its removal would open.
pub(super) fn guards_entries(transaction: &IndexTransaction, key: &[u8], entry: &Entry) -> IndexResult<bool> {
    let has_private_mode = entry.attributes.as_ref().is_some_and(|own| is_private(own.mode, LIST));
    Ok(key.len() == NAME_AT && has_private_mode && transaction.has_any(key, &[key, &[0]].concat())?)
}

/// Returns whether a mode closes the object or the prefix of `need` to the caller.
pub(super) fn closes(transaction: &IndexTransaction, bucket: &Bucket, need: Need<'_>) -> IndexResult<bool> {
    if need.action.scope() == ActionScope::Bucket || need.extent == Extent::Subtree {
        return Ok(false);
    }
    let listed = (need.extent == Extent::Prefix).then_some(&*need.name.key);
    Ok(closed_part(transaction, bucket, &need.name.key, listed)?.is_some())
}

/// Returns the first directory on the way to `key` that is closed to the caller, or else `key` if it is a closed file.
/// With the prefix `listed`, only directories count, and the caller must be able to list those that have its keys.
pub(super) fn closed_part<'a>(
    transaction: &IndexTransaction,
    bucket: &Bucket,
    key: &'a str,
    listed: Option<&str>,
) -> IndexResult<Option<&'a str>> {
    if !restricts(transaction) {
        return Ok(None);
    }

    let listed_from = listed.map_or(usize::MAX, |prefix| prefix.rfind('/').map_or(0, |at| at + 1));
    let mut attributes = bucket.directory.as_ref().and_then(|(attributes, _)| attributes.clone());
    let mut directory = bucket.root;
    let mut passed = 0;
    loop {
        let bits = if passed >= listed_from { LIST } else { FileAttributes::EXECUTE };
        if !permits(transaction, attributes.as_ref(), bits) {
            return Ok(Some(&key[..passed]));
        }
        let Some(length) = key[passed..].find('/').map(|at| at + 1) else { break };
        let name = &key.as_bytes()[passed..passed + length];
        let Some(child) = transaction.get(&records::entry(directory, name))? else { return Ok(None) };
        attributes = stored_attributes(transaction, child, "")?;
        (directory, passed) = (child, passed + length);
    }

    let attributes =
        if listed.is_none() { stored_attributes(transaction, directory, &key[passed..])? } else { None };
    Ok((!permits(transaction, attributes.as_ref(), FileAttributes::READ)).then_some(key))
}

/// Returns the attributes of the file `name` of a directory. The empty name stands for the directory itself.
fn stored_attributes(
    transaction: &IndexTransaction,
    directory: u128,
    name: &str,
) -> IndexResult<Option<FileAttributes>> {
    let entry = transaction.get::<Entry>(&records::entry(directory, name.as_bytes()))?;
    Ok(entry.and_then(|entry| entry.attributes))
}
