//! Brings a directory to the files that one node had at a restore point, whatever the directory contains before.
//!
//! Only the pieces that differ are downloaded. A file whose content is unknown is compared by the hashes of its pieces.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::ready,
    ops::Range,
    sync::Arc,
};

use core_types::{Error, NodeId};
use futures_util::{StreamExt, stream};
use runtime::{Disk, DiskError, File, sync::Mutex};

use crate::{
    disk_work::on_disk,
    file_list::FileList,
    part::{Part, PartFiles},
    piece::{FILES_AT_ONCE, PartFile, Piece, PieceMemory},
    target::{self, Target},
};

/// Number of pieces of one file that are downloaded at once. A segment of the WAL may have hundreds of short ones.
const PIECES_AT_ONCE: usize = 4;
/// Number of bytes that are checked for zeros at once.
const ZEROS_BYTES: u64 = 1 << 20;

/// A directory with the files of one node.
pub(crate) struct Mirror {
    /// The directory, without decryption.
    disk: Disk,
    node: NodeId,
    /// The files whose durable content is known.
    held: Mutex<PartFiles>,
    /// The lists of the last part.
    lists: BTreeMap<FileList, Vec<Arc<PartFile>>>,
    /// `true` if the directory [keeps the lists](FileList::read_and_keep) too.
    keeps_lists: bool,
    memory: PieceMemory,
}

impl Mirror {
    /// Refers to a directory whose content is unknown.
    pub(crate) fn new(disk: &Disk, node: NodeId) -> Mirror {
        let (held, lists) = Default::default();
        Mirror {
            disk: disk.below().clone(),
            node,
            held,
            lists,
            keeps_lists: false,
            memory: PieceMemory::for_pieces(2 * PIECES_AT_ONCE),
        }
    }

    /// Works like [`Mirror::new`], for the directory of a follower.
    pub(crate) fn of_follower(disk: &Disk, node: NodeId) -> Mirror {
        Mirror { keeps_lists: true, ..Mirror::new(disk, node) }
    }

    /// Takes for granted that the directory has these files, as far as their names exist.
    pub(crate) fn assume(&mut self, files: PartFiles) {
        *self.held.lock() = files;
    }

    /// Returns all files of a part. Downloads only the lists that the previous call has not needed.
    pub(crate) async fn files_of(&mut self, target: &Target, part: &Part) -> Result<PartFiles, Error> {
        let new = part.lists.iter().filter(|list| !self.lists.contains_key(list));
        let copies = self.keeps_lists.then_some(&self.disk);
        let reads = Vec::from_iter(new.map(|list| async move {
            match copies {
                Some(disk) => (list, list.read_and_keep(target, part.node, disk).await),
                None => (list, list.read(target, part.node).await),
            }
        }));
        let mut reads = stream::iter(reads).buffer_unordered(FILES_AT_ONCE);
        while let Some((list, files)) = reads.next().await {
            self.lists.insert(list.clone(), files?.into_iter().map(Arc::new).collect());
        }
        let needed = BTreeSet::from_iter(&part.lists);
        self.lists.retain(|list, _| needed.contains(list));
        let mut files = part.files_where(|_| true);
        files.extend(self.lists.values().flatten().map(|file| (file.name.clone(), file.clone())));
        Ok(files)
    }

    /// Returns the names of the known files that [`Mirror::update`] would change or remove.
    pub(crate) fn changes(&self, files: &PartFiles) -> Result<Vec<String>, DiskError> {
        let (present, held) = (self.names()?, self.held.lock());
        let changes =
            held.iter().filter(|(name, file)| files.get(*name) != Some(file) || !present.contains(*name));
        Ok(changes.map(|(name, _)| name.clone()).collect())
    }

    /// Makes `files` the only files of restore points in the directory, durably.
    ///
    /// # Errors
    /// `NotFound` or `Corrupt` with the name of a piece that is missing or damaged. Otherwise an error of the target or
    /// of the disk. The next call keeps what has arrived.
    pub(crate) async fn update(&mut self, target: &Target, files: &PartFiles) -> Result<(), Error> {
        let (present, others): (BTreeSet<_>, _) =
            self.names()?.into_iter().partition(|name| files.contains_key(name));
        self.held.lock().retain(|name, _| present.contains(name));
        others.iter().try_for_each(|name| self.disk.remove(name))?;
        let needed = BTreeSet::from_iter(files.keys().filter_map(|name| Some(name.split_once('/')?.0)));
        let mut folders = self.disk.folders()?;
        for folder in needed.into_iter().filter(|folder| !folders.iter().any(|known| known == folder)) {
            self.disk.make_folder(folder)?;
        }
        let mut changed =
            Vec::from_iter(files.values().filter(|file| self.held.lock().get(&file.name) != Some(file)));
        // The point may expire meanwhile. Later points share few pieces of its WAL, and most of its chunks.
        changed.sort_by_key(|file| {
            (file.name.starts_with(node::CHUNK_FOLDER), !file.name.starts_with(node::LOG_FOLDER))
        });
        for_each(changed, FILES_AT_ONCE, |file| self.update_file(target, file)).await?;
        folders = self.disk.folders()?;
        folders.retain(|folder| folder.is_empty() || node::POINT_FOLDERS.contains(&folder.as_str()));
        Ok(folders.iter().try_for_each(|folder| self.disk.sync_folder(folder))?)
    }

    /// Returns the names of the files that a restore point can contain.
    fn names(&self) -> Result<BTreeSet<String>, DiskError> {
        let mut names =
            BTreeSet::from_iter(self.disk.list("")?.into_iter().filter(|name| node::is_point_file(name)));
        for folder in node::POINT_FOLDERS {
            names.extend(target::list(&self.disk, folder)?.iter().map(|name| format!("{folder}/{name}")));
        }
        Ok(names)
    }

    async fn update_file(&self, target: &Target, wanted: &Arc<PartFile>) -> Result<(), Error> {
        let held = self.held.lock().remove(&wanted.name);
        // This task creates the file itself. A blocking thread could create it after the caller has emptied the
        // directory.
        let (file, is_new) = self.open(wanted)?;
        let (file, held) = (Arc::new(file), held.filter(|_| !is_new));
        let is_known = is_new || held.is_some();
        if !is_known {
            // The check must read from the device, because the page cache may hide damage there.
            file.evict();
        }
        let held_pieces = BTreeSet::from_iter(held.iter().flat_map(|held| held.pieces()));
        let missing = Vec::from_iter(wanted.pieces().filter(|piece| !held_pieces.contains(piece)));
        for_each(missing, PIECES_AT_ONCE, |piece| self.update_piece(target, &file, piece, is_known)).await?;

        let end = |file: &PartFile| file.body_len() + file.tail.len() as u64;
        let written_end = if is_known { held.as_deref().map_or(0, end) } else { wanted.len };
        let (own, rest) = (wanted.clone(), end(wanted)..written_end);
        let finish = move || {
            file.write_at(&own.tail, own.body_len())?;
            clear(&file, rest)?;
            Ok(file.sync_data()?)
        };
        // After a failed sync, the file may show bytes that the device lacks.
        on_disk(&self.disk, finish).await.inspect_err(|_| drop(self.disk.remove(&wanted.name)))?;
        self.held.lock().insert(wanted.name.clone(), wanted.clone());
        Ok(())
    }

    /// Opens a file with the wanted length. Also returns whether it is new, and so contains only zeros.
    fn open(&self, wanted: &PartFile) -> Result<(File, bool), DiskError> {
        match self.disk.open(&wanted.name) {
            Ok(file) if file.len()? == wanted.len => return Ok((file, false)),
            Ok(_) => self.disk.remove(&wanted.name)?,
            Err(DiskError::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
        Ok((self.disk.create(&wanted.name, wanted.len)?, true))
    }

    /// Downloads a piece into its file. Unless the piece `is_missing` for certain, looks for it in the file first.
    async fn update_piece(
        &self,
        target: &Target,
        file: &Arc<File>,
        piece: Piece,
        is_missing: bool,
    ) -> Result<(), Error> {
        let _memory = self.memory.reserve(piece.len).await;
        let (own_file, own) = (file.clone(), piece.clone());
        let is_present = move || {
            Ok(own_file.read_to_vec(own.len as usize, own.offset).is_ok_and(|bytes| own.matches(&bytes)))
        };
        if !is_missing && on_disk(&self.disk, is_present).await? {
            return Ok(());
        }
        let (bytes, file) = (piece.read(target, self.node).await?, file.clone());
        on_disk(&self.disk, move || Ok(file.write_at(&bytes, piece.offset)?)).await
    }
}

/// Fills a range of a file with zeros. Writes only where the file has other bytes.
fn clear(file: &File, range: Range<u64>) -> Result<(), DiskError> {
    for offset in range.clone().step_by(ZEROS_BYTES as usize) {
        let zeros = vec![0; ZEROS_BYTES.min(range.end - offset) as usize];
        if file.read_to_vec(zeros.len(), offset)? != zeros {
            file.write_at(&zeros, offset)?;
        }
    }
    Ok(())
}

/// Does `work` for `at_once` items at a time, until it fails. Even then it waits for the work that has begun, because a
/// late write could damage a file of the next update.
async fn for_each<T, F: Future<Output = Result<(), Error>>>(
    items: Vec<T>,
    at_once: usize,
    work: impl Fn(T) -> F,
) -> Result<(), Error> {
    let outcome = &Mutex::new(Ok(()));
    let note = |work: F| async move {
        if let Err(cause) = work.await {
            *outcome.lock() = Err(cause);
        }
    };
    let items = stream::iter(items).take_while(|_| ready(outcome.lock().is_ok()));
    items.for_each_concurrent(at_once, |item| note(work(item))).await;
    outcome.lock().clone()
}
