//! Keeps the part of a transaction that a range has prepared. Its reads and writes act as locks until it ends.

use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use core_types::{DecodeError, Decoder};

use crate::{
    formats::{
        entry::{Commit, Entry, Span, contains},
        records::{AttemptId, KeyChange, MAX_VALUE_BYTES, PREPARED, RangeId},
        timestamp_fields::{fields_of, filled_writes, overlap, possible_keys},
    },
    replica::intent_state::Intents,
};

/// A prepared part.
#[derive(Clone)]
pub(crate) struct Prepared {
    pub(crate) attempt: AttemptId,
    pub(crate) decider: RangeId,
    pub(crate) checked_at: u64,
    /// The newest timestamp of the range before the part. The commit gets a later one.
    pub(crate) after: u64,

    /// If the part belongs to a split, the first key that moves. No other part may reach it.
    pub(crate) split_key: Option<Bytes>,
    /// The request for the deciding group, if this part has it.
    pub(crate) request: Option<Bytes>,
    /// The names of the queues to which it adds values.
    pub(crate) queues: BTreeSet<Bytes>,
    /// Set if the part is large. Its changes are then on the disk, and not in `writes`.
    pub(crate) intents: Option<Intents>,
    /// Changes in ascending order of their keys.
    writes: Vec<(Bytes, Option<Bytes>)>,
    /// Set if `writes` have timestamp fields. It keeps the result of [`Prepared::filled`].
    filled: Option<OnceLock<Arc<Prepared>>>,
    /// The spans in which the keys with timestamp fields can lie once the commit has filled them.
    possible_keys: Arc<[Span<Bytes>]>,
    unchanged: Arc<[Span<Bytes>]>,
    not_deleted: Arc<[Span<Bytes>]>,
    /// The content of its records: `after`, and the `Prepare` entry.
    stored: Bytes,
}

fn decode_stored(stored: &[u8]) -> Result<(u64, RangeId, Commit<'_>), DecodeError> {
    let mut reader = Decoder::new(stored);
    match (reader.u64("prepared part")?, Entry::decode(reader.rest())?) {
        (after, Entry::Prepare { decider, part }) => Ok((after, decider, part)),
        _ => Err(DecodeError("prepared part")),
    }
}

impl Prepared {
    pub(crate) fn new(after: u64, entry: &[u8]) -> Result<Prepared, DecodeError> {
        Prepared::decode([&after.to_le_bytes(), entry].concat().into())
    }

    /// Decodes the joined values of [`Prepared::records`].
    pub(crate) fn decode(stored: Bytes) -> Result<Prepared, DecodeError> {
        let (after, decider, part) = decode_stored(&stored)?;
        let shared = |bytes: &[u8]| stored.slice_ref(bytes);
        let spans = |spans: &[Span<&[u8]>]| {
            spans.iter().map(|span| Span { from: shared(span.from), to: shared(span.to) }).collect()
        };
        Ok(Prepared {
            attempt: part.attempt,
            decider,
            checked_at: part.checked_at,
            after,
            split_key: part.split.map(|split| shared(split.key)),
            request: part.request.map(shared),
            queues: part.enqueued.iter().map(|(queue, _)| shared(queue)).collect(),
            intents: part.is_large.then(|| Intents::new(part.attempt)),
            writes: part.writes.iter().map(|(key, value)| (shared(key), value.map(shared))).collect(),
            filled: (!part.fields.is_empty()).then(OnceLock::new),
            possible_keys: possible_keys(&part.fields, part.checked_at).into(),
            unchanged: spans(&part.unchanged),
            not_deleted: spans(&part.not_deleted),
            stored: stored.clone(),
        })
    }

    /// Returns the keys and values of its records. An entry can be larger than one value.
    pub(crate) fn records(&self) -> impl Iterator<Item = (Vec<u8>, Bytes)> {
        let key = self.attempt.key(PREPARED);
        let pieces = (0..).zip(self.stored.chunks(MAX_VALUE_BYTES));
        pieces.map(move |(number, piece)| ([&key[..], &[number]].concat(), self.stored.slice_ref(piece)))
    }

    pub(crate) fn part(&self) -> Result<Commit<'_>, DecodeError> {
        decode_stored(&self.stored).map(|(.., part)| part)
    }

    pub(crate) fn has_fields(&self) -> bool {
        self.filled.is_some()
    }

    /// Returns the part with the writes that it has after its commit at `timestamp`.
    pub(crate) fn filled(self: Arc<Self>, timestamp: u64) -> Result<Arc<Prepared>, DecodeError> {
        let Some(known) = &self.filled else { return Ok(self) };
        if let Some(filled) = known.get() {
            return Ok(filled.clone());
        }
        let part = self.part()?;
        let writes = filled_writes(&part.writes, &part.fields, timestamp);
        Ok(known
            .get_or_init(|| Arc::new(Prepared { writes, filled: None, ..Prepared::clone(&self) }))
            .clone())
    }

    /// Returns whether a key with a timestamp field, of this part or of `other`, may become one that the other part needs.
    /// Two such keys never meet, because their timestamps differ.
    pub(crate) fn may_meet(&self, other: &Commit<'_>, possible_of_other: &[Span<Bytes>]) -> bool {
        let is_final = |key| !fields_of(&other.fields, key).any(|field| field.is_in_key);
        let writes_possible_key =
            || other.writes.iter().any(|(key, _)| contains(&self.possible_keys, key) && is_final(key));
        overlap(possible_of_other, &self.unchanged)
            || (!self.possible_keys.is_empty()
                && (overlap(&self.possible_keys, &other.unchanged) || writes_possible_key()))
    }

    /// Returns the changes with `from <= key < to`.
    pub(crate) fn writes_in(&self, from: &[u8], to: &[u8]) -> &[(Bytes, Option<Bytes>)] {
        let position = |bound: &[u8]| self.writes.partition_point(|(key, _)| key < bound);
        &self.writes[position(from)..position(to.max(from))]
    }

    pub(crate) fn write_of(&self, key: &[u8]) -> Option<&Option<Bytes>> {
        self.writes.binary_search_by(|(own, _)| own[..].cmp(key)).ok().map(|at| &self.writes[at].1)
    }

    /// Returns whether the part changes a key below `bound`.
    pub(crate) fn writes_below(&self, bound: &[u8]) -> bool {
        !self.writes_in(&[], bound).is_empty()
            || self.intents.as_ref().is_some_and(|it| it.overlaps(&[], bound))
    }

    /// Returns the changes that are in memory.
    pub(crate) fn changes(&self) -> impl Iterator<Item = KeyChange<'_>> {
        self.writes.iter().map(|(key, value)| KeyChange::of_write(key, value.as_deref()))
    }

    /// Returns whether `change` violates one of the part's checks.
    pub(crate) fn forbids(&self, change: KeyChange<'_>) -> bool {
        contains(&self.unchanged, change.key)
            || (change.is_deletion && contains(&self.not_deleted, change.key))
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let items = self.writes.len() + self.unchanged.len() + self.not_deleted.len();
        self.stored.len() + items * size_of::<Span<Bytes>>()
    }
}
