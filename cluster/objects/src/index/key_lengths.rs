//! Limits the length of keys, also of those that a rename of their directory makes longer.
//!
//! A rename does not read the keys that it moves. Instead, each directory has a *bound*: no key continues for more bytes
//! after the directory's slash. A bound only rises, and is stored only above [`USUAL_BYTES`].

use api::{FileFault, FilePath, ObjectName};

use super::transaction::{IndexResult, IndexTransaction, decode};
use crate::records::{self, Bucket, NAME_AT};

/// Default upper bound for the length of the keys below a directory, in bytes. This is the maximum for new objects of S3 and GCS.
const USUAL_BYTES: usize = 1_024;

/// Maximum number of records that a rename reads to find the longest key below its directory.
const MEASURED_RECORDS: usize = 20_000;

/// Returns the length of `/BUCKET/KEY`, in bytes.
fn path_bytes(name: &ObjectName) -> usize {
    1 + name.bucket.len() + usize::from(!name.key.is_empty()) + name.key.len()
}

/// Fails if the key of a new object or directory is too long. Its ancestors must exist already.
pub(super) fn admit(transaction: &mut IndexTransaction, name: &ObjectName) -> IndexResult<()> {
    raise_bounds(transaction, name, 0)
}

/// Fails if a directory that has moved may have a key that is too long now.
pub(super) fn admit_moved(
    transaction: &mut IndexTransaction,
    directory: u128,
    from: &ObjectName,
    to: &ObjectName,
) -> IndexResult<()> {
    let room = |name| FilePath::MAX_BYTES.saturating_sub(path_bytes(name));
    let bound = transaction.get_checked(&records::key_bound(directory))?.unwrap_or(USUAL_BYTES);
    // The keys had room at the old path, so a rename to a path of at most that length succeeds.
    let mut below = room(from).min(1 + bound);
    if below > room(to) {
        below = measure(transaction, directory)?.unwrap_or(below);
    }
    raise_bounds(transaction, to, below)
}

/// Removes the bound of a directory that no longer exists.
pub(super) fn forget(transaction: &mut IndexTransaction, directory: u128) -> IndexResult<()> {
    let key = records::key_bound(directory);
    transaction.get_checked::<usize>(&key)?.map_or(Ok(()), |_| transaction.delete(key))
}

/// Raises the bounds of the ancestors of `name`, for a key that has `below` further bytes.
fn raise_bounds(transaction: &mut IndexTransaction, name: &ObjectName, below: usize) -> IndexResult<()> {
    if path_bytes(name) + below > FilePath::MAX_BYTES {
        let message = format!("A path may have at most {} bytes, also after a rename", FilePath::MAX_BYTES);
        return Err(FileFault::InvalidPath.with(message).into());
    }
    let mut rest = name.key.len() + below;
    if rest <= USUAL_BYTES {
        return Ok(());
    }
    let mut ancestor = transaction.get::<Bucket>(&records::bucket(&name.bucket))?.map(|bucket| bucket.root);
    for child in name.key.split_inclusive('/') {
        let Some(directory) = ancestor.take().filter(|_| rest > USUAL_BYTES) else { break };
        let key = records::key_bound(directory);
        if transaction.get(&key)? < Some(rest) {
            transaction.put(key, &rest)?;
        }
        if child.ends_with('/') {
            ancestor = transaction.get(&records::entry(directory, child.as_bytes()))?;
        }
        rest -= child.len();
    }
    Ok(())
}

/// Returns by how many bytes the longest path below a directory exceeds the directory's own. Returns `None` if the
/// directory has too many entries. They must not change before the commit.
fn measure(transaction: &mut IndexTransaction, directory: u128) -> IndexResult<Option<usize>> {
    let mut unread = vec![(directory, 0)];
    let mut longest = 0;
    while let Some((directory, bytes)) = unread.pop() {
        let entries = records::entry(directory, &[]);
        transaction.check_prefix(&entries);
        longest = longest.max(bytes);
        for entry in transaction.scan(&entries, &[])? {
            let (key, value) = entry?;
            match &key[NAME_AT..] {
                _ if transaction.work() > MEASURED_RECORDS => return Ok(None),
                [] => {}
                name @ [.., b'/'] => unread.push((decode(&value)?, bytes + name.len())),
                name => longest = longest.max(bytes + 1 + name.len()),
            }
        }
    }
    Ok(Some(longest))
}
