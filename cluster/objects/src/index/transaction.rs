//! Reads and writes the records of the index within one transaction.

use std::{
    borrow::Cow,
    cell::Cell,
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use api::{ObjectCaller, ObjectError, ReadTier, ReplicaSet};
use bytes::{Buf, Bytes};
use catalog::record;
use core_types::Error;
use kv::{KvError, KvTransaction};
use runtime::{Entropy, sync::Mutex};
use serde::{Serialize, de::DeserializeOwned};

use super::metadata;
use crate::{
    policy::Policy,
    records::{METADATA_KINDS, end_of},
};

/// Number of records that a body may read or write on the calling thread.
const QUICK_RECORDS: usize = 2_500;
/// Distance between the first ids of two transactions: 2^64 divided by the golden ratio. Its multiples are spread evenly.
const ID_DISTANCE: u64 = 0x9e37_79b9_7f4a_7c15;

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

/// Holds what all transactions of a node share.
pub(crate) struct IndexState {
    /// Begins with a random number, so that nodes choose different ids in the same microsecond.
    next_id: AtomicU64,
    /// The earliest snapshot in which this node has seen the [migration](metadata).
    migrated_at: AtomicU64,
    /// The placements that were read last, with their version.
    pub(super) placements: Mutex<(u128, Arc<Vec<ReplicaSet>>)>,
    /// Caches parsed policies with their JSON, by the root id of their bucket.
    pub(super) policies: Mutex<BTreeMap<u128, (Bytes, Arc<Policy>)>>,
}

impl IndexState {
    pub(super) fn new(entropy: &Entropy) -> IndexState {
        IndexState {
            next_id: entropy.id().into(),
            migrated_at: u64::MAX.into(),
            placements: Mutex::default(),
            policies: Mutex::default(),
        }
    }

    /// Returns the low half of the first id of a transaction.
    pub(super) fn reserve_ids(&self) -> u64 {
        self.next_id.fetch_add(ID_DISTANCE, Ordering::Relaxed)
    }
}

/// Holds what all runs of a body in one attempt have in common. So a later run reads the keys that were fetched for an earlier one.
#[derive(Clone)]
pub(super) struct Inputs {
    pub(super) state: Arc<IndexState>,
    pub(super) caller: Arc<ObjectCaller>,
    pub(super) now_us: u64,
    pub(super) expiry: runtime::ExpiryTime,
    /// See [`IndexState::reserve_ids`].
    pub(super) first_id: u64,
    /// `true` if new contents should go to all ranges, and not only to the one with the latest ids.
    pub(super) spreads_contents: bool,
}

/// A transaction. Its commit fails if another one has changed a key that it writes or checks.
pub(crate) struct IndexTransaction {
    pub(super) kv: KvTransaction,
    tier: ReadTier,
    records: Cell<usize>,
    pub(super) state: Arc<IndexState>,
    pub(super) caller: Arc<ObjectCaller>,
    now_us: u64,
    next_id: Cell<u64>,
    /// The first byte of the ids of new contents.
    content_start: u8,
    /// `true` if the snapshot has the [migration](metadata).
    pub(super) is_migrated: bool,
    /// `true` once [`IndexTransaction::now_us`] was called.
    pub(super) uses_time: Cell<bool>,
    /// `true` if the purpose of the transaction is a deletion. A full disk then accepts all its writes.
    pub(super) is_deletion: bool,
    /// Time by which versions, uploads and locks expire.
    pub(crate) expiry: runtime::ExpiryTime,
    /// The descriptions of the changes of buckets, which the audit log gets after the commit.
    pub(super) audited: Vec<String>,
}

/// Keys with their encoded values.
pub(super) type Scan<'a> = Box<dyn Iterator<Item = IndexResult<(Bytes, Bytes)>> + 'a>;

pub(super) fn decode<T: DeserializeOwned>(value: &[u8]) -> IndexResult<T> {
    Ok(record::decode(value, "record of the index of objects").map_err(Error::from)?)
}

impl IndexTransaction {
    /// Creates a transaction. The caller must call [`IndexTransaction::find_metadata`] first.
    pub(super) fn new(kv: KvTransaction, tier: ReadTier, inputs: Inputs) -> IndexTransaction {
        let Inputs { state, caller, now_us, expiry, first_id, spreads_contents } = inputs;
        IndexTransaction {
            kv,
            tier,
            records: Cell::new(0),
            state,
            caller,
            now_us,
            next_id: Cell::new(first_id),
            content_start: if spreads_contents { first_id.to_be_bytes()[0] } else { 0 },
            is_migrated: false,
            uses_time: Cell::new(false),
            is_deletion: false,
            expiry,
            audited: Vec::new(),
        }
    }

    /// Finds out under which keys the snapshot has its [metadata].
    pub(super) fn find_metadata(&mut self) -> IndexResult<()> {
        let snapshot = self.kv.snapshot_timestamp();
        if snapshot < self.state.migrated_at.load(Ordering::Relaxed) {
            if self.kv.get(metadata::PREFIX, self.tier)?.is_none() {
                self.kv.check_key(metadata::PREFIX);
                return Ok(());
            }
            self.state.migrated_at.fetch_min(snapshot, Ordering::Relaxed);
        }
        self.is_migrated = true;
        Ok(())
    }

    /// Returns the key under which the store has the record with this key.
    fn stored_key<'k>(&self, key: impl Into<Cow<'k, [u8]>>) -> Cow<'k, [u8]> {
        let key = key.into();
        let has_moved = self.is_migrated && key.first().is_some_and(|kind| METADATA_KINDS.contains(kind));
        if has_moved { [metadata::PREFIX, &key].concat().into() } else { key }
    }

    /// Returns the time at which the transaction began, in microseconds since 1970. Its changes then need a confirmed time.
    pub(crate) fn now_us(&self) -> u64 {
        self.uses_time.set(true);
        self.now_us
    }

    /// Returns a new id. It begins with the time, so that new records are close to each other.
    pub(super) fn new_id(&self) -> u128 {
        let number = self.next_id.replace(self.next_id.get().wrapping_add(1));
        u128::from(self.now_us) << 64 | u128::from(number)
    }

    /// Returns the id for a new content. In a large cluster, a random byte replaces the first one, which the time does not need.
    pub(super) fn new_content_id(&self) -> u128 {
        u128::from(self.content_start) << 120 | self.new_id()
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
        self.kv.get(&self.stored_key(key), self.tier)?.map(|value| decode(&value)).transpose()
    }

    /// Reads a record that must not change before the commit.
    pub(super) fn get_checked<T: DeserializeOwned>(&mut self, key: &[u8]) -> IndexResult<Option<T>> {
        self.kv.check_key(&self.stored_key(key));
        self.get(key)
    }

    /// Returns the keys that have `prefix` and are not below `from`.
    pub(super) fn scan(&self, prefix: &[u8], from: &[u8]) -> IndexResult<Scan<'_>> {
        let stored = self.stored_key(prefix);
        let added = stored.len() - prefix.len();
        let from = from.max(prefix);
        let from: Cow<'_, [u8]> =
            if added > 0 { [metadata::PREFIX, from].concat().into() } else { from.into() };
        let found = self.kv.scan(&from, &end_of(&stored), self.tier)?;
        Ok(Box::new(found.map(move |found| {
            self.count_record()?;
            let (mut key, value) = found?;
            key.advance(added);
            Ok((key, value))
        })))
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
        let stored = self.stored_key(prefix);
        self.kv.check_range(&stored, &end_of(&stored));
    }

    pub(super) fn put(&mut self, key: impl Into<Vec<u8>>, value: &impl Serialize) -> IndexResult<()> {
        self.count_record()?;
        Ok(self.kv.put(self.stored_key(key.into()).into_owned(), record::encode(value))?)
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
        Ok(self.kv.delete(self.stored_key(key.into()).into_owned())?)
    }

    /// Deletes up to `limit` keys with this prefix. Returns their number.
    pub(super) fn delete_prefix(&mut self, prefix: &[u8], limit: usize) -> IndexResult<usize> {
        let found = self.scan(prefix, prefix)?.take(limit).collect::<IndexResult<Vec<_>>>()?;
        found.iter().try_for_each(|(key, _)| self.delete(&key[..]))?;
        Ok(found.len())
    }
}
