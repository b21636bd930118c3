//! Finds the file or directory of a path. The commit checks each record on the way.

use api::{FileAttributes, FileCaller, FileFault, FilePath, FileStatus, ObjectError, Versioning};
use core_types::Error;

use crate::{
    index::transaction::{IndexResult, IndexTransaction},
    records::{self, Bucket, Entry},
};

/// The group that HDFS gives to all files by default.
const GROUP: &str = "supergroup";

/// A file or directory.
#[derive(Clone, Debug)]
pub(super) enum Node {
    Root,
    Bucket(Box<Bucket>),
    /// The key of the directory's entry, and the directory's id.
    Directory(Vec<u8>, u128),
    /// The key of the entry, and the entry.
    File(Vec<u8>, Box<Entry>),
}

impl Node {
    /// Returns the id under which the entries of a bucket or directory are stored.
    pub(super) fn directory(&self) -> Option<u128> {
        match self {
            Node::Bucket(bucket) => Some(bucket.root),
            Node::Directory(_, id) => Some(*id),
            Node::Root | Node::File(..) => None,
        }
    }

    pub(super) fn is_file(&self) -> bool {
        matches!(self, Node::File(..))
    }
}

/// The last node that exists on a path.
pub(super) struct Lookup {
    pub(super) node: Node,
    /// Number of the path's names that follow this node.
    pub(super) missing: usize,
    /// `true` if the path is in a bucket that keeps versions, or has kept them.
    is_versioned: bool,
}

impl Lookup {
    pub(super) fn of(transaction: &mut IndexTransaction, path: &FilePath) -> IndexResult<Lookup> {
        let mut found = Lookup { node: Node::Root, missing: path.names().count(), is_versioned: false };
        for name in path.names() {
            let child = match (&found.node, found.node.directory()) {
                (Node::Root, _) => transaction.get_checked(&records::bucket(name))?.map(Node::Bucket),
                (_, Some(directory)) => child(transaction, directory, name)?,
                (_, None) => None,
            };
            let Some(child) = child else { break };
            found.is_versioned |=
                matches!(&child, Node::Bucket(bucket) if bucket.info.versioning != Versioning::Off);
            (found.node, found.missing) = (child, found.missing - 1);
        }
        Ok(found)
    }

    /// Returns the node of the path itself.
    pub(super) fn found(&self) -> Option<&Node> {
        (self.missing == 0).then_some(&self.node)
    }

    pub(super) fn check_writable(&self) -> Result<(), Error> {
        if self.is_versioned { Err(versioned()) } else { Ok(()) }
    }

    /// Fails if the path should exist, but one of its ancestors is a file.
    pub(super) fn check_not_below_file(&self, path: &FilePath) -> Result<(), ObjectError> {
        if self.missing > 0 && self.node.is_file() {
            return Err(FileFault::BelowFile.with(format!("An ancestor of {path} is not a directory")));
        }
        Ok(())
    }

    /// Fails unless the missing node of `path` has a place.
    pub(super) fn check_parent(&self, path: &FilePath, makes_parents: bool) -> Result<(), ObjectError> {
        if self.missing > 0 && self.node.is_file() {
            return Err(FileFault::ParentIsFile.with(format!("An ancestor of {path} is not a directory")));
        }
        if self.missing > 1 && !makes_parents {
            return Err(FileFault::NotFound.with(format!("Parent directory doesn't exist: {path}")));
        }
        Ok(())
    }
}

fn child(transaction: &mut IndexTransaction, directory: u128, name: &str) -> IndexResult<Option<Node>> {
    let key = directory_entry(directory, name);
    if let Some(id) = transaction.get_checked(&key)? {
        return Ok(Some(Node::Directory(key, id)));
    }
    let key = records::entry(directory, name.as_bytes());
    let entry = transaction.get_checked::<Box<Entry>>(&key)?;
    Ok(entry.filter(|entry| !entry.newest.version.is_delete_marker).map(|entry| Node::File(key, entry)))
}

/// Returns the key of the entry of the directory `name` in `parent`.
pub(super) fn directory_entry(parent: u128, name: &str) -> Vec<u8> {
    records::entry(parent, &[name.as_bytes(), b"/"].concat())
}

pub(super) fn versioned() -> Error {
    Error::unsupported("A bucket that keeps versions can only be read as a file system")
}

pub(super) fn not_found(path: &FilePath) -> ObjectError {
    FileFault::NotFound.with(format!("File does not exist: {path}"))
}

pub(super) fn file_in_root(path: &FilePath) -> ObjectError {
    FileFault::Impossible
        .with(format!("{path} cannot be a file, because the first name of a path is a bucket"))
}

/// Returns the attributes of a new node. A directory has no `block_bytes`.
pub(super) fn new_attributes(
    caller: &FileCaller,
    mode: u16,
    block_bytes: u64,
    accessed_us: u64,
) -> FileAttributes {
    FileAttributes { owner: caller.owner.clone(), group: GROUP.to_owned(), mode, block_bytes, accessed_us }
}

/// Returns the stored attributes of a bucket or directory, and its time in microseconds since 1970.
pub(super) fn directory_state(
    transaction: &IndexTransaction,
    node: &Node,
) -> IndexResult<(Option<FileAttributes>, u64)> {
    Ok(match node {
        Node::Bucket(bucket) => bucket.directory.clone().unwrap_or((None, bucket.info.created_us)),
        Node::Directory(_, id) => match transaction.get::<Entry>(&records::entry(*id, &[]))? {
            Some(marker) => (marker.attributes, marker.newest.version.modified_us),
            None => (None, (id >> 64) as u64),
        },
        Node::Root | Node::File(..) => (None, 0),
    })
}

pub(super) fn status(
    transaction: &IndexTransaction,
    caller: &FileCaller,
    node: &Node,
) -> IndexResult<FileStatus> {
    if let Node::File(_, entry) = node {
        return Ok(file_status(caller, entry));
    }
    let (attributes, modified_us) = directory_state(transaction, node)?;
    let attributes = attributes.unwrap_or_else(|| new_attributes(caller, 0o755, 0, 0));
    Ok(FileStatus { content: None, size: 0, modified_us, attributes, lease: None })
}

pub(super) fn file_status(caller: &FileCaller, entry: &Entry) -> FileStatus {
    let (size, modified_us) = (entry.newest.version.size, entry.newest.version.modified_us);
    let of_object = || new_attributes(caller, 0o644, FileAttributes::DEFAULT_BLOCK_BYTES, modified_us);
    FileStatus {
        content: entry.newest.content,
        size,
        modified_us,
        attributes: entry.attributes.clone().unwrap_or_else(of_object),
        lease: entry.lease.as_deref().map(records::lease_in),
    }
}
