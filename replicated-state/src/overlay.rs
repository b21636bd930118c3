//! Combines the state store with the changes that it may not have written yet.

use std::{collections::BTreeMap, iter::Peekable, mem, ops::Bound, sync::Arc};

use api::{ReadError, ReadTier, StateChanges, StateIterator, StateStore};
use bytes::Bytes;

/// Approximate memory use of a change without its key and value, in bytes.
const CHANGE_BYTES: usize = 160;

/// Values by key. `None` stands for a deleted key.
type Changes = BTreeMap<Bytes, Option<Bytes>>;

/// The records of the replicated state, as they are after the last applied entry.
pub struct Overlay {
    store: Arc<dyn StateStore>,
    /// Changes since the last finished batch.
    running: Changes,
    /// Changes of the last finished batch, which the store may not have written yet.
    settling: Changes,
    /// Memory use of `running` and `settling`.
    bytes: (usize, usize),
}

impl Overlay {
    /// Creates an overlay without changes.
    pub fn new(store: Arc<dyn StateStore>) -> Overlay {
        Overlay { store, running: Changes::new(), settling: Changes::new(), bytes: (0, 0) }
    }

    /// Returns the store below the changes.
    pub fn store(&self) -> &Arc<dyn StateStore> {
        &self.store
    }

    /// Returns the records as they are now. Later changes do not affect them.
    pub fn snapshot(&self) -> Overlay {
        let (running, settling) = (self.running.clone(), self.settling.clone());
        Overlay { store: self.store.snapshot(), running, settling, bytes: self.bytes }
    }

    /// Returns the approximate memory use of the changes, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.bytes.0 + self.bytes.1
    }

    /// Sets a record, or deletes it if `value` is `None`.
    pub fn set(&mut self, key: impl Into<Bytes>, value: Option<Vec<u8>>) {
        let key = key.into();
        self.bytes.0 += CHANGE_BYTES + key.len() + value.as_ref().map_or(0, Vec::len);
        self.running.insert(key, value.map(Bytes::from));
    }

    /// Passes all changes since the last call to the cluster. The store has written those of the last call by now.
    pub fn finish_batch(&mut self, changes: &mut StateChanges) {
        for (key, value) in &self.running {
            match value {
                Some(value) => changes.put(key, value),
                None => changes.delete(key),
            }
        }
        self.settling = mem::take(&mut self.running);
        self.bytes = (0, self.bytes.0);
    }

    /// Returns the value of `key`.
    pub fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, ReadError> {
        match self.running.get(key).or_else(|| self.settling.get(key)) {
            Some(value) => Ok(value.clone()),
            None => self.store.get(key, tier),
        }
    }

    /// Returns the records with `from <= key < to`, in ascending order. Later changes do not affect them. After an
    /// error, the caller must not read on.
    pub fn scan(&self, from: &[u8], to: &[u8], tier: ReadTier) -> Result<StateIterator, ReadError> {
        if from >= to {
            return Ok(Box::new(std::iter::empty()));
        }
        let stored = self.store.scan(from, Some(to), tier)?;
        let within = |changes: &Changes| -> Vec<Result<(Bytes, Option<Bytes>), ReadError>> {
            let bounds = (Bound::Included(from), Bound::Excluded(to));
            changes.range::<[u8], _>(bounds).map(|(key, value)| Ok((key.clone(), value.clone()))).collect()
        };
        let (running, settling) = (within(&self.running), within(&self.settling));
        if running.is_empty() && settling.is_empty() {
            return Ok(stored);
        }
        let stored = stored.map(|record| record.map(|(key, value)| (key, Some(value))));
        let merged = Merge::new(Merge::new(running.into_iter(), settling.into_iter()), stored);
        Ok(Box::new(
            merged
                .filter_map(|record| record.map(|(key, value)| value.map(|value| (key, value))).transpose()),
        ))
    }
}

/// Merges two ascending iterators. If both have an item with the same key, only that of the first one is returned.
pub struct Merge<A: Iterator, B: Iterator> {
    first: Peekable<A>,
    second: Peekable<B>,
}

impl<A: Iterator, B: Iterator> Merge<A, B> {
    /// Creates an iterator that merges two sorted iterators.
    pub fn new(first: A, second: B) -> Merge<A, B> {
        Merge { first: first.peekable(), second: second.peekable() }
    }
}

impl<K, V, E, A, B> Iterator for Merge<A, B>
where
    K: Ord,
    A: Iterator<Item = Result<(K, V), E>>,
    B: Iterator<Item = Result<(K, V), E>>,
{
    type Item = Result<(K, V), E>;

    fn next(&mut self) -> Option<Self::Item> {
        match (self.first.peek(), self.second.peek()) {
            (Some(Ok((first, _))), Some(Ok((second, _)))) if first > second => self.second.next(),
            (Some(Ok((first, _))), Some(Ok((second, _)))) => {
                if first == second {
                    self.second.next();
                }
                self.first.next()
            }
            (None, _) | (Some(Ok(_)), Some(Err(_))) => self.second.next(),
            (Some(_), _) => self.first.next(),
        }
    }
}
