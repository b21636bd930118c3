//! Creates directories, and stores the attributes of files and directories.

use api::{
    AttributeChange, FileAttributes, FileCaller, FileFault, FilePath, ObjectAction, ObjectDescription,
    ObjectVersion, VersionId,
};
use bytes::Bytes;

use super::{
    access,
    nodes::{self, Lookup, Node},
};
use crate::{
    index::{
        buckets, contents, key_lengths, modes,
        transaction::{IndexResult, IndexTransaction},
        tree,
    },
    records::{self, Entry, Layout, StoredVersion},
};

/// The MD5 hash of no bytes.
const EMPTY_ETAG: &str = "d41d8cd98f00b204e9800998ecf8427e";

/// The latest time that all protocols can show, in microseconds since 1970. It is in the year 9999.
const LATEST_US: u64 = 253_400_000_000_000_000;

/// Stores an empty content, and returns an entry for it.
pub(super) fn empty_entry(
    transaction: &mut IndexTransaction,
    (attributes, modified_us): (Option<FileAttributes>, u64),
) -> IndexResult<Entry> {
    let content = Some(contents::create(transaction, Layout::Inline(Bytes::new()))?);
    let description = ObjectDescription { etag: EMPTY_ETAG.to_owned(), ..ObjectDescription::default() };
    let version = ObjectVersion {
        modified_us,
        ..ObjectVersion::new(VersionId::NULL, transaction.now_us(), 0, description)
    };
    Ok(Entry { newest: StoredVersion { version, content }, older_null_us: None, attributes, lease: None })
}

/// Stores the attributes and the time of a node.
pub(super) fn store_state(
    transaction: &mut IndexTransaction,
    node: Node,
    state: (Option<FileAttributes>, u64),
) -> IndexResult<()> {
    let (key, entry) = match node {
        Node::Root => return Err(FileFault::Impossible.with("The root has no attributes").into()),
        Node::Bucket(mut bucket) => {
            bucket.directory = Some(state);
            return transaction.put(records::bucket(&bucket.info.name), &bucket);
        }
        Node::Directory(_, id) => (records::entry(id, &[]), transaction.get(&records::entry(id, &[]))?),
        Node::File(key, entry) => (key, Some(*entry)),
    };
    let mut entry = entry.map_or_else(|| empty_entry(transaction, (None, 0)), Ok)?;
    let version = &mut entry.newest.version;
    (entry.attributes, version.modified_us) = state;
    version.patches = version.patches.map(|(count, _)| (count, version.modified_us));
    transaction.put(key, &entry)
}

/// Makes sure that the directory of the entry with this key stays after the entry is gone.
pub(super) fn keep_parent(transaction: &mut IndexTransaction, entry: &[u8]) -> IndexResult<()> {
    let parent = records::id_in(entry);
    let marker = records::entry(parent, &[]);
    if transaction.get::<Entry>(&marker)?.is_some() {
        transaction.kv.check_not_deleted(&marker);
    } else if transaction
        .get::<Bytes>(&records::directory_link(parent))?
        .is_some_and(|key| !key.starts_with(records::BUCKETS))
    {
        let entry = empty_entry(transaction, (None, (parent >> 64) as u64))?;
        transaction.put(marker, &entry)?;
    }
    Ok(())
}

/// Makes the directory `id` the entry `name` of `parent`, with these attributes and this time.
pub(super) fn attach(
    transaction: &mut IndexTransaction,
    (parent, name): (Option<u128>, &str),
    id: u128,
    state: (Option<FileAttributes>, u64),
) -> IndexResult<()> {
    let node = match parent {
        Some(parent) => {
            let key = nodes::directory_entry(parent, name);
            tree::link(transaction, key.clone(), id)?;
            Node::Directory(key, id)
        }
        None => {
            // An object cannot have an empty key, so the bucket itself holds what a marker would.
            if let Some(marker) = transaction.get_checked::<Entry>(&records::entry(id, &[]))? {
                if marker.newest.version.size > 0 {
                    return Err(FileFault::Impossible
                        .with("A bucket cannot keep the bytes of the object that names this directory")
                        .into());
                }
                contents::release_version(transaction, &marker.newest)?;
                transaction.delete(records::entry(id, &[]))?;
            }
            Node::Bucket(Box::new(buckets::add(transaction, name, id)?))
        }
    };
    store_state(transaction, node, state)
}

/// Creates the missing ancestors of `path`. They get `mode`, or that of the last existing ancestor. Returns the id of the
/// parent, which the root lacks, and the attributes of a new node with that mode and with the ancestor's group.
pub(super) fn make_ancestors(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    path: &FilePath,
    lookup: &Lookup,
    mode: Option<u16>,
) -> IndexResult<(Option<u128>, FileAttributes)> {
    let inherited = nodes::status(transaction, caller, &lookup.node)?.attributes;
    let attributes = FileAttributes {
        group: inherited.group,
        ..nodes::new_attributes(caller, mode.unwrap_or(inherited.mode), 0, 0)
    };
    let (mut parent, existing) = (lookup.node.directory(), path.names().count() - lookup.missing);
    for name in path.names().skip(existing).take(lookup.missing - 1) {
        // The owner must be able to add entries.
        let writable = FileAttributes { mode: attributes.mode & 0o777 | 0o300, ..attributes.clone() };
        parent = Some(add(transaction, (parent, name), writable)?);
    }
    key_lengths::admit(transaction, &path.object())?;
    Ok((parent, attributes))
}

fn add(
    transaction: &mut IndexTransaction,
    place: (Option<u128>, &str),
    attributes: FileAttributes,
) -> IndexResult<u128> {
    let (id, state) = (transaction.new_id(), (Some(attributes), transaction.now_us()));
    attach(transaction, place, id, state).map(|()| id)
}

pub(super) fn make(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    path: &FilePath,
    mode: u16,
    makes_parents: bool,
) -> IndexResult<()> {
    let (lookup, Some((_, name))) = (Lookup::of(transaction, path)?, path.split_last()) else {
        return Ok(());
    };
    if lookup.found().is_some_and(|node| !node.is_file()) && access::may_see(transaction, path)? {
        return Ok(());
    }
    access::allow(transaction, ObjectAction::PutObject, path, true)?;
    lookup.check_writable()?;
    if lookup.found().is_some() {
        return Err(FileFault::Exists.with(format!("Path is not a directory: {path}")).into());
    }
    lookup.check_parent(transaction, path, makes_parents)?;
    lookup.check_entry_change(transaction, path)?;
    let (parent, attributes) = make_ancestors(transaction, caller, path, &lookup, Some(mode))?;
    add(transaction, (parent, name), attributes).map(drop)
}

pub(super) fn set_attributes(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    path: &FilePath,
    change: &AttributeChange,
) -> IndexResult<()> {
    let lookup = access::look_up(transaction, ObjectAction::PutObject, path)?;
    let node = lookup.found().ok_or_else(|| nodes::not_found(path))?;
    lookup.check_attribute_change(transaction, path, change)?;
    if change.modified_us.max(change.accessed_us) > Some(LATEST_US) {
        return Err(FileFault::InvalidArgument.with("A time must be before the end of the year 9999").into());
    }

    // A directory of S3 has no owner, so each writer could close it to all others. A policy with that effect needs more.
    let is_unowned = lookup.is_unowned_directory(transaction);
    if is_unowned && change.mode.is_some_and(|mode| modes::is_private(mode, modes::LIST)) {
        access::allow(transaction, ObjectAction::PutBucketPolicy, path, true)?;
    }
    let stays_unowned =
        is_unowned && change.mode.is_none() && change.owner.is_none() && change.group.is_none();

    let status = nodes::status(transaction, caller, node)?;
    let (old, change) = (status.attributes, change.clone());
    let attributes = FileAttributes {
        owner: change.owner.unwrap_or(old.owner),
        group: change.group.unwrap_or(old.group),
        mode: change.mode.unwrap_or(old.mode),
        block_bytes: old.block_bytes,
        accessed_us: change.accessed_us.unwrap_or(old.accessed_us),
    };
    store_state(
        transaction,
        node.clone(),
        ((!stays_unowned).then_some(attributes), change.modified_us.unwrap_or(status.modified_us)),
    )
}
