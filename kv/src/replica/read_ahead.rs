//! Keeps the current versions that this node has read for a commit, so that applying its entry need not read them again.
//!
//! For example, an `UPDATE` reads a row, its commit tests whether that row is in memory, and its entry copies the row to the
//! replaced versions. Only the first of these reads reaches the store.
//!
//! A kept record always equals the stored one, because each update removes the records that it changes. So the result of an entry
//! is the same on the replicas that have kept nothing.

use std::collections::HashMap;

use bytes::Bytes;
use foldhash::fast::FixedState;

/// Size at which all records are forgotten, in bytes. Those of a transaction that has not committed would otherwise stay.
const MAX_BYTES: usize = 512 << 10;
/// Size from which a record is not kept, in bytes. Copying it would cost more than reading it again.
const MAX_RECORD_BYTES: usize = 4 << 10;
/// Approximate memory use of a kept record without its key and value, in bytes.
const ENTRY_BYTES: usize = 128;

/// Records by their keys. `None` stands for one that does not exist.
#[derive(Default)]
pub(crate) struct ReadAhead {
    /// The seed is fixed, because the size limit bounds the cost of keys with equal hashes.
    records: HashMap<Box<[u8]>, Option<Bytes>, FixedState>,
    bytes: usize,
}

fn size(key: &[u8], record: Option<&[u8]>) -> usize {
    ENTRY_BYTES + key.len() + record.map_or(0, <[u8]>::len)
}

impl ReadAhead {
    pub(crate) fn get(&self, key: &[u8]) -> Option<Option<Bytes>> {
        self.records.get(key).cloned()
    }

    /// Keeps a copy of a record, because a slice would keep a whole block of the store in memory.
    pub(crate) fn keep(&mut self, key: &[u8], record: Option<&[u8]>) {
        let bytes = size(key, record);
        if bytes > MAX_RECORD_BYTES {
            return;
        }

        if self.bytes + bytes > MAX_BYTES {
            *self = ReadAhead::default();
        }
        if self.records.insert(key.into(), record.map(Bytes::copy_from_slice)).is_none() {
            self.bytes += bytes;
        }
        debug_assert!(self.bytes <= MAX_BYTES);
    }

    /// Called for each record that an update changes.
    pub(crate) fn forget(&mut self, key: &[u8]) {
        if self.bytes > 0
            && let Some(record) = self.records.remove(key)
        {
            self.bytes -= size(key, record.as_deref());
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use api::{ReadTier, StateChanges};

    use super::*;
    use crate::{
        formats::records::{RangeId, current_key},
        replica::{Replica, Update},
    };

    #[test]
    fn a_kept_record_never_outlasts_a_change() {
        let replica = Replica::new(RangeId::FIRST);
        let key = current_key(b"a");
        let kept = || replica.read().read_ahead.lock().get(&key);
        assert_eq!(replica.get_ahead(&key, ReadTier::Memory).unwrap(), None);
        assert_eq!(kept(), Some(None));

        let mut update = Update::default();
        update.put(key.clone(), "new".into());
        replica.publish(update);
        assert_eq!(kept(), None);

        // This replica's store stays empty, so after two batches only the kept record has the value.
        assert_eq!(replica.get_ahead(&key, ReadTier::Memory).unwrap(), Some("new".into()));
        (0..2).for_each(|_| replica.finish_batch(None, &mut StateChanges::new()));
        assert_eq!(replica.get(&key, ReadTier::Memory).unwrap(), None);
        assert_eq!(replica.get_ahead(&key, ReadTier::Memory).unwrap(), Some("new".into()));
    }

    #[test]
    fn the_kept_records_stay_within_their_limit() {
        let mut read_ahead = ReadAhead::default();
        read_ahead.keep(b"large", Some(&[0; MAX_RECORD_BYTES]));
        assert_eq!(read_ahead.get(b"large"), None);

        for number in 0..10_000_u32 {
            read_ahead.keep(&number.to_be_bytes(), Some(&[0; 1_000]));
            assert!(
                read_ahead.memory_bytes() <= MAX_BYTES && read_ahead.get(&number.to_be_bytes()).is_some()
            );
        }
        (0..10_000_u32).for_each(|number| read_ahead.forget(&number.to_be_bytes()));
        assert_eq!(read_ahead.memory_bytes(), 0);
    }
}
