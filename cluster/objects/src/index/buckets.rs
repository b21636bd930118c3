//! Creates, changes and deletes buckets.

use api::{BucketChange, BucketInfo, MultipartUpload, ObjectError, ObjectName, Permission, Versioning};
use bytes::Bytes;

use super::{
    key_lengths,
    transaction::{IndexResult, IndexTransaction},
    uploads,
};
use crate::records::{self, BUCKET_COUNT, BUCKETS, Bucket};

/// Maximum number of buckets, as at Amazon by default.
const MAX_BUCKETS: u64 = 10_000;

/// Returns a bucket. The commit fails if another transaction changes the bucket first.
pub(crate) fn find(transaction: &mut IndexTransaction, name: &str) -> IndexResult<Bucket> {
    Ok(transaction.get_checked(&records::bucket(name))?.ok_or(ObjectError::NoBucket)?)
}

/// Works like [`find`], for the bucket of an object that the caller must be allowed to write.
pub(crate) fn find_to_write(transaction: &mut IndexTransaction, name: &ObjectName) -> IndexResult<Bucket> {
    transaction.caller.allow(Permission::Write, name)?;
    find(transaction, &name.bucket)
}

pub(crate) fn list(transaction: &IndexTransaction) -> IndexResult<Vec<BucketInfo>> {
    let buckets = transaction.records::<Bucket>(BUCKETS, &[], usize::MAX)?;
    Ok(buckets.into_iter().map(|(_, bucket)| bucket.info).collect())
}

pub(crate) fn create(
    transaction: &mut IndexTransaction,
    name: &str,
    settings: &[BucketChange],
) -> IndexResult<()> {
    add(transaction, name, transaction.new_id())?;
    configure(transaction, name, settings)
}

/// Creates a bucket whose root is the directory `root`.
pub(super) fn add(transaction: &mut IndexTransaction, name: &str, root: u128) -> IndexResult<Bucket> {
    transaction.caller.allow_bucket(Permission::Create, name)?;
    if transaction.get::<Bucket>(&records::bucket(name))?.is_some() {
        return Err(ObjectError::BucketExists.into());
    }
    let count = transaction.get(BUCKET_COUNT)?.unwrap_or(0);
    if count >= MAX_BUCKETS {
        return Err(ObjectError::TooManyBuckets.into());
    }
    transaction.put(BUCKET_COUNT, &(count + 1))?;
    let info = BucketInfo {
        name: name.to_owned(),
        created_us: transaction.now_us(),
        versioning: Versioning::Off,
        lock: None,
    };
    let bucket = Bucket { info, root, directory: None, keeps_older_versions: false };
    transaction.put(records::directory_link(root), &Bytes::from(records::bucket(name)))?;
    transaction.put(records::bucket(name), &bucket).map(|()| bucket)
}

/// Takes a step in the deletion of an empty bucket. Returns `false` if it has only aborted some uploads.
pub(crate) fn delete(transaction: &mut IndexTransaction, name: &str) -> IndexResult<bool> {
    transaction.caller.allow_bucket(Permission::Drop, name)?;
    let bucket = find(transaction, name)?;
    let (entries, all_uploads) = (records::entry(bucket.root, &[]), records::all_uploads(bucket.root));
    if transaction.has_any(&entries, &[])? {
        return Err(ObjectError::BucketNotEmpty.into());
    }
    if let Some((_, upload)) = transaction.records::<MultipartUpload>(&all_uploads, &[], 1)?.pop() {
        return uploads::abort(transaction, bucket.root, &upload.key, upload.id).map(|()| false);
    }
    transaction.check_prefix(&entries);
    transaction.check_prefix(&all_uploads);
    key_lengths::forget(transaction, bucket.root)?;
    remove(transaction, &bucket).map(|()| true)
}

/// Removes a bucket and its settings. Its entries and uploads stay.
pub(super) fn remove(transaction: &mut IndexTransaction, bucket: &Bucket) -> IndexResult<()> {
    let name = &bucket.info.name;
    transaction.caller.allow_bucket(Permission::Drop, name)?;
    transaction.delete(records::directory_link(bucket.root))?;
    transaction.delete_prefix(&records::document(bucket.root, ""), usize::MAX)?;
    transaction.delete(records::rules(name))?;
    let count: u64 = transaction.get(BUCKET_COUNT)?.unwrap_or(0);
    transaction.put(BUCKET_COUNT, &count.saturating_sub(1))?;
    transaction.delete(records::bucket(name))
}

pub(crate) fn change(
    transaction: &mut IndexTransaction,
    name: &str,
    changes: &[BucketChange],
) -> IndexResult<()> {
    transaction.caller.allow_bucket(Permission::Alter, name)?;
    configure(transaction, name, changes)
}

fn configure(transaction: &mut IndexTransaction, name: &str, changes: &[BucketChange]) -> IndexResult<()> {
    let mut bucket = find(transaction, name)?;
    for change in changes {
        match change {
            BucketChange::Versioning(true) => bucket.info.versioning = Versioning::Enabled,
            BucketChange::Versioning(false) => bucket.info.versioning = Versioning::Suspended,
            BucketChange::KeepOlderVersions => bucket.keeps_older_versions = true,
            BucketChange::Document(kind, Some(text)) => {
                transaction.put(records::document(bucket.root, kind), text)?
            }
            BucketChange::Document(kind, None) => transaction.delete(records::document(bucket.root, kind))?,
            BucketChange::Expect(kind, text) => {
                if transaction.get(&records::document(bucket.root, kind))? != *text {
                    return Err(ObjectError::ConditionFailed.into());
                }
            }
            BucketChange::Expiry(rules) if rules.is_empty() => transaction.delete(records::rules(name))?,
            BucketChange::Expiry(rules) => {
                transaction.caller.allow_bucket(Permission::Write, name)?;
                if rules.iter().any(|rule| rule.noncurrent_days.is_some()) {
                    transaction.caller.allow_bucket(Permission::Drop, name)?;
                }
                transaction.put(records::rules(name), rules)?;
            }
            BucketChange::Lock(lock) => bucket.info.lock = Some(*lock),
        }
    }
    if bucket.info.lock.is_some() && bucket.info.versioning != Versioning::Enabled {
        return Err(ObjectError::LockNeedsVersions.into());
    }
    // This write conflicts with all transactions that rely on the old settings, and with the bucket's deletion.
    transaction.put(records::bucket(name), &bucket)
}

pub(crate) fn document(
    transaction: &mut IndexTransaction,
    name: &str,
    kind: &str,
) -> IndexResult<Option<Bytes>> {
    let root = find(transaction, name)?.root;
    transaction.get(&records::document(root, kind))
}
