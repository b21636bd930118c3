//! Stores the bytes of objects in *chunks*: files of up to 64.25 MiB that never change.
//!
//! - `block` defines the format. Nodes send each other blocks as they are stored, so a checksum is computed only once.
//! - `folder` creates, reads and removes the files. All its functions wait for the disk.
//! - `verify` checks all files of a stopped node.
//!
//! This crate does not know which objects a chunk belongs to, or which nodes should have it.

#![warn(missing_docs)]

mod block;
mod folder;
mod id;
#[cfg(test)]
mod tests;
mod verify;

pub use block::{
    BLOCK_DATA_BYTES, BlockWriter, Blocks, CHUNK_BLOCKS, TRANSFER_BLOCKS, TRANSFER_BYTES, block_count,
};
pub use folder::{ChunkFolder, ChunkPin, NewChunk};
pub use id::{ChunkId, FOLDER};
pub use verify::{ChunkFault, verify};
