//! Defines the records of the state store. Numbers in keys are big-endian, so that they sort.
//!
//! ```text
//! 0                                         progress: the numbers that describe the whole range
//! 1 | key                                   current version: timestamp, 1 and the value, or 0 if deleted
//! 2 | escaped key | replacing timestamp     replaced version, in the same format
//! 3 | timestamp | part                      history: the attempt, its outcome, and the keys that it changed
//! 4 | prefix                                state of a prefix whose keys are not, or no longer, in use
//! 5 | queue                                 bounds of a queue that is not empty
//! 6 | escaped queue | position              a value in a queue
//! 7 | attempt | piece                       a prepared part: the newest timestamp before it, and its entry
//! 8 | attempt                               a decision to commit that other ranges may not have finished
//! 9 | attempt                               timestamp of such a decision, from its release until the history has passed that
//! 10 | key                                  in the first range: the range that begins at this key, and since when
//! 11 | key                                  keys from here on that a split has given to another range, until they are removed
//! 12                                        bounds of a range that is in use. The first range has none before its first split
//! 13                                        progress of the copy into a range that is not in use yet
//! 14 | attempt | key                        an intent: a prepared change of a large transaction, in the format of a version
//! 15 | attempt                              state of the intents of a large transaction
//! ```
//!
//! A deletion stays as the current version until the horizon has passed it. So the current versions name
//! every key that any snapshot can see.

use api::StateChanges;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, key_encoding::put_escaped};

/// Maximum length of a key, in bytes. Escaping can double it in the key of a record.
pub const MAX_KEY_BYTES: usize = 16 << 10;

/// Maximum length of a value, in bytes.
pub const MAX_VALUE_BYTES: usize = StateChanges::MAX_VALUE_BYTES - 64;

/// Number of changes at which a history record is full. Garbage collection removes whole records.
const PART_CHANGES: usize = 256;

/// Size at which a history record is full, in bytes.
const PART_BYTES: usize = 32 << 10;

pub(crate) const PROGRESS_KEY: &[u8] = &[0];
pub(crate) const CURRENT: u8 = 1;
const REPLACED: u8 = 2;
const HISTORY: u8 = 3;
pub(crate) const PREFIXES: u8 = 4;
pub(crate) const QUEUES: u8 = 5;
const QUEUED: u8 = 6;
pub(crate) const PREPARED: u8 = 7;
pub(crate) const DECISIONS: u8 = 8;
pub(crate) const RELEASED: u8 = 9;
pub(crate) const BOUNDARIES: u8 = 10;
pub(crate) const MOVED: u8 = 11;
pub(crate) const BOUNDS_KEY: &[u8] = &[12];
pub(crate) const IMPORT_KEY: &[u8] = &[13];
pub(crate) const INTENTS: u8 = 14;
pub(crate) const INTENT_STATES: u8 = 15;

/// Identifies a transaction. The low [`SESSION_BITS`] count the transactions of a session, and the others identify it.
pub type TransactionId = u128;

pub(crate) const SESSION_BITS: u32 = 32;

/// Returns the session of a transaction. The locks of one session never conflict.
pub fn session_of(transaction: TransactionId) -> u128 {
    transaction >> SESSION_BITS
}

/// Shortens the bound of a range without changing which keys the range contains.
pub(crate) fn shortened(bound: &[u8]) -> &[u8] {
    bound.get(..=MAX_KEY_BYTES).unwrap_or(bound)
}

pub(crate) fn current_key(key: &[u8]) -> Vec<u8> {
    [&[CURRENT], key].concat()
}

/// Returns the first record key after the current versions of all keys with `prefix`.
pub(crate) fn current_end(prefix: &[u8]) -> Vec<u8> {
    prefix_limit(&current_key(prefix))
}

/// Returns the lowest bound above all keys with `prefix`.
pub(crate) fn prefix_limit(prefix: &[u8]) -> Vec<u8> {
    core_types::key_encoding::prefix_end(prefix).unwrap_or_else(|| vec![u8::MAX; MAX_KEY_BYTES + 1])
}

pub(crate) fn replaced_key(key: &[u8], replaced_at: u64) -> Vec<u8> {
    let mut out = Vec::with_capacity(key.len() + 24);
    out.push(REPLACED);
    put_escaped(&mut out, key);
    out.extend_from_slice(&replaced_at.to_be_bytes());
    out
}

pub(crate) fn history_key(timestamp: u64, part: u32) -> Vec<u8> {
    [&[HISTORY][..], &timestamp.to_be_bytes(), &part.to_be_bytes()].concat()
}

pub(crate) fn prefix_key(prefix: &[u8]) -> Vec<u8> {
    [&[PREFIXES], prefix].concat()
}

pub(crate) fn queue_key(queue: &[u8]) -> Vec<u8> {
    [&[QUEUES], queue].concat()
}

pub(crate) fn queued_key(queue: &[u8], position: QueuePosition) -> Vec<u8> {
    let mut out = Vec::with_capacity(queue.len() + 32);
    out.push(QUEUED);
    put_escaped(&mut out, queue);
    out.extend_from_slice(&position.0.to_be_bytes());
    out
}

/// Orders the values of a queue: by the timestamp of their commit, and then as their transaction has added them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueuePosition(pub u128);

impl QueuePosition {
    pub(crate) fn new(timestamp: u64, number: u64) -> QueuePosition {
        QueuePosition(u128::from(timestamp) << 64 | u128::from(number))
    }

    pub(crate) fn of_key(key: &[u8]) -> Result<QueuePosition, DecodeError> {
        Ok(QueuePosition(u128::from_be_bytes(*key.last_chunk().ok_or(DecodeError("position"))?)))
    }

    /// Returns the timestamp of the commit, in microseconds since 1970.
    pub fn timestamp_us(self) -> u64 {
        (self.0 >> 64) as u64
    }

    /// Returns the lowest position after this one.
    pub fn next(self) -> QueuePosition {
        QueuePosition(self.0.saturating_add(1))
    }
}

/// Describes a queue that is not empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueBounds {
    /// No value has a lower position. A scan from here passes none of the values that were removed.
    pub first: QueuePosition,
    /// Position of the newest value.
    pub last: QueuePosition,
    /// Size of all values, with [`QueueBounds::VALUE_BYTES`] more for each.
    pub bytes: usize,
}

impl QueueBounds {
    /// Approximate size that a value takes besides its own bytes.
    pub const VALUE_BYTES: usize = 64;

    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::with_capacity(40);
        [self.first, self.last].into_iter().for_each(|position| out.u128(position.0));
        out.u64(self.bytes as u64);
        out.into_vec().into()
    }

    pub(crate) fn decode(record: &[u8]) -> Result<QueueBounds, DecodeError> {
        const WHAT: &str = "bounds of a queue";
        let mut reader = Decoder::new(record);
        let first = QueuePosition(reader.u128(WHAT)?);
        let last = QueuePosition(reader.u128(WHAT)?);
        Ok(QueueBounds { first, last, bytes: reader.u64(WHAT)? as usize })
    }
}

/// Identifies a range of keys, which has its own Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RangeId(pub(crate) u32);

impl RangeId {
    /// The range with the lowest keys. It also has the queues, and its leader has the locks and issues the timestamps.
    pub(crate) const FIRST: RangeId = RangeId(0);

    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.u32(self.0);
    }

    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<RangeId, DecodeError> {
        let is_valid = |number: &u32| *number as usize <= api::ReplicaSet::MAX_RANGES;
        Some(reader.u32("range")?).filter(is_valid).map(RangeId).ok_or(DecodeError("range"))
    }
}

/// The epoch and the timestamp bound of a range. They decide which timestamps its entries may have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Authority {
    /// Number of the last takeover by a leader. Entries with the timestamps of earlier leaders have no effect.
    pub(crate) epoch: u64,
    /// In the first range: no other range has got a later timestamp. Entries may choose later ones themselves.
    pub(crate) bound: u64,
}

/// Numbers that describe the whole state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    /// Highest timestamp of a history record.
    pub(crate) newest: u64,
    /// The conflict window has all history records after this timestamp.
    pub(crate) window_start: u64,
    /// Oldest snapshot that can be read. Garbage collection has reached this timestamp.
    pub(crate) horizon: u64,
    /// Number of the entries that had an effect.
    pub(crate) index: u64,
    pub(crate) authority: Authority,
    /// Size of the current keys and values of the range, including dropped and loaded prefixes.
    pub(crate) bytes: u64,
}

impl Progress {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let Authority { epoch, bound } = self.authority;
        [self.newest, self.window_start, self.horizon, self.index, epoch, bound, self.bytes]
            .map(u64::to_le_bytes)
            .concat()
    }

    pub(crate) fn decode(record: &[u8]) -> Result<Progress, DecodeError> {
        let mut reader = Decoder::new(record);
        let mut next = || reader.u64("progress");
        let newest = next()?;
        let window_start = next()?;
        let horizon = next()?;
        let index = next()?;
        Ok(Progress {
            newest,
            window_start,
            horizon,
            index,
            authority: Authority { epoch: next()?, bound: next()? },
            bytes: next()?,
        })
    }
}

/// A current or replaced version of a key.
pub(crate) struct Version {
    pub(crate) timestamp: u64,
    /// `None` for a deletion.
    pub(crate) value: Option<Bytes>,
}

impl Version {
    const HEADER_BYTES: usize = 9;

    pub(crate) fn encode(timestamp: u64, value: Option<&[u8]>) -> Bytes {
        [&timestamp.to_le_bytes()[..], &[u8::from(value.is_some())], value.unwrap_or_default()]
            .concat()
            .into()
    }

    /// Returns what the current version `record` of `key` adds to [`Progress::bytes`].
    pub(crate) fn size(key: &[u8], record: &[u8]) -> i64 {
        if Version::has_value(record) { (key.len() + record.len() - Version::HEADER_BYTES) as i64 } else { 0 }
    }

    /// Returns whether `record` is a version, and not a deletion.
    pub(crate) fn has_value(record: &[u8]) -> bool {
        record.get(Version::HEADER_BYTES - 1).is_some_and(|flag| *flag != 0)
    }

    /// Returns the timestamp of `record`, if it is a deletion.
    pub(crate) fn deleted_at(record: &[u8]) -> Option<u64> {
        record
            .split_first_chunk()
            .filter(|(_, rest)| *rest == [0])
            .map(|(timestamp, _)| u64::from_le_bytes(*timestamp))
    }

    pub(crate) fn decode(mut record: Bytes) -> Result<Version, DecodeError> {
        let mut reader = Decoder::new(&record);
        let timestamp = reader.u64("version")?;
        let has_value = reader.u8("version")? != 0;
        bytes::Buf::advance(&mut record, Version::HEADER_BYTES);
        Ok(Version { timestamp, value: has_value.then_some(record) })
    }
}

/// Identifies one attempt of a transaction to commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct AttemptId {
    pub(crate) transaction: TransactionId,
    pub(crate) number: u64,
}

impl AttemptId {
    /// Returns the key of this attempt among the records of a `kind`.
    pub(crate) fn key(&self, kind: u8) -> Vec<u8> {
        let mut out = Encoder::with_capacity(32);
        out.u8(kind);
        self.encode(&mut out);
        out.into_vec()
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.u128(self.transaction);
        out.varint(self.number);
    }

    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<AttemptId, DecodeError> {
        Ok(AttemptId { transaction: reader.u128("transaction")?, number: reader.varint("attempt")? })
    }
}

/// A decision to commit, which the deciding range keeps until all others have finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Decision {
    pub(crate) timestamp: u64,
    /// The ranges that have prepared.
    pub(crate) participants: Vec<RangeId>,
    /// `true` until the [deciding group](api::DecidingGroup) has agreed. Readers of the transaction's keys wait meanwhile.
    pub(crate) is_pending: bool,
}

impl Decision {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        out.u64(self.timestamp);
        out.list(&self.participants, |out, range| range.encode(out));
        out.u8(self.is_pending.into());
        out.into_vec().into()
    }

    pub(crate) fn decode(record: &[u8]) -> Result<Decision, DecodeError> {
        let mut reader = Decoder::new(record);
        Ok(Decision {
            timestamp: reader.u64("decision")?,
            participants: reader.list("ranges", RangeId::decode)?,
            is_pending: reader.u8("decision")? != 0,
        })
    }
}

/// The event of an attempt that a history record stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttemptEvent {
    /// The attempt can no longer commit.
    Aborted,
    Committed,
    /// The attempt has committed earlier, and all its ranges have finished it.
    Released,
    /// The attempt has got its timestamp, and waits for the deciding group. A later record has the outcome.
    Pending,
    /// The deciding group has refused the attempt.
    Refused,
}

/// A change of one key in the history.
#[derive(Clone, Copy)]
pub(crate) struct KeyChange<'a> {
    pub(crate) key: &'a [u8],
    pub(crate) is_deletion: bool,
    /// `true` if the key had a value, which is now a replaced version.
    pub(crate) has_replaced: bool,
}

impl<'a> KeyChange<'a> {
    /// Returns the change that a write will make, for the search for conflicts.
    pub(crate) fn of_write(key: &'a [u8], value: Option<&[u8]>) -> KeyChange<'a> {
        KeyChange { key, is_deletion: value.is_none(), has_replaced: false }
    }

    fn decode(reader: &mut Decoder<'a>) -> Result<KeyChange<'a>, DecodeError> {
        let flags = reader.u8("change")?;
        let key = reader.bytes("changed key")?;
        Ok(KeyChange { key, is_deletion: flags & 1 != 0, has_replaced: flags & 2 != 0 })
    }
}

/// The outcome of an attempt, with some or all of its changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HistoryRecord {
    pub(crate) timestamp: u64,
    pub(crate) attempt: AttemptId,
    pub(crate) event: AttemptEvent,
    pub(crate) change_count: usize,
    /// The value of the record.
    pub(crate) encoded: Bytes,
    changes_offset: usize,
}

impl HistoryRecord {
    /// Returns the records of an attempt, in the order of their parts. There is at least one.
    pub(crate) fn parts(
        timestamp: u64,
        attempt: AttemptId,
        event: AttemptEvent,
        changes: &[KeyChange<'_>],
    ) -> Vec<HistoryRecord> {
        let mut parts = Vec::with_capacity(1);
        let mut rest = changes.iter();
        while parts.is_empty() || rest.len() > 0 {
            let mut out = Encoder::with_capacity(128);
            attempt.encode(&mut out);
            out.u8(event as u8);
            let changes_offset = out.len();
            let mut change_count = 0;
            while change_count < PART_CHANGES
                && out.len() < PART_BYTES
                && let Some(change) = rest.next()
            {
                out.u8(u8::from(change.is_deletion) | u8::from(change.has_replaced) << 1);
                out.bytes(change.key);
                change_count += 1;
            }
            let encoded = out.into_vec().into_boxed_slice().into();
            parts.push(HistoryRecord { timestamp, attempt, event, change_count, encoded, changes_offset });
        }
        parts
    }

    pub(crate) fn decode(key: &[u8], encoded: Bytes) -> Result<HistoryRecord, DecodeError> {
        let timestamp = key.get(1..).and_then(<[u8]>::first_chunk).ok_or(DecodeError("history key"))?;
        let timestamp = u64::from_be_bytes(*timestamp);
        let mut reader = Decoder::new(&encoded);
        let attempt = AttemptId::decode(&mut reader)?;
        let code = reader.u8("outcome")?;
        use AttemptEvent::{Aborted, Committed, Pending, Refused, Released};
        let events = [Aborted, Committed, Released, Pending, Refused];
        let event = *events.get(usize::from(code)).ok_or(DecodeError("outcome"))?;
        let changes_offset = encoded.len() - reader.rest().len();
        let mut change_count = 0;
        while !reader.is_empty() {
            KeyChange::decode(&mut reader)?;
            change_count += 1;
        }
        Ok(HistoryRecord { timestamp, attempt, event, change_count, encoded, changes_offset })
    }

    pub(crate) fn changes(&self) -> impl Iterator<Item = KeyChange<'_>> {
        let mut reader = Decoder::new(&self.encoded[self.changes_offset..]);
        std::iter::from_fn(move || KeyChange::decode(&mut reader).ok())
    }
}

/// State of a prefix whose keys become garbage. A prefix in normal use has no such record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PrefixState {
    /// `transaction` has written `parts` entries of keys, the last at `time_us`, and has not committed.
    Loading { transaction: TransactionId, parts: u64, time_us: u64 },
    /// The commit at `timestamp` has dropped the prefix.
    Dropped { timestamp: u64 },
    /// Garbage collection has removed the keys before `next`.
    Removing { next: Vec<u8> },
}

impl PrefixState {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        match self {
            PrefixState::Loading { transaction, parts, time_us } => {
                out.u8(0);
                out.u128(*transaction);
                out.varint(*parts);
                out.u64(*time_us);
            }
            PrefixState::Dropped { timestamp } => {
                out.u8(1);
                out.u64(*timestamp);
            }
            PrefixState::Removing { next } => {
                out.u8(2);
                out.bytes(next);
            }
        }
        out.into_vec().into()
    }

    pub(crate) fn decode(record: &[u8]) -> Result<PrefixState, DecodeError> {
        const WHAT: &str = "state of a prefix";
        let mut reader = Decoder::new(record);
        match reader.u8(WHAT)? {
            0 => Ok(PrefixState::Loading {
                transaction: reader.u128(WHAT)?,
                parts: reader.varint(WHAT)?,
                time_us: reader.u64(WHAT)?,
            }),
            1 => Ok(PrefixState::Dropped { timestamp: reader.u64(WHAT)? }),
            2 => Ok(PrefixState::Removing { next: reader.bytes(WHAT)?.to_vec() }),
            _ => Err(DecodeError(WHAT)),
        }
    }
}
