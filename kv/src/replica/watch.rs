//! Collects the records that entries change while a split copies them.

use std::{collections::BTreeSet, mem};

use bytes::Bytes;

use crate::{
    formats::records::{CURRENT, PREFIXES},
    ranges::Range,
};

/// Memory for the keys of changed records, in bytes. Beyond it, the split fails.
const MAX_BYTES: usize = 32 << 20;
/// Approximate memory use of a key without its content, in bytes.
const KEY_BYTES: usize = 64;

/// The changed records that the new range needs: the current versions of its keys, and the states of all prefixes.
pub(crate) struct Watch {
    moving: Range,
    keys: BTreeSet<Bytes>,
    pub(crate) memory_bytes: usize,
}

impl Watch {
    pub(crate) fn new(moving: Range) -> Watch {
        Watch { moving, keys: BTreeSet::new(), memory_bytes: 0 }
    }

    /// Remembers the key of a changed record, if the new range needs it. Returns `false` once the keys exceed [`MAX_BYTES`].
    pub(crate) fn add(&mut self, record_key: &Bytes) -> bool {
        let is_needed = match &record_key[..] {
            [CURRENT, key @ ..] => self.moving.contains(key),
            other => other.starts_with(&[PREFIXES]),
        };
        if is_needed && self.keys.insert(record_key.clone()) {
            self.memory_bytes += KEY_BYTES + record_key.len();
        }
        self.memory_bytes <= MAX_BYTES
    }

    /// Returns the keys of the records that have changed since the last call.
    pub(crate) fn take(&mut self) -> BTreeSet<Bytes> {
        self.memory_bytes = 0;
        mem::take(&mut self.keys)
    }
}
