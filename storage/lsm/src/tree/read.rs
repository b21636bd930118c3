//! Reads of one tree. A [`ReadView`] shows the tree at one sequence number, and a [`Scan`] visits its keys in order.
//!
//! A read collects the values of a key from memtables and SSTs, and merges them. The merge operator decides which value
//! wins, not the age of the files. Memtables and SSTs of a view exist at least as long as the view.

use std::sync::{Arc, atomic::Ordering::SeqCst};

use bytes::Bytes;
use core_types::{DecodeError, MIN_TIMESTAMP, ReadTier, bloom_filter};

use super::{
    TreeError, TreeId,
    cursor::AccessMode,
    format::FOLDER,
    iterator::{
        InternalIterator, MemtableIterator, MergingIterator, RunIterator, apply_deletion, merge_versions,
    },
    memtable::VersionList,
    row_cache::RowCacheKey,
    snapshots::SnapshotPin,
    sst_reader::{RangeTombstoneCursor, SstReader, damage, overlapping},
    state::SuperVersion,
};

/// One tree as it was at one sequence number.
#[derive(Clone, Debug)]
pub(crate) struct ReadView {
    pub(crate) tree: TreeId,
    pub(crate) super_version: Arc<SuperVersion>,
    pub(crate) sequence: u64,
    /// Prevents the versions that this view sees from being merged with later versions.
    pub(crate) _pin: SnapshotPin,
}

impl ReadView {
    pub(crate) fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, TreeError> {
        let SuperVersion { files, row_cache_valid_from: last_range_delete, .. } = self.super_version.as_ref();
        let last_range_delete = || last_range_delete.load(SeqCst);
        let cache_key = RowCacheKey { tree: self.tree, key, hash: bloom_filter::hash(key) };
        let known = files.rows.was_read_before(cache_key.hash);
        if known
            && let Some(value) = files.rows.get(&files.cache, &cache_key, self.sequence, last_range_delete())
        {
            return Ok(Some(value));
        }
        let (found, deleted_at) = self.find(key, cache_key.hash, tier)?;
        match &found {
            Some(value) if known => {
                files.rows.put(
                    &files.cache,
                    &cache_key,
                    (self.sequence, deleted_at),
                    last_range_delete,
                    value,
                );
            }
            Some(_) => files.rows.remember(cache_key.hash),
            None => {}
        }
        Ok(found)
    }

    /// Returns the merged value of a key, and the latest timestamp of a range deletion that covers the key.
    pub(super) fn find(
        &self,
        key: &[u8],
        hash: u64,
        tier: ReadTier,
    ) -> Result<(Option<Bytes>, i64), TreeError> {
        let newest_replaces_all = self.super_version.merge_operator.newest_replaces_all();
        let mut version_list = VersionList::new();
        let mut deleted_at = MIN_TIMESTAMP;
        for memtable in self.super_version.memtables.iter().rev() {
            if newest_replaces_all && !version_list.is_empty() {
                break;
            }
            memtable.collect(key, self.sequence, &mut version_list);
            deleted_at = deleted_at.max(memtable.deleted_at(key, self.sequence));
        }
        for run in self.super_version.runs.iter() {
            if newest_replaces_all && !version_list.is_empty() {
                break;
            }
            // The SSTs of a run are sorted by key and do not overlap. Only the first SST that ends after the key can
            // contain the key.
            let nth = run.files.partition_point(|file| file.meta.to.as_deref().is_some_and(|to| to <= key));
            if let Some(file) = run.files.get(nth).filter(|file| file.meta.holds(key)) {
                file.collect((key, hash), self.sequence, &mut version_list, tier)?;
                deleted_at = deleted_at.max(file.deleted_at(key, self.sequence, tier)?);
            }
        }
        if version_list.len() > 1 {
            version_list.sort_unstable_by_key(|version| version.0);
        }
        Ok((self.resolve(&mut version_list, deleted_at)?, deleted_at))
    }

    /// Merges the values of a key that this view sees, and applies the range deletion at `deleted_at`. `version_list`
    /// must be ordered from oldest to newest.
    fn resolve(&self, version_list: &mut VersionList, deleted_at: i64) -> Result<Option<Bytes>, TreeError> {
        // Most keys of a scan have one version, and no deletion.
        if matches!(version_list[..], [(sequence, _)] if sequence <= self.sequence)
            && deleted_at == MIN_TIMESTAMP
        {
            return Ok(version_list.pop().map(|version| version.1));
        }
        let seen =
            version_list.drain(..).filter(|version| version.0 <= self.sequence).map(|version| version.1);
        let rule = self.super_version.merge_operator.as_ref();
        let value = merge_versions(rule, seen).and_then(|value| match value {
            Some(value) => apply_deletion(rule, value, deleted_at),
            None => Ok(None),
        });
        value.map_err(|error| self.malformed(error))
    }

    fn malformed(&self, error: DecodeError) -> TreeError {
        damage(FOLDER, 0, self.tree, &format!("the tree's merge operator cannot decode a value: {error}"))
    }

    pub(crate) fn scan(
        self,
        from: Bytes,
        to: Option<Bytes>,
        backward: bool,
        tier: ReadTier,
    ) -> Result<Scan, TreeError> {
        self.scan_with_access(from, to, backward, AccessMode::Cached(tier))
    }

    /// Works like [`ReadView::scan`], but the caller decides whether the scan uses the block cache.
    pub(crate) fn scan_with_access(
        self,
        from: Bytes,
        to: Option<Bytes>,
        backward: bool,
        access: AccessMode,
    ) -> Result<Scan, TreeError> {
        let tier = access.read_tier();
        let mut scan = Scan {
            sources: MergingIterator::new(Vec::new(), backward),
            run_tombstones: Vec::new(),
            tier,
            view: self,
            bounds: (from.clone(), to.clone()),
            is_backward: backward,
            #[cfg(test)]
            files_read: 0,
            failed: false,
        };
        if to.as_ref().is_some_and(|to| *to <= from) {
            return Ok(scan);
        }
        let mut sources: Vec<Box<dyn InternalIterator>> =
            Vec::with_capacity(scan.view.super_version.memtables.len() + scan.view.super_version.runs.len());
        for memtable in &scan.view.super_version.memtables {
            sources.push(Box::new(MemtableIterator::new(
                memtable.clone(),
                from.clone(),
                to.clone(),
                backward,
            )));
        }
        let prefix = scan.view.shared_prefix(&from, to.as_deref()).map(bloom_filter::hash);
        for run in scan.view.super_version.runs.iter() {
            let reached = overlapping(&run.files, &from, to.as_deref());
            let deletions: Vec<_> =
                reached.iter().filter(|file| file.meta.has_range_tombstones).cloned().collect();
            if !deletions.is_empty() {
                scan.run_tombstones.push(RunTombstones { files: deletions, at: None });
            }
            let mut files = Vec::with_capacity(reached.len());
            for file in reached {
                let skipped = match prefix {
                    Some(prefix) => !file.may_hold_prefix(prefix, tier)?,
                    None => false,
                };
                if !skipped {
                    files.push(file.clone());
                }
            }
            #[cfg(test)]
            {
                scan.files_read += files.len();
            }
            if !files.is_empty() {
                let bounds = (from.clone(), to.clone());
                sources.push(Box::new(RunIterator::new(files, bounds, backward, access)?));
            }
        }
        scan.sources = MergingIterator::new(sources, backward);
        Ok(scan)
    }

    /// Returns the filter prefix that all keys with `from <= key < to` share, if there is one.
    fn shared_prefix<'k>(&self, from: &'k [u8], to: Option<&[u8]>) -> Option<&'k [u8]> {
        let prefix = self.super_version.merge_operator.filter_prefix(from)?;
        let end = core_types::key_encoding::prefix_end(prefix);
        end.is_none_or(|end| to.is_some_and(|to| *to <= *end)).then_some(prefix)
    }
}

/// A key that a [`Scan`] found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ScanEntry {
    /// The key.
    pub key: Bytes,
    /// Value of the key. `None` if the scan sees no value: each value is covered by a range tombstone, or was written
    /// after the time that the scan shows. Reading such a key takes time too, so callers that limit a scan must count
    /// it.
    pub value: Option<Bytes>,
}

/// Range tombstones in the SSTs of a sorted run.
struct RunTombstones {
    /// SSTs with range tombstones, in ascending order.
    files: Vec<Arc<SstReader>>,
    /// Index and cursor of the SST that was used last.
    at: Option<(usize, RangeTombstoneCursor)>,
}

impl RunTombstones {
    fn at(&mut self, key: &[u8], sequence: u64, tier: ReadTier) -> Result<i64, TreeError> {
        let nth = self.files.partition_point(|file| file.meta.to.as_deref().is_some_and(|to| to <= key));
        let Some(file) = self.files.get(nth).filter(|file| file.meta.holds(key)) else {
            return Ok(MIN_TIMESTAMP);
        };
        if self.at.as_ref().is_none_or(|(at, _)| *at != nth) {
            self.at = Some((nth, RangeTombstoneCursor::new(file, tier)?));
        }
        let (_, cursor) = self.at.as_mut().expect("the cursor was just created");
        cursor.at(key, sequence)
    }
}

/// Iterator over the keys of a tree in order, each with its value. The scan shows the tree at one point in time, and
/// ends after the first error.
pub struct Scan {
    pub(super) view: ReadView,
    bounds: (Bytes, Option<Bytes>),
    pub(super) is_backward: bool,
    sources: MergingIterator,
    run_tombstones: Vec<RunTombstones>,
    tier: ReadTier,
    /// Number of SSTs that the scan reads. Key ranges and filters have excluded the others.
    #[cfg(test)]
    pub(crate) files_read: usize,
    pub(super) failed: bool,
}

impl Scan {
    /// Returns the next stored key, even if the scan sees no value for it (see [`ScanEntry::value`]). Returns `None`
    /// after the last key, and after an error.
    ///
    /// # Errors
    /// [`TreeError::WouldBlock`] if the scan must not wait for the disk, but needs data from the disk. Other errors
    /// mean that an SST cannot be read.
    pub fn advance(&mut self) -> Result<Option<ScanEntry>, TreeError> {
        if self.failed {
            return Ok(None);
        }
        let step = self.step();
        self.failed = step.is_err();
        step
    }

    /// Skips ahead to `bound`, which becomes the lower bound of a forward scan, or the upper bound of a backward scan.
    pub(super) fn continue_from(&mut self, bound: Bytes) -> Result<(), TreeError> {
        let (from, to) = self.bounds.clone();
        let (from, to) = if self.is_backward { (from, Some(bound)) } else { (bound, to) };
        let rest = self.view.clone().scan(from, to, self.is_backward, self.tier)?;
        // The first pin stays. The writer reads the slots one by one, and could miss a pin that changes its slot.
        self.view = std::mem::replace(self, rest).view;
        Ok(())
    }

    fn step(&mut self) -> Result<Option<ScanEntry>, TreeError> {
        if !self.sources.next()? {
            return Ok(None);
        }
        let (key, versions) = self.sources.at();
        let sequence = self.view.sequence;
        let mut deleted_at = MIN_TIMESTAMP;
        for deletions in &mut self.run_tombstones {
            deleted_at = deleted_at.max(deletions.at(key, sequence, self.tier)?);
        }
        for memtable in &self.view.super_version.memtables {
            deleted_at = deleted_at.max(memtable.deleted_at(key, sequence));
        }
        let value = self.view.resolve(versions, deleted_at)?;
        let key = Bytes::copy_from_slice(key);
        Ok(Some(ScanEntry { key, value }))
    }
}

impl Iterator for Scan {
    type Item = Result<(Bytes, Bytes), TreeError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.advance() {
                Ok(Some(ScanEntry { key, value: Some(value) })) => return Some(Ok((key, value))),
                Ok(Some(_)) => {}
                Ok(None) => return None,
                Err(error) => return Some(Err(error)),
            }
        }
    }
}
