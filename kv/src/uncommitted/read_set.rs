//! Keeps reads that a transaction validates once, and that its commit does not check.

use crate::{
    formats::records::{MAX_KEY_BYTES, shortened},
    uncommitted::{
        checks::{Checks, Demand},
        private_keys::is_private,
    },
};

/// The keys and ranges for [`KvTransaction::validate_reads`](crate::KvTransaction::validate_reads). Very many are merged into larger ranges.
#[derive(Default)]
pub struct ReadSet(pub(crate) Checks);

impl ReadSet {
    /// Adds one key.
    pub fn add_key(&mut self, key: &[u8]) {
        if key.len() <= MAX_KEY_BYTES && !is_private(key) {
            self.0.add_key(Demand::Unchanged, key);
        }
    }

    /// Adds the keys with `from <= key < to`.
    pub fn add_range(&mut self, from: &[u8], to: &[u8]) {
        if !is_private(from) {
            self.0.add_range(shortened(from), shortened(to));
        }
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
