//! Iterators over the keys of memtables and SSTs. [`InternalIterator`] visits the keys of one source, and
//! [`MergingIterator`] combines several sources. [`merge_versions`] merges the values of a key into one. Reads, flushes
//! and compactions all use them.

use std::{borrow::Cow, cmp::Ordering, collections::VecDeque, ops::Bound, sync::Arc};

use bytes::Bytes;
use core_types::{DecodeError, MIN_TIMESTAMP};

use super::{
    TreeError,
    cursor::{AccessMode, SstCursor},
    key_removal::KeyRemoval,
    memtable::{Memtable, VersionList},
    merge_operator::MergeOperator,
    sst_reader::{SstMeta, SstReader},
};

/// Visits the keys of one source in one direction.
pub(crate) trait InternalIterator: Send {
    /// Returns the current key, or `None` after the last key.
    fn key(&self) -> Option<&[u8]>;

    /// Adds all values of the current `key` to `into`, in any order, and moves to the next key.
    fn take(&mut self, key: &[u8], into: &mut VersionList) -> Result<(), TreeError>;
}

/// Number of keys copied from a memtable at a time. A higher number would lock the memtable for longer.
const CHUNK: usize = 32;

/// Visits the keys of a memtable with `from <= key < to`.
#[derive(Debug)]
pub(crate) struct MemtableIterator {
    memtable: Arc<Memtable>,
    from: Bound<Bytes>,
    to: Bound<Bytes>,
    backward: bool,
    chunk: VecDeque<(Bytes, VersionList)>,
    /// True if the memtable has no more keys after those in `chunk`.
    ended: bool,
}

impl MemtableIterator {
    pub(crate) fn new(
        memtable: Arc<Memtable>,
        from: Bytes,
        to: Option<Bytes>,
        backward: bool,
    ) -> MemtableIterator {
        let to = to.map_or(Bound::Unbounded, Bound::Excluded);
        let mut source = MemtableIterator {
            memtable,
            from: Bound::Included(from),
            to,
            backward,
            chunk: VecDeque::new(),
            ended: false,
        };
        source.fill();
        source
    }

    fn fill(&mut self) {
        if self.ended || is_empty(&self.from, &self.to) {
            return;
        }
        let bounds = (self.from.as_ref().map(AsRef::as_ref), self.to.as_ref().map(AsRef::as_ref));
        self.chunk = self.memtable.chunk(bounds, self.backward, CHUNK).into();
        self.ended = self.chunk.len() < CHUNK;
        if let Some((last, _)) = self.chunk.back() {
            let beyond_last = Bound::Excluded(last.clone());
            if self.backward { self.to = beyond_last } else { self.from = beyond_last }
        }
    }
}

fn is_empty(from: &Bound<Bytes>, to: &Bound<Bytes>) -> bool {
    match (from, to) {
        (Bound::Included(from) | Bound::Excluded(from), Bound::Excluded(to)) => from >= to,
        _ => false,
    }
}

impl InternalIterator for MemtableIterator {
    fn key(&self) -> Option<&[u8]> {
        self.chunk.front().map(|(key, _)| key.as_ref())
    }

    fn take(&mut self, _: &[u8], into: &mut VersionList) -> Result<(), TreeError> {
        if let Some((_, versions)) = self.chunk.pop_front() {
            into.extend(versions);
        }
        if self.chunk.is_empty() {
            self.fill();
        }
        Ok(())
    }
}

/// Visits the keys of a sorted run with `from <= key < to`.
#[derive(Debug)]
pub(crate) struct RunIterator {
    /// SSTs that are not read yet, the next one last.
    files: Vec<Arc<SstReader>>,
    from: Bytes,
    to: Option<Bytes>,
    backward: bool,
    access: AccessMode,
    cursor: Option<SstCursor>,
    /// The keys of these removals are skipped without reading them.
    removals: Vec<Arc<KeyRemoval>>,
    /// True if there are no more keys within the bounds.
    ended: bool,
}

impl RunIterator {
    /// Creates an iterator. `files` must ascend and not overlap.
    pub(crate) fn new(
        mut files: Vec<Arc<SstReader>>,
        (from, to): (Bytes, Option<Bytes>),
        backward: bool,
        access: AccessMode,
    ) -> Result<RunIterator, TreeError> {
        if !backward {
            files.reverse();
        }
        let cursor = None;
        let ended = false;
        let mut source =
            RunIterator { files, from, to, backward, access, cursor, removals: Vec::new(), ended };
        source.settle()?;
        Ok(source)
    }

    /// Creates an iterator over all keys of `files` that `removals` do not cover.
    pub(crate) fn for_compaction(
        mut files: Vec<Arc<SstReader>>,
        removals: Vec<Arc<KeyRemoval>>,
    ) -> Result<RunIterator, TreeError> {
        files.reverse();
        let empty = RunIterator::new(Vec::new(), (Bytes::new(), None), false, AccessMode::ReadAhead)?;
        let mut source = RunIterator { files, removals, ..empty };
        source.settle()?;
        Ok(source)
    }

    /// If `key` of an SST is removed, returns the key at which reading goes on, or `Some(None)` at the end of the SST.
    fn after_removed(&self, sst: &SstMeta, key: &[u8]) -> Option<Option<Bytes>> {
        let mut after: Option<&Bytes> = None;
        let skipped = |key: &[u8]| self.removals.iter().find_map(|removal| removal.skipped_range(sst, key));
        while let Some((_, to)) = skipped(after.map_or(key, |after| after)) {
            let Some(to) = to.as_ref().filter(|to| sst.holds(to)) else { return Some(None) };
            after = Some(to);
        }
        after.map(|after| Some(after.clone()))
    }

    /// If the current SST has no more entries, moves to the next SST that has one. Then checks whether the current
    /// entry is within the bounds.
    fn settle(&mut self) -> Result<(), TreeError> {
        loop {
            if let Some(cursor) = &self.cursor
                && let Some(key) = cursor.key()
            {
                if !self.removals.is_empty()
                    && let Some(after) = self.after_removed(cursor.sst(), key)
                {
                    match (&mut self.cursor, after) {
                        (Some(cursor), Some(after)) => cursor.seek(&after, u64::MAX)?,
                        _ => self.cursor = None,
                    }
                    continue;
                }
                self.ended = if self.backward {
                    key < self.from.as_ref()
                } else {
                    self.to.as_deref().is_some_and(|to| to <= key)
                };
                return Ok(());
            }
            let Some(file) = self.files.pop() else {
                self.ended = true;
                return Ok(());
            };
            let after_removed = self.after_removed(&file.meta, &file.meta.from);
            if after_removed == Some(None) {
                continue;
            }
            let mut cursor = file.entries(self.access)?;
            if self.backward {
                cursor.seek_below(self.to.as_deref())?;
            } else {
                cursor.seek(after_removed.flatten().as_ref().unwrap_or(&self.from), u64::MAX)?;
            }
            self.cursor = Some(cursor);
        }
    }
}

impl InternalIterator for RunIterator {
    fn key(&self) -> Option<&[u8]> {
        if self.ended { None } else { self.cursor.as_ref()?.key() }
    }

    fn take(&mut self, key: &[u8], into: &mut VersionList) -> Result<(), TreeError> {
        let Some(cursor) = &mut self.cursor else { return Ok(()) };
        into.extend(cursor.value());
        loop {
            if self.backward {
                cursor.prev()?
            } else {
                cursor.next()?
            }
            if cursor.key() != Some(key) {
                return self.settle();
            }
            into.extend(cursor.value());
        }
    }
}

/// Combines several iterators into one, which returns each key with all its values.
#[derive(Default)]
pub(crate) struct MergingIterator {
    sources: Vec<Box<dyn InternalIterator>>,
    /// Indexes of the iterators that have keys left, sorted by their current key, the next one last.
    order: Vec<usize>,
    backward: bool,
    key: Vec<u8>,
    version_list: VersionList,
}

impl MergingIterator {
    /// Creates an iterator that is before the first key.
    pub(crate) fn new(sources: Vec<Box<dyn InternalIterator>>, backward: bool) -> MergingIterator {
        let order = Vec::with_capacity(sources.len());
        let count = sources.len();
        let mut merged =
            MergingIterator { sources, order, backward, key: Vec::new(), version_list: VersionList::new() };
        for nth in 0..count {
            merged.insert_in_order(nth);
        }
        merged
    }

    /// Inserts an iterator into `order`. The search starts at the end, because the iterator that returned the last key
    /// usually has the next key too. In this case, one comparison is enough.
    fn insert_in_order(&mut self, nth: usize) {
        let Some(key) = self.sources[nth].key() else { return };
        let not_before = |other: &usize| {
            let order = self.sources[*other].key().map(|other| key.cmp(other));
            order != Some(if self.backward { Ordering::Less } else { Ordering::Greater })
        };
        let at = self.order.iter().rposition(not_before);
        self.order.insert(at.map_or(0, |at| at + 1), nth);
    }

    /// Moves to the next key. Returns false after the last key.
    pub(crate) fn next(&mut self) -> Result<bool, TreeError> {
        self.version_list.clear();
        let Some(&first) = self.order.last() else { return Ok(false) };
        self.key.clear();
        self.key.extend_from_slice(self.sources[first].key().unwrap_or_default());
        while let Some(nth) = self
            .order
            .pop_if(|nth| self.version_list.is_empty() || self.sources[*nth].key() == Some(&self.key))
        {
            self.sources[nth].take(&self.key, &mut self.version_list)?;
            self.insert_in_order(nth);
            // An iterator that has moved on and is still the first one shows that no other has the key.
            if self.order.last() == Some(&nth) {
                break;
            }
        }
        if self.version_list.len() > 1 {
            self.version_list.sort_unstable_by_key(|version| version.0);
        }
        Ok(true)
    }

    /// Returns the current key and its values, oldest first. The caller may change the values.
    pub(crate) fn at(&mut self) -> (&[u8], &mut VersionList) {
        (&self.key, &mut self.version_list)
    }
}

/// Merges the values of a key into one. `values` must be ordered from oldest to newest. Merging starts with the newest
/// value. So a large old value is merged last, and copied only once.
pub(crate) fn merge_versions(
    rule: &dyn MergeOperator,
    mut values: impl DoubleEndedIterator<Item = Bytes>,
) -> Result<Option<Bytes>, DecodeError> {
    let Some(mut merged) = values.next_back() else { return Ok(None) };
    while let Some(older) = values.next_back()
        && !rule.newest_replaces_all()
    {
        merged = rule.merge(&older, &merged)?.into();
    }
    Ok(Some(merged))
}

/// Applies a range deletion to a value. Returns the part that the deletion does not cover, or `None` if nothing is
/// left.
pub(crate) fn apply_deletion(
    rule: &dyn MergeOperator,
    value: Bytes,
    deleted_at: i64,
) -> Result<Option<Bytes>, DecodeError> {
    if deleted_at == MIN_TIMESTAMP {
        return Ok(Some(value));
    }
    let left = rule.apply_deletion(&value, deleted_at)?;
    Ok(left.map(|left| match left {
        Cow::Borrowed(same) => value.slice_ref(same),
        Cow::Owned(part) => part.into(),
    }))
}
