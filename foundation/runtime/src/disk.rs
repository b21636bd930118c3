//! Access to the directory that a node may write to. The files in this directory are real, in memory, or on a simulated
//! disk, which loses unsynced data at a power cut.
//!
//! A [`Disk`] gives access to one directory. Names of files are relative to this directory and contain at most one
//! folder, as in `log/00000001.seg`. All operations block, so the few threads that write to disk do nothing else.
//!
//! Callers must respect these properties of disks, which the simulated disk enforces:
//! - Written bytes are durable after [`File::sync_data`] has returned, not before.
//! - A created, renamed or removed name is durable after [`Disk::sync_folder`] of its folder has returned.
//! - After a failed sync, the content of the file is unknown. Unsynced data may be lost even if a second sync succeeds.
//!
//! [`Disk::encrypted`] returns a disk that encrypts its files.

mod ballast;
mod encrypted_disk;
mod encrypted_file;
mod encryption;
mod error;
mod fault;
mod file_cipher;
mod key_ring;
mod memory;
mod overflow;
mod page_writer;
mod pages;
mod real;
mod simulated;
mod space;

use std::{path::PathBuf, sync::Arc};

use core_types::ReadTier;

pub use encryption::{DiskKeys, KEY_FILES};
pub use error::DiskError;
pub use fault::{DiskFault, DiskOperation, FaultEffect, FaultOccurrence, FaultParseError, OperationFilter};
pub use key_ring::MasterKey;
pub use page_writer::PageWriter;
pub use simulated::{CrashPoint, SimDisk};
pub use space::DiskSpace;

/// Name of the file that [`Disk::lock`] locks.
pub const LOCK_FILE: &str = "LOCK";
/// Folder with hard links to files that a backup still needs. They keep their data key when keys are rotated.
pub const BACKUP_FOLDER: &str = "backup";
/// Folder whose files mark a data directory as fenced, as that of a follower, or as promoted. They are not encrypted.
pub const STANDBY_FOLDER: &str = "standby";
/// Start of the name of each folder that contains a snapshot of the directory.
pub const SNAPSHOT_PREFIX: &str = "snapshot-";

/// Access to one directory. Clones refer to the same directory.
#[derive(Clone, Debug)]
pub struct Disk(Kind);

#[derive(Clone, Debug)]
enum Kind {
    Real(Arc<real::RootDirectory>),
    Ram(memory::SharedMemoryDisk),
    Encrypted(Arc<encrypted_disk::EncryptedDisk>),
}

/// An open file, for reading and writing at offsets.
#[derive(Debug)]
pub struct File {
    name: Arc<str>,
    kind: FileKind,
}

#[derive(Debug)]
enum FileKind {
    Real(real::RealFile),
    Ram(memory::MemoryFile),
    Encrypted(Arc<encrypted_file::EncryptedFile>),
}

/// Identifies a file on a disk, whatever its name is. Another file may have the same id after the last handle of a
/// removed file is closed.
pub type FileId = [u64; 3];

/// Exclusive lock on a directory. Dropping this value releases the lock.
#[derive(Debug)]
pub struct DirectoryLock {
    _kind: LockKind,
}

#[derive(Debug)]
#[expect(dead_code, reason = "held only because dropping them releases the lock")]
enum LockKind {
    Real(std::fs::File),
    Ram(memory::MemoryLock),
}

impl Disk {
    /// Opens the directory `root`. If it does not exist, creates it and syncs its parents.
    pub fn real(root: impl Into<PathBuf>) -> Result<Disk, DiskError> {
        Ok(Disk(Kind::Real(Arc::new(real::RootDirectory::open(root.into())?))))
    }

    /// Works like [`Disk::real`], for a directory with a known name in a place where other users may write too.
    ///
    /// # Errors
    /// Fails if `root` is a symbolic link, or belongs to another user.
    pub fn private(root: impl Into<PathBuf>) -> Result<Disk, DiskError> {
        let root = real::RootDirectory::open(root.into())?;
        root.make_private()?;
        Ok(Disk(Kind::Real(Arc::new(root))))
    }

    /// Opens the existing directory `root`.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if the directory does not exist.
    pub fn open_existing(root: impl Into<PathBuf>) -> Result<Disk, DiskError> {
        Ok(Disk(Kind::Real(Arc::new(real::RootDirectory::existing(root.into())?))))
    }

    /// Creates a disk in memory that never fails and disappears with its last handle. Only pages that were written take
    /// memory, and removing a file releases its memory.
    pub fn in_memory() -> Disk {
        Disk(Kind::Ram(memory::SharedMemoryDisk::new(None)))
    }

    /// Like [`Disk::in_memory`], with space for `capacity_bytes`. Writing more fails with [`DiskError::Full`].
    pub fn in_memory_with_capacity(capacity_bytes: u64) -> Disk {
        let shared = memory::SharedMemoryDisk::new(None);
        shared.state().capacity_bytes = capacity_bytes;
        Disk(Kind::Ram(shared))
    }

    /// Creates a simulated disk in memory that loses unsynced data at a power cut. The returned [`SimDisk`] injects
    /// faults and power cuts. The same seed and the same calls give the same bytes.
    pub fn simulated(seed: u64) -> (Disk, SimDisk) {
        let shared = memory::SharedMemoryDisk::new(Some(seed));
        (Disk(Kind::Ram(shared.clone())), SimDisk::new(shared))
    }

    /// Returns a disk for the same directory that encrypts all files that it writes. Some files are exceptions, because
    /// other programs read them: the lock, the files with the keys, `listen.json`, `operator-token`, the audit log, and
    /// the folders `tls` and `standby`.
    ///
    /// While the keys allow it, the disk also reads and writes files that were not encrypted when they were created.
    pub fn encrypted(&self, keys: DiskKeys) -> Disk {
        let below = self.below().clone();
        Disk(Kind::Encrypted(Arc::new(encrypted_disk::EncryptedDisk { below, keys })))
    }

    /// Returns the disk that stores the encrypted files, or this disk if it does not encrypt.
    pub fn below(&self) -> &Disk {
        match &self.0 {
            Kind::Encrypted(disk) => &disk.below,
            Kind::Real(_) | Kind::Ram(_) => self,
        }
    }

    /// Returns whether all files of the node are encrypted. Files from before the encryption may not be yet.
    pub fn is_fully_encrypted(&self) -> bool {
        matches!(&self.0, Kind::Encrypted(disk) if !disk.keys.allow_plaintext())
    }

    /// Returns the keys, or `None` if this disk does not encrypt.
    pub fn keys(&self) -> Option<&DiskKeys> {
        match &self.0 {
            Kind::Encrypted(disk) => Some(&disk.keys),
            Kind::Real(_) | Kind::Ram(_) => None,
        }
    }

    /// Returns the master key, or `None` if this disk does not encrypt.
    pub fn master_key(&self) -> Option<MasterKey> {
        self.keys().map(DiskKeys::master_key)
    }

    /// Returns whether the disk stores bytes on a device. If so, the process must end after a failed sync.
    pub fn is_real(&self) -> bool {
        matches!(self.below().0, Kind::Real(_))
    }

    /// Returns the location of the disk, for messages: a path, or `memory`.
    pub fn describe(&self) -> String {
        match &self.0 {
            Kind::Real(root) => root.path().display().to_string(),
            Kind::Ram(_) => "memory".to_owned(),
            Kind::Encrypted(disk) => disk.below.describe(),
        }
    }

    /// Returns the size of the device, and the space that the node may still use.
    pub fn space(&self) -> Result<DiskSpace, DiskError> {
        match &self.0 {
            Kind::Real(root) => root.space(),
            Kind::Ram(ram) => {
                let state = ram.state();
                let total_bytes = state.capacity_bytes;
                Ok(DiskSpace { total_bytes, free_bytes: state.free_bytes(), ..DiskSpace::default() })
            }
            Kind::Encrypted(disk) => disk.below.space(),
        }
    }

    /// Creates the folder `name` if it does not exist. The folder is durable when the call returns.
    pub fn make_folder(&self, name: &str) -> Result<(), DiskError> {
        check_name(name)?;
        if name.contains('/') {
            return Err(DiskError::failed("make folder", name, "folders cannot be nested"));
        }
        match &self.0 {
            Kind::Real(root) => root.make_folder(name),
            Kind::Ram(ram) => ram.make_folder(name),
            Kind::Encrypted(disk) => disk.below.make_folder(name),
        }
    }

    /// Returns the permissions of the directory, in the bits of `chmod`. A disk in memory belongs to its owner alone.
    pub fn mode(&self) -> Result<u32, DiskError> {
        match &self.below().0 {
            Kind::Real(root) => root.mode(),
            Kind::Ram(_) | Kind::Encrypted(_) => Ok(0o700),
        }
    }

    /// Sets the permissions of `folder` (`""` is the root), in the bits of `chmod`. Fails for a symbolic link.
    pub fn set_folder_mode(&self, folder: &str, mode: u32) -> Result<(), DiskError> {
        match &self.below().0 {
            Kind::Real(root) => root.set_folder_mode(folder, mode),
            Kind::Ram(_) | Kind::Encrypted(_) => Ok(()),
        }
    }

    /// Removes the folder `name` with all its content, if it exists. After a power cut, a part of it may return.
    pub fn remove_folder(&self, name: &str) -> Result<(), DiskError> {
        check_name(name)?;
        let removed = match &self.0 {
            Kind::Real(root) => root.remove_folder(name),
            // The empty folder stays, because a simulated power cut may bring files back.
            Kind::Ram(ram) => ram
                .list(name)
                .and_then(|files| files.iter().try_for_each(|file| ram.remove(&format!("{name}/{file}")))),
            Kind::Encrypted(disk) => disk.below.remove_folder(name),
        };
        match removed {
            Err(DiskError::NotFound { .. }) => Ok(()),
            removed => removed,
        }
    }

    /// Creates the file `name` with `len` zero bytes, and allocates its space on the device. Writing within this length
    /// therefore cannot fail for lack of space. On an in-memory disk the zeros take no memory.
    ///
    /// # Errors
    /// [`DiskError::AlreadyExists`] if the name is in use. [`DiskError::Full`] if there is not enough space; the file
    /// does not exist then.
    pub fn create(&self, name: &str, len: u64) -> Result<File, DiskError> {
        check_name(name)?;
        let kind = match &self.0 {
            Kind::Real(root) => FileKind::Real(root.create(name, len)?),
            Kind::Ram(ram) => FileKind::Ram(ram.create(name, len)?),
            Kind::Encrypted(disk) => return disk.create(name, len),
        };
        Ok(File { name: name.into(), kind })
    }

    /// Opens the file `name`.
    pub fn open(&self, name: &str) -> Result<File, DiskError> {
        check_name(name)?;
        let kind = match &self.0 {
            Kind::Real(root) => FileKind::Real(root.open_file(name, true)?),
            Kind::Ram(ram) => FileKind::Ram(ram.open(name)?),
            Kind::Encrypted(disk) => return disk.open(name),
        };
        Ok(File { name: name.into(), kind })
    }

    /// Opens the file `name` for reading. Unlike [`Disk::open`], this needs no permission to write to the file.
    pub fn open_to_read(&self, name: &str) -> Result<File, DiskError> {
        check_name(name)?;
        match &self.0 {
            Kind::Real(root) => {
                Ok(File { name: name.into(), kind: FileKind::Real(root.open_file(name, false)?) })
            }
            Kind::Ram(_) | Kind::Encrypted(_) => self.open(name),
        }
    }

    /// Returns the `len` bytes at `offset` of the file `name`, if neither opening nor reading it must wait for a device.
    ///
    /// Returns `None` otherwise, after any error, and always for an encrypted disk. Use [`Disk::open`] in that case.
    pub fn read_nowait(&self, name: &str, len: usize, offset: u64) -> Option<Vec<u8>> {
        check_name(name).ok()?;
        match &self.0 {
            Kind::Real(root) => {
                let bytes = root.open_cached(name)?.read_some(len, offset, ReadTier::Memory);
                (bytes.len() == len).then_some(bytes)
            }
            Kind::Ram(_) => {
                let mut bytes = vec![0; len];
                self.open(name).ok()?.read_nowait(&mut bytes, offset).ok()?.then_some(bytes)
            }
            Kind::Encrypted(_) => None,
        }
    }

    /// Renames a file, and replaces `to` if it exists. After a power cut before the folder is synced, the file may have
    /// either name.
    pub fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        check_name(from)?;
        check_name(to)?;
        match &self.0 {
            Kind::Real(root) => root.rename(from, to),
            Kind::Ram(ram) => ram.rename(from, to),
            Kind::Encrypted(disk) => disk.rename(from, to),
        }
    }

    /// Creates a hard link: a second name `to` for the file `from`. The content exists until the last name is removed.
    /// The new name is durable after [`Disk::sync_folder`] of its folder.
    ///
    /// # Errors
    /// [`DiskError::AlreadyExists`] if `to` exists; nothing was changed then.
    pub fn link(&self, from: &str, to: &str) -> Result<(), DiskError> {
        check_name(from)?;
        check_name(to)?;
        match &self.0 {
            Kind::Real(root) => root.link(root, from, to),
            Kind::Ram(ram) => ram.link(from, to),
            Kind::Encrypted(disk) => disk.link(from, to),
        }
    }

    /// Creates the hard link `to` for the stored file `from` of the directory `source`.
    ///
    /// # Errors
    /// [`DiskError::Failed`] if the directories are not on the same file system.
    pub fn link_from(&self, source: &Disk, from: &str, to: &str) -> Result<(), DiskError> {
        check_name(from)?;
        check_name(to)?;
        match (&source.below().0, &self.below().0) {
            (Kind::Real(source), Kind::Real(root)) => root.link(source, from, to),
            _ => Err(DiskError::failed("link", from, "the directories are not on the same file system")),
        }
    }

    /// Removes the file `name`. Open handles of the file remain usable.
    pub fn remove(&self, name: &str) -> Result<(), DiskError> {
        check_name(name)?;
        match &self.0 {
            Kind::Real(root) => root.remove(name),
            Kind::Ram(ram) => ram.remove(name),
            Kind::Encrypted(disk) => disk.remove(name),
        }
    }

    /// Returns the names of the files in `folder` (`""` is the root), sorted and without the folder.
    pub fn list(&self, folder: &str) -> Result<Vec<String>, DiskError> {
        match &self.0 {
            Kind::Real(root) => root.list(folder),
            Kind::Ram(ram) => ram.list(folder),
            Kind::Encrypted(disk) => disk.below.list(folder),
        }
    }

    /// Returns the names of all folders, including `""` for the root.
    pub fn folders(&self) -> Result<Vec<String>, DiskError> {
        match &self.0 {
            Kind::Real(root) => root.folders(),
            Kind::Ram(ram) => ram.folders(),
            Kind::Encrypted(disk) => disk.below.folders(),
        }
    }

    /// Makes all names that were created, renamed or removed in `folder` durable (`""` is the root).
    pub fn sync_folder(&self, folder: &str) -> Result<(), DiskError> {
        match &self.0 {
            Kind::Real(root) => root.sync_folder(folder),
            Kind::Ram(ram) => ram.sync_folder(folder),
            Kind::Encrypted(disk) => disk.below.sync_folder(folder),
        }
    }

    /// Locks the directory for this process.
    ///
    /// # Errors
    /// [`DiskError::Locked`] if another process holds the lock. The error names that process.
    pub fn lock(&self) -> Result<DirectoryLock, DiskError> {
        let kind = match &self.0 {
            Kind::Real(root) => LockKind::Real(root.lock()?),
            Kind::Ram(ram) => LockKind::Ram(ram.lock()?),
            Kind::Encrypted(disk) => return disk.below.lock(),
        };
        Ok(DirectoryLock { _kind: kind })
    }

    /// Reads a whole small file. The directory may be read-only.
    ///
    /// # Errors
    /// [`DiskError::Failed`] if the file is longer than `limit_bytes`. No memory is allocated then.
    pub fn read(&self, name: &str, limit_bytes: u64) -> Result<Vec<u8>, DiskError> {
        let file = self.open_to_read(name)?;
        let len = file.len()?;
        if len > limit_bytes {
            return Err(DiskError::failed(
                "read",
                name,
                format!("the file has {len} bytes, but at most {limit_bytes} are allowed"),
            ));
        }
        file.read_to_vec(len as usize, 0)
    }

    /// Replaces the whole content of `name` with `bytes`, atomically and durably. After a power cut, the file contains
    /// either the old content or `bytes`. The method first writes a file `name.new`, and then renames it to `name`.
    ///
    /// # Errors
    /// [`DiskError::Full`] means that the content has not changed: even the space of the [ballast](Disk::keep_ballast)
    /// was not enough. After any other error, the file may have the old or the new content.
    pub fn replace_atomically(&self, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
        self.with_space_of_ballast(|| self.replace_once(name, bytes))
    }

    fn replace_once(&self, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
        let fresh = format!("{name}.new");
        match self.remove(&fresh) {
            Ok(()) | Err(DiskError::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
        let file = self.create(&fresh, bytes.len() as u64)?;
        file.write_at(bytes, 0)?;
        file.sync_data()?;
        self.rename(&fresh, name)?;
        self.sync_folder(folder_of(name)).map_err(|error| match error {
            // `Full` would mean that the content has not changed. But the new content is already visible, and a power
            // cut may or may not undo the change.
            DiskError::Full { path } => DiskError::failed("sync", &path, "no space for the new name"),
            other => other,
        })
    }
}

impl File {
    /// Returns the name under which the file was opened.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the length of the file in bytes.
    pub fn len(&self) -> Result<u64, DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.len(),
            FileKind::Ram(file) => file.len(&self.name),
            FileKind::Encrypted(file) => file.len(),
        }
    }

    /// Returns whether the file is empty.
    pub fn is_empty(&self) -> Result<bool, DiskError> {
        Ok(self.len()? == 0)
    }

    /// Fills `buffer` with the bytes at `offset`. Fails if the file ends earlier.
    pub fn read_at(&self, buffer: &mut [u8], offset: u64) -> Result<(), DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.read_at(buffer, offset),
            FileKind::Ram(file) => file.read_at(&self.name, buffer, offset),
            FileKind::Encrypted(file) => file.read_at(buffer, offset),
        }
    }

    /// Returns the `len` bytes at `offset`. Fails if the file ends earlier.
    pub fn read_to_vec(&self, len: usize, offset: u64) -> Result<Vec<u8>, DiskError> {
        let mut bytes = match &self.kind {
            FileKind::Real(file) => file.read_some(len, offset, ReadTier::Disk),
            FileKind::Ram(_) | FileKind::Encrypted(_) => Vec::new(),
        };
        let done = bytes.len();
        bytes.resize(len, 0);
        self.read_at(&mut bytes[done..], offset + done as u64)?;
        Ok(bytes)
    }

    /// Fills `buffer` with the bytes at `offset` if that is possible without waiting for a device, because the bytes
    /// are in the page cache or the disk is in memory. Returns `false` if the read would have to wait, if the system
    /// cannot tell, or if the file ends earlier. Use [`File::read_at`] in that case.
    pub fn read_nowait(&self, buffer: &mut [u8], offset: u64) -> Result<bool, DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.read_now(buffer, offset),
            FileKind::Ram(file) => file.read_now(&self.name, buffer, offset),
            FileKind::Encrypted(file) => file.read_nowait(buffer, offset),
        }
    }

    /// Writes `bytes` at `offset`, and extends the file if necessary.
    ///
    /// # Errors
    /// After any error, part of the bytes may have been written.
    pub fn write_at(&self, bytes: &[u8], offset: u64) -> Result<(), DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.write_at(bytes, offset),
            FileKind::Ram(file) => file.write_at(&self.name, bytes, offset),
            FileKind::Encrypted(file) => file.write_at(bytes, offset),
        }
    }

    /// Works like [`File::write_at`] followed by [`File::write_back`], for long files that are written once.
    ///
    /// The write bypasses the page cache if the file system allows it, and the file is not encrypted. For this, the
    /// offset, the length and the address of `bytes` must be multiples of 4 KiB, as in a [`crate::PooledBuffer`]. No
    /// other thread may use this handle meanwhile.
    pub fn write_through(&self, bytes: &[u8], offset: u64) -> Result<(), DiskError> {
        if let FileKind::Real(file) = &self.kind
            && file.write_direct(bytes, offset)?
        {
            return Ok(());
        }
        self.write_at(bytes, offset)?;
        self.write_back(offset, bytes.len() as u64)
    }

    /// Overwrites `len` bytes at `offset` with zeros, so that later writes to this range sync faster. The range must be
    /// allocated and must already read as zeros. The call marks the range as written in the file system. Otherwise, the
    /// first write to newly allocated space makes the file system update its metadata at the next sync (measured on
    /// ext4 without a journal: 134 us against 79 us for a sync of 9 KB). Does nothing on an in-memory disk.
    pub fn write_zeros(&self, offset: u64, len: u64) -> Result<(), DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.write_zeros(offset, len),
            FileKind::Ram(_) => Ok(()),
            FileKind::Encrypted(file) => file.write_zeros(offset, len),
        }
    }

    /// Flushes the `len` bytes at `offset` from the page cache to the device, and waits until the device has them. The
    /// bytes are durable only after [`File::sync_data`], which then has less to write. Call this function for each
    /// piece of a long file. A device that receives a long file at once delays the syncs of other files (measured:
    /// 24 MB delayed the sync of a 4 KB file by 50 ms, and pieces of 256 KB by 3 ms). Does nothing on an in-memory
    /// disk.
    pub fn write_back(&self, offset: u64, len: u64) -> Result<(), DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.write_back(offset, len),
            FileKind::Ram(_) => Ok(()),
            FileKind::Encrypted(file) => file.write_back(offset, len),
        }
    }

    /// Removes the file from the page cache, so that the next reads get the bytes of the device. Pages that are not
    /// written yet stay. The file must be opened on [`Disk::below`].
    pub fn evict(&self) {
        if let FileKind::Real(file) = &self.kind {
            file.evict();
        }
    }

    /// Sets the permissions, in the bits of `chmod`. The file must be opened on [`Disk::below`].
    pub fn set_mode(&self, mode: u32) -> Result<(), DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.set_mode(mode),
            FileKind::Ram(_) | FileKind::Encrypted(_) => Ok(()),
        }
    }

    /// Makes all written bytes durable (`fdatasync`: content and length, but not timestamps).
    pub fn sync_data(&self) -> Result<(), DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.sync_data(),
            FileKind::Ram(file) => file.sync_data(&self.name),
            FileKind::Encrypted(file) => file.sync_data(),
        }
    }

    /// Returns whether the file is on an encrypted disk, but not encrypted with the newest data key. The next data
    /// should then go to a new file.
    pub fn is_outdated(&self) -> bool {
        match &self.kind {
            FileKind::Real(_) | FileKind::Ram(_) => false,
            FileKind::Encrypted(file) => file.is_outdated(),
        }
    }

    /// Finds the stored bytes that contain the first `len` bytes of the content. The file must be opened on
    /// [`Disk::below`], and nobody may write to it during the call.
    ///
    /// Returns the length of the part that later appends do not change, and the few bytes after it that they do change.
    pub fn stored_prefix(&self, len: u64) -> Result<(u64, Vec<u8>), DiskError> {
        encrypted_file::StoredFile::prefix(self, len)
    }

    /// Returns a value that differs from that of each other file that exists at the same time.
    pub fn id(&self) -> Result<FileId, DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.id(),
            FileKind::Ram(file) => Ok(file.id()),
            FileKind::Encrypted(file) => Ok(file.id()),
        }
    }

    /// Returns the inode number and the modification time. They distinguish this file from later ones with its name,
    /// also after a restart. The file must be opened on [`Disk::below`].
    pub fn stamp(&self) -> Result<[u64; 2], DiskError> {
        match &self.kind {
            FileKind::Real(file) => file.stamp(),
            // A disk in memory uses no inode twice.
            FileKind::Ram(_) | FileKind::Encrypted(_) => Ok([self.id()?[2], 0]),
        }
    }

    /// Returns the path of the file, for errors.
    fn location(&self) -> &str {
        match &self.kind {
            FileKind::Real(file) => file.location(),
            FileKind::Ram(_) | FileKind::Encrypted(_) => &self.name,
        }
    }
}

/// Returns the folder part of a name; `""` is the root.
fn folder_of(name: &str) -> &str {
    name.split_once('/').map_or("", |(folder, _)| folder)
}

/// Rejects names that lead outside of the directory or contain more than one folder.
fn check_name(name: &str) -> Result<(), DiskError> {
    let mut parts = 0;
    let is_valid = name.split('/').all(|part| {
        parts += 1;
        !part.is_empty() && part != "." && part != ".." && !part.contains('\0')
    });
    if is_valid && parts <= 2 {
        Ok(())
    } else {
        Err(DiskError::failed("name", name, "a name must have the form FILE or FOLDER/FILE"))
    }
}

#[cfg(test)]
mod tests;
