//! Describes, lists and counts files and directories.

use std::{collections::BTreeMap, ops::ControlFlow};

use api::{
    DirectoryPage, FileAttributes, FileCaller, FileFault, FilePath, FileStatus, FileSummary, ObjectAction,
};
use bytes::Bytes;

use super::{
    access,
    nodes::{self, Lookup, Node},
};
use crate::{
    index::{
        access::{has_grant_below, whole},
        modes,
        transaction::{IndexResult, IndexTransaction, decode},
        tree::Walker,
    },
    records::{self, BUCKETS, Bucket, Entry, NAME_AT},
};

/// Number of records that one step of a listing or a summary reads.
const STEP_RECORDS: usize = 2_000;

pub(crate) fn status(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    path: &FilePath,
) -> IndexResult<Option<FileStatus>> {
    let lookup = Lookup::of(transaction, path)?;
    let is_visible = match lookup.found() {
        Some(Node::Root) => true,
        Some(Node::File(..)) => false,
        _ => access::may_see(transaction, path)?,
    };
    if !is_visible {
        access::allow(transaction, ObjectAction::GetObject, path, false)?;
    }
    lookup.check_reachable(transaction, path)?;
    lookup.found().map(|node| nodes::status(transaction, caller, node)).transpose()
}

/// Returns a page, or the index key at which the search goes on if it has found only delete markers from `from` on.
pub(crate) fn list(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    path: &FilePath,
    (after, limit): (&str, usize),
    from: &[u8],
) -> IndexResult<ControlFlow<Option<DirectoryPage>, Bytes>> {
    let (children, next) = if *path == FilePath::default() {
        buckets(transaction, caller, after, limit)?
    } else {
        let lookup = access::look_up(transaction, ObjectAction::ListBucket, path)?;
        match lookup.found().map(|node| (node, node.directory())) {
            Some((_, Some(directory))) => {
                lookup.check_mode(transaction, path, modes::LIST)?;
                children(transaction, (path, directory), (after, limit), from)?
            }
            Some((file, None)) => ([(String::new(), file.clone())].into(), None),
            None => return Ok(ControlFlow::Break(None)),
        }
    };
    let is_truncated = next.is_some();
    if let Some(next) = next.filter(|_| children.is_empty()) {
        return Ok(ControlFlow::Continue(next));
    }
    let entries =
        children.into_iter().map(|(name, node)| Ok((name, nodes::status(transaction, caller, &node)?)));
    Ok(ControlFlow::Break(Some(DirectoryPage {
        entries: entries.collect::<IndexResult<_>>()?,
        is_truncated,
    })))
}

/// Nodes by their names, and the index key of the next record if there is one.
type Children = (BTreeMap<String, Node>, Option<Bytes>);

/// Returns the buckets in which the caller has grants. As in S3, a policy adds no bucket to this list.
fn buckets(
    transaction: &IndexTransaction,
    caller: &FileCaller,
    after: &str,
    limit: usize,
) -> IndexResult<Children> {
    let mut found = BTreeMap::new();
    for record in transaction.scan(BUCKETS, &records::bucket(&format!("{after}\0")))? {
        let (key, value) = record?;
        if found.len() >= limit {
            return Ok((found, Some(key)));
        }
        let bucket: Box<Bucket> = decode(&value)?;
        if has_grant_below(&caller.access, &whole(&bucket.info.name)) {
            found.insert(bucket.info.name.clone(), Node::Bucket(bucket));
        }
    }
    Ok((found, None))
}

/// Fails if the directory has an object that cannot be shown as a file. A program would silently miss its data.
fn children(
    transaction: &IndexTransaction,
    (path, directory): (&FilePath, u128),
    (after, limit): (&str, usize),
    from: &[u8],
) -> IndexResult<Children> {
    let (mut found, mut next) = (BTreeMap::new(), None);
    let first = records::entry(directory, &[after.as_bytes(), &[0]].concat());
    // The path may have another directory by now.
    let from = if from.starts_with(&first[..NAME_AT]) { from } else { &first };
    for (count, record) in transaction.scan(&first[..NAME_AT], from)?.enumerate() {
        let (key, value) = record?;
        if found.len() >= limit || count >= STEP_RECORDS {
            next = Some(key);
            break;
        }
        let stored = String::from_utf8_lossy(&key[NAME_AT..]);
        let name = stored.strip_suffix('/').unwrap_or(&stored);
        let node = match stored.ends_with('/') {
            true => Node::Directory(key.to_vec(), decode(&value)?),
            false => Node::File(key.to_vec(), decode(&value)?),
        };
        if matches!(&node, Node::File(_, entry) if entry.newest.version.is_delete_marker) {
            continue;
        } else if !FilePath::is_valid_name(name) {
            return Err(cannot_list(path, &stored, "ends with a name that HDFS does not allow").into());
        } else if name <= after {
            continue;
        }
        add_child(&mut found, path, name, node)?;
    }
    // The directory `a` is stored as `a/`, which follows `a.txt`. A page that ends with `a.txt` must still have it.
    let last = found.keys().next_back().filter(|_| next.is_some()).cloned().unwrap_or_default();
    let ends = last.match_indices(|character| character < '/').map(|(at, _)| at).chain([last.len()]);
    for name in ends.map(|end| &last[..end]).filter(|name| *name > after && FilePath::is_valid_name(name)) {
        let key = nodes::directory_entry(directory, name);
        if let Some(id) = transaction.get(&key)? {
            add_child(&mut found, path, name, Node::Directory(key, id))?;
        }
    }
    Ok((found, next))
}

/// Adds an entry of the directory `path`. A directory replaces an empty file with its name, by which some tools mark it.
fn add_child(found: &mut BTreeMap<String, Node>, path: &FilePath, name: &str, node: Node) -> IndexResult<()> {
    match found.insert(name.to_owned(), node) {
        Some(Node::File(_, entry)) if entry.newest.version.size > 0 => {
            Err(cannot_list(path, name, "has the same name as a directory").into())
        }
        _ => Ok(()),
    }
}

fn cannot_list(path: &FilePath, name: &str, why: &str) -> api::ObjectError {
    let key = path.directory().key + name;
    FileFault::InvalidPath.with(format!("{path} cannot be listed, because the key {key:?} of S3 {why}"))
}

/// Adds some of what is in and below `path` to `summary`. Begins at the key `from`, relative to the path. Returns the key at
/// which the next step begins. Objects without a valid path count too, because they take space.
///
/// Fails unless the modes of all directories allow `action`, which is `ListBucket` or `DeleteObject`.
pub(crate) fn count(
    transaction: &mut IndexTransaction,
    caller: &FileCaller,
    (action, path): (ObjectAction, &FilePath),
    (mut summary, from): (FileSummary, Option<&str>),
) -> IndexResult<(FileSummary, Option<String>)> {
    let lookup = access::look_up(transaction, action, path)?;
    let node = lookup.found().ok_or_else(|| nodes::not_found(path))?;
    let Some(directory) = node.directory() else {
        summary.files += 1;
        summary.bytes += nodes::status(transaction, caller, node)?.size;
        return Ok((summary, None));
    };
    summary.directories += u64::from(from.is_none());

    // An empty directory can be deleted whatever its own mode is.
    let is_deletion = action == ObjectAction::DeleteObject;
    let needed_bits = |id: u128| -> IndexResult<u16> {
        let is_free =
            is_deletion && !transaction.has_any(&records::entry(id, &[]), &records::entry(id, &[0]))?;
        Ok(if is_free { 0 } else { modes::LIST | (u16::from(is_deletion) * FileAttributes::WRITE) })
    };
    lookup.check_mode(transaction, path, needed_bits(directory)?)?;

    let mut walker = Walker::seek(transaction, directory, from.unwrap_or_default().as_bytes())?;
    while let Some(visit) = walker.next()? {
        let Some((key, value)) = visit.object else {
            summary.directories += 1;
            continue;
        };
        if transaction.work() > STEP_RECORDS && from != Some(&visit.path) {
            return Ok((summary, Some(visit.path)));
        }
        let Entry { newest, attributes, .. } = decode(&value)?;
        if let Some(attributes) = attributes.filter(|_| modes::restricts(transaction)) {
            let own = path.join(visit.path.trim_end_matches('/'));
            if key.len() == NAME_AT {
                nodes::check_mode(
                    transaction,
                    Some(&attributes),
                    (&own, 0),
                    needed_bits(records::id_in(&key))?,
                )?;
            } else if is_deletion && caller.owner != attributes.owner {
                let parent = if records::id_in(&key) == directory {
                    node
                } else {
                    &Node::Directory(Vec::new(), records::id_in(&key))
                };
                let of_parent = nodes::directory_state(transaction, parent)?.0;
                of_parent
                    .map_or(Ok(()), |parent| nodes::check_sticky(transaction, &parent, &attributes, &own))?;
            }
        }
        let version = newest.version;
        summary.files += u64::from(key.len() > NAME_AT && !version.is_delete_marker);
        summary.bytes = summary.bytes.saturating_add(version.size);
    }
    Ok((summary, None))
}
