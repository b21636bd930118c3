//! Appends to contents, shortens them and joins them. None of this writes the bytes of a chunk again.
//!
//! An append keeps the id of its content, so that readers go on. Other users of the content see only their own size.
//! If one of them appends too, it gets a new content. No content can thus contain itself.

use api::{INLINE_OBJECT_BYTES, ObjectContent, ObjectPart};
use bytes::Bytes;
use core_types::Error;

use super::{
    contents,
    transaction::{IndexResult, IndexTransaction},
};
use crate::records::{self, Content, Layout};

/// Size below which a part counts as small, in bytes.
const SMALL_PART_BYTES: u64 = 128 << 10;

/// Total size of the small parts at the end of a content from which on the next append writes them again, in bytes.
const MERGED_BYTES: u64 = 512 << 10;

/// Size up to which an inline part grows with each append, in bytes.
const GROWING_PART_BYTES: u64 = 4 << 10;

/// Maximum number of parts that a new content takes from an older one. With more, the older content becomes one part.
const COPIED_PARTS: usize = 500;

/// Number of records after which a transaction copies no further lists of parts.
const COPY_WORK: usize = 4_000;

/// Maximum size of the inline parts in all lists that a content takes, in bytes.
const COPIED_INLINE_BYTES: u64 = 1 << 20;

/// The first bytes of a content.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Prefix {
    pub(crate) content: u128,
    pub(crate) size: u64,
}

/// A content with [`Layout::Extents`] whose parts are being changed.
struct Extents {
    id: u128,
    uses: u64,
    size: u64,
    small_bytes: u64,
    /// See [`COPIED_INLINE_BYTES`].
    copied_inline_bytes: u64,
}

impl Extents {
    fn new(id: u128, uses: u64) -> Extents {
        Extents { id, uses, size: 0, small_bytes: 0, copied_inline_bytes: 0 }
    }

    /// Adds a part, which takes over one use of its content.
    fn push(
        &mut self,
        transaction: &mut IndexTransaction,
        Prefix { content, size }: Prefix,
    ) -> IndexResult<()> {
        assert!(content != self.id, "no content contains itself");
        // Concatenations of copies double a size without storing anything.
        let total = self.size.checked_add(size).filter(|total| *total < 1 << 60);
        self.size = total.ok_or_else(|| Error::invalid("a file must be smaller than 1 EiB"))?;
        self.small_bytes = if size < SMALL_PART_BYTES { self.small_bytes + size } else { 0 };
        let part =
            ObjectPart { number: 0, content, size, modified_us: 0, etag: String::new(), checksum: None };
        transaction.put(records::content_part(self.id, self.size, 0), &part)
    }

    fn push_new(&mut self, transaction: &mut IndexTransaction, layout: Layout, size: u64) -> IndexResult<()> {
        let content = contents::create(transaction, layout)?;
        self.push(transaction, Prefix { content, size })
    }

    /// Adds one part with bytes that keep their other uses.
    fn push_shared(&mut self, transaction: &mut IndexTransaction, prefix: Prefix) -> IndexResult<()> {
        let shared = match contents::open(transaction, prefix.content, prefix.size)? {
            _ if prefix.size == 0 => return Ok(()),
            ObjectContent::Inline(bytes) => ObjectContent::Inline(bytes.slice(..prefix.size as usize)),
            stored => stored,
        };
        let content = contents::share(transaction, &shared)?;
        self.push(transaction, Prefix { content, ..prefix })
    }

    /// Adds bytes that keep their other uses. Takes their parts if these are few, so that reads need few steps.
    fn push_all(&mut self, transaction: &mut IndexTransaction, prefix: Prefix) -> IndexResult<()> {
        let limit = if transaction.work() < COPY_WORK { COPIED_PARTS } else { 0 };
        let (mut parts, mut rest) = (Vec::new(), prefix.size);
        for (_, part) in
            transaction.records::<ObjectPart>(&records::content_parts(prefix.content), &[], limit)?
        {
            parts.push(Prefix { content: part.content, size: part.size.min(rest) });
            rest -= part.size.min(rest);
        }
        let inline_bytes: u64 =
            parts.iter().map(|part| part.size).filter(|size| *size <= INLINE_OBJECT_BYTES).sum();
        self.copied_inline_bytes += inline_bytes;
        if rest > 0 || self.copied_inline_bytes > COPIED_INLINE_BYTES {
            parts = vec![prefix];
        }
        parts
            .into_iter()
            .filter(|part| part.size > 0)
            .try_for_each(|part| self.push_shared(transaction, part))
    }

    /// Removes the parts after the first `size` bytes. A part must end there.
    fn cut(&mut self, transaction: &mut IndexTransaction, size: u64) -> IndexResult<()> {
        let (prefix, from) = (records::content_parts(self.id), records::content_part(self.id, size + 1, 0));
        for (key, part) in transaction.records::<ObjectPart>(&prefix, &from, usize::MAX)? {
            contents::release_one(transaction, part.content, part.size)?;
            transaction.delete(key)?;
        }
        self.small_bytes = self.small_bytes.saturating_sub(self.size - size);
        self.size = size;
        Ok(())
    }

    /// Adds new bytes. A few bytes join the last part if that is inline and short.
    fn append(&mut self, transaction: &mut IndexTransaction, added: Layout, size: u64) -> IndexResult<()> {
        let key = records::content_part(self.id, self.size, 0);
        if let Layout::Inline(new) = &added
            && let Some(last) = transaction.get::<ObjectPart>(&key)?
            && last.size + size <= GROWING_PART_BYTES
            && let Layout::Inline(old) = contents::layout_of(transaction, last.content)?
        {
            transaction.put(records::content(last.content), &joined(&old, new))?;
            transaction.delete(key)?;
            (self.size, self.small_bytes) =
                (self.size - last.size, self.small_bytes.saturating_sub(last.size));
            return self.push(transaction, Prefix { content: last.content, size: last.size + size });
        }
        self.push_new(transaction, added, size)
    }

    fn store(self, transaction: &mut IndexTransaction) -> IndexResult<Prefix> {
        let Extents { id, uses, size, small_bytes, .. } = self;
        debug_assert!(uses > 0, "a released content never grows");
        debug_assert!(small_bytes <= size, "the small parts are within their content");
        transaction
            .put(records::content(id), &Content { uses, layout: Layout::Extents { size, small_bytes } })?;
        Ok(Prefix { content: id, size })
    }
}

fn joined(old: &[u8], new: &[u8]) -> Content {
    Content { uses: 1, layout: Layout::Inline(Bytes::from([old, new].concat())) }
}

/// Returns the offset from which on the next append should write: the end, or the first of many small parts.
pub(crate) fn append_offset(transaction: &IndexTransaction, file: Prefix) -> IndexResult<u64> {
    Ok(match contents::layout_of(transaction, file.content)? {
        // A concatenation may have left more small parts than one transaction can remove.
        Layout::Extents { size, small_bytes }
            if size == file.size && (MERGED_BYTES..2 * MERGED_BYTES).contains(&small_bytes) =>
        {
            size - small_bytes
        }
        _ => file.size,
    })
}

/// Replaces the bytes of `file` after `offset` by `size` new ones, which begin with the replaced ones. `offset` comes
/// from [`append_offset`]. The result takes over the file's use of its content.
pub(crate) fn append(
    transaction: &mut IndexTransaction,
    file: Prefix,
    offset: u64,
    (added, size): (Layout, u64),
) -> IndexResult<Prefix> {
    let key = records::content(file.content);
    let Content { uses, layout } =
        transaction.get(&key)?.ok_or_else(|| Error::corrupt("a file has no content"))?;
    let mut extents = Extents::new(file.content, uses);
    match (&layout, &added) {
        (Layout::Inline(old), _) if old.is_empty() => {
            transaction.put(key, &Content { uses, layout: added })?;
            return Ok(Prefix { size, ..file });
        }
        (Layout::Inline(old), Layout::Inline(new)) if file.size + size <= INLINE_OBJECT_BYTES => {
            transaction.put(key, &joined(old, new))?;
            return Ok(Prefix { size: file.size + size, ..file });
        }
        (Layout::Inline(_) | Layout::Chunks(_), _) => extents.push_new(transaction, layout, file.size)?,
        (&Layout::Extents { size, small_bytes }, _)
            if size == file.size && [0, small_bytes].contains(&(size - offset)) =>
        {
            (extents.size, extents.small_bytes) = (size, small_bytes);
            if offset < size {
                extents.cut(transaction, offset)?;
            }
        }
        _ => {
            extents = Extents::new(transaction.new_content_id(), 1);
            extents.push_all(transaction, Prefix { size: offset, ..file })?;
            contents::release(transaction, &[file.content])?;
        }
    }
    extents.append(transaction, added, size)?;
    extents.store(transaction)
}

/// Returns a new content with these bytes, in their order. They keep their other uses.
pub(crate) fn concat(transaction: &mut IndexTransaction, prefixes: &[Prefix]) -> IndexResult<Prefix> {
    if prefixes.iter().all(|prefix| prefix.size == 0) {
        return Ok(Prefix { content: contents::create(transaction, Layout::Inline(Bytes::new()))?, size: 0 });
    }
    let mut extents = Extents::new(transaction.new_content_id(), 1);
    prefixes.iter().try_for_each(|prefix| extents.push_all(transaction, *prefix))?;
    extents.store(transaction)
}

/// Works like [`concat()`], for contents that a client has found.
pub(crate) fn compose(
    transaction: &mut IndexTransaction,
    found: &[(ObjectContent, u64)],
) -> IndexResult<Prefix> {
    if found.iter().all(|(_, size)| *size == 0) {
        return concat(transaction, &[]);
    }
    let mut extents = Extents::new(transaction.new_content_id(), 1);
    for (content, size) in found.iter().filter(|(_, size)| *size > 0) {
        match content {
            ObjectContent::Inline(bytes) => {
                extents.append(transaction, Layout::Inline(bytes.clone()), *size)?
            }
            ObjectContent::Stored(content) => {
                extents.push_all(transaction, Prefix { content: *content, size: *size })?
            }
        }
    }
    extents.store(transaction)
}
