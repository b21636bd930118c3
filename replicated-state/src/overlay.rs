//! Combines the state store with the changes that it may not have written yet.

use std::{collections::BTreeMap, iter::Peekable, mem, ops::Bound, sync::Arc};

use api::{ReadError, ReadTier, StateChanges, StateIterator, StateStore};
use bytes::Bytes;
use core_types::ScanDirection;

/// Maximum size of the records that [`Overlay::load`] keeps, in bytes.
const MAX_LOADED_BYTES: usize = 1 << 20;

/// Memory that a loaded record counts without its key and value, in bytes. The value may keep a block of the store.
const LOADED_RECORD_BYTES: usize = 4 << 10;

/// Values by key. `None` stands for a deleted key.
type Changes = BTreeMap<Bytes, Option<Bytes>>;

/// The records of the replicated state, as they are after the last applied entry.
pub struct Overlay {
    store: Arc<dyn StateStore>,
    /// Changes since the last finished batch.
    running: Changes,
    /// Changes of the last finished batch, which the store may not have written yet.
    settling: Changes,
    /// Current values of the records that were loaded for coming entries. A change of a record removes it.
    loaded: Changes,
    loaded_bytes: usize,
}

impl Overlay {
    /// Creates an overlay without changes.
    pub fn new(store: Arc<dyn StateStore>) -> Overlay {
        let (running, settling, loaded) = Default::default();
        Overlay { store, running, settling, loaded, loaded_bytes: 0 }
    }

    /// Returns the store below the changes.
    pub fn store(&self) -> &Arc<dyn StateStore> {
        &self.store
    }

    /// Returns the records as they are now. Later changes do not affect them.
    pub fn snapshot(&self) -> Overlay {
        let (running, settling) = (self.running.clone(), self.settling.clone());
        Overlay { running, settling, ..Overlay::new(self.store.snapshot()) }
    }

    /// Sets a record, or deletes it if `value` is `None`.
    pub fn set(&mut self, key: impl Into<Bytes>, value: Option<Vec<u8>>) {
        let key = key.into();
        if let Some(loaded) = self.loaded.remove(&key) {
            self.loaded_bytes -= loaded_size(&key, &loaded);
        }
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
    }

    /// Reads a record from the memory of the store, and keeps it for an entry that is about to be proposed. The entry
    /// then need not read the store again.
    ///
    /// # Errors
    /// [`ReadError::WouldBlock`] if the record is only on the disk.
    pub fn load(&mut self, key: Vec<u8>) -> Result<(), ReadError> {
        if self.loaded.contains_key(&key[..]) {
            return Ok(());
        }
        let value = self.get(&key, ReadTier::Memory)?;
        let size = loaded_size(&key, &value);
        // Records remain if their entries were rejected, or have only read them.
        if self.loaded_bytes + size > MAX_LOADED_BYTES {
            (self.loaded, self.loaded_bytes) = Default::default();
        }
        self.loaded_bytes += size;
        self.loaded.insert(key.into(), value);
        Ok(())
    }

    /// Returns the value of `key`.
    pub fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, ReadError> {
        match [&self.loaded, &self.running, &self.settling].into_iter().find_map(|known| known.get(key)) {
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

fn loaded_size(key: &[u8], value: &Option<Bytes>) -> usize {
    LOADED_RECORD_BYTES + key.len() + value.as_ref().map_or(0, Bytes::len)
}

/// Merges two sorted iterators. If both have an item with the same key, only that of the first one is returned.
pub struct Merge<A: Iterator, B: Iterator> {
    first: Peekable<A>,
    second: Peekable<B>,
    direction: ScanDirection,
}

impl<A: Iterator, B: Iterator> Merge<A, B> {
    /// Creates an iterator that merges two ascending iterators.
    pub fn new(first: A, second: B) -> Merge<A, B> {
        Merge::in_direction(ScanDirection::Forward, first, second)
    }

    /// Creates an iterator that merges two iterators that are both sorted in `direction`.
    pub fn in_direction(direction: ScanDirection, first: A, second: B) -> Merge<A, B> {
        Merge { first: first.peekable(), second: second.peekable(), direction }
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
            (Some(Ok((first, _))), Some(Ok((second, _))))
                if self.direction.compare(first, second).is_gt() =>
            {
                self.second.next()
            }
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
