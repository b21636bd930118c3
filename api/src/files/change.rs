//! Describes the changes of files and directories.

use super::{FileLease, FilePath};

/// Identifies a call among those of its user. A client that repeats a call sends the same id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CallId {
    /// Random id of the client.
    pub client: [u8; 16],
    /// Number of the call.
    pub number: u32,
}

/// A change of the file system.
///
/// A file has at most one writer. Another client may take the file if the writer has not renewed its leases for a
/// minute. After 20 minutes, the store closes the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileChange {
    /// Creates a directory, unless it exists.
    MakeDirectory {
        /// Path of the directory.
        path: FilePath,
        /// See [`super::FileAttributes::mode`].
        mode: u16,
        /// `true` if missing ancestors are created too.
        makes_parents: bool,
    },
    /// Creates an empty file, and opens it.
    Create(NewFile),
    /// Opens an empty file that nobody else sees, or fails as [`FileChange::Create`] would. The file is deleted if it is
    /// closed, or if its lease expires.
    Stage(NewFile),
    /// Closes a staged file, and gives it its path by the rules of [`FileChange::Create`].
    Publish(FileLease, NewFile),
    /// Opens a file for the holder with this name.
    Append(FilePath, String),
    /// Closes a file. Fails if it has fewer than this number of bytes.
    Close(FileLease, u64),
    /// Raises the generation of a lease to at least this number, so that its earlier appenders fail.
    Fence(FileLease, u64),
    /// Renews all leases of the holder with this name.
    Renew(String),
    /// Closes a file if it has a writer.
    Recover(FilePath),
    /// Shortens a file to this number of bytes.
    Truncate(FilePath, u64),
    /// Moves the bytes of the listed files to the end of the first file, and deletes the listed ones.
    Concat(FilePath, Vec<FilePath>),
    /// Moves a file or directory from the first path to the second one.
    Rename(FilePath, FilePath, RenameMode),
    /// Deletes a file or directory.
    Delete {
        /// Path of the file or directory.
        path: FilePath,
        /// `true` if a directory may have entries.
        is_recursive: bool,
    },
    /// Changes attributes of a file or directory.
    SetAttributes(FilePath, AttributeChange),
}

/// A request to create a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewFile {
    /// Path of the file.
    pub path: FilePath,
    /// See [`FileLease::holder`].
    pub holder: String,
    /// See [`super::FileAttributes::mode`].
    pub mode: u16,
    /// See [`super::FileAttributes::block_bytes`].
    pub block_bytes: u64,
    /// `true` if an existing file is replaced, even while it has a writer.
    pub overwrites: bool,
    /// `true` if the path must have a file.
    pub must_exist: bool,
    /// `true` if missing directories are created.
    pub makes_parents: bool,
}

/// Says what a rename does if its destination exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RenameMode {
    /// It moves the source into a directory, and fails for a file. A rename of a path to itself succeeds.
    IntoDirectory,
    /// It fails.
    Keep,
    /// It replaces a file by a file, or an empty directory by a directory.
    Overwrite,
}

/// Holds new values of attributes. `None` keeps a value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AttributeChange {
    /// See [`super::FileAttributes::owner`].
    pub owner: Option<String>,
    /// See [`super::FileAttributes::group`].
    pub group: Option<String>,
    /// See [`super::FileAttributes::mode`].
    pub mode: Option<u16>,
    /// See [`super::FileStatus::modified_us`].
    pub modified_us: Option<u64>,
    /// See [`super::FileAttributes::accessed_us`].
    pub accessed_us: Option<u64>,
}
