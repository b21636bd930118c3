//! Keeps restore points of a single node in its own data directory, as *snapshots*, and forks new nodes from them.
//!
//! A snapshot is the folder `snapshot-NAME`, with hard links to the files that never change and copies of the others.
//! Its file `SNAPSHOT` is written last, and lists them. A snapshot has no keys of its own. A rotation of the data key
//! also encrypts the files of snapshots again, so that the node can forget the old key.
//!
//! All functions wait for the disk. `disk` is always the data directory, with decryption.

use core_types::Error;
use node::CapturedPoint;
use runtime::{Disk, DiskError, File, KEY_FILES, SNAPSHOT_PREFIX};
use serde::{Deserialize, Serialize};

use crate::piece::PIECE_BYTES;

/// Name of the file that describes a snapshot.
const DESCRIPTION: &str = "SNAPSHOT";
/// Name of the file that marks the folder while a snapshot is saved or deleted. A folder with neither file is no
/// snapshot.
const UNFINISHED: &str = "UNFINISHED";
const DESCRIPTION_BYTES_MAX: u64 = 64 << 20;
const NAME_BYTES_MAX: usize = 64;

/// Describes a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedSnapshot {
    /// Name that the user has chosen.
    pub name: String,
    /// Time of the snapshot, in milliseconds since 1970.
    pub time_ms: u64,
    /// Size of its files, in bytes. It shares most of them with the node, until the node removes them.
    pub bytes: u64,
    /// Path of each file in the data directory, and whether a fork needs a copy because it writes to the file.
    files: Vec<(String, bool)>,
}

/// Returns the folder of a snapshot, after checking its name.
pub fn folder_of(name: &str) -> Result<String, Error> {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_valid) {
        return Err(Error::invalid(format!(
            "{name:?} is not a name for a snapshot: use up to {NAME_BYTES_MAX} letters, digits, `_` and `-`"
        )));
    }
    Ok(format!("{SNAPSHOT_PREFIX}{name}"))
}

fn path_in(folder: &str, file: &str) -> String {
    format!("{folder}/{}", file.replace('/', "."))
}

/// Fails if `name` is no valid name for a new snapshot.
pub fn check_new_name(disk: &Disk, name: &str) -> Result<(), Error> {
    match is_saved(disk, &folder_of(name)?) {
        true => Err(Error::already_exists(format!("the snapshot {name} exists already"))),
        false => Ok(()),
    }
}

fn is_saved(disk: &Disk, folder: &str) -> bool {
    has_file(disk, folder, DESCRIPTION)
}

fn has_file(disk: &Disk, folder: &str, name: &str) -> bool {
    !matches!(disk.below().open(&path_in(folder, name)), Err(DiskError::NotFound { .. }))
}

/// Removes a folder that is marked as unfinished. The mark is removed last.
fn remove_marked(disk: &Disk, folder: &str) -> Result<(), DiskError> {
    for file in disk.list(folder)?.iter().filter(|file| *file != UNFINISHED) {
        disk.remove(&format!("{folder}/{file}"))?;
    }
    disk.sync_folder(folder)?;
    disk.remove_folder(folder)
}

/// Saves a point durably. No other snapshot may be saved or deleted at the same time.
///
/// # Errors
/// `Busy` if the disk is full, or if the keys have changed meanwhile. The snapshot does not exist after an error.
pub fn save(disk: &Disk, name: &str, point: &CapturedPoint) -> Result<SavedSnapshot, Error> {
    check_new_name(disk, name)?;
    let folder = folder_of(name)?;
    if has_file(disk, &folder, UNFINISHED) {
        remove_marked(disk, &folder)?;
    }
    disk.make_folder(&folder)?;
    if let Some(file) = disk.list(&folder)?.first() {
        return Err(Error::already_exists(format!(
            "the data directory has a file {folder}/{file}: choose another name"
        )));
    }
    write(disk, name, &folder, point).inspect_err(|_| {
        // The next start removes what remains.
        let _ = remove_marked(disk, &folder);
    })
}

fn write(disk: &Disk, name: &str, folder: &str, point: &CapturedPoint) -> Result<SavedSnapshot, Error> {
    let mark = disk.create(&path_in(folder, UNFINISHED), 0)?;
    disk.sync_folder(folder)?;
    let mut saved = SavedSnapshot {
        name: name.to_owned(),
        time_ms: point.description.time_ms,
        bytes: 0,
        files: Vec::new(),
    };
    let (keys, files): (Vec<_>, Vec<_>) =
        point.files.iter().partition(|file| KEY_FILES.contains(&file.name()));
    for file in files {
        let (path, (len, body_len)) = (path_in(folder, file.name()), file.lengths()?);
        if file.unchanging_path().is_none_or(|from| disk.link(from, &path).is_err()) {
            let copy = disk.below().create(&path, len)?;
            copy.write_at(file.tail(), body_len)?;
            fill(&copy, body_len, |offset, len| file.read(offset, len))?;
        }
        saved.bytes += body_len;
        saved.files.push((file.name().to_owned(), file.unchanging_path().is_none()));
    }
    // From now on, the node keeps the data keys of these files.
    if !keys.iter().all(|file| file.is_current(disk)) {
        return Err(Error::busy("the node's keys have changed meanwhile; try again"));
    }
    disk.sync_folder(folder)?;
    let description = serde_json::to_vec(&saved).expect("all fields can be written as JSON");
    if description.len() as u64 > DESCRIPTION_BYTES_MAX {
        return Err(Error::invalid(format!(
            "a snapshot cannot list the {} files of this node",
            saved.files.len()
        )));
    }
    mark.write_at(&description, 0)?;
    mark.sync_data()?;
    disk.rename(&path_in(folder, UNFINISHED), &path_in(folder, DESCRIPTION))?;
    disk.sync_folder(folder)?;
    Ok(saved)
}

/// Fills the first `len` bytes of a new file, and syncs the file. `read` returns the bytes for an offset and a length.
fn fill(
    copy: &File,
    len: u64,
    read: impl Fn(u64, u64) -> Result<Vec<u8>, DiskError>,
) -> Result<(), DiskError> {
    for offset in (0..len).step_by(PIECE_BYTES as usize) {
        let bytes = read(offset, PIECE_BYTES.min(len - offset))?;
        // Most of the WAL's last segment is usually zeros.
        if bytes.iter().any(|byte| *byte != 0) {
            copy.write_at(&bytes, offset)?;
        }
    }
    copy.sync_data()
}

/// Reads the description of a snapshot.
pub fn describe(disk: &Disk, name: &str) -> Result<SavedSnapshot, Error> {
    let path = path_in(&folder_of(name)?, DESCRIPTION);
    let bytes = disk.read(&path, DESCRIPTION_BYTES_MAX).map_err(|error| match error {
        DiskError::NotFound { .. } => Error::not_found(format!("{} has no snapshot {name}", disk.describe())),
        error => error.into(),
    })?;
    let saved = serde_json::from_slice(&bytes).map_err(|_| Error::corrupt(format!("{path} is damaged")))?;
    // The operator may have renamed the folder.
    Ok(SavedSnapshot { name: name.to_owned(), ..saved })
}

/// Returns the folders of all saved snapshots.
pub fn folders(disk: &Disk) -> Result<Vec<String>, DiskError> {
    let mut folders = disk.folders()?;
    folders.retain(|folder| folder.starts_with(SNAPSHOT_PREFIX) && is_saved(disk, folder));
    Ok(folders)
}

/// Describes all snapshots, oldest first.
pub fn list(disk: &Disk) -> Result<Vec<SavedSnapshot>, Error> {
    let describe = |folder: &String| describe(disk, &folder[SNAPSHOT_PREFIX.len()..]);
    let mut all = folders(disk)?.iter().map(describe).collect::<Result<Vec<_>, _>>()?;
    all.sort_by_key(|saved| saved.time_ms);
    Ok(all)
}

/// Removes a snapshot. Its forks keep their files.
pub fn delete(disk: &Disk, name: &str) -> Result<(), Error> {
    let folder = folder_of(name)?;
    if !is_saved(disk, &folder) {
        return Err(Error::not_found(format!("the node has no snapshot {name}")));
    }
    // The description is removed first and durably, so that no power cut leaves a snapshot without its files.
    disk.rename(&path_in(&folder, DESCRIPTION), &path_in(&folder, UNFINISHED))?;
    disk.sync_folder(&folder)?;
    Ok(remove_marked(disk, &folder)?)
}

/// Removes what interrupted calls of [`save`] and [`delete`] have left. Must be called before these functions.
pub fn remove_unfinished(disk: &Disk) -> Result<(), DiskError> {
    let mut folders = disk.folders()?;
    folders.retain(|folder| folder.starts_with(SNAPSHOT_PREFIX) && has_file(disk, folder, UNFINISHED));
    folders.iter().try_for_each(|folder| remove_marked(disk, folder))
}

/// Puts the files of a snapshot into the empty directory `fork`, durably. The node of `disk` may be running. The files
/// still have its identity: see [`node::join_new_cluster`].
pub fn fork(disk: &Disk, saved: &SavedSnapshot, fork: &Disk) -> Result<(), Error> {
    let (source, fork, folder) = (disk.below(), fork.below(), folder_of(&saved.name)?);
    let read_keys = || KEY_FILES.map(|name| source.read(name, DESCRIPTION_BYTES_MAX).ok());
    let keys = read_keys();
    let mut folders = vec![""];
    for (name, is_written) in &saved.files {
        if let Some((folder, _)) = name.split_once('/').filter(|(folder, _)| !folders.contains(folder)) {
            fork.make_folder(folder)?;
            folders.push(folder);
        }
        let from = path_in(&folder, name);
        if *is_written || fork.link_from(source, &from, name).is_err() {
            let file = source.open(&from)?;
            let len = file.len()?;
            fill(&fork.create(name, len)?, len, |offset, len| {
                let mut bytes = vec![0; len as usize];
                file.read_at(&mut bytes, offset).map(|()| bytes)
            })?;
        }
    }
    if keys != read_keys() {
        return Err(Error::busy("the node's keys have changed meanwhile; try again"));
    }
    for (name, bytes) in KEY_FILES.into_iter().zip(keys) {
        bytes.iter().try_for_each(|bytes| fork.replace_atomically(name, bytes))?;
    }
    Ok(folders.into_iter().try_for_each(|folder| fork.sync_folder(folder))?)
}
