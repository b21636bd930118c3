//! Creates, changes and deletes buckets.

use api::{
    BucketChange, BucketDocument, BucketInfo, ExpiryRule, MultipartUpload, ObjectAction, ObjectError,
    ObjectName, Versioning,
};
use bytes::Bytes;

use super::{
    access::{self, Need},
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

/// Works like [`find`], but first checks that the caller may perform an action on an object or a list.
pub(crate) fn find_for(
    transaction: &mut IndexTransaction,
    action: ObjectAction,
    name: &ObjectName,
) -> IndexResult<Bucket> {
    let bucket = transaction.get_checked(&records::bucket(&name.bucket))?;
    access::allow(transaction, bucket.as_ref(), Need::of(action, name))?;
    Ok(bucket.ok_or(ObjectError::NoBucket)?)
}

pub(crate) fn list(transaction: &IndexTransaction) -> IndexResult<Vec<BucketInfo>> {
    let buckets = transaction.records::<Bucket>(BUCKETS, &[], usize::MAX)?;
    let is_visible =
        |info: &BucketInfo| access::has_grant_below(&transaction.caller, &access::whole(&info.name));
    Ok(buckets.into_iter().map(|(_, bucket)| bucket.info).filter(is_visible).collect())
}

pub(crate) fn create(
    transaction: &mut IndexTransaction,
    name: &str,
    settings: &[BucketChange],
) -> IndexResult<()> {
    let bucket = add(transaction, name, transaction.new_id())?;
    configure(transaction, bucket, settings)
}

/// Creates a bucket whose root is the directory `root`.
pub(super) fn add(transaction: &mut IndexTransaction, name: &str, root: u128) -> IndexResult<Bucket> {
    access::allow(transaction, None, Need::of(ObjectAction::CreateBucket, &access::whole(name)))?;
    if transaction.get::<Bucket>(&records::bucket(name))?.is_some() {
        return Err(ObjectError::BucketExists.into());
    }
    let count = transaction.get(BUCKET_COUNT)?.unwrap_or(0);
    if count >= MAX_BUCKETS {
        return Err(ObjectError::TooManyBuckets.into());
    }
    transaction.put(BUCKET_COUNT, &(count + 1))?;
    transaction.audited.push(format!("CREATE BUCKET {name}"));
    let info = BucketInfo {
        name: name.to_owned(),
        created_us: transaction.now_us(),
        versioning: Versioning::Off,
        lock: None,
        public_access_block: None,
        ownership: Default::default(),
        has_private_policy: false,
    };
    let bucket = Bucket {
        info,
        root,
        directory: None,
        keeps_older_versions: false,
        replaces_newest_version: false,
        has_denials: false,
        policy_roles: Default::default(),
        has_events: false,
    };
    transaction.put(records::directory_link(root), &Bytes::from(records::bucket(name)))?;
    transaction.put(records::bucket(name), &bucket).map(|()| bucket)
}

/// Takes a step in the deletion of an empty bucket. Returns `false` if it has only aborted some uploads.
pub(crate) fn delete(transaction: &mut IndexTransaction, name: &str) -> IndexResult<bool> {
    transaction.is_deletion = true;
    let bucket = find_for(transaction, ObjectAction::DeleteBucket, &access::whole(name))?;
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
    access::allow(transaction, Some(bucket), Need::of(ObjectAction::DeleteBucket, &access::whole(name)))?;
    transaction.audited.push(format!("DROP BUCKET {name}"));
    transaction.delete(records::directory_link(bucket.root))?;
    transaction.delete_prefix(&records::documents(bucket.root), usize::MAX)?;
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
    let bucket = transaction.get_checked(&records::bucket(name))?;
    for action in changes.iter().filter_map(action_of) {
        access::allow(transaction, bucket.as_ref(), Need::of(action, &access::whole(name)))?;
        transaction.audited.push(format!("ALTER BUCKET {name} BY {action:?}"));
    }
    configure(transaction, bucket.ok_or(ObjectError::NoBucket)?, changes)
}

fn action_of(change: &BucketChange) -> Option<ObjectAction> {
    Some(match change {
        BucketChange::Versioning(_) | BucketChange::KeepOlderVersions => ObjectAction::PutBucketVersioning,
        BucketChange::Document(BucketDocument::Cors, _) => ObjectAction::PutBucketCORS,
        BucketChange::Document(BucketDocument::Lifecycle, _) | BucketChange::Expiry(_) => {
            ObjectAction::PutLifecycleConfiguration
        }
        BucketChange::Document(BucketDocument::Policy, Some(_)) => ObjectAction::PutBucketPolicy,
        BucketChange::Document(BucketDocument::Policy, None) => ObjectAction::DeleteBucketPolicy,
        BucketChange::Document(BucketDocument::Google | BucketDocument::Region | BucketDocument::Tags, _) => {
            ObjectAction::PutBucketTagging
        }
        BucketChange::Expect(..) => return None,
        BucketChange::Lock(_) => ObjectAction::PutBucketObjectLockConfiguration,
        BucketChange::PublicAccessBlock(_) => ObjectAction::PutBucketPublicAccessBlock,
        BucketChange::Ownership(_) => ObjectAction::PutBucketOwnershipControls,
        BucketChange::Events(_) => ObjectAction::PutBucketNotification,
    })
}

/// Returns the actions that an expiry rule performs.
fn actions_of_rule(rule: &ExpiryRule) -> impl Iterator<Item = ObjectAction> {
    let all = [
        (rule.days.is_some() || rule.from_us.is_some() || rule.removes_markers, ObjectAction::DeleteObject),
        (rule.noncurrent_days.is_some(), ObjectAction::DeleteObjectVersion),
        (rule.upload_days.is_some(), ObjectAction::AbortMultipartUpload),
    ];
    all.into_iter().filter_map(|(is_performed, action)| is_performed.then_some(action))
}

fn configure(
    transaction: &mut IndexTransaction,
    mut bucket: Bucket,
    changes: &[BucketChange],
) -> IndexResult<()> {
    let name = &bucket.info.name.clone();
    for change in changes {
        match change {
            BucketChange::Versioning(is_on) => {
                bucket.info.versioning = if *is_on { Versioning::Enabled } else { Versioning::Suspended };
                bucket.replaces_newest_version = false;
            }
            BucketChange::KeepOlderVersions => {
                bucket.keeps_older_versions = true;
                bucket.replaces_newest_version = bucket.info.versioning == Versioning::Suspended;
                // From now on, each writer can remove versions. So the caller must be allowed to remove them.
                if bucket.replaces_newest_version {
                    let name = &api::ObjectName { bucket: name.clone(), key: String::new() };
                    let need = Need {
                        action: ObjectAction::DeleteObjectVersion,
                        name,
                        extent: access::Extent::Subtree,
                    };
                    access::allow(transaction, Some(&bucket), need)?;
                }
            }
            BucketChange::Document(kind, text) => {
                if *kind == BucketDocument::Policy {
                    access::admit_policy(transaction, &mut bucket, text.as_ref())?;
                }
                put_or_delete(transaction, records::document(bucket.root, *kind), text.as_ref())?;
            }
            BucketChange::Expect(kind, text) => {
                if transaction.get(&records::document(bucket.root, *kind))? != *text {
                    return Err(ObjectError::ConditionFailed.into());
                }
            }
            BucketChange::Expiry(rules) => {
                // Expiry later deletes as the node, which no policy limits, so check the caller now.
                for rule in rules {
                    let name = &api::ObjectName { bucket: name.clone(), key: rule.prefix.clone() };
                    for action in actions_of_rule(rule) {
                        let need = Need { action, name, extent: access::Extent::Subtree };
                        access::allow(transaction, Some(&bucket), need)?;
                    }
                }
                put_or_delete(
                    transaction,
                    records::rules(name),
                    Some(rules).filter(|rules| !rules.is_empty()),
                )?;
            }
            BucketChange::PublicAccessBlock(block) => bucket.info.public_access_block = *block,
            BucketChange::Ownership(ownership) => {
                if ownership.has_acls() {
                    access::require_given(transaction, &bucket, ObjectAction::GetObject)?;
                }
                bucket.info.ownership = *ownership;
            }
            BucketChange::Events(rules) => {
                bucket.has_events = !rules.is_empty();
                // Events reveal the keys of the bucket, so the caller must be allowed to list the bucket.
                if bucket.has_events {
                    access::allow(
                        transaction,
                        Some(&bucket),
                        Need::of(ObjectAction::ListBucket, &access::whole(name)),
                    )?;
                }
                put_or_delete(
                    transaction,
                    records::event_rules(bucket.root),
                    bucket.has_events.then_some(rules),
                )?;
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

fn put_or_delete(
    transaction: &mut IndexTransaction,
    key: Vec<u8>,
    value: Option<&impl serde::Serialize>,
) -> IndexResult<()> {
    match value {
        Some(value) => transaction.put(key, value),
        None => transaction.delete(key),
    }
}

pub(crate) fn expiry_rules(transaction: &mut IndexTransaction, name: &str) -> IndexResult<Vec<ExpiryRule>> {
    find(transaction, name)?;
    Ok(transaction.get(&records::rules(name))?.unwrap_or_default())
}

pub(crate) fn document(
    transaction: &mut IndexTransaction,
    name: &str,
    kind: BucketDocument,
) -> IndexResult<Option<Bytes>> {
    let root = find(transaction, name)?.root;
    transaction.get(&records::document(root, kind))
}
