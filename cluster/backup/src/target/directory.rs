//! Stores the objects of a target as the files of a directory, which may be on a network file system.

use std::{path::Path, time::Duration};

use bytes::Bytes;
use core_types::{Error, ErrorKind};
use runtime::{Disk, DiskError, Entropy};
use tokio::sync::Semaphore;

use super::sharing::{PIECES_PREFIX, Sharing};

/// Time limit for one operation. A network file system may hang for ever.
const OPERATION_LIMIT: Duration = Duration::from_secs(60);
/// Number of bytes that are written at once. Longer writes would delay a WAL on the same device.
const WRITE_BYTES: usize = 512 << 10;
/// Limits the threads that wait for directories. Operations that hang would otherwise use up the blocking threads.
static THREADS: Semaphore = Semaphore::const_new(8);

/// The directory of a target.
#[derive(Clone)]
pub(super) struct Directory {
    disk: Disk,
    sharing: Sharing,
}

/// Returns the path at which a directory stores the piece of a chunk, and `None` for all other objects.
///
/// A node may have many millions of chunks, and a folder of ext4 takes only some 12 million names. So the last two
/// digits of a piece's checksum choose one of 256 folders.
pub(super) fn spread_path(name: &str) -> Option<String> {
    let (folder, file) = name.split_once('/')?;
    if !folder.starts_with(PIECES_PREFIX) || !file.starts_with(node::CHUNK_FOLDER) {
        return None;
    }

    let piece = file.trim_end_matches(".new");
    let digits = piece.get(piece.len().checked_sub(2)?..)?;
    Some(format!("{}{digits}/{file}", spread_prefix(folder)))
}

/// Returns the start of the names of the folders over which the pieces of `folder` are spread.
fn spread_prefix(folder: &str) -> String {
    format!("{folder}-chunks-")
}

impl Directory {
    /// Uses a disk that no other user shares.
    pub(super) fn private(disk: Disk) -> Directory {
        Directory { disk, sharing: Sharing::default() }
    }

    /// Opens an existing directory. Waits for the disk.
    pub(super) fn open(path: &Path) -> Result<Directory, Error> {
        let disk = Disk::open_existing(path).map_err(unreachable)?;
        let sharing = Sharing::of_mode(disk.mode().map_err(unreachable)?);
        Ok(Directory { disk, sharing })
    }

    /// Like [`Directory::open`], but creates missing directories. Each new directory gets the [`Sharing`] of its
    /// parent.
    pub(super) fn create(path: &Path) -> Result<Directory, Error> {
        debug_assert!(path.is_absolute());
        if let Some(parent) = path.parent().filter(|_| Disk::open_existing(path).is_err()) {
            let sharing = Directory::create(parent)?.sharing;
            Directory { disk: Disk::real(path).map_err(unreachable)?, sharing }.share_folder("");
        }
        Directory::open(path)
    }

    pub(super) async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        let write = move |directory: &Directory, path: &str| {
            let fresh = format!("{path}.new");
            directory.fill(&fresh, &bytes)?;
            directory.disk.rename(&fresh, path)?;
            directory.disk.sync_folder(folder_of(path))
        };
        self.run(spread_path(name).as_deref().unwrap_or(name), write).await
    }

    pub(super) async fn put_if_absent(
        &self,
        name: &str,
        bytes: Bytes,
        entropy: &Entropy,
    ) -> Result<(), Error> {
        debug_assert!(spread_path(name).is_none(), "no two writers compete for a piece");
        let fresh = format!("{name}.{:x}.new", entropy.u64());
        let write = move |directory: &Directory, name: &str| {
            directory.fill(&fresh, &bytes)?;
            let linked = directory.disk.link(&fresh, name);
            directory.disk.remove(&fresh)?;
            match linked {
                Ok(()) | Err(DiskError::AlreadyExists { .. }) => directory.disk.sync_folder(folder_of(name)),
                failed => failed,
            }
        };
        self.run(name, write).await
    }

    /// Reads the file at `path`. A failed read does not count as damage, because the network or the file server may be
    /// the cause.
    pub(super) async fn get_at(&self, path: &str, max_bytes: u64) -> Result<Bytes, Error> {
        let read = move |directory: &Directory, path: &str| {
            let file = match directory.disk.open_to_read(path) {
                Err(missing @ DiskError::NotFound { .. }) => return Ok(Err(missing.into())),
                opened => opened?,
            };

            let len = file.len()?;
            if len > max_bytes {
                let why = format!("{path}: the file has {len} bytes, but at most {max_bytes} are allowed");
                return Ok(Err(Error::corrupt(why)));
            }
            Ok(Ok(file.read_to_vec(len as usize, 0)?.into()))
        };
        self.run(path, read).await?
    }

    /// Returns the sorted names of the objects of a folder, including those that are spread over other folders.
    pub(super) async fn list(&self, folder: &str) -> Result<Vec<String>, Error> {
        let mut folders = vec![folder.to_owned()];
        if folder.starts_with(PIECES_PREFIX) {
            let prefix = spread_prefix(folder);
            folders.extend(self.folders().await?.into_iter().filter(|name| name.starts_with(&prefix)));
        }

        let mut names = Vec::new();
        for folder in folders {
            names.extend(self.run(&folder, |directory, folder| list(&directory.disk, folder)).await?);
        }
        names.sort();
        names.dedup();
        Ok(names)
    }

    /// Works like [`Directory::list`], and adds the sizes in bytes. Leaves out the files that vanish meanwhile.
    pub(super) async fn list_sizes(&self, folder: &str) -> Result<Vec<(String, u64)>, Error> {
        // Each operation has a time limit, and each file may need a round trip.
        const FILES_PER_OPERATION: usize = 200;
        let mut sizes = Vec::new();
        for names in self.list(folder).await?.chunks(FILES_PER_OPERATION).map(<[String]>::to_vec) {
            let measure = move |directory: &Directory, folder: &str| {
                let size = |name: String| {
                    Ok(directory.size_of(&format!("{folder}/{name}"))?.map(|size| (name, size)))
                };
                names
                    .into_iter()
                    .map(size)
                    .filter_map(Result::transpose)
                    .collect::<Result<Vec<_>, DiskError>>()
            };
            sizes.extend(self.run(folder, measure).await?);
        }
        Ok(sizes)
    }

    /// Returns the size of an object in bytes, or `None` if it is missing.
    fn size_of(&self, name: &str) -> Result<Option<u64>, DiskError> {
        for path in spread_path(name).as_deref().into_iter().chain([name]) {
            match self.disk.open_to_read(path) {
                Err(DiskError::NotFound { .. }) => {}
                opened => return opened?.len().map(Some),
            }
        }
        Ok(None)
    }

    pub(super) async fn folders(&self) -> Result<Vec<String>, Error> {
        self.run("", |directory, _| directory.disk.folders()).await
    }

    pub(super) async fn make_folder(&self, folder: &str) -> Result<(), Error> {
        self.run(folder, Directory::make_shared_folder).await
    }

    pub(super) async fn delete(&self, name: &str) -> Result<(), Error> {
        let remove = |directory: &Directory, name: &str| {
            for path in spread_path(name).as_deref().into_iter().chain([name]) {
                match directory.disk.remove(path) {
                    Err(DiskError::NotFound { .. }) => {}
                    removed => removed?,
                }
            }
            Ok(())
        };
        self.run(name, remove).await
    }

    /// Runs an operation for `name`. Reports each of its errors as `Unavailable`, which blames the target and not the
    /// object.
    async fn run<T: Send + 'static>(
        &self,
        name: &str,
        work: impl FnOnce(&Directory, &str) -> Result<T, DiskError> + Send + 'static,
    ) -> Result<T, Error> {
        let directory = self.clone();
        let name = name.to_owned();
        let work = move || work(&directory, &name).map_err(unreachable);
        if self.disk.is_real() { within_limits(work).await } else { work() }
    }

    /// Creates or replaces the temporary file `fresh`, and syncs its content.
    fn fill(&self, fresh: &str, bytes: &[u8]) -> Result<(), DiskError> {
        let folder = folder_of(fresh);
        let create = || self.disk.create(fresh, bytes.len() as u64);
        let file = match create() {
            Err(DiskError::NotFound { .. }) => self.make_shared_folder(folder).and_then(|()| create()),
            Err(DiskError::AlreadyExists { .. }) => self.disk.remove(fresh).and_then(|()| create()),
            created => created,
        }?;
        if let Some(mode) = self.sharing.file_mode(folder) {
            // See `share_folder` for the reason to go on after an error.
            let _ = file.set_mode(mode);
        }

        for (chunk, offset) in bytes.chunks(WRITE_BYTES).zip((0..).step_by(WRITE_BYTES)) {
            file.write_at(chunk, offset)?;
            file.write_back(offset, chunk.len() as u64)?;
        }
        file.sync_data()
    }

    fn make_shared_folder(&self, folder: &str) -> Result<(), DiskError> {
        self.disk.make_folder(folder)?;
        self.share_folder(folder);
        Ok(())
    }

    fn share_folder(&self, folder: &str) {
        if let Some(mode) = self.sharing.folder_mode(folder) {
            // The error is ignored, because another user may own the folder, and some file systems have fixed
            // permissions. If the permissions are too narrow, the node that is locked out reports this.
            let _ = self.disk.set_folder_mode(folder, mode);
        }
    }
}

/// Runs an operation on a real directory, with limits for its time and for the number of such operations.
pub(super) async fn within_limits<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let run = async {
        let permit = THREADS.acquire().await;
        runtime::task::spawn_blocking(move || (work(), permit).0).await.ok()
    };
    let outcome = runtime::time::timeout(OPERATION_LIMIT, run).await.flatten();
    outcome.unwrap_or_else(|| Err(unreachable("the directory of the backups does not answer")))
}

fn folder_of(name: &str) -> &str {
    name.split_once('/').map_or("", |(folder, _)| folder)
}

/// Lists a folder. A folder that does not exist is empty.
pub(crate) fn list(disk: &Disk, folder: &str) -> Result<Vec<String>, DiskError> {
    match disk.list(folder) {
        Err(DiskError::NotFound { .. }) if !disk.folders()?.iter().any(|known| known == folder) => {
            Ok(Vec::new())
        }
        // On some network file systems, a listing fails if another node removes a file meanwhile.
        Err(DiskError::NotFound { .. }) => disk.list(folder),
        listed => listed,
    }
}

fn unreachable(cause: impl ToString) -> Error {
    Error::new(ErrorKind::Unavailable { required: 1, alive: 0 }, cause.to_string())
}
