//! Describes a file of a node as a sequence of pieces, and reads a piece from a target.

use bytes::Bytes;
use core_types::{Error, NodeId};
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::{
    checksum::checksum_and_hash,
    signature::damaged,
    target::{PIECES_PREFIX, Target},
};

/// Maximum length of a piece, in bytes.
pub(crate) const PIECE_BYTES: u64 = 8 << 20;
/// Maximum number of files that are uploaded or downloaded at once.
pub(crate) const FILES_AT_ONCE: usize = 16;

/// Limits the memory of the pieces that are in transfer.
pub(crate) struct PieceMemory(Semaphore);

impl PieceMemory {
    /// Returns the memory for `count` pieces of the maximum length.
    pub(crate) fn for_pieces(count: usize) -> PieceMemory {
        PieceMemory(Semaphore::new(count * PIECE_BYTES as usize))
    }

    /// Waits for the memory of a piece with `len` bytes.
    pub(crate) async fn reserve(&self, len: u64) -> SemaphorePermit<'_> {
        self.0.acquire_many(len.min(PIECE_BYTES) as u32).await.expect("nothing closes the semaphore")
    }
}

/// A file of a node. It consists of its pieces, its tail, and zeros up to its length.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartFile {
    /// Path in the data directory.
    pub(crate) name: String,
    pub(crate) len: u64,
    /// Length and checksum of each piece.
    pub(crate) pieces: Vec<(u64, u64)>,
    /// Whole hash of each piece, because a checksum is too short to stop a forger. Older versions wrote none.
    #[serde(default)]
    pub(crate) hashes: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) tail: Vec<u8>,
    /// Identifies the file on the disk of its node, so that the node need not read it again after a restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) stamp: Option<u64>,
}

/// A piece of a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Piece {
    /// Name in the folder of the node. Pieces with other bytes have other names.
    pub(crate) name: String,
    pub(crate) offset: u64,
    pub(crate) len: u64,
    pub(crate) checksum: u64,
    hash: Option<String>,
}

/// Returns the folder with the pieces of a node.
pub(crate) fn folder_of(node: NodeId) -> String {
    format!("{PIECES_PREFIX}{node}")
}

/// Checks the files that the object `path` lists.
pub(crate) fn check_files(path: &str, files: &[PartFile]) -> Result<(), Error> {
    if let Some(PartFile { name, .. }) = files.iter().find(|file| !node::is_point_file(&file.name)) {
        return Err(Error::corrupt(format!("{path} lists the file {name:?}, which no node uploads")));
    }
    if files.iter().all(PartFile::is_valid) { Ok(()) } else { Err(damaged(path)) }
}

pub(crate) fn pieces_of(files: &[PartFile]) -> impl Iterator<Item = Piece> {
    files.iter().flat_map(PartFile::pieces)
}

impl PartFile {
    fn is_valid(&self) -> bool {
        self.pieces.iter().all(|(len, _)| *len <= PIECE_BYTES)
            && self.body_len() + self.tail.len() as u64 <= self.len
    }

    /// Returns the length of all pieces, in bytes.
    pub(crate) fn body_len(&self) -> u64 {
        self.pieces.iter().map(|(len, _)| len).sum()
    }

    pub(crate) fn pieces(&self) -> impl Iterator<Item = Piece> {
        self.pieces.iter().enumerate().scan(0, |offset, (at, &(len, checksum))| {
            *offset += len;
            Some(Piece::new(&self.name, *offset - len, len, checksum).with_hash(self.hashes.get(at).cloned()))
        })
    }
}

impl Piece {
    pub(crate) fn new(file: &str, offset: u64, len: u64, checksum: u64) -> Piece {
        Piece {
            name: format!("{}_{offset}_{len}_{checksum:016x}", file.replace('/', ".")),
            offset,
            len,
            checksum,
            hash: None,
        }
    }

    /// Sets the hash that [`Piece::read`] checks.
    pub(crate) fn with_hash(self, hash: Option<String>) -> Piece {
        Piece { hash, ..self }
    }

    /// Returns whether `name` has the form of the name of a piece.
    pub(crate) fn is_name(name: &str) -> bool {
        Piece::len_in_name(name).is_some()
    }

    /// Returns the length of the piece with this name, or `None` if no piece can have the name.
    pub(crate) fn len_in_name(name: &str) -> Option<u64> {
        let [checksum, len, offset, _file] = name.rsplitn(4, '_').collect::<Vec<_>>()[..] else {
            return None;
        };
        let is_checksum = checksum.len() == 16 && u64::from_str_radix(checksum, 16).is_ok();
        len.parse().ok().filter(|_| is_checksum && offset.parse::<u64>().is_ok())
    }

    pub(crate) fn path(&self, node: NodeId) -> String {
        format!("{}/{}", folder_of(node), self.name)
    }

    /// Returns whether `bytes` are this piece.
    pub(crate) fn matches(&self, bytes: &[u8]) -> bool {
        let (checksum, hash) = checksum_and_hash(bytes);
        bytes.len() as u64 == self.len
            && checksum == self.checksum
            && self.hash.as_ref().is_none_or(|listed| *listed == hash)
    }

    /// Downloads and checks this piece of the node `node`.
    pub(crate) async fn read(&self, target: &Target, node: NodeId) -> Result<Bytes, Error> {
        let path = self.path(node);
        let bytes = target.get(&path, self.len).await?;
        if !self.matches(&bytes) {
            return Err(Error::corrupt(format!("{path} is damaged: its length or its checksum is wrong")));
        }
        Ok(bytes)
    }
}
