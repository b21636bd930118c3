//! Finds the file or directory of a path, and checks the modes on the way. The commit checks each of these records.

use api::{
    AttributeChange, FileAttributes, FileCaller, FileFault, FilePath, FileStatus, ObjectError, Permission,
    Versioning,
};
use core_types::{Error, ErrorKind};

use crate::{
    index::{
        modes,
        transaction::{IndexResult, IndexTransaction},
    },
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
    /// The stored attributes of the node, and those of its directory. `None` if modes do not restrict the caller.
    attributes: Option<FileAttributes>,
    of_parent: Option<FileAttributes>,
}

impl Lookup {
    pub(super) fn of(transaction: &mut IndexTransaction, path: &FilePath) -> IndexResult<Lookup> {
        let missing = path.names().count();
        let mut found =
            Lookup { node: Node::Root, missing, is_versioned: false, attributes: None, of_parent: None };
        let is_restricted = modes::restricts(transaction);
        for name in path.names() {
            // The refusal must wait until the caller's grants are checked, because it shows that the directory exists.
            if !modes::permits(transaction, found.attributes.as_ref(), FileAttributes::EXECUTE) {
                break;
            }
            let child = match (&found.node, found.node.directory()) {
                (Node::Root, _) => transaction.get_checked(&records::bucket(name))?.map(Node::Bucket),
                (_, Some(directory)) => child(transaction, directory, name)?,
                (_, None) => None,
            };
            let Some(child) = child else { break };
            found.is_versioned |=
                matches!(&child, Node::Bucket(bucket) if bucket.info.versioning != Versioning::Off);
            if is_restricted {
                found.of_parent = found.attributes.take();
                found.attributes = match &child {
                    Node::File(_, entry) => entry.attributes.clone(),
                    _ => directory_state(transaction, &child)?.0,
                };
            }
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

    /// Fails unless the mode of the last existing node on `path` gives `bits` to the caller.
    pub(super) fn check_mode(
        &self,
        transaction: &IndexTransaction,
        path: &FilePath,
        bits: u16,
    ) -> IndexResult<()> {
        check_mode(transaction, self.attributes.as_ref(), (path, self.missing), bits)
    }

    /// Fails unless the caller may add or remove the entry of `path`, or create its missing ancestors.
    pub(super) fn check_entry_change(
        &self,
        transaction: &IndexTransaction,
        path: &FilePath,
    ) -> IndexResult<()> {
        let (directory, above) =
            if self.missing == 0 { (&self.of_parent, 1) } else { (&self.attributes, self.missing) };
        check_mode(
            transaction,
            directory.as_ref(),
            (path, above),
            FileAttributes::WRITE | FileAttributes::EXECUTE,
        )?;
        match (self.missing, directory, &self.attributes) {
            (0, Some(directory), Some(entry)) => check_sticky(transaction, directory, entry, path),
            _ => Ok(()),
        }
    }

    /// Returns whether the node is a directory without attributes, and modes restrict the caller.
    pub(super) fn is_unowned_directory(&self, transaction: &IndexTransaction) -> bool {
        modes::restricts(transaction) && self.attributes.is_none() && !self.node.is_file()
    }

    /// Fails unless the caller may make a change of attributes. Only a superuser gives something away.
    pub(super) fn check_attribute_change(
        &self,
        transaction: &IndexTransaction,
        path: &FilePath,
        change: &AttributeChange,
    ) -> IndexResult<()> {
        if !modes::restricts(transaction) {
            return Ok(());
        }
        if change.modified_us.or(change.accessed_us).is_some() {
            self.check_mode(transaction, path, FileAttributes::WRITE)?;
        }

        let caller = &transaction.caller;
        let user = caller.principal.user_name();
        let is_owner = self.attributes.as_ref().is_none_or(|attributes| Some(&*attributes.owner) == user);
        let is_member = |group: &String| {
            *group == self.attributes.as_ref().map_or(GROUP, |attributes| &attributes.group)
                || caller.authorizer.roles_of(&caller.principal).iter().any(|role| role.name == *group)
        };
        let why = if !is_owner && (change.mode.is_some() || change.owner.is_some() || change.group.is_some())
        {
            "is not the owner"
        } else if change.owner.as_deref().is_some_and(|owner| Some(owner) != user) {
            "is no superuser, and cannot change the owner"
        } else if !change.group.as_ref().is_none_or(is_member) {
            "is no member of the new group"
        } else {
            return Ok(());
        };
        Err(refusal(transaction, path, why).into())
    }

    /// Fails if the path should exist, but one of its ancestors is a file or is closed to the caller.
    pub(super) fn check_reachable(&self, transaction: &IndexTransaction, path: &FilePath) -> IndexResult<()> {
        if self.missing > 0 && self.node.is_file() {
            return Err(FileFault::BelowFile
                .with(format!("An ancestor of {path} is not a directory"))
                .into());
        }
        if self.missing > 0 { self.check_mode(transaction, path, FileAttributes::EXECUTE) } else { Ok(()) }
    }

    /// Fails unless the missing node of `path` has a place.
    pub(super) fn check_parent(
        &self,
        transaction: &IndexTransaction,
        path: &FilePath,
        makes_parents: bool,
    ) -> IndexResult<()> {
        if self.missing > 0 && self.node.is_file() {
            return Err(FileFault::ParentIsFile
                .with(format!("An ancestor of {path} is not a directory"))
                .into());
        }
        self.check_reachable(transaction, path)?;
        if self.missing > 1 && !makes_parents {
            return Err(FileFault::NotFound.with(format!("Parent directory doesn't exist: {path}")).into());
        }
        Ok(())
    }
}

/// Fails unless `attributes` give `bits` to the caller. They belong to the node that is `above` names above `path`.
pub(super) fn check_mode(
    transaction: &IndexTransaction,
    attributes: Option<&FileAttributes>,
    (path, above): (&FilePath, usize),
    bits: u16,
) -> IndexResult<()> {
    let Some(attributes) = attributes.filter(|_| !modes::permits(transaction, attributes, bits)) else {
        return Ok(());
    };
    let names = path.names().take(path.names().count() - above);
    let own = names.fold(FilePath::default(), |parent, name| parent.join(name));
    Ok(attributes.check(&transaction.caller.authorizer, &transaction.caller.principal, bits, &own)?)
}

/// Fails if the sticky bit of a directory keeps the caller from removing its entry at `path`.
pub(super) fn check_sticky(
    transaction: &IndexTransaction,
    directory: &FileAttributes,
    entry: &FileAttributes,
    path: &FilePath,
) -> IndexResult<()> {
    let is_own =
        |attributes: &FileAttributes| Some(&*attributes.owner) == transaction.caller.principal.user_name();
    if directory.mode & FileAttributes::STICKY == 0 || is_own(directory) || is_own(entry) {
        return Ok(());
    }
    Err(refusal(transaction, path, "is not the owner, and the directory has the sticky bit").into())
}

/// Returns the error for a change that only owners may make, and reports it to the audit log.
fn refusal(transaction: &IndexTransaction, path: &FilePath, why: &str) -> Error {
    let caller = &transaction.caller;
    caller.authorizer.report_refusal(&caller.principal, Permission::Write, &path.object().resource());
    let user = caller.principal.user_name().unwrap_or_default();
    Error::new(ErrorKind::PermissionDenied, format!("Permission denied for {path}: the user {user} {why}"))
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
