//! Stores the bytes of objects in *chunks*: files of up to 64.25 MiB that never change.
//!
//! - `block` defines the format. Nodes send each other blocks as they are stored, so a checksum is computed only once.
//! - `folder` creates, opens and removes the files. These operations block the thread until the disk answers.
//! - `name_digest` notices files that somebody else has deleted.
//! - `open_chunk` reads a file.
//! - `verify` checks whole files.
//!
//! This crate does not know which objects a chunk belongs to, or which nodes should have it.

#![warn(missing_docs)]

mod block;
mod descriptors;
mod folder;
mod id;
mod name_digest;
mod open_chunk;
#[cfg(test)]
mod tests;
mod verify;

pub use block::{
    BLOCK_DATA_BYTES, BlockWriter, Blocks, CHUNK_BLOCKS, TRANSFER_BLOCKS, TRANSFER_BYTES, block_count,
};
pub use folder::{ChunkFolder, ChunkPin, NewChunk};
pub use id::{ChunkId, FOLDER};
pub use open_chunk::OpenChunk;
pub use verify::{ChunkFault, verify};
