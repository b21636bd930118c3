//! Stores keys as paths in a tree of directories, so that a file system can rename a directory in one step.
//!
//! The key `a/b/c` has the names `a/`, `b/` and `c`. The key `a/` has the names `a/` and an empty one. A name has a
//! slash only at its end, so a depth-first walk finds the keys in the order of their bytes. A directory exists as long
//! as it has an entry.

use api::ObjectName;
use bytes::Bytes;

use super::{
    key_lengths,
    transaction::{IndexResult, IndexTransaction, Scan, decode},
};
use crate::records::{self, NAME_AT};

/// Number of entries that [`find_sibling`] looks ahead, to pick an entry that concurrent deletions rarely remove.
const SIBLING_DISTANCE: usize = 32;

/// Maximum length of a path that a [`Walker`] visits, in bytes. Only renames in version 0.1.0 have made longer ones.
const MAX_PATH_BYTES: usize = 16 << 10;

/// Splits a key into the names of its directories, and its last name.
fn split(key: &[u8]) -> (impl Iterator<Item = &[u8]>, &[u8]) {
    let (directories, name) = key.split_at(key.iter().rposition(|byte| *byte == b'/').map_or(0, |at| at + 1));
    (directories.split_inclusive(|byte| *byte == b'/'), name)
}

/// Returns the index keys of the entries on the path of `key`, the object's last. Returns `None` if a directory is
/// missing. The directories must not change before the commit.
pub(super) fn find(
    transaction: &mut IndexTransaction,
    root: u128,
    key: &str,
) -> IndexResult<Option<Vec<Vec<u8>>>> {
    let ((directories, name), mut directory, mut path) = (split(key.as_bytes()), root, Vec::new());
    for name in directories {
        let entry = records::entry(directory, name);
        let Some(child) = transaction.get_checked(&entry)? else { return Ok(None) };
        directory = child;
        path.push(entry);
    }
    path.push(records::entry(directory, name));
    Ok(Some(path))
}

/// Creates the missing directories of an object, and returns the index key of its entry.
pub(super) fn create(
    transaction: &mut IndexTransaction,
    root: u128,
    object: &ObjectName,
) -> IndexResult<Vec<u8>> {
    let ((directories, name), mut directory) = (split(object.key.as_bytes()), root);
    for name in directories {
        let entry = records::entry(directory, name);
        directory = match transaction.get_checked(&entry)? {
            Some(child) => child,
            None => {
                let child = transaction.new_id();
                link(transaction, entry, child).map(|()| child)?
            }
        };
    }
    key_lengths::admit(transaction, object)?;
    Ok(records::entry(directory, name))
}

/// Stores the entry of a directory, and the record that leads from the directory back to this entry.
pub(super) fn link(transaction: &mut IndexTransaction, entry: Vec<u8>, directory: u128) -> IndexResult<()> {
    transaction.put(records::directory_link(directory), &Bytes::copy_from_slice(&entry))?;
    transaction.put(entry, &directory)
}

/// Removes the object with this path, and the directories that become empty.
pub(super) fn remove(transaction: &mut IndexTransaction, path: &[Vec<u8>]) -> IndexResult<()> {
    for (depth, entry) in path.iter().enumerate().rev() {
        transaction.delete(&entry[..])?;
        if depth == 0 {
            break;
        }
        // Two transactions that remove the last two entries must not each rely on the other's entry.
        if let Some(sibling) = find_sibling(transaction, entry)? {
            transaction.kv.check_not_deleted(&sibling);
            break;
        }
        transaction.check_prefix(&entry[..NAME_AT]);
        transaction.delete(records::directory_link(records::id_in(entry)))?;
        key_lengths::forget(transaction, records::id_in(entry))?;
    }
    Ok(())
}

/// Returns another entry of the same directory. Clients delete keys in ascending order, several at once. So the entries
/// before this one are mostly gone, and the very next ones are about to go.
fn find_sibling(transaction: &IndexTransaction, entry: &[u8]) -> IndexResult<Option<Bytes>> {
    let directory = &entry[..NAME_AT];
    let later =
        transaction.scan(directory, entry)?.take(SIBLING_DISTANCE).collect::<IndexResult<Vec<_>>>()?.pop();
    let found = if later.is_some() { later } else { transaction.scan(directory, &[])?.next().transpose()? };
    Ok(found.map(|(key, _)| key))
}

/// An entry that a [`Walker`] has found.
pub(super) struct Visit {
    /// The whole key of an object, or the path of a directory.
    pub(super) path: String,
    /// Index key and value of an object's entry. `None` for a directory.
    pub(super) object: Option<(Bytes, Bytes)>,
}

/// Visits directories and objects in the order of their paths.
pub(super) struct Walker<'a> {
    transaction: &'a IndexTransaction,
    root: u128,
    /// The directories from the root to the current one.
    levels: Vec<Level<'a>>,
    /// Path of the current directory.
    path: Vec<u8>,
}

struct Level<'a> {
    path_len: usize,
    /// Index key from which the entries are visited.
    from: Vec<u8>,
    /// `None` until the first entry is needed, because a list skips many directories.
    entries: Option<Scan<'a>>,
}

impl<'a> Walker<'a> {
    /// Begins at the first path that is not below `from`.
    pub(super) fn seek(
        transaction: &'a IndexTransaction,
        root: u128,
        from: &[u8],
    ) -> IndexResult<Walker<'a>> {
        let mut walker = Walker { transaction, root, levels: Vec::new(), path: Vec::new() };
        let ((directories, name), mut directory) = (split(from), root);
        for name in directories {
            let entry = records::entry(directory, name);
            walker.enter([&entry[..], &[0]].concat());
            let Some(child) = transaction.get(&entry)? else { return Ok(walker) };
            directory = child;
            walker.path.extend(name);
        }
        walker.enter(records::entry(directory, name));
        Ok(walker)
    }

    fn enter(&mut self, from: Vec<u8>) {
        self.levels.push(Level { path_len: self.path.len(), from, entries: None });
    }

    pub(super) fn next(&mut self) -> IndexResult<Option<Visit>> {
        while let Some(level) = self.levels.last_mut() {
            let entries = match &mut level.entries {
                Some(entries) => entries,
                unopened => unopened.insert(self.transaction.scan(&level.from[..NAME_AT], &level.from)?),
            };
            let Some((key, value)) = entries.next().transpose()? else {
                self.levels.pop();
                continue;
            };
            self.path.truncate(level.path_len);
            self.path.extend(&key[NAME_AT..]);
            if self.path.len() > MAX_PATH_BYTES {
                let start = String::from_utf8_lossy(&self.path[..200]);
                return Err(core_types::Error::invalid(format!(
                    "renames have made keys longer than 16 KiB, below {start}"
                ))
                .into());
            }
            let path = String::from_utf8_lossy(&self.path).into_owned();
            if !key[NAME_AT..].ends_with(b"/") {
                return Ok(Some(Visit { path, object: Some((key, value)) }));
            }
            self.enter(records::entry(decode(&value)?, &[]));
            return Ok(Some(Visit { path, object: None }));
        }
        Ok(None)
    }

    /// Skips all further paths that begin with `prefix`, as the last visited path does.
    pub(super) fn skip(&mut self, prefix: &str) -> IndexResult<()> {
        if prefix.ends_with('/') {
            self.levels.retain(|level| level.path_len < prefix.len());
        } else {
            *self = Walker::seek(
                self.transaction,
                self.root,
                &core_types::key_encoding::after_components(prefix.as_bytes()),
            )?;
        }
        Ok(())
    }
}
