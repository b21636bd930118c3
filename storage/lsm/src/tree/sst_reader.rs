//! [`SstReader`] reads an SST. Each block is verified when it is read from the disk, and then cached. If a block is
//! corrupt, only reads that need this block fail, with an error that names its location.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use core_types::{DecodeError, MIN_TIMESTAMP, bloom_filter};
use runtime::{DiskError, sync::Mutex};

use super::{
    Corruption, ReadTier, TreeError, TreeId,
    block::Block,
    block_codec::decode_block,
    cursor::{AccessMode, SstCursor},
    file_cache::{FileCache, OpenFile},
    format::{BlockHandle, FOOTER, FilterHandle, Footer, FooterError, TRAILER, file_name},
    key_removal::{KeyRange, overlap},
    memtable::VersionList,
    merge_operator::Lifetime,
    range_tombstones::{RangeTombstones, TombstoneVersion, decode_versions, seen},
};

/// Metadata of an SST, which the manifest stores.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SstMeta {
    pub(crate) id: u64,
    pub(crate) tree: TreeId,
    pub(crate) bytes: u64,
    pub(crate) entries: u64,
    /// Lowest timestamp of a value.
    pub(crate) min_timestamp: i64,
    /// Lowest key that the SST covers, including its range tombstones.
    pub(crate) from: Bytes,
    /// Upper bound of the keys that the SST covers, exclusive; `None` if a range tombstone has no end.
    pub(crate) to: Option<Bytes>,
    pub(crate) has_range_tombstones: bool,
    pub(crate) droppable: DroppableStats,
}

/// Statistics that tell how much of an SST can be purged, now or later.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DroppableStats {
    /// Highest timestamp of a value.
    pub(crate) max_timestamp: i64,
    /// Number of tombstones.
    pub(crate) tombstones: u64,
    /// Time when the last tombstone died, in seconds since 1970.
    pub(crate) last_deletion: u32,
    /// Time when the last value dies, in seconds since 1970; `u32::MAX` if a value never expires.
    pub(crate) expires_at: u32,
}

impl DroppableStats {
    /// Statistics of an SST without values.
    pub(crate) const NONE: DroppableStats =
        DroppableStats { max_timestamp: i64::MIN, tombstones: 0, last_deletion: 0, expires_at: 0 };

    /// Adds one more value with this lifetime.
    pub(crate) fn add(&mut self, lifetime: Lifetime) {
        self.max_timestamp = self.max_timestamp.max(lifetime.max_timestamp);
        let expires_at = lifetime.expires_at.unwrap_or(u32::MAX);
        if lifetime.is_tombstone {
            self.tombstones += 1;
            self.last_deletion = self.last_deletion.max(expires_at);
        }
        self.expires_at = self.expires_at.max(expires_at);
    }
}

impl SstMeta {
    pub(crate) fn holds(&self, key: &[u8]) -> bool {
        self.from.as_ref() <= key && self.to.as_deref().is_none_or(|to| key < to)
    }

    /// Returns true if the SST may contain values or range tombstones for keys with `from <= key < to`.
    pub(crate) fn overlaps(&self, from: &[u8], to: Option<&[u8]>) -> bool {
        overlap((&self.from, self.to.as_deref()), (from, to))
    }
}

/// Reads one SST.
#[derive(Debug)]
pub(crate) struct SstReader {
    pub(crate) meta: SstMeta,
    footer: OnceLock<Footer>,
    open: OpenFile,
    files: Arc<FileCache>,
    /// Keys that the last check of the whole file could not read.
    pub(crate) lost_keys: Mutex<Option<KeyRange>>,
}

/// Creates the error for corrupt data in a file.
pub(crate) fn damage(file: &str, offset: u64, tree: TreeId, why: &str) -> TreeError {
    TreeError::Corrupt(Corruption { file: file.to_owned(), offset, tree: Some(tree), why: why.to_owned() })
}

impl SstReader {
    /// Creates the reader of an SST without opening the file, so a missing file is reported by the first read.
    pub(crate) fn new(meta: SstMeta, files: &Arc<FileCache>) -> SstReader {
        SstReader {
            meta,
            footer: OnceLock::new(),
            open: OpenFile::default(),
            files: files.clone(),
            lost_keys: Mutex::default(),
        }
    }

    /// Opens the SST and reads its footer, so that the first reader need not wait for the disk. Errors are reported by
    /// later reads.
    pub(crate) fn preload_footer(&self) {
        let _ = self.footer(ReadTier::Disk);
    }

    fn report_damage(&self) {
        if let Some(observer) = self.files.damage_observer.get() {
            observer.0(self.meta.id);
        }
    }

    /// Reports damage of this SST, and returns the error for it.
    pub(crate) fn damage(&self, offset: u64, why: &str) -> TreeError {
        self.report_damage();
        damage(&file_name(self.meta.id), offset, self.meta.tree, why)
    }

    pub(crate) fn malformed(&self, handle: BlockHandle, error: DecodeError) -> TreeError {
        self.damage(handle.offset, &error.to_string())
    }

    /// Reads the bytes at `handle` without verifying them.
    pub(crate) fn read(&self, handle: BlockHandle, tier: ReadTier) -> Result<Bytes, TreeError> {
        let end = handle.offset.checked_add(u64::from(handle.len));
        if end.is_none_or(|end| end > self.meta.bytes) {
            return Err(self.damage(handle.offset, "a block lies beyond the end of the file"));
        }
        let file = self.file(tier)?;
        let mut bytes = vec![0; handle.len as usize];
        match tier {
            ReadTier::Disk => {
                file.read_at(&mut bytes, handle.offset).inspect_err(|_| self.report_damage())?
            }
            ReadTier::Memory if file.read_nowait(&mut bytes, handle.offset)? => {}
            ReadTier::Memory => return Err(TreeError::WouldBlock),
        }
        Ok(bytes.into())
    }

    fn file(&self, tier: ReadTier) -> Result<Arc<runtime::File>, TreeError> {
        self.files.file(self.meta.id, &self.open, tier).map_err(|error| match error {
            TreeError::Disk(DiskError::NotFound { .. }) => self.damage(0, "the file is missing"),
            TreeError::Corrupt(corruption) => self.damage(corruption.offset, &corruption.why),
            error => error,
        })
    }

    fn footer(&self, tier: ReadTier) -> Result<&Footer, TreeError> {
        if let Some(footer) = self.footer.get() {
            return Ok(footer);
        }
        let footer = self.read_footer(tier)?;
        Ok(self.footer.get_or_init(|| footer))
    }

    pub(crate) fn read_footer(&self, tier: ReadTier) -> Result<Footer, TreeError> {
        let len = self.file(tier)?.len()?;
        if len != self.meta.bytes || len < FOOTER as u64 {
            return Err(self.damage(len, &format!("the file has {len} bytes instead of {}", self.meta.bytes)));
        }
        let at = len - FOOTER as u64;
        let bytes = self.read(BlockHandle { offset: at, len: FOOTER as u32 }, tier)?;
        let bytes = bytes.first_chunk().expect("the whole footer was read");
        let footer = Footer::decode(bytes).map_err(|error| match error {
            FooterError::Version(version) => TreeError::Version { file: file_name(self.meta.id), version },
            FooterError::Corrupt => self.damage(at, "the footer fails its checksum"),
        })?;
        if (footer.file_id, footer.tree) != (self.meta.id, self.meta.tree) {
            return Err(self.damage(at, "the footer belongs to another file"));
        }
        Ok(footer)
    }

    /// Returns the payload of the block at `handle` from the block cache. If the block is not cached, reads it from the
    /// disk and offers it to the cache.
    fn part(&self, handle: BlockHandle, tier: ReadTier) -> Result<Bytes, TreeError> {
        if let Some(payload) = self.files.cache.get(self.meta.id, handle.offset) {
            return Ok(payload);
        }
        let payload = self.read_part(handle, tier)?;
        self.files.cache.put(self.meta.id, handle.offset, &payload);
        Ok(payload)
    }

    /// Reads and verifies a block without using the block cache.
    pub(crate) fn read_part(&self, handle: BlockHandle, tier: ReadTier) -> Result<Bytes, TreeError> {
        let stored = self.read(handle, tier)?;
        decode_block(&stored, self.meta.id, handle.offset).map_err(|why| self.damage(handle.offset, why))
    }

    /// Returns the block at `handle`.
    pub(crate) fn block(&self, handle: BlockHandle, tier: ReadTier) -> Result<Block, TreeError> {
        Block::parse(self.part(handle, tier)?).map_err(|error| self.malformed(handle, error))
    }

    /// Returns the block at `handle` without using the block cache.
    pub(crate) fn read_block(&self, handle: BlockHandle) -> Result<Block, TreeError> {
        let payload = self.read_part(handle, ReadTier::Disk)?;
        Block::parse(payload).map_err(|error| self.malformed(handle, error))
    }

    /// Returns false if no key with this hash was added to the filter.
    fn may_hold(&self, handle: FilterHandle, hash: u64, tier: ReadTier) -> Result<bool, TreeError> {
        if handle.pages == 0 {
            return Ok(true);
        }
        let page = handle.page(bloom_filter::page_of(hash, handle.pages));
        let bits = self.part(page, tier)?;
        bloom_filter::may_hold(&bits, hash).map_err(|error| self.malformed(page, error))
    }

    /// Returns false if no key of the SST has the prefix with this hash.
    pub(crate) fn may_hold_prefix(&self, hash: u64, tier: ReadTier) -> Result<bool, TreeError> {
        self.may_hold(self.footer(tier)?.prefix_filter, hash, tier)
    }

    /// Estimates how many different filter prefixes the keys of the SST have: see [`bloom_filter::key_count`].
    pub(crate) fn prefix_count(&self, tier: ReadTier) -> Result<u64, TreeError> {
        let filter = self.footer(tier)?.prefix_filter;
        let page_len = (filter.page_len as usize).saturating_sub(TRAILER);
        Ok(bloom_filter::key_count(filter.pages, page_len).min(self.meta.entries))
    }

    /// Collects the versions of `key` in `into`, up to the sequence number `sequence`. `hash` is the hash of the key.
    pub(crate) fn collect(
        &self,
        (key, hash): (&[u8], u64),
        mut sequence: u64,
        into: &mut VersionList,
        tier: ReadTier,
    ) -> Result<(), TreeError> {
        let footer = self.footer(tier)?;
        if footer.data.height == 0 || !self.may_hold(footer.key_filter, hash, tier)? {
            return Ok(());
        }
        // Descends from the root to the first leaf with values of the key, and again for each further leaf with such
        // values.
        'leaf: loop {
            let mut handle = footer.data.handle;
            for _ in 1..footer.data.height {
                let block = self.block(handle, tier)?;
                let found = block.find(key, sequence);
                let below = found.and_then(|value| value.map(BlockHandle::decode).transpose());
                match below.map_err(|error| self.malformed(handle, error))? {
                    Some(below) => handle = below,
                    None => break 'leaf,
                }
            }
            let leaf = self.block(handle, tier)?;
            let last = leaf.collect(key, sequence, into).map_err(|error| self.malformed(handle, error))?;
            match last {
                Some(last @ 1..) => sequence = last - 1,
                _ => break,
            }
        }
        Ok(())
    }

    /// Returns a cursor over the entries. The cursor has no current entry yet.
    pub(crate) fn entries(self: &Arc<Self>, access: AccessMode) -> Result<SstCursor, TreeError> {
        Ok(SstCursor::new(self.clone(), self.footer(access.read_tier())?.data, access))
    }

    /// Returns the latest timestamp of a range deletion of `key` that a reader at `sequence` sees.
    pub(crate) fn deleted_at(
        self: &Arc<Self>,
        key: &[u8],
        sequence: u64,
        tier: ReadTier,
    ) -> Result<i64, TreeError> {
        if !self.meta.has_range_tombstones {
            return Ok(MIN_TIMESTAMP);
        }
        let mut tombstone_cursor = RangeTombstoneCursor::new(self, tier)?;
        tombstone_cursor.at(key, sequence)
    }

    /// Returns the range tombstones that touch `from <= key < to`, and perhaps a few others near them. If there are
    /// more than `limit`, returns only the first `limit` and a few more.
    pub(crate) fn ranges(
        self: &Arc<Self>,
        (from, to): (&[u8], Option<&[u8]>),
        limit: usize,
        access: AccessMode,
    ) -> Result<RangeTombstones, TreeError> {
        let mut range_tombstones = RangeTombstones::default();
        if !self.meta.has_range_tombstones {
            return Ok(range_tombstones);
        }
        let root = self.footer(access.read_tier())?.range_tombstones;
        let mut cursor = SstCursor::new(self.clone(), root, access);
        // The range deletions that apply at `from` are in the last entry at or before `from`.
        cursor.seek(from, 0)?;
        if cursor.key() != Some(from) {
            cursor.prev_or_last()?;
            if cursor.key().is_none() {
                cursor.seek(from, 0)?;
            }
        }
        let mut count = 0;
        while let (Some(key), Some((_, versions))) = (cursor.key(), cursor.value()) {
            let versions = decode_versions(&versions).map_err(|error| self.malformed(root.handle, error))?;
            count += usize::from(!versions.is_empty());
            range_tombstones.push_step(key, versions);
            if count > limit.saturating_add(1) || to.is_some_and(|to| to <= key) {
                break;
            }
            cursor.next()?;
        }
        Ok(range_tombstones)
    }

    /// Closes the SST and removes its blocks from the cache, before the file is deleted.
    pub(crate) fn evict(&self) {
        self.files.evict(self.meta.id);
    }
}

/// Looks up the range tombstones of an SST. Lookups of neighbouring keys are fast, because the last result is kept.
#[derive(Debug)]
pub(crate) struct RangeTombstoneCursor {
    file: Arc<SstReader>,
    cursor: SstCursor,
    /// Result of the last lookup: a range of keys (from, to), and the deletions that apply to this whole range.
    stretch: Option<(Bytes, Option<Bytes>, Vec<TombstoneVersion>)>,
}

impl RangeTombstoneCursor {
    pub(crate) fn new(file: &Arc<SstReader>, tier: ReadTier) -> Result<RangeTombstoneCursor, TreeError> {
        let root = file.footer(tier)?.range_tombstones;
        let cursor = SstCursor::new(file.clone(), root, AccessMode::Cached(tier));
        Ok(RangeTombstoneCursor { file: file.clone(), cursor, stretch: None })
    }

    /// Returns the latest timestamp of a deletion of `key` that a reader at `sequence` sees.
    pub(crate) fn at(&mut self, key: &[u8], sequence: u64) -> Result<i64, TreeError> {
        let holds = |from: &Bytes, to: &Option<Bytes>| {
            from.as_ref() <= key && to.as_deref().is_none_or(|to| key < to)
        };
        if let Some((from, to, versions)) = &self.stretch
            && holds(from, to)
        {
            return Ok(seen(versions, sequence).timestamp);
        }
        let stretch = self.stretch_of(key)?;
        let (.., versions) = self.stretch.insert(stretch);
        Ok(seen(versions, sequence).timestamp)
    }

    /// Returns the deletions that apply to `key`, and the range of keys (from, to) to which the same deletions apply.
    fn stretch_of(&mut self, key: &[u8]) -> Result<(Bytes, Option<Bytes>, Vec<TombstoneVersion>), TreeError> {
        self.cursor.seek(key, 0)?;
        if self.cursor.key() == Some(key) {
            self.cursor.next()?;
        }
        let to = self.cursor.key().map(Bytes::copy_from_slice);
        if to.is_some() {
            self.cursor.prev()?
        } else {
            self.cursor.seek_below(None)?
        }
        let (Some(from), Some((_, versions))) = (self.cursor.key(), self.cursor.value()) else {
            return Ok((Bytes::new(), to, Vec::new()));
        };
        let handle = self.file.footer(ReadTier::Memory)?.range_tombstones.handle;
        let versions = decode_versions(&versions).map_err(|error| self.file.malformed(handle, error))?;
        Ok((Bytes::copy_from_slice(from), to, versions))
    }
}

/// Returns the SSTs of a sorted run that may contain values or range tombstones for keys with `from <= key < to`.
pub(crate) fn overlapping<'f>(
    files: &'f [Arc<SstReader>],
    from: &[u8],
    to: Option<&[u8]>,
) -> &'f [Arc<SstReader>] {
    let first = files.partition_point(|file| file.meta.to.as_deref().is_some_and(|end| end <= from));
    let files = &files[first..];
    &files[..files.partition_point(|file| to.is_none_or(|to| file.meta.from.as_ref() < to))]
}
