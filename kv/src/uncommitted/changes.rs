//! Keeps the changes of a transaction until its commit, and undoes them.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use api::ReadTier;
use bytes::Bytes;
use core_types::ScanDirection;
use replicated_state::Merge;

use crate::{
    error::KvError,
    formats::records::{MAX_KEY_BYTES, MAX_VALUE_BYTES},
    uncommitted::sorted_keys::SortedKeys,
};

/// Maximum size of the values that a transaction adds to queues, in bytes. They are in one entry. The rest of a log record of
/// 16 MiB is for the checks. A node's setting `log.max_record_bytes` may lower the limit.
const MAX_ENQUEUED_BYTES: usize = (16 << 20) - (256 << 10);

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

pub(crate) fn entry_bytes(key: &[u8], value: &Value) -> usize {
    FRAMING_BYTES + key.len() + value.as_ref().map_or(0, |value| value.len())
}

/// Checks a key and its value against their limits.
///
/// # Errors
/// `TooLarge` if one of them exceeds its limit.
pub fn check_sizes(key: &[u8], value: &[u8]) -> Result<(), KvError> {
    for (what, bytes, limit) in [("key", key.len(), MAX_KEY_BYTES), ("value", value.len(), MAX_VALUE_BYTES)] {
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
    Fill(Key),
    Drop(Key),
    Enqueue,
}

/// The changes of a transaction.
#[derive(Clone, Default)]
pub(crate) struct Changes {
    /// Changes outside `created`.
    pub(crate) writes: WriteMap,
    /// Changes under `created`.
    pub(crate) new_keys: WriteMap,
    /// The first content of some of the `created` prefixes. `new_keys` has their later changes.
    pub(crate) filled: BTreeMap<Key, Arc<dyn SortedKeys>>,
    pub(crate) created: BTreeSet<Key>,
    pub(crate) dropped: BTreeSet<Key>,
    /// Values for the ends of queues, in order, each after the name of its queue.
    pub(crate) enqueued: Vec<(Key, Box<[u8]>)>,
    /// Size of `enqueued` in an entry.
    pub(crate) enqueued_bytes: usize,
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

    /// Returns the change of `key` that is in memory.
    pub(crate) fn get(&self, key: &[u8]) -> Option<Option<&[u8]>> {
        let map = if self.new_prefix_of(key).is_some() { &self.new_keys } else { &self.writes };
        map.values.get(key).map(Option::as_deref)
    }

    /// Returns the value with which `key` was filled under the new `prefix`.
    pub(crate) fn filled_value(
        &self,
        prefix: &[u8],
        key: &[u8],
        tier: ReadTier,
    ) -> Result<Option<Bytes>, KvError> {
        let Some(keys) = self.filled.get(prefix) else { return Ok(None) };
        if tier == ReadTier::Memory {
            return Err(KvError::WouldBlock);
        }
        let found = keys.scan(ScanDirection::Forward, key, &[key, &[0]].concat()).next();
        Ok(found.transpose().map_err(KvError::Failed)?.map(|(_, value)| value))
    }

    /// Returns the changes with `from <= key < to`.
    pub(crate) fn range<'a>(
        &'a self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
        tier: ReadTier,
    ) -> Result<impl Iterator<Item = Result<(Bytes, Option<Bytes>), KvError>> + use<'a>, KvError> {
        let overlaps = |prefix: &[u8]| prefix < to && (from <= prefix || from.starts_with(prefix));
        let overlapping = direction.arrange(self.filled.iter()).filter(|(prefix, _)| overlaps(prefix));
        let scans: Vec<_> = overlapping.map(|(_, keys)| keys.scan(direction, from, to)).collect();
        if !scans.is_empty() && tier == ReadTier::Memory {
            return Err(KvError::WouldBlock);
        }
        let filled = scans.into_iter().flatten();
        let filled =
            filled.map(|found| found.map(|(key, value)| (key, Some(value))).map_err(KvError::Failed));
        let in_memory = Merge::in_direction(
            direction,
            self.new_keys.range(direction, from, to),
            self.writes.range(direction, from, to),
        );
        Ok(Merge::in_direction(direction, in_memory, filled))
    }

    pub(crate) fn set(&mut self, key: &[u8], value: Value) -> Result<(), KvError> {
        check_sizes(key, value.as_deref().unwrap_or_default())?;
        let key = Key::from(key);
        let bytes = CHANGE_BYTES + entry_bytes(&key, &value);
        let undo = if self.new_prefix_of(&key).is_some() {
            Undo::NewKey { previous: self.new_keys.replace(&key, Some(value)), key }
        } else {
            Undo::Write { previous: self.writes.replace(&key, Some(value)), key }
        };
        self.journal.push(undo);
        self.bytes += bytes;
        Ok(())
    }

    pub(crate) fn enqueue(&mut self, queue: &[u8], value: Vec<u8>) -> Result<(), KvError> {
        check_sizes(queue, &value)?;
        let bytes = FRAMING_BYTES + queue.len() + value.len();
        if self.enqueued_bytes + bytes > MAX_ENQUEUED_BYTES {
            let message = format!("the records of a transaction may have at most {MAX_ENQUEUED_BYTES} bytes");
            return Err(KvError::TooLarge(message));
        }
        self.enqueued.push((queue.into(), value.into()));
        self.journal.push(Undo::Enqueue);
        self.enqueued_bytes += bytes;
        self.bytes += CHANGE_BYTES + bytes;
        Ok(())
    }

    pub(crate) fn create_prefix(&mut self, prefix: Key) {
        if self.created.insert(prefix.clone()) {
            self.bytes += CHANGE_BYTES + prefix.len();
            self.journal.push(Undo::Create(prefix));
        }
    }

    pub(crate) fn fill_prefix(&mut self, prefix: Key, keys: Arc<dyn SortedKeys>) {
        self.filled.insert(prefix.clone(), keys);
        self.bytes += CHANGE_BYTES + prefix.len();
        self.journal.push(Undo::Fill(prefix));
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
                Undo::Fill(prefix) => self.filled.remove(&prefix).map_or(0, |_| prefix.len()),
                Undo::Drop(prefix) => self.dropped.take(&prefix).map_or(0, |prefix| prefix.len()),
                Undo::Enqueue => {
                    let last = self.enqueued.pop();
                    let bytes = last.map_or(0, |(queue, value)| FRAMING_BYTES + queue.len() + value.len());
                    self.enqueued_bytes -= bytes;
                    bytes
                }
            };
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.writes.values.is_empty()
            && !self.has_new_keys()
            && self.dropped.is_empty()
            && self.enqueued.is_empty()
    }

    pub(crate) fn has_new_keys(&self) -> bool {
        !(self.new_keys.values.is_empty() && self.filled.is_empty())
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes
    }
}
