//! Numbers the rows whose `ctid` a transaction has read in the binary format, which has no room for their keys.
//!
//! DuckDB reads these numbers, and names them in its UPDATE and DELETE. A number is a hash of the key. So one that an
//! earlier transaction has read names the same row, or none.

use std::collections::BTreeMap;

use core_types::{MemoryPool, MemoryReservation, bloom_filter::hash};
use sql_types::{Datum, SqlResult, out_of_query_memory};

use crate::limits::UNIT_BYTES;

/// Memory of a row without its key, in bytes.
const ROW_BYTES: usize = 80;
/// The bits that a number may have. Clients read its page and its offset as signed integers.
const NUMBER_BITS: u64 = 0x7fff_ffff_7fff;

pub(crate) struct RowNumbers {
    keys: BTreeMap<u64, Box<[u8]>>,
    used_bytes: usize,
    memory: MemoryReservation,
}

impl RowNumbers {
    pub(crate) fn new(share: &MemoryPool) -> RowNumbers {
        RowNumbers { keys: BTreeMap::new(), used_bytes: 0, memory: share.reserve(0) }
    }

    pub(crate) fn number(&mut self, key: &[u8]) -> SqlResult<u64> {
        let mut bits = hash(key);
        loop {
            // The offset 0 stands for the start of a page.
            let number = bits & NUMBER_BITS | 1;
            match self.keys.get(&number) {
                Some(own) if **own == *key => return Ok(number),
                Some(_) => bits = hash(&[&bits.to_be_bytes(), key].concat()),
                None => return self.insert(number, key).map(|()| number),
            }
        }
    }

    fn insert(&mut self, number: u64, key: &[u8]) -> SqlResult<()> {
        let bytes = self.used_bytes + ROW_BYTES + key.len();
        if !self.memory.try_resize(bytes - bytes % UNIT_BYTES) {
            return Err(out_of_query_memory());
        }
        self.used_bytes = bytes;
        self.keys.insert(number, key.into());
        Ok(())
    }

    /// Returns the `ctid` of the row with this number.
    pub(crate) fn find(&self, number: u64) -> Option<Datum> {
        self.keys.get(&number).map(|key| Datum::bytes(&key[..]))
    }

    pub(crate) fn clear(&mut self) {
        if std::mem::take(&mut self.used_bytes) > 0 {
            self.keys.clear();
            self.memory.resize(0);
        }
    }
}
