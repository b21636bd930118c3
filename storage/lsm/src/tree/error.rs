//! [`TreeError`]: the error type of the LSM store.

use std::fmt;

use core_types::{DecodeError, Error, ErrorKind};
use runtime::DiskError;

use super::TreeId;

/// Reason why an operation of the LSM store failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TreeError {
    /// Data that was durable is missing or has changed. Only reads that need this data fail.
    Corrupt(Corruption),
    /// The read needs rows that are withheld until their repair has ended.
    Withheld,
    /// A file has a format version that this program does not read.
    Version {
        /// Name of the file.
        file: String,
        /// Format version of the file.
        version: u32,
    },
    /// A setting is out of range.
    InvalidSettings(&'static str),
    /// A key or value exceeds the size limit. Nothing was changed.
    TooLarge {
        /// Size of the key or value, in bytes.
        bytes: usize,
        /// Maximum size in bytes.
        limit: usize,
    },
    /// The tree's merge operator cannot decode a value, or an argument is invalid, for example because keys do not
    /// ascend. Nothing was changed.
    InvalidValue(DecodeError),
    /// A read with [`ReadTier::Memory`](super::ReadTier) needs data from the disk. Repeat the read on a thread that may
    /// wait for the disk.
    WouldBlock,
    /// The disk is full. The operation was undone, and can be repeated when there is free space.
    DiskFull,
    /// A write or sync failed, now or earlier, so the state of the disk is unknown. Reads continue, but all writes are
    /// rejected until the store is opened again.
    Fatal(String),
    /// The disk failed during a read, a checkpoint, or the opening of the store. An open store continues to work.
    Disk(DiskError),
}

/// Location and description of corrupt data.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Corruption {
    /// Name of the file, relative to the disk's directory.
    pub file: String,
    /// Offset in the file, in bytes.
    pub offset: u64,
    /// Tree that the data belongs to; `None` if the tree is unknown, or if all trees are affected.
    pub tree: Option<TreeId>,
    /// Description of what is wrong.
    pub why: String,
}

impl fmt::Display for Corruption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is damaged at byte {}", self.file, self.offset)?;
        if let Some(tree) = self.tree {
            write!(f, " (tree {})", tree.0)?;
        }
        write!(f, ": {}", self.why)
    }
}

impl fmt::Display for TreeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TreeError::Corrupt(corruption) => corruption.fmt(f),
            TreeError::Withheld => f.write_str(
                "this node is repairing these rows, because a file was damaged: see `holdfast status`",
            ),
            TreeError::Version { file, version } => write!(
                f,
                "{file} has format version {version}, but this program reads only version {}",
                super::format::VERSION
            ),
            TreeError::TooLarge { bytes, limit } => {
                write!(f, "a key or value has {bytes} bytes, but at most {limit} are allowed")
            }
            TreeError::InvalidSettings(why) => write!(f, "invalid settings of the LSM store: {why}"),
            TreeError::InvalidValue(error) => error.fmt(f),
            TreeError::WouldBlock => {
                f.write_str("the read needs data from the disk, but must not wait for it")
            }
            TreeError::DiskFull => {
                f.write_str("the disk is full: free some space, so that the LSM store can write again")
            }
            TreeError::Fatal(why) => write!(
                f,
                "the LSM store has stopped writing after a disk error, until the node is restarted: {why}"
            ),
            TreeError::Disk(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for TreeError {}

impl From<DecodeError> for TreeError {
    fn from(error: DecodeError) -> TreeError {
        TreeError::InvalidValue(error)
    }
}

impl From<DiskError> for TreeError {
    fn from(error: DiskError) -> TreeError {
        match error {
            DiskError::Full { .. } => TreeError::DiskFull,
            DiskError::Corrupt { path, why } => {
                TreeError::Corrupt(Corruption { file: path, offset: 0, tree: None, why })
            }
            error => TreeError::Disk(error),
        }
    }
}

impl From<TreeError> for Error {
    fn from(error: TreeError) -> Error {
        let kind = match &error {
            TreeError::Corrupt(_) | TreeError::Withheld => ErrorKind::Corrupt,
            TreeError::Version { .. } => ErrorKind::Unsupported,
            TreeError::InvalidSettings(_) | TreeError::TooLarge { .. } | TreeError::InvalidValue(_) => {
                ErrorKind::Invalid
            }
            TreeError::DiskFull | TreeError::WouldBlock => ErrorKind::Busy,
            TreeError::Fatal(_) => ErrorKind::Uncertain { received: 0, required: 1 },
            TreeError::Disk(error) => return error.clone().into(),
        };
        Error::new(kind, error.to_string())
    }
}
