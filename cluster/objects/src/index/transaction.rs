//! Reads and writes the records of the index within one transaction.

use std::{
    cell::Cell,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use api::{ObjectError, ReadTier, ReplicaSet};
use bytes::Bytes;
use catalog::record;
use core_types::Error;
use kv::{KvError, KvTransaction};
use runtime::{Entropy, sync::Mutex};
use serde::{Serialize, de::DeserializeOwned};

use super::access::Caller;
use crate::records::end_of;

/// Number of records that a body may read or write on the calling thread.
const QUICK_RECORDS: usize = 2_500;

#[derive(Debug)]
pub(crate) enum IndexError {
    Kv(KvError),
    Object(ObjectError),
}

pub(crate) type IndexResult<T> = Result<T, IndexError>;

impl From<KvError> for IndexError {
    fn from(error: KvError) -> IndexError {
        IndexError::Kv(error)
    }
}

impl From<ObjectError> for IndexError {
    fn from(error: ObjectError) -> IndexError {
        IndexError::Object(error)
    }
}

impl From<Error> for IndexError {
    fn from(error: Error) -> IndexError {
        IndexError::Object(error.into())
    }
}

/// Holds the id counter and the cached placements that all transactions of a node use.
pub(crate) struct IndexState {
    /// Counts from a random number, so that nodes choose different ids in the same microsecond.
    next_id: AtomicU64,
    /// The placements that were read last, with their version.
    pub(super) placements: Mutex<(u128, Arc<Vec<ReplicaSet>>)>,
}

impl IndexState {
    pub(super) fn new(entropy: &Entropy) -> IndexState {
        IndexState { next_id: AtomicU64::new(entropy.id()), placements: Mutex::default() }
    }
}

/// A transaction. Its commit fails if another one has changed a key that it writes or checks.
pub(crate) struct IndexTransaction {
    pub(super) kv: KvTransaction,
    tier: ReadTier,
    records: Cell<usize>,
    pub(super) state: Arc<IndexState>,
    pub(super) caller: Arc<Caller>,
    now_us: u64,
    /// `true` once [`IndexTransaction::now_us`] was called.
    pub(super) uses_time: Cell<bool>,
    /// Time by which versions, uploads and locks expire: see [`runtime::Clock::expiry_micros`].
    pub(crate) expiry_us: u64,
}

/// Keys with their encoded values.
pub(super) type Scan<'a> = Box<dyn Iterator<Item = IndexResult<(Bytes, Bytes)>> + 'a>;

pub(super) fn decode<T: DeserializeOwned>(value: &[u8]) -> IndexResult<T> {
    Ok(record::decode(value, "record of the index of objects").map_err(Error::from)?)
}

impl IndexTransaction {
    pub(super) fn new(
        kv: KvTransaction,
        tier: ReadTier,
        (now_us, expiry_us): (u64, u64),
        state: Arc<IndexState>,
        caller: Arc<Caller>,
    ) -> IndexTransaction {
        IndexTransaction {
            kv,
            tier,
            records: Cell::new(0),
            state,
            caller,
            now_us,
            uses_time: Cell::new(false),
            expiry_us,
        }
    }

    /// Returns the time at which the transaction began, in microseconds since 1970. Its changes then need a confirmed time.
    pub(crate) fn now_us(&self) -> u64 {
        self.uses_time.set(true);
        self.now_us
    }

    /// Returns a new id. It begins with the time, so that new records are close to each other.
    pub(super) fn new_id(&self) -> u128 {
        u128::from(self.now_us) << 64 | u128::from(self.state.next_id.fetch_add(1, Ordering::Relaxed))
    }

    /// Returns the number of records that were read or written so far.
    pub(super) fn work(&self) -> usize {
        self.records.get()
    }

    fn count_record(&self) -> IndexResult<()> {
        self.records.set(self.work() + 1);
        if self.work() > QUICK_RECORDS && self.tier == ReadTier::Memory {
            return Err(KvError::WouldBlock.into());
        }
        Ok(())
    }

    pub(super) fn get<T: DeserializeOwned>(&self, key: &[u8]) -> IndexResult<Option<T>> {
        self.count_record()?;
        self.kv.get(key, self.tier)?.map(|value| decode(&value)).transpose()
    }

    /// Reads a record that must not change before the commit.
    pub(super) fn get_checked<T: DeserializeOwned>(&mut self, key: &[u8]) -> IndexResult<Option<T>> {
        self.kv.check_key(key);
        self.get(key)
    }

    /// Returns the keys that have `prefix` and are not below `from`.
    pub(super) fn scan(&self, prefix: &[u8], from: &[u8]) -> IndexResult<Scan<'_>> {
        let found = self.kv.scan(from.max(prefix), &end_of(prefix), self.tier)?;
        Ok(Box::new(found.map(|found| self.count_record().and(Ok(found?)))))
    }

    /// Returns whether [`IndexTransaction::scan`] finds any key.
    pub(super) fn has_any(&self, prefix: &[u8], from: &[u8]) -> IndexResult<bool> {
        Ok(self.scan(prefix, from)?.next().transpose()?.is_some())
    }

    /// Returns the first `limit` records of [`IndexTransaction::scan`].
    pub(super) fn records<T: DeserializeOwned>(
        &self,
        prefix: &[u8],
        from: &[u8],
        limit: usize,
    ) -> IndexResult<Vec<(Bytes, T)>> {
        let found = self.scan(prefix, from)?.take(limit);
        found.map(|found| found.and_then(|(key, value)| Ok((key, decode(&value)?)))).collect()
    }

    /// Demands that no key with this prefix changes before the commit.
    pub(super) fn check_prefix(&mut self, prefix: &[u8]) {
        self.kv.check_range(prefix, &end_of(prefix));
    }

    pub(super) fn put(&mut self, key: impl Into<Vec<u8>>, value: &impl Serialize) -> IndexResult<()> {
        self.count_record()?;
        Ok(self.kv.put(key.into(), record::encode(value))?)
    }

    /// Returns the record with this key. Stores `value` if there is none.
    pub(crate) fn get_or_put<T: Serialize + DeserializeOwned>(
        &mut self,
        key: &[u8],
        value: T,
    ) -> IndexResult<T> {
        self.get(key)?.map_or_else(|| self.put(key, &value).map(|()| value), Ok)
    }

    pub(super) fn delete(&mut self, key: impl Into<Vec<u8>>) -> IndexResult<()> {
        self.count_record()?;
        Ok(self.kv.delete(key.into())?)
    }

    /// Deletes up to `limit` keys with this prefix. Returns their number.
    pub(super) fn delete_prefix(&mut self, prefix: &[u8], limit: usize) -> IndexResult<usize> {
        let found = self.scan(prefix, prefix)?.take(limit).collect::<IndexResult<Vec<_>>>()?;
        found.iter().try_for_each(|(key, _)| self.delete(&key[..]))?;
        Ok(found.len())
    }
}
