//! Applies the expiry rules of a bucket, a few keys at a time.

use api::{EventKind, ExpiryRule, MultipartUpload, ObjectDeletion, ObjectVersion, VersionId};

use super::{
    buckets, modes,
    transaction::{IndexResult, IndexTransaction, decode},
    tree::Walker,
    uploads, versions,
};
use crate::records::{self, Bucket, Entry, RULES, StoredVersion};

pub(super) const DAY_US: u64 = 86_400_000_000;
/// Number of records that one step reads to find expired objects.
const STEP_RECORDS: usize = 1_000;
/// Maximum number of deletions in one step.
const STEP_DELETIONS: usize = 50;

/// The place at which the next step of a rule begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Position {
    /// Key of an object.
    Objects(String),
    /// Index key of an upload.
    Uploads(Vec<u8>),
}

/// Returns the names of the buckets that have rules, each with the encoded rules.
pub(crate) fn buckets_with_rules(transaction: &IndexTransaction) -> IndexResult<Vec<(String, bytes::Bytes)>> {
    let name = |key: &[u8]| String::from_utf8_lossy(&key[RULES.len()..]).into_owned();
    transaction.scan(RULES, &[])?.map(|found| found.map(|(key, rules)| (name(&key), rules))).collect()
}

/// Takes one step of a bucket's rule with this number. Returns the next step: the same rule, or the one after it.
/// Returns `None` after the last rule.
pub(crate) fn step(
    transaction: &mut IndexTransaction,
    bucket: &str,
    (number, position): &(usize, Position),
) -> IndexResult<Option<(usize, Position)>> {
    let rules: Vec<ExpiryRule> = transaction.get_checked(&records::rules(bucket))?.unwrap_or_default();
    let Some(rule) = rules.get(*number) else { return Ok(None) };
    let bucket = buckets::find(transaction, bucket)?;
    Ok(Some(match position {
        Position::Objects(from) => {
            let next = expire_objects(transaction, &bucket, rule, from)?;
            (*number, next.map_or(Position::Uploads(Vec::new()), Position::Objects))
        }
        Position::Uploads(from) => match expire_uploads(transaction, &bucket, rule, from)? {
            Some(next) => (*number, Position::Uploads(next)),
            None => (number + 1, Position::Objects(String::new())),
        },
    }))
}

fn expire_objects(
    transaction: &mut IndexTransaction,
    bucket: &Bucket,
    rule: &ExpiryRule,
    from: &str,
) -> IndexResult<Option<String>> {
    let (mut deletions, mut next) = (Vec::new(), None);
    let mut walker = Walker::seek(transaction, bucket.root, from.max(&rule.prefix).as_bytes())?;
    while let Some(visit) = walker.next()?.filter(|visit| visit.path.starts_with(&rule.prefix)) {
        let Some((key, value)) = visit.object else { continue };
        if transaction.work() > STEP_RECORDS && visit.path.as_str() > from {
            next = Some(visit.path);
            break;
        }
        let entry = decode(&value)?;
        if modes::guards_entries(transaction, &key, &entry)? {
            continue;
        }
        let expired = expired_versions(transaction, rule, &key, &entry)?;
        deletions.extend(expired.into_iter().map(|version| (visit.path.clone(), version)));
        if deletions.len() >= STEP_DELETIONS {
            // The key may have further expired versions.
            next = Some(visit.path);
            break;
        }
    }
    drop(walker);
    for (key, version) in deletions {
        versions::delete_with_events(
            transaction,
            bucket,
            &ObjectDeletion { key, version, ..ObjectDeletion::default() },
            [EventKind::Expire, EventKind::ExpiryMarkerCreated],
        )??;
    }
    Ok(next)
}

/// Returns some versions of one key that a rule removes. `None` stands for the deletion of the object itself.
fn expired_versions(
    transaction: &IndexTransaction,
    rule: &ExpiryRule,
    key: &[u8],
    entry: &Entry,
) -> IndexResult<Vec<Option<VersionId>>> {
    let newest = &entry.newest.version;
    let now = transaction.expiry;
    let older = records::older_versions(key);
    let is_old = is_due(now, newest.modified_us, rule.days)
        || rule.from_us.is_some_and(|from_us| from_us <= now.micros());
    let mut expired = Vec::new();
    if newest.is_delete_marker && (rule.removes_markers || is_old) && !transaction.has_any(&older, &[])? {
        expired.push(Some(newest.id));
    }
    let mut replaced_us = newest.modified_us;
    let older = rule.noncurrent_days.map(|_| transaction.scan(&older, &[])).transpose()?;
    let mut newer = u32::from(rule.counts_current && !newest.is_delete_marker);
    for found in older.into_iter().flatten() {
        let version = decode::<StoredVersion>(&found?.1)?.version;
        if newer >= rule.kept_versions
            && is_due(now, replaced_us, rule.noncurrent_days)
            && selects(rule, &version)
            && version.description.lock.allows_removal(now, false)
        {
            expired.push(Some(version.id));
        }
        if expired.len() == STEP_DELETIONS {
            break;
        }
        replaced_us = version.modified_us;
        newer += u32::from(!version.is_delete_marker);
    }
    if !newest.is_delete_marker && is_old && selects(rule, newest) {
        expired.push(None);
    }
    Ok(expired)
}

/// Aborts the first expired upload from the index key `from` on. Returns the index key for the next step.
fn expire_uploads(
    transaction: &mut IndexTransaction,
    bucket: &Bucket,
    rule: &ExpiryRule,
    from: &[u8],
) -> IndexResult<Option<Vec<u8>>> {
    let (first, mut next) = (records::uploads(bucket.root, rule.prefix.as_bytes()), None);
    let limit = if rule.upload_days.is_some() { STEP_RECORDS } else { 0 };
    for (key, upload) in
        transaction.records::<MultipartUpload>(&records::all_uploads(bucket.root), from.max(&first), limit)?
    {
        if !upload.key.starts_with(&rule.prefix) {
            return Ok(None);
        }
        next = Some([&key[..], &[0]].concat());
        if is_due(transaction.expiry, upload.created_us, rule.upload_days) {
            uploads::abort(transaction, bucket.root, &upload.key, upload.id)?;
            break;
        }
    }
    Ok(next)
}

fn is_due(now: runtime::ExpiryTime, since_us: u64, days: Option<u32>) -> bool {
    days.is_some_and(|days| now.micros() / DAY_US > since_us / DAY_US + u64::from(days))
}

fn selects(rule: &ExpiryRule, version: &ObjectVersion) -> bool {
    rule.larger_than.is_none_or(|bytes| version.size > bytes)
        && rule.smaller_than.is_none_or(|bytes| version.size < bytes)
        && rule.tags.iter().all(|tag| version.description.tags.contains(tag))
}
