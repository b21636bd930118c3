//! [`SstCursor`] moves through the sorted entries of an SST, in both directions.
//!
//! The cursor holds one block of each level, from the root down to a leaf. Reads use the block cache. Compactions read
//! each block only once, so they bypass the cache and read ahead.

use std::sync::Arc;

use bytes::Bytes;
use core_types::DecodeError;

use super::{
    ReadTier, TreeError,
    block::{Block, BlockCursor},
    block_codec::decode_block,
    format::{BlockHandle, BlockTreeRoot},
    sst_reader::{SstMeta, SstReader},
};

/// Determines how a cursor reads blocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AccessMode {
    /// Uses the block cache.
    Cached(ReadTier),
    /// Bypasses the block cache, and reads many leaves at a time.
    ReadAhead,
}

impl AccessMode {
    pub(crate) fn read_tier(self) -> ReadTier {
        match self {
            AccessMode::Cached(tier) => tier,
            AccessMode::ReadAhead => ReadTier::Disk,
        }
    }
}

/// Number of bytes that are read at a time with [`AccessMode::ReadAhead`]. This number is high enough to keep the
/// device busy, and low enough that a compaction of a dozen SSTs does not need much memory.
const AHEAD_BYTES: u64 = 256 << 10;

/// Moves through the entries of one B-tree of an SST. Like a [`BlockCursor`], it may have no current entry.
#[derive(Debug)]
pub(crate) struct SstCursor {
    file: Arc<SstReader>,
    root: BlockTreeRoot,
    access: AccessMode,
    /// Offset in the file, and contents, of the bytes that were read ahead.
    ahead: (u64, Bytes),
    /// Blocks from the root down to the current leaf.
    path: Vec<Level>,
}

#[derive(Debug)]
struct Level {
    handle: BlockHandle,
    block: BlockCursor,
}

/// The entry to move to, below a given block.
#[derive(Clone, Copy)]
enum Goal<'k> {
    First,
    Last,
    /// The first entry at or after this key and sequence number.
    At(&'k [u8], u64),
}

impl SstCursor {
    /// Creates a cursor without a current entry.
    pub(crate) fn new(file: Arc<SstReader>, root: BlockTreeRoot, access: AccessMode) -> SstCursor {
        SstCursor { file, root, access, ahead: (0, Bytes::new()), path: Vec::new() }
    }

    pub(crate) fn sst(&self) -> &SstMeta {
        &self.file.meta
    }

    /// Returns the number of blocks from the root down to a leaf.
    fn height(&self) -> usize {
        self.root.height as usize
    }

    /// Returns the current leaf. Returns `None` before the first move, and if the B-tree has no blocks.
    fn leaf(&self) -> Option<&BlockCursor> {
        self.path.get(self.height().checked_sub(1)?).map(|level| &level.block)
    }

    /// Returns the key of the current entry.
    pub(crate) fn key(&self) -> Option<&[u8]> {
        self.leaf()?.key()
    }

    /// Returns the sequence number and the value of the current entry.
    pub(crate) fn value(&self) -> Option<(u64, Bytes)> {
        self.leaf()?.value()
    }

    /// Moves to the first entry at or after (`key`, `sequence`).
    pub(crate) fn seek(&mut self, key: &[u8], sequence: u64) -> Result<(), TreeError> {
        self.begin(Goal::At(key, sequence))
    }

    /// Moves to the last entry with a key below `to`. Without `to`, moves to the last entry.
    pub(crate) fn seek_below(&mut self, to: Option<&[u8]>) -> Result<(), TreeError> {
        match to {
            Some(to) => {
                self.seek(to, u64::MAX)?;
                self.prev_or_last()
            }
            None => self.begin(Goal::Last),
        }
    }

    /// Moves to an entry near a relative byte position, from 0 to 1. The B-tree must be the first in its file.
    /// Only another seek may follow.
    pub(crate) fn seek_share(&mut self, share: f64) -> Result<(), TreeError> {
        let Some(leaf_depth) = self.height().checked_sub(1) else { return Ok(()) };
        // Each block of the index is written after all blocks below it.
        let end_of = |handle: BlockHandle| handle.offset as f64 + f64::from(handle.len);
        let mut handle = self.root.handle;
        let offset = end_of(handle) * share;
        for depth in 0..leaf_depth {
            self.load(depth, handle)?;
            self.go(depth, BlockCursor::first)?;
            while let Some(below) = self.below(depth)? {
                handle = below;
                if offset < end_of(below) {
                    break;
                }
                self.go(depth, BlockCursor::next)?;
            }
        }
        self.load(leaf_depth, handle)?;
        self.go(leaf_depth, |leaf| leaf.seek_share((offset - handle.offset as f64) / f64::from(handle.len)))
    }

    /// Returns the position of the current leaf in the file, in bytes.
    pub(crate) fn offset(&self) -> Option<u64> {
        self.path.get(self.height().checked_sub(1)?).map(|level| level.handle.offset)
    }

    pub(crate) fn next(&mut self) -> Result<(), TreeError> {
        self.step(true)
    }

    pub(crate) fn prev(&mut self) -> Result<(), TreeError> {
        self.step(false)
    }

    /// Moves to the previous entry. If the cursor is after the last entry, moves to the last entry.
    pub(crate) fn prev_or_last(&mut self) -> Result<(), TreeError> {
        if self.key().is_some() { self.step(false) } else { self.begin(Goal::Last) }
    }

    fn begin(&mut self, goal: Goal<'_>) -> Result<(), TreeError> {
        if self.height() == 0 {
            return Ok(());
        }
        self.load(0, self.root.handle)?;
        let below = self.descend(0, goal)?;
        // The index contains separators between leaves, which need not be keys of entries. So the wanted entry may be
        // the first entry of the next leaf.
        if below && self.key().is_none() && matches!(goal, Goal::At(..)) { self.step(true) } else { Ok(()) }
    }

    /// Moves to the goal, from the block at `depth` down to a leaf. If all entries below this block come before the
    /// goal, returns false, and the cursor has no current entry.
    fn descend(&mut self, mut depth: usize, goal: Goal<'_>) -> Result<bool, TreeError> {
        loop {
            self.go(depth, |block| match goal {
                Goal::First => block.first(),
                Goal::Last => block.last(),
                Goal::At(key, sequence) => block.seek(key, sequence),
            })?;
            if depth + 1 == self.height() {
                return Ok(true);
            }
            let Some(below) = self.below(depth)? else {
                if let Some(leaf) = self.path.get_mut(self.root.height as usize - 1) {
                    leaf.block.leave();
                }
                return Ok(false);
            };
            depth += 1;
            self.load(depth, below)?;
        }
    }

    fn step(&mut self, forward: bool) -> Result<(), TreeError> {
        if self.path.len() < self.height() {
            return Ok(());
        }
        // Goes up to the lowest block with another entry, and from there down to a leaf.
        for depth in (0..self.height()).rev() {
            self.go(depth, if forward { BlockCursor::next } else { BlockCursor::prev })?;
            if depth + 1 == self.height() {
                if self.key().is_some() {
                    return Ok(());
                }
            } else if let Some(below) = self.below(depth)? {
                self.load(depth + 1, below)?;
                self.descend(depth + 1, if forward { Goal::First } else { Goal::Last })?;
                return Ok(());
            }
        }
        Ok(())
    }

    /// Moves within the block at `depth`.
    fn go(
        &mut self,
        depth: usize,
        step: impl FnOnce(&mut BlockCursor) -> Result<(), DecodeError>,
    ) -> Result<(), TreeError> {
        let level = &mut self.path[depth];
        step(&mut level.block).map_err(|error| self.file.malformed(level.handle, error))
    }

    /// Returns the handle in the current entry of the index block at `depth`.
    fn below(&self, depth: usize) -> Result<Option<BlockHandle>, TreeError> {
        let level = &self.path[depth];
        let handle = level.block.value().map(|(_, handle)| BlockHandle::decode(&handle)).transpose();
        handle.map_err(|error| self.file.malformed(level.handle, error))
    }

    /// Replaces the block at `depth` in the path by the block at `handle`, unless they are the same.
    fn load(&mut self, depth: usize, handle: BlockHandle) -> Result<(), TreeError> {
        if self.path.get(depth).is_some_and(|level| level.handle == handle) {
            return Ok(());
        }
        let block = match self.access {
            AccessMode::Cached(tier) => self.file.block(handle, tier)?,
            AccessMode::ReadAhead if depth + 1 == self.height() => self.block_ahead(handle)?,
            AccessMode::ReadAhead => self.file.read_block(handle)?,
        };
        match self.path.get_mut(depth) {
            Some(level) => {
                level.handle = handle;
                level.block.reset(block);
            }
            None => self.path.push(Level { handle, block: BlockCursor::new(block) }),
        }
        Ok(())
    }

    /// Returns a leaf. If it has not been read ahead, reads it from the disk together with the bytes that follow.
    fn block_ahead(&mut self, handle: BlockHandle) -> Result<Block, TreeError> {
        let find_stored = |(start, bytes): &(u64, Bytes)| {
            let at = usize::try_from(handle.offset.checked_sub(*start)?).ok()?;
            let end = at.checked_add(handle.len as usize)?;
            (end <= bytes.len()).then(|| bytes.slice(at..end))
        };
        let stored = match find_stored(&self.ahead) {
            Some(stored) => stored,
            None => {
                let most = self.file.meta.bytes.saturating_sub(handle.offset).min(AHEAD_BYTES) as u32;
                let more = BlockHandle { offset: handle.offset, len: handle.len.max(most) };
                // A later block may lie in an unreadable sector.
                let read = |handle| self.file.read(handle, ReadTier::Disk);
                self.ahead = (handle.offset, read(more).or_else(|_| read(handle))?);
                find_stored(&self.ahead).expect("the block was just read")
            }
        };
        let payload = decode_block(&stored, self.file.meta.id, handle.offset)
            .map_err(|why| self.file.damage(handle.offset, why))?;
        Block::parse(payload).map_err(|error| self.file.malformed(handle, error))
    }
}
