//! A disk that encrypts all files, except for those that other programs read.

use super::{
    BACKUP_FOLDER, Disk, DiskError, DiskKeys, File, FileKind, KEY_FILES, LOCK_FILE, STANDBY_FOLDER,
    encrypted_file::StoredFile, folder_of,
};

/// Files that are never encrypted, besides [`KEY_FILES`]. Operators and their tools read them.
const PLAINTEXT_FILES: [&str; 3] = [LOCK_FILE, "listen.json", "operator-token"];
/// Folders whose files are never encrypted: the audit log, certificates, the notes of a standby, and a folder of the
/// file system. The links in the folder of backups show files as they are stored.
pub(super) const PLAINTEXT_FOLDERS: [&str; 5] = ["audit", "tls", STANDBY_FOLDER, "lost+found", BACKUP_FOLDER];

/// A disk that encrypts the files of another one.
#[derive(Debug)]
pub(super) struct EncryptedDisk {
    /// The disk that stores the encrypted files.
    pub(super) below: Disk,
    pub(super) keys: DiskKeys,
}

/// Returns whether an encrypted disk encrypts the file `name`.
pub(super) fn is_encrypted(name: &str) -> bool {
    // `Disk::replace_atomically` first writes a file with this ending.
    let name = name.strip_suffix(".new").unwrap_or(name);
    let is_plaintext = KEY_FILES.contains(&name) || PLAINTEXT_FILES.contains(&name);
    !is_plaintext && !PLAINTEXT_FOLDERS.contains(&folder_of(name))
}

impl EncryptedDisk {
    pub(super) fn create(&self, name: &str, len: u64) -> Result<File, DiskError> {
        if !is_encrypted(name) {
            return self.below.create(name, len);
        }
        let _names = self.keys.share_names();
        let below = self.below.create(name, StoredFile::len_for(len))?;
        let stored = StoredFile::create(below, &self.keys).inspect_err(|_| {
            // Without its header, the file would only take space.
            let _ = self.below.remove(name);
        })?;
        Ok(File { name: name.into(), kind: FileKind::Encrypted(self.keys.share_file(stored, true)) })
    }

    pub(super) fn open(&self, name: &str) -> Result<File, DiskError> {
        if !is_encrypted(name) {
            return self.below.open(name);
        }
        let _names = self.keys.share_names();
        let stored = StoredFile::open(self.below.open(name)?, &self.keys)?;
        Ok(File { name: name.into(), kind: FileKind::Encrypted(self.keys.share_file(stored, false)) })
    }

    pub(super) fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let _names = self.keys.share_names();
        self.below.rename(from, to)
    }

    pub(super) fn link(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let _names = self.keys.share_names();
        self.below.link(from, to)
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), DiskError> {
        let _names = self.keys.share_names();
        self.below.remove(name)
    }
}
