//! Defines the format of a chunk: a sequence of blocks of 64 KiB, of which the last one may be shorter.
//!
//! ```text
//! block = 1 to 65,528 bytes of data | CRC-64/NVME u64, little-endian
//! ```
//! The checksum also covers the chunk's id, the block's number, and whether it is the last block. So it reveals a block
//! in the wrong place, and a file that was cut between two blocks.

use bytes::Bytes;
use core_types::Error;
use runtime::{BufferPool, PooledBuffer};

use crate::id::ChunkId;

/// Size of a block with its checksum, in bytes.
pub(crate) const BLOCK_BYTES: usize = 64 << 10;
const CHECKSUM_BYTES: usize = 8;
/// Size of the data in a block, in bytes.
pub const BLOCK_DATA_BYTES: usize = BLOCK_BYTES - CHECKSUM_BYTES;
/// Number of blocks that are read, written or sent at once.
pub const TRANSFER_BLOCKS: u32 = 4;
/// Size of these blocks, in bytes.
pub const TRANSFER_BYTES: usize = TRANSFER_BLOCKS as usize * BLOCK_BYTES;
/// Maximum number of blocks of a chunk. They hold a little more than 64 MiB, which is a common size of parts.
pub const CHUNK_BLOCKS: u32 = 1024 + TRANSFER_BLOCKS;

/// Returns the number of blocks of a chunk with `data_bytes` bytes of data.
pub fn block_count(data_bytes: u64) -> u32 {
    data_bytes.div_ceil(BLOCK_DATA_BYTES as u64) as u32
}

/// Consecutive blocks of a chunk, as they are stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocks {
    /// The chunk.
    pub chunk: ChunkId,
    /// Number of the first block.
    pub first: u32,
    /// `true` if the chunk ends with these blocks.
    pub is_end: bool,
    /// The blocks with their checksums.
    pub stored: Bytes,
}

impl Blocks {
    /// Returns the number of the block after these.
    pub fn next(&self) -> u32 {
        self.first.saturating_add(self.stored.len().div_ceil(BLOCK_BYTES) as u32)
    }

    /// Compares each block with its checksum.
    ///
    /// # Errors
    /// `Corrupt` with the number of the first damaged block. Also if there are no blocks, or too many.
    pub fn check(&self) -> Result<(), Error> {
        let damaged =
            |number| Error::corrupt(format!("block {number} of the chunk {} is damaged", self.chunk));
        let is_whole = self.is_end || self.stored.len().is_multiple_of(BLOCK_BYTES);
        if !(1..=TRANSFER_BYTES).contains(&self.stored.len()) || self.next() > CHUNK_BLOCKS || !is_whole {
            return Err(damaged(self.first));
        }
        for (number, block) in (self.first..).zip(self.stored.chunks(BLOCK_BYTES)) {
            let (data, stored) = block.split_last_chunk().ok_or_else(|| damaged(number))?;
            if *stored != checksum(self.chunk, number, self.is_end && number + 1 == self.next(), data) {
                return Err(damaged(number));
            }
        }
        Ok(())
    }

    /// Returns the data of each block, without copying it.
    pub fn data(&self) -> impl Iterator<Item = Bytes> {
        let blocks = self.stored.chunks(BLOCK_BYTES);
        blocks.map(|block| self.stored.slice_ref(&block[..block.len().saturating_sub(CHECKSUM_BYTES)]))
    }
}

fn checksum(chunk: ChunkId, number: u32, is_last: bool, data: &[u8]) -> [u8; CHECKSUM_BYTES] {
    core_types::checksum(&[data, &chunk.to_bytes(), &number.to_be_bytes(), &[is_last.into()]]).to_le_bytes()
}

/// Collects the data of up to [`TRANSFER_BLOCKS`] blocks, and leaves room for their checksums.
pub struct BlockWriter {
    buffer: PooledBuffer,
    data_bytes: usize,
}

impl BlockWriter {
    /// Takes a buffer from a pool whose buffers have [`TRANSFER_BYTES`] bytes.
    pub fn new(pool: &BufferPool) -> BlockWriter {
        BlockWriter { buffer: pool.take(), data_bytes: 0 }
    }

    /// Copies as much of `data` as fits, and returns the rest.
    pub fn push<'a>(&mut self, mut data: &'a [u8]) -> &'a [u8] {
        while !data.is_empty() && self.data_bytes < TRANSFER_BLOCKS as usize * BLOCK_DATA_BYTES {
            let block = self.data_bytes / BLOCK_DATA_BYTES;
            let within = self.data_bytes % BLOCK_DATA_BYTES;
            let (copied, rest) = data.split_at(data.len().min(BLOCK_DATA_BYTES - within));
            self.buffer[block * BLOCK_BYTES + within..][..copied.len()].copy_from_slice(copied);
            self.data_bytes += copied.len();
            data = rest;
        }
        data
    }

    /// Removes the last block, which may be incomplete, and returns its data.
    pub fn pop_block(&mut self) -> Vec<u8> {
        let block = self.data_bytes.saturating_sub(1) / BLOCK_DATA_BYTES;
        let data = self.buffer[block * BLOCK_BYTES..][..self.data_bytes - block * BLOCK_DATA_BYTES].to_vec();
        self.data_bytes -= data.len();
        data
    }

    /// Returns whether the writer has no data.
    pub fn is_empty(&self) -> bool {
        self.data_bytes == 0
    }

    /// Adds the checksums. Unless the chunk ends here, all blocks must be complete.
    pub fn finish(mut self, chunk: ChunkId, first: u32, is_end: bool) -> Blocks {
        let count = block_count(self.data_bytes as u64);
        self.buffer.truncate(self.data_bytes + count as usize * CHECKSUM_BYTES);
        for (number, block) in (first..).zip(self.buffer.chunks_mut(BLOCK_BYTES)) {
            let (data, stored) = block.split_at_mut(block.len() - CHECKSUM_BYTES);
            stored.copy_from_slice(&checksum(chunk, number, is_end && number + 1 == first + count, data));
        }
        Blocks { chunk, first, is_end, stored: Bytes::from_owner(self.buffer) }
    }
}
