//! Encryption of a data directory: its keys, and their replacement.
//!
//! The operator provides a *master key*. It encrypts the files `KEYS` and `KEYS.copy`, which contain the *data keys*.
//! Each other file is encrypted with keys of its own (`encrypted_file.rs`). They are derived from a data key and a
//! random number in the header of the file. [`Disk::encrypted`] returns a disk that encrypts and decrypts all files, so
//! the layers above do not notice the encryption.
//!
//! A new data key is used for new files ([`DiskKeys::rotate`]). Existing files are copied one after the other
//! ([`DiskKeys::reencrypt_next`]), and the old data keys are removed when no file uses them any more
//! ([`DiskKeys::finish_rotation`]). In the same way, a directory that was not encrypted becomes encrypted.
//!
//! The cipher hides the content of files, but does not authenticate it. A changed or moved block is decrypted to random
//! bytes, which the checksums of the layers above detect. Somebody who can write to the device can put back an older
//! state of a file.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
};

use super::{
    Disk, DiskError, File, FileId, FileKind, SNAPSHOT_PREFIX,
    encrypted_disk::{EncryptedDisk, PLAINTEXT_FOLDERS, is_encrypted},
    encrypted_file::{EncryptedFile, StoredFile},
    folder_of,
    key_ring::{KeyRing, LoadedKeyRing, MasterKey},
};
use crate::{
    Entropy,
    sync::{Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard},
};

/// Names of the two files with the encrypted data keys of a data directory. Either is enough to read the directory.
pub const KEY_FILES: [&str; 2] = ["KEYS", "KEYS.copy"];

/// Name of an unfinished copy of a file, in the folder of this file.
const COPY: &str = "reencrypted.new";
/// Number of bytes that are copied at once.
const COPY_BYTES: u64 = 256 << 10;

/// The keys of an encrypted data directory. Clones refer to the same keys.
#[derive(Clone)]
pub struct DiskKeys(Arc<SharedKeys>);

struct SharedKeys {
    /// The data directory, without encryption.
    disk: Disk,
    entropy: Entropy,
    key_ring: RwLock<KeyRing>,
    /// `false` if the files with the keys may differ from `key_ring`.
    is_complete: AtomicBool,
    /// Damage of one of these files when they were opened.
    damage: Option<DiskError>,
    /// Locked for reading while a name of the directory is used or changed. Locked for writing while a copy replaces a
    /// file, and while data keys are added or removed.
    names: RwLock<()>,
    open_files: Mutex<BTreeMap<FileId, Weak<EncryptedFile>>>,
    /// Files that [`DiskKeys::reencrypt_next`] has found and not copied yet, by folder. Locked while it copies a file.
    found: Mutex<BTreeMap<String, Vec<String>>>,
}

impl fmt::Debug for DiskKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The keys must not appear in logs.
        f.write_str("DiskKeys")
    }
}

impl DiskKeys {
    /// Opens the keys of a data directory. If the directory has none, creates them. All new files of the directory must
    /// be encrypted from then on, and older files may stay as they are.
    ///
    /// # Errors
    /// [`DiskError::WrongMasterKey`] if the directory is encrypted with another master key. [`DiskError::Corrupt`] if
    /// both files with the keys are damaged, or if they are missing although there are encrypted files.
    pub fn open(disk: &Disk, master_key: &MasterKey, entropy: &Entropy) -> Result<DiskKeys, DiskError> {
        let disk = disk.below();
        let loaded = match KeyRing::load(disk, master_key)? {
            Some(loaded) => loaded,
            None => {
                let files = files_of_disk(disk)?;
                if let Some((name, _)) = files.iter().find(|(_, key_number)| key_number.is_some()) {
                    let why = format!("it is missing, although {name} is encrypted");
                    return Err(DiskError::corrupt(&format!("{}/{}", disk.describe(), KEY_FILES[0]), why));
                }
                let key_ring = KeyRing::new(master_key, entropy, !files.is_empty());
                key_ring.store(disk, entropy)?;
                LoadedKeyRing { key_ring, is_complete: true, damage: None }
            }
        };
        Ok(DiskKeys(Arc::new(SharedKeys {
            disk: disk.clone(),
            entropy: entropy.clone(),
            key_ring: RwLock::new(loaded.key_ring),
            is_complete: AtomicBool::new(loaded.is_complete),
            damage: loaded.damage,
            names: RwLock::default(),
            open_files: Mutex::default(),
            found: Mutex::default(),
        })))
    }

    /// Creates keys for the tests of encrypted disks. No disk stores them.
    pub fn for_tests(entropy: &Entropy) -> DiskKeys {
        let keys = DiskKeys::open(&Disk::in_memory(), &MasterKey::random(entropy), entropy);
        keys.expect("a disk in memory does not fail")
    }

    /// Returns whether a data directory has encrypted files, so that it needs a master key.
    pub fn exist(disk: &Disk) -> bool {
        // A file that cannot be opened exists as well.
        KEY_FILES.iter().any(|name| !matches!(disk.below().open(name), Err(DiskError::NotFound { .. })))
    }

    /// Returns the damage of one of the two files with the keys, if there was any when they were opened.
    pub fn damage(&self) -> Option<&DiskError> {
        self.0.damage.as_ref()
    }

    /// Writes both files with the keys again if they may differ. This is the case if one of them was damaged, missing
    /// or outdated when they were opened, or if the latest change has failed. Call this method soon after opening, but
    /// only after a file could be decrypted. Otherwise, wrong keys could replace a good copy. The caller must have
    /// locked the directory.
    pub fn complete_files(&self) -> Result<(), DiskError> {
        if self.0.is_complete.load(Ordering::Relaxed) {
            return Ok(());
        }
        self.rewrite_files()
    }

    /// Reads one of the [`KEY_FILES`], and fails if it is missing or damaged.
    pub fn check_file(&self, name: &str) -> Result<(), DiskError> {
        let master_key = self.key_ring().master_key.clone();
        KeyRing::load_file(&self.0.disk, name, &master_key).map(drop)
    }

    /// Writes both files with the keys again, from memory.
    pub fn rewrite_files(&self) -> Result<(), DiskError> {
        let _names = self.lock_names();
        let key_ring = self.key_ring().clone();
        self.replace_key_ring(key_ring)
    }

    /// Adds a data key, which new files use from now on.
    pub fn rotate(&self) -> Result<(), DiskError> {
        // Waits for files that are being created with the previous data key.
        let _names = self.lock_names();
        let mut key_ring = self.key_ring().clone();
        key_ring.add_data_key(self.entropy());
        self.replace_key_ring(key_ring)
    }

    /// Encrypts the data keys with another master key, which the directory needs from now on.
    pub fn set_master_key(&self, master_key: &MasterKey) -> Result<(), DiskError> {
        let _names = self.lock_names();
        let mut key_ring = self.key_ring().clone();
        key_ring.master_key = master_key.clone();
        self.replace_key_ring(key_ring)
    }

    /// Finds one file of `folder` that is not encrypted with the newest data key, and replaces it by a copy that is.
    /// Open handles then read the copy. Returns `false` if there is no such file.
    ///
    /// Files that were created or written since they were opened are left out until they are closed.
    ///
    /// # Errors
    /// If a file cannot be copied. The next call continues with another file.
    pub fn reencrypt_next(&self, disk: &Disk, folder: &str) -> Result<bool, DiskError> {
        self.reencrypt_next_with(disk, folder, || Some(()))
    }

    /// Works like [`DiskKeys::reencrypt_next`], and holds the guard from `lock` while it copies and replaces a file.
    /// Returns `false` if there is no guard.
    ///
    /// # Errors
    /// See [`DiskKeys::reencrypt_next`].
    pub fn reencrypt_next_with<G>(
        &self,
        disk: &Disk,
        folder: &str,
        lock: impl Fn() -> Option<G>,
    ) -> Result<bool, DiskError> {
        let disk = EncryptedDisk { below: disk.below().clone(), keys: self.clone() };
        let mut found = self.0.found.lock();
        // An interrupted call may have left a copy.
        match disk.remove(&in_folder(folder, COPY)) {
            Ok(()) | Err(DiskError::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
        let mut names = found.remove(folder).unwrap_or_default();
        // Searches the folder again before it returns `false`, because new files may have become outdated.
        for is_searched in [false, true] {
            if is_searched {
                names = self.outdated_files(files_of_folder(&disk.below, folder)?);
            }
            while let Some(name) = names.pop() {
                let Some(_guard) = lock() else { return Ok(false) };
                let copied = self.reencrypt(&disk, &name);
                if !matches!(copied, Ok(false)) {
                    found.insert(folder.to_owned(), names);
                    return copied;
                }
            }
        }
        Ok(false)
    }

    /// Removes the data keys that no file uses, and forbids files that are not encrypted, if all files use the newest
    /// data key. Otherwise, returns the number of the other files.
    pub fn finish_rotation(&self, disk: &Disk) -> Result<u64, DiskError> {
        self.finish_rotation_if(disk, || Ok(()))
    }

    /// Works like [`DiskKeys::finish_rotation`], but keeps the keys if `check` fails. The search cannot find files that
    /// are away, for example on a device that is not mounted. So `check` must fail unless all files are there.
    pub fn finish_rotation_if<E: From<DiskError>>(
        &self,
        disk: &Disk,
        check: impl FnOnce() -> Result<(), E>,
    ) -> Result<u64, E> {
        if self.key_ring().has_one_key() {
            return Ok(0);
        }
        let disk = disk.below();
        let outdated = self.outdated_files(files_of_disk(disk)?);
        if !outdated.is_empty() {
            return Ok(outdated.len() as u64);
        }
        check()?;
        // A file that was renamed during the search may have been missed. Now, no name can change.
        let _names = self.lock_names();
        let outdated = self.outdated_files(files_of_disk(disk)?);
        if !outdated.is_empty() {
            return Ok(outdated.len() as u64);
        }
        // Otherwise, a power cut could bring back the names of files that need an old data key.
        for folder in disk.folders()?.iter().filter(|folder| !PLAINTEXT_FOLDERS.contains(&folder.as_str())) {
            disk.sync_folder(folder)?;
        }
        let mut key_ring = self.key_ring().clone();
        key_ring.keep_newest();
        self.replace_key_ring(key_ring)?;
        Ok(0)
    }

    /// Copies one file. Returns `false` if it is not outdated any more, or if it cannot be replaced now.
    fn reencrypt(&self, disk: &EncryptedDisk, name: &str) -> Result<bool, DiskError> {
        let source = match disk.open(name) {
            Err(DiskError::NotFound { .. }) => return Ok(false),
            opened => opened?,
        };
        let FileKind::Encrypted(file) = &source.kind else { return Ok(false) };
        if file.is_written() || !file.is_outdated() {
            return Ok(false);
        }
        let copy = in_folder(folder_of(name), COPY);
        let replaced = copy_file(&source, disk, &copy).and_then(|()| self.replace(disk, file, name, &copy));
        if !matches!(replaced, Ok(true)) {
            // If the copy cannot be removed here, the next call removes it.
            let _ = disk.remove(&copy);
        }
        replaced
    }

    /// Gives the name of a file to its copy. Returns `false` if the file was written, renamed or removed meanwhile.
    fn replace(
        &self,
        disk: &EncryptedDisk,
        file: &Arc<EncryptedFile>,
        name: &str,
        copy: &str,
    ) -> Result<bool, DiskError> {
        let _names = self.lock_names();
        let old_id = file.id();
        match disk.below.open(name) {
            Ok(current) if current.id()? == old_id => {}
            Ok(_) | Err(DiskError::NotFound { .. }) => return Ok(false),
            Err(error) => return Err(error),
        }
        let is_replaced = file.replace(|| {
            disk.below.rename(copy, name)?;
            disk.below.sync_folder(folder_of(name))?;
            StoredFile::open(disk.below.open(name)?, self)
        })?;
        if is_replaced {
            let mut open_files = self.open_files();
            open_files.remove(&old_id);
            open_files.insert(file.id(), Arc::downgrade(file));
        }
        Ok(is_replaced)
    }

    /// Returns the names of the files that are not encrypted with the newest data key.
    fn outdated_files(&self, files: Vec<StoredFileName>) -> Vec<String> {
        let newest = self.newest().0;
        files.into_iter().filter(|(_, key)| *key != Some(newest)).map(|(name, _)| name).collect()
    }

    /// Stores `key_ring`, and uses it from then on. The caller must have locked the names.
    fn replace_key_ring(&self, key_ring: KeyRing) -> Result<(), DiskError> {
        let stored = key_ring.store(&self.0.disk, self.entropy());
        self.0.is_complete.store(stored.is_ok(), Ordering::Relaxed);
        stored?;
        *self.0.key_ring.write() = key_ring;
        Ok(())
    }

    fn key_ring(&self) -> RwLockReadGuard<'_, KeyRing> {
        self.0.key_ring.read()
    }

    fn lock_names(&self) -> RwLockWriteGuard<'_, ()> {
        self.0.names.write()
    }

    fn open_files(&self) -> MutexGuard<'_, BTreeMap<FileId, Weak<EncryptedFile>>> {
        self.0.open_files.lock()
    }

    /// Prevents that data keys change, or that a copy replaces a file, while a name is used or changed.
    pub(super) fn share_names(&self) -> RwLockReadGuard<'_, ()> {
        self.0.names.read()
    }

    pub(super) fn master_key(&self) -> MasterKey {
        self.key_ring().master_key.clone()
    }

    pub(super) fn entropy(&self) -> &Entropy {
        &self.0.entropy
    }

    /// Returns the data key for new files, with its number.
    pub(super) fn newest(&self) -> (u32, [u8; 32]) {
        self.key_ring().newest()
    }

    pub(super) fn data_key(&self, number: u32) -> Option<[u8; 32]> {
        self.key_ring().data_key(number)
    }

    /// Returns whether the directory may contain files that are not encrypted.
    pub(super) fn allow_plaintext(&self) -> bool {
        self.key_ring().allows_plaintext
    }

    /// Returns the open file that all handles of `stored` share.
    pub(super) fn share_file(&self, stored: StoredFile, is_new: bool) -> Arc<EncryptedFile> {
        let mut open_files = self.open_files();
        if let Some(file) = open_files.get(&stored.id()).and_then(Weak::upgrade) {
            return file;
        }
        let id = stored.id();
        let file = Arc::new(EncryptedFile::new(self.clone(), stored, is_new));
        open_files.insert(id, Arc::downgrade(&file));
        file
    }

    /// Called when the last handle of a file is closed.
    pub(super) fn forget_open_file(&self, id: FileId) {
        let mut open_files = self.open_files();
        // The file may already be open again.
        if open_files.get(&id).is_some_and(|file| file.strong_count() == 0) {
            open_files.remove(&id);
        }
    }
}

/// Name of a stored file, and the number of its data key. `None` if the file is not encrypted.
type StoredFileName = (String, Option<u32>);

/// Returns the files of a disk that an encrypted disk would encrypt.
fn files_of_disk(disk: &Disk) -> Result<Vec<StoredFileName>, DiskError> {
    let mut files = Vec::new();
    for folder in disk.folders()? {
        files.extend(files_of_folder(disk, &folder)?);
    }
    Ok(files)
}

/// Does the same as [`files_of_disk`] for one folder, which need not exist.
fn files_of_folder(disk: &Disk, folder: &str) -> Result<Vec<StoredFileName>, DiskError> {
    let mut files = Vec::new();
    if PLAINTEXT_FOLDERS.contains(&folder) {
        return Ok(files);
    }
    let names = match disk.list(folder) {
        Err(DiskError::NotFound { .. }) => return Ok(files),
        names => names?,
    };
    for name in names {
        let name = in_folder(folder, &name);
        if !is_encrypted(&name) {
            continue;
        }
        let file = match disk.open(&name) {
            Err(DiskError::NotFound { .. }) => continue,
            // The node may have no write access to a file that the operator has put into the data directory.
            Err(_) if folder.is_empty() && !is_own(name.trim_end_matches(".new")) => continue,
            opened => opened?,
        };
        match StoredFile::key_number(&file)? {
            None if !is_own(&name) => {}
            key_number => files.push((name, key_number)),
        }
    }
    Ok(files)
}

/// Returns whether a file that is not encrypted belongs to the node. The operator may have put other files into the
/// directory, for example settings, and other programs could not read them if they were encrypted.
fn is_own(name: &str) -> bool {
    match folder_of(name) {
        "" => name.bytes().all(|byte| byte.is_ascii_uppercase()),
        "log" => name.ends_with(".seg"),
        folder => ["tree", "batches", "chunks"].contains(&folder) || folder.starts_with(SNAPSHOT_PREFIX),
    }
}

fn in_folder(folder: &str, name: &str) -> String {
    if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") }
}

/// Writes the content of `source` to the new file `name`, and makes it durable.
fn copy_file(source: &File, disk: &EncryptedDisk, name: &str) -> Result<(), DiskError> {
    let len = source.len()?;
    let copy = disk.create(name, len)?;
    let mut buffer = vec![0_u8; len.min(COPY_BYTES) as usize];
    let mut offset = 0;
    while offset < len {
        buffer.truncate((len - offset) as usize);
        source.read_at(&mut buffer, offset)?;
        copy.write_at(&buffer, offset)?;
        copy.write_back(offset, buffer.len() as u64)?;
        offset += buffer.len() as u64;
    }
    copy.sync_data()
}

#[cfg(test)]
mod tests;
