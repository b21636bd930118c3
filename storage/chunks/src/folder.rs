//! Creates, reads and removes the chunk files of one node.
//!
//! A new file has a temporary name until it is complete and synced. While a [`ChunkPin`] exists, no file is removed or
//! replaced. So a restore point needs no hard link for each chunk.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering::Relaxed},
    },
};

use core_types::Error;
use runtime::{
    BufferPool, Disk, DiskError, File,
    sync::{Mutex, RwLock, RwLockReadGuard},
};

use crate::{
    block::{BLOCK_BYTES, Blocks, TRANSFER_BYTES},
    descriptors::{Descriptor, Descriptors},
    id::{ChunkId, FOLDER},
    name_digest::NameDigest,
    open_chunk::OpenChunk,
};

/// End of the name of an unfinished file.
const UNFINISHED: &str = ".new";
/// Maximum number of chunks from which the size of all is estimated.
const MEASURED_CHUNKS: usize = 1_000;

/// The chunks of one node. Clones refer to the same folder.
#[derive(Clone, Debug)]
pub struct ChunkFolder(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    disk: Disk,
    buffers: BufferPool,
    descriptors: Descriptors,
    /// Random number in the names of this process's unfinished files.
    process: u64,
    next_number: AtomicU64,
    exists: AtomicBool,
    /// See [`ChunkPin::generation`].
    generation: AtomicU64,
    /// Each change of a chunk's name holds this lock for reading. So a new pin waits for the changes in progress.
    changes: RwLock<()>,
    /// For each pin, the chunks that were finished since it began.
    pins: Mutex<BTreeMap<u64, Vec<ChunkId>>>,
    /// See [`ChunkFolder::take_refusal`].
    has_refused: AtomicBool,
    names: NameDigest,
    /// See [`ChunkFolder::take_foreign_change`].
    has_foreign_change: AtomicBool,
    /// See [`ChunkFolder::estimated_bytes`].
    bytes: AtomicI64,
}

/// A chunk that is being written. Dropping it before its end removes its file.
#[derive(Debug)]
pub struct NewChunk {
    folder: ChunkFolder,
    chunk: ChunkId,
    file: File,
    next_block: u32,
    /// `true` if this node may have had the chunk before.
    is_copy: bool,
    is_renamed: bool,
    _descriptor: Descriptor,
}

/// Keeps all chunks unchanged until it is dropped.
#[derive(Debug)]
pub struct ChunkPin {
    folder: ChunkFolder,
    number: u64,
    /// [`NameDigest::own_changes`] when the pin began.
    own_changes: u64,
}

impl ChunkFolder {
    /// Refers to the folder on `disk`, which is created with the first chunk. `process` must be new for each start.
    /// Transfers keep at most `max_open_files` files open.
    pub fn new(disk: Disk, process: u64, max_open_files: usize) -> ChunkFolder {
        let buffers = BufferPool::new(TRANSFER_BYTES);
        let (next_number, exists, generation, changes, pins, has_refused) = Default::default();
        let descriptors = Descriptors::new(max_open_files);
        ChunkFolder(Arc::new(Shared {
            disk,
            buffers,
            descriptors,
            process,
            next_number,
            exists,
            generation,
            changes,
            pins,
            has_refused,
            names: NameDigest::default(),
            has_foreign_change: AtomicBool::new(false),
            bytes: AtomicI64::new(0),
        }))
    }

    /// Returns the pool with the buffers for blocks.
    pub fn buffers(&self) -> &BufferPool {
        &self.0.buffers
    }

    /// Returns the disk.
    pub fn disk(&self) -> &Disk {
        &self.0.disk
    }

    /// Begins a chunk.
    ///
    /// # Errors
    /// `Busy` if the disk has no space for `expected_bytes`, or if too many files are open.
    pub fn create(&self, chunk: ChunkId, expected_bytes: u64) -> Result<NewChunk, Error> {
        let Shared { disk, descriptors, process, next_number, exists, .. } = &*self.0;
        self.check_space(expected_bytes)?;
        let descriptor = descriptors
            .for_writing()
            .ok_or_else(|| Error::busy("a node has too many uploads in progress"))?;
        if !exists.load(Relaxed) {
            disk.make_folder(FOLDER)?;
            exists.store(true, Relaxed);
        }
        let name = format!("{}.{}.{process:x}{UNFINISHED}", chunk.path(), next_number.fetch_add(1, Relaxed));
        let file = match disk.create(&name, 0) {
            // Somebody has deleted the folder.
            Err(DiskError::NotFound { .. }) => {
                disk.make_folder(FOLDER).and_then(|()| disk.create(&name, 0))?
            }
            created => created?,
        };
        Ok(NewChunk {
            folder: self.clone(),
            chunk,
            file,
            next_block: 0,
            is_copy: false,
            is_renamed: false,
            _descriptor: descriptor,
        })
    }

    /// Works like [`ChunkFolder::create`], for a chunk that this node may have or may have had.
    pub fn create_copy(&self, chunk: ChunkId, bytes: u64) -> Result<NewChunk, Error> {
        let mut file = self.create(chunk, bytes)?;
        file.is_copy = true;
        Ok(file)
    }

    fn check_space(&self, bytes: u64) -> Result<(), Error> {
        if self.0.disk.space()?.spare_bytes() < bytes {
            return Err(Error::busy("the disk of a node has no space for more objects"));
        }
        Ok(())
    }

    /// Opens a chunk for reading.
    ///
    /// # Errors
    /// `NotFound` if this node lacks the chunk.
    pub fn open(&self, chunk: ChunkId) -> Result<OpenChunk, Error> {
        let Shared { disk, buffers, descriptors, .. } = &*self.0;
        OpenChunk::new(chunk, disk.open(&chunk.path())?, buffers.clone(), descriptors.for_reading())
    }

    /// Returns whether the chunk has a finished file. After a crash, its name is durable only after
    /// [`ChunkFolder::sync`].
    pub fn contains(&self, chunk: ChunkId) -> Result<bool, Error> {
        Ok(unless_missing(self.0.disk.below().open(&chunk.path()))?.is_some())
    }

    /// Removes a chunk, if it exists.
    ///
    /// # Errors
    /// `Busy` while the chunks are pinned.
    pub fn remove(&self, chunk: ChunkId) -> Result<(), Error> {
        let _changes = self.lock_unless_pinned().ok_or_else(pinned)?;
        let bytes = self.size_of(chunk);
        if unless_missing(self.0.disk.remove(&chunk.path()))?.is_some() {
            self.0.names.subtract(chunk);
        }
        self.0.bytes.fetch_sub(bytes as i64, Relaxed);
        Ok(())
    }

    /// Returns the size of a chunk's file, or 0 if it cannot be opened.
    fn size_of(&self, chunk: ChunkId) -> u64 {
        self.0.disk.below().open(&chunk.path()).and_then(|file| file.len()).unwrap_or(0)
    }

    /// Returns the size of all chunks, as [`ChunkFolder::list_and_measure`] has estimated it, with the changes since.
    pub fn estimated_bytes(&self) -> u64 {
        self.0.bytes.load(Relaxed).max(0) as u64
    }

    /// Returns all finished chunks in ascending order, and estimates their size from a sample.
    pub fn list_and_measure(&self) -> Result<Vec<ChunkId>, Error> {
        let before = self.0.bytes.load(Relaxed);
        let mut chunks = self.pin().list()?;
        chunks.sort_unstable();
        let sample = chunks.iter().step_by(chunks.len().div_ceil(MEASURED_CHUNKS).max(1));
        let scale = chunks.len() as f64 / sample.len().max(1) as f64;
        let bytes = sample.map(|chunk| self.size_of(*chunk)).sum::<u64>() as f64 * scale;
        self.0.bytes.fetch_add(bytes as i64 - before, Relaxed);
        Ok(chunks)
    }

    /// Makes the names of the chunks durable.
    pub fn sync(&self) -> Result<(), Error> {
        unless_missing(self.0.disk.sync_folder(FOLDER)).map(drop)
    }

    /// Returns all finished chunks.
    pub fn list(&self) -> Result<Vec<ChunkId>, Error> {
        Ok(self.files()?.iter().filter_map(|name| ChunkId::of_file(name)).collect())
    }

    /// Removes the unfinished files that earlier processes have left.
    pub fn remove_unfinished(&self) -> Result<(), Error> {
        let own = format!(".{:x}{UNFINISHED}", self.0.process);
        // The disk has an unfinished file of its own here while it re-encrypts a chunk.
        let is_of_chunk = |name: &str| name.split('.').next().and_then(ChunkId::of_file).is_some();
        let is_left =
            |name: &&String| is_of_chunk(name) && name.ends_with(UNFINISHED) && !name.ends_with(&own);
        for name in self.files()?.iter().filter(is_left) {
            unless_missing(self.0.disk.remove(&format!("{FOLDER}/{name}")))?;
        }
        Ok(())
    }

    fn files(&self) -> Result<Vec<String>, Error> {
        Ok(unless_missing(self.0.disk.list(FOLDER))?.unwrap_or_default())
    }

    /// Pins all chunks. Waits for the removals and replacements in progress.
    pub fn pin(&self) -> ChunkPin {
        let _changes = self.0.changes.write();
        let number = self.0.next_number.fetch_add(1, Relaxed);
        self.0.pins.lock().insert(number, Vec::new());
        ChunkPin { folder: self.clone(), number, own_changes: self.0.names.own_changes() }
    }

    /// Returns a guard under which a chunk file may be replaced. Returns `None` while the chunks are pinned.
    pub fn lock_for_replacement(&self) -> Option<RwLockReadGuard<'_, ()>> {
        self.lock_unless_pinned().inspect(|_| _ = self.0.generation.fetch_add(1, Relaxed))
    }

    fn lock_unless_pinned(&self) -> Option<RwLockReadGuard<'_, ()>> {
        let changes = self.0.changes.read();
        let is_pinned = !self.0.pins.lock().is_empty();
        self.0.has_refused.fetch_or(is_pinned, Relaxed);
        (!is_pinned).then_some(changes)
    }

    /// Returns whether a pin has prevented a removal or a replacement since the last call.
    pub fn take_refusal(&self) -> bool {
        self.0.has_refused.swap(false, Relaxed)
    }

    /// Returns whether [`ChunkPin::list`] has found, since the last call, that somebody else has deleted or added
    /// chunks. The first listing counts as such a change, because the files may have changed before the start.
    pub fn take_foreign_change(&self) -> bool {
        self.0.has_foreign_change.swap(false, Relaxed)
    }
}

impl NewChunk {
    /// Appends blocks that the caller has created or checked. With the last ones, the chunk becomes durable and replaces
    /// an earlier copy.
    ///
    /// # Errors
    /// `Invalid` if the blocks are not the next ones. `Busy` if the disk is nearly full, or if an earlier copy is pinned.
    pub fn append(&mut self, blocks: &Blocks) -> Result<(), Error> {
        if (blocks.chunk, blocks.first) != (self.chunk, self.next_block) || self.is_renamed {
            return Err(Error::invalid(format!("the chunk {} has got blocks out of order", self.chunk)));
        }
        self.folder.check_space(blocks.stored.len() as u64)?;
        let offset = u64::from(blocks.first) * BLOCK_BYTES as u64;
        self.next_block = blocks.next();
        if !blocks.is_end {
            return Ok(self.file.write_through(&blocks.stored, offset)?);
        }
        self.file.write_at(&blocks.stored, offset)?;
        self.file.sync_data()?;
        self.rename()?;
        self.folder.0.bytes.fetch_add(offset as i64 + blocks.stored.len() as i64, Relaxed);
        Ok(self.folder.0.disk.sync_folder(FOLDER)?)
    }

    fn rename(&mut self) -> Result<(), Error> {
        let Shared { disk, generation, changes, pins, has_refused, names, .. } = &*self.folder.0;
        let _changes = changes.read();
        let is_pinned = !pins.lock().is_empty();
        let replaces = (is_pinned || self.is_copy) && self.folder.contains(self.chunk)?;
        // A backup may be reading the old file, and with encryption the new file has different bytes.
        if is_pinned && replaces {
            has_refused.store(true, Relaxed);
            return Err(pinned());
        }
        disk.rename(self.file.name(), &self.chunk.path())?;
        self.is_renamed = true;
        if !replaces {
            names.add(self.chunk);
        }
        generation.fetch_add(self.is_copy.into(), Relaxed);
        pins.lock().values_mut().for_each(|finished| finished.push(self.chunk));
        Ok(())
    }
}

impl Drop for NewChunk {
    fn drop(&mut self) {
        if !self.is_renamed {
            // The next start removes a file that remains.
            let _ = self.folder.0.disk.remove(self.file.name());
        }
    }
}

impl ChunkPin {
    /// Returns a number that grows with each fetched or replaced chunk. While it stays, each id has the same stored bytes.
    pub fn generation(&self) -> u64 {
        self.folder.0.generation.load(Relaxed)
    }

    /// Returns the chunks that existed when the pin began, and notes whether they are the expected ones: see
    /// [`ChunkFolder::take_foreign_change`].
    pub fn list(&self) -> Result<Vec<ChunkId>, Error> {
        let Shared { changes, names, has_foreign_change, .. } = &*self.folder.0;
        let mut chunks = self.folder.list()?;

        // Taking the lock waits for any chunk that is already renamed, but not yet recorded among the finished chunks.
        drop(changes.write());
        let later = BTreeSet::from_iter(self.finished_chunks());
        chunks.retain(|chunk| !later.contains(chunk));

        has_foreign_change.fetch_or(!names.confirm(chunks.iter().copied(), self.own_changes), Relaxed);
        Ok(chunks)
    }

    /// Returns the chunks that were finished since the pin began. Does not wait for the disk.
    pub fn finished_chunks(&self) -> Vec<ChunkId> {
        self.folder.0.pins.lock().get(&self.number).cloned().unwrap_or_default()
    }
}

impl Drop for ChunkPin {
    fn drop(&mut self) {
        self.folder.0.pins.lock().remove(&self.number);
    }
}

fn unless_missing<T>(result: Result<T, DiskError>) -> Result<Option<T>, Error> {
    match result {
        Err(DiskError::NotFound { .. }) => Ok(None),
        result => Ok(Some(result?)),
    }
}

fn pinned() -> Error {
    Error::busy("a restore point needs the chunks unchanged")
}
