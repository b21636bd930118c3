//! Creates, shares and releases contents.
//!
//! A content that loses a use stays in a queue for some time, so that running reads can finish. Inline content needs no
//! such time, because a reader gets it together with its version.

use std::ops::Range;

use api::{ObjectContent, ObjectError, ObjectPart};
use core_types::Error;

use super::{
    copies::{self, RemovedNodes},
    transaction::{IndexResult, IndexTransaction},
};
use crate::records::{self, Content, Layout, RELEASES, StoredVersion};

/// Number of records after which a step of the release ends.
const RELEASE_WORK: usize = 1_000;
/// Number of contents in one record of the queue, and of the parts that a step moves to the queue.
const RELEASE_BATCH: usize = 200;

/// Stores a content with one use, and returns its id.
pub(crate) fn create(transaction: &mut IndexTransaction, layout: Layout) -> IndexResult<u128> {
    debug_assert!(
        !matches!(&layout, Layout::Inline(bytes) if bytes.len() as u64 > api::INLINE_OBJECT_BYTES),
        "only small content is inline"
    );
    let id = transaction.new_content_id();
    transaction.put(records::content(id), &Content { uses: 1, layout })?;
    Ok(id)
}

/// Stores a content that takes over the uses of these parts.
pub(super) fn join(transaction: &mut IndexTransaction, parts: &[ObjectPart]) -> IndexResult<u128> {
    let (id, mut end) = (create(transaction, Layout::Parts)?, 0);
    for part in parts {
        end += part.size;
        transaction.put(records::content_part(id, end, part.number), part)?;
    }
    Ok(id)
}

/// Returns the id of a content for one more use. Inline content is stored again.
pub(crate) fn share(transaction: &mut IndexTransaction, content: &ObjectContent) -> IndexResult<u128> {
    let id = match content {
        ObjectContent::Inline(bytes) => return create(transaction, Layout::Inline(bytes.clone())),
        ObjectContent::Stored(id) => *id,
    };
    let found = transaction.get::<Content>(&records::content(id))?.filter(|content| content.uses > 0);
    let content = found.ok_or(ObjectError::NoObject)?;
    transaction.put(records::content(id), &Content { uses: content.uses + 1, ..content })?;
    Ok(id)
}

/// Returns the bytes of inline content, and otherwise the id.
pub(super) fn open(transaction: &IndexTransaction, id: u128, size: u64) -> IndexResult<ObjectContent> {
    if size <= api::INLINE_OBJECT_BYTES
        && let Layout::Inline(bytes) = layout_of(transaction, id)?
    {
        return Ok(ObjectContent::Inline(bytes));
    }
    Ok(ObjectContent::Stored(id))
}

pub(super) fn layout_of(transaction: &IndexTransaction, id: u128) -> IndexResult<Layout> {
    Ok(transaction
        .get::<Content>(&records::content(id))?
        .filter(|it| it.uses > 0)
        .ok_or_else(deleted)?
        .layout)
}

fn deleted() -> Error {
    Error::not_found("the object was deleted while it was being read")
}

/// Returns the layout without parts that has the byte `offset` of a content, and the range of the content that it begins.
pub(crate) fn locate(
    transaction: &IndexTransaction,
    mut id: u128,
    offset: u64,
) -> IndexResult<(Range<u64>, Layout)> {
    let mut range = 0..u64::MAX;
    loop {
        let layout = layout_of(transaction, id)?;
        let size = match &layout {
            Layout::Inline(bytes) => bytes.len() as u64,
            Layout::Chunks(chunks) => chunks.iter().map(|(_, size)| size).sum(),
            Layout::Parts | Layout::Extents { .. } => {
                let (prefix, from) =
                    (records::content_parts(id), records::content_part(id, offset - range.start + 1, 0));
                let (key, part) =
                    transaction.records::<ObjectPart>(&prefix, &from, 1)?.pop().ok_or_else(deleted)?;
                let end =
                    range.start + key[prefix.len()..].first_chunk().map_or(0, |end| u64::from_be_bytes(*end));
                (id, range) = (part.content, end.saturating_sub(part.size)..end.min(range.end));
                continue;
            }
        };
        range.end = range.end.min(range.start + size);
        return if range.contains(&offset) { Ok((range, layout)) } else { Err(deleted().into()) };
    }
}

pub(crate) fn parts(transaction: &IndexTransaction, id: u128) -> IndexResult<Vec<ObjectPart>> {
    if !matches!(layout_of(transaction, id)?, Layout::Parts) {
        return Ok(Vec::new());
    }
    let parts = transaction.records(&records::content_parts(id), &[], usize::MAX)?;
    Ok(parts.into_iter().map(|(_, part)| part).collect())
}

/// Ends the use of a content by a version.
pub(super) fn release_version(transaction: &mut IndexTransaction, stored: &StoredVersion) -> IndexResult<()> {
    stored.content.map_or(Ok(()), |id| release_one(transaction, id, stored.version.size))
}

/// Works like [`release_version`], but also keeps inline bytes for a while. A file's reader asks for its bytes later.
pub(super) fn release_file(transaction: &mut IndexTransaction, stored: &StoredVersion) -> IndexResult<()> {
    match stored.content.filter(|_| stored.version.size > 0) {
        Some(id) => release(transaction, &[id]),
        None => release_version(transaction, stored),
    }
}

/// Ends a use of `size` bytes of a content. Inline content has only one use, and is deleted at once.
pub(super) fn release_one(transaction: &mut IndexTransaction, id: u128, size: u64) -> IndexResult<()> {
    let key = records::content(id);
    let content = if size <= api::INLINE_OBJECT_BYTES { transaction.get::<Content>(&key)? } else { None };
    // The content is missing if its range was lost. Its object must still be deletable.
    match content.map(|content| content.layout) {
        Some(Layout::Inline(_)) => transaction.delete(key),
        _ => release(transaction, &[id]),
    }
}

/// Adds contents to the queue. Each of them loses one use later.
pub(super) fn release(transaction: &mut IndexTransaction, ids: &[u128]) -> IndexResult<()> {
    let now_us = transaction.now_us();
    ids.chunks(RELEASE_BATCH)
        .try_for_each(|ids| transaction.put(records::release(now_us, transaction.new_id()), &ids))
}

/// Takes one use from some of the contents that were queued before `until_us`. Returns whether there were any.
pub(crate) fn release_due(
    transaction: &mut IndexTransaction,
    until_us: u64,
    removed: &RemovedNodes,
) -> IndexResult<bool> {
    let end = records::release(until_us, 0);
    let mut queued = transaction.records::<Vec<u128>>(RELEASES, &[], RELEASE_BATCH)?;
    queued.retain(|(key, _)| key[..] < end[..]);
    let (has_work, mut is_alone) = (!queued.is_empty(), false);
    for (key, mut ids) in queued {
        while transaction.work() < RELEASE_WORK
            && !is_alone
            && let Some(&id) = ids.last()
        {
            // Each append conflicts with a change of this record. A step that changes nothing else is short enough to win.
            let content = transaction.get::<Content>(&records::content(id))?;
            is_alone = content.is_some_and(|it| it.uses > 1 && matches!(it.layout, Layout::Extents { .. }));
            if !is_alone || !transaction.kv.has_changes() {
                ids.pop();
                ids.extend(end_use(transaction, id, removed)?);
            }
        }
        if !ids.is_empty() {
            transaction.put(key, &ids)?;
            break;
        }
        transaction.delete(key)?;
    }
    Ok(has_work)
}

/// Takes one use from a content. Returns the contents that must lose a use next.
fn end_use(transaction: &mut IndexTransaction, id: u128, removed: &RemovedNodes) -> IndexResult<Vec<u128>> {
    let key = records::content(id);
    let Some(mut content) = transaction.get::<Content>(&key)? else { return Ok(Vec::new()) };
    debug_assert!(
        content.uses > 0 || matches!(content.layout, Layout::Parts | Layout::Extents { .. }),
        "only a list of parts outlasts its last use"
    );
    content.uses = content.uses.saturating_sub(1);
    match &content.layout {
        _ if content.uses > 0 => return transaction.put(key, &content).map(|()| Vec::new()),
        Layout::Inline(_) => {}
        Layout::Chunks(chunks) => {
            chunks.iter().try_for_each(|(chunk, _)| copies::remove(transaction, *chunk, removed))?
        }
        Layout::Parts | Layout::Extents { .. } => {
            let parts = transaction.records::<ObjectPart>(&records::content_parts(id), &[], RELEASE_BATCH)?;
            if !parts.is_empty() {
                parts.iter().try_for_each(|(key, _)| transaction.delete(&key[..]))?;
                transaction.put(key, &content)?;
                // `id` is queued again, so that its remaining parts and its own record are released after these parts.
                return Ok([id].into_iter().chain(parts.iter().map(|(_, part)| part.content)).collect());
            }
        }
    }
    transaction.delete(key).map(|()| Vec::new())
}
