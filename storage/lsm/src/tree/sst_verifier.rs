//! Verifies a whole SST without using the block cache.
//!
//! The verifier checks more than reads do. Entries must ascend and lie where the index says. The filter must contain
//! each key. The number of entries in the footer must be correct, and each byte of the file must belong to a block or
//! to the footer.

use std::cmp::Ordering;

use bytes::Bytes;
use core_types::bloom_filter;

use super::{
    ReadTier, TreeError,
    block::{BlockCursor, compare},
    format::{BlockHandle, BlockTreeRoot, FOOTER, FilterHandle, Footer},
    key_removal::KeyRange,
    range_tombstones::decode_versions,
    sst_builder::successor,
    sst_reader::SstReader,
};

/// Position in the order of entries: key and sequence number.
type Bound = (Bytes, u64);

/// Verifies an SST, and collects its faults.
struct SstVerifier<'f> {
    file: &'f SstReader,
    faults: Vec<TreeError>,
    /// Total size of the blocks that were visited, in bytes.
    bytes: u64,
    /// The last key that was read, and the number of faults before it.
    last_entry: (Bytes, usize),
    lost_keys: Option<KeyRange>,
}

/// The faults of an SST.
pub(crate) struct SstFaults {
    pub(crate) errors: Vec<TreeError>,
    /// Keys whose [removal](super::key_removal) replaces the SST without reading a damaged block. The range includes the
    /// readable keys next to the damage. `None` without faults.
    pub(crate) lost_keys: Option<KeyRange>,
}

/// Contents of the leaves of a B-tree.
enum Leaf<'c> {
    /// Values: their number so far, and the pages of the filter that must contain their keys.
    Entries(&'c mut u64, &'c [Option<Bytes>]),
    /// Range tombstones.
    Ranges,
}

impl SstReader {
    /// Reads and verifies the whole SST. Returns all faults.
    pub(crate) fn verify(&self) -> SstFaults {
        let last_entry = (self.meta.from.clone(), 0);
        let mut verifier =
            SstVerifier { file: self, faults: Vec::new(), bytes: FOOTER as u64, last_entry, lost_keys: None };
        match self.read_footer(ReadTier::Disk) {
            Ok(footer) => verifier.all(&footer),
            Err(error) => verifier.faults.push(error),
        }
        // These faults are in the footer or in the range tombstones, so they may concern any key.
        if verifier.faults.len() > verifier.last_entry.1 {
            verifier.lost_keys = Some((self.meta.from.clone(), self.meta.to.clone()));
        }
        SstFaults { errors: verifier.faults, lost_keys: verifier.lost_keys }
    }
}

impl SstVerifier<'_> {
    fn all(&mut self, footer: &Footer) {
        let pages = self.pages(footer.key_filter);
        self.pages(footer.prefix_filter);
        // A damaged filter loses no entry. The first key stands for it, so that a removal replaces the SST.
        let meta = &self.file.meta;
        self.extend_lost_keys(|| Some(successor(&meta.from)));
        let mut entries = 0;
        self.root(footer.data, &mut Leaf::Entries(&mut entries, &pages));
        self.extend_lost_keys(|| meta.to.clone());
        self.root(footer.range_tombstones, &mut Leaf::Ranges);
        if !self.faults.is_empty() {
            // The counts do not include unreadable blocks, so they cannot be checked.
            return;
        }
        let end = self.file.meta.bytes;
        if entries != footer.entries {
            self.fault(
                end - FOOTER as u64,
                &format!("the file has {entries} entries, but its footer says {}", footer.entries),
            );
        }
        if self.bytes != end {
            self.fault(0, &format!("{} of {end} bytes do not belong to any block", end.abs_diff(self.bytes)));
        }
    }

    /// If there were faults since the last key, counts the keys from that one up to `to` as lost.
    fn extend_lost_keys(&mut self, to: impl FnOnce() -> Option<Bytes>) {
        let (last_key, faults_before) = &mut self.last_entry;
        if std::mem::replace(faults_before, self.faults.len()) < self.faults.len() {
            self.lost_keys.get_or_insert_with(|| (last_key.clone(), None)).1 = to();
        }
    }

    fn fault(&mut self, offset: u64, why: &str) {
        self.faults.push(self.file.damage(offset, why));
    }

    /// Reads the pages of a filter. Pages that cannot be read are `None`.
    fn pages(&mut self, handle: FilterHandle) -> Vec<Option<Bytes>> {
        let mut pages = Vec::new();
        for nth in 0..handle.pages {
            let page = handle.page(nth);
            self.bytes += u64::from(page.len);
            let read = self.file.read_part(page, ReadTier::Disk).and_then(|bits| {
                bloom_filter::may_hold(&bits, 0).map_err(|error| self.file.malformed(page, error))?;
                Ok(bits)
            });
            match read {
                Ok(bits) => pages.push(Some(bits)),
                // If the footer has a wrong number of pages, the loop stops at the end of the file.
                Err(error) => {
                    self.faults.push(error);
                    pages.push(None);
                    if page.offset >= self.file.meta.bytes {
                        break;
                    }
                }
            }
        }
        pages
    }

    fn root(&mut self, root: BlockTreeRoot, leaf: &mut Leaf<'_>) {
        if root.height > 0 {
            self.block(root.handle, root.height, (None, None), leaf);
        }
    }

    /// Verifies the block at `handle` and all blocks below it. The entries of the block must be after the first
    /// position of `within`, and at or before the second.
    fn block(
        &mut self,
        handle: BlockHandle,
        height: u32,
        within: (Option<&Bound>, Option<&Bound>),
        leaf: &mut Leaf<'_>,
    ) {
        self.bytes += u64::from(handle.len);
        let mut cursor = match self.file.read_block(handle) {
            Ok(block) => BlockCursor::new(block),
            Err(error) => return self.faults.push(error),
        };
        let mut before: Option<Bound> = within.0.cloned();
        let mut step = cursor.first();
        while let (Ok(()), Some(key), Some((sequence, value))) = (&step, cursor.key(), cursor.value()) {
            let at = (Bytes::copy_from_slice(key), sequence);
            if before.as_ref().is_some_and(|before| !is_before(before, &at))
                || within.1.is_some_and(|last| is_before(last, &at))
            {
                return self.fault(handle.offset, "the entries are not in order");
            }
            if height == 1 {
                self.entry(handle, &at.0, &value, leaf);
            } else {
                match BlockHandle::decode(&value) {
                    // Blocks below are written first, so they have lower offsets. Checking the offset also rules out
                    // cycles.
                    Ok(below) if below.offset < handle.offset => {
                        self.block(below, height - 1, (before.as_ref(), Some(&at)), leaf);
                    }
                    _ => self.fault(handle.offset, "an index entry does not lead to a block below"),
                }
            }
            before = Some(at);
            step = cursor.next();
        }
        if let Err(error) = step {
            self.faults.push(self.file.malformed(handle, error));
        }
    }

    fn entry(&mut self, handle: BlockHandle, key: &Bytes, value: &[u8], leaf: &mut Leaf<'_>) {
        match leaf {
            Leaf::Entries(count, pages) => {
                **count += 1;
                self.extend_lost_keys(|| Some(successor(key)));
                self.last_entry.0 = key.clone();
                let hash = bloom_filter::hash(key);
                let page = pages.get(bloom_filter::page_of(hash, pages.len() as u32) as usize);
                if let Some(Some(page)) = page
                    && bloom_filter::may_hold(page, hash) == Ok(false)
                {
                    self.fault(handle.offset, "the filter does not contain a key of this block");
                }
            }
            Leaf::Ranges => {
                if let Err(error) = decode_versions(value) {
                    self.faults.push(self.file.malformed(handle, error));
                }
            }
        }
    }
}

fn is_before(a: &Bound, b: &Bound) -> bool {
    compare(&a.0, a.1, &b.0, b.1) == Ordering::Less
}
