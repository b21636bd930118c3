//! Lets a folder hold more files than one directory of its file system can.
//!
//! ext4 refuses further names when the index of a directory is full, at some 12 million names. Well before that, a
//! folder *overflows*: its files stay where they are, and new ones go to one of 256 directories below it.
//!
//! ```text
//! chunks/NAME                    a file from before the overflow
//! chunks/overflow.d/3f/NAME      a later file; 3f is a hash of its name
//! ```
//! Callers know both files as `chunks/NAME`. So backups, snapshots and the rotation of keys need not know the layout,
//! and no folder is ever converted.

use std::{
    collections::BTreeMap,
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use crate::sync::Mutex;

/// Name of the directory whose existence says that a folder has overflowed.
const DIRECTORY: &str = "overflow.d";

/// Finds the places of files, and remembers which directories of the overflow need a sync.
#[derive(Debug, Default)]
pub(super) struct Overflow {
    /// For each directory, the number of its changes, and the number of these that are durable.
    changes: Mutex<BTreeMap<PathBuf, (u64, u64)>>,
}

impl Overflow {
    /// Does `action` with the file that callers know as `path`, wherever the file is.
    pub(super) fn with_file<T>(path: &Path, action: impl Fn(&Path) -> io::Result<T>) -> io::Result<T> {
        match action(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => action(&place_in_overflow(path)),
            done => done,
        }
    }

    /// Calls `action` with the real path at which to create the file that callers know as `path`. If this file exists,
    /// `action` gets its current path.
    pub(super) fn add_name<T>(
        &self,
        path: &Path,
        action: impl FnOnce(&Path) -> io::Result<T>,
    ) -> io::Result<T> {
        let folder = parent_of(path);
        let overflow = folder.join(DIRECTORY);
        let has_overflowed = overflow.try_exists()? || is_nearly_full(&fs::metadata(folder)?);
        if !has_overflowed || path.try_exists()? {
            return action(path);
        }

        let place = place_in_overflow(path);
        for directory in [&overflow, parent_of(&place)] {
            self.make_directory(directory)?;
        }
        let done = action(&place);
        self.note_change(&place);
        done
    }

    /// Calls `action` with the real path of the file that callers know as `path`. `action` must remove or rename the
    /// file.
    pub(super) fn take_name(&self, path: &Path, action: impl Fn(&Path) -> io::Result<()>) -> io::Result<()> {
        Overflow::with_file(path, |place| action(place).inspect(|()| self.note_change(place)))
    }

    /// Returns the directories with the later files of a folder, if it has overflowed.
    pub(super) fn directories_of(folder: &Path) -> io::Result<Vec<PathBuf>> {
        match fs::read_dir(folder.join(DIRECTORY)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            entries => entries?.map(|entry| Ok(entry?.path())).collect(),
        }
    }

    /// Makes the names in the overflow of a folder durable. `sync` syncs one directory.
    pub(super) fn sync(&self, folder: &Path, sync: impl Fn(&Path) -> io::Result<()>) -> io::Result<()> {
        let overflow = folder.join(DIRECTORY);
        if !overflow.try_exists()? {
            return Ok(());
        }

        for directory in Overflow::directories_of(folder)?.into_iter().chain([overflow]) {
            // An earlier process may have changed a directory that this one has not synced yet.
            let (changes, durable) = *self.changes.lock().entry(directory.clone()).or_insert((1, 0));
            if durable < changes {
                // `durable` rises only after the sync. Otherwise, another thread could skip its sync and return before
                // its change is durable.
                sync(&directory)?;
                self.changes
                    .lock()
                    .entry(directory)
                    .and_modify(|(_, durable)| *durable = changes.max(*durable));
            }
        }
        Ok(())
    }

    /// Creates a directory with the permissions of its parent, which several users may share.
    fn make_directory(&self, directory: &Path) -> io::Result<()> {
        let made = match fs::create_dir(directory) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Ok(()),
            made => made,
        };
        self.note_change(directory);
        made?;
        fs::set_permissions(directory, fs::metadata(parent_of(directory))?.permissions())
    }

    /// Notes that the name `place` was added or removed. A directory that `changes` does not contain yet is synced
    /// anyway.
    fn note_change(&self, place: &Path) {
        if let Some((changes, _)) = self.changes.lock().get_mut(parent_of(place)) {
            *changes += 1;
        }
    }
}

fn parent_of(path: &Path) -> &Path {
    path.parent().expect("a file is in a directory")
}

fn place_in_overflow(path: &Path) -> PathBuf {
    let name = path.file_name().expect("a file has a name");
    // The hash is a part of the disk format, so it cannot come from the standard library.
    let mix = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x9e37_79b1);
    let number = name.as_encoded_bytes().iter().fold(0, mix) >> 24;
    parent_of(path).join(DIRECTORY).join(format!("{number:02x}")).join(name)
}

/// Returns whether a directory has a quarter of the largest size that the index of ext4 can address. With blocks of 4
/// KiB, this quarter is 256 MiB. The index has two levels of blocks with entries of 8 bytes, and ext4 already refuses
/// names when these blocks are about half used.
fn is_nearly_full(directory: &fs::Metadata) -> bool {
    let block_bytes = directory.blksize().clamp(1 << 10, 4 << 10);
    directory.len() >= (block_bytes / 8).pow(2) * block_bytes / 4
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{Disk, DiskError, temp_dir::TempDir};

    #[test]
    fn a_folder_that_has_overflowed_behaves_like_any_other() {
        let directory = TempDir::new("overflow-names").unwrap();
        let disk = Disk::real(directory.path()).unwrap();
        let folder = directory.path().join("f");
        disk.make_folder("f").unwrap();
        disk.replace_atomically("f/early", b"1").unwrap();
        fs::create_dir(folder.join(DIRECTORY)).unwrap();

        disk.replace_atomically("f/early", b"2").unwrap();
        disk.replace_atomically("f/late", b"3").unwrap();
        disk.link("f/late", "f/link").unwrap();
        disk.replace_atomically("f/late", b"4").unwrap();
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 2, "the directory gets no further names");
        assert_eq!(fs::read(folder.join("overflow.d/17/late")).unwrap(), b"4");
        assert_eq!(disk.list("f").unwrap(), ["early", "late", "link"]);
        assert_eq!(disk.folders().unwrap(), ["f", ""]);

        for (name, content) in [("f/early", b"2"), ("f/late", b"4"), ("f/link", b"3")] {
            assert_eq!(disk.read(name, 1).unwrap(), content);
            assert!(matches!(disk.create(name, 0), Err(DiskError::AlreadyExists { .. })));
            disk.remove(name).unwrap();
            assert!(matches!(disk.open(name), Err(DiskError::NotFound { .. })));
        }
        assert!(disk.list("f").unwrap().is_empty());
    }

    #[test]
    fn a_sync_covers_the_directories_that_have_changed_and_those_of_earlier_processes() {
        let directory = TempDir::new("overflow-syncs").unwrap();
        let folder = directory.path();
        let [one, other] = ["one", "other"].map(|name| folder.join(name));
        let synced_by = |overflow: &Overflow| {
            let synced = Mutex::new(Vec::new());
            let note = |directory: &Path| {
                synced.lock().push(directory.to_owned());
                Ok(())
            };
            overflow.sync(folder, note).unwrap();
            synced.lock().clone()
        };
        fs::create_dir(folder.join(DIRECTORY)).unwrap();
        Overflow::default().add_name(&one, |place| fs::write(place, "")).unwrap();

        let overflow = Overflow::default();
        let [of_one, of_other] = [&one, &other].map(|path| parent_of(&place_in_overflow(path)).to_owned());
        assert_eq!(synced_by(&overflow), [of_one.clone(), folder.join(DIRECTORY)]);
        assert!(synced_by(&overflow).is_empty());

        overflow.add_name(&other, |place| fs::write(place, "")).unwrap();
        assert_eq!(synced_by(&overflow), [of_other, folder.join(DIRECTORY)]);
        overflow.take_name(&one, |place| fs::remove_file(place)).unwrap();
        assert_eq!(synced_by(&overflow), [of_one]);
    }
}
