//! Groups the immutable files of a node into *lists*, which are stored like pieces. Later points share unchanged lists.
//!
//! The names of the files decide where a list ends. So a new or removed file changes only the list that contains it.

use std::collections::BTreeSet;

use bytes::Bytes;
use core_types::{Error, NodeId};
use runtime::{Disk, DiskError, STANDBY_FOLDER};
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
/// Maximum number of files and pieces in a list. Each takes at most 200 bytes, so a list fits in [`PIECE_BYTES`].
const ENTRIES_MAX: usize = 32_768;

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
    let shorten = |run: &'a [&'a PartFile]| {
        let entries_max = run.iter().map(|file| 1 + file.pieces.len()).max().unwrap_or(1);
        run.chunks((ENTRIES_MAX / entries_max).max(1))
    };
    runs.flat_map(shorten).map(|files| {
        let bytes = serde_json::to_vec(files).expect("all fields can be written as JSON");
        let (checksum, hash) = checksum_and_hash(&bytes);
        let file_bytes = files.iter().map(|file| file.body_len()).sum();
        (FileList { len: bytes.len() as u64, checksum, hash, file_bytes }, bytes.into())
    })
}

/// Removes the copies that [`FileList::read_and_keep`] has made, except those of the `needed` lists.
pub(crate) fn remove_copies(disk: &Disk, needed: &[FileList]) -> Result<(), DiskError> {
    let needed = BTreeSet::from_iter(needed.iter().map(|list| list.piece().name));
    let mut names = disk.list(STANDBY_FOLDER)?;
    names.retain(|name| name.starts_with(NAME) && !needed.contains(name));
    names.iter().try_for_each(|name| disk.remove(&format!("{STANDBY_FOLDER}/{name}")))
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
        self.decode(&self.piece().read(target, node).await?, node)
    }

    /// Works like [`FileList::read`], but keeps a copy on the disk of a follower, and prefers that copy. Without its lists,
    /// a follower could not use its files after the target has lost one.
    pub(crate) async fn read_and_keep(
        &self,
        target: &Target,
        node: NodeId,
        disk: &Disk,
    ) -> Result<Vec<PartFile>, Error> {
        let piece = self.piece();
        let path = format!("{STANDBY_FOLDER}/{}", piece.name);
        if let Some(bytes) = disk.read(&path, self.len).ok().filter(|bytes| piece.matches(bytes)) {
            return self.decode(&bytes, node);
        }
        let bytes = piece.read(target, node).await?;
        disk.replace_atomically(&path, &bytes)?;
        self.decode(&bytes, node)
    }

    fn decode(&self, bytes: &[u8], node: NodeId) -> Result<Vec<PartFile>, Error> {
        let path = self.piece().path(node);
        let files: Vec<PartFile> = serde_json::from_slice(bytes).map_err(|_| damaged(&path))?;
        check_files(&path, &files).map(|()| files)
    }
}
