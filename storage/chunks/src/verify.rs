//! Checks the checksums of chunk files.

use core_types::Error;
use runtime::Disk;

use crate::{
    block::{BLOCK_BYTES, TRANSFER_BLOCKS},
    folder::ChunkFolder,
    id::ChunkId,
};

/// The first fault of a chunk file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkFault {
    /// Path of the file in the data directory.
    pub file: String,
    /// Position of the blocks that contain the fault, in bytes.
    pub offset: u64,
    /// Description of the fault.
    pub why: String,
}

/// Reads all chunks, and reports those that are damaged. Returns the number of files, and of the bytes that were read.
///
/// # Errors
/// If the folder cannot be listed.
pub fn verify(disk: &Disk, report: &mut dyn FnMut(ChunkFault)) -> Result<(u64, u64), Error> {
    let folder = ChunkFolder::new(disk.clone(), 0, 0);
    let chunks = folder.list()?;
    let mut bytes = 0;
    for &chunk in &chunks {
        match folder.check(chunk) {
            Ok(read) => bytes += read,
            Err(fault) => report(fault),
        }
    }
    Ok((chunks.len() as u64, bytes))
}

impl ChunkFolder {
    /// Reads a whole chunk, and returns its stored size in bytes.
    ///
    /// # Errors
    /// If the file is missing, damaged or unreadable.
    pub fn check(&self, chunk: ChunkId) -> Result<u64, ChunkFault> {
        let mut next = Some(0);
        let mut bytes = 0;
        while let Some(first) = next {
            let read = self.open(chunk).and_then(|file| file.read(first, TRANSFER_BLOCKS));
            let blocks = read.and_then(|blocks| blocks.check().map(|()| blocks)).map_err(|cause| {
                let offset = u64::from(first) * BLOCK_BYTES as u64;
                ChunkFault { file: chunk.path(), offset, why: cause.message.into_owned() }
            })?;
            bytes += blocks.stored.len() as u64;
            next = (!blocks.is_end).then(|| blocks.next());
        }
        Ok(bytes)
    }
}
