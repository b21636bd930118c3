//! Encodes the replicated state as keys and values of the state store.
//!
//! | key | value |
//! |---|---|
//! | `A`, lease id, key | empty; the key is attached to the lease |
//! | `C`, key | `KeyValue`: the current version of the key |
//! | `K`, key | empty; the key exists, so keys can be counted without reading their values |
//! | `L`, lease id | `LeaseGrantRequest` |
//! | `M` | [`Counters`] |
//! | `R`, revision, number of the change in the revision | [`Change`]: the history |
//! | `V`, escaped key, `i64::MAX` - revision | [`EarlierVersion`], the latest one first |
//!
//! Integers in keys are big-endian. Values are messages of Protocol Buffers.
//!
//! A put writes `C` and `R`, and `V` for the version that it replaces. Records of the history never change, so they can
//! be removed later without reading them again.

use api::{KeyInterval, ReadError, StateChanges};
use bytes::Bytes;
use core_types::{Error, key_encoding::put_escaped};
use prost::Message;

use super::restoration::Restoration;
use crate::messages::{AlarmMember, KeyValue};

const ATTACHED: u8 = b'A';
pub(super) const CURRENT: u8 = b'C';
pub(super) const NAME: u8 = b'K';
const LEASE: u8 = b'L';
pub(super) const COUNTERS: [u8; 1] = [b'M'];
const CHANGE: u8 = b'R';
const EARLIER: u8 = b'V';

/// Maximum length of a client's key, in bytes. Its record in the history is up to twice as long.
pub(super) const MAX_KEY_BYTES: usize = (StateChanges::MAX_KEY_BYTES - 16) / 2;

/// First key of a range, and the first key after it.
pub(super) type Bounds = (Vec<u8>, Vec<u8>);

/// Values that exist once.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Counters {
    /// Revision of the last change.
    #[prost(int64, tag = "1")]
    pub(super) revision: i64,
    /// Revision of the last compaction; -1 if there was none. The state cannot be read at earlier revisions.
    #[prost(int64, tag = "2")]
    pub(super) compacted: i64,
    /// All history before this revision is removed from the state store.
    #[prost(int64, tag = "3")]
    pub(super) removed: i64,
    #[prost(uint64, tag = "4")]
    pub(super) keys: u64,
    /// Size of the current versions of all keys, in bytes.
    #[prost(uint64, tag = "5")]
    pub(super) bytes: u64,
    /// Alarms that are active, in the order of their members and types.
    #[prost(message, repeated, tag = "6")]
    pub(super) alarms: Vec<AlarmMember>,
    /// The last restoration of a snapshot.
    #[prost(message, optional, tag = "7")]
    pub(super) restoration: Option<Restoration>,
    /// Revision of the compaction before the last one.
    #[prost(int64, optional, tag = "8")]
    pub(super) previously_compacted: Option<i64>,
    /// Id of the cluster's restoration for which the revision has jumped ahead last.
    #[prost(uint64, optional, tag = "9")]
    pub(super) jumped_for: Option<u64>,
    /// The outcomes of the transactions of SQL that may still be pending there, by ascending timestamp.
    #[prost(message, repeated, tag = "10")]
    pub(super) outcomes: Vec<DecisionOutcome>,
}

/// Says whether the transaction of SQL with this timestamp has committed.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct DecisionOutcome {
    #[prost(uint64, tag = "1")]
    pub(super) timestamp: u64,
    #[prost(bool, tag = "2")]
    pub(super) has_committed: bool,
}

/// A change of a key in the history.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Change {
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) key: Bytes,
    /// Revision of the version that was replaced or deleted; 0 if the key did not exist.
    #[prost(int64, tag = "2")]
    pub(super) previous: i64,
    #[prost(bool, tag = "3")]
    pub(super) is_delete: bool,
}

/// A version of a key that was replaced or deleted.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct EarlierVersion {
    /// Revision that replaced or deleted the version.
    #[prost(int64, tag = "1")]
    pub(super) until: i64,
    #[prost(message, optional, tag = "2")]
    pub(super) version: Option<KeyValue>,
}

/// Decodes the value of a record.
pub(super) fn decode<M: Message + Default>(value: Bytes) -> Result<M, ReadError> {
    M::decode(value).map_err(|error| {
        ReadError::Failed(Error::corrupt(format!("a record of the etcd state is malformed: {error}")))
    })
}

/// The keys that a request names.
#[derive(Clone, Copy, Debug)]
pub(super) enum KeyRange<'a> {
    One(&'a [u8]),
    /// All keys from the first one up to the second one, which is excluded. `None` is no limit.
    Many(&'a [u8], Option<&'a [u8]>),
}

impl<'a> KeyRange<'a> {
    /// Interprets `key` and `range_end` of a request.
    pub(super) fn new(key: &'a [u8], range_end: &'a [u8]) -> KeyRange<'a> {
        match range_end {
            [] => KeyRange::One(key),
            [0] => KeyRange::Many(key, None),
            end => KeyRange::Many(key, Some(end)),
        }
    }

    pub(super) fn contains(self, key: &[u8]) -> bool {
        match self {
            KeyRange::One(only) => key == only,
            KeyRange::Many(from, to) => key >= from && to.is_none_or(|to| key < to),
        }
    }
}

/// Returns the record of this kind (`CURRENT`, `NAME`) for a key.
pub(super) fn of_key(kind: u8, key: &[u8]) -> Vec<u8> {
    [&[kind], key].concat()
}

/// Returns the bounds of the records of this kind for all keys from `from` to `to`.
pub(super) fn of_keys(kind: u8, from: &[u8], to: Option<&[u8]>) -> Bounds {
    (of_key(kind, from), to.map_or(vec![kind + 1], |to| of_key(kind, to)))
}

/// Returns the key of a lease. Its record is a `LeaseGrantRequest`, and may have the tag 3, which has no meaning.
pub(super) fn lease(id: i64) -> Vec<u8> {
    of_key(LEASE, &id.to_be_bytes())
}

/// Returns the bounds of all leases.
pub(super) fn leases() -> Bounds {
    of_keys(LEASE, &[], None)
}

pub(super) fn attached(lease: i64, key: &[u8]) -> Vec<u8> {
    [&[ATTACHED], &lease.to_be_bytes()[..], key].concat()
}

/// Returns the bounds of the keys that are attached to a lease.
pub(super) fn attached_to(lease: i64) -> Bounds {
    let KeyInterval { start, end } = KeyInterval::prefix(&attached(lease, &[]));
    (start, end.unwrap_or_default())
}

/// Returns the key in the record of an attached key.
pub(super) fn attached_key(record: &Bytes) -> Bytes {
    record.slice(1 + size_of::<i64>()..)
}

pub(super) fn change(revision: i64, number: usize) -> Vec<u8> {
    [&[CHANGE], &revision.to_be_bytes()[..], &(number as u32).to_be_bytes()].concat()
}

/// Returns the bounds of the changes from the revision `from` up to the revision `to`, which is excluded.
pub(super) fn changes(from: i64, to: i64) -> Bounds {
    (change(from.max(0), 0), change(to.max(0), 0))
}

/// Returns the bounds of all records from `first` on.
pub(super) fn all_from(first: &[u8]) -> Bounds {
    (first.to_vec(), vec![EARLIER + 1])
}

pub(super) fn is_history(record: &[u8]) -> bool {
    matches!(record.first(), Some(&(CHANGE | EARLIER)))
}

/// Returns the revision in the record of a change.
pub(super) fn revision_of(record: &[u8]) -> Result<i64, ReadError> {
    let revision = record.get(1..).and_then(|rest| rest.first_chunk::<8>());
    let malformed = || ReadError::Failed(Error::corrupt("a key of the etcd state is malformed"));
    revision.map(|bytes| i64::from_be_bytes(*bytes)).ok_or_else(malformed)
}

/// Returns the record of the version that a key got with this revision, once the version was replaced.
pub(super) fn earlier(key: &[u8], revision: i64) -> Vec<u8> {
    let mut record = earlier_prefix(key);
    record.extend_from_slice(&(i64::MAX - revision).to_be_bytes());
    record
}

/// Returns the bounds of the replaced versions of a key that are not newer than `revision`.
pub(super) fn earlier_until(key: &[u8], revision: i64) -> Bounds {
    (earlier(key, revision), earlier(key, 0))
}

/// Returns the bounds of all replaced versions of the keys from `from` to `to`.
pub(super) fn all_earlier(from: &[u8], to: Option<&[u8]>) -> Bounds {
    (earlier_prefix(from), to.map_or(vec![EARLIER + 1], earlier_prefix))
}

fn earlier_prefix(key: &[u8]) -> Vec<u8> {
    let mut record = Vec::with_capacity(key.len() + 11);
    record.push(EARLIER);
    put_escaped(&mut record, key);
    record
}
