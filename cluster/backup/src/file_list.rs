//! Groups the chunks of a node into *lists*, which are stored like pieces. Later points share the lists that are unchanged.
//!
//! The names of the chunks decide where a list ends. So a new or removed chunk changes only the list that contains it.

use bytes::Bytes;
use core_types::{Error, NodeId};
use serde::{Deserialize, Serialize};

use crate::{
    checksum::{checksum, checksum_and_hash},
    piece::{PIECE_BYTES, PartFile, Piece, check_files},
    signature::damaged,
    target::Target,
};

/// File name under which a list is stored as a piece, because a list belongs to no file.
const NAME: &str = "LIST";
/// Average number of files in a list.
const AVERAGE_FILES: u64 = 256;
/// Maximum number of files in a list. A chunk's entry has at most 1.2 KB, so a list fits in [`PIECE_BYTES`].
const MAX_FILES: usize = 4_096;

/// Refers to a list. The signature of a part covers the list through its hash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct FileList {
    len: u64,
    checksum: u64,
    hash: String,
    /// Total length of the listed files, in bytes.
    pub(crate) file_bytes: u64,
}

/// Splits files into lists, and returns each list with its bytes. The order of the files must not change between points.
pub(crate) fn split<'a>(files: &'a [&'a PartFile]) -> impl Iterator<Item = (FileList, Bytes)> + Send + 'a {
    let runs = files.split_inclusive(|file| checksum(file.name.as_bytes()).is_multiple_of(AVERAGE_FILES));
    runs.flat_map(|run| run.chunks(MAX_FILES)).map(|files| {
        let bytes = serde_json::to_vec(files).expect("all fields can be written as JSON");
        let (checksum, hash) = checksum_and_hash(&bytes);
        let file_bytes = files.iter().map(|file| file.body_len()).sum();
        (FileList { len: bytes.len() as u64, checksum, hash, file_bytes }, bytes.into())
    })
}

impl FileList {
    pub(crate) fn is_valid(&self) -> bool {
        self.len <= PIECE_BYTES
    }

    /// Returns the piece that contains the list.
    pub(crate) fn piece(&self) -> Piece {
        Piece::new(NAME, 0, self.len, self.checksum).with_hash(Some(self.hash.clone()))
    }

    /// Downloads and checks this list of the node `node`.
    pub(crate) async fn read(&self, target: &Target, node: NodeId) -> Result<Vec<PartFile>, Error> {
        let piece = self.piece();
        let (path, bytes) = (piece.path(node), piece.read(target, node).await?);
        let files: Vec<PartFile> = serde_json::from_slice(&bytes).map_err(|_| damaged(&path))?;
        check_files(&path, &files).map(|()| files)
    }
}
