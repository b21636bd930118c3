//! Names chunks and their files.

use serde::{Deserialize, Serialize};

/// Folder with the chunks of a node.
pub const FOLDER: &str = "chunks";

/// Identifies a chunk on all nodes. An id is never used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ChunkId {
    /// Number of the volume, whose nodes store the chunk.
    pub volume: u32,
    /// Random id of the writer that has created the chunk.
    pub writer: u64,
    /// Number of the chunk among those of its writer.
    pub number: u64,
}

impl ChunkId {
    /// Length of the binary form, in bytes.
    pub const BYTES: usize = 20;

    /// Returns the binary form, which sorts like the ids.
    pub fn to_bytes(self) -> Vec<u8> {
        [&self.volume.to_be_bytes()[..], &self.writer.to_be_bytes(), &self.number.to_be_bytes()].concat()
    }

    /// Reads the binary form. Returns `None` if the length is wrong.
    pub fn from_bytes(bytes: &[u8]) -> Option<ChunkId> {
        let (volume, rest) = bytes.split_first_chunk()?;
        let (writer, number) = rest.split_first_chunk()?;
        Some(ChunkId {
            volume: u32::from_be_bytes(*volume),
            writer: u64::from_be_bytes(*writer),
            number: u64::from_be_bytes(number.try_into().ok()?),
        })
    }

    /// Returns the path of the chunk's file in the data directory.
    pub fn path(self) -> String {
        format!("{FOLDER}/{self}")
    }

    /// Returns the chunk whose file has this name. Returns `None` for other files.
    pub(crate) fn of_file(name: &str) -> Option<ChunkId> {
        let mut numbers = name.split('-').map(|digits| u64::from_str_radix(digits, 16).ok());
        let volume = numbers.next()??.try_into().ok()?;
        let chunk = ChunkId { volume, writer: numbers.next()??, number: numbers.next()?? };
        (chunk.to_string() == name).then_some(chunk)
    }
}

impl std::fmt::Display for ChunkId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:02x}-{:016x}-{:x}", self.volume, self.writer, self.number)
    }
}
