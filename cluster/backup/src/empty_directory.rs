//! Makes sure that a data directory is filled completely or not at all. Only an interrupted download keeps its files,
//! so that it can be continued.

use core_types::{Error, ErrorKind};
use runtime::{Disk, DiskError, LOCK_FILE};

/// File that exists while the directory is being filled.
const MARK: &str = "RESTORING";
/// File that names the source of a running download. While this file exists, only the download has changed the
/// directory.
const DOWNLOAD: &str = "DOWNLOADING";
/// Folder that some file systems have in their root.
pub(crate) const LOST_AND_FOUND: &str = "lost+found";

/// A directory that was empty and is being filled. Dropping this value before [`EmptyDirectory::finish`] empties it
/// again.
pub struct EmptyDirectory {
    disk: Disk,
    keeps_files: bool,
}

impl EmptyDirectory {
    /// Marks an empty directory. If a killed process has left the mark, removes what it has written. The caller must
    /// hold the lock of the directory.
    ///
    /// # Errors
    /// `AlreadyExists` if the directory is not empty.
    pub fn claim(disk: &Disk) -> Result<EmptyDirectory, Error> {
        let disk = disk.below().clone();
        if is_marked(&disk) {
            clear(&disk)?;
        } else {
            check_empty(&disk, &[])?;
            disk.create(MARK, 0)?.sync_data()?;
            disk.sync_folder("")?;
        }
        Ok(EmptyDirectory { disk, keeps_files: false })
    }

    /// Claims a directory, and runs `download`. The files of an interrupted download from the same `source` are kept,
    /// so `download` must check the content of the files that it finds.
    ///
    /// # Errors
    /// See [`EmptyDirectory::claim`], or the error of `download`. The files are kept if the target was unavailable or
    /// has denied access.
    pub async fn download(
        disk: &Disk,
        source: &str,
        download: impl Future<Output = Result<(), Error>>,
    ) -> Result<EmptyDirectory, Error> {
        let disk = disk.below();
        let is_continued = is_marked(disk)
            && disk.read(DOWNLOAD, source.len() as u64).is_ok_and(|it| it == source.as_bytes());
        let mut directory = match is_continued {
            true => EmptyDirectory { disk: disk.clone(), keeps_files: false },
            false => EmptyDirectory::claim(disk)?,
        };
        disk.replace_atomically(DOWNLOAD, source.as_bytes())?;

        if let Err(mut cause) = download.await {
            if matches!(cause.kind, ErrorKind::Unavailable { .. } | ErrorKind::PermissionDenied) {
                directory.keeps_files = true;
                cause =
                    Error::new(cause.kind, format!("{cause}. Repeat the command to continue the download"));
            }
            return Err(cause);
        }

        // The caller now adds files and links that a repeated download would not clean up. So the download must no
        // longer be continued after an interruption.
        disk.remove(DOWNLOAD)?;
        disk.sync_folder("")?;
        Ok(directory)
    }

    /// Returns whether a directory has the files of an interrupted [download](EmptyDirectory::download).
    pub fn has_download(disk: &Disk) -> bool {
        disk.below().open(DOWNLOAD).is_ok()
    }

    /// Removes the mark, so that a node can start. All other files must be durable.
    pub fn finish(mut self) -> Result<(), Error> {
        unmark(&self.disk)?;
        self.keeps_files = true;
        Ok(())
    }
}

impl Drop for EmptyDirectory {
    fn drop(&mut self) {
        if !self.keeps_files
            && let Err(error) = clear(&self.disk).and_then(|()| unmark(&self.disk))
        {
            tracing::warn!("cannot remove the files of the unfinished restore: {error}");
        }
    }
}

/// Fails with `AlreadyExists` if the directory has any other content than the `allowed` names.
pub(crate) fn check_empty(disk: &Disk, allowed: &[&str]) -> Result<(), Error> {
    let (files, folders) = content(disk)?;
    match files.iter().chain(&folders).find(|name| !allowed.contains(&name.as_str())) {
        Some(name) => {
            Err(Error::already_exists(format!("{} contains {name}: use an empty directory", disk.describe())))
        }
        None => Ok(()),
    }
}

/// Fails if a restore into this directory was interrupted.
pub fn reject_unfinished_restore(disk: &Disk) -> Result<(), Error> {
    if !is_marked(disk.below()) {
        return Ok(());
    }
    let directory = disk.describe();
    Err(Error::invalid(format!("a restore or a fork into {directory} was interrupted: repeat that command")))
}

fn is_marked(disk: &Disk) -> bool {
    disk.open(MARK).is_ok()
}

fn unmark(disk: &Disk) -> Result<(), DiskError> {
    disk.sync_folder("")?;
    disk.remove(MARK)?;
    disk.sync_folder("")
}

/// Returns the files and the folders that an empty directory does not have.
fn content(disk: &Disk) -> Result<(Vec<String>, Vec<String>), DiskError> {
    let (mut files, mut folders) = (disk.list("")?, disk.folders()?);
    files.retain(|name| name != LOCK_FILE && name != MARK);
    folders.retain(|name| !name.is_empty() && name != LOST_AND_FOUND);
    Ok((files, folders))
}

fn clear(disk: &Disk) -> Result<(), DiskError> {
    let (files, folders) = content(disk)?;
    files.iter().try_for_each(|name| disk.remove(name))?;
    folders.iter().try_for_each(|name| disk.remove_folder(name))
}
