//! Splits a table or an index into partitions, and keeps a statement or a read within one of them.

use sql_types::count_bytes;

use super::Executor;
use crate::{
    interruption::RunResult,
    key_operations::{Partition, Splitting},
    keys::{STORAGE_PREFIX_BYTES, prefix_range, storage_prefix},
    schema::StorageId,
};

/// The size that a row counts with at least, in bytes. It bounds the rows of a partition.
const MIN_ROW_BYTES: usize = 64;

impl Partition {
    /// Returns whether the partition has a key, which lacks the prefix of its storage.
    pub(super) fn contains(&self, key: &[u8]) -> bool {
        *self.from <= *key && self.to.as_deref().is_none_or(|to| key < to)
    }
}

impl Executor<'_> {
    /// Returns consecutive partitions of a storage. It reads their keys, and the commit does not check those.
    pub(crate) fn split(&self, storage: StorageId, splitting: &Splitting) -> RunResult<Vec<Partition>> {
        let (prefix, end) = prefix_range(storage_prefix(storage));
        let (mut partitions, mut from, mut bytes) = (Vec::new(), splitting.from.clone(), 0);
        for found in self.transaction().scan(&[&prefix[..], &splitting.from].concat(), &end, self.tier)? {
            let (key, value) = self.count_row().and(found.map_err(Into::into))?;
            if bytes >= splitting.bytes.max(1) {
                let to = key[STORAGE_PREFIX_BYTES..].to_vec();
                partitions.push(Partition { from: std::mem::replace(&mut from, to.clone()), to: Some(to) });
                if partitions.len() == splitting.count {
                    return Ok(partitions);
                }
                bytes = 0;
            }
            bytes += count_bytes(value.len()).map(|()| MIN_ROW_BYTES.max(key.len() + value.len()))?;
        }
        partitions.push(Partition { from, to: None });
        Ok(partitions)
    }

    /// Returns the part of a range of keys that is in the session's partition, if that is one of this storage.
    pub(super) fn clip(&self, storage: StorageId, (from, to): (Vec<u8>, Vec<u8>)) -> (Vec<u8>, Vec<u8>) {
        let Some(partition) = &self.state.partition else { return (from, to) };
        let key = |id: &[u8]| [&storage_prefix(storage)[..], id].concat();
        (from.max(key(&partition.from)), partition.to.as_deref().map(key).into_iter().fold(to, Vec::min))
    }
}
