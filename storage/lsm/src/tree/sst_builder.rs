//! [`SstBuilder`] writes one SST from front to back, and syncs its contents.
//!
//! The directory entry of the file is not durable yet. The caller must sync the directory before the manifest names the
//! SST.

use std::sync::Arc;

use bytes::Bytes;
use core_types::{DecodeError, bloom_filter};
use runtime::{Disk, File};

use super::{
    TreeError, TreeId,
    block_codec::{BlockEncoder, encode_uncompressed},
    block_tree::{BlockSink, BlockTreeBuilder},
    format::{BlockHandle, BlockTreeRoot, FilterHandle, Footer, MAX_MERGED, file_name},
    merge_operator::MergeOperator,
    range_tombstones::{RangeTombstones, encode_versions},
    settings::TreeSettings,
    sst_reader::{DroppableStats, SstMeta},
};

/// Size of the write buffer, in bytes.
const WRITE_BYTES: usize = 256 << 10;

/// An SST that is being written.
#[derive(Debug)]
pub(crate) struct SstBuilder {
    settings: Arc<TreeSettings>,
    rule: Arc<dyn MergeOperator>,
    tree: TreeId,
    out: SstOutput,
    data: BlockTreeBuilder,
    key_hashes: Vec<u64>,
    prefix_hashes: Vec<u64>,
    first_key: Option<Bytes>,
    last_key: Vec<u8>,
    entries: u64,
    oldest: i64,
    droppable_stats: DroppableStats,
}

/// Writes the bytes of an SST.
#[derive(Debug)]
struct SstOutput {
    id: u64,
    block_encoder: BlockEncoder,
    file: File,
    /// Number of bytes that were written to the file.
    written: u64,
    buffer: Vec<u8>,
}

impl SstOutput {
    fn offset(&self) -> u64 {
        self.written + self.buffer.len() as u64
    }

    fn write(&mut self) -> Result<(), TreeError> {
        self.file.write_at(&self.buffer, self.written)?;
        // Starts writing the data to the device. Otherwise, a sync of the WAL might have to wait until the whole SST is
        // written.
        self.file.write_back(self.written, self.buffer.len() as u64)?;
        self.written += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }

    fn add_block(&mut self, payload: &[u8], uncompressed: bool) -> Result<BlockHandle, TreeError> {
        let offset = self.offset();
        let len = if uncompressed {
            encode_uncompressed(payload, (self.id, offset), &mut self.buffer)
        } else {
            self.block_encoder.encode(payload, (self.id, offset), &mut self.buffer)
        };
        if self.buffer.len() >= WRITE_BYTES {
            self.write()?;
        }
        Ok(BlockHandle { offset, len: len as u32 })
    }

    /// Writes the pages of a filter without compression, because their bits look random. All pages have the same
    /// length, so a reader finds a page without an index.
    fn filter(&mut self, hashes: &mut [u64]) -> Result<FilterHandle, TreeError> {
        // The highest bits of a hash choose its page. After this sort, only a few pages are filled at a time, and these
        // pages fit into the processor's cache.
        hashes.sort_unstable_by_key(|hash| hash >> 58);
        let pages = bloom_filter::pages(hashes);
        let mut filter = FilterHandle { offset: self.offset(), pages: pages.len() as u32, page_len: 0 };
        if pages.is_empty() {
            filter.offset = 0;
        }
        for page in &pages {
            filter.page_len = self.add_block(page, true)?.len;
        }
        Ok(filter)
    }
}

impl BlockSink for SstOutput {
    fn block(&mut self, payload: &[u8]) -> Result<BlockHandle, TreeError> {
        self.add_block(payload, false)
    }
}

impl SstBuilder {
    pub(crate) fn create(
        disk: &Disk,
        settings: &Arc<TreeSettings>,
        rule: &Arc<dyn MergeOperator>,
        tree: TreeId,
        id: u64,
    ) -> Result<SstBuilder, TreeError> {
        let file = disk.create(&file_name(id), 0)?;
        let block_encoder = BlockEncoder::new(settings.compression);
        Ok(SstBuilder {
            settings: settings.clone(),
            rule: rule.clone(),
            tree,
            out: SstOutput { id, block_encoder, file, written: 0, buffer: Vec::new() },
            data: BlockTreeBuilder::new(settings.block_bytes),
            key_hashes: Vec::new(),
            prefix_hashes: Vec::new(),
            first_key: None,
            last_key: Vec::new(),
            entries: 0,
            oldest: i64::MAX,
            droppable_stats: DroppableStats::NONE,
        })
    }

    pub(crate) fn id(&self) -> u64 {
        self.out.id
    }

    pub(crate) fn last_key(&self) -> &[u8] {
        &self.last_key
    }

    /// Returns the size of the SST so far, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.out.offset() + self.data.pending_bytes() as u64
    }

    /// Adds an entry, which must come after the previous one.
    pub(crate) fn add(&mut self, key: &[u8], sequence: u64, value: &[u8]) -> Result<(), TreeError> {
        if value.len() > MAX_MERGED {
            return Err(TreeError::TooLarge { bytes: value.len(), limit: MAX_MERGED });
        }
        if self.first_key.is_none() {
            self.first_key = Some(Bytes::copy_from_slice(key));
        }
        if self.entries == 0 || self.last_key != key {
            assert!(*self.last_key <= *key, "the keys of an SST ascend");
            self.key_hashes.push(bloom_filter::hash(key));
            if let Some(prefix) = self.filtered_prefix(key) {
                let hash = bloom_filter::hash(prefix);
                if self.prefix_hashes.last() != Some(&hash) {
                    self.prefix_hashes.push(hash);
                }
            }
        }
        let oldest = self.rule.min_timestamp(value).map_err(|error| self.malformed(error))?;
        self.oldest = self.oldest.min(oldest);
        self.droppable_stats.add(self.rule.lifetime(value).map_err(|error| self.malformed(error))?);
        self.data.push(&mut self.out, key, sequence, value)?;
        self.last_key.clear();
        self.last_key.extend_from_slice(key);
        self.entries += 1;
        Ok(())
    }

    fn filtered_prefix<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        let prefix = self.rule.filter_prefix(key)?;
        #[cfg(test)]
        if core_types::is_injected!(self.settings.injected_bug, super::settings::InjectedBug::WrongPrefix) {
            return Some(&key[..key.len().min(prefix.len() + 1)]);
        }
        Some(prefix)
    }

    /// Lets a test add a key out of order.
    #[cfg(test)]
    pub(crate) fn forget_last_key(&mut self) {
        self.last_key.clear();
    }

    fn malformed(&self, error: DecodeError) -> TreeError {
        super::sst_reader::damage(
            &file_name(self.out.id),
            0,
            self.tree,
            &format!("an entry could not be decoded while the file was written: {error}"),
        )
    }

    /// Adds range tombstones, completes the SST, and makes its contents durable.
    pub(crate) fn finish(mut self, range_tombstones: &RangeTombstones) -> Result<SstMeta, TreeError> {
        let (from, to) = self.bounds(range_tombstones);
        let mut footer = Footer {
            file_id: self.out.id,
            tree: self.tree,
            data: self.data.finish(&mut self.out)?,
            range_tombstones: BlockTreeRoot::default(),
            key_filter: FilterHandle::default(),
            prefix_filter: FilterHandle::default(),
            entries: self.entries,
            min_timestamp: self.oldest,
        };
        if !range_tombstones.is_empty() {
            let mut steps = BlockTreeBuilder::new(self.settings.block_bytes);
            for (key, versions) in range_tombstones.steps() {
                steps.push(&mut self.out, key, 0, &encode_versions(versions))?;
            }
            footer.range_tombstones = steps.finish(&mut self.out)?;
        }
        footer.key_filter = self.out.filter(&mut self.key_hashes)?;
        footer.prefix_filter = self.out.filter(&mut self.prefix_hashes)?;
        self.out.buffer.extend_from_slice(&footer.encode());
        self.out.write()?;
        if !sync_skipped(&self.settings) {
            self.out.file.sync_data()?;
        }
        Ok(SstMeta {
            id: self.out.id,
            tree: self.tree,
            bytes: self.out.written,
            entries: self.entries,
            droppable: self.droppable_stats,
            min_timestamp: self.oldest,
            from,
            to,
            has_range_tombstones: !range_tombstones.is_empty(),
        })
    }

    /// Returns the range of keys that the SST covers, including its range tombstones: the first key, and the key after
    /// the last one.
    fn bounds(&self, range_tombstones: &RangeTombstones) -> (Bytes, Option<Bytes>) {
        let keys = self.first_key.clone().map(|first| (first, Some(successor(&self.last_key))));
        match (keys, range_tombstones.extent()) {
            (Some((from, to)), Some((start, end))) => {
                let to = to.zip(end).map(|(to, end)| to.max(end));
                (from.min(start), to)
            }
            (one, other) => one.or(other).unwrap_or_default(),
        }
    }
}

#[cfg(test)]
fn sync_skipped(settings: &TreeSettings) -> bool {
    core_types::is_injected!(settings.injected_bug, super::settings::InjectedBug::FileUnsynced)
}

#[cfg(not(test))]
fn sync_skipped(_: &TreeSettings) -> bool {
    false
}

/// Returns the first key after `key`.
pub(crate) fn successor(key: &[u8]) -> Bytes {
    let mut next = Vec::with_capacity(key.len() + 1);
    next.extend_from_slice(key);
    next.push(0);
    next.into()
}
