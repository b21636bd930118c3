//! [`BlockTreeBuilder`] writes sorted entries as a B-tree of blocks: leaf blocks, and index blocks above them up to one
//! root. The tree is built once, from the leaves up, with one block of each level in memory.
//!
//! An index entry contains the handle of a block, and a key that separates this block from the next one. Separators are
//! kept short, so that more entries fit into an index block.

use super::{
    TreeError,
    block::{BlockBuilder, common},
    format::{BlockHandle, BlockTreeRoot},
};

/// Maximum number of entries in a leaf from one restart point to the next. LevelDB uses the same value.
const LEAF_INTERVAL: usize = 16;

/// Stores the blocks of a tree.
pub(crate) trait BlockSink {
    /// Stores a block with this payload, and returns its handle.
    fn block(&mut self, payload: &[u8]) -> Result<BlockHandle, TreeError>;
}

/// Builds a B-tree of blocks.
#[derive(Debug)]
pub(crate) struct BlockTreeBuilder {
    block_bytes: usize,
    leaf: BlockBuilder,
    last_sequence: u64,
    /// Index levels, lowest first.
    index: Vec<Level>,
}

#[derive(Debug)]
struct Level {
    block: BlockBuilder,
    /// Sequence number of the last separator, and handle of the last block below.
    last: (u64, BlockHandle),
}

impl BlockTreeBuilder {
    /// Creates a builder that starts a new block when the current one has reached `block_bytes`.
    pub(crate) fn new(block_bytes: usize) -> BlockTreeBuilder {
        BlockTreeBuilder {
            block_bytes,
            leaf: BlockBuilder::new(LEAF_INTERVAL),
            last_sequence: 0,
            index: Vec::new(),
        }
    }

    /// Returns the size in bytes of the leaf that is not written yet.
    pub(crate) fn pending_bytes(&self) -> usize {
        if self.leaf.entries() == 0 { 0 } else { self.leaf.len() }
    }

    /// Adds an entry, which must come after the previous one.
    pub(crate) fn push(
        &mut self,
        out: &mut impl BlockSink,
        key: &[u8],
        sequence: u64,
        value: &[u8],
    ) -> Result<(), TreeError> {
        if self.leaf.entries() > 0 && self.leaf.len() >= self.block_bytes {
            self.end_leaf(out, Some(key))?;
        }
        self.leaf.push(key, sequence, value);
        self.last_sequence = sequence;
        Ok(())
    }

    /// Writes the current leaf. `next` is the first key after it.
    fn end_leaf(&mut self, out: &mut impl BlockSink, next: Option<&[u8]>) -> Result<(), TreeError> {
        let last = self.leaf.last_key();
        let (key, sequence) = match next.and_then(|next| between(last, next)) {
            // No entry has this key, so any sequence number is correct.
            Some(key) => (key.to_vec(), 0),
            None => (last.to_vec(), self.last_sequence),
        };
        let handle = self.leaf.finish(|payload| out.block(payload))?;
        self.add_to_index(out, 0, (&key, sequence), handle)
    }

    /// Adds a block to the index level above it, with the separator (`key`, `sequence`).
    fn add_to_index(
        &mut self,
        out: &mut impl BlockSink,
        level: usize,
        (key, sequence): (&[u8], u64),
        handle: BlockHandle,
    ) -> Result<(), TreeError> {
        if level == self.index.len() {
            self.index.push(Level { block: BlockBuilder::new(1), last: (0, BlockHandle::default()) });
        }
        let above = &mut self.index[level];
        above.block.push(key, sequence, &handle.encode());
        above.last = (sequence, handle);
        // An index block has at least two entries. Otherwise, if keys are long, each level would have as many blocks as
        // the level below, and the tree would never have a single root.
        let full = above.block.len() >= self.block_bytes && above.block.entries() >= 2;
        if full { self.end_index(out, level) } else { Ok(()) }
    }

    fn end_index(&mut self, out: &mut impl BlockSink, level: usize) -> Result<(), TreeError> {
        let Level { block, last: (sequence, _) } = &mut self.index[level];
        let key = block.last_key().to_vec();
        let sequence = *sequence;
        let handle = block.finish(|payload| out.block(payload))?;
        self.add_to_index(out, level + 1, (&key, sequence), handle)
    }

    /// Writes the remaining blocks, the root last. Returns the root.
    pub(crate) fn finish(mut self, out: &mut impl BlockSink) -> Result<BlockTreeRoot, TreeError> {
        if self.leaf.entries() == 0 {
            // The current leaf is empty only if no entry was ever added.
            return Ok(BlockTreeRoot::default());
        }
        self.end_leaf(out, None)?;
        for level in 0.. {
            let top = level + 1 == self.index.len();
            let Level { block, last: (_, handle) } = &self.index[level];
            if top && block.entries() == 1 {
                return Ok(BlockTreeRoot { handle: *handle, height: level as u32 + 1 });
            }
            if block.entries() > 0 {
                self.end_index(out, level)?;
            }
        }
        unreachable!("each level has at most half as many blocks as the one below")
    }
}

/// Returns a key with `last < key < next` that is shorter than `next` and no longer than `last`. Returns `None` if
/// there is no such key, or if it cannot be found with this simple method.
fn between<'k>(last: &[u8], next: &'k [u8]) -> Option<&'k [u8]> {
    let shared = common(last, next);
    (shared < last.len() && shared + 1 < next.len()).then(|| &next[..=shared])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_separator_lies_between_its_two_keys(
            a in prop::collection::vec(0u8..3, 0..6),
            b in prop::collection::vec(0u8..3, 0..6),
        ) {
            let (last, next) = (a.clone().min(b.clone()), a.max(b));
            if let Some(key) = between(&last, &next) {
                prop_assert!(last.as_slice() < key && key < next.as_slice() && key.len() <= last.len());
            }
        }
    }
}
