//! Begins, extends and ends multipart uploads.

use std::collections::BTreeMap;

use api::{MultipartUpload, ObjectDescription, ObjectError, ObjectName, ObjectPart, UploadId};

use super::{
    contents, locks,
    transaction::{IndexResult, IndexTransaction},
};
use crate::records::{self, Bucket};

pub(crate) fn create(
    transaction: &mut IndexTransaction,
    bucket: &Bucket,
    key: &str,
    description: ObjectDescription,
    lifetime: Option<std::time::Duration>,
) -> IndexResult<UploadId> {
    let name = ObjectName { bucket: bucket.info.name.clone(), key: key.to_owned() };
    locks::of_new_version(transaction, (bucket, &name), &description)?;
    let id = UploadId(transaction.new_id());
    let expires_us = lifetime.map(|lifetime| transaction.now_us() + lifetime.as_micros() as u64);
    if let Some(expires_us) = expires_us {
        transaction.put(records::upload_expiry(expires_us, id), &(bucket.root, key, id))?;
    }
    let upload = MultipartUpload {
        id,
        key: key.to_owned(),
        created_us: transaction.now_us(),
        expires_us,
        description,
    };
    transaction.put(records::upload(bucket.root, key, id), &upload).map(|()| id)
}

/// Returns an upload. The commit fails if another transaction ends the upload first.
pub(crate) fn find(
    transaction: &mut IndexTransaction,
    root: u128,
    key: &str,
    id: UploadId,
) -> IndexResult<MultipartUpload> {
    Ok(transaction.get_checked(&records::upload(root, key, id))?.ok_or(ObjectError::NoUpload)?)
}

/// Returns up to `limit` parts with numbers above `after`.
pub(crate) fn parts(
    transaction: &IndexTransaction,
    id: UploadId,
    after: u32,
    limit: usize,
) -> IndexResult<Vec<ObjectPart>> {
    let from = records::upload_part(id, after.saturating_add(1));
    Ok(transaction
        .records(&records::upload_parts(id), &from, limit)?
        .into_iter()
        .map(|(_, part)| part)
        .collect())
}

/// Adds a part to an upload that [`find`] has returned. The part takes over one use of its content.
pub(crate) fn put_part(
    transaction: &mut IndexTransaction,
    id: UploadId,
    part: &ObjectPart,
    replaces: bool,
) -> IndexResult<()> {
    let key = records::upload_part(id, part.number);
    if let Some(replaced) = transaction.get::<ObjectPart>(&key)? {
        if !replaces {
            return Err(ObjectError::PartChanged.into());
        }
        contents::release(transaction, &[replaced.content])?;
    }
    transaction.put(key, part)
}

/// Completes a multipart upload: joins the `chosen` parts into one content record, and returns its id.
pub(crate) fn complete(
    transaction: &mut IndexTransaction,
    root: u128,
    key: &str,
    id: UploadId,
    chosen: &[ObjectPart],
) -> IndexResult<u128> {
    let mut unused = end(transaction, root, key, id)?;
    if !chosen.iter().all(|part| unused.remove(&part.number) == Some(part.content)) {
        return Err(ObjectError::PartChanged.into());
    }
    contents::release(transaction, &Vec::from_iter(unused.into_values()))?;
    contents::join(transaction, chosen)
}

pub(crate) fn abort(
    transaction: &mut IndexTransaction,
    root: u128,
    key: &str,
    id: UploadId,
) -> IndexResult<()> {
    transaction.is_deletion = true;
    let unused = end(transaction, root, key, id)?;
    contents::release(transaction, &Vec::from_iter(unused.into_values()))
}

/// Aborts an upload whose lifetime has ended. Returns whether there was one.
pub(crate) fn abort_expired(transaction: &mut IndexTransaction) -> IndexResult<bool> {
    let first = transaction.records::<(u128, String, UploadId)>(records::UPLOAD_EXPIRIES, &[], 1)?.pop();
    let due = first
        .filter(|(key, _)| key[..] < records::upload_expiry(transaction.expiry.micros(), UploadId(0))[..]);
    let Some((expiry, (root, key, id))) = due else { return Ok(false) };
    // The upload is missing if its range was lost.
    if transaction.get::<MultipartUpload>(&records::upload(root, &key, id))?.is_none() {
        return transaction.delete(expiry).map(|()| true);
    }
    abort(transaction, root, &key, id).map(|()| true)
}

/// Deletes an upload and its parts. Returns the content of each part, by the part's number.
fn end(
    transaction: &mut IndexTransaction,
    root: u128,
    key: &str,
    id: UploadId,
) -> IndexResult<BTreeMap<u32, u128>> {
    if let Some(expires_us) = find(transaction, root, key, id)?.expires_us {
        transaction.delete(records::upload_expiry(expires_us, id))?;
    }
    transaction.delete(records::upload(root, key, id))?;
    transaction.check_prefix(&records::upload_parts(id));
    let parts = parts(transaction, id, 0, usize::MAX)?;
    parts.iter().try_for_each(|part| transaction.delete(records::upload_part(id, part.number)))?;
    Ok(parts.iter().map(|part| (part.number, part.content)).collect())
}
