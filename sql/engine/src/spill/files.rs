//! Creates, writes and reads temporary files.
//!
//! A file loses its name before it gets any content. So the system frees it when it is closed, also after `kill -9`, and no
//! backup can find it.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use core_types::{MemoryPool, MemoryReservation};
use metrics::{counter, gauge};
use runtime::{Disk, DiskError, Entropy, File, request_memory::unmeasured, sync::ConnectionMutex};
use sql_types::{SqlError, SqlResult, SqlState, count_long_work};

const FOLDER: &str = "sql-temporary";

/// Pieces of a file begin at multiples of this size. An encrypted file can then be read while it grows.
const ALIGNMENT_BYTES: usize = 16;

/// Size of a user's temporary files from which they are written to the device while they grow.
const UNWRITTEN_BYTES_MAX: usize = 64 << 20;
/// Size of such a write.
const WRITE_BACK_BYTES: u64 = 256 << 10;

/// The folder in which a node creates its temporary files.
pub(crate) struct TemporaryFolder {
    disk: Disk,
    entropy: Entropy,
    exists: AtomicBool,
}

/// Limits the total size and the number of one user's temporary files.
pub(crate) struct FileQuota {
    pub(crate) bytes: MemoryPool,
    /// Counts the files, because each has a file descriptor.
    pub(crate) files: MemoryPool,
}

#[derive(Debug)]
pub(super) struct TemporaryFile {
    disk: Disk,
    file: File,
    /// Counts the length of the file in its user's quota.
    length: ConnectionMutex<MemoryReservation>,
    _descriptor: MemoryReservation,
    /// Counts the bytes of all temporary files of this file's user.
    quota: MemoryPool,
}

/// Bytes in a temporary file. The file exists as long as one of its extents does.
#[derive(Clone, Debug)]
pub(crate) struct Extent {
    pub(super) file: Arc<TemporaryFile>,
    offset: u64,
    length: usize,
}

impl TemporaryFolder {
    /// Removes the empty files that a crash may have left.
    pub(crate) fn new(disk: Disk, entropy: Entropy) -> TemporaryFolder {
        // Files that stay do no harm, because new ones get random names.
        let _ = disk.remove_folder(FOLDER);
        TemporaryFolder { disk, entropy, exists: AtomicBool::new(false) }
    }

    pub(super) fn has_spare(&self, bytes: usize) -> bool {
        self.disk.space().is_ok_and(|space| space.spare_bytes() >= bytes as u64)
    }

    pub(super) fn create_file(&self, quota: &FileQuota) -> SqlResult<Arc<TemporaryFile>> {
        count_long_work()?;
        let _descriptor = quota.files.try_reserve(1).ok_or_else(|| {
            SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, "too many temporary files")
                .with_hint("Close cursors, or start the node with a higher limit for open files.")
        })?;
        if !self.exists.load(Ordering::SeqCst) {
            self.disk.make_folder(FOLDER).map_err(file_error)?;
            self.exists.store(true, Ordering::SeqCst);
        }
        let name = format!("{FOLDER}/{:016x}", self.entropy.u64());
        let file = self.disk.create(&name, 0).map_err(file_error)?;
        self.disk.remove(&name).map_err(file_error)?;
        let length = ConnectionMutex::new(quota.bytes.reserve(0));
        Ok(Arc::new(TemporaryFile {
            disk: self.disk.clone(),
            file,
            length,
            _descriptor,
            quota: quota.bytes.clone(),
        }))
    }
}

impl TemporaryFile {
    /// Moves the content of `bytes` to the end of the file.
    pub(super) fn append(self: &Arc<Self>, bytes: &mut Vec<u8>) -> SqlResult<Extent> {
        count_long_work()?;
        let (length, padded) = (bytes.len(), bytes.len().next_multiple_of(ALIGNMENT_BYTES));
        // One user leaves a quarter of the spare space to the others, and to objects.
        if self.disk.space().map_err(file_error)?.spare_bytes() < (padded + self.quota.used() / 3) as u64 {
            return Err(disk_full());
        }
        let offset = self.extend(padded)?;
        bytes.resize(padded, 0);
        // The quota counts the pages of a disk in memory.
        unmeasured(|| self.file.write_at(bytes, offset)).map_err(file_error)?;
        self.write_back(offset, offset + padded as u64)?;
        bytes.clear();
        Ok(Extent { file: self.clone(), offset, length })
    }

    /// Writes large files to the device in small steps. Otherwise the system collects gigabytes, and writes them at once.
    /// The syncs of all protocols would wait for that. Small files never need to reach the device.
    fn write_back(&self, from: u64, to: u64) -> SqlResult<()> {
        let [from, to] = [from, to].map(|offset| offset - offset % WRITE_BACK_BYTES);
        if from == to || self.quota.used() < UNWRITTEN_BYTES_MAX {
            return Ok(());
        }
        self.file.write_back(from, to - from).map_err(file_error)
    }

    /// Counts `bytes` more, and returns their offset.
    fn extend(&self, bytes: usize) -> SqlResult<u64> {
        let mut length = self.length.lock();
        let offset = length.bytes();
        if !length.try_resize(offset + bytes) {
            let hint = "All statements of a node share the setting postgresql.temporary_file_bytes. \
                        One user gets three quarters of it.";
            let message = "temporary file size exceeds its limit";
            return Err(SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, message).with_hint(hint));
        }
        counter!("holdfast_sql_spilled_bytes_total").increment(bytes as u64);
        gauge!("holdfast_sql_temporary_bytes").increment(bytes as f64);
        Ok(offset as u64)
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        gauge!("holdfast_sql_temporary_bytes").decrement(self.length.get_mut().bytes() as f64);
    }
}

impl Extent {
    /// Returns the bytes. May wait for the disk, so supervised work must first leave its worker thread.
    pub(crate) fn read(&self) -> SqlResult<Vec<u8>> {
        count_long_work()?;
        sql_types::check_room(self.length)?;
        let mut bytes = vec![0; self.length];
        self.file.file.read_at(&mut bytes, self.offset).map_err(file_error)?;
        Ok(bytes)
    }
}

fn disk_full() -> SqlError {
    SqlError::new(SqlState::DISK_FULL, "could not write to a temporary file: the disk is full")
}

fn file_error(error: DiskError) -> SqlError {
    match error {
        DiskError::Full { .. } => disk_full(),
        other => SqlError::new(SqlState::IO_ERROR, format!("could not use a temporary file: {other}")),
    }
}
