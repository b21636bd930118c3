//! Keeps the keys that only one session sees. They are in its memory, and need neither locks, checks nor log entries.

use std::{collections::BTreeMap, ops::Bound, sync::Arc};

use bytes::Bytes;
use core_types::ScanDirection;
use replicated_state::Merge;
use runtime::sync::Mutex;

use crate::{error::KvError, formats::records::prefix_limit};

/// The first byte of all private keys. They follow commits, rollbacks and savepoints, and end with their session.
pub const PRIVATE_KEYS: u8 = 0xfe;

/// Approximate memory use of a key without its bytes and its value.
const ENTRY_BYTES: usize = 160;

pub(crate) fn is_private(key: &[u8]) -> bool {
    key.first() == Some(&PRIVATE_KEYS)
}

fn entry_bytes(key: &[u8], value: Option<&Bytes>) -> usize {
    ENTRY_BYTES + key.len() + value.map_or(0, Bytes::len)
}

/// The committed private keys of a session.
#[derive(Default)]
pub(crate) struct PrivateKeys {
    /// Shared with running scans.
    values: Arc<BTreeMap<Bytes, Bytes>>,
    pub(crate) bytes: usize,
}

impl PrivateKeys {
    fn set(&mut self, key: &Bytes, value: Option<Bytes>) {
        let values = Arc::make_mut(&mut self.values);
        self.bytes += value.as_ref().map_or(0, |value| entry_bytes(key, Some(value)));
        let previous = match value {
            Some(value) => values.insert(key.clone(), value),
            None => values.remove(key),
        };
        self.bytes -= previous.map_or(0, |value| entry_bytes(key, Some(&value)));
    }

    fn remove_prefix(&mut self, prefix: &[u8]) {
        let end = prefix_limit(prefix);
        let range = self.values.range::<[u8], _>((Bound::Included(prefix), Bound::Excluded(&end[..])));
        for key in Vec::from_iter(range.map(|(key, _)| key.clone())) {
            self.set(&key, None);
        }
    }
}

/// The position of a change in the journal, and the new value or `None` for a deletion.
type Change = (usize, Option<Bytes>);

enum Step {
    /// Sets a key. The variant keeps the key's previous change, if any, so that a rollback can restore it.
    Set(Bytes, Option<Change>),
    DropPrefix(Vec<u8>),
}

/// The changes of private keys that one transaction has made.
pub(crate) struct PrivateChanges {
    committed: Option<Arc<Mutex<PrivateKeys>>>,
    /// Shared with readers.
    values: Arc<BTreeMap<Bytes, Change>>,
    journal: Vec<Step>,
    bytes: usize,
}

impl PrivateChanges {
    /// Without `committed`, the transaction is the only one of its session.
    pub(crate) fn new(committed: Option<Arc<Mutex<PrivateKeys>>>) -> PrivateChanges {
        PrivateChanges { committed, values: Arc::default(), journal: Vec::new(), bytes: 0 }
    }

    /// Returns the same keys for another thread, which only reads them.
    pub(crate) fn reader(&self) -> PrivateChanges {
        PrivateChanges { values: self.values.clone(), ..PrivateChanges::new(self.committed.clone()) }
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<Bytes> {
        match self.values.get(key) {
            Some((_, value)) => value.clone(),
            None => self.committed.as_ref()?.lock().values.get(key).cloned(),
        }
    }

    /// Returns the position of the last change of `key`.
    pub(crate) fn position_of(&self, key: &[u8]) -> Option<usize> {
        self.values.get(key).map(|(position, _)| *position)
    }

    /// Returns the keys with `from <= key < to`, and deletions as `None`.
    pub(crate) fn scan<'a>(
        &'a self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
    ) -> impl Iterator<Item = Result<(Bytes, Option<Bytes>), KvError>> + use<'a> {
        let mut rest = (
            Bound::Included(Bytes::copy_from_slice(from)),
            Bound::Excluded(Bytes::copy_from_slice(to.max(from))),
        );
        let changed = direction
            .arrange(self.values.range(rest.clone()))
            .map(|(key, (_, value))| Ok((key.clone(), value.clone())));
        let values =
            self.committed.as_ref().map(|committed| committed.lock().values.clone()).unwrap_or_default();
        let committed = std::iter::from_fn(move || {
            let (key, value) = direction.next_of(&mut values.range(rest.clone()))?;
            *if direction == ScanDirection::Forward { &mut rest.0 } else { &mut rest.1 } =
                Bound::Excluded(key.clone());
            Some(Ok((key.clone(), Some(value.clone()))))
        });
        Merge::in_direction(direction, changed, committed)
    }

    pub(crate) fn set(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        // Boxed slices have no spare capacity.
        let key = Bytes::from(key.into_boxed_slice());
        let value = value.map(|value| Bytes::from(value.into_boxed_slice()));
        self.bytes += entry_bytes(&key, value.as_ref());
        let earlier = Arc::make_mut(&mut self.values).insert(key.clone(), (self.journal.len(), value));
        self.journal.push(Step::Set(key, earlier));
    }

    pub(crate) fn drop_prefix(&mut self, prefix: Vec<u8>) {
        self.journal.push(Step::DropPrefix(prefix));
    }

    /// Returns the number of steps so far, for [`PrivateChanges::undo`].
    pub(crate) fn position(&self) -> usize {
        self.journal.len()
    }

    pub(crate) fn undo(&mut self, position: usize) {
        for step in self.journal.drain(position.min(self.journal.len())..).rev() {
            let Step::Set(key, earlier) = step else { continue };
            let undone = match earlier {
                Some(value) => Arc::make_mut(&mut self.values).insert(key.clone(), value),
                None => Arc::make_mut(&mut self.values).remove(&key),
            };
            self.bytes -= entry_bytes(&key, undone.and_then(|(_, value)| value).as_ref());
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn commit(self) {
        let Some(committed) = self.committed.filter(|_| !self.journal.is_empty()) else { return };
        let mut committed = committed.lock();
        Arc::unwrap_or_clone(self.values)
            .into_iter()
            .for_each(|(key, (_, value))| committed.set(&key, value));
        for step in self.journal {
            if let Step::DropPrefix(prefix) = step {
                committed.remove_prefix(&prefix);
            }
        }
    }
}
