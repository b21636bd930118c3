//! Renames and deletes files and directories.
//! The time does not depend on the number of entries, unless the change causes events.

use api::{EventKind, FileFault, FilePath, ObjectAction, RenameMode};
use bytes::Bytes;

use super::{
    access, directories, leases,
    nodes::{self, Node},
};
use crate::{
    index::{
        buckets, contents, events, key_lengths,
        transaction::{IndexResult, IndexTransaction},
        versions,
    },
    records::{self, Entry},
};

pub(super) fn delete(
    transaction: &mut IndexTransaction,
    path: &FilePath,
    is_recursive: bool,
) -> IndexResult<()> {
    let lookup = access::look_up(transaction, ObjectAction::DeleteObject, path)?;
    let node = lookup.found().ok_or_else(|| nodes::not_found(path))?;
    lookup.check_entry_change(transaction, path)?;
    if !is_recursive && has_entries(transaction, node)? {
        return Err(FileFault::NotEmpty
            .with(format!("`{path} is non empty': Directory is not empty"))
            .into());
    }
    transaction.is_deletion = true;
    delete_node(transaction, path, node)
}

/// Deletes the node at `path`, with the events for its files.
pub(super) fn delete_node(
    transaction: &mut IndexTransaction,
    path: &FilePath,
    node: &Node,
) -> IndexResult<()> {
    add_events(transaction, path, node, EventKind::Delete)?;
    remove(transaction, node)
}

/// Adds an event for each file of a node that is at `path`, or that moves there.
fn add_events(
    transaction: &mut IndexTransaction,
    path: &FilePath,
    node: &Node,
    kind: EventKind,
) -> IndexResult<()> {
    match (node, node.directory()) {
        (Node::File(_, entry), _) => events::of_file(transaction, &path.object(), kind, entry),
        (_, Some(id)) => events::of_directory(transaction, &path.directory(), kind, id),
        (_, None) => Ok(()),
    }
}

/// Returns whether a node has entries besides an empty marker. If it has none, it must get none before the commit.
fn has_entries(transaction: &mut IndexTransaction, node: &Node) -> IndexResult<bool> {
    let (prefix, from) = match (node, node.directory()) {
        (Node::Root, _) => (records::BUCKETS.to_vec(), Vec::new()),
        (_, Some(id)) => (records::entry(id, &[]), records::entry(id, &[0])),
        (_, None) => return Ok(false),
    };
    transaction.check_prefix(&prefix);
    let has_data = transaction.get::<Entry>(&prefix)?.is_some_and(|marker| marker.newest.version.size > 0);
    Ok(has_data || transaction.has_any(&prefix, &from)?)
}

/// Deletes a node. The entries of a directory are out of sight at once, and are purged later.
fn remove(transaction: &mut IndexTransaction, node: &Node) -> IndexResult<()> {
    detach(transaction, node)?;
    if let Node::File(_, entry) = node {
        contents::release_file(transaction, &entry.newest)?;
    }
    node.directory().map_or(Ok(()), |id| transaction.put(records::purge(id), &Bytes::new()))
}

/// Takes a node out of its parent.
fn detach(transaction: &mut IndexTransaction, node: &Node) -> IndexResult<()> {
    let key = match node {
        Node::Root => {
            return Err(FileFault::Impossible.with("The root can be neither deleted nor replaced").into());
        }
        Node::Bucket(bucket) => return buckets::remove(transaction, bucket),
        Node::Directory(key, id) => transaction.delete(records::directory_link(*id)).map(|()| key)?,
        Node::File(key, _) => key,
    };
    directories::keep_parent(transaction, key)?;
    transaction.delete(&key[..])
}

pub(super) fn rename(
    transaction: &mut IndexTransaction,
    from: &FilePath,
    to: &FilePath,
    mode: RenameMode,
) -> IndexResult<()> {
    let source = access::look_up(transaction, ObjectAction::DeleteObject, from)?;
    if access::may_see(transaction, to)? {
        nodes::Lookup::of(transaction, to)?.check_parent(transaction, to, true)?;
    }
    let node = source
        .found()
        .ok_or_else(|| FileFault::NotFound.with(format!("rename source {from} is not found")))?;
    access::allow_departure(transaction, from, !node.is_file())?;
    let impossible =
        |why: &str| Err(FileFault::Impossible.with(format!("Cannot rename {from} to {to}: {why}")).into());
    let Some((_, own_name)) = from.split_last() else { return impossible("the source is the root") };
    let is_into = mode == RenameMode::IntoDirectory
        && access::may_see(transaction, to)?
        && nodes::Lookup::of(transaction, to)?.found().is_some_and(|it| !it.is_file());
    let to = &if is_into { to.join(own_name) } else { to.clone() };
    access::allow_arrival(transaction, to, !node.is_file())?;
    let target = access::look_up_place(transaction, ObjectAction::PutObject, to)?;
    let exists = || Err(FileFault::Exists.with(format!("rename destination {to} already exists")).into());
    if to == from {
        return if mode == RenameMode::IntoDirectory { Ok(()) } else { exists() };
    }
    target.check_parent(transaction, to, true)?;
    let Some((_, name)) = to.split_last() else { return impossible("the destination is the root") };
    if to.is_below(from) {
        return impossible("the destination is below the source");
    }
    target.check_parent(transaction, to, false)?;
    source.check_entry_change(transaction, from)?;
    target.check_entry_change(transaction, to)?;
    let parent = match target.found() {
        None => target.node.directory(),
        Some(old) if old.is_file() != node.is_file() => {
            return impossible("one is a file, and the other a directory");
        }
        Some(_) if mode != RenameMode::Overwrite => return exists(),
        Some(old) if has_entries(transaction, old)? => {
            return impossible("the destination directory is not empty");
        }
        Some(old) => {
            remove(transaction, old)?;
            match old {
                Node::Directory(key, _) | Node::File(key, _) => Some(records::id_in(key)),
                Node::Root | Node::Bucket(_) => None,
            }
        }
    };
    if has_settings(transaction, node)? {
        return impossible("the source is a bucket with settings or unfinished uploads of S3");
    }
    add_events(transaction, from, node, EventKind::Delete)?;
    add_events(transaction, to, node, EventKind::Copy)?;
    detach(transaction, node)?;
    if let Node::File(_, entry) = node {
        let key = records::entry(parent.ok_or_else(|| nodes::file_in_root(to))?, name.as_bytes());
        leases::follow(transaction, entry, &key)?;
        let mut entry = entry.clone();
        entry.newest.version.description.public_in = None;
        let replaced =
            target.found().and_then(|old| if let Node::File(_, old) = old { Some(&**old) } else { None });
        entry.newest.version.generation = versions::next_generation(transaction, Some(&entry))
            .max(versions::next_generation(transaction, replaced));
        key_lengths::admit(transaction, &to.object())?;
        return transaction.put(key, &entry);
    }
    let state = nodes::directory_state(transaction, node)?;
    let Some(id) = node.directory() else { return Ok(()) };
    directories::attach(transaction, (parent, name), id, state)?;
    key_lengths::admit_moved(transaction, id, &from.object(), &to.object())
}

/// Returns whether a node is a bucket with something that a rename would lose.
fn has_settings(transaction: &mut IndexTransaction, node: &Node) -> IndexResult<bool> {
    let Node::Bucket(bucket) = node else { return Ok(false) };
    if bucket.info.public_access_block.is_some() || bucket.info.ownership.has_acls() {
        return Ok(true);
    }
    for prefix in [records::documents(bucket.root), records::all_uploads(bucket.root)] {
        transaction.check_prefix(&prefix);
        if transaction.has_any(&prefix, &[])? {
            return Ok(true);
        }
    }
    Ok(false)
}
