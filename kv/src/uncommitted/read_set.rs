//! Collects reads apart from their transaction, which then validates them once or checks them until its commit.

use crate::{
    formats::records::{MAX_KEY_BYTES, shortened},
    uncommitted::{
        checks::{Checks, Demand},
        private_keys::is_private,
    },
};

/// The keys and ranges for [`validate_reads`](crate::KvTransaction::validate_reads) or [`check_all`](crate::KvTransaction::check_all).
/// Very many are merged into larger ranges.
#[derive(Default)]
pub struct ReadSet(pub(crate) Checks);

impl ReadSet {
    /// Adds one key.
    pub fn add_key(&mut self, key: &[u8]) {
        self.add(Demand::Unchanged, key);
    }

    /// Adds a key of which only a deletion is a conflict.
    pub fn add_not_deleted(&mut self, key: &[u8]) {
        self.add(Demand::NotDeleted, key);
    }

    fn add(&mut self, demand: Demand, key: &[u8]) {
        if key.len() <= MAX_KEY_BYTES && !is_private(key) {
            self.0.add_key(demand, key);
        }
    }

    /// Adds the keys with `from <= key < to`.
    pub fn add_range(&mut self, from: &[u8], to: &[u8]) {
        if !is_private(from) {
            self.0.add_range(shortened(from), shortened(to));
        }
    }

    /// Merges neighbours into ranges, until the set needs at most half of its memory.
    pub fn merge(&mut self) {
        self.0.merge();
    }

    /// Returns whether the set has no key that another transaction can change.
    pub fn is_empty(&self) -> bool {
        self.0.position() == 0
    }

    /// Returns the approximate memory use, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.0.memory_bytes()
    }
}
