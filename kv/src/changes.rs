//! Keeps the changes of a transaction until its commit, and undoes them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use bytes::Bytes;
use core_types::ScanDirection;
use replicated_state::Merge;

use crate::{
    error::KvError,
    records::{MAX_KEY_BYTES, MAX_VALUE_BYTES},
};

/// Maximum size of a transaction's changes outside new prefixes, in bytes. The rest of a log record of 16 MiB
/// is for the checks. A node's setting `log.max_record_bytes` may lower the limit.
const MAX_CHANGED_BYTES: usize = (16 << 20) - (256 << 10);

/// Maximum size of the lengths that an entry stores with a change, in bytes.
pub(crate) const FRAMING_BYTES: usize = 8;

/// Approximate memory use of a change without its key and value, in bytes.
const CHANGE_BYTES: usize = 136;

type Key = Arc<[u8]>;

/// A new value, or `None` for a deletion.
type Value = Option<Box<[u8]>>;

/// Changed keys with their size in an entry.
#[derive(Clone, Default)]
pub(crate) struct WriteMap {
    pub(crate) values: BTreeMap<Key, Value>,
    pub(crate) entry_bytes: usize,
}

fn entry_bytes(key: &[u8], value: &Value) -> usize {
    FRAMING_BYTES + key.len() + value.as_ref().map_or(0, |value| value.len())
}

pub(crate) fn check_sizes(key: &[u8], value: Option<&[u8]>) -> Result<(), KvError> {
    let value_bytes = value.map_or(0, <[u8]>::len);
    for (what, bytes, limit) in [("key", key.len(), MAX_KEY_BYTES), ("value", value_bytes, MAX_VALUE_BYTES)] {
        if bytes > limit {
            return Err(KvError::TooLarge(format!("a {what} has {bytes} bytes; the maximum is {limit}")));
        }
    }
    Ok(())
}

impl WriteMap {
    /// Sets or removes the change of `key`, and returns its previous change.
    fn replace(&mut self, key: &Key, change: Option<Value>) -> Option<Value> {
        let previous = match change {
            Some(value) => {
                self.entry_bytes += entry_bytes(key, &value);
                self.values.insert(key.clone(), value)
            }
            None => self.values.remove(key),
        };
        self.entry_bytes -= previous.as_ref().map_or(0, |value| entry_bytes(key, value));
        previous
    }

    fn range<'a>(
        &'a self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
    ) -> impl Iterator<Item = Result<(Bytes, Option<Bytes>), KvError>> + use<'a> {
        let range = self.values.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to.max(from))));
        direction.arrange(range).map(|(key, value)| {
            Ok((Bytes::copy_from_slice(key), value.as_deref().map(Bytes::copy_from_slice)))
        })
    }
}

/// Describes how to undo one step.
#[derive(Clone)]
enum Undo {
    Write { key: Key, previous: Option<Value> },
    NewKey { key: Key, previous: Option<Value> },
    Create(Key),
    Drop(Key),
}

/// The changes of a transaction.
#[derive(Clone, Default)]
pub(crate) struct Changes {
    /// Changes outside `created`.
    pub(crate) writes: WriteMap,
    /// Changes under `created`.
    pub(crate) new_keys: WriteMap,
    pub(crate) created: BTreeSet<Key>,
    pub(crate) dropped: BTreeSet<Key>,
    journal: Vec<Undo>,
    /// Memory use of all steps in the journal. A replaced value moves to the journal, so it still counts.
    bytes: usize,
}

impl Changes {
    /// Returns the new prefix with which `key` begins, if there is one.
    pub(crate) fn new_prefix_of(&self, key: &[u8]) -> Option<&[u8]> {
        let before = self.created.range::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back();
        before.map(|prefix| &**prefix).filter(|prefix| key.starts_with(prefix))
    }

    /// Returns the value of `key` if the changes alone decide it.
    pub(crate) fn get(&self, key: &[u8]) -> Option<Option<&[u8]>> {
        if self.new_prefix_of(key).is_some() {
            return Some(self.new_keys.values.get(key).and_then(Option::as_deref));
        }
        self.writes.values.get(key).map(Option::as_deref)
    }

    /// Returns the changes with `from <= key < to`.
    pub(crate) fn range<'a>(
        &'a self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
    ) -> impl Iterator<Item = Result<(Bytes, Option<Bytes>), KvError>> + use<'a> {
        Merge::in_direction(
            direction,
            self.new_keys.range(direction, from, to),
            self.writes.range(direction, from, to),
        )
    }

    pub(crate) fn set(&mut self, key: &[u8], value: Value) -> Result<(), KvError> {
        check_sizes(key, value.as_deref())?;
        let key = Key::from(key);
        let bytes = CHANGE_BYTES + entry_bytes(&key, &value);
        let undo = if self.new_prefix_of(&key).is_some() {
            Undo::NewKey { previous: self.new_keys.replace(&key, Some(value)), key }
        } else {
            let previous = self.writes.replace(&key, Some(value));
            if self.writes.entry_bytes > MAX_CHANGED_BYTES {
                self.writes.replace(&key, previous);
                let message =
                    format!("the changes of a transaction may have at most {MAX_CHANGED_BYTES} bytes");
                return Err(KvError::TooLarge(message));
            }
            Undo::Write { key, previous }
        };
        self.journal.push(undo);
        self.bytes += bytes;
        Ok(())
    }

    pub(crate) fn create_prefix(&mut self, prefix: Key) {
        if self.created.insert(prefix.clone()) {
            self.bytes += CHANGE_BYTES + prefix.len();
            self.journal.push(Undo::Create(prefix));
        }
    }

    pub(crate) fn drop_prefix(&mut self, prefix: Key) {
        if self.dropped.insert(prefix.clone()) {
            self.bytes += CHANGE_BYTES + prefix.len();
            self.journal.push(Undo::Drop(prefix));
        }
    }

    /// Returns the number of steps so far, for [`Changes::undo`].
    pub(crate) fn position(&self) -> usize {
        self.journal.len()
    }

    /// Undoes all steps after the first `position` ones.
    pub(crate) fn undo(&mut self, position: usize) {
        let restore = |map: &mut WriteMap, key: Key, previous| {
            map.replace(&key, previous).map_or(0, |undone| entry_bytes(&key, &undone))
        };
        for undo in self.journal.drain(position.min(self.journal.len())..).rev() {
            self.bytes -= CHANGE_BYTES;
            self.bytes -= match undo {
                Undo::Write { key, previous } => restore(&mut self.writes, key, previous),
                Undo::NewKey { key, previous } => restore(&mut self.new_keys, key, previous),
                Undo::Create(prefix) => self.created.take(&prefix).map_or(0, |prefix| prefix.len()),
                Undo::Drop(prefix) => self.dropped.take(&prefix).map_or(0, |prefix| prefix.len()),
            };
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.writes.values.is_empty() && self.new_keys.values.is_empty() && self.dropped.is_empty()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes
    }
}
