//! Defines the part of a restore point that one node uploads: the list of its files and of their pieces.
//!
//! A part is one line of JSON, and a line with its checksum. All checksums have 16 hex digits.

use bytes::Bytes;
use core_types::{Error, NodeId};
use node::PointDescription;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::target::Target;

/// Maximum length of a piece, in bytes.
pub(crate) const PIECE_BYTES: u64 = 8 << 20;
/// Maximum length of a part, in bytes. This is enough for the pieces of 50 TB.
const PART_BYTES_MAX: u64 = 256 << 20;
/// Length of the last line of a part, in bytes.
const CHECKSUM_LINE: usize = 17;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    /// Format of the files: see [`node::DISK_FORMAT`].
    pub(crate) disk_format: u32,
    pub(crate) cluster: u128,
    pub(crate) node: NodeId,
    pub(crate) point: PointDescription,
    pub(crate) files: Vec<PartFile>,
}

/// A file of a node. It consists of its pieces, its tail, and zeros up to its length.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartFile {
    /// Path in the data directory.
    pub(crate) name: String,
    pub(crate) len: u64,
    /// Length and checksum of each piece.
    pub(crate) pieces: Vec<(u64, u64)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) tail: Vec<u8>,
}

/// A piece of a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Piece {
    /// Name in the folder of the node. Pieces with other bytes have other names.
    pub(crate) name: String,
    pub(crate) offset: u64,
    pub(crate) len: u64,
    pub(crate) checksum: u64,
}

/// Returns the first 64 bits of the SHA-256 hash. A CRC would not tell pieces apart: a file that ends with its own CRC,
/// such as the manifest, has the same CRC whatever it contains.
pub(crate) fn checksum(bytes: &[u8]) -> u64 {
    Sha256::digest(bytes).iter().take(8).fold(0, |checksum, byte| checksum << 8 | u64::from(*byte))
}

/// Returns the stored form of a part: one line with `json`, and one line with the checksum of the first.
pub(crate) fn with_checksum(json: &[u8]) -> Bytes {
    let mut bytes = [json, b"\n"].concat();
    bytes.extend(format!("{:016x}\n", checksum(&bytes)).into_bytes());
    bytes.into()
}

/// Returns the folder with the pieces of a node.
pub(crate) fn folder_of(node: NodeId) -> String {
    format!("node-{node}")
}

impl Part {
    pub(crate) fn encode(&self) -> Bytes {
        with_checksum(&serde_json::to_vec(self).expect("all fields can be written as JSON"))
    }

    /// Downloads and checks the part with this path.
    pub(crate) async fn read(target: &Target, path: &str) -> Result<Part, Error> {
        let bytes = target.get(path, PART_BYTES_MAX).await?;
        Part::decode(&bytes).map_err(|cause| Error::new(cause.kind, format!("{path} {cause}")))
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Part, Error> {
        let damaged = || Error::corrupt("is damaged: its content or its checksum is wrong");
        let (line, last) = bytes.split_at(bytes.len().saturating_sub(CHECKSUM_LINE));
        if last != format!("{:016x}\n", checksum(line)).as_bytes() {
            return Err(damaged());
        }
        let part: Part = serde_json::from_slice(line).map_err(|_| damaged())?;
        if part.files.iter().all(PartFile::is_valid) { Ok(part) } else { Err(damaged()) }
    }

    pub(crate) fn pieces(&self) -> impl Iterator<Item = Piece> {
        self.files.iter().flat_map(PartFile::pieces)
    }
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
        self.pieces.iter().scan(0, |offset, &(len, checksum)| {
            *offset += len;
            Some(Piece::new(&self.name, *offset - len, len, checksum))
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
        }
    }

    /// Returns whether `name` has the form of the name of a piece.
    pub(crate) fn is_name(name: &str) -> bool {
        let [checksum, len, offset, _file] = name.rsplitn(4, '_').collect::<Vec<_>>()[..] else {
            return false;
        };
        let is_checksum = checksum.len() == 16 && u64::from_str_radix(checksum, 16).is_ok();
        is_checksum && len.parse::<u64>().is_ok() && offset.parse::<u64>().is_ok()
    }

    pub(crate) fn path(&self, node: NodeId) -> String {
        format!("{}/{}", folder_of(node), self.name)
    }

    /// Downloads and checks this piece of the node `node`.
    pub(crate) async fn read(&self, target: &Target, node: NodeId) -> Result<Bytes, Error> {
        let path = self.path(node);
        let bytes = target.get(&path, self.len).await?;
        if bytes.len() as u64 != self.len || checksum(&bytes) != self.checksum {
            return Err(Error::corrupt(format!("{path} is damaged: its length or its checksum is wrong")));
        }
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use crc_fast::CrcAlgorithm;

    use super::*;

    #[test]
    fn files_that_end_with_their_own_crc_have_different_checksums() {
        let with_crc =
            |body: &[u8]| [body, &crc_fast::checksum(CrcAlgorithm::Crc64Nvme, body).to_le_bytes()].concat();
        assert_ne!(checksum(&with_crc(b"one")), checksum(&with_crc(b"two")));
    }
}
