//! Uploads the files of one node at one restore point, as far as the target lacks them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use core_types::{Error, ErrorKind, NodeId};
use futures_util::{StreamExt, TryFutureExt, TryStreamExt, stream};
use node::{CapturedFile, CapturedPoint, NodeIdentity};
use runtime::{Disk, FileId};

use crate::{
    checksum::{checksum, checksum_and_hash},
    disk_work::on_disk,
    file_list::{self, FileList},
    history::split_fault,
    listing::{self, list_points, read_part},
    part::{PART_BYTES_MAX, Part, StandbyPart},
    piece::{FILES_AT_ONCE, PIECE_BYTES, PartFile, Piece, PieceMemory, folder_of, pieces_of},
    signature::{Trust, seal},
    target::Target,
};

/// Limits the memory of an upload to this many pieces of the maximum length.
const LARGEST_PIECES: usize = 4;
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
    /// The files of the previous point. The target has all their pieces, unless `stored` is `None`.
    known: BTreeMap<String, KnownFile>,
    /// Names of the lists of the previous point, and of the pieces of its other files. `None` if the target must be asked.
    stored: Option<BTreeSet<String>>,
    /// During a cleanup, the names of the pieces that it must keep.
    spared: Option<BTreeSet<String>>,
    /// Names of the pieces that had a wrong size in the last cleanup. The next successful upload empties this set.
    damaged: BTreeSet<String>,
    /// See [`Uploader::take_total_loss`].
    has_lost_all: bool,
    /// The value of [`Part::previous_ms`] for the next point.
    pub(crate) previous_ms: Option<u64>,
    /// The value of [`Part::standby`] for the next point.
    pub(crate) standby: Option<StandbyPart>,
    /// Size of all pieces of this node in the target, as of the last upload, in bytes.
    pub(crate) kept_bytes: u64,
    /// Size of all pieces and parts that this uploader has uploaded, in bytes.
    pub(crate) uploaded_bytes: u64,
}

/// A file of the previous point.
#[derive(Clone)]
struct KnownFile {
    /// The first bytes of the file, and its [version](CapturedFile::version). `None` for a file of an earlier run.
    head: Option<(Vec<u8>, Option<FileId>)>,
    /// See [`CapturedFile::chunk_generation`].
    chunk_generation: Option<u64>,
    /// See [`CapturedFile::is_immutable`].
    is_immutable: bool,
    file: PartFile,
}

/// What the uploads of all files of a point share.
struct Upload {
    disk: Disk,
    target: Target,
    node: NodeId,
    /// Names of pieces that the target has.
    stored: BTreeSet<String>,
    memory: PieceMemory,
    /// Size of the pieces that this upload has added to the target, in bytes.
    new_bytes: AtomicU64,
}

impl Uploader {
    /// Creates an uploader for the node with this data directory. The master key of `disk` signs the parts.
    pub fn new(disk: Disk) -> Uploader {
        Uploader {
            disk,
            known: BTreeMap::new(),
            stored: None,
            spared: None,
            damaged: BTreeSet::new(),
            has_lost_all: false,
            previous_ms: None,
            standby: None,
            kept_bytes: 0,
            uploaded_bytes: 0,
        }
    }

    /// Fails unless the target belongs to `cluster`. A target that has lost its marker has probably lost pieces too, so
    /// the next upload then lists them again.
    pub(crate) async fn check_target(&mut self, target: &Target, cluster: u128) -> Result<(), Error> {
        let is_renewed = match target.renew_claim(cluster).await {
            // An empty bucket has lost everything. An empty directory may only lack its device.
            Err(missing) if missing.kind == ErrorKind::NotFound && target.is_bucket() => {
                target.claim(cluster).await?;
                tracing::warn!("{} has lost all restore points, so the backups begin anew", target.url());
                self.has_lost_all = true;
                true
            }
            Err(missing) if missing.kind == ErrorKind::NotFound => {
                let advice = "mount its file system, or begin anew with `holdfast backup start`";
                return Err(Error::not_found(format!("{missing}: {advice}")));
            }
            renewed => renewed?,
        };
        if is_renewed {
            self.stored = None;
        }
        Ok(())
    }

    /// Returns whether the target was found empty since the last call.
    pub(crate) fn take_total_loss(&mut self) -> bool {
        std::mem::take(&mut self.has_lost_all)
    }

    /// Begins to note the pieces that the previous point and all later ones need.
    pub(crate) fn begin_cleanup(&mut self) {
        let known = self.known.values().flat_map(|known| known.file.pieces()).map(|piece| piece.name);
        self.spared = Some(known.chain(self.stored.iter().flatten().cloned()).collect());
    }

    /// Returns whether the running cleanup must keep a piece.
    pub(crate) fn needs(&self, piece: &str) -> bool {
        self.spared.as_ref().is_none_or(|spared| spared.contains(piece))
    }

    /// Ends a cleanup. The next point lists the pieces, so that one that somebody has deleted is uploaded again.
    /// It also uploads the `damaged` pieces again, although the target lists their names.
    pub(crate) fn end_cleanup(&mut self, damaged: BTreeSet<String>) {
        (self.spared, self.stored) = (None, None);
        self.damaged = damaged;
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
        self.check_target(target, identity.cluster).await?;
        let stored = match self.stored.take() {
            Some(stored) => stored,
            None => self.list_pieces(target, &identity, &files).await?,
        };
        let (disk, memory) = (self.disk.clone(), PieceMemory::for_pieces(LARGEST_PIECES));
        let upload =
            Upload { disk, target: target.clone(), node: identity.node, stored, memory, new_bytes: 0.into() };
        let uploads = stream::iter(files.into_iter().enumerate()).map(|(place, file)| {
            let known = self.known.get(file.name()).filter(|_| !file.is_replaceable()).cloned();
            upload.upload_unless_known(place, file, known, on_file).map_ok(move |known| (place, known))
        });
        let mut uploaded: Vec<_> = uploads.buffer_unordered(FILES_AT_ONCE).try_collect().await?;
        uploaded.sort_unstable_by_key(|(place, _)| *place);
        let (mut immutable, others): (Vec<_>, Vec<_>) =
            uploaded.iter().map(|(_, known)| known).partition(|known| known.is_immutable);
        // The chunks keep their order. Compactions change that of the SSTs.
        immutable.sort_by_key(|known| known.chunk_generation.is_none().then_some(&known.file.name));
        let lists = upload.upload_lists(&Vec::from_iter(immutable.iter().map(|known| &known.file))).await;
        let files = others.iter().map(|known| known.file.clone()).collect();
        if let Some(spared) = &mut self.spared {
            let is_new = |file: &&PartFile| {
                self.known.get(&file.name).is_none_or(|known| known.file.pieces != file.pieces)
            };
            let new = uploaded.iter().map(|(_, known)| &known.file).filter(is_new);
            let lists = lists.iter().flatten().map(FileList::piece);
            spared.extend(new.flat_map(PartFile::pieces).chain(lists).map(|piece| piece.name));
        }
        self.known = uploaded.into_iter().map(|(_, known)| (known.file.name.clone(), known)).collect();
        let part = Part {
            disk_format: node::DISK_FORMAT,
            cluster: identity.cluster,
            node: identity.node,
            previous_ms: self.previous_ms.filter(|previous_ms| *previous_ms < description.time_ms),
            point: description,
            files,
            lists: lists?,
            standby: self.standby.clone(),
        };
        let path = listing::path_of(&part);
        let sealed = seal(&path, &part, self.disk.master_key().as_ref());
        if sealed.len() as u64 > PART_BYTES_MAX {
            return Err(Error::invalid("the files of this node are too large for a restore point"));
        }
        self.damaged.clear();
        let new_bytes = upload.new_bytes.into_inner();
        self.kept_bytes += new_bytes;
        self.uploaded_bytes += new_bytes + sealed.len() as u64;
        let stored = pieces_of(&part.files).chain(part.lists.iter().map(FileList::piece));
        self.stored = Some(stored.map(|piece| piece.name).collect());
        target.put(&path, sealed).await.inspect_err(|_| self.stored = None)
    }

    /// Returns the names of the node's pieces in the target. Each file that lacks a piece there will be read again.
    async fn list_pieces(
        &mut self,
        target: &Target,
        identity: &NodeIdentity,
        files: &[CapturedFile],
    ) -> Result<BTreeSet<String>, Error> {
        if self.known.is_empty() {
            let trust = Trust { master_keys: Vec::from_iter(self.disk.master_key()), ..Trust::default() };
            let names = files.iter().map(CapturedFile::name).collect();
            self.known =
                split_fault(files_of_last_part(target, identity, &trust, &names).await)?.unwrap_or_default();
        }
        let listed = target.list(&folder_of(identity.node)).await?;
        let stored = BTreeSet::from_iter(listed.into_iter().filter(|name| !self.damaged.contains(name)));
        self.kept_bytes =
            stored.iter().filter_map(|name| Piece::len_in_name(name)).fold(0, u64::saturating_add);
        for known in self.known.values_mut() {
            if known.file.pieces().any(|piece| !stored.contains(&piece.name)) {
                // The file keeps its list of pieces, so that the next upload splits it as before. The lost pieces then
                // return under their old names, which also repairs the earlier points.
                known.head = None;
                known.file.stamp = None;
                known.chunk_generation = None;
            }
        }
        Ok(stored)
    }
}

/// Returns the files with these `names` in the newest part that a node has uploaded.
async fn files_of_last_part(
    target: &Target,
    identity: &NodeIdentity,
    trust: &Trust,
    names: &BTreeSet<&str>,
) -> Result<BTreeMap<String, KnownFile>, Error> {
    let mut known = BTreeMap::new();
    let path =
        list_points(target).await?.into_iter().rev().find_map(|mut point| point.parts.remove(&identity.node));
    let Some(path) = path else { return Ok(known) };
    let Part { files, lists, node, .. } = read_part(target, identity.cluster, &path, trust).await?;
    let mut add = |files: Vec<PartFile>| {
        for file in files.into_iter().filter(|file| names.contains(file.name.as_str())) {
            known.insert(
                file.name.clone(),
                KnownFile { head: None, chunk_generation: None, is_immutable: false, file },
            );
        }
    };
    add(files);
    let reads =
        stream::iter(BTreeSet::from_iter(lists)).map(|list| async move { list.read(target, node).await });
    let mut reads = reads.buffer_unordered(FILES_AT_ONCE);
    while let Some(files) = reads.try_next().await? {
        add(files);
    }
    Ok(known)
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
            known.chunk_generation.is_some() && known.chunk_generation == captured.chunk_generation()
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
            Ok((len, body_len, (own.read(0, body_len.min(HEAD_BYTES))?, own.version()?), own.stamp()?))
        };
        let (len, body_len, head, stamp) = on_disk(&self.disk, describe).await?;
        let stamp =
            stamp.map(|stamp| checksum(&[stamp.map(u64::to_le_bytes).as_flattened(), &head.0].concat()));
        let is_same = |known: &KnownFile| match &known.head {
            Some(known_head) => *known_head == head,
            None => stamp.is_some() && known.file.stamp == stamp,
        };
        let (name, tail) = (captured.name().to_owned(), captured.tail().to_vec());
        let mut file = PartFile { name, len, pieces: Vec::new(), hashes: Vec::new(), tail, stamp };
        // A file that must be read again is split as before, so that the target has the pieces that are unchanged.
        let mut earlier_pieces = Vec::new().into_iter();
        match known {
            Some(known) if is_same(&known) && known.file.body_len() <= body_len => {
                let has_grown = known.file.body_len() < body_len;
                (file.pieces, file.hashes) = (known.file.pieces, known.file.hashes);
                file.pieces.pop_if(|(len, _)| *len < SHORT_PIECE_BYTES && has_grown);
                file.hashes.truncate(file.pieces.len());
            }
            Some(known) => earlier_pieces = known.file.pieces.into_iter(),
            None => {}
        }
        while file.body_len() < body_len {
            let (offset, own) = (file.body_len(), captured.clone());
            let len = earlier_pieces.next().map_or(PIECE_BYTES, |(len, _)| len).min(body_len - offset);
            let _memory = self.memory.reserve(len).await;
            let read = move || {
                Ok(own.read(offset, len).map(|bytes| (checksum_and_hash(&bytes), Bytes::from(bytes)))?)
            };
            let ((checksum, hash), bytes) = on_disk(&self.disk, read).await?;
            self.put_if_missing(&Piece::new(&file.name, offset, len, checksum), bytes).await?;
            file.pieces.push((len, checksum));
            file.hashes.push(hash);
        }
        let (chunk_generation, is_immutable) = (captured.chunk_generation(), captured.is_immutable());
        // This frees the file's space, if the node has removed the file meanwhile.
        let release = move || {
            drop(captured);
            Ok(())
        };
        on_disk(&self.disk, release).await?;
        Ok(KnownFile { head: Some(head), chunk_generation, is_immutable, file })
    }

    async fn upload_lists(&self, files: &[&PartFile]) -> Result<Vec<FileList>, Error> {
        let mut lists = Vec::new();
        for (list, bytes) in file_list::split(files) {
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
            self.new_bytes.fetch_add(piece.len, Ordering::Relaxed);
        }
        Ok(())
    }
}
