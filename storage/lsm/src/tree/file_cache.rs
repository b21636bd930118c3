//! [`FileCache`] limits the number of open SSTs, and owns the block cache and the row cache.
//!
//! A store may have more SSTs than a process may have file descriptors. If too many SSTs are open, the one that was
//! opened first is closed. (Closing the least recently used SST would be better for stores with very many SSTs, but
//! then each read would have to take a common lock.)
//!
//! All readers of an SST share a weak reference to the open file ([`OpenFile`]). Readers take the lock of the file
//! cache only if the file was closed meanwhile, so readers of different SSTs rarely wait for each other. If the cache
//! closes a file while it is read, its file descriptor stays open until the last reader is done.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    sync::{Arc, OnceLock, Weak},
};

use runtime::{
    Disk, File,
    sync::{Mutex, MutexGuard},
};

use super::{ReadTier, TreeError, cache::BlockCache, format::file_name, row_cache::RowCache};

/// Open files and cached data of the SSTs of a store.
#[derive(Debug)]
pub(crate) struct FileCache {
    disk: Disk,
    pub(crate) cache: BlockCache,
    pub(crate) rows: RowCache,
    most_open: usize,
    open: Mutex<OpenFiles>,
    pub(crate) damage_observer: OnceLock<DamageObserver>,
}

/// Gets the id of an SST whenever a read or a compaction finds damage in it.
pub(crate) struct DamageObserver(pub(crate) Box<dyn Fn(u64) + Send + Sync>);

impl fmt::Debug for DamageObserver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DamageObserver")
    }
}

/// The open files.
#[derive(Debug, Default)]
struct OpenFiles {
    by_id: BTreeMap<u64, Arc<File>>,
    /// Ids of the open files, in the order in which they were opened.
    order: VecDeque<u64>,
}

/// Weak reference to an open file, which becomes empty when the file is closed.
#[derive(Debug, Default)]
pub(crate) struct OpenFile(Mutex<Weak<File>>);

impl OpenFile {
    fn get(&self) -> Option<Arc<File>> {
        self.0.lock().upgrade()
    }

    fn set(&self, file: &Arc<File>) {
        *self.0.lock() = Arc::downgrade(file);
    }
}

impl FileCache {
    pub(crate) fn new(disk: Disk, cache_bytes: usize, most_open: usize) -> FileCache {
        FileCache {
            disk,
            cache: BlockCache::new(cache_bytes),
            rows: RowCache::new(cache_bytes),
            most_open,
            open: Mutex::default(),
            damage_observer: OnceLock::new(),
        }
    }

    /// Returns the open file of an SST, and opens it if necessary. `last` is the weak reference that all readers of
    /// this SST share.
    ///
    /// # Errors
    /// [`TreeError::WouldBlock`] if the file is closed and the read must not wait, because opening it may read its
    /// directory entry from the device. Other errors mean that the file cannot be opened.
    pub(crate) fn file(&self, id: u64, last: &OpenFile, tier: ReadTier) -> Result<Arc<File>, TreeError> {
        if let Some(file) = last.get() {
            return Ok(file);
        }
        let open = self.lock().by_id.get(&id).cloned();
        let file = match open {
            Some(file) => file,
            None if tier == ReadTier::Memory && self.disk.is_real() => return Err(TreeError::WouldBlock),
            // The file is opened without the lock, so that other readers can continue.
            None => {
                let file = Arc::new(self.disk.open(&file_name(id))?);
                self.lock().keep(id, file, self.most_open)
            }
        };
        last.set(&file);
        Ok(file)
    }

    /// Closes a file that is about to be deleted, and removes its blocks from the cache.
    pub(crate) fn evict(&self, id: u64) {
        self.lock().close(id);
        self.cache.evict_file(id);
    }

    /// Returns the number of open files.
    #[cfg(test)]
    pub(crate) fn open_files(&self) -> usize {
        self.lock().by_id.len()
    }

    fn lock(&self) -> MutexGuard<'_, OpenFiles> {
        // The list is still usable after a panic. At worst, a file stays open for too long.
        self.open.lock()
    }
}

impl OpenFiles {
    /// Keeps a file open. If there are too many open files, closes the one that was opened first. If another reader has
    /// opened the same file meanwhile, returns the file of that reader.
    fn keep(&mut self, id: u64, file: Arc<File>, most: usize) -> Arc<File> {
        if let Some(file) = self.by_id.get(&id) {
            return file.clone();
        }
        while self.by_id.len() >= most
            && let Some(oldest) = self.order.pop_front()
        {
            self.by_id.remove(&oldest);
        }
        self.by_id.insert(id, file.clone());
        self.order.push_back(id);
        file
    }

    fn close(&mut self, id: u64) {
        if self.by_id.remove(&id).is_some() {
            self.order.retain(|other| *other != id);
        }
    }
}
