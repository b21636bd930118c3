//! Reads the blocks of a finished chunk.

use bytes::Bytes;
use core_types::Error;
use runtime::{BufferPool, File, PooledBuffer};

use crate::{Blocks, ChunkId, block::BLOCK_BYTES, descriptors::Descriptor};

/// A chunk that is open for reading. It stays readable after its file was removed or replaced.
#[derive(Debug)]
pub struct OpenChunk {
    chunk: ChunkId,
    file: File,
    file_bytes: u64,
    buffers: BufferPool,
    descriptor: Option<Descriptor>,
}

impl OpenChunk {
    pub(crate) fn new(
        chunk: ChunkId,
        file: File,
        buffers: BufferPool,
        descriptor: Option<Descriptor>,
    ) -> Result<OpenChunk, Error> {
        Ok(OpenChunk { chunk, file_bytes: file.len()?, file, buffers, descriptor })
    }

    /// Returns the id of the chunk.
    pub fn id(&self) -> ChunkId {
        self.chunk
    }

    /// Returns whether the file may stay open while its reader waits for a client.
    pub fn may_stay_open(&self) -> bool {
        self.descriptor.is_some()
    }

    /// Reads up to `count` blocks, and at most [`crate::TRANSFER_BLOCKS`]. The caller must [check](Blocks::check) them.
    ///
    /// # Errors
    /// `Corrupt` if the file ends before the block `first`.
    pub fn read(&self, first: u32, count: u32) -> Result<Blocks, Error> {
        let (mut buffer, offset) = self.buffer_for(first, count)?;
        self.file.read_at(&mut buffer, offset)?;
        Ok(self.blocks(first, offset, buffer))
    }

    /// Checks only the last block, whose checksum shows whether the file was cut short.
    ///
    /// # Errors
    /// `Corrupt` if the file was cut short, or if its last block is damaged.
    pub fn check_end(&self) -> Result<(), Error> {
        let last = self.file_bytes.saturating_sub(1) / BLOCK_BYTES as u64;
        self.read(last as u32, 1)?.check()
    }

    /// Works like [`OpenChunk::read`], but does not wait for the disk. Returns `None` unless the page cache has the blocks.
    pub fn read_cached(&self, first: u32, count: u32) -> Option<Blocks> {
        let (mut buffer, offset) = self.buffer_for(first, count).ok()?;
        self.file.read_nowait(&mut buffer, offset).ok()?.then(|| self.blocks(first, offset, buffer))
    }

    /// Returns a buffer with the length of the blocks, and their position in the file.
    fn buffer_for(&self, first: u32, count: u32) -> Result<(PooledBuffer, u64), Error> {
        let offset = u64::from(first) * BLOCK_BYTES as u64;
        let rest = self.file_bytes.saturating_sub(offset);
        if rest == 0 {
            return Err(Error::corrupt(format!("the chunk {} ends before its block {first}", self.chunk)));
        }
        let mut buffer = self.buffers.take();
        buffer.truncate(rest.min(u64::from(count) * BLOCK_BYTES as u64) as usize);
        Ok((buffer, offset))
    }

    fn blocks(&self, first: u32, offset: u64, buffer: PooledBuffer) -> Blocks {
        let is_end = offset + buffer.len() as u64 == self.file_bytes;
        Blocks { chunk: self.chunk, first, is_end, stored: Bytes::from_owner(buffer) }
    }
}
