//! Uploads the files of one node at one restore point, as far as the target lacks them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use core_types::{Error, NodeId};
use futures_util::{StreamExt, TryFutureExt, TryStreamExt, stream};
use node::{CapturedFile, CapturedPoint};
use runtime::{Disk, FileId};

use crate::{
    checksum::checksum_and_hash,
    disk_work::on_disk,
    file_list::{self, FileList},
    listing,
    part::{PART_BYTES_MAX, Part},
    piece::{PIECE_BYTES, PartFile, Piece, folder_of},
    signature::seal,
    target::Target,
};

/// Number of files that are uploaded at once. Each has one piece in memory.
const FILES_AT_ONCE: usize = 3;
/// Number of unchanged files after which the upload lets other tasks run.
const FILES_PER_TURN: usize = 256;
/// A shorter last piece of a growing file is uploaded again with the new bytes. Otherwise, the WAL of a quiet node
/// would consist of thousands of tiny pieces.
const SHORT_PIECE_BYTES: u64 = 64 << 10;
/// Number of bytes at the start of a file that change when the file is encrypted with another key.
const HEAD_BYTES: u64 = 64;

/// Uploads the points of one run of a node. It remembers the checksums of the files, so that it reads each file once.
/// Names of files may be used again after a restart, so a new run needs a new uploader.
pub struct Uploader {
    /// The node's data directory.
    disk: Disk,
    known: BTreeMap<String, KnownFile>,
    /// The value of [`Part::previous_ms`] for the next point.
    pub(crate) previous_ms: Option<u64>,
}

/// A file of the previous point.
#[derive(Clone)]
struct KnownFile {
    /// The first bytes of the file, and its [version](CapturedFile::version).
    head: (Vec<u8>, Option<FileId>),
    /// See [`CapturedFile::chunk_generation`].
    chunk_generation: Option<u64>,
    file: PartFile,
}

/// What the uploads of all files of a point share.
struct Upload {
    disk: Disk,
    target: Target,
    node: NodeId,
    /// Names of the node's pieces in the target.
    stored: BTreeSet<String>,
}

impl Uploader {
    /// Creates an uploader for the node with this data directory. The master key of `disk` signs the parts.
    pub fn new(disk: Disk) -> Uploader {
        Uploader { disk, known: BTreeMap::new(), previous_ms: None }
    }

    /// Uploads the missing pieces of a point, and then its part. Calls `on_file` after each file.
    ///
    /// # Errors
    /// If the target fails or belongs to another cluster, or if a file cannot be read. The uploaded pieces stay, and
    /// the next point uses them.
    pub async fn upload(
        &mut self,
        target: &Target,
        point: CapturedPoint,
        on_file: &(dyn Fn() + Sync),
    ) -> Result<(), Error> {
        let CapturedPoint { description, identity, files } = point;
        target.check_cluster(identity.cluster).await?;
        // The target is asked each time, so that a piece that somebody has deleted is uploaded again.
        let stored = target.list(&folder_of(identity.node)).await?.into_iter().collect();
        let upload = Upload { disk: self.disk.clone(), target: target.clone(), node: identity.node, stored };
        let uploads = stream::iter(files.into_iter().enumerate()).map(|(place, file)| {
            let known = self.known.get(file.name()).filter(|_| !file.is_replaceable()).cloned();
            upload.upload_unless_known(place, file, known, on_file).map_ok(move |known| (place, known))
        });
        let mut uploaded: Vec<_> = uploads.buffer_unordered(FILES_AT_ONCE).try_collect().await?;
        uploaded.sort_unstable_by_key(|(place, _)| *place);
        let (mut chunks, mut files) = (Vec::new(), Vec::new());
        for (_, known) in &uploaded {
            if known.chunk_generation.is_some() {
                chunks.push(&known.file)
            } else {
                files.push(known.file.clone())
            }
        }
        let lists = upload.upload_lists(&chunks).await;
        self.known = uploaded.into_iter().map(|(_, known)| (known.file.name.clone(), known)).collect();
        let part = Part {
            disk_format: node::DISK_FORMAT,
            cluster: identity.cluster,
            node: identity.node,
            previous_ms: self.previous_ms.filter(|previous_ms| *previous_ms < description.time_ms),
            point: description,
            files,
            lists: lists?,
        };
        let path = listing::path_of(&part);
        let sealed = seal(&path, &part, self.disk.master_key().as_ref());
        if sealed.len() as u64 > PART_BYTES_MAX {
            return Err(Error::invalid("the files of this node are too large for a restore point"));
        }
        target.put(&path, sealed).await
    }
}

impl Upload {
    /// Uploads the file at this place of its point. Opens no unchanged chunk, because there may be millions.
    async fn upload_unless_known(
        &self,
        place: usize,
        captured: CapturedFile,
        known: Option<KnownFile>,
        on_file: &(dyn Fn() + Sync),
    ) -> Result<KnownFile, Error> {
        if place.is_multiple_of(FILES_PER_TURN) {
            self.yield_now().await;
        }
        let is_unchanged = |known: &KnownFile| {
            known.chunk_generation.is_some()
                && known.chunk_generation == captured.chunk_generation()
                && known.file.pieces().all(|piece| self.stored.contains(&piece.name))
        };
        let uploaded = match known {
            Some(known) if is_unchanged(&known) => known,
            known => self.upload_file(Arc::new(captured), known).await?,
        };
        on_file();
        Ok(uploaded)
    }

    /// Lets the other tasks of this thread run. Tests with a disk in memory have no async runtime.
    async fn yield_now(&self) {
        if self.disk.is_real() {
            runtime::task::yield_now().await;
        }
    }

    async fn upload_file(
        &self,
        captured: Arc<CapturedFile>,
        known: Option<KnownFile>,
    ) -> Result<KnownFile, Error> {
        let own = captured.clone();
        let describe = move || {
            let (len, body_len) = own.lengths()?;
            Ok((len, body_len, (own.read(0, body_len.min(HEAD_BYTES))?, own.version()?)))
        };
        let (len, body_len, head) = on_disk(&self.disk, describe).await?;
        let known = known.filter(|known| known.head == head && known.file.body_len() <= body_len);
        let pieces =
            known.as_ref().map(|known| self.reusable_pieces(&known.file, body_len)).unwrap_or_default();
        let hashes = known.into_iter().flat_map(|known| known.file.hashes).take(pieces.len()).collect();
        let mut file = PartFile {
            name: captured.name().to_owned(),
            len,
            pieces,
            hashes,
            tail: captured.tail().to_vec(),
        };
        while file.body_len() < body_len {
            let (offset, own) = (file.body_len(), captured.clone());
            let len = PIECE_BYTES.min(body_len - offset);
            let read = move || {
                Ok(own.read(offset, len).map(|bytes| (checksum_and_hash(&bytes), Bytes::from(bytes)))?)
            };
            let ((checksum, hash), bytes) = on_disk(&self.disk, read).await?;
            self.put_if_missing(&Piece::new(&file.name, offset, len, checksum), bytes).await?;
            file.pieces.push((len, checksum));
            file.hashes.push(hash);
        }
        let chunk_generation = captured.chunk_generation();
        // This frees the file's space, if the node has removed the file meanwhile.
        let release = move || {
            drop(captured);
            Ok(())
        };
        on_disk(&self.disk, release).await?;
        Ok(KnownFile { head, chunk_generation, file })
    }

    async fn upload_lists(&self, chunks: &[&PartFile]) -> Result<Vec<FileList>, Error> {
        let mut lists = Vec::new();
        for (list, bytes) in file_list::split(chunks) {
            self.put_if_missing(&list.piece(), bytes).await?;
            lists.push(list);
            self.yield_now().await;
        }
        Ok(lists)
    }

    async fn put_if_missing(&self, piece: &Piece, bytes: Bytes) -> Result<(), Error> {
        if !self.stored.contains(&piece.name) {
            self.target.put(&piece.path(self.node), bytes).await?;
            metrics::counter!("holdfast_backup_uploaded_bytes_total").increment(piece.len);
        }
        Ok(())
    }

    /// Returns the first pieces of `known` that need not be read again. The file has `body_len` bytes now.
    fn reusable_pieces(&self, known: &PartFile, body_len: u64) -> Vec<(u64, u64)> {
        let stored = known.pieces().take_while(|piece| self.stored.contains(&piece.name));
        let mut pieces: Vec<_> = stored.map(|piece| (piece.len, piece.checksum)).collect();
        pieces.pop_if(|(len, _)| *len < SHORT_PIECE_BYTES && known.body_len() < body_len);
        pieces
    }
}
