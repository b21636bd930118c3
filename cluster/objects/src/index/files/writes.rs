//! Creates, opens, extends, closes, shortens and joins files.

use api::{
    EventKind, FileAttributes, FileCaller, FileFault, FileLease, FilePath, FileStatus, NewFile, ObjectAction,
    ObjectError,
};

use super::{
    access, directories,
    leases::{self, Leased},
    nodes::{self, Node},
    renames,
};
use crate::{
    index::{
        contents, events,
        extents::{self, Prefix},
        transaction::{IndexResult, IndexTransaction},
        versions,
    },
    records::{self, Entry, Layout},
};

/// Maximum number of files that one concatenation deletes.
const MAX_SOURCES: usize = 1_000;

/// Describes an open file to its appender.
#[derive(Clone, Debug)]
pub(crate) struct AppendState {
    pub(crate) path: FilePath,
    pub(crate) status: FileStatus,
    pub(crate) generation: u64,
    /// See [`extents::append_offset`].
    pub(crate) offset: u64,
    pub(crate) etag: String,
}

impl AppendState {
    /// Fails unless the file still has this generation of its lease, and this size.
    pub(crate) fn check_unchanged(&self, generation: u64, size: u64) -> Result<(), ObjectError> {
        if (generation, size) != (self.generation, self.status.size) {
            return Err(FileFault::LeaseLost.with(format!("{} is written on another connection", self.path)));
        }
        Ok(())
    }
}

pub(super) fn create(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    new: &NewFile,
) -> IndexResult<FileStatus> {
    let mut entry = directories::empty_entry(transaction, (None, transaction.now_us()))?;
    let key = make_place(transaction, caller, new, &mut entry)?;
    store_open(transaction, caller, &new.holder, (key, entry))
}

pub(super) fn stage(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    new: &NewFile,
) -> IndexResult<FileStatus> {
    let mut entry = directories::empty_entry(transaction, (None, transaction.now_us()))?;
    // This only finds errors before the client sends the bytes.
    let unchanged = transaction.kv.savepoint();
    make_place(transaction, caller, new, &mut entry)?;
    transaction.kv.undo(unchanged);
    let key = records::staged_file(transaction.new_id(), &new.path.to_string());
    store_open(transaction, caller, &new.holder, (key, entry))
}

pub(super) fn publish(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    lease: &FileLease,
    new: &NewFile,
) -> IndexResult<()> {
    let Leased { open, mut entry, .. } = leases::find(transaction, caller, lease)?;
    debug_assert!(open.entry.starts_with(records::STAGED_FILES));
    transaction.delete(open.entry)?;
    let key = make_place(transaction, caller, new, &mut entry)?;
    finish(transaction, &new.path, &key, entry)
}

/// Creates the ancestors of a new file, or releases the file that it replaces. Gives `entry` its attributes and its
/// generation, and returns its key.
fn make_place(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    new: &NewFile,
    entry: &mut Entry,
) -> IndexResult<Vec<u8>> {
    let path = &new.path;
    access::allow(transaction, ObjectAction::PutObject, path, false)?;
    let lookup = nodes::Lookup::of(transaction, path)?;
    lookup.check_writable()?;
    lookup.check_parent(transaction, path, new.makes_parents)?;
    lookup.check_entry_change(transaction, path)?;
    let (key, group, generation) = match lookup.found() {
        Some(Node::File(key, old)) if new.overwrites => {
            lookup.check_mode(transaction, path, FileAttributes::WRITE)?;
            contents::release_file(transaction, &old.newest)?;
            let parent = nodes::Lookup::of(transaction, &path.split_last().unwrap_or_default().0)?.node;
            (
                key.clone(),
                nodes::status(transaction, caller, &parent)?.attributes.group,
                versions::next_generation(transaction, Some(old)),
            )
        }
        Some(Node::File(_, old)) => {
            leases::take_over(transaction, path, &mut old.clone())?;
            return Err(FileFault::Exists.with(format!("{path} already exists")).into());
        }
        Some(_) => {
            return Err(FileFault::Exists.with(format!("{path} already exists as a directory")).into());
        }
        None if new.must_exist => return Err(nodes::not_found(path).into()),
        None => {
            let (parent, inherited) = directories::make_ancestors(transaction, caller, path, &lookup, None)?;
            let name = path.names().last().unwrap_or_default();
            (
                records::entry(parent.ok_or_else(|| nodes::file_in_root(path))?, name.as_bytes()),
                inherited.group,
                transaction.now_us(),
            )
        }
    };
    let attributes = FileAttributes {
        group,
        ..nodes::new_attributes(caller, new.mode, new.block_bytes, transaction.now_us())
    };
    entry.attributes = Some(attributes);
    entry.newest.version.generation = generation;
    Ok(key)
}

fn store_open(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    holder: &str,
    (key, mut entry): (Vec<u8>, Entry),
) -> IndexResult<FileStatus> {
    leases::grant(transaction, caller, holder, (&key, &mut entry))?;
    transaction.put(key, &entry)?;
    Ok(nodes::file_status(caller, &entry))
}

/// Returns the key and the entry of a file on which the caller may perform `action`: a change, or a move of its bytes.
/// Fails with `of_directory` if the path is a directory.
fn find_file(
    transaction: &mut IndexTransaction,
    action: ObjectAction,
    path: &FilePath,
    of_directory: FileFault,
) -> IndexResult<(Vec<u8>, Entry)> {
    let lookup = access::look_up(transaction, action, path)?;
    match lookup.found() {
        Some(Node::File(key, entry)) => {
            if action == ObjectAction::DeleteObject {
                lookup.check_entry_change(transaction, path)?;
                lookup.check_mode(transaction, path, FileAttributes::READ)?;
            } else {
                lookup.check_mode(transaction, path, FileAttributes::WRITE)?;
            }
            Ok((key.clone(), (**entry).clone()))
        }
        Some(_) => Err(of_directory.with(format!("Path is not a file: {path}")).into()),
        None => Err(nodes::not_found(path).into()),
    }
}

pub(super) fn open(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    path: &FilePath,
    holder: &str,
) -> IndexResult<FileStatus> {
    let (key, mut entry) = find_file(transaction, ObjectAction::PutObject, path, FileFault::Exists)?;
    leases::take_over(transaction, path, &mut entry)?;
    store_open(transaction, caller, holder, (key, entry))
}

pub(super) fn close(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    lease: &FileLease,
    size: u64,
) -> IndexResult<()> {
    let Leased { open, entry, path, .. } = leases::find(transaction, caller, lease)?;
    if entry.newest.version.size < size {
        let stored = entry.newest.version.size;
        return Err(FileFault::Impossible
            .with(format!("{path} has {stored} bytes, but its writer has sent {size}"))
            .into());
    }
    finish(transaction, &path, &open.entry, entry)
}

pub(super) fn recover(transaction: &mut IndexTransaction, path: &FilePath) -> IndexResult<()> {
    let (key, entry) = find_file(transaction, ObjectAction::PutObject, path, FileFault::NotFound)?;
    if entry.lease.is_some() { finish(transaction, path, &key, entry) } else { Ok(()) }
}

/// Closes an open file.
fn finish(
    transaction: &mut IndexTransaction,
    path: &FilePath,
    key: &[u8],
    mut entry: Entry,
) -> IndexResult<()> {
    entry.newest.version.modified_us = transaction.now_us();
    leases::close(transaction, path, key, entry)
}

fn bytes_of(entry: &Entry) -> Prefix {
    Prefix { content: entry.newest.content.unwrap_or_default(), size: entry.newest.version.size }
}

/// Returns an ETag for content whose MD5 hash is unknown. Clients of S3 compare no hash with an ETag that has a hyphen.
pub(crate) fn etag_of(id: u128) -> String {
    format!("{id:032x}-1")
}

/// Gives an entry other bytes, and removes what has described the earlier ones.
fn set_bytes(transaction: &IndexTransaction, entry: &mut Entry, bytes: Prefix, etag: String) {
    let generation = versions::next_generation(transaction, Some(entry));
    let version = &mut entry.newest.version;
    (entry.newest.content, version.size) = (Some(bytes.content), bytes.size);
    (version.modified_us, version.generation, version.patches) = (transaction.now_us(), generation, None);
    (version.description.etag, version.description.checksum, version.description.upload) = (etag, None, None);
    version.description.public_in = None;
}

/// Replaces the content of a file by these bytes, and stores its entry.
fn replace(
    transaction: &mut IndexTransaction,
    path: &FilePath,
    (key, mut entry): (Vec<u8>, Entry),
    bytes: &[Prefix],
) -> IndexResult<()> {
    let joined = extents::concat(transaction, bytes)?;
    contents::release_file(transaction, &entry.newest)?;
    set_bytes(transaction, &mut entry, joined, etag_of(joined.content));
    transaction.put(key, &entry)?;
    events::of_file(transaction, &path.object(), EventKind::Put, &entry)
}

pub(super) fn truncate(transaction: &mut IndexTransaction, path: &FilePath, size: u64) -> IndexResult<()> {
    let (key, mut entry) = find_file(transaction, ObjectAction::PutObject, path, FileFault::NotFound)?;
    let was_open = entry.lease.is_some();
    leases::take_over(transaction, path, &mut entry)?;
    let old = bytes_of(&entry);
    if size > old.size {
        let message = format!(
            "Cannot truncate to a larger file size. Current size: {}, truncate size: {size}.",
            old.size
        );
        return Err(FileFault::InvalidArgument.with(message).into());
    }
    match size == old.size {
        true if was_open => leases::close(transaction, path, &key, entry),
        true => Ok(()),
        false => replace(transaction, path, (key, entry), &[Prefix { size, ..old }]),
    }
}

pub(super) fn concat(
    transaction: &mut IndexTransaction,
    path: &FilePath,
    sources: &[FilePath],
) -> IndexResult<()> {
    let invalid = |why: String| -> ObjectError { FileFault::InvalidArgument.with(format!("concat: {why}")) };
    if !(1..=MAX_SOURCES).contains(&sources.len()) {
        return Err(invalid(format!("there must be 1 to {MAX_SOURCES} source files")).into());
    }
    let target = find_file(transaction, ObjectAction::PutObject, path, FileFault::NotFound)?;
    if target.1.lease.is_some() {
        return Err(invalid(format!("target file {path} is under construction")).into());
    }
    let (mut bytes, mut files) = (vec![bytes_of(&target.1)], Vec::<(&FilePath, Node)>::new());
    for source in sources {
        let (key, entry) = find_file(transaction, ObjectAction::DeleteObject, source, FileFault::NotFound)?;
        access::allow(transaction, ObjectAction::GetObject, source, false)?;
        if records::id_in(&key) != records::id_in(&target.0) {
            return Err(invalid(format!("{source} is not in the same directory as {path}")).into());
        }
        if source == path || files.iter().any(|(other, _)| *other == source) {
            return Err(invalid(format!("{source} is named twice")).into());
        }
        if entry.lease.is_some() || entry.newest.version.size == 0 {
            return Err(invalid(format!("source file {source} is empty or under construction")).into());
        }
        bytes.push(bytes_of(&entry));
        files.push((source, Node::File(key, Box::new(entry))));
    }
    replace(transaction, path, target, &bytes)?;
    files.iter().try_for_each(|(source, node)| renames::delete_node(transaction, source, node))
}

pub(crate) fn append_state(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    lease: &FileLease,
) -> IndexResult<AppendState> {
    let leased = leases::find(transaction, caller, lease)?;
    state_of(transaction, caller, leased)
}

fn state_of(
    transaction: &IndexTransaction,
    caller: &FileCaller,
    Leased { open, entry, path, .. }: Leased,
) -> IndexResult<AppendState> {
    let (status, offset) =
        (nodes::file_status(caller, &entry), extents::append_offset(transaction, bytes_of(&entry))?);
    Ok(AppendState {
        path,
        status,
        generation: open.generation,
        offset,
        etag: entry.newest.version.description.etag,
    })
}

/// Stores new bytes at the offset of `before`. Fails if the file has another writer by now.
pub(crate) fn append(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    (lease, before): (&FileLease, &AppendState),
    added: (Layout, u64),
    etag: String,
) -> IndexResult<AppendState> {
    let mut leased = leases::find(transaction, caller, lease)?;
    let old = bytes_of(&leased.entry);
    before.check_unchanged(leased.open.generation, old.size)?;
    let bytes = extents::append(transaction, old, before.offset, added)?;
    set_bytes(transaction, &mut leased.entry, bytes, etag);
    transaction.put(&leased.open.entry[..], &leased.entry)?;
    state_of(transaction, caller, leased)
}
