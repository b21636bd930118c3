//! Reuses large buffers, because fresh memory costs a page fault for each 4 KiB.

use std::{
    ops::{Deref, DerefMut},
    sync::Arc,
};

use crate::sync::Mutex;

/// The addresses of buffers are multiples of this number, as writes past the page cache require.
pub(crate) const ALIGNMENT: usize = 4096;

/// Maximum number of unused buffers in a pool.
const KEPT_BUFFERS: usize = 64;

/// Hands out buffers of one size. Clones share their unused buffers.
#[derive(Clone, Debug)]
pub struct BufferPool {
    buffer_bytes: usize,
    unused: Arc<Mutex<Vec<Vec<u8>>>>,
}

/// Bytes at an address that is a multiple of 4 KiB. Dropping the buffer returns it to its pool.
#[derive(Debug)]
pub struct PooledBuffer {
    memory: Vec<u8>,
    start: usize,
    len: usize,
    pool: BufferPool,
}

impl BufferPool {
    /// Creates an empty pool for buffers of up to `buffer_bytes` bytes.
    pub fn new(buffer_bytes: usize) -> BufferPool {
        BufferPool { buffer_bytes, unused: Arc::default() }
    }

    /// Returns a buffer of the full size. It may contain the bytes of an earlier use.
    pub fn take(&self) -> PooledBuffer {
        let unused = self.unused.lock().pop();
        let memory = unused.unwrap_or_else(|| vec![0; self.buffer_bytes + ALIGNMENT]);
        let start = memory.as_ptr().addr().wrapping_neg() % ALIGNMENT;
        PooledBuffer { memory, start, len: self.buffer_bytes, pool: self.clone() }
    }

    /// Frees a part of the unused buffers. Regular calls empty the pool of an idle node.
    pub fn shrink(&self) {
        let mut unused = self.unused.lock();
        let kept = unused.len() * 3 / 4;
        unused.truncate(kept);
    }
}

impl PooledBuffer {
    /// Shortens the buffer to at most `len` bytes.
    pub fn truncate(&mut self, len: usize) {
        self.len = self.len.min(len);
    }
}

impl Deref for PooledBuffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.memory[self.start..][..self.len]
    }
}

impl DerefMut for PooledBuffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.memory[self.start..][..self.len]
    }
}

impl AsRef<[u8]> for PooledBuffer {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl Drop for PooledBuffer {
    fn drop(&mut self) {
        let mut unused = self.pool.unused.lock();
        if unused.len() < KEPT_BUFFERS {
            unused.push(std::mem::take(&mut self.memory));
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{Disk, temp_dir::TempDir};

    #[test]
    fn aligned_and_other_bytes_reach_a_real_file() {
        let (folder, pool) = (TempDir::new("buffer-pool").unwrap(), BufferPool::new(2 * ALIGNMENT));
        let file = Disk::real(folder.path()).unwrap().create("file", 0).unwrap();
        let mut buffer = pool.take();
        buffer.fill(7);
        let address = buffer.as_ptr();
        assert_eq!(address.addr() % ALIGNMENT, 0);
        file.write_through(&buffer, 0).unwrap();
        file.write_through(b"end", buffer.len() as u64).unwrap();
        let mut read = vec![0; buffer.len() + 3];
        file.read_at(&mut read, 0).unwrap();
        assert_eq!(read, [&buffer[..], b"end"].concat());
        drop(buffer);
        assert_eq!(pool.take().as_ptr(), address, "the pool reuses the buffer");
    }
}
