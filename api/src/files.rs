//! Files: the objects of all buckets as one file system (`docs/adr/0048-files.md`).
//!
//! The first name of a [`FilePath`] is a bucket, and the other names form a key. Each change is atomic, linearizable, and
//! durable on return. The rules are those of Hadoop's "FileSystem specification".

mod change;
mod path;

use std::ops::Range;

use async_trait::async_trait;
pub use change::{AttributeChange, CallId, FileChange, NewFile, RenameMode};
use core_types::{Error, ErrorKind};
pub use path::FilePath;
use serde::{Deserialize, Serialize};

use crate::{
    Authorizer, ContentReader, ObjectAction, ObjectCaller, ObjectError, ObjectResult, Permission, Principal,
};

/// Says why the file system has refused an operation. See [`ObjectError::File`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileFault {
    /// The file or directory does not exist.
    NotFound,
    /// The path has a file or directory already.
    Exists,
    /// An ancestor of a new path is a file.
    ParentIsFile,
    /// The same, for a path that should exist. HDFS tells the two cases apart.
    BelowFile,
    /// The directory has entries.
    NotEmpty,
    /// The file has a writer.
    BeingWritten,
    /// The caller is no longer the writer of the file.
    LeaseLost,
    /// The path is not a valid [`FilePath`].
    InvalidPath,
    /// Another argument is not valid.
    InvalidArgument,
    /// The operation is not possible for another reason.
    Impossible,
}

impl FileFault {
    /// Returns the error with this fault.
    pub fn with(self, message: impl Into<String>) -> ObjectError {
        ObjectError::File(self, message.into())
    }
}

/// Holds what a file system stores besides an object's metadata. Owner and mode do not decide on access.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileAttributes {
    /// Name of the owner.
    pub owner: String,
    /// Name of the group.
    pub group: String,
    /// Permission bits of POSIX, with the sticky bit.
    pub mode: u16,
    /// Size of the blocks in which clients read and write the file, in bytes. 0 for a directory.
    pub block_bytes: u64,
    /// Time of the last access, in microseconds since 1970. Reads do not change it.
    pub accessed_us: u64,
}

impl FileAttributes {
    /// Size of a block of an object that no file system has written, in bytes.
    pub const DEFAULT_BLOCK_BYTES: u64 = 128 << 20;
    /// The bit of a mode for reading a file, or the names in a directory.
    pub const READ: u16 = 4;
    /// The bit of a mode for changing a file, or the entries of a directory.
    pub const WRITE: u16 = 2;
    /// The bit of a mode for passing through a directory.
    pub const EXECUTE: u16 = 1;
    /// The bit that reserves the removal of a directory's entries for their owners and for its own.
    pub const STICKY: u16 = 0o1000;

    /// Returns whether the mode gives all of `bits` to a principal. The groups of a user are its roles.
    pub fn permits(&self, authorizer: &Authorizer, principal: &Principal, bits: u16) -> bool {
        let [of_owner, of_group, of_others] = [6, 3, 0].map(|shift| (self.mode >> shift) & bits == bits);
        if (of_owner && of_group && of_others) || authorizer.is_superuser(principal) {
            return true;
        }
        if principal.user_name() == Some(&self.owner) {
            return of_owner;
        }
        if authorizer.roles_of(principal).iter().any(|role| role.name == self.group) {
            of_group
        } else {
            of_others
        }
    }

    /// Works like [`FileAttributes::permits`] for the file or directory at `path`, and reports a refusal to the audit log.
    ///
    /// # Errors
    /// [`ErrorKind::PermissionDenied`] if a bit is missing.
    pub fn check(
        &self,
        authorizer: &Authorizer,
        principal: &Principal,
        bits: u16,
        path: &FilePath,
    ) -> Result<(), Error> {
        if self.permits(authorizer, principal, bits) {
            return Ok(());
        }
        let permission = if bits & Self::WRITE == 0 { Permission::Read } else { Permission::Write };
        authorizer.report_refusal(principal, permission, &path.object().resource());

        let names = [(Self::READ, "READ"), (Self::WRITE, "WRITE"), (Self::EXECUTE, "EXECUTE")];
        let access = Vec::from_iter(names.iter().filter(|(bit, _)| bits & bit != 0).map(|(_, name)| *name));
        let (user, FileAttributes { owner, group, mode, .. }) =
            (principal.user_name().unwrap_or_default(), self);
        let message = format!(
            "Permission denied: user={user}, access={}, inode=\"{path}\":{owner}:{group}:{mode:o}",
            access.join("_")
        );
        Err(Error::new(ErrorKind::PermissionDenied, message))
    }
}

/// Describes a file or directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileStatus {
    /// Id of the file's bytes, for [`FileClient::read`]. `None` for a directory.
    pub content: Option<u128>,
    /// Size in bytes. It includes all that a writer has flushed.
    pub size: u64,
    /// Time of the last write, in microseconds since 1970. The entries of a directory do not change its time.
    pub modified_us: u64,
    /// The attributes. An object without any belongs to the caller.
    pub attributes: FileAttributes,
    /// [`FileLease::id`] while the file has a writer.
    pub lease: Option<u64>,
}

/// A page of a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectoryPage {
    /// Names with their statuses, in the order of the names' bytes. A page is empty only if it is the last one.
    pub entries: Vec<(String, FileStatus)>,
    /// `true` if further entries may follow.
    pub is_truncated: bool,
}

/// Counts what is in and below a path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FileSummary {
    /// Number of files.
    pub files: u64,
    /// Number of directories, with the path itself.
    pub directories: u64,
    /// Total size of the files, in bytes.
    pub bytes: u64,
}

/// Identifies the writer of an open file. It stays valid if the file is renamed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileLease {
    /// Name that the client has chosen for itself. It is valid only together with the client's user.
    pub holder: String,
    /// A number that is new each time that a file is opened.
    pub id: u64,
}

/// The party for which a [`FileClient`] acts.
#[derive(Clone, Debug)]
pub struct FileCaller {
    /// The caller and its connection.
    pub access: ObjectCaller,
    /// Owner of new files. Without logins, this is any name that the client has stated.
    pub owner: String,
}

/// Reads and changes files and directories. Every method checks the grants and the policy of the bucket, and may fail with
/// `PermissionDenied`.
///
/// Buckets that keep versions can only be read. Names that a [`FilePath`] cannot have are hidden.
#[async_trait]
pub trait FileClient: Send + Sync {
    /// Fails unless the caller may perform an action on a file, or with `is_directory` on a directory.
    /// Allows the action from this node's own state, and so may miss a policy change of the last second.
    async fn check(&self, action: ObjectAction, path: &FilePath, is_directory: bool) -> ObjectResult<()>;

    /// Returns the status of a path, if it exists. If a file and a directory have the same name, returns the directory.
    async fn status(&self, path: &FilePath) -> ObjectResult<Option<FileStatus>>;

    /// Returns about `limit` entries with names above `after`. A file is its own entry, with an empty name.
    async fn list(&self, path: &FilePath, after: &str, limit: usize) -> ObjectResult<Option<DirectoryPage>>;

    /// Counts files and directories in several steps, so that concurrent changes may be counted in part.
    async fn summary(&self, path: &FilePath) -> ObjectResult<FileSummary>;

    /// Makes a change. Returns the status of a file that it has opened.
    ///
    /// If the same user repeats `call` within ten minutes, the change returns its first result and has no second effect.
    async fn change(&self, call: CallId, change: FileChange) -> ObjectResult<Option<FileStatus>>;

    /// Begins to read a range that lies within the content of a file. Checks neither grants nor modes.
    fn read(&self, content: u128, range: Range<u64>) -> Box<dyn ContentReader>;

    /// Returns a writer that appends to an open file. Its flushes fail once the lease has a later `generation`
    /// ([`FileChange::Fence`]). `None` stands for the present generation.
    async fn appender(
        &self,
        lease: &FileLease,
        generation: Option<u64>,
    ) -> ObjectResult<Box<dyn FileAppender>>;
}

/// Appends to an open file. It keeps about 512 KiB in memory while it has bytes that are not flushed.
#[async_trait]
pub trait FileAppender: Send {
    /// Returns the status of the file after the last flush.
    fn status(&self) -> &FileStatus;

    /// Returns the generation of the lease.
    fn generation(&self) -> u64;

    /// Adds bytes, which nobody sees before the next flush. After an error, the appender must be dropped.
    async fn write(&mut self, bytes: &[u8]) -> ObjectResult<()>;

    /// Works like [`crate::ContentWriter::pause`].
    async fn pause(&mut self) -> ObjectResult<()>;

    /// Makes the added bytes durable and visible. After an error, the appender must be dropped.
    async fn flush(&mut self) -> ObjectResult<()>;

    /// Waits until another appender has flushed the file up to `size` bytes.
    async fn await_size(&mut self, size: u64) -> ObjectResult<()>;
}
