//! Numbers the different keys of a join, of groups or of `DISTINCT`, in a hash table.

use std::hash::BuildHasher;

use foldhash::fast::FixedState;
use hashbrown::HashTable;
use sql_types::SqlResult;

use crate::limits::{QueryMemory, Reservation};

/// Memory of a key besides its bytes.
const KEY_BYTES: usize = 32;

/// A set of keys, each with a number that counts from 0. A key is the [`write_key`](sql_types::write_key) form of its values.
pub(super) struct KeySet {
    hasher: FixedState,
    numbers: HashTable<usize>,
    /// All keys one after the other, and the offset at which each one begins or the last one ends.
    bytes: Vec<u8>,
    offsets: Vec<usize>,
    memory: Reservation,
}

impl KeySet {
    /// Creates an empty set. A random `seed` keeps clients from choosing keys with equal hashes. No result depends on it.
    pub(super) fn new(seed: u64, pool: &QueryMemory) -> KeySet {
        let (hasher, memory) = (FixedState::with_seed(seed), pool.reservation());
        KeySet { hasher, numbers: HashTable::new(), bytes: Vec::new(), offsets: vec![0], memory }
    }

    pub(super) fn len(&self) -> usize {
        self.offsets.len() - 1
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.memory.used_bytes()
    }

    pub(super) fn hash(&self, key: &[u8]) -> u64 {
        self.hasher.hash_one(key)
    }

    pub(super) fn key(&self, number: usize) -> &[u8] {
        &self.bytes[self.offsets[number]..self.offsets[number + 1]]
    }

    pub(super) fn find(&self, key: &[u8]) -> Option<usize> {
        self.numbers.find(self.hash(key), |number| self.key(*number) == key).copied()
    }

    /// Returns the number of a key, and `true` if the key is new.
    pub(super) fn insert(&mut self, key: &[u8]) -> SqlResult<(usize, bool)> {
        if let Some(number) = self.find(key) {
            return Ok((number, false));
        }
        self.memory.add(KEY_BYTES + key.len())?;
        let (number, KeySet { hasher, numbers, bytes, offsets, .. }) = (self.len(), self);
        bytes.extend_from_slice(key);
        offsets.push(bytes.len());
        let hash_of = |number: &usize| hasher.hash_one(&bytes[offsets[*number]..offsets[number + 1]]);
        numbers.insert_unique(hash_of(&number), number, hash_of);
        Ok((number, true))
    }
}
