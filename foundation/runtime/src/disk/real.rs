//! Implements [`super::Disk`] with files of the operating system.

use std::{
    ffi::CString,
    fs::{self, OpenOptions, TryLockError},
    io::{self, Read, Write},
    os::{
        fd::{AsRawFd, FromRawFd},
        unix::ffi::OsStringExt,
        unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt},
    },
    path::{Path, PathBuf},
};

use core_types::ReadTier;

use super::{DiskError, DiskSpace, FileId, LOCK_FILE, overflow::Overflow};
use crate::buffer_pool::ALIGNMENT;

/// Zeros at an address from which the kernel can write past the page cache.
#[repr(align(4096))]
pub(super) struct AlignedZeros(pub(super) [u8; 256 << 10]);

pub(super) static ZEROS: AlignedZeros = AlignedZeros([0; _]);

/// The directory to which all names are relative.
#[derive(Debug)]
pub(super) struct RootDirectory(PathBuf, Overflow);

#[derive(Debug)]
pub(super) struct RealFile {
    file: fs::File,
    /// Path of the file, for error messages.
    shown: String,
}

impl RootDirectory {
    /// Opens the directory, and creates missing parts of its path. Syncs the parent of each new directory. Without this
    /// sync, a power cut could remove the new directory with everything in it.
    pub(super) fn open(path: PathBuf) -> Result<RootDirectory, DiskError> {
        let shown = path.display().to_string();
        let fail = |error: &io::Error| DiskError::from_io("make directory", &shown, error);
        if path.is_dir() {
            return Ok(RootDirectory(path, Overflow::default()));
        }
        let mut missing: Vec<&Path> = Vec::new();
        for ancestor in path.ancestors().filter(|a| !a.as_os_str().is_empty()) {
            if ancestor.is_dir() {
                break;
            }
            missing.push(ancestor);
        }
        for directory in missing.into_iter().rev() {
            match fs::create_dir(directory) {
                Err(error) if error.kind() != io::ErrorKind::AlreadyExists || !directory.is_dir() => {
                    return Err(fail(&error));
                }
                _ => {}
            }
            let parent = directory.parent().filter(|p| !p.as_os_str().is_empty()).unwrap_or(Path::new("."));
            sync_directory(parent).map_err(|error| fail(&error))?;
        }
        Ok(RootDirectory(path, Overflow::default()))
    }

    /// Opens an existing directory.
    pub(super) fn existing(path: PathBuf) -> Result<RootDirectory, DiskError> {
        if path.is_dir() {
            Ok(RootDirectory(path, Overflow::default()))
        } else {
            Err(DiskError::NotFound { path: path.display().to_string() })
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    fn at(&self, name: &str) -> (PathBuf, String) {
        let path = self.0.join(name);
        let shown = path.display().to_string();
        (path, shown)
    }

    #[allow(unsafe_code, reason = "std has no fstatvfs")]
    pub(super) fn space(&self) -> Result<DiskSpace, DiskError> {
        let fail = |error: io::Error| DiskError::from_io("measure", &self.0.display().to_string(), &error);
        let directory = fs::File::open(&self.0).map_err(fail)?;
        let mut status = std::mem::MaybeUninit::<libc::statvfs>::uninit();
        // SAFETY: the descriptor is open, and `status` has room for the result.
        if unsafe { libc::fstatvfs(directory.as_raw_fd(), status.as_mut_ptr()) } != 0 {
            return Err(fail(io::Error::last_os_error()));
        }
        // SAFETY: the call has succeeded, so it has filled `status`.
        let status = unsafe { status.assume_init() };
        let bytes = |blocks: u64| blocks.saturating_mul(status.f_frsize);
        let used = status.f_blocks.saturating_sub(status.f_bfree);
        Ok(DiskSpace {
            total_bytes: bytes(used + status.f_bavail),
            free_bytes: bytes(status.f_bavail),
            total_inodes: status.f_files,
            free_inodes: status.f_favail,
        })
    }

    pub(super) fn make_folder(&self, name: &str) -> Result<(), DiskError> {
        let (path, shown) = self.at(name);
        match fs::create_dir(&path) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
            Err(error) => return Err(DiskError::from_io("make folder", &shown, &error)),
        }
        self.sync_folder("")
    }

    pub(super) fn mode(&self) -> Result<u32, DiskError> {
        let (path, shown) = self.at("");
        let metadata = fs::metadata(path).map_err(|error| DiskError::from_io("inspect", &shown, &error))?;
        Ok(metadata.mode() & 0o7777)
    }

    /// Takes all permissions on the directory away from other users. Fails unless this user owns it.
    #[allow(unsafe_code, reason = "std does not know the id of the user")]
    pub(super) fn make_private(&self) -> Result<(), DiskError> {
        let shown = self.0.display().to_string();
        let metadata =
            fs::symlink_metadata(&self.0).map_err(|error| DiskError::from_io("inspect", &shown, &error))?;
        // SAFETY: No memory is passed.
        if !metadata.is_dir() || metadata.uid() != unsafe { libc::geteuid() } {
            let why = "it is a link, or belongs to another user".to_owned();
            return Err(DiskError::Failed { op: "use", path: shown, why });
        }
        self.set_folder_mode("", 0o700)
    }

    pub(super) fn set_folder_mode(&self, folder: &str, mode: u32) -> Result<(), DiskError> {
        let (path, shown) = self.at(folder);

        // Another user may have replaced the folder with a link to a private one. `O_NOFOLLOW` has no effect on a path
        // that ends with a slash, so `components` removes such a slash.
        let mut options = OpenOptions::new();
        options.read(true).custom_flags(libc::O_DIRECTORY | libc::O_NOFOLLOW);
        let opened = options.open(path.components().as_path());
        let file = opened.map_err(|error| DiskError::from_io("open", &shown, &error))?;

        RealFile { file, shown }.set_mode(mode)
    }

    pub(super) fn remove_folder(&self, name: &str) -> Result<(), DiskError> {
        let (path, shown) = self.at(name);
        fs::remove_dir_all(path).map_err(|error| DiskError::from_io("remove folder", &shown, &error))
    }

    pub(super) fn create(&self, name: &str, len: u64) -> Result<RealFile, DiskError> {
        let (path, shown) = self.at(name);
        let mut options = OpenOptions::new();
        // Only the owner of the data may read it.
        options.read(true).write(true).create_new(true).mode(0o600);
        let file = self.1.add_name(&path, |place| options.open(place));
        let file = file.map_err(|error| DiskError::from_io("create", &shown, &error))?;
        if let Err(error) = allocate(&file, len) {
            // Removes the file, because it does not have the requested length.
            let _ = self.remove(name);
            return Err(DiskError::from_io("create", &shown, &error));
        }
        Ok(RealFile { file, shown })
    }

    pub(super) fn open_file(&self, name: &str, may_write: bool) -> Result<RealFile, DiskError> {
        let (path, shown) = self.at(name);
        let file =
            Overflow::with_file(&path, |place| OpenOptions::new().read(true).write(may_write).open(place));
        let file = file.map_err(|error| DiskError::from_io("open", &shown, &error))?;
        Ok(RealFile { file, shown })
    }

    /// Opens a file for reading, if the kernel has its whole path in memory.
    #[allow(unsafe_code, reason = "std has no openat2")]
    pub(super) fn open_cached(&self, name: &str) -> Option<RealFile> {
        let (path, shown) = self.at(name);
        let path = CString::new(path.into_os_string().into_vec()).ok()?;
        // The fields of `open_how`: flags, mode, and rules for the path.
        let how: [u64; 3] = [(libc::O_RDONLY | libc::O_CLOEXEC) as u64, 0, libc::RESOLVE_CACHED];
        // SAFETY: `path` ends with a zero byte, and `how` has the given size. A new descriptor has no other owner.
        let file = unsafe {
            let opened = libc::syscall(
                libc::SYS_openat2,
                libc::AT_FDCWD,
                path.as_ptr(),
                how.as_ptr(),
                size_of_val(&how),
            );
            (opened >= 0).then(|| fs::File::from_raw_fd(opened as libc::c_int))?
        };
        Some(RealFile { file, shown })
    }

    pub(super) fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let ((from, shown), (to, _)) = (self.at(from), self.at(to));
        let rename = |to: &Path| self.1.take_name(&from, |from| fs::rename(from, to));
        self.1.add_name(&to, rename).map_err(|error| DiskError::from_io("rename", &shown, &error))
    }

    pub(super) fn link(&self, source: &RootDirectory, from: &str, to: &str) -> Result<(), DiskError> {
        let ((from, from_shown), (to, to_shown)) = (source.at(from), self.at(to));
        let link = |to: &Path| Overflow::with_file(&from, |from| fs::hard_link(from, to));
        self.1.add_name(&to, link).map_err(|error| {
            // `AlreadyExists` refers to the new name, and every other error to the existing file.
            let shown = if error.kind() == io::ErrorKind::AlreadyExists { &to_shown } else { &from_shown };
            DiskError::from_io("link", shown, &error)
        })
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), DiskError> {
        let (path, shown) = self.at(name);
        self.1
            .take_name(&path, |place| fs::remove_file(place))
            .map_err(|error| DiskError::from_io("remove", &shown, &error))
    }

    pub(super) fn list(&self, folder: &str) -> Result<Vec<String>, DiskError> {
        let (path, shown) = self.at(folder);
        let fail = |error: io::Error| match path.is_symlink() {
            true => DiskError::failed("list", &shown, format!("the target of this link: {error}")),
            false => DiskError::from_io("list", &shown, &error),
        };

        let mut names = entries(&path, false).map_err(fail)?;
        for directory in Overflow::directories_of(&path).map_err(fail)? {
            names.extend(entries(&directory, false).map_err(fail)?);
        }
        names.sort();
        Ok(names)
    }

    /// Returns the names of all folders, including `""` for the root.
    pub(super) fn folders(&self) -> Result<Vec<String>, DiskError> {
        let (path, shown) = self.at("");
        let mut folders = entries(&path, true).map_err(|error| DiskError::from_io("list", &shown, &error))?;
        folders.sort();
        folders.push(String::new());
        Ok(folders)
    }

    pub(super) fn sync_folder(&self, folder: &str) -> Result<(), DiskError> {
        let (path, shown) = self.at(folder);
        let synced = self.1.sync(&path, sync_directory).and_then(|()| sync_directory(&path));
        synced.map_err(|error| DiskError::from_io("sync", &shown, &error))
    }

    /// Takes an advisory `flock`, which the kernel releases whenever the process ends. If the lock were the mere
    /// existence of a file, it would remain after a `kill -9`.
    pub(super) fn lock(&self) -> Result<fs::File, DiskError> {
        let (path, shown) = self.at(LOCK_FILE);
        let fail = |error: &io::Error| DiskError::from_io("lock", &shown, error);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let mut file = options.open(path).map_err(|error| fail(&error))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let mut holder = String::new();
                // A process id has at most ten digits, so no more is read.
                let read = file.take(10).read_to_string(&mut holder);
                let holder = read.ok().and_then(|_| holder.trim().parse().ok());
                return Err(DiskError::Locked { path: shown, holder });
            }
            Err(TryLockError::Error(error)) => return Err(fail(&error)),
        }
        file.set_len(0)
            .and_then(|()| writeln!(file, "{}", std::process::id()))
            .map_err(|error| fail(&error))?;
        Ok(file)
    }
}

impl RealFile {
    pub(super) fn len(&self) -> Result<u64, DiskError> {
        Ok(self.metadata()?.len())
    }

    pub(super) fn id(&self) -> Result<FileId, DiskError> {
        let metadata = self.metadata()?;
        Ok([metadata.dev(), metadata.ino(), 0])
    }

    pub(super) fn stamp(&self) -> Result<[u64; 2], DiskError> {
        let metadata = self.metadata()?;
        let changed_ns = metadata.mtime().wrapping_mul(1_000_000_000).wrapping_add(metadata.mtime_nsec());
        Ok([metadata.ino(), changed_ns as u64])
    }

    pub(super) fn location(&self) -> &str {
        &self.shown
    }

    fn metadata(&self) -> Result<fs::Metadata, DiskError> {
        self.file.metadata().map_err(|error| self.failed("read", &error))
    }

    pub(super) fn read_at(&self, buffer: &mut [u8], offset: u64) -> Result<(), DiskError> {
        self.file.read_exact_at(buffer, offset).map_err(|error| self.failed("read", &error))
    }

    /// Reads up to `len` bytes with one system call, into memory that is not zeroed first. Returns no bytes after an error.
    #[allow(unsafe_code, reason = "std reads only into initialized memory")]
    pub(super) fn read_some(&self, len: usize, offset: u64, tier: ReadTier) -> Vec<u8> {
        let mut bytes = Vec::<u8>::with_capacity(len);
        let Ok(at) = libc::off_t::try_from(offset) else { return bytes };
        let part = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: len };
        let flags = if tier == ReadTier::Memory { libc::RWF_NOWAIT } else { 0 };
        // SAFETY: the descriptor is open while `self` is borrowed. `bytes` has room for `len` bytes, and the system call
        // initializes as many of them as it returns.
        unsafe {
            let count = libc::preadv2(self.file.as_raw_fd(), &part, 1, at, flags);
            bytes.set_len(count.try_into().unwrap_or(0));
        }
        bytes
    }

    /// Implements [`super::File::read_nowait`]. The system call returns fewer bytes if the rest is not in the page
    /// cache or the file ends. If the file system does not support `RWF_NOWAIT`, this method always returns `false`.
    #[allow(unsafe_code, reason = "std has no preadv2")]
    pub(super) fn read_now(&self, buffer: &mut [u8], offset: u64) -> Result<bool, DiskError> {
        let Ok(at) = libc::off_t::try_from(offset) else { return Ok(false) };
        let part = libc::iovec { iov_base: buffer.as_mut_ptr().cast(), iov_len: buffer.len() };
        loop {
            // SAFETY: the descriptor is open while `self` is borrowed. `part` describes the whole of `buffer`, which is
            // borrowed exclusively.
            let count = unsafe { libc::preadv2(self.file.as_raw_fd(), &part, 1, at, libc::RWF_NOWAIT) };
            if let Ok(count) = usize::try_from(count) {
                return Ok(count == buffer.len());
            }
            let error = io::Error::last_os_error();
            match error.raw_os_error() {
                Some(libc::EINTR) => {}
                Some(libc::EAGAIN | libc::EOPNOTSUPP | libc::ENOSYS) => return Ok(false),
                _ => return Err(self.failed("read", &error)),
            }
        }
    }

    pub(super) fn write_at(&self, bytes: &[u8], offset: u64) -> Result<(), DiskError> {
        self.file.write_all_at(bytes, offset).map_err(|error| self.failed("write", &error))
    }

    /// Writes past the page cache. Returns `false` if the bytes are not aligned, or if the file system refuses. The
    /// caller must then write all of them in another way.
    pub(super) fn write_direct(&self, bytes: &[u8], offset: u64) -> Result<bool, DiskError> {
        let is_aligned = [bytes.as_ptr().addr(), bytes.len(), offset as usize]
            .iter()
            .all(|it| it.is_multiple_of(ALIGNMENT));
        if !is_aligned || self.set_flags(libc::O_DIRECT).is_err() {
            return Ok(false);
        }
        let written = self.file.write_all_at(bytes, offset);
        match self.set_flags(0).and(written) {
            Ok(()) => Ok(true),
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => Ok(false),
            Err(error) => Err(self.failed("write", &error)),
        }
    }

    #[allow(unsafe_code, reason = "std has no fcntl")]
    fn set_flags(&self, flags: libc::c_int) -> io::Result<()> {
        // SAFETY: the descriptor is open while `self` is borrowed.
        let result = unsafe { libc::fcntl(self.file.as_raw_fd(), libc::F_SETFL, flags) };
        if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    }

    pub(super) fn write_zeros(&self, offset: u64, len: u64) -> Result<(), DiskError> {
        write_zeros(&self.file, offset, len).map_err(|error| self.failed("write", &error))
    }

    /// Implements [`super::File::write_back`]. After an error here, a later sync may succeed although data was lost.
    #[allow(unsafe_code, reason = "std has no sync_file_range")]
    pub(super) fn write_back(&self, offset: u64, len: u64) -> Result<(), DiskError> {
        const NOW: libc::c_uint = libc::SYNC_FILE_RANGE_WAIT_BEFORE
            | libc::SYNC_FILE_RANGE_WRITE
            | libc::SYNC_FILE_RANGE_WAIT_AFTER;
        let (Ok(offset), Ok(len)) = (offset.try_into(), len.try_into()) else { return Ok(()) };
        loop {
            // SAFETY: the descriptor is open while `self` is borrowed.
            if unsafe { libc::sync_file_range(self.file.as_raw_fd(), offset, len, NOW) } == 0 {
                return Ok(());
            }
            let error = io::Error::last_os_error();
            match error.raw_os_error() {
                Some(libc::EINTR) => {}
                // The file system does not support the call, so the next sync will write all data.
                Some(libc::EINVAL | libc::EOPNOTSUPP | libc::ENOSYS) => return Ok(()),
                _ => return Err(self.failed("write", &error)),
            }
        }
    }

    #[allow(unsafe_code, reason = "std has no posix_fadvise")]
    pub(super) fn evict(&self) {
        // SAFETY: the descriptor is open while `self` is borrowed. After an error, the pages only stay in the cache.
        unsafe { libc::posix_fadvise(self.file.as_raw_fd(), 0, 0, libc::POSIX_FADV_DONTNEED) };
    }

    pub(super) fn set_mode(&self, mode: u32) -> Result<(), DiskError> {
        let changed = self.file.set_permissions(fs::Permissions::from_mode(mode));
        changed.map_err(|error| self.failed("set permissions of", &error))
    }

    pub(super) fn sync_data(&self) -> Result<(), DiskError> {
        self.file.sync_data().map_err(|error| self.failed("sync", &error))
    }

    fn failed(&self, op: &'static str, error: &io::Error) -> DiskError {
        DiskError::from_io(op, &self.shown, error)
    }
}

/// Returns the names of the folders in a directory if `wants_folders` is true, and otherwise the names of its files.
fn entries(directory: &Path, wants_folders: bool) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let mut file_type = entry.file_type()?;

        // An operator may have moved a folder to another device, and left a link. While that device is away, the link
        // counts as a folder that cannot be listed. Otherwise, its files would seem to be deleted.
        if file_type.is_symlink()
            && let Ok(target) = fs::metadata(entry.path())
        {
            file_type = target.file_type();
        }
        let is_wanted =
            if wants_folders { file_type.is_dir() || file_type.is_symlink() } else { file_type.is_file() };

        // Holdfast gives files only UTF-8 names, so files with other names are ignored.
        names.extend(entry.file_name().into_string().ok().filter(|_| is_wanted));
    }
    Ok(names)
}

fn sync_directory(path: &Path) -> io::Result<()> {
    fs::File::open(path)?.sync_all()
}

/// Allocates space for `len` bytes. If the file system does not support `fallocate`, writes zeros instead, because only
/// setting the length would not reserve space.
#[allow(unsafe_code, reason = "std has no fallocate")]
fn allocate(file: &fs::File, len: u64) -> io::Result<()> {
    if len == 0 {
        return Ok(());
    }
    let size = libc::off_t::try_from(len).map_err(|_| io::Error::from(io::ErrorKind::FileTooLarge))?;
    loop {
        // SAFETY: the descriptor is open while `file` is borrowed.
        if unsafe { libc::fallocate(file.as_raw_fd(), 0, 0, size) } == 0 {
            return Ok(());
        }
        let error = io::Error::last_os_error();
        match error.raw_os_error() {
            Some(libc::EINTR) => {}
            Some(libc::EOPNOTSUPP | libc::ENOSYS) => return write_zeros(file, 0, len),
            _ => return Err(error),
        }
    }
}

fn write_zeros(file: &fs::File, offset: u64, len: u64) -> io::Result<()> {
    let mut done = 0;
    while done < len {
        let part = &ZEROS.0[..(ZEROS.0.len() as u64).min(len - done) as usize];
        file.write_all_at(part, offset + done)?;
        done += part.len() as u64;
    }
    Ok(())
}
