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
    formats::records::{MAX_KEY_BYTES, MAX_VALUE_BYTES, prefix_limit},
    uncommitted::{
        run::ChangeScan,
        sorted_keys::{SortedKeys, SpillWriter},
        write_map::{CHANGE_BYTES, FRAMING_BYTES, Key, Value, WriteMap},
    },
};

/// Maximum size of the values that a transaction adds to queues, in bytes. They are in one entry. The rest of a log record of
/// 16 MiB is for the checks. A node's setting `log.max_record_bytes` may lower the limit.
const MAX_ENQUEUED_BYTES: usize = (16 << 20) - (256 << 10);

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

/// Describes how to undo a step that changes no key.
#[derive(Clone)]
enum Undo {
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
    /// The steps that change no key, each with its position among all steps.
    journal: Vec<(usize, Undo)>,
    /// Number of all steps.
    position: usize,
    /// Memory use of the steps in the journal.
    bytes: usize,
    /// The lowest memory use since the last spill.
    settled_bytes: usize,
}

impl Changes {
    /// Returns the new prefix with which `key` begins, if there is one.
    pub(crate) fn new_prefix_of(&self, key: &[u8]) -> Option<&[u8]> {
        let before = self.created.range::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back();
        before.map(|prefix| &**prefix).filter(|prefix| key.starts_with(prefix))
    }

    /// Returns whether one new prefix has `from`, and all further keys below `to`.
    pub(crate) fn is_new(&self, from: &[u8], to: &[u8]) -> bool {
        self.new_prefix_of(from).is_some_and(|prefix| *to <= *prefix_limit(prefix))
    }

    /// Returns the change of `key` that is in memory.
    pub(crate) fn get_in_memory(&self, key: &[u8]) -> Option<Option<&[u8]>> {
        self.writes.get_in_memory(key).or_else(|| self.new_keys.get_in_memory(key))
    }

    /// Returns the value of `key` under the new `prefix`.
    pub(crate) fn new_value(
        &self,
        prefix: &[u8],
        key: &[u8],
        tier: ReadTier,
    ) -> Result<Option<Bytes>, KvError> {
        if let Some(value) = self.new_keys.get(key, tier)? {
            return Ok(value);
        }
        let Some(keys) = self.filled.get(prefix) else { return Ok(None) };
        if tier == ReadTier::Memory {
            return Err(KvError::WouldBlock);
        }
        let found = keys.scan(ScanDirection::Forward, key, &[key, &[0]].concat()).next();
        Ok(found.transpose().map_err(KvError::Failed)?.map(|(_, value)| value))
    }

    /// Returns the changes with `from <= key < to`.
    pub(crate) fn scan(
        &self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
        tier: ReadTier,
    ) -> Result<ChangeScan<'_>, KvError> {
        let writes = self.writes.scan(direction, from, to, tier)?;
        if !self.has_new_keys() {
            return Ok(writes);
        }
        Ok(Box::new(Merge::in_direction(direction, self.scan_new_keys(direction, from, to, tier)?, writes)))
    }

    /// Works like [`Changes::scan`], for the keys under new prefixes.
    pub(crate) fn scan_new_keys(
        &self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
        tier: ReadTier,
    ) -> Result<ChangeScan<'_>, KvError> {
        let overlaps = |prefix: &[u8]| prefix < to && (from <= prefix || from.starts_with(prefix));
        let overlapping = direction.arrange(self.filled.iter()).filter(|(prefix, _)| overlaps(prefix));
        let scans: Vec<_> = overlapping.map(|(_, keys)| keys.scan(direction, from, to)).collect();
        if !scans.is_empty() && tier == ReadTier::Memory {
            return Err(KvError::WouldBlock);
        }
        let filled = scans.into_iter().flatten();
        let filled =
            filled.map(|found| found.map(|(key, value)| (key, Some(value))).map_err(KvError::Failed));
        Ok(Box::new(Merge::in_direction(direction, self.new_keys.scan(direction, from, to, tier)?, filled)))
    }

    pub(crate) fn set(&mut self, key: &[u8], value: Value) -> Result<(), KvError> {
        check_sizes(key, value.as_deref().unwrap_or_default())?;
        let map = if self.new_prefix_of(key).is_some() { &mut self.new_keys } else { &mut self.writes };
        map.set(key.into(), self.position, value);
        self.position += 1;
        Ok(())
    }

    /// Moves the changes of the keys from `from` on to files.
    pub(crate) fn spill<W: SpillWriter>(
        &mut self,
        from: &[u8],
        new_writer: impl Fn() -> W,
    ) -> Result<(), W::Error> {
        self.writes.spill(from, &new_writer)?;
        self.new_keys.spill(from, &new_writer)?;
        self.settled_bytes = self.memory_bytes();
        Ok(())
    }

    pub(crate) fn bytes_since_spill(&self) -> usize {
        self.memory_bytes().saturating_sub(self.settled_bytes)
    }

    fn record(&mut self, undo: Undo) {
        self.journal.push((self.position, undo));
        self.position += 1;
    }

    pub(crate) fn enqueue(&mut self, queue: &[u8], value: Vec<u8>) -> Result<(), KvError> {
        check_sizes(queue, &value)?;
        let bytes = FRAMING_BYTES + queue.len() + value.len();
        if self.enqueued_bytes + bytes > MAX_ENQUEUED_BYTES {
            let message = format!("the records of a transaction may have at most {MAX_ENQUEUED_BYTES} bytes");
            return Err(KvError::TooLarge(message));
        }
        self.enqueued.push((queue.into(), value.into()));
        self.record(Undo::Enqueue);
        self.enqueued_bytes += bytes;
        self.bytes += CHANGE_BYTES + bytes;
        Ok(())
    }

    pub(crate) fn create_prefix(&mut self, prefix: Key) {
        if self.created.insert(prefix.clone()) {
            self.bytes += CHANGE_BYTES + prefix.len();
            self.record(Undo::Create(prefix));
        }
    }

    pub(crate) fn fill_prefix(&mut self, prefix: Key, keys: Arc<dyn SortedKeys>) {
        self.filled.insert(prefix.clone(), keys);
        self.bytes += CHANGE_BYTES + prefix.len();
        self.record(Undo::Fill(prefix));
    }

    pub(crate) fn drop_prefix(&mut self, prefix: Key) {
        if self.dropped.insert(prefix.clone()) {
            self.bytes += CHANGE_BYTES + prefix.len();
            self.record(Undo::Drop(prefix));
        }
    }

    /// Returns the number of steps so far, for [`Changes::undo`].
    pub(crate) fn position(&self) -> usize {
        self.position
    }

    /// Undoes all steps after the first `position` ones.
    pub(crate) fn undo(&mut self, position: usize) {
        self.position = self.position.min(position);
        self.writes.undo(position);
        self.new_keys.undo(position);
        while let Some((_, undo)) = self.journal.pop_if(|(own, _)| *own >= position) {
            self.bytes -= CHANGE_BYTES;
            self.bytes -= match undo {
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
        self.settled_bytes = self.settled_bytes.min(self.memory_bytes());
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.writes.is_empty() && !self.has_new_keys() && self.dropped.is_empty() && self.enqueued.is_empty()
    }

    pub(crate) fn has_new_keys(&self) -> bool {
        !(self.new_keys.is_empty() && self.filled.is_empty())
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes + self.writes.memory_bytes() + self.new_keys.memory_bytes()
    }
}
