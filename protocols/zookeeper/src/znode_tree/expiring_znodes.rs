//! Index of the znodes that the server deletes by itself: ephemeral znodes, containers, and znodes with a time to live.
//!
//! The paths of all these znodes are in memory. The state store also has a separate key for each of these znodes, so
//! that a restart reads only these keys and not all znodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use api::{ReadTier, StateChanges, StateStore};
use core_types::{DecodeError, Error};

use crate::ephemeral_type::EphemeralType;

/// First byte of the index key of an ephemeral znode. The session id, big-endian, and the path follow.
pub(crate) const EPHEMERAL: u8 = b'e';

/// First byte of the index key of a container or of a znode with a time to live. The path follows.
pub(crate) const REAPED: u8 = b'r';

/// Approximate memory use of an entry without its path, in bytes.
const ENTRY_BYTES: usize = 96;

/// Check time of a znode that cannot expire without a change.
pub(super) const NEVER: i64 = i64::MAX;

/// The index; see the [module](self).
#[derive(Debug, Default)]
pub(super) struct ExpiringZnodes {
    ephemerals: BTreeMap<i64, BTreeSet<Box<str>>>,
    /// Containers and znodes with a time to live. The value is the time before which the znode need not be checked, in
    /// milliseconds since 1970. These times are local to this node and not replicated.
    reaped: BTreeMap<Box<str>, i64>,
    /// Znodes that were added or removed since the changes were last passed to the store.
    changed: Vec<(EphemeralType, Box<str>)>,
    bytes: usize,
}

impl ExpiringZnodes {
    /// Reads the index from the store.
    pub(super) fn restore(store: &dyn StateStore) -> Result<ExpiringZnodes, Error> {
        let mut expiring_znodes = ExpiringZnodes::default();
        for record in store.scan(&[EPHEMERAL], Some(&[EPHEMERAL + 1]), ReadTier::Disk)? {
            let (key, _) = record?;
            let (session, path) =
                key[1..].split_first_chunk().ok_or(DecodeError("key of an ephemeral znode"))?;
            expiring_znodes.insert(EphemeralType::Session(i64::from_be_bytes(*session)), text(path)?);
        }
        for record in store.scan(&[REAPED], Some(&[REAPED + 1]), ReadTier::Disk)? {
            let (key, _) = record?;
            expiring_znodes.insert(EphemeralType::Container, text(&key[1..])?);
        }
        Ok(expiring_znodes)
    }

    /// Adds a znode, if the server deletes znodes of this type by itself.
    pub(super) fn remember(&mut self, ephemeral_type: EphemeralType, path: &str) {
        if self.insert(ephemeral_type, path) {
            self.changed.push((ephemeral_type, path.into()));
        }
    }

    fn insert(&mut self, ephemeral_type: EphemeralType, path: &str) -> bool {
        match ephemeral_type {
            EphemeralType::Forever => return false,
            EphemeralType::Session(session) => {
                self.ephemerals.entry(session).or_default().insert(path.into());
            }
            EphemeralType::Container | EphemeralType::Ttl(_) => {
                self.reaped.insert(path.into(), 0);
            }
        }
        self.bytes += ENTRY_BYTES + path.len();
        true
    }

    /// Removes a znode. Reverts [`ExpiringZnodes::remember`].
    pub(super) fn forget(&mut self, ephemeral_type: EphemeralType, path: &str) {
        let known = match ephemeral_type {
            EphemeralType::Forever => false,
            EphemeralType::Session(session) => {
                let paths = self.ephemerals.get_mut(&session);
                let known = paths.is_some_and(|paths| paths.remove(path));
                if self.ephemerals.get(&session).is_some_and(BTreeSet::is_empty) {
                    self.ephemerals.remove(&session);
                }
                known
            }
            EphemeralType::Container | EphemeralType::Ttl(_) => self.reaped.remove(path).is_some(),
        };
        if known {
            self.bytes -= ENTRY_BYTES + path.len();
            self.changed.push((ephemeral_type, path.into()));
        }
    }

    /// Returns the number of changes that were not yet passed to the store.
    pub(super) fn changes(&self) -> usize {
        self.changed.len()
    }

    /// Keeps the first `count` changes and drops all later ones, because they were reverted.
    pub(super) fn undo(&mut self, count: usize) {
        self.changed.truncate(count);
    }

    /// Writes the changes of the index since the last call into `changes`.
    pub(super) fn take_changes(&mut self, changes: &mut StateChanges) {
        for (lifetime, path) in std::mem::take(&mut self.changed) {
            let (key, is_there) = match lifetime {
                EphemeralType::Session(session) => (
                    [&[EPHEMERAL][..], &session.to_be_bytes(), path.as_bytes()].concat(),
                    self.ephemerals.get(&session).is_some_and(|paths| paths.contains(&path)),
                ),
                _ => ([&[REAPED], path.as_bytes()].concat(), self.reaped.contains_key(&path)),
            };
            if is_there {
                changes.put(key, []);
            } else {
                changes.delete(key);
            }
        }
    }

    pub(super) fn ephemeral_len(&self) -> usize {
        self.ephemerals.values().map(BTreeSet::len).sum()
    }

    /// Returns the sessions that own ephemeral znodes.
    pub(super) fn owners(&self) -> impl ExactSizeIterator<Item = i64> {
        self.ephemerals.keys().copied()
    }

    /// Returns the paths of a session's ephemeral znodes, in order.
    pub(super) fn ephemerals(&self, session: i64) -> impl Iterator<Item = &str> {
        self.ephemerals.get(&session).into_iter().flatten().map(|path| &**path)
    }

    /// Returns the next `count` containers and znodes with a time to live, in the order of their paths, beginning after
    /// the path `previous`. Each path is returned with the time before which the znode need not be checked.
    pub(super) fn reaped(&self, previous: &str, count: usize) -> Vec<(Box<str>, i64)> {
        let range = (Bound::Excluded(previous), Bound::Unbounded);
        self.reaped.range::<str, _>(range).take(count).map(|(path, time)| (path.clone(), *time)).collect()
    }

    /// Sets the time before which a container or a znode with a time to live need not be checked.
    pub(super) fn look_at(&mut self, path: &str, time_ms: i64) {
        if let Some(time) = self.reaped.get_mut(path) {
            *time = time_ms;
        }
    }

    /// Returns the approximate memory use, in bytes.
    pub(super) fn memory_bytes(&self) -> usize {
        self.bytes
    }
}

fn text(path: &[u8]) -> Result<&str, DecodeError> {
    std::str::from_utf8(path).map_err(|_| DecodeError("path of an expiring znode"))
}
