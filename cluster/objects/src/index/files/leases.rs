//! Grants, checks and ends the leases of open files.
//!
//! Times only decide when a lease may be taken. Each commit of a writer checks its lease, so wrong clocks lose no data.

use api::{EventKind, FileCaller, FileFault, FileLease, FilePath, ObjectAction, Versioning};
use bytes::Bytes;

use super::{access, nodes};
use crate::{
    index::{
        contents, events,
        transaction::{IndexResult, IndexTransaction},
    },
    records::{self, BUCKETS, Bucket, Entry, NAME_AT, OPEN_FILES, OpenFile, RENEWALS, STAGED_FILES},
};

/// Time without a renewal after which another client may take a file, in microseconds. HDFS calls it soft limit.
const TAKEOVER_US: u64 = 60_000_000;

/// Time without a renewal after which a file is closed, in microseconds. HDFS calls it hard limit.
const EXPIRY_US: u64 = 20 * TAKEOVER_US;

/// Time after a stored renewal in which further ones are not stored, in microseconds. Go's client renews each second.
const RENEWAL_PAUSE_US: u64 = 5_000_000;

/// Number of records that one search for ended leases looks at.
const SEARCH_BATCH: usize = 100;

/// Maximum number of directories above an open file. Only renames in version 0.1.0 have made more.
const MAX_DEPTH: usize = FilePath::MAX_BYTES / 2;

/// An open file whose lease is valid.
pub(super) struct Leased {
    key: Vec<u8>,
    pub(super) open: OpenFile,
    pub(super) entry: Entry,
    pub(super) path: FilePath,
}

/// Gives a lease on `entry`, which the caller stores under `key`.
pub(super) fn grant(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    holder: &str,
    (key, entry): (&[u8], &mut Entry),
) -> IndexResult<()> {
    // Hadoop's clients keep the id in a signed number, and take 0 for none.
    let id = (transaction.new_id() as u64 & (u64::MAX >> 2)) + 1;
    let lease = records::open_file(access::user(caller), holder, id);
    entry.lease = Some(lease.clone().into());
    transaction.put(
        lease,
        &OpenFile { entry: Bytes::copy_from_slice(key), generation: 1, opened_us: transaction.now_us() },
    )
}

/// Ends the lease on `entry`, if it has one. The caller stores the entry.
fn end(transaction: &mut IndexTransaction, entry: &mut Entry) -> IndexResult<()> {
    entry.lease.take().map_or(Ok(()), |lease| transaction.delete(lease))
}

/// Ends the lease on `entry`, and stores the entry under `key`. Deletes a file that is only staged.
pub(super) fn close(
    transaction: &mut IndexTransaction,
    path: &FilePath,
    key: &[u8],
    mut entry: Entry,
) -> IndexResult<()> {
    end(transaction, &mut entry)?;
    if key.starts_with(STAGED_FILES) {
        contents::release_file(transaction, &entry.newest)?;
        return transaction.delete(key);
    }
    transaction.put(key, &entry)?;
    events::of_file(transaction, &path.object(), EventKind::Put, &entry)
}

/// Ends the lease on `entry` if its holder has stopped renewing it. Fails if the file still has a writer.
pub(super) fn take_over(
    transaction: &mut IndexTransaction,
    path: &FilePath,
    entry: &mut Entry,
) -> IndexResult<()> {
    // A time after this interval is from a clock that was set back since.
    let recent = transaction.now_us().saturating_sub(TAKEOVER_US)..=transaction.now_us() + TAKEOVER_US;
    if let Some(lease) = &entry.lease
        && renewal_times(transaction, lease)?.any(|time_us| recent.contains(&time_us))
    {
        return Err(FileFault::BeingWritten
            .with(format!("{path} is being written: its lease is held by a client"))
            .into());
    }
    end(transaction, entry)
}

/// Returns the times at which the lease with this key was granted and last renewed.
fn renewal_times(
    transaction: &mut IndexTransaction,
    lease: &[u8],
) -> IndexResult<impl Iterator<Item = u64> + use<>> {
    let opened_us = transaction.get::<OpenFile>(lease)?.map(|open| open.opened_us);
    Ok(opened_us.into_iter().chain(transaction.get_checked::<u64>(&records::renewal(lease))?))
}

/// Tells the lease on `entry`, if it has one, that the entry has moved to `key`.
pub(super) fn follow(transaction: &mut IndexTransaction, entry: &Entry, key: &[u8]) -> IndexResult<()> {
    let Some(lease) = &entry.lease else { return Ok(()) };
    let Some(open) = transaction.get::<OpenFile>(lease)? else { return Ok(()) };
    transaction.put(&lease[..], &OpenFile { entry: Bytes::copy_from_slice(key), ..open })
}

/// Returns the file of a lease, if the caller may still write it.
pub(super) fn find(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    lease: &FileLease,
) -> IndexResult<Leased> {
    let key = records::open_file(access::user(caller), &lease.holder, lease.id);
    let Some(open) = transaction.get_checked(&key)? else {
        return Err(FileFault::LeaseLost
            .with(format!("{} is no longer the writer of this file", lease.holder))
            .into());
    };
    let Some((entry, path, versioning)) = file_of(transaction, &key, &open)? else {
        return Err(FileFault::NotFound
            .with("File does not exist: it was deleted or replaced while it was open")
            .into());
    };
    access::allow(transaction, ObjectAction::PutObject, &path, false)?;
    if versioning != Versioning::Off {
        return Err(nodes::versioned().into());
    }
    Ok(Leased { key, open, entry, path })
}

/// Returns the entry, the path and the versioning of an open file. Returns `None` if the file was deleted or replaced.
fn file_of(
    transaction: &mut IndexTransaction,
    lease: &[u8],
    open: &OpenFile,
) -> IndexResult<Option<(Entry, FilePath, Versioning)>> {
    let entry = transaction.get_checked::<Entry>(&open.entry)?;
    let Some(entry) = entry.filter(|entry| entry.lease.as_deref() == Some(lease)) else { return Ok(None) };
    if open.entry.starts_with(STAGED_FILES) {
        let path = FilePath::parse(&String::from_utf8_lossy(&open.entry[NAME_AT..]))?;
        return Ok(Some((entry, path, Versioning::Off)));
    }
    let (mut key, mut names) = (open.entry.clone(), Vec::new());
    while !key.starts_with(BUCKETS) {
        names.push(String::from_utf8_lossy(&key[NAME_AT..]).trim_end_matches('/').to_owned());
        match transaction.get_checked(&records::directory_link(records::id_in(&key)))? {
            Some(parent) if names.len() < MAX_DEPTH => key = parent,
            _ => return Ok(None),
        }
    }
    let Some(bucket) = transaction.get_checked::<Bucket>(&key)? else { return Ok(None) };
    names.push(bucket.info.name.clone());
    names.reverse();
    Ok(Some((entry, FilePath::default().join(&names.join("/")), bucket.info.versioning)))
}

pub(super) fn fence(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    lease: &FileLease,
    generation: u64,
) -> IndexResult<()> {
    let Leased { key, open, .. } = find(transaction, caller, lease)?;
    transaction.put(key, &OpenFile { generation: generation.max(open.generation), ..open })
}

pub(super) fn renew(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    holder: &str,
) -> IndexResult<()> {
    let (user, now_us) = (access::user(caller), transaction.now_us());
    let key = records::renewal(&records::open_file(user, holder, 0));
    if transaction.get::<u64>(&key)?.is_some_and(|renewed_us| renewed_us.abs_diff(now_us) < RENEWAL_PAUSE_US)
        || !transaction.has_any(&records::open_files(user, holder), &[])?
    {
        return Ok(());
    }
    transaction.put(key, &now_us)
}

/// Returns the keys of some leases and renewals from the key `from` on. The next search begins after the last one.
pub(crate) fn search(transaction: &IndexTransaction, from: &[u8]) -> IndexResult<Vec<Bytes>> {
    let found = transaction
        .scan(RENEWALS, from.min(&records::end_of(RENEWALS)))?
        .chain(transaction.scan(OPEN_FILES, from)?);
    found.take(SEARCH_BATCH).map(|found| Ok(found?.0)).collect()
}

/// Removes a record that [`search`] has found, if it has expired or has no file any more. Closes its file.
pub(crate) fn expire(transaction: &mut IndexTransaction, key: &[u8]) -> IndexResult<()> {
    let expiry_us = transaction.expiry.micros();
    let is_old = |time_us: u64| time_us + EXPIRY_US < expiry_us;
    // A time from a clock that was set back since would keep the file open, so it becomes the present time.
    let now_us = transaction.now_us();
    let is_ahead = |time_us: u64| time_us > now_us + EXPIRY_US;
    if key.starts_with(RENEWALS) {
        return match transaction.get(key)? {
            Some(time_us) if is_old(time_us) => transaction.delete(key),
            Some(time_us) if is_ahead(time_us) => transaction.put(key, &now_us),
            _ => Ok(()),
        };
    }
    let Some(open) = transaction.get::<OpenFile>(key)? else { return Ok(()) };
    let Some((entry, path, _)) = file_of(transaction, key, &open)? else { return transaction.delete(key) };
    if is_ahead(open.opened_us) {
        return transaction.put(key, &OpenFile { opened_us: now_us, ..open });
    }
    if renewal_times(transaction, key)?.all(is_old) {
        close(transaction, &path, &open.entry, entry)?;
    }
    Ok(())
}
